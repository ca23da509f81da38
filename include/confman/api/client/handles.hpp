// A client's watches and locks, as their owners hold them.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>

#include "confman/config.hpp"
#include "confman/error.hpp"

namespace confman {

namespace detail {

class watch_stream;
struct client_lease;

}  // namespace detail

// Keeps a watch going, and its executor busy: destroying it ends the watch. After that no call begins; one
// that is running on another thread may still end. Lifetime: it must be destroyed before the context of the
// callback's executor; may outlive the client. Thread safety: as std::string.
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

  // Ends the watch as the destructor does; does nothing without one. May be called from within on_change.
  CONFMAN_DECL void cancel() noexcept;
  // Whether there is a watch to end; it may have ended by itself, with an error in its last batch.
  [[nodiscard]] explicit operator bool() const noexcept { return stream_ != nullptr; }

  // Blocks until a member has begun the watch, for up to request_timeout, and returns the revision after
  // which it tells of changes. Errors: the one with which the watch has ended instead; stopped.
  [[nodiscard]] CONFMAN_DECL result<std::uint64_t> wait_until_begun() const;

 private:
  std::shared_ptr<detail::watch_stream> stream_;
};

// A lock that a client has: what held_lock is to a map, with the same rules for the fence. One member holds
// it for the client. So it is also lost when that member or the connection to it is: at_risk is called then,
// and still_held() stays true for as long as the member has promised. Lifetime: it may outlive the client,
// whose end releases it; after still_held() was true with a margin, or with at_risk, it expires instead.
// Thread safety: as std::string; many threads may call still_held() and fence() at once.
class client_lock {
 public:
  client_lock() noexcept = default;
  explicit client_lock(std::shared_ptr<detail::client_lease> lease) noexcept : lease_(std::move(lease)) {}
  client_lock(client_lock&&) noexcept = default;
  client_lock& operator=(client_lock&& other) noexcept {
    release();
    lease_ = std::move(other.lease_);
    return *this;
  }
  ~client_lock() { release(); }

  // still_held().
  [[nodiscard]] explicit operator bool() const noexcept { return still_held(); }
  // Whether nobody else can have it, now and for `margin` more. Asks nobody. False (without a margin) is
  // final.
  [[nodiscard]] CONFMAN_DECL bool still_held(std::chrono::nanoseconds margin = {}) const noexcept;
  // Greater than that of every holder before, be it a client or a map.
  [[nodiscard]] CONFMAN_DECL std::uint64_t fence() const noexcept;
  // Gives it to the next one, a moment later; returns at once.
  CONFMAN_DECL void release() noexcept;
  // The same, and blocks until the cluster has done so, for up to request_timeout. Errors: those of
  // client::holder(); timed_out. After an error the lock goes when its time to live is over, at the latest.
  CONFMAN_DECL failure release_and_wait();

  // For transaction::expect(lock): the key that stands for the lock as long as it is held.
  [[nodiscard]] CONFMAN_DECL std::string_view key() const noexcept;
  // The revision that made that key.
  [[nodiscard]] CONFMAN_DECL std::uint64_t revision() const noexcept;

 private:
  std::shared_ptr<detail::client_lease> lease_;
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/client/impl/handles.ipp"
#endif
