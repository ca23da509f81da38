// The holder's side of a lease: until when a process may rely on a live session of its own.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <utility>

#include "confman/api/map/limits.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// A time on a clock that also runs while the machine is suspended; see group_owner::boot_time().
using boot_time = std::chrono::nanoseconds;

// The process that relies on a live session. A client outlives a restart of the member that holds the session
// for it, so the member's next run must be able to tell the two apart.
enum class lease_holder : std::uint8_t { application, client };

// The entry that opens a session has no field for its holder, so its time to live is odd for the application
// and even for a client. Release 0.2.0 sets no mark, and its default is even.
[[nodiscard]] constexpr std::uint64_t marked_time_to_live(std::uint64_t ms, lease_holder holder) noexcept {
  if ((ms % 2 == 1) == (holder == lease_holder::application)) return ms;
  return ms < max_live_ttl_ms ? ms + 1 : ms - 1;
}
[[nodiscard]] constexpr bool is_marked_for_application(std::uint64_t marked_ms) noexcept {
  return marked_ms % 2 == 1;
}

// Returns the warning for a process that stops while work runs under one of its leases.
[[nodiscard]] inline failure stopped_with_lock_in_use() {
  return {errc::stopped,
          "a lock is still in use at the stop, so its next holder must wait until the lease expires: to hand "
          "a lock over at once, release it before the stop"};
}

// A lease holds until the time to live has passed since the last confirmed keep-alive was *sent*, which is
// before the cluster lets anybody else take its keys. Once holds() has found it expired, it stays lost,
// whatever the cluster confirms later. Thread safety: the section titles name the threads.
class lease_state {
 public:
  explicit lease_state(std::chrono::milliseconds time_to_live,
                       lease_holder holder = lease_holder::application) noexcept
      : time_to_live_(time_to_live),
        marked_ms_(marked_time_to_live(static_cast<std::uint64_t>(time_to_live.count()), holder)),
        trusted_for_(std::min(time_to_live, std::chrono::milliseconds(marked_ms_))) {}

  // --- any thread ---
  // Returns whether the lease is valid at `now` and for `margin` more.
  [[nodiscard]] bool holds(boot_time now, boot_time margin = {}) noexcept {
    std::int64_t until = until_.load(std::memory_order_acquire);
    while (until > 0 && now.count() >= until) {
      if (!until_.compare_exchange_weak(until, lost, std::memory_order_acq_rel)) continue;
      tell();
      return false;
    }
    return until > 0 && margin.count() < until - now.count();
  }
  // holds() is false from now on. If work runs, the cluster keeps the session until relied_on_until().
  void give_up() noexcept { end(works_.fetch_or(takes_no_work, std::memory_order_acq_rel)); }
  // Returns the time before which nobody else may take the keys of a lost lease.
  [[nodiscard]] boot_time relied_on_until() const noexcept { return -until(); }
  // Returns the time to live for the entry that opens the session.
  [[nodiscard]] std::uint64_t marked_ms() const noexcept { return marked_ms_; }
  [[nodiscard]] boot_time time_to_live() const noexcept { return time_to_live_; }
  // Returns the expiry time. It is 0 before the lease is open, and negative once it is lost.
  [[nodiscard]] boot_time until() const noexcept { return boot_time(until_.load(std::memory_order_acquire)); }

  // Counts work that needs exclusion. While such work runs, a map that stops lets the lease expire instead of
  // giving it up, so that the work has time to notice. The caller must check holds() afterwards.
  void begin_work() noexcept {
    const unsigned before = works_.fetch_add(1, std::memory_order_acq_rel);
    if ((before & takes_no_work) != 0) end(before);
  }
  void end_work() noexcept { works_.fetch_sub(1, std::memory_order_acq_rel); }
  // Gives the lease up, or returns false if work runs. One atomic variable orders this and begin_work(), so
  // no work begins under a lease that is being given up.
  bool give_up_unless_working() noexcept {
    unsigned works = 0;
    if (works_.compare_exchange_strong(works, takes_no_work, std::memory_order_acq_rel)) end(0);
    return (works & ~takes_no_work) == 0;
  }

