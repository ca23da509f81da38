#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/fleet/table.hpp"
#include "confman/detail/rollout/cohorts.hpp"

namespace confman::detail::rollout {

// A relay reports a reader that has moved to another source as lost. Members that have just started may hear
// that before the reader has reconnected.
CONFMAN_DECL fleet::presence judged_presence(const surroundings& at, const fleet::known_process& p) noexcept {
  const bool doubtful = p.state == fleet::presence::lost && p.row->member == 0 && !at.cluster.complete;
  return doubtful ? fleet::presence::unknown : p.state;
}

CONFMAN_DECL const fleet::candidate_report* stage_report(const fleet::process_row& row,
                                                         const running_rollout& one) noexcept {
  for (const fleet::candidate_report& r : row.candidates)
    if (r.rollout == one.stored.shown.id && r.stage_revision == one.stage_revision) return &r;
  return nullptr;
}

class cohort_counter {
 public:
  cohort_counter(const surroundings& at, const running_rollout& one)
      : at_(at), one_(one), jobs_(at, one.stored.shown.planned) {}

  tally run() && {
    at_.rows.for_each([this](const fleet::known_process& p) {
      if (p.row->member != 0 && p.binding && p.state == fleet::presence::live)
        members_.push_back(p.row.get());
      if (made_.refusal.empty()) look_for_refusal(p);
      if (!uses_candidate(p)) return true;
      if (p.state == fleet::presence::lost || is_harmed(p))
        failed_.push_back(&p);
      else if (p.state == fleet::presence::left && !one_.stored.current.lists(p.row->id))
        made_.ended.push_back(p.row.get());
      else if (p.state != fleet::presence::left && p.row->member != 0)
        using_members_.push_back(&p);
      return true;
    });
    for (const cohort_group& group : one_.stored.current.groups) {
      group_tally& sum = made_.groups.emplace_back();
      sum.counts.size = static_cast<std::uint32_t>(group.processes.size()) + group.left;
      sum.counts.left = sum.gone = group.left;
      for (const fleet::process_id id : group.processes) {
        const std::uint64_t member = member_of(id);
        const std::uint32_t open_before = sum.open();
        count(sum, id, member);
        if (member != 0 && sum.open() == open_before) made_.member_open = true;
      }
    }
    for (const fleet::known_process* const p : failed_) count_unlisted(*p, 0);
    for (const fleet::known_process* const p : using_members_)
      if (has_restarted(p->row->id, p->row->member, true)) count_unlisted(*p, p->row->member);
    return std::move(made_);
  }

 private:
  using state = fleet::candidate_state;

  [[nodiscard]] static std::string name_of(const fleet::known_process* p, std::uint64_t member) {
    if (p && !p->row->name.empty()) return p->row->name;
    return member != 0 ? "member " + std::to_string(member) : "an unknown process";
  }

  [[nodiscard]] std::uint64_t member_of(fleet::process_id id) const noexcept {
    for (const cohort_member& one : one_.stored.current.members)
      if (one.process == id) return one.member;
    return 0;
  }

  // A process that was disconnected when the stage began is not in a group, but its refusal counts too.
  void look_for_refusal(const fleet::known_process& p) {
    for (const fleet::candidate_report& r : p.row->candidates) {
      if (r.rollout != one_.stored.shown.id || r.state != state::refused) continue;
      for (const stored_change& next : one_.payload.candidates)
        if (p.speaks_for(next.key)) made_.refusal = name_of(&p, p.row->member) + " refused it: " + r.reason;
    }
  }

  [[nodiscard]] bool uses_candidate(const fleet::known_process& p) const {
    const fleet::candidate_report* const r = report_of(&p);
    if (!r || (r->state != state::in_use && r->state != state::applying)) return false;
    const auto& keys = one_.payload.candidates;
    return std::any_of(keys.begin(), keys.end(),
                       [&p](const stored_change& c) { return p.speaks_for(c.key); });
  }

  // The reason of an exit() is meant only for a leader of release 0.3.0.
  [[nodiscard]] bool is_harmed(const fleet::known_process& p) const noexcept {
    const fleet::candidate_report* const r = report_of(&p);
    return r && r->state != state::refused && r->healthy_before && !r->reason.empty() &&
           fleet::departure_of(*p.row).how != fleet::ending::exit;
  }

  [[nodiscard]] bool holds_servers_slot(fleet::process_id id) const noexcept {
    const std::vector<slot>& slots = one_.stored.gathered.slots;
    return std::any_of(slots.begin(), slots.end(),
                       [id](const slot& s) { return s.holder == id && !s.of_job; });
  }

  // Such a process's failure counts in the group of its catalog, or else in the first.
  void count_unlisted(const fleet::known_process& p, std::uint64_t member) {
    const std::vector<cohort_group>& groups = one_.stored.current.groups;
    if (groups.empty() || one_.stored.current.lists(p.row->id)) return;
    std::size_t own = 0;
    for (std::size_t i = 0; i < groups.size(); ++i)
      if (groups[i].catalog == p.row->catalog) own = i;
    ++made_.groups[own].counts.size;
    count(made_.groups[own], p.row->id, member);
  }

