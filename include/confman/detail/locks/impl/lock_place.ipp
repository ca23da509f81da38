#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <new>
#include <string_view>

#include "confman/detail/locks/lock_manager.hpp"
#include "confman/detail/locks/lock_place.hpp"
#include "confman/detail/node/boot_clock.hpp"

namespace confman::detail {

CONFMAN_DECL bool lock_place::lasts(std::chrono::nanoseconds margin) const noexcept {
  if (released.load(std::memory_order_acquire) || process.forked_since()) return false;
  if (promise.holds(*lease, boot_now(), margin)) return true;
  if (margin < lease->time_to_live() || margin_told.exchange(true)) return false;
  const std::shared_ptr<lock_manager> owner = manager.lock();
  if (!owner) return false;
  try {
    owner->report(
        {errc::bad_option,
         fmt::format("still_held() of {} is never true, because the requested margin of {} ms is not less "
                     "than the lock's time to live of {} ms: use a smaller margin, or raise the time to live",
                     detail::quoted(std::string_view(key).substr(0, key.rfind('/'))),
                     margin.count() / 1'000'000, lease->time_to_live().count() / 1'000'000)});
  } catch (const std::bad_alloc&) {
    margin_told = false;
  }
  return false;
}

CONFMAN_DECL std::chrono::nanoseconds lock_place::left() const noexcept {
  return lasts({}) ? std::max(lease->until() - boot_now(), boot_time()) : boot_time();
}

CONFMAN_DECL std::shared_ptr<void> lock_place::begin_work() const {
  lease->begin_work();
  return {lease.get(), [kept = lease](void*) { kept->end_work(); }};
}

CONFMAN_DECL void lock_place::release() noexcept {
  if (released.exchange(true, std::memory_order_acq_rel) || process.forked_since()) return;
  promise.end(*lease);
  try {
    if (const std::shared_ptr<lock_manager> owner = manager.lock()) owner->release(number);
  } catch (...) {
    lease->give_up();  // Memory ran out, so the place ends with all other keys of its lease.
  }
}

}  // namespace confman::detail
