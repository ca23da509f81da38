// A reader stays with the cluster of its configured addresses, whoever answers at the others.
#include "reader/feed_world.hpp"

namespace feed_test {
namespace {

// The member "full" has no room for another reader, and refers newcomers to the address "reused".
struct stale_referral {
  explicit stale_referral(const cluster_identity& own) : full(w.add_member("full", {.fan_out = 1}, {}, own)) {
    w.put("/a", "1");
    process& relay = w.add_relay("reused", from({"full"}));
    w.run(3s);
    w.kill(relay);
    w.add_reader("occupant", from({"full"}));
    w.run(50ms);
  }

  world w;
  process& full;
};

TEST_CASE("pin: a reader refuses another cluster at an address that a refusal has named") {
  cluster_identity own{"prod", cluster_id(1)}, other{"staging", cluster_id(2)};
  SUBCASE("both clusters have names") {}
  SUBCASE("neither cluster has a name") {
    own.name = other.name = "";
  }
  SUBCASE("the clusters have one name and different ids") {
    other.name = own.name;
  }
  stale_referral s(own);
  s.w.add_member("theirs", {}, {}, other);
  process& stranger = s.w.add_relay("reused", from({"theirs"}));
  s.w.run(50ms);

  process& r = s.w.add_reader("r", from({"full"}));
  REQUIRE(s.w.within(5s, [&] { return r.map().revision() != 0; }));
  CHECK(stranger.connections != 0);
  CHECK(r.source() == "full");
  CHECK(r.core->status().cluster == own);
  CHECK(r.core->members() == std::vector<std::string>{"full"});
  CHECK(r.told(reader_event::other_history) == 0);
}

TEST_CASE("pin: a reader that has lost its source is not told to restart because of a stale referral") {
  stale_referral s({"prod", cluster_id(1)});
  s.w.add_member("theirs", {}, {}, {"staging", cluster_id(2)});
  process& stranger = s.w.add_relay("reused", from({"theirs"}));
  process& r = s.w.add_reader("r", from({"full"}));
  REQUIRE(s.w.within(5s, [&] { return r.source() == "full"; }));
  const std::size_t asked = stranger.connections;
  s.w.kill(s.full);
  s.w.run(20s);
  CHECK(stranger.connections > asked);
  CHECK(r.core->status().problem.code == errc::unreachable);
  CHECK(r.told(reader_event::other_history) == 0);
}

TEST_CASE("pin: a reader learns no addresses from a source that does not say which cluster it belongs to") {
  world w;
  process& r = w.add_reader("r", from({"starting"}));
  feed_answer refusal;
  refusal.number = 2;  // The first link is number 1, and its first request is number 2.
  refusal.said = verdict::behind;
  refusal.path = {5};
  refusal.others = {{"member", "", 0, 0}};
  std::vector<std::string> expected;
  SUBCASE("the source names no cluster") {}
  SUBCASE("the source names its cluster") {
    refusal.cluster = {"prod", cluster_id(1)};
    expected = {"member"};
  }
  r.core->on_answer(1, refusal, r.now());
  CHECK(r.core->members() == expected);
}

TEST_CASE("pin: until the reader has a state, only the address that set the pin can change it") {
  world w;
  const cluster_identity before{"before", cluster_id(1)}, after{"after", cluster_id(2)};
  process& old = w.add_member("first", {.fan_out = 1, .max_readers = 1}, {}, before);
  w.put("/a", "1");
  w.add_reader("occupant", from({"first"}));
  w.run(50ms);
  process& r = w.add_reader("r", from({"first", "second"}));
  w.run(1s);
  REQUIRE(r.core->status().cluster == before);

  w.add_member("second", {}, {}, after);
  w.run(10s);
  CHECK(r.map().revision() == 0);
  CHECK(r.core->status().problem.code == errc::wrong_cluster);

  w.kill(old);
  w.add_member("first", {}, {}, after);
  CHECK(w.within(20s, [&] { return r.value("/a") == "1"; }));
  CHECK(r.core->status().cluster == after);
}

TEST_CASE("pin: a fresh member overrules a relay whose cluster has ended") {
  world w;
  const cluster_identity after{"after", cluster_id(2)};
  process& old = w.add_member("old", {}, {}, {"before", cluster_id(1)});
  w.put("/a", "1");
  w.add_relay("relay", from({"old"}));
  w.run(3s);
  w.kill(old);
  w.run(60s);
  process& r = w.add_reader("r", from({"relay", "new"}));
  w.run(50ms);
  w.add_member("new", {}, {}, after);
  REQUIRE(w.within(20s, [&] { return r.map().revision() != 0; }));
  CHECK(r.core->status().cluster == after);
}

TEST_CASE("pin: a reader does not start from another cluster's saved state while its own cluster is full") {
  world w;
  process& m = w.add_member("m", {.fan_out = 1, .max_readers = 1}, {}, {"prod", cluster_id(1)});
  w.put("/a", "1");
  w.add_reader("occupant", from({"m"}));
  w.run(1s);
  cluster_identity saved_of{"staging", cluster_id(2)};
  std::size_t starts_from_disk = 0;
  SUBCASE("the saved state is another cluster's") {}
  SUBCASE("the saved state is its own cluster's") {
    saved_of = {"prod", cluster_id(1)};
    starts_from_disk = 1;
  }
  process& r = w.add_reader("r", from({"m"}), through_a_file({saved_of, "/", m.map().snapshot()}));
  w.run(5s);
  CHECK(r.told(reader_event::from_disk) == starts_from_disk);
  CHECK(r.core->status().cluster.name == "prod");
}

}  // namespace
}  // namespace feed_test
