// A leader resigns if its disk stalls, but not if its disk is only slow or a follower's disk stalls.
#include <doctest/doctest.h>

#include <string>

#include "unit/group/group.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

TEST_CASE("leader's disk stalls while heartbeats go on: after an election timeout it resigns, not before") {
  led_by_one c;
  test_write w("/a", "1");
  c[1]->submit(w);
  c[1]->pump();
  REQUIRE(c[1]->write_in_flight());
  // The others commit it without this disk.
  for (int i = 0; i < 9; ++i) {
    c[1].tick();
    for (message& m : std::exchange(c[1].transport.sent, {})) (void)c[m.to.value()]->receive(std::move(m));
    for (const std::uint64_t id : {2u, 3u}) {
      c[id].settle();
      for (message& m : std::exchange(c[id].transport.sent, {}))
        if (m.to == node_id(1)) (void)c[1]->receive(std::move(m));
    }
  }
  c[1]->pump();
  CHECK(c[1]->core().role() == role::leader);
  CHECK(w.ended_with({}));
  CHECK(c[1].observer.events.empty());
  c[1].tick(2);
  CHECK(c[1]->core().role() == role::follower);
  REQUIRE(c[1].observer.events.size() == 1);
  CHECK(c[1].observer.events[0].code == errc::storage_failed);
  c[1].tick(5);
  CHECK(c[1].observer.events.size() == 1);
  CHECK_FALSE(c[1]->failed());
  c.elect(2);
  test_write next("/b", "2");
  c[1]->submit(next);
  c.tick(3);
  CHECK(next.ended_with({}));
}

TEST_CASE("a leader whose disk is slow but ends each write in time leads on") {
  elected_cluster c;
  const term_t term = c[1]->core().term();
  for (int round = 0; round < 20; ++round) {
    test_write w("/a", std::to_string(round));
    c[1]->submit(w);
    c[1].tick(8);
    c.settle();
    CHECK(w.ended_with({}));
  }
  CHECK(c[1]->core().role() == role::leader);
  CHECK(c[1]->core().term() == term);
  CHECK(c[1].observer.events.empty());
}

TEST_CASE("a follower's disk that stalls makes nobody resign, and a lone leader has nobody to resign to") {
  led_by_one c;
  test_write w("/a", "1");
  c[1].submit_and_settle(w);
  for (message& m : std::exchange(c[1].transport.sent, {}))
    if (m.to == node_id(2)) (void)c[2]->receive(std::move(m));
  c[2].tick(8);
  CHECK(c[2]->write_in_flight());
  CHECK(c[2].observer.events.empty());
  CHECK(c[1]->core().role() == role::leader);
  c.tick(6);
  CHECK(w.ended_with({}));
  const auto lone = lone_leader();
  test_write slow("/a", "1");
  lone->g->submit(slow);
  lone->tick(30);
  CHECK(lone->g->core().role() == role::leader);
  lone->settle();
  CHECK(slow.ended_with({}));
}
