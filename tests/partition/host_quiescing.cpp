// Groups that rest and wake, and what they share: beats and writes.
#include <doctest/doctest.h>

#include "confman/detail/partition/coalesced_heartbeat.hpp"
#include "partition/host_callers.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

struct idle_cost {
  std::uint64_t messages = 0, group_turns = 0, writes = 0, timer_wakes = 0;
};

idle_cost cost_so_far(host_cluster& c) {
  idle_cost sum{c.messages};
  for (test_host* h : c.running()) {
    sum.group_turns += (*h)->figures().group_turns;
    sum.writes += (*h)->figures().writes;
    sum.timer_wakes += h->timer_wakes;
  }
  return sum;
}

idle_cost cost_of(host_cluster& c, tick_count ticks) {
  const idle_cost before = cost_so_far(c);
  c.step(ticks);
  const idle_cost after = cost_so_far(c);
  return {after.messages - before.messages, after.group_turns - before.group_turns,
          after.writes - before.writes, after.timer_wakes - before.timer_wakes};
}

std::size_t led_by(host_cluster& c, std::uint64_t id) {
  std::size_t led = 0;
  for (partition_id p = 0; p < (*c.running().front())->partitions(); ++p)
    led += c.leader(group_of(p)) == node_id(id) ? 1 : 0;
  return led;
}

bool all_are_led(host_cluster& c) {
  for (partition_id p = 0; p < (*c.running().front())->partitions(); ++p)
    if (!c.leader(group_of(p))) return false;
  return true;
}

}  // namespace

TEST_CASE(
    "host: 64 idle groups have spread leaders, get no turn, and cost fewer than twice one group's messages") {
  calm_cluster c({.partitions = 64});
  for (const std::uint64_t id : {1u, 2u, 3u}) CHECK((led_by(c, id) == 21 || led_by(c, id) == 22));
  c.check_placement();
  c.step(30);
  const idle_cost idle = cost_of(c, 1500);
  CHECK(idle.group_turns == 0);
  CHECK(idle.writes == 0);
  // One group's leader sends 600 heartbeats in that time.
  CHECK(idle.messages == 600);
  CHECK(idle.timer_wakes == 300);
}

TEST_CASE("host: groups that are awake share one beat for each peer, and its answer") {
  called_cluster c({.partitions = 16, .tune = [](host_options& o) { o.quiesce_after = 0; }});
  REQUIRE(c.run_until([&] { return c.steady(); }));
  c.step(30);
  const term_t term = c[1]->find(group_of(3))->core().term();
  CHECK(cost_of(c, 200).messages <= 2 * 6 * 200 / 5);
  CHECK(c[1]->figures().awake == 17);
  CHECK(c[1]->find(group_of(3))->core().term() == term);
}

TEST_CASE("host: work wakes its own group at once, and no other") {
  calm_cluster c;
  c.step(1000);
  const term_t term = c[1]->find(group_of(0))->core().term();
  for (const std::uint64_t on : {1u, 2u}) {  // its leader, and a follower
    const noted_write& w = c.put(on, 0);
    c.settle();
    CHECK(w.outcome == std::error_code{});
    for (test_host* h : c.running()) {
      CHECK((*h)->figures().awake == 1);
      CHECK((*h)->state(group_of(0))->get(w.key));
    }
    c.calm_down();
    const noted_read& r = c.read(on, 0);
    c.settle();
    CHECK(r.outcome == std::error_code{});
    c.calm_down();
  }
  CHECK(c[1]->find(group_of(0))->core().term() == term);
}

TEST_CASE("host: a write after a long rest is stamped with the time of its own") {
  calm_cluster c;
  CHECK(!c.await(c.put(1, 0)));
  c.step(2000);
  const noted_write& w = c.put(1, 0);
  c.settle();
  CHECK(std::abs((*c[2]->state(group_of(0))->get(w.key))->timestamp() - c[1].wall_time()) < 1000);
}

TEST_CASE(
    "host: the writes of all groups share one write of the disk, also those that come while it is busy") {
  calm_cluster c({.hosts = 1, .partitions = 16});
  const std::uint64_t before = c[1]->figures().writes;
  c[1].disk_stalls = true;
  for (int round = 0; round < 3; ++round) {
    for (partition_id p = round == 0 ? 8 : 0; p < 16; ++p) c.put(1, p);
    c.settle();
  }
  c[1].disk_stalls = false;
  c.settle();
  for (const noted_write& w : c.writes) CHECK(w.outcome == std::error_code{});
  CHECK(c[1]->figures().writes == before + 2);
}

