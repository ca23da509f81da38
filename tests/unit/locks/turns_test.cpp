// lock_turns answers each waiter once, and only when its place is the first or is gone.
#include <doctest/doctest.h>

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <ostream>
#include <string>

#include "confman/detail/map/lock_queue.hpp"
#include "confman/detail/map/lock_turns.hpp"
#include "unit/locks/cluster.hpp"
#include "unit/manual_loop.hpp"
#include "unit/map/replicas.hpp"

namespace lock_test {
namespace {

struct queue_of_places {
  using turn = lock_turns::turn;
  struct place {
    std::uint64_t lease = 0;
    std::string key{};
    std::uint64_t revision = 0;
    std::shared_ptr<void> wait{};
    std::optional<lock_turns::answer> answer{};

    [[nodiscard]] bool is(turn expected) const {
      return answer && !answer->error && answer->place == expected;
    }
  };

  place& add(std::uint64_t lease = 0) {
    place& p = places.emplace_back();
    p.lease = lease != 0 ? lease : cluster.open().revision;
    p.key = "/l/" + name_place(p.lease, places.size());
    transaction t;
    p.revision = cluster.commit(t.owned_by(p.lease).put(p.key, std::to_string(places.size()))).revision;
    return p;
  }
  place& await(place& p, bool wait = true, const std::string& lock = "/l") {
    p.answer.reset();
    p.wait = cluster.turns.await(lock, p.key, p.revision, wait, [&p](const lock_turns::answer& answer) {
      REQUIRE_FALSE(p.answer);
      p.answer = answer;
      p.wait.reset();
    });
    REQUIRE_FALSE(p.answer);
    loop.run();
    return p;
  }
  void erase(const place& p) {
    transaction t;
    cluster.commit(t.owned_by(p.lease).erase(p.key));
    loop.run();
  }

  confman_test::manual_loop loop;
  lock_cluster cluster{loop};
  std::deque<place> places;
};

TEST_CASE_FIXTURE(queue_of_places, "lock_turns: a place is first, waiting or gone") {
  place &first = add(), &second = add(), &third = add(), &fourth = add();
  CHECK(await(first).is(turn::first));
  REQUIRE(await(third, false).is(turn::waiting));
  CHECK(third.answer->holder == "1");
  CHECK(await(first, true, "/other").is(turn::gone));
  for (place* p : {&fourth, &third, &second}) CHECK_FALSE(await(*p).answer);
  erase(third);
  CHECK(third.is(turn::gone));
  second.wait.reset();
  erase(first);
  CHECK_FALSE(second.answer);
  CHECK_FALSE(fourth.answer);
  erase(second);
  CHECK(fourth.is(turn::first));
  CHECK(cluster.map.watches().size() == 0);
  --fourth.revision;
  CHECK(await(fourth).is(turn::gone));
}

TEST_CASE_FIXTURE(queue_of_places, "lock_turns: a waiter misses nothing when its watch ends") {
  const place& first = add();
  const place& second = await(add());
  SUBCASE("the watch falls behind") {
    for (int i = 0; i < 5000; ++i) map_test::put(cluster.map, "/l/data");
    erase(first);
    CHECK(second.is(turn::first));
  }
  SUBCASE("a snapshot replaces the state") {
    lock_cluster leader(loop);
    map_test::adopt(leader.map, map_test::save(cluster.map));
    leader.end(first.lease);
    map_test::adopt(cluster.map, map_test::save(leader.map));
    loop.run();
    CHECK(second.is(turn::first));
  }
  SUBCASE("the map stops") {
    cluster.map.watches().close();
    loop.run();
    REQUIRE(second.answer);
    CHECK(second.answer->error.code == errc::stopped);
  }
}

// A scan of the queue for each waiter would take minutes.
TEST_CASE_FIXTURE(queue_of_places,
                  "lock_turns: 10,000 waiters share one watch, and get their turns in order") {
  constexpr std::size_t waiters = 10'000;
  for (std::size_t i = 0; i < waiters; ++i) await(add(i % 1000 == 0 ? 0 : places.back().lease));
  CHECK(cluster.map.watches().size() == 1);
  for (std::size_t i = 0; i + 1 < waiters; ++i) {
    REQUIRE((places[i].is(turn::first) && !places[i + 1].answer));
    erase(places[i]);
  }
}

}  // namespace
}  // namespace lock_test
