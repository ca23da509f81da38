// Members that say nothing: an idle cluster that is quiet, changes that would leave too few voters that
// answer.
#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "unit/core/elections.hpp"
#include "unit/take_one.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

void as_delivered(raft_options& o) {
  o.heartbeat_ticks = 5;
  o.election_ticks = 30;
}
// A change as a user asks for it, until it is no longer open whether enough voters answer.
failure ask(test_cluster_of& cluster, std::uint64_t leader, const std::vector<member_change>& changes) {
  for (;;) {
    const raft_core::change_proposed proposed = cluster[leader]->propose_change(changes);
    if (!proposed.open) return proposed.error;
    cluster.tick_all();
  }
}
void address_everybody(configuration& members) {
  for (member& m : members.incoming) m.address = "10.0.0." + std::to_string(m.id.value()) + ":7401";
}

}  // namespace

TEST_CASE("idle followers are seldom asked for an answer, and hear their leader as often as ever") {
  elected_cluster_of cluster(3, as_delivered);
  CHECK(cluster.tick_all(100));
  std::size_t beats = 0, asked = 0;
  for (int tick = 0; tick < 1000; ++tick) {
    for (const std::uint64_t id : {1u, 2u, 3u}) cluster[id].tick();
    cluster.collect();
    for (const message& m : cluster.wire) {
      const auto* beat = std::get_if<heartbeat>(&m.body);
      if (!beat || m.to != node_id(2)) continue;
      ++beats;
      asked += (beat->round & no_answer_needed) == 0 ? 1 : 0;
    }
    CHECK(cluster.settle());
  }
  CHECK(beats == 200);
  CHECK(asked <= 25);
  CHECK(asked >= 20);
  CHECK(cluster.leader() == 1);
}

TEST_CASE("a member that knows nothing of quiet heartbeats answers them all, and is understood") {
  test_node node(1, bound_voters(3), as_delivered);
  lead(node);
  const std::uint64_t term = node->term().value();
  CHECK_FALSE(node.receive(2, term, append_ok{node->log().last_index()}));
  CHECK_FALSE(node.receive(3, term, append_ok{node->log().last_index()}));
  node.work();
  (void)node.take<heartbeat>();
  node.tick(5);
  node.work();
  const auto beat = take_one<heartbeat>(node, 2);
  CHECK((beat.round & no_answer_needed) != 0);
  CHECK_FALSE(node.receive(2, term, heartbeat_response{beat.round}));
  CHECK(node.receive(2, term, heartbeat_response{beat.round + 1}) == errc::bad_command);
}

TEST_CASE("a heartbeat is answered unless it says that it needs none: an older leader never does") {
  test_node node(2, bound_voters(3));
  CHECK_FALSE(node.receive(1, 1, heartbeat{log_index(0), 7}));
  CHECK_FALSE(node.receive(1, 1, heartbeat{log_index(0), 7 | no_answer_needed}));
  node.work();
  CHECK(take_one<heartbeat_response>(node, 1).round == 7);
}

TEST_CASE("an idle leader that loses its majority steps down in less than three election timeouts") {
  for (std::uint32_t later = 0; later < 45; ++later) {
    elected_cluster_of cluster(3, as_delivered);
    CHECK(cluster.tick_all(100 + later));
    cluster.isolate(1);
    std::uint32_t ticks = 0;
    while (cluster[1]->role() == role::leader && ticks < 200) cluster[1].tick(), cluster.settle(), ++ticks;
    CAPTURE(later);
    CHECK(ticks >= 30);
    CHECK(ticks < 3 * 30);
  }
}

TEST_CASE("quiet ticks: nothing happens before they are over, and something does then") {
  elected_cluster_of cluster(3, as_delivered);
  CHECK(cluster.tick_all(100));
  for (int i = 0; i < 20; ++i) {
    const std::uint32_t quiet = cluster[1]->quiet_ticks();
    REQUIRE(quiet >= 1);
    CHECK(quiet <= 5);
    cluster[1].tick(quiet - 1);
    CHECK_FALSE(cluster[1]->has_ready(true));
    cluster[1].tick();
    CHECK(cluster[1]->has_ready(true));
    CHECK(cluster.settle());
  }
  cluster[1].crash();
  const std::uint32_t patience = cluster[2]->quiet_ticks();
  CHECK(patience >= 30);
  CHECK(patience <= 60);
  cluster[2].tick(patience - 1);
  CHECK(cluster[2]->role() == role::follower);
  cluster[2].tick();
  CHECK(cluster[2]->role() == role::pre_candidate);
}

