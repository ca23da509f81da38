// This header computes what an import would change, so that you can show it before you commit it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "confman/api/map/map_view.hpp"
#include "confman/files/file_tree.hpp"

namespace confman::files {

// An import_change changes one key. `before` is empty for a new key, and `after` is empty for an erased one.
struct import_change {
  std::string key;
  std::optional<std::string> before{};
  std::optional<std::string> after{};
  // The key had this modify revision at the comparison; a new key has 0. A write that expects this revision
  // cannot overwrite a newer value.
  std::uint64_t revision = 0;

  friend bool operator==(const import_change&, const import_change&) = default;
};

// This choice decides what happens to keys below the tree's prefix that the map has and the tree lacks. Locks
// and announcements (ephemeral keys) are never erased.
enum class missing_keys { keep, erase };

// Returns the changes that make the map match `wanted`, sorted by key. `current` is a snapshot or a guard of
// the map. The function does no I/O.
[[nodiscard]] std::vector<import_change> import_changes(const map_view& current, const file_tree& wanted,
                                                        missing_keys missing);

}  // namespace confman::files
