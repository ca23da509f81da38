#pragma once

#include <algorithm>
#include <set>

#include "confman/detail/core/quorum.hpp"
#include "confman/detail/partition/placement/shard_planner.hpp"
#include "confman/detail/partition/placement/shard_safety.hpp"
#include "confman/detail/partition/placement/shard_texts.hpp"

namespace confman::detail {

CONFMAN_DECL const surveyed_replica* find_surveyed(const survey_result& survey, node_id id,
                                                   partition_id partition) {
  const auto answer = survey.answers.find(id);
  if (answer == survey.answers.end()) return nullptr;
  const auto found = answer->second.replicas.find(partition);
  return found == answer->second.replicas.end() ? nullptr : &found->second;
}

CONFMAN_DECL node_id most_recent(const survey_result& survey, partition_id partition, const shard& s) {
  node_id best;
  version last;
  for (const shard_replica& place : s.replicas) {
    const surveyed_replica* const r = find_surveyed(survey, place.host, partition);
    if (!r || !is_more_recent(r->last, last)) continue;
    best = place.host;
    last = r->last;
  }
  return best;
}

// During a move the shard map does not say who votes. Each replica then goes by its own configuration, and
// gets the votes of the replicas whose logs are not ahead of its own.
CONFMAN_DECL std::optional<bool> has_majority(const survey_result& survey, partition_id partition,
                                              const shard& s, const host_facts& without) {
  if (!s.moving || s.restarting)
    return 2 * shard_planner::staying_live(s, {without.down}) > shard_planner::staying(s);
  const auto is_down = [&without](const shard_replica& r) { return without.is_down(r.host); };
  if (std::none_of(s.replicas.begin(), s.replicas.end(), is_down)) return true;
  if (!is_surveyed(survey, partition, s)) return std::nullopt;
  bool all_answered = true;
  for (const shard_replica& place : s.replicas) {
    if (is_down(place) || is_superseded(s, place)) continue;
    all_answered = all_answered && survey.answers.count(place.host) != 0;
    const surveyed_replica* const candidate = find_surveyed(survey, place.host, partition);
    if (!candidate || !candidate->members.is_voter(place.host)) continue;
    const auto grants = [&](const member& m) -> std::optional<bool> {
      if (without.is_down(m.id) || !s.find(m.id)) return false;
      if (survey.answers.count(m.id) == 0) return true;
      const surveyed_replica* const voter = find_surveyed(survey, m.id, partition);
      return voter && (!m.incarnation || m.incarnation == voter->incarnation) &&
             (candidate->leads || voter->last <= candidate->last);
    };
    if (count_votes(candidate->members, grants) == vote_result::won) return true;
  }
  return all_answered ? std::optional(false) : std::nullopt;
}

CONFMAN_DECL host_facts facts_about(const shard_map& map, const std::vector<partition_id>& partitions,
                                    host_facts facts) {
  const auto is_unrelated = [&](node_id id) {
    return std::none_of(partitions.begin(), partitions.end(),
                        [&](partition_id p) { return map.shards[p].find(id) != nullptr; });
  };
  std::erase_if(facts.down, is_unrelated);
  std::erase_if(facts.stalled, is_unrelated);
  return facts;
}

CONFMAN_DECL std::string explain_lost_majority(const shard_map& map,
                                               const std::vector<partition_id>& partitions,
                                               const survey_result& survey) {
  std::vector<partition_id> stuck;
  for (const partition_id p : partitions)
    if (!has_majority(survey, p, map.shards[p], survey.facts).value_or(true)) stuck.push_back(p);
  if (stuck.empty()) return {};
  return name_partitions(stuck) + (stuck.size() == 1 ? " has" : " have") + " no majority, because " +
         hosts_are_down(facts_about(map, stuck, survey.facts).down) +
         ". Start the hosts that are down. If they are permanently lost, pass their ids to `confman hosts "
         "recover` or recover()";
}

namespace removals {

// Returns whether a move waits for the replica on `id` to become a voter. If the replicas cannot tell who
// votes, the newest one is taken for the target.
[[nodiscard]] inline bool is_target(const survey_result& survey, partition_id partition, const shard& s,
                                    node_id id) {
  if (!s.moving || !shard_planner::stays_on(s, id)) return false;
  const surveyed_replica* const best = find_surveyed(survey, most_recent(survey, partition, s), partition);
  const std::uint32_t generation = s.find(id)->generation;
  return best ? !best->members.is_voter(id) : generation != 0 && generation == s.generations;
}

// A faulty host has nothing to lose, but a drain or removal of a live host may be waiting for it. If no other
// host takes its place, that change continues without a replacement. Returns why that is unsafe, or an empty
// text.
[[nodiscard]] inline std::string unreplaced(const shard_map& before, const shard_map& after, node_id faulty,
                                            const survey_result& survey) {
  std::vector<partition_id> too_few;
  std::set<node_id> sources;
  for (partition_id p = 0; p < before.shards.size(); ++p) {
    const shard& s = after.shards[p];
    if (shard_planner::staying(s) >= shard_planner::staying(before.shards[p]) ||
        !is_target(survey, p, before.shards[p], faulty))
      continue;
    for (const shard_replica& r : s.replicas) {
      if (!r.leaving || !survey.facts.works(r.host) || after.find(r.host)->state == host_state::active)
        continue;
      sources.insert(r.host);
      if (too_few.empty() || too_few.back() != p) too_few.push_back(p);
    }
  }
  if (too_few.empty()) return {};
  return name_partitions(too_few) + " would lose a live replica, because no other host can take over from " +
         name_hosts({sources.begin(), sources.end()}) +
         ". First cancel that drain or removal, or let another host join; or force the change (--force on "
         "the command line)";
}

// Returns whether most voters are live once the directory group has followed the map. Its leader demotes the
// hosts that are not active, and promotes live learners in their place.
[[nodiscard]] inline bool directory_works(const shard_map& map, const configuration& directory,
                                          std::uint32_t meta_voters, const host_facts& facts) {
  const auto active = [&map](const member& m) {
    return map.find(m.id) && map.find(m.id)->state == host_state::active;
  };
  std::size_t voters = 0, live = 0;
  for (const member& m : directory.incoming) {
    if (!active(m)) continue;
    ++voters;
    if (facts.works(m.id)) ++live;
  }
  for (const member& m : directory.learners)
    if (active(m) && facts.works(m.id) && voters < meta_voters) ++voters, ++live;
  return 2 * live > voters;
}

// Says what the partitions would lose with the live host `id`. The text is empty if they lose nothing.
[[nodiscard]] inline std::string losses(const shard_map& before, const shard_map& after, node_id id,
                                        const host_facts& facts) {
  std::vector<partition_id> no_majority, too_few;
  for (partition_id p = 0; p < before.shards.size(); ++p) {
    if (!shard_planner::stays_on(before.shards[p], id)) continue;
    const std::size_t had = shard_planner::staying_live(before.shards[p], facts);
    const std::size_t keeps = shard_planner::staying_live(after.shards[p], facts);
    if (2 * keeps <= shard_planner::staying(after.shards[p]))
      no_majority.push_back(p);
    else if (keeps < std::min<std::size_t>(had, before.replicas))
      too_few.push_back(p);
  }
  if (!no_majority.empty()) return name_partitions(no_majority) + " would have no majority";
  if (too_few.empty()) return {};
  return name_partitions(too_few) + " would have fewer than " + std::to_string(before.replicas) +
         " live replicas, since no other live host can take one";
}

[[nodiscard]] inline std::string circumstances(const shard_map& map, const host_facts& facts) {
  std::vector<node_id> going;
  for (const shard_host& h : map.hosts)
    if (h.state != host_state::active) going.push_back(h.id);
  std::string text = and_faults(facts);
  if (!going.empty())
    text += "; " + name_hosts(going) + (going.size() == 1 ? " is" : " are") + " being drained or removed";
  return text + (facts.all_work() ? ". Let" : ". Start or repair the faulty hosts, let") +
         " another host join first, or force the change (--force on the command line)";
}

}  // namespace removals

CONFMAN_DECL failure check_change(const shard_map& before, const shard_map& after, const shard_change& change,
                                  const survey_result& survey, const configuration& directory,
                                  std::uint32_t meta_voters) {
  using action = shard_change::action;
  const node_id id = change.host;
  // The directory group's leader removes such a host without consulting the shard map again.
  if (change.what == action::cancel && before.find(id)->state == host_state::leaving &&
      replicas_on(before, id) == 0 && !directory.is_voter(id))
    return {errc::bad_change,
            "it is too late to cancel the removal of " + host_name(id) +
                worded("; let the host rejoin with [[options.join]] and an empty directory")};
  if (change.force || (change.what != action::drain && change.what != action::remove) || before == after)
    return {};
  const std::string refusal =
      host_name(id) + (change.what == action::drain ? " was not drained: " : " was not removed: ");
  if (const std::string lost = explain_lost_majority(before, awaited_partitions(after, change), survey);
      !lost.empty())
    return {errc::majority_at_risk, refusal + lost};
  const host_facts& facts = survey.facts;
  if (!facts.works(id)) {
    const std::string unsafe = removals::unreplaced(before, after, id, survey);
    return unsafe.empty() ? failure() : failure(errc::majority_at_risk, refusal + unsafe);
  }
  std::string why = removals::losses(before, after, id, facts);
  if (!removals::directory_works(after, directory, meta_voters, facts) &&
      (directory.is_voter(id) || removals::directory_works(before, directory, meta_voters, facts)))
    why += std::string(why.empty() ? "" : ", and ") + "the directory group would have no majority";
  if (why.empty()) return {};
  return {errc::majority_at_risk, refusal + why + removals::circumstances(before, facts)};
}

// A faulty replica that already votes does not hold up a move, unless the replicas that stay have no majority
// without it.
CONFMAN_DECL std::vector<partition_id> retarget_moves(shard_map& map, const host_facts& lasting,
                                                      const survey_result& survey) {
  std::vector<partition_id> stuck;
  shard_planner planner(map, survey.facts);
  for (partition_id p = 0; p < map.shards.size(); ++p) {
    shard& s = map.shards[p];
    if (!s.moving || !is_surveyed(survey, p, s) || !has_majority(survey, p, s, survey.facts).value_or(true))
      continue;
    bool replaced = true;
    for (const shard_replica& r : survey.map.shards[p].replicas) {
      if (r.leaving || lasting.works(r.host) || survey.facts.works(r.host)) continue;
      if (removals::is_target(survey, p, s, r.host) ||
          2 * shard_planner::staying_live(s, survey.facts) <= shard_planner::staying(s))
        replaced = planner.replace(s, r.host) && replaced;
    }
    if (!replaced) stuck.push_back(p);
  }
  return stuck;
}

CONFMAN_DECL std::string explain_missing_targets(const shard_map& map,
                                                 const std::vector<partition_id>& partitions,
                                                 const host_facts& lasting, const survey_result& survey) {
  shard_map trial = map;
  std::vector<partition_id> stuck = retarget_moves(trial, lasting, survey);
  std::erase_if(stuck,
                [&](partition_id p) { return !std::binary_search(partitions.begin(), partitions.end(), p); });
  if (stuck.empty()) return {};
  const bool refills = std::any_of(stuck.begin(), stuck.end(),
                                   [&map](partition_id p) { return map.shards[p].restarted_as != 0; });
  return name_faults(facts_about(map, stuck, survey.facts)) + ", and no other host can take a replica of " +
         name_partitions(stuck) +
         ". Start or repair the faulty hosts, or let another host join, and the moves continue. " +
         (refills ? "If a faulty host is permanently lost, remove it, so that the hosts with replicas from "
                    "before the recovery can take its place"
                  : "To end a drain or removal instead, call cancel_removal()");
}

}  // namespace confman::detail
