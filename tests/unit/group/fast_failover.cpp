// Followers elect a leader at once if they hear that its process has ended, and survive wrong hints.
#include <doctest/doctest.h>

#include <cstdint>

#include "unit/group/group.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

TEST_CASE("fast failover: simultaneous hints elect one leader in one term, without a tick") {
  for (const std::uint64_t voters : {3U, 5U}) {
    driven_cluster c(voters);
    c.elect(1);
    c.tick(3);
    const term_t before = c[1]->core().term();
    c.isolate(1);
    for (std::uint64_t id = 2; id <= voters; ++id) c[id]->peer_down(node_id(1));
    c.settle();
    CHECK(c[2]->core().committed_in_term());
    CHECK(c[2]->core().term() == before + 1);
  }
}

TEST_CASE("fast failover: the longer log wins, whichever follower gets its hint first") {
  for (const std::uint64_t first : {2U, 3U}) {
    led_by_one c;
    c.isolate(2);
    test_write only_on_three("/a", "1");
    c.submit_and_settle(1, only_on_three);
    REQUIRE(only_on_three.ended_with({}));
    c.isolate(1);
    c[first]->peer_down(node_id(1));
    c.settle();
    c[5 - first]->peer_down(node_id(1));
    c.tick(3);
    CHECK(c[3]->core().committed_in_term());
    CHECK(c[2].value("/a") == "1");
  }
}

TEST_CASE("fast failover: wrong hints of a minority change neither the leader nor the term") {
  for (const std::uint64_t voters : {2U, 3U, 5U}) {
    driven_cluster c(voters);
    c.elect(1);
    const term_t before = c[1]->core().term();
    for (int round = 0; round < 100; ++round) {
      for (std::uint64_t id = 2; id <= 1 + voters / 2; ++id) c[id]->peer_down(node_id(1));
      c.tick();
    }
    c.tick(3);
    CHECK(c[1]->core().role() == role::leader);
    CHECK(c[2]->core().leader() == node_id(1));
    CHECK(c[2]->core().term() == before);
  }
}

TEST_CASE("fast failover: a hint about another follower has no effect") {
  led_by_one c;
  c[2]->peer_down(node_id(3));
  c[1]->peer_down(node_id(3));
  c.settle();
  CHECK(c[2]->core().leader() == node_id(1));
  CHECK(c[1]->core().role() == role::leader);
}
