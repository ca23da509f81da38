// A data directory reports its space and its damage every few seconds. These rules say what follows from
// that.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "confman/detail/storage/file_paths.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// A log of this size is never worth a snapshot.
inline constexpr std::uint64_t small_log_bytes = std::uint64_t{4} << 20;
// A log is compacted when it is this many times as large as the state.
inline constexpr std::uint64_t log_to_state_ratio = 4;

// Each snapshot file has the prefix of its group, which is empty on a member, and the index of its last
// entry.
using snapshot_listing = std::set<std::pair<std::string, std::uint64_t>>;

[[nodiscard]] inline failure describe_damage(errc code, const std::string& file) {
  return {code, file +
                    " is damaged or missing. This member replaces the file with its intact state from "
                    "memory. Check the disk (" +
                    disk_tools + ")"};
}

struct disk_report {
  std::optional<std::uint64_t> free_bytes{};
  std::uint64_t sealed_bytes = 0;     // Compaction can free these segments.
  std::uint64_t oversized_bytes = 0;  // These sealed segments were sized for a load that has ended.
  bool log_is_damaged = false;        // It stays true until compaction has freed the damaged segment.
  std::string damaged_snapshot{};     // The snapshot file of this name must be written again.
  std::shared_ptr<const snapshot_listing> snapshots{};  // It is null if the directory cannot be listed.
  failure found{};                                      // This damage is new since the previous report.

  // A new snapshot needs room beside the old one, and the log grows meanwhile.
  [[nodiscard]] bool is_low(std::uint64_t state_bytes) const noexcept {
    return free_bytes && *free_bytes < 4 * small_log_bytes + 2 * state_bytes;
  }

  // Returns how far the log may grow between two snapshots. A snapshot that is larger than the log that it
  // replaces would gain nothing.
  [[nodiscard]] std::uint64_t log_budget(std::uint64_t state_bytes) const noexcept {
    if (!free_bytes) return ~std::uint64_t{0};
    return std::max({(*free_bytes + sealed_bytes) / 8, state_bytes / 2, small_log_bytes / 16});
  }

  // Returns whether the whole log should be replaced by a snapshot now.
  [[nodiscard]] bool wants_compaction(std::uint64_t state_bytes) const noexcept {
    if (free_bytes && *free_bytes < state_bytes) return false;
    return log_is_damaged || (is_low(state_bytes) && sealed_bytes > state_bytes) ||
           oversized_bytes > std::max(small_log_bytes, log_to_state_ratio * state_bytes);
  }
};

}  // namespace confman::detail
