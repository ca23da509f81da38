// Decides when the next snapshot is due.
#pragma once

#include <algorithm>
#include <cstdint>

namespace confman::detail {

// The entries that were applied since the newest snapshot.
struct executed_entries {
  std::uint64_t count = 0;
  std::uint64_t bytes = 0;  // the sum of their cost()
};

// Counts the entries applied since the last snapshot. A snapshot writes the whole state, so a large state
// waits for a log of half its own size, and snapshots write at most twice as much as the log. The threshold
// never exceeds `most` times the configured one, because a restart replays that log.
class snapshot_trigger {
 public:
  static constexpr std::uint64_t most = 4;

  // `log_bytes` and `log_entries` are the lowest thresholds. `since` counts what recovery has replayed.
  snapshot_trigger(std::uint64_t log_bytes, std::uint64_t log_entries,
                   const executed_entries& since = {}) noexcept
      : log_bytes_(log_bytes), log_entries_(log_entries), since_(since) {}

  void applied(std::uint64_t entries, std::uint64_t bytes) noexcept {
    since_.count += entries;
    since_.bytes += bytes;
  }
  [[nodiscard]] std::uint64_t bytes() const noexcept { return since_.bytes; }
  void reset() noexcept { since_ = {}; }

  // `state_bytes` is the size of the newest snapshot, or 0 if there is none.
  [[nodiscard]] bool due(std::uint64_t state_bytes) const noexcept {
    const double more =
        std::clamp(static_cast<double>(state_bytes) / 2 / static_cast<double>(std::max(log_bytes_, least)),
                   1.0, static_cast<double>(most));
    return static_cast<double>(since_.bytes) >= more * static_cast<double>(log_bytes_) ||
           static_cast<double>(since_.count) >= more * static_cast<double>(log_entries_);
  }

 private:
  static constexpr std::uint64_t least = 1;  // avoids a division by zero

  std::uint64_t log_bytes_;
  std::uint64_t log_entries_;
  executed_entries since_;
};

}  // namespace confman::detail
