// This header declares config_map, a replicated key-value map that runs inside your process.
#pragma once

// This comes before Asio. Asio 1.22 allocates differently if no standard header precedes it, and a program
// must not mix the two variants.
#include "confman/config.hpp"
#include "confman/detail/transport/boost_clash.hpp"

#include <algorithm>
#include <asio/async_result.hpp>
#include <asio/defer.hpp>
#include <asio/dispatch.hpp>
#include <asio/io_context.hpp>
#include <chrono>
#include <concepts>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/features/live_settings.hpp"
#include "confman/api/features/past_reads.hpp"
#include "confman/api/group/consistency.hpp"
#include "confman/api/node/client_session.hpp"
#include "confman/api/watch/watching.hpp"
#include "confman/detail/async/owned_context.hpp"
#include "confman/detail/async/update.hpp"
#include "confman/detail/config_map/commit.hpp"
#include "confman/detail/config_map/config_map_parts.hpp"
#include "confman/detail/map/map_reader.hpp"
#include "confman/detail/map/timeline_label.hpp"
#include "confman/detail/node/any_node.hpp"
#include "confman/detail/node/initiate.hpp"
#include "confman/edit.hpp"
#include "confman/live_session.hpp"
#include "confman/metrics.hpp"
#include "confman/options.hpp"
#include "confman/transaction.hpp"

// Programs with custom policies rely on these, which this header included in 0.1.0.
#include "confman/storage/memory_storage.hpp"
#include "confman/transport/address.hpp"
#include "confman/wire/message_codec.hpp"

