#pragma once

#include <algorithm>
#include <map>
#include <string_view>
#include <tuple>
#include <utility>

#include "confman/detail/fleet/table.hpp"
#include "confman/detail/rollout/cohorts.hpp"

namespace confman::detail::rollout {

CONFMAN_DECL void add_voters(std::set<std::uint64_t>& voters, const cohort& of,
                             const cluster_facts& cluster) {
  if (of.rule.share >= whole_fleet) return;
  for (const cohort_member& one : of.members)
    if (is_among(cluster.voters, one.member)) voters.insert(one.member);
}

CONFMAN_DECL std::set<std::uint64_t> absent_voters(const surroundings& at) {
  std::map<std::uint64_t, bool> present;
  at.rows.for_each([&present](const fleet::known_process& p) {
    if (p.row->member != 0) present[p.row->member] |= p.state == fleet::presence::live && !p.silent;
    return true;
  });
  for (const std::uint64_t member : at.cluster.unreachable) present[member] = false;
  std::set<std::uint64_t> absent;
  for (const auto& [member, here] : present)
    if (!here && is_among(at.cluster.voters, member)) absent.insert(member);
  return absent;
}

class cohort_chooser {
 public:
  cohort_chooser(const surroundings& at, const running_rollout& one, std::size_t index, voters_at_risk risk)
      : at_(at),
        one_(one),
        shown_(one.stored.shown),
        before_(one.stored.current),
        risk_(std::move(risk)),
        jobs_(at, shown_.planned) {
    cohort_rule& rule = made_.chosen.rule;
    rule.trial = index == 0;
    for (std::size_t i = rule.trial ? 0 : 1; i <= index; ++i) {
      const stage& next = shown_.planned.stages[i];
      if (next.kind == stage_kind::label && !next.is_pause()) rule.labels.push_back({next.label, next.value});
      if (next.kind == stage_kind::share) rule.share = next.amount;
      if (next.kind == stage_kind::count) count_ = next.amount;
      if (next.kind != stage_kind::label) every_catalog_ = true;
    }
    // A plain write would run the checks on every member anyway.
    rule.leader = rule.share == whole_fleet || shown_.planned.trial_only;
    grows_ = before_.rule.trial == rule.trial;
    replacing_ = !before_.groups.empty() && index == shown_.stage_index;
  }

  choice run(const std::vector<slot>& slots) && {
    gather();
    const auto take_holders = [&](bool of_jobs) {
      std::set<fleet::process_id> holders;
      for (const slot& one : slots)
        if (one.of_job == of_jobs) holders.insert(one.holder);
      for (prospect& p : pool_)
        if (!p.taken && holders.contains(p.row->id) && admits(*p.row, false)) take(p, true);
    };
    const cohort_rule& rule = made_.chosen.rule;
    for (prospect& p : pool_)
      if (grows_ && before_.rule.names(p.row->id) && admits(*p.row, true)) take(p, true);
    take_holders(false);
    for (prospect& p : pool_)
      if (!p.taken && rule.matches(shown_.id, p.row->id, p.row->labels) && admits(*p.row, false))
        take(p, p.row->member != 0);
    for (prospect& p : pool_)
      if (every_catalog_ && !groups_.contains(p.row->catalog) && admits(*p.row, false)) take(p, true);
    for (prospect& p : pool_)
      if (!p.taken && size_ < count_ && admits(*p.row, false)) take(p, true);
    for (prospect& p : pool_)
      if (shown_.planned.trial_only && !groups_.contains(p.row->catalog)) take(p, true);
    take_holders(true);  // A job must not take the place of a server.
    for (const fleet::catalog_hash hash : returning_) made_.awaits_catalog |= !groups_.contains(hash);
    std::sort(made_.chosen.rule.named.begin(), made_.chosen.rule.named.end());
    for (auto& [hash, processes] : groups_) {
      std::sort(processes.begin(), processes.end());
      made_.chosen.groups.push_back({hash, std::move(processes), 0});
    }
    return std::move(made_);
  }

 private:
  enum class usefulness : std::uint8_t { follows, shadows, none };
  struct prospect {
    const fleet::process_row* row = nullptr;
    // The lowest rank is chosen first.
    std::tuple<bool, bool, int, usefulness, std::uint64_t, std::uint32_t> rank{};
    bool taken = false;
  };

  [[nodiscard]] static bool shadows(const fleet::process_row& row, std::string_view key) {
    return std::any_of(
        row.exceptions.begin(), row.exceptions.end(), [key](const fleet::setting_exception& e) {
          if (e.kind != fleet::exception_kind::environment && e.kind != fleet::exception_kind::overridden)
            return false;
          return key.starts_with(e.key) && (key.size() == e.key.size() || key[e.key.size()] == '/');
        });
  }

