#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <initializer_list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "confman/detail/base/error_text.hpp"
#include "confman/detail/control/fleet_report.hpp"
#include "confman/detail/map/kept_record.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/detail/rollout/store.hpp"
#include "confman/detail/wire/archive.hpp"

namespace confman::detail::control {

// Returns the reason of an exception. A process quotes values unless it knows that they are secret, which
// only another program or version may have declared.
[[nodiscard]] inline std::string shown_reason(const catalog::catalog_set& catalogs,
                                              const fleet::process_row& row,
                                              const fleet::setting_exception& one) {
  if (one.kind == fleet::exception_kind::environment || one.reason.empty()) return one.reason;
  bool secret = catalogs.is_secret(one.key);
  const std::string below = one.key + '/';
  for (auto field = catalogs.keys().lower_bound(below);
       !secret && field != catalogs.keys().end() && field->first.starts_with(below); ++field)
    secret = field->second.secret;
  if (!secret) return one.reason;
  const catalog::entry* const own = catalogs.find(row.catalog);
  const auto hides = [&one](const setting_declaration& d) { return d.secret && d.key == one.key; };
  if (own != nullptr && std::any_of(own->content->settings.begin(), own->content->settings.end(), hides))
    return one.reason;
  return "the reason is hidden, because the value is secret";
}

// A key_state has what the map says about one setting, and classifies processes by it.
class key_state {
 public:
  using rollout_map = std::map<std::uint64_t, rollout::status>;

  // `awaited` is the last revision of a change that the caller waits for, or 0. That change may have erased
  // keys, also at an earlier revision, so their revisions are then taken from the history.
  key_state(const rollout::surroundings& at, const catalog::catalog_set::key_index::value_type& declared,
            const rollout_map& running, std::uint64_t awaited)
      : map_(at.view),
        catalogs_(at.catalogs),
        key_(declared.first),
        below_(std::string(key_) + '/'),
        declared_(declared.second),
        running_(running) {
    if (const record* const own = map_.find(key_)) {
      with_fields_ = without_fields_ = {own->modify_revision(), own->modify_revision()};
      return;
    }
    if (declared_.takes_keys) {
      map_.for_each_prefix(below_, [this](const record& field) {
        with_fields_.current = std::max(with_fields_.current, field.modify_revision());
        return true;
      });
    }
    with_fields_.changed = with_fields_.current;
    if (awaited == 0) return;
    const std::uint64_t erased = last_replaced('\0');
    with_fields_.changed =
        std::max({with_fields_.current, erased, declared_.takes_keys ? last_replaced('/') : 0});
    if (with_fields_.changed == 0) with_fields_.changed = awaited;  // The history may have been purged.
    if (!declared_.takes_keys || erased == with_fields_.changed)
      without_fields_.changed = with_fields_.changed;
  }

  [[nodiscard]] std::string_view key() const noexcept { return key_; }
  // Returns the revisions with which group_of() compares a row's `handled`.
  [[nodiscard]] std::array<std::uint64_t, 2> changes() const noexcept {
    return {with_fields_.changed, without_fields_.changed};
  }

  // Returns the process's group without its value and its names. Precondition: it declares the key.
  [[nodiscard]] process_group group_of(const fleet::known_process& process) const {
    if (process.state != fleet::presence::live) return {.source = value_source::unreachable};
    const fleet::process_row& row = *process.row;
    const fleet::setting_exception* const local = exception(row, fleet::exception_kind::overridden);
    if (local) return {.source = value_source::overridden};
    if (const auto* const variable = exception(row, fleet::exception_kind::environment))
      return {.source = value_source::environment, .reason = variable->reason};
    const bool takes_fields = reads_fields(row);
    const auto [current, changed] = takes_fields ? with_fields_ : without_fields_;
    const auto* const failed = exception(row, fleet::exception_kind::callback_failed);
    // A callback that hangs keeps `handled` back, but an earlier failure says nothing about this change.
    if (failed && (row.handled >= changed || failed->revision >= changed))
      return {.source = value_source::failed,
              .revision = failed->revision,
              .reason = shown_reason(catalogs_, row, *failed)};
    if (row.handled < changed) return {.source = value_source::pending};
    if (std::optional<process_group> trying = candidate(row, takes_fields)) return std::move(*trying);
    if (const auto* const refused = exception(row, fleet::exception_kind::refused))
      return {.source = value_source::refused,
              .revision = refused->revision,
              .reason = shown_reason(catalogs_, row, *refused)};
    if (may_be_unlisted(row)) return {.source = value_source::unlisted};
    return {.source = value_source::key, .revision = current};
  }

