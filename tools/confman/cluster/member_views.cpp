// The views of members and their health.
#include <algorithm>

#include "changes/fleet_health.hpp"
#include "hosts/host_views.hpp"
#include "text/amounts.hpp"
#include "text/json.hpp"
#include "text/text.hpp"
#include "text/views.hpp"

namespace confman::cli {
namespace {

std::string role_of(const survey& all, node_id id) {
  const member_report* const r = all.answer_of(id);
  if (!r && !all.is_out_of_reach(id)) return "silent";
  if (r ? r->node.role == role::leader : id == all.leader_id()) return "leader";
  if (!all.members().is_voter(id)) return "learner";
  return !r || r->node.role == role::follower ? "follower" : "candidate";
}

// Null if the leader doesn't know it. What it remembers of a refused member is of the lost directory.
const peer_metrics* lag_of(const survey& all, node_id id) {
  const member_report* const r = all.answer_of(id);
  const peer_metrics* const seen = all.seen_by_leader(id);
  return seen && seen->match && !(r && r->node.refused_by) ? seen : nullptr;
}

std::string_view name_of(finding::result is) {
  return is == finding::result::ok ? "ok" : is == finding::result::skipped ? "skipped" : "problem";
}

void add_findings(json_line& json, std::string_view name, const std::vector<finding>& findings) {
  const auto bad = [](const finding& f) { return f.is == finding::result::problem; };
  json.boolean("healthy", std::none_of(findings.begin(), findings.end(), bad)).array(name);
  for (const finding& f : findings)
    json.object().text("check", f.check).text("result", name_of(f.is)).text("text", f.text).end();
  json.end();
}

void add_member(json_line& json, const configuration& members, node_id id) {
  const member& m = *members.find_member(id);
  json.number("id", id.value()).text("address", m.address).boolean("voter", members.is_voter(id));
  json.number("priority", m.priority);
}

void add_state(json_line& json, const survey& all, node_id id) {
  json.text("role", role_of(all, id)).boolean("reachable", all.answer_of(id) != nullptr);
  if (const peer_metrics* const seen = lag_of(all, id))
    json.number("lag_entries", seen->lag_entries)
        .number("lag_ms", static_cast<std::uint64_t>(seen->lag.count()));
  const member_report* const r = all.answer_of(id);
  if (!r) return;
  json.number("term", r->node.term.value()).number("revision", r->node.applied.value());
  json.number("keys", r->figures.keys).number("map_bytes", r->figures.map_bytes);
  json.number("log_bytes", r->figures.log_bytes).number("snapshot_bytes", r->figures.snapshot_bytes);
  json.number("clients", r->figures.client_connections).text("version", r->version);
  json.boolean("plain_beyond_loopback", r->plain_beyond_loopback.value_or(false));
}

std::vector<std::string> status_row(const survey& all, node_id id) {
  const member_report* const r = all.answer_of(id);
  const peer_metrics* const seen = lag_of(all, id);
  std::vector<std::string> row{std::to_string(id.value()),
                               word(all.members().find_member(id)->address),
                               role_of(all, id),
                               r ? std::to_string(r->node.term.value()) : "",
                               r ? std::to_string(r->node.applied.value()) : "",
                               seen ? std::to_string(seen->lag_entries) : ""};
  if (r) {
    row.push_back(std::to_string(r->figures.keys));
    for (const std::uint64_t bytes : {r->figures.map_bytes, r->figures.log_bytes, r->figures.snapshot_bytes})
      row.push_back(without_spaces(size_in_words(bytes)));
    row.push_back(word(r->version));
  }
  return row;
}

std::string status_table(const survey& all) {
  table rows{
      {"ID", "ADDRESS", "ROLE", "TERM", "REVISION", "LAG", "KEYS", "MAP", "LOG", "SNAPSHOT", "VERSION"}};
  for (const node_id id : all.members().ids()) rows.emplace_back(status_row(all, id)).resize(rows[0].size());
  return aligned(rows);
}

std::optional<std::uint64_t> id_or_null(node_id id) {
  return id ? std::optional(id.value()) : std::nullopt;
}

}  // namespace

std::string members_view(const configuration& members, node_id leader, bool json) {
  if (json) {
    json_line line;
    line.number("leader", id_or_null(leader)).array("members");
    for (const node_id id : members.ids()) add_member(line.object(), members, id), line.end();
    return line.finish();
  }
  table rows{{"ID", "ADDRESS", "KIND", "PRIORITY"}};
  for (const node_id id : members.ids())
    rows.push_back({std::to_string(id.value()), word(members.find_member(id)->address),
                    members.is_voter(id) ? "voter" : "learner",
                    std::to_string(members.find_member(id)->priority)});
  return aligned(rows);
}

std::string status_view(const survey& all, bool json) {
  std::vector<finding> problems = examine(all);
  std::erase_if(problems, [](const finding& f) { return f.is != finding::result::problem; });
  const std::vector<std::string> warned = warnings(all);
  if (json) {
    json_line line;
    line.text("cluster", all.best().cluster).timeline(all.best().timeline);
    line.number("leader", id_or_null(all.leader_id()));
    line.boolean("upgraded", is_upgraded(all)).boolean("upgrade_due", upgrade_is_due(all));
    add_findings(line, "problems", problems);
    line.array("warnings");
    for (const std::string& text : warned) line.object().text("text", text).end();
    line.end().boolean("partitioned", all.is_partitioned());
    if (all.is_partitioned()) return add_hosts_status(line, all), line.finish();
    line.array("members");
    for (const node_id id : all.members().ids()) {
      add_member(line.object(), all.members(), id);
      add_state(line, all, id);
      line.end();
    }
    return line.finish();
  }
  std::string out = all.is_partitioned() ? hosts_status_text(all) : status_table(all);
  if (!problems.empty() || !warned.empty()) out += '\n';
  for (const finding& f : problems) out += printable(f.text) + '\n';
  for (const std::string& text : warned) out += "warning: " + text + '\n';
  return out;
}

std::string findings_view(const std::vector<finding>& findings, bool json) {
  if (json) {
    json_line line;
    add_findings(line, "checks", findings);
    return line.finish();
  }
  table rows;
  for (const finding& f : findings)
    rows.push_back({std::string(name_of(f.is)), std::string(f.check), printable(f.text)});
  return aligned(rows);
}

}  // namespace confman::cli
