// A map whose keys are spread over many Raft groups, and over more hosts than have each key.
#pragma once

// Before Asio: see config_map.hpp.
#include "confman/config.hpp"

#include <asio/async_result.hpp>
#include <asio/execution_context.hpp>
#include <chrono>
#include <concepts>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/map/key_prefix.hpp"
#include "confman/detail/async/owned_context.hpp"
#include "confman/detail/async/update.hpp"
#include "confman/detail/node/host/host_calls.hpp"
#include "confman/detail/watch/watch_delivery.hpp"
#include "confman/options.hpp"
#include "confman/transaction.hpp"

namespace confman {

namespace detail {

class blocking_read;
class event_gate;

}  // namespace detail

// Says which option a partitioned_map can't work with, and what it may be. Changes nothing, touches nothing.
[[nodiscard]] CONFMAN_DECL failure validate(const options& o, const partitioning& how);

// Keeps a watch of a partitioned_map going: destroying it ends the watch. After that no call begins; one that
// is running on another thread may still end. Threads: one at a time. Lifetime: it must be destroyed before
// the context of the callback's executor; may outlive the map.
class partitioned_watch {
 public:
  partitioned_watch() noexcept = default;
  partitioned_watch(partitioned_watch&&) noexcept = default;
  partitioned_watch& operator=(partitioned_watch&& other) noexcept {
    cancel();
    watcher_ = std::move(other.watcher_);
    return *this;
  }
  ~partitioned_watch() { cancel(); }

  // Ends the watch as the destructor does; does nothing without one. May be called from within on_change.
  CONFMAN_DECL void cancel() noexcept;
  // Whether there is a watch to end; it may have ended by itself, with an error in its last batch.
  [[nodiscard]] explicit operator bool() const noexcept { return watcher_ != nullptr; }

 private:
  friend class partitioned_map;
  std::shared_ptr<detail::partitioned_watcher> watcher_;
};

// One host of a partitioned cluster. A key's hash gives its partition; each partition is a Raft group on some
// of the hosts. Any host takes any call for any key. Keys with the same `{tag}` are in one partition.
// Revisions belong to a partition: compare only those of one key, and order others by their time.
//
// Thread safety: every member function may be called from any thread, except the constructor, the destructor,
// and start(), which is called once, before wait(). Lifetime: the executor's context must outlive the map;
// entries and watches may outlive it.
//
// Completion: asynchronous operations take any completion token, copy their arguments, and call the handler
// on its associated executor (by default the map's), never inline. Cancelling ends the wait with
// asio::error::operation_aborted: reads for any type; what changes something for `terminal` and `partial`,
// and it may still happen.
//
// Blocking forms wait for up to options.request_timeout. Without `error` they throw failure_exception. On a
// thread of the map's own they fail with would_deadlock, but for local reads of a key; in a child process
// with process_forked.
//
// Errors of every write. Certainly not applied: key_* (key_not_a_path also for those that begin with "/\xff",
// which are the map's own), value_too_large (over options.max_value_bytes, or 16 MiB), compare_failed,
// state_full, busy, stopped; when the time is up no_leader, or lock_taken (a transaction has held the key).
// It may or may not have been applied: outcome_unknown, operation_aborted. A write has one effect, and is
// sent again by itself: a move or a change of leader only delays it. Writes under way together may be applied
// in any order.
//
// Errors of every read: key_*, bad_option, timed_out, busy, stopped, operation_aborted. Safe to repeat.
class partitioned_map {
 public:
  using executor_type = asio::any_io_executor;

  // Starts and opens nothing. Callbacks run on the executor; the host itself lives on threads of its own.
  // `o.members` are the hosts that found the cluster, and `o.cluster` must name it. Bounds on memory and on
  // the log hold for all partitions together. docs/develop/partitions.md lists the options that don't apply.
  CONFMAN_DECL partitioned_map(executor_type executor, options o, partitioning how = {});
  template <std::derived_from<asio::execution_context> ExecutionContext>
  partitioned_map(ExecutionContext& context, options o, partitioning how = {})
      : partitioned_map(context.get_executor(), std::move(o), how) {}
  // For programs without an event loop: callbacks run on a thread of the map's own. Use start() and wait().
  CONFMAN_DECL explicit partitioned_map(options o, partitioning how = {});

