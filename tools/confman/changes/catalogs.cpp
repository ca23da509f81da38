#include "changes/catalogs.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <set>

#include "confman/detail/fleet/open_port.hpp"
#include "exit_code.hpp"

namespace confman::cli {
namespace {

void add_listed(catalog::value_map& to, cluster& in, const list_request& what) {
  for (item& one : in.list(what).items)
    if (!one.owned && !one.directory) to.insert_or_assign(std::move(one.key), std::move(one.value));
}

// One listing saves many round trips, but a directory with few settings may have many other keys.
void add_siblings(catalog::value_map& to, cluster& in, const std::string& directory,
                  const std::vector<std::string>& keys) {
  constexpr std::size_t few = 8;
  const auto list = [&] {
    add_listed(to, in, {.prefix = directory, .values = true, .one_level = true});
    return true;
  };
  if (keys.size() > few && unless(errc::not_allowed, list)) return;
  for (const std::string& key : keys)
    if (std::optional<item> one = in.get(key); one && !one->owned) to[key] = std::move(one->value);
}

}  // namespace

void require_upgrade(cluster& in, std::string_view what) {
  if (in.holds_now([&] { return in.is_upgraded(); })) return;
  throw command_error(
      exit_code::not_done,
      fmt::format("{} needs an upgraded cluster, so nothing was done: run `confman upgrade`, which names any "
                  "member that is too old. To publish its settings, your program must also set "
                  "`process.program` in its options",
                  what));
}

std::vector<control::catalog_summary> catalog_summaries(cluster& in) {
  if (!in.is_upgraded()) return {};
  return value_of(in.ask(control::list_catalogs{})).catalogs;
}

std::vector<catalog::entry> read_catalogs(cluster& in, std::string_view program) {
  std::vector<catalog::entry> all;
  for (const control::catalog_summary& listed : catalog_summaries(in)) {
    if (!program.empty() && listed.program != program) continue;
    const result<control::catalog_text> text = in.ask(control::get_catalog{listed.hash});
    if (text.error().code == errc::bad_option) continue;  // It has been erased meanwhile.
    catalog::entry& one = all.emplace_back(value_of(catalog::parse_entry(value_of(text).json)));
    one.hash = listed.hash;  // The text lacks the settings that the role may not read.
    one.binding = listed.binding;
  }
  return all;
}

secret_keys read_secrets(cluster& in, const std::string& prefix) {
  if (!in.is_upgraded()) return {};
  return secret_keys(value_of(in.ask(control::list_secrets{prefix})).keys);
}

secret_keys read_strict_secrets(cluster& in, const std::string& prefix) {
  if (!in.is_upgraded()) return {};
  return secret_keys(value_of(in.ask(control::list_secrets{prefix})).strict);
}

const catalog::catalog_set& declared_settings::all() {
  if (!all_) all_.emplace(in_.on_partitions() ? std::vector<catalog::entry>() : read_catalogs(in_));
  return *all_;
}

std::optional<std::string> declared_settings::find_strict(const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    for (const auto* const over : all().settings_over(name))
      if (over->second.strict) return std::string(over->first);
    if (!name.ends_with('/')) continue;
    for (const auto& [key, declared] : all().keys())
      if (declared.strict && key.starts_with(name)) return std::string(key);
  }
  return std::nullopt;
}

std::vector<catalog::entry> read_live_catalogs(cluster& in, bool pinned) {
  std::set<catalog::catalog_hash> wanted;
  for (const control::catalog_summary& one : catalog_summaries(in))
    if (one.binding && (one.processes != 0 || (pinned && one.pinned))) wanted.insert(one.hash);
  std::vector<catalog::entry> all = wanted.empty() ? std::vector<catalog::entry>() : read_catalogs(in);
  std::erase_if(all, [&](const catalog::entry& one) { return !wanted.contains(one.hash); });
  return all;
}

std::vector<std::string> unread_keys(cluster& in, const std::vector<catalog::entry>& own,
                                     std::vector<catalog::entry> others) {
  constexpr std::uint64_t most_listed = 20'000;
  std::set<std::string> directories;
  for (const catalog::entry& one : own)
    for (const detail::setting_declaration& setting : one.content->settings)
      directories.insert(setting.key.substr(0, setting.key.rfind('/') + 1));
  directories.erase("/");
  others.insert(others.end(), own.begin(), own.end());
  const catalog::catalog_set all(std::move(others));
  std::vector<std::string> unread;
  for (const std::string& directory : directories) {
    const auto list = [&] { return in.list({.prefix = directory, .one_level = true, .limit = most_listed}); };
    result<key_list> stored = unless(errc::not_allowed, list);
    if (!stored) continue;
    for (item& one : stored->items)
      if (!one.owned && !one.directory && all.settings_over(one.key).empty() && !all.closed_over(one.key))
        unread.push_back(std::move(one.key));
  }
  return unread;
}

