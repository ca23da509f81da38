// The map's calls for programs that hold no replica: they go to any member, and on to the next if that fails.
//
//   confman::client client({.addresses = {"10.0.0.1:7401", "10.0.0.2:7401"}});
//   client.put("/billing/rate", "3");
//   if (const auto rate = client.get("/billing/rate")) use(rate->value());
#pragma once

// Before Asio: see config_map.hpp.
#include "confman/config.hpp"

#include <asio/any_io_executor.hpp>
#include <asio/associated_executor.hpp>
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
#include "confman/api/map/key_prefix.hpp"
#include "confman/api/watch/watch_handle.hpp"
#include "confman/api/watch/watch_reader.hpp"
#include "confman/detail/client/plans.hpp"

namespace confman {

using write_result = apply_result;  // as in config_map.hpp

namespace detail {

class client_engine;
class reader_node;
struct command_line;

}  // namespace detail

// What is said here differs from config_map; the rest is as config_map.hpp has it. docs/develop/clients.md
// explains it.
//
// Thread safety: every member function may be called from any thread, at the same time, except the
// destructor. The client works on a thread of its own, which begins with the first call. So blocking calls
// work everywhere, also in callbacks, and whatever the host's executor does. After a fork() the calls of a
// client that has been used fail with process_forked in the child. Lifetime: the executor's context must
// outlive the client; entries, locks and watches may outlive it.
//
// Completion: asynchronous operations take any completion token with the signature stated, call the handler
// on its associated executor (by default the client's) and never inline, and keep that executor busy until
// then. Arguments are copied before the call returns. Cancellation ends the wait with
// asio::error::operation_aborted: reads for any type, what changes something for `terminal` and `partial`.
// Blocking forms take a std::error_code or a failure as their last argument, or throw failure_exception.
//
// Errors of every call, after which nothing was done:
//   unreachable, no_leader, busy   no member could serve it within request_timeout; at once while the circuit
//                                  breakers of all are open. busy also: client_options::max_pending_*
//   timed_out                      a read: a member took it, and didn't answer in time
//   not_allowed, bad_certificate, tls_mismatch, wrong_cluster, protocol_mismatch, bad_frame (no member is at
//   that address), bad_address, bad_option (see validate())
//                                  at once: somebody has to act
//   stopped, process_forked
// What changes something may or may not have happened after outcome_unknown and operation_aborted, and after
// no other error.
class client {
 public:
  using executor_type = asio::any_io_executor;

  // Connects to nothing yet. If validate() refuses the options, each call fails with what it says.
  // Callbacks run on the host's executor, whose context must outlive the client.
  CONFMAN_DECL client(executor_type executor, client_options o);
  template <std::derived_from<asio::execution_context> ExecutionContext>
  client(ExecutionContext& context, client_options o) : client(context.get_executor(), std::move(o)) {}
  // For programs without an event loop: callbacks run on another thread of the client's own. The first
  // asynchronous operation throws std::system_error if there can be no such thread.
  CONFMAN_DECL explicit client(client_options o);
  client(const client&) = delete;
  client& operator=(const client&) = delete;
  // Completes every operation (stopped; outcome_unknown for writes that were sent), ends watches with
  // stopped, releases locks and closes the session; for the last two it waits up to close_timeout, and
  // for the disk until an async_backup has removed its file. May be called within any callback, and while
  // other threads are blocked in a call.
  CONFMAN_DECL ~client();

  // Runs the handlers that have no executor of their own: the host's, or a thread of the client's own.
  [[nodiscard]] executor_type get_executor() const { return executor_; }
  // The newest version that this client has written or read. No later read of its own is older; another
  // client or a map sees as much with at_least(seen()).
  [[nodiscard]] CONFMAN_DECL version seen() const;
  // Why the last call that failed did so: the sentence for a handler, which gets the code alone.
  [[nodiscard]] CONFMAN_DECL failure last_failure() const;

  // --- writes: each has one effect, however often the client has to send it ---

  // Writes that are under way at the same time may be applied in any order. Signature of the asynchronous
  // ones: void(std::error_code, write_result). Further errors: key_*, value_too_large, state_full, key_owned,
  // format_unsupported, compare_failed.

