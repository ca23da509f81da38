#pragma once

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "confman/detail/fleet/table.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/detail/rollout/cohorts.hpp"
#include "confman/detail/rollout/controller.hpp"
#include "confman/detail/rollout/plan.hpp"
#include "confman/detail/rollout/records.hpp"
#include "confman/detail/rollout/stage_evidence.hpp"
#include "confman/detail/rollout/store.hpp"

namespace confman::detail::rollout {

// A turn decides the next transaction of one rollout.
class controller::turn : stage_evidence {
 public:
  using decision = std::optional<proposal>;

  turn(const surroundings& at, const std::vector<running_rollout>& all, running_rollout one,
       stage_memory& kept)
      : stage_evidence(at, std::move(one), kept), all_(all) {}

  decision run() && {
    // A deposed leader decides nothing. A term from before a restore says nothing about this leader.
    if (stored_.term > at_.cluster.term && !predates_restore(at_, one_)) return {};
    if (const auto reason = reason_to_abort(at_, one_)) return end(phase::aborted, *reason);
    if (kept_.stage_revision != one_.stage_revision)
      kept_ = {one_.stage_revision, at_.now, {}, 0, {}, {}, stored_.term != at_.cluster.term};
    if (stored_.current.groups.empty()) return begin(0, false);
    seen_ = count_cohort(at_, one_);
    take_departures();
    if (voters_ended_ > spare_voters(at_.cluster) && voters_ended_ > 1)
      return end(phase::rolled_back, "most voters have ended together while they used the values");
    // This write fails every transaction that an earlier leader has in flight.
    if (stored_.term != at_.cluster.term) return rewrite();
    shown_.cohort = seen_.total();
    if (!in_trial()) count_ungrouped();
    if (decision over = check_failures()) return over;
    if (decision next = check_evidence()) return next;
    return record_departures();
  }

 private:
  // --- slots

  decision end_after_tries(const slot& last) {
    return end(phase::rolled_back, std::to_string(last.ends) +
                                       " processes in turn have ended while they used " +
                                       "the values (the last was " + last.name + ")");
  }

  [[nodiscard]] bool risks_majority(const cohort& next) const {
    std::set<std::uint64_t> voters;
    add_voters(voters, next, at_.cluster);
    if (voters.empty()) return false;
    voters.merge(absent_voters(at_));
    for (const running_rollout& other : all_)
      if (other.stored.shown.id != shown_.id) add_voters(voters, other.stored.current, at_.cluster);
    return voters.size() > spare_voters(at_.cluster);
  }

  // A strict process waits only briefly in its start, so it is added before the others have baked. One of
  // them may be dead already. The cohort therefore loses nobody, and gains only successors on the same
  // machines.
  decision test_starts() {
    constexpr std::size_t most_named = 64;
    cohort next = stored_.current;
    if (!stored_.tests_starts() || next.rule.share == whole_fleet || stored_.repeats >= max_repeats / 2 ||
        chosen_size() > most_named || open_slots(0).empty())
      return {};
    std::vector<const fleet::process_row*> found = find_successors(at_, one_, jobs_, false);
    for (std::size_t i = 0; i < found.size(); ++i) {
      const fleet::process_row* const row = found[i];
      const slot& open = gathered_.slots[i];
      if (row == nullptr) continue;
      if (!tests_start(*row) || open.ends >= max_tries || row->name != open.name ||
          row->catalog != open.catalog || row->member != open.member || row->member == at_.cluster.leader) {
        found[i] = nullptr;
        continue;
      }
      auto group = std::find_if(next.groups.begin(), next.groups.end(),
                                [&](const auto& g) { return g.catalog == open.catalog; });
      if (group == next.groups.end()) group = next.groups.insert(group, {open.catalog, {}, 1});
      group->processes.insert(std::upper_bound(group->processes.begin(), group->processes.end(), row->id),
                              row->id);
      group->left -= std::min(group->left, 1U);
      if (row->member != 0) next.members.push_back({row->id, row->member});
    }
    if (std::all_of(found.begin(), found.end(), [](const auto* row) { return row == nullptr; })) return {};
    if (!is_fit_cohort(next) || risks_majority(next)) return {};
    next.rule = {};
    for (const cohort_group& group : next.groups)
      next.rule.named.insert(next.rule.named.end(), group.processes.begin(), group.processes.end());
    std::sort(next.rule.named.begin(), next.rule.named.end());
    stored_.current.rule = next.rule;  // No process of it is new.
    next_ = with_successors(found);
    return write_stage(shown_.stage_index, std::move(next), true);
  }

