// The verdict on stopping a host, and the progress of a change, follow from the shard map and the health.
#include <doctest/doctest.h>

#include "confman/detail/partition/placement/shard_stop.hpp"

using namespace confman;
using namespace confman::detail;

namespace {

// Five hosts vote on the shard map. Partition 0 is on hosts 1 to 3, and partition 1 on hosts 2 to 4.
struct judged_cluster {
  explicit judged_cluster(std::uint32_t replicas = 3) {
    std::vector<member> founders;
    for (std::uint64_t id = 1; id <= 5; ++id) {
      founders.push_back({node_id(id), {}});
      host_health& h = health.hosts.emplace_back();
      h.id = node_id(id);
      h.liveness = host_liveness::live;
      health.directory.replicas.push_back({node_id(id), true, replica_state::caught_up, 0});
    }
    map = found_shard_map(founders, 2, replicas);
    health.known = health.directory.reported = true;
    for (const shard& s : map.shards) {
      group_health& of = health.partitions.emplace_back();
      of.reported = true;
      for (const shard_replica& r : s.replicas)
        of.replicas.push_back({r.host, true, replica_state::caught_up, 0});
    }
  }
  [[nodiscard]] std::string obstacles(std::uint64_t id) const {
    const stop_verdict verdict = judge_stop(map, health, node_id(id));
    CHECK(verdict.safe == verdict.reasons.empty());
    std::string all;
    for (const std::string& reason : verdict.reasons) all += reason;
    return all;
  }

  shard_map map;
  cluster_health health;
};

}  // namespace

TEST_CASE("stop verdict: only voters that are live and caught up count") {
  for (const replica_state state : {replica_state::behind, replica_state::silent, replica_state::unknown}) {
    judged_cluster c;
    for (std::uint64_t id = 1; id <= 5; ++id) CHECK(c.obstacles(id) == "");
    c.health.partitions[0].replicas[0].state = state;
    CHECK(c.obstacles(2) ==
          "partition 0 would have no majority without host 2; wait for host 1 to run and catch up");
    CHECK(c.obstacles(1) == "");
    CHECK(c.obstacles(4) == "");
  }
  judged_cluster c;
  c.health.hosts[0].stopping = true;
  CHECK(c.obstacles(3).starts_with("partition 0 would have no majority"));
  c.health.directory.replicas[3].state = replica_state::behind;
  CHECK(c.obstacles(5) ==
        "the directory group would have no majority without host 5; wait for hosts 1 and 4 to run and "
        "catch up");
  CHECK(judged_cluster(2).obstacles(1).find("too few voters") != std::string::npos);
}

TEST_CASE("stop verdict: moves, and unknown or stale knowledge, are never safe") {
  judged_cluster c;
  CHECK(c.obstacles(9).starts_with("there is no host 9"));
  c.map = *begin_change(c.map, {shard_change::action::move, 0, node_id(1), node_id(5)});
  CHECK(c.obstacles(5).starts_with("host 5 takes part in moving partition 0"));
  finish_move(c.map.shards[0]);
  for (const std::uint64_t id : {1u, 2u, 5u})
    CHECK(c.obstacles(id).starts_with("there is no current report about partition 0"));
  CHECK(c.obstacles(4) == "");
  c.health.partitions[1].reported = false;
  CHECK(c.obstacles(4).starts_with("there is no current report about partition 1"));
  c.health.directory.reported = false;
  CHECK(c.obstacles(4).starts_with("there is no current report about the directory group"));
  c.health.cut_off = true;
  CHECK(c.obstacles(4).ends_with("ask another host"));
  c.health = {};
  CHECK(c.obstacles(4).starts_with("this host does not know"));
}

TEST_CASE("stop verdict: the progress of a change names only its own moves") {
  judged_cluster c;
  const shard_change drain{shard_change::action::drain, 0, node_id(1)};
  c.map = *begin_change(c.map, drain);
  c.health.moves.resize(2);
  c.health.moves[0] = {0, node_id(1), node_id(5), move_phase::copying, 1024, 4096, {}, false};
  c.health.moves[1].partition = 1;
  const std::string text = change_progress(c.map, c.health, drain);
  CHECK(text.find("partition 0 from host 1 to host 5") != std::string::npos);
  CHECK(text.find("partition 1") == std::string::npos);
}
