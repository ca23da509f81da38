// Changes of the cluster avoid dead hosts, refuse to endanger the data, and can be cancelled.
#include <doctest/doctest.h>

#include "partition/host_callers.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

using operator_action = shard_change::action;

// The host keeps beating and following the shard map, but its new replicas receive nothing.
void starve_new_replicas(called_cluster& c) {
  c.loses = [&c](const message& m) {
    if (group_of(m) <= meta_group) return false;
    const shard_replica* const place = c[m.from]->shards().shards[partition_of(group_of(m))].find(m.to);
    return place && place->generation != 0;
  };
}

// A disk is noticed to stall only while it has something to write.
void stall_disk(called_cluster& c, std::uint64_t id) {
  c[id].disk_stalls = true;
  REQUIRE(!c.ask(1, {operator_action::lead, 0, node_id(2)}));
  c.step(200);
}

void check_full_replication(called_cluster& c) {
  c.calm_down();
  const shard_map& map = (*c.running().front())->shards();
  for (const shard& s : map.shards) CHECK(s.replicas.size() == map.replicas);
  c.check_placement();
}

}  // namespace

TEST_CASE("operations: a removal gives no replica to another dead host") {
  calm_cluster c({.hosts = 6, .partitions = 6});
  const std::size_t had = replicas_on(c[2]->shards(), node_id(4));
  c.crash({1, 4});
  CHECK(!c.perform(2, change_of(operator_action::remove, 1)));
  CHECK(replicas_on(c[2]->shards(), node_id(4)) == had);
}

TEST_CASE("operations: a move to a host that has just died is refused, but one broken link refuses nothing") {
  calm_cluster c({.hosts = 5, .partitions = 1});
  c.crash(4);
  check_failure(c.perform(1, move_of(0, 3, 4)), errc::bad_change, "host 4 is down");
  c.start(4);
  c.calm_down();
  const std::uint64_t asker = c.leader(meta_group) == node_id(2) ? 3 : 2;
  const std::uint64_t target = c.leader(meta_group) == node_id(4) ? 5 : 4;
  c.cut(asker, target);
  c.step(100);
  CHECK(!c.perform(asker, move_of(0, 3, target)));
}

TEST_CASE("operations: a move whose target dies gets another one, or else stays") {
  for (const std::uint64_t hosts : {5u, 4u}) {
    CAPTURE(hosts);
    calm_cluster c({.hosts = hosts, .partitions = 1});
    CHECK(!c.await(c.put(1, 0)));
    starve_new_replicas(c);
    noted_change& move = c.begin(1, move_of(0, 3, 4));
    c.step(20);
    c.crash(4);
    c.loses = nullptr;
    c.step(250);
    CHECK(!move.outcome);
    const failure outcome = c.await(move);
    CHECK(outcome.code == errc::change_undone);
    CHECK(mentions(outcome.what, hosts == 5
                                     ? "or followed by another move, and partition 0 is on hosts 1, 2 and 5"
                                     : "host 3 keeps the replica"));
    check_full_replication(c);
    CHECK(c[1]->shards().shards[0].find(node_id(hosts == 5 ? 5 : 3)));
  }
}

TEST_CASE("operations: a host whose disk is stalled gets no replica until the disk works again") {
  calm_cluster c({.hosts = 5, .partitions = 1});
  stall_disk(c, 4);
  check_failure(c.perform(1, move_of(0, 3, 4)), errc::bad_change, "host 4 has a stalled disk");
  CHECK(c.perform(1, change_of(operator_action::drain, 3)).what == "");
  CHECK(c[1]->shards().shards[0].find(node_id(5)));
  CHECK(mentions(c.perform(1, change_of(operator_action::drain, 5)).what, "host 4 has a stalled disk"));
  // The directory's leader does not refill the partition there either.
  CHECK(c.perform(1, change_of(operator_action::drain, 5, true)).what == "");
  c.step(100);
  CHECK(c[1]->shards().shards[0].replicas.size() == 2);
  c[4].disk_stalls = false;
  REQUIRE(c.run_until([&] { return c[4]->serves(0); }));
  check_full_replication(c);
}

