// An import stores one key for each entry of a map setting. Without keys, such a setting has its default, so
// an empty map is stored as the value {}.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "changes/catalogs.hpp"
#include "cluster/cluster.hpp"
#include "confman/files/file_document.hpp"

namespace confman::cli {

class declared_maps {
 public:
  declared_maps(cluster& in, declared_settings& declared) : in_(in), declared_(declared) {}

  // Adds a key for each empty map of the file that is a declared map, or lies inside one. Without `prune`,
  // stored entries remain. It adds a note if a setting cannot get its empty map in that way.
  void add_empty(files::file_document& file, bool prune);
  // Returns the keys whose stored {} would hide the entries that `wanted` has below them.
  [[nodiscard]] std::vector<std::string> filled(const std::vector<item>& current,
                                                const files::file_tree& wanted);
  // Returns a note for each declared map of the file that keeps entries which the file lacks. The import
  // erases the sorted `nulls`.
  [[nodiscard]] std::vector<std::string> notes_on_kept_entries(const std::vector<item>& current,
                                                               const files::file_tree& wanted,
                                                               const std::vector<std::string>& nulls);

 private:
  [[nodiscard]] std::string_view map_over(std::string_view key);

  cluster& in_;
  declared_settings& declared_;
};

// Removes the keys that add_empty() has added, because `layout` already describes them. Returns nothing if
// the layout has no empty map.
[[nodiscard]] std::optional<files::file_tree> without_empty_maps(const files::file_tree& tree,
                                                                 const files::file_layout& layout);

}  // namespace confman::cli
