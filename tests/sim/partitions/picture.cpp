#include "sim/partitions/picture.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace confman::sim::detail::partitions {
namespace {

void demand(bool good, promise which, node_id host, group_id group, const char* otherwise) {
  if (good) return;
  const std::string of = group ? fmt::format(", group {}", group.value()) : "";
  throw invariant_violation(which, fmt::format("host {}{}: {}", host.value(), of, otherwise));
}

void check_leaders(const picture& cluster, node_id id, const host_picture& here) {
  for (const auto& [group, replica] : here.replicas) {
    const auto leader = cluster.hosts.find(replica.leader);
    const bool there = leader != cluster.hosts.end() && leader->second.replicas.contains(group);
    demand(there && leader->second.replicas.at(group).leader == replica.leader, promise::led, id, group,
           "it follows nobody who leads");
    demand(replica.behind == 0, promise::led, id, group, "it is left behind");
  }
}

void check_hosts(const picture& cluster, node_id id, const host_picture& here) {
  const auto holds = [&](bool good, const char* otherwise) {
    demand(good, promise::placed, id, {}, otherwise);
  };
  holds(here.replicas.contains(meta_group) && !here.shards.shards.empty(), "it has no shard map");
  holds(here.shards == cluster.hosts.begin()->second.shards, "its shard map is not the others'");
  const configuration& members = here.replicas.at(meta_group).members;
  const std::size_t hosts = cluster.hosts.size() + (cluster.down ? 1 : 0);
  holds(here.shards.find(id) && here.shards.hosts.size() == hosts,
        "the shard map has other hosts than there are");
  holds(members.contains(id) && members.ids().size() == hosts && !members.joint(),
        "the directory has other members than there are hosts");
  holds(here.ready, "it isn't ready");
}

void check_places(node_id id, const host_picture& here) {
  const shard_map& map = here.shards;
  const auto active = static_cast<std::size_t>(std::count_if(
      map.hosts.begin(), map.hosts.end(), [](const shard_host& h) { return h.state == host_state::active; }));
  for (partition_id p = 0; p < map.shards.size(); ++p) {
    const auto holds = [&](bool good, const char* otherwise) {
      demand(good, promise::placed, id, group_of(p), otherwise);
    };
    const shard& wanted = map.shards[p];
    holds(!wanted.moving, "it is still moving");
    holds(wanted.replicas.size() >= std::min<std::size_t>(map.replicas, active), "it has too few replicas");
    const shard_replica* const mine = wanted.find(id);
    const auto found = here.replicas.find(group_of(p));
    holds((mine != nullptr) == (found != here.replicas.end()),
          mine ? "its replica is missing" : "its replica stays");
    if (!mine) continue;
    const replica_picture& replica = found->second;
    holds(map.find(id)->state == host_state::active, "it has a replica on a host that is drained");
    holds(replica.generation == mine->generation && replica.serves,
          "its replica is an old one, or doesn't serve");
    const auto votes = [&](const shard_replica& r) { return replica.members.is_voter(r.host); };
    holds(replica.members.ids().size() == wanted.replicas.size() && !replica.members.joint() &&
              std::all_of(wanted.replicas.begin(), wanted.replicas.end(), votes),
          "its members are not those of the shard map");
  }
}

void check_spread(const picture& cluster) {
  const shard_map& map = cluster.hosts.begin()->second.shards;
  std::map<node_id, std::size_t> leads;
  for (partition_id p = 0; p < map.shards.size(); ++p) {
    const node_id wanted = map.shards[p].leader;
    ++leads[wanted];
    if (wanted == cluster.down) continue;
    demand(cluster.hosts.at(wanted).replicas.at(group_of(p)).leader == wanted, promise::spread, wanted,
           group_of(p), "it should lead and doesn't");
  }
  if (!cluster.balanced) return;
  for (const shard_host& a : map.hosts) {
    for (const shard_host& b : map.hosts) {
      if (a.state != host_state::active || b.state != host_state::active) continue;
      demand(leads[a.id] <= leads[b.id] + 1, promise::spread, a.id, {}, "it leads more than its share");
      demand(cluster.down ||
                 cluster.hosts.at(a.id).replicas.size() <= cluster.hosts.at(b.id).replicas.size() + 1,
             promise::spread, a.id, {}, "it has more than its share of replicas");
    }
  }
}

void check_leftovers(const picture& cluster, node_id id, const host_picture& here) {
  demand(here.waiting == 0, promise::no_leftovers, id, {}, "a call still waits");
  demand(here.pinned == 0, promise::no_leftovers, id, {}, "it keeps a capture for a backup");
  for (const auto& [group, replica] : here.replicas)
    demand(replica.reserved_keys == 0, promise::no_leftovers, id, group, "an intent or a decision is left");
  for (const replica_id stored : here.stored) {
    const auto found = here.replicas.find(stored.group);
    demand(found != here.replicas.end() && found->second.generation == stored.generation,
           promise::no_leftovers, id, stored.group, "a replica that was dropped is still on the disk");
  }
  demand(here.log_bytes <= cluster.max_log_bytes, promise::no_leftovers, id, {}, "its log was not freed");
}

void check_group_health(const picture& cluster, node_id id, group_id group, const group_health& seen) {
  const auto holds = [&](bool good, const char* otherwise) {
    demand(good, promise::true_health, id, group, otherwise);
  };
  const auto some = std::find_if(cluster.hosts.begin(), cluster.hosts.end(),
                                 [&](const auto& each) { return each.second.replicas.contains(group); });
  const replica_picture& truth = some->second.replicas.at(group);
  const std::size_t voters = truth.members.incoming.size();
  const std::size_t live = voters - (cluster.down && truth.members.is_voter(cluster.down) ? 1 : 0);
  holds(seen.reported && seen.leader == truth.leader, "it reports another leader");
  holds(seen.voters == voters && seen.live_voters == live && seen.caught_up_voters == live,
        "it miscounts the voters");
  if (live < voters) holds(seen.condition == group_condition::under_replicated, "it hides a missing voter");
  if (live == voters && (group == meta_group || live >= some->second.shards.replicas))
    holds(seen.condition == group_condition::healthy || live < seen.wanted, "it raises a false alarm");
}

void check_health(const picture& cluster, node_id id, const host_picture& here) {
  if (!here.health) return;
  const cluster_health& seen = *here.health;
  demand(seen.known && !seen.cut_off && seen.moves.empty() && seen.hosts.size() == here.shards.hosts.size() &&
             seen.partitions.size() == here.shards.shards.size(),
         promise::true_health, id, {}, "it reports another cluster");
  for (const host_health& h : seen.hosts)
    demand(h.id == cluster.down ? h.liveness == host_liveness::silent : h.healthy(), promise::true_health, id,
           {}, "it misjudges a host");
  check_group_health(cluster, id, meta_group, seen.directory);
  for (partition_id p = 0; p < seen.partitions.size(); ++p)
    check_group_health(cluster, id, group_of(p), seen.partitions[p]);
}

}  // namespace

std::optional<invariant_violation> unsettled(const picture& cluster) {
  try {
    for (const auto& [id, here] : cluster.hosts) check_hosts(cluster, id, here);
    for (const auto& [id, here] : cluster.hosts) check_places(id, here);
    for (const auto& [id, here] : cluster.hosts) check_leaders(cluster, id, here);
    check_spread(cluster);
    for (const auto& [id, here] : cluster.hosts) check_leftovers(cluster, id, here);
    for (const auto& [id, here] : cluster.hosts)
      for (const auto& [group, replica] : here.replicas)
        demand(replica.quiesced, promise::rest, id, group, "it is awake");
    for (const auto& [id, here] : cluster.hosts) check_health(cluster, id, here);
  } catch (const invariant_violation& broken) {
    return broken;
  }
  return {};
}

}  // namespace confman::sim::detail::partitions