TEST_CASE("operations: a target whose disk stalls during the move is replaced") {
  calm_cluster c({.hosts = 5, .partitions = 1});
  starve_new_replicas(c);
  noted_change& drain = c.begin(1, change_of(operator_action::drain, 3));
  REQUIRE(c.run_until([&] { return c[4]->find(group_of(0)) != nullptr; }));
  c[4].disk_stalls = true;
  c.loses = nullptr;
  CHECK(c.await(drain).what == "");
  CHECK(c[1]->shards().shards[0].find(node_id(5)));
  c[4].disk_stalls = false;
  check_full_replication(c);
}

TEST_CASE("operations: a change whose only possible target fails says so, and goes on when a host joins") {
  for (const bool dies : {true, false}) {
    CAPTURE(dies);
    calm_cluster c({.hosts = 4, .partitions = 1});
    starve_new_replicas(c);
    noted_change& call =
        c.begin(1, change_of(dies ? operator_action::drain : operator_action::remove, 3), 60000);
    REQUIRE(c.run_until([&] { return c[4]->find(group_of(0)) != nullptr; }));
    c.step(100);
    if (dies) c.crash(4);
    c[4].disk_stalls = !dies;
    c.loses = nullptr;
    c.step(250);
    CHECK(!call.outcome);
    const failure stuck = c.await(call);
    CHECK(stuck.code == errc::timed_out);
    CHECK(mentions(stuck.what, dies ? "host 4 is down" : "host 4 has a stalled disk"));
    CHECK(mentions(stuck.what, "no other host can take a replica of partition 0"));
    CHECK(mentions(stuck.what, "let another host join"));
    c.start(5);
    CHECK(c.run_until([&] { return c[5]->serves(0) && replicas_on(c[1]->shards(), node_id(3)) == 0; }));
  }
}

TEST_CASE("operations: resuming a host fails if it is dead, or dies before it has a replica") {
  calm_cluster c({.hosts = 4, .partitions = 4});
  REQUIRE(!c.perform(1, change_of(operator_action::drain, 4)));
  c.crash(4);
  check_failure(c.perform(1, change_of(operator_action::resume, 4)), errc::bad_change, "host 4 is down");
  CHECK(c[1]->shards().find(node_id(4))->state == host_state::draining);
  c.start(4);
  c.calm_down();
  c.loses = [](const message& m) { return group_of(m) > meta_group && m.to == node_id(4); };
  noted_change& resume = c.begin(1, change_of(operator_action::resume, 4));
  c.step(50);
  c.crash(4);
  const failure empty = c.await(resume);
  check_failure(empty, errc::change_undone, "host 4 is active again, but has no replicas; host 4 is down");
}

TEST_CASE("operations: a target that only the directory's leader misses is not replaced") {
  calm_cluster c({.hosts = 6, .partitions = 1});
  const std::uint64_t target = c.leader(meta_group) == node_id(6) ? 4 : 6;
  starve_new_replicas(c);
  REQUIRE(!c.ask(1, move_of(0, 3, target)));
  const shard_map map = c[1]->shards();
  c.cut(c.leader(meta_group).value(), target);
  c.step(800);
  CHECK(c[1]->shards() == map);
}

TEST_CASE("operations: a removal that leaves too few replicas needs force, unless the host is dead") {
  calm_cluster c({.partitions = 2});
  const shard_map before = c[1]->shards();
  const std::uint64_t live = c.leader(meta_group).value() % 3 + 1, asker = live % 3 + 1;
  for (const bool link_is_broken : {false, true}) {
    if (link_is_broken) c.cut(asker, live);
    c.step(100);
    const failure refused = c.perform(asker, change_of(operator_action::remove, live));
    check_failure(refused, errc::majority_at_risk,
                  "was not removed: partitions 0 and 1 would have fewer than 3 live replicas");
    CHECK(mentions(refused.what, "force"));
  }
  c.heal();
  CHECK(c.perform(1, change_of(operator_action::drain, 3)).code == errc::bad_change);
  CHECK(c[1]->shards() == before);
  CHECK(!c.perform(1, change_of(operator_action::drain, 3, true)));
  CHECK(!c.perform(1, change_of(operator_action::cancel, 3)));
  check_full_replication(c);
  CHECK(!c.perform(1, change_of(operator_action::remove, 3, true)));
  CHECK(!c[1]->shards().find(node_id(3)));
}

