// Empty nodes found a cluster by majority only if no listed member already belongs to one.
#include <doctest/doctest.h>

#include <string>

#include "unit/group/operations.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

constexpr int founding_wait = 100;

void founds_by_majority(group_options& o) {
  o.raft.first_election_by_majority = true;
  o.founding_wait = founding_wait;
}

// All nodes are founders. Node 1 is cut off until a test connects it.
struct founders : driven_cluster {
  explicit founders(std::uint64_t n = 3) : driven_cluster(n, founds_by_majority, false), count(n) {
    isolate(1);
  }
  // Ticks while the transport reports each lost message, as TCP does for a peer that is down.
  void tick_with_reports(int ticks) {
    while (ticks-- != 0) {
      tick();
      for (std::uint64_t id = 2; id <= count; ++id) (*this)[id]->unreachable(node_id(1));
    }
  }
  bool founded() {
    for (std::uint64_t id = 2; id <= count; ++id)
      if ((*this)[id]->core().log().last_index()) return true;
    return false;
  }
  bool advises_join(std::uint64_t id) {
    const auto& events = (*this)[id].observer.events;
    return !events.empty() &&
           events.back().what.find("restart this member with options.join") != std::string::npos;
  }

  const std::uint64_t count;
};

}  // namespace

TEST_CASE("founding: a majority founds at once when the missing member is unreachable") {
  for (const std::uint64_t n : {3u, 5u}) {
    founders c(n);
    c.tick_with_reports(founding_wait / 2);
    CHECK(c.founded());
  }
}

TEST_CASE("founding: a majority waits a limited time for a member that is silent") {
  founders c;
  c.tick(founding_wait);
  CHECK_FALSE(c.founded());
  c.tick(founding_wait / 2);
  CHECK(c.founded());
}

TEST_CASE("founding: nobody waits when all members answer") {
  for (const std::uint64_t n : {2u, 3u, 5u, 7u}) {
    founders c(n);
    heal_and_tick(c, founding_wait / 2);
    CHECK(c.founded());
  }
}

TEST_CASE("founding: a majority that has lost its disks does not found the cluster again beside a survivor") {
  founders c;
  heal_and_tick(c, founding_wait);
  REQUIRE(c.founded());
  for (const std::uint64_t id : {2u, 3u}) {
    c[id].storage.log = {};
    c[id].options.raft.incarnation = incarnation_id(1000 + id);
    c[id].restart();
  }
  REQUIRE_FALSE(c.founded());
  c.tick(10 * founding_wait);
  CHECK_FALSE(c.founded());
}

TEST_CASE("founding: a refused founder abstains, also while the refusing member is down") {
  founders c;
  SUBCASE("the member does not know the founders") {
    for (const std::uint64_t id : {2u, 3u}) c[id]->unknown_to(node_id(1));
  }
  SUBCASE("the member belongs to a cluster with another id") {
    for (const std::uint64_t id : {2u, 3u}) c[id]->other_cluster_at(node_id(1));
  }
  SUBCASE("the refusal comes late, and reaches only one founder") {
    c.tick(founding_wait / 2);
    c[2]->unknown_to(node_id(1));
  }
  c.tick_with_reports(30 * founding_wait);
  CHECK_FALSE(c.founded());
  CHECK(c.advises_join(2));

  // The operator has replaced the member by a founder with the same list.
  heal_and_tick(c, founding_wait);
  CHECK(c.founded());
}

TEST_CASE(
    "founding: founders abstain when a member with data accepts their connections and denies its vote") {
  founders c;
  c.lost = nullptr;
  c[1].bootstrap.incoming.resize(1);
  c[1].restart();
  c[1].tick(30);
  c[1].settle();
  REQUIRE(c[1]->core().role() == role::leader);
  c.tick(10 * founding_wait);
  CHECK_FALSE(c.founded());
  CHECK(c[1]->core().role() == role::leader);
  CHECK(c.advises_join(2));
  CHECK(c.advises_join(3));

  // A founder that abstains still follows the leader that adds it.
  test_cluster_operation add;
  submit_and_tick(c, 1, add.then(member_change::action::add_learner, 2), founding_wait);
  CHECK(add.ended_with({}));
  CHECK(c[2]->core().applied() == c[1]->core().applied());
}

TEST_CASE("founding: a founder that starts late follows the cluster that lists it") {
  founders c;
  c.tick_with_reports(founding_wait);
  REQUIRE(c.founded());
  heal_and_tick(c, 4 * founding_wait);
  CHECK(c[1]->core().leader());
  CHECK(c[1]->core().applied() == c[2]->core().applied());
}