catalog::value_map read_stored(cluster& in, const std::vector<setting_row>& settings,
                               std::vector<std::string> whole) {
  const auto in_whole = [given = std::set(whole.begin(), whole.end())](const std::string& key) {
    for (std::size_t slash = key.find('/'); slash != key.npos; slash = key.find('/', slash + 1))
      if (given.contains(key.substr(0, slash + 1))) return true;
    return false;
  };
  std::map<std::string, std::vector<std::string>> by_directory;
  for (const setting_row& row : settings) {
    const std::string& key = row.declared.key;
    if (in_whole(key)) continue;
    by_directory[key.substr(0, key.rfind('/') + 1)].push_back(key);
    if (row.declared.type.takes_keys() && key.size() < max_key_bytes) whole.push_back(key + '/');
  }
  catalog::value_map stored;
  for (const auto& [directory, keys] : by_directory) add_siblings(stored, in, directory, keys);
  std::ranges::sort(whole);
  std::string_view last;
  for (const std::string& directory : whole) {
    if (!last.empty() && directory.starts_with(last)) continue;
    add_listed(stored, in, {.prefix = directory, .values = true});
    last = directory;
  }
  return stored;
}

catalog::verdict check_stored_values(cluster& in, std::vector<catalog::entry> catalogs) {
  std::erase_if(catalogs, [](const catalog::entry& one) { return !one.binding; });
  std::vector<std::string> closed;
  for (const catalog::entry& one : catalogs)
    std::ranges::copy(one.content->closed, std::back_inserter(closed));
  const catalog::value_map stored = read_stored(in, setting_rows(catalogs, "/", {}), std::move(closed));
  return catalog::check_stored(catalog::catalog_set(std::move(catalogs)), stored);
}

result<control::fleet_summary> summarize(cluster& in, control::summarize_fleet request) {
  result<control::fleet_summary> all = in.ask(request);
  while (all && all->truncated && !all->keys.empty() && all->keys.back().key != request.start_after) {
    request.start_after = all->keys.back().key;
    result<control::fleet_summary> page = in.ask(request);
    if (!page) return page;
    std::ranges::move(page->keys, std::back_inserter(all->keys));
    all->truncated = page->truncated;
  }
  return all;
}

// A member that has just started waits up to 10 s for a peer that is down. More time would rarely help.
std::chrono::milliseconds fleet_wait_of(const invocation& asked) {
  constexpr std::chrono::milliseconds longest{11'000};
  return std::min(asked.time("timeout").value_or(longest), longest);
}

std::shared_ptr<const fleet_report> report_on_fleet(cluster& in, std::chrono::milliseconds wait) {
  result<control::fleet_summary> fleet =
      when_complete(wait, [&] { return summarize(in, {.only_problems = true}); });
  // Each further request would wait for the same timeout.
  if (const failure& why = fleet.error(); why && exit_code_of(why.code) == exit_code::not_done)
    return std::make_shared<const fleet_report>(fleet_report{why, why, why});
  fleet_report report{std::move(fleet), in.ask(control::list_rollouts{}),
                      attempt([&] { return check_stored_values(in, read_catalogs(in)); })};
  // A program that is not running now may read them.
  const auto find_unread = [&] {
    const std::vector<catalog::entry> live = read_live_catalogs(in, true);
    std::vector<catalog::entry> stopped = read_catalogs(in);
    std::erase_if(stopped, [&](const catalog::entry& one) {
      return std::ranges::any_of(
          live, [&](const auto& own) { return own.content->program == one.content->program; });
    });
    return unread_keys(in, live, std::move(stopped));
  };
  if (result<std::vector<std::string>> unread = attempt(find_unread)) report.unread = *std::move(unread);
  return std::make_shared<const fleet_report>(std::move(report));
}

std::vector<control::listed_process> listed_processes(cluster& in, const survey& all) {
  std::vector<control::listed_process> found;
  for (control::list_processes asked; is_upgraded(all);) {
    result<control::process_page> page = in.ask(asked, /*needs_leader=*/static_cast<bool>(all.leader_id()));
    if (!page || page->processes.empty()) break;
    asked.start_after = page->processes.back().status.row.id;
    std::ranges::move(page->processes, std::back_inserter(found));
    if (!page->truncated) break;
  }
  return found;
}

void add_process_reports(cluster& in, survey& all) {
  for (const control::listed_process& one : listed_processes(in, all)) {
    const detail::fleet::process_row& row = one.status.row;
    if (one.status.state != detail::fleet::presence::live) continue;
    if (const auto report = detail::fleet::member_report_of(row); report && report->has_problem)
      all.machines.push_back({node_id(report->id), row.name, report->problem});
    for (const detail::fleet::label& label : row.labels)
      if (label.name == detail::fleet::open_port_label) all.open_ports.emplace_back(row.name, label.value);
  }
}

}  // namespace confman::cli