TEST_CASE("operations: removing the wrong host of three, while one is dead, is refused") {
  for (const std::uint32_t replicas : {3u, 1u}) {
    CAPTURE(replicas);
    calm_cluster c({.partitions = 2, .replicas = replicas});
    c.crash(3);
    const failure refused = c.perform(1, change_of(operator_action::remove, 2));
    check_failure(refused, errc::majority_at_risk,
                  "the directory group would have no majority; host 3 is down");
    if (replicas == 3) CHECK(mentions(refused.what, "partitions 0 and 1 would have no majority"));
    CHECK(!c.perform(1, change_of(operator_action::remove, 3)));
  }
}

TEST_CASE("operations: of two removals at once, only the one that is safe happens") {
  calm_cluster c({.hosts = 4, .partitions = 4});
  c.delay = [](const message&) { return tick_count{1}; };
  noted_change& first = c.begin(1, change_of(operator_action::remove, 3));
  noted_change& second = c.begin(2, change_of(operator_action::remove, 4));
  const std::set<std::error_code> outcomes{c.await(first).code, c.await(second).code};
  CHECK(outcomes == std::set<std::error_code>{{}, errc::majority_at_risk});
  c.crash(c[1]->shards().find(node_id(3)) ? 4 : 3);
  check_full_replication(c);
}

TEST_CASE("operations: removing a dead target does not let a drain or removal go on without a replacement") {
  for (const operator_action what : {operator_action::drain, operator_action::remove}) {
    calm_cluster c({.hosts = 4, .partitions = 1});
    starve_new_replicas(c);
    REQUIRE(!c.ask(1, change_of(what, 3)));
    c.step(100);
    c.crash(4);
    c.loses = nullptr;
    const failure refused = c.perform(1, change_of(operator_action::remove, 4));
    REQUIRE(refused.code == errc::majority_at_risk);
    CHECK(mentions(refused.what, "partition 0 would lose a live replica"));
    CHECK(mentions(refused.what, "from host 3. First cancel"));
    CHECK(!c.perform(1, change_of(operator_action::cancel, 3)));
    CHECK(!c.perform(1, change_of(operator_action::remove, 4)));
    check_full_replication(c);
  }
}

TEST_CASE("operations: a host whose disk hangs can be removed") {
  calm_cluster c({.hosts = 4, .partitions = 1});
  const std::uint64_t hung = c.leader(meta_group) == node_id(2) ? 3 : 2;
  c[hung].disk_stalls = true;
  CHECK(c.perform(1, change_of(operator_action::remove, hung)).what == "");
  c.crash(hung);
  check_full_replication(c);
}

TEST_CASE("operations: a host that was cut off does not take the others for dead") {
  calm_cluster c({.hosts = 5, .partitions = 5});
  c.isolate(1);
  c.step(100);
  noted_change& drain = c.begin(1, change_of(operator_action::drain, 2));
  c.step();
  c.heal();
  CHECK(c.await(drain).what == "");
}

TEST_CASE("operations: a change that needs a partition without a majority says so at once") {
  calm_cluster c({.hosts = 5, .partitions = 5});
  c.crash({4, 5});
  const tick_count began = c.now();
  const failure refused = c.perform(1, change_of(operator_action::remove, 4));
  CHECK(refused.code == errc::majority_at_risk);
  CHECK(c.perform(1, {operator_action::move, 2, node_id(4), node_id(1)}).code == errc::timed_out);
  const failure stuck = c.perform(1, change_of(operator_action::remove, 4, true));
  CHECK(stuck.code == errc::timed_out);
  CHECK(c.now() - began < 300);
  for (const failure& f : {refused, stuck}) {
    CHECK(mentions(f.what, "partitions 2 and 3 have no majority, because hosts 4 and 5 are down"));
    CHECK(mentions(f.what, "recover()"));
  }
}

TEST_CASE("operations: a change that times out says how far it is") {
  calm_cluster c({.hosts = 4, .partitions = 4});
  c.loses = [](const message& m) { return group_of(m) == group_of(0) && m.to == node_id(4); };
  const failure late = c.perform(2, change_of(operator_action::drain, 1), 200);
  check_failure(late, errc::timed_out,
                "2 of 3 partitions have finished, and the change waits for partition 0");
}

