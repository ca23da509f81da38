// Watches that go on across an installed snapshot: whoever applies what they deliver has what the map has.
#include <doctest/doctest.h>

#include <atomic>
#include <cstdint>
#include <map>
#include <random>
#include <string>
#include <thread>
#include <utility>

#include "lib/effort.hpp"
#include "unit/map/watching.hpp"

using namespace map_test;

namespace {

watch_id add_bridging(map_state& map, std::string_view prefix, watch_hub::notify_function notify = {}) {
  const auto id = map.watches().add(prefix, std::nullopt, {}, std::move(notify), true);
  REQUIRE(id);
  return *id;
}

// Keeps a copy of a prefix by what a watch delivers.
class follower {
 public:
  follower(map_state& map, std::string prefix) : map_(map), prefix_(std::move(prefix)) { begin(); }
  follower(const follower&) = delete;
  follower& operator=(const follower&) = delete;
  ~follower() { map_.watches().remove(id_); }

  // Takes one batch; whether there is more.
  bool take(std::size_t most) {
    const change_batch batch = map_.watches().take(id_, most);
    bridged += batch.from_snapshot;
    wrong += batch.through < through;
    through = batch.through;
    for (const change& c : batch.changes) {
      const auto known = keys.find(std::string(c.key()));
      if (c.kind == change_kind::erase) {
        wrong += known == keys.end();
        keys.erase(std::string(c.key()));
      } else {
        wrong += known != keys.end() && known->second >= c.revision();
        keys[std::string(c.key())] = c.revision();
      }
    }
    if (batch.error) {  // a snapshot came while it took the difference of the one before
      wrong += batch.error.code != errc::compacted;
      ++ended;
      map_.watches().remove(id_);
      begin();
    }
    return batch.more;
  }

  std::map<std::string, std::uint64_t> keys;  // to their revisions
  std::uint64_t through = 0;
  std::size_t bridged = 0, ended = 0, wrong = 0;

 private:
  // Reads, then watches on; a snapshot may come between the two.
  void begin() {
    for (;;) {
      const map_snapshot now = map_.snapshot();
      const auto id = map_.watches().add(prefix_, now.revision(), {}, {}, true);
      if (!id) continue;
      id_ = *id;
      through = now.revision();
      keys = revisions(now, prefix_);
      return;
    }
  }

  map_state& map_;
  std::string prefix_;
  watch_id id_;
};

}  // namespace

TEST_CASE("a watch that goes on gets what it had to take, the difference, and what comes after it") {
  map_state from, map;
  for (auto* m : {&from, &map}) put(*m, "/w/a"), put(*m, "/w/b"), put(*m, "/x"), m->publish();
  int notified = 0;
  const watch_id behind = add_bridging(map, "/w/"), idle = add_bridging(map, "/w/", [&] { ++notified; });
  const auto ends = map.watches().add("/w/", std::nullopt, {}, {});
  for (auto* m : {&from, &map}) put(*m, "/w/c"), m->publish();
  CHECK(notified == 1);
  CHECK(text(map.watches().take(idle)) == "+/w/c@4 ");
  put(from, "/w/b"), erase(from, "/w/a"), put(from, "/w/gone"), erase(from, "/w/gone"), put(from, "/x");
  from.publish();
  adopt(map, save(from));
  CHECK(notified == 2);
  for (auto* m : {&from, &map}) put(*m, "/w/d"), m->publish();

  for (const watch_id id : {behind, idle}) {
    change_batch batch;
    if (id == behind) {
      batch = map.watches().take(id);
      CHECK(text(batch) == "+/w/c@4 ");
      CHECK(batch.through == 4);
      CHECK(batch.more);
    }
    batch = map.watches().take(id, 1);
    CHECK(text(batch) == "snapshot: -/w/a@9 ");
    CHECK(batch.through == 4);  // the rest of the difference is still to come
    CHECK(batch.more);
    batch = map.watches().take(id);
    CHECK(text(batch) == "snapshot: +/w/b@5 ");
    CHECK(batch.first == 9);
    CHECK(batch.through == 9);
    CHECK(batch.more);
    batch = map.watches().take(id);
    CHECK(text(batch) == "+/w/d@10 ");
    CHECK(batch.through == 10);
    CHECK_FALSE(batch.more);
  }
  put(map, "/w/e"), map.publish();
  CHECK(notified == 3);
  CHECK(text(map.watches().take(idle)) == "+/w/e@11 ");
  REQUIRE(ends);
  CHECK(text(map.watches().take(*ends)) == "+/w/c@4 ");
  CHECK(map.watches().take(*ends).error.code == errc::compacted);
}

