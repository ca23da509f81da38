// A client lets a program use the map without holding a replica. It fails over between the members.
//
//   confman::client client({.addresses = {"10.0.0.1:7401", "10.0.0.2:7401"}});
//   client.put("/billing/rate", "3");
//   if (const auto rate = client.get("/billing/rate")) use(rate->value());
#pragma once

// This header must be included before Asio: see config_map.hpp.
#include "confman/config.hpp"
#include "confman/detail/transport/boost_clash.hpp"

#include <asio/any_io_executor.hpp>
#include <asio/associated_executor.hpp>
#include <asio/bind_executor.hpp>
#include <asio/execution_context.hpp>
#include <chrono>
#include <concepts>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/client/arguments.hpp"
#include "confman/api/client/handles.hpp"
#include "confman/api/client/options.hpp"
#include "confman/api/locks/elected.hpp"
#include "confman/api/map/key_prefix.hpp"
#include "confman/api/watch/watch_handle.hpp"
#include "confman/api/watch/watch_reader.hpp"
#include "confman/detail/client/plans.hpp"
#include "confman/detail/locks/holder_watch.hpp"

namespace confman {

using write_result = apply_result;

class partitioned_client;

namespace detail {

class client_engine;
class client_locks;
class reader_node;
struct command_line;

}  // namespace detail

// A client sends each call to one member, and to another if that member fails. Keys, revisions and
// transactions behave as in config_map. docs/develop/clients.md is the guide.
//
// In a partitioned cluster the client addresses the partitioned keys, unless client_options::config_space is
// set. Their revisions count separately in each partition, so some calls differ. confman::partitioned_client
// has the calls that need version vectors.
// - Past revisions, a watch after a revision, and a transaction that expects a lock fail with bad_option.
// - A commit across partitions is never resent, and fails with outcome_unknown if its response is lost.
// - A read with at_least() is linearizable. A list reads each partition separately, and its `at` is 0.
// - A watch orders only the changes within a partition. `first`, `last` and `through` of its batches are 0.
//   It ends with compacted if a partition would need a full resync, or if the cluster is restored.
// - Membership changes, leadership transfers and snapshots fail with bad_option.
//
// Thread safety: any threads may call the member functions concurrently, except the destructor. The client
// does its I/O on its own thread, which starts with the first call. Blocking calls therefore work in
// callbacks too, and do not depend on the application's executor. If the client was used before a fork(), its
// calls fail with process_forked in the child. Lifetime: the executor's context must outlive the client.
// Entries, locks and watches may outlive it.
//
// Completion: an asynchronous operation takes any completion token, and copies its arguments before it
// returns. The handler runs on its associated executor (by default the client's), never inline, and counts as
// work of that executor until then. Cancellation ends the wait with asio::error::operation_aborted. Reads
// accept any cancellation type, and calls that change something accept `terminal` and `partial`.
//
// A blocking form returns the result of its asynchronous form. If it takes an error_out, it stores its error
// there, or throws failure_exception if you omit that argument. The other blocking forms return their error.
//
// Errors: every call can fail with one of these codes, and then has had no effect.
//   unreachable, no_leader, busy   No member could serve the call within request_timeout. It fails at once if
//                                  all circuit breakers are open (unless wait_for_cluster is set), and with
//                                  busy at a max_pending_* limit.
//   timed_out                      A member accepted a read, but did not answer in time.
//   not_allowed, bad_certificate,  These configuration errors fail the call at once. bad_frame means that
//   tls_mismatch, wrong_cluster,   the program at the address is not a member. validate() explains
//   protocol_mismatch, bad_frame,  bad_address and bad_option.
//   bad_address, bad_option
//   stopped, process_forked        The client was destroyed, or belongs to the parent process.
// Only outcome_unknown and operation_aborted leave it open whether a change took effect.
class client {
 public:
  using executor_type = asio::any_io_executor;

