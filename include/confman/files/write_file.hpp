// Writes trees of keys as configuration files that read_file() reads as the same trees.
#pragma once

#include <optional>
#include <string>

#include "confman/error.hpp"
#include "confman/files/file_tree.hpp"

namespace confman::files {

// How a tree of keys is written.
struct write_options {
  // Needed only where the file's name doesn't tell.
  std::optional<file_format> format{};
  // JSON, YAML and TOML: numbers, true and false without quotes, for programs that ask for them. Values are
  // text, so that "1.10" may then become 1.1 there.
  bool bare_numbers = false;
};

// The tree as the text of a file, in which names begin behind the tree's prefix. What from_text() would not
// read as the same tree, with large enough limits, is refused with the key and the reason:
// std::errc::not_supported. `format` can't be a directory. Ignores options.format. Does no I/O.
[[nodiscard]] result<std::string> to_text(const file_tree& tree, file_format format,
                                          const write_options& options = {});

// The same into a file, which is replaced as a whole or not at all, and keeps its owner, group, mode and
// access control list (on Windows: its owner only if the process may give files away). A link stays: the file
// that it names is written. Pipes and devices are refused. A new file is readable by its owner alone. A
// directory must be new or empty, and keeps its own rights; the files in it are readable by their owner
// alone. A path that ends with '/' names a directory. Errors: as to_text(), errc::bad_option, and the
// system's own codes. Blocks until the disk has everything; may be called from any thread.
[[nodiscard]] failure write_file(const std::string& path, const file_tree& tree,
                                 const write_options& options = {});

// Any bytes into a file, as write_file() does it: for text that you have made or added to. Errors: the
// system's own codes. Blocks until the disk has everything; may be called from any thread.
[[nodiscard]] failure replace_file(const std::string& path, std::string_view bytes);

}  // namespace confman::files
