// Include this header to use distributed locks, leader election and ephemeral keys (announcements).
//
//   const confman::held_lock lock = map.lock("/locks/import");            // blocks until it is free
//   import_all(lock.fence());                                             // passes the fencing token
//
//   confman::elected nightly(map, "/jobs/nightly", 10s, [](const confman::term_of_office& office) {
//     while (office.wait_for(1s)) tidy_up();                              // one process at a time
//   });
//
//   map.announce("/services/billing/host-7", "10.0.0.7:8080");            // lasts while this process lives
#pragma once

// This header must be included before Asio.
#include "confman/detail/transport/boost_clash.hpp"

#include <asio/associated_executor.hpp>
#include <asio/async_result.hpp>
#include <asio/bind_executor.hpp>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "confman/api/locks/elected.hpp"
#include "confman/api/locks/held_lock.hpp"
#include "confman/api/node/lock_options.hpp"
#include "confman/config_map.hpp"
#include "confman/detail/locks/holder_watch.hpp"
#include "confman/detail/locks/lock_errors.hpp"
#include "confman/detail/locks/lock_manager.hpp"
#include "confman/detail/map/lock_queue.hpp"
#include "confman/live_session.hpp"

namespace confman {

// Acquires the lock `key`. It retries across failovers and lost connections until how.wait has passed.
// Signature: void(std::error_code, held_lock). Errors: lock_taken if others held the lock until then;
// no_leader or timed_out if it was free but the cluster did not answer; key_* or bad_option for an invalid
// key or time to live; busy, state_full and format_unsupported as for async_commit(); stopped;
// process_forked. Cancellation of any type leaves the lock's queue and completes with operation_aborted.
// Throws std::system_error if the map's lock thread has to start now and cannot be created.
template <class CompletionToken>
auto any_config_map::async_lock(std::string_view key, const lock_options& how, CompletionToken&& token) {
  return asio::async_initiate<CompletionToken, void(std::error_code, held_lock)>(
      detail::initiate_lock{locks()}, token, std::string(key), how);
}
// Acquires the lock `key` with the default lock_options, so it waits without a time limit.
template <class CompletionToken>
auto any_config_map::async_lock(std::string_view key, CompletionToken&& token) {
  return async_lock(key, lock_options{}, std::forward<CompletionToken>(token));
}
// Blocks until it holds the lock `key`, and sets or clears `error`. No form of lock() needs the application's
// executor to run. Errors: those of async_lock(), and would_deadlock on one of the map's own threads.
inline held_lock any_config_map::lock(std::string_view key, const lock_options& how, std::error_code& error) {
  failure why;
  held_lock got = lock(key, how, why);
  error = why.code;
  return got;
}
// Blocks until it holds the lock `key`. Throws failure_exception on an error.
inline held_lock any_config_map::lock(std::string_view key, const lock_options& how) {
  return detail::or_throw([&](failure& error) { return lock(key, how, error); });
}
// Blocks until it holds the lock `key`, without a time limit. Throws failure_exception on an error.
inline held_lock any_config_map::lock(std::string_view key) {
  return lock(key, lock_options{});
}
// Blocks until it holds the lock `key`. It stores an error's code and message in `error`, or clears it.
inline held_lock any_config_map::lock(std::string_view key, const lock_options& how, failure& error) {
  if (may_block()) return locks()->lock(key, how, error);
  error = {
      errc::would_deadlock,
      "lock(" + detail::quoted(key) +
          ") was called on one of the map's own threads, such as in a callback: use async_lock() instead"};
  return {};
}

// Returns the holder of the lock or election `key`, if there is one, from this member's state and without
// blocking. The entry's value() is lock_options::who, author() the holder's member, and owner() its lease.
inline std::optional<map_entry> any_config_map::holder(std::string_view key) const {
  return detail::first_place(snapshot(), key);
}
// Calls on_change(const std::optional<map_entry>&) with the current holder before it returns, and then
// whenever the holder changes. The argument is empty if nobody holds the lock. The later calls follow the
// rules of watch(). Throws failure_exception if `key` cannot name a lock.
template <class OnChange>
watch_handle any_config_map::watch_holder(std::string_view key, OnChange on_change) const {
  if (const failure wrong = detail::check_lock_key(key)) detail::throw_failure(wrong);
  const auto executor = asio::get_associated_executor(on_change, get_executor());
  const map_snapshot then = snapshot();
  std::vector<map_entry> places;
  detail::for_each_place(then, key, [&](const record& r) { places.emplace_back(r); });
  detail::holder_watch<OnChange> follower(key, std::move(on_change));
  const watch_options what = follower.begin(places, then.revision());
  return watch(what, asio::bind_executor(executor, std::move(follower)));
}

// Creates an ephemeral key in the background, and returns at once. The cluster erases the key when this
// process ends or is silent for `time_to_live`; a process that recovers creates it again. You may call this
// before the map runs, and again to replace the value. Other processes find the key with list() or watch().
// If another writer's key exists, the map reports that to on_event and waits until it is gone. Errors: key_*,
// value_too_large (over 127 KiB) and bad_option (an invalid time to live), which also go to on_event;
// process_forked.
inline failure any_config_map::announce(std::string_view key, std::string_view value,
                                        std::chrono::milliseconds time_to_live) {
  failure wrong = locks()->announce(key, value, time_to_live);
  // Few callers look at the result.
  if (wrong && wrong.code != errc::process_forked) detail::report_to_application(*node_, events_, wrong);
  return wrong;
}
// Creates an ephemeral key with the default time to live: 10 s, or 10 election timeouts if that is longer.
inline failure any_config_map::announce(std::string_view key, std::string_view value) {
  return announce(key, value, {});
}
// Erases a key that announce() created, and returns at once. An invalid key is reported to on_event.
inline void any_config_map::withdraw(std::string_view key) {
  if (const failure wrong = locks()->withdraw(key)) detail::report_to_application(*node_, events_, wrong);
}

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/config_map/impl/lock_clients.ipp"
#include "confman/detail/config_map/impl/member_locks.ipp"
#endif
