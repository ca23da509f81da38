#pragma once

#include <algorithm>
#include <set>

#include "confman/detail/fleet/table.hpp"
#include "confman/detail/rollout/slots.hpp"

namespace confman::detail::rollout {

// --- jobs

CONFMAN_DECL job_census::job_census(const surroundings& at, const plan& planned)
    : young_(
          std::max<fleet::duration>(2 * std::chrono::milliseconds(planned.bake_ms), fleet::job_proof_time)) {
  bool any = false;
  at.rows.for_each(
      [&](const fleet::known_process& p) { return !(any = p.binding && share_of(*p.row).all != 0); });
  if (!any) return;
  at.rows.for_each([this](const fleet::known_process& p) {
    if (!p.binding) return true;
    count& sum = by_name_[{p.row->catalog, p.row->name}];
    const count own = share_of(*p.row);
    sum = {sum.all + own.all, sum.lasting + own.lasting, sum.rows + 1};
    return true;
  });
  for (const auto& [name, own] : by_name_) {
    if (own.rows != 1) continue;
    nameless_[name.first].all += own.all;
    nameless_[name.first].lasting += own.lasting;
  }
}

CONFMAN_DECL job_census::count job_census::share_of(const fleet::process_row& row) const {
  const fleet::departure end = fleet::departure_of(row);
  if (row.member != 0 || end.was_exposed || end.uptime >= young_) return {};
  return {1, end.uptime >= fleet::job_proof_time * 3 / 2 ? 1U : 0U};
}

CONFMAN_DECL job_census::count job_census::predecessors_of(const fleet::process_row& row) const {
  const auto named = by_name_.find({row.catalog, row.name});
  if (row.member != 0 || named == by_name_.end()) return {};
  const count sum = named->second.rows == 1 ? nameless_.at(row.catalog) : named->second, own = share_of(row);
  return {sum.all - own.all, sum.lasting - own.lasting};
}

CONFMAN_DECL bool job_census::was_job(const fleet::process_row& row) const {
  // Jobs that cannot test a value let it pass, so a process that has far outlived them counts as a server.
  const fleet::duration limit = can_test(row) ? young_ : std::min(young_, 3 * fleet::job_proof_time);
  return fleet::departure_of(row).uptime < limit && suspects(row);
}

// --- slots

CONFMAN_DECL slot slot_of(const surroundings& at, const fleet::process_row& left) {
  const catalog::entry* const own = at.catalogs.find(left.catalog);
  const bool is_strict = own != nullptr && own->content->strict;
  return {.holder = left.id,
          .name = left.name,
          .member = left.member,
          .catalog = left.catalog,
          .first_revision = left.first_revision,
          .is_open = true,
          .may_stay_empty = !is_strict && fleet::departure_of(left).how == fleet::ending::stop};
}

CONFMAN_DECL std::string_view program_of(const surroundings& at, fleet::catalog_hash hash) {
  const catalog::entry* const found = at.catalogs.find(hash);
  return found != nullptr ? std::string_view(found->content->program) : std::string_view();
}

[[nodiscard]] inline bool declares_candidate(const surroundings& at, const payload_record& payload,
                                             const fleet::known_process& p) {
  return std::any_of(payload.candidates.begin(), payload.candidates.end(), [&](const stored_change& c) {
    return p.speaks_for(c.key) && at.catalogs.declares(p.row->catalog, c.key);
  });
}

// A deployment changes catalogs, so a successor only needs the same program.
CONFMAN_DECL std::vector<const fleet::process_row*> find_successors(const surroundings& at,
                                                                    const running_rollout& one,
                                                                    const job_census& jobs,
                                                                    bool takes_others) {
  const std::vector<slot>& slots = one.stored.gathered.slots;
  std::set<fleet::process_id> taken;
  for (const cohort_group& group : one.stored.current.groups)
    taken.insert(group.processes.begin(), group.processes.end());
  std::vector<const fleet::process_row*> free, found(slots.size());
  at.rows.for_each([&](const fleet::known_process& p) {
    const fleet::process_row& row = *p.row;
    const bool runs = p.state == fleet::presence::live && !p.silent && row.first_revision != 0 &&
                      row.first_revision <= at.view.revision();
    if (runs && !taken.contains(row.id) && declares_candidate(at, one.payload, p)) free.push_back(&row);
    return true;
  });
  // Beside jobs with the same name, the oldest process is most likely the server.
  std::stable_sort(free.begin(), free.end(),
                   [](const auto* a, const auto* b) { return a->first_revision < b->first_revision; });
  const auto assign = [&](const auto& fits) {
    for (std::size_t i = 0; i < slots.size(); ++i) {
      if (!slots[i].is_open || found[i] != nullptr) continue;
      const auto is_next = [&](const fleet::process_row* row) {
        return fits(slots[i], *row) && program_of(at, row->catalog) == program_of(at, slots[i].catalog);
      };
      const auto next = std::find_if(free.begin(), free.end(), is_next);
      if (next == free.end()) continue;
      found[i] = *next;
      free.erase(next);
    }
  };
  using row = fleet::process_row;
  assign([](const slot& s, const row& r) { return s.member != 0 && r.member == s.member; });
  const auto is_new = [&](const row& r) { return r.first_revision >= one.stage_revision; };
  // Another member that already ran on that machine replaces nobody, and may be no safe canary.
  assign([&](const slot& s, const row& r) {
    return !s.of_job && r.name == s.name && r.first_revision > s.first_revision &&
           (r.member == 0 || is_new(r));
  });
  assign([&](const slot& s, const row& r) {
    return takes_others && !s.of_job && is_new(r) && !jobs.suspects(r);
  });
  std::reverse(free.begin(), free.end());  // The newest job has the most time left.
  assign([&](const slot& s, const row& r) { return s.of_job && is_new(r) && jobs.suspects(r); });
  return found;
}

CONFMAN_DECL std::vector<slot> slots_between_holders(const surroundings& at, const cohort& next,
                                                     const job_census& jobs) {
  std::set<std::pair<std::string_view, std::string_view>> names;
  for (const cohort_group& group : next.groups)
    for (const fleet::process_id id : group.processes)
      if (const fleet::known_process* const p = at.rows.find(id))
        names.emplace(program_of(at, group.catalog), p->row->name);
  std::vector<slot> open;
  at.rows.for_each([&](const fleet::known_process& p) {
    if (p.state != fleet::presence::left || at.now - p.absent_since >= fleet::lost_after) return true;
    const auto has_catalog = [&](const cohort_group& group) { return group.catalog == p.row->catalog; };
    if (p.binding && std::any_of(next.groups.begin(), next.groups.end(), has_catalog) &&
        !jobs.was_job(*p.row) && names.emplace(program_of(at, p.row->catalog), p.row->name).second)
      open.push_back(slot_of(at, *p.row));
    return true;
  });
  return open;
}

// --- health

CONFMAN_DECL std::map<std::string, health_count> count_health(const surroundings& at,
                                                              const payload_record& payload,
                                                              bool with_restarting) {
  std::map<std::string, health_count> counts;
  std::set<std::pair<std::string_view, std::string_view>> running, unhealthy;
  for (const bool is_live : {true, false})
    at.rows.for_each([&](const fleet::known_process& p) {
      if ((p.state == fleet::presence::live) != is_live || !declares_candidate(at, payload, p)) return true;
      const std::pair name(program_of(at, p.row->catalog), std::string_view(p.row->name));
      if (is_live) running.insert(name);
      if (!is_live &&
          (!with_restarting || running.contains(name) || at.now - p.absent_since >= 2 * fleet::lost_after))
        return true;
      health_count& sum = counts[std::string(name.first)];
      ++sum.processes;
      if (p.row->unhealthy.empty() || !unhealthy.insert(name).second) return true;
      ++sum.unhealthy;
      sum.example = p.row->name + ": " + p.row->unhealthy;
      return true;
    });
  return counts;
}

}  // namespace confman::detail::rollout