  // A value may harm only some machines, so a holder's own machine gets time to return. If the first one has
  // not, this deployment gives new names, and its further ends must not prolong the wait.
  [[nodiscard]] std::vector<const fleet::process_row*> successors(fleet::duration since_last_end) const {
    if (since_last_end >= fleet::lost_after) return find_successors(at_, one_, jobs_, true);
    std::vector<const fleet::process_row*> own = find_successors(at_, one_, jobs_, false);
    if (at_.now - kept_.first_end.value_or(at_.now) < fleet::lost_after) return own;
    for (std::size_t i = 0; i < own.size(); ++i)
      if (const slot& s = gathered_.slots[i]; s.is_open && !s.of_job)
        return own[i] != nullptr ? own : find_successors(at_, one_, jobs_, true);
    return own;
  }

  // Every holder has baked or left. Returns whether the slots let the stage pass. Otherwise `next` has what
  // to do, which may be to wait for successors.
  bool settle_slots(bool witnessed, decision& next) {
    const std::vector<slot> open = open_slots(0);
    if (open.empty() || (witnessed && tolerates(open, purpose::pass))) return true;
    if (const std::vector<slot> spent = open_slots(max_tries); !spent.empty()) {
      const bool only_silence_remains = witnessed && tolerates(open, purpose::keep_running);
      next = only_silence_remains ? hold(silence_text(nullptr)) : end_after_tries(spent.front());
      return false;
    }
    const fleet::duration waited = at_.now - kept_.last_end.value_or(at_.now);
    const std::vector<const fleet::process_row*> found = successors(waited);
    next_ = with_successors(found);
    std::vector<slot> empty, retried;
    for (std::size_t i = 0; i < found.size(); ++i)
      if (gathered_.slots[i].is_open) (found[i] != nullptr ? retried : empty).push_back(gathered_.slots[i]);
    const fleet::duration patience = std::clamp<fleet::duration>(
        std::chrono::milliseconds(shown_.planned.bake_ms), fleet::lost_after, hold_limit / 2);
    if (!empty.empty() && waited < patience) {
      if (!witnessed) next = hold(empty.front().name + " has ended, and has no successor yet");
      return false;
    }

    std::uint32_t size = seen_.total().size;
    for (const slot& one : empty) {
      if (one.of_job) next_->untested_job = one.name;
      if (one.of_job) continue;
      inherited_ends_ = std::max(inherited_ends_, one.ends);
      if (one.may_stay_empty && witnessed) continue;
      next_->unreplaced += one.ends;
      size = std::min(size, counts_of(program_of(at_, one.catalog)).size);
    }
    if (next_->unreplaced > 1 + tolerated(size)) {
      next = end(phase::rolled_back, std::to_string(next_->unreplaced) + " processes have ended while they " +
                                         "used the values, and were not replaced (such as " +
                                         (empty.empty() ? open : empty).front().name + "). If the fleet is " +
                                         "shrinking, raise --tolerate");
      return false;
    }
    // The other holders have baked.
    next_->slots.clear();
    if (witnessed && tolerates(retried, purpose::pass)) return true;
    for (std::size_t i = 0; i < found.size(); ++i)
      if (found[i] != nullptr)
        next_->slots.push_back({.holder = found[i]->id,
                                .name = found[i]->name,
                                .member = found[i]->member,
                                .catalog = found[i]->catalog,
                                .ends = gathered_.slots[i].ends,
                                .of_job = gathered_.slots[i].of_job});
    next_->is_retry = true;
    return next = repeat(), false;
  }

  // --- the judgement

  [[nodiscard]] static std::string failure_text(const group_tally& group) {
    const std::string of = " of " + std::to_string(group.counts.size);
    const std::string lost = " lost (" + group.first_lost + ")";
    if (group.counts.unhealthy == 0) return std::to_string(group.counts.lost) + of + lost;
    std::string text =
        std::to_string(group.counts.unhealthy) + of + " unhealthy (" + group.first_unhealthy + ")";
    if (group.counts.lost != 0) text += ", " + std::to_string(group.counts.lost) + lost;
    return text;
  }

