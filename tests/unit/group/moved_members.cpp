// Members that are reached at other addresses than the log has for them.
#include <doctest/doctest.h>

#include <string>

#include "unit/group/operations.hpp"
#include "unit/group/snapshots.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

struct addressed {
  addressed() : c([](group_options& o) { o.snapshots.tail_entries = 0; }) {
    set({{1, "host:1"}, {2, "host:2"}, {3, "host:3"}});
  }
  void set(const std::vector<std::pair<std::uint64_t, std::string>>& addresses) {
    std::vector<member_change> updates;
    updates.reserve(addresses.size());
    for (const auto& [id, address] : addresses)
      updates.push_back({member_change::action::update, {node_id(id), {}, address}});
    apply(std::move(updates));
  }
  void compact() {
    snapshot_of(c[1]);
    c.tick(3);
    REQUIRE(c[1]->core().log().floor().index >= c[1]->core().members_at());
  }
  void apply(std::vector<member_change> changes) {
    test_cluster_operation o(cluster_operation::action::change_members);
    o.changes = std::move(changes);
    require_done(c, 1, o, 3);
  }
  // Member `at` hears `who` from this address.
  void hear_and_tick(std::uint64_t at, std::uint64_t who, const std::string& address, int ticks) {
    c[at]->heard_at(node_id(who), address);
    c.tick(ticks);
  }
  // Node 3 is removed and added as a learner, while no message reaches it.
  void add_third_again(const std::string& address, incarnation_id incarnation = {}) {
    c.lost = [](const message& m) { return m.to == node_id(3); };
    apply({{member_change::action::remove, {node_id(3), {}}}});
    apply({{member_change::action::add_learner, {node_id(3), incarnation, address}}});
  }
  [[nodiscard]] std::string of(std::uint64_t id) {
    return c[1]->core().members().find_member(node_id(id))->address;
  }
  elected_cluster c;
};

}  // namespace

TEST_CASE("the leader corrects the log when a member is reached elsewhere, and says so") {
  addressed a;
  a.hear_and_tick(1, 3, "other:3", 3);
  CHECK(a.of(3) == "other:3");
  CHECK(a.c[2].observer.members.find_member(node_id(3))->address == "other:3");
  REQUIRE(a.c[1].observer.events.size() == 1);
  CHECK(a.c[1].observer.events[0].what ==
        "node 3 (host:3) has moved to other:3: the leader is updating the member list");
  a.c[1]->heard_at(node_id(3), "nowhere");  // no address
  a.c[1]->heard_at(node_id(9), "other:9");  // no member
  a.c.tick(3);
  CHECK(a.of(3) == "other:3");
}

TEST_CASE("a follower remembers it in case it leads") {
  addressed a;
  a.hear_and_tick(2, 3, "other:3", 3);
  CHECK(a.of(3) == "host:3");
  a.c.elect(2);
  a.c.tick(5);
  CHECK(a.of(3) == "other:3");
}

TEST_CASE("a leader that has moved is told so by the others, and corrects its own entry") {
  addressed a;
  a.c[1].bootstrap.incoming[0].address = "other:1";
  a.c[1].restart();
  a.c.elect(1);
  // Its own options may be older than what a person has set in the log: alone they prove nothing.
  a.c.tick(30);
  CHECK(a.of(1) == "host:1");
  SUBCASE("at once") {
    a.hear_and_tick(2, 1, "other:1", 15);
    CHECK(a.of(1) == "other:1");
  }
  SUBCASE("also where another member has its old address") {
    a.hear_and_tick(1, 3, "host:1", 15);
    CHECK(a.of(3) == "host:3");
    a.hear_and_tick(2, 1, "other:1", 15);
    CHECK(a.of(1) == "other:1");
    CHECK(a.of(3) == "host:1");
  }
  SUBCASE("not to where it isn't any more") {
    a.hear_and_tick(2, 1, "third:1", 15);
    CHECK(a.of(1) == "host:1");
  }
}

TEST_CASE("two that claim one address get none of it; two that have swapped theirs get them") {
  addressed a;
  a.c[1]->heard_at(node_id(2), "other:1");
  a.c[1]->heard_at(node_id(3), "other:1");
  a.c.tick(5);
  CHECK(a.of(2) == "host:2");
  CHECK(a.of(3) == "host:3");
  a.c[1]->heard_at(node_id(2), "host:1");
  a.c[1]->heard_at(node_id(3), "host:3");
  a.c.tick(5);
  CHECK(a.of(2) == "host:2");
  a.hear_and_tick(1, 1, "host:2", 5);
  CHECK(a.of(1) == "host:2");
  CHECK(a.of(2) == "host:1");
}

TEST_CASE("a member may move, move back, and move again") {
  addressed a;
  for (const char* const address : {"other:3", "host:3", "other:3"}) {
    a.hear_and_tick(1, 3, address, 3);
    CHECK(a.of(3) == address);
  }
}

TEST_CASE("nothing flaps: an address that was left twice, or that a person replaced, isn't put back") {
  addressed a;
  for (int i = 0; i < 10; ++i) {
    a.hear_and_tick(1, 3, i % 2 == 0 ? "other:3" : "host:3", 3);
    if (i >= 2) CHECK(a.of(3) == "other:3");
  }
  a.set({{3, "third:3"}});  // a person knows better
  a.hear_and_tick(1, 3, "other:3", 3);
  CHECK(a.of(3) == "third:3");
}

