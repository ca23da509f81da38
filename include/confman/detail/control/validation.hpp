// A write_validator checks writes against the stored catalogs before they are proposed.
#pragma once

#include <memory>
#include <string_view>

#include "confman/api/map/map_view.hpp"
#include "confman/config.hpp"
#include "confman/detail/control/member_control.hpp"

namespace confman::detail::control {

// It caches the parsed catalogs, and runs no code of the host. Only one thread may use it at a time. Both
// check functions fail with bad_value, and cost almost nothing for keys that no catalog covers.
class write_validator {
 public:
  CONFMAN_DECL write_validator();
  CONFMAN_DECL ~write_validator();
  write_validator(const write_validator&) = delete;
  write_validator& operator=(const write_validator&) = delete;

  // Checks a put, or an erase if `value` is empty.
  [[nodiscard]] CONFMAN_DECL failure check(const map_view& map, std::string_view key,
                                           std::optional<std::string_view> value, skipped_checks skipped,
                                           const rights& who);
  // Checks transaction::encoded().
  [[nodiscard]] CONFMAN_DECL failure check_items(const map_view& map, std::string_view items,
                                                 skipped_checks skipped, const rights& who);

 private:
  class parts;
  std::unique_ptr<parts> parts_;
};

}  // namespace confman::detail::control
