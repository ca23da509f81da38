// These functions ask the system what the user of this process may do.
#pragma once

#include <string>

namespace confman::detail::startup {

// Returns a name such as "user 33" if that user may not create files in `directory`, and otherwise "".
[[nodiscard]] std::string user_without_access(const std::string& directory);

// Returns whether `path` is a directory, and no link, that belongs to this user.
[[nodiscard]] bool is_own_directory(const std::string& path);

}  // namespace confman::detail::startup