  [[nodiscard]] const fleet::candidate_report* report_of(const fleet::known_process* p) const noexcept {
    return p && p->binding ? stage_report(*p->row, one_) : nullptr;
  }

  // Returns whether the member runs under another process id, although the old process has not left.
  [[nodiscard]] bool has_restarted(fleet::process_id id, std::uint64_t member, bool heard) const {
    return std::any_of(members_.begin(), members_.end(), [&](const fleet::process_row* row) {
      return row->member == member && row->id != id && (!heard || row->first_revision >= one_.stage_revision);
    });
  }

  void count(group_tally& sum, fleet::process_id id, std::uint64_t member) {
    const fleet::known_process* const p = at_.rows.find(id);
    const fleet::presence seen = p ? judged_presence(at_, *p) : fleet::presence::unknown;
    const fleet::candidate_report* const r = report_of(p);
    const auto add = [&](std::uint32_t& number, std::string& first, std::string_view detail) {
      ++number;
      if (first.empty()) first = name_of(p, member).append(detail.empty() ? "" : ": ").append(detail);
    };
    const bool checked = r && r->state == state::accepted && one_.stored.current.rule.trial;
    if (checked && seen != fleet::presence::left) return void(++sum.done);
    const bool restarted =
        seen != fleet::presence::left && has_restarted(id, member, seen == fleet::presence::live);
    const bool is_trial = one_.stored.current.rule.trial;
    const fleet::ending how = p ? fleet::departure_of(*p->row).how : fleet::ending::stop;
    const bool threw = !is_trial && how == fleet::ending::exception;
    // A trial has no slots, so a `check` function that calls exit() must end it.
    const bool died =
        restarted || seen == fleet::presence::lost || (is_trial && !checked && how != fleet::ending::stop);
    made_.has_abrupt_end = made_.has_abrupt_end || died;
    if (member != 0 && (died || threw))
      made_.lost_member = name_of(p, member) +
                          (threw       ? " has ended with an exception"
                           : restarted ? " has restarted without a known shutdown"
                                       : " is lost") +
                          ", and it is a member of the cluster";
    if (threw) return add(sum.counts.lost, sum.first_lost, "an exception has ended it");
    // Harm comes first, so that a process that stops because of it is not replaced by the next victim.
    if (r && is_harmed(*p)) return add(sum.counts.unhealthy, sum.first_unhealthy, r->reason);
    // After all members have restarted, an orderly stop looks like a crash that the candidate has caused.
    if (restarted && !p)
      return add(sum.counts.lost, sum.first_lost,
                 "it has restarted, and no running member saw how it stopped");
    if (died) return add(sum.counts.lost, sum.first_lost, {});
    if (seen == fleet::presence::unknown)
      return add(sum.counts.unknown, sum.first_silent,
                 p ? "its relay or member is gone, so it may be dead or reconnecting"
                   : "the leader has no report from it, so it may be dead or reconnecting");
    if (seen == fleet::presence::left) {
      made_.departed.push_back(id);
      if (!is_trial) made_.ended.push_back(p->row.get());
      if (!is_trial && jobs_.was_job(*p->row) && !holds_servers_slot(id)) {
        made_.jobs.insert(id);
        return void(--sum.counts.size);
      }
      ++sum.counts.left;
      return void(++sum.gone);
    }
    if (!r || p->silent || r->state == state::applying)
      return add(sum.counts.pending, sum.first_silent,
                 p && p->silent ? "its connection has ended or is silent"
                 : r            ? "its callbacks have not returned"
                                : "it has not reported this stage");
    if (r->state == state::in_use) ++sum.counts.in_use;
    if (r->state == state::in_use && r->baked) ++sum.done;
    if (r->state == state::dropped && r->baked) ++sum.gone;
    if (r->state == state::accepted) ++sum.gone;
  }

  const surroundings& at_;
  const running_rollout& one_;
  const job_census jobs_;
  std::vector<const fleet::process_row*> members_;
  std::vector<const fleet::known_process*> failed_, using_members_;
  tally made_;
};

CONFMAN_DECL tally count_cohort(const surroundings& at, const running_rollout& one) {
  return cohort_counter(at, one).run();
}

CONFMAN_DECL cohort_counts tally::total() const noexcept {
  cohort_counts all;
  for (const group_tally& one : groups)
    for (const auto field :
         {&cohort_counts::size, &cohort_counts::in_use, &cohort_counts::pending, &cohort_counts::unhealthy,
          &cohort_counts::lost, &cohort_counts::unknown, &cohort_counts::left})
      all.*field += one.counts.*field;
  return all;
}

}  // namespace confman::detail::rollout
