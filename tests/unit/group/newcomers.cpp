// One call that makes a newcomer a voter: it comes in as a learner, and is promoted when it has caught up.
#include <doctest/doctest.h>

#include <string>

#include "unit/group/operations.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

using change_action = member_change::action;

using asked = test_cluster_operation;

bool writes(driven_cluster& c, std::uint64_t id) {
  test_write w("/k", "v");
  w.deadline = c[id]->now() + 50;
  c[id]->submit(w);
  for (int i = 0; i < 60 && w.waits(); ++i) c.tick();
  return w.ended_with({});
}

}  // namespace

TEST_CASE("a newcomer that is never reached has no vote, harms nobody and can be removed") {
  for (const std::uint64_t members : {1u, 3u}) {
    driven_cluster c(members);
    c.elect(1);
    asked add;
    add.then(change_action::add_voter, 9).deadline = c[1]->now() + 40;
    submit_and_tick(c, 1, add, 30);
    CHECK(add.waits());
    CHECK(writes(c, 1));
    c.tick(20);
    CHECK(add.ended_with(errc::learner_behind));
    CHECK(add.error.what ==
          "membership change: node 9 (host:9) was never reached, so it can't be promoted to voter: it stays "
          "a learner; start it, or remove it");
    CHECK(is_member(c[1], 9));
    CHECK_FALSE(is_voter(c[1], 9));
    if (members == 3) {  // one of the old ones down: two of three write on
      c.isolate(3);
      c.tick(40);
      CHECK(writes(c, 1));
    }
    asked remove;
    remove.then(change_action::remove, 9);
    submit_and_tick(c, 1, remove, 3);
    CHECK(remove.ended_with({}));
    CHECK_FALSE(is_member(c[1], 9));
  }
}

TEST_CASE("the call completes when the newcomer is a voter, and not before") {
  elected_cluster c;
  asked add;
  submit_and_tick(c, 1, add.then(change_action::add_voter, 4), 20);
  CHECK(add.waits());
  CHECK_FALSE(is_voter(c[1], 4));
  c.add(0);  // it is started only now
  for (int i = 0; i < 40 && add.waits(); ++i) {
    CHECK_FALSE(is_voter(c[1], 4));
    c.tick();
  }
  CHECK(add.ended_with({}));
  CHECK(is_voter(c[1], 4));
  CHECK(c[1]->core().members().find_member(node_id(4))->incarnation == incarnation_id(401));
  CHECK(add.at.index <= c[1]->core().members_at());
}

TEST_CASE("a member is replaced in one call: the old one goes when the new one has caught up") {
  elected_cluster c;
  asked replace;
  submit_and_tick(c, 1, replace.then(change_action::add_voter, 4).then(change_action::remove, 3), 20);
  CHECK(replace.waits());
  CHECK(is_voter(c[1], 3));
  c.add(0);
  c.tick(40);
  CHECK(replace.ended_with({}));
  CHECK(is_voter(c[1], 4));
  CHECK_FALSE(is_member(c[1], 3));
}

TEST_CASE("a newcomer that asks to join by itself meanwhile does no harm to the call") {
  elected_cluster c;
  asked replace;
  c[1]->submit(replace.then(change_action::add_voter, 4).then(change_action::remove, 3));
  c.add(0, [](group_options& o) {
    o.join.contacts = {node_id(1)};
    o.join.request.address = "host:4";
  });
  c.tick(60);
  CHECK(replace.ended_with({}));
  CHECK(is_voter(c[1], 4));
  CHECK_FALSE(is_member(c[1], 3));
}

TEST_CASE("the leader changes while a newcomer catches up: the new one takes it from there") {
  elected_cluster c;
  asked add, again;
  submit_and_tick(c, 1, add.then(change_action::add_voter, 4), 5);
  REQUIRE(is_member(c[1], 4));
  c.elect(2);
  c.tick(3);
  REQUIRE(c[2]->core().role() == role::leader);
  CHECK(add.ended_with(errc::not_leader));
  CHECK(is_member(c[2], 4));
  c.add(0);
  submit_and_tick(c, 2, again.then(change_action::add_voter, 4), 40);
  CHECK(again.ended_with({}));
  CHECK(is_voter(c[2], 4));
}

TEST_CASE("somebody removes the newcomer while it catches up: the call says so, and adds no stranger") {
  elected_cluster c;
  asked add, remove;
  submit_and_tick(c, 1, add.then(change_action::add_voter, 4), 3);
  submit_and_tick(c, 1, remove.then(change_action::remove, 4), 3);
  CHECK(remove.ended_with({}));
  CHECK(add.ended_with(errc::change_undone));
  CHECK_FALSE(is_member(c[1], 4));
}

// Seed 7002773 of the simulation: the learner was removed meanwhile, and became a voter as a stranger.
TEST_CASE("a learner that is removed while its promotion waits doesn't come back as a voter, not by force") {
  for (const bool by_force : {false, true}) {
    elected_cluster c;
    asked learner, promote, remove;
    submit_and_tick(c, 1, learner.then(change_action::add_learner, 4), 3);
    promote.forced = by_force;
    submit_and_tick(c, 1, promote.then(change_action::add_voter, 4), 3);
    REQUIRE(promote.waits());
    submit_and_tick(c, 1, remove.then(change_action::remove, 4), 5);
    CHECK(remove.ended_with({}));
    CHECK(promote.ended_with(errc::change_undone));
    CHECK_FALSE(is_member(c[1], 4));
  }
}

