// These file operations have POSIX and Windows implementations. A file or directory appears under its name
// only when it is complete, and a failure leaves nothing behind.
#pragma once

#include <filesystem>
#include <functional>
#include <string>
#include <string_view>
#include <system_error>

#include "written_tree.hpp"

namespace confman::files::detail {

// Follows links. Also sets `failed` if nothing is there.
[[nodiscard]] std::filesystem::file_type type_of(const std::filesystem::path& path, std::error_code& failed);
// Calls visit(path) for all that is in the directory, but for the files that the system itself hides there.
[[nodiscard]] std::error_code for_each_in(const std::filesystem::path& directory,
                                          const std::function<void(const std::filesystem::path&)>& visit);
// Why this system can have no file of that name, or would take the name for something else. Empty: it can.
[[nodiscard]] std::string_view problem_of_file_name(std::string_view name);

// What `path` names in the end, also if nothing is there yet: links are followed, a '/' at the end is gone.
[[nodiscard]] std::filesystem::path place_of(const std::string& path);

// Both take a path from place_of(). What was there gives its replacement its owner and its rights; what is
// new is for its owner alone. They return when the disk has everything.
void replace_file(const std::filesystem::path& path, std::string_view bytes);
// A file for each key. The directory must be new or empty; the files are for its owner alone.
// Refuses keys whose names the file system takes for one.
void replace_directory(const std::filesystem::path& path, const written_tree& tree);

// The reasons for refusals that both bodies have.
inline constexpr std::string_view no_regular_file =
    ": not a regular file, so it can't be replaced: name a file, or write the text to the pipe or device "
    "yourself";
inline constexpr std::string_view needs_its_directory =
    ": its directory has to be writable, because a temporary file is created there first";
inline constexpr std::string_view same_file_name =
    "on this file system its file name collides with that of another key, such as one that differs only in "
    "case";

}  // namespace confman::files::detail