TEST_CASE("an operator's change of address stays, also if a snapshot brings it") {
  addressed a;
  moved_members observer({}, node_id(1), "");
  bool is_new = false;
  SUBCASE("the member was bound") {}
  SUBCASE("the member had only just been added") {
    is_new = true;
    a.add_third_again("host:3");
  }
  REQUIRE(static_cast<bool>(a.c[1]->core().members().find_member(node_id(3))->incarnation) != is_new);
  REQUIRE(observer.tick(a.c[1]->core(), 0).empty());
  heal_and_tick(a.c, 10);
  a.set({{3, "other:3"}});
  a.compact();
  REQUIRE(observer.tick(a.c[1]->core(), 1).empty());
  observer.heard_at(a.c[1]->core(), node_id(3), "host:3");
  CHECK(observer.tick(a.c[1]->core(), 2).empty());
}

TEST_CASE("a member that is added again at a wrong address may return to its earlier one") {
  // Like a member that catches up, the observer sees the removal only together with later changes.
  addressed a;
  moved_members observer({}, node_id(1), "");
  REQUIRE(observer.tick(a.c[1]->core(), 0).empty());
  a.add_third_again("wrong:3");
  SUBCASE("in the log") {}
  SUBCASE("in a snapshot") {
    a.compact();
    REQUIRE(observer.tick(a.c[1]->core(), 1).empty());
  }
  heal_and_tick(a.c, 10);
  REQUIRE(a.c[1]->core().members().find_member(node_id(3))->incarnation);
  REQUIRE(observer.tick(a.c[1]->core(), 1).empty());
  observer.heard_at(a.c[1]->core(), node_id(3), "host:3");
  const std::vector<member_change> corrections = observer.tick(a.c[1]->core(), 2);
  REQUIRE(corrections.size() == 1);
  CHECK(corrections[0].who.address == "host:3");
}

TEST_CASE("the address of another data directory is corrected, also if one snapshot hides its addition") {
  addressed a;
  moved_members observer({}, node_id(1), "");
  REQUIRE(observer.tick(a.c[1]->core(), 0).empty());
  a.add_third_again("wrong:3", incarnation_id(303));
  a.compact();
  REQUIRE(observer.tick(a.c[1]->core(), 1).empty());
  observer.heard_at(a.c[1]->core(), node_id(3), "host:3");
  const std::vector<member_change> corrections = observer.tick(a.c[1]->core(), 2);
  REQUIRE(corrections.size() == 1);
  CHECK(corrections[0].who.address == "host:3");
}

TEST_CASE("a wrong address of the same data directory is corrected soon, if a snapshot hides its addition") {
  addressed a;
  const raft_core& core = a.c[1]->core();
  const tick_count soon = 101 * tick_count{core.options().election_ticks};
  moved_members observer({}, node_id(1), "");
  REQUIRE(observer.tick(core, 0).empty());
  bool is_hidden = true;
  SUBCASE("in a snapshot") {
    a.add_third_again("wrong:3", core.members().find_member(node_id(3))->incarnation);
    a.compact();
  }
  SUBCASE("but an operator's change in the log stays") {
    is_hidden = false;
    a.set({{3, "wrong:3"}});
  }
  observer.heard_at(core, node_id(3), "host:3");
  CHECK(observer.tick(core, 1).empty());
  CHECK(observer.tick(core, soon).size() == (is_hidden ? 1 : 0));
}

TEST_CASE("that the log says otherwise than a member's options is no replacement") {
  driven_cluster c(3);
  c[3].bootstrap.incoming[1].address = "other:2";  // it has moved before the first election
  c[3].restart();
  c[3].tick();
  c.elect(1);
  test_cluster_operation first(cluster_operation::action::change_members);
  first.then(member_change::action::update, 2);
  require_done(c, 1, first, 3);
  c.elect(3);
  c[3]->heard_at(node_id(2), "other:2");
  c.tick(5);
  CHECK(c[3]->core().members().find_member(node_id(2))->address == "other:2");
}

TEST_CASE("what a restarted member heard before it knew what is committed replaces no newer correction") {
  addressed a;
  a.c[3].restart();
  a.c[3]->heard_at(node_id(2), "other:2");
  a.set({{2, "third:2"}});  // it has moved on, and the leader knows
  a.c.elect(3);
  a.c.tick(5);
  CHECK(a.c[3]->core().members().find_member(node_id(2))->address == "third:2");
}

TEST_CASE("what was heard waits while another change is under way") {
  addressed a;
  a.c.lost = [](const message&) { return true; };
  test_cluster_operation remove(cluster_operation::action::change_members);
  remove.changes.push_back({member_change::action::remove, {node_id(2), {}}});
  a.c[1].submit_and_settle(remove);
  REQUIRE(a.c[1]->core().change_under_way());
  a.c[1]->heard_at(node_id(3), "other:3");
  a.c[1].tick(2);
  CHECK(a.of(3) == "host:3");
  heal_and_tick(a.c, 8);
  CHECK(remove.ended_with({}));
  CHECK(a.of(3) == "other:3");
}