namespace confman {

// A write_result describes a completed write. `at` is the write's version, and `previous_revision` is the
// key's modify revision before the write, or 0 if the key did not exist.
using write_result = apply_result;

class map_scope;      // Include confman/scope.hpp to use it.
struct lock_options;  // Include confman/lock.hpp to use this and held_lock.
class held_lock;
class partitioned_map;
struct tcp_options;

namespace detail {

struct connection_counters;
struct control_access;
class host_map;

}  // namespace detail

// An any_config_map has the operations of a replicated map, independent of its transport and storage. Each
// map is one member of a Raft cluster and holds a full copy of the data, its local state. Construct a
// config_map or another basic_config_map, and pass it as any_config_map& to code that should work with any of
// them. reader::as_map() and partitioned_map::config() return one too, and describe how theirs differs.
//
// Thread safety: Any thread may call any function concurrently, except the constructor, the destructor and
// start(). Call start() before wait(), and again only if it could not create a thread.
//
// Lifetime: The executor's context must outlive the map. Entries, snapshots and watches may outlive the map,
// but a read_guard must not.
//
// Completion: An asynchronous operation accepts any Asio completion token, and copies keys and values before
// it returns. The handler runs on its associated executor, by default the map's, and never inside the call.
//
// Cancellation: A signal on the handler's cancellation slot completes the operation with
// asio::error::operation_aborted. Reads support every cancellation type. Operations with side effects support
// `terminal` and `partial`, and may still take effect. They ignore `total`.
//
// A blocking read or write waits for up to options.request_timeout. For a large value, that time restarts
// whenever one of this member's pieces is applied. The call does not need the application's executor to run.
// On the map's Raft thread or callback thread it fails with would_deadlock. On a thread of your executor it
// delays other handlers, so prefer the asynchronous form there. The last parameter selects how the call
// reports an error, and some functions offer only the first form:
//
//   std::error_code& error   receives the code, and is cleared on success
//   failure& error           receives the code and a message, and is cleared on success
//   neither                  the call throws failure_exception, a std::system_error with that message
//
// Errors of every write: After one of the following errors, the write was certainly not applied.
//
//   not_leader, no_leader, busy, stopped   the cluster or this member cannot accept the write now
//   key_*, value_too_large, state_full     the key or value is invalid, or the map is full
//   compare_failed, key_owned              a condition failed, or a live session owns the key
//   bad_command, format_unsupported        the members run different versions
//   bad_option                             a `once` token or a duration is invalid
//   upload_expired                         the pieces of a large value arrived too slowly
//   would_deadlock                         a blocking form was called on the Raft or callback thread
//   the errors of async_run()              this member failed before it sent the write
//
// After outcome_unknown or asio::error::operation_aborted, the write may or may not have been applied. A
// write also fails with outcome_unknown if this member stops after sending it.
//
// A child process may use the map if fork() was called before the Raft thread started (see the constructors
// of basic_config_map). After a later fork(), the child can read the state that it inherited, and everything
// else fails there with process_forked. The parent is not affected. An asynchronous call in the child
// completes only if its executor still runs, so with asio::use_future it never completes. A program that a
// callback starts inherits the signal mask of the map's threads: reset it with posix_spawnattr_setsigmask().
class any_config_map : public past_reads<any_config_map>,
                       public watching<any_config_map>,
                       public live_settings<any_config_map> {
 public:
  using executor_type = asio::any_io_executor;

  any_config_map(const any_config_map&) = delete;
  any_config_map& operator=(const any_config_map&) = delete;

  // Returns the executor for handlers that have no associated executor. This is the executor that was passed
  // to the constructor, or else that of the map's callback thread.
  [[nodiscard]] executor_type get_executor() const { return node_->executor(); }

  // --- life cycle ---

  // Runs this member: opens the data directory, listens, and takes part in the cluster until stop() is
  // called. The operation completes when the member has shut down, without an error after stop(). After an
  // error, last_failure().what gives the cause and the remedy. Nothing on disk changes until the options, the
  // address and the directory have been validated.
  // Signature: void(std::error_code).
  // Errors: Startup can fail with bad_option, bad_address, address_in_use, directory_in_use, wrong_cluster,
  // wrong_node, snapshot_damaged, process_forked, stopped (the map has already run) or timed_out (no member
  // answered a request to join an unnamed cluster). At any time, the member can fail with format_unsupported,
  // log_damaged, storage_failed, sync_failed, log_diverged, history_lost, directory_lost, or a system error
  // such as not_enough_memory.
  // Cancellation: `terminal` and `partial` call stop(), so the operation completes without an error.
  template <class CompletionToken>
  auto async_run(CompletionToken&& token);

  // Starts this member, for applications without an event loop. It returns when the member is running, which
  // may be before a leader is elected. Unlike async_run(), it does not keep the application's executor busy.
  // Errors: Those of async_run(), and would_deadlock on one of the map's threads. After
  // std::errc::resource_unavailable_try_again (no thread could be created), call start() again. If that call
  // fails with stopped, create a new map.
  [[nodiscard]] CONFMAN_DECL failure start();
  // Blocks until a map that start() started has shut down. Returns the cause, or no failure after stop().
  // Errors: Those of async_run(), would_deadlock, and stopped if start() was not called.
  CONFMAN_DECL failure wait();

  // Returns whether this member has caught up since it started: it has applied everything that was committed
  // when it first heard from a leader. Until then, a local read may miss keys that exist. A joining voter is
  // ready only when its vote is committed. The result stays true if the leader is lost later. This function
  // never blocks.
  [[nodiscard]] bool ready() const noexcept { return node_->ready_for_callers(); }
  // Waits until ready() is true, without a deadline.
  // Signature: void(std::error_code).
  // Errors: stopped (the map is not running, or stopped first), process_forked, operation_aborted.
  // Cancellation: Every type is supported.
  template <class CompletionToken>
  auto async_ready(CompletionToken&& token);
  // Blocks for up to `limit` until ready() is true.
  // Errors: timed_out (the message says what the member is waiting for), stopped, the error that stopped the
  // map, process_forked, would_deadlock.
  [[nodiscard]] CONFMAN_DECL failure wait_until_ready(std::chrono::milliseconds limit);

  // Begins an orderly shutdown and returns immediately. The member refuses new work, transfers leadership,
  // and takes a snapshot if options.snapshot_on_stop is set. It then fails pending operations (with
  // outcome_unknown for writes that were sent), finishes the disk write in progress, and closes. Apart from
  // the snapshot, a follower stops at once, and a leader within one election timeout. A member that names its
  // program first waits up to 200 ms, or 1 s during a rollout, for the others to note its departure.
  // This function is not async-signal-safe: use an asio::signal_set, or sigwait() on a thread.
  void stop() { node_->stop(); }

  // Returns this member's role, leader and log positions. The Raft thread publishes them after each batch of
  // work, so they can briefly lag behind an operation that has just completed.
  [[nodiscard]] node_status status() const { return node_->status(); }
  // Returns a copy of this member's metrics, a few kilobytes that confman/prometheus.hpp can format. It never
  // waits for the disk or the network, and also works before the start and after shutdown. In a forked child,
  // only `id` and `keys` are set.
  [[nodiscard]] CONFMAN_DECL confman::metrics metrics() const;
  // Returns the error that stopped the map or prevented its start, or no failure if there was none.
  [[nodiscard]] failure last_failure() const { return node_->last_failure(); }
  // Returns the timeline of this member's revisions, as its watch batches report it. Store it with the
  // revision of a read, for watch_options::timeline. It may be 0 until the member is ready(). It never
  // blocks.
  [[nodiscard]] timeline_id timeline() const noexcept {
    return ready() ? detail::timeline_label(node_->timeline()) : node_->timeline();
  }

  // --- writes ---

  // Any member accepts writes. A write succeeds once it is durable on a majority of the voters.
  // Signature of the asynchronous forms: void(std::error_code, write_result).
  // Errors: Those of every write, which the description of the class lists.

  // Sets `key` to `value`, and creates the key if it does not exist.
  template <class CompletionToken>
  auto async_put(std::string_view key, std::string_view value, CompletionToken&& token) {
    return write(detail::command_kind::put, key, value, 0, {}, std::forward<CompletionToken>(token));
  }
  // Sets `key` to `value`, and blocks until the write completes.
  CONFMAN_DECL write_result put(std::string_view key, std::string_view value, std::error_code& error);
  CONFMAN_DECL write_result put(std::string_view key, std::string_view value, failure& error);
  CONFMAN_DECL write_result put(std::string_view key, std::string_view value);

  // Erases `key`. A missing key is not an error: result.existed is then false.
  template <class CompletionToken>
  auto async_erase(std::string_view key, CompletionToken&& token) {
    return write(detail::command_kind::erase, key, {}, 0, {}, std::forward<CompletionToken>(token));
  }
  // Erases `key` if it exists, and blocks until the write completes.
  CONFMAN_DECL write_result erase(std::string_view key, std::error_code& error);
  CONFMAN_DECL write_result erase(std::string_view key, failure& error);
  CONFMAN_DECL write_result erase(std::string_view key);

  // Sets `key` to `value` if the key's modify revision is `expected_revision`, where 0 means that the key
  // must not exist. Otherwise it fails with compare_failed, and result.previous_revision is the current
  // revision.
  template <class CompletionToken>
  auto async_compare_exchange(std::string_view key, std::uint64_t expected_revision, std::string_view value,
                              CompletionToken&& token) {
    return write(detail::command_kind::compare_exchange, key, value, expected_revision, {},
                 std::forward<CompletionToken>(token));
  }
  // Sets `key` to `value` if the key's modify revision is `expected_revision`, and blocks until the write
  // completes. The form without `error` throws for every error, including compare_failed.
  CONFMAN_DECL write_result compare_exchange(std::string_view key, std::uint64_t expected_revision,
                                             std::string_view value, std::error_code& error);
  CONFMAN_DECL write_result compare_exchange(std::string_view key, std::uint64_t expected_revision,
                                             std::string_view value, failure& error);
  CONFMAN_DECL write_result compare_exchange(std::string_view key, std::uint64_t expected_revision,
                                             std::string_view value);

  // Erases `key` if its modify revision is `expected_revision`. Otherwise it fails with compare_failed, and
  // result.previous_revision is the current revision. If `expected_revision` is 0 and the key does not exist,
  // the write succeeds and result.existed is false.
  template <class CompletionToken>
  auto async_compare_erase(std::string_view key, std::uint64_t expected_revision, CompletionToken&& token) {
    return write(detail::command_kind::compare_erase, key, {}, expected_revision, {},
                 std::forward<CompletionToken>(token));
  }
  // Erases `key` if its modify revision is `expected_revision`, and blocks until the write completes. The
  // form without `error` throws for every error, including compare_failed.
  CONFMAN_DECL write_result compare_erase(std::string_view key, std::uint64_t expected_revision,
                                          std::error_code& error);
  CONFMAN_DECL write_result compare_erase(std::string_view key, std::uint64_t expected_revision,
                                          failure& error);
  CONFMAN_DECL write_result compare_erase(std::string_view key, std::uint64_t expected_revision);

  // --- exactly-once writes ---

  // A write with a `once` token from a client_session is applied at most once, however often and through
  // whichever member you send it. A retry receives the result of the first attempt. The member resends a
  // pending write by itself after a leader change.
  // Signature of the asynchronous forms: void(std::error_code, write_result).
  // Errors: Those of every write, session_expired, and busy if the session has too many unacknowledged
  // writes.

  // Sets `key` to `value`, at most once for this token.
  template <class CompletionToken>
  auto async_put(std::string_view key, std::string_view value, const once& token_of_session,
                 CompletionToken&& token) {
    return write(detail::command_kind::put, key, value, 0, token_of_session,
                 std::forward<CompletionToken>(token));
  }
  // Sets `key` to `value`, at most once for this token, and blocks until the write completes.
  CONFMAN_DECL write_result put(std::string_view key, std::string_view value, const once& token_of_session,
                                std::error_code& error);
  // Erases `key` if it exists, at most once for this token.
  template <class CompletionToken>
  auto async_erase(std::string_view key, const once& token_of_session, CompletionToken&& token) {
    return write(detail::command_kind::erase, key, {}, 0, token_of_session,
                 std::forward<CompletionToken>(token));
  }
  // Erases `key` if it exists, at most once for this token, and blocks until the write completes.
  CONFMAN_DECL write_result erase(std::string_view key, const once& token_of_session, std::error_code& error);
  // Sets `key` to `value` if the key's modify revision is `expected_revision`, at most once for this token.
  template <class CompletionToken>
  auto async_compare_exchange(std::string_view key, std::uint64_t expected_revision, std::string_view value,
                              const once& token_of_session, CompletionToken&& token) {
    return write(detail::command_kind::compare_exchange, key, value, expected_revision, token_of_session,
                 std::forward<CompletionToken>(token));
  }
  // Erases `key` if its modify revision is `expected_revision`, at most once for this token.
  template <class CompletionToken>
  auto async_compare_erase(std::string_view key, std::uint64_t expected_revision,
                           const once& token_of_session, CompletionToken&& token) {
    return write(detail::command_kind::compare_erase, key, {}, expected_revision, token_of_session,
                 std::forward<CompletionToken>(token));
  }

  // --- sessions for exactly-once writes ---

  // Opens a session. Pass its id, result.revision, to a client_session. The session expires after it has been
  // idle for `time_to_live` (1 ms to 7 days) of cluster time, or when a new session needs its place as the
  // least recently used of 65,536. If the outcome is unknown, a session may have been opened, and it then
  // expires by itself.
  // Signature: void(std::error_code, write_result). Errors: Those of every write.
  template <class CompletionToken>
  auto async_open_session(std::chrono::milliseconds time_to_live, CompletionToken&& token) {
    return session(detail::command_kind::session_open, 0, time_to_live, std::forward<CompletionToken>(token));
  }
  // Opens a session and blocks until it is open. Returns its id, or 0 on error.
  CONFMAN_DECL std::uint64_t open_session(std::chrono::milliseconds time_to_live, std::error_code& error);
  // Closes a session.
  // Signature: void(std::error_code, write_result). Errors: Those of every write, and session_expired.
  template <class CompletionToken>
  auto async_close_session(std::uint64_t session_id, CompletionToken&& token) {
    return session(detail::command_kind::session_close, session_id, {}, std::forward<CompletionToken>(token));
  }
  // Keeps an idle session open by restarting its time to live.
  // Signature: void(std::error_code, write_result). Errors: Those of every write, and session_expired.
  template <class CompletionToken>
  auto async_keep_session(std::uint64_t session_id, CompletionToken&& token) {
    return session(detail::command_kind::session_keep_alive, session_id, {},
                   std::forward<CompletionToken>(token));
  }

  // --- transactions and read-modify-write ---

  // Applies all changes of `t` atomically, in one revision. If an expectation does not hold and no other
  // branch applies, the commit fails with compare_failed, and result.failed identifies the expectation. After
  // any error, result.what holds the message. A retry after outcome_unknown may apply the changes twice,
  // unless the transaction expects the revision of a key that it changes, or you pass a `once` token.
  // Signature: void(std::error_code, commit_result).
  // Errors: Those of every write, and transaction::problem(). bad_option also means that more than
  // max_transaction_keys keys would change. format_unsupported means that some members are not known to
  // support transactions, and result.what names those to upgrade or start. This cannot happen after the
  // cluster's first transaction.
  template <class CompletionToken>
  auto async_commit(const transaction& t, CompletionToken&& token) {
    return async_commit(t, once{}, std::forward<CompletionToken>(token));
  }
  template <class CompletionToken>
  auto async_commit(const transaction& t, const once& token_of_session, CompletionToken&& token);
  // Applies all changes of `t` atomically, and blocks until the commit completes. The message of a failure or
  // an exception is result.what.
  commit_result commit(const transaction& t, std::error_code& error) { return commit(t, once{}, error); }
  CONFMAN_DECL commit_result commit(const transaction& t, const once& token_of_session,
                                    std::error_code& error);
  CONFMAN_DECL commit_result commit(const transaction& t, failure& error);
  CONFMAN_DECL commit_result commit(const transaction& t);
  // Validates `t` against the programs' catalogs in the local state, as a member validates a client's write.
  // Without `strict`, this map's own writes are not validated, so call it before you commit a user's input.
  // It calls this process's `check` functions on the calling thread, and does not wait for the cluster.
  // Before `confman upgrade` there are no catalogs.
  // Errors: bad_value, those of t.problem(), process_forked; not_a_member on a reader, which has no catalogs,
  // and whose writes the members validate; busy if the program's own catalog is not stored yet, which lasts
  // for at most a second after the member has become ready. A confman::node without a current member of its
  // own asks another member instead. The call then blocks, and can fail like a linearizable read.
  [[nodiscard]] CONFMAN_DECL failure check(const transaction& t) const;

  // Updates `key` based on its current value. The operation reads the key, calls
  // change(std::optional<std::string_view>), and applies the returned `edit` if the key has not changed in
  // the meantime. Otherwise it retries. `change` runs on the handler's executor. It may be called many times,
  // the first time with a stale value, so it must have no side effects. It must not throw. After
  // edit::keep(), a majority has confirmed the value that was kept, and result.revision is 0.
  // Signature: void(std::error_code, write_result).
  // Errors: Those of every write and of async_get(). compare_failed means that other writers won every
  // attempt until options.request_timeout had passed. The operation never retries after outcome_unknown.
  template <class Change, class CompletionToken>
  auto async_update(std::string_view key, Change change, CompletionToken&& token);
  // Updates `key` based on its current value, retries after a conflict, and blocks until the update
  // completes. `change` runs on the calling thread. It may be called many times, and it may throw.
  template <class Change>
  write_result update(std::string_view key, Change change, std::error_code& error);
  template <class Change>
  write_result update(std::string_view key, Change change, failure& error);
  template <class Change>
  write_result update(std::string_view key, Change change);

  // --- locks, ephemeral keys and leases ---

  // Acquires the distributed lock `key`. Include confman/lock.hpp to use this or any other function for locks
  // and ephemeral keys. Signature: void(std::error_code, held_lock). Errors: lock_taken if others held the
  // lock until `how.wait` had passed; lock.hpp lists the rest.
  template <class CompletionToken>
  auto async_lock(std::string_view key, const lock_options& how, CompletionToken&& token);
  template <class CompletionToken>
  auto async_lock(std::string_view key, CompletionToken&& token);
  // Acquires the distributed lock `key`, and blocks until it is held or `how.wait` has passed.
  [[nodiscard]] inline held_lock lock(std::string_view key, const lock_options& how, std::error_code& error);
  [[nodiscard]] inline held_lock lock(std::string_view key, const lock_options& how, failure& error);
  [[nodiscard]] inline held_lock lock(std::string_view key, const lock_options& how);
  [[nodiscard]] inline held_lock lock(std::string_view key);
  // Returns the current holder of a lock or winner of an election, according to the local state.
  [[nodiscard]] inline std::optional<map_entry> holder(std::string_view key) const;
  // Calls `on_change` with the current holder of a lock, and again whenever the holder changes.
  template <class OnChange>
  [[nodiscard]] watch_handle watch_holder(std::string_view key, OnChange on_change) const;
  // Publishes an ephemeral key, which exists for as long as this process is alive and reaches the cluster.
  inline failure announce(std::string_view key, std::string_view value);
  inline failure announce(std::string_view key, std::string_view value,
                          std::chrono::milliseconds time_to_live);
  // Removes an ephemeral key that announce() has published.
  inline void withdraw(std::string_view key);

  // Opens a lease (live_session), the building block of locks and ephemeral keys. The cluster expires the
  // lease when it has not heard from this process for `time_to_live`. That time must be at least 10 times
  // options.election_timeout, so that the lease survives a failover, and at most 10 minutes.
  // Signature: void(std::error_code, live_session).
  // Errors: Those of every write. bad_option means that `time_to_live` is out of range, busy that the cluster
  // has max_live_sessions (65,536) leases, and format_unsupported that some members are not known to support
  // leases.
  template <class CompletionToken>
  auto async_open_live(std::chrono::milliseconds time_to_live, CompletionToken&& token);
  // Opens a lease and blocks until it is open. Returns an empty live_session on error.
  [[nodiscard]] CONFMAN_DECL live_session open_live(std::chrono::milliseconds time_to_live,
                                                    std::error_code& error);
  // Revokes a lease, whose id map_entry::owner() returns. This is meant for operators. The cluster treats the
  // owner as silent from now on, and removes the lease and its keys once the owner can no longer consider it
  // valid.
  // Signature: void(std::error_code, write_result).
  // Errors: Those of every write, and session_expired if there is no such lease.
  template <class CompletionToken>
  auto async_revoke_live(std::uint64_t live_session_id, CompletionToken&& token);

  // --- local reads ---

  // A local read never blocks and never waits for a writer. The local state may lag behind the cluster.

  // Returns the entry of `key`, an immutable handle that keeps its data alive. Returns std::nullopt if the
  // key does not exist or is invalid. validate_key() distinguishes the two cases.
  [[nodiscard]] std::optional<map_entry> get(std::string_view key) const { return map_->get(key); }
  // Returns a consistent view for brief use, which avoids reference counting. Keep it for no longer than a
  // function call. What `guard.find(key)` returns is valid while the guard exists.
  [[nodiscard]] read_guard read() const { return map_->read(); }
  // Returns a consistent, immutable view of the whole map, which you may keep indefinitely.
  [[nodiscard]] map_snapshot snapshot() const { return map_->snapshot(); }
  // Returns the entries whose keys begin with `prefix`, in key order.
  [[nodiscard]] CONFMAN_DECL std::vector<map_entry> list(key_prefix prefix) const;

  // The base class past_reads adds at(), diff(), history(), revert() and oldest_revision(), which read
  // earlier revisions. The base class `watching` adds watch(), which reports changes.

  // --- reads with a consistency level ---

  // Reads `key` with the consistency `freshness`, on any member. `local` reads the local state.
  // `linearizable` reflects every write that was acknowledged anywhere before the call, and costs one round
  // trip. A follower needs two, unless it is one of exactly three voters. at_least(version) waits until this
  // member has applied that version, which must come from a write or read of this cluster. The version's term
  // is ignored. A missing key yields std::nullopt without an error. A read is always safe to retry.
  // Signature: void(std::error_code, std::optional<map_entry>).
  // Errors: key_* (the key is invalid), timed_out (no majority answered, or the version was not reached in
  // time), busy, stopped, operation_aborted, and the errors of async_run() if this member fails meanwhile.
  template <class CompletionToken>
  auto async_get(std::string_view key, consistency freshness, CompletionToken&& token);
  // Reads `key` with the consistency `freshness`, and blocks until the read completes. With `local` it never
  // blocks. Returns std::nullopt if the key does not exist, or on error.
  [[nodiscard]] CONFMAN_DECL std::optional<map_entry> get(std::string_view key, consistency freshness,
                                                          std::error_code& error) const;
  [[nodiscard]] CONFMAN_DECL std::optional<map_entry> get(std::string_view key, consistency freshness,
                                                          failure& error) const;
  [[nodiscard]] CONFMAN_DECL std::optional<map_entry> get(std::string_view key, consistency freshness) const;

  // Waits until the local state satisfies `freshness`. Later calls of get(), read() and list() see that state
  // or a newer one.
  // Signature: void(std::error_code). Errors: Those of async_get(), except key_*.
  template <class CompletionToken>
  auto async_read_barrier(consistency freshness, CompletionToken&& token);
  // Blocks until the local state satisfies `freshness`. With `local` it returns immediately.
  CONFMAN_DECL void read_barrier(consistency freshness, std::error_code& error) const;

  // Lists the entries whose keys begin with `prefix`, in key order, from one revision that satisfies
  // `freshness`. The list is built on the handler's executor, and may outlive the map.
  // Signature: void(std::error_code, std::vector<map_entry>).
  // Errors: Those of async_read_barrier(). The list is then empty.
  // Cancellation: Every type is supported.
  template <class CompletionToken>
  auto async_list(key_prefix prefix, consistency freshness, CompletionToken&& token);
  // Blocks until the local state satisfies `freshness`, and returns the entries whose keys begin with
  // `prefix`, in key order. The list is empty on error.
  [[nodiscard]] CONFMAN_DECL std::vector<map_entry> list(key_prefix prefix, consistency freshness,
                                                         std::error_code& error) const;
  [[nodiscard]] CONFMAN_DECL std::vector<map_entry> list(key_prefix prefix, consistency freshness,
                                                         failure& error) const;
  [[nodiscard]] CONFMAN_DECL std::vector<map_entry> list(key_prefix prefix, consistency freshness) const;

  // --- time ---

  // Returns the cluster's hybrid logical clock, with which you can timestamp your own events and messages.
  // Its now() follows the median of the members' clocks, and is later than the timestamp() of every entry
  // that is visible on this member. The reference is valid until the map is destroyed.
  [[nodiscard]] hybrid_clock& clock() const noexcept { return node_->clock(); }

  // --- cluster administration ---

  // Returns the membership according to this member's log. status().change_under_way says whether a
  // membership change is in progress.
  [[nodiscard]] configuration members() const { return node_->status().members; }

  // Adds, removes, promotes or demotes members without a restart, using joint consensus where necessary. Call
  // it on the leader. A new voter stays a learner until it has caught up, which must take at most
  // options.request_timeout. All `changes` then take effect together. The operation completes when the new
  // configuration is committed.
  // Signature: void(std::error_code, version).
  // Errors: The change is refused with not_leader (see status().leader), change_in_flight, bad_change,
  // bad_address, already_a_member, not_a_member, last_voter, majority_at_risk, busy or stopped. After
  // learner_behind, a new voter did not catch up in time and stays a learner. After change_undone, the change
  // was rolled back. After outcome_unknown, it may still take effect: check members().
  // Cancellation: It ends only the wait, unless the change is still waiting for new voters to catch up. That
  // change is abandoned, and they stay learners.
  template <class CompletionToken>
  auto async_change_members(std::vector<member_change> changes, CompletionToken&& token);
  // Changes the membership even if too few voters would be reachable afterwards, which otherwise fails with
  // majority_at_risk. Pass confman::forced only to repair a cluster whose unreachable members will return.
  // Signature: void(std::error_code, version).
  // Errors: Those of the form without confman::forced, except majority_at_risk.
  template <class CompletionToken>
  auto async_change_members(std::vector<member_change> changes, forced_t, CompletionToken&& token);
  // Changes the membership, and blocks until the new configuration is committed. confman::forced skips the
  // check for majority_at_risk. Errors: Those of async_change_members(), and would_deadlock.
  CONFMAN_DECL failure change_members(std::vector<member_change> changes);
  CONFMAN_DECL failure change_members(std::vector<member_change> changes, forced_t);

  // Transfers leadership to the member `to`, or to the best other voter if `to` is 0. Call it on the leader.
  // The operation completes when the new leader has taken over, or after an election timeout. Writes wait in
  // the meantime.
  // Signature: void(std::error_code).
  // Errors: not_leader, not_a_member (`to` is not a voter, or it is 0 and no other voter has been heard from
  // yet), busy, stopped, transfer_failed (the leadership did not pass to `to`), outcome_unknown (no leader
  // was seen in time, or this member stopped or failed during the transfer).
  // Cancellation: It ends only the wait, and the transfer continues.
  template <class CompletionToken>
  auto async_transfer_leadership(std::uint64_t to, CompletionToken&& token);
  // Transfers leadership to the member `to`, or to the best other voter if `to` is 0, and blocks until the
  // transfer ends. Errors: Those of async_transfer_leadership(), and would_deadlock.
  CONFMAN_DECL failure transfer_leadership(std::uint64_t to);

  // Writes a snapshot of the local state to the data directory, while reads and writes continue. The
  // operation has no deadline. It completes with the snapshot's version when the snapshot is durable.
  // Signature: void(std::error_code, version).
  // Errors: bad_option (this member has applied nothing yet), busy, stopped, storage_failed (the member keeps
  // running), sync_failed (the member stops).
  // Cancellation: It ends only the wait, and the snapshot is still written.
  template <class CompletionToken>
  auto async_snapshot(CompletionToken&& token) {
    return cluster({detail::cluster_operation::action::snapshot, {}, {}}, detail::finish_at{},
                   std::forward<CompletionToken>(token));
  }
  // Writes a snapshot of the local state, blocks until it is durable, and returns its version.
  // Errors: Those of async_snapshot(), and would_deadlock.
  [[nodiscard]] CONFMAN_DECL result<version> take_snapshot();

  // Takes a snapshot and copies it to the new file `path`, from which restore() can create a new cluster.
  // Signature: void(std::error_code, version).
  // Errors: Those of async_snapshot(), bad_option (`path` already exists) and snapshot_damaged. A failed
  // backup leaves no new file at `path`.
  // Cancellation: It ends the wait for the snapshot. A copy that has begun runs to completion.
  template <class CompletionToken>
  auto async_backup(std::string path, CompletionToken&& token);
  // Takes a snapshot, copies it to the new file `path`, and blocks until the copy is complete.
  // Errors: Those of async_backup(), and would_deadlock.
  [[nodiscard]] CONFMAN_DECL failure backup(std::string path);

  // --- settings and scopes ---

  // The base class live_settings adds attach(), and these overloads that write a typed setting.
  using live_settings<any_config_map>::put;
  using live_settings<any_config_map>::async_put;
  using live_settings<any_config_map>::update;
  using live_settings<any_config_map>::async_update;

  // Returns a view of the keys below `prefix` that works like a map of its own, as in
  // map.scope("/prod/billing"). Include confman/scope.hpp to use it.
  [[nodiscard]] inline map_scope scope(std::string_view prefix);

 protected:
  // Starts and opens nothing. If `own_callbacks` is true, callbacks run on a thread that the map owns.
  CONFMAN_DECL any_config_map(options o, bool own_callbacks);
  CONFMAN_DECL ~any_config_map();
  // Sets the node that implements this map. The derived class's constructor calls it once.
  CONFMAN_DECL void live_in(std::shared_ptr<detail::any_node> node);
  // A member's constructor calls this instead. It also connects the node to the member's control.
  CONFMAN_DECL void live_as_member(std::shared_ptr<detail::any_node> node);

  [[nodiscard]] const options& given_options() const noexcept { return options_; }
  // Creates the client service, and returns the options for a TCP transport that passes client connections to
  // it. The derived class's constructor calls it at most once.
  [[nodiscard]] CONFMAN_DECL tcp_options options_of_tcp();
  // Returns the executor of the callback thread. The map must have been constructed with `own_callbacks`.
  [[nodiscard]] CONFMAN_DECL executor_type own_executor() const;
  // Makes locks, elections and announcements use the manager that `lender` returns, which the map does not
  // stop. Any thread may call `lender`, which may return null once the map is destroyed. The derived class's
  // constructor calls this.
  void borrow_locks(std::function<std::shared_ptr<detail::lock_manager>()> lender) {
    lock_lender_ = std::move(lender);
  }

 private:
  friend class past_reads<any_config_map>;
  friend class watching<any_config_map>;
  friend class live_settings<any_config_map>;
  friend class elected;
  friend class partitioned_map;
  friend class detail::host_map;
  friend class detail::reader_access;
  friend class detail::member_locks;
  friend class detail::client_service;
  friend struct detail::control_access;

  template <class CompletionToken>
  auto write(detail::command_kind kind, std::string_view key, std::string_view value, std::uint64_t expected,
             const once& token_of_session, CompletionToken&& token);
  template <class CompletionToken>
  auto session(detail::command_kind kind, std::uint64_t id, std::chrono::milliseconds time_to_live,
               CompletionToken&& token);
  template <class Signature = void(std::error_code, version), class Finish, class CompletionToken>
  auto cluster(detail::cluster_request request, Finish finish, CompletionToken&& token) {
    return asio::async_initiate<CompletionToken, Signature>(
        detail::initiate_cluster<detail::any_node>(node_that_calls()), token, std::move(request),
        std::move(finish));
  }
  CONFMAN_DECL detail::call_outcome<version> cluster_blocking(detail::cluster_request request,
                                                              std::optional<std::string> backup_path = {});
  CONFMAN_DECL detail::call_outcome<write_result> run_blocking(result<detail::prepared_write> write);
  CONFMAN_DECL write_result write_blocking(detail::command_kind kind, std::string_view key,
                                           std::string_view value, std::uint64_t expected,
                                           std::error_code& error, const once& token_of_session = {});
  CONFMAN_DECL write_result write_explained(detail::command_kind kind, std::string_view key,
                                            std::string_view value, std::uint64_t expected, failure& error);
  CONFMAN_DECL write_result write_throwing(detail::command_kind kind, std::string_view key,
                                           std::string_view value, std::uint64_t expected);
  [[nodiscard]] CONFMAN_DECL failure check_time_to_live(std::chrono::milliseconds time_to_live) const;
  // Returns the borrowed lock manager, or else the map's own, which the first call creates.
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<detail::lock_manager> locks();
  CONFMAN_DECL failure attach_settings(settings& which, std::string_view below);
  // Returns `code` with the best available explanation of why the node stopped.
  [[nodiscard]] CONFMAN_DECL static failure reason(const detail::any_node& node, std::error_code code);
  // Returns the node for an operation that has a handler, after starting the callback thread if there is one.
  [[nodiscard]] CONFMAN_DECL const std::shared_ptr<detail::any_node>& node_that_calls() const;
  // Returns the deadline of a blocking call. It is only a backstop: the Raft thread normally fails the
  // operation earlier, with a more specific error.
  [[nodiscard]] CONFMAN_DECL std::chrono::milliseconds timeout(std::size_t more_pieces = 0) const;
  // Returns false on the map's own threads, where waiting would deadlock. Otherwise it makes sure that the
  // Raft thread of a map that was run has started.
  [[nodiscard]] CONFMAN_DECL bool may_block() const;

  const std::shared_ptr<detail::event_gate> events_;
  const options options_;
  std::shared_ptr<detail::owned_context> owned_;  // It runs callbacks, or is null with your own executor.
  std::shared_ptr<detail::any_node> node_;
  const detail::map_reader* map_ = nullptr;       // It caches the node's state, to save reads an indirection.
  std::shared_ptr<detail::blocking_read> ended_;  // start() sets it, and wait() returns its outcome.
  std::shared_ptr<detail::settings_of_map> settings_;
  std::function<std::shared_ptr<detail::lock_manager>()> lock_lender_;
  std::once_flag locks_made_;
  std::shared_ptr<detail::part_of_map> locks_;
  std::shared_ptr<detail::member_service> clients_;           // It is null in a reader.
  std::shared_ptr<detail::connection_counters> connections_;  // It is also null with a custom transport.
};

// A basic_config_map is a replicated configuration map with a choice of transport and storage. any_config_map
// declares its operations.
//
//   Transport   carries messages between members: tcp_transport, loopback_transport, or your own
//   Storage     stores the log: file_storage, memory_storage (not durable), or your own
//
// Threads and lifetime: The rules of any_config_map apply.
template <class Transport, class Storage>
class basic_config_map : public any_config_map {
 public:
  // Constructs a map whose callbacks run on the application's executor. The constructor starts and opens
  // nothing. The member runs on its own Raft thread, so a blocked callback or a stopped context does not
  // affect the cluster. That thread starts when the executor first runs after async_run(), or with start() or
  // another blocking call, and the destructor ends it.
  // Any further arguments must outlive the map. They are passed to the constructor of Transport, followed by
  // the member's id and the Raft thread's executor. For example, loopback_transport takes its network.
  basic_config_map(executor_type executor, options o);
  template <class = void>
  basic_config_map(asio::io_context& context, options o)
      : basic_config_map(executor_type(context.get_executor()), std::move(o)) {
    // As a template, this is compiled by the program. Executors that g++ and clang have made compare unequal,
    // because the two give different symbol names to one of Asio's tables.
  }
  template <class First, class... Others>
  basic_config_map(executor_type executor, options o, First& transport_argument, Others&... others);
  template <std::derived_from<asio::execution_context> ExecutionContext>
  basic_config_map(ExecutionContext& context, options o)
      : basic_config_map(context.get_executor(), std::move(o)) {}
  // Constructs a map for an application without an event loop. Run it with start() and wait(). Callbacks run
  // on a second thread that the map owns. If that thread cannot be created, the first asynchronous operation
  // throws std::system_error.
  explicit basic_config_map(options o);

