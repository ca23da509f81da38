// These functions ask the system what the user of this process may do.
#pragma once

#include <string>

namespace confman::detail::startup {

// Returns a name such as "user 33" if that user may not create files in `directory`, and otherwise "".
[[nodiscard]] std::string user_without_access(const std::string& directory);

// Returns whether `path` is a directory, and no link, that belongs to this user.
[[nodiscard]] bool is_own_directory(const std::string& path);

// Gives `file` to the owner of `directory` if this process is root, so that a service's user can open what
// root has written there.
void give_to_owner_of(const std::string& directory, const std::string& file);

}  // namespace confman::detail::startup
