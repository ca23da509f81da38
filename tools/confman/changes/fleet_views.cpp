#include "changes/fleet_views.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "text/amounts.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

using control::value_source;
using detail::fleet::process_row;

std::string source_name(const control::process_group& group) {
  constexpr std::array names{"key",        "pending", "rollout",  "refused",    "environment",
                             "overridden", "failed",  "unlisted", "unreachable"};
  if (group.source == value_source::key && group.revision == 0) return "default";
  return names.at(static_cast<std::size_t>(group.source));
}

std::string presence_name(detail::fleet::presence state) {
  constexpr std::array names{"live", "left", "lost", "unknown"};
  return names.at(static_cast<std::size_t>(state));
}

std::string exception_name(detail::fleet::exception_kind kind) {
  constexpr std::array names{"refused", "environment", "overridden", "failed"};
  return names.at(static_cast<std::size_t>(kind));
}

void add_value_in_force(json_line& json, const control::process_group& group) {
  json.text("source", source_name(group));
  json.number("revision", group.revision != 0 ? std::optional(group.revision) : std::nullopt);
  json.bytes("value", group.value).text("reason", group.reason);
}

// Appends the cells SOURCE, REVISION and VALUE.
void append_value_in_force(std::vector<std::string>& row, const control::process_group& group) {
  row.push_back(source_name(group));
  row.push_back(group.revision != 0 ? std::to_string(group.revision) : "");
  row.push_back(group.value ? word(*group.value) : "");  // The member has shortened it.
}

std::string joined_words(const std::vector<std::string>& words) {
  std::string all;
  for (const std::string& one : words) all += (all.empty() ? "" : ",") + one;
  return word_or_nothing(all);
}

std::string fleet_totals(const control::fleet_summary& fleet) {
  std::string text = counted(fleet.live, "process is", "processes are") + " live";
  const auto add = [&](std::uint32_t count, std::string_view one, std::string_view many) {
    if (count != 0) text += ", " + counted(count, one, many);
  };
  add(fleet.unhealthy, "of them is unhealthy", "of them are unhealthy");
  add(fleet.left, "has left", "have left");
  add(fleet.lost, "is lost", "are lost");
  add(fleet.unknown, "is unknown", "are unknown");
  add(fleet.unreported, "other does not report", "others do not report");
  return text + '\n';
}

void add_process(json_line& json, const std::string& key, const control::listed_process& one) {
  const process_row& row = one.status.row;
  json.text("id", in_hex(row.id)).text("name", row.name).text("program", one.program);
  json.text("version", one.version).text("state", presence_name(one.status.state));
  json.number("member", row.member != 0 ? std::optional(row.member) : std::nullopt);
  json.boolean("healthy", row.unhealthy.empty()).text("unhealthy", row.unhealthy).object("labels");
  for (const detail::fleet::label& label : row.labels)
    if (label.name != detail::fleet::pid_label) json.text(label.name, label.value);
  json.end().text("pid", pid_of(row)).array("exceptions");
  for (const detail::fleet::setting_exception& e : row.exceptions)
    json.object().bytes("key", e.key).text("source", exception_name(e.kind)).text("reason", e.reason).end();
  json.end();
  if (one.usage) add_value_in_force(json.bytes("key", key), *one.usage);
}

std::string process_remarks(const process_row& row) {
  std::vector<std::string> remarks;
  if (!row.unhealthy.empty()) remarks.push_back("unhealthy: " + row.unhealthy);
  for (const detail::fleet::setting_exception& e : row.exceptions)
    remarks.push_back(fmt::format("{}: {}", e.key, exception_name(e.kind)));
  if (row.more_exceptions != 0) remarks.push_back(counted(row.more_exceptions, "more exception"));
  return phrase_or_nothing(listed(remarks));
}

std::vector<std::string> process_cells(const std::string& key, const control::listed_process& one) {
  const process_row& row = one.status.row;
  std::vector<std::string> cells{word_or_nothing(row.name),
                                 in_hex(row.id),
                                 word_or_nothing(one.program),
                                 word_or_nothing(one.version),
                                 row.member != 0 ? std::to_string(row.member) : "",
                                 presence_name(one.status.state)};
  if (key.empty()) {
    std::vector<std::string> labels;
    labels.reserve(row.labels.size());
    for (const detail::fleet::label& label : row.labels)
      if (label.name != detail::fleet::pid_label) labels.push_back(label.name + '=' + label.value);
    cells.insert(cells.end(), {joined_words(labels), process_remarks(row)});
    return cells;
  }
  cells.push_back(word(key));
  if (one.usage) {
    append_value_in_force(cells, *one.usage);
    cells.push_back(phrase_or_nothing(one.usage->reason));
  }
  return cells;
}

// A clause says what a group of processes does with a written value.
struct uptake_clause {
  std::string_view one, many;
  bool names_them = false;
};
constexpr std::array<uptake_clause, 11> uptake_clauses{{
    {"uses it", "use it"},
    {"uses the default", "use the default"},
    {"uses a later value", "use a later value"},
    {"uses the value of a rollout", "use the value of a rollout"},
    {"takes it from its environment", "take it from their environment"},
    {"overrides it", "override it"},
    {"refuses it", "refuse it", true},
    {"has a callback that failed", "have a callback that failed", true},
    {"has not handled it yet", "have not handled it yet", true},
    {"is unreachable", "are unreachable", true},
    {"cannot say", "cannot say"},
}};

std::size_t clause_of(const control::process_group& group, std::uint64_t revision) {
  // This maps each value_source to its position in uptake_clauses.
  constexpr std::array<std::size_t, 9> positions{0, 8, 3, 6, 4, 5, 7, 10, 9};
  if (group.source == value_source::key && group.revision == 0) return 1;
  if (group.source == value_source::key && group.revision > revision) return 2;
  return positions.at(static_cast<std::size_t>(group.source));
}