  decision check_failures() {
    const phase outcome = in_trial() ? phase::unanswered : phase::rolled_back;
    if (!seen_.refusal.empty()) return end(in_trial() ? phase::refused : outcome, seen_.refusal);
    for (const group_tally& group : seen_.groups) {
      // If the others have only left, a repeat would give the value that has harmed all its users new
      // victims.
      const bool nobody_unharmed = group.failed() != 0 && group.done + group.open() == 0;
      if (group.failed() > tolerated(group) || nobody_unharmed) return end(outcome, failure_text(group));
    }
    for (const auto& [hash, group] : ungrouped_)
      if (group.failed() > tolerated(group)) return end(outcome, failure_text(group));
    if (!seen_.lost_member.empty()) return end(outcome, seen_.lost_member);
    if (const std::vector<slot> spent = open_slots(max_tries); !tolerates(spent, purpose::keep_running))
      return end_after_tries(spent.front());
    if (exposes_majority())
      return end(outcome, "after a membership change, the majority needs a canary's vote");
    return {};
  }

  [[nodiscard]] bool exposes_majority() const {
    std::set<std::uint64_t> voters;
    if (!in_trial()) add_voters(voters, stored_.current, at_.cluster);
    if (voters.empty()) return false;
    for (const running_rollout& other : all_)
      if (!other.stored.current.rule.trial) add_voters(voters, other.stored.current, at_.cluster);
    return voters.size() > spare_voters(at_.cluster);
  }

  // The tally's size also counts unlisted processes that have failed, which must not make up for departures.
  [[nodiscard]] std::size_t chosen_size() const noexcept {
    std::size_t size = 0;
    for (const cohort_group& group : stored_.current.groups) size += group.processes.size() + group.left;
    return size;
  }

  decision check_evidence() {
    bool settled = !seen_.member_open;
    bool witnessed = true;
    std::uint32_t gone = 0;
    const group_tally* silent = nullptr;
    for (const group_tally& group : seen_.groups) {
      if (group.failed() + group.open() > tolerated(group)) settled = false;
      if (group.done == 0 && group.open() != 0) settled = false;
      // A program has only jobs if each of three tries has found nothing else.
      const bool has_only_jobs = group.counts.size == 0 && stored_.repeats + 1 >= max_tries;
      if (group.done == 0 && !has_only_jobs) witnessed = false;
      if (group.failed() + group.silent() > tolerated(group)) silent = &group;
      gone += group.gone;
    }
    for (const auto& [hash, group] : ungrouped_) {
      if (group.failed() + group.silent() <= tolerated(group)) continue;
      settled = false;
      silent = &group;
    }
    const fleet::duration elapsed = at_.now - kept_.stage_began;
    const bool baked = in_trial() || elapsed >= std::chrono::milliseconds(stored_.bake_ms());
    if (!kept_.last_end && !open_slots(0).empty()) kept_.last_end = at_.now;
    if (!kept_.first_end) kept_.first_end = kept_.last_end;
    // A repeat takes new canaries, so it waits until the others have shown that they are unharmed.
    if (decision next; settled && !settle_slots(witnessed, next)) return next ? next : test_starts();
    if (settled && (!witnessed || gathered_.is_unproven || (gone != 0 && 2 * gone >= chosen_size())))
      return repeat_for_all();
    if (settled && baked) return pass();
    if (decision next = test_starts()) return next;
    if (in_trial() && elapsed < trial_timeout) return {};
    if (in_trial()) return end(phase::unanswered, silence_text(silent) + " within 5 s");
    if (silent || baked) return hold(silence_text(silent));
    kept_.stuck_since.reset();
    if (shown_.state != phase::holding) return {};
    shown_.state = phase::running;
    shown_.reason.clear();
    return rewrite();
  }

  // A canary may harm others, such as by taking all connections of a shared database.
  decision pass() {
    if (in_trial()) {
      gathered_.tried.clear();
      for (const cohort_group& group : stored_.current.groups) gathered_.tried.push_back(group.catalog);
      return begin(1, false);
    }
    for (const auto& [program, now] : count_health(at_, one_.payload, false)) {
      std::uint32_t before = 0;
      for (const program_health& then : gathered_.health_before)
        if (then.program == program) before = then.unhealthy;
      if (now.unhealthy <= before + tolerated(now.processes)) continue;
      const std::string reason = std::to_string(now.unhealthy) + " of " + std::to_string(now.processes) +
                                 " processes of " + program + " are unhealthy (" + now.example + "), and " +
                                 std::to_string(before) + " were at the start";
      const fleet::instant since = kept_.unhealthy_since.value_or(at_.now);
      kept_.unhealthy_since = since;
      if (at_.now - since < std::chrono::milliseconds(shown_.planned.bake_ms)) return hold(reason);
      return end(phase::rolled_back, reason);
    }
    kept_.unhealthy_since.reset();
    if (is_at_pause(shown_) && gathered_.continued_at != shown_.stage_index) return wait_for_operator();
    if (shown_.stage_index + 1 == shown_.planned.stages.size() && has_unchecked_catalog())
      return repeat_for_all();
    return begin(shown_.stage_index + 1, false);
  }

