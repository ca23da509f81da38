// These parts of the operator lose the majority of some partitions, and recover them.
#include <algorithm>

#include "sim/partitions/operator.hpp"

namespace confman::sim::detail::partitions {

static bool is_among(const std::vector<node_id>& hosts, node_id id) {
  return std::find(hosts.begin(), hosts.end(), id) != hosts.end();
}

static std::vector<group_id> groups_without_majority(const shard_map& map, const std::vector<node_id>& lost) {
  std::vector<group_id> groups;
  for (partition_id p = 0; p < map.shards.size(); ++p) {
    std::size_t gone = 0;
    for (const shard_replica& r : map.shards[p].replicas) gone += is_among(lost, r.host) ? 1u : 0u;
    if (2 * gone >= map.shards[p].replicas.size()) groups.push_back(group_of(p));
  }
  return groups;
}

// Returns hosts without which the directory group keeps its majority and some partition does not, or none.
std::vector<node_id> cluster_operator::draw_victims(const host& settled) {
  const configuration& directory = settled.find(meta_group)->core().members();
  for (int tries = 0; tries < 50; ++tries) {
    std::vector<node_id> lost;
    std::size_t votes = 0;
    for (const shard_host& h : settled.shards().hosts) {
      if (dice_.chance(400))
        lost.push_back(h.id);
      else if (directory.is_voter(h.id))
        ++votes;
    }
    if (2 * votes > directory.incoming.size() && !groups_without_majority(settled.shards(), lost).empty())
      return lost;
  }
  return {};
}

bool cluster_operator::lose_majorities(const std::function<void()>& begin_writes) {
  const shard_map map = any_host()->own_host().shards();
  victims_ = draw_victims(any_host()->own_host());
  if (victims_.empty()) return false;
  for (const group_id group : groups_without_majority(map, victims_)) stage_.referee.allow_restart(group);
  // The victims keep running for a while without the others, so that acknowledged writes are really lost.
  std::vector<host_network::link> links;
  for (const shard_host& from : map.hosts)
    for (const shard_host& to : map.hosts)
      if (is_among(victims_, from.id) && !is_among(victims_, to.id) && dice_.chance(800))
        links.emplace_back(from.id, to.id);
  const micros apart = dice_.below(3 * stage_.p.timeout());
  stage_.pass(dice_.below(2 * stage_.p.timeout()));
  // The fault interrupts writes at every stage, so survivors hold entries that they have not applied.
  begin_writes();
  stage_.pass(dice_.below(4 * (stage_.p.latency + stage_.p.sync_time)));
  net_.cut(links, apart);
  begin_writes();
  stage_.pass(apart);
  for (const node_id id : victims_) {
    doomed_.insert(id);
    hosts_[id.value() - 1].crash(survival::some, micros{1} << 40);
  }
  return true;
}

void cluster_operator::recover() {
  shard_change change{shard_change::action::recover};
  change.lost = victims_;
  stage_.pass(dice_.between(2, 6) * stage_.p.timeout());
  if (const failure error = await(change))
    throw invariant_violation(promise::recovered, "a dry run fails: " + error.what);
  reports_.push_back(requests_.back().report);
  for (machine& m : hosts_)
    if (stays(m))
      for (const replica_id replica : m.own_host().replicas()) m.show_survivor(replica.group);
  if (!stage_.referee.restarts().empty())
    throw invariant_violation(promise::recovered, "a dry run has an effect");
  change.force = true;
  if (dice_.coin()) {
    machine& m = *any_host();
    const micros down = dice_.below(2 * stage_.p.timeout());
    m.crash_at_effect(dice_.below(300), down);
    net_.set_calm(false);
  }
  failure error = await(change);
  if (!error) reports_.push_back(requests_.back().report);
  net_.set_calm(true);
  for (machine& m : hosts_)
    if (stays(m)) m.heal();
  if (error) error = insist(change);
  if (error && error.code != errc::not_a_member)
    throw invariant_violation(promise::recovered, "the recovery fails: " + error.what);
  for (const node_id id : victims_) {
    if (dice_.coin()) continue;
    stage_.count("lost hosts that returned");
    hosts_[id.value() - 1].start();
  }
}

void cluster_operator::check_recovery() {
  for (const host_recovery_report& report : reports_) stage_.referee.on_recovered(report);
  for (const auto& [partition, each] : stage_.referee.restarts()) {
    stage_.count(each.from ? "partitions recovered from a survivor" : "partitions recovered empty");
    if (!each.from) continue;
    if (!each.lost_entries) stage_.count("partitions recovered without loss");
    stage_.count("acknowledged writes that no survivor had", each.lost_writes);
    stage_.count("writes recovered from unapplied entries", each.unapplied_writes);
  }
}

}  // namespace confman::sim::detail::partitions
