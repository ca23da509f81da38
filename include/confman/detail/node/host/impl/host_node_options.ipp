#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <random>
#include <utility>

#include "confman/config_map.hpp"
#include "confman/detail/config_map/config_map_make_node.hpp"
#include "confman/detail/node/host/host_node_options.hpp"
#include "confman/detail/partition/placement/shard_limits.hpp"
#include "confman/detail/transport/cluster_kind.hpp"
#include "confman/partitioned_map.hpp"

namespace confman {

namespace detail {

// Rejects the options whose effect a partitioned map does not provide.
inline failure refuse_unused_options(const options& o) {
  struct unused {
    bool set;
    const char *name, *instead;
  };
  const unused all[] = {
      {!o.priorities.empty(), "priorities", "call prefer_leader() to choose a partition's leader"},
      {o.join_as_learner, "join_as_learner", "call drain() to keep partitions off a host"},
      {o.first_election_by_majority, "first_election_by_majority",
       "all initial hosts must be running to bootstrap the cluster"},
      {o.auto_join, "auto_join", "start a new host, or one with an empty directory, with options.join"},
      {o.snapshot_on_stop, "snapshot_on_stop", "partitions take snapshots automatically"},
  };
  for (const unused& u : all)
    if (u.set)
      return {
          errc::bad_option,
          fmt::format(
              "options.{} is set, but a partitioned_map does not support this option: leave it unset ({})",
              u.name, u.instead)};
  return {};
}

inline constexpr std::size_t least_share_bytes = std::size_t{1} << 20, least_share_entries = 1024;

// Divides a limit of the whole map among the partitions, but does not reduce it below `least`.
template <class Number>
void share_bound(Number& bound, std::uint32_t partitions, std::size_t least) {
  bound = std::max<Number>(bound / partitions, std::min<Number>(bound, least));
}

inline void share_snapshots(snapshot_policy& s, std::uint32_t groups) {
  share_bound(s.log_bytes, groups, least_share_bytes);
  share_bound(s.log_entries, groups, least_share_entries);
  share_bound(s.tail_bytes, groups, least_share_bytes / 4);
  share_bound(s.tail_entries, groups, least_share_entries / 4);
}

inline void share_bounds(host_options& h) {
  // The config space may be much larger than a partition's share of the log, so it takes snapshots less
  // often.
  share_snapshots(h.directory_snapshots.emplace(h.group.snapshots), std::min(h.partitions, 8u));
  share_snapshots(h.group.snapshots, h.partitions);
  share_bound(h.group.snapshots.small_log_bytes, h.partitions, least_share_bytes);
  share_bound(h.group.raft.max_cached_bytes, h.partitions, least_share_bytes);
  share_bound(h.group.raft.max_uncommitted_bytes, h.partitions, 2 * max_partitioned_value_bytes);
  share_bound(h.group.max_state_bytes, h.partitions, 1);
  share_bound(h.history.max_changes, h.partitions, least_share_entries);
  share_bound(h.history.max_bytes, h.partitions, least_share_bytes);
}

CONFMAN_DECL host_node_options translate(const options& o, const partitioning& how, tcp_options tcp) {
  host_node_options all;
  node_options& n = all.node = translate(o);
  n.group.raft.self = node_id(o.self);
  n.invalid = validate(o, how);
  all.host.group = n.group;
  if (n.invalid) return all;
  const cluster_id cluster = of_other_kind(cluster_of_name(o.cluster));
  all.host.group.raft.cluster = n.log.cluster = n.snapshots.cluster = cluster;
  all.host.founders = n.members;
  all.host.partitions = how.partitions;
  all.host.replicas = how.replicas;
  all.host.rebalance_on_join = how.rebalance_on_join;
  all.host.history = {n.history.max_changes, n.history.max_bytes};  // Only config() reads past revisions.
  all.host.max_config_bytes = how.max_config_bytes;
  share_bounds(all.host);
  n.group = all.host.of_group(meta_group);
  n.log.committed_bytes = all.host.group.raft.max_cached_bytes;

  std::random_device device;
  const tick_count election = n.group.raft.election_ticks;
  all.router.seed = std::uint64_t{device()} << 32 | device();
  all.router.max_waiting = o.max_pending_requests;
  all.router.resend_ticks = 3 * election;
  all.router.abandoned_ticks = 5 * election;
  all.tcp = std::move(tcp);
  all.tcp.named = cluster;
  all.tcp.max_incoming = 2 * std::size_t{max_hosts};  // A peer that reconnects briefly has two connections.
  all.change_timeout = how.change_timeout;
  return all;
}

}  // namespace detail

CONFMAN_DECL failure validate(const options& o, const partitioning& how) {
  const auto bad = [](std::string what) { return failure(errc::bad_option, std::move(what)); };
  if (failure error = detail::refuse_unused_options(o)) return error;
  if (failure error = validate(o)) return error;
  if (o.cluster.empty())
    return bad(
        detail::worded("[[options.cluster]] is empty: the hosts of a partitioned_map identify their cluster "
                       "by name; set the same name on every host"));
  if (failure error = detail::check_shape(o.members.size(), how)) return error;
  if (how.change_timeout < std::chrono::milliseconds(1) || how.change_timeout > std::chrono::hours(24))
    return bad(fmt::format("partitioning.change_timeout is {} ms: choose 1 to 86400000 ms (a day)",
                           how.change_timeout.count()));
  if (constexpr std::size_t least = 64 << 10, most = std::size_t{1} << 40;
      how.max_config_bytes < least || how.max_config_bytes > most)
    return bad(fmt::format("partitioning.max_config_bytes is {}: choose {} to {} bytes (64 << 20 is 64 MiB)",
                           how.max_config_bytes, least, most));
  return {};
}

}  // namespace confman
