// This policy decides whether a leader's commit notices wait for its next append message.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>

#include "confman/detail/platform/timer_step.hpp"

namespace confman::detail {

// A notice that shares the next append's packet saves the follower a wake-up. Notices wait only after the
// leader's callers have written again at once for many batches, so an occasional write is never delayed.
// The class has no clock and no thread.
class notice_pacing {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  using duration = std::chrono::steady_clock::duration;

  static constexpr std::chrono::milliseconds longest_delay{1};
  // This many consecutive batches must have followed their predecessor's notice within longest_delay.
  static constexpr int needed_batches = 16;
  // In batches above this size, a separate packet costs little for each write.
  static constexpr std::size_t few_writes = 16;

  // `lateness` is the timer's delay. If it is large, no notice waits.
  explicit notice_pacing(duration lateness = timer_step) noexcept : enabled_(lateness <= longest_delay) {}

  // Records a notice, and returns true if it should wait for the next batch, at most until deadline().
  [[nodiscard]] bool delays(time_point now) noexcept {
    if (!deadline_) deadline_ = now + longest_delay;
    return enabled_ && prompt_batches_ == needed_batches && now < *deadline_;
  }
  [[nodiscard]] time_point deadline() const noexcept { return deadline_.value_or(time_point()); }

  // Records that the member has taken new writes. `open` counts all that are unanswered.
  void took(time_point now, std::size_t open) noexcept {
    if (open > few_writes || (deadline_ && now >= *deadline_))
      prompt_batches_ = 0;
    else if (deadline_)
      prompt_batches_ = std::min(prompt_batches_ + 1, needed_batches);
    deadline_.reset();
  }

 private:
  bool enabled_;
  int prompt_batches_ = 0;
  std::optional<time_point> deadline_;  // The first notice after a batch sets it.
};

}  // namespace confman::detail
