// A file's {} normally stores no key. A map setting without keys has its default, however, so an import
// stores {} as the value of such a setting.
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
// Removes the keys that add_empty_maps() has added, because `layout` already describes them.
[[nodiscard]] files::file_tree without_empty_maps(files::file_tree tree, const files::file_layout& layout);

}  // namespace confman::cli