  [[nodiscard]] bool is_of_application() const noexcept { return is_marked_for_application(marked_ms_); }

  // --- once it is open ---
  [[nodiscard]] std::uint64_t id() const noexcept { return id_.load(std::memory_order_acquire); }
  // A fencing token is the sum of this number and the revision of the lock's place.
  [[nodiscard]] std::uint64_t fence_base() const noexcept { return fence_base_; }

  // --- the operation that opens it ---
  // Records when the opening command was submitted.
  void sent(boot_time now) noexcept { sent_ = now; }
  void opened(std::uint64_t id, std::uint64_t fence_base) noexcept {
    fence_base_ = fence_base;
    id_.store(id, std::memory_order_release);
    std::int64_t unopened = 0;
    until_.compare_exchange_strong(unopened, std::max<std::int64_t>((sent_ + trusted_for_).count(), 1),
                                   std::memory_order_acq_rel);
  }

  // --- the Raft thread ---
  void confirmed(boot_time when) noexcept {
    const std::int64_t fresh = (when + trusted_for_).count();
    std::int64_t until = until_.load(std::memory_order_acquire);
    while (until > 0 && until < fresh)
      if (until_.compare_exchange_weak(until, fresh, std::memory_order_acq_rel)) return;
  }
  // The lease sets `news` when it is lost or given up, so that the Raft thread need not poll each lease.
  void tells(std::shared_ptr<std::atomic<bool>> news) noexcept { news_ = std::move(news); }

  // --- a client's thread ---
  // Lets the lease expire. Unlike give_up(), it leaves the holder the time that is already confirmed.
  void end_renewals() noexcept { renewed_ = false; }
  [[nodiscard]] bool is_renewed() const noexcept { return renewed_; }

 private:
  static constexpr std::int64_t lost = -1;
  static constexpr unsigned takes_no_work = 1u << 31;  // a bit of works_

  void end(unsigned works) noexcept {
    const bool working = (works & ~takes_no_work) != 0;
    for (std::int64_t until = until_.load(std::memory_order_acquire); until >= 0;)
      if (until_.compare_exchange_weak(until, working ? std::min(-until, lost) : lost,
                                       std::memory_order_acq_rel))
        return tell();
  }
  void tell() const noexcept {
    // A plain store is too weak: the Raft thread must see the losses of all threads that set the flag.
    if (news_) (void)news_->exchange(true, std::memory_order_release);
  }

  const boot_time time_to_live_;
  const std::uint64_t marked_ms_;
  const boot_time trusted_for_;
  boot_time sent_{};
  std::uint64_t fence_base_ = 0;
  bool renewed_ = true;
  std::atomic<std::uint64_t> id_{0};
  std::atomic<std::int64_t> until_{0};
  std::atomic<unsigned> works_{0};
  std::shared_ptr<std::atomic<bool>> news_;  // set before the session is open
};

// A holder that was promised a margin may have begun work that it cannot interrupt. This class counts that as
// work under the lease, from the first such promise until end(). Any thread may call it.
class margin_promise {
 public:
  // Returns lease.holds(), and records the promise if that is true for a positive margin.
  [[nodiscard]] bool holds(lease_state& lease, boot_time now, boot_time margin) noexcept {
    if (margin.count() <= 0 || made_.load(std::memory_order_acquire)) return lease.holds(now, margin);
    if (!lease.holds(now, margin)) return false;
    make(lease);
    return lease.holds(now, margin);  // the lease may have been given up before the work was counted
  }
  void make(lease_state& lease) noexcept {
    lease.begin_work();
    if (made_.exchange(true, std::memory_order_acq_rel)) lease.end_work();
  }
  void end(lease_state& lease) noexcept {
    if (made_.exchange(false, std::memory_order_acq_rel)) lease.end_work();
  }

 private:
  std::atomic<bool> made_{false};
};

}  // namespace confman::detail