  partitioned_map(const partitioned_map&) = delete;
  partitioned_map& operator=(const partitioned_map&) = delete;
  // Stops, and completes every operation. When it returns, address and directory are free, and no event comes
  // any more. May be called within any callback. Waits as the destructor of config_map does.
  CONFMAN_DECL ~partitioned_map();

  // Runs the handlers that have no executor of their own: the program's, or a thread of the map's own.
  [[nodiscard]] executor_type get_executor() const { return node_->executor(); }

  // --- life ---

  // Opens the data directory, listens, and takes part in the cluster until stop(). Completes when all has
  // ended: without an error after stop(), else with the reason; last_failure() says more. Signature:
  // void(std::error_code). Errors: those of any_config_map::async_run(); wrong_cluster also for the directory
  // of a config_map. Cancellation (terminal, partial): the same as stop().
  template <class CompletionToken>
  auto async_run(CompletionToken&& token) {
    return asio::async_initiate<CompletionToken, void(std::error_code)>(
        detail::initiate_run<detail::any_host_node>(node_that_calls()), token, detail::finish_plain{});
  }
  // The same without an event loop: returns when this host takes part, or why it can't. Errors: those of
  // async_run(); would_deadlock.
  [[nodiscard]] CONFMAN_DECL failure start();
  // Blocks until a map that was start()ed has ended; returns why, nothing after stop(). Further errors:
  // stopped (it wasn't started), would_deadlock, process_forked.
  CONFMAN_DECL failure wait();
  // Refuses new work, hands over the groups that this host leads, fails what waits, and closes. Returns at
  // once; the end comes within an election timeout and the disk write that is under way.
  void stop() { node_->stop(); }

  // Whether this host knows the shard map, and every replica that the map assigns to it votes and has caught
  // up since the host started. So a host that joins is ready when its share has arrived, and the next host
  // may then be taken down. Before that a local read may not find a key that exists. Stays true. Never
  // blocks.
  [[nodiscard]] bool ready() const noexcept { return node_->ready(); }
  // Completes when ready() is true; there is no deadline. Signature: void(std::error_code). Errors: stopped,
  // process_forked, operation_aborted. Cancellation: any type.
  template <class CompletionToken>
  auto async_ready(CompletionToken&& token) {
    return asio::async_initiate<CompletionToken, void(std::error_code)>(
        detail::initiate_ready<detail::any_host_node>(node_that_calls()), token, detail::finish_plain{});
  }
  // The same, blocking for up to `limit`. Errors: stopped, or why the map ended; process_forked;
  // would_deadlock; timed_out, whose text says what this host waits for.
  [[nodiscard]] CONFMAN_DECL failure wait_until_ready(std::chrono::milliseconds limit);

  // The hosts, the shard map, and the partitions here. A copy that never waits for the disk or the network.
  [[nodiscard]] partitioned_status status() const { return node_->status(); }
  // Why the map ended or did not start; nothing if all is well.
  [[nodiscard]] failure last_failure() const { return node_->last_failure(); }
  // This host's hybrid clock: now() is later than the time of every change that it has seen or answered.
  // Give it the time of a write on another host, by observe(), and writes here are later than that one. It
  // goes by the clocks of most hosts, and doesn't know the time of day before the map is ready(). It doesn't
  // outlive the map.
  [[nodiscard]] hybrid_clock& clock() const noexcept { return node_->clock(); }

  // --- where a key is ---

