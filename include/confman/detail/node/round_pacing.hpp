// This policy decides when a partition host takes its callers' writes from its batching queue.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "confman/detail/platform/timer_step.hpp"

namespace confman::detail {

// A round costs each partition about the same for one write as for ten, so a busy host should begin few
// rounds. New writes therefore wait for the callers whose writes are in flight: for all of a few callers, and
// for half of many, so that two rounds overlap. The wait is proportional to the load. A lone write never
// waits. No write waits longer than longest_wait for a round, and then 1.28 ms for its callers to return.
//
// The class has the interface of group_commit, whose batches would be too small for many partitions.
class round_pacing {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  using duration = std::chrono::steady_clock::duration;

  static constexpr std::size_t few_callers = 128;
  static constexpr std::chrono::microseconds longest_wait{5000};

  // `lateness` is the timer's delay. If it is large, no write waits.
  explicit round_pacing(duration lateness = timer_step) noexcept : paces_(lateness <= longest_wait / 2) {}

  void observe(time_point now, std::size_t open, std::size_t queued) noexcept {
    open_ = open;
    callers_ = std::max(callers_, open + queued);
    if (!in_round_ || open != 0) return;
    in_round_ = false;
    deadline_ = now + time_to_return * static_cast<int>(std::min(callers_, few_callers));
  }

  [[nodiscard]] std::size_t wanted(time_point now) const noexcept {
    if (!paces_ || now >= deadline_) return 0;
    return std::max(std::min(callers_, few_callers), callers_ / 2);
  }
  [[nodiscard]] time_point deadline() const noexcept { return deadline_; }
  [[nodiscard]] bool in_round() const noexcept { return in_round_; }

  void took(time_point now, std::size_t open, bool /*cut_short*/) noexcept {
    // Writes that stay open, such as those of a partition without a leader, soon cease to count as load.
    if (now >= deadline_) load_ /= 2;
    load_ = std::min({load_ + (open - std::min(open, open_)), open, full_load});
    open_ = callers_ = open;
    in_round_ = true;
    deadline_ = now + time_to_answer * static_cast<int>(load_);
  }

 private:
  // A round may take the first time for each write, and its callers the second time to write again.
  static constexpr std::chrono::microseconds time_to_answer{50}, time_to_return{10};
  static constexpr std::size_t full_load = longest_wait / time_to_answer;

  bool paces_;
  bool in_round_ = false;
  std::size_t open_ = 0;     // The writes that are taken and not answered.
  std::size_t load_ = 0;     // Those of them that were taken recently.
  std::size_t callers_ = 0;  // The most concurrent writes since the round began.
  time_point deadline_;
};

}  // namespace confman::detail
