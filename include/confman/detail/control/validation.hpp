// A write_validator checks writes against the stored catalogs before they are proposed.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/map/map_view.hpp"
#include "confman/config.hpp"
#include "confman/detail/catalog/checks.hpp"
#include "confman/detail/catalog/store.hpp"
#include "confman/detail/control/messages.hpp"
#include "confman/detail/control/rights.hpp"
#include "confman/transaction.hpp"

namespace confman::detail::control {

// Checks transaction::encoded() for a caller. The verdict depends on no value that the caller may not read.
[[nodiscard]] CONFMAN_DECL catalog::verdict check_for(const rights& who, const catalog::catalog_set& catalogs,
                                                      std::string_view items, const map_view& map,
                                                      catalog::check_options options);

// Errors: not_allowed, if `found` concerns settings of a strict program and the caller may not administer.
[[nodiscard]] CONFMAN_DECL failure may_force(const rights& who, const catalog::catalog_set& catalogs,
                                             const catalog::verdict& found);

// A branch has the new value of each key that it changes; an erased key has none.
using branch_values = std::map<std::string, std::optional<std::string>>;
// Reads transaction::encoded(). keys_below(directory) returns the keys that an erase of that directory
// erases.
[[nodiscard]] CONFMAN_DECL std::vector<branch_values> branches_of(
    std::string_view items, const std::function<std::vector<std::string>(const std::string&)>& keys_below);
// Returns the changes of these settings, in transactions that a trial accepts. One setting's keys stay
// together, because the program checks them together.
[[nodiscard]] CONFMAN_DECL std::vector<transaction> trials_of(const branch_values& values,
                                                              const std::vector<std::string>& settings);

// Turns the answer to try_change into an error. It is always bad_value, because a client does not repeat such
// a write, and a `check` function that crashes then ends only one process.
[[nodiscard]] CONFMAN_DECL failure refusal_in(const result<verdict>& trial);

// It caches the parsed catalogs, and runs no code of the host. Only one thread may use it at a time. Both
// check functions fail with bad_value or as may_force(), and cost almost nothing for keys that no catalog
// covers.
class write_validator {
 public:
  // Checks a put, or an erase if `value` is empty.
  [[nodiscard]] CONFMAN_DECL failure check(const map_view& map, std::string_view key,
                                           std::optional<std::string_view> value, skipped_checks skipped,
                                           const rights& who);
  // Checks transaction::encoded().
  [[nodiscard]] CONFMAN_DECL failure check_items(const map_view& map, std::string_view items,
                                                 skipped_checks skipped, const rights& who);
  [[nodiscard]] std::shared_ptr<const catalog::catalog_set> catalogs(const map_view& map) {
    return catalogs_.refresh(map);
  }
  // Returns whether `map` has a catalog of this version of the program.
  [[nodiscard]] CONFMAN_DECL bool knows(const map_view& map, std::string_view program,
                                        std::string_view version);

  bool is_covered = false;  // The verdict of the last check may differ on a newer state.
  bool needs_trial =
      false;  // That write changes a strict program's setting, and only a process can check it.

 private:
  [[nodiscard]] CONFMAN_DECL failure noted(const catalog::catalog_set& catalogs,
                                           const catalog::verdict& found, skipped_checks skipped,
                                           const rights& who);

  catalog::store catalogs_;
};

}  // namespace confman::detail::control

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/control/impl/validation.ipp"
#endif