  // The key's partition. Until the shard map is known it goes by the number that the map was made with.
  [[nodiscard]] CONFMAN_DECL partition_id partition_of(std::string_view key) const noexcept;
  // Whether get(key) reads this process's memory at the moment. It doesn't while the replica here is behind
  // something that this host has already answered.
  [[nodiscard]] CONFMAN_DECL bool is_local(std::string_view key) const noexcept;

  // --- writes: durable on a majority of the partition's replicas when they complete ---

  // Signature: void(std::error_code, partitioned_write_result). Errors: those of every write, see the class.

  // Gives the key this value, whether or not it exists.
  template <class CompletionToken>
  auto async_put(std::string_view key, std::string_view value, CompletionToken&& token) {
    return call<write>(writing(detail::route_kind::put, key, value), std::forward<CompletionToken>(token));
  }
  // Writes the value, and blocks until the write is durable.
  partitioned_write_result put(std::string_view key, std::string_view value, std::error_code& error) {
    return block<write>(writing(detail::route_kind::put, key, value), &error);
  }
  partitioned_write_result put(std::string_view key, std::string_view value) {
    return block<write>(writing(detail::route_kind::put, key, value), nullptr);
  }
  partitioned_write_result put(std::string_view key, std::string_view value, failure& error) {
    return block<write>(writing(detail::route_kind::put, key, value), &error);
  }

  // Erases the key. If there is none, that is no error; result.existed tells.
  template <class CompletionToken>
  auto async_erase(std::string_view key, CompletionToken&& token) {
    return call<write>(writing(detail::route_kind::erase, key), std::forward<CompletionToken>(token));
  }
  // Erases the key, and blocks until the write is durable.
  partitioned_write_result erase(std::string_view key, std::error_code& error) {
    return block<write>(writing(detail::route_kind::erase, key), &error);
  }
  partitioned_write_result erase(std::string_view key) {
    return block<write>(writing(detail::route_kind::erase, key), nullptr);
  }
  partitioned_write_result erase(std::string_view key, failure& error) {
    return block<write>(writing(detail::route_kind::erase, key), &error);
  }

  // Puts only if the key's modify revision is `expected_revision` (0: only if it doesn't exist); else
  // compare_failed, and result.previous_revision is the current one.
  template <class CompletionToken>
  auto async_compare_exchange(std::string_view key, std::uint64_t expected_revision, std::string_view value,
                              CompletionToken&& token) {
    return call<write>(writing(detail::route_kind::compare_exchange, key, value, expected_revision),
                       std::forward<CompletionToken>(token));
  }
  // Writes the value if the key has the expected revision, and blocks. A mismatch is an error.
  partitioned_write_result compare_exchange(std::string_view key, std::uint64_t expected_revision,
                                            std::string_view value, std::error_code& error) {
    return block<write>(writing(detail::route_kind::compare_exchange, key, value, expected_revision), &error);
  }
  partitioned_write_result compare_exchange(std::string_view key, std::uint64_t expected_revision,
                                            std::string_view value) {
    return block<write>(writing(detail::route_kind::compare_exchange, key, value, expected_revision),
                        nullptr);
  }
  partitioned_write_result compare_exchange(std::string_view key, std::uint64_t expected_revision,
                                            std::string_view value, failure& error) {
    return block<write>(writing(detail::route_kind::compare_exchange, key, value, expected_revision), &error);
  }

  // Erases only if the key's modify revision is `expected_revision`; else as above.
  template <class CompletionToken>
  auto async_compare_erase(std::string_view key, std::uint64_t expected_revision, CompletionToken&& token) {
    return call<write>(writing(detail::route_kind::compare_erase, key, {}, expected_revision),
                       std::forward<CompletionToken>(token));
  }
  // Erases the key if it has the expected revision, and blocks. A mismatch is an error.
  partitioned_write_result compare_erase(std::string_view key, std::uint64_t expected_revision,
                                         std::error_code& error) {
    return block<write>(writing(detail::route_kind::compare_erase, key, {}, expected_revision), &error);
  }
  partitioned_write_result compare_erase(std::string_view key, std::uint64_t expected_revision) {
    return block<write>(writing(detail::route_kind::compare_erase, key, {}, expected_revision), nullptr);
  }
  partitioned_write_result compare_erase(std::string_view key, std::uint64_t expected_revision,
                                         failure& error) {
    return block<write>(writing(detail::route_kind::compare_erase, key, {}, expected_revision), &error);
  }

