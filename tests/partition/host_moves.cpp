// Replicas that move, and hosts that come and go.
#include <doctest/doctest.h>

#include "confman/detail/partition/coalesced_heartbeat.hpp"
#include "confman/detail/partition/watch_messages.hpp"
#include "partition/host_callers.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

using shard_action = shard_change::action;

const configuration& hosts_of(host_cluster& c) {
  return c[c.leader(meta_group)]->find(meta_group)->core().members();
}

}  // namespace

TEST_CASE("host: a replica moves under writes and none of them fails, whether it leads or not") {
  for (const std::uint64_t from : {1u, 3u}) {
    CAPTURE(from);
    calm_cluster c({.hosts = 4, .partitions = 4, .tune = short_logs});
    c.delay = [](const message&) { return tick_count{1}; };
    for (int i = 0; i < 40; ++i, c.step()) c.put(2, 0);
    const noted_change& move = c.begin(4, move_of(0, from, 4));
    std::size_t fewest_voters = 3;
    for (int i = 0; !move.outcome; ++i, c.step()) {
      REQUIRE(i < 200);
      c.put(2, 0);
      fewest_voters = std::min(fewest_voters, c[2]->find(group_of(0))->core().members().incoming.size());
      if (c[4]->serves(0)) CHECK(c[4].serving[0]->get("/40"));
    }
    CHECK(!*move.outcome);
    CHECK(fewest_voters == 3);
    c.calm_down();
    for (const noted_write& w : c.writes) CHECK(w.outcome == std::error_code{});
    CHECK(c[4].installed == 1);
    CHECK(!c[from]->find(group_of(0)));
    CHECK(c.put(from, 0).outcome == errc::not_a_member);
    c.check_placement();
  }
}

TEST_CASE("host: the only replica of a partition moves") {
  calm_cluster c({.hosts = 2, .partitions = 2, .replicas = 1});
  CHECK(!c.await(c.put(1, 0)));
  CHECK(!c.perform(1, move_of(0, 1, 2)));
  c.check_placement_at_rest();
}

TEST_CASE("host: a replica that comes back takes nothing that was meant for the one before it") {
  calm_cluster c({.hosts = 4, .partitions = 1});
  std::vector<message> late;
  c.loses = [&](const message& m) {
    if (m.to == node_id(3) && std::holds_alternative<commit_notice>(m.body) && group_of(m) == group_of(0))
      late.push_back(m);
    return false;
  };
  CHECK(!c.await(c.put(1, 0)));
  c.loses = nullptr;
  REQUIRE(!late.empty());
  const incarnation_id first = c[3]->find(group_of(0))->core().options().incarnation;
  CHECK(!c.perform(1, move_of(0, 3, 4)));
  CHECK(!c.perform(1, move_of(0, 4, 3)));
  CHECK(c[3]->find(group_of(0))->core().options().incarnation != first);
  for (message& m : late) CHECK(c.at(3).receive(std::move(m)) == errc::unknown_peer);
  c.check_placement_at_rest();
}

TEST_CASE("host: a late message of a replica that has left doesn't end its heir, which is still empty") {
  calm_cluster c({.hosts = 4, .partitions = 1});
  const raft_core& old = c[3]->find(group_of(0))->core();
  message late = old.envelope(node_id(1), pre_vote_request{old.term() + 1, {}});
  CHECK(!c.perform(1, move_of(0, 3, 4)));
  c.loses = [](const message& m) {
    return m.to == node_id(3) && group_of(m) == group_of(0) && std::holds_alternative<append_request>(m.body);
  };
  c.begin(1, move_of(0, 4, 3));
  REQUIRE(c.run_until([&] { return c[3]->find(group_of(0)) && c[3]->find(group_of(0))->core().leader(); }));
  CHECK(c.at(1).receive(std::move(late)) == errc::wrong_incarnation);
  c.settle();
  REQUIRE(!c[3].failed);
  c.loses = nullptr;
  c.check_placement_at_rest();
}

