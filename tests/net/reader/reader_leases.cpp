// A reader has locks, elections and announcements through its client.
#include "net/reader/harness.hpp"

#include "confman/lock.hpp"

namespace confman::testing {
namespace {

TEST_CASE("reader: it locks, announces and is elected, also beyond its prefix and its source's end") {
  served_cluster cluster;
  collected<failure> events;
  reader_options o = reading({cluster.address(1)});
  o.prefix = "/app/";
  o.on_event = events.sink();
  auto map = std::make_unique<reader>(o);
  REQUIRE_GOOD(map->as_map().announce("/services/7", "before the start", 5min));
  REQUIRE_GOOD(start_until_ready(*map, 60s));
  config_map& member = cluster[2];
  CHECK(eventually([&] { return bool(member.get("/services/7")); }));

  const held_lock lock = map->lock("/locks/a", {.time_to_live = 5min});
  const std::uint64_t owner = member.get("/services/7")->owner();
  cluster.destroy(1);
  transaction t;
  map->commit(t.expect(lock).put("/app/guarded", "1"));
  CHECK((lock.still_held() && member.get("/services/7")->owner() == owner));
  CHECK(map->async_lock("/locks/b", asio::use_future).get().fence() > lock.fence());
  {
    const elected candidate(*map, "/job", 5min, [](const term_of_office& office) { office.wait_for(1h); });
    CHECK(eventually([&] { return candidate.in_office(); }));
  }

  member.put("/services/taken", "");
  REQUIRE_GOOD(map->announce("/services/taken", "mine", 5min));
  CHECK(eventually([&] { return events.count(having_code(errc::compare_failed)) == 1; }));
  map->withdraw("/services/taken");
  map.reset();
  CHECK(!lock.still_held());
  CHECK(eventually([&] { return !member.get("/services/7") && !member.holder("/locks/a"); }));
}

TEST_CASE("reader: a new holder finds the previous holder's writes in its replica") {
  served_cluster cluster(1);
  reader_options o = reading({cluster.address(1)});
  o.prefix = "/app/";  // The lock's keys are outside it, so the reader hears of their revisions late.
  ready_reader map(o);
  held_lock first = cluster[1].lock("/locks/a");
  auto next = map.async_lock("/locks/a", {.time_to_live = 5min}, asio::use_future);
  REQUIRE(eventually([&] { return cluster[1].list("/locks/a/").size() == 2; }, 60s));
  cluster[1].put("/app/guarded", "1");
  const std::uint64_t written = cluster[1].snapshot().revision();
  first.release();
  const held_lock lock = next.get();
  CHECK((map.snapshot().revision() > written && value_of(map.get("/app/guarded")) == "1"));
}

TEST_CASE("reader: stop() ends its locks and announcements, but not those of its client") {
  served_cluster cluster(1);
  config_map& member = cluster[1];
  ready_reader map(reading({cluster.address(1)}));
  const lock_options how{.time_to_live = 5min};
  const held_lock plain = map.lock("/plain", how), promised = map.lock("/promised", how);
  REQUIRE(promised.still_held(1s));
  const client_lock direct = map.client().lock("/direct", how);
  auto waiter = map.async_lock("/direct", how, asio::use_future);
  REQUIRE_GOOD(map.announce("/here", "1", 5min));
  REQUIRE_GOOD(map.client().announce("/there", "1", 5min));
  REQUIRE(eventually([&] { return member.get("/there") && member.list("/").size() == 6; }));

  map.stop();
  CHECK_THROWS_AS((void)waiter.get(), std::system_error);
  CHECK(eventually([&] { return member.list("/").size() == 3; }));
  CHECK((!plain.still_held() && promised.still_held() && direct.still_held()));
  CHECK((member.holder("/promised") && member.holder("/direct") && member.get("/there")));
  failure why;
  CHECK_FALSE(map.lock("/late", how, why));
  CHECK_ENDS(why, errc::stopped);
  CHECK(map.client().lock("/late", how).still_held());
}

TEST_CASE("reader: one that never starts drops its announcements and candidates") {
  served_cluster cluster(1);
  {
    reader map(reading({cluster.address(1)}));
    REQUIRE_GOOD(map.announce("/here", "1"));
    const elected candidate(map, "/job", 5min, [](const term_of_office&) {});
  }
  CHECK(cluster[1].list("/").empty());
}

}  // namespace
}  // namespace confman::testing
