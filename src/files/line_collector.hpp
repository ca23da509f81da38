// The readers of .env, .properties, INI and gflags pass their definitions through this class, which merges
// repeated names and makes the layout.
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "document.hpp"

namespace confman::files::detail {

// A line_value is the text of a value, with the way in which the file wrote it.
struct line_value {
  std::string text{};
  spelling as = spelling::inferred;
};

// A line_definition is one name of a file with its value.
struct line_definition {
  std::vector<std::string> names;  // These go from the outermost to the innermost.
  line_value value;
  std::size_t at = 0;
  bool ordered = false;  // The position of this name in the file has a meaning.
};

// This says what a second definition of a name does.
enum class repeating { replaces, adds_item, adds_after_comma };

// Joins the names to a path. It escapes those that can't be parts of a key. With `trim`, it leaves out the
// blanks around each name, as INI needs for `[ section ]`.
[[nodiscard]] std::string path_of_names(std::span<const std::string> names, bool trim = false);
// Returns the text from `at` to the end of its line, without the line feed.
[[nodiscard]] std::string_view rest_of_line(std::string_view text, std::size_t at) noexcept;

class line_collector {
 public:
  line_collector(const source& from, file_format format, const document_options& options, key_collector& keys)
      : from_(from), options_(options), keys_(keys), trims_(format == file_format::ini) {}

  // The spelling `null` makes a layout entry without a key. `empty_map` begins a section, which gets such an
  // entry if no name follows it.
  void add(line_definition definition, repeating rule = repeating::replaces);
  // Returns the current value of a name, or null. A strict source has none.
  [[nodiscard]] const line_value* find(std::span<const std::string> names) const;
  // Records the order of all names in the layout.
  void keep_order() noexcept { all_ordered_ = true; }
  // Passes the keys and the layout entries on.
  void finish();

  // Makes a note about something that may recur in the file, at its first occurrence only.
  void note_once(std::size_t at, std::string_view what);
  // Makes a note if `text`, which begins in the line at `at`, has an invisible character at one of its ends.
  void note_invisible(std::size_t at, std::string_view text) const;
  // Reports a line that is a command-line flag, unless the user has chosen a dialect. The message
  // suggests `dialect`.
  void check_for_flag(std::string_view line, std::size_t at, std::string_view dialect);

 private:
  struct record {
    line_definition first;
    std::vector<line_value> more{};  // These are the further items of a list.
    std::size_t order = 0;
    bool has_keys = false;  // This is used only for sections.
  };

  void repeat(record& earlier, line_definition later, repeating rule);
  void pass_on(const std::string& path, record& found);

  const source& from_;
  const document_options& options_;
  key_collector& keys_;
  bool trims_;
  path_budget paths_{from_};
  std::map<std::string, record> records_;
  std::map<std::string, record> sections_;  // A section and a key may have the same path.
  std::set<std::string, std::less<>> noted_;
  record* section_ = nullptr;
  std::size_t count_ = 0;  // This counts all definitions, including the headings of sections.
  std::size_t headings_ = 0;
  bool all_ordered_ = false;
  bool flag_reported_ = false;
};

}  // namespace confman::files::detail
