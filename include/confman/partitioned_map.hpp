// A partitioned_map shards its keys over many Raft groups, so that each host stores only a part of them.
#pragma once

// This header must come before Asio's, because it configures them.
#include "confman/config.hpp"
#include "confman/detail/transport/boost_clash.hpp"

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
#include "confman/api/partition/partitioned_backup_result.hpp"
#include "confman/api/partition/recovery.hpp"
#include "confman/api/partition/stop_verdict.hpp"
#include "confman/config_map.hpp"
#include "confman/detail/async/update.hpp"
#include "confman/detail/node/host/host_calls.hpp"
#include "confman/detail/node/host/host_map.hpp"
#include "confman/detail/watch/watch_delivery.hpp"
#include "confman/metrics.hpp"
#include "confman/options.hpp"
#include "confman/transaction.hpp"

namespace confman {

// Checks the options of a partitioned_map, and has no side effects. A failure names the invalid option and
// its allowed values.
[[nodiscard]] CONFMAN_DECL failure validate(const options& o, const partitioning& how);

// This handle owns a watch of a partitioned_map. Destroying it ends the watch: no further callback starts,
// but one that is running on another thread may still finish. Threads: one thread may use it at a time.
// Lifetime: the handle may outlive the map, but must be destroyed before the context of the callback's
// executor.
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

  // Ends the watch, if there is one. The watch's own callback may call this.
  CONFMAN_DECL void cancel() noexcept;
  // Ends the watch, and blocks until a callback that is running on another thread has returned. The rules of
  // watch_handle::cancel_and_wait() apply.
  CONFMAN_DECL void cancel_and_wait() noexcept;
  // Returns whether the handle owns a watch, even one that has already ended with an error.
  [[nodiscard]] explicit operator bool() const noexcept { return watcher_ != nullptr; }

 private:
  friend class partitioned_map;
  std::shared_ptr<detail::partitioned_watcher> watcher_;
};

// A partitioned_map is one host of a partitioned cluster. A key's hash selects its partition, and each
// partition is a Raft group on some of the hosts. Any host accepts any call for any key. Keys with the same
// `{tag}` share a partition. Each partition counts its own revisions, so order the changes of different
// partitions by their time. Settings, locks and other keys that need one order belong in config().
//
// Thread safety: any thread may call any member function, except the constructor, the destructor and start().
// Call start() once, before wait().
// Lifetime: the executor's context must outlive the map. Entries and watches may outlive the map.
//
// Asynchronous operations accept any completion token and copy their arguments. They call the handler on its
// associated executor (by default the map's), never inline. Cancellation ends the wait with
// asio::error::operation_aborted. Reads support every cancellation type. Writes and cluster changes support
// `terminal` and `partial`, and may still take effect.
//
// A blocking read or write waits for up to options.request_timeout, and has the errors of its asynchronous
// form. It sets or clears its `error` argument; a `failure` also receives the message. Without that argument
// it throws failure_exception. Blocking calls fail with process_forked in a child process, and with
// would_deadlock on one of the map's own threads, where only a `local` read of one key is allowed.
//
// A write takes effect at most once. The map resends it, so a move or a failover only delays it. Concurrent
// writes may be applied in any order. Every write can fail with these errors:
// - It was not applied: key_* (key_not_a_path also for the reserved prefix "/\xff"), value_too_large (over
//   options.max_value_bytes or 16 MiB), compare_failed, state_full, busy, stopped; and after the timeout
//   no_leader or lock_taken (a transaction held the key).
// - It may have been applied: outcome_unknown, operation_aborted.
//
// Every read can fail with key_*, bad_option, timed_out, busy, stopped or operation_aborted. It is safe to
// retry a read.
class partitioned_map {
 public:
  using executor_type = asio::any_io_executor;

