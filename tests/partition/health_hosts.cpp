// What each host knows and logs about the hosts, the partitions and the moves of its cluster.
#include <doctest/doctest.h>

#include "confman/detail/partition/health_codec.hpp"
#include "confman/detail/partition/health_report.hpp"
#include "partition/health_cluster.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;
using namespace std::chrono_literals;

namespace {

constexpr tick_count timeouts(tick_count count) {
  return count * monitored_cluster::election;
}

void slow_snapshots(host_options& o) {
  short_logs(o);
  o.group.snapshots.transfer.piece_bytes = 64;
  o.group.snapshots.transfer.bytes_per_tick = 2;
}

}  // namespace

TEST_CASE("health: every host knows the leader and the voters of each partition, also without a replica") {
  monitored_cluster c({.hosts = 6, .partitions = 12});
  for (std::uint64_t on = 1; on <= 6; ++on) {
    const cluster_health seen = c.health(on);
    CHECK(seen.observer == node_id(on));
    CHECK(seen.partition_counts == partition_totals{.healthy = 12});
    CHECK(seen.failure_tolerance == 1);
    CHECK(seen.directory.leader == c.leader(meta_group));
    CHECK(seen.directory.replicas.size() == 6);
    CHECK(seen.directory.caught_up_voters == 5);
    for (partition_id p = 0; p < 12; ++p) {
      CHECK(seen.partitions[p].leader == c.leader(group_of(p)));
      CHECK(seen.partitions[p].caught_up_voters == 3);
    }
    for (const host_health& h : seen.hosts)
      CHECK((h.replicas == 7 && h.leads == 2 && h.format == newest_format));
    CHECK_MESSAGE(c.logged(on, severity::warning) == 0, c.log_of(on));
  }
}

TEST_CASE(
    "health: an idle cluster wakes no group and sends no report, even with a dead host that is behind") {
  monitored_cluster c({.partitions = 64});
  SUBCASE("all hosts run") {}
  SUBCASE("one is dead") {
    c.crash(3);
    c.step(timeouts(6));
    c.write_through(1);
  }
  c.step(timeouts(12));
  REQUIRE(c.all_rest());
  std::size_t messages = 0, largest = 0;
  c.loses = [&](const message& m) {
    if (!is_health_message(m) || m.from != node_id(1) || m.to != node_id(2)) return false;
    ++messages;
    largest = std::max(largest, std::get<host_message>(m.body).bytes.size());
    return false;
  };
  const std::uint64_t turns = c[1]->figures().group_turns, wakes = c[1].timer_wakes;
  c.step(timeouts(50));
  CHECK(c[1]->figures().group_turns == turns);
  CHECK(c[1].timer_wakes - wakes == 100);  // These are the beats.
  CHECK(messages == 5);
  CHECK(largest < 32);
  if (!c[3].up()) CHECK(host_in(c.health(1), 3).lag > 15s);
}

TEST_CASE("health: steady writes cause no reports and no events") {
  monitored_cluster c;
  std::size_t reports = 0;
  c.loses = [&](const message& m) {
    if (is_health_message(m) && std::get<host_message>(m.body).bytes.size() >= 32) ++reports;
    return false;
  };
  c.delay = [](const message&) { return tick_count{2}; };
  for (int i = 0; i < 100; ++i) {
    c.write_through(1);
    c.step(3);
    REQUIRE(c.health(2).healthy());
  }
  c.step(timeouts(2));
  CHECK(reports == 0);
  CHECK(c.log_of(1) == "");
  std::uint64_t keys = 0;
  for (const std::uint64_t on : {1u, 2u, 3u}) keys += c.health(on).usage.led_keys;
  CHECK(keys == 800);
}

TEST_CASE("health: a dead host and its partitions get one warning each, and one all-clear each") {
  monitored_cluster c({.hosts = 5, .partitions = 10});
  c.crash(3);
  c.step(timeouts(6));
  c.write_through(2);
  c.step(timeouts(30));
  for (const std::uint64_t on : {1u, 2u, 4u, 5u}) {
    INFO(c.log_of(on));
    const cluster_health seen = c.health(on);
    const host_health dead = host_in(seen, 3);
    CHECK((dead.liveness == host_liveness::silent && !dead.lagging && !seen.cut_off));
    CHECK((dead.silence > 10s && dead.replicas_behind >= 4 && dead.lag > 8s));
    CHECK(seen.partition_counts == partition_totals{.healthy = 4, .under_replicated = 6});
    CHECK(seen.directory.condition == group_condition::under_replicated);
    CHECK(seen.failure_tolerance == 0);
    CHECK(c.logged(on, severity::warning, "host 3 has been silent for 3 s: start") == 1);
    CHECK(c.logged(on, severity::warning, "partitions 0, 1, 2, 5, 6 and 7 and the directory") == 1);
    CHECK(c.logged(on, severity::warning) == 2);
  }
  c.start(3);
  c.become_healthy();
  INFO(c.log_of(1));
  CHECK(c.logged(1, severity::info, "host 3 is back") == 1);
  CHECK(c.logged(1, severity::info, "no partition is under-replicated") == 1);
  CHECK(c.logs[1].size() == 4);
  CHECK(c.log_of(3) == "");
}

