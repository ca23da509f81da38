// Validates HTTP writes against the programs' catalogs, as a member validates a client's write.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "exchange.hpp"
#include "http_request.hpp"
#include "json.hpp"
#include "store.hpp"

namespace confmand {

class write_checks {
 public:
  // `in` must outlive this object, which must outlive the last handler of the io_context.
  explicit write_checks(store& in) : store_(in) {}

  // Any thread may call these two. They throw the problem `bad_value` if the write is refused.
  // This overload ignores `wishes.force`, because a forced write loads no catalogs.
  [[nodiscard]] catalog::verdict check(const catalog::catalog_set& all, const catalog::change& one,
                                       const check_wishes& wishes);
  [[nodiscard]] catalog::verdict check(const confman::transaction& t, const check_wishes& wishes);

  // Lets running processes check the values of `t` without using them. If they accept, it calls `next` with
  // `found`, which then needs no trial any more. Otherwise it answers the request.
  using continuation = std::function<void(const catalog::verdict&)>;
  void trial(const call& c, const confman::transaction& t, catalog::verdict found, continuation next);

 private:
  store& store_;
};

[[nodiscard]] control::skipped_checks skipped_by(const check_wishes& wishes);

// Answers a dry run that has passed.
void send_dry_run(const call& c, const catalog::verdict& found);
// Adds "warnings" if there are any.
json_writer& warnings_in_json(json_writer& json, const catalog::verdict& found);

}  // namespace confmand