  // Creates a host, but starts and opens nothing. Callbacks run on the executor, and the host on its own
  // threads. `o.members` lists the hosts that bootstrap the cluster, and `o.cluster` must name the cluster.
  // Memory and log limits apply to all partitions together. docs/reference/options.md lists the options that
  // don't apply.
  CONFMAN_DECL partitioned_map(executor_type executor, options o, partitioning how = {});
  template <std::derived_from<asio::execution_context> ExecutionContext>
  partitioned_map(ExecutionContext& context, options o, partitioning how = {})
      : partitioned_map(context.get_executor(), std::move(o), how) {}
  // Creates a host whose callbacks run on the map's own thread. Run it with start() and wait().
  CONFMAN_DECL explicit partitioned_map(options o, partitioning how = {});

  partitioned_map(const partitioned_map&) = delete;
  partitioned_map& operator=(const partitioned_map&) = delete;
  // Stops the host and completes every operation. Afterwards the address and the data directory are free, and
  // no more events arrive. Any callback may destroy the map. The destructor waits for leadership transfers,
  // for disk work in progress, and for an event callback that is running on another thread.
  CONFMAN_DECL ~partitioned_map();

  // Returns the executor for handlers that have none of their own: the program's, or the map's own thread.
  [[nodiscard]] executor_type get_executor() const { return node_->executor(); }

  // --- life cycle ---

  // Opens the data directory, listens, and takes part in the cluster until stop(). It completes when the host
  // has shut down: without an error after stop(), and otherwise with the cause, which last_failure()
  // explains. Signature: void(std::error_code). Errors: those of any_config_map::async_run(); wrong_cluster
  // also for the data directory of a config_map. Cancellation (terminal, partial) acts like stop().
  template <class CompletionToken>
  auto async_run(CompletionToken&& token) {
    return config_.async_run(std::forward<CompletionToken>(token));
  }
  // Starts the host without an event loop, and blocks until it is running or has failed to start. Errors:
  // those of async_run(); would_deadlock.
  [[nodiscard]] failure start() { return config_.start(); }
  // Blocks until a map that start() started has shut down. Returns the cause, or no failure after stop().
  // Further errors: stopped (start() was not called), would_deadlock, process_forked.
  failure wait() { return config_.wait(); }
  // Rejects new work, transfers this host's leaderships, fails pending operations, and shuts down. It returns
  // at once. The shutdown takes at most an election timeout plus the disk write in progress. A host that has
  // leases or names its program first waits up to another election timeout, or 200 ms, to give them up.
  void stop() { node_->stop(); }

  // Returns whether this host knows the shard map, and every replica assigned to it is a voter that has
  // caught up since the host started. A joining host is therefore ready when its share has arrived, and you
  // may then take the next host down. Until then, a local read may miss an existing key. Once the result is
  // true, it stays true, and config() is ready too. The call never blocks.
  [[nodiscard]] bool ready() const noexcept { return node_->all_ready(); }
  // Waits, without a deadline, until ready() is true. Signature: void(std::error_code). Errors: stopped,
  // process_forked, operation_aborted. It supports every cancellation type.
  template <class CompletionToken>
  auto async_ready(CompletionToken&& token) {
    return asio::async_initiate<CompletionToken, void(std::error_code)>(
        detail::initiate_all_ready(node_that_calls()), token,
        detail::finish_ready{node_->executor(), config_.settings_});
  }
  // Blocks until ready() is true, for at most `limit`. Errors: timed_out, whose message says what the host is
  // waiting for; stopped, or the cause of the shutdown; process_forked; would_deadlock.
  [[nodiscard]] CONFMAN_DECL failure wait_until_ready(std::chrono::milliseconds limit);

  // Returns the hosts, the shard map and the local replicas' state, without waiting for disk or network.
  [[nodiscard]] partitioned_status status() const { return node_->host_status(); }
  // Returns this host's metrics, which to_prometheus() formats. The request counters and latencies cover both
  // key spaces, and `cluster` summarizes the hosts, partitions and moves. The other figures describe
  // config(). It never waits for disk or network, and also works while the map is not running.
  [[nodiscard]] confman::metrics metrics() const { return config_.metrics(); }
  // Returns why the map shut down or did not start, or no failure if all is well.
  [[nodiscard]] failure last_failure() const { return node_->last_failure(); }
  // Returns the id of the cluster's history, which differs after a wipe. Store it with the `versions` of a
  // result, for partitioned_watch_options::timeline. It is 0 until this host knows the shard map, which it
  // does once it is ready() or a list() has succeeded. It then never changes.
  [[nodiscard]] CONFMAN_DECL timeline_id timeline() const noexcept;
  // Returns this host's hybrid clock, which lives as long as the map. Its now() is later than every change
  // that the host has seen or acknowledged. Pass the time of a write on another host to observe() to order
  // this host's later writes after it. The clock follows the majority of the hosts' clocks, and does not know
  // the time of day before the map is ready().
  [[nodiscard]] hybrid_clock& clock() const noexcept { return node_->clock(); }

