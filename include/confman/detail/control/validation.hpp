// A write_validator checks writes against the stored catalogs before they are proposed.
#pragma once

#include <optional>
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

// Returns the puts and erases of each branch of transaction::encoded() that has any.
[[nodiscard]] CONFMAN_DECL std::vector<transaction> changes_by_branch(std::string_view items);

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

  // The last check has found that the write changes settings of a strict program, and that only a process can
  // check one of their values.
  bool is_strict = false, needs_trial = false;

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