TEST_CASE("host: a founder that comes late gets its replicas, and no later one passes for them") {
  called_cluster c(
      {.partitions = 2, .tune = [](host_options& o) { o.group.raft.first_election_by_majority = true; }});
  c.crash(3);
  c.calm_down();
  const raft_core& leader = c[1]->find(group_of(0))->core();
  message transferee = leader.envelope(node_id(1), append_ok{leader.commit()});
  transferee.from = node_id(3);
  transferee.group = detail::replica_route{group_of(0), 1, 0}.packed();
  CHECK(c.at(1).receive(std::move(transferee)) == errc::wrong_incarnation);
  CHECK(!c.await(c.put(1, 1)));
  c.start(3);
  c.check_placement_at_rest();
}

TEST_CASE("host: a replica that was dropped doesn't begin again at a restart") {
  calm_cluster c({.hosts = 4, .partitions = 1});
  CHECK(!c.perform(1, move_of(0, 3, 4)));
  c.calm_down();
  c.crash(3);
  c.isolate(3);
  c.start(3);
  c.step(10);
  CHECK(c[3]->shards() == c[1]->shards());
  CHECK(!c[3]->find(group_of(0)));
}

TEST_CASE("host: a leader whose shard map is old doesn't undo a move") {
  calm_cluster c({.hosts = 5, .partitions = 1});
  if (c.leader(meta_group) == node_id(2)) {
    c.crash(2);
    c.calm_down();
    c.start(2);
    c.calm_down();
  }
  // Host 2 sees the first move begin, and no more of the directory.
  c.loses = [](const message& m) { return m.to == node_id(4) && group_of(m) == group_of(0); };
  CHECK(!c.ask(1, move_of(0, 3, 4)));
  c.loses = [](const message& m) { return m.to == node_id(2) && group_of(m) == meta_group; };
  REQUIRE(c.run_until([&] { return !c[1]->shards().shards[0].moving; }));
  CHECK(!c.perform(1, move_of(0, 4, 5)));
  CHECK(!c.perform(1, {shard_action::lead, 0, node_id(2)}));
  REQUIRE(c.run_until([&] { return c.leader(group_of(0)) == node_id(2); }));
  REQUIRE(c[2]->shards().shards[0].moving);
  const configuration members = c[2]->find(group_of(0))->core().members();
  for (int i = 0; i < 300; ++i, c.step()) REQUIRE(c[2]->find(group_of(0))->core().members() == members);
  c.loses = nullptr;
  c.check_placement_at_rest();
}

TEST_CASE("host: a move goes on after a crash of any host at any moment") {
  for (tick_count moment = 4; moment <= 48; moment += 2) {
    const std::uint64_t victim = 1 + moment / 2 % 4;
    CAPTURE(moment);
    calm_cluster c({.hosts = 4, .partitions = 1, .seed = moment, .tune = short_logs});
    for (int i = 0; i < 20; ++i) c.put(1, 0);
    c.delay = [](const message&) { return tick_count{1}; };
    c.begin(2, move_of(0, 1, 4));
    for (tick_count i = 0; i < moment; ++i, c.step()) c.put(3, 0);
    c.crash(victim);
    c.step(moment % 3 * 60);
    c.start(victim);
    if (!c[victim == 2 ? 3 : 2]->shards().shards[0].find(node_id(4))) c.perform(2, move_of(0, 1, 4));
    c.calm_down();
    CHECK(!c[1]->find(group_of(0)));
    c.check_placement();
  }
}

TEST_CASE("host: a move whose target goes down waits at rest, and can be sent elsewhere") {
  calm_cluster c({.hosts = 5, .partitions = 1});
  c[4].disk_stalls = true;
  noted_change& move = c.begin(1, move_of(0, 3, 4), 100);
  c.step(5);
  c.crash(4);
  c[4].disk_stalls = false;
  CHECK(c.await(move).code == errc::timed_out);
  CHECK(c.run_until([&] { return c.all_rest(); }));
  CHECK(!c.await(c.put(3, 0)));
  CHECK(!c.perform(1, move_of(0, 4, 5)));
  c.start(4);
  c.check_placement_at_rest();
}