  // A pause may last for days, so each restart that has passed gives the tries back.
  decision wait_for_operator() {
    kept_.stuck_since.reset();
    // An open slot stays, because its holder's last row would open it again.
    if (std::erase_if(gathered_.slots, [](const slot& s) { return !s.is_open; }) == 0 && is_paused(shown_))
      return {};
    gathered_.is_retry = false;
    gathered_.excused.clear();
    stored_.repeats = gathered_.unassigned_ends = 0;
    shown_.state = phase::running;
    shown_.reason = paused_text;
    return rewrite();
  }

  // Only a process can run the `check` functions of a version that has appeared during the last stage.
  [[nodiscard]] bool has_unchecked_catalog() const {
    std::set<const program_catalog*> checking;
    for (const stored_change& one : one_.payload.candidates)
      for (const auto* const setting : at_.catalogs.settings_over(one.key))
        for (const catalog::declarer& by : setting->second.by)
          if (by.setting->has_check) checking.insert(by.program);
    const auto content_of = [this](const cohort_group& group) {
      const catalog::entry* const found = at_.catalogs.find(group.catalog);
      return found != nullptr ? found->content.get() : nullptr;
    };
    for (const cohort_group& group : stored_.current.groups) checking.erase(content_of(group));
    if (checking.empty() || shown_.planned.forced) return false;
    const std::vector<cohort_group> now = choose_cohort(at_, one_, shown_.stage_index, {}).chosen.groups;
    return std::any_of(now.begin(), now.end(),
                       [&](const auto& group) { return checking.contains(content_of(group)); });
  }

  [[nodiscard]] std::string silence_text(const group_tally* group) const {
    for (const group_tally& one : seen_.groups)
      if (!group && one.silent() != 0) group = &one;
    if (!group) return "the cohort has not reported the end of its bake";
    return std::to_string(group->silent()) + " of " + std::to_string(group->counts.size) +
           " did not answer (" + group->first_silent + ")";
  }

  decision hold(const std::string& reason) {
    const fleet::instant since = kept_.stuck_since.value_or(at_.now);
    kept_.stuck_since = since;
    if (shown_.planned.trial_only && at_.now - since >= trial_timeout) return end(phase::unanswered, reason);
    if (at_.now - since >= hold_limit)
      return end(phase::rolled_back, "it was on hold for 10 minutes: " + reason);
    if (at_.now - since < hold_delay) return {};
    // The cause may change, as when a silent process becomes unknown. Each update costs a log entry.
    const std::string text = one_line(reason, 1024);
    const bool changed = std::exchange(shown_.reason, text) != text;
    if (shown_.state == phase::holding && (!changed || at_.now - kept_.proposed_at < fleet::lost_after))
      return {};
    shown_.state = phase::holding;
    return rewrite();
  }

  // A holder that has not baked keeps its slot, because the value may have ended its predecessors.
  decision repeat_for_all() {
    if (!next_) next_ = gathered_;
    std::erase_if(next_->slots, [this](const slot& s) {
      const fleet::known_process* const p = at_.rows.find(s.holder);
      const fleet::candidate_report* const r = p != nullptr ? stage_report(*p->row, one_) : nullptr;
      const bool has_passed = r != nullptr && r->state == fleet::candidate_state::in_use && r->baked;
      return s.is_open || s.of_job || has_passed;
    });
    next_->is_retry = false;
    return repeat();
  }

  decision repeat() {
    if (stored_.repeats < max_repeats) return begin(shown_.stage_index, true);
    return end(in_trial() ? phase::unanswered : phase::rolled_back,
               "too many canaries left or gave up the candidate, in " + std::to_string(max_repeats + 1) +
                   " attempts at this stage");
  }

  [[nodiscard]] bool adds_nobody(const cohort& next) const {
    const std::vector<cohort_group>& before = stored_.current.groups;
    return std::all_of(next.groups.begin(), next.groups.end(), [&before](const cohort_group& group) {
      return std::any_of(before.begin(), before.end(), [&group](const cohort_group& old) {
        return std::includes(old.processes.begin(), old.processes.end(), group.processes.begin(),
                             group.processes.end());
      });
    });
  }

