#include "hosts/host_views.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "confman/detail/partition/health/health_text.hpp"
#include "text/amounts.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

constexpr std::size_t most_status_rows = 10;  // `status` lists this many partitions, and this many moves.

std::optional<std::uint64_t> host_or_null(node_id id) {
  return id ? std::optional(id.value()) : std::nullopt;
}

std::string host_cell(node_id id) {
  return id ? std::to_string(id.value()) : "";
}

// This struct has what is known of one host.
struct host_row {
  node_id id;
  std::string address{};
  std::string_view state = "joining";
  std::uint64_t replicas = 0;
  host_health health{};
  const member_report* answer = nullptr;

  [[nodiscard]] std::string version() const {
    return answer ? answer->version : health.format == 2 ? "0.2.0" : "";
  }
};

std::vector<host_row> rows_of_hosts(const survey& all) {
  const member_report& observer = best_observer(all);
  const host_view& view = *observer.host;
  std::vector<host_row> rows;
  for (const node_id id : observer.node.members.ids()) {
    host_row& row = rows.emplace_back(host_row{id, observer.node.members.find_member(id)->address});
    if (const shard_host* const placed = view.shards.find(id))
      row.state = placed->state == host_state::active     ? "active"
                  : placed->state == host_state::draining ? "draining"
                                                          : "leaving";
    row.replicas = detail::replicas_on(view.shards, id);
    if (row.state == "draining" && row.replicas == 0) row.state = "drained";
    if (const host_health* const seen = view.health.find(id)) row.health = *seen;
    row.answer = all.answer_of(id);
    if (row.answer && !row.answer->host) row.answer = nullptr;
  }
  return rows;
}

void add_hosts(json_line& json, const survey& all) {
  json.array("hosts");
  for (const host_row& row : rows_of_hosts(all)) {
    const host_health& h = row.health;
    json.object().number("id", row.id.value()).text("address", row.address).text("state", row.state);
    json.text("liveness", to_string(h.liveness)).number("silence_ms", h.silence.count());
    json.boolean("lagging", h.lagging).number("lag_ms", h.lag.count()).number("lag_entries", h.lag_entries);
    json.number("replicas", row.replicas).number("leads", h.leads);
    json.boolean("voter", all.members().is_voter(row.id)).boolean("reachable", row.answer != nullptr);
    row.version().empty() ? json.number("version", std::nullopt) : json.text("version", row.version());
    if (row.answer) {
      const host_usage& usage = row.answer->host->health.usage;
      json.number("led_keys", usage.led_keys).number("map_bytes", usage.bytes);
    }
    json.end();
  }
  json.end();
}

const move_health* move_of(const cluster_health& health, partition_id partition) {
  const auto found = std::ranges::find(health.moves, partition, &move_health::partition);
  return found == health.moves.end() ? nullptr : &*found;
}

bool is_leaving(const host_view& view, partition_id partition, node_id host) {
  const shard_replica* const placed = view.shards.shards[partition].find(host);
  return !placed || placed->leaving;
}

// Returns "1,2(silent),4(learner)".
std::string replicas_cell(const host_view& view, partition_id partition) {
  std::string text;
  for (const replica_health& r : view.health.partitions[partition].replicas) {
    const std::string_view remark = r.state == replica_state::silent      ? "(silent)"
                                    : is_leaving(view, partition, r.host) ? "(leaving)"
                                    : !r.voter                            ? "(learner)"
                                    : r.state == replica_state::behind    ? "(behind)"
                                                                          : "";
    text += fmt::format("{}{}{}", text.empty() ? "" : ",", r.host.value(), remark);
  }
  return text;
}

void add_move(json_line& json, const move_health& move) {
  json.number("partition", move.partition).number("from", host_or_null(move.from));
  json.number("to", host_or_null(move.to)).text("phase", to_string(move.phase));
  json.number("done", move.done).number("total", move.total);
  json.number("idle_ms", move.idle.count()).boolean("stalled", move.stalled);
}

