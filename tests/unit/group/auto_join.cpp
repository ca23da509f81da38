// With options.auto_join, one list serves for the first start, restarts, scale-ups and lost disks.
#include "unit/group/auto_join.hpp"
#include "unit/group/operations.hpp"

#include <doctest/doctest.h>

#include <string>

namespace confman::testing {
namespace {

// A cluster that has been bootstrapped by member 1, and has one key.
struct auto_joined : auto_joining_cluster {
  explicit auto_joined(std::uint64_t count, change_options of_all = {}) {
    change_all = std::move(of_all);
    start_all(count);
    REQUIRE(becomes_whole(count));
    test_write write("/kept", "1");
    require_done(*this, leader(), write, 5);
  }
  void replace_disk(std::uint64_t id, const change_options& of_this = {}) {
    const std::uint64_t listed = wipe(id)->bootstrap.incoming.size();
    start(id, listed, of_this);
  }
  void change(member_change::action what, std::uint64_t id, std::uint8_t priority = 1) {
    test_cluster_operation operation;
    operation.then(what, id).changes.back().who.priority = priority;
    require_done(*this, leader(), operation, 5);
  }
  const configuration& members() { return (*this)[leader()]->core().members(); }
  bool is_learner(std::uint64_t id) {
    const member* const m = leader() != 0 ? configuration::find(members().learners, node_id(id)) : nullptr;
    return m && m->incarnation == (*this)[id].options.raft.incarnation;
  }
  bool has_log(std::uint64_t id) { return bool((*this)[id]->core().log().last_index()); }
  bool explains(std::uint64_t id, const char* part) {
    return (*this)[id]->problem().what.find(part) != std::string::npos;
  }
  bool reported(std::uint64_t id, const char* part) {
    const std::vector<failure>& events = (*this)[id].observer.events;
    return std::any_of(events.begin(), events.end(),
                       [part](const failure& f) { return f.what.find(part) != std::string::npos; });
  }
  bool says(std::uint64_t id, const char* part) { return explains(id, part) && reported(id, part); }
};

}  // namespace

TEST_CASE("auto_join: the first start needs every member, but no tick") {
  auto_joining_cluster c;
  SUBCASE("all start together") {
    c.start_all(3);
    c.settle();
  }
  SUBCASE("the others start late") {
    c.start(2, 3);
    c.start(3, 3);
    c.tick(200);
    CHECK(c.leader() == 0);
    CHECK(c[2]->problem().what.find("node 1 (host:1) has not answered; start it") != std::string::npos);
    c.start(1, 3);
    c.settle();
  }
  CHECK(c.is_whole(3));
  for (const std::uint64_t id : {1U, 2U, 3U}) {
    CHECK(c[id]->metadata().timeline);
    CHECK_FALSE(c[id]->metadata().joining);
    CHECK_FALSE(c[id]->problem());
  }
}

TEST_CASE("auto_join: members bootstrap together with one that lacks the option") {
  for (const std::uint64_t without : {1U, 2U}) {
    auto_joining_cluster c;
    c.change_all = [without](driven& d) {
      if (d.options.raft.self == node_id(without)) d.options.join = {};
    };
    c.start_all(3);
    c.settle();
    CHECK(c.is_whole(3));
  }
}

TEST_CASE("auto_join: new members wait while the cluster is down, and then join it") {
  for (const auto& [before, after] : {std::pair(1U, 3U), std::pair(3U, 5U), std::pair(3U, 7U)})
    for (const std::uint64_t old_list : {before, after}) {
      auto_joined c(before);
      const timeline_id timeline = c[1]->metadata().timeline;
      c.running.clear();
      for (std::uint64_t id = before + 1; id <= after; ++id) c.start(id, after);
      c.tick(200);
      c.start(after, after);
      c.tick(200);
      CHECK(c.leader() == 0);
      for (std::uint64_t id = 1; id <= before; ++id) c.start(id, old_list);
      REQUIRE(c.becomes_whole(after));
      CHECK(c[after].value("/kept") == "1");
      CHECK(c[after]->metadata().timeline == timeline);
    }
}

TEST_CASE("auto_join: a member that was down during a scale-up finds a leader that it does not know") {
  auto_joined c(3);
  c.crash(3);
  c.start(4, 4);
  REQUIRE(c.tick_until([&] { return c.members().is_voter(node_id(4)); }));
  test_cluster_operation transfer(cluster_operation::action::transfer);
  transfer.target = node_id(4);
  c[1]->submit(transfer);
  REQUIRE(c.tick_until([&] { return !transfer.waits(); }));
  REQUIRE(c.leader() == 4);
  c.start(3, 3);
  CHECK(c.becomes_whole(4));
}

TEST_CASE("auto_join: a member that was down during a scale-up votes for a candidate that it does not know") {
  auto_joined c(3);
  c.crash(3);
  for (const std::uint64_t id : {4U, 5U}) c.start(id, 5);
  REQUIRE(c.tick_until([&] { return c.members().incoming.size() == 5; }));
  c.tick(10);
  for (const std::uint64_t id : {1U, 2U}) c.crash(id);
  c.start(3, 3);
  CHECK(c.tick_until([&] { return c.leader() != 0 && c[3]->core().members() == c.members(); }));
}

TEST_CASE("auto_join: a list that grows during the bootstrap gives one cluster") {
  auto_joining_cluster c;
  c.start(1, 7);
  c.start(2, 3);
  c.start(3, 3);
  c.tick(200);
  CHECK(c.leader() == 0);
  CHECK(c[2]->problem().what.find("options.members differs on node 1") != std::string::npos);
  // If member 1 were elected, it could commit without 2 and 3, which could then bootstrap again.
  for (std::uint64_t id = 4; id <= 7; ++id) c.start(id, 7);
  REQUIRE(c.tick_until([&] { return c.leader() != 0; }));
  CHECK(decode_configuration(c[c.leader()]->core().log().at(log_index(1)).payload.view())->ids().size() == 3);
  CHECK(c.becomes_whole(7));
}

TEST_CASE("auto_join: a member with an outdated list does not bootstrap while later members may have data") {
  auto_joined c(5);
  c.running.clear();
  for (const std::uint64_t id : {1U, 2U, 3U}) {
    (void)c.wipe(id);
    c.start(id, id == 1 ? 3 : 5);
  }
  c.tick(200);
  c.start(4, 5);
  c.start(5, 5);
  c.tick(200);
  CHECK_FALSE(c.has_log(1));
}

TEST_CASE("auto_join: a newcomer does not give a timeline to a cluster that has none") {
  auto_joined c(3, [](driven& d) {
    if (d.options.raft.self <= node_id(3)) d.storage.metadata = {};
  });
  c.start_all(3);
  REQUIRE(c.becomes_whole(3));
  REQUIRE_FALSE(c[1]->metadata().timeline);
  c.start(4, 4);
  REQUIRE(c.becomes_whole(4));
  CHECK_FALSE(c[4]->metadata().timeline);
}

TEST_CASE("auto_join: a new directory replaces the lost one as a learner, and keeps the priority") {
  for (const std::uint64_t id : {1U, 3U}) {
    auto_joined c(3);
    c.change(member_change::action::update, id, 7);
    c.replace_disk(id);
    c.tick(90);
    CHECK_FALSE(c.is_learner(id));
    REQUIRE(c.tick_until([&] { return c.is_learner(id); }));
    CHECK(c.reported(c.leader(), "has lost its data directory"));
    REQUIRE(c.becomes_whole(3));
    CHECK(c[id].value("/kept") == "1");
    CHECK(c.members().find_member(node_id(id))->priority == 7);
    CHECK_FALSE(c[id].observer.refused_by);
  }
}

TEST_CASE("auto_join: a replacement survives further trouble") {
  auto_joined c(5);
  c.replace_disk(5);
  SUBCASE("a second member is wiped") {
    c.replace_disk(1);
  }
  SUBCASE("the new directory is lost too") {
    REQUIRE(c.tick_until([&] { return c.is_learner(5); }));
    c.replace_disk(5);
  }
  SUBCASE("the member also has options.join") {
    c.replace_disk(5, [](driven& d) { d.bootstrap = {}; });
  }
  SUBCASE("the learner restarts") {
    REQUIRE(c.tick_until([&] { return c.is_learner(5) && c.has_log(5); }));
    c.start(5, 5);
  }
  SUBCASE("the leader crashes before anybody has its entry") {
    c.lost = [](const message& m) { return std::holds_alternative<append_request>(m.body); };
    REQUIRE(c.tick_until([&] { return c.is_learner(5); }));
    c.crash(1);
    heal_and_tick(c, 50);
    c.start(1, 5);
  }
  REQUIRE(c.becomes_whole(5));
  CHECK(c[5].value("/kept") == "1");
}

TEST_CASE("auto_join: the only member with a priority can be replaced") {
  auto_joined c(3);
  for (const std::uint64_t id : {2U, 3U}) c.change(member_change::action::update, id, 0);
  c.replace_disk(1);
  CHECK(c.becomes_whole(3));
}

TEST_CASE("auto_join: a directory that got entries meant for the lost one is not taken for damaged") {
  auto_joined c(3);
  c.replace_disk(3);
  const raft_core& leader = c[1]->core();
  c.deliver(leader.envelope(node_id(3), append_request{{}, {}, {}, {leader.log().at(log_index(1))}}));
  c.tick(10);
  REQUIRE(c.has_log(3));
  CHECK(c.explains(3, "is catching up with the leader"));
  c.start(3, 3);
  CHECK(c.becomes_whole(3));
  CHECK(c[3].observer.failures.empty());
}

TEST_CASE("auto_join: without a majority of the directories nothing changes, and all members say why") {
  for (const std::uint64_t count : {2U, 3U}) {
    auto_joined c(count);
    const configuration before = c.members();
    std::unique_ptr<driven> original = c.wipe(2);
    c.start(2, count);
    if (count == 3) c.replace_disk(3);
    c.tick(400);
    CHECK(c.leader() == 0);
    CHECK_FALSE(c.has_log(2));
    CHECK(c[1]->core().members() == before);
    CHECK(
        c.says(1, count == 2 ? "node 2 (host:2) runs with a new one" : "node 3 (host:3) run with new ones"));
    CHECK(c.says(2, "one exists on node 1"));
    CHECK(c.says(2, "recover_lost_majority()"));
    c.disks[2] = std::move(original);
    c.start(2, count);
    CHECK(c.becomes_whole(count));
  }
}

TEST_CASE("auto_join: members that have lost their disks say why they wait for one that lacks the option") {
  auto_joined c(3, [](driven& d) {
    if (d.options.raft.self == node_id(1)) d.options.join = {};
  });
  for (const std::uint64_t id : {2U, 3U}) c.replace_disk(id);
  c.tick(400);
  CHECK_FALSE(c.has_log(2));
  CHECK(c.says(2, "one exists on node 1"));
  CHECK(c.says(3, "recover_lost_majority()"));
}

TEST_CASE("auto_join: a founder reads the list in an answer as specified, and skips unknown words") {
  for (const auto& [list, agrees] :
       {std::pair("1,2", true), std::pair("1,2,empty", true), std::pair("1,2,3,empty", true),
        std::pair("1,2,later=3", true), std::pair("1,2,3,empty,later", true), std::pair("1,2,3", false),
        std::pair("1,22", false), std::pair("1,22,empty", false), std::pair("1,2,3,emptyish", false)}) {
    const std::string sent = list;
    CAPTURE(sent);
    auto_joining_cluster c;
    c.start(1, 2);
    c.deliver({cluster_id(7), group_id(1), node_id(2), node_id(1), incarnation_id(99), term_t(),
               join_response{join_status::not_leader, 0, {}, sent}});
    const failure why = c[1]->problem();
    CHECK(!why == agrees);
    CHECK((why.what.find("options.members differs") == std::string::npos) == agrees);
  }
}

TEST_CASE("auto_join: a second process with a running member's id is refused") {
  auto_joined c(3);
  const configuration before = c.members();
  const auto claim = [&c](const char* address, term_t term) {
    (void)c[1]->receive({cluster_id(7), group_id(1), node_id(3), node_id(1), incarnation_id(99), term,
                         join_request{address, false, 1}});
    const message sent = c[1].transport.sent.back();
    c.tick(10);
    return make_error_code(static_cast<errc>(std::get<join_response>(sent.body).code));
  };
  std::error_code last;
  SUBCASE("the member runs") {
    for (int i = 0; i < 30; ++i) last = claim("host:3", c[1]->core().term());
    CHECK(last == errc::wrong_node);
    CHECK(c[3].observer.events.empty());
  }
  SUBCASE("the member restarts again and again") {
    for (int i = 0; i < 60; ++i) {
      if (i % 8 == 0) c.start(3, 3);
      if (i % 8 == 1) c.crash(3);
      (void)claim("host:3", c[1]->core().term());
    }
  }
  SUBCASE("the member is down, and the process has another address") {
    c.crash(3);
    for (int i = 0; i < 30; ++i) last = claim("elsewhere:3", c[1]->core().term());
    CHECK(last == errc::bad_address);
  }
  SUBCASE("the member is down, and the leader's messages do not reach the process") {
    c.crash(3);
    for (int i = 0; i < 30; ++i) (void)claim("host:3", {});
  }
  CHECK(c.members() == before);
}

TEST_CASE(
    "auto_join: a directory at a new address replaces the lost one once the leader lists that address") {
  auto_joined c(3);
  const auto moved = [](driven& d) { d.options.join.addresses[node_id(3)] = "new:3"; };
  c.replace_disk(3, [](driven& d) { d.options.join.request.address = "new:3"; });
  c.tick(200);
  CHECK(c.says(3, "at another address than new:3"));
  for (const std::uint64_t id : {1U, 2U}) c.start(id, 3, moved);
  REQUIRE(c.becomes_whole(3));
  CHECK(c.members().find_member(node_id(3))->address == "new:3");
}

TEST_CASE("auto_join: the original directory does not displace its replacement") {
  auto_joined c(3);
  std::unique_ptr<driven> original = c.wipe(3);
  c.start(3, 3);
  REQUIRE(c.becomes_whole(3));
  const configuration before = c.members();
  c.disks[3] = std::move(original);
  c.start(3, 3);
  c.tick(400);
  CHECK(c.members() == before);
  CHECK(c[3]->failed().what.find("restart it with an empty one") != std::string::npos);
  c.replace_disk(3);
  CHECK(c.becomes_whole(3));
}

TEST_CASE("auto_join: a member that an operator has removed comes back only with an empty directory") {
  auto_joined c(3);
  c.start(4, 4);
  SUBCASE("it was a voter") {
    REQUIRE(c.becomes_whole(4));
  }
  SUBCASE("it was still a learner") {
    REQUIRE(c.tick_until([&] { return c.is_learner(4) && c.has_log(4); }));
  }
  c.crash(4);
  c.change(member_change::action::remove, 4);
  c.start(4, 4);
  c.tick(400);
  CHECK_FALSE(c.members().contains(node_id(4)));
  CHECK(c.says(4, "was removed from the cluster"));
  c.replace_disk(4);
  CHECK(c.becomes_whole(4));
}

TEST_CASE("auto_join: a demoted member stays a learner after a restart") {
  auto_joined c(3);
  c.change(member_change::action::add_learner, 3);
  c.lost = [](const message& m) { return m.from == node_id(1) && m.to == node_id(3); };
  c.start(3, 3);
  c.tick(200);
  heal_and_tick(c, 200);
  CHECK(c.is_learner(3));
}

TEST_CASE("auto_join: a demotion stands although the member has not stored the end of its join") {
  for (const bool knows_demotion : {true, false}) {
    CAPTURE(knows_demotion);
    auto_joined c(3);
    if (!knows_demotion) c.lost = [](const message& m) { return m.to == node_id(3); };
    c.change(member_change::action::add_learner, 3);
    c.tick(5);
    c[3].storage.metadata.joining = true;
    c.start(3, 3);
    heal_and_tick(c, 200);
    CHECK(c.is_learner(3));
    CHECK(!c[3].storage.metadata.joining);
  }
}

TEST_CASE("auto_join: a group offers metadata again that its owner could not store") {
  auto_joined c(3);
  c.tick(200);
  const cluster_metadata known = std::exchange(c[3].storage.metadata, {});
  c.tick(200);
  REQUIRE(!c[3].storage.metadata.timeline);
  c[3]->metadata_not_stored();
  c.tick(200);
  CHECK(c[3].storage.metadata == known);
}

TEST_CASE("auto_join: a leader without the option replaces nothing, and the member says what to do") {
  auto_joined c(3, [](driven& d) {
    if (d.options.raft.self != node_id(3)) d.options.join = {};
  });
  c.replace_disk(3);
  c.tick(400);
  CHECK_FALSE(c.has_log(3));
  CHECK(c.says(3, "remove node 3 from the cluster; this process then joins by itself"));
  c.change(member_change::action::remove, 3);
  CHECK(c.becomes_whole(3));
  CHECK_FALSE(c[3]->problem());
}

TEST_CASE("auto_join: the metadata file remembers that a directory is still joining") {
  for (const bool founder : {false, true})
    for (const bool joining : {false, true}) {
      const cluster_metadata known{founder, timeline_id(5), "old", {}, joining};
      CHECK(decode_metadata(encode_metadata(known, incarnation_id(3)), incarnation_id(3)) == known);
    }
}

TEST_CASE("auto_join: an old image of the first voter's disk forms no second cluster") {
  auto_joined c(1);
  const memory_storage image = c[1].storage.log;
  cluster_metadata of_image = c[1].storage.metadata;
  SUBCASE("the image has its list") {}
  SUBCASE("the image is of release 0.3.0") {
    of_image.listed.clear();
  }
  c.start_all(3);
  REQUIRE(c.becomes_whole(3));
  c.running.clear();
  c[1].storage.log = image;
  c[1].storage.metadata = of_image;
  for (int starts = 0; starts < 2; ++starts) {
    c.start(1, 3);
    c.tick(300);
    CHECK(c.leader() == 0);
  }
  CHECK(c.says(1, "may be an old copy"));
  c.start(2, 3);
  c.start(3, 3);
  CHECK(c.becomes_whole(3));
}

TEST_CASE("auto_join: a sole voter whose second member was still a learner waits for that member") {
  auto_joined c(1);
  c.start(1, 3);
  c.start(2, 3);
  REQUIRE(c.tick_until([&c] { return c[2]->core().members().learners.size() == 1; }));
  REQUIRE(c[1]->core().members().incoming.size() == 1);
  c.crash(2);
  c.start(1, 3);
  c.tick(300);
  CHECK(c.leader() == 0);
  c.start(2, 3);
  CHECK(c.becomes_whole(2));
}

TEST_CASE("auto_join: a sole voter does not wait for a permanent learner after another join has failed") {
  auto_joined c(1);
  c.start(3, 3);
  REQUIRE(c.tick_until([&c] { return c[1]->core().members().learners.size() == 1; }));
  c.crash(3);
  c.start(2, 2, [](driven& d) {
    d.options.join = {{node_id(1)}, {auto_joined::address_of(2), true, 1}};
    d.bootstrap = {};
  });
  // With options.join, the transport gets its contacts from the options.
  c[2].observer.on_contact(node_id(1), auto_joined::address_of(1));
  REQUIRE(c.tick_until([&c] { return c[2]->core().members().contains(node_id(2)); }));
  c.tick(100);
  REQUIRE(c[1]->core().members().incoming.size() == 1);
  c.crash(2);
  c.start(1, 2);
  CHECK(c.tick_until([&c] { return c.leader() == 1; }));
}

TEST_CASE("auto_join: a cluster that has shrunk to one voter starts with its old list") {
  auto_joined c(3);
  for (const std::uint64_t id : {3u, 2u}) {
    c.change(member_change::action::remove, id);
    c.crash(id);
  }
  c.start(1, 3);
  CHECK(c.becomes_whole(1));
}

TEST_CASE("auto_join: the next disk may be replaced as soon as the last one has joined") {
  for (std::uint64_t seed = 0; seed < 10; ++seed) {
    auto_joined c(3);
    c.seed = seed;
    for (std::uint64_t turn = 0; turn < 4; ++turn) {
      const std::uint64_t id = 1 + (seed + turn) % 3;
      c.replace_disk(id);
      for (int rounds = 0; !c[id]->has_joined() && rounds < 10'000; ++rounds)
        if (!c.round())
          for (const std::uint64_t each : c.running) c[each].tick();
      REQUIRE(c[id]->has_joined());
    }
    REQUIRE(c.becomes_whole(3));
    CHECK(c[1].value("/kept") == "1");
  }
}

}  // namespace confman::testing
