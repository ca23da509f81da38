// This class converts elapsed time into ticks, for a node that sleeps while nothing is due.
#pragma once

#include <algorithm>
#include <chrono>

#include "confman/detail/group/operation.hpp"

namespace confman::detail {

// The class reads no clock: the caller passes the time.
class tick_clock {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  // `lateness` is the usual delay of the system's timers; see timer_step.
  tick_clock(std::chrono::nanoseconds tick, time_point now, std::chrono::nanoseconds lateness = {})
      : tick_(tick), tolerated_(tolerated_ticks * tick + lateness), last_(now), wake_(now) {}

  // Returns the ticks since the last call. After a pause of the process or its machine, it returns only those
  // of the planned sleep, because a burst of ticks would depose a healthy leader.
  [[nodiscard]] tick_count passed(time_point now) {
    if (now < last_ + tick_) return 0;
    if (now > wake_ + tolerated_) {
      const auto planned = static_cast<tick_count>(std::max<std::int64_t>((wake_ - last_) / tick_, 1));
      last_ = wake_ = now;
      return planned;
    }
    const auto ticks = (now - last_) / tick_;
    last_ += ticks * tick_;
    return static_cast<tick_count>(ticks);
  }

  // Plans a wake-up after `quiet` ticks. It returns false if the wake-up that is already planned is no later.
  [[nodiscard]] bool plan(tick_count quiet) {
    const time_point at =
        last_ + static_cast<std::int64_t>(std::clamp<tick_count>(quiet, 1, max_sleep)) * tick_;
    if (planned_ && at >= wake_) return false;
    wake_ = at;
    planned_ = true;
    return true;
  }
  [[nodiscard]] time_point wake() const noexcept { return wake_; }
  // Records that the planned wake-up has happened.
  void woke() noexcept { planned_ = false; }

 private:
  static constexpr std::int64_t tolerated_ticks = 2;  // The scheduler may cause this much delay.
  static constexpr tick_count max_sleep = 1000;

  std::chrono::nanoseconds tick_;
  std::chrono::nanoseconds tolerated_;
  time_point last_;  // The time of the last tick that was counted.
  time_point wake_;  // The time of the planned wake-up.
  bool planned_ = false;
};

}  // namespace confman::detail