void add_partitions(json_line& json, std::string_view name, const host_view& view,
                    const std::vector<partition_id>& which) {
  json.array(name);
  for (const partition_id p : which) {
    const group_health& group = view.health.partitions[p];
    json.object().number("partition", p).text("condition", to_string(group.condition));
    json.number("leader", host_or_null(group.leader));
    json.number("preferred", host_or_null(view.shards.shards[p].leader));
    json.boolean("moving", view.shards.shards[p].moving).array("replicas");
    for (const replica_health& r : group.replicas) {
      json.object().number("host", r.host.value()).text("state", to_string(r.state));
      json.boolean("voter", r.voter).boolean("leaving", is_leaving(view, p, r.host));
      json.number("lag_entries", r.lag_entries).end();
    }
    json.end().end();
  }
  json.end();
}

std::vector<partition_id> unhealthy_partitions(const host_view& view) {
  std::vector<partition_id> which;
  for (partition_id p = 0; view.known() && p < view.health.partitions.size(); ++p)
    if (view.health.partitions[p].condition != group_condition::healthy) which.push_back(p);
  // The worst come first, because the text shows only a few.
  std::ranges::stable_sort(which, std::greater(),
                           [&](partition_id p) { return view.health.partitions[p].condition; });
  return which;
}

std::string partitions_summary(const host_view& view) {
  const partition_totals& counts = view.health.partition_counts;
  std::vector<std::string> parts{with_commas(counts.healthy) + " healthy"};
  const std::pair<std::uint32_t, std::string_view> others[] = {{counts.under_replicated, "under-replicated"},
                                                               {counts.no_leader, "without a leader"},
                                                               {counts.no_majority, "without a majority"},
                                                               {counts.unknown, "unknown"}};
  for (const auto& [count, what] : others)
    if (count != 0) parts.push_back(fmt::format("{} {}", with_commas(count), what));
  std::string text =
      fmt::format("partitioned keys: {} with {} each; {}\n", counted(view.shards.shards.size(), "partition"),
                  counted(view.shards.replicas, "replica"), listed(parts));
  std::vector<partition_id> shown = unhealthy_partitions(view);
  if (shown.empty()) return text;
  const std::size_t left = shown.size() - std::min(shown.size(), most_status_rows);
  shown.resize(shown.size() - left);
  const std::string rows = partitions_view(view, shown, false);
  for (std::string_view rest = rows; !rest.empty();) text += fmt::format("  {}\n", take_line(rest));
  return left == 0 ? text : text + fmt::format("  and {} more: see `confman hosts partitions`\n", left);
}

std::string moves_summary(const cluster_health& health) {
  if (health.moves.empty()) return {};
  std::vector<move_health> moves = health.moves;
  std::stable_partition(moves.begin(), moves.end(), [](const move_health& move) {
    return move.stalled || move.phase > move_phase::waiting;
  });
  std::string text = moves_progress(health) + '\n';
  for (std::size_t i = 0; i < std::min(moves.size(), most_status_rows); ++i)
    text += fmt::format("  {}\n", detail::move_text(moves[i]));
  if (moves.size() <= most_status_rows) return text;
  return text + fmt::format("  and {} more\n", moves.size() - most_status_rows);
}

std::string config_summary(const survey& all) {
  const member_report& best = all.best();
  const queue_use size = best.figures.queue(queue_kind::state);
  const node_id leader = best_observer(all).host->health.directory.leader;
  return fmt::format("config space (--space config): {}, {}{}, revision {}, {}\n",
                     counted(best.figures.keys, "key"), size_in_words(size.used),
                     size.bound == 0 ? "" : " of " + size_in_words(size.bound), best.node.applied.value(),
                     leader ? fmt::format("led by host {}", leader.value()) : "no leader");
}

}  // namespace

std::string hosts_view(const survey& all, bool json) {
  if (json) {
    json_line line;
    add_hosts(line, all);
    return line.finish();
  }
  table rows{{"ID", "ADDRESS", "STATE", "LIVENESS", "LAG", "REPLICAS", "LEADS", "MEMORY", "VERSION"}};
  for (const host_row& row : rows_of_hosts(all)) {
    const host_health& h = row.health;
    const std::string lag = h.liveness != host_liveness::live ? ""
                            : h.replicas_behind == 0          ? "0"
                                                              : without_spaces(time_in_words(h.lag));
    rows.push_back({host_cell(row.id), word(row.address), std::string(row.state),
                    std::string(to_string(h.liveness)), lag, std::to_string(row.replicas),
                    std::to_string(h.leads),
                    row.answer ? without_spaces(size_in_words(row.answer->host->health.usage.bytes)) : "",
                    word_or_nothing(row.version())});
  }
  return aligned(rows);
}

