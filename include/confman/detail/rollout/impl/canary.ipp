#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/map/system_state.hpp"
#include "confman/detail/rollout/canary.hpp"
#include "confman/detail/rollout/candidate_record.hpp"
#include "confman/detail/rollout/plan.hpp"

namespace confman::detail::rollout {

// An offer is what the `candidate` keys of one rollout mean to this process.
struct canary::offer {
  candidate values{};
  bool included = false;  // The stage's cohort has the process.
  bool named = false;     // Its rule has the process's id.
  bool declared = false;  // A setting of the process reads one of the keys.
  bool usable = false;    // That setting would take the candidate.
  bool outdated = false;  // A key has left its base revision.
  bool leader = false;
  fleet::duration bake{};
};

[[nodiscard]] inline bool is_in_cohort(const candidate_record& stored, std::uint64_t stage_revision,
                                       const process_facts& facts) {
  if (facts.first_revision == 0) return false;
  // A process that the candidate has killed must not take it again when it restarts.
  if (facts.first_revision >= stage_revision) return false;
  if (stored.rule.names(facts.id)) return true;
  // Only the controller knows which members the cluster can spare.
  if (facts.member && stored.rule.share < whole_fleet) return false;
  return stored.rule.matches(stored.rollout, facts.id, facts.labels);
}

CONFMAN_DECL std::map<std::uint64_t, canary::offer> canary::offers_in(const map_view& view,
                                                                      const process_facts& facts) {
  std::map<std::uint64_t, offer> offers;
  may_be_named_ = false;
  scan_system(view, system_key(key_tag::candidate, "/"), [&](const record& found) {
    const auto stored = decode_record<candidate_record>(found.value());
    if (!stored) return true;
    const auto [place, first] = offers.try_emplace(stored->rollout);
    offer& offered = place->second;
    if (first) {
      offered.values = {stored->rollout, found.modify_revision(), stored->rule.trial, {}};
      offered.included = is_in_cohort(*stored, found.modify_revision(), facts);
      offered.named = stored->rule.names(facts.id);
      offered.leader = stored->rule.leader;
      offered.bake = std::chrono::milliseconds(std::min(stored->bake_ms, 2 * max_bake_ms));
    }
    if (!offered.included) {
      if (stored->tests_starts && facts.use_of(plain_key(found.key())) == key_use::followed)
        may_be_named_ = true;
      return true;
    }
    key_change next{plain_key(found.key()), {}, stored->base_revision.value_or(0)};
    const record* const current = view.find(next.key);
    const std::uint64_t revision = current ? current->modify_revision() : 0;
    if (stored->base_revision && revision != next.base_revision) offered.outdated = true;
    const key_use use = facts.use_of(next.key);
    if (use != key_use::undeclared) offered.declared = true;
    if (use == key_use::shadowed && !offered.values.trial) return true;
    if (use != key_use::undeclared) offered.usable = true;
    if (stored->value) next.value.emplace(*stored->value);
    offered.values.changes.push_back(std::move(next));
    return true;
  });
  std::erase_if(offers, [](const auto& one) { return !one.second.declared; });
  return offers;
}

CONFMAN_DECL void canary::begin_stage(taken& mine, const offer& offered, const process_facts& facts,
                                      fleet::instant now) {
  fleet::candidate_report& report = mine.report;
  report.rollout = offered.values.rollout;
  report.stage_revision = offered.values.stage_revision;
  if (report.state == fleet::candidate_state::refused) return;
  // What the candidate has harmed in an earlier stage was healthy before, and so is what it has cured.
  report.healthy_before = facts.unhealthy.empty() || (mine.exposed && report.healthy_before);
  if (report.state != fleet::candidate_state::applying || mine.trial) mine.applied_by = now + offered.bake;
  report.state = fleet::candidate_state::applying;
  report.reason.clear();
  report.baked = false;
  mine.trial = offered.values.trial;
  mine.since = now;
}

CONFMAN_DECL void canary::observe(taken& mine, const offer& offered, const process_facts& facts) {
  using state = fleet::candidate_state;
  fleet::candidate_report& report = mine.report;
  if (report.state == state::refused || report.state == state::accepted) return;
  if (offered.outdated) report.state = state::dropped;
  if (facts.age >= candidate_lease) report.state = state::dropped;
  if (facts.leads && !offered.leader) report.state = state::dropped;
  if (!offered.usable) report.state = state::accepted;
  // The first harm stays in the report, so that neither a recovery nor a dropped candidate hides it.
  if (mine.exposed && report.healthy_before && report.reason.empty()) report.reason = facts.unhealthy;
  if (report.state == state::applying && !mine.trial) mine.exposed = true;
  // A row that merely looks live may be that of a crashed process, so only this report ends a bake.
  const bool survived = facts.health_at >= mine.since + offered.bake;
  if (report.state == state::in_use && survived) report.baked = true;
  if (report.state == state::dropped && (survived || !mine.exposed)) report.baked = true;
}

CONFMAN_DECL std::vector<candidate> canary::update(const map_view& view, const process_facts& facts,
                                                   fleet::instant now) {
  std::map<std::uint64_t, offer> offers = offers_in(view, facts);
  std::erase_if(taken_, [&offers](const auto& one) { return !offers.contains(one.first); });
  const std::map<std::uint64_t, fleet::instant> delayed = std::exchange(delayed_until_, {});
  std::vector<candidate> wanted;
  for (auto& [id, offered] : offers) {
    if (facts.member && !offered.named && !taken_.contains(id)) {
      const fleet::instant until = delayed.contains(id) ? delayed.at(id) : now + unnamed_member_delay;
      if (now < until) {
        delayed_until_[id] = until;
        continue;
      }
    }
    if (!taken_.contains(id) && taken_.size() >= 2 * max_running) continue;
    taken& mine = taken_[id];
    if (mine.report.stage_revision != offered.values.stage_revision) begin_stage(mine, offered, facts, now);
    observe(mine, offered, facts);
    const fleet::candidate_state state = mine.report.state;
    if (state == fleet::candidate_state::applying || state == fleet::candidate_state::in_use)
      wanted.push_back(std::move(offered.values));
  }
  return wanted;
}

CONFMAN_DECL void canary::confirm(std::uint64_t rollout, std::uint64_t stage_revision, fleet::instant now) {
  const auto found = taken_.find(rollout);
  if (found == taken_.end()) return;
  taken& mine = found->second;
  if (mine.report.stage_revision != stage_revision) return;
  if (mine.report.state != fleet::candidate_state::applying) return;
  mine.report.state = mine.trial ? fleet::candidate_state::accepted : fleet::candidate_state::in_use;
  mine.since = now;
}

CONFMAN_DECL void canary::refuse(std::uint64_t rollout, std::string_view reason) {
  const auto found = taken_.find(rollout);
  if (found == taken_.end() || found->second.report.state == fleet::candidate_state::refused) return;
  found->second.report.state = fleet::candidate_state::refused;
  found->second.report.reason = one_line(std::string(reason), fleet::max_reason_bytes);
}

CONFMAN_DECL void canary::drop(std::uint64_t rollout) noexcept {
  const auto found = taken_.find(rollout);
  if (found == taken_.end()) return;
  fleet::candidate_state& state = found->second.report.state;
  if (state == fleet::candidate_state::applying || state == fleet::candidate_state::in_use)
    state = fleet::candidate_state::dropped;
}

CONFMAN_DECL bool canary::may_be_slow(std::uint64_t rollout, fleet::instant now) const noexcept {
  const auto found = taken_.find(rollout);
  return found != taken_.end() && now < found->second.applied_by;
}

CONFMAN_DECL std::vector<fleet::candidate_report> canary::reports() const {
  std::vector<fleet::candidate_report> all;
  all.reserve(taken_.size());
  for (const auto& one : taken_) all.push_back(one.second.report);
  return all;
}

}  // namespace confman::detail::rollout