TEST_CASE("health: a quick restart, a failover and a longer orderly restart log nothing") {
  monitored_cluster c({.partitions = 12});
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    const bool orderly = id == 2;
    if (orderly) c.at(id).hand_over(), c.step(timeouts(1));
    c.crash(id);
    c.step(timeouts(5));
    c.write_through(id % 3 + 1);
    c.step(timeouts(orderly ? 80 : 2));
    CHECK_FALSE(c.health(id % 3 + 1).healthy());
    c.start(id);
    c.become_healthy();
  }
  for (const std::uint64_t on : {1u, 2u, 3u}) CHECK(c.log_of(on) == "");
  c.at(2).hand_over();
  c.step(timeouts(1));
  c.crash(2);
  c.step(timeouts(125));
  CHECK_MESSAGE(c.logged(1, severity::warning) == 2, c.log_of(1));
}

TEST_CASE("health: a broken connection shows at once") {
  monitored_cluster c;
  c.crash(3);
  c.at(1).unreachable(node_id(3));
  c.settle();
  CHECK(c.health(1).failure_tolerance == 0);
}

TEST_CASE("health: a host whose disk hangs sends beats, and lags") {
  monitored_cluster c;
  c[3].disk_stalls = true;
  for (int i = 0; i < 30; ++i) c.write_through(1), c.step(timeouts(1));
  for (const std::uint64_t on : {1u, 2u, 3u}) {
    INFO(c.log_of(on));
    const cluster_health seen = c.health(on);
    const host_health hung = host_in(seen, 3);
    CHECK((hung.liveness == host_liveness::live && hung.lagging && hung.disk_stalled));
    CHECK((hung.replicas_behind == 9 && hung.lag_entries >= 100 && hung.lag > 8s));
    CHECK((host_in(seen, 1).healthy() && host_in(seen, 2).healthy()));
    CHECK(seen.partition_counts.under_replicated == 8);
    CHECK(c.logged(on, severity::warning, "and its disk has stalled: check its disk") == 1);
  }
  c[3].disk_stalls = false;
  c.become_healthy();
  CHECK(c.logged(1, severity::info, "host 3 is no longer behind") == 1);
}

TEST_CASE("health: a host that gets beats but no entries lags") {
  monitored_cluster c({.hosts = 4, .partitions = 1});
  c.loses = [](const message& m) {
    return m.to == node_id(3) && std::holds_alternative<append_request>(m.body);
  };
  for (int i = 0; i < 5; ++i) c.put(1, 0);
  c.step(timeouts(14));
  const cluster_health seen = c.health(4);
  const auto last_on = [&c](std::uint64_t id) { return c[id]->find(group_of(0))->core().log().last_index(); };
  CHECK(seen.partitions[0].replicas[2].state == replica_state::behind);
  CHECK(seen.partitions[0].replicas[2].lag_entries == last_on(1) - last_on(3));
  CHECK(last_on(1) - last_on(3) >= 5);
  CHECK(
      (host_in(seen, 3).lagging && host_in(seen, 3).replicas_behind == 1 && !host_in(seen, 3).disk_stalled));
}

TEST_CASE("health: a replica that does not apply its entries is behind, although its leader is content") {
  monitored_cluster c;
  health_report report;
  report.backlogs.push_back({group_of(0), {1s, 40}});
  const health_message sent{c[3]->options().group.raft.boot, 1000, 6s, false, report};
  c.monitors[1]->receive(node_id(3), encode_health_message(sent).view());
  const cluster_health& seen = c.monitors[1]->refresh(c.at(1));
  CHECK(seen.partitions[0].condition == group_condition::under_replicated);
  CHECK((host_in(seen, 3).lagging && host_in(seen, 3).lag == 5s && host_in(seen, 3).lag_entries == 40));
}