  // --- many keys at once ---

  // All changes of the transaction happen, or none: compare_failed, and result.failed says which expectation
  // didn't hold. In one partition that is one entry. Across partitions it takes two phases, and local reads,
  // lists and watches see it partition by partition; get_many() sees it whole. Signature:
  // void(std::error_code, partitioned_commit_result). Errors: those of writes, and what
  // transaction::problem() says; bad_option also for owned_by() and erase_below("/"). Cancellation: see the
  // class.
  template <class CompletionToken>
  auto async_commit(const transaction& t, CompletionToken&& token) {
    return call<partitioned_commit_result>(committing(t), std::forward<CompletionToken>(token));
  }
  // The same, blocking.
  partitioned_commit_result commit(const transaction& t, std::error_code& error) {
    return block<partitioned_commit_result>(committing(t), &error);
  }
  partitioned_commit_result commit(const transaction& t) {
    return block<partitioned_commit_result>(committing(t), nullptr);
  }
  partitioned_commit_result commit(const transaction& t, failure& error) {
    return block<partitioned_commit_result>(committing(t), &error);
  }

  // Changes a key according to its current value. The function reads the key linearizably, calls
  // change(std::optional<std::string_view>), and writes the edit that this returns if the key is still
  // unchanged. Otherwise it retries, so `change` may run several times and must have no other effect. It runs
  // on the handler's executor and must not throw. After edit::keep(), the result has only previous_revision
  // and existed. Signature: void(std::error_code, partitioned_write_result). Errors: those of every read and
  // write; compare_failed if every attempt within options.request_timeout met a conflict. The function does
  // not retry after outcome_unknown. Cancellation (terminal, partial) ends the wait, and the write may still
  // happen. The update may outlive the map, and then fails with stopped or outcome_unknown.
  template <class Change, class CompletionToken>
  auto async_update(std::string_view key, Change change, CompletionToken&& token) {
    return detail::start_update(update_store{options_.max_value_bytes}, node_that_calls(), key,
                                std::move(change), options_.request_timeout, get_executor(),
                                std::forward<CompletionToken>(token));
  }
  // These block until the update has ended. `change` runs on the calling thread and may throw. They report
  // the errors of async_update() in `error`, or without it as failure_exception.
  template <class Change>
  partitioned_write_result update(std::string_view key, Change change, failure& error) {
    const auto done = detail::run_update<write>(
        false, options_.request_timeout, change,
        [&](bool) {
          return attempt<std::optional<map_entry>>(reading(detail::route_kind::get, key, linearizable));
        },
        [&](const detail::planned_update& plan) {
          return attempt<write>(editing(key, plan, options_.max_value_bytes));
        });
    error =
        done.error.code == errc::compare_failed ? detail::explain_update(key, done.error.code) : done.error;
    return done.value;
  }
  template <class Change>
  partitioned_write_result update(std::string_view key, Change change, std::error_code& error) {
    failure why;
    write done = update(key, std::move(change), why);
    error = why.code;
    return done;
  }
  template <class Change>
  partitioned_write_result update(std::string_view key, Change change) {
    failure why;
    write done = update(key, std::move(change), why);
    if (why) detail::throw_for_value(why);
    return done;
  }

  // --- reads ---

