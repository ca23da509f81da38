// Group commit: decides whether writes go at once, or wait a moment for others.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "confman/platform/timer_step.hpp"

namespace confman::detail {

// A *round* lasts from when a member takes writes until it has answered all. Callers that send their next
// write as soon as they have an answer are served best in one round: otherwise the first one back takes a
// sync and a message for itself, and the others wait for both. So writes wait for the end of a round, and
// then for the callers of that round. Where callers don't come back, or rounds are long, these waits run out;
// after a few of them nothing waits for a while (ADR 20).
//
// Has neither a clock nor a thread. `open`: writes that were taken and aren't answered. `queued`: those
// that aren't taken yet.
class batch_pace {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  using duration = std::chrono::steady_clock::duration;

  // A batch of this size goes at once: several such rounds keep callers, queue, disk and wire busy at once.
  static constexpr std::size_t full_batch = 128;
  static constexpr std::chrono::microseconds longest_round{2000};

  // `lateness`: of the timer that ends a wait. Where it exceeds a round nothing waits, since one wait in vain
  // would cost more than many others save.
  explicit batch_pace(duration lateness = timer_step) noexcept : gathers_(lateness <= longest_round) {}

  // Call it before and after writes are answered.
  void observe(time_point now, std::size_t open, std::size_t queued) noexcept {
    callers_ = std::max(callers_, open + queued);
    if (!in_round_ || open != 0) return;
    in_round_ = false;
    learn(now - began_);
    deadline_ = now + round_ / 2 + for_each_caller * static_cast<int>(std::min(callers_, full_batch));
  }

  // How many writes make a batch now. Fewer wait, until deadline() at the latest.
  [[nodiscard]] std::size_t wanted(time_point now) const noexcept {
    if (!gathers_ || rest_ != 0 || now >= deadline_) return 0;
    return in_round_ ? full_batch : std::min(callers_, full_batch);
  }
  [[nodiscard]] time_point deadline() const noexcept { return deadline_; }
  [[nodiscard]] bool in_round() const noexcept { return in_round_; }

  // The member has taken all that was queued. `hurried`: because something else could not wait.
  void took(time_point now, std::size_t open, bool hurried) noexcept {
    if (rest_ != 0)
      --rest_;
    else if (now >= deadline_)
      waited_in_vain(now);
    else if (hurried)
      add_doubt(1);
    else
      doubt_ = std::max(doubt_ - 1, 0);
    callers_ = open;
    in_round_ = true;
    began_ = now;
    deadline_ = now + 2 * round_;
  }

 private:
  static constexpr std::chrono::microseconds for_each_caller{4};  // to wake up and make its next write
  // A wait in vain counts as much as three that paid, one that was cut short as one. Doubt beyond the
  // tolerance doubles the rest with each point, up to 512 batches.
  static constexpr int in_vain = 3, tolerance = 12, most_doubt = tolerance + 9;

  void learn(duration round) noexcept { round_ += (std::min<duration>(round, longest_round) - round_) / 4; }
  void waited_in_vain(time_point now) noexcept {
    if (in_round_) learn(now - began_);
    add_doubt(in_vain);
  }
  void add_doubt(int points) noexcept {
    doubt_ = std::min(doubt_ + points, most_doubt);
    if (doubt_ > tolerance) rest_ = 1 << (doubt_ - tolerance);
  }

  bool gathers_;
  duration round_ = longest_round / 4;  // a moving average
  time_point began_, deadline_;
  std::size_t callers_ = 0;  // the most writes at a time since the round began
  bool in_round_ = false;
  int doubt_ = tolerance;
  int rest_ = 16;  // batches that go at once
};

}  // namespace confman::detail