TEST_CASE("health: partitions without a majority, and without a leader, are told apart") {
  monitored_cluster c({.hosts = 7, .partitions = 7});
  SUBCASE("two hosts of a partition are dead") {
    c.crash({6, 7});
    c.step(timeouts(25));
    for (const std::uint64_t on : {2u, 5u}) {
      INFO(c.log_of(on));
      CHECK(c.health(on).partition_counts == partition_totals{3, 0, 2, 0, 2});
      CHECK(c.health(on).failure_tolerance == -1);
      CHECK(c.logged(on, severity::warning, "hosts 6 and 7 have been silent") == 1);
      CHECK(c.logged(on, severity::warning, "partitions 4 and 5 have no majority") == 1);
    }
    c.start({6, 7});
    c.become_healthy();
    CHECK(c.logged(2, severity::info, "no partition lacks a majority") == 1);
  }
  SUBCASE("the votes are lost") {
    c.loses = [](const message& m) {
      return group_of(m) == group_of(6) && std::holds_alternative<pre_vote_request>(m.body);
    };
    c.crash(7);
    c.step(timeouts(25));
    for (const std::uint64_t on : {1u, 4u}) {
      CHECK(c.health(on).partitions[6].condition == group_condition::no_leader);
      CHECK_MESSAGE(c.logged(on, severity::warning, "partition 6 has no leader") == 1, c.log_of(on));
    }
    c.loses = nullptr;
    c.step(timeouts(10));
    CHECK(c.logged(4, severity::info, "no partition lacks a leader") == 1);
  }
}

TEST_CASE("health: all targets of a stalled move count as learners") {
  monitored_cluster c({.hosts = 6, .partitions = 1});
  c.crash({1, 2});
  c.step(timeouts(3));
  for (const std::uint64_t from : {1u, 2u})
    REQUIRE(!c.ask(6, {shard_change::action::move, 0, node_id(from), node_id(from + 3)}));
  c.step(timeouts(3));
  const group_health seen = c.health(6).partitions.at(0);
  REQUIRE(seen.replicas.size() == 5);
  for (const replica_health& r : seen.replicas) CHECK(r.voter == (r.host <= node_id(3)));
  CHECK(seen.condition == group_condition::no_majority);
}

TEST_CASE("health: a host that was removed does not blame its network") {
  for (const bool was_down : {false, true}) {
    CAPTURE(was_down);
    monitored_cluster c({.hosts = 4});
    if (was_down) c.crash(4);
    REQUIRE(!c.perform(1, {shard_change::action::remove, 0, node_id(4)}));
    c.isolate(4);
    if (was_down) {
      c.start(4);
      c.step(timeouts(1));
      for (const std::uint64_t id : {1u, 2u, 3u}) c.at(4).unknown_to(node_id(id));
    }
    c.step(timeouts(40));
    CHECK(c.logged(4, severity::warning, "cut off") == 0);
  }
}

TEST_CASE("health: a host that is cut off says so, and blames no other") {
  monitored_cluster c;
  c.isolate(3);
  c.step(timeouts(40));
  INFO(c.log_of(3));
  CHECK((c.health(3).cut_off && !c.health(1).cut_off));
  CHECK(c.logged(3, severity::warning, "this host is cut off: it hears only 1 of 3 hosts") == 1);
  CHECK(c.logged(1, severity::warning, "host 3 has been silent") == 1);
  c.heal();
  c.become_healthy();
  CHECK(c.logged(3, severity::info, "no longer cut off") == 1);
  CHECK(c.logs[3].size() == 2);
}

TEST_CASE("health: a lost or stale report makes partitions unknown, and is sent again") {
  monitored_cluster c({.hosts = 4, .partitions = 4});
  c.loses = [](const message& m) { return is_health_message(m) && m.from == node_id(1); };
  SUBCASE("the report expires") {
    c.step(timeouts(26));
  }
  SUBCASE("the host restarts") {
    c.restart(1);
    c.step(timeouts(8));
  }
  const cluster_health seen = c.health(4);
  CHECK((!seen.healthy() && !host_in(seen, 1).reports && host_in(seen, 1).liveness == host_liveness::live));
  CHECK(seen.partitions[0].condition == group_condition::unknown);
  c.loses = nullptr;
  CHECK(c.run_until([&] { return c.health(4).healthy(); }, timeouts(4)));
}

