// A lease (live_session) ties keys to the life of this process. This header does not need Asio.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "confman/config.hpp"
#include "confman/detail/group/lease_state.hpp"
#include "confman/detail/platform/fork_mark.hpp"

namespace confman {

namespace detail {

class member_port;

// All copies of a live_session share one live_hold.
class live_hold {
 public:
  // `wake` tells the Raft thread that the lease was given up.
  live_hold(std::shared_ptr<lease_state> lease, std::function<void()> wake)
      : lease_(std::move(lease)), wake_(std::move(wake)) {}
  live_hold(const live_hold&) = delete;
  live_hold& operator=(const live_hold&) = delete;
  ~live_hold() { close(); }

  [[nodiscard]] lease_state& lease() const noexcept { return *lease_; }
  [[nodiscard]] bool forked() const noexcept { return process_.forked_since(); }
  // Returns whether the lease is valid for `margin` more, and records a positive answer in `promise`.
  [[nodiscard]] CONFMAN_DECL bool lasts(margin_promise& promise, boot_time margin) const noexcept;
  [[nodiscard]] bool lasts(boot_time margin) noexcept { return lasts(promise_, margin); }
  CONFMAN_DECL void close() noexcept;

 private:
  const std::shared_ptr<lease_state> lease_;
  const std::function<void()> wake_;
  const fork_mark process_;
  margin_promise promise_;  // live_session::alive() records its positive answers here.
};

}  // namespace detail

class elected;

// A live_session is a handle to a lease, which config_map::async_open_live() opens. When the lease ends, the
// cluster erases all keys that transactions have put with owned_by(), in one revision. It ends when a handle
// is closed or the last one is destroyed, when the map stops, or when this process has been silent for the
// time to live because it was killed, paused or cut off from the majority. Locks, elections and announce()
// use leases.
//
// Thread safety: any thread may call any function. Lifetime: a handle may outlive the map. In the child of a
// fork(), alive() is false, because the lease belongs to the parent.
class live_session {
 public:
  live_session() noexcept = default;
  explicit live_session(std::shared_ptr<detail::live_hold> hold) noexcept : hold_(std::move(hold)) {}

  // Returns whether this handle refers to a lease, even to one that has ended.
  [[nodiscard]] explicit operator bool() const noexcept { return hold_ != nullptr; }
  // Returns the lease's id, which map_entry::owner() reports for its keys, or 0 for an empty handle.
  [[nodiscard]] std::uint64_t id() const noexcept { return hold_ ? hold_->lease().id() : 0; }
  // Returns whether the lease is valid now and for at least `margin` more. It only reads a clock, in about 30
  // ns. False without a margin is final, and comes before any other process can take the lease's keys. True
  // can be stale at once, so protect writes with a transaction's condition or a fencing token. After true
  // with a margin, a map that stops lets the lease expire instead of ending it, unless you close it first.
  [[nodiscard]] CONFMAN_DECL bool alive(std::chrono::nanoseconds margin = {}) const noexcept;
  // Returns the time until the lease expires unless it is renewed, or 0 if it is not alive.
  [[nodiscard]] CONFMAN_DECL std::chrono::nanoseconds left() const noexcept;
  // Returns the time to live with which the lease was opened, or 0 for an empty handle.
  [[nodiscard]] std::chrono::nanoseconds time_to_live() const noexcept {
    return hold_ ? hold_->lease().time_to_live() : std::chrono::nanoseconds();
  }
  // Ends the lease for all handles without blocking. The cluster erases its keys shortly afterwards.
  void close() const noexcept {
    if (hold_) hold_->close();
  }

  // Returns the number that this cluster adds to a lock's revision to form its fencing token.
  [[nodiscard]] std::uint64_t fence_base() const noexcept { return hold_ ? hold_->lease().fence_base() : 0; }

 private:
  friend class detail::member_port;

  std::shared_ptr<detail::live_hold> hold_;
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/config_map/impl/live_session.ipp"
#endif