  // Returns whether a live process has a catalog that is not stored yet, and may therefore declare a key.
  [[nodiscard]] bool lacks_catalog() const {
    bool lacks = false;
    at_.rows.for_each([&](const fleet::known_process& p) {
      lacks = p.binding && p.state == fleet::presence::live && !p.silent && p.row->catalog != 0 &&
              at_.catalogs.find(p.row->catalog) == nullptr;
      return !lacks;
    });
    return lacks;
  }

  // A trial waits briefly for a program that is reconnecting or still sending its catalog, because only that
  // one has its checks. The time counts from when the trial could first begin, which is late after a hold and
  // for a repeat.
  [[nodiscard]] bool trial_waits(const choice& next) {
    if (next.chosen.groups.empty() || (!next.awaits_catalog && !lacks_catalog())) {
      kept_.awaiting_since.reset();
      return false;
    }
    const fleet::instant since = kept_.awaiting_since.value_or(at_.now);
    kept_.awaiting_since = since;
    return at_.now - since < fleet::silent_after;
  }

  // Makes candidates of the keys that a catalog has declared since the start. Returns whether there are any.
  bool adopt_declared_keys() {
    payload_record& payload = one_.payload;
    const std::size_t before = payload.candidates.size();
    std::vector<stored_change> others;
    for (const stored_change& one : payload.undeclared)
      (at_.catalogs.settings_over(one.key).empty() ? others : payload.candidates).push_back(one);
    payload.undeclared = std::move(others);
    return payload.candidates.size() != before;
  }

  [[nodiscard]] bool candidates_fit() const {
    std::size_t bytes = 0;
    for (const stored_change& one : one_.payload.candidates)
      bytes += one.key.size() + one.value.value_or("").size();
    return one_.payload.candidates.size() <= candidate_limit.keys && bytes <= candidate_limit.bytes;
  }

  // Begins the first stage from `index` on that has something to show, or else promotes. If there are new
  // candidates, it returns to the trial, because no process has tested the whole change.
  decision begin(std::size_t index, bool repeated) {
    adopted_ = adopt_declared_keys();
    if (adopted_ && !candidates_fit())
      return end(phase::aborted,
                 "programs have declared more of its keys since the start, so it exceeds the limit for the "
                 "settings of one rollout. Split the change");
    if (adopted_) {
      index = 0;
      evidence& kept = next_ ? *next_ : gathered_;
      kept.continued_at = 0;
      kept.tested_jobs.clear();
    }
    const plan& planned = shown_.planned;
    const bool proven = !in_trial() && !repeated && !adopted_;
    const bool complete = at_.cluster.complete;
    voters_at_risk risk{{}, absent_voters(at_)};
    for (const running_rollout& other : all_)
      if (other.stored.shown.id != shown_.id) add_voters(risk.exposed, other.stored.current, at_.cluster);
    for (; index < planned.stages.size(); ++index) {
      choice next =
          choose_cohort(at_, one_, index, risk, repeated && next_ ? next_->slots : std::vector<slot>());
      const bool nobody = next.chosen.groups.empty();
      if (index == 0 && trial_waits(next)) return {};
      if (index == 0 && !nobody) return write_stage(index, std::move(next.chosen), repeated);
      // A cohort that is chosen now would leave out processes that are only reconnecting.
      if (!complete || next.returning > tolerated(next.available)) return hold("processes are unreachable");
      if (index == 0 && planned.trial_only) return end(phase::accepted, std::string(unchecked_text));
      if (index == 0) continue;
      if (next.cut_off) return hold("most processes of a program are unreachable");
      if (proven && adds_nobody(next.chosen) && !planned.stages[index].is_pause()) continue;
      if (!nobody) return write_stage(index, std::move(next.chosen), repeated && index == shown_.stage_index);
      if (inherited_ends_ != 0 && repeated)
        return end(phase::rolled_back,
                   "its canary has ended while it used the values, was not replaced, and no other process is "
                   "a safe canary");
      if (next.available == 0) return hold("no running process follows the keys");
      if (!planned.forced || !in_trial() || planned.stages[index].is_pause())
        return hold(
            "no canary is safe, because the majority needs every running voter: start the other voters, or "
            "abort the rollout and write the change without stages (--now, or now=1 over HTTP)");
    }
    if (planned.trial_only) return end(phase::accepted, "");
    const std::string& job = (next_ ? *next_ : gathered_).untested_job;
    proposal made{shown_.id, {}, phase::promoted};
    if (!job.empty())
      made.reason = "jobs such as " + job + " have not tested the values, because they end too soon";
    made.write = checked_promotion(at_, one_, made.state, made.reason);
    return made;
  }

