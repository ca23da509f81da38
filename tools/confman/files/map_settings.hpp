// An import stores one key for each entry of a map setting. Without keys, such a setting has its default, so
// an empty map is stored as the value {}.
#pragma once

#include <string>
#include <vector>

#include "cluster/cluster.hpp"
#include "confman/files/file_document.hpp"

namespace confman::cli {

// Adds a key for each empty map of the file that a program declares. Without `prune`, stored entries remain.
// It adds a note if a setting cannot get its empty map in that way.
void add_empty_maps(cluster& in, files::file_document& file, bool prune);
// Returns the declared maps whose stored {} would hide the entries that `wanted` has below them.
[[nodiscard]] std::vector<std::string> filled_maps(cluster& in, const std::vector<item>& current,
                                                   const files::file_tree& wanted);
// Returns a note for each declared map of the file that keeps entries which the file lacks. The import erases
// the sorted `nulls`.
[[nodiscard]] std::vector<std::string> notes_on_kept_entries(cluster& in, const std::vector<item>& current,
                                                             const files::file_tree& wanted,
                                                             const std::vector<std::string>& nulls);
// Removes the keys that add_empty_maps() has added, because `layout` already describes them.
[[nodiscard]] files::file_tree without_empty_maps(files::file_tree tree, const files::file_layout& layout);

}  // namespace confman::cli
