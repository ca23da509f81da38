// This class works out what the processes' rows prove about a stage. The controller decides from it.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/fleet/table.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/detail/rollout/cohorts.hpp"
#include "confman/detail/rollout/plan.hpp"
#include "confman/detail/rollout/records.hpp"
#include "confman/detail/rollout/slots.hpp"

namespace confman::detail::rollout {

// It changes only its own copy of the rollout. Lifetime: it serves one decision.
class stage_evidence {
 protected:
  static constexpr std::size_t most_remembered = 64;  // The record lists at most so many names or ids.

  stage_evidence(const surroundings& at, running_rollout one, stage_memory& kept)
      : at_(at), one_(std::move(one)), kept_(kept), jobs_(at, shown_.planned) {}

  [[nodiscard]] bool in_trial() const noexcept { return shown_.stage_index == 0; }
  [[nodiscard]] std::uint32_t tolerated(std::size_t of) const noexcept {
    return static_cast<std::uint32_t>(std::uint64_t{of} * shown_.planned.tolerance / whole_fleet);
  }
  [[nodiscard]] std::uint32_t tolerated(const group_tally& group) const noexcept {
    return in_trial() ? 0 : tolerated(group.counts.size);
  }

  // --- slots

  // Every write of the record includes the departures.
  void take_departures() {
    if (!std::exchange(gathered_.is_kept, true))
      for (const cohort_group& group : stored_.current.groups) gathered_.is_unproven |= group.left != 0;
    for (const fleet::process_row* const row : seen_.ended) take_end(*row);
    const std::set<fleet::process_id> departed(seen_.departed.begin(), seen_.departed.end());
    for (cohort_group& group : stored_.current.groups) {
      std::erase_if(group.processes, [this](fleet::process_id id) { return seen_.jobs.contains(id); });
      group.left += static_cast<std::uint32_t>(std::erase_if(
          group.processes, [&departed](fleet::process_id id) { return departed.contains(id); }));
    }
    std::erase_if(stored_.current.members,
                  [&departed](const cohort_member& one) { return departed.contains(one.process); });
    std::erase_if(gathered_.slots, [this](const slot& s) { return s.of_job && has_tested_jobs(s.catalog); });
  }

  [[nodiscard]] bool has_tested_jobs(fleet::catalog_hash hash) const {
    return is_among(gathered_.tested_jobs, hash);
  }

  void take_end(const fleet::process_row& row) {
    std::vector<slot>& slots = gathered_.slots;
    const auto held =
        std::find_if(slots.begin(), slots.end(), [&](const slot& s) { return s.holder == row.id; });
    const bool is_held = held != slots.end();
    if (is_held && held->is_open) return;
    const fleet::candidate_report* const report = stage_report(row, one_);
    const bool has_baked = report != nullptr && report->baked;
    slot open = slot_of(at_, row);
    open.may_stay_empty = open.may_stay_empty || (has_baked && is_at_pause(shown_));
    open.of_job = is_held ? held->of_job : jobs_.was_job(row);
    open.ends = 1 + (is_held ? held->ends : 0);
    if (is_held) slots.erase(held);
    if (open.of_job && (has_baked || fleet::departure_of(row).survived) && !has_tested_jobs(row.catalog))
      gathered_.tested_jobs.push_back(row.catalog);
    // A pause is there for restarts, so their successors must show the effect.
    const bool awaits_successor = is_at_pause(shown_) && !open.of_job;
    if (has_baked && !awaits_successor) return;
    if (is_among(at_.cluster.voters, row.member) && !gathered_.is_retry) ++voters_ended_;
    if (open.of_job && !is_held) {
      const auto stands_for_it = [&](const slot& s) { return s.of_job && s.catalog == row.catalog; };
      if (has_tested_jobs(row.catalog) || std::any_of(slots.begin(), slots.end(), stands_for_it)) return;
      if (!jobs_.can_test(row)) {
        // A server that has restarted twice looks like a job, so the next canary has one try less.
        if (stored_.current.rule.names(row.id))
          gathered_.unassigned_ends = std::max(gathered_.unassigned_ends, 1U);
        return void(gathered_.untested_job = row.name);
      }
    }
    if (gathered_.is_retry && !is_held && !awaits_successor) {
      if (stored_.current.lists(row.id) && gathered_.excused.size() < most_remembered)
        gathered_.excused.push_back(row.name);
      return;
    }
    if (!open.of_job) open.ends += static_cast<std::uint32_t>(std::erase(gathered_.excused, row.name));
    // The holder may have been the awaited process of a slot that was open from the beginning.
    std::erase_if(slots, [&](const slot& s) {
      return s.is_open && s.ends == 0 && s.name == row.name &&
             program_of(at_, s.catalog) == program_of(at_, row.catalog);
    });
    slots.push_back(std::move(open));
    has_new_slot_ = true;
    if (is_paused(shown_)) shown_.reason.clear();
    kept_.last_end = at_.now;
  }

