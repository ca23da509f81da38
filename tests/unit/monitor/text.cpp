// Histograms, and the text for Prometheus.
#include <doctest/doctest.h>

#include <chrono>
#include <locale>
#include <set>
#include <string>
#include <vector>

#include "confman/prometheus.hpp"

using namespace confman;
using namespace confman::detail;
using namespace std::chrono_literals;

namespace {

bool has_line(const std::string& text, const std::string& line) {
  return ("\n" + text).find("\n" + line + "\n") != std::string::npos;
}

metrics of_a_leader() {
  metrics m;
  m.id = m.leader = node_id(1);
  m.running = m.counts_connections = true;
  m.failure_tolerance = -1;
  m.peers.emplace_back().id = node_id(2);
  m.peers[0].lag = 1500ms;
  m.peers[0].lag_entries = 1'200'000;
  m.write_duration.add(1ms, 2);
  m.write_duration.add(1min);
  m.queues[0] = {1, 4};
  m.connections_refused = {{"busy", 3}};
  m.certificate_expiry = 1'900'000'000s;
  return m;
}

struct german_numbers : std::numpunct<char> {
  [[nodiscard]] char do_decimal_point() const override { return ','; }
  [[nodiscard]] char do_thousands_sep() const override { return '.'; }
  [[nodiscard]] std::string do_grouping() const override { return "\3"; }
};

}  // namespace

TEST_CASE("metrics: a bucket includes its bound, and a quantile is a bound") {
  histogram h;
  CHECK(h.quantile(0.99) == 0us);
  h.add(100us, 98);
  h.add(100us + 1ns);
  h.add(11s);
  CHECK(h.count() == 100);
  CHECK(h.buckets[1] == 98);
  CHECK(h.quantile(0) == 100us);
  CHECK(h.quantile(0.985) == 250us);
  CHECK(h.quantile(1) == std::chrono::microseconds::max());
}

TEST_CASE("metrics: every value has a name") {
  CHECK(to_string(static_cast<severity>(severity_count - 1)) == "error");
  CHECK(to_string(event_kind::host) == "host");
  CHECK(to_string(write_outcome::cancelled) == "cancelled");
  CHECK(to_string(queue_kind::events) == "events");
  CHECK(to_string(static_cast<event_kind>(200)) == "unknown");
}

TEST_CASE("metrics: the text has base units and summed buckets, in any locale") {
  const std::locale before = std::locale::global(std::locale(std::locale(), new german_numbers));
  const std::string text = to_prometheus(of_a_leader());
  std::locale::global(before);
  for (const char* line :
       {"# HELP confman_keys Keys in the map.\n# TYPE confman_keys gauge\nconfman_keys 0",
        "confman_running 1", "confman_failure_tolerance -1", "# TYPE confman_writes_total counter",
        R"(confman_writes_total{outcome="busy"} 0)", R"(confman_peer_lag_seconds{peer="2"} 1.5)",
        R"(confman_peer_lag_entries{peer="2"} 1200000)", "# TYPE confman_write_duration_seconds histogram",
        R"(confman_write_duration_seconds_bucket{le="0.0005"} 0)",
        R"(confman_write_duration_seconds_bucket{le="0.001"} 2)",
        R"(confman_write_duration_seconds_bucket{le="10"} 2)",
        R"(confman_write_duration_seconds_bucket{le="+Inf"} 3)", "confman_write_duration_seconds_sum 60.002",
        "confman_write_duration_seconds_count 3", R"(confman_queue_used_ratio{queue="mailbox"} 0.25)",
        R"(confman_connections_refused_total{reason="busy"} 3)",
        R"(confman_certificate_expiry_timestamp_seconds{use="member"} 1900000000)",
        R"(confman_events_total{severity="error",kind="disk"} 0)"})
    CHECK_MESSAGE(has_line(text, line), std::string(line));
}