  // An entry, as a handle that keeps it alive; nothing if there is no such key, or can't be. Where
  // is_local(key), it reads this process's memory, takes no lock and can't fail: always, once the map is
  // ready(), if the cluster has no more hosts than replicas. Otherwise it blocks while it asks a host that
  // has the partition, and throws failure_exception with the errors of reads.
  //
  // Reads are monotonic: while this object lives, no read returns an older state than an earlier read did, or
  // misses a write that this host has acknowledged. No read misses a change that a watch here has reported
  // either, except in a cluster with no more hosts than replicas while this host is cut off from the leader.
  [[nodiscard]] CONFMAN_DECL std::optional<map_entry> get(std::string_view key) const;

  // Reads a key. local: any replica's state, this host's if it has one, and monotonic as above;
  // linearizable: after every write acknowledged anywhere before this call began; at_least(): after
  // these versions. Signature: void(std::error_code, std::optional<map_entry>); no entry without an error:
  // there is no such key. Errors: those of every read, see the class.
  template <class CompletionToken>
  auto async_get(std::string_view key, partitioned_consistency freshness, CompletionToken&& token) const {
    return call<std::optional<map_entry>>(reading(detail::route_kind::get, key, std::move(freshness)),
                                          std::forward<CompletionToken>(token));
  }
  // The same, blocking.
  [[nodiscard]] std::optional<map_entry> get(std::string_view key, partitioned_consistency freshness,
                                             std::error_code& error) const {
    return block<std::optional<map_entry>>(reading(detail::route_kind::get, key, std::move(freshness)),
                                           &error);
  }
  [[nodiscard]] std::optional<map_entry> get(std::string_view key, partitioned_consistency freshness,
                                             failure& error) const {
    return block<std::optional<map_entry>>(reading(detail::route_kind::get, key, std::move(freshness)),
                                           &error);
  }
  [[nodiscard]] std::optional<map_entry> get(std::string_view key, partitioned_consistency freshness) const {
    return block<std::optional<map_entry>>(reading(detail::route_kind::get, key, std::move(freshness)),
                                           nullptr);
  }

  // Reads up to 4,000 keys as they all were at one moment during the call. Signature: void(std::error_code,
  // partitioned_values). Errors: those of every read, see the class; value_too_large (over 16 MiB of values
  // in one partition).
  template <class CompletionToken>
  auto async_get_many(std::vector<std::string> keys, CompletionToken&& token) const {
    return call<partitioned_values>(reading_many(std::move(keys)), std::forward<CompletionToken>(token));
  }
  // The same, blocking.
  [[nodiscard]] partitioned_values get_many(std::vector<std::string> keys, std::error_code& error) const {
    return block<partitioned_values>(reading_many(std::move(keys)), &error);
  }
  [[nodiscard]] partitioned_values get_many(std::vector<std::string> keys) const {
    return block<partitioned_values>(reading_many(std::move(keys)), nullptr);
  }

  // The entries whose key begins with `prefix`, of all partitions, each as fresh as asked; or a page of them.
  // Signature: void(std::error_code, partitioned_list). Errors: those of every read, see the class.
  template <class CompletionToken>
  auto async_list(key_prefix prefix, partitioned_consistency freshness, CompletionToken&& token) const {
    return async_list(prefix, {}, std::move(freshness), std::forward<CompletionToken>(token));
  }
  template <class CompletionToken>
  auto async_list(key_prefix prefix, const list_page& page, partitioned_consistency freshness,
                  CompletionToken&& token) const {
    return call<partitioned_list>(reading(detail::route_kind::list, prefix, std::move(freshness), page),
                                  std::forward<CompletionToken>(token));
  }
  // The same, blocking.
  [[nodiscard]] partitioned_list list(key_prefix prefix, partitioned_consistency freshness = local) const {
    return block<partitioned_list>(reading(detail::route_kind::list, prefix, std::move(freshness)), nullptr);
  }
  [[nodiscard]] partitioned_list list(key_prefix prefix, const list_page& page,
                                      partitioned_consistency freshness, std::error_code& error) const {
    return block<partitioned_list>(reading(detail::route_kind::list, prefix, std::move(freshness), page),
                                   &error);
  }
  [[nodiscard]] partitioned_list list(key_prefix prefix, partitioned_consistency freshness,
                                      std::error_code& error) const {
    return list(prefix, {}, std::move(freshness), error);
  }
  [[nodiscard]] partitioned_list list(key_prefix prefix, partitioned_consistency freshness,
                                      failure& error) const {
    return list(prefix, {}, std::move(freshness), error);
  }
  [[nodiscard]] partitioned_list list(key_prefix prefix, const list_page& page,
                                      partitioned_consistency freshness, failure& error) const {
    return block<partitioned_list>(reading(detail::route_kind::list, prefix, std::move(freshness), page),
                                   &error);
  }
  [[nodiscard]] partitioned_list list(key_prefix prefix, const list_page& page,
                                      partitioned_consistency freshness) const {
    return block<partitioned_list>(reading(detail::route_kind::list, prefix, std::move(freshness), page),
                                   nullptr);
  }