std::string hosts_status_text(const survey& all) {
  const host_view& view = *best_observer(all).host;
  if (!view.known()) return hosts_view(all, false);
  return hosts_view(all, false) + '\n' + partitions_summary(view) + moves_summary(view.health) +
         config_summary(all);
}

void add_hosts_status(json_line& json, const survey& all) {
  const member_report& best = all.best();
  const host_view& view = *best_observer(all).host;
  const partition_totals& counts = view.health.partition_counts;
  add_hosts(json, all);
  json.object("partitions").number("count", view.shards.shards.size());
  json.number("replicas", view.shards.replicas).number("healthy", counts.healthy);
  json.number("under_replicated", counts.under_replicated).number("no_leader", counts.no_leader);
  json.number("no_majority", counts.no_majority).number("unknown", counts.unknown);
  add_partitions(json, "unhealthy", view, unhealthy_partitions(view));
  json.end().array("moves");
  for (const move_health& move : view.health.moves) add_move(json.object(), move), json.end();
  const queue_use size = best.figures.queue(queue_kind::state);
  json.end().object("config").text("condition", to_string(view.health.directory.condition));
  json.number("revision", best.node.applied.value()).number("keys", best.figures.keys);
  json.number("map_bytes", size.used).number("limit_bytes", size.bound).end();
}

std::vector<partition_id> select_partitions(const host_view& view, node_id host, bool only_problems) {
  std::vector<partition_id> which;
  for (partition_id p = 0; p < view.shards.shards.size(); ++p) {
    const shard& placed = view.shards.shards[p];
    const bool well = view.health.partitions[p].condition == group_condition::healthy && !placed.moving;
    if ((!host || placed.find(host)) && !(only_problems && well)) which.push_back(p);
  }
  return which;
}

std::string partitions_view(const host_view& view, const std::vector<partition_id>& which, bool json) {
  if (json) {
    json_line line;
    add_partitions(line, "partitions", view, which);
    return line.finish();
  }
  table rows{{"PARTITION", "CONDITION", "LEADER", "PREFERRED", "REPLICAS", "MOVE"}};
  for (const partition_id p : which) {
    const group_health& group = view.health.partitions[p];
    const move_health* const move = move_of(view.health, p);
    rows.push_back({std::to_string(p), std::string(to_string(group.condition)), host_cell(group.leader),
                    host_cell(view.shards.shards[p].leader), replicas_cell(view, p),
                    std::string(!move           ? ""
                                : move->stalled ? "stalled"
                                                : to_string(move->phase))});
  }
  return aligned(rows);
}

std::string moves_progress(const cluster_health& health) {
  const move_totals& counts = health.move_counts;
  if (counts.moving == 0) return {};
  return fmt::format("moves: {} of {} finished{}", with_commas(counts.finished),
                     with_commas(std::uint64_t{counts.finished} + counts.moving),
                     counts.stalled == 0 ? "" : fmt::format(", {} stalled", with_commas(counts.stalled)));
}

std::string stop_view(node_id host, const stop_verdict& verdict, bool json) {
  const std::vector<std::string>& reasons = verdict.reasons;
  if (json)
    return json_line()
        .number("id", host.value())
        .boolean("safe", verdict.safe)
        .texts("reasons", reasons)
        .finish();
  std::string text = verdict.safe ? fmt::format("host {} can be stopped\n", host.value()) : "";
  for (const std::string& reason : reasons) text += printable(reason) + '\n';
  return text;
}

std::string recovery_json(const host_recovery_report& report) {
  json_line json;
  json.boolean("applied", report.applied).ids("lost", report.lost).array("partitions");
  for (const restarted_partition& one : report.partitions) {
    json.object().number("partition", one.partition).number("from", host_or_null(one.from));
    json.number("revision", one.last.index.value()).number("known_committed", one.known_committed.value());
    json.number("keys", one.keys).boolean("complete", one.complete).end();
  }
  json.end().array("doubtful_transactions");
  for (const std::vector<std::string>& keys : report.doubtful_transactions)
    json.object().texts("keys", keys).end();
  return json.end().text("text", report.what).finish();
}

}  // namespace confman::cli