  [[nodiscard]] usefulness usefulness_of(const fleet::known_process& p) {
    const auto [keys, first] = declared_.try_emplace(p.row->catalog);
    if (first)
      for (const stored_change& next : one_.payload.candidates)
        if (at_.catalogs.declares(p.row->catalog, next.key)) keys->second.push_back(next.key);
    usefulness best = usefulness::none;
    for (const std::string_view key : keys->second) {
      if (p.speaks_for(key)) best = shadows(*p.row, key) ? usefulness::shadows : usefulness::follows;
      if (best == usefulness::follows) break;
    }
    // A row lists only some exceptions, but a process that does not use the candidate says so.
    for (const fleet::candidate_report& r : p.row->candidates)
      if (r.rollout == shown_.id && r.stage_revision == one_.stage_revision && !before_.rule.trial)
        if (r.state == fleet::candidate_state::accepted) best = std::max(best, usefulness::shadows);
    return best;
  }

  // Readers come first, then learners, voters that are at risk already, other voters and the leader.
  [[nodiscard]] int cost_of(const fleet::process_row& row) const {
    if (row.member == 0) return 0;
    if (row.member == at_.cluster.leader) return 4;
    if (!is_among(at_.cluster.voters, row.member)) return 1;
    return risk_.exposed.contains(row.member) ? 2 : 3;
  }

  void gather() {
    std::map<std::uint64_t, std::uint64_t> newest;     // It has the highest first revision of each member.
    std::map<fleet::catalog_hash, std::int64_t> lead;  // Each has this many more live processes than unknown.
    at_.rows.for_each([&](const fleet::known_process& p) {
      const fleet::process_row& row = *p.row;
      if (p.state == fleet::presence::left || p.state == fleet::presence::lost) return true;
      if (row.first_revision == 0 || row.first_revision > at_.view.revision()) return true;
      const usefulness use = usefulness_of(p);
      if (use == usefulness::none) return true;
      const bool idle = use == usefulness::shadows && !made_.chosen.rule.trial;
      const bool away = p.state != fleet::presence::live || p.silent;
      // It gives no evidence now, but a cohort only grows.
      if ((idle || away) && grows_ && row.member == 0 && before_.rule.names(row.id))
        made_.chosen.rule.named.push_back(row.id);
      if (idle) return true;
      lead[row.catalog] += p.state == fleet::presence::live ? 1 : -1;
      if (away && (p.state == fleet::presence::live || at_.now - p.absent_since < fleet::lost_after)) {
        ++made_.returning;
        returning_.insert(row.catalog);
      }
      if (away || risk_.absent.contains(row.member)) return true;
      if (row.member != 0) newest[row.member] = std::max(newest[row.member], row.first_revision);
      // In a rolling restart, the process that has started last is the least likely to leave. Among jobs,
      // the oldest is most likely a server.
      const bool is_job = jobs_.suspects(row);
      const std::uint64_t age = is_job ? row.first_revision : replacing_ ? ~row.first_revision : 0;
      // A process that is unhealthy already cannot show harm.
      const bool unhealthy = !row.unhealthy.empty() && !made_.chosen.rule.trial;
      pool_.push_back({&row, {unhealthy, is_job, cost_of(row), use, age, place_in(shown_.id, row.id)}});
      return true;
    });
    std::erase_if(pool_, [&newest](const prospect& p) {
      return p.row->member != 0 && p.row->first_revision < newest[p.row->member];
    });
    std::stable_sort(pool_.begin(), pool_.end(),
                     [](const prospect& a, const prospect& b) { return a.rank < b.rank; });
    made_.available = pool_.size();
    made_.cut_off = std::any_of(lead.begin(), lead.end(), [](const auto& one) { return one.second < 0; });
  }

  // Returns whether the cluster can spare the process, and then counts it as exposed.
  [[nodiscard]] bool admits(const fleet::process_row& row, bool has_it_already) {
    if (row.member == 0 || made_.chosen.rule.share == whole_fleet) return true;
    if (row.member == at_.cluster.leader) return false;
    if (!is_among(at_.cluster.voters, row.member)) return true;
    std::set<std::uint64_t> at_risk = risk_.exposed;
    at_risk.insert(row.member);
    if (!has_it_already) at_risk.insert(risk_.absent.begin(), risk_.absent.end());
    if (at_risk.size() > spare_voters(at_.cluster)) return false;
    risk_.exposed.insert(row.member);
    return true;
  }

  void take(prospect& p, bool by_name) {
    p.taken = true;
    ++size_;
    groups_[p.row->catalog].push_back(p.row->id);
    if (p.row->member != 0) made_.chosen.members.push_back({p.row->id, p.row->member});
    if (by_name) made_.chosen.rule.named.push_back(p.row->id);
  }

  const surroundings& at_;
  const running_rollout& one_;
  const status& shown_;
  const cohort& before_;
  voters_at_risk risk_;
  const job_census jobs_;
  std::size_t count_ = 0, size_ = 0;
  bool every_catalog_ = false, grows_ = false, replacing_ = false;
  std::map<fleet::catalog_hash, std::vector<std::string_view>> declared_;
  std::vector<prospect> pool_;
  std::set<fleet::catalog_hash> returning_;
  std::map<fleet::catalog_hash, std::vector<fleet::process_id>> groups_;
  choice made_;
};

CONFMAN_DECL choice choose_cohort(const surroundings& at, const running_rollout& one, std::size_t index,
                                  voters_at_risk risk, const std::vector<slot>& slots) {
  return cohort_chooser(at, one, index, std::move(risk)).run(slots);
}

}  // namespace confman::detail::rollout
