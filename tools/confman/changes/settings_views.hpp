// The views of catalogs and their settings. No I/O.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "changes/secrets.hpp"
#include "confman/detail/catalog/checks.hpp"
#include "confman/detail/control/messages.hpp"

namespace confman::cli {

namespace catalog = detail::catalog;

// A setting_row stands for the declarations of one key that are equal.
struct setting_row {
  detail::setting_declaration declared;
  std::vector<std::string> programs{};  // Each has a name and a version.
};

// Returns the settings that begin with `prefix`, sorted by key. A key is secret in all of its rows if any
// catalog or `secrets` says so.
[[nodiscard]] std::vector<setting_row> setting_rows(const std::vector<catalog::entry>& catalogs,
                                                    std::string_view prefix, const secret_keys& secrets);
[[nodiscard]] std::string settings_view(const std::vector<setting_row>& rows,
                                        const catalog::value_map& stored, bool json);
[[nodiscard]] std::string catalogs_view(const std::vector<detail::control::catalog_summary>& all, bool json);
// The text has one line for each refusal and warning.
[[nodiscard]] std::string verdict_view(const catalog::verdict& found, bool json);

}  // namespace confman::cli