TEST_CASE("operations: a cancelled drain or removal keeps the replicas that have not moved yet") {
  for (const operator_action what : {operator_action::drain, operator_action::remove}) {
    calm_cluster c({.hosts = 4, .partitions = 4});
    c[2].outdated = what == operator_action::remove;
    c.step(30);
    for (partition_id p = 0; p < 4; ++p) CHECK(!c.await(c.put(p + 1, p)));
    starve_new_replicas(c);
    noted_change& begun = c.begin(1, change_of(what, 4));
    c.step(100);
    CHECK(!c.perform(3, change_of(operator_action::cancel, 4)));
    CHECK(c.await(begun).code == errc::change_undone);
    c[2].outdated = false;
    check_full_replication(c);
    CHECK(c[4]->replicas().size() == 4);
    for (const replica_id id : c[4]->replicas()) CHECK(id.generation == 0);
    CHECK(c[4]->find(meta_group)->core().members().is_voter(node_id(4)));
  }
}

TEST_CASE("operations: a forced removal that hangs can be cancelled") {
  for (const std::uint32_t replicas : {3u, 1u}) {
    CAPTURE(replicas);
    calm_cluster c({.partitions = 2, .replicas = replicas});
    c.crash(3);
    const failure late = c.perform(1, change_of(operator_action::remove, 2, true), 400);
    check_failure(late, errc::timed_out, "host 3 is down");
    CHECK(!c.perform(1, change_of(operator_action::cancel, 2)));
    CHECK(!c.await(c.put(c.leader(group_of(0)).value(), 0)));
    c.start(3);
    check_full_replication(c);
    CHECK(c[1]->shards().find(node_id(2))->state == host_state::active);
  }
}

TEST_CASE("operations: a cancellation at any moment loses nothing, also with a crash and with old hosts") {
  std::size_t cancelled = 0;
  for (std::uint64_t run = 0; run < 32; ++run) {
    CAPTURE(run);
    const tick_count moment = run / 2 % 8 * (1 + run / 16);
    const std::uint64_t hosts = 3 + run % 2;
    calm_cluster c({.hosts = hosts, .partitions = 2, .seed = run + 1});
    c[2].outdated = run % 3 == 0;
    c.step(30);
    c.delay = [&c](const message&) { return tick_count{c.random.below(3)}; };
    REQUIRE(!c.ask(1, change_of(operator_action::remove, 3, true)));
    for (tick_count i = 0; i < moment; ++i, c.step()) c.put(2, static_cast<partition_id>(i % 2));
    const failure outcome = c.ask(1, change_of(operator_action::cancel, 3));
    CHECK((!outcome || outcome.code == errc::bad_change || outcome.code == errc::not_a_member));
    if (run % 5 == 0) c.restart(1);
    c.step(200);
    c[2].outdated = false;
    const shard_host* const listed = c[1]->shards().find(node_id(3));
    CHECK((!listed || listed->state == host_state::active));
    const bool stays = listed != nullptr;
    cancelled += stays ? 1 : 0;
    if (!stays) c.crash(3);
    c.calm_down();
    for (const shard& s : c[1]->shards().shards) CHECK(s.replicas.size() == (stays || hosts == 4 ? 3 : 2));
    c.check_placement();
  }
  CHECK(cancelled >= 10);
}

TEST_CASE("operations: hosts join, drain and leave under steady writes to the config space") {
  calm_cluster c({.hosts = 4, .partitions = 4});
  c.delay = [](const message&) { return tick_count{1}; };
  // Each disk works only at every third tick, and writes arrive at every tick.
  const auto under_load = [&c](const std::function<bool()>& done) {
    for (int i = 0; !done(); ++i, c.step()) {
      REQUIRE(i < 1000);
      for (test_host* h : c.running()) h->disk_stalls = (c.now() + h->id.value()) % 3 != 0;
      c.submit_config(1, command_to_put("/load", "/load"));
    }
  };
  c.start(5);
  under_load([&] { return c[5]->ready(); });
  for (const shard_change& change :
       {change_of(operator_action::drain, 2), change_of(operator_action::remove, 3)}) {
    const noted_change& call = c.begin(4, change);
    under_load([&] { return call.outcome.has_value(); });
    CHECK(call.outcome.value_or(failure(errc::busy)).what == "");
  }
  CHECK(c[1]->state(meta_group)->get("/load"));
}
