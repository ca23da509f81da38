#pragma once

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "confman/detail/partition/health/health_text.hpp"
#include "confman/detail/partition/health_report.hpp"
#include "confman/detail/partition/placement/shard_stop.hpp"
#include "confman/detail/partition/placement/shard_texts.hpp"

namespace confman::detail {

namespace stopping {

// A leader of release 0.2.0 never reports. If all live voters are that old, nobody names the leader.
[[nodiscard]] inline bool is_led_by_old_release(const cluster_health& health, const group_health& of) {
  const auto is_old_or_follows = [&](const replica_health& r) {
    const host_health* const on = health.find(r.host);
    const bool may_lead = of.leader ? r.host == of.leader : r.voter && r.state != replica_state::silent;
    return !may_lead || (on && sends_no_reports(on->format));
  };
  return !of.reported && of.condition < group_condition::no_leader && (!of.leader || of.find(of.leader)) &&
         std::all_of(of.replicas.begin(), of.replicas.end(), is_old_or_follows);
}

// Without the leader's report, only known faults count against a voter. If that report will never come, the
// voter's host must report itself, or be too old for that and not be behind in any other group.
[[nodiscard]] inline bool works(const replica_health& r, const host_health& on, bool reported,
                                bool old_leader) {
  if (on.liveness != host_liveness::live || on.stopping) return false;
  if (old_leader && !on.reports && !(sends_no_reports(on.format) && on.replicas_behind == 0)) return false;
  return r.state == replica_state::caught_up || (r.state == replica_state::unknown && !reported);
}

// Returns whether the group has a majority without the host `id`. If not, it adds the voters that do not
// count to `unfit`.
[[nodiscard]] inline bool can_spare(const cluster_health& health, const group_health& of, node_id id,
                                    std::set<node_id>& unfit) {
  const bool old_leader = is_led_by_old_release(health, of);
  std::size_t voters = 0, fit = 0;
  std::vector<node_id> others;
  for (const replica_health& r : of.replicas) {
    if (!r.voter) continue;
    ++voters;
    if (r.host == id) continue;
    const host_health* const on = health.find(r.host);
    if (on && works(r, *on, of.reported, old_leader))
      ++fit;
    else
      others.push_back(r.host);
  }
  if (2 * fit > voters) return true;
  unfit.insert(others.begin(), others.end());
  return false;
}

// A report about other members than the shard map's is out of date.
[[nodiscard]] inline bool is_current(const group_health& of, const shard& s) {
  const auto votes = [&of](const shard_replica& r) { return of.find(r.host) && of.find(r.host)->voter; };
  return of.reported && of.replicas.size() == s.replicas.size() &&
         std::all_of(s.replicas.begin(), s.replicas.end(), votes);
}

[[nodiscard]] inline std::string needs_host(const cluster_health& health, const std::string& groups,
                                            node_id id, const std::set<node_id>& unfit) {
  const std::string text = groups + " would have no majority without " + host_name(id);
  if (unfit.empty()) return text + ", because there are too few voters; add hosts, or drain this host first";
  const bool may_be_network = std::any_of(unfit.begin(), unfit.end(), [&health](node_id other) {
    const host_health* const h = health.find(other);
    return h && h->liveness == host_liveness::live && h->replicas_unknown != 0;
  });
  return text + "; wait for " + name_hosts({unfit.begin(), unfit.end()}) + " to run and catch up" +
         (may_be_network ? ", or check the network between the hosts" : "");
}

[[nodiscard]] inline std::string unreported(const std::string& groups) {
  return "there is no current report about " + groups +
         "; ask again in a moment, and check that a leader exists";
}

inline void judge_partitions(const shard_map& map, const cluster_health& health, node_id id,
                             std::vector<std::string>& reasons) {
  std::vector<partition_id> moving, unknown, needing;
  std::set<node_id> unfit;
  for (partition_id p = 0; p < map.shards.size(); ++p) {
    const shard& s = map.shards[p];
    const group_health& of = health.partitions[p];
    if (!s.find(id) && !of.find(id)) continue;
    if (s.moving)
      moving.push_back(p);
    else if ((!of.reported || is_current(of, s)) && !can_spare(health, of, id, unfit))
      needing.push_back(p);
    else if (!is_current(of, s) && !is_led_by_old_release(health, of))
      unknown.push_back(p);
  }
  if (!needing.empty()) reasons.push_back(needs_host(health, name_partitions(needing), id, unfit));
  if (!moving.empty())
    reasons.push_back(host_name(id) + " takes part in moving " + name_partitions(moving) +
                      "; wait until the moves have finished");
  if (!unknown.empty()) reasons.push_back(unreported(name_partitions(unknown)));
}

}  // namespace stopping

CONFMAN_DECL stop_verdict judge_stop(const shard_map& map, const cluster_health& health, node_id id) {
  if (!health.known || map.shards.empty() || health.partitions.size() != map.shards.size())
    return {false, {"this host does not know the cluster's state; ask a host that is running and ready"}};
  if (health.cut_off)
    return {false,
            {host_name(health.observer) + " hears from too few other hosts to decide; ask another host"}};
  // Its shard map may lack partitions that the host has received since.
  if (const replica_health* const own = health.directory.find(health.observer);
      own && own->state == replica_state::behind)
    return {false, {host_name(health.observer) + " has an outdated shard map; ask another host"}};
  if (!map.find(id) && !health.directory.find(id)) return {false, {no_such_host(id).what}};
  std::vector<std::string> reasons;
  std::set<node_id> unfit;
  const std::string directory = "the directory group";
  if (!stopping::can_spare(health, health.directory, id, unfit))
    reasons.push_back(stopping::needs_host(health, directory, id, unfit));
  else if (!health.directory.reported && !stopping::is_led_by_old_release(health, health.directory))
    reasons.push_back(stopping::unreported(directory));
  stopping::judge_partitions(map, health, id, reasons);
  if (health.reserved_stop && health.reserved_stop != id)
    reasons.push_back("the next stop is reserved for " + host_name(health.reserved_stop) +
                      "; wait until that host has restarted, or for one minute at most");
  const bool safe = reasons.empty();
  return {safe, std::move(reasons)};
}

CONFMAN_DECL std::string change_progress(const shard_map& map, const cluster_health& health,
                                         const shard_change& change) {
  const std::vector<partition_id> awaited = awaited_partitions(map, change);
  std::vector<move_health> moves;
  for (const move_health& m : health.moves)
    if (std::binary_search(awaited.begin(), awaited.end(), m.partition)) moves.push_back(m);
  std::stable_partition(moves.begin(), moves.end(),
                        [](const move_health& m) { return m.stalled || m.total != 0; });
  std::string text;
  for (std::size_t i = 0; i < std::min<std::size_t>(moves.size(), 3); ++i) text += "; " + move_text(moves[i]);
  return text;
}

}  // namespace confman::detail