  // --- the config space ---

  // Returns the config space, a second key space that is not partitioned. Every host has all of it, and it
  // works like a config_map: it has one order of revisions, settings, scopes, locks, elections, history and
  // safe changes, and readers can follow it. Its keys are unrelated to the partitioned keys of the same name.
  // The reference is valid as long as this map. It differs from a config_map as follows:
  // - It is ready() as soon as it has caught up, even if partitions have no majority.
  // - Its size is limited by partitioning.max_config_bytes, not by options.max_state_bytes.
  // - A write that names the key "/shards" or erases below "/" fails with bad_option. Reads never see that
  //   key, in which the cluster stores its shard map.
  // - start(), async_run(), wait(), stop() and last_failure() apply to the whole host.
  // - members() lists the hosts. change_members() fails with bad_change: use options.join and remove_host().
  // - backup() fails with bad_option, because it would omit the partitions: use this map's backup().
  [[nodiscard]] any_config_map& config() noexcept { return config_; }
  [[nodiscard]] const any_config_map& config() const noexcept { return config_; }

  // --- key placement ---

  // Returns the key's partition. Until the shard map is known, it assumes partitioning.partitions.
  [[nodiscard]] CONFMAN_DECL partition_id partition_of(std::string_view key) const noexcept;
  // Returns whether get(key) currently reads this process's memory. That is not so while the local replica
  // lags behind a result that this host has already returned.
  [[nodiscard]] CONFMAN_DECL bool is_local(std::string_view key) const noexcept;

  // --- writes ---

  // A write succeeds when it is durable on a majority of the partition's replicas. Signature of each
  // asynchronous form: void(std::error_code, partitioned_write_result). Errors: those of every write.

  // Writes the value, whether or not the key exists.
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

  // Erases the key. A missing key is not an error; result.existed says whether it existed.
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

  // Writes the value if the key's modify revision is `expected_revision`, where 0 means that the key is
  // absent. Otherwise it fails with compare_failed, and result.previous_revision is the current revision.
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

  // Erases the key if its modify revision is `expected_revision`. Otherwise it fails with compare_failed, and
  // result.previous_revision is the current revision.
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

  // --- transactions and updates ---

