// The parts of the replicated state that formats after the first have added.
#pragma once

#include <algorithm>
#include <cstdint>

#include "confman/api/core/format.hpp"
#include "confman/api/core/ids.hpp"
#include "confman/detail/map/content_hash.hpp"

namespace confman::detail {

// Assigns hybrid clock timestamps to log entries. The log occasionally records the cluster's time, and each
// later entry is one microsecond after its predecessor. Timestamps therefore increase along the log and stay
// near the time of day without taking space in each entry. Every replica computes the same ones.
class entry_stamps {
 public:
  // Returns whether the log has recorded a time. Until then there are no timestamps.
  [[nodiscard]] bool started() const noexcept { return time_ != 0; }
  // Returns microseconds since 1970. Precondition: started(), and `index` is not before index().
  [[nodiscard]] std::int64_t at(std::uint64_t index) const noexcept {
    return time_ + static_cast<std::int64_t>(index - index_);
  }
  // Records the time that entry `index` carries. An earlier time does not move the timestamps back.
  void set(std::uint64_t index, std::int64_t time) noexcept {
    time_ = std::clamp<std::int64_t>(time, started() ? at(index) : 1, limit);
    index_ = index;
  }

  [[nodiscard]] std::int64_t time() const noexcept { return time_; }
  [[nodiscard]] std::uint64_t index() const noexcept { return index_; }
  [[nodiscard]] std::uint64_t hash() const noexcept {
    return started() ? hash_numbers(11, time_, index_) : 0;
  }

 private:
  static constexpr std::int64_t limit = std::int64_t{1} << 60;  // so that no sum overflows

  std::int64_t time_ = 0;
  std::uint64_t index_ = 0;
};

struct later_state {
  format_number format = oldest_format;  // the format that the cluster writes; raise_format changes it
  // A fencing token is this base plus a log index. A restore moves the index back, so the first lease of
  // another cluster raises the base.
  std::uint64_t fence_base = 0;
  cluster_id fenced_in;  // the cluster of the last lease, or 0
  entry_stamps stamps;
  CONFMAN_NEXT(std::uint64_t counter = 0;)

  // Returns this state's part of the replica hash, which is 0 in format 1.
  [[nodiscard]] std::uint64_t hash() const noexcept {
    std::uint64_t sum = format == oldest_format ? 0 : hash_numbers(6, format);
    sum += stamps.hash();
    if (fenced_in) sum += hash_numbers(10, fence_base, fenced_in.value());
    CONFMAN_NEXT(sum += counter == 0 ? 0 : hash_numbers(7, counter);)
    return sum;
  }
};

}  // namespace confman::detail
