// A sole voter, or one founder of a new group, campaigns without waiting for an election timeout.
#include <doctest/doctest.h>

#include <array>
#include <cstdint>

#include "unit/group/group.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

void campaigns_early(group_options& o) {
  o.first_candidate = early_candidate::by_priority;
}

// Returns whether the node has left the role of a follower before its first tick.
bool campaigns_at_start(driven& node) {
  node.settle();
  return node->core().role() != role::follower;
}

}  // namespace

TEST_CASE("early campaign: a sole voter leads before its first tick, also after a restart") {
  driven node(1, 1, campaigns_early, false);
  node.settle();
  CHECK(node->core().committed_in_term());
  REQUIRE_FALSE(node.storage.log.append(node->core().last_write()));
  node.restart();
  node.settle();
  CHECK(node->core().committed_in_term());
  CHECK(node->core().term() == term_t(2));
}

TEST_CASE("early campaign: a sole voter waits if its configuration may be uncommitted") {
  driven node(1, 1, campaigns_early, false);
  while (!node->core().stable()) {
    node->pump();
    REQUIRE(node.persist());
  }
  node.restart();
  REQUIRE(node->core().change_under_way());
  CHECK_FALSE(campaigns_at_start(node));
}

TEST_CASE("early campaign: it needs the option, and a majority never bootstraps early") {
  driven usual(1, 1);
  CHECK_FALSE(campaigns_at_start(usual));
  driven by_majority(1, 3, [](group_options& o) {
    campaigns_early(o);
    o.raft.first_election_by_majority = true;
  });
  CHECK_FALSE(campaigns_at_start(by_majority));
  driven newcomer(1, 0, campaigns_early);
  CHECK_FALSE(campaigns_at_start(newcomer));
}

TEST_CASE("early campaign: only the founder with the highest priority and then the lowest id campaigns") {
  struct example {
    std::array<std::uint8_t, 3> priorities;
    std::uint64_t first;
  };
  for (const example& e :
       {example{{1, 1, 1}, 1}, example{{0, 1, 7}, 3}, example{{1, 2, 2}, 2}, example{{0, 0, 0}, 0}})
    for (std::uint64_t id = 1; id <= 3; ++id) {
      driven node(id, 3, campaigns_early, false);
      for (std::size_t i = 0; i < 3; ++i) node.bootstrap.incoming[i].priority = e.priorities[i];
      node.restart();
      CHECK(campaigns_at_start(node) == (id == e.first));
    }
  driven chosen(3, 3, [](group_options& o) { o.first_candidate = early_candidate::self; });
  CHECK(campaigns_at_start(chosen));
}

TEST_CASE("early campaign: the founder asks again at each heartbeat interval until all have started") {
  driven_cluster c(3, campaigns_early, false);
  c.lost = [](const message& m) { return m.to == node_id(3); };
  c.settle();
  CHECK(c[1]->quiet_ticks() == 3);
  c.tick(4);
  CHECK_FALSE(c[1]->core().term());
  c.lost = nullptr;
  c.tick(2);
  CHECK(c[1]->core().committed_in_term());
  CHECK(c[1]->core().term() == term_t(1));
}

TEST_CASE("early campaign: a restart and a failover keep the election timeout") {
  driven_cluster c(3, campaigns_early, false);
  c.settle();
  REQUIRE(c[1]->core().committed_in_term());
  c[1].restart();
  c.lost = [](const message& m) {
    CHECK_FALSE(std::holds_alternative<pre_vote_request>(m.body));
    return false;
  };
  c.tick(9);
  c.lost = nullptr;
  c.tick(60);
  CHECK(c[2]->core().term() > term_t(1));
}

TEST_CASE("early campaign: a wiped founder does not disturb the leader, and stops asking") {
  driven_cluster c(3, campaigns_early, false);
  c.settle();
  c[1]->hand_over();
  c.settle();
  const node_id leader = c[2]->core().leader();
  const term_t term = c[2]->core().term();
  REQUIRE((leader == node_id(2) || leader == node_id(3)));
  c[1].storage.log = {};
  c[1].storage.metadata = {};
  c[1].options.raft.incarnation = incarnation_id(999);
  c[1].restart();
  int requests = 0;
  c.lost = [&requests](const message& m) {
    requests += std::holds_alternative<pre_vote_request>(m.body) ? 1 : 0;
    return false;
  };
  c.settle();
  c.tick(9);
  CHECK(requests == 2);
  CHECK(c[leader.value()]->core().role() == role::leader);
  CHECK(c[leader.value()]->core().term() == term);
}