  // Applies all changes of the transaction, or none. After compare_failed, result.failed names the
  // expectation that did not hold. Within one partition, a commit is one log entry. Across partitions it is a
  // two-phase commit, which local reads, lists and watches see one partition at a time; get_many() sees it
  // whole. Signature: void(std::error_code, partitioned_commit_result). Errors: those of every write and of
  // transaction::problem(); bad_option also for owned_by(), erase_below("/") and expect() of a lock.
  template <class CompletionToken>
  auto async_commit(const transaction& t, CompletionToken&& token) {
    return call<partitioned_commit_result>(committing(t), std::forward<CompletionToken>(token));
  }
  // Commits the transaction atomically, and blocks until the outcome is known or the time is up.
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
    return detail::start_update(update_store{config_.options_.max_value_bytes}, node_that_calls(), key,
                                std::move(change), config_.options_.request_timeout, get_executor(),
                                std::forward<CompletionToken>(token));
  }
  // Changes a key according to its current value, and blocks. `change` runs on the calling thread. It may run
  // several times, and may throw.
  template <class Change>
  partitioned_write_result update(std::string_view key, Change change, failure& error) {
    const auto done = detail::run_update<write>(
        false, config_.options_.request_timeout, change,
        [&](bool) {
          return attempt<std::optional<map_entry>>(reading(detail::route_kind::get, key, linearizable));
        },
        [&](const detail::planned_update& plan) {
          return attempt<write>(editing(key, plan, config_.options_.max_value_bytes));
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

  // Returns a handle that keeps the key's entry alive, or nothing if the key is absent or invalid. If
  // is_local(key), the call reads this process's memory, takes no lock and cannot fail. That holds for all
  // keys once the map is ready(), if the cluster has no more hosts than replicas. Otherwise the call blocks
  // while it asks a host that has the partition, and throws failure_exception for the errors of a read.
  //
  // Reads are monotonic: while this object lives, no read returns an older state than an earlier read did, or
  // misses a write that this host has acknowledged. No read misses a change that a watch here has reported
  // either, except in a cluster with no more hosts than replicas while this host is cut off from the leader.
  [[nodiscard]] CONFMAN_DECL std::optional<map_entry> get(std::string_view key) const;

  // Reads a key. `local` reads any replica, preferably this host's, and is monotonic like get(key).
  // `linearizable` sees every write that any host acknowledged before the call. at_least() sees the given
  // versions. Signature: void(std::error_code, std::optional<map_entry>). If the key is absent, there is
  // neither an entry nor an error. Errors: those of every read.
  template <class CompletionToken>
  auto async_get(std::string_view key, partitioned_consistency freshness, CompletionToken&& token) const {
    return call<std::optional<map_entry>>(reading(detail::route_kind::get, key, std::move(freshness)),
                                          std::forward<CompletionToken>(token));
  }
  // Reads a key with the given freshness, and blocks. Returns nothing if the key is absent.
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
  // partitioned_values). Errors: those of every read; value_too_large (over 16 MiB of values in one
  // partition).
  template <class CompletionToken>
  auto async_get_many(std::vector<std::string> keys, CompletionToken&& token) const {
    return call<partitioned_values>(detail::request_many(std::move(keys)),
                                    std::forward<CompletionToken>(token));
  }
  // Reads up to 4,000 keys as they all were at one moment during the call, and blocks.
  [[nodiscard]] partitioned_values get_many(std::vector<std::string> keys, std::error_code& error) const {
    return block<partitioned_values>(detail::request_many(std::move(keys)), &error);
  }
  [[nodiscard]] partitioned_values get_many(std::vector<std::string> keys, failure& error) const {
    return block<partitioned_values>(detail::request_many(std::move(keys)), &error);
  }
  [[nodiscard]] partitioned_values get_many(std::vector<std::string> keys) const {
    return block<partitioned_values>(detail::request_many(std::move(keys)), nullptr);
  }

  // Lists the entries whose key begins with `prefix`, or one page of them. It reads each partition
  // separately, with the given freshness. Signature: void(std::error_code, partitioned_list). Errors: those
  // of every read.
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
  // Lists the entries whose key begins with `prefix`, or one page of them, and blocks.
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

  // Waits until this host's replicas have the given freshness. Afterwards get(key) is that fresh wherever
  // is_local(key). Signature: void(std::error_code). Errors: those of every read.
  template <class CompletionToken>
  auto async_read_barrier(partitioned_consistency freshness, CompletionToken&& token) const {
    return call(reading(detail::route_kind::barrier, {}, std::move(freshness)),
                std::forward<CompletionToken>(token));
  }
  // Blocks until this host's replicas have the given freshness.
  void read_barrier(partitioned_consistency freshness, std::error_code& error) const {
    error = wait_for(reading(detail::route_kind::barrier, {}, std::move(freshness))).error.code;
  }

  // --- watches ---

  // Calls on_change(const partitioned_batch&) for every change under `prefix`, in any partition on any host,
  // until the handle is destroyed. Each partition's changes arrive in order, without gaps or duplicates, even
  // across moves and host failures. If no replica still has the individual changes, batch.anew or
  // batch.from_snapshot says so. The callback runs on its associated executor (by default the map's), one
  // call at a time, and must not throw. A batch with an error is the last, and any error but stopped also
  // raises a warning event. If a replica falls behind, the watch continues at another within a few seconds.
  // If no majority of the replicas answers for about ten seconds, a warning event says so and the watch
  // waits.
  //
  // This overload starts now: it reports every write that begins on this host after the call. To ensure that,
  // this host delays its writes to a partition until a replica has registered the watch, and fails them with
  // no_leader after options.request_timeout. The watch may miss what other hosts write to a remote partition
  // before then. To miss nothing, call list() first, and watch after the list's versions.
  template <class OnChange>
  [[nodiscard]] partitioned_watch watch(key_prefix prefix, OnChange on_change) const {
    return watch(detail::watch_below(prefix, std::nullopt), std::move(on_change));
  }
  // Watches `prefix` for the changes after the given versions. It waits for partitions that are behind them.
  // To resume from stored versions, use partitioned_watch_options with their timeline, which detects a wipe.
  template <class OnChange>
  [[nodiscard]] partitioned_watch watch(key_prefix prefix, version_vector after, OnChange on_change) const {
    return watch(detail::watch_below(prefix, std::move(after)), std::move(on_change));
  }
  // Watches several keys and prefixes: `map.watch({.keys = {"/a", "/b"}}, f)`.
  template <class OnChange, std::same_as<partitioned_watch_options> What = partitioned_watch_options>
  [[nodiscard]] partitioned_watch watch(What what, OnChange on_change) const {
    return begin_watch(std::move(what),
                       detail::make_delivery<partitioned_batch>(std::move(on_change), node_->executor()));
  }

  // --- cluster changes ---

  // Any host can make these changes while the cluster keeps serving. A new host joins through options.join.
  // An asynchronous form completes when the replicas have moved. A blocking form returns a failure with a
  // message. Signature: void(std::error_code). Cancellation ends the wait, not the change. Errors:
  // - Nothing has changed: bad_change, not_a_member, already_a_member, change_in_flight, last_voter,
  //   majority_at_risk, no_leader, busy, stopped.
  // - The change had begun, but an operator or a faulty target has cancelled it: change_undone.
  // - The shard map may have the change: outcome_unknown.
  // - The shard map has the change, and replicas are still moving after partitioning.change_timeout, or
  //   cannot move because a partition has no majority or no host can replace a faulty target: timed_out. The
  //   message says what the change waits for.
  // No change places a replica on a host that is down or has a stalled disk.

  // Moves the replica of `partition` from the host `from` to the host `to`. It fails with
  // change_undone if the replica goes to another host or stays, because `to` has failed.
  template <class CompletionToken>
  auto async_move(partition_id partition, std::uint64_t from, std::uint64_t to, CompletionToken&& token) {
    return call(changing(action::move, from, partition, to), std::forward<CompletionToken>(token));
  }
  // Moves the replica from one host to the other, and blocks until the move has finished.
  [[nodiscard]] failure move(partition_id partition, std::uint64_t from, std::uint64_t to) {
    return wait_for(changing(action::move, from, partition, to)).error;
  }
  // Makes the host `to`, which must have a replica of the partition, lead it whenever possible. It completes
  // when the shard map has the preference, which may be before the leadership has moved.
  template <class CompletionToken>
  auto async_prefer_leader(partition_id partition, std::uint64_t to, CompletionToken&& token) {
    return call(changing(action::lead, to, partition), std::forward<CompletionToken>(token));
  }
  // Makes the host the partition's preferred leader, and blocks until the shard map says so.
  [[nodiscard]] failure prefer_leader(partition_id partition, std::uint64_t to) {
    return wait_for(changing(action::lead, to, partition)).error;
  }
  // Moves all replicas off the host, which gets no new ones until it is resumed. It still accepts calls.
  // It fails with majority_at_risk if a partition or the directory group would lose its majority, if a
  // partition would be left with fewer live replicas than it has and should have, or if one of the host's
  // partitions has no majority now. It fails with change_undone after cancel_removal().
  template <class CompletionToken>
  auto async_drain(std::uint64_t host_id, CompletionToken&& token) {
    return call(changing(action::drain, host_id), std::forward<CompletionToken>(token));
  }
  // Drains the host, and blocks until its replicas have moved.
  [[nodiscard]] failure drain(std::uint64_t host_id) {
    return wait_for(changing(action::drain, host_id)).error;
  }
  // Drains the host even if that is unsafe, or if no other host can take a replica.
  template <class CompletionToken>
  auto async_drain(std::uint64_t host_id, forced_t, CompletionToken&& token) {
    return call(forcing(action::drain, host_id), std::forward<CompletionToken>(token));
  }
  // Drains the host even if that is unsafe, and blocks until its replicas have moved.
  [[nodiscard]] failure drain(std::uint64_t host_id, forced_t) {
    return wait_for(forcing(action::drain, host_id)).error;
  }
  // Gives a drained host its share of the replicas again. It fails with bad_change if the host is down or has
  // a stalled disk, and with change_undone if the host fails before it has a replica.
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
  // other hosts then finish the removal. It has the safety checks and the errors of async_drain().
  template <class CompletionToken>
  auto async_remove_host(std::uint64_t host_id, CompletionToken&& token) {
    return call(changing(action::remove, host_id), std::forward<CompletionToken>(token));
  }
  // Removes the host, and blocks until other hosts have taken over its replicas.
  [[nodiscard]] failure remove_host(std::uint64_t host_id) {
    return wait_for(changing(action::remove, host_id)).error;
  }
  // Removes the host even if that is unsafe. The last replica of a partition is never dropped.
  template <class CompletionToken>
  auto async_remove_host(std::uint64_t host_id, forced_t, CompletionToken&& token) {
    return call(forcing(action::remove, host_id), std::forward<CompletionToken>(token));
  }
  // Removes the host even if that is unsafe, and blocks until other hosts have taken over its replicas.
  [[nodiscard]] failure remove_host(std::uint64_t host_id, forced_t) {
    return wait_for(forcing(action::remove, host_id)).error;
  }
  // Cancels the removal or drain of a host that is still in the cluster. The host keeps the replicas that it
  // still has, and gets its share again. It fails with bad_change if the removal has gone too far.
  template <class CompletionToken>
  auto async_cancel_removal(std::uint64_t host_id, CompletionToken&& token) {
    return call(changing(action::cancel, host_id), std::forward<CompletionToken>(token));
  }
  // Cancels the removal or drain of the host, and blocks until the replicas have moved back.
  [[nodiscard]] failure cancel_removal(std::uint64_t host_id) {
    return wait_for(changing(action::cancel, host_id)).error;
  }
  // Spreads replicas and leaders about evenly over the hosts that are not drained.
  template <class CompletionToken>
  auto async_rebalance(CompletionToken&& token) {
    return call(changing(action::rebalance), std::forward<CompletionToken>(token));
  }
  // Rebalances the cluster, and blocks until the replicas have moved.
  [[nodiscard]] failure rebalance() { return wait_for(changing(action::rebalance)).error; }

  // Says whether the cluster keeps serving every key if the host `host_id` stops now. Any host answers from
  // its own knowledge, and does not wait. That knowledge is up to half an election timeout old, and a host
  // that hangs or loses power is noticed only after about two. The verdict respects a reservation of
  // `confman hosts can-stop`, but makes none, so programs that stop hosts concurrently should hold a lock of
  // config().
  [[nodiscard]] CONFMAN_DECL stop_verdict safe_to_stop(std::uint64_t host_id) const;

  // --- recovery and backup ---

  // Recovers from the permanent loss of hosts, while the directory group still has a majority. Each
  // partition that has no majority without them restarts from its most recent surviving replica, or empty if
  // there is none. The call completes when the hosts are removed and the replicas are refilled. The report
  // says so if too few hosts are left for that. Without the confirmation the call changes nothing, and only
  // returns the report. It can be repeated after any error. Hosts that are down and already being removed
  // count as lost too.
  // Signature: void(std::error_code, host_recovery_report). Errors: those of every cluster change; bad_change
  // if a named host is alive or a needed host does not answer; format_unsupported if a host runs 0.2.0.
  template <class CompletionToken>
  auto async_recover(const std::vector<std::uint64_t>& lost, lost_writes confirmation,
                     CompletionToken&& token) {
    return call<host_recovery_report>(recovering(lost, confirmation), std::forward<CompletionToken>(token));
  }
  // Recovers from the permanent loss of hosts, and blocks until the replicas are refilled. If the recovery
  // has begun but fails to finish, the error's message includes the report.
  [[nodiscard]] CONFMAN_DECL result<host_recovery_report> recover(const std::vector<std::uint64_t>& lost,
                                                                  lost_writes confirmation);

  // Writes a backup of config() and all partitions to a new file on this host, while reads and writes
  // continue. The backup holds every write that was acknowledged before the call, and every transaction
  // completely or not at all. restore() in restore.hpp creates a new cluster from it. The file gets its name
  // only when it is complete and synced, and is never overwritten. options.request_timeout does not apply.
  // After an error or a cancellation there is no file. Signature: void(std::error_code,
  // partitioned_backup_result). Errors: bad_option (the file exists), busy (this host is taking two backups
  // already), no_leader (a partition has no working majority), format_unsupported (a host runs 0.2.0),
  // storage_failed, stopped.
  template <class CompletionToken>
  auto async_backup(const std::string& path, CompletionToken&& token) {
    return asio::async_initiate<CompletionToken, void(std::error_code, partitioned_backup_result)>(
        detail::initiate_host_backup(node_that_calls()), token, detail::from_here(path));
  }
  // Writes a backup, and blocks until it is complete. An error's message names the partition or the hosts.
  [[nodiscard]] CONFMAN_DECL result<partitioned_backup_result> backup(const std::string& path);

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

  [[nodiscard]] request writing(detail::route_kind kind, std::string_view key, std::string_view value = {},
                                std::uint64_t expected = 0) const {
    return detail::request_write(config_.options_.max_value_bytes, kind, key, value, expected);
  }
  [[nodiscard]] static request editing(std::string_view key, const detail::planned_update& plan,
                                       std::size_t max_value_bytes) {
    const bool puts = plan.wanted.what() == edit::action::put;
    return detail::request_write(
        max_value_bytes, puts ? detail::route_kind::compare_exchange : detail::route_kind::compare_erase, key,
        plan.wanted.value(), plan.seen);
  }
  [[nodiscard]] request committing(const transaction& t) const {
    return detail::request_commit(config_.options_.max_value_bytes, t);
  }
  [[nodiscard]] static request reading(detail::route_kind kind, std::string_view key,
                                       partitioned_consistency freshness, const list_page& page = {}) {
    return detail::request_read(kind, key, std::move(freshness), page);
  }
  [[nodiscard]] static request changing(action what, std::uint64_t host_id = 0, partition_id partition = 0,
                                        std::uint64_t to = 0) {
    return detail::request_change({what, partition, node_id(host_id), node_id(to)});
  }
  [[nodiscard]] static request forcing(action what, std::uint64_t host_id) {
    return detail::request_change({.what = what, .host = node_id(host_id), .force = true});
  }
  [[nodiscard]] CONFMAN_DECL static request recovering(const std::vector<std::uint64_t>& lost,
                                                       lost_writes confirmation);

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
  // Returns the node for an operation with a callback, and starts the map's own callback thread if needed.
  [[nodiscard]] CONFMAN_DECL const std::shared_ptr<detail::any_host_node>& node_that_calls() const;
  // Returns a failure if this thread must not wait for the map.
  [[nodiscard]] CONFMAN_DECL failure check_blocking() const;
  [[nodiscard]] CONFMAN_DECL failure reason(std::error_code code) const;

  const partitioning how_;
  std::shared_ptr<detail::any_host_node> node_;
  const detail::replica_table* replicas_ = nullptr;  // This saves each read a virtual call.
  // It is the last member, because its destructor waits for callbacks that may still use this map.
  detail::host_map config_;
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/node/host/impl/host_map.ipp"
#include "confman/detail/node/host/impl/host_node_options.ipp"
#include "confman/detail/node/host/impl/partitioned_map.ipp"
#endif
