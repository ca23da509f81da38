// Locks, elections and announcements: what one process has, for as long as it is there. Include it by name.
//
//   const confman::held_lock lock = map.lock("/locks/import");            // waits for its turn
//   import_all(lock.fence());                                             // the resource refuses older ones
//
//   confman::elected nightly(map, "/jobs/nightly", 10s, [](const confman::term_of_office& office) {
//     while (office.wait_for(1s)) tidy_up();                              // in one process at a time
//   });
//
//   map.announce("/services/billing/host-7", "10.0.0.7:8080");            // there as long as this process is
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

// A place in a lock's queue that has come first.
struct lock_place {
  live_session session;
  std::string key;  // the place
  std::uint64_t revision = 0;
  std::weak_ptr<lock_manager> manager;
  std::thread::id taker;  // the thread whose blocking call got it, if any
  std::atomic<bool> released{false};
  mutable std::atomic<bool> margin_told{false};
  mutable margin_promise promise;

  // Precondition of these functions: `session` was opened.
  [[nodiscard]] bool is_held(std::chrono::nanoseconds margin) const noexcept {
    return session.hold_->lasts(promise, margin);
  }
  void make_promise() const noexcept { promise.make(session.hold_->lease()); }
  void end_promise() const noexcept { promise.end(session.hold_->lease()); }
  [[nodiscard]] std::shared_ptr<void> begin_work() const { return session.begin_work(); }
};

// Decides which live session a lock shares, and who relies on that session.
enum class lock_use : std::uint8_t {
  plain,     // shares its session with the host's other locks
  election,  // has a session of its own, under which work runs: see lease_state::begin_work()
  client,    // as `election`, for a client
};

// Whether the place's session is there, and for `margin` more. Tells on_event, once, of a margin that no
// session of that time to live can have.
[[nodiscard]] CONFMAN_DECL bool lasts(const lock_place& place, std::chrono::nanoseconds margin) noexcept;

}  // namespace detail

// A lock that this process has, until it is released, destroyed, or lost: then the process was silent for too
// long. Locks are had in the order in which they were asked for, also by threads of one process; a thread
// that asks for one that it has waits for itself; after the time to live on_event says so.
//
// Another process can only have the lock after still_held() is false here. But between that question and
// what follows it any time may pass. So whatever must not be done by two at once needs the fence, too, or a
// transaction that expects the lock: docs/develop/locks.md. Thread safety: as std::string. Many threads
// may call still_held() and fence() at once, but not while one releases, moves or destroys the lock.
// Lifetime: it may outlive the map, and isn't held then.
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

  // still_held().
  [[nodiscard]] explicit operator bool() const noexcept { return still_held(); }
  // Whether nobody else can have it, now and for `margin` more. Asks nobody, and takes some 30 ns. False
  // (without a margin) is final. With a margin of the time to live or more it is always false, and on_event
  // says so. After true with a margin, a map that stops lets the lock expire instead of releasing it: release
  // the lock first to pass it on at once.
  [[nodiscard]] bool still_held(std::chrono::nanoseconds margin = {}) const noexcept {
    return place_ && !place_->released.load(std::memory_order_acquire) && detail::lasts(*place_, margin);
  }
  // Greater than that of every holder before; also of those before a restore(), if the wall clocks of both
  // clusters were right. A resource that remembers the greatest it has seen, and refuses smaller ones, is
  // safe from holders that have lost the lock unawares.
  [[nodiscard]] std::uint64_t fence() const noexcept {
    return place_ ? place_->session.fence_base() + place_->revision : 0;
  }
  // Gives it to the next one, a moment later; returns at once.
  CONFMAN_DECL void release() noexcept;

  // For transaction::expect(lock): the key that stands for the lock as long as it is held.
  [[nodiscard]] std::string_view key() const noexcept {
    return place_ ? std::string_view(place_->key) : std::string_view();
  }
  // The revision that made that key.
  [[nodiscard]] std::uint64_t revision() const noexcept { return place_ ? place_->revision : 0; }

 private:
  friend class elected;
  friend class detail::lock_of_client;
  std::shared_ptr<detail::lock_place> place_;
};

