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

#include <asio/any_io_executor.hpp>
#include <asio/associated_executor.hpp>
#include <asio/async_result.hpp>
#include <asio/bind_executor.hpp>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <type_traits>
#include <utility>

#include "confman/api/node/lock_options.hpp"
#include "confman/config_map.hpp"
#include "confman/detail/map/lock_queue.hpp"
#include "confman/live_session.hpp"

namespace confman {

namespace detail {

class lock_of_client;

// A lock_place has reached the head of a lock's queue, and so holds the lock.
struct lock_place {
  live_session session;
  std::string key;  // This key represents the place in the queue.
  std::uint64_t revision = 0;
  std::weak_ptr<lock_manager> manager;
  std::thread::id taker;  // This thread got the lock with a blocking call, if any did.
  std::atomic<bool> released{false};
  mutable std::atomic<bool> margin_told{false};
  mutable margin_promise promise;

  // These functions require that `session` was opened.
  [[nodiscard]] bool is_held(std::chrono::nanoseconds margin) const noexcept {
    return session.hold_->lasts(promise, margin);
  }
  void make_promise() const noexcept { promise.make(session.hold_->lease()); }
  void end_promise() const noexcept { promise.end(session.hold_->lease()); }
  [[nodiscard]] std::shared_ptr<void> begin_work() const { return session.begin_work(); }
};

// The lock_use decides which live session a lock shares, and who relies on that session.
enum class lock_use : std::uint8_t {
  plain,     // The lock shares its session with the application's other locks.
  election,  // The lock has its own session, under which work runs: see lease_state::begin_work().
  client,    // The lock has its own session, on which a client relies.
};

// Returns whether the place's lease is valid for `margin` more. Reports once to on_event if the margin is not
// less than the time to live.
[[nodiscard]] CONFMAN_DECL bool lasts(const lock_place& place, std::chrono::nanoseconds margin) noexcept;

}  // namespace detail

// A held_lock owns a distributed lock until that lock is released, destroyed or lost. It is lost when its
// lease expires. Waiters, including threads of one process, acquire a lock in the order of their requests.
// Locks are not recursive: a thread that requests a lock twice deadlocks, and on_event reports that after the
// time to live.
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
    return place_ && !place_->released.load(std::memory_order_acquire) && detail::lasts(*place_, margin);
  }
  // Returns the fencing token, or 0 after release(). It is greater than every earlier holder's, even across a
  // restore() if the wall clocks of both clusters were correct. A resource that rejects tokens below the
  // greatest that it has seen is safe from holders that have lost the lock without noticing.
  [[nodiscard]] std::uint64_t fence() const noexcept {
    return place_ ? place_->session.fence_base() + place_->revision : 0;
  }
  // Releases the lock without blocking. The next waiter acquires it shortly afterwards.
  CONFMAN_DECL void release() noexcept;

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

namespace detail {

// The lock_manager manages a map's locks and ephemeral keys on the lock thread. Any thread may call it.
class lock_manager : public part_of_map {
 public:
  // start() starts the lock thread now, and start_with_application() when the application's executor runs.
  // They serve callers that need an answer even if the member never gets ready. Both throw std::system_error
  // if the thread cannot be created.
  virtual void start() = 0;
  virtual void start_with_application() = 0;
  // Calls `begin` on the lock thread, so that the thread that it starts is on the same side of a fork.
  virtual void start_thread(std::function<void()> begin) = 0;
  [[nodiscard]] virtual asio::any_io_executor application() const = 0;
  [[nodiscard]] virtual std::uint64_t next_number() noexcept = 0;
  // `blocked` names the thread that waits for the answer. It is empty for an asynchronous call.
  virtual void ask(std::uint64_t number, std::string key, lock_options how, lock_use use,
                   completion<held_lock>& answer, std::thread::id blocked) = 0;
  virtual void cancel(std::uint64_t number) = 0;
  // Erases a place from its queue.
  virtual void leave(const lock_place& place) = 0;
  virtual void announce(std::string key, std::string value, std::chrono::milliseconds time_to_live) = 0;
  virtual void withdraw(std::string key) = 0;
  virtual void report(const failure& event) = 0;
};

struct initiate_lock {
  using executor_type = asio::any_io_executor;
  std::shared_ptr<lock_manager> manager;
  [[nodiscard]] executor_type get_executor() const { return manager->application(); }

  template <class Handler>
  void operator()(Handler&& handler, const std::string& key, const lock_options& how) const {
    manager->start_with_application();
    const std::uint64_t number = manager->next_number();
    auto& answer = make_cancellable<handler_completion<completion<held_lock>, std::decay_t<Handler>>>(
        manager, without_effects, cancel_call{number}, std::forward<Handler>(handler),
        manager->application());
    manager->ask(number, key, how, lock_use::plain, answer, {});
  }
};

[[nodiscard]] CONFMAN_DECL held_lock lock_blocking(lock_manager& manager, std::string_view key,
                                                   const lock_options& how, failure& error);
// Returns an error if `key` cannot name a lock.
[[nodiscard]] CONFMAN_DECL failure check_lock_key(std::string_view key);
// Returns the first place in a lock's queue, if there is one.
[[nodiscard]] CONFMAN_DECL std::optional<map_entry> first_place(const map_view& now, std::string_view lock);

}  // namespace detail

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
  if (may_block()) return detail::lock_blocking(*locks(), key, how, error);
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
  const std::optional<map_entry> first = detail::first_place(then, key);
  on_change(first);
  watch_options what;
  what.prefixes = {std::string(key) + "/"};
  what.after = then.revision();
  return watch(
      what, asio::bind_executor(executor,
                                [node = std::weak_ptr(node_), queue = detail::lock_queue(key),
                                 on_change = std::move(on_change),
                                 told = first ? first->create_revision() : 0](const change_batch&) mutable {
                                  const std::shared_ptr<detail::any_node> of = node.lock();
                                  if (!of || of->forked()) return;  // the map has gone meanwhile
                                  const std::optional<map_entry> now = queue.first(of->map().snapshot());
                                  const std::uint64_t revision = now ? now->create_revision() : 0;
                                  if (std::exchange(told, revision) != revision) on_change(now);
                                }));
}

