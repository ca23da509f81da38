#pragma once

#include <algorithm>

#include "confman/detail/node/boot_clock.hpp"
#include "confman/live_session.hpp"

namespace confman {

namespace detail {

CONFMAN_DECL bool live_hold::lasts(margin_promise& promise, boot_time margin) const noexcept {
  return !forked() && promise.holds(*lease_, boot_now(), margin);
}

// The child of a fork has no Raft thread, and the lease belongs to its parent.
CONFMAN_DECL void live_hold::close() noexcept {
  if (forked() || lease_->until().count() < 0) return;
  promise_.end(*lease_);
  lease_->give_up();
  if (wake_) wake_();
}

}  // namespace detail

CONFMAN_DECL bool live_session::alive(std::chrono::nanoseconds margin) const noexcept {
  return hold_ && hold_->lasts(margin);
}

CONFMAN_DECL std::chrono::nanoseconds live_session::left() const noexcept {
  return alive() ? std::max(hold_->lease().until() - detail::boot_now(), detail::boot_time())
                 : detail::boot_time();
}

}  // namespace confman