TEST_CASE("host: one that joins gets its share, a few replicas at a time, and a vote on the shard map") {
  calm_cluster c({.partitions = 12, .tune = [](host_options& o) { o.max_moves = 1; }});
  for (partition_id p = 0; p < 12; ++p) c.put(1, p);
  c.delay = [](const message&) { return tick_count{1}; };
  c.start(4);
  std::size_t most = 0;
  REQUIRE(c.run_until([&] {
    std::size_t learners = 0;
    for (partition_id p = 0; p < 12; ++p)
      if (const group* g = c[1]->find(group_of(p)); g && g->core().role() == role::leader)
        learners += g->core().members().learners.size();
    most = std::max(most, learners);
    return c.steady() && c.all_rest();
  }));
  CHECK(most == 1);
  for (const std::uint64_t id : {1u, 2u, 3u, 4u}) CHECK(replicas_on(c[4]->shards(), node_id(id)) == 9);
  CHECK(hosts_of(c).incoming.size() == 4);
  c.check_placement();
}

TEST_CASE("host: one that joins asks again after a restart, if the entry that named it was lost") {
  calm_cluster c({.partitions = 1});
  const node_id leader = c.leader(meta_group);
  c.loses = [&](const message& m) { return m.from == leader && m.to != node_id(4); };
  c.start(4);
  const raft_options& own = c[4]->options().group.raft;
  CHECK(!c.at(leader).receive(
      {own.cluster, meta_group, own.self, leader, own.incarnation, {}, join_request{"", true}}));
  c.settle();
  REQUIRE(c[leader]->find(meta_group)->core().members().contains(node_id(4)));
  c.crash(4);
  c.isolate(leader.value());
  c.loses = nullptr;
  REQUIRE(c.run_until([&] { return c.leader(meta_group) != leader; }));
  c.heal();
  c.start(4);
  c.calm_down();
}

TEST_CASE("host: one that was removed while it was down wakes nobody when it runs again") {
  calm_cluster c({.partitions = 2});
  c.crash(3);
  CHECK(!c.perform(1, change_of(shard_action::remove, 3)));
  c.calm_down();
  const std::uint64_t wakes = c[1]->figures().wakes;
  c.start(3);
  c.step(300);
  CHECK(c[1]->figures().wakes == wakes);
}

TEST_CASE("host: one that was removed while it was down keeps no group awake") {
  // The removed host campaigns several times before the directory group has been idle for long enough.
  calm_cluster c({.partitions = 2, .tune = [](host_options& o) { o.quiesce_after = 100; }});
  c.crash(3);
  CHECK(!c.perform(1, change_of(shard_action::remove, 3)));
  c.start(3);
  c.step(600);
  CHECK(c[1]->figures().awake == 0);
  CHECK(c[2]->figures().awake == 0);
}

TEST_CASE("host: beyond the bound, hosts only learn the shard map") {
  called_cluster c({.hosts = 4, .partitions = 2, .tune = [](host_options& o) { o.meta_voters = 3; }});
  c.start(5);
  c.calm_down();
  CHECK(hosts_of(c).incoming.size() == 3);
  CHECK(hosts_of(c).learners.size() == 2);
  CHECK(!c.perform(5, {shard_action::lead, 0, c[5]->shards().shards[0].replicas.back().host}));
}