  // A deployment changes catalogs, so the tolerance of slots is that of their program.
  [[nodiscard]] cohort_counts counts_of(std::string_view program) const {
    cohort_counts sum;
    for (std::size_t i = 0; i < seen_.groups.size(); ++i) {
      if (program_of(at_, stored_.current.groups[i].catalog) != program) continue;
      sum.size += seen_.groups[i].counts.size;
      sum.lost += seen_.groups[i].failed();
      sum.pending += seen_.groups[i].silent();
    }
    return sum;
  }

  // A silent process prevents a pass but causes no rollback, because it may still report.
  enum class purpose : std::uint8_t { pass, keep_running };

  [[nodiscard]] bool tolerates(const std::vector<slot>& open, purpose to) const {
    std::map<std::string_view, std::uint32_t> ends;
    for (const slot& one : open) {
      if (one.member != 0 || one.of_job) return false;
      ++ends[program_of(at_, one.catalog)];
    }
    return std::all_of(ends.begin(), ends.end(), [this, to](const auto& of) {
      const cohort_counts all = counts_of(of.first);
      return of.second + all.lost + (to == purpose::pass ? all.pending : 0) <= tolerated(all.size);
    });
  }

  [[nodiscard]] std::vector<slot> open_slots(std::uint32_t least_ends) const {
    std::vector<slot> open = gathered_.slots;
    std::erase_if(open, [&](const slot& s) { return !s.is_open || s.ends < least_ends; });
    return open;
  }

  // Returns the evidence for a repeat in which the successors hold their slots.
  [[nodiscard]] evidence with_successors(const std::vector<const fleet::process_row*>& found) const {
    evidence next = gathered_;
    for (std::size_t i = 0; i < found.size(); ++i) {
      if (found[i] == nullptr) continue;
      next.slots[i].holder = found[i]->id;
      next.slots[i].is_open = false;
      if (tests_start(*found[i])) next.started_with_values = found[i]->name;
    }
    return next;
  }

  [[nodiscard]] bool tests_start(const fleet::process_row& row) const {
    const catalog::entry* const own = at_.catalogs.find(row.catalog);
    return stored_.tests_starts() && own != nullptr && own->content->strict;
  }

  // The leader or the catalogs may have changed since the cohort was chosen.
  [[nodiscard]] bool is_fit_cohort(const cohort& kept) const {
    for (const cohort_member& one : kept.members)
      if (one.member == at_.cluster.leader) return false;
    const choice fresh = choose_cohort(at_, one_, shown_.stage_index, {});
    if (fresh.cut_off || fresh.returning > tolerated(fresh.available)) return false;
    const std::vector<cohort_group>& wanted = fresh.chosen.groups;
    return std::all_of(wanted.begin(), wanted.end(), [&kept](const cohort_group& group) {
      return std::any_of(kept.groups.begin(), kept.groups.end(), [&group](const cohort_group& own) {
        return own.catalog == group.catalog && !own.processes.empty();
      });
    });
  }

  // A successor that is no safe canary gives its remaining tries to the processes that replace it.
  void fit_slots(const cohort& next, bool repeated) {
    if (next_) gathered_ = *std::exchange(next_, std::nullopt);
    gathered_.is_kept = true;
    gathered_.is_unproven = false;
    gathered_.suspects.clear();
    if (!repeated) gathered_.excused.clear();
    if (!repeated || gathered_.slots.empty()) gathered_.is_retry = false;
    const std::uint32_t unassigned = std::exchange(gathered_.unassigned_ends, 0);
    if (!repeated) {
      const bool is_last = next.rule.share == whole_fleet;
      gathered_.slots = is_last ? slots_between_holders(at_, next, jobs_) : std::vector<slot>();
      return;
    }
    std::set<fleet::process_id> chosen, holders;
    for (const cohort_group& group : next.groups)
      chosen.insert(group.processes.begin(), group.processes.end());
    // A successor may itself have been replaced, although its row still looks live.
    for (slot& s : gathered_.slots)
      for (auto id = chosen.begin(); id != chosen.end() && !s.is_open && !chosen.contains(s.holder); ++id)
        if (const fleet::known_process* const p = at_.rows.find(*id);
            p != nullptr && s.member != 0 && p->row->member == s.member)
          s.holder = *id;
    std::erase_if(gathered_.slots, [&](const slot& s) {
      if (s.is_open || chosen.contains(s.holder)) return holders.insert(s.holder), false;
      return inherited_ends_ = std::max(inherited_ends_, s.ends), true;
    });
    const std::uint32_t ends = std::max(inherited_ends_, unassigned);
    const std::size_t before = gathered_.slots.size();
    const bool picks_canaries = !next.rule.trial && next.rule.share < whole_fleet;
    for (const fleet::process_id id : next.rule.named)
      if (picks_canaries && chosen.contains(id) && !holders.contains(id) && !stored_.current.rule.names(id))
        gathered_.slots.push_back({.holder = id, .ends = ends});
    if (gathered_.slots.size() == before) gathered_.unassigned_ends = ends;
    if (gathered_.slots.empty()) gathered_.is_retry = false;
  }

