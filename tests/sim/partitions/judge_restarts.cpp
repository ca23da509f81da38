// These parts of the judge follow a group that restarts from a seed, after a restore or a recovery.
#include <fmt/format.h>

#include <algorithm>

#include "confman/detail/map/state_encoder.hpp"
#include "confman/detail/map/state_loader.hpp"
#include "sim/partitions/judge.hpp"

namespace confman::sim::detail::partitions {

static void copy_state(const map_state& from, map_state& to) {
  state_encoder encoder(from.capture());
  state_loader loader;
  for (std::string block; encoder.next(block);) (void)loader.append(block);
  result<loaded_map> loaded = loader.finish();
  if (!loaded)
    throw invariant_violation(promise::same_state, "a seed can't be copied: " + loaded.error().what);
  to.adopt(*std::move(loaded));
}

void judge::begin_history(group_id group, std::uint32_t generation, const map_state& seed) {
  group_record& record = groups_[group].emplace_back();
  record.base = seed.revision();
  record.generation = generation;
  copy_state(seed, record.map);
  const read_guard state = record.map.read();
  record.seed_hash = state.replica_hash();
  const partition_id space = group == meta_group ? partitions_ : partition_of(group);
  state.for_each_prefix(group == meta_group ? config_prefix : "", [&](const confman::record& r) {
    if (is_reserved_key(r.key())) return true;
    const seen_key kept{std::string(r.key()), r.modify_revision(), std::string(r.value()), r.timestamp()};
    if (space_of(kept.key) != space)
      throw invariant_violation(promise::placed, fmt::format("{} is in partition {}", kept.key, space));
    record.stamp = std::max(record.stamp, kept.stamp);
    record.keys[kept.key] = kept.revision;
    note_change({record.base, kept});
    return true;
  });
}

void judge::on_restored(const std::map<group_id, std::shared_ptr<map_state>>& seeds,
                        std::uint64_t old_calls) {
  call all;
  all.kind = route_kind::commit;
  all.end = call::outcome::refused;
  all.branches.push_back({{}, {{"/"}}});
  for (all.id = 1; all.id <= old_calls; ++all.id) on_call(all);
  for (const auto& [group, seed] : seeds) {
    groups_[group].clear();
    begin_history(group, 0, *seed);
  }
  // For the check of linearizability, one call has written all restored keys.
  all.end = call::outcome::answered;
  for (const auto& [key, changes] : changes_) all.branches[0].edits.push_back({key, changes.back().to.value});
  on_call(all);
  for (const auto& [key, changes] : changes_) records_.back().effects[key] = changes.back().index;
}

// --- recovery

void judge::on_survivor(node_id host, group_id group, const map_state& state,
                        const std::vector<entry>& unapplied) {
  if (!may_restart_.contains(group)) return;
  const version last =
      unapplied.empty() ? state.applied() : version{unapplied.back().term, unapplied.back().index};
  if (survivors_.contains(group) && last <= survivors_[group].last) return;
  survivors_.erase(group);
  survivor& best = survivors_[group];
  best.host = host;
  best.last = last;
  best.unapplied = unapplied;
  if (state.revision() != 0) copy_state(state, best.map);
}

// The result includes the intents and decisions of transactions.
static std::vector<seen_key> all_keys(const map_state& state) {
  std::vector<seen_key> all;
  state.read().for_each_prefix("", [&](const confman::record& r) {
    all.push_back({std::string(r.key()), r.modify_revision(), std::string(r.value()), r.timestamp()});
    return true;
  });
  return all;
}

void judge::on_replica(replica_id replica, const map_state& state) {
  if (state.revision() <= executed(replica.group) || !may_restart_.contains(replica.group)) return;
  const auto fail = [&](const char* why) {
    throw invariant_violation(promise::recovered, fmt::format("group {} restarts at {}, {}",
                                                              replica.group.value(), state.revision(), why));
  };
  const group_record& old = groups_.at(replica.group).back();
  if (state.revision() - old.end() < std::uint64_t{1} << 39) fail("so revisions may repeat");
  survivor& best = survivors_[replica.group];
  restart& made =
      restarts_[partition_of(replica.group)] = {best.host, best.last, best.map.revision(), state.revision()};
  for (const entry& e : best.unapplied)
    if (e.index.value() <= old.end() && old.at(e.index.value()).entry == e.hash) made.kept = e.index.value();
  made.lost_entries = made.kept < old.end();
  if (made.lost_entries)
    forget_lost_writes(partition_of(replica.group), made, made.kept < best.last.index.value());
  apply_rest_of_log(best, made);
  if (all_keys(state) != all_keys(best.map))
    fail("but not with the state after the most recent survivor's log");
  begin_history(replica.group, replica.generation, state);
}

// `conflicts`: the survivor has other entries in the place of the lost ones.
void judge::forget_lost_writes(partition_id partition, restart& made, bool conflicts) {
  for (std::size_t i = 0; i < groups_.at(group_of(partition)).back().calls; ++i) {
    const call& c = calls_[i];
    bool here = false, elsewhere = false;
    const auto involves = [&](const std::string& key) {
      here = here || key.ends_with('/') || space_of(key) == partition;
      elsewhere = elsewhere || key.ends_with('/') || space_of(key) != partition;
    };
    for (const call_branch& b : c.branches) {
      for (const seen_key& e : b.expected) involves(e.key);
      for (const key_edit& e : b.edits) involves(e.key);
    }
    if (!here || c.in_config()) continue;
    call_record& record = records_[i];
    const auto is_lost = [&](const auto& put) {
      return space_of(put.first) == partition && put.second > made.kept;
    };
    const bool lost =
        std::erase_if(record.effects, is_lost) != 0 || c.versions.changes_of(partition) > made.kept;
    if (lost && c.end == call::outcome::answered) ++made.lost_writes;
    // A transaction across partitions may have lost an intent or its decision. A refused write may be among
    // the survivor's conflicting entries. Any other write whose effect is lost may simply happen again.
    record.doubtful = record.doubtful || (c.end == call::outcome::answered ? lost || missing_put(c) != nullptr
                                          : c.end == call::outcome::unknown ? elsewhere
                                                                            : conflicts);
  }
}

void judge::apply_rest_of_log(survivor& best, restart& made) {
  for (const entry& e : best.unapplied) {
    best.map.apply(e);
    best.map.publish();
    for (const seen_key& put : all_keys(best.map)) {
      if (put.revision != e.index.value() || is_reserved_key(put.key)) continue;
      ++made.unapplied_writes;
      if (put.revision > made.kept) note_effect(put);
    }
  }
}

bool judge::is_replaced(partition_id partition, std::uint64_t index) const {
  const auto found = restarts_.find(partition);
  return found != restarts_.end() && index > found->second.kept && index < found->second.base;
}

void judge::on_recovered(const host_recovery_report& report) const {
  const auto demand = [](bool good, partition_id partition, const char* otherwise) {
    if (good) return;
    throw invariant_violation(promise::recovered, fmt::format("for group {}, the report {}",
                                                              group_of(partition).value(), otherwise));
  };
  std::set<partition_id> named;
  for (const restarted_partition& told : report.partitions) {
    const partition_id p = *named.insert(told.partition).first;
    demand(restarts_.contains(p), p, "names a restart that has not happened");
    const restart& made = restarts_.at(p);
    demand(told.first_revision == made.base, p, "names another first revision");
    demand(told.from == made.from, p, "does not name the most recent survivor");
    // A survivor that still leads may append entries after the report.
    demand(told.last <= made.last && told.last.index.value() >= made.kept, p, "names another last entry");
    demand(told.known_committed.value() <= made.kept, p, "calls an entry committed that nobody has executed");
    demand(!told.complete || !made.lost_entries, p, "denies a loss");
  }
  for (const auto& each : restarts_) demand(named.contains(each.first), each.first, "omits the restart");
}

}  // namespace confman::sim::detail::partitions
