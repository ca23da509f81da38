// A reader follows a member of its own process, and compares the state of an outdated member with its own.
#include <span>
#include <string>

#include "reader/feed_world.hpp"

namespace feed_test {
namespace {

using map_test::erase;
using map_test::put;

TEST_CASE("own member: a mirror behind the member's watch history catches up while a version is published") {
  struct follower final : state_follower {
    void on_version(map_state& map, std::uint64_t after, std::span<const kept_change> latest) override {
      follows = copy.follow(map, after, latest);
    }
    mirror copy{"/", {}, std::size_t{1} << 20};
    bool follows = false;
  } reader;
  map_state member(history_limits{2});
  put(member, "/a", "1");
  member.publish();
  REQUIRE(reader.copy.follow(member, member.revision(), {}));
  for (const char* const missed : {"2", "3", "4", "5"}) {
    put(member, "/a", missed);
    member.publish();
  }

  member.set_follower(reader);
  put(member, "/b", "6");
  member.publish();
  CHECK(reader.follows);
  CHECK(reader.copy.revision() == member.revision());
  CHECK(reader.copy.map().get("/a")->value() == "5");
}

TEST_CASE("own member: a stopped reader still gets what its member completes") {
  world w;
  process& reader = w.add_reader("r", from({"nowhere"}));
  map_state member;
  const auto write = [&](const char* value) {
    put(member, "/a", value);
    member.publish();
    reader.core->follow_member(member, {"test", {}}, member.revision(), {}, reader.now());
  };
  write("1");
  REQUIRE(reader.value("/a") == "1");
  (void)reader.core->stop();
  write("2");
  CHECK(reader.value("/a") == "2");
}

TEST_CASE("own member: a reader follows no member that may lack its timeline") {
  world w;
  const cluster_identity shop{"shop", cluster_id(1), timeline_id(11)};
  process& reader = w.add_reader("r", from({"m"}));
  map_state member;
  const auto follows = [&] {
    member.publish();
    reader.core->follow_member(member, {shop.name, shop.id}, member.revision(), {}, reader.now());
    return reader.core->follows_member();
  };
  CHECK_FALSE(follows());
  put(member, "/a", "1");
  CHECK(follows());

  for (const char* const value : {"1", "2"}) w.put("/a", value);
  w.add_member("m", {}, {}, shop);
  REQUIRE(w.within(5s, [&] { return reader.value("/a") == "2"; }));
  CHECK_FALSE(reader.core->follows_member());
  CHECK_FALSE(follows());
  member.set_timeline(shop.timeline);
  CHECK(follows());
}

TEST_CASE("own member: an outdated state precedes a later one only if writes lead from it to that one") {
  map_state earlier, later;
  for (map_state* const both : {&earlier, &later})
    for (const char* const key : {"/kept", "/changed", "/erased"}) put(*both, key, "1");
  bool precedes = false;

  SUBCASE("the cluster has continued") {
    put(later, "/changed", "2");
    erase(later, "/erased");
    put(later, "/new", "1");
    precedes = true;
  }
  SUBCASE("the cluster has lost a new key") {
    put(earlier, "/lost", "1");
    put(later, "/changed", "2");
  }
  SUBCASE("the cluster has lost an erase") {
    erase(earlier, "/erased");
    put(later, "/new", "1");
    erase(later, "/new");
  }
  SUBCASE("the cluster has lost a write, and has changed its key again") {
    put(earlier, "/changed", "lost");
    put(later, "/new", "1");
    put(later, "/changed", "2");
    erase(later, "/new");
  }
  put(later, "/last", "1");
  earlier.publish();
  later.publish();
  CHECK(may_precede(earlier, later) == precedes);
}

TEST_CASE("own member: a reader follows no member of another cluster or timeline") {
  world w;
  const cluster_identity shop{"shop", cluster_id(1), timeline_id(11)};
  w.put("/a", "1");
  w.add_member("m", {}, {}, shop);
  process& reader = w.add_reader("r", from({"m"}));
  REQUIRE(w.within(5s, [&] { return reader.value("/a") == "1"; }));

  cluster_identity theirs = shop;
  bool is_ours = false;
  SUBCASE("the same history") {
    is_ours = true;
  }
  SUBCASE("another cluster") {
    theirs.id = cluster_id(2);
  }
  SUBCASE("another timeline") {
    theirs.timeline = timeline_id(12);
  }
  map_state member;
  member.set_timeline(theirs.timeline);
  for (const char* const value : {"1", "2"}) put(member, "/a", value);
  member.publish();
  reader.core->follow_member(member, {theirs.name, theirs.id}, member.revision(), {}, reader.now());
  CHECK(reader.core->follows_member() == is_ours);
  CHECK(reader.value("/a") == (is_ours ? "2" : "1"));
}

}  // namespace
}  // namespace feed_test
