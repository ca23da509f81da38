// Turns the time that has passed into ticks, for a node that sleeps as long as nothing is due.
#pragma once

#include <algorithm>
#include <chrono>

#include "confman/detail/group/operation.hpp"

namespace confman::detail {

// Free of clocks itself: the caller says what time it is.
class tick_clock {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  // `lateness`: how late the system's timers are at all times; see timer_step.
  tick_clock(std::chrono::nanoseconds tick, time_point now, std::chrono::nanoseconds lateness = {})
      : tick_(tick), tolerated_(tolerated_ticks * tick + lateness), last_(now), wake_(now) {}

  // How many ticks have passed since the last call. After a pause of the process, or of its machine, only
  // those that it meant to sleep: a burst would depose a leader that is there.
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

  // Plans to wake up after `quiet` ticks without anything due. False: the wake-up planned before comes early
  // enough.
  [[nodiscard]] bool plan(tick_count quiet) {
    const time_point at =
        last_ + static_cast<std::int64_t>(std::clamp<tick_count>(quiet, 1, max_sleep)) * tick_;
    if (planned_ && at >= wake_) return false;
    wake_ = at;
    planned_ = true;
    return true;
  }
  [[nodiscard]] time_point wake() const noexcept { return wake_; }
  // The planned wake-up came.
  void woke() noexcept { planned_ = false; }

 private:
  static constexpr std::int64_t tolerated_ticks = 2;  // lateness that is the scheduler's
  static constexpr tick_count max_sleep = 1000;

  std::chrono::nanoseconds tick_;
  std::chrono::nanoseconds tolerated_;
  time_point last_;  // the last whole tick that was counted
  time_point wake_;  // the planned wake-up
  bool planned_ = false;
};

}  // namespace confman::detail
