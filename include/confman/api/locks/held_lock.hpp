// This header declares the handle of a distributed lock. Include confman/lock.hpp to acquire one.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>

#include "confman/detail/locks/lock_place.hpp"

namespace confman {

namespace detail {

class lock_of_client;

}  // namespace detail

// A held_lock owns a distributed lock until that lock is released, destroyed or lost. It is lost when its
// lease expires. Without lock_options::at_risk, on_event reports a lost lock that is not released within
// another time to live. Waiters, including threads of one process, acquire a lock in the order of their
// requests. Locks are not recursive: a thread that requests a lock twice deadlocks, and on_event reports that
// after the time to live.
//
// No other process can acquire the lock before still_held() is false here. But a thread can be paused for any
// time after the check, so protect a resource with the fencing token too, or with a transaction that expects
// the lock (docs/develop/locks.md). Thread safety: the rules of std::string apply. Many threads may call
// still_held() and fence() at once, but not while one releases, moves or destroys the lock. Lifetime: the
// object may outlive the map. The lock is then lost, at the latest when its lease expires.
class held_lock {
 public:
  held_lock() noexcept = default;
  explicit held_lock(std::shared_ptr<detail::lock_place> place) noexcept : place_(std::move(place)) {}
  held_lock(held_lock&&) noexcept = default;
  held_lock& operator=(held_lock&& other) noexcept {
    release();
    place_ = std::move(other.place_);
    return *this;
  }
  ~held_lock() { release(); }

  // Returns still_held().
  [[nodiscard]] explicit operator bool() const noexcept { return still_held(); }
  // Returns whether this process holds the lock now and for at least `margin` more. It only reads a clock, in
  // about 30 ns. False without a margin is final. A margin of the time to live or more always yields false,
  // which on_event reports. After true with a margin, a map that stops lets the lock expire instead of
  // releasing it; release the lock first to hand it over at once.
  [[nodiscard]] bool still_held(std::chrono::nanoseconds margin = {}) const noexcept {
    return place_ && place_->lasts(margin);
  }
  // Returns the fencing token, or 0 after release(). It is greater than every earlier holder's, even across a
  // restore() if the wall clocks of both clusters were correct. A resource that rejects tokens below the
  // greatest that it has seen is safe from holders that have lost the lock without noticing.
  [[nodiscard]] std::uint64_t fence() const noexcept { return place_ ? place_->fence() : 0; }
  // Releases the lock without blocking. The next waiter acquires it shortly afterwards.
  void release() noexcept {
    if (const std::shared_ptr<detail::lock_place> place = std::move(place_)) place->release();
  }

  // Returns the key that exists while the lock is held, which transaction::expect(lock) checks.
  [[nodiscard]] std::string_view key() const noexcept {
    return place_ ? std::string_view(place_->key) : std::string_view();
  }
  // Returns the revision that created key().
  [[nodiscard]] std::uint64_t revision() const noexcept { return place_ ? place_->revision : 0; }

 private:
  friend class elected;
  friend class detail::lock_of_client;
  std::shared_ptr<detail::lock_place> place_;
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/locks/lock_manager.hpp"
#endif
