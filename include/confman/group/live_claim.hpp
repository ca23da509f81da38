// The holder's side of a lease: until when a process may rely on a live session of its own.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <utility>

namespace confman::detail {

// By a clock that goes on while the machine sleeps: see group_owner::boot_time().
using boot_time = std::chrono::nanoseconds;

// True until the time to live has passed since the last confirmed keep-alive was *sent*, which is before the
// cluster lets anybody else have what the session owns. Once somebody was told false it stays false, whatever
// the cluster confirms later. Thread safety: as each function says.
class live_claim {
 public:
  explicit live_claim(std::chrono::milliseconds time_to_live) noexcept : time_to_live_(time_to_live) {}

  // --- any thread ---
  // Whether the session is certainly there, and for `margin` more.
  [[nodiscard]] bool holds(boot_time now, boot_time margin = {}) noexcept {
    std::int64_t until = until_.load(std::memory_order_acquire);
    while (until > 0 && now.count() >= until) {
      if (!until_.compare_exchange_weak(until, lost, std::memory_order_acq_rel)) continue;
      tell();
      return false;
    }
    return until > 0 && margin.count() < until - now.count();
  }
  void give_up() noexcept {
    if (until_.exchange(lost, std::memory_order_acq_rel) != lost) tell();
  }
  [[nodiscard]] boot_time time_to_live() const noexcept { return time_to_live_; }
  // Until when it holds; 0: it isn't open yet, negative: lost for good.
  [[nodiscard]] boot_time until() const noexcept { return boot_time(until_.load(std::memory_order_acquire)); }

  // While work runs that nobody else may begin, the session isn't given up by an orderly end of the map: it
  // runs out, so that the work has that time to notice.
  // The caller asks holds() afterwards.
  void begin_work() noexcept {
    if ((works_.fetch_add(1, std::memory_order_acq_rel) & takes_no_work) != 0) give_up();
  }
  void end_work() noexcept { works_.fetch_sub(1, std::memory_order_acq_rel); }
  // One word decides between this and begin_work(), so no work begins under a claim that is being given up.
  void give_up_unless_working() noexcept {
    unsigned none = 0;
    if (works_.compare_exchange_strong(none, takes_no_work, std::memory_order_acq_rel)) give_up();
  }

  // --- once it is open ---
  [[nodiscard]] std::uint64_t id() const noexcept { return id_.load(std::memory_order_acquire); }
  // Fencing tokens are this and the revision of the key that stands for the lock.
  [[nodiscard]] std::uint64_t fence_base() const noexcept { return fence_base_; }

  // --- the operation that opens it ---
  // Its command is on its way from now on.
  void sent(boot_time now) noexcept { sent_ = now; }
  void opened(std::uint64_t id, std::uint64_t fence_base) noexcept {
    fence_base_ = fence_base;
    id_.store(id, std::memory_order_release);
    std::int64_t unopened = 0;
    until_.compare_exchange_strong(unopened, std::max<std::int64_t>((sent_ + time_to_live_).count(), 1),
                                   std::memory_order_acq_rel);
  }

  // --- the group's queue ---
  // A keep-alive that was sent at `when` has been confirmed.
  void confirmed(boot_time when) noexcept {
    const std::int64_t fresh = (when + time_to_live_).count();
    std::int64_t until = until_.load(std::memory_order_acquire);
    while (until > 0 && until < fresh)
      if (until_.compare_exchange_weak(until, fresh, std::memory_order_acq_rel)) return;
  }
  // The claim sets `news` when it is lost or given up, so that the queue needn't look at each claim.
  void tells(std::shared_ptr<std::atomic<bool>> news) noexcept { news_ = std::move(news); }

 private:
  static constexpr std::int64_t lost = -1;
  static constexpr unsigned takes_no_work = 1u << 31;  // a bit of works_

  void tell() const noexcept {
    // Not a store: the queue must see the losses of all threads that have set it, not only of the last.
    if (news_) (void)news_->exchange(true, std::memory_order_release);
  }

  const boot_time time_to_live_;
  boot_time sent_{};
  std::uint64_t fence_base_ = 0;
  std::atomic<std::uint64_t> id_{0};
  std::atomic<std::int64_t> until_{0};
  std::atomic<unsigned> works_{0};
  std::shared_ptr<std::atomic<bool>> news_;  // set before the session is open
};

}  // namespace confman::detail
