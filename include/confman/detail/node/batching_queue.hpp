// These classes queue a node's requests, and decide when the Raft thread wakes up to take them.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <optional>

#include "confman/detail/async/mailbox.hpp"
#include "confman/detail/node/node_request.hpp"
#include "confman/detail/platform/timer_step.hpp"

namespace confman::detail {

// This class decides whether writes proceed at once or wait briefly for others. A *round* lasts from when a
// member takes writes until it has answered them all. Callers that write again as soon as they have an answer
// are best served in one round: otherwise the first takes a sync and a message for itself, and the others
// wait for both. So writes wait for the end of a round, and then for that round's callers. If callers do not
// return, or rounds are long, the waits expire, which soon suspends all waiting for a while (ADR 20).
//
// The class has no clock and no thread. `open` counts taken, unanswered writes, and `queued` untaken ones.
class group_commit {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  using duration = std::chrono::steady_clock::duration;

  // A batch of this size never waits. Several such batches keep callers, Raft thread, disk and network busy.
  static constexpr std::size_t full_batch = 128;
  static constexpr std::chrono::microseconds longest_round{2000};

  // `lateness` is the timer's delay. If it exceeds a round, no write waits, because one expired wait would
  // cost more than many successful ones save.
  explicit group_commit(duration lateness = timer_step) noexcept : gathers_(lateness <= longest_round) {}

  // Call this before and after writes are answered.
  void observe(time_point now, std::size_t open, std::size_t queued) noexcept {
    callers_ = std::max(callers_, open + queued);
    if (!in_round_ || open != 0) return;
    in_round_ = false;
    learn(now - began_);
    deadline_ = now + round_ / 2 + for_each_caller * static_cast<int>(std::min(callers_, full_batch));
  }

  // Returns how many writes make a batch now. A smaller number waits, at most until deadline().
  [[nodiscard]] std::size_t wanted(time_point now) const noexcept {
    if (!gathers_ || bypass_ != 0 || now >= deadline_) return 0;
    return in_round_ ? full_batch : std::min(callers_, full_batch);
  }
  [[nodiscard]] time_point deadline() const noexcept { return deadline_; }
  [[nodiscard]] bool in_round() const noexcept { return in_round_; }

  // Records that the member has taken all requests. `cut_short` means that one of them could not wait.
  void took(time_point now, std::size_t open, bool cut_short) noexcept {
    if (bypass_ != 0)
      --bypass_;
    else if (now >= deadline_)
      wait_expired(now);
    else if (cut_short)
      add_penalty(1);
    else
      penalty_ = std::max(penalty_ - 1, 0);
    callers_ = open;
    in_round_ = true;
    began_ = now;
    deadline_ = now + 2 * round_;
  }

 private:
  static constexpr std::chrono::microseconds for_each_caller{4};  // The time to wake up and write again.
  // An expired wait adds three points, a wait that was cut short adds one, and a successful wait removes one.
  // Each point beyond the tolerance doubles the number of batches that bypass waiting, up to 512.
  static constexpr int expiry_penalty = 3, tolerance = 12, max_penalty = tolerance + 9;

  void learn(duration round) noexcept { round_ += (std::min<duration>(round, longest_round) - round_) / 4; }
  void wait_expired(time_point now) noexcept {
    if (in_round_) learn(now - began_);
    add_penalty(expiry_penalty);
  }
  void add_penalty(int points) noexcept {
    penalty_ = std::min(penalty_ + points, max_penalty);
    if (penalty_ > tolerance) bypass_ = 1 << (penalty_ - tolerance);
  }

  bool gathers_;
  duration round_ = longest_round / 4;  // The moving average of a round's duration.
  time_point began_, deadline_;
  std::size_t callers_ = 0;  // The most concurrent writes since the round began.
  bool in_round_ = false;
  int penalty_ = tolerance;
  int bypass_ = 16;  // The number of further batches that do not wait.
};

// Small writes wait here as `Policy` decides, and their senders do not wake the Raft thread meanwhile.
// Any other request ends the wait. Requests keep their order, and need `next_item` and may_wait().
// Thread safety: any thread may call push(), push_always() and size(). The rest runs on the Raft thread.
template <class Request, class Policy = group_commit>
class basic_batching_queue {
 public:
  using time_point = group_commit::time_point;
  enum class pushed { full, wake_queue, queued };

  explicit basic_batching_queue(std::size_t capacity) noexcept : mailbox_(capacity) {}

  // After wake_queue, the caller must make the Raft thread call hold() or take(). `full` changes nothing.
  [[nodiscard]] pushed push(Request& request) noexcept {
    const bool may_wait = request.may_wait();  // The request may be destroyed as soon as it is pushed.
    return announce(may_wait, mailbox_.push(request));
  }
  [[nodiscard]] pushed push_always(Request& request) noexcept {
    return announce(false, mailbox_.push_always(request));
  }

  // Returns the time at which the Raft thread must ask again, or nothing if it must call take() now.
  [[nodiscard]] std::optional<time_point> hold(time_point now) noexcept {
    const std::size_t wanted = policy_.wanted(now);
    wake_at_ = wanted;  // This precedes the read of the size, so a sender that the read misses sees it.
    if (mailbox_.size() < wanted && !urgent_) return policy_.deadline();
    return std::nullopt;
  }
  // Returns true if senders rely on the Raft thread to wake up by itself.
  [[nodiscard]] bool holds() const noexcept { return wake_at_ != 0; }

  // Calls visit(request) for each request, oldest first, and returns their number.
  template <class Visit>
  std::size_t take(Visit visit) {
    wake_at_ = 0;
    urgent_ = false;
    return mailbox_.take(visit);
  }

  [[nodiscard]] std::size_t size() const noexcept { return mailbox_.size(); }
  [[nodiscard]] Policy& policy() noexcept { return policy_; }

 private:
  [[nodiscard]] pushed announce(bool may_wait, typename mailbox<Request>::pushed outcome) noexcept {
    if (outcome == mailbox<Request>::pushed::full) return pushed::full;
    if (!may_wait && !urgent_) urgent_ = true;
    const std::size_t wanted = wake_at_;
    const bool wakes = wanted == 0 ? outcome == mailbox<Request>::pushed::first
                                   : (!may_wait || mailbox_.size() >= wanted) && wake_at_.exchange(0) != 0;
    return wakes ? pushed::wake_queue : pushed::queued;
  }

  mailbox<Request> mailbox_;
  std::atomic<bool> urgent_{false};      // A queued request must not wait.
  std::atomic<std::size_t> wake_at_{0};  // The size that wakes the Raft thread; at 0, the first request does.
  Policy policy_;
};

using batching_queue = basic_batching_queue<node_request>;

}  // namespace confman::detail