TEST_CASE("host: one that is drained keeps nothing and no vote, until it is resumed") {
  calm_cluster c({.hosts = 4, .partitions = 4});
  for (partition_id p = 0; p < 4; ++p) c.put(p + 1, p);
  const std::uint64_t id = c.leader(meta_group).value();
  CHECK(!c.perform(id, change_of(shard_action::drain, id)));
  c.calm_down();
  CHECK(c[id]->replicas().size() == 1);
  CHECK(!hosts_of(c).is_voter(node_id(id)));
  c.check_placement();
  CHECK(!c.perform(1, change_of(shard_action::resume, id)));
  c.calm_down();
  CHECK(c[id]->replicas().size() == 4);
  c.check_placement();
}

TEST_CASE("host: one that runs removes itself") {
  calm_cluster c({.hosts = 4, .partitions = 4});
  CHECK(!c.perform(4, change_of(shard_action::remove, 4)));
  REQUIRE(c.run_until([&] { return !c[1]->shards().find(node_id(4)); }));
  CHECK(c[4].disk->replicas().size() == 1);
  REQUIRE(c[4].events.size() == 1);
  CHECK(c[4].events[0].code == errc::not_a_member);
  CHECK(!hosts_of(c).contains(node_id(4)));
  c.crash(4);
  c.check_placement_at_rest();
}

TEST_CASE("host: a dead one is replaced, under a new id or, once it is removed, under its own") {
  for (const std::uint64_t transferee : {4u, 3u}) {
    CAPTURE(transferee);
    calm_cluster c({.partitions = 4});
    for (partition_id p = 0; p < 4; ++p) CHECK(!c.await(c.put(1, p)));
    c.wipe(3);
    if (transferee == 4) c.start(4);
    CHECK(!c.perform(1, change_of(shard_action::remove, 3)));
    c[3].joins = true;
    if (transferee == 3) c.start(3);
    REQUIRE(c.run_until([&] { return replicas_on(c[1]->shards(), node_id(transferee)) == 4; }));
    c.calm_down();
    CHECK(hosts_of(c).incoming.size() == 3);
    c.check_placement();
  }
}

TEST_CASE("host: an emptied directory under an old id is refused, and serves nothing") {
  calm_cluster c({.partitions = 2});
  c.wipe(3);
  c.start(3);
  c.step(300);
  CHECK(c[3].refused_by);
  CHECK(!c[3]->ready());
  CHECK(!c[3]->serves(0));
  CHECK(c[1]->silent(node_id(3)));
  CHECK(!c.await(c.put(1, 0)));
}

TEST_CASE("host: partitions are founded by a majority of their replicas, and write the format of hosts") {
  called_cluster c({.partitions = 3});
  REQUIRE(c.run_until([&] { return c[1]->partitions() != 0; }));
  c.crash(3);
  CHECK(!c.await(c.put(1, 2)));
  c.calm_down();
  CHECK(c[1]->state(group_of(2))->format() == 2);
}

TEST_CASE("host: a change of the shard map says why it fails") {
  calm_cluster c({.partitions = 2});
  CHECK(c.perform(1, move_of(0, 1, 2)).code == errc::already_a_member);
  noted_change& cancelled = c.begin(1, {});
  c[1]->cancel(cancelled.id, std::make_error_code(std::errc::operation_canceled));
  CHECK(cancelled.outcome->code == std::errc::operation_canceled);
  c.isolate(1);
  CHECK(c.perform(1, {shard_action::lead, 0, node_id(2)}, 200).code == errc::no_leader);
}

TEST_CASE("host: changes that several hosts ask for at once are all made") {
  calm_cluster c({.hosts = 4, .partitions = 4});
  for (partition_id p = 0; p < 4; ++p) c.begin(p + 1, move_of(p, p + 1, (p + 3) % 4 + 1));
  for (noted_change& change : c.changes) CHECK(!c.await(change));
  c.calm_down();
  for (partition_id p = 0; p < 4; ++p) CHECK(!c[p + 1]->find(group_of(p)));
  c.check_placement();
}

