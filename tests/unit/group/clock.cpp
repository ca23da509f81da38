// The cluster's time: stamps that grow along the log, whatever a single clock says.
#include <doctest/doctest.h>

#include <cstdint>
#include <ostream>
#include <string>

#include "confman/transaction.hpp"
#include "unit/group/group.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

constexpr std::int64_t begun_at = 1'800'000'000'000'000, one_second = 1'000'000, one_hour = 3600 * one_second;

// Three members whose clocks go together, each wrong by as much as `wrong` says.
struct clocked_cluster : driven_cluster {
  explicit clocked_cluster(std::initializer_list<std::int64_t> wrong) : driven_cluster(3) {
    std::uint64_t id = 0;
    for (const std::int64_t w : wrong) (*this)[++id].observer.wall = begun_at + w;
    elect(1);
    transaction t;  // so that the cluster writes format 2
    t.put("/first", "1");
    const std::string items = t.encoded();
    test_write w(transaction_command(items));
    (*this)[1]->submit(w);
    for (int i = 0; i < 100 && w.waits(); ++i) pass(10'000);
    REQUIRE(w.ended_with({}));
  }
  void pass(std::int64_t micros) {
    now += micros;
    for (std::uint64_t id = 1; id <= 3; ++id) {
      (*this)[id].observer.wall += micros;
      (*this)[id].observer.time += std::chrono::microseconds(micros);
    }
    tick(static_cast<int>(micros / 10'000));
  }
  // Writes at one member, and returns the stamp that all give it.
  std::int64_t put(std::uint64_t at) {
    test_write w;
    submit_and_settle(at, w);
    REQUIRE(w.ended_with({}));
    tick(5);
    const std::int64_t stamp = (*this)[1].map.get("/k")->timestamp();
    for (std::uint64_t id = 2; id <= 3; ++id) CHECK((*this)[id].map.get("/k")->timestamp() == stamp);
    return stamp;
  }
  std::int64_t now = begun_at;
};

}  // namespace

TEST_CASE("entries are stamped with the median of the clocks, also by a leader whose own is wrong") {
  clocked_cluster c{5 * one_hour, 0, 2000};
  std::int64_t before = 0;
  for (std::uint64_t i = 0; i < 40; ++i) {
    c.pass(200'000);
    const std::int64_t stamp = c.put(i % 3 + 1);
    CHECK(stamp > before);
    CHECK(stamp >= c.now);
    CHECK(stamp <= c.now + 2000 + 100);
    before = stamp;
  }
  CHECK(c[1].observer.correction.count() == -5 * one_hour + 2000);
}

TEST_CASE("stamps grow over a change of leader and clocks that are put back") {
  clocked_cluster c{0, 0, 0};
  c.pass(one_second);
  std::int64_t before = c.put(1);
  for (std::uint64_t id = 1; id <= 3; ++id) c[id].observer.wall -= one_hour;
  for (const std::uint64_t leader : {2u, 3u, 1u}) {
    c.elect(leader);
    for (int i = 0; i < 5; ++i) {
      c.pass(200'000);
      const std::int64_t stamp = c.put(1);
      CHECK(stamp > before);
      CHECK(stamp < before + 100);  // it waits for the clocks
      before = stamp;
    }
  }
}

TEST_CASE("an idle cluster writes no time, and a busy one little") {
  clocked_cluster c{0, 0, 0};
  c.pass(one_second);
  const auto last = [&] { return c[1]->core().log().last_index().value(); };
  const std::uint64_t idle = last();
  c.pass(60 * one_second);
  CHECK(last() == idle);
  for (int i = 0; i < 100; ++i) {
    test_write w;
    c.submit_and_settle(1, w);
  }
  CHECK(last() == idle + 101);
}