std::string uptake_sentence(const control::key_usage& usage, std::uint64_t revision, std::uint32_t silent) {
  std::array<control::process_group, uptake_clauses.size()> sums{};
  sums.back().processes = silent;
  for (const control::process_group& group : usage.groups) {
    control::process_group& sum = sums.at(clause_of(group, revision));
    sum.processes += group.processes;
    sum.names.insert(sum.names.end(), group.names.begin(), group.names.end());
    if (sum.reason.empty()) sum.reason = group.reason;
  }
  // Those that cannot say must not hide that nobody has confirmed the value.
  std::string text = usage.groups.empty() ? "no running process declares it" : "";
  for (std::size_t i = 0; i < sums.size(); ++i) {
    const uptake_clause& clause = uptake_clauses[i];
    if (sums[i].processes == 0) continue;
    if (text.empty())
      text = counted(sums[i].processes, "process", "processes") + ' ' +
             std::string(sums[i].processes == 1 ? clause.one : clause.many);
    else
      text += ", " + counted(sums[i].processes, clause.one, clause.many);
    if (clause.names_them && !sums[i].names.empty())
      text += fmt::format(" ({}{})", names_in_words(sums[i]),
                          sums[i].reason.empty() ? "" : ": " + phrase(sums[i].reason));
  }
  return text.empty() ? "no running process declares it" : text;
}

}  // namespace

void add_usage(json_line& json, const control::fleet_summary& fleet) {
  json.number("unreported", fleet.unreported).array("keys");
  for (const control::key_usage& usage : fleet.keys) {
    json.object().bytes("key", usage.key).boolean("split", usage.split).array("groups");
    for (const control::process_group& group : usage.groups) {
      add_value_in_force(json.object(), group);
      json.number("processes", group.processes).texts("names", group.names).end();
    }
    json.end().end();
  }
  json.end();
}

std::string fleet_view(const control::fleet_summary& fleet, bool json) {
  if (json) {
    json_line line;
    line.number("live", fleet.live).number("left", fleet.left).number("lost", fleet.lost);
    line.number("unknown", fleet.unknown).number("unhealthy", fleet.unhealthy);
    line.boolean("complete", fleet.complete);
    add_usage(line.texts("problems", fleet.problems), fleet);
    return line.finish();
  }
  table rows{{"KEY", "PROCESSES", "SOURCE", "REVISION", "VALUE", "EXAMPLES", "REASON"}};
  std::string remarks = fleet_totals(fleet);
  for (const control::key_usage& usage : fleet.keys) {
    if (usage.groups.empty()) rows.push_back({word(usage.key), "0", "", "", "", "", ""});
    for (const control::process_group& group : usage.groups) {
      rows.push_back({word(usage.key), std::to_string(group.processes)});
      append_value_in_force(rows.back(), group);
      rows.back().insert(rows.back().end(), {joined_words(group.names), phrase_or_nothing(group.reason)});
    }
    if (usage.split) remarks += fmt::format("the processes use different revisions of {}\n", word(usage.key));
  }
  for (const std::string& problem : fleet.problems) remarks += printable(problem) + '\n';
  return aligned(rows) + '\n' + remarks;
}

std::string processes_view(const std::vector<key_processes>& lists, bool json) {
  if (json) {
    json_line line;
    line.array("processes");
    for (const key_processes& list : lists)
      for (const control::listed_process& one : list.processes)
        add_process(line.object(), list.key, one), line.end();
    return line.finish();
  }
  table rows{{"NAME", "ID", "PROGRAM", "VERSION", "MEMBER", "STATE"}};
  if (lists.empty() || lists[0].key.empty())
    rows[0].insert(rows[0].end(), {"LABELS", "REMARKS"});
  else
    rows[0].insert(rows[0].end(), {"KEY", "SOURCE", "REVISION", "VALUE", "REASON"});
  const std::size_t columns = rows[0].size();
  rows[0].emplace_back("PID");  // It comes last, because scripts may count the columns.
  for (const key_processes& list : lists) {
    const std::ptrdiff_t first = std::ssize(rows);
    for (const control::listed_process& one : list.processes) {
      rows.emplace_back(process_cells(list.key, one)).resize(columns);
      rows.back().push_back(word_or_nothing(pid_of(one.status.row)));
    }
    std::sort(rows.begin() + first, rows.end());
  }
  return aligned(rows);
}

std::string names_in_words(const control::process_group& group) {
  constexpr std::size_t most = 3;
  std::vector<std::string> names;
  for (std::size_t i = 0; i < std::min(most, group.names.size()); ++i) names.push_back(word(group.names[i]));
  if (group.processes > names.size())
    names.push_back(counted(group.processes - names.size(), "more", "more"));
  return listed(names);
}

uptake uptake_of(const control::fleet_summary& fleet) {
  uptake worst = fleet.complete ? uptake::complete : uptake::pending;
  for (const control::key_usage& usage : fleet.keys) {
    for (const control::process_group& group : usage.groups) {
      if (group.source == value_source::refused || group.source == value_source::failed)
        return uptake::refused;
      if (group.source == value_source::pending || group.source == value_source::unreachable)
        worst = uptake::pending;
    }
  }
  return worst;
}

std::string uptake_text(const control::fleet_summary& fleet, std::uint64_t revision) {
  std::string text;
  for (const control::key_usage& usage : fleet.keys)
    text += fmt::format("{}{}\n", fleet.keys.size() == 1 ? "" : word(usage.key) + ": ",
                        uptake_sentence(usage, revision, fleet.unreported));
  return text;
}

}  // namespace confman::cli