  // Stops the member, and completes every pending operation. When the destructor returns, the address and the
  // data directory are free, and no further event is delivered. It may be called from any callback.
  // A leader first waits for another member to take over, usually for milliseconds and at most for an
  // election timeout. The destructor also waits for the disk write in progress, for at most one block of a
  // snapshot, for replaced states to be freed, and for a call of on_event or on_log on another thread. A map
  // with its own callback thread gives on_log up to one second for the remaining events.
  ~basic_config_map() = default;
};

class tcp_transport;
class file_storage;

// Most applications use config_map. Its members communicate over TCP, and each keeps a write-ahead log in
// its data directory.
using config_map = basic_config_map<tcp_transport, file_storage>;

}  // namespace confman

#include "confman/detail/config_map/config_map_async.hpp"
#include "confman/detail/config_map/config_map_node.hpp"

#if defined(CONFMAN_COMPILED)
// The library contains the compiled constructors.
namespace confman {
extern template class basic_config_map<tcp_transport, file_storage>;
}  // namespace confman
#else
#include "confman/detail/config_map/impl/config_map.ipp"
#include "confman/detail/config_map/impl/config_map_blocking.ipp"
#include "confman/detail/config_map/impl/config_map_clients.ipp"
#include "confman/detail/config_map/impl/config_map_settings.ipp"
#include "confman/detail/config_map/impl/setting_update.ipp"
#endif
