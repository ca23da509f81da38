// These functions say which processes an operator should look at.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "confman/detail/base/error_text.hpp"
#include "confman/detail/control/fleet_report.hpp"

namespace confman::detail::control {

// Adds one sentence about the processes for which `cause` returns a text, and another for strict ones. A
// sentence names a few processes, and has the first one's cause.
template <class Cause>
void describe_processes_that(const rollout::surroundings& at, std::string_view are,
                             const std::function<bool(const program_catalog&)>& strict_fails,
                             fleet_summary& into, const Cause& cause) {
  struct group {
    std::size_t size = 0;
    std::string names, why;
  } groups[2];
  at.rows.for_each([&](const fleet::known_process& process) {
    std::string why = cause(process);
    if (why.empty()) return true;
    const catalog::entry* const own = at.catalogs.find(process.row->catalog);
    group& some = groups[own != nullptr && own->content->strict && strict_fails(*own->content) ? 1 : 0];
    if (++some.size <= max_names) (some.names += some.size == 1 ? "" : ", ") += process.row->name;
    if (some.size == 1) some.why = std::move(why);
    return true;
  });
  for (const group& some : groups)
    if (some.size != 0)
      (&some == groups ? into.remarks : into.violations)
          .push_back(std::to_string(some.size) + (some.size == 1 ? " process is " : " processes are ") +
                     std::string(are) + " (" + some.names + (some.size > max_names ? ", ..." : "") +
                     "): " + some.why);
}

CONFMAN_DECL void describe_unguarded(const rollout::surroundings& at, const std::vector<std::string>& keys,
                                     fleet_summary& into) {
  const auto concerns = [&keys](const program_catalog& own) {
    return keys.empty() ||
           std::any_of(keys.begin(), keys.end(), [&own](const auto& key) { return own.declares(key); });
  };
  describe_processes_that(at, "unguarded", concerns, into,
                          [&at](const fleet::known_process& p) -> std::string {
                            if (p.state != fleet::presence::live || p.silent) return {};
                            const catalog::entry* const own = at.catalogs.find(p.row->catalog);
                            if (p.row->catalog == 0)
                              return "its catalog exceeds the limits, so its settings are not validated and "
                                     "its secrets not hidden. See its log";
                            if (own == nullptr || own->binding || own->content->settings.empty()) return {};
                            return "its settings are not validated and its secrets not hidden, because its "
                                   "role may not `declare` "
                                   "them";
                          });
}

CONFMAN_DECL void describe_unhealthy(const rollout::surroundings& at, fleet_summary& into) {
  describe_processes_that(
      at, "unhealthy", [](const program_catalog&) { return true; }, into,
      [](const fleet::known_process& p) {
        return p.binding && p.state == fleet::presence::live && !p.silent ? p.row->unhealthy : std::string();
      });
}

CONFMAN_DECL void describe_absent(const rollout::surroundings& at, const std::set<fleet::process_id>& ended,
                                  fleet_summary& into) {
  std::set<std::string_view> named;
  at.rows.for_each([&named](const fleet::known_process& p) {
    if (p.state == fleet::presence::live && !p.silent) named.insert(p.row->name);
    return true;
  });
  describe_processes_that(
      at, "unreachable", [](const program_catalog&) { return false; }, into,
      [&](const fleet::known_process& p) -> std::string {
        const bool is_absent = p.state == fleet::presence::lost || p.state == fleet::presence::unknown ||
                               ended.contains(p.row->id);
        if (!p.binding || !is_absent || !named.insert(p.row->name).second) return {};
        return "a process that is only cut off keeps its earlier values";
      });
}

CONFMAN_DECL void silence_log::update(const fleet::table& rows, fleet::instant now) {
  if (std::exchange(scanned_, rows.changes()) == rows.changes()) return;
  std::map<fleet::process_id, fleet::instant> next;
  rows.for_each([&](const fleet::known_process& p) {
    if (p.state == fleet::presence::left || (p.state == fleet::presence::live && !p.silent)) return true;
    const auto known = since_.find(p.row->id);
    next.emplace_hint(next.end(), p.row->id, known != since_.end() ? known->second : now);
    return true;
  });
  since_ = std::move(next);
}

// A member's silence shows late, but its successor has the same member id.
CONFMAN_DECL std::set<fleet::process_id> silence_log::ended_before(const rollout::surroundings& at,
                                                                   fleet::duration ago,
                                                                   std::uint64_t revision) const {
  // The caller counts from the answer to its write, which the other processes may have got earlier.
  constexpr std::chrono::milliseconds margin{50};
  std::set<fleet::process_id> ended;
  for (const auto& [id, since] : since_)
    if (since < at.now - ago - margin && at.now - since >= fleet::silent_after) ended.insert(id);
  std::map<std::uint64_t, std::uint64_t> newest;
  at.rows.for_each([&](const fleet::known_process& p) {
    const fleet::process_row& row = *p.row;
    // Its source was gone before the write. If the write has ended the source, that one's row shows it.
    if (p.state == fleet::presence::unknown && p.absent_since < at.now - ago - margin) ended.insert(row.id);
    if (row.member != 0 && p.state == fleet::presence::live && !p.silent && row.first_revision < revision)
      newest[row.member] = std::max(newest[row.member], row.first_revision);
    return true;
  });
  at.rows.for_each([&](const fleet::known_process& p) {
    const auto successor = newest.find(p.row->member);
    const bool is_absent = p.state != fleet::presence::live || p.silent;
    if (p.state != fleet::presence::left && is_absent && successor != newest.end() &&
        p.row->first_revision <= successor->second)
      ended.insert(p.row->id);
    return true;
  });
  return ended;
}

CONFMAN_DECL void missing_catalogs::update(const fleet::table& rows, const catalog::catalog_set& catalogs,
                                           fleet::instant now) {
  if (std::exchange(scanned_, rows.changes()) != rows.changes()) {
    std::map<fleet::catalog_hash, user> used;
    rows.for_each([&](const fleet::known_process& process) {
      const fleet::process_row& row = *process.row;
      if (process.binding && process.state == fleet::presence::live && row.catalog != 0 &&
          !used.contains(row.catalog))
        used.emplace(row.catalog, user{row.name, used_[row.catalog].missing_since});
      return true;
    });
    used_ = std::move(used);
  }
  for (auto& [hash, one] : used_)
    one.missing_since =
        catalogs.find(hash) != nullptr ? std::nullopt : std::optional(one.missing_since.value_or(now));
}

CONFMAN_DECL std::string missing_catalogs::problem_of(fleet::catalog_hash hash, fleet::instant now) const {
  const auto found = used_.find(hash);
  if (found == used_.end() || now < found->second.missing_since.value_or(now) + grace_period) return {};
  return "the catalog of process " + detail::quoted(found->second.name) +
         " is not stored, so its settings are not validated: look for the cause in the leader's log, and "
         "check "
         "that the map is not full";
}

}  // namespace confman::detail::control
