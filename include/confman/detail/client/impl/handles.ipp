#pragma once

#include <algorithm>
#include <chrono>
#include <string>
#include <thread>
#include <utility>

#include "confman/api/client/handles.hpp"
#include "confman/detail/client/replies.hpp"
#include "confman/detail/client/watch_stream.hpp"

namespace confman {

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

CONFMAN_DECL failure client_lock::release_and_wait() {
  const std::shared_ptr<detail::client_engine> engine = engine_;
  if (!engine) return {};
  const std::string place(key()), lock = place.substr(0, place.rfind('/'));
  release();
  const std::string name = "release of " + detail::quoted(lock);
  const auto deadline = std::chrono::steady_clock::now() + engine->options().request_timeout;
  for (std::chrono::milliseconds pause(1);; pause = std::min(2 * pause, std::chrono::milliseconds(200))) {
    const auto [error, first] = detail::wait_for(
        engine,
        detail::plan_entry({detail::call_kind::read,
                            detail::protocol::holder{lock, detail::freshness_of(linearizable)}, name}));
    if (error || !first || first->key() != place) return error;
    if (std::chrono::steady_clock::now() >= deadline)
      return {
          errc::timed_out,
          name +
              ": the member hasn't confirmed the release; the lock is freed when its time to live expires"};
    std::this_thread::sleep_for(pause);
  }
}

}  // namespace confman
