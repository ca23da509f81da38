// The health, the metrics and the events of real hosts.
#include <doctest/doctest.h>

#include <atomic>

#include "confman/prometheus.hpp"
#include "net/partition/hosts.hpp"

using namespace confman;
using namespace confman::testing;

namespace {

bool host_exports(const partitioned_map& map, const std::string& line) {
  return eventually(
      [&] { return to_prometheus(map.metrics()).find("\n" + line + "\n") != std::string::npos; });
}

}  // namespace

TEST_CASE("partitioned map: status, metrics and log show a host that is gone, and its return") {
  founded_hosts hosts;
  for (partition_id p = 0; p < socket_hosts::partitions; ++p) hosts[1].put(key_in(p), "1");
  // The metrics that existing alerts use stay right while the directory group is quiesced.
  std::uint64_t leader = 0;
  REQUIRE(eventually([&] {
    leader = hosts[1].metrics().leader.value();
    if (leader == 0) return false;
    const metrics m = hosts[leader].metrics();
    return hosts[leader].status().awake == 0 && hosts[leader].status().health.healthy() &&
           m.failure_tolerance == 1 && std::ranges::all_of(m.peers, &peer_metrics::healthy);
  }));
  CHECK(hosts[1].metrics().count(write_outcome::ok) == socket_hosts::partitions);
  CHECK(hosts[1].metrics().write_duration.count() == socket_hosts::partitions);
  CHECK(hosts[1].metrics().disk_sync_duration.count() > 0);
  CHECK(host_exports(hosts[2], R"(confman_partitions{kind="healthy"} 8)"));

  const std::uint64_t gone = leader % 3 + 1, other = gone % 3 + 1;
  const std::string name = std::to_string(gone);
  hosts[gone].stop();
  CHECK(text_of(hosts[gone].wait()) == "");
  CHECK_FALSE(hosts[gone].status().health.known);
  CHECK(host_exports(hosts[gone], "confman_health_known 0"));
  CHECK(host_exports(hosts[other], "confman_host_up{peer=\"" + name + "\"} 0"));
  CHECK(host_exports(hosts[other], R"(confman_partitions{kind="under_replicated"} 8)"));
  CHECK(eventually([&] {
    for (const std::uint64_t id : {leader, other}) {
      const metrics m = hosts[id].metrics();
      const peer_metrics* const peer = m.peer(node_id(gone));
      if (m.is_leader() && m.failure_tolerance == 0 && peer && !peer->healthy && peer->lagging) return true;
    }
    return false;
  }));
  hosts.destroy(gone);
  hosts.start(gone);
  for (const std::uint64_t id : {1u, 2u, 3u})
    CHECK(eventually([&] { return hosts[id].status().health.healthy(); }));

  hosts.destroy(gone);
  hosts.destroy(other);
  CHECK(hosts.logs("this host is cut off"));
  CHECK(host_exports(hosts[leader], "confman_cut_off 1"));
  CHECK(hosts[leader].metrics().count(severity::warning, event_kind::peer) > 0);
  hosts.start(other);
  CHECK(hosts.logs("this host is no longer cut off"));
}

TEST_CASE("partitioned map: a joining host is not told to add itself to the cluster") {
  founded_hosts hosts(2);
  const auto told_off = std::make_shared<std::atomic<bool>>(false);
  hosts.change = [told_off](options& o) {
    o.on_log = [told_off](const event& e) {
      if (e.what.find("node 3 at") != std::string::npos && e.code == errc::unknown_peer) *told_off = true;
    };
  };
  hosts.start_ready(3);
  CHECK(!*told_off);
}