  // Gives the key this value, whether or not it exists.
  template <class CompletionToken>
  auto async_put(std::string_view key, std::string_view value, CompletionToken&& token) {
    return start(detail::plan_write(detail::command_kind::put, key, value),
                 std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL write_result put(std::string_view key, std::string_view value, error_out error = {});
  // Erases the key. If there is none, that is no error; result.existed tells.
  template <class CompletionToken>
  auto async_erase(std::string_view key, CompletionToken&& token) {
    return start(detail::plan_write(detail::command_kind::erase, key, {}),
                 std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL write_result erase(std::string_view key, error_out error = {});
  // Puts only if the key's modify revision is `expected_revision` (0: only if it doesn't exist); else
  // compare_failed.
  template <class CompletionToken>
  auto async_compare_exchange(std::string_view key, std::uint64_t expected_revision, std::string_view value,
                              CompletionToken&& token) {
    return start(detail::plan_write(detail::command_kind::compare_exchange, key, value, expected_revision),
                 std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL write_result compare_exchange(std::string_view key, std::uint64_t expected_revision,
                                             std::string_view value, error_out error = {});
  // Erases only if the key's modify revision is `expected_revision`; else compare_failed.
  template <class CompletionToken>
  auto async_compare_erase(std::string_view key, std::uint64_t expected_revision, CompletionToken&& token) {
    return start(detail::plan_write(detail::command_kind::compare_erase, key, {}, expected_revision),
                 std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL write_result compare_erase(std::string_view key, std::uint64_t expected_revision,
                                          error_out error = {});

  // --- many keys at once, or one by its value ---

  // All changes of the transaction happen in one revision, or none. With a certificate the actor of the note
  // is whom that names. transaction::owned_by() is refused. Signature: void(std::error_code, commit_result).
  // Further errors: those of async_put(), and what transaction::problem() says.
  template <class CompletionToken>
  auto async_commit(const transaction& t, CompletionToken&& token) {
    return start(detail::plan_commit(t), std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL commit_result commit(const transaction& t, error_out error = {});

  // Reads the key, asks change(std::optional<std::string_view>) for an edit, and writes that if nobody else
  // has written meanwhile; else begins again, until request_timeout has passed: compare_failed. `change`
  // runs where the handler does, and must not throw. Signature: void(std::error_code, write_result). Further
  // errors: those of async_get() and async_put().
  template <class Change, class CompletionToken>
  auto async_update(std::string_view key, Change change, CompletionToken&& token) {
    const detail::initiate_call where = calling();
    return detail::start_update(detail::client_update_store{where}, where.dispatcher, key, std::move(change),
                                request_timeout(), executor_, std::forward<CompletionToken>(token));
  }
  // The same, blocking: `change` runs on this thread, and may throw.
  template <class Change>
  write_result update(std::string_view key, Change change, error_out error = {}) {
    return update_by(
        key,
        [&](std::optional<std::string_view> now) -> edit { return std::invoke(change, std::optional(now)); },
        error);
  }

  // --- reads: linearizable unless you say otherwise, and never older than seen() ---

  // The key's entry; nothing if there is no such key. `local` is the state of the member that serves, which
  // answers without a majority, too. Signature: void(std::error_code, std::optional<map_entry>). Further
  // errors: key_*.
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

  // The entries whose key begins with `prefix`, of one revision, in the order of their keys. Signature:
  // void(std::error_code, std::vector<map_entry>). Further errors: key_*, value_too_large (max_result_bytes).
  template <class CompletionToken>
  auto async_list(key_prefix prefix, CompletionToken&& token) {
    return start(detail::plan_entries(prefix), std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL std::vector<map_entry> list(key_prefix prefix, error_out error = {});
  // Lists the entries as fresh as asked, and never older than seen(). Signature: void(std::error_code,
  // std::vector<map_entry>). Further errors: key_*, value_too_large (max_result_bytes). Cancellation: any
  // type.
  template <class CompletionToken>
  auto async_list(key_prefix prefix, consistency freshness, CompletionToken&& token) {
    return start(detail::plan_entries(prefix, freshness), std::forward<CompletionToken>(token));
  }
  // Lists the entries as fresh as asked, and blocks. It is a template so that `{}` still means an error_out.
  template <std::same_as<consistency> Consistency>
  [[nodiscard]] std::vector<map_entry> list(key_prefix prefix, Consistency freshness, error_out error = {}) {
    return list_entries(prefix, freshness, error);
  }
  // A part of them, one level of the tree, or as they were: `client.list({.prefix = "/", .one_level =
  // true})`. Signature: void(std::error_code, listing). Further errors: as of get_at().
  template <class CompletionToken>
  auto async_list(const list_options& what, CompletionToken&& token) {
    return start(detail::plan_list(what), std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL listing list(const list_options& what, error_out error = {});
  // The same for more than memory holds: calls on_page, on this thread, at least once and until it returns
  // false. All pages are of one revision, so after the first no other member can take over: unreachable. The
  // member waits 30 s for on_page by default, see client_access::stall_timeout.
  CONFMAN_DECL void list_pages(const list_options& what, const std::function<bool(const listing&)>& on_page,
                               error_out error = {});

  // --- the past, as far as any member remembers it: see api/features/past_reads.hpp ---

  // Further errors of all: key_*, compacted, revision_in_future.

  // What map.at(revision)->get(key) gives. Signature: void(std::error_code, std::optional<map_entry>).
  template <class CompletionToken>
  auto async_get_at(std::string_view key, std::uint64_t revision, CompletionToken&& token) {
    return start(detail::plan_get(key, linearizable, revision), std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL std::optional<map_entry> get_at(std::string_view key, std::uint64_t revision,
                                                             error_out error = {});
  // What happened to one key, oldest first, as far as the member that serves remembers. Signature:
  // void(std::error_code, std::vector<change>).
  template <class CompletionToken>
  auto async_history(std::string_view key, CompletionToken&& token) {
    return start(detail::plan_history(key), std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL result<std::vector<change>> history(std::string_view key);
  // The keys under `prefix` that were written after revision `from`, up to `to`; without `to`: up to now.
  // Signature: void(std::error_code, std::vector<difference>).
  template <class CompletionToken>
  auto async_diff(std::uint64_t from, std::optional<std::uint64_t> to, key_prefix prefix,
                  CompletionToken&& token) {
    return start(detail::plan_diff(from, to, prefix), std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL result<std::vector<difference>> diff(std::uint64_t from,
                                                                  std::optional<std::uint64_t> to,
                                                                  key_prefix prefix = {});
  // A transaction that takes one key, or those below a directory, back to revision `to`. Changes nothing:
  // commit() the transaction. Signature: void(std::error_code, transaction).
  template <class CompletionToken>
  auto async_revert(key_prefix what, std::uint64_t to, CompletionToken&& token) {
    return start(detail::plan_revert(what, to), std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL result<transaction> revert(key_prefix what, std::uint64_t to);
  // The smallest revision that the member that serves remembers.
  [[nodiscard]] CONFMAN_DECL result<std::uint64_t> oldest_revision();

  // --- watches: they go on at another member, without gap or duplicate; see api/watch/watching.hpp ---

  // Calls on_change(const change_batch&), one call at a time; it must not throw. "From now on" includes each
  // write that this client begins afterwards, and nothing that it has seen; for those of others see
  // client_watch::wait_until_begun(). A watch that no member has begun within request_timeout ends with the
  // errors above. Later it waits for the cluster for as long as that takes, and ends only with an error that
  // somebody has to act on, with compacted, or with stopped. A slow consumer holds the member's stream back,
  // and is never told watch_lagged.
  template <class OnChange>
  [[nodiscard]] client_watch watch(key_prefix prefix, OnChange on_change) {
    return watch_with<change_batch>(below(prefix, std::nullopt, true), std::move(on_change));
  }
  template <class OnChange>
  [[nodiscard]] client_watch watch(key_prefix prefix, std::uint64_t after_revision, OnChange on_change) {
    return watch_with<change_batch>(below(prefix, after_revision, true), std::move(on_change));
  }
  // These three tell the difference where the single changes aren't known any more, unless
  // watch_options::every_change. A difference, or all keys anew, comes in one batch.
  //
  // The across_snapshots form never gets `anew`. It lists the prefix when it begins and keeps a copy, from
  // which it derives the erases that no member remembers. Above 16 MiB the copy keeps only the keys, and such
  // an erase has an empty value. If the copy is incomplete when it is needed (the keys exceed
  // max_result_bytes, or the gap directly follows an interrupted listing), the watch ends with compacted.
  template <class OnChange>
  [[nodiscard]] client_watch watch(key_prefix prefix, across_snapshots_t, OnChange on_change) {
    return watch_with<change_batch>(below(prefix, std::nullopt, false), std::move(on_change), true);
  }
  template <class OnChange, std::same_as<watch_options> What = watch_options>  // so that {} is still a prefix
  [[nodiscard]] client_watch watch(What what, OnChange on_change) {
    return watch_with<watch_batch>(std::move(what), std::move(on_change));
  }
  // The same without a function: `co_await reader.next(token)`.
  [[nodiscard]] CONFMAN_DECL watch_reader watch(const watch_options& what);

  // --- locks: one queue with those of the members, see confman/lock.hpp ---

  // Waits for its turn, and completes with the lock. Until how.wait has passed it goes on trying, whatever
  // becomes of members; with another member it queues anew. Signature: void(std::error_code, client_lock).
  // Further errors: lock_taken, key_*, state_full, format_unsupported. Cancellation (any type) gives the
  // place in the queue up.
  template <class CompletionToken>
  auto async_lock(std::string_view key, const lock_options& how, CompletionToken&& token) {
    return start(detail::plan_lock(key, how), std::forward<CompletionToken>(token));
  }
  template <class CompletionToken>
  auto async_lock(std::string_view key, CompletionToken&& token) {
    return async_lock(key, lock_options{}, std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL client_lock lock(std::string_view key, const lock_options& how = {},
                                              error_out error = {});
  // Who has the lock: value() is its lock_options::who. Nothing: nobody. Signature: void(std::error_code,
  // std::optional<map_entry>). Further errors: key_*.
  template <class CompletionToken>
  auto async_holder(std::string_view key, CompletionToken&& token) {
    return start(detail::plan_holder(key), std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL std::optional<map_entry> holder(std::string_view key, error_out error = {});

  // --- the cluster ---

  // The status of one member, which needs no leader for it: `client.status(2)`,
  // `client.status("10.0.0.2:7401")`. A member that was named gets one try, and no other answers for it.
  // `hash_at`: a past revision for state_hash and keys. Signature: void(std::error_code, member_status).
  // Further errors: not_a_member; with hash_at as of get_at().
  template <class CompletionToken>
  auto async_status(which_member of, CompletionToken&& token) {
    return start(detail::plan_status(std::move(of), {}), std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL result<member_status> status(which_member of = {},
                                                          std::optional<std::uint64_t> hash_at = {});
  // These are parts of what status() gives.
  [[nodiscard]] CONFMAN_DECL result<confman::metrics> metrics(which_member of = {});
  [[nodiscard]] CONFMAN_DECL result<configuration> members();

  // Has the leader change the members. The request isn't sent again when an answer is lost: outcome_unknown.
  // Signature: void(std::error_code, version). Further errors: those of
  // any_config_map::async_change_members() but not_leader.
  template <class CompletionToken>
  auto async_change_members(std::vector<member_change> changes, CompletionToken&& token) {
    return start(detail::plan_change(std::move(changes), false), std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL failure change_members(std::vector<member_change> changes);
  // The same although too few voters would answer after it.
  template <class CompletionToken>
  auto async_change_members(std::vector<member_change> changes, forced_t, CompletionToken&& token) {
    return start(detail::plan_change(std::move(changes), true), std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL failure change_members(std::vector<member_change> changes, forced_t);
  // Has the leader hand over to `to` (0: to the best of the others). The request isn't sent again when an
  // answer is lost: outcome_unknown. Signature: void(std::error_code). Further errors: those of
  // any_config_map::async_transfer_leadership() but not_leader.
  template <class CompletionToken>
  auto async_transfer_leadership(std::uint64_t to, CompletionToken&& token) {
    return start(detail::plan_transfer(to), std::forward<CompletionToken>(token));
  }
  CONFMAN_DECL failure transfer_leadership(std::uint64_t to);

  // A member takes a snapshot, which may take an hour as long as the member answers at all. Signature:
  // void(std::error_code, version). Further errors: bad_option (nothing was ever applied there),
  // storage_failed.
  template <class CompletionToken>
  auto async_snapshot(CompletionToken&& token) {
    return start(detail::plan_snapshot({}), std::forward<CompletionToken>(token));
  }
  [[nodiscard]] CONFMAN_DECL result<version> take_snapshot(which_member of = {});
  // The same, and copies it to a new file on this machine, for restore(). The file is verified and synced
  // before it gets its name; nothing is at `path` after an error. A member without a leader is asked only if
  // no other serves. Signature: void(std::error_code, version).
  // Further errors: bad_option (there is such a file), storage_failed, snapshot_damaged.
  template <class CompletionToken>
  auto async_backup(std::string path, CompletionToken&& token) {
    return start(detail::plan_backup(std::move(path)), std::forward<CompletionToken>(token));
  }
  // The same, blocking. `progress` runs on this thread; what it throws ends the backup, and comes out here.
  [[nodiscard]] CONFMAN_DECL failure backup(const std::string& path, const backup_progress& progress = {});

 private:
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
  [[nodiscard]] CONFMAN_DECL client_watch begin_watch(
      watch_options what, std::unique_ptr<detail::watch_delivery<watch_batch>> delivery, bool derives_erases);
  [[nodiscard]] CONFMAN_DECL static watch_options below(std::string_view prefix,
                                                        std::optional<std::uint64_t> after,
                                                        bool every_change);
  [[nodiscard]] CONFMAN_DECL std::vector<map_entry> list_entries(std::string_view prefix,
                                                                 consistency freshness, error_out error);
  CONFMAN_DECL write_result update_by(std::string_view key, const edit_function& edit_of, error_out error);
  // For operations that end in a callback: starts the client's own thread for callbacks, if it has one.
  [[nodiscard]] CONFMAN_DECL detail::initiate_call calling() const;
  [[nodiscard]] CONFMAN_DECL std::chrono::milliseconds request_timeout() const;

  std::shared_ptr<detail::owned_context> owned_;  // null on the host's executor
  executor_type executor_;
  std::shared_ptr<detail::client_engine> engine_;
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/client/impl/client.ipp"
#endif