  void add_value(process_group& group) const {
    if (group.revision == 0 || group.value) return;
    const record* const now = map_.find(key_);
    if (catalogs_.is_secret(key_)) {
      group.value = "(secret)";
    } else if (now != nullptr && now->modify_revision() == group.revision) {
      group.value = shortened(now->value());
    } else {
      for (const kept_version& old : kept_versions(map_, key_))
        if (old.has_value && old.entry.modify_revision() == group.revision)
          group.value = shortened(old.entry.value());
    }
  }

 private:
  struct revisions {
    std::uint64_t current = 0;  // The map's value has this revision, or 0 if there is none.
    std::uint64_t changed = 0;  // A process is pending until it has handled this revision.
  };

  // Returns the last revision that has ended a kept version of the key (`end` is NUL) or of a field ('/').
  [[nodiscard]] std::uint64_t last_replaced(char end) const {
    std::uint64_t last = 0;
    for (const key_tag tag : {key_tag::history, key_tag::last_good})
      scan_system(map_, system_key(tag, key_) + end, [&last](const record& version) {
        if (const std::optional<kept_record> kept = decode_kept(version))
          last = std::max(last, kept->replaced.index.value());
        return true;
      });
    return last;
  }

  // Returns whether the process reads the keys below this key. It ignores them if its catalog declares the
  // key as a single value, even if another catalog declares a struct.
  [[nodiscard]] bool reads_fields(const fleet::process_row& row) const {
    if (!declared_.takes_keys) return false;
    const catalog::entry* const own = catalogs_.find(row.catalog);
    return own == nullptr || own->content->declares(below_);
  }

  [[nodiscard]] static std::string shortened(std::string_view value) {
    if (value.size() <= max_shown_value) return std::string(value);
    std::size_t size = max_shown_value;
    while (size > 0 && (static_cast<unsigned char>(value[size]) & 0xc0) == 0x80) --size;
    return std::string(value.substr(0, size)) + "...";
  }

  [[nodiscard]] const fleet::setting_exception* exception(const fleet::process_row& row,
                                                          fleet::exception_kind kind) const {
    for (const fleet::setting_exception& one : row.exceptions)
      if (one.kind == kind && one.key == key_) return &one;
    return nullptr;
  }

  // A row lists the variables last, so a list that reaches them omits only variables.
  [[nodiscard]] bool may_be_unlisted(const fleet::process_row& row) const {
    if (row.more_exceptions == 0) return false;
    if (row.exceptions.empty() || row.exceptions.back().kind != fleet::exception_kind::environment)
      return true;
    return std::any_of(declared_.by.begin(), declared_.by.end(),
                       [](const catalog::declarer& d) { return !d.setting->environment.empty(); });
  }

  [[nodiscard]] std::optional<process_group> candidate(const fleet::process_row& row,
                                                       bool takes_fields) const {
    for (const fleet::candidate_report& report : row.candidates) {
      const auto found = running_.find(report.rollout);
      if (report.state != fleet::candidate_state::in_use || found == running_.end()) continue;
      for (const rollout::key_change& change : found->second.changes) {
        const bool below = takes_fields && change.key.starts_with(below_);
        if (change.key != key_ && !below) continue;
        return process_group{.source = value_source::candidate,
                             .value = below ? std::nullopt : change.value,
                             .reason = "rollout " + std::to_string(report.rollout)};
      }
    }
    return std::nullopt;
  }

