// Histograms, and the text for Prometheus.
#include <doctest/doctest.h>

#include <chrono>
#include <locale>
#include <set>
#include <string>

#include "confman/prometheus.hpp"

using namespace confman;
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
  for (const metric_family& family : metric_families(of_a_leader()))
    for (const metric_series& series : family.series)
      for (const auto& label : series.labels) own.insert(label.first);
  for (const std::string& name : own) CHECK(running({{name, "v"}}) == "{exported_" + name + "=\"v\"} 1");
  CHECK(has_line(to_prometheus(of_a_leader(), {{"c", "eu"}}),
                 R"(confman_peer_round_trip_seconds_bucket{c="eu",peer="2",le="+Inf"} 0)"));
}