  // Completes when the replicas on this host are that fresh: then get(key) sees it where is_local(key).
  // Signature: void(std::error_code). Errors: those of every read, see the class.
  template <class CompletionToken>
  auto async_read_barrier(partitioned_consistency freshness, CompletionToken&& token) const {
    return call(reading(detail::route_kind::barrier, {}, std::move(freshness)),
                std::forward<CompletionToken>(token));
  }
  // The same, blocking.
  void read_barrier(partitioned_consistency freshness, std::error_code& error) const {
    error = wait_for(reading(detail::route_kind::barrier, {}, std::move(freshness))).error.code;
  }

  // --- watches ---

  // Calls on_change(const partitioned_batch&) for every change under `prefix`, of whichever partition and
  // wherever that is, until the handle is destroyed. Each partition's changes come in order, without gap or
  // duplicate, also across moves and lost hosts; where no replica knows them any more, batch.anew or
  // batch.from_snapshot says so. It runs on on_change's associated executor (by default the map's), one call
  // at a time, and must not throw. A batch with an error is the last, and any error but stopped also raises
  // a warning event. If a replica falls behind, the watch continues at another within a few seconds. If no
  // majority of the replicas answers for about ten seconds, a warning event says so and the watch waits.
  //
  // From now on: it tells of all writes that begin on this host after the call. Of a partition on other hosts
  // it may miss what those write before one has heard of the watch: to miss nothing, list() first, and watch
  // after the list's versions. This host's writes to a partition wait until one of its replicas has heard of
  // the watch, and end with no_leader if none does within options.request_timeout.
  template <class OnChange>
  [[nodiscard]] partitioned_watch watch(key_prefix prefix, OnChange on_change) const {
    return watch(below(prefix, std::nullopt), std::move(on_change));
  }
  // After these versions; it waits for partitions that haven't reached them.
  template <class OnChange>
  [[nodiscard]] partitioned_watch watch(key_prefix prefix, version_vector after, OnChange on_change) const {
    return watch(below(prefix, std::move(after)), std::move(on_change));
  }
  // Several keys and prefixes: `map.watch({.keys = {"/a", "/b"}}, f)`.
  template <class OnChange, std::same_as<partitioned_watch_options> What = partitioned_watch_options>
  [[nodiscard]] partitioned_watch watch(What what, OnChange on_change) const {
    return begin_watch(std::move(what),
                       detail::make_delivery<partitioned_batch>(std::move(on_change), node_->executor()));
  }

  // --- the cluster: on any host, while all is served; a host joins by options.join ---

  // These complete when the replicas have moved. Signature: void(std::error_code). Errors: nothing has
  // changed: bad_change, not_a_member, already_a_member, change_in_flight, last_voter, no_leader, busy,
  // stopped; the shard map may have the change: outcome_unknown; it has, and the replicas go on moving:
  // timed_out, after partitioning.change_timeout. Cancelling ends the wait, not the change.

