// The encodings of health, the rate of its events, and its metrics.
#include <doctest/doctest.h>

#include <algorithm>

#include "confman/detail/core/random.hpp"
#include "confman/detail/partition/health/health_events.hpp"
#include "confman/detail/partition/health_codec.hpp"
#include "confman/detail/partition/health_report.hpp"
#include "confman/prometheus.hpp"

using namespace confman;
using namespace confman::detail;
using namespace std::chrono_literals;

namespace {

cluster_health healthy_cluster_of(std::uint64_t hosts, std::uint32_t partitions) {
  cluster_health health;
  health.observer = node_id(1);
  health.known = true;
  health.directory.condition = group_condition::healthy;
  for (std::uint64_t id = 1; id <= hosts; ++id) {
    health.hosts.push_back({.id = node_id(id), .liveness = host_liveness::live, .reports = true});
    health.directory.replicas.push_back({node_id(id), id <= 5, replica_state::caught_up});
  }
  health.partitions.assign(partitions, health.directory);
  for (group_health& g : health.partitions) g.replicas.resize(3);
  health.partition_counts.healthy = partitions;
  return health;
}

std::string scrape_of(const cluster_health& health) {
  metrics m;
  m.cluster = static_cast<const cluster_summary&>(health);
  m.queues[static_cast<std::size_t>(queue_kind::state)] = {10, 100};
  m.peers.emplace_back().id = node_id(2);
  return to_prometheus(m, {{"host", "a"}});
}

bool scrape_has(const std::string& text, const std::string& part) {
  return text.find("\n" + part) != std::string::npos;
}

}  // namespace

TEST_CASE("health: truncated, corrupt and unsorted messages are refused or decoded, without a crash") {
  health_report report{3s, {{group_of(1), term_t(4)}, {group_of(2), term_t(5)}}, {{meta_group, {1s, 2}}}};
  report.led[0].replicas = {{node_id(1), true, true},
                            {node_id(2), false, false, reported_lag{2s, 7}, reported_fill{true, 1, 9}}};
  report.unheard = {node_id(3), node_id(4)};
  report.starting = true;
  report.old_leaders = {{group_of(0), node_id(5)}};
  health_message sent{1, 2, 4s, true, report};
  const std::string bytes(encode_health_message(sent).view());
  const std::string view = encode_health(healthy_cluster_of(3, 2));
  CHECK(*decode_health_message(bytes) == sent);
  CHECK(*decode_health(view + "later") == healthy_cluster_of(3, 2));
  for (std::size_t size = 0; size < bytes.size(); ++size)
    CHECK_FALSE(decode_health_message(bytes.substr(0, size)));
  for (std::size_t size = 0; size < view.size(); ++size) CHECK_FALSE(decode_health(view.substr(0, size)));
  random_source random(1);
  for (int i = 0; i < 2000; ++i) {
    std::string broken = i % 2 == 0 ? bytes : view;
    broken[random.next() % broken.size()] = static_cast<char>(random.next());
    const std::error_code code =
        i % 2 == 0 ? decode_health_message(broken).error().code : decode_health(broken).error().code;
    CHECK((!code || code == errc::bad_frame));
  }
  std::swap(report.led[0], report.led[1]);
  sent.report = report;
  CHECK_FALSE(decode_health_message(encode_health_message(sent).view()));
  CHECK_FALSE(decode_health_message(encode_health_message({1, 2, health_time::max()}).view()));
}

