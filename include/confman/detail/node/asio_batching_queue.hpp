// An intake on a queue of Asio: wakes the queue for the letters, at once or when their wait is over.
#pragma once

#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <cstddef>
#include <optional>
#include <system_error>
#include <utility>

#include "confman/detail/node/batching_queue.hpp"

namespace confman::detail {

// The owner has queue(), the executor; running(), false while no letter should wait; drain(), which asks
// waits() and calls take(); and waiting_writes(), the number of those that were taken and have no answer yet.
// Thread safety: send(), send_always() and size() may be called from any thread, the others on the queue.
template <class Request, class Owner>
class asio_batching_queue {
 public:
  asio_batching_queue(Owner& owner, std::size_t capacity) noexcept : owner_(owner), requests_(capacity) {}

  // False: it is full.
  [[nodiscard]] bool send(Request& request) { return wake(requests_.push(request)); }
  void send_always(Request& request) { (void)wake(requests_.push_always(request)); }
  [[nodiscard]] std::size_t size() const noexcept { return requests_.size(); }

  // True: the letters should wait for more, and drain() will be called again.
  [[nodiscard]] bool waits() {
    const auto until = owner_.running() ? requests_.hold(clock::now()) : std::nullopt;
    if (until) drain_at(*until);
    return until.has_value();
  }
  // Calls visit(letter) for each, and returns how many there were. Their writes begin a round.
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
  // The same for an owner that is being destroyed.
  template <class Visit>
  void discard(Visit visit) noexcept {
    requests_.take(visit);
  }

  // Tells the pace how far the answers have come. True: the round goes on, and more writes are expected.
  bool follow_answers() {
    group_commit& policy = requests_.policy();
    if (!policy.in_round() || !owner_.running()) return false;
    const clock::time_point now = clock::now();
    policy.observe(now, owner_.waiting_writes(), requests_.size());
    if (policy.wanted(now) == 0) return false;
    if (!policy.in_round()) drain_soon();  // the round has ended, so the deadline has changed
    return policy.in_round();
  }
  void drain_soon() {
    if (std::exchange(drain_posted_, true)) return;
    asio::post(owner_.queue(), [this] {
      drain_posted_ = false;
      owner_.drain();
    });
  }

 private:
  using clock = std::chrono::steady_clock;
  using pushed = typename basic_batching_queue<Request>::pushed;

  bool wake(pushed outcome) {
    if (outcome == pushed::wake_queue) asio::post(owner_.queue(), [this] { owner_.drain(); });
    return outcome != pushed::full;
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
  basic_batching_queue<Request> requests_;
  std::optional<asio::steady_timer> timer_;
  bool drain_posted_ = false;
};

}  // namespace confman::detail
