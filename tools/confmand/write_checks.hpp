// Validates HTTP writes against the programs' catalogs, as a member validates a client's write.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "confman/config_map.hpp"
#include "confman/detail/catalog/checks.hpp"
#include "confman/detail/catalog/store.hpp"
#include "exchange.hpp"
#include "http_request.hpp"
#include "json.hpp"

namespace confmand {

// confmand is released with the library, so it may use these internals. Other hosts call config_map::check().
namespace catalog = confman::detail::catalog;

class write_checks {
 public:
  // Both must outlive this object, which must outlive the last handler of `io`.
  explicit write_checks(confman::config_map& map) : map_(map) {}

  // Any thread may call these three. The checks throw the problem `bad_value` if the write is refused.
  [[nodiscard]] std::shared_ptr<const catalog::catalog_set> catalogs();
  // This overload ignores `wishes.force`, because a forced write loads no catalogs.
  [[nodiscard]] catalog::verdict check(const catalog::catalog_set& all, const catalog::change& one,
                                       const check_wishes& wishes);
  [[nodiscard]] catalog::verdict check(const confman::transaction& t, const check_wishes& wishes);

  // Lets running processes check the values of `t` without using them. If they accept, it calls `next` with
  // `found`, which then needs no trial any more. Otherwise it answers the request.
  using continuation = std::function<void(const catalog::verdict&)>;
  void trial(const call& c, const confman::transaction& t, catalog::verdict found, continuation next);

 private:
  confman::config_map& map_;
  std::mutex mutex_;
  catalog::store store_;
};

// Returns `t` with a note which records that it skipped the checks.
[[nodiscard]] confman::transaction marked_as_forced(const confman::transaction& t);

// Answers a dry run that has passed.
void send_dry_run(const call& c, const catalog::verdict& found);
// Adds "warnings" if there are any.
json_writer& warnings_in_json(json_writer& json, const catalog::verdict& found);

}  // namespace confmand
