// This class connects a batching queue to an Asio executor, which it wakes at once or when a wait ends.
#pragma once

#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <cstddef>
#include <optional>
#include <system_error>
#include <utility>

#include "confman/detail/node/batching_queue.hpp"
#include "confman/detail/node/disk_pacing.hpp"

namespace confman::detail {

// `Owner` provides queue(), the executor; running(), which is false if no request should wait; drain(), which
// calls waits() and take(); waiting_writes(), the number of writes that are taken but unanswered; and disk().
// Thread safety: any thread may call send(), send_always() and size(). The rest runs on the Raft thread.
template <class Request, class Owner, class Policy = group_commit>
class asio_batching_queue {
 public:
  asio_batching_queue(Owner& owner, std::size_t capacity) noexcept : owner_(owner), requests_(capacity) {}

  // Returns false if the queue is full.
  [[nodiscard]] bool send(Request& request) { return wake(requests_.push(request)); }
  void send_always(Request& request) { (void)wake(requests_.push_always(request)); }
  [[nodiscard]] std::size_t size() const noexcept { return requests_.size(); }

  // Returns true if the requests should wait for more. drain() is then called again later.
  [[nodiscard]] bool waits() {
    const auto until = owner_.running() ? requests_.hold(clock::now()) : std::nullopt;
    if (until) drain_at(*until);
    return until.has_value();
  }
  // Calls visit(request) for each request, and returns their number. Their writes begin a round.
  template <class Visit>
  std::size_t take(Visit visit) {
    const clock::time_point now = clock::now();
    std::size_t writes = 0;
    const std::size_t all = requests_.take([&](Request& request) {
      if (request.may_wait()) ++writes;
      visit(request);
    });
    if (writes != 0 && owner_.running()) requests_.policy().took(now, owner_.waiting_writes(), writes != all);
    return all;
  }
  // Calls visit(request) for each request without using the owner, which is being destroyed.
  template <class Visit>
  void discard(Visit visit) noexcept {
    requests_.take(visit);
  }

  // Tells the policy how many writes are unanswered.
  void follow_answers() {
    disk_pacing<Policy>& policy = requests_.policy();
    if (!policy.in_round() || !owner_.running()) return;
    const clock::time_point now = clock::now();
    policy.set_sync_time(owner_.disk().last_sync_time());
    policy.observe(now, owner_.waiting_writes(), requests_.size());
    if (policy.in_round()) return;
    // The round has ended, so the deadline has changed. A lone caller needs no timer: its write wakes us.
    const std::size_t wanted = policy.wanted(now);
    if (wanted > 1 || (wanted == 1 && requests_.holds())) drain_soon();
  }

 private:
  using clock = std::chrono::steady_clock;
  using paced_queue = basic_batching_queue<Request, disk_pacing<Policy>>;
  using pushed = typename paced_queue::pushed;

  bool wake(pushed outcome) {
    if (outcome == pushed::wake_queue) asio::post(owner_.queue(), [this] { owner_.drain(); });
    return outcome != pushed::full;
  }
  void drain_soon() {
    if (std::exchange(drain_posted_, true)) return;
    asio::post(owner_.queue(), [this] {
      drain_posted_ = false;
      owner_.drain();
    });
  }
  void drain_at(clock::time_point when) {
    if (!timer_) timer_.emplace(owner_.queue());
    if (timer_->expiry() == when) return;
    timer_->expires_at(when);
    timer_->async_wait([this](std::error_code error) {
      if (!error && requests_.holds()) owner_.drain();
    });
  }

  Owner& owner_;
  paced_queue requests_;
  std::optional<asio::steady_timer> timer_;
  bool drain_posted_ = false;
};

}  // namespace confman::detail
