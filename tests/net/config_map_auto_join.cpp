// Members with options.auto_join keep one configuration through all the events of a cluster's life.
#include <doctest/doctest.h>

#include "confman/restore.hpp"
#include "net/net_harness.hpp"

namespace confman::testing {
namespace {

struct auto_join_maps : tcp_cluster {
  auto_join_maps() : tcp_cluster(5, [](options& o) { o.auto_join = true; }) {}

  // Returns the options of a member whose list has the ids from 1 to `listed`.
  [[nodiscard]] options listing(std::uint64_t id, std::uint64_t listed) const {
    options o = options_of(id);
    o.members.erase(o.members.upper_bound(listed), o.members.end());
    return o;
  }
  void restart(std::uint64_t id, std::uint64_t listed) {
    destroy(id);
    REQUIRE_FALSE(start(listing(id, listed)));
  }
  void bootstrap(std::uint64_t count) {
    for (std::uint64_t id = count; id != 0; --id) restart(id, count);
    REQUIRE_FALSE((*this)[1].wait_until_ready(60s));
    REQUIRE(eventually([this] { return !(*this)[1].put("/rate", "5").code; }, 60s));
  }
  // Waits until each member has the key, and knows that there are `count` voters.
  bool becomes_whole(std::uint64_t count) {
    for (std::uint64_t id = 1; id <= count; ++id) {
      config_map& map = (*this)[id];
      const auto has_all = [&] {
        const node_status now = map.status();
        return map.ready() && now.members.incoming.size() == count && !now.change_under_way &&
               !now.refused_by && !now.problem && map.get("/rate");
      };
      if (!eventually(has_all, 90s)) return false;
    }
    return true;
  }
  bool explains(std::uint64_t id, const char* part) {
    return eventually([&] { return (*this)[id].wait_until_ready(20ms).what.find(part) != std::string::npos; },
                      60s);
  }
};

}  // namespace

TEST_CASE("auto_join: a cluster starts, restarts, grows from three to five, and replaces its leader's disk") {
  auto_join_maps c;
  c.bootstrap(3);
  REQUIRE(c.becomes_whole(3));
  const timeline_id timeline = c[1].timeline();

  c.stop_all();
  for (const std::uint64_t id : {4U, 5U}) c.restart(id, 5);
  CHECK(c.explains(4, "have not answered; start them"));
  c.restart(1, 3);
  CHECK(c.explains(4, "one exists on node 1"));
  c.restart(2, 5);
  c.restart(3, 3);
  REQUIRE(c.becomes_whole(5));

  const std::uint64_t leader = c.leader();
  REQUIRE(leader != 0);
  c.wipe(leader);
  c.restart(leader, 5);
  REQUIRE(c.becomes_whole(5));
  CHECK(c[leader].timeline() == timeline);
}

TEST_CASE("a member that joins, or replaces its disk, makes nobody ask the operator to change the members") {
  bool automatic = true;
  SUBCASE("with options.auto_join") {}
  SUBCASE("with options.join and one contact") {
    automatic = false;
  }
  collected<failure> events;
  started_cluster c(
      3,
      [&](options& o) {
        o.auto_join = automatic;
        o.on_event = events.sink();
      },
      1);
  for (const std::uint64_t id : {1U, 2U, 3U}) REQUIRE_FALSE(c[id].wait_until_ready(60s));
  options o = automatic ? c.options_of(4) : c.joining_options(4, c.follower());
  o.members[4] = c.address(4);
  REQUIRE_FALSE(c.start_ready(o, 60s));
  if (automatic) {
    c.destroy(4);
    std::filesystem::remove_all(o.directory);
    REQUIRE_FALSE(c.start_ready(o, 90s));
  }
  for (const failure& what : events.all())
    CHECK_MESSAGE((what.code != errc::unknown_peer && what.code != errc::not_a_member), what.what);
}

TEST_CASE("auto_join: after the loss of a majority the members say why, and regrow from the survivor") {
  auto_join_maps c;
  c.bootstrap(3);
  c.stop_all();
  for (const std::uint64_t id : {2U, 3U}) c.wipe(id);
  for (const std::uint64_t id : {1U, 2U, 3U}) c.restart(id, 3);
  CHECK(c.explains(1, "run with new ones"));
  CHECK(c.explains(2, "recover_lost_majority()"));
  CHECK(c[2].status().problem.code == errc::no_leader);
  CHECK_FALSE(c[2].status().last);

  c.stop_all();
  const std::string survivor = c.directory(1) + ".old";
  std::filesystem::rename(c.directory(1), survivor);
  options alone = c.listing(1, 1);
  alone.cluster = "recovered";
  REQUIRE(recover_lost_majority(survivor, alone, lost_writes::i_know_that_acknowledged_writes_may_be_lost));
  for (const std::uint64_t id : {3U, 2U, 1U}) {
    if (id != 1) c.wipe(id);
    options o = c.listing(id, 3);
    o.cluster = alone.cluster;
    REQUIRE_FALSE(c.start(o));
  }
  CHECK(c.becomes_whole(3));
}

TEST_CASE("auto_join: a second process with a member's configuration says so, and displaces nobody") {
  auto_join_maps c;
  c.bootstrap(3);
  REQUIRE(c.becomes_whole(3));
  const configuration before = c[1].members();
  options o = c.listing(3, 3);
  o.listen = c.address(4);
  o.directory = c.directory(4);
  config_map second(o);
  REQUIRE_FALSE(second.start());
  CHECK(eventually([&] { return second.status().problem.code == errc::wrong_node; }, 60s));
  CHECK(c[1].members() == before);
}

TEST_CASE("auto_join: members that were restored from one backup bootstrap, and then grow") {
  auto_join_maps c;
  c.bootstrap(1);
  const std::string file = c.directory(1) + ".backup";
  REQUIRE_FALSE(c[1].backup(file));
  c.wipe(1);
  for (const std::uint64_t id : {1U, 2U, 3U}) {
    options o = c.listing(id, id == 3 ? 3 : 2);
    o.cluster = "restored";
    if (id != 3) REQUIRE_FALSE(restore(file, o));
    REQUIRE_FALSE(c.start(o));
  }
  CHECK(c.becomes_whole(3));
}

TEST_CASE("auto_join: a cluster that began without a name says that it also needs options.join") {
  collected<failure> events;
  auto_join_maps c;
  options o = c.listing(1, 1);
  o.auto_join = false;
  o.cluster.clear();
  REQUIRE_FALSE(c.start_ready(o, 60s));
  c.destroy(1);
  o = c.listing(1, 2);
  o.on_event = events.sink();
  REQUIRE_FALSE(c.start(o));
  CHECK(events.gets(mentioning("also set options.join"), 60s));
}

}  // namespace confman::testing