TEST_CASE("health: 256 hosts with 1,024 partitions have a small status, and one new series for each host") {
  const cluster_health largest = healthy_cluster_of(max_hosts, max_partitions);
  CHECK(encode_health(largest).size() < 110'000);
  const std::string large = scrape_of(largest), small = scrape_of(healthy_cluster_of(3, 1));
  CHECK(std::count(large.begin(), large.end(), '\n') - std::count(small.begin(), small.end(), '\n') == 253);
}

TEST_CASE("health: the metrics name a host that is down, unless the observer is cut off or knows nothing") {
  cluster_health health = healthy_cluster_of(3, 8);
  health.hosts[2] = {
      .id = node_id(3), .liveness = host_liveness::silent, .silence = 4s, .replicas_behind = 2};
  health.partition_counts = {.under_replicated = 8};
  health.move_counts = {.moving = 3, .stalled = 1};
  health.usage = {.largest_partition_bytes = 95, .partition_limit_bytes = 100};
  const std::string text = scrape_of(health);
  for (const char* const line :
       {R"(confman_host_up{host="a",peer="2"} 1)",  //
        R"(confman_host_up{host="a",peer="3"} 0)", R"(confman_host_silence_seconds{host="a",peer="3"} 4)",
        R"(confman_host_replicas_behind{host="a",peer="3"} 2)", R"(confman_hosts{host="a",kind="silent"} 1)",
        R"(confman_hosts{host="a",kind="unknown"} 0)",
        R"(confman_partitions{host="a",kind="under_replicated"} 8)",
        R"(confman_moves{host="a",kind="moving"} 2)", R"(confman_moves{host="a",kind="stalled"} 1)",
        R"(confman_queue_used_ratio{host="a",queue="state"} 0.95)",
        R"(confman_space_used_ratio{host="a",kind="config"} 0.1)"})
    CHECK_MESSAGE(scrape_has(text, std::string(line) + "\n"), std::string(line));
  CHECK_FALSE(scrape_has(text, "confman_peer_round_trip"));
  health.cut_off = true;
  CHECK(scrape_has(scrape_of(health), R"(confman_cut_off{host="a"} 1)"));
  CHECK(scrape_has(scrape_of({}), R"(confman_health_known{host="a"} 0)"));
  for (const std::string& blind : {scrape_of(health), scrape_of({}), to_prometheus({})})
    CHECK_FALSE((scrape_has(blind, "confman_host") || scrape_has(blind, "confman_partitions")));
  CHECK_FALSE(scrape_has(to_prometheus({}), "confman_health_known"));
}

TEST_CASE("health: a hundred dead hosts are one event, which is repeated every ten minutes") {
  std::vector<event> log;
  health_events events(300ms, [&log](event e) { log.push_back(std::move(e)); });
  cluster_health health = healthy_cluster_of(256, 1);
  for (std::size_t i = 156; i < 256; ++i) health.hosts[i].liveness = host_liveness::silent;
  for (health_time now = 0s; now < 25min; now += 3s) events.update(now, health);
  REQUIRE(log.size() == 3);
  CHECK(log[0].what.find("163, 164 and 92 more have been silent") != std::string::npos);
}

TEST_CASE(
    "health: a host that keeps failing is announced once a minute, and each warning has its all-clear") {
  std::vector<event> log;
  health_events events(300ms, [&log](event e) { log.push_back(std::move(e)); });
  cluster_health health = healthy_cluster_of(3, 1);
  for (health_time now = 0s; now < 30min; now += 500ms) {
    health.hosts[2].liveness = now % 10s < 6s ? host_liveness::silent : host_liveness::live;
    events.update(now, health);
  }
  CHECK((log.size() >= 70 && log.size() <= 80 && log.size() % 2 == 0));
  for (std::size_t i = 0; i < log.size(); ++i)
    CHECK(log[i].severity == (i % 2 == 0 ? severity::warning : severity::info));
}

TEST_CASE("health: a fault that gets worse, or can no longer be observed, has no all-clear") {
  std::vector<event> log;
  health_events events(300ms, [&log](event e) { log.push_back(std::move(e)); });
  cluster_health health = healthy_cluster_of(3, 1);
  health_time now = 0s;
  const auto run = [&] {
    for (const health_time until = now + 20s; now < until; now += 150ms) events.update(now, health);
  };
  health.hosts[2].lagging = true;
  health.hosts[2].replicas_behind = health.partition_counts.under_replicated = 1;
  run();
  health.hosts[2] = {.id = node_id(3), .liveness = host_liveness::silent};
  health.partition_counts = {.no_majority = 1};
  run();
  health.cut_off = true;
  run();
  CHECK(log.size() == 5);
  for (const event& e : log) CHECK_MESSAGE(e.severity == severity::warning, e.what);
}