TEST_CASE("metrics: each series shows its own figure") {
  metrics m = of_a_leader();
  std::vector<std::string> lines;
  const auto shown_as = [&lines]<class Figure>(Figure& figure, const std::string& series) {
    const std::uint32_t unique = 100 + static_cast<std::uint32_t>(lines.size());
    figure = Figure(unique);
    lines.push_back("confman_" + series + " " + std::to_string(unique));
  };
  shown_as(m.term, "term");
  shown_as(m.voters, R"(members{kind="voter"})");
  shown_as(m.learners, R"(members{kind="learner"})");
  shown_as(m.leader_changes, "leader_changes_total");
  shown_as(m.elections_won, R"(elections_total{result="won"})");
  shown_as(m.elections_lost, R"(elections_total{result="lost"})");
  shown_as(m.peers[0].sent_bytes, R"(peer_sent_bytes_total{peer="2"})");
  shown_as(m.writes[static_cast<std::size_t>(write_outcome::unknown)], R"(writes_total{outcome="unknown"})");
  shown_as(m.linearizable_read_duration.buckets[0], "linearizable_read_duration_seconds_count");
  shown_as(m.disk_sync_duration.buckets[0], "disk_sync_duration_seconds_count");
  shown_as(m.last_index, "last_index");
  shown_as(m.commit_index, "commit_index");
  shown_as(m.applied_index, "applied_index");
  shown_as(m.log_bytes, "log_size_bytes");
  shown_as(m.snapshot_index, "snapshot_index");
  shown_as(m.snapshot_bytes, "snapshot_size_bytes");
  shown_as(m.snapshot_time, "snapshot_timestamp_seconds");
  shown_as(m.keys, "keys");
  shown_as(m.map_bytes, "map_size_bytes");
  shown_as(m.log_cache_bytes, R"(memory_bytes{use="log_cache"})");
  shown_as(m.history_bytes, R"(memory_bytes{use="history"})");
  shown_as(m.watch_history_bytes, R"(memory_bytes{use="watch_history"})");
  shown_as(m.sessions, R"(sessions{kind="client"})");
  shown_as(m.live_sessions, R"(sessions{kind="live"})");
  shown_as(m.watches, "watches");
  shown_as(m.watches_lagged, "watches_lagged_total");
  shown_as(m.member_connections, R"(connections{role="member"})");
  shown_as(m.client_connections, R"(connections{role="client"})");
  shown_as(m.certificate_expiry, R"(certificate_expiry_timestamp_seconds{use="member"})");
  shown_as(m.authority_expiry, R"(certificate_expiry_timestamp_seconds{use="authority"})");
  m.peers[0].connected = true;
  lines.insert(lines.end(), {R"(confman_peer_connected{peer="2"} 1)", R"(confman_peer_healthy{peer="2"} 0)"});
  const std::string text = to_prometheus(m);
  for (const std::string& line : lines) CHECK_MESSAGE(has_line(text, line), line);

  m.leader = node_id(2);
  CHECK(has_line(to_prometheus(m), "confman_has_leader 1"));
  CHECK(has_line(to_prometheus(m), "confman_is_leader 0"));
}

TEST_CASE("metrics: what a member can't know is absent, not 0") {
  metrics m = of_a_leader();
  m.leader = node_id(2);
  m.certificate_expiry = {};
  const std::string text = to_prometheus(m);
  for (const char* name :
       {"peer_lag", "failure_tolerance", "certificate_expiry", "snapshot_timestamp", "\"state\""})
    CHECK_MESSAGE(text.find(name) == std::string::npos, std::string(name));
  CHECK(has_line(text, R"(confman_peer_connected{peer="2"} 0)"));
  CHECK(metric_families(m).size() == metric_families({}).size());
}

TEST_CASE("metrics: the text has the format, refusals, processes and rollouts") {
  metrics m = of_a_leader();
  m.format = 3;
  m.refused_settings = 1;
  m.refused_writes = 2;
  m.lost_processes = 4;
  m.refusing_processes = 5;
  m.split_keys = 6;
  m.holding_rollouts = 7;
  m.rollbacks = 8;
  const std::string text = to_prometheus(m);
  for (const char* line :
       {"confman_format 3", "confman_refused_settings 1", "confman_writes_refused_total 2",
        R"(confman_processes{kind="lost"} 4)", "confman_refusing_processes 5", "confman_split_keys 6",
        R"(confman_rollouts{kind="holding"} 7)", "confman_rollouts_rolled_back_total 8"})
    CHECK_MESSAGE(has_line(text, line), std::string(line));
}

TEST_CASE("metrics: no constant label spoils a scrape") {
  const auto running = [](const metric_labels& labels) {
    const std::string text = to_prometheus(of_a_leader(), labels);
    const std::size_t at = text.find("\nconfman_running") + 16;
    return text.substr(at, text.find('\n', at) - at);
  };
  CHECK(running({{"cluster", "eu"}, {"zone", "Zürich"}}) == R"({cluster="eu",zone="Zürich"} 1)");
  CHECK(running({{"a", "x\"} 0\nup \\"}}) == R"({a="x\"} 0\nup \\"} 1)");
  CHECK(running({{"a", "\xff\r"}}) == "{a=\"\xef\xbf\xbd\xef\xbf\xbd\"} 1");
  CHECK(running({{"k8s.pod-name", "p"}, {"1st", "q"}, {"", "r"}}) ==
        R"({k8s_pod_name="p",_1st="q",_="r"} 1)");
  CHECK(running({{"__name__", "n"}, {"a", "1"}, {"a", "2"}}) ==
        R"({exported___name__="n",a="1",exported_a="2"} 1)");

  std::set<std::string> own{"le"};
  metrics of_a_node = of_a_leader();
  of_a_node.is_reader = true;
  of_a_node.membership = member_state::voting;
  for (const metric_family& family : metric_families(of_a_node))
    for (const metric_series& series : family.series)
      for (const auto& label : series.labels) own.insert(label.first);
  for (const std::string& name : own) CHECK(running({{name, "v"}}) == "{exported_" + name + "=\"v\"} 1");
  CHECK(has_line(to_prometheus(of_a_leader(), {{"c", "eu"}}),
                 R"(confman_peer_round_trip_seconds_bucket{c="eu",peer="2",le="+Inf"} 0)"));
}