  // --- processes outside the groups

  // In a rolling restart, the last report of a member or of a reader below it may never arrive.
  [[nodiscard]] static bool may_have_left(const fleet::known_process& p) noexcept {
    return p.row->member != 0 || p.state == fleet::presence::unknown;
  }

  // Returns whether the process may still have run when the stage began. If the leader does not know when
  // that was, it suspects each process that has started during the rollout.
  [[nodiscard]] bool may_have_seen_stage(const fleet::known_process& p) const {
    if (p.state == fleet::presence::live || p.absent_since + fleet::silent_after >= kept_.stage_began)
      return true;
    if (!kept_.inherited || may_have_left(p)) return false;
    const record* const start = find_system(at_.view, record_key(payload_prefix, shown_.id));
    return start != nullptr && p.row->first_revision >= start->modify_revision();
  }

  // Returns whether the process may have taken this stage's candidate, although no group lists it.
  [[nodiscard]] bool is_ungrouped_user(const fleet::known_process& p) const {
    const fleet::process_row& row = *p.row;
    const cohort& current = stored_.current;
    if (p.state == fleet::presence::left || stored_.current.lists(row.id)) return false;
    if (is_among(gathered_.suspects, row.id)) return true;
    for (const cohort_group& group : current.groups)
      if (group.catalog == row.catalog && may_have_left(p)) return false;
    if (!may_have_seen_stage(p)) return false;
    if (row.first_revision == 0 || row.first_revision >= one_.stage_revision) return false;
    if (row.member != 0 && current.rule.share < whole_fleet) return false;
    if (!current.rule.names(row.id) && !current.rule.matches(shown_.id, row.id, row.labels)) return false;
    for (const fleet::candidate_report& r : row.candidates)
      if (r.rollout == shown_.id && r.stage_revision == one_.stage_revision)
        if (r.state == fleet::candidate_state::accepted) return false;
    const bool known = at_.catalogs.find(row.catalog) != nullptr;
    const std::vector<stored_change>& keys = one_.payload.candidates;
    return std::any_of(keys.begin(), keys.end(), [&](const stored_change& c) {
      return p.speaks_for(c.key) && (!known || at_.catalogs.declares(row.catalog, c.key));
    });
  }

  // A process takes a candidate by its label or share even if the leader lacked its row or catalog when the
  // stage began, and it may die before it reports that. The tolerance is that of its whole catalog.
  void count_ungrouped() {
    for (const cohort_group& group : stored_.current.groups)
      ungrouped_[group.catalog].counts.size = static_cast<std::uint32_t>(group.processes.size()) + group.left;
    std::vector<fleet::process_id> suspects;
    at_.rows.for_each([&](const fleet::known_process& p) {
      if (!is_ungrouped_user(p)) return true;
      group_tally& sum = ungrouped_[p.row->catalog];
      ++sum.counts.size;
      if (judged_presence(at_, p) == fleet::presence::lost) {
        if (sum.counts.lost++ == 0) sum.first_lost = p.row->name;
      } else if (p.state != fleet::presence::live || p.silent) {
        if (sum.counts.pending++ == 0) sum.first_silent = p.row->name + ": it may be dead or reconnecting";
      } else {
        return true;
      }
      if (p.row->member == 0) suspects.push_back(p.row->id);
      return true;
    });
    for (const fleet::process_id id : gathered_.suspects) {
      if (at_.rows.find(id) != nullptr) continue;
      group_tally& sum = ungrouped_[stored_.current.groups.front().catalog];
      ++sum.counts.size;
      if (sum.counts.pending++ == 0)
        sum.first_silent = "a process that was silent before the members restarted";
      suspects.push_back(id);
    }
    // If all members restart, nothing else shows that these processes were silent or lost.
    std::sort(suspects.begin(), suspects.end());
    if (suspects.size() > most_remembered) suspects.resize(most_remembered);
    has_other_suspects_ = suspects != gathered_.suspects;
    gathered_.suspects = std::move(suspects);
  }

  const surroundings& at_;
  running_rollout one_;
  stage_memory& kept_;
  rollout_record& stored_ = one_.stored;
  status& shown_ = one_.stored.shown;
  evidence& gathered_ = one_.stored.gathered;
  const job_census jobs_;
  tally seen_;
  std::optional<evidence> next_;      // It takes effect with the next stage or repeat.
  std::uint32_t inherited_ends_ = 0;  // A new canary of that repeat has used so many tries.
  std::size_t voters_ended_ = 0;      // This many voters have left since the last write of the record.
  bool has_new_slot_ = false, has_other_suspects_ = false;
  std::map<fleet::catalog_hash, group_tally> ungrouped_;
};

}  // namespace confman::detail::rollout