  const map_view& map_;
  const catalog::catalog_set& catalogs_;
  std::string_view key_;
  std::string below_;  // The keys of fields begin with this.
  const catalog::declared_key& declared_;
  const rollout_map& running_;
  revisions with_fields_, without_fields_;
};

[[nodiscard]] inline key_state::rollout_map running_rollouts(const rollout::surroundings& at) {
  key_state::rollout_map running;
  if (!rollout::any_running(at.view)) return running;
  for (rollout::status& one : rollout::read_all(at)) {
    const std::uint64_t id = one.id;
    if (!rollout::has_ended(one.state)) running.emplace(id, std::move(one));
  }
  return running;
}

// These processes are in the same group for every key, so the work per key does not grow with the fleet.
struct process_class {
  const fleet::known_process* example = nullptr;
  std::uint32_t size = 0;
  std::vector<std::string> names{};
};

[[nodiscard]] inline std::vector<process_class> classify(const rollout::surroundings& at,
                                                         const std::vector<key_state>& keys,
                                                         std::optional<std::uint64_t> absent_ms,
                                                         const std::set<fleet::process_id>& ended) {
  std::vector<std::uint64_t> changes;
  changes.reserve(2 * keys.size());
  for (const key_state& key : keys)
    for (const std::uint64_t revision : key.changes()) changes.push_back(revision);
  std::sort(changes.begin(), changes.end());
  std::vector<process_class> classes;
  std::map<std::string, std::size_t> positions;
  std::string signature;
  std::map<std::string_view, std::size_t> namesakes;
  at.rows.for_each([&](const fleet::known_process& process) {
    if (process.binding && process.state == fleet::presence::live) ++namesakes[process.row->name];
    return true;
  });
  at.rows.for_each([&](const fleet::known_process& process) {
    const fleet::process_row& row = *process.row;
    const bool live = process.state == fleet::presence::live;
    if (!process.binding || process.state == fleet::presence::left || ended.contains(row.id)) return true;
    // A process that the change has killed was last heard up to one heartbeat before that change.
    const auto silent = std::chrono::duration_cast<std::chrono::milliseconds>(at.now - process.absent_since -
                                                                              fleet::silent_after);
    if (!live && absent_ms && std::cmp_greater(silent.count(), *absent_ms)) return true;
    const auto taken = std::upper_bound(changes.begin(), changes.end(), row.handled) - changes.begin();
    signature.clear();
    bounded_writer out(signature);
    out(row.catalog, process.prefix, live, static_cast<std::uint64_t>(taken), row.exceptions,
        row.more_exceptions != 0);
    for (const fleet::candidate_report& report : row.candidates)
      if (report.state == fleet::candidate_state::in_use) out(report.rollout);
    const auto [position, added] = positions.try_emplace(signature, classes.size());
    if (added) classes.push_back({&process});
    process_class& own = classes[position->second];
    if (++own.size > max_names) return true;
    const std::string pid = namesakes[row.name] > (live ? 1 : 0) ? fleet::pid_of(row) : "";
    own.names.push_back(pid.empty() ? row.name : row.name + ':' + pid);
    return true;
  });
  return classes;
}

// An exception also shows that a process reads a key. Its catalog may not be stored, or not be up to date.
[[nodiscard]] inline bool reads_key(const fleet::process_row& row, const catalog::catalog_set& catalogs,
                                    std::string_view key) {
  return catalogs.declares(row.catalog, key) ||
         std::any_of(row.exceptions.begin(), row.exceptions.end(),
                     [key](const fleet::setting_exception& one) { return one.key == key; });
}

[[nodiscard]] inline key_usage usage_of(const key_state& key, const std::vector<process_class>& classes,
                                        const catalog::catalog_set& catalogs) {
  key_usage usage{std::string(key.key())};
  std::set<std::uint64_t> in_force;
  for (const process_class& some : classes) {
    if (!some.example->speaks_for(key.key()) || !reads_key(*some.example->row, catalogs, key.key())) continue;
    process_group fresh = key.group_of(*some.example);
    if (fresh.source == value_source::key || fresh.source == value_source::refused)
      in_force.insert(fresh.revision);
    const auto find_group = [&] {
      return std::find_if(usage.groups.begin(), usage.groups.end(), [&fresh](const process_group& g) {
        return std::tie(g.source, g.revision, g.reason) ==
               std::tie(fresh.source, fresh.revision, fresh.reason);
      });
    };
    if (usage.groups.size() >= max_groups && find_group() == usage.groups.end())
      fresh = {.source = fresh.source};
    auto group = find_group();
    if (group == usage.groups.end()) group = usage.groups.insert(group, std::move(fresh));
    group->processes += some.size;
    for (const std::string& name : some.names)
      if (group->names.size() < max_names) group->names.push_back(name);
  }
  usage.split = in_force.size() > 1;
  for (process_group& group : usage.groups) key.add_value(group);
  std::stable_sort(usage.groups.begin(), usage.groups.end(),
                   [](const process_group& a, const process_group& b) { return a.processes > b.processes; });
  return usage;
}

[[nodiscard]] inline bool is_problem(const process_group& group) noexcept {
  return group.source == value_source::refused || group.source == value_source::failed;
}

// Returns the keys of the settings that a request may concern.
[[nodiscard]] inline std::set<std::string_view> asked_keys(const fleet::table& rows,
                                                           const catalog::catalog_set& catalogs,
                                                           const summarize_fleet& asked, const rights& who,
                                                           std::size_t most) {
  std::set<std::string_view> keys;
  for (const std::string& key : asked.keys)
    for (const auto* const setting : catalogs.settings_over(key)) keys.insert(setting->first);
  for (auto at = catalogs.keys().lower_bound(std::max(asked.prefix, asked.start_after));
       asked.keys.empty() && at != catalogs.keys().end() && at->first.starts_with(asked.prefix) &&
       (asked.only_problems || keys.size() <= most);
       ++at)
    if (who.may_read(at->first)) keys.insert(keys.end(), at->first);
  if (!asked.only_problems) return keys;
  std::set<std::string_view> named;
  rows.for_each([&](const fleet::known_process& process) {
    for (const fleet::setting_exception& one : process.row->exceptions)
      if (keys.contains(one.key)) named.insert(one.key);
    return true;
  });
  return named;
}

CONFMAN_DECL void describe_keys(const rollout::surroundings& at, const summarize_fleet& asked,
                                const rights& who, fleet_summary& into, std::size_t limit,
                                const std::set<fleet::process_id>& ended) {
  const catalog::catalog_set& catalogs = at.catalogs;
  const key_state::rollout_map running = running_rollouts(at);
  std::vector<key_state> keys;
  const std::size_t most = limit / 8 + 2;  // So many keys overfill the page.
  for (const std::string_view key : asked_keys(at.rows, catalogs, asked, who, most))
    if (key > asked.start_after && who.may_read(key))
      keys.emplace_back(at, *catalogs.keys().find(key), running, asked.keys.empty() ? 0 : asked.revision);
  if (keys.empty()) return;
  const std::vector<process_class> classes = classify(at, keys, asked.absent_ms, ended);
  std::size_t bytes = 0;
  for (const key_state& key : keys) {
    into.truncated = bytes >= limit;
    if (into.truncated) break;
    key_usage usage = usage_of(key, classes, catalogs);
    if (asked.only_problems && std::none_of(usage.groups.begin(), usage.groups.end(), is_problem)) continue;
    bytes += encoded_size(usage);
    into.keys.push_back(std::move(usage));
  }
}

CONFMAN_DECL void count_processes(const fleet::table& rows, const catalog::catalog_set& catalogs,
                                  fleet_summary& into) {
  into.unreported = rows.summary().unreported;
  rows.for_each([&](const fleet::known_process& process) {
    const bool live = process.state == fleet::presence::live;
    into.live += live ? 1u : 0u;
    into.left += process.state == fleet::presence::left ? 1u : 0u;
    into.lost += process.state == fleet::presence::lost ? 1u : 0u;
    into.unknown += process.state == fleet::presence::unknown ? 1u : 0u;
    if (!live) return true;
    into.unhealthy += process.binding && !process.row->unhealthy.empty() ? 1u : 0u;
    // Such a process is in no group, so it cannot say which value it uses.
    const fleet::catalog_hash catalog = process.row->catalog;
    into.unreported += !process.binding || (catalog != 0 && catalogs.find(catalog) == nullptr) ? 1u : 0u;
    return true;
  });
}

CONFMAN_DECL process_page describe_processes(const rollout::surroundings& at, const list_processes& asked,
                                             const rights& who) {
  const catalog::catalog_set& catalogs = at.catalogs;
  const key_state::rollout_map running = running_rollouts(at);
  std::optional<key_state> key;
  if (const auto over = catalogs.settings_over(asked.key); !over.empty() && who.may_read(over.front()->first))
    key.emplace(at, *over.front(), running, 0);
  process_page page;
  std::size_t bytes = 0;
  const auto visit = [&](const fleet::known_process& process) {
    if (!asked.key.empty() && !reads_key(*process.row, catalogs, asked.key)) return true;
    page.truncated = bytes >= page_bytes;
    if (page.truncated) return false;
    listed_process listed{process.status(at.now)};
    std::erase_if(listed.status.row.exceptions, [&who](const auto& one) { return !who.may_read(one.key); });
    for (fleet::setting_exception& one : listed.status.row.exceptions)
      one.reason = shown_reason(catalogs, *process.row, one);
    // A silent process may be dead, and its successor may vote.
    if (process.silent && fleet::member_report_of(*process.row)) listed.status.row.candidates.pop_back();
    // A reason may quote a candidate. list_rollouts has it for those who may read it.
    if (who.reads)
      for (fleet::candidate_report& report : listed.status.row.candidates) report.reason.clear();
    if (const catalog::entry* const stored = catalogs.find(process.row->catalog)) {
      listed.program = stored->content->program;
      listed.version = stored->content->version;
    }
    if (key && process.state != fleet::presence::left) {
      process_group group = key->group_of(process);
      group.processes = 1;
      key->add_value(group);
      listed.usage = std::move(group);
    }
    bytes += encoded_size(listed);
    page.processes.push_back(std::move(listed));
    return true;
  };
  at.rows.for_each(visit, asked.start_after);
  return page;
}

}  // namespace confman::detail::control
