// A node's mailbox, with the rule for when its queue wakes up and takes the letters.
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

// Group commit: decides whether writes go at once, or wait a moment for others.

// A *round* lasts from when a member takes writes until it has answered all. Callers that send their next
// write as soon as they have an answer are served best in one round: otherwise the first one back takes a
// sync and a message for itself, and the others wait for both. So writes wait for the end of a round, and
// then for the callers of that round. Where callers don't come back, or rounds are long, these waits run out;
// after a few of them nothing waits for a while (ADR 20).
//
// Has neither a clock nor a thread. `open`: writes that were taken and aren't answered. `queued`: those
// that aren't taken yet.
class group_commit {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  using duration = std::chrono::steady_clock::duration;

  // A batch of this size goes at once: several such rounds keep callers, queue, disk and wire busy at once.
  static constexpr std::size_t full_batch = 128;
  static constexpr std::chrono::microseconds longest_round{2000};

  // `lateness`: of the timer that ends a wait. Where it exceeds a round nothing waits, since one wait in vain
  // would cost more than many others save.
  explicit group_commit(duration lateness = timer_step) noexcept : gathers_(lateness <= longest_round) {}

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
    if (!gathers_ || bypass_ != 0 || now >= deadline_) return 0;
    return in_round_ ? full_batch : std::min(callers_, full_batch);
  }
  [[nodiscard]] time_point deadline() const noexcept { return deadline_; }
  [[nodiscard]] bool in_round() const noexcept { return in_round_; }

  // The member has taken all that was queued. `hurried`: because something else could not wait.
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
  static constexpr std::chrono::microseconds for_each_caller{4};  // to wake up and make its next write
  // A wait in vain counts as much as three that paid, one that was cut short as one. Doubt beyond the
  // tolerance doubles the rest with each point, up to 512 batches.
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
  duration round_ = longest_round / 4;  // a moving average
  time_point began_, deadline_;
  std::size_t callers_ = 0;  // the most writes at a time since the round began
  bool in_round_ = false;
  int penalty_ = tolerance;
  int bypass_ = 16;  // batches that go at once
};

// Small writes wait here for others, as a group_commit says, and their senders don't wake the queue
// meanwhile. Any other letter ends the wait. Letters keep their order, and have next_item and may_wait() as
// mail has. Thread safety: push() and push_always() may be called from any thread, the others on the queue.
template <class Request>
class basic_batching_queue {
 public:
  using time_point = group_commit::time_point;
  enum class pushed { full, wake_queue, queued };

  explicit basic_batching_queue(std::size_t capacity) noexcept : mailbox_(capacity) {}

  // wake_queue: the caller must see to it that the queue calls hold() or take(). full: nothing happened.
  [[nodiscard]] pushed push(Request& request) noexcept {
    const bool may_wait = request.may_wait();  // the queue may destroy a letter as soon as it is pushed
    return announce(may_wait, mailbox_.push(request));
  }
  [[nodiscard]] pushed push_always(Request& request) noexcept {
    return announce(false, mailbox_.push_always(request));
  }

  // Until when the letters should wait: the queue must ask again then. Nothing: it must take() them.
  [[nodiscard]] std::optional<time_point> hold(time_point now) noexcept {
    const std::size_t wanted = policy_.wanted(now);
    wake_at_ = wanted;  // before the look at the letters: a sender that the look misses sees this
    if (mailbox_.size() < wanted && !urgent_) return policy_.deadline();
    return std::nullopt;
  }
  // Whether senders rely on the queue to come back by itself.
  [[nodiscard]] bool holds() const noexcept { return wake_at_ != 0; }

  // Calls visit(letter) for each, oldest first. Returns how many there were.
  template <class Visit>
  std::size_t take(Visit visit) {
    wake_at_ = 0;
    urgent_ = false;
    return mailbox_.take(visit);
  }

  [[nodiscard]] std::size_t size() const noexcept { return mailbox_.size(); }
  [[nodiscard]] group_commit& policy() noexcept { return policy_; }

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
  std::atomic<bool> urgent_{false};      // a letter that may not wait is among them
  std::atomic<std::size_t> wake_at_{0};  // so many letters; 0: the first one wakes the queue
  group_commit policy_;
};

using batching_queue = basic_batching_queue<node_request>;

}  // namespace confman::detail
