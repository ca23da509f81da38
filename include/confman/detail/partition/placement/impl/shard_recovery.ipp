#pragma once

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/map/revision_skip.hpp"
#include "confman/detail/partition/placement/shard_planner.hpp"
#include "confman/detail/partition/placement/shard_recovery.hpp"
#include "confman/detail/partition/placement/shard_safety.hpp"
#include "confman/detail/partition/placement/shard_texts.hpp"

namespace confman::detail {

namespace recoveries {

static_assert(restart_revision(1) % restore_alignment == 0 &&
              restart_revision(max_generation) < restored_revision_limit);

[[nodiscard]] inline failure refusal(errc code, const std::string& why) {
  return {code, "recovery: " + why + ". Nothing was changed"};
}

// Adds the hosts that are down and being removed, for example by an earlier recovery.
[[nodiscard]] inline host_facts with_departed(const shard_map& map, const survey_result& survey,
                                              const host_facts& named) {
  host_facts lost;
  for (const shard_host& h : map.hosts)
    if (named.is_down(h.id) || (h.state == host_state::leaving && survey.facts.is_down(h.id)))
      lost.down.push_back(h.id);
  return lost;
}

// Returns the partitions of the named hosts that have no majority without the lost hosts. Their other
// partitions need a majority now, or the named hosts could never leave them.
[[nodiscard]] inline result<std::vector<partition_id>> find_lost(const shard_map& map,
                                                                 const survey_result& survey,
                                                                 const host_facts& named,
                                                                 const host_facts& lost) {
  std::vector<partition_id> partitions, stuck;
  std::set<node_id> unanswered;
  for (partition_id p = 0; p < map.shards.size(); ++p) {
    if (facts_about(map, {p}, named).all_work()) continue;
    if (has_majority(survey, p, map.shards[p], lost).value_or(false)) {
      if (!has_majority(survey, p, map.shards[p], survey.facts).value_or(true)) stuck.push_back(p);
      continue;
    }
    partitions.push_back(p);
    for (const shard_replica& r : map.shards[p].replicas)
      if (!lost.is_down(r.host) && survey.answers.count(r.host) == 0) unanswered.insert(r.host);
  }
  std::vector<node_id> outdated = survey.outdated;
  std::erase_if(outdated, [&](node_id id) { return lost.is_down(id) || !map.find(id); });
  if (!partitions.empty() && !outdated.empty())
    return refusal(errc::format_unsupported,
                   "every surviving host must run release 0.3.0 or later, but that is not confirmed for " +
                       name_hosts(outdated) + "; upgrade or start each of them, or name it as lost");
  if (!unanswered.empty())
    return refusal(errc::bad_change,
                   name_hosts({unanswered.begin(), unanswered.end()}) +
                       " did not answer, but may have the most recent replica of a partition; start "
                       "or reconnect each such host, or name it as lost");
  if (stuck.empty()) return partitions;
  std::vector<node_id> others = facts_about(map, stuck, survey.facts).down;
  std::erase_if(others, [&](node_id id) { return lost.is_down(id); });
  return refusal(errc::bad_change, name_partitions(stuck) + " would still have no majority, because " +
                                       hosts_are_down(others) +
                                       (others.size() == 1 ? " too: start it, or name it as well"
                                                           : " too: start them, or name them as well"));
}

// Without a survivor, only the other groups tell how far a restore has moved the revisions. It lets all
// groups begin within 2^42 of each other.
[[nodiscard]] inline std::uint64_t highest_plausible_revision(const survey_result& survey) {
  std::uint64_t highest = survey.revision;
  for (const auto& answer : survey.answers)
    for (const auto& replica : answer.second.replicas)
      highest = std::max(highest, replica.second.last.index.value());
  return std::min(highest, restored_revision_limit) + (std::uint64_t{1} << 43);
}

[[nodiscard]] inline restarted_partition inspect(const survey_result& survey, partition_id partition,
                                                 const shard& s, const host_facts& lost) {
  restarted_partition found;
  found.partition = partition;
  for (const shard_replica& r : s.replicas)
    if (lost.is_down(r.host)) found.missing.push_back(r.host);
  found.from = most_recent(survey, partition, s);
  const surveyed_replica* const best = find_surveyed(survey, found.from, partition);
  if (!best) return found;
  found.last = best->last;
  found.known_committed = best->commit;
  found.keys = best->keys;
  found.complete = survivors_are_complete(s, found.missing.size());
  return found;
}

// The other survivors keep their replicas until the group is refilled, in case this host is lost too.
inline void restart(shard& s, node_id on, std::uint32_t generation, const host_facts& lost) {
  std::erase_if(s.replicas, [&](const shard_replica& r) { return r.host == on || lost.is_down(r.host); });
  for (shard_replica& r : s.replicas) r.leaving = true;
  s.replicas.push_back({on, generation, false});
  s.leader = on;
  s.generations = generation;
  s.moving = s.restarting = true;
}

[[nodiscard]] inline std::vector<std::vector<std::string>> doubtful_transactions(
    const survey_result& survey, const std::vector<restarted_partition>& restarted) {
  constexpr std::size_t most_transactions = 64;
  std::vector<partition_id> incomplete;
  for (const restarted_partition& p : restarted)
    if (!p.complete) incomplete.push_back(p.partition);
  std::vector<open_transaction> records;
  for (const auto& answer : survey.answers)
    records.insert(records.end(), answer.second.transactions.begin(), answer.second.transactions.end());
  std::vector<std::vector<std::string>> all;
  for (open_transaction& t : find_doubtful(records, incomplete)) {
    if (all.size() == most_transactions) break;
    t.keys.resize(std::min(t.keys.size(), most_reported_keys));
    all.push_back(std::move(t.keys));
  }
  return all;
}

[[nodiscard]] inline std::string describe(const restarted_partition& p) {
  const std::string name = "Partition " + std::to_string(p.partition);
  if (!p.from) return name + " has no surviving replica: ALL ITS KEYS ARE LOST, and it restarts empty.";
  return name + " restarts from " + host_name(p.from) + ", with " + std::to_string(p.keys) +
         " keys. That log ends at revision " + std::to_string(p.last.index.value()) +
         ", and is known to be committed up to " + std::to_string(p.known_committed.value()) +
         (p.complete ? ". No acknowledged write is lost."
                     : ". Later writes are lost, even if they were acknowledged.");
}

[[nodiscard]] inline std::string describe(const host_recovery_report& report) {
  if (report.lost.empty())
    return "None of the named hosts is in the cluster, so there is nothing to recover.";
  std::string text = report.applied ? "The recovery removes "
                                    : "Nothing was changed. With the confirmation, the recovery removes ";
  text += name_hosts(report.lost) + ".";
  if (report.partitions.empty()) return text + " No partition needs a new restart.";
  std::set<node_id> unnamed;
  for (const restarted_partition& p : report.partitions) unnamed.insert(p.missing.begin(), p.missing.end());
  for (const node_id id : report.lost) unnamed.erase(id);
  if (!unnamed.empty())
    text += " It also counts " + name_hosts({unnamed.begin(), unnamed.end()}) + " as lost, because " +
            (unnamed.size() == 1 ? "it is" : "they are") + " down and being removed.";
  for (const restarted_partition& p : report.partitions) text += "\n" + describe(p);
  text +=
      "\nEach of these partitions has only one current copy until its replicas are rebuilt."
      "\nWrites that reached a survivor take effect, even if they were not acknowledged. A transaction "
      "across partitions that wrote to one of these partitions may be partly applied.";
  for (const std::vector<std::string>& keys : report.doubtful_transactions) {
    text += keys.empty() ? "\nAn open transaction has no known keys."
                         : "\nCheck the keys of this open transaction:";
    for (const std::string& key : keys) text += " " + detail::quoted(key);
  }
  return text + "\nNever start the lost hosts with their old data directories again.";
}

}  // namespace recoveries

CONFMAN_DECL bool covers_recovery(const shard_map& map, const shard_change& change,
                                  const survey_result& survey) {
  for (const node_id id : change.lost) {
    if (!map.find(id)) continue;
    if (!survey.map.find(id)) return false;
    for (partition_id p = 0; p < map.shards.size(); ++p)
      if (map.shards[p].find(id) && !is_surveyed(survey, p, map.shards[p])) return false;
  }
  return true;
}

CONFMAN_DECL result<shard_map> begin_recovery(const shard_map& map, const shard_change& change,
                                              const survey_result& survey, host_recovery_report& report) {
  if (change.lost.empty()) return recoveries::refusal(errc::bad_change, "name the hosts that are lost");
  host_facts named;
  for (const shard_host& h : map.hosts) {
    if (std::find(change.lost.begin(), change.lost.end(), h.id) == change.lost.end()) continue;
    if (!survey.facts.is_down(h.id))
      return recoveries::refusal(errc::bad_change,
                                 host_name(h.id) + " is alive; name only hosts that are permanently lost");
    named.down.push_back(h.id);
  }
  const host_facts lost = recoveries::with_departed(map, survey, named);
  const result<std::vector<partition_id>> partitions = recoveries::find_lost(map, survey, named, lost);
  if (!partitions) return partitions.error();
  host_recovery_report planned{change.force, named.down, {}, {}, {}};
  shard_map next = map;
  for (const partition_id p : *partitions) {
    shard& s = next.shards[p];
    restarted_partition& found = planned.partitions.emplace_back(recoveries::inspect(survey, p, s, lost));
    const std::uint64_t used =
        found.from ? found.last.index.value() : recoveries::highest_plausible_revision(survey);
    const std::uint64_t generation = std::max<std::uint64_t>(s.generations, used >> restart_revision_shift) +
                                     1 + (least_restore_skip >> restart_revision_shift);
    if (generation > max_generation - max_hosts)
      return recoveries::refusal(errc::bad_change,
                                 name_partitions({p}) + " can't skip any more revisions; restore a backup");
    node_id on = found.from ? found.from : shard_planner(next, survey.facts).taker(shard{});
    if (!on) on = survey.answers.begin()->first;
    recoveries::restart(s, on, static_cast<std::uint32_t>(generation), lost);
    found.first_revision = restart_revision(s.generations);
  }
  for (const node_id id : named.down) {
    result<shard_map> vacated =
        begin_change(std::move(next), {shard_change::action::remove, 0, id}, survey.facts);
    if (!vacated) return recoveries::refusal(errc::last_voter, vacated.error().what);
    next = *std::move(vacated);
  }
  planned.doubtful_transactions = recoveries::doubtful_transactions(survey, planned.partitions);
  planned.what = recoveries::describe(planned);
  report = std::move(planned);
  if (!change.force) return map;
  return next;
}

}  // namespace confman::detail
