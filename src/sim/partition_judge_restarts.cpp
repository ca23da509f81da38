// These parts of the judge follow a group that restarts from a seed, after a restore or a recovery.
#include <fmt/format.h>

#include <algorithm>

#include "confman/detail/map/state_encoder.hpp"
#include "confman/detail/map/state_loader.hpp"
#include "confman/sim/detail/partition_judge.hpp"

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

void judge::on_replica(replica_id replica, const map_state& state) {
  if (state.revision() <= executed(replica.group) || !may_restart_.contains(replica.group)) return;
  constexpr std::uint64_t gap = std::uint64_t{1} << 39;
  if (state.revision() - executed(replica.group) < gap)
    throw invariant_violation(promise::recovered,
                              fmt::format("group {} restarts at {}, so revisions may repeat",
                                          replica.group.value(), state.revision()));
  begin_history(replica.group, replica.generation, state);
  restarted_at_[partition_of(replica.group)] = next_id();
}

bool judge::is_doubtful(const call& c) const {
  const auto restarted = [&](const std::string& key) {
    return std::any_of(restarted_at_.begin(), restarted_at_.end(), [&](const auto& each) {
      return c.id < each.second && (key.ends_with('/') || space_of(key) == each.first);
    });
  };
  return !restarted_at_.empty() &&
         std::any_of(c.branches.begin(), c.branches.end(), [&](const call_branch& b) {
           return std::any_of(b.edits.begin(), b.edits.end(),
                              [&](const key_edit& e) { return restarted(e.key); }) ||
                  std::any_of(b.expected.begin(), b.expected.end(),
                              [&](const seen_key& e) { return restarted(e.key); });
         });
}

void judge::on_recovered(const restarted_partition& report) const {
  const auto demand = [&](bool good, const char* otherwise) {
    if (good) return;
    throw invariant_violation(
        promise::recovered,
        fmt::format("group {} restarts from entry {} of host {}, but {}", group_of(report.partition).value(),
                    report.last.index.value(), report.from.value(), otherwise));
  };
  const group_id group = group_of(report.partition);
  demand(may_restart_.contains(group), "it had a majority");
  demand(record_at(group, report.first_revision).base == report.first_revision,
         "not at the reported revision");
  const std::uint64_t last = report.last.index.value(), known = report.known_committed.value();
  const group_record& old = record_at(group, last);
  const bool committed = last == old.base || (last <= old.end() && old.at(last).term == report.last.term);
  const std::map<std::string, seen_key> seed = keys_at(report.partition, report.first_revision);
  demand(!committed || seed == keys_at(report.partition, last), "it has another state");
  demand(!report.complete || old.entries.empty() || (old.end() <= last && (committed || old.end() < last)),
         "it loses writes that the report promises");
  // The survivor's uncommitted entries may have changed a key, but only to a value that a client has sent.
  const std::map<std::string, seen_key> certain = keys_at(report.partition, std::min(known, old.end()));
  for (const auto& [key, kept] : seed) {
    if (certain.contains(key) && certain.at(key) == kept) continue;
    demand(kept.revision > std::min(known, old.end()), "it loses a write that is known to be committed");
    demand(kept.revision <= last && is_asked_for(kept), "it has a value that nobody has written");
  }
}

}  // namespace confman::sim::detail::partitions
