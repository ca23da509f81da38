#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/async/longest_wait.hpp"
#include "confman/detail/config_map/config_map_events.hpp"
#include "confman/detail/config_map/config_map_settings.hpp"
#include "confman/detail/node/blocking_operation.hpp"
#include "confman/detail/node/host/host_watches.hpp"
#include "confman/detail/partition/placement/shard_stop.hpp"
#include "confman/detail/partition/routing/replica_table.hpp"
#include "confman/detail/partition/routing/route_texts.hpp"
#include "confman/detail/partition/routing/transaction_records.hpp"
#include "confman/detail/settings/setting_value.hpp"
#include "confman/partitioned_map.hpp"

namespace confman {

namespace detail {

CONFMAN_DECL void make_result(route_answer&& answer, partitioned_write_result& out) {
  static_cast<apply_result&>(out) = answer.applied;
  out.partition = answer.partition;
  out.time = answer.time;
  out.versions.raise(answer.partition, answer.applied.revision);
}

CONFMAN_DECL void make_result(route_answer&& answer, partitioned_commit_result& out) {
  static_cast<commit_result&>(out) = std::move(answer.committed);
  if (answer.error && out.what.empty()) out.what = std::move(answer.error.what);
  out.partition = answer.partition;
  out.time = answer.time;
  out.versions = std::move(answer.versions);
}

CONFMAN_DECL void make_result(route_answer&& answer, std::optional<map_entry>& out) {
  if (!answer.entries.empty() && answer.entries.front()) out = std::move(answer.entries.front());
}

CONFMAN_DECL void make_result(route_answer&& answer, partitioned_values& out) {
  out.entries.reserve(answer.entries.size());
  for (map_entry& entry : answer.entries)
    out.entries.push_back(entry ? std::optional(std::move(entry)) : std::nullopt);
  out.versions = std::move(answer.versions);
}

CONFMAN_DECL void make_result(route_answer&& answer, partitioned_list& out) {
  out = {std::move(answer.entries), std::move(answer.versions), answer.more};
}

}  // namespace detail

CONFMAN_DECL void partitioned_watch::cancel() noexcept {
  if (watcher_) watcher_->end();
  watcher_.reset();
}

CONFMAN_DECL void partitioned_watch::cancel_and_wait() noexcept {
  const std::shared_ptr<detail::partitioned_watcher> watcher = std::move(watcher_);
  if (!watcher) return;
  watcher->end();
  watcher->wait();
}

// --- life cycle ---

CONFMAN_DECL partitioned_map::partitioned_map(std::optional<executor_type> executor, options&& o,
                                              const partitioning& how, std::nullptr_t)
    : how_(how), config_(std::move(executor), std::move(o), how) {
  node_ = config_.node();
  replicas_ = &node_->replicas();
}

CONFMAN_DECL partitioned_map::partitioned_map(executor_type executor, options o, partitioning how)
    : partitioned_map(std::move(executor), std::move(o), how, nullptr) {}

CONFMAN_DECL partitioned_map::partitioned_map(options o, partitioning how)
    : partitioned_map(std::nullopt, std::move(o), how, nullptr) {}

CONFMAN_DECL partitioned_map::~partitioned_map() = default;

CONFMAN_DECL const std::shared_ptr<detail::any_host_node>& partitioned_map::node_that_calls() const {
  (void)config_.node_that_calls();
  return node_;
}

CONFMAN_DECL failure partitioned_map::check_blocking() const {
  if (node_->forked()) return failure(errc::process_forked);
  if (config_.may_block()) return {};
  return {
      errc::would_deadlock,
      "a blocking call was made on one of the partitioned_map's own threads: use the asynchronous form of "
      "the call instead"};
}

CONFMAN_DECL failure partitioned_map::reason(std::error_code code) const {
  if (!code) return {};
  failure last = node_->last_failure();
  return last ? last : failure(code, "partitioned_map: " + code.message());
}

CONFMAN_DECL failure partitioned_map::wait_until_ready(std::chrono::milliseconds limit) {
  if (failure error = check_blocking()) return error;
  const auto operation = std::make_shared<detail::blocking_read>();
  operation->id = node_->next_operation();
  operation->keep(operation);
  node_->when_all_ready(*operation);
  const std::error_code none_yet = errc::timed_out;
  const std::error_code code = operation->answer.wait_for(std::min(limit, detail::longest_wait), none_yet);
  if (!code) config_.settings_->follow();
  if (code != none_yet) return reason(code);
  node_->stop_waiting_for_all(operation->id, none_yet);
  const partitioned_status now = status();
  const auto leaderless = std::count_if(now.partitions.begin(), now.partitions.end(),
                                        [](const partition_status& p) { return p.here && !p.leader; });
  constexpr std::size_t most_named = 8;
  std::size_t missing = 0, awaited = 0;
  std::string names;
  for (partition_id p = 0; p < now.partitions.size(); ++p) {
    const shard_replica* const place = now.shards.shards[p].find(now.id);
    if (!place || place->leaving || (now.partitions[p].here && now.partitions[p].leader)) continue;
    missing += now.partitions[p].here ? 0 : 1;
    if (++awaited <= most_named) names += (awaited == 1 ? "partition " : ", partition ") + std::to_string(p);
  }
  if (awaited > most_named) names += " and " + std::to_string(awaited - most_named) + " more";
  std::string why = "it is catching up; wait longer";
  const shard_host* const listed = now.shards.find(now.id);
  if (listed && listed->state == host_state::leaving && detail::replicas_on(now.shards, now.id) == 0)
    why = detail::worded(
        "it was removed from the cluster; to rejoin, start it with [[options.join]] and an empty directory");
  else if (!listed && now.shards.hosts.size() >= detail::max_hosts)
    why = "the cluster already has " + std::to_string(detail::max_hosts) +
          " hosts, which is the limit; remove another host, and this one takes its place";
  else if (!listed)
    why =
        "it isn't in the shard map (the cluster's list of hosts and partitions) yet; check that a majority "
        "of the hosts are running and can reach each other (to bootstrap a new cluster, all hosts must be "
        "running)";
  else if (leaderless != 0)
    why = std::to_string(leaderless) +
          " of its partitions have no known leader; check that the other hosts are running";
  else if (missing != 0)
    why = std::to_string(missing) +
          " of its replicas are still being copied from other hosts; wait longer, and check that a majority "
          "of each partition's hosts are running";
  if (awaited != 0)
    why += ". This host is waiting for " + names +
           ". If most of a partition's hosts are down, start them, or use move() to reassign this host's "
           "replica to another host";
  if (const std::string refusal = node_->last_refusal(); !refusal.empty())
    why += ". The cause may be the last rejection of a connection or join request: " + refusal;
  return {none_yet, "host " + std::to_string(config_.options_.self) + " is not ready after " +
                        std::to_string(limit.count()) + " ms: " + why};
}

// --- calls ---

CONFMAN_DECL detail::route_answer partitioned_map::wait_for(request&& what) const {
  const bool changes = what.change || what.route.writes();
  const auto limit =
      (what.change ? how_.change_timeout : config_.options_.request_timeout) + std::chrono::seconds(1);
  // A callback that reads a key must not begin to fail when the key's partition moves away.
  if (what.route.kind == detail::route_kind::get && what.route.freshness == detail::route_freshness::stale)
    node_->begin();
  else if (!what.refused)
    what.refused = check_blocking();
  const auto call = detail::make_blocking<
      detail::blocking_completion<detail::partitioned_completion<detail::route_answer>>>();
  call->id = node_->next_operation();
  node_->submit(*call, std::move(what));
  // The Raft thread ends the call before this limit, with a more specific error.
  auto done = call->wait_for(limit, changes ? errc::outcome_unknown : errc::timed_out);
  detail::route_answer answer = std::move(done.value);
  answer.error.code = done.error.code;
  if (answer.error && answer.error.what.empty()) answer.error.what = answer.error.code.message();
  return answer;
}

CONFMAN_DECL timeline_id partitioned_map::timeline() const noexcept {
  return replicas_->timeline();
}

CONFMAN_DECL partition_id partitioned_map::partition_of(std::string_view key) const noexcept {
  const std::uint32_t known = replicas_->partitions();
  return confman::detail::partition_of(key, known != 0 ? known : std::max(how_.partitions, 1u));
}

CONFMAN_DECL bool partitioned_map::is_local(std::string_view key) const noexcept {
  try {
    std::optional<map_entry> unused;
    return replicas_->get(key, unused);
  } catch (const std::bad_alloc&) {  // A thread's first read allocates.
    return false;
  }
}

CONFMAN_DECL std::optional<map_entry> partitioned_map::get(std::string_view key) const {
  std::optional<map_entry> found;
  if (detail::is_reserved_key(key) || replicas_->get(key, found) || !detail::is_valid_key(key)) return found;
  return block<std::optional<map_entry>>(detail::request_read(detail::route_kind::get, key, local), nullptr);
}

// --- cluster changes, recovery and backup ---

CONFMAN_DECL stop_verdict partitioned_map::safe_to_stop(std::uint64_t host_id) const {
  const partitioned_status now = status();
  return detail::judge_stop(now.shards, now.health, node_id(host_id));
}

CONFMAN_DECL partitioned_map::request partitioned_map::recovering(const std::vector<std::uint64_t>& lost,
                                                                  lost_writes confirmation) {
  detail::shard_change change{.what = action::recover};
  change.force = confirmation == lost_writes::i_know_that_acknowledged_writes_may_be_lost;
  for (const std::uint64_t id : lost) change.lost.emplace_back(id);
  return detail::request_change(std::move(change));
}

CONFMAN_DECL result<host_recovery_report> partitioned_map::recover(const std::vector<std::uint64_t>& lost,
                                                                   lost_writes confirmation) {
  if (failure error = check_blocking()) return error;
  const auto pending = detail::make_blocking<
      detail::blocking_completion<detail::partitioned_completion<host_recovery_report>>>();
  pending->id = node_->next_operation();
  node_->submit(*pending, recovering(lost, confirmation));
  auto done = pending->wait_for(how_.change_timeout + std::chrono::seconds(1), errc::outcome_unknown);
  if (!done.error) return std::move(done.value);
  if (done.error.what.empty()) done.error.what = done.error.code.message();
  // The caller must learn what may be lost, even if the replicas have not been refilled in time.
  if (done.value.applied) done.error.what += ". " + done.value.what;
  return done.error;
}

CONFMAN_DECL result<partitioned_backup_result> partitioned_map::backup(const std::string& path) {
  if (failure error = check_blocking()) return error;
  std::string whole_path = detail::from_here(path);
  const auto pending = detail::make_blocking<detail::blocking_completion<detail::backup_call>>();
  pending->id = node_->next_operation();
  node_->submit(*pending, std::move(whole_path));
  detail::call_outcome<partitioned_backup_result> done = pending->wait();
  if (done.error) return done.error;
  return std::move(done.value);
}

// --- watches ---

CONFMAN_DECL partitioned_watch
partitioned_map::begin_watch(partitioned_watch_options what,
                             std::unique_ptr<detail::watch_delivery<partitioned_batch>> delivery) const {
  partitioned_batch refusal;
  refusal.through = what.after.value_or(version_vector());
  refusal.timeline = what.timeline;
  refusal.error = node_that_calls()->forked() ? failure(errc::process_forked)
                                              : detail::watch_selection::check({what.keys, what.prefixes});
  const std::shared_ptr<detail::watch_service> service = refusal.error ? nullptr : node_->watches();
  if (refusal.error && !node_->forked())
    (void)detail::post_to_application(node_->executor(),
                                      [events = config_.events_, why = detail::ended_watch(refusal.error)] {
                                        events->report_mistake(why);
                                      });
  partitioned_watch handle;
  handle.watcher_ = std::make_shared<detail::partitioned_watcher>(
      config_.owned_ ? config_.owned_->keep_alive() : nullptr, std::move(delivery), service);
  if (service)
    service->add(handle.watcher_, std::move(what));
  else
    handle.watcher_->deliver(std::move(refusal));
  return handle;
}

}  // namespace confman
