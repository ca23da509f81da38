// The handles of a granted lock share this state.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "confman/config.hpp"
#include "confman/detail/group/lease_state.hpp"
#include "confman/detail/platform/fork_mark.hpp"

namespace confman::detail {

class lock_manager;

// A lock_place has reached the head of a lock's queue, and so holds the lock. Any thread may call it.
struct lock_place {
  std::shared_ptr<lease_state> lease;
  std::string key;  // This key represents the place in the queue.
  std::uint64_t revision = 0;
  std::weak_ptr<lock_manager> manager;
  std::uint64_t number = 0;  // The manager knows the lock by this number.
  fork_mark process;         // The lock does not belong to the child of a fork.
  std::atomic<bool> released{false};
  mutable std::atomic<bool> margin_told{false};
  mutable margin_promise promise;

  [[nodiscard]] std::uint64_t fence() const noexcept { return lease->fence_base() + revision; }
  // Returns whether the lock is held now and for `margin` more. Reports once if the margin is not less than
  // the time to live.
  [[nodiscard]] CONFMAN_DECL bool lasts(std::chrono::nanoseconds margin) const noexcept;
  // Returns the time until the lease expires unless it is renewed, or 0 if the lock is not held.
  [[nodiscard]] CONFMAN_DECL std::chrono::nanoseconds left() const noexcept;
  // While the result lives, a process that stops lets the lease expire, so that the work has time to notice.
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<void> begin_work() const;
  CONFMAN_DECL void release() noexcept;
};

}  // namespace confman::detail
