// These handles own a client's watches and locks.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>

#include "confman/api/locks/held_lock.hpp"
#include "confman/config.hpp"
#include "confman/error.hpp"

namespace confman {

namespace detail {

class watch_stream;
class client_engine;

}  // namespace detail

// A client_watch owns a watch, and counts as work of the callback's executor. Destroying the handle ends the
// watch. No callback starts after that, but one that is running on another thread may still finish. Lifetime:
// the handle may outlive the client, but not the context of the callback's executor. Thread safety:
// concurrent calls are safe only if all of them are const.
class client_watch {
 public:
  client_watch() noexcept = default;
  explicit client_watch(std::shared_ptr<detail::watch_stream> stream) noexcept : stream_(std::move(stream)) {}
  client_watch(client_watch&&) noexcept = default;
  client_watch& operator=(client_watch&& other) noexcept {
    cancel();
    stream_ = std::move(other.stream_);
    return *this;
  }
  ~client_watch() { cancel(); }

  // Ends the watch and empties the handle. You may call it on an empty handle, and inside on_change.
  CONFMAN_DECL void cancel() noexcept;
  // Ends the watch, and blocks until a callback that is running on another thread has returned. The rules of
  // watch_handle::cancel_and_wait() apply.
  CONFMAN_DECL void cancel_and_wait() noexcept;
  // Returns whether the handle owns a watch, even one that has already ended with an error.
  [[nodiscard]] explicit operator bool() const noexcept { return stream_ != nullptr; }

  // Blocks for up to request_timeout until a member has started the watch. Returns the revision after which
  // it reports changes. Errors: the one that ended the watch before it started; stopped (empty handle).
  [[nodiscard]] CONFMAN_DECL result<std::uint64_t> wait_until_begun() const;

 private:
  std::shared_ptr<detail::watch_stream> stream_;
};

// A client_lock owns a lock that a client has acquired. Use its fencing token as you would that of a
// held_lock. The lock survives the loss of any member or connection, if the client reaches a member with a
// leader before the lease expires. While the cluster has a member of release 0.2, one member holds the lock
// for the client instead, so it is also lost if that member or the connection fails.
//
// Lifetime: the handle may outlive the client, whose destructor releases the lock. If at_risk is set, or
// still_held() has returned true for a margin, that destructor lets the lock expire instead. Thread safety:
// concurrent calls are safe only if all of them are const, such as still_held() and fence().
class client_lock {
 public:
  client_lock() noexcept = default;
  client_lock(held_lock lock, std::shared_ptr<detail::client_engine> of) noexcept
      : lock_(std::move(lock)), engine_(std::move(of)) {}

  // Returns still_held().
  [[nodiscard]] explicit operator bool() const noexcept { return still_held(); }
  // Returns whether the lock is certain to be held now and for `margin` longer. The check is local. Once it
  // has returned false without a margin, it never returns true again.
  [[nodiscard]] bool still_held(std::chrono::nanoseconds margin = {}) const noexcept {
    return lock_.still_held(margin);
  }
  // Returns the fencing token, which is greater than that of every earlier holder, whether client or map.
  [[nodiscard]] std::uint64_t fence() const noexcept { return lock_.fence(); }
  // Starts to release the lock and returns at once. The next waiter acquires it shortly afterwards.
  void release() noexcept {
    lock_.release();
    engine_.reset();
  }
  // Releases the lock, and blocks for up to request_timeout until the cluster has done so. After an error, it
  // is freed at the latest when its time to live expires. Errors: timed_out, and those of client::holder().
  CONFMAN_DECL failure release_and_wait();

  // Returns the key that exists while this lock is held. transaction::expect(lock) checks that key.
  [[nodiscard]] std::string_view key() const noexcept { return lock_.key(); }
  // Returns the revision that created key().
  [[nodiscard]] std::uint64_t revision() const noexcept { return lock_.revision(); }

 private:
  held_lock lock_;
  std::shared_ptr<detail::client_engine> engine_;
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/client/impl/handles.ipp"
#endif