  // Creates a client whose callbacks run on the given executor or context. The client connects on its first
  // call. If validate() rejects the options, every call fails with that error.
  CONFMAN_DECL client(executor_type executor, client_options o);
  template <std::derived_from<asio::execution_context> ExecutionContext>
  client(ExecutionContext& context, client_options o) : client(context.get_executor(), std::move(o)) {}
  // Creates a client that runs callbacks on a second thread of its own, for programs without an event loop.
  // The first asynchronous operation throws std::system_error if that thread cannot be started.
  CONFMAN_DECL explicit client(client_options o);
  client(const client&) = delete;
  client& operator=(const client&) = delete;
  // Fails pending operations and watches with stopped, or with outcome_unknown if a change was already sent.
  // Releases the locks and announcements, closes the session, and waits up to close_timeout for that. It also
  // waits until a pending async_backup() has removed its file. You may destroy the client inside any
  // callback, and while other threads are blocked in a call.
  CONFMAN_DECL ~client();

  // Returns the default executor for handlers: the application's, or that of the client's callback thread.
  [[nodiscard]] executor_type get_executor() const { return executor_; }
  // Returns the newest version that this client has written or read. Its later reads are at least this fresh.
  // To get that guarantee from another client or a map, read with at_least(seen()). In a partitioned cluster
  // it is a version of the config space, and the client remembers each partition's revision internally.
  [[nodiscard]] CONFMAN_DECL version seen() const;
  // Returns the code and message of the last call that failed. A handler receives only the code.
  [[nodiscard]] CONFMAN_DECL failure last_failure() const;

  // --- writes of one key ---

  // A write takes effect at most once, even if the client has to resend it. This client's writes and
  // transactions of one key are applied in the order in which they were started, except for one that ends
  // with outcome_unknown or is cancelled. Signature: void(std::error_code, write_result). Further errors:
  // key_*, value_too_large, state_full, key_owned, format_unsupported, compare_failed.

