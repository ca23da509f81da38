// A sparse index from log entries to the disk positions at which to start reading.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "confman/api/core/ids.hpp"

namespace confman::detail {

struct frame_place {
  log_index first;  // the first entry in it
  std::uint64_t sequence = 0;
  std::uint64_t offset = 0;
};

// Sparse: at least `spacing` bytes lie between two places of a segment, so that it takes 24 bytes of memory
// per 16 KiB of log, whatever the size of entries. Not thread-safe.
class frame_index {
 public:
  static constexpr std::uint64_t spacing = std::uint64_t{16} << 10;

  // A frame whose first entry is `first` was written. Frames come in the order of the log.
  void add(log_index first, std::uint64_t sequence, std::uint64_t offset) {
    if (!places_.empty() && places_.back().sequence == sequence && offset - places_.back().offset < spacing)
      return;
    places_.push_back({first, sequence, offset});
  }
  // Entries from this one on are void.
  void truncate_from(log_index from) {
    while (!places_.empty() && places_.back().first >= from) places_.pop_back();
  }
  // Segments before this one are gone.
  void release_before(std::uint64_t sequence) {
    places_.erase(places_.begin(), std::find_if(places_.begin(), places_.end(), [sequence](const auto& p) {
                    return p.sequence >= sequence;
                  }));
  }
  void clear() noexcept { places_.clear(); }

  // Reading forward from here meets entry `index`, if it is in the log at all. `otherwise` is where the
  // oldest segment begins.
  [[nodiscard]] frame_place find(log_index index, frame_place otherwise) const {
    const auto after = std::upper_bound(places_.begin(), places_.end(), index,
                                        [](log_index i, const frame_place& p) { return i < p.first; });
    return after == places_.begin() ? otherwise : *std::prev(after);
  }
  [[nodiscard]] std::size_t size() const noexcept { return places_.size(); }

 private:
  std::vector<frame_place> places_;  // ascending in all three
};

}  // namespace confman::detail
