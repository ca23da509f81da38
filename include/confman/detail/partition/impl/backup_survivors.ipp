#pragma once

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "confman/api/partition/shard_map.hpp"
#include "confman/detail/core/configuration_log.hpp"
#include "confman/detail/map/revision_skip.hpp"
#include "confman/detail/partition/backup_survivors.hpp"
#include "confman/detail/partition/config_space.hpp"
#include "confman/detail/partition/restore_seed.hpp"
#include "confman/detail/partition/transaction_records.hpp"

namespace confman::detail {

namespace surviving {

// An online recovery restarts a partition far above its old log, whose replicas may have higher terms.
[[nodiscard]] inline bool is_more_recent(version a, version b) noexcept {
  constexpr std::uint64_t restart_distance = least_restore_skip / 2;
  if (std::max(a.index, b.index) - std::min(a.index, b.index) >= restart_distance) return a.index > b.index;
  return std::pair(a.term, a.index) > std::pair(b.term, b.index);
}

// After a crash during a snapshot's installation, the log may not lead to the snapshot. It is void then.
[[nodiscard]] inline failure apply_rest(const recovered_log& log, map_state& map) {
  for (const entry& e : log.entries) {
    const version last = map.applied();
    if (e.index == last.index && e.term != last.term) break;
    if (e.index <= last.index) continue;
    if (map.apply(e).code == errc::format_unsupported) return map.unreadable(e);
  }
  map.publish();
  return {};
}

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
  if (is_config) return view.size() - (view.find(reserved_config_key) ? 1 : 0);
  std::uint64_t reserved = 0;
  view.for_each_prefix(reserved_prefix, [&reserved](const record&) { return ++reserved != 0; });
  return view.size() - reserved;
}

struct open_transaction {
  partition_id home = 0;
  std::optional<decision_record> decision;
  std::set<partition_id> intents;
  std::set<std::string> keys;
};

[[nodiscard]] inline std::map<std::string, open_transaction> find_open(const old_cluster& old) {
  std::map<std::string, open_transaction> all;
  const auto count = static_cast<std::uint32_t>(old.partitions.size());
  for (partition_id p = 0; p < count; ++p) {
    if (!old.partitions[p]) continue;
    old.partitions[p]->snapshot().for_each_prefix(reserved_prefix, [&](const record& r) {
      const auto named = [&]() -> auto& {
        return all[std::string(r.key().substr(intent_prefix.size()))];
      };
      if (r.key().starts_with(decision_prefix)) {
        named().home = p;
        named().decision = decode_decision(r.value(), count);
      }
      const auto intent = r.key().starts_with(intent_prefix) ? decode_intent(r.value(), count) : std::nullopt;
      if (!intent) return true;
      open_transaction& open = named();
      open.home = intent->home;
      open.intents.insert(p);
      transaction_item item;
      for (transaction_reader reader(intent->items); reader.next(item);)
        if (item.kind <= item_kind::erase_below && !item.expects()) open.keys.emplace(item.key);
      return true;
    });
  }
  return all;
}

// A part without an intent has been resolved, unless its partition has lost entries. The decision may not be
// the real one if the home has lost entries. An intent without a decision was aborted, unless its partition
// has lost the entry that applied it: the home erases the decision after that entry.
[[nodiscard]] inline std::vector<doubtful_transaction> find_doubtful(const survived_cluster& all) {
  std::vector<doubtful_transaction> found;
  for (const auto& [name, open] : find_open(all.states)) {
    const bool sure = all.partitions[open.home].complete;
    std::set<partition_id> involved = open.intents;
    involved.insert(open.home);
    const auto is_behind = [&all](partition_id p) { return !all.partitions[p].complete; };
    bool doubtful = !open.decision && std::any_of(involved.begin(), involved.end(), is_behind);
    if (const std::optional<decision_record>& decision = open.decision)
      for (const partition_id other : decision->others) {
        involved.insert(other);
        if (!open.intents.contains(other))
          doubtful = doubtful || !sure || (decision->branch && !all.partitions[other].complete);
      }
    if (doubtful) found.push_back({{involved.begin(), involved.end()}, {open.keys.begin(), open.keys.end()}});
  }
  return found;
}

}  // namespace surviving

CONFMAN_DECL failure survivor_choice::add(node_id host, recovered_host&& found) {
  for (recovered_replica& r : found.replicas) {
    if (failure f = surviving::apply_rest(r.log, *r.map)) return f;
    const version last = r.map->applied();
    if (!last.index && r.id.generation != 0) continue;  // It was waiting to be filled.
    group_survivors& known = groups_[r.id.group];
    known.replicas[host] = found.incarnation + r.id.generation;
    if (const std::shared_ptr<map_state>& best = known.best.state;
        best && !surviving::is_more_recent(last, best->applied()) &&
        (last != best->applied() || host > known.best.host))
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
  // Half of the voters is not enough: the other half may have added a voter, and then committed without them.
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
      return r.generation > found.best.generation || (map->shards[p].restarting && r.leaving);
    };
    if (found.best.generation == 0 && found.best.members.empty())
      found.best.members.push_back(founding_members(*map, p));
    if (std::all_of(placed.begin(), placed.end(), is_later)) found.best.members.clear();  // It is left over.
    hosts.clear();
    for (const shard_replica& r : placed) hosts.push_back(r.host);
    all.partitions.push_back(take(found, hosts, false));
    all.states.partitions.push_back(found.best.state);
  }
  groups_.clear();
  all.doubtful = surviving::find_doubtful(all);
  return all;
}

}  // namespace confman::detail
