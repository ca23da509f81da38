// The verdict on stopping a host, from the views that running hosts really have.
#include <doctest/doctest.h>

#include "confman/detail/partition/health/health_text.hpp"
#include "confman/detail/partition/health_codec.hpp"
#include "confman/detail/partition/placement/shard_stop.hpp"
#include "partition/health_cluster.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

constexpr tick_count one_timeout = monitored_cluster::election;

// Returns the reasons of host `on` against stopping host `id`, one on each line.
std::string stop_obstacles(monitored_cluster& c, std::uint64_t on, std::uint64_t id) {
  std::string all;
  for (const std::string& reason : judge_stop(c[on]->shards(), c.health(on), node_id(id)).reasons)
    all += reason + "\n";
  return all;
}

// Host 1 has been upgraded. Hosts 2 and 3 run release 0.2.0, and lead partitions 1 and 2.
struct half_upgraded_cluster : monitored_cluster {
  half_upgraded_cluster() : monitored_cluster({.partitions = 3, .tune = keep_old}, false) {
    starve(false);
    calm_down();
    step(3 * one_timeout);
  }
  // While `starves` is true, host 1 gets no entries of partition 1.
  void starve(bool starves) {
    loses = [starves](const message& m) {
      if (m.from != node_id(1)) const_cast<message&>(m).reads = 2;
      const bool entries = std::holds_alternative<append_request>(m.body);
      return std::holds_alternative<metadata_notice>(m.body) ||
             (starves && entries && m.to == node_id(1) && group_of(m) == group_of(1));
    };
  }
  static void keep_old(host_options& o) {
    if (o.group.raft.self != node_id(1)) o.format = 2;
  }
};

}  // namespace

TEST_CASE("health: a leader whose followers do not hear each other cannot be stopped") {
  monitored_cluster c({.hosts = 5, .partitions = 1});
  REQUIRE(c.leader(group_of(0)) == node_id(1));
  CHECK(stop_obstacles(c, 5, 1) == "");
  SUBCASE("in both directions") {
    c.cut(2, 3);
  }
  SUBCASE("in one direction") {
    c.cuts.insert({3, 2});
  }
  c.step(25 * one_timeout);
  for (const std::uint64_t on : {1u, 4u, 5u}) {
    CAPTURE(on);
    CHECK(mentions(stop_obstacles(c, on, 1), "partition 0 would have no majority without host 1"));
    CHECK(mentions(stop_obstacles(c, on, 1), "check the network"));
    CHECK(c.health(on).partitions[0].condition == group_condition::under_replicated);
    CHECK(c.health(on).failure_tolerance == 0);
    CHECK(mentions(c.log_of(on), "check the network between host"));
  }
  CHECK(stop_obstacles(c, 5, 4) == "");
  CHECK_FALSE(c.await(c.put(1, 0)));
  c.heal();
  c.become_healthy();
  CHECK(stop_obstacles(c, 5, 1) == "");
}

TEST_CASE("health: a follower that does not hear its idle leader does not count") {
  monitored_cluster c({.hosts = 5, .partitions = 1});
  c.cuts.insert({1, 3});
  c.step(6 * one_timeout);
  CHECK(c.health(5).partitions[0].replicas[2].state == replica_state::silent);
  CHECK(mentions(stop_obstacles(c, 5, 2), "partition 0 would have no majority without host 2"));
}

TEST_CASE("health: a group whose voters hear only the leader has a majority, but no spare voter") {
  monitored_cluster c({.hosts = 5, .partitions = 1, .replicas = 5});
  for (std::uint64_t a = 2; a <= 5; ++a)
    for (std::uint64_t b = a + 1; b <= 5; ++b) c.cut(a, b);
  c.step(10 * one_timeout);
  const group_health seen = c.health(1).partitions[0];
  CHECK(seen.condition == group_condition::under_replicated);
  CHECK(seen.failure_tolerance() == 0);
  CHECK_FALSE(c.await(c.put(1, 0)));
}

TEST_CASE("health: a host that stops as soon as it has handed over is known to have stopped on purpose") {
  monitored_cluster c({.hosts = 6, .partitions = 2});
  for (const std::uint64_t id : {2u, 6u}) {  // Host 6 leads nothing, so it stops without any delay.
    c.at(id).hand_over();
    REQUIRE(c.run_until([&] { return !c[id]->handing_over(); }));
    c.crash(id);
    c.step(40 * one_timeout);
    for (test_host* const h : c.running()) {
      CHECK(host_in(c.health(h->id.value()), id).stopping);
      CHECK(c.log_of(h->id.value()) == "");
    }
    c.start(id);
    c.become_healthy();
  }
}

TEST_CASE("health: a host that is behind with the shard map gives no verdict") {
  monitored_cluster c({.hosts = 5, .partitions = 1});
  const std::uint64_t leader = c.leader(meta_group).value(), late = leader == 5 ? 4 : 5;
  c.loses = [late](const message& m) {
    return m.to == node_id(late) && std::holds_alternative<append_request>(m.body);
  };
  c.begin(leader, {.what = shard_change::action::drain, .host = node_id(3)});
  c.step(6 * one_timeout);
  CHECK(mentions(stop_obstacles(c, late, 1), "has an outdated shard map; ask another host"));
}

