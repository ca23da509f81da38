// confmand reaches its own member's catalogs, fleet table and rollouts through these functions.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "confman/config_map.hpp"
#include "confman/detail/control/answer_to.hpp"

namespace confman::detail {

// Any thread may call these functions while the map lives.
struct control_access {
  using handler = std::function<void(result<control::answer>)>;

  // Sends a request of control/messages.hpp with all permissions. Unless `actor` is empty, it replaces the
  // actor that the request names. `done` is posted to the map's executor once. Errors: those of the request;
  // stopped, process_forked, no_more_threads().
  CONFMAN_DECL static void ask_any(any_config_map& map, control::request asked, std::string actor,
                                   handler done);
  // Works like ask_any(), but calls done(result<Request::answer>). `done` must be copyable.
  template <class Request, class Done>
  static void ask(any_config_map& map, Request asked, std::string actor, Done done) {
    ask_any(map, control::request(std::move(asked)), std::move(actor),
            [then = std::move(done)](result<control::answer> got) mutable {
              then(control::answer_to<Request>(std::move(got)));
            });
  }

  // Works like config_map::check(), but skips some of the checks.
  [[nodiscard]] CONFMAN_DECL static failure check(const any_config_map& map, const transaction& t,
                                                  control::skipped_checks skipped);
  // Returns `t` with a note that records that it was forced, as a member does for a client's forced write.
  // Errors: those of transaction::decoded().
  [[nodiscard]] CONFMAN_DECL static result<transaction> forced(const transaction& t);
};

}  // namespace confman::detail