TEST_CASE("host: one that joins is ready only when the cluster survives the loss of another host") {
  calm_cluster c({.partitions = 8, .tune = [](host_options& o) { o.max_moves = 1; }});
  c.delay = [](const message&) { return tick_count{1}; };
  for (const std::uint64_t id : {3u, 2u}) {
    CAPTURE(id);
    c.wipe(id);
    for (partition_id p = 0; p < 8; ++p) REQUIRE(c.run_until([&] { return !c.await(c.put(1, p)); }, 3));
    REQUIRE(!c.perform(1, change_of(shard_action::remove, id)));
    c[id].joins = true;
    c.start(id);
    REQUIRE(c.run_until([&] { return c[id]->ready(); }));
    for (partition_id p = 0; p < 8; ++p) CHECK(c[id]->serves(p));
    CHECK(hosts_of(c).is_voter(node_id(id)));
  }
  c.check_placement_at_rest();
}

TEST_CASE("host: it tells its owner which replicas rest") {
  calm_cluster c({.partitions = 2});
  CHECK(c[3].table->quiesced(0));
  c.isolate(3);
  c.step(200);
  CHECK(!c[3].table->quiesced(0));
}

TEST_CASE("host: after a restart, a ready host doesn't serve a leaving replica that has a backlog") {
  for (const bool knew_of_move : {true, false}) {
    CAPTURE(knew_of_move);
    calm_cluster c({.hosts = 4, .partitions = 4});
    // The new replica gets nothing, so the move doesn't end.
    const auto to_new = [](const message& m) { return group_of(m) == group_of(0) && m.to == node_id(4); };
    c.loses = to_new;
    if (!knew_of_move) c.crash(3);
    c.begin(1, {shard_action::move, 0, node_id(3), node_id(4)});
    c.step(100);
    if (knew_of_move) CHECK(c[3]->serves(0));
    c.crash(3);
    REQUIRE(!c.await(c.put(1, 0)));
    // The next leader doesn't learn where the log of host 3 ends, so that replica stays behind.
    c.loses = [&](const message& m) {
      return to_new(m) || (group_of(m) == group_of(0) && m.from == node_id(3));
    };
    c.crash(c.leader(group_of(0)).value());
    for (const std::uint64_t id : {1u, 2u, 3u})
      if (!c[id].up()) c.start(id);
    REQUIRE(c.run_until([&] { return c[3]->ready() && c[3]->find(group_of(0))->core().leader(); }));
    REQUIRE(!c[3]->state(group_of(0))->get(c.writes.back().key));
    CHECK(!c[3]->serves(0));
  }
}

TEST_CASE("host: a leaving replica that leads serves again after a restart") {
  calm_cluster c({.partitions = 3, .replicas = 1});
  const node_id from = c.leader(group_of(0)), to(from.value() % 3 + 1);
  c.loses = [](const message& m) { return group_of(m) == group_of(0); };
  c.begin(to.value(), {shard_action::move, 0, from, to});
  c.step(100);
  c.restart(from.value());
  REQUIRE(c.run_until([&] { return c[from]->ready(); }));
  REQUIRE(c[from]->shards().shards[0].find(from)->leaving);
  CHECK(c.run_until([&] { return c[from]->serves(0); }));
}

TEST_CASE("a host that has survived a wipe takes no watch messages from the new cluster's hosts") {
  struct counter final : host_listener {
    void on_message(node_id, std::uint8_t, shared_bytes&&) override { ++messages; }
    int messages = 0;
  } heard;
  host_cluster c({.hosts = 1, .replicas = 1});
  c.start(2);
  REQUIRE(c.run_until([&] { return c.steady(); }));
  c[2]->set_listener(&heard);
  const auto send = [&] {
    c.at(1).send(node_id(2), watch_service_number, encode_watch_message(watch_answer{}));
    c.settle();
  };
  send();
  CHECK(heard.messages == 1);
  c.wipe(1);
  c.start(1);
  REQUIRE(c.run_until([&] { return c[1]->ready(); }));
  send();
  CHECK(heard.messages == 1);
  CHECK(c[1].table->timeline() != c[2].table->timeline());
}
