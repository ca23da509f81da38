// These functions convert paths, infer a format from a file's name, and read directories with a file per key.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include "confman/detail/platform/path.hpp"
#include "confman/files/file_tree.hpp"
#include "confman/files/read_file.hpp"

namespace confman::files::detail {

using confman::detail::from_path;
// Refuses what the system can't take for a path.
[[nodiscard]] std::filesystem::path path_of(std::string_view text);

// The format that the file's name tells, or `said`. Refuses a name that doesn't tell.
[[nodiscard]] file_format format_of(const std::string& path, const std::optional<file_format>& said);

// A file of a directory ends with a line end, as editors leave it; it doesn't belong to the value.
[[nodiscard]] std::string value_of_file(std::string_view bytes, const std::string& encoding,
                                        const std::string& name);

[[nodiscard]] file_tree read_directory(const std::string& path, const read_options& options);

}  // namespace confman::files::detail
