// When the next snapshot is due.
#pragma once

#include <algorithm>
#include <cstdint>

namespace confman::detail {

// The entries that were applied since the newest snapshot.
struct executed_entries {
  std::uint64_t count = 0;
  std::uint64_t bytes = 0;  // of cost()
};

// Counts what was applied since the last snapshot. A snapshot writes the whole state, however little of it
// has changed: so a large state waits for more log, half of its own size, and snapshots write at most twice
// what the log does. Never for more than `most` times the least, since a restart replays it.
class snapshot_trigger {
 public:
  static constexpr std::uint64_t most = 4;

  // At least so much log is waited for; `since`: what a start has found applied already.
  snapshot_trigger(std::uint64_t log_bytes, std::uint64_t log_entries,
                   const executed_entries& since = {}) noexcept
      : log_bytes_(log_bytes), log_entries_(log_entries), since_(since) {}

  void applied(std::uint64_t entries, std::uint64_t bytes) noexcept {
    since_.count += entries;
    since_.bytes += bytes;
  }
  void reset() noexcept { since_ = {}; }

  // `state_bytes`: the size of the newest snapshot, 0 if there is none.
  [[nodiscard]] bool due(std::uint64_t state_bytes) const noexcept {
    const double more =
        std::clamp(static_cast<double>(state_bytes) / 2 / static_cast<double>(std::max(log_bytes_, least)),
                   1.0, static_cast<double>(most));
    return static_cast<double>(since_.bytes) >= more * static_cast<double>(log_bytes_) ||
           static_cast<double>(since_.count) >= more * static_cast<double>(log_entries_);
  }

 private:
  static constexpr std::uint64_t least = 1;  // nought divides nothing

  std::uint64_t log_bytes_;
  std::uint64_t log_entries_;
  executed_entries since_;
};

}  // namespace confman::detail
