// A file's layout has the types and names that its keys and values do not show. The command line divides it
// among the directories of the map, so that imports and exports of nested directories agree. No I/O.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "confman/files/file_layout.hpp"
#include "confman/files/file_tree.hpp"

namespace confman::cli {

// Each directory has the entries of the names directly in it. An entry's path is the end of its key. It has
// more than one part only if the file wrote an outer name in a special way, such as "example.org/scrape".
using layouts = std::map<std::string, files::file_layout, std::less<>>;

// A layout_source is what a command knows about the layouts at and below its directory.
struct layout_source {
  std::string directory;
  layouts wanted{};
  bool replaces = false;            // The stored layouts are discarded, instead of merged with `wanted`.
  std::vector<std::string> keys{};  // These sorted keys lose their stored entries.
  files::file_format format = files::file_format::json;
  std::string only_key{};  // If it is set, only this key of `directory` takes its entry from `wanted`.
};

[[nodiscard]] std::string key_of(std::string_view directory, const files::detail::layout_entry& entry);
// Returns whether the entry stands for a null or an empty map.
[[nodiscard]] bool has_no_key(const files::detail::layout_entry& entry);
[[nodiscard]] files::file_layout without_entries(const files::file_layout& layout);
// Returns whether the layout has nothing that an export could use.
[[nodiscard]] bool is_blank(const files::file_layout& layout);
// Sorts the entries of one directory by path. Of several entries for one key, the first remains.
void sort_entries(files::file_layout& layout);

[[nodiscard]] layouts layouts_of(const files::file_tree& tree, const files::file_layout& layout);
// Returns one layout for an export of `directory`, which must contain all directories of `all`.
[[nodiscard]] files::file_layout joined(const layouts& all, const std::string& directory,
                                        files::file_format format);
// Returns the layouts that result when `source` is applied to `stored`.
[[nodiscard]] layouts merged(layouts stored, const layout_source& source);

// These two convert the layouts of a dump, whose directories are relative to `directory`. The second throws
// command_error if the text is damaged.
[[nodiscard]] std::string layouts_to_text(const layouts& all, const std::string& directory);
[[nodiscard]] layouts layouts_from_text(std::string_view text, const std::string& directory);

}  // namespace confman::cli