TEST_CASE("health: what a host of release 0.2.0 leads is unknown, and its silence is still noticed") {
  const auto third_is_old = [](host_options& o) {
    if (o.group.raft.self == node_id(3)) o.format = 2;
  };
  monitored_cluster c({.partitions = 3, .tune = third_is_old}, false);
  std::size_t sent_to_old = 0;
  c.loses = [&](const message& m) {
    if (m.from == node_id(3)) const_cast<message&>(m).reads = 2;
    if (m.to == node_id(3) && is_health_message(m)) ++sent_to_old;
    return std::holds_alternative<metadata_notice>(m.body) && (m.from == node_id(3) || m.to == node_id(3));
  };
  c.calm_down();
  c.step(timeouts(30));
  const cluster_health seen = c.health(1);
  CHECK(sent_to_old == 0);
  CHECK((host_in(seen, 3).format == 2 && !host_in(seen, 3).healthy() && !seen.healthy()));
  CHECK(seen.partition_counts == partition_totals{.healthy = 2, .unknown = 1});
  const group_health& old = seen.partitions[2];
  CHECK((old.leader == node_id(3) && !old.reported && old.live_voters == 3));
  CHECK(old.replicas[0].state == replica_state::caught_up);
  CHECK(old.replicas[1].state == replica_state::unknown);
  CHECK(c.log_of(1) == "");
  c.crash(3);
  c.step(timeouts(15));
  CHECK(c.logged(1, severity::warning, "host 3 has been silent") == 1);
}

TEST_CASE("health: a small cluster is healthy, but one that has lost a host for good is under-replicated") {
  CHECK(monitored_cluster({.hosts = 1, .partitions = 2}).health(1).partitions[0].wanted == 1);
  monitored_cluster c;
  c.crash(3);
  c.step(timeouts(15));
  REQUIRE_FALSE(c.perform(1, {.what = shard_change::action::remove, .host = node_id(3), .force = true}));
  c.logs.at(1).clear();
  c.step(timeouts(25));
  INFO(c.log_of(1));
  CHECK(c.health(1).hosts.size() == 2);
  CHECK(c.health(1).partition_counts.under_replicated == 8);
  CHECK(c.logged(1, severity::info, "host 3 is no longer part of the cluster") == 1);
  CHECK(c.logged(1, severity::warning, "are under-replicated: add a host") == 1);
}

TEST_CASE("health: a move reports its progress on every host, stalls, and finishes") {
  monitored_cluster c({.hosts = 5, .partitions = 1, .tune = slow_snapshots});
  for (int i = 0; i < 100; ++i) c.await(c.put(1, 0));
  c.begin(1, {.what = shard_change::action::move, .host = node_id(2), .to = node_id(4)}, 100'000);
  c.step(timeouts(35));
  const auto move = [&c] {
    const cluster_health seen = c.health(5);
    REQUIRE(seen.moves.size() == 1);
    CHECK(*decode_health(encode_health(seen)) == seen);
    return seen.moves[0];
  };
  const move_health early = move();
  INFO(c.log_of(5));
  CHECK((early.from == node_id(2) && early.to == node_id(4) && early.phase == move_phase::copying));
  CHECK((early.done > 0 && early.done < early.total && !early.stalled));
  CHECK(c.health(5).move_counts == move_totals{1, 0, 0, early.total - early.done, 0});
  CHECK(c.health(5).healthy());
  CHECK(c.logged(5, severity::info, "0 of 1 partition moves have finished (partition 0 from host 2 to") == 1);
  c.step(timeouts(4));
  CHECK(move().done > early.done);

  c.loses = [](const message& m) { return std::holds_alternative<snapshot_piece>(m.body); };
  c.step(timeouts(80));
  CHECK((move().stalled && move().idle >= 15s));
  CHECK(c.logged(5, severity::warning, "1 move has stalled") == 1);
  c.loses = nullptr;
  c.crash(4);
  c.step(timeouts(20));
  CHECK((move().to == node_id(5) && move().phase == move_phase::copying && !move().stalled));
  c.start(4);
  REQUIRE(c.run_until([&] { return c.steady(); }, 20'000));
  c.become_healthy();
  CHECK(c.logged(5, severity::info, "no partition move is stalled") == 1);
  CHECK(c.health(5).move_counts == move_totals{});
}

TEST_CASE("health: moves that are queued behind a slow one are not stalled") {
  monitored_cluster c({.hosts = 2, .partitions = 4, .replicas = 1, .tune = [](host_options& o) {
                         slow_snapshots(o);
                         o.max_moves = 1;
                       }});
  for (int i = 0; i < 100; ++i) c.await(c.put(1, 0)), c.await(c.put(1, 2));
  c.begin(1, {.what = shard_change::action::drain, .host = node_id(1)}, 100'000);
  c.step(timeouts(60));
  const cluster_health seen = c.health(2);
  REQUIRE(seen.moves.size() == 2);
  CHECK((seen.moves[1].phase == move_phase::waiting && seen.moves[1].idle > 15s));
  CHECK(seen.move_counts.stalled == 0);
  CHECK(c.run_until([&] { return c.health(2).move_counts.finished == 1; }, 20'000));
}
