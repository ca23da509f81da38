// This header reads configuration files as their usual parsers do, and writes them again with their types.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/error.hpp"
#include "confman/files/file_layout.hpp"
#include "confman/files/file_tree.hpp"
#include "confman/files/read_file.hpp"

namespace confman::files {

// The document_options control how read_document() and parse_document() read a file.
struct document_options {
  read_options reading{};  // These give the prefix, format, encoding and limits.
  // This option chooses among the dialects of a format. A file that needs it is rejected with the choices.
  std::string dialect{};
  // This option chooses one document of a YAML file that has several. The first has the number 1.
  std::optional<std::size_t> document{};
  // A file that consists of a list or a single value needs this name for its key.
  std::string root{};
  // If set, it gets the note on each name that a map of a JSON or YAML file has twice, which YAML forbids. It
  // runs on the calling thread, before a successful read returns.
  std::function<void(const std::string& note)> on_duplicate{};
};

// A file_document is the result of reading a file.
struct file_document {
  file_tree tree{};      // These are the keys and values.
  file_layout layout{};  // export_document() needs this to restore types and names.
  // Each note gives a position and a decision that the user should know of, such as a name that was left out.
  std::vector<std::string> notes{};
};

// Reads a file or directory by the format's specification or reference parser. Unlike read_file(), it accepts
// nulls, any name, `yes` and `no`, and numbers of any radix. A failure lists the file's problems, one in each
// line, so its message can be longer than that of other failures. The error codes are those of read_file().
// The call blocks, and may be made from any thread.
[[nodiscard]] result<file_document> read_document(const std::string& path,
                                                  const document_options& options = {});

// Parses the content of a file, with the rules and errors of read_document() but without I/O. `format` must
// not be `directory`. Both calls read JSON that etcd or Consul has exported as such an export, unless
// options.reading.format is `json`. This call ignores any other value of that option.
[[nodiscard]] result<file_document> parse_document(std::string_view bytes, file_format format,
                                                   const document_options& options = {});

// An exported_document is the text of a file, with what the format could not express.
struct exported_document {
  std::string text{};                 // This is the file's content in UTF-8.
  std::vector<std::string> losses{};  // Each sentence names a key and says what differs from the layout.
};

// Returns the tree as a file with the types and names of `layout`, which may be empty. The tree may have
// changed since the layout was made: an entry that no longer fits its key is ignored. Errors:
// std::errc::not_supported if the format cannot represent a key; errc::bad_option. It does no I/O.
[[nodiscard]] result<exported_document> export_document(const file_tree& tree, const file_layout& layout,
                                                        file_format format);

namespace detail {

// Returns the format that a file's name implies, also after a suffix such as .example or .dist. Errors:
// errc::bad_option if it implies none. It does no I/O.
[[nodiscard]] result<file_format> format_of_path(const std::string& path);

// Returns a sentence for each key whose type or name to_text() would write differently from
// export_document(). It does no I/O.
[[nodiscard]] std::vector<std::string> losses_of_text(const file_tree& tree, const file_layout& layout,
                                                      file_format format);

}  // namespace detail
}  // namespace confman::files