namespace detail {

// What a map does for locks and announcements, on a thread of its own. Threads: any.
class lock_manager : public part_of_map {
 public:
  // For a caller who waits, and needs an answer even if the member never gets ready: starts the desk's thread
  // now, or when the host's executor runs. Both throw std::system_error if there can be no thread.
  virtual void start() = 0;
  virtual void start_with_application() = 0;
  // The desk's thread calls `begin`, which starts another one: so that is on the same side of a fork.
  virtual void start_thread(std::function<void()> begin) = 0;
  [[nodiscard]] virtual asio::any_io_executor application() const = 0;
  [[nodiscard]] virtual std::uint64_t next_number() noexcept = 0;
  // `blocked` names the thread that waits for the answer. It is empty for an asynchronous call.
  virtual void ask(std::uint64_t number, std::string key, lock_options how, lock_use use,
                   completion<held_lock>& answer, std::thread::id blocked) = 0;
  virtual void cancel(std::uint64_t number) = 0;
  // A place that nobody wants any more.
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
// Whether there can be such a lock.
[[nodiscard]] CONFMAN_DECL failure check_lock_key(std::string_view key);
// The first place in a lock's queue.
[[nodiscard]] CONFMAN_DECL std::optional<map_entry> first_place(const map_view& now, std::string_view lock);

}  // namespace detail

// Waits for its turn, and completes with the lock. Until how.wait has passed it goes on trying, whatever
// becomes of leaders and connections. Signature: void(std::error_code, held_lock). Errors: lock_taken: others
// had it until then; no_leader, timed_out: nobody had it, but the cluster didn't answer until then; key_*,
// bad_option: a key or time that can't be; busy, state_full, format_unsupported: as of async_commit();
// stopped. Cancellation (any type): operation_aborted, and the place in the queue is given up.
template <class CompletionToken>
auto any_config_map::async_lock(std::string_view key, const lock_options& how, CompletionToken&& token) {
  return asio::async_initiate<CompletionToken, void(std::error_code, held_lock)>(
      detail::initiate_lock{locks()}, token, std::string(key), how);
}
template <class CompletionToken>
auto any_config_map::async_lock(std::string_view key, CompletionToken&& token) {
  return async_lock(key, lock_options{}, std::forward<CompletionToken>(token));
}
// The same, blocking the calling thread, whatever the host's executor does. Without `error` they throw
// failure_exception. Further error: would_deadlock, on a thread of the map's own.
inline held_lock any_config_map::lock(std::string_view key, const lock_options& how, std::error_code& error) {
  failure why;
  held_lock got = lock(key, how, why);
  error = why.code;
  return got;
}
inline held_lock any_config_map::lock(std::string_view key, const lock_options& how) {
  failure why;
  held_lock got = lock(key, how, why);
  if (why) detail::throw_failure(why);
  return got;
}
inline held_lock any_config_map::lock(std::string_view key) {
  return lock(key, lock_options{});
}
// Blocks until it has the lock. It stores the error's code and message in `error`, or clears it.
inline held_lock any_config_map::lock(std::string_view key, const lock_options& how, failure& error) {
  if (may_block()) return detail::lock_blocking(*locks(), key, how, error);
  error = {
      errc::would_deadlock,
      "lock(" + detail::quoted(key) +
          ") was called on one of the map's own threads, such as in a callback: use async_lock() instead"};
  return {};
}

// Who has the lock, or the office, as this member knows: value() is its lock_options::who, author() its
// member, owner() its live session. Nothing: nobody. Never blocks.
inline std::optional<map_entry> any_config_map::holder(std::string_view key) const {
  return detail::first_place(snapshot(), key);
}
// Calls on_change(const std::optional<map_entry>&) with the holder now, before it returns, and then with each
// other one, also when it is nobody. As watch() otherwise. Throws failure_exception for a key that no lock
// can have.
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

// Puts a key that is there as long as this process is: it goes when the process ends or was silent for
// `time_to_live`, and comes back by itself with what comes after. May be called at any time, also
// before the map runs; again with another value, which replaces the first. Others find it with list() and
// watch(). While there is such a key of others, this one waits, and on_event says so. Returns at once.
// Errors, which on_event hears of, too: key_*, value_too_large (over 127 KiB), bad_option (the time);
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
    detail::tell_application(*node_, events_, wrong);  // few callers look at what this returns
    return wrong;
  }
  if (locks()->forked()) return failure(errc::process_forked);
  locks()->announce(std::string(key), std::string(value), settle_time_to_live(time_to_live));
  return {};
}
inline failure any_config_map::announce(std::string_view key, std::string_view value) {
  return announce(key, value, {});
}
// Takes an announcement back. Returns at once. on_event hears of a key that can't be.
inline void any_config_map::withdraw(std::string_view key) {
  if (const failure wrong = validate_key(key))
    return detail::tell_application(*node_, events_, {wrong.code, "withdraw() had no effect: " + wrong.what});
  locks()->withdraw(std::string(key));
}

// What the one who was elected is told. Lifetime: copies may outlive the office. Thread safety: any thread.
class term_of_office {
 public:
  // As held_lock::still_held(); false also when `elected` is being destroyed.
  [[nodiscard]] CONFMAN_DECL bool still_held(std::chrono::nanoseconds margin = {}) const noexcept;
  // Sleeps for `time`, or until the office ends; returns still_held().
  CONFMAN_DECL bool wait_for(std::chrono::nanoseconds time) const;
  // These tell what those of held_lock do.
  [[nodiscard]] std::uint64_t fence() const noexcept { return fence_; }
  [[nodiscard]] std::string_view key() const noexcept { return place_->key; }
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

// Stands for election to an office, as long as this object lives, and runs `work` when it is elected: in one
// process of the cluster at a time. `work` runs on a thread of this object's own and may take as long as the
// office lasts. Nobody else is elected before it has returned, or the process was silent for `time_to_live`;
// then this one stands again, after a second. What it throws goes to on_event. map.holder(key) and
// map.watch_holder(key, f) tell everybody who is in office. Threads: any thread may call in_office().
// Lifetime: the map must outlive it.
class elected {
 public:
  using work_function = std::function<void(const term_of_office&)>;

  // `who`: what others read as holder()->value(). Throws failure_exception for a key or time that can't be,
  // and for an empty `work`. Give the object a name: a temporary one stands no more at once.
  [[nodiscard]] CONFMAN_DECL elected(any_config_map& map, std::string_view key,
                                     std::chrono::milliseconds time_to_live, work_function work,
                                     std::string who = {});
  elected(const elected&) = delete;
  elected& operator=(const elected&) = delete;
  // Tells `work` that its office ends, waits until it has returned, and gives the office up; on_event hears
  // of work that goes on for the time to live. Within `work` it returns at once, and the office is given up
  // when that returns. Before the map's destructor.
  CONFMAN_DECL ~elected();

  // Whether `work` runs now.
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
