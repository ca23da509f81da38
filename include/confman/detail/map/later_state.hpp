// The parts of the replicated state that formats after the first have added.
#pragma once

#include <algorithm>
#include <cstdint>

#include "confman/api/core/format.hpp"
#include "confman/api/core/ids.hpp"
#include "confman/detail/map/content_hash.hpp"

namespace confman::detail {

// The stamps of a hybrid clock for the entries of the log.

// The log has the cluster's time now and then; each entry behind it is a microsecond later than the one
// before. So stamps grow along the log, and are as close to the time of day as the last time in it, without a
// byte more in each entry. Every replica computes the same.
class entry_stamps {
 public:
  // The log has had no time yet: there are no stamps.
  [[nodiscard]] bool started() const noexcept { return time_ != 0; }
  // Microseconds since 1970. Precondition: started(), and `index` isn't before the last time in the log.
  [[nodiscard]] std::int64_t at(std::uint64_t index) const noexcept {
    return time_ + static_cast<std::int64_t>(index - index_);
  }
  // The entry `index` says what time it is. A time that is behind the stamps doesn't take them back.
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
  format_number format = oldest_format;  // that the cluster writes: see command_kind::raise_format
  // Fencing tokens are this and a log index. A restored backup takes the index back, but never the tokens:
  // the first live session of another cluster raises the base.
  std::uint64_t fence_base = 0;
  cluster_id fenced_in;  // the cluster of the last live session; 0: there was none
  entry_stamps stamps;
  CONFMAN_NEXT(std::uint64_t counter = 0;)

  // Its part of the replica hash; 0 for a state of format 1.
  [[nodiscard]] std::uint64_t hash() const noexcept {
    std::uint64_t sum = format == oldest_format ? 0 : hash_numbers(6, format);
    sum += stamps.hash();
    if (fenced_in) sum += hash_numbers(10, fence_base, fenced_in.value());
    CONFMAN_NEXT(sum += counter == 0 ? 0 : hash_numbers(7, counter);)
    return sum;
  }
};

}  // namespace confman::detail