  // The replica of `partition` on the host `from` goes to the host `to`.
  template <class CompletionToken>
  auto async_move(partition_id partition, std::uint64_t from, std::uint64_t to, CompletionToken&& token) {
    return call(changing(action::move, from, partition, to), std::forward<CompletionToken>(token));
  }
  // Moves the replica from one host to the other, and blocks until the move has finished.
  [[nodiscard]] failure move(partition_id partition, std::uint64_t from, std::uint64_t to) {
    return wait_for(changing(action::move, from, partition, to)).error;
  }
  // The host `to`, which has a replica of the partition, is to lead it whenever it can.
  template <class CompletionToken>
  auto async_prefer_leader(partition_id partition, std::uint64_t to, CompletionToken&& token) {
    return call(changing(action::lead, to, partition), std::forward<CompletionToken>(token));
  }
  // Makes the host the partition's preferred leader, and blocks until the change is complete.
  [[nodiscard]] failure prefer_leader(partition_id partition, std::uint64_t to) {
    return wait_for(changing(action::lead, to, partition)).error;
  }
  // The host gives all its replicas to others, and gets none until it is resumed. It still takes calls.
  template <class CompletionToken>
  auto async_drain(std::uint64_t host_id, CompletionToken&& token) {
    return call(changing(action::drain, host_id), std::forward<CompletionToken>(token));
  }
  // Drains the host, and blocks until its replicas have moved.
  [[nodiscard]] failure drain(std::uint64_t host_id) {
    return wait_for(changing(action::drain, host_id)).error;
  }
  // A host that was drained gets its share again.
  template <class CompletionToken>
  auto async_resume(std::uint64_t host_id, CompletionToken&& token) {
    return call(changing(action::resume, host_id), std::forward<CompletionToken>(token));
  }
  // Resumes a drained host, and blocks until the replicas have moved.
  [[nodiscard]] failure resume(std::uint64_t host_id) {
    return wait_for(changing(action::resume, host_id)).error;
  }
  // Removes a running or dead host from the cluster, after other hosts have taken over its replicas. Any host
  // can make the call. A host that removes itself completes the call once it has no partition left; the
  // other hosts then finish the removal.
  template <class CompletionToken>
  auto async_remove_host(std::uint64_t host_id, CompletionToken&& token) {
    return call(changing(action::remove, host_id), std::forward<CompletionToken>(token));
  }
  // Removes the host, and blocks until other hosts have taken over its replicas.
  [[nodiscard]] failure remove_host(std::uint64_t host_id) {
    return wait_for(changing(action::remove, host_id)).error;
  }
  // All hosts that aren't drained get about as many replicas and leaders as each other.
  template <class CompletionToken>
  auto async_rebalance(CompletionToken&& token) {
    return call(changing(action::rebalance), std::forward<CompletionToken>(token));
  }
  // Rebalances the cluster, and blocks until the replicas have moved.
  [[nodiscard]] failure rebalance() { return wait_for(changing(action::rebalance)).error; }

 private:
  using write = partitioned_write_result;
  using request = detail::partitioned_request;
  using action = detail::shard_change::action;

  CONFMAN_DECL partitioned_map(std::optional<executor_type> executor, options&& o, const partitioning& how,
                               std::nullptr_t);

  // This is the store for detail::update_steps.
  struct update_store {
    using target_type = detail::any_host_node;
    using result_type = partitioned_write_result;
    static constexpr bool has_replica = false;

    std::size_t max_value_bytes;

    template <class Handler>
    void read(const std::shared_ptr<target_type>& node, const std::string& key, Handler& handler) const {
      detail::initiate_partitioned<std::optional<map_entry>>{node}(
          std::move(handler), reading(detail::route_kind::get, key, linearizable));
    }
    template <class Handler>
    void write(const std::shared_ptr<target_type>& node, const std::string& key,
               const detail::planned_update& plan, Handler& handler) const {
      detail::initiate_partitioned<result_type>{node}(std::move(handler),
                                                      editing(key, plan, max_value_bytes));
    }
  };

