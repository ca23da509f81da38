// A live session: this process is there, and some keys are there as long as it is. Needs no Asio.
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

class lock_manager_impl;
struct lock_place;

// What the copies of a handle share.
class live_hold {
 public:
  // `wake`: has the map's queue look at what was given up.
  live_hold(std::shared_ptr<lease_state> lease, std::function<void()> wake)
      : lease_(std::move(lease)), wake_(std::move(wake)) {}
  live_hold(const live_hold&) = delete;
  live_hold& operator=(const live_hold&) = delete;
  ~live_hold() { close(); }

  [[nodiscard]] lease_state& lease() const noexcept { return *lease_; }
  [[nodiscard]] bool forked() const noexcept { return process_.forked_since(); }
  // Whether the session lasts for `margin`; `promise` records the answer.
  [[nodiscard]] CONFMAN_DECL bool lasts(margin_promise& promise, boot_time margin) const noexcept;
  [[nodiscard]] bool lasts(boot_time margin) noexcept { return lasts(promise_, margin); }
  CONFMAN_DECL void close() noexcept;

 private:
  const std::shared_ptr<lease_state> lease_;
  const std::function<void()> wake_;
  const fork_mark process_;
  margin_promise promise_;  // of live_session::alive()
};

}  // namespace detail

class elected;

// Made by config_map::async_open_live(). While it is alive, the keys that transactions have put with
// owned_by() are there; when it ends, they go, all in one revision. It ends when its last handle is destroyed
// or closed, when the map stops, or when this process has been silent for its time to live: it was killed,
// stood still, or reached no majority.
//
// Locks, elections and announcements are made of it. Thread safety: all functions may be called from any
// thread. Lifetime: a handle may outlive the map. In the child of a fork() it isn't alive: the parent has it.
class live_session {
 public:
  live_session() noexcept = default;
  explicit live_session(std::shared_ptr<detail::live_hold> hold) noexcept : hold_(std::move(hold)) {}

  // Whether it was ever opened.
  [[nodiscard]] explicit operator bool() const noexcept { return hold_ != nullptr; }
  // What map_entry::owner() says of its keys; 0: none.
  [[nodiscard]] std::uint64_t id() const noexcept { return hold_ ? hold_->lease().id() : 0; }
  // Whether it is certainly there, and for `margin` more. Compares a clock, asks nobody, takes some 30 ns.
  // False (without a margin) is final, and comes before the cluster lets anybody else have its keys. True may
  // be outdated an instruction later: only what a transaction expects, or a fencing token, is sure. After
  // true with a margin, a map that stops lets the session expire instead of ending it, unless it is closed
  // first.
  [[nodiscard]] CONFMAN_DECL bool alive(std::chrono::nanoseconds margin = {}) const noexcept;
  // How long it would live on if nothing confirmed it any more; 0: it isn't alive.
  [[nodiscard]] CONFMAN_DECL std::chrono::nanoseconds left() const noexcept;
  // What it was opened with; 0: it never was.
  [[nodiscard]] std::chrono::nanoseconds time_to_live() const noexcept {
    return hold_ ? hold_->lease().time_to_live() : std::chrono::nanoseconds();
  }
  // Ends it for all handles. Returns at once; the keys go a moment later.
  void close() const noexcept {
    if (hold_) hold_->close();
  }

  // What fencing tokens of this cluster are counted from.
  [[nodiscard]] std::uint64_t fence_base() const noexcept { return hold_ ? hold_->lease().fence_base() : 0; }

 private:
  friend class detail::lock_manager_impl;
  friend struct detail::lock_place;

  // While the result lives, an orderly end of the map leaves the session to run out, so that work which only
  // its owner may do has that time to notice.
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<void> begin_work() const;
  // How many handles there are.
  [[nodiscard]] long handles() const noexcept { return hold_.use_count(); }

  std::shared_ptr<detail::live_hold> hold_;
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/features/locks/impl/live_session.ipp"
#endif
