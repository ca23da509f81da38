// What importing a file would change, to be shown before it is done.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "confman/api/map/map_view.hpp"
#include "confman/files/file_tree.hpp"

namespace confman::files {

// One key whose value would be another. `before` is empty for a new key, `after` for one that would be
// erased.
struct import_change {
  std::string key;
  std::optional<std::string> before{};
  std::optional<std::string> after{};
  // The key's modify revision when it was compared, 0 for a new key: a write that expects it overwrites
  // nobody's newer value.
  std::uint64_t revision = 0;

  friend bool operator==(const import_change&, const import_change&) = default;
};

// What becomes of keys that the map has below the tree's prefix, and the tree lacks. Locks and announcements
// stay.
enum class missing_keys { keep, erase };

// What has to change in the map, sorted by key, so that it holds what `wanted` says. `current` is a snapshot
// or a guard of the map. Does no I/O.
[[nodiscard]] std::vector<import_change> import_changes(const map_view& current, const file_tree& wanted,
                                                        missing_keys missing);

}  // namespace confman::files
