#pragma once

#include <algorithm>
#include <optional>
#include <utility>

#include "confman/api/partition/shard_map.hpp"
#include "confman/detail/core/configuration_log.hpp"
#include "confman/detail/partition/backup/backup_survivors.hpp"
#include "confman/detail/partition/backup/restore_seed.hpp"
#include "confman/detail/partition/host/config_space.hpp"

namespace confman::detail {

namespace surviving {

[[nodiscard]] inline std::vector<configuration> members_of(const recovered_log& log, log_index committed) {
  std::vector<configuration> all;
  if (log.snapshot) all.push_back(log.snapshot->members);
  const std::vector<entry> none;
  for (const std::vector<entry>* list : {log.left ? &log.left->configurations : &none, &log.entries})
    for (const entry& e : *list) {
      if (e.type != entry_type::configuration || (log.snapshot && e.index <= log.snapshot->at.index))
        continue;
      result<configuration> members = decode_configuration(e.payload.view());
      if (e.index <= committed) all.clear();
      if (members) all.push_back(*std::move(members));
    }
  return all;
}

[[nodiscard]] inline std::uint64_t count_keys(const map_state& state, bool is_config) {
  const map_snapshot view = state.snapshot();
  if (!is_config) return count_partitioned_keys(view);
  return view.size() - (view.find(reserved_config_key) ? 1 : 0);
}

[[nodiscard]] inline std::vector<open_transaction> doubtful_transactions(const survived_cluster& all) {
  std::vector<open_transaction> records;
  std::vector<partition_id> incomplete;
  for (partition_id p = 0; p < all.partitions.size(); ++p) {
    if (!all.partitions[p].complete) incomplete.push_back(p);
    if (const std::shared_ptr<map_state>& state = all.states.partitions[p])
      for (open_transaction& t : list_transactions(state->snapshot(), p)) records.push_back(std::move(t));
  }
  return find_doubtful(records, incomplete);
}

}  // namespace surviving

CONFMAN_DECL failure survivor_choice::add(node_id host, recovered_host&& found) {
  for (recovered_replica& r : found.replicas) {
    if (failure f = r.map->apply_rest(r.log.entries)) return f;
    const version last = r.map->applied();
    if (!last.index && r.id.generation != 0) continue;  // It was waiting to be filled.
    group_survivors& known = groups_[r.id.group];
    known.replicas[host] = found.incarnation + r.id.generation;
    if (const std::shared_ptr<map_state>& best = known.best.state;
        best && !is_more_recent(last, best->applied()) && (last != best->applied() || host > known.best.host))
      continue;
    const log_index committed = std::max(std::min(r.log.state.commit, last.index),
                                         r.log.snapshot ? r.log.snapshot->at.index : log_index());
    known.best = {host, r.id.generation, std::move(r.map), committed,
                  surviving::members_of(r.log, committed)};
  }
  return {};
}

inline recovered_partition survivor_choice::describe(const group_survivors& found,
                                                     const std::vector<node_id>& expected) {
  recovered_partition report;
  for (const node_id id : expected)
    if (!found.replicas.contains(id)) report.missing.push_back(id);
  if (!found.best.state) return report;
  report.from = found.best.host;
  report.last = found.best.state->applied();
  report.known_committed = found.best.committed;
  const auto is_lost = [&found](const member& m) {
    const auto at = found.replicas.find(m.id);
    return at == found.replicas.end() || (m.incarnation && m.incarnation != at->second);
  };
  // The shard map may be stale, so this relies on the log. Half of the voters is then not enough: the other
  // half may have added a voter, and then committed without them.
  report.complete = !found.best.members.empty();
  for (const configuration& members : found.best.members)
    for (const std::vector<member>* voters : {&members.incoming, &members.outgoing})
      if (!voters->empty() &&
          2 * static_cast<std::size_t>(std::count_if(voters->begin(), voters->end(), is_lost)) >=
              voters->size())
        report.complete = false;
  return report;
}

CONFMAN_DECL result<survived_cluster> survivor_choice::finish() {
  const group_survivors& directory = groups_[meta_group];
  const std::optional<map_entry> stored =
      directory.best.state ? stored_shard_map(*directory.best.state) : std::nullopt;
  if (!stored || decode_restore_seed(stored->value()))
    return failure(errc::bad_option,
                   "recovery: no survivor has a shard map, so these hosts never ran in a working cluster; "
                   "nothing was changed: use other hosts' directories, or restore a backup");
  const result<shard_map> map = decode_shard_map(stored->value());
  if (!map) return map.error();
  survived_cluster all;
  all.replicas = map->replicas;
  const auto take = [&all](const group_survivors& found, const std::vector<node_id>& expected,
                           bool is_config) {
    recovered_partition report = describe(found, expected);
    const std::shared_ptr<map_state>& state = found.best.state;
    if (state) report.keys = surviving::count_keys(*state, is_config);
    all.states.sections.push_back({report.last, state ? state->read().replica_hash() : 0});
    return report;
  };
  std::vector<node_id> hosts;
  for (const shard_host& h : map->hosts) hosts.push_back(h.id);
  all.config = take(directory, hosts, true);
  all.states.config = directory.best.state;
  for (partition_id p = 0; p < map->shards.size(); ++p) {
    group_survivors& found = groups_[group_of(p)];
    const std::vector<shard_replica>& placed = map->shards[p].replicas;
    // The old replicas of a restarting partition say nothing about the writes since the restart.
    const auto is_later = [&](const shard_replica& r) {
      return r.generation > found.best.generation || is_superseded(map->shards[p], r);
    };
    if (found.best.generation == 0 && found.best.members.empty())
      found.best.members.push_back(founding_members(*map, p));
    if (std::all_of(placed.begin(), placed.end(), is_later)) found.best.members.clear();  // It is left over.
    hosts.clear();
    for (const shard_replica& r : placed) hosts.push_back(r.host);
    recovered_partition& report = all.partitions.emplace_back(take(found, hosts, false));
    if (all.config.complete && survivors_are_complete(map->shards[p], report.missing.size()))
      report.complete = true;
    // A survivor without the replica, such as the empty target of a move, has nothing more to offer.
    std::erase_if(report.missing, [&](node_id id) { return directory.replicas.contains(id); });
    std::sort(report.missing.begin(), report.missing.end());
    all.states.partitions.push_back(found.best.state);
  }
  groups_.clear();
  all.doubtful = surviving::doubtful_transactions(all);
  return all;
}

}  // namespace confman::detail