TEST_CASE("host: groups that rest get new leaders when a host dies, rest without it, and catch it up later") {
  calm_cluster c({.partitions = 12});
  c.crash(1);
  // Election timers that began only when the silence is noticed would take longer for the first.
  CHECK(c.run_until([&] { return led_by(c, 2) + led_by(c, 3) > 8; }, 55));
  CHECK(c.run_until([&] { return all_are_led(c); }, 100));
  CHECK(c[2]->silent(node_id(1)));
  CHECK(!c[2]->silent(node_id(3)));
  for (partition_id p = 0; p < 12; ++p) CHECK(!c.await(c.put(2, p)));
  c.calm_down();
  CHECK(cost_of(c, 500).group_turns == 0);
  c.start(1);
  c.calm_down();
  CHECK(led_by(c, 1) == 4);
  c.check_placement();
}

TEST_CASE("host: a group rests although a dead follower lacks entries that only the disk has") {
  calm_cluster c({.partitions = 1, .tune = [](host_options& o) {
                    o.quiesce_after = 100;
                    o.group.raft.max_cached_bytes = 1;
                  }});
  c.crash(3);
  for (int i = 0; i < 3; ++i) CHECK(!c.await(c.put(1, 0)));
  c.at(1).unreachable(node_id(3));
  c.calm_down();
}

TEST_CASE("host: a learner that was away is caught up, though it never asks for anything") {
  calm_cluster c({.hosts = 4, .partitions = 1, .tune = [](host_options& o) { o.meta_voters = 1; }});
  const node_id leader = c.leader(meta_group), learner(leader == node_id(4) ? 3 : 4);
  c.isolate(learner.value());
  CHECK(!c.perform(leader.value(), {shard_change::action::lead, 0, node_id(2)}));
  REQUIRE(c.run_until([&] { return c[leader]->quiesced(meta_group); }));
  c.heal();
  CHECK(c.run_until([&] { return c[learner]->shards().shards[0].leader == node_id(2); }, 50));
}

TEST_CASE("host: partitions without a leader are reported once, with advice that fits") {
  calm_cluster c;
  c.isolate(2);
  REQUIRE(c.run_until([&] { return !c[2].events.empty(); }));
  c.step(100);
  REQUIRE(c[2].events.size() == 2);  // the other is the directory's
  for (const failure& told : c[2].events) {
    CHECK(told.what.find("are unreachable; start them") != std::string::npos);
    // Only the loss of the directory group's majority calls for an offline recovery.
    CHECK((told.what.find("recover_lost_majority") == std::string::npos) ==
          told.what.starts_with("partition"));
  }
}

TEST_CASE("host: a host that restarts before anybody misses it leaves no group asleep without a leader") {
  calm_cluster c;
  c.restart(1);
  c.step(6);
  CHECK(!c[2]->quiesced(group_of(0)));
  c.check_placement_at_rest();
}

TEST_CASE("host: a follower that is awake stands for no election while its leader rests") {
  calm_cluster c;
  noted_read& far = c.reads.emplace_back();
  far.mode = read_mode::applied_version;
  far.token = {term_t(1), log_index(1000)};
  far.deadline = c.at(2).now() + 300;
  c.at(2).submit(0, far);
  const std::uint64_t wakes = c[1]->figures().wakes;
  const tick_count began = c.now();
  CHECK(c.await(far) == errc::timed_out);
  CHECK(c.now() - began >= 300);
  CHECK(c.now() - began <= 310);
  CHECK(c[1]->figures().wakes == wakes);
  c.calm_down();
}

TEST_CASE("host: a leader that rests steps down when its majority is gone") {
  calm_cluster c;
  c.isolate(1);
  CHECK(c.run_until([&] { return c[1]->find(group_of(0))->core().role() != role::leader; }, 150));
  c.heal();
  c.check_placement_at_rest();
}

TEST_CASE("host: no group rests while a follower that runs lacks entries") {
  calm_cluster c;
  c.loses = [](const message& m) { return m.to == node_id(3) && group_of(m) == group_of(0); };
  const noted_write& w = c.put(1, 0);
  c.step(200);
  CHECK(!c[1]->quiesced(group_of(0)));
  c.loses = nullptr;
  c.calm_down();
  CHECK(c[3]->state(group_of(0))->get(w.key));
}

TEST_CASE("host: whatever is lost, late or overtaken, all end at rest with leaders and the same state") {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    CAPTURE(seed);
    calm_cluster c({.partitions = 4, .seed = seed});
    c.loses = [&](const message&) { return c.random.below(4) == 0; };
    c.delay = [&](const message&) { return c.random.below(8) == 0 ? c.random.below(40) : 0; };
    for (int i = 0; i < 20; ++i) {
      const std::uint64_t on = 1 + c.random.below(3);
      c.put(on, static_cast<partition_id>(c.random.below(4)));
      if (i % 5 == 0) c.cuts = {{on, on % 3 + 1}};
      c.step(c.random.below(60));
    }
    c.loses = nullptr;
    c.delay = nullptr;
    c.heal();
    c.step(100);
    c.check_placement_at_rest();
  }
}