// Creates an ephemeral key in the background, and returns at once. The cluster erases the key when this
// process ends or is silent for `time_to_live`; a process that recovers creates it again. You may call this
// before the map runs, and again to replace the value. Other processes find the key with list() or watch().
// If another writer's key exists, the map reports that to on_event and waits until it is gone. Errors: key_*,
// value_too_large (over 127 KiB) and bad_option (an invalid time to live), which also go to on_event;
// process_forked.
inline failure any_config_map::announce(std::string_view key, std::string_view value,
                                        std::chrono::milliseconds time_to_live) {
  failure wrong = validate_key(key);
  if (constexpr std::size_t most = max_piece_bytes / 2; !wrong && value.size() > most)
    wrong = {errc::value_too_large,
             "the value has " + std::to_string(value.size()) +
                 " bytes, but the limit for an ephemeral key's value is " + std::to_string(most) +
                 ": put() the value under another key, and store that key's name in the ephemeral key"};
  if (!wrong) wrong = check_time_to_live(settle_time_to_live(time_to_live));
  if (wrong) {
    wrong.what = "announce(" + detail::quoted(key) + "): " + wrong.what;
    detail::report_to_application(*node_, events_, wrong);  // few callers look at what this returns
    return wrong;
  }
  if (locks()->forked()) return failure(errc::process_forked);
  locks()->announce(std::string(key), std::string(value), settle_time_to_live(time_to_live));
  return {};
}
// Creates an ephemeral key with the default time to live: 10 s, or 10 election timeouts if that is longer.
inline failure any_config_map::announce(std::string_view key, std::string_view value) {
  return announce(key, value, {});
}
// Erases a key that announce() created, and returns at once. An invalid key is reported to on_event.
inline void any_config_map::withdraw(std::string_view key) {
  if (const failure wrong = validate_key(key))
    return detail::report_to_application(*node_, events_,
                                         {wrong.code, "withdraw() had no effect: " + wrong.what});
  locks()->withdraw(std::string(key));
}

// A term_of_office represents one period of leadership, and `elected` passes it to its work function.
// Lifetime: copies may outlive the leadership. Thread safety: any thread may call it.
class term_of_office {
 public:
  // Returns whether this process leads now and for at least `margin` more, by the rules of
  // held_lock::still_held(). It returns false once the destructor of `elected` has begun.
  [[nodiscard]] CONFMAN_DECL bool still_held(std::chrono::nanoseconds margin = {}) const noexcept;
  // Sleeps for `time` or until the leadership ends, and returns still_held().
  CONFMAN_DECL bool wait_for(std::chrono::nanoseconds time) const;
  // Returns the fencing token, which is greater than that of every earlier term; see held_lock::fence().
  [[nodiscard]] std::uint64_t fence() const noexcept { return fence_; }
  // Returns the key that exists during this term, which transaction::expect(office) checks.
  [[nodiscard]] std::string_view key() const noexcept { return place_->key; }
  // Returns the revision that created key().
  [[nodiscard]] std::uint64_t revision() const noexcept { return place_->revision; }

 private:
  friend class elected;
  struct election_task;
  term_of_office(std::shared_ptr<election_task> of, std::shared_ptr<const detail::lock_place> place)
      : election_(std::move(of)),
        place_(std::move(place)),
        fence_(place_->session.fence_base() + place_->revision) {}

  std::shared_ptr<election_task> election_;
  std::shared_ptr<const detail::lock_place> place_;
  std::uint64_t fence_;
};

// An `elected` is a candidate in a leader election. It runs `work` in one process of the cluster at a time.
// `work` runs on a dedicated thread, and may continue for as long as the leadership lasts. No other process
// is elected until `work` has returned or this process's lease has expired. One second after `work` returns,
// this process becomes a candidate again. Exceptions from `work` go to on_event. The map's holder() and
// watch_holder() tell who leads. Thread safety: any thread may call in_office(). Lifetime: the map must
// outlive this object.
class elected {
 public:
  using work_function = std::function<void(const term_of_office&)>;

  // Enters the election `key` until this object is destroyed, so do not create a temporary. Others read `who`
  // as holder()->value(). Throws failure_exception for an invalid key or time to live, or an empty `work`.
  [[nodiscard]] CONFMAN_DECL elected(any_config_map& map, std::string_view key,
                                     std::chrono::milliseconds time_to_live, work_function work,
                                     std::string who = {});
  elected(const elected&) = delete;
  elected& operator=(const elected&) = delete;
  // Tells `work` that the leadership ends, waits until it returns, and resigns. If `work` continues for the
  // time to live, on_event reports that. Called within `work`, the destructor returns at once, and the
  // process resigns when `work` returns.
  CONFMAN_DECL ~elected();

  // Returns whether `work` is running now.
  [[nodiscard]] CONFMAN_DECL bool in_office() const noexcept;

 private:
  struct candidate;
  std::unique_ptr<candidate> candidate_;
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/features/locks/impl/lock.ipp"
#include "confman/detail/features/locks/impl/lock_clients.ipp"
#endif