TEST_CASE("a learner that is to be promoted is waited for") {
  elected_cluster c;
  asked learner, promote;
  submit_and_tick(c, 1, learner.then(change_action::add_learner, 4), 3);
  CHECK(learner.ended_with({}));
  submit_and_tick(c, 1, promote.then(change_action::add_voter, 4), 3);
  CHECK(promote.waits());
  c.add(0);
  c.tick(30);
  CHECK(promote.ended_with({}));
}

TEST_CASE("the dead member of three can be removed, a living one can't, but by force") {
  elected_cluster c;
  c.isolate(3);
  c.tick(40);
  asked living, dead, against_advice;
  submit_and_tick(c, 1, living.then(change_action::remove, 2), 30);
  CHECK(living.ended_with(errc::majority_at_risk));
  CHECK(living.error.what.find("node 3") != std::string::npos);
  CHECK(writes(c, 1));
  SUBCASE("removed") {
    submit_and_tick(c, 1, dead.then(change_action::remove, 3), 3);
    CHECK(dead.ended_with({}));
    CHECK(writes(c, 1));
  }
  SUBCASE("forced") {
    against_advice.forced = true;
    submit_and_tick(c, 1, against_advice.then(change_action::remove, 2), 3);
    CHECK(against_advice.waits());
    CHECK_FALSE(is_member(c[1], 2));
    heal_and_tick(c, 60);
    CHECK(against_advice.completions == 1);
  }
}

TEST_CASE("two members, one dead: who asks for a change learns how the other one can go on") {
  driven_cluster c(2);
  c.elect(1);
  c.lost = [](const message&) { return true; };
  c.tick(100);
  REQUIRE(c[1]->core().role() != role::leader);
  asked remove;
  c[1]->submit(remove.then(change_action::remove, 2));
  CHECK(remove.ended_with(errc::not_leader));
  CHECK(remove.error.what.find("node 2 is unreachable") != std::string::npos);
  CHECK(remove.error.what.find("recover_lost_majority()") != std::string::npos);
}

TEST_CASE("before the first election the members say whom they miss, once a while") {
  driven_cluster c(3, {}, false);
  c.isolate(3);
  c.tick(400);
  for (const std::uint64_t id : {1u, 2u}) {
    REQUIRE(c[id].observer.events.size() == 1);
    CHECK(c[id].observer.events[0].code == errc::no_leader);
    CHECK(c[id].observer.events[0].what ==
          "the first election needs every member, but node 3 has not been reached yet; start it");
  }
  c.tick(2000);
  CHECK(c[1].observer.events.size() == 2);
  heal_and_tick(c, 4000);
  CHECK(c[1].observer.events.size() == 2);
}

TEST_CASE("a member that the others refuse isn't told to start them, nor to recover what isn't lost") {
  elected_cluster c;
  c.isolate(3);
  c[3]->unknown_to(node_id(1));
  c.tick(400);
  REQUIRE_FALSE(c[3].observer.events.empty());
  const std::string& told = c[3].observer.events.back().what;
  CHECK(told.find("reject this process") != std::string::npos);
  CHECK(told.find("recover_lost_majority") == std::string::npos);
}

TEST_CASE("a member whose log contradicts the leader's stops, and says who contradicts whom and what to do") {
  elected_cluster c;
  CHECK(writes(c, 1));
  c.tick(3);
  driven& knows = c[1];
  const log_index last = knows->core().commit();
  REQUIRE(last > log_index(1));
  entry other;
  other.term = knows->core().term() + 1;
  other.index = last;
  const log_view& log = knows->core().log();
  CHECK(
      knows.receive(2, other.term.value(),
                    append_request{{log.at(last - 1).term, last - 1}, log.at(last - 1).hash, {}, {other}}) ==
      errc::history_lost);
  REQUIRE(knows.observer.failures.size() == 1);
  const failure& f = knows.observer.failures[0];
  CHECK(f.code == errc::history_lost);
  for (const char* part :
       {"node 1", "leader 2", "is stale", "recover_lost_majority()", "Keep this member's directory"})
    CHECK(f.what.find(part) != std::string::npos);
}

TEST_CASE("a newcomer joins although the entry that added it was lost with its leader") {
  elected_cluster c;
  bool restarts = false;
  SUBCASE("it restarts meanwhile") {
    restarts = true;
  }
  SUBCASE("the log names an earlier member of its id") {
    for (const change_action what : {change_action::add_learner, change_action::remove}) {
      asked change;
      require_done(c, 1, change.then(what, 4), 3);
    }
  }
  c.lost = [](const message& m) { return touches(m, 1) && !touches(m, 4); };
  c.add(0, [](group_options& o) {
    o.join.contacts = {node_id(1), node_id(2), node_id(3)};
    o.join.request.address = "host:4";
  });
  c.tick(3);
  REQUIRE(is_member(c[1], 4));
  CHECK_FALSE(c[4]->core().log().last_index());
  if (restarts) c[4].restart();
  c.isolate(1);
  c.tick(200);
  CHECK(is_voter(c[2], 4));
  CHECK(is_voter(c[4], 4));
}