  decision write_stage(std::size_t index, cohort next, bool repeated) {
    fit_slots(next, repeated);
    if (stored_.current.groups.empty())
      for (const auto& [program, now] : count_health(at_, one_.payload, true))
        gathered_.health_before.push_back({program, now.unhealthy});
    stored_.repeats = repeated ? stored_.repeats + 1 : 0;
    stored_.current = std::move(next);
    shown_.stage_index = static_cast<std::uint32_t>(index);
    shown_.state = phase::running;
    shown_.reason.clear();
    shown_.changed_at = at_.wall_time;
    proposal made = rewrite();
    add_candidates(made.write, stored_, one_.payload);
    if (adopted_) put_system(made.write, record_key(payload_prefix, shown_.id), encode_record(one_.payload));
    std::set<std::uint64_t> voters;
    add_voters(voters, stored_.current, at_.cluster);
    if (voters.empty()) return made;
    // Otherwise two rollouts could each take the last spare voter.
    const record* const counter = find_system(at_.view, counter_key);
    expect_system(made.write, counter_key, counter ? counter->modify_revision() : 0);
    for (const running_rollout& other : all_)
      expect_system(made.write, record_key(running_prefix, other.stored.shown.id), other.revision);
    return made;
  }

  [[nodiscard]] bool member_has_just_left() const {
    bool found = false;
    at_.rows.for_each([&](const fleet::known_process& p) {
      found = p.row->member != 0 && p.state == fleet::presence::left &&
              at_.now - p.absent_since < fleet::silent_after;
      return !found;
    });
    return found;
  }

  // The record lists the cohort, so a large one is written less often. But a member that restarts forgets who
  // has left, and a quick rolling restart makes all of them forget within that pause.
  decision record_departures() {
    if (seen_.departed.empty() && !has_new_slot_ && !has_other_suspects_) return {};
    const fleet::duration pause = std::chrono::milliseconds(500 + shown_.cohort.size / 4);
    if (at_.now - kept_.proposed_at < pause && !member_has_just_left()) return {};
    return rewrite();
  }

  proposal rewrite() {
    stored_.term = at_.cluster.term;

    proposal made{shown_.id, {}, shown_.state, shown_.reason};
    const std::string key = record_key(running_prefix, shown_.id);
    expect_system(made.write, key, one_.revision);
    put_system(made.write, key, encode_record(stored_));
    return made;
  }

  decision end(phase state, std::string reason) {
    if (state == phase::rolled_back && seen_.has_abrupt_end)
      reason += ". The cause may also be a signal that the program does not handle, such as SIGTERM";
    if (state == phase::rolled_back && !gathered_.started_with_values.empty())
      reason += ". Restart " + gathered_.started_with_values + " if it reads the values only at its start";
    return proposal{shown_.id, end_transaction(at_.view, one_, state, reason, at_.wall_time), state,
                    one_line(reason, 1024)};
  }

  const std::vector<running_rollout>& all_;
  bool adopted_ = false;  // The payload has candidates that are not stored yet.
};

CONFMAN_DECL std::vector<proposal> controller::step(const surroundings& at) {
  constexpr fleet::duration retry_after = std::chrono::seconds(2);
  // A new leader has not watched the stage, so it starts the bake again.
  if (std::exchange(term_, at.cluster.term) != at.cluster.term) memories_.clear();
  const std::vector<running_rollout> all = load_all_running(at.view);
  std::map<std::uint64_t, stage_memory> remaining;
  std::vector<proposal> proposals;
  for (const running_rollout& one : all) {
    stage_memory& kept = remaining[one.stored.shown.id] = memories_[one.stored.shown.id];
    if (kept.proposed_for == one.revision && at.now - kept.proposed_at < retry_after) continue;
    std::optional<proposal> next = turn(at, all, one, kept).run();
    if (!next) continue;
    kept.proposed_for = one.revision;
    kept.proposed_at = at.now;
    proposals.push_back(std::move(*next));
  }
  memories_ = std::move(remaining);
  return proposals;
}

CONFMAN_DECL void controller::failed(std::uint64_t rollout) {
  if (const auto found = memories_.find(rollout); found != memories_.end()) found->second.proposed_for = 0;
}

}  // namespace confman::detail::rollout
