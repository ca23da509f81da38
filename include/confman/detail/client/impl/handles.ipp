#pragma once

#include <algorithm>
#include <new>
#include <string>
#include <thread>
#include <utility>

#include "confman/api/client/handles.hpp"
#include "confman/detail/client/granted_lease.hpp"
#include "confman/detail/client/replies.hpp"
#include "confman/detail/client/watch_stream.hpp"
#include "confman/detail/node/boot_clock.hpp"

namespace confman {

namespace detail {

// Tells on_log, once for each lock, of a margin that no renewal can reach.
inline void doubt_margin(client_lease& lease, std::chrono::nanoseconds margin) noexcept {
  const std::int64_t margin_ms = std::chrono::duration_cast<std::chrono::milliseconds>(margin).count();
  if (std::cmp_less(margin_ms, lease.granted.time_to_live_ms) || lease.margin_told.exchange(true)) return;
  try {
    const failure mistake(errc::bad_option, "still_held() of " + detail::quoted(lease.lock) +
                                                " is never true with a margin of " +
                                                std::to_string(margin_ms) +
                                                " ms, because the lock's time to live is only " +
                                                std::to_string(lease.granted.time_to_live_ms) +
                                                " ms: use a smaller margin, or raise the time to live");
    lease.engine->with(lease.number,
                       [mistake](client_core& core, client_call&) { core.log(severity::warning, mistake); });
  } catch (const std::bad_alloc&) {
    lease.margin_told = false;
  }
}

}  // namespace detail

CONFMAN_DECL void client_watch::cancel() noexcept {
  if (const std::shared_ptr<detail::watch_stream> stream = std::move(stream_)) stream->end();
}

CONFMAN_DECL void client_watch::cancel_and_wait() noexcept {
  if (const std::shared_ptr<detail::watch_stream> stream = std::move(stream_)) stream->end_and_wait();
}

CONFMAN_DECL result<std::uint64_t> client_watch::wait_until_begun() const {
  if (!stream_) return failure(errc::stopped, "this handle has no watch: it was cancelled or moved from");
  return stream_->wait_until_begun();
}

CONFMAN_DECL bool client_lock::still_held(std::chrono::nanoseconds margin) const noexcept {
  if (!lease_ || lease_->engine->forked()) return false;
  if (lease_->promise.holds(lease_->state, detail::boot_now(), margin)) return true;
  detail::doubt_margin(*lease_, margin);
  return false;
}

CONFMAN_DECL std::uint64_t client_lock::fence() const noexcept {
  return lease_ ? lease_->granted.fence : 0;
}

CONFMAN_DECL std::string_view client_lock::key() const noexcept {
  return lease_ ? std::string_view(lease_->granted.place) : std::string_view();
}

CONFMAN_DECL std::uint64_t client_lock::revision() const noexcept {
  return lease_ ? lease_->granted.revision : 0;
}

CONFMAN_DECL void client_lock::release() noexcept {
  const std::shared_ptr<detail::client_lease> lease = std::move(lease_);
  if (!lease) return;
  lease->released = true;
  lease->promise.end(lease->state);
  lease->state.give_up();
  lease->engine->with(lease->number, [](detail::client_core& core, detail::client_call& call) {
    call.left_to_expire = false;
    core.finish(call);
  });
}

CONFMAN_DECL failure client_lock::release_and_wait() {
  const std::shared_ptr<detail::client_lease> lease = lease_;
  if (!lease) return {};
  release();
  const std::string name = "release of " + detail::quoted(lease->lock);
  const auto deadline = std::chrono::steady_clock::now() + lease->engine->options().request_timeout;
  for (std::chrono::milliseconds pause(1);; pause = std::min(2 * pause, std::chrono::milliseconds(200))) {
    const auto [error, first] = detail::wait_for(
        lease->engine,
        detail::plan_entry({detail::call_kind::read,
                            detail::protocol::holder{lease->lock, detail::freshness_of(linearizable)},
                            name}));
    if (error || !first || first->key() != lease->granted.place) return error;
    if (std::chrono::steady_clock::now() >= deadline)
      return {
          errc::timed_out,
          name +
              ": the member hasn't confirmed the release; the lock is freed when its time to live expires"};
    std::this_thread::sleep_for(pause);
  }
}

}  // namespace confman