TEST_CASE("health: during an upgrade from 0.2.0, a stop is safe unless there is a real obstacle") {
  half_upgraded_cluster c;
  for (const std::uint64_t id : {1u, 2u, 3u}) CHECK(stop_obstacles(c, 1, id) == "");
  SUBCASE("an old host is behind in a group that the upgraded host leads") {
    c[3].disk_stalls = true;
    c.put(1, 0);
    c.step(4 * one_timeout);
    CHECK(mentions(stop_obstacles(c, 1, 2), "partitions 0, 1 and 2 would have no majority without host 2"));
  }
  SUBCASE("a host has died, and the stop of the next one must wait") {
    c.crash(3);
    c.at(1).unreachable(node_id(3));
    c.settle();
    CHECK(mentions(stop_obstacles(c, 1, 2), "partitions 0, 1 and 2 would have no majority without host 2"));
  }
  SUBCASE("the upgraded host has not caught up with an old leader yet") {
    c.crash(1);
    c.step(6 * one_timeout);
    REQUIRE_FALSE(c.await(c.put(2, 1)));
    c.starve(true);
    c.start(1);
    c.step(10 * one_timeout);
    REQUIRE_FALSE(c[1]->ready());
    CHECK(c.health(1).partitions[1].replicas[0].state == replica_state::behind);
    CHECK(mentions(stop_obstacles(c, 1, 3), "would have no majority without host 3; wait for host 1"));
    c.starve(false);
    REQUIRE(c.run_until([&] { return c[1]->ready(); }));
    c.step(5 * one_timeout);
    CHECK(stop_obstacles(c, 1, 3) == "");
  }
}

TEST_CASE("health: a host without a replica learns about a leader of release 0.2.0 from its followers") {
  const auto first_is_old = [](host_options& o) {
    if (o.group.raft.self == node_id(1)) o.format = 2;
  };
  monitored_cluster c({.hosts = 5, .partitions = 1, .tune = first_is_old}, false);
  bool loses_votes = false;
  c.loses = [&loses_votes](const message& m) {
    if (m.from == node_id(1)) const_cast<message&>(m).reads = 2;
    const bool vote = group_of(m) == group_of(0) && std::holds_alternative<pre_vote_request>(m.body);
    return std::holds_alternative<metadata_notice>(m.body) || (loses_votes && vote);
  };
  c.calm_down();
  c.step(5 * one_timeout);
  CHECK(c.health(5).partitions[0].leader == node_id(1));
  for (const std::uint64_t id : {1u, 2u, 3u}) CHECK(stop_obstacles(c, 5, id) == "");
  SUBCASE("a follower does not hear the leader") {
    c.cuts.insert({1, 3});
    c.step(6 * one_timeout);
    CHECK(mentions(stop_obstacles(c, 5, 2), "partition 0 would have no majority without host 2"));
  }
  SUBCASE("the followers do not hear each other") {
    c.cut(2, 3);
    c.step(6 * one_timeout);
    CHECK(mentions(stop_obstacles(c, 5, 1), "partition 0 would have no majority without host 1"));
  }
  SUBCASE("the old host has restarted, and nobody leads") {
    loses_votes = true;
    c.crash(1);
    c.step(6 * one_timeout);
    c.start(1);
    c.step(6 * one_timeout);
    CHECK(c.health(5).partitions[0].condition == group_condition::no_leader);
    CHECK(stop_obstacles(c, 5, 2) != "");
  }
}

TEST_CASE("health: a reserved stop keeps all other hosts running until the restart, or for a minute") {
  monitored_cluster c;
  const std::string value = stop_reservation_text(host_in(c.health(1), 2));
  const command_view command = command_to_put(stop_reservation_key, value);
  const auto reserve = [&] { REQUIRE_FALSE(c.await(c.submit_config(1, command))); };
  reserve();
  c.step(one_timeout);
  for (const std::uint64_t on : {1u, 2u, 3u}) {
    CHECK(mentions(stop_obstacles(c, on, 3), "the next stop is reserved for host 2"));
    CHECK(stop_obstacles(c, on, 2) == "");
    CHECK(c.health(on).reservation_revision != 0);
  }
  CHECK(*decode_health(encode_health(c.health(1))) == c.health(1));
  SUBCASE("the host restarts") {
    c.crash(2);
    c.step(3 * one_timeout);
    CHECK(c.health(1).reserved_stop == node_id(2));
    c.start(2);
    c.become_healthy();
  }
  SUBCASE("a later reservation gets its own minute") {
    c.step(100 * one_timeout);
    reserve();
    c.step(195 * one_timeout);
    CHECK(c.health(1).reserved_stop == node_id(2));
    c.step(7 * one_timeout);
  }
  SUBCASE("nobody stops it") {
    c.step(195 * one_timeout);
    CHECK(c.health(1).reserved_stop == node_id(2));
    c.step(6 * one_timeout);
  }
  for (const std::uint64_t on : {1u, 2u, 3u}) CHECK(stop_obstacles(c, on, 3) == "");
}
