// These functions guess what a variable means that has confman's prefix, but names no option. They take its
// name in the form of an option, such as "tls-ca-file".
#pragma once

#include <string_view>

namespace confman::detail::startup {

// Returns whether Kubernetes or the command line uses this variable.
[[nodiscard]] bool is_foreign_variable(std::string_view name, std::string_view value);

// Returns whether the value is empty, or a usual way to turn something off.
[[nodiscard]] bool means_off(std::string_view value);

enum class protection { none, tls, restriction };

// Returns what the variable seems to ask for. A program's own variables may have the prefix too, so a name
// such as "billing-api-key" asks for nothing.
[[nodiscard]] protection protection_asked_by(std::string_view name, std::string_view value);

}  // namespace confman::detail::startup