TEST_CASE("host: one that stops hands its groups to hosts that run, and gets none back") {
  calm_cluster c({.hosts = 5, .partitions = 10, .replicas = 5});
  c.crash(2);
  c.calm_down();
  c.at(1).hand_over();
  CHECK(c[1]->handing_over());
  c.settle();
  CHECK(!c[1]->handing_over());
  CHECK(all_are_led(c));
  for (int i = 0; i < 200; ++i, c.step()) REQUIRE(led_by(c, 1) == 0);
}

TEST_CASE("host: a leader whose disk stalls gives way, also in a group whose write was held back") {
  calm_cluster c;
  c[1].disk_stalls = true;
  c.put(1, 0);
  c.settle();
  c.put(1, 3);
  CHECK(c.run_until([&] { return c.leader(group_of(0)) > node_id(1) && c.leader(group_of(3)) > node_id(1); },
                    300));
  c[1].disk_stalls = false;
  c.check_placement_at_rest();
}

TEST_CASE("host: a failed write ends all groups, and what waits in them") {
  calm_cluster c;
  c[1].disk_stalls = true;
  c.isolate(1);
  const noted_write& w = c.put(1, 0);
  const noted_read& r = c.read(1, 1);
  const noted_change& change = c.begin(1, {});
  c.settle();
  c[1].disk_jobs.clear();
  c[1]->done(disk_answer(disk_written{{errc::storage_failed, "no space"}}));
  c.settle();
  CHECK(c[1].failed.what == "no space");
  CHECK(w.outcome == errc::outcome_unknown);
  CHECK(r.outcome == errc::stopped);
  CHECK(change.outcome->code == errc::stopped);
  CHECK(c.put(1, 2).outcome == errc::stopped);
  CHECK(c[1]->last_write().empty());
}

TEST_CASE("host: after an orderly stop a host serves what it had, with no other host running") {
  calm_cluster c;
  const noted_write& w = c.put(1, 0);
  c.settle();
  c[2]->stop();
  CHECK(!std::get<disk_written>(c[2].disk->run(disk_job(c[2]->last_write()))).error);
  c.crash({1, 2, 3});
  c.start(2);
  c.step(100);
  REQUIRE(c[2]->serves(0));
  CHECK(c[2].serving[0]->get(w.key));
  CHECK(!c[2]->ready());
}

TEST_CASE("host: an orderly stop stores the writes that were served while the disk was busy") {
  calm_cluster c;
  const std::uint64_t leader = c.leader(group_of(0)).value(), slow = leader % 3 + 1;
  c[slow].disk_stalls = true;
  for (int i = 0; i < 3; ++i) REQUIRE(!c.await(c.put(leader, 0)));
  REQUIRE(c.run_until([&] { return c[slow].serving[0]->get(c.writes.back().key).has_value(); }));
  c[slow]->stop();
  for (const disk_job& job : std::exchange(c[slow].disk_jobs, {})) c[slow]->done(c[slow].disk->run(job));
  CHECK(!std::get<disk_written>(c[slow].disk->run(disk_job(c[slow]->last_write()))).error);
  c.crash({1, 2, 3});
  c[slow].disk_stalls = false;
  c.start(slow);
  c.step(100);
  REQUIRE(c[slow]->serves(0));
  for (const noted_write& w : c.writes) CHECK(c[slow].serving[0]->get(w.key));
}

TEST_CASE("host: a beat has these bytes, and no others are taken for one") {
  const detail::coalesced_heartbeat beat{1,
                                         true,
                                         {2, 3},
                                         {4, 5},
                                         {{{group_id(6), term_t(7), log_index(8)}}},
                                         {{group_id(9), term_t(10), true, {}, 11, 12}},
                                         13,
                                         14};
  const auto u64 = [](char low) { return std::string(1, low) + std::string(7, '\0'); };
  const std::string one("\1\0\0\0", 4);
  const std::string bytes = "\1" + u64(1) + "\1" + u64(2) + u64(3) + u64(4) + u64(5) + "\1" + one + u64(6) +
                            u64(7) + u64(8) + one + u64(9) + u64(10) + "\1" + u64(0) + u64(11) + u64(12) +
                            u64(13) + u64(14);
  CHECK(detail::encode_beat(beat).view() == bytes);
  CHECK(detail::encode_beat(*detail::decode_beat(bytes)).view() == bytes);
  CHECK(!detail::decode_beat(bytes + "x"));
  for (std::size_t size = 0; size < bytes.size(); ++size) CHECK(!detail::decode_beat(bytes.substr(0, size)));
  for (const std::size_t from_end : {1u, 9u, 17u})  // the highest bytes of the three times
    for (const char highest : {'\x7f', '\x80'})
      CHECK(!detail::decode_beat(std::string(bytes).replace(bytes.size() - from_end, 1, 1, highest)));

  calm_cluster c({.partitions = 2});
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    std::string damaged = bytes;
    damaged[at] = '\xff';
    const std::error_code code = c.receive_from_stranger(0, damaged);
    CHECK(bool(code) == !detail::decode_beat(damaged));
  }
  c.calm_down();
}
