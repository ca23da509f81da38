// These types represent nested JSON, YAML and TOML documents, and flatten them into keys and values.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "confman/files/file_document.hpp"
#include "confman/files/file_tree.hpp"
#include "confman/files/read_file.hpp"
#include "text.hpp"

namespace confman::files::detail {

struct node {
  enum class kind {
    nothing,  // null
    literal,  // true, false, or a number that JSON can hold
    number,   // another, such as +1 or .5: a value as it was written, which a strict source refuses in lists
    text,
    list,
    map
  };
  node() = default;
  node(kind what, std::size_t offset) : is(what), at(offset) {}

  kind is = kind::nothing;
  // A reader sets `bare` for text that is not a string in its format, such as a date, and a radix for a
  // literal that it has converted to decimal. The other spellings follow from the kind and the text.
  spelling as = spelling::inferred;
  bool bare_name = false;  // The name is not a string in its format, such as 8080 or `on` in YAML.
  std::size_t at = 0;      // its offset in the source
  std::string name{};      // in a map
  std::size_t name_at = 0;
  std::string text{};         // of a literal as it was written
  std::string tag{};          // This is a YAML tag as a file writes it, such as !Ref or !!binary.
  std::vector<node> items{};  // of a list or a map
};

// Refuses names that can't be parts of a path.
[[nodiscard]] std::string problem_of_path(std::string_view path);

// Splits "a/b" into its names.
[[nodiscard]] std::vector<std::string> parts_of_path(std::string_view path);

// Returns whether a layout entry with this spelling describes a key.
[[nodiscard]] constexpr bool has_key(spelling as) noexcept {
  return as != spelling::null && as != spelling::empty_map;
}

[[nodiscard]] constexpr bool is_nested(file_format format) noexcept {
  return format == file_format::json || format == file_format::yaml || format == file_format::toml;
}

// "/prod" and "/prod/" are the same directory.
[[nodiscard]] std::string directory_name(std::string_view prefix);

// A file names a section once, but each key in the section has a copy of that name. This class limits the
// bytes of all paths. The readers of nested formats also use it before they build their documents.
class path_budget {
 public:
  explicit path_budget(const source& from) : from_(from) {}
  // Counts the key at offset `at`, and refuses the file if its paths take too much memory.
  void add(std::size_t path_bytes, std::size_t at);

 private:
  const source& from_;
  std::size_t keys_ = 0;
  std::size_t bytes_ = 0;
};

// Gathers the keys of a file.
class key_collector {
 public:
  key_collector(const source& from, const read_options& options)
      : from_(from), prefix_(directory_name(options.prefix)), max_keys_(options.max_keys) {}

  // `path` as "a/b", without the prefix. A path or value that can't be a key is a problem, and is left out.
  void add(std::string_view path, std::size_t at, std::string value);
  // These describe the keys in the order in which they were added, until finish().
  [[nodiscard]] std::size_t size() const noexcept { return all_.size(); }
  [[nodiscard]] std::string_view path_at(std::size_t i) const {
    return std::string_view(all_[i].entry.key).substr(prefix_.size());
  }
  [[nodiscard]] std::size_t place_at(std::size_t i) const { return all_[i].at; }
  // A strict source refuses a key that is there twice. Otherwise the last one counts, with a note.
  [[nodiscard]] file_tree finish();

  // Records a name whose spelling its key and value do not determine.
  void spell(layout_entry entry) { layout_.push_back(std::move(entry)); }
  // Returns the recorded entries, sorted by path. The last entry of a path counts, and is left out if it
  // records nothing.
  [[nodiscard]] std::vector<layout_entry> take_layout();

 private:
  struct found {
    file_entry entry;
    std::size_t at = 0;
  };
  const source& from_;
  std::string prefix_;
  std::size_t max_keys_;
  path_budget paths_{from_};
  std::deque<found> all_;
  std::vector<layout_entry> layout_;
};

// Sorts the members of one map by name. A strict source refuses a name that is there twice. Otherwise there
// is a note, and the last definition of that name comes first.
void sort_members(const source& from, std::span<node> members);
// Sorts the names of all maps, so that the order in a file means nothing, and keeps one member of each name.
void sort_names(const source& from, node& part);

// Adds the keys and layout entries of a document to `keys`. Returns the value for file_layout::root.
[[nodiscard]] std::string flatten(const source& from, node root, const document_options& options,
                                  key_collector& keys);

// Returns `name` if it can be part of a key. Otherwise it writes '/', '%' and NUL as %2F, %25 and %00, and an
// empty name as %.
[[nodiscard]] std::string key_part(std::string_view name);

// Returns the name of the format's enumerator, such as "yaml".
[[nodiscard]] std::string_view name_of(file_format format);

// How a list is written: without spaces in values; with them in JSON and YAML; with '=' behind names in TOML.
enum class list_style { compact, spaced, toml };
// Precondition: the names of each map are sorted.
void write_value(std::string& out, const node& value, list_style style);

// In double quotes, with escapes that JSON, YAML and TOML have in common.
[[nodiscard]] std::string in_quotes(std::string_view text);
// Whether JSON has this as a number.
[[nodiscard]] bool is_json_number(std::string_view text) noexcept;
// A number with a plus sign, or a dot at an end, as JSON writes it; empty for other text.
[[nodiscard]] std::string as_json_number(std::string_view text);
// This is like as_json_number(), but keeps the type: 1. becomes 1.0.
[[nodiscard]] std::string same_json_number(std::string_view text);
[[nodiscard]] bool is_literal(std::string_view text) noexcept;  // that, true, or false

// What the readers of the formats give. Each checks the limits and refuses what is ambiguous.
[[nodiscard]] node read_json(const source& from, const read_options& options);
// `version` receives the version in the document's %YAML directive, or an empty string.
[[nodiscard]] node read_yaml(const source& from, const document_options& options,
                             std::string* version = nullptr);
[[nodiscard]] node read_toml(const source& from, const read_options& options);
// Calls the reader of `format`, which must be nested. `version` is as for read_yaml().
[[nodiscard]] node read_nested(const source& from, file_format format, const document_options& options,
                               std::string* version = nullptr);

// Refuses TOML that is nested too deeply or has too many values, before toml++ builds all of it.
void check_toml_limits(const source& from, std::size_t max_items);

// Returns the list if `value` is one in JSON, without duplicate names. `strict` limits numbers to doubles.
[[nodiscard]] std::optional<node> parse_list(std::string_view value, bool strict);
// Returns whether reading a file with this list gives exactly `value`.
[[nodiscard]] bool is_stored_as(const node& list, std::string_view value);
// A value that is a list, as reading makes them; nullopt for other text.
[[nodiscard]] std::optional<node> as_list(std::string_view value);

[[noreturn]] void refuse_too_many(const source& from, std::size_t at, std::size_t limit);
[[noreturn]] void refuse_too_deep(const source& from, std::size_t at);

}  // namespace confman::files::detail