  // Sets the key to `value`, and creates the key if it does not exist.
  template <class CompletionToken>
  auto async_put(std::string_view key, std::string_view value, CompletionToken&& token) {
    return start(detail::plan_write(detail::command_kind::put, key, value),
                 std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL write_result put(std::string_view key, std::string_view value, error_out error = {});
  // Erases the key. A missing key is not an error: the result's `existed` is then false.
  template <class CompletionToken>
  auto async_erase(std::string_view key, CompletionToken&& token) {
    return start(detail::plan_write(detail::command_kind::erase, key, {}),
                 std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL write_result erase(std::string_view key, error_out error = {});
  // Sets the key to `value` if its modify revision is `expected_revision`, and otherwise fails with
  // compare_failed. Revision 0 means that the key must not exist.
  template <class CompletionToken>
  auto async_compare_exchange(std::string_view key, std::uint64_t expected_revision, std::string_view value,
                              CompletionToken&& token) {
    return start(detail::plan_write(detail::command_kind::compare_exchange, key, value, expected_revision),
                 std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL write_result compare_exchange(std::string_view key, std::uint64_t expected_revision,
                                             std::string_view value, error_out error = {});
  // Erases the key if its modify revision is `expected_revision`, and otherwise fails with compare_failed.
  template <class CompletionToken>
  auto async_compare_erase(std::string_view key, std::uint64_t expected_revision, CompletionToken&& token) {
    return start(detail::plan_write(detail::command_kind::compare_erase, key, {}, expected_revision),
                 std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL write_result compare_erase(std::string_view key, std::uint64_t expected_revision,
                                          error_out error = {});

  // --- transactions and read-modify-write ---

  // Applies all changes of the transaction in one revision, or none of them, and never applies them twice. If
  // the client has a certificate, the actor of the note is the certificate's identity. A transaction that
  // uses owned_by() fails with not_allowed. Signature: void(std::error_code, commit_result). Further errors:
  // those of async_put() and of transaction::problem().
  template <class CompletionToken>
  auto async_commit(const transaction& t, CompletionToken&& token) {
    return start(detail::plan_commit(t), std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL commit_result commit(const transaction& t, error_out error = {});

  // Reads the key, calls change(std::optional<std::string_view>) for an edit, and applies the edit if the key
  // is still unchanged. After a conflict it starts over, until request_timeout expires. `change` runs on the
  // handler's executor and must not throw. Signature: void(std::error_code, write_result). Further errors:
  // compare_failed (every attempt conflicted), and those of async_get() and async_put().
  template <class Change, class CompletionToken>
  auto async_update(std::string_view key, Change change, CompletionToken&& token) {
    const detail::initiate_call where = calling();
    return detail::start_update(detail::client_update_store{where}, where.dispatcher, key, std::move(change),
                                request_timeout(), executor_, std::forward<CompletionToken>(token));
  }
  // Reads the key, applies the edit that `change` returns, and retries after a conflict until request_timeout
  // expires. It blocks, and fails like async_update(). `change` runs on the calling thread and may throw.
  template <class Change>
  write_result update(std::string_view key, Change change, error_out error = {}) {
    return update_by(
        key,
        [&](std::optional<std::string_view> now) -> edit { return std::invoke(change, std::optional(now)); },
        error);
  }

  // --- reads, which are linearizable by default and never older than seen() ---

  // Reads the key's entry, which is std::nullopt if the key does not exist. A `local` read uses the state of
  // the member that answers, and needs no majority. Signature: void(std::error_code,
  // std::optional<map_entry>). Further errors: key_*.
  template <class CompletionToken>
  auto async_get(std::string_view key, consistency freshness, CompletionToken&& token) {
    return start(detail::plan_get(key, freshness), std::forward<CompletionToken>(token));
  }
  template <class CompletionToken>
  auto async_get(std::string_view key, CompletionToken&& token) {
    return async_get(key, linearizable, std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL std::optional<map_entry> get(std::string_view key, consistency freshness,
                                                          error_out error = {});
  [[nodiscard]] std::optional<map_entry> get(std::string_view key, error_out error = {}) {
    return get(key, linearizable, error);
  }

  // Lists the entries whose keys begin with `prefix`, in key order and from one revision. Signature:
  // void(std::error_code, std::vector<map_entry>). Further errors: key_*, value_too_large (max_result_bytes).
  template <class CompletionToken>
  auto async_list(key_prefix prefix, CompletionToken&& token) {
    return start(detail::plan_entries(prefix), std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL std::vector<map_entry> list(key_prefix prefix, error_out error = {});
  // Lists the entries whose keys begin with `prefix`, with the given consistency. Signature:
  // void(std::error_code, std::vector<map_entry>). Further errors: key_*, value_too_large (max_result_bytes).
  template <class CompletionToken>
  auto async_list(key_prefix prefix, consistency freshness, CompletionToken&& token) {
    return start(detail::plan_entries(prefix, freshness), std::forward<CompletionToken>(token));
  }
  // Returns the entries whose keys begin with `prefix`, with the given consistency. It blocks, and fails like
  // async_list(). It is a template so that `{}` still means an error_out.
  template <std::same_as<consistency> Consistency>
  [[nodiscard]] std::vector<map_entry> list(key_prefix prefix, Consistency freshness, error_out error = {}) {
    return list_entries(prefix, freshness, error);
  }
  // Lists a key range, one tree level, or a past revision: `client.list({.prefix = "/", .one_level = true})`.
  // Signature: void(std::error_code, listing). Further errors: key_*, value_too_large (max_result_bytes),
  // compacted, revision_in_future.
  template <class CompletionToken>
  auto async_list(const list_options& what, CompletionToken&& token) {
    return start(detail::plan_list(what), std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL listing list(const list_options& what, error_out error = {});
  // Lists keys page by page, for results that do not fit in memory. Calls on_page on the calling thread at
  // least once, and stops early if it returns false. All pages come from one revision and one member, so the
  // call fails with unreachable if that member is lost after the first page. The member waits for on_page for
  // up to client_access::stall_timeout (30 s by default). Further errors: key_*, compacted,
  // revision_in_future.
  CONFMAN_DECL void list_pages(const list_options& what, const std::function<bool(const listing&)>& on_page,
                               error_out error = {});

  // --- past revisions ---

  // Each member keeps its own history, limited by options.history_bytes. If one member has discarded a
  // revision, the client asks the others. Further errors: key_*, compacted, revision_in_future.

  // Reads the key's entry as it was at `revision`, which is std::nullopt if the key did not exist then.
  // Signature: void(std::error_code, std::optional<map_entry>).
  template <class CompletionToken>
  auto async_get_at(std::string_view key, std::uint64_t revision, CompletionToken&& token) {
    return start(detail::plan_get(key, linearizable, revision), std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL std::optional<map_entry> get_at(std::string_view key, std::uint64_t revision,
                                                             error_out error = {});
  // Lists the changes of one key, oldest first, from the history of the member that answers. Signature:
  // void(std::error_code, std::vector<change>).
  template <class CompletionToken>
  auto async_history(std::string_view key, CompletionToken&& token) {
    return start(detail::plan_history(key), std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL result<std::vector<change>> history(std::string_view key);
  // Lists the keys under `prefix` that were written after revision `from`, up to `to` or, if that is empty,
  // the current revision. Signature: void(std::error_code, std::vector<difference>).
  template <class CompletionToken>
  auto async_diff(std::uint64_t from, std::optional<std::uint64_t> to, key_prefix prefix,
                  CompletionToken&& token) {
    return start(detail::plan_diff(from, to, prefix), std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL result<std::vector<difference>> diff(std::uint64_t from,
                                                                  std::optional<std::uint64_t> to,
                                                                  key_prefix prefix = {});
  // Builds a transaction that restores one key, or all keys under a prefix that ends in '/', to revision
  // `to`. Nothing changes until you commit it. Signature: void(std::error_code, transaction).
  template <class CompletionToken>
  auto async_revert(key_prefix what, std::uint64_t to, CompletionToken&& token) {
    return start(detail::plan_revert(what, to), std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL result<transaction> revert(key_prefix what, std::uint64_t to);
  // Returns the oldest revision in the history of the member that answers.
  [[nodiscard]] CONFMAN_DECL result<std::uint64_t> oldest_revision();

  // --- watches ---

  // A watch resumes on another member without gaps or duplicates. Its callback runs one call at a time, and
  // must not throw. A watch from now on sees every write that this client starts afterwards, and no change
  // that the client has already seen. To be sure of seeing others' writes, call
  // client_watch::wait_until_begun(). A slow consumer applies backpressure to the member, and never gets
  // watch_lagged. Errors: if no member starts the watch within request_timeout, it ends with one of the
  // client's common errors. Afterwards it waits for the cluster indefinitely, and ends only with a
  // configuration error other than bad_certificate, compacted, value_too_large (max_result_bytes) or stopped.
  // client_options::on_log hears of a watch that waits.

  // Calls on_change(const change_batch&) with every change under `prefix`, from now on or after
  // `after_revision`. The watch ends with compacted if no member still has those changes.
  template <class OnChange>
  [[nodiscard]] client_watch watch(key_prefix prefix, OnChange on_change) {
    return watch_with<change_batch>(below(prefix, std::nullopt, true), std::move(on_change));
  }
  template <class OnChange>
  [[nodiscard]] client_watch watch(key_prefix prefix, std::uint64_t after_revision, OnChange on_change) {
    return watch_with<change_batch>(below(prefix, after_revision, true), std::move(on_change));
  }
  // Calls on_change(const change_batch&) with the changes under `prefix`, from now on. If the individual
  // changes are no longer available, it delivers their net difference in one batch, and never a full resync
  // (`anew`). The watch lists the prefix when it begins and keeps a copy, from which it derives the erases
  // that no member remembers. Above 16 MiB the copy keeps only the keys, and such an erase has an empty
  // value. If the copy is incomplete when it is needed (the keys exceed max_result_bytes, or the gap directly
  // follows an interrupted listing), the watch ends with compacted.
  template <class OnChange>
  [[nodiscard]] client_watch watch(key_prefix prefix, across_snapshots_t, OnChange on_change) {
    return watch_with<change_batch>(below(prefix, std::nullopt, false), std::move(on_change), true);
  }
  // Calls on_change(const watch_batch&) with the changes that the watch_options select. If the individual
  // changes are no longer available, it delivers their net difference or a full resync (`anew`) in one batch.
  // With every_change it ends with compacted instead. It is a template so that `{}` means a prefix.
  template <class OnChange, std::same_as<watch_options> What = watch_options>
  [[nodiscard]] client_watch watch(What what, OnChange on_change) {
    return watch_with<watch_batch>(std::move(what), std::move(on_change));
  }
  // Starts a watch whose batches you fetch with `co_await reader.next(token)`. They are the batches that a
  // callback with these watch_options would receive.
  [[nodiscard]] CONFMAN_DECL watch_reader watch(const watch_options& what);

  // --- locks, which share their queues with the members' locks (confman/lock.hpp) ---

  // Acquires the lock, in the order of the requests. The client keeps trying until how.wait expires, and
  // keeps its place in the queue if members fail. Signature: void(std::error_code, client_lock). Further
  // errors: lock_taken (how.wait expired), key_*, state_full, format_unsupported. Cancellation: any type
  // removes the request from the queue.
  template <class CompletionToken>
  auto async_lock(std::string_view key, const lock_options& how, CompletionToken&& token) {
    return asio::async_initiate<CompletionToken, void(std::error_code, client_lock)>(
        detail::basic_initiate_call<detail::lock_manager>{locks(), calling().executor}, token,
        detail::plan_lock(key, how));
  }
  template <class CompletionToken>
  auto async_lock(std::string_view key, CompletionToken&& token) {
    return async_lock(key, lock_options{}, std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL client_lock lock(std::string_view key, const lock_options& how = {},
                                              error_out error = {});
  // Reads the entry of the lock's holder, or std::nullopt if the lock is free. Its value() is the holder's
  // lock_options::who. Signature: void(std::error_code, std::optional<map_entry>). Further errors: key_*.
  template <class CompletionToken>
  auto async_holder(std::string_view key, CompletionToken&& token) {
    return start(detail::plan_holder(key), std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL std::optional<map_entry> holder(std::string_view key, error_out error = {});
  // Calls on_change(const std::optional<map_entry>&) with the current holder before it returns, and then
  // whenever the holder changes. The argument is empty if nobody holds the lock. The later calls follow the
  // rules of watch(), and on_log hears if the watch ends with an error. It blocks like list(), and throws
  // failure_exception if that fails or `key` cannot name a lock.
  template <class OnChange>
  [[nodiscard]] client_watch watch_holder(std::string_view key, OnChange on_change) {
    const auto executor = asio::get_associated_executor(on_change, executor_);
    const listing queue = list_queue(key);
    detail::holder_watch<OnChange> follower(key, std::move(on_change));
    watch_options what = follower.begin(queue.entries, queue.at.index.value());
    return begin_watch(
        std::move(what),
        detail::make_delivery<watch_batch>(asio::bind_executor(executor, std::move(follower)), executor_),
        false, true);
  }

  // --- ephemeral keys and leases, which need release 0.3 or later on all members ---

  // Creates an ephemeral key in the background, and returns at once. The cluster erases the key when this
  // client is destroyed or is silent for `time_to_live`; a client that recovers creates it again. 0 selects
  // the default of lock_options::time_to_live. Call it again to replace the value. If the key cannot be
  // created, the client tells on_log once and keeps trying: for example while another writer's key exists, a
  // member is too old (format_unsupported), or `time_to_live` is below the members' minimum. Errors: key_*,
  // value_too_large (over 127 KiB) and bad_option, which also go to on_log; stopped, process_forked.
  CONFMAN_DECL failure announce(std::string_view key, std::string_view value,
                                std::chrono::milliseconds time_to_live = {});
  // Erases a key that announce() created, and returns at once. An invalid key is reported to on_log.
  CONFMAN_DECL void withdraw(std::string_view key);
  // Lists the ephemeral keys of all processes that begin with `prefix`, in key order. They include the
  // holders and waiters of locks. A long list may combine several revisions. The client must be allowed to
  // administer. Signature: void(std::error_code, std::vector<lease_info>). Further errors: key_*,
  // format_unsupported, value_too_large (max_result_bytes).
  template <class CompletionToken>
  auto async_leases(key_prefix prefix, CompletionToken&& token) {
    return start(detail::plan_leases(prefix), std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL result<std::vector<lease_info>> leases(key_prefix prefix = "/");
  // Revokes the lease of the lock's holder, if the holder has the fencing token `fence`. The lock passes on
  // when the holder has given it up or the lease has expired, so it never has two holders. All other keys of
  // that lease go with it. The client must be allowed to administer. Signature: void(std::error_code).
  // Further errors: compare_failed (the lock has another holder or none), key_*, format_unsupported.
  template <class CompletionToken>
  auto async_revoke(std::string_view lock_key, std::uint64_t fence, CompletionToken&& token) {
    return start(detail::plan_revoke(lock_key, fence), std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL failure revoke(std::string_view lock_key, std::uint64_t fence);

  // --- the cluster ---

  // Reads the status of one member, and needs no leader: `client.status(2)`,
  // `client.status("10.0.0.2:7401")`. If you name a member, the client tries it once and does not fail over.
  // `hash_at` selects a past revision for state_hash and keys. Signature: void(std::error_code,
  // member_status). Further errors: not_a_member; with `hash_at` also compacted and revision_in_future.
  template <class CompletionToken>
  auto async_status(which_member of, CompletionToken&& token) {
    return start(detail::plan_status(std::move(of), {}), std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL result<member_status> status(which_member of = {},
                                                          std::optional<std::uint64_t> hash_at = {});
  // Returns the metrics from the status() of one member. It fails like status().
  [[nodiscard]] CONFMAN_DECL result<confman::metrics> metrics(which_member of = {});
  // Returns the cluster's membership, as the member that answers knows it. It fails like status().
  [[nodiscard]] CONFMAN_DECL result<configuration> members();

  // Asks the leader to change the membership. If the response is lost, the client does not retry and the call
  // fails with outcome_unknown. Signature: void(std::error_code, version). Further errors: those of
  // any_config_map::async_change_members(), except not_leader.
  template <class CompletionToken>
  auto async_change_members(std::vector<member_change> changes, CompletionToken&& token) {
    return start(detail::plan_change(std::move(changes), false), std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL failure change_members(std::vector<member_change> changes);
  // Asks the leader to change the membership, even if too few voters would be reachable afterwards.
  // Signature: void(std::error_code, version). Further errors: those of the unforced form, but no
  // majority_at_risk.
  template <class CompletionToken>
  auto async_change_members(std::vector<member_change> changes, forced_t, CompletionToken&& token) {
    return start(detail::plan_change(std::move(changes), true), std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL failure change_members(std::vector<member_change> changes, forced_t);
  // Asks the leader to transfer leadership to member `to`, or to the best candidate if `to` is 0. If the
  // response is lost, the client does not retry and the call fails with outcome_unknown. Signature:
  // void(std::error_code). Further errors: those of any_config_map::async_transfer_leadership(), except
  // not_leader.
  template <class CompletionToken>
  auto async_transfer_leadership(std::uint64_t to, CompletionToken&& token) {
    return start(detail::plan_transfer(to), std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL failure transfer_leadership(std::uint64_t to);

  // Makes one member take a snapshot, and waits for up to an hour while that member answers pings. Signature:
  // void(std::error_code, version). Further errors: bad_option (nothing was applied yet), storage_failed.
  template <class CompletionToken>
  auto async_snapshot(CompletionToken&& token) {
    return start(detail::plan_snapshot({}), std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL result<version> take_snapshot(which_member of = {});
  // Makes a member take a snapshot, and copies it to a new local file for restore(). The file is verified and
  // synced before it is renamed to `path`, so an error leaves no file behind. The client prefers a member
  // that knows a leader. A host of a partitioned cluster sends all partitions and the config space, whose
  // version is the result. Signature: void(std::error_code, version). Further errors: bad_option (the file
  // exists), storage_failed, snapshot_damaged.
  template <class CompletionToken>
  auto async_backup(std::string path, CompletionToken&& token) {
    return start(detail::plan_backup(std::move(path)), std::forward<CompletionToken>(token));
  }
  // Writes a backup to a new local file at `path`. It blocks, and fails like async_backup(). `progress` runs
  // on the calling thread. If it throws, the backup is aborted and the exception propagates.
  [[nodiscard]] CONFMAN_DECL failure backup(const std::string& path, const backup_progress& progress = {});

 private:
  friend class elected;
  friend class partitioned_client;
  friend class detail::reader_node;
  friend struct detail::command_line;

  using edit_function = std::function<edit(std::optional<std::string_view>)>;

  template <class Result, class CompletionToken>
  auto start(detail::client_plan<Result> plan, CompletionToken&& token) {
    return asio::async_initiate<CompletionToken, detail::call_signature<Result>>(calling(), token,
                                                                                 std::move(plan));
  }
  template <class Batch, class OnChange>
  // NOLINTNEXTLINE(performance-unnecessary-value-param): it is moved, in a call that the check can't resolve
  [[nodiscard]] client_watch watch_with(watch_options what, OnChange on_change, bool derives_erases = false) {
    return begin_watch(std::move(what),
                       detail::make_delivery<watch_batch, Batch>(std::move(on_change), executor_),
                       derives_erases);
  }
  [[nodiscard]] CONFMAN_DECL client_watch
  begin_watch(watch_options what, std::unique_ptr<detail::watch_delivery<watch_batch>> delivery,
              bool derives_erases, bool of_config = false);
  [[nodiscard]] CONFMAN_DECL static watch_options below(std::string_view prefix,
                                                        std::optional<std::uint64_t> after,
                                                        bool every_change);
  [[nodiscard]] CONFMAN_DECL std::vector<map_entry> list_entries(std::string_view prefix,
                                                                 consistency freshness, error_out error);
  [[nodiscard]] CONFMAN_DECL listing list_queue(std::string_view lock_key);
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<detail::lock_manager> locks() const;
  CONFMAN_DECL write_result update_by(std::string_view key, const edit_function& edit_of, error_out error);
  // Returns the initiator of asynchronous operations, and starts the callback thread if the client owns one.
  [[nodiscard]] CONFMAN_DECL detail::initiate_call calling() const;
  [[nodiscard]] CONFMAN_DECL std::chrono::milliseconds request_timeout() const;

  std::shared_ptr<detail::owned_context> owned_;  // It is null if the application supplies the executor.
  executor_type executor_;
  std::shared_ptr<detail::client_engine> engine_;
  std::shared_ptr<detail::client_locks> locks_;
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/client/impl/client.ipp"
#endif
