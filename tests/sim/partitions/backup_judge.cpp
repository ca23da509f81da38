#include "sim/partitions/backup_judge.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace confman::sim::detail::partitions {

static void demand(bool good, promise which, const backup_picture& backup, const std::string& otherwise) {
  if (good) return;
  throw invariant_violation(which, fmt::format("the backup of {} us, at {}, {}", backup.begun,
                                               to_text(backup.summary.versions), otherwise));
}

static std::uint64_t cut_of(const judge& truth, const backup_picture& backup, const std::string& key) {
  const partition_id space = truth.space_of(key);
  return space == truth.partitions() ? backup.summary.config.index.value()
                                     : backup.summary.versions.changes_of(space);
}

// Returns the entry up to which the backup has the key's changes. An open transaction holds the key, so if
// the restore completes it, it is the key's next change.
static std::uint64_t reach_of(const judge& truth, const backup_picture& backup, const std::string& key) {
  const std::uint64_t cut = cut_of(truth, backup, key);
  const seen_key restored = backup.keys.contains(key) ? backup.keys.at(key) : seen_key{key};
  const seen_key at_cut = truth.state_at(key, cut).to;
  const bool timed = !key.starts_with(config_prefix);
  demand(!timed || at_cut.stamp <= backup.summary.time.micros(), promise::time_order, backup,
         "has a later change of " + key);
  const std::vector<judge::key_change>& changes = truth.history().at(key);
  const auto next =
      std::find_if(changes.begin(), changes.end(), [&](const auto& c) { return c.index > cut; });
  if (restored == at_cut) {
    demand(!timed || next == changes.end() || next->to.revision == 0 ||
               next->to.stamp > backup.summary.time.micros(),
           promise::time_order, backup, "lacks an earlier change of " + key);
    return cut;
  }
  demand(next != changes.end() && next->to.value == restored.value, promise::backed_up, backup,
         "has a wrong value of " + key);
  return next->index;
}

void check_backup(const judge& truth, const backup_picture& backup) {
  for (const auto& each : backup.keys)
    demand(truth.history().contains(each.first), promise::backed_up, backup, "has the key " + each.first);
  const auto precedes = [&](const call& c) {
    return c.end == call::outcome::answered && c.returned < backup.begun;
  };
  std::map<std::uint64_t, bool> included;  // The index is the call.
  for (const auto& [key, changes] : truth.history()) {
    const std::uint64_t reach = reach_of(truth, backup, key);
    for (const judge::key_change& c : changes) {
      if (c.to.revision != c.index) continue;
      const call& writer = truth.calls()[call_in(c.to.value) - 1];
      const bool has = c.index <= reach;
      if (included.try_emplace(writer.id, has).first->second != has)
        demand(false, promise::atomic, backup, "has a part of " + describe(writer));
      if (!has && precedes(writer)) demand(false, promise::backed_up, backup, "lacks " + describe(writer));
    }
  }
  for (const call& c : truth.calls()) {
    if (c.kind >= route_kind::commit || !precedes(c)) continue;
    const std::string& key = c.branches[0].edits[0].key;
    if (!truth.history().contains(key)) continue;  // It has erased a key that never existed.
    if (truth.state_at(key, c.versions.changes_of(truth.space_of(key))).index > reach_of(truth, backup, key))
      demand(false, promise::backed_up, backup, "lacks " + describe(c));
  }
}

}  // namespace confman::sim::detail::partitions
