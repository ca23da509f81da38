// confmand and confman::node reach their own map's settings, catalogs, fleet table and rollouts through these
// functions.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "confman/config.hpp"
#include "confman/detail/control/answer_to.hpp"
#include "confman/detail/control/rights.hpp"
#include "confman/transaction.hpp"

namespace confman {
class any_config_map;
struct once;
}  // namespace confman

namespace confman::detail {

struct process_host;

// Any thread may call these functions while the map lives. confman/config_map.hpp provides their bodies.
struct control_access {
  using handler = std::function<void(result<control::answer>)>;

  // Sends a request of control/messages.hpp with the permissions of `who`. `done` is posted to the map's
  // executor once. Errors: those of the request; stopped, process_forked. Precondition: the map is a member.
  CONFMAN_DECL static void ask_any(any_config_map& map, control::request asked, control::rights who,
                                   handler done);
  // Works like ask_any() with all permissions, but calls done(result<Request::answer>). `done` must be
  // copyable. Unless `actor` is empty, it replaces the actor that the request names.
  template <class Request, class Done>
  static void ask(any_config_map& map, Request asked, std::string actor, Done done) {
    control::rights who;
    who.actor = std::move(actor);
    ask_any(map, control::request(std::move(asked)), std::move(who),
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

  // Makes a linearizable read, and posts its error to the map's executor, together with whether a write with
  // this token can have no further effect. That is false for an empty token. Precondition: the map is a
  // member.
  CONFMAN_DECL static void is_decided(any_config_map& map, const once& token,
                                      std::function<void(std::error_code, bool)> done);

  // Returns the functions through which a member publishes its process's row. Precondition: the map is a
  // member, and outlives each call of them.
  [[nodiscard]] CONFMAN_DECL static process_host host_of(any_config_map& map);

  // Gives the attached settings the stored values now, unless the map has caught up.
  CONFMAN_DECL static void take_stored_settings(any_config_map& map);

  // Returns the map's state, for the functions of map/system_state.hpp.
  [[nodiscard]] CONFMAN_DECL static const map_reader& state(const any_config_map& map) noexcept;
};

}  // namespace confman::detail
