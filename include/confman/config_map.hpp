// The public face: a map that the members of a cluster agree on, inside this process.
#pragma once

// Before Asio: 1.22 allocates in another way where no standard header came first, and one program must not
// mix both.
#include "confman/config.hpp"

#include <algorithm>
#include <asio/async_result.hpp>
#include <asio/defer.hpp>
#include <asio/dispatch.hpp>
#include <asio/io_context.hpp>
#include <chrono>
#include <concepts>
#include <cstdint>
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
#include "confman/detail/features/commit.hpp"
#include "confman/detail/features/config_map_parts.hpp"
#include "confman/detail/map/map_reader.hpp"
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

// What a write did: result.at is its version, result.previous_revision the key's revision before it (0:
// none).
using write_result = apply_result;

class map_scope;      // confman/scope.hpp, which a file that has one includes
struct lock_options;  // confman/lock.hpp, the same
class held_lock;
struct tcp_options;

namespace detail {

struct connection_counters;

}  // namespace detail

// What a map does, whatever its transport and its storage are; how one is made: basic_config_map below. A
// function for maps of all kinds takes an any_config_map&.
//
// Thread safety: every member function may be called from any thread, at the same time, except the
// constructor, the destructor, and start(), which is called once, before wait(). Lifetime: the executor's
// context must outlive the map; entries, snapshots and watches may outlive it, guards may not.
//
// Completion: asynchronous operations take any completion token with the signature stated, call the handler
// on its associated executor (by default the map's) and never inline. Keys and values are copied before the
// call returns. Cancelling through the handler's cancellation slot ends the wait with
// asio::error::operation_aborted: reads for any type; what changes something for `terminal` and `partial`,
// since it may still happen once it was sent (`total` would promise that it doesn't, and is ignored).
//
// Errors of every write, asynchronous and blocking.
// Certainly not applied: not_leader, no_leader, busy, stopped, key_*, value_too_large, state_full,
// compare_failed, key_owned, bad_command and format_unsupported (members of different versions), bad_option
// (an impossible `once` or time), upload_expired (a large value's pieces came too slowly); of the blocking
// forms would_deadlock; and the errors of async_run() that end this node while the write still waits in it.
// It may or may not have been applied: outcome_unknown (also when this node ends after it sent the write) and
// asio::error::operation_aborted.
//
// fork(): until the member's thread has begun, see the constructor, the map may be used in the child. Later
// the child can read what the map knew, everything else fails with process_forked there, and the parent's
// goes on. Asynchronous calls in the child complete only where their executor still runs: that of
// asio::use_future doesn't. A program that a callback starts inherits the signals that the map's threads
// block: see posix_spawnattr_setsigmask().
class any_config_map : public past_reads<any_config_map>,
                       public watching<any_config_map>,
                       public live_settings<any_config_map> {
 public:
  using executor_type = asio::any_io_executor;

  any_config_map(const any_config_map&) = delete;
  any_config_map& operator=(const any_config_map&) = delete;

  // Runs the handlers that have no executor of their own: the host's, or a thread of the map's own.
  [[nodiscard]] executor_type get_executor() const { return node_->executor(); }

  // --- life ---

  // Opens the data directory, listens, and takes part in the cluster until stop(). Completes when all has
  // ended: without an error after stop(), else with the reason; last_failure().what says where and what to
  // do. Nothing on disk is changed before options, address and directory are found good. Signature:
  // void(std::error_code). Errors: of the start bad_option, bad_address, address_in_use, directory_in_use,
  // wrong_cluster, wrong_node, snapshot_damaged, timed_out (to join a cluster without a name: nobody
  // answered), stopped (it ran before), process_forked; at any time format_unsupported, log_damaged,
  // storage_failed, sync_failed, log_diverged, history_lost, directory_lost, and codes of the system, such as
  // not_enough_memory. Cancellation (terminal, partial): the same as stop(), also without an error then.
  template <class CompletionToken>
  auto async_run(CompletionToken&& token);

  // The same for hosts without an event loop: returns when this node takes part (not yet: when there is a
  // leader), or why it can't. Errors: those of async_run(); would_deadlock on a thread of the map's own.
  // After std::errc::resource_unavailable_try_again (no more threads) call it again; if that says stopped,
  // make a new map. The host's executor isn't kept busy by it, as it is by async_run().
  [[nodiscard]] CONFMAN_DECL failure start();
  // Blocks until a map that was start()ed has ended; returns why, nothing after stop(). Further errors:
  // stopped (it wasn't started), would_deadlock, process_forked.
  CONFMAN_DECL failure wait();

  // Whether this member has caught up since it started: its state holds everything that was committed when it
  // first heard of a leader. Before that a key that it doesn't find may well exist. Stays true, also when the
  // leader is lost later. Never blocks.
  [[nodiscard]] bool ready() const noexcept { return node_->ready() && !node_->forked(); }
  // Completes when ready() is true, at once if it is; there is no deadline. Signature: void(std::error_code).
  // Errors: stopped (the map doesn't run, or ended before), process_forked; operation_aborted. Cancellation:
  // any type.
  template <class CompletionToken>
  auto async_ready(CompletionToken&& token);
  // The same, blocking the calling thread for up to `limit`. Errors: stopped, or why the map ended;
  // process_forked; would_deadlock; timed_out, whose text says what this member waits for.
  [[nodiscard]] CONFMAN_DECL failure wait_until_ready(std::chrono::milliseconds limit);

  // Refuses new work, hands leadership over, takes a last snapshot with options.snapshot_on_stop, fails what
  // waits (outcome_unknown for writes that were sent), lets the disk write under way end, and closes. Returns
  // at once. The end comes at once on a follower; on a leader when another leads, after an election timeout
  // at most; and when the snapshot is written, if one is wanted. Not for signal handlers: use an
  // asio::signal_set, or sigwait() on a thread.
  void stop() { node_->stop(); }

  // This member's role, leader and log, as of the end of the queue's last turn: it may follow the completion
  // of an operation by a moment.
  [[nodiscard]] node_status status() const { return node_->status(); }
  // What this member has measured, see confman/metrics.hpp; confman/prometheus.hpp makes text of it. A copy
  // of some kilobytes that never waits for the disk or the network. Also before the start and after the end.
  // In a child process it has only `id` and `keys`.
  [[nodiscard]] CONFMAN_DECL confman::metrics metrics() const;
  // Why the map ended or did not start; nothing if all is well.
  [[nodiscard]] failure last_failure() const { return node_->last_failure(); }

  // --- writes: durable on a majority when they complete, on any member ---

  // Signature: void(std::error_code, write_result). Errors: those of every write, see the class.

  // Gives the key this value, whether or not it exists.
  template <class CompletionToken>
  auto async_put(std::string_view key, std::string_view value, CompletionToken&& token) {
    return write(detail::command_kind::put, key, value, 0, {}, std::forward<CompletionToken>(token));
  }
  // The same, blocking the calling thread for up to options.request_timeout (a large value: for each of its
  // pieces), whatever the host's executor does. Without `error` they throw failure_exception, a
  // std::system_error whose what() is one sentence: the key, what is wrong and what to do. On a thread of the
  // map's own they fail with would_deadlock; a thread of the host's executor runs nothing else meanwhile: use
  // the asynchronous ones there.
  CONFMAN_DECL write_result put(std::string_view key, std::string_view value, std::error_code& error);
  CONFMAN_DECL write_result put(std::string_view key, std::string_view value);
  // These writes block as put() does. They store the error's code and message in `error`, or clear it.
  CONFMAN_DECL write_result put(std::string_view key, std::string_view value, failure& error);
  // Erases the key. If there is none, that is no error; result.existed tells.
  template <class CompletionToken>
  auto async_erase(std::string_view key, CompletionToken&& token) {
    return write(detail::command_kind::erase, key, {}, 0, {}, std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL write_result erase(std::string_view key, std::error_code& error);
  CONFMAN_DECL write_result erase(std::string_view key);
  CONFMAN_DECL write_result erase(std::string_view key, failure& error);
  // Puts only if the key's modify revision is `expected_revision` (0: only if it doesn't exist); else
  // compare_failed, and result.previous_revision is the current one.
  template <class CompletionToken>
  auto async_compare_exchange(std::string_view key, std::uint64_t expected_revision, std::string_view value,
                              CompletionToken&& token) {
    return write(detail::command_kind::compare_exchange, key, value, expected_revision, {},
                 std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL write_result compare_exchange(std::string_view key, std::uint64_t expected_revision,
                                             std::string_view value, std::error_code& error);
  // These conditional writes block as put() does, and throw failure_exception for every error, including
  // compare_failed.
  CONFMAN_DECL write_result compare_exchange(std::string_view key, std::uint64_t expected_revision,
                                             std::string_view value);
  CONFMAN_DECL write_result compare_exchange(std::string_view key, std::uint64_t expected_revision,
                                             std::string_view value, failure& error);
  // Erases only if the key's modify revision is `expected_revision`; else compare_failed, and
  // result.previous_revision is the current one. 0 means "doesn't exist", as above: then there is nothing to
  // erase and it succeeds with result.existed false.
  template <class CompletionToken>
  auto async_compare_erase(std::string_view key, std::uint64_t expected_revision, CompletionToken&& token) {
    return write(detail::command_kind::compare_erase, key, {}, expected_revision, {},
                 std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL write_result compare_erase(std::string_view key, std::uint64_t expected_revision,
                                          std::error_code& error);
  CONFMAN_DECL write_result compare_erase(std::string_view key, std::uint64_t expected_revision);
  CONFMAN_DECL write_result compare_erase(std::string_view key, std::uint64_t expected_revision,
                                          failure& error);

  // --- exactly once: a write with a session and a sequence has one effect, however often and wherever it is
  // sent ---

  // The same writes with a token of a client_session. A repeated one gets the first one's answer; while it
  // waits it is passed on again by itself when the leader changes. Further errors: session_expired, busy (too
  // many without an end).
  template <class CompletionToken>
  auto async_put(std::string_view key, std::string_view value, const once& token_of_session,
                 CompletionToken&& token) {
    return write(detail::command_kind::put, key, value, 0, token_of_session,
                 std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL write_result put(std::string_view key, std::string_view value, const once& token_of_session,
                                std::error_code& error);
  template <class CompletionToken>
  auto async_erase(std::string_view key, const once& token_of_session, CompletionToken&& token) {
    return write(detail::command_kind::erase, key, {}, 0, token_of_session,
                 std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL write_result erase(std::string_view key, const once& token_of_session, std::error_code& error);
  template <class CompletionToken>
  auto async_compare_exchange(std::string_view key, std::uint64_t expected_revision, std::string_view value,
                              const once& token_of_session, CompletionToken&& token) {
    return write(detail::command_kind::compare_exchange, key, value, expected_revision, token_of_session,
                 std::forward<CompletionToken>(token));
  }
  template <class CompletionToken>
  auto async_compare_erase(std::string_view key, std::uint64_t expected_revision,
                           const once& token_of_session, CompletionToken&& token) {
    return write(detail::command_kind::compare_erase, key, {}, expected_revision, token_of_session,
                 std::forward<CompletionToken>(token));
  }

  // Opens a session: result.revision is its id, for a client_session. It ends when it has not been used for
  // `time_to_live` (1 ms to 7 days) of the cluster's time, or is closed, or 65,536 newer ones are in use.
  // Signature: void(std::error_code, write_result). Errors: those of writes. An open whose outcome is unknown
  // may leave a session that ends by itself.
  template <class CompletionToken>
  auto async_open_session(std::chrono::milliseconds time_to_live, CompletionToken&& token) {
    return session(detail::command_kind::session_open, 0, time_to_live, std::forward<CompletionToken>(token));
  }
  // The same, blocking; 0 with an error.
  CONFMAN_DECL std::uint64_t open_session(std::chrono::milliseconds time_to_live, std::error_code& error);
  // Ends a session. Signature: void(std::error_code, write_result). Errors: those of writes; session_expired.
  template <class CompletionToken>
  auto async_close_session(std::uint64_t session_id, CompletionToken&& token) {
    return session(detail::command_kind::session_close, session_id, {}, std::forward<CompletionToken>(token));
  }
  // The same, but uses the session instead of ending it: its time to live begins anew.
  template <class CompletionToken>
  auto async_keep_session(std::uint64_t session_id, CompletionToken&& token) {
    return session(detail::command_kind::session_keep_alive, session_id, {},
                   std::forward<CompletionToken>(token));
  }

  // --- many keys at once, or one by its value ---

  // All changes of the transaction happen in one revision, or none: compare_failed, and result.failed says
  // which expectation didn't hold. result.what is a sentence about any error. Signature:
  // void(std::error_code, commit_result). Errors: those of writes, and what transaction::problem() says;
  // bad_option also if it would change more than max_transaction_keys. format_unsupported: not all members
  // are known to read transactions, result.what names those to upgrade or to start; once a cluster has taken
  // one, that doesn't matter any more. After outcome_unknown a second commit may apply twice: expect a
  // revision of a key that it changes, or commit in a session.
  template <class CompletionToken>
  auto async_commit(const transaction& t, CompletionToken&& token) {
    return async_commit(t, once{}, std::forward<CompletionToken>(token));
  }
  template <class CompletionToken>
  auto async_commit(const transaction& t, const once& token_of_session, CompletionToken&& token);
  // The same, blocking as put() does; without `error` it throws failure_exception with result.what.
  commit_result commit(const transaction& t, std::error_code& error) { return commit(t, once{}, error); }
  CONFMAN_DECL commit_result commit(const transaction& t, const once& token_of_session,
                                    std::error_code& error);
  CONFMAN_DECL commit_result commit(const transaction& t);
  // Commits and blocks as put() does. It stores the error's code and result.what in `error`, or clears it.
  CONFMAN_DECL commit_result commit(const transaction& t, failure& error);

  // Changes a key by what it holds: reads it, asks change(std::optional<std::string_view>), which returns an
  // edit, and writes that if nobody else has written meanwhile; else begins again. So `change` may be called
  // often, and once with a value that is out of date: it must have no other effect, and must not throw. It
  // runs where the handler does. After edit::keep() a majority has confirmed the value that was kept, and
  // result.revision is 0. Signature: void(std::error_code, write_result). Errors: those of writes and
  // linearizable reads; compare_failed: others were faster each time, until options.request_timeout had
  // passed. Nothing is tried again after outcome_unknown.
  template <class Change, class CompletionToken>
  auto async_update(std::string_view key, Change change, CompletionToken&& token);
  // The same, blocking as put() does: `change` runs on this thread, and may throw.
  template <class Change>
  write_result update(std::string_view key, Change change, std::error_code& error);
  template <class Change>
  write_result update(std::string_view key, Change change);
  // Updates the key and blocks. It stores the error's code and message in `error`, or clears it.
  template <class Change>
  write_result update(std::string_view key, Change change, failure& error);

  // --- coordination: what is there as long as this process is ---

  // Locks, elections and announcements need confman/lock.hpp, which describes them.

  template <class CompletionToken>
  auto async_lock(std::string_view key, const lock_options& how, CompletionToken&& token);
  template <class CompletionToken>
  auto async_lock(std::string_view key, CompletionToken&& token);
  [[nodiscard]] inline held_lock lock(std::string_view key, const lock_options& how, std::error_code& error);
  [[nodiscard]] inline held_lock lock(std::string_view key, const lock_options& how, failure& error);
  [[nodiscard]] inline held_lock lock(std::string_view key, const lock_options& how);
  [[nodiscard]] inline held_lock lock(std::string_view key);
  [[nodiscard]] inline std::optional<map_entry> holder(std::string_view key) const;
  template <class OnChange>
  [[nodiscard]] watch_handle watch_holder(std::string_view key, OnChange on_change) const;
  inline failure announce(std::string_view key, std::string_view value);
  inline failure announce(std::string_view key, std::string_view value,
                          std::chrono::milliseconds time_to_live);
  inline void withdraw(std::string_view key);

  // Opens a live session, of which locks and announcements are made. The cluster ends it when this process
  // has been silent for `time_to_live`, from 10 options.election_timeout (then a change of leader costs none)
  // to 10 minutes. Signature: void(std::error_code, live_session). Errors: those of writes; bad_option: the
  // time; busy: the cluster has max_live_sessions (65,536); format_unsupported: as of async_commit().
  template <class CompletionToken>
  auto async_open_live(std::chrono::milliseconds time_to_live, CompletionToken&& token);
  // The same, blocking; none with an error.
  [[nodiscard]] CONFMAN_DECL live_session open_live(std::chrono::milliseconds time_to_live,
                                                    std::error_code& error);
  // For operators: the live session that map_entry::owner() names, and all that it owns, ends when its owner
  // has certainly stopped believing in it, as if that were silent from now on. Signature:
  // void(std::error_code, write_result). Errors: those of writes; session_expired: there is none.
  template <class CompletionToken>
  auto async_revoke_live(std::uint64_t live_session_id, CompletionToken&& token);

  // --- reads of this node's state: never block, never wait for a writer ---

  // An entry, as a handle that keeps it alive; it never changes. Nothing for a key that can't exist, as for
  // one that doesn't: validate_key() tells them apart.
  [[nodiscard]] std::optional<map_entry> get(std::string_view key) const { return map_->get(key); }
  // A consistent view for a short while, without even a reference count: keep it no longer than a function
  // call. `const auto guard = map.read(); guard.find(key)`: what it finds is valid while the guard lives.
  [[nodiscard]] read_guard read() const { return map_->read(); }
  // A consistent view for as long as you like.
  [[nodiscard]] map_snapshot snapshot() const { return map_->snapshot(); }
  // The entries whose key begins with `prefix`, in the order of their keys.
  [[nodiscard]] CONFMAN_DECL std::vector<map_entry> list(key_prefix prefix) const;

  // Of the past: at(revision), diff(from, to, prefix), history(key), oldest_revision(), see
  // api/features/past_reads.hpp.

  // --- reads as fresh as asked ---

  // Reads a key. local: this node's state; linearizable: after every write acknowledged anywhere before this
  // call began (one round to the leader's quorum, on any member); at_least(version): after that version, on
  // any member. A version is one that a write or read of this cluster has given out: it is committed, so its
  // index says it all, and the term isn't looked at. Signature: void(std::error_code,
  // std::optional<map_entry>); no entry without an error: there is no such key. Errors: key_* (no such key
  // can exist), timed_out (no majority answered in time, or the version was not reached), busy, stopped;
  // those of async_run() that end this node meanwhile; operation_aborted. Safe to repeat.
  template <class CompletionToken>
  auto async_get(std::string_view key, consistency freshness, CompletionToken&& token);
  // Completes when this node's state is that fresh: then get(), read(), list() see it. Signature:
  // void(std::error_code). Errors: those of async_get() but key_*.
  template <class CompletionToken>
  auto async_read_barrier(consistency freshness, CompletionToken&& token);

  // The same, blocking the calling thread for up to options.request_timeout; with `local` they never block.
  // Errors as above; would_deadlock on the map's own queue or thread. Nothing is returned with an error.
  [[nodiscard]] CONFMAN_DECL std::optional<map_entry> get(std::string_view key, consistency freshness,
                                                          std::error_code& error) const;
  CONFMAN_DECL void read_barrier(consistency freshness, std::error_code& error) const;
  // These read a key and block as the form above does. The first stores the error's code and message in
  // `error`, or clears it. The second throws failure_exception.
  [[nodiscard]] CONFMAN_DECL std::optional<map_entry> get(std::string_view key, consistency freshness,
                                                          failure& error) const;
  [[nodiscard]] CONFMAN_DECL std::optional<map_entry> get(std::string_view key, consistency freshness) const;

  // Lists the entries whose key begins with `prefix`, in key order, from one revision that is as fresh as
  // asked. The list is built on the handler's executor, and may outlive the map. Signature:
  // void(std::error_code, std::vector<map_entry>). Errors: those of async_read_barrier(); the list is then
  // empty. Cancellation: any type.
  template <class CompletionToken>
  auto async_list(key_prefix prefix, consistency freshness, CompletionToken&& token);
  // These list the entries and block as read_barrier() does. They report its errors in `error`, or without
  // it as failure_exception.
  [[nodiscard]] CONFMAN_DECL std::vector<map_entry> list(key_prefix prefix, consistency freshness,
                                                         std::error_code& error) const;
  [[nodiscard]] CONFMAN_DECL std::vector<map_entry> list(key_prefix prefix, consistency freshness,
                                                         failure& error) const;
  [[nodiscard]] CONFMAN_DECL std::vector<map_entry> list(key_prefix prefix, consistency freshness) const;

  // --- time ---

  // The cluster's hybrid clock (confman/clock/hybrid_clock.hpp), for events and messages of your own: now()
  // is later than the timestamp() of everything that readers here can see, and follows the median of the
  // members' clocks. It doesn't outlive the map.
  [[nodiscard]] hybrid_clock& clock() const noexcept { return node_->clock(); }

  // --- the cluster ---

  // The members, as this node's log has them; see also status().change_under_way.
  [[nodiscard]] configuration members() const { return node_->status().members; }

  // Changes the members: add, remove, promote, demote, several at once; through a joint phase where needed,
  // no restart. On the leader. A newcomer that is to vote is a learner until it has caught up; then all of
  // the change happens together. Completes when the new configuration is committed. Signature:
  // void(std::error_code, version). Errors: refused: not_leader (status().leader is), change_in_flight,
  // bad_change, bad_address, already_a_member, not_a_member, last_voter, majority_at_risk (see forced), busy,
  // stopped; learner_behind: a new voter had not caught up in time, it stays a learner; undone:
  // change_undone; it may still happen, see members(): outcome_unknown. Cancelling ends the wait, not the
  // change; but one that still waited for newcomers doesn't happen any more, and they stay learners.
  template <class CompletionToken>
  auto async_change_members(std::vector<member_change> changes, CompletionToken&& token);
  // The same, blocking; the failure's text says more than its code. Further error: would_deadlock, on the
  // map's own queue or thread.
  CONFMAN_DECL failure change_members(std::vector<member_change> changes);
  // The same although too few voters would answer after it, which is refused as majority_at_risk otherwise:
  // `async_change_members(changes, confman::forced, token)`. For a cluster that is being repaired, when the
  // silent members are known to come back.
  template <class CompletionToken>
  auto async_change_members(std::vector<member_change> changes, forced_t, CompletionToken&& token);
  CONFMAN_DECL failure change_members(std::vector<member_change> changes, forced_t);
  // Hands leadership to `to` (0: to the best of the others). On the leader. Completes when it has taken over,
  // or after an election timeout. Writes wait meanwhile. Signature: void(std::error_code). Errors: busy,
  // not_leader, not_a_member (also of 0, when no other voter has been heard from yet), transfer_failed (this
  // node leads on), stopped; outcome_unknown (no leader was seen in time). Cancelling ends the wait, not the
  // transfer.
  template <class CompletionToken>
  auto async_transfer_leadership(std::uint64_t to, CompletionToken&& token);
  CONFMAN_DECL failure transfer_leadership(std::uint64_t to);
  // Takes a snapshot of this node's state now. Readers and writers go on. Completes when it is durable, with
  // what it contains; there is no deadline. Signature: void(std::error_code, version). Errors: bad_option
  // (nothing was ever applied here), busy, storage_failed (the node goes on), sync_failed (it ends), stopped.
  // Cancelling ends the wait, not the snapshot.
  template <class CompletionToken>
  auto async_snapshot(CompletionToken&& token) {
    return cluster({detail::cluster_operation::action::snapshot, {}, {}}, detail::finish_at{},
                   std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL result<version> take_snapshot();
  // Takes a snapshot and copies it to a new file, of which restore() makes a new cluster. Signature:
  // void(std::error_code, version). Errors: those of async_snapshot(); bad_option (there is such a file),
  // snapshot_damaged. Nothing is at `path` after an error. Cancelling ends the wait for the snapshot; a copy
  // that has begun goes on to its end.
  template <class CompletionToken>
  auto async_backup(std::string path, CompletionToken&& token);
  [[nodiscard]] CONFMAN_DECL failure backup(std::string path);

  // Settings: attach(settings, below); put and update of a setting; see api/features/live_settings.hpp.
  using live_settings<any_config_map>::put;
  using live_settings<any_config_map>::async_put;
  using live_settings<any_config_map>::update;
  using live_settings<any_config_map>::async_update;
  // Watches: watch(prefix, f) and its other forms, see api/watch/watching.hpp.

  // --- scopes ---

  // What is below a prefix, as a map of its own: map.scope("/prod/billing"), see confman/scope.hpp.
  [[nodiscard]] inline map_scope scope(std::string_view prefix);

 protected:
  // Starts and opens nothing. `own_callbacks`: callbacks run on a thread of the map's own.
  CONFMAN_DECL any_config_map(options o, bool own_callbacks);
  CONFMAN_DECL ~any_config_map();
  // Once, by the constructor of the type that knows the transport and the storage.
  CONFMAN_DECL void live_in(std::shared_ptr<detail::any_node> node);

  [[nodiscard]] const options& given_options() const noexcept { return options_; }
  // Once, by the constructor of a map over TCP: the options of its transport, which hands clients to this
  // map.
  [[nodiscard]] CONFMAN_DECL tcp_options options_of_tcp();
  // Of a map with a thread of its own for callbacks.
  [[nodiscard]] CONFMAN_DECL executor_type own_executor() const;

 private:
  friend class past_reads<any_config_map>;
  friend class watching<any_config_map>;
  friend class live_settings<any_config_map>;
  friend class elected;
  friend class detail::reader_access;
  friend class detail::lock_manager_impl;
  friend class detail::client_service;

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
  // 0 stands for one that suits most.
  [[nodiscard]] std::chrono::milliseconds settle_time_to_live(std::chrono::milliseconds time_to_live) const {
    constexpr std::chrono::milliseconds usual{10'000};
    return time_to_live.count() != 0 ? time_to_live : std::max(usual, 10 * options_.election_timeout);
  }
  // Made by the first call that needs it.
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<detail::lock_manager> locks();
  CONFMAN_DECL failure attach_settings(settings& which, std::string_view below);
  // What is known about why the map ended with this code.
  [[nodiscard]] CONFMAN_DECL static failure reason(const detail::any_node& node, std::error_code code);
  // The node, for operations that end in a callback: starts the map's own thread for callbacks, if it has
  // one.
  [[nodiscard]] CONFMAN_DECL const std::shared_ptr<detail::any_node>& node_that_calls() const;
  // How long a blocking call waits by its own clock. The queue ends the operation before that, with an error
  // that says more.
  [[nodiscard]] CONFMAN_DECL std::chrono::milliseconds timeout(std::size_t more_pieces = 0) const;
  // Whether this thread may wait for the map, which goes on meanwhile; on one of the map's own it would wait
  // for itself.
  [[nodiscard]] CONFMAN_DECL bool may_block() const;

  const std::shared_ptr<detail::event_gate> events_;
  const options options_;
  std::shared_ptr<detail::owned_context> owned_;  // null on the host's executor
  std::shared_ptr<detail::any_node> node_;
  const detail::map_reader* map_ = nullptr;       // the node's: one step less for each read
  std::shared_ptr<detail::blocking_read> ended_;  // of start(); shared with the queue
  std::shared_ptr<detail::settings_of_map> settings_;
  std::once_flag locks_made_;
  std::shared_ptr<detail::part_of_map> locks_;
  std::shared_ptr<detail::part_of_map> clients_;  // null with a transport of your own, as is the next
  std::shared_ptr<detail::connection_counters> connections_;
};

// A replicated configuration map.
//
//   Transport   carries messages between members: tcp_transport, loopback_transport, or your own
//   Storage     makes the log durable: file_storage, memory_storage (not durable), or your own
//
// Threads and lifetime: as any_config_map.
template <class Transport, class Storage>
class basic_config_map : public any_config_map {
 public:
  // Callbacks run on the host's executor. The member itself lives on a thread of its own, which begins when
  // that executor first runs after async_run(), or with start() or another blocking call, and ends with the
  // destructor: a callback that blocks, or a context that is stopped, costs the cluster nothing. Starts
  // nothing and opens nothing yet. Further arguments go to the Transport, before node id and the executor of
  // that thread (for loopback_transport: the network); they must outlive the map.
  basic_config_map(executor_type executor, options o);
  basic_config_map(asio::io_context& context, options o);
  template <class First, class... Others>
  basic_config_map(executor_type executor, options o, First& transport_argument, Others&... others);
  template <std::derived_from<asio::execution_context> ExecutionContext>
  basic_config_map(ExecutionContext& context, options o)
      : basic_config_map(context.get_executor(), std::move(o)) {}
  // For hosts without an event loop: callbacks run on another thread of the map's own. Use start() and
  // wait(). The first asynchronous operation throws std::system_error if there can be no such thread.
  explicit basic_config_map(options o);

  // Cancels everything, and completes every operation. When it returns, address and directory are free, and
  // no event comes any more. May be called within any callback. Waits for another member to take over where
  // this one leads (some milliseconds, an election timeout at most), for the disk write that is under way,
  // for work on a snapshot to notice (at most a block of it), for replaced states to be freed, and for
  // on_event or on_log if that runs on another thread. A map without an executor gives on_log up to a second
  // for the events that are left.
  ~basic_config_map() = default;
};

class tcp_transport;
class file_storage;

// The map most hosts want: TCP between the members, a write-ahead log in a directory.
using config_map = basic_config_map<tcp_transport, file_storage>;

}  // namespace confman

#include "confman/detail/features/config_map_async.hpp"
#include "confman/detail/features/config_map_node.hpp"

#if defined(CONFMAN_COMPILED)
// Its constructors are compiled in the library, once.
namespace confman {
extern template class basic_config_map<tcp_transport, file_storage>;
}  // namespace confman
#else
#include "confman/detail/features/impl/config_map.ipp"
#include "confman/detail/features/impl/config_map_blocking.ipp"
#include "confman/detail/features/impl/config_map_clients.ipp"
#include "confman/detail/features/impl/config_map_settings.ipp"
#endif