// A simulated seed must run alike with every standard library.
TEST_CASE("no hash table decides the order in which watches hear of a snapshot or of the end") {
  const std::string letters = "abcdefghijklmnopqrstuvwxyz";
  std::string told;
  map_state from, map;
  for (const char letter : letters)
    (void)add_bridging(map, std::string{'/', letter, '/'}, [&told, letter] { told += letter; });
  SUBCASE("a snapshot") {
    put(from, "/x"), from.publish();
    adopt(map, save(from));
  }
  SUBCASE("the end") {
    map.watches().close();
  }
  CHECK(told == letters);
}

TEST_CASE("a snapshot that changes nothing of a prefix is no news for its watch") {
  map_state from, map;
  for (auto* m : {&from, &map}) put(*m, "/w/a"), m->publish();
  const watch_id id = add_bridging(map, "/w/");
  put(from, "/x"), from.publish();
  adopt(map, save(from));
  put(map, "/w/b"), map.publish();
  const change_batch batch = map.watches().take(id);
  CHECK(text(batch) == "+/w/b@3 ");
  CHECK_FALSE(batch.more);
}

TEST_CASE("a second snapshot extends a difference that nobody began to take, and ends the watch otherwise") {
  map_state from, map;
  const watch_id slow = add_bridging(map, "/"), begun = add_bridging(map, "/");
  put(from, "/a"), put(from, "/b"), from.publish();
  adopt(map, save(from));
  CHECK(text(map.watches().take(begun, 1)) == "snapshot: +/a@1 ");
  for (auto* m : {&from, &map}) put(*m, "/c"), m->publish();
  erase(from, "/a"), put(from, "/d"), from.publish();
  adopt(map, save(from));
  CHECK(text(map.watches().take(slow)) == "snapshot: +/b@2 +/c@3 +/d@5 ");
  CHECK(text(map.watches().take(begun)) == "snapshot: +/b@2 ");
  const change_batch last = map.watches().take(begun);
  CHECK(text(last) == "+/c@3 ");
  CHECK(last.error.code == errc::compacted);
}

TEST_CASE("whoever applies what a watch delivers has the map's keys, however snapshots come in between") {
  std::size_t bridged = 0, ended = 0;
  for (unsigned seed = 0; seed < confman_test::effort(200u); ++seed) {
    CAPTURE(seed);
    std::mt19937 random(seed);
    uneven_pair pair(random);
    {
      const std::string prefix = random() % 2 == 0 ? "/" : "/1";
      follower host(pair.map, prefix);
      for (int i = 0; i < 150; ++i) {
        pair.step();
        if (random() % 2 == 0) host.take(1 + random() % 8);
      }
      while (host.take(1 + random() % 50)) {
      }
      REQUIRE(host.wrong == 0);
      REQUIRE(host.keys == revisions(pair.map.read(), prefix));
      REQUIRE(host.through == pair.map.revision());
      bridged += host.bridged, ended += host.ended;
    }
    while (pair.map.collect() != 0 || !pair.map.take_discarded().empty()) {
    }
    REQUIRE(pair.map.memory().backlog == 0);  // no old state is held any more
  }
  CHECK(bridged > confman_test::effort(1000u));
  CHECK(ended > confman_test::effort(100u));
}

TEST_CASE("another thread takes differences while the writer goes on and frees old states") {
  std::mt19937 random(1);
  uneven_pair pair(random);
  follower host(pair.map, "/");
  std::atomic<bool> done{false};
  std::thread reader([&] {
    while (!done) host.take(3);
    while (host.take(100)) {
    }
  });
  for (int i = 0; i < 2000; ++i) pair.step(), pair.map.collect();
  done = true;
  reader.join();
  CHECK(host.wrong == 0);
  CHECK(host.bridged > 0);
  CHECK(host.keys == revisions(pair.map.read(), "/"));
}