TEST_CASE("a change that leaves too few voters that answer is refused, and says who is silent") {
  configuration members = bound_voters(3);
  address_everybody(members);
  test_cluster_of cluster(3, members);
  REQUIRE(cluster.elect(1));
  cluster[3].crash();
  CHECK(cluster.tick_all(5));
  const failure refused = ask(cluster, 1, {remove_member(2)});
  CHECK(refused.code == errc::majority_at_risk);
  CHECK(refused.what.find("node 3 (10.0.0.3:7401) doesn't answer") != std::string::npos);
  CHECK_FALSE(cluster[1]->change_under_way());
  CHECK_FALSE(cluster[1]->propose(text("x")).code);
  CHECK(cluster.settle());
  CHECK(cluster[1]->commit() == cluster[1]->log().last_index());
  // The dead one may go, and then there is a majority of two.
  CHECK_FALSE(ask(cluster, 1, {remove_member(3)}));
  CHECK(cluster.settle());
  CHECK_FALSE(cluster[1]->change_under_way());
  CHECK(cluster[2]->members().incoming.size() == 2);
}

TEST_CASE("whoever knows better forces it") {
  elected_cluster_of cluster(3);
  cluster[3].crash();
  CHECK(cluster.tick_all(5));
  const std::vector<member_change> changes{remove_member(2)};
  CHECK(ask(cluster, 1, changes).code == errc::majority_at_risk);
  CHECK_FALSE(cluster[1]->propose_change(changes, true).error);
  CHECK(cluster.tick_all(3));
  CHECK(cluster[1]->change_under_way());
  cluster[3].restart();
  CHECK(cluster.tick_all(100));
  REQUIRE(cluster.leader() != 0);
  CHECK_FALSE(cluster[cluster.leader()]->change_under_way());
}

TEST_CASE("a voter that died a moment ago isn't taken for alive: it is asked first") {
  elected_cluster_of cluster(3, as_delivered);
  CHECK(cluster.tick_all(100));
  cluster[3].crash();
  CHECK(cluster.tick_all(6));
  const std::vector<member_change> changes{remove_member(2)};
  const raft_core::change_proposed first = cluster[1]->propose_change(changes);
  CHECK(first.open);
  CHECK(first.error.code == errc::change_in_flight);
  CHECK(ask(cluster, 1, changes).code == errc::majority_at_risk);
  cluster[3].restart();
  CHECK(cluster.tick_all(10));
  CHECK_FALSE(ask(cluster, 1, changes));
}

TEST_CASE("of two voters the dead one can be removed as long as the other one leads") {
  elected_cluster_of cluster(2);
  CHECK(cluster.settle());
  cluster[2].crash();
  CHECK_FALSE(ask(cluster, 1, {remove_member(2)}));
  CHECK(cluster.tick_all(100));
  CHECK(cluster.leader() == 1);
  CHECK_FALSE(cluster[1]->change_under_way());
}

TEST_CASE("an address belongs to one member") {
  configuration members = bound_voters(3);
  address_everybody(members);
  using action = member_change::action;
  const auto verdict = [&](std::vector<member_change> changes) { return check_changes(members, changes); };
  const member_change taken{action::add_voter, {node_id(4), {}, "10.0.0.2:7401"}};
  const failure refused = verdict({taken});
  CHECK(refused.code == errc::bad_address);
  CHECK(refused.what.find("10.0.0.2:7401 is already the address of member 2") != std::string::npos);
  // It comes in before the other one goes, so that doesn't help.
  CHECK(verdict({taken, remove_member(2)}).code == errc::bad_address);
  CHECK(verdict({{action::add_learner, {node_id(4), {}, "10.0.0.4:7401"}},
                 {action::add_learner, {node_id(5), {}, "10.0.0.4:7401"}}})
            .code == errc::bad_address);
  CHECK(verdict({{action::update, {node_id(1), {}, "10.0.0.2:7401"}}}).code == errc::bad_address);
  CHECK_FALSE(verdict({{action::update, {node_id(1), {}, "10.0.0.2:7401"}},
                       {action::update, {node_id(2), {}, "10.0.0.1:7401"}}}));
  CHECK_FALSE(verdict({{action::add_learner, {node_id(4), {}, "10.0.0.4:7401"}}}));
}