  [[nodiscard]] CONFMAN_DECL static request writing(std::size_t max_value_bytes, detail::route_kind kind,
                                                    std::string_view key, std::string_view value,
                                                    std::uint64_t expected);
  [[nodiscard]] request writing(detail::route_kind kind, std::string_view key, std::string_view value = {},
                                std::uint64_t expected = 0) const {
    return writing(options_.max_value_bytes, kind, key, value, expected);
  }
  [[nodiscard]] static request editing(std::string_view key, const detail::planned_update& plan,
                                       std::size_t max_value_bytes) {
    const bool puts = plan.wanted.what() == edit::action::put;
    return writing(max_value_bytes,
                   puts ? detail::route_kind::compare_exchange : detail::route_kind::compare_erase, key,
                   plan.wanted.value(), plan.seen);
  }
  [[nodiscard]] CONFMAN_DECL request committing(const transaction& t) const;
  [[nodiscard]] CONFMAN_DECL static request reading(detail::route_kind kind, std::string_view key,
                                                    partitioned_consistency freshness,
                                                    const list_page& page = {});
  [[nodiscard]] CONFMAN_DECL static request reading_many(std::vector<std::string> keys);
  [[nodiscard]] CONFMAN_DECL static request changing(action what, std::uint64_t host_id = 0,
                                                     partition_id partition = 0, std::uint64_t to = 0);
  [[nodiscard]] CONFMAN_DECL static partitioned_watch_options below(std::string_view prefix,
                                                                    std::optional<version_vector> after);

  template <class Result = detail::no_result, class CompletionToken>
  auto call(request&& what, CompletionToken&& token) const {
    return asio::async_initiate<CompletionToken, detail::call_signature<Result>>(
        detail::initiate_partitioned<Result>(node_that_calls()), token, std::move(what));
  }
  template <class Result>
  detail::call_outcome<Result> attempt(request&& what) const {
    detail::route_answer answer = wait_for(std::move(what));
    detail::call_outcome<Result> done{answer.error};
    detail::make_result(std::move(answer), done.value);
    return done;
  }
  // `error` points to a std::error_code or a failure. With nullptr, the function throws.
  template <class Result, class Error>
  Result block(request&& what, [[maybe_unused]] Error error) const {
    detail::call_outcome<Result> done = attempt<Result>(std::move(what));
    if constexpr (std::same_as<Error, failure*>)
      *error = std::move(done.error);
    else if constexpr (std::same_as<Error, std::error_code*>)
      *error = done.error.code;
    else if (done.error)
      detail::throw_for_value(done.error);
    return std::move(done.value);
  }
  [[nodiscard]] CONFMAN_DECL detail::route_answer wait_for(request&& what) const;
  [[nodiscard]] CONFMAN_DECL partitioned_watch
  begin_watch(partitioned_watch_options what,
              std::unique_ptr<detail::watch_delivery<partitioned_batch>> delivery) const;
  // The node, for operations that end in a callback: starts the map's own thread for those, if it has one.
  [[nodiscard]] CONFMAN_DECL const std::shared_ptr<detail::any_host_node>& node_that_calls() const;
  // Why this thread can't wait for the map, if it can't.
  [[nodiscard]] CONFMAN_DECL failure check_blocking() const;
  [[nodiscard]] CONFMAN_DECL failure reason(std::error_code code) const;

  const std::shared_ptr<detail::event_gate> events_;
  const options options_;
  const partitioning how_;
  const std::shared_ptr<detail::owned_context> owned_;  // null on the program's executor
  std::shared_ptr<detail::any_host_node> node_;
  const detail::replica_table& replicas_;         // the node's: one step less for each read
  std::shared_ptr<detail::blocking_read> ended_;  // of start()
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/node/host/impl/host_node_options.ipp"
#include "confman/detail/node/host/impl/partitioned_map.ipp"
#endif
