// The time of day of a partitioned cluster: what most clocks of the directory's voters say.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <vector>

#include "confman/clock/hybrid_clock.hpp"

namespace confman::detail {

// Each host stamps its own writes, and a stamp can't be taken back. So no host goes by its own clock: it
// keeps the distance of the cluster's time from its boot clock, which nobody sets. A clock that jumps, or is
// wrong from the start, then moves nothing as long as most others are right.
class host_time {
 public:
  using distance = std::chrono::microseconds;  // a time of day, less this host's boot clock at that moment

  // Nothing for the reading 0, which is that of a host without a clock.
  [[nodiscard]] static std::optional<distance> distance_of(std::int64_t reading, distance boot) noexcept {
    return reading == 0 ? std::nullopt : std::optional(distance(reading) - boot);
  }

  // Nothing until this host has heard most voters, or a host that has.
  [[nodiscard]] std::optional<distance> agreed() const noexcept { return agreed_; }
  // Microseconds since 1970; 0: not known yet.
  [[nodiscard]] std::int64_t at(distance boot) const noexcept {
    return agreed_ ? (boot + *agreed_).count() : 0;
  }

  // `heard`: the clocks that this host has heard, out of `voters`. `hearsay`: another host's result. It only
  // serves a host that has none and reaches too few voters: hosts that kept copying would fall behind.
  void agree(const std::vector<distance>& heard, std::size_t voters, std::optional<distance> hearsay) {
    if (2 * heard.size() > voters)
      agreed_ = lower_median(heard);
    else if (!agreed_)
      agreed_ = hearsay;
  }

 private:
  std::optional<distance> agreed_;
};

}  // namespace confman::detail
