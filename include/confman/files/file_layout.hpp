// These types record how a file wrote its keys, so that an export can write them in the same way.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "confman/error.hpp"
#include "confman/files/file_tree.hpp"

namespace confman::files {

namespace detail {

// A spelling says how a file wrote a value. The map stores only the value's text.
enum class spelling : std::uint8_t {
  inferred,     // The text decides: true, false, JSON numbers and JSON lists are bare, and the rest is text.
  text,         // The value is text, even if it looks like something else: "1.10", "[1,2]".
  bare,         // The value has no quotes, although JSON would need them: yes, .inf, 1979-05-27.
  hexadecimal,  // The file has 0xff, and the map has 255.
  octal,        // The file has 0o17, and the map has 15.
  zero_octal,   // The file has 017, as YAML 1.1 allows, and the map has 15.
  binary,       // The file has 0b11, and the map has 3.
  no_value,     // The file has only the name, as INI and gflags allow.
  single_quoted,  // The value is in single quotes, which parsers of INI and .env read differently.
  reference,      // The value is in double quotes, and has references such as ${HOME}.
  repeated,       // The file has the name once for each item, and the map has a list.
  null,           // The file has null, and the map has no key.
  empty_map,      // The file has {} or an empty section, and the map has no key.
};

// A layout_item describes one value inside a list, where the list's JSON does not restore it.
struct layout_item {
  // The values in a list are numbered in the order of its JSON, at every depth. The list itself has number 0.
  std::size_t position = 0;
  spelling as = spelling::inferred;  // Here, `inferred` means that the JSON has the right type.
  bool bare_name = false;            // The value is in a map, and its name is not text: 8080, on.
  std::string tag{};                 // The value has this YAML tag, such as !Ref.

  friend bool operator==(const layout_item&, const layout_item&) = default;
};

// A layout_entry describes one name of a file.
struct layout_entry {
  // This is the key without the tree's prefix, such as "a/b". It is empty for a file without keys.
  std::string path;
  spelling as = spelling::inferred;
  // The file has these names, from the outermost to the innermost, such as {"a", "example.org/b"}. The list
  // is empty if they are the parts of `path`.
  std::vector<std::string> names{};
  // These are the indexes of the names that are not text in YAML, such as 8080 and on, in ascending order.
  std::vector<std::size_t> bare_names{};
  std::vector<layout_item> items{};  // The items of a list are sorted by position.
  // The list had this many values, including itself. The items do not apply to a list of another size.
  std::size_t list_size = 0;
  // These are the YAML tags of the value, of the map that holds it, and so on outwards. An empty string
  // stands for no tag, and the last element is not empty.
  std::vector<std::string> tags{};
  // Where the order of names has a meaning, they are written by ascending `order`. Otherwise it is 0.
  std::size_t order = 0;
  std::string fingerprint{};  // It identifies the imported value, if references in it would expand.

  friend bool operator==(const layout_entry&, const layout_entry&) = default;
};

}  // namespace detail

// A file_layout records the types and names of a file that its keys and values alone would not restore. It
// has no values. Pass it to export_document(), or store it with layout_to_text().
struct file_layout {
  file_format format = file_format::json;       // The file had this format.
  std::string dialect{};                        // The file was read in this dialect; empty means the default.
  std::vector<detail::layout_entry> entries{};  // This field is internal, and sorted by path.
  std::string root{};          // If the file was a list or a single value, this is the path of its only key.
  std::string yaml_version{};  // This field is internal. It holds the version of a %YAML directive.

  friend bool operator==(const file_layout&, const file_layout&) = default;
};

// Returns the layout as JSON, for storage. It does no I/O.
[[nodiscard]] std::string layout_to_text(const file_layout& layout);

// Parses the result of layout_to_text(). Errors: std::errc::bad_message. It does no I/O.
[[nodiscard]] result<file_layout> layout_from_text(std::string_view text);

}  // namespace confman::files
