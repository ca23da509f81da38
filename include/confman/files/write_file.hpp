// These functions write a tree of keys as a configuration file from which read_file() returns the same tree.
#pragma once

#include <optional>
#include <string>

#include "confman/error.hpp"
#include "confman/files/file_tree.hpp"

namespace confman::files {

// The write_options control how a tree of keys is written.
struct write_options {
  // You need to set the format only if the file's name does not imply it.
  std::optional<file_format> format{};
  // This option writes numbers, true and false without quotes in JSON, YAML and TOML, for programs that
  // require it. Such a program may then read the text "1.10" as 1.1.
  bool bare_numbers = false;
};

// Returns the tree as the text of a file, with names relative to the tree's prefix. If from_text() could not
// read the same tree back, even with large limits, it fails with std::errc::not_supported and gives the key
// and the reason. `format` must not be `directory`, and options.format is ignored. It does no I/O.
[[nodiscard]] result<std::string> to_text(const file_tree& tree, file_format format,
                                          const write_options& options = {});

// Writes the tree to a file or directory. A file is replaced atomically, and keeps its owner, group, mode and
// access control list (on Windows, the owner only if the process may assign owners). A symbolic link is
// followed and kept; on POSIX systems, that of another user than root must lead to what that user owns. Pipes
// and devices are rejected. A path that ends with '/' names a directory, which must be new or empty and keeps
// its permissions. New files, including those in a directory, are readable only by their owner. Errors:
// std::errc::not_supported if the format cannot represent the tree; errc::bad_option; system errors. The call
// blocks until the data is durable, and may be made from any thread.
[[nodiscard]] failure write_file(const std::string& path, const file_tree& tree,
                                 const write_options& options = {});

// Atomically replaces a file with `bytes`, such as text that you generated or extended. It treats permissions
// and links as write_file() does, and fails with system errors. The call blocks until the data is durable,
// and may be made from any thread.
[[nodiscard]] failure replace_file(const std::string& path, std::string_view bytes);

namespace detail {
// Returns the file that replace_file() would write, or why it would refuse a link on the path.
[[nodiscard]] result<std::string> written_path(const std::string& path);
}  // namespace detail

}  // namespace confman::files
