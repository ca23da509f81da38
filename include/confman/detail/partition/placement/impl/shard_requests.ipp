// These steps begin an operator's changes of the shard map, and report their outcome.
#pragma once

#include <algorithm>
#include <string>
#include <utility>

#include "confman/detail/core/quorum.hpp"
#include "confman/detail/partition/placement/shard_controller.hpp"
#include "confman/detail/partition/placement/shard_recovery.hpp"
#include "confman/detail/partition/placement/shard_safety.hpp"
#include "confman/detail/partition/placement/shard_texts.hpp"

namespace confman::detail {

// Returns whether the map shows the change as done. It covers the changes that are refused once they are
// done.
[[nodiscard]] inline bool has_happened(const shard_map& map, const shard_change& change) {
  if (change.what == shard_change::action::remove) return !map.find(change.host);
  if (change.what != shard_change::action::move) return false;
  const shard& moved = map.shards[change.partition];
  return !moved.find(change.host) && moved.find(change.to);
}

// The map cannot change without a majority of its voters. So if a survey misses that majority, either the
// change fails anyway, or the surveying host is the one that was cut off.
[[nodiscard]] inline bool is_credible(const survey_result& survey, const configuration& directory) {
  const auto is_up = [&survey](const member& m) { return std::optional<bool>(!survey.facts.is_down(m.id)); };
  return count_votes(directory, is_up) == vote_result::won;
}

// Returns a number that changes if the change's subject leaves and comes back.
CONFMAN_DECL std::uint64_t shard_controller::subject_of(const shard_map& map,
                                                        const shard_change& change) const {
  if (change.what == shard_change::action::move) {
    const shard_replica* const from = map.shards[change.partition].find(change.host);
    return from ? from->generation : ~std::uint64_t{0};
  }
  const member* const listed = meta_->core().members().find_member(change.host);
  return listed ? listed->incarnation.value() : ~std::uint64_t{0};
}

CONFMAN_DECL result<shard_map> shard_controller::plan(request& r, const shard_map& from,
                                                      const survey_result& survey) const {
  const shard_change& change = r.operation->change;
  if (change.what == shard_change::action::recover) {
    host_recovery_report report;
    result<shard_map> next = begin_recovery(from, change, survey, report);
    // If an edit with an unknown outcome has done the work, its report is the one that describes the losses.
    if (next && !(r.in_doubt && report.partitions.empty())) r.operation->report = std::move(report);
    return next;
  }
  result<shard_map> next = begin_change(from, change, survey.facts);
  if (!next) return next;
  if (failure unsafe =
          check_change(from, *next, change, survey, meta_->core().members(), groups_.options().meta_voters))
    return unsafe;
  return next;
}

// A stale map could refuse a valid change, and stale heartbeats could allow an unsafe one. So each request
// waits for a fresh map and a survey. The edit compares the map's revision, so no change slips in between.
CONFMAN_DECL void shard_controller::begin_requests(shard_map& next) {
  std::vector<std::pair<shard_operation*, failure>> over;
  std::erase_if(requests_, [&](request& r) {
    const survey_result* const survey = r.begun || r.ticket > fresh_ ? nullptr : survey_.recent(r.survey);
    if (!survey || !is_credible(*survey, meta_->core().members())) return false;
    const shard_change& change = r.operation->change;
    const bool recovers = change.what == shard_change::action::recover;
    if (recovers && !covers_recovery(next, change, *survey)) return r.survey = survey_.ask(), false;
    result<shard_map> changed = plan(r, next, *survey);
    if (changed && recovers && !change.force) {
      over.emplace_back(r.operation, failure{});
    } else if (changed) {
      next = *std::move(changed);
      r.sent = true;
      r.subject = subject_of(next, change);
      r.moves = awaited_partitions(next, change).size();
    } else if (!r.in_doubt) {
      r.operation->report = {};
      over.emplace_back(r.operation, changed.error());
    } else if (has_happened(next, change)) {
      r.begun = true;
    } else {
      over.emplace_back(r.operation, unfinished(r, errc::no_leader));
    }
    return !r.sent && !r.begun;
  });
  for (const auto& [operation, outcome] : over) operation->complete(outcome);
}

CONFMAN_DECL failure shard_controller::cancellation_of(const request& r) const {
  using action = shard_change::action;
  const shard_change& change = r.operation->change;
  const errc code = errc::change_undone;
  const shard_host* const listed = map_.find(change.host);
  if (!listed || subject_of(map_, change) != r.subject) return {};
  if (change.what == action::move && !map_.shards[change.partition].find(change.host)->leaving)
    return {
        code,
        "the move was cancelled, and " + host_name(change.host) +
            " keeps the replica; check whether the target host is down, has a stalled disk, or was removed"};
  if (change.what == action::drain && listed->state == host_state::active)
    return {code, "the drain of " + host_name(change.host) + " was cancelled; the host keeps its replicas"};
  if (change.what == action::resume && listed->state != host_state::active)
    return {code, host_name(change.host) + " was resumed, but is now being drained or removed"};
  if (change.what == action::remove && listed->state != host_state::leaving)
    return {code,
            "the removal of " + host_name(change.host) + " was cancelled; the host stays in the cluster"};
  return {};
}

// The end of a change's moves does not prove that it has reached its goal, because they may have got other
// targets, or none.
CONFMAN_DECL failure shard_controller::conclude(const request& r) const {
  const shard_change& change = r.operation->change;
  if (change.what == shard_change::action::recover && !r.operation->report.lost.empty())
    if (const std::string missing = explain_missing_replicas(map_); !missing.empty())
      r.operation->report.what += "\nThe recovery has finished, but " + missing + ".";
  if (change.what == shard_change::action::resume && r.moves != 0 && replicas_on(map_, change.host) == 0 &&
      !facts().works(change.host))
    return {errc::change_undone, host_name(change.host) + " is active again, but has no replicas" +
                                     and_faults(facts()) +
                                     ". Start or repair that host, and call rebalance()"};
  return check_arrival(map_, change);
}

// Returns why the change can't finish without an operator, or an empty text. A host that merely restarts must
// not end the wait.
CONFMAN_DECL std::string shard_controller::obstacle_of(const request& r) {
  const host_facts absent = facts(3 * election());
  if (absent.all_work()) return {};
  std::vector<partition_id> awaited = awaited_partitions(map_, r.operation->change);
  std::erase_if(awaited, [&](partition_id p) { return facts_about(map_, {p}, absent).all_work(); });
  const survey_result* const survey = awaited.empty() ? nullptr : survey_.recent(r.survey);
  if (!survey) return {};
  std::vector<partition_id> lost;
  for (const partition_id p : awaited) {
    if (!is_surveyed(*survey, p, map_.shards[p])) return (void)survey_.ask(), std::string();
    if (!has_majority(*survey, p, map_.shards[p], absent).value_or(true)) lost.push_back(p);
  }
  if (std::string why = explain_lost_majority(map_, lost, *survey); !why.empty()) return why;
  return explain_missing_targets(map_, awaited, facts(target_timeout()), *survey);
}

// Returns nothing while the change must wait. A host that removes itself never learns of the last step.
CONFMAN_DECL std::optional<failure> shard_controller::outcome_of(const request& r) {
  const shard_change& change = r.operation->change;
  if (!r.operation->until_done) return failure{};
  if (revision_ < r.revision) return std::nullopt;
  if (failure cancelled = cancellation_of(r)) return cancelled;
  const bool removes_self = change.what == shard_change::action::remove && change.host == self();
  if (removes_self ? replicas_on(map_, self()) == 0 : change_is_done(map_, change)) return conclude(r);
  const std::string obstacle = obstacle_of(r);
  if (obstacle.empty()) return std::nullopt;
  return failure(errc::timed_out, "the shard map was changed, but the change can't finish: " + obstacle);
}

CONFMAN_DECL std::string shard_controller::progress_of(const request& r) const {
  const std::vector<partition_id> left = awaited_partitions(map_, r.operation->change);
  if (revision_ < r.revision) return "this host has not received the new map yet; check its connections";
  if (left.empty()) return "the directory group has not removed the host yet" + and_faults(facts());
  const std::size_t all = std::max(r.moves, left.size());
  return "replicas are still moving: " + std::to_string(all - left.size()) + " of " + std::to_string(all) +
         " partitions have finished, and the change waits for " + name_partitions(left) +
         and_faults(facts_about(map_, left, facts()));
}

CONFMAN_DECL failure shard_controller::unfinished(const request& r, errc unsent) const {
  if (r.begun) return {errc::timed_out, "the shard map was changed, but " + progress_of(r)};
  if (r.sent || r.in_doubt)
    return {errc::outcome_unknown,
            "the change to the shard map was not confirmed, and may or may not be applied; check the shard "
            "map, or retry"};
  r.operation->report = {};
  if (unsent != errc::no_leader) return failure(unsent);
  if (r.ticket <= fresh_ && meta_->core().leader())
    return {unsent,
            "the shard map wasn't changed: the time ran out while this host was checking which hosts are "
            "alive; retry"};
  const bool recovers = r.operation->change.what == shard_change::action::recover;
  return {
      unsent,
      std::string("the shard map wasn't changed: the directory group has no leader; check that a majority of "
                  "its hosts are running") +
          (recovers ? ". If that majority is permanently lost, use recover_lost_majority() offline" : "")};
}

CONFMAN_DECL void shard_controller::end_requests(bool current) {
  std::vector<std::pair<shard_operation*, failure>> over;
  std::erase_if(requests_, [&](const request& r) {
    std::optional<failure> outcome = current && r.begun ? outcome_of(r) : std::nullopt;
    if (!outcome && groups_.now() < r.operation->deadline) return false;
    over.emplace_back(r.operation, outcome ? *std::move(outcome) : unfinished(r, errc::no_leader));
    return true;
  });
  for (const auto& [operation, outcome] : over) operation->complete(outcome);
}

CONFMAN_DECL void shard_controller::submit(shard_operation& operation) {
  constexpr std::size_t most_requests = 4096;
  if (!groups_.running()) return operation.complete(failure(errc::stopped));
  if (requests_.size() >= most_requests) return operation.complete(failure(errc::busy));
  requests_.push_back({&operation, take_ticket(), survey_.ask()});
  groups_.news = true;
}

CONFMAN_DECL void shard_controller::cancel(std::uint64_t id, std::error_code code) {
  const auto named = [id](const request& r) { return r.operation->id == id; };
  const auto found = std::find_if(requests_.begin(), requests_.end(), named);
  if (found == requests_.end()) return;
  shard_operation* const operation = found->operation;
  requests_.erase(found);
  operation->complete({code, code.message()});
}

CONFMAN_DECL void shard_controller::stop() {
  for (const request& r : std::exchange(requests_, {})) r.operation->complete(unfinished(r, errc::stopped));
}

}  // namespace confman::detail
