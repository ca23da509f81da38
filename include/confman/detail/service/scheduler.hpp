// The scheduler divides the client service's share of CPU time among the classes of work.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <utility>

#include "confman/config.hpp"
#include "confman/detail/transport/event_loop.hpp"

namespace confman::detail::service {

// Urgent work, such as a lease renewal, is bounded by count. It is therefore neither charged nor paused.
enum class work_class : std::uint8_t { ordinary, bulk, handshake, urgent };
inline constexpr std::size_t work_class_count = 4;

// Keeps a token bucket for each class except `urgent`. Together they earn a percentage of the elapsed time:
// each gets an equal part, and a full bucket leaves its part to the others. It reads no clock.
class time_share {
 public:
  using duration = std::chrono::nanoseconds;

  // `step` is the resolution of the system's CPU clock. A bucket holds two extra steps, so that an idle
  // service does not pause whenever the system charges it one.
  explicit time_share(duration step = {}) noexcept : burst_(std::chrono::milliseconds(10) + 2 * step) {
    credit_.fill(burst_);
  }

  CONFMAN_DECL void spend(work_class kind, duration used) noexcept;
  // At 100 percent, all debts are cancelled.
  CONFMAN_DECL void earn(duration passed, unsigned percent) noexcept;
  [[nodiscard]] bool in_debt(work_class kind) const noexcept {
    return kind != work_class::urgent && credit_[static_cast<std::size_t>(kind)] < duration();
  }
  // Estimates how long the class needs to repay its debt.
  [[nodiscard]] CONFMAN_DECL duration pause(work_class kind, unsigned percent) const noexcept;

 private:
  [[nodiscard]] CONFMAN_DECL std::int64_t earning() const noexcept;

  const duration burst_;
  std::array<duration, work_class_count - 1> credit_{};
};

// Attributes the thread's CPU time to the class that was entered last, and queues the work of a class that is
// in debt. Only the loop's thread may use it, and it must outlive the loop's last handler.
class scheduler {
 public:
  using duration = std::chrono::nanoseconds;

  // `busy_percent` applies while is_busy() returns true.
  CONFMAN_DECL scheduler(event_loop& loop, unsigned percent, unsigned busy_percent,
                         std::function<bool()> is_busy);
  scheduler(scheduler&&) = delete;

  // Charges the following CPU time to `kind`. It reads the CPU clock if the class changes, and otherwise
  // about once a millisecond.
  CONFMAN_DECL void enter(work_class kind) noexcept;
  [[nodiscard]] work_class current() const noexcept { return current_; }
  // Charges the current class for work on other threads and members. It counts only while hosts write.
  void charge(duration elsewhere) noexcept {
    if (busy_) charge_always(elsewhere);
  }
  void charge_always(duration elsewhere) noexcept {
    if (!unlimited_) buckets_.spend(current_, elsewhere);
  }
  // Lets handshakes use the larger share for a second, even while hosts write.
  void favor_handshakes() noexcept { favored_until_ = loop_.now() + std::chrono::seconds(1); }

  // Returns whether work of this class may start without defer().
  [[nodiscard]] bool allows(work_class kind) const noexcept {
    return queue_of(kind).jobs.empty() && (unlimited_ || !buckets_.in_debt(kind));
  }
  // Runs `job` after the earlier jobs of its class, once that class is out of debt. Deferred urgent jobs run
  // at a fixed rate. If it throws std::bad_alloc, the job does not run.
  CONFMAN_DECL void defer(work_class kind, std::function<void()> job);

  // Returns how long ordinary work has been paused since the previous call.
  [[nodiscard]] duration take_paused_time() noexcept { return std::exchange(paused_, {}); }
  // Returns whether `busy_percent` is the limit now.
  [[nodiscard]] bool limited_by_hosts() const noexcept { return percent_now() < percent_; }

  // Stops pausing.
  void lift_limits() noexcept { unlimited_ = true; }
  // Runs all deferred jobs at once, and sets no timer afterwards.
  CONFMAN_DECL void finish();

 private:
  struct queue {
    std::deque<std::function<void()>> jobs;
    std::unique_ptr<loop_timer> timer;
    loop_time since;  // No job has run since then, although one was waiting.
    bool planned = false;
  };

  [[nodiscard]] queue& queue_of(work_class kind) noexcept { return queues_[static_cast<std::size_t>(kind)]; }
  [[nodiscard]] const queue& queue_of(work_class kind) const noexcept {
    return queues_[static_cast<std::size_t>(kind)];
  }
  [[nodiscard]] unsigned percent_now() const noexcept { return busy_ ? busy_percent_ : percent_; }
  CONFMAN_DECL void settle() noexcept;
  [[nodiscard]] CONFMAN_DECL duration pause(work_class kind) noexcept;
  CONFMAN_DECL void plan(work_class kind);
  CONFMAN_DECL void run(work_class kind);

  event_loop& loop_;
  const unsigned percent_;
  const unsigned busy_percent_;
  const std::function<bool()> is_busy_;
  time_share buckets_;
  std::array<queue, work_class_count> queues_;
  work_class current_ = work_class::urgent;
  loop_time settled_at_;
  duration settled_use_;
  duration paused_{};
  loop_time favored_until_;
  unsigned unsettled_steps_ = 0;
  unsigned urgent_jobs_left_ = 0;  // This many deferred urgent jobs may run before the next pause.
  bool busy_ = false;
  bool unlimited_;
  bool finished_ = false;
};

}  // namespace confman::detail::service

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/service/impl/scheduler.ipp"
#endif
