// Time as a node counts it that sleeps while nothing is due.
#include <doctest/doctest.h>

#include "confman/detail/node/tick_clock.hpp"

using namespace confman;
using namespace confman::detail;
using namespace std::chrono_literals;

namespace {

const tick_clock::time_point clock_start{1000s};

}  // namespace

TEST_CASE("whole ticks are counted once, and the rest of one isn't lost") {
  tick_clock clock(10ms, clock_start);
  CHECK(clock.plan(100));
  CHECK(clock.wake() == clock_start + 1000ms);
  CHECK(clock.passed(clock_start + 9ms) == 0);
  CHECK(clock.passed(clock_start + 35ms) == 3);
  CHECK(clock.passed(clock_start + 39ms) == 0);
  CHECK(clock.passed(clock_start + 40ms) == 1);
  CHECK(clock.passed(clock_start + 1000ms) == 96);
}

TEST_CASE("after a pause only the time counts that the node meant to sleep") {
  tick_clock clock(10ms, clock_start);
  CHECK(clock.plan(5));
  CHECK(clock.passed(clock_start + 10s) == 5);
  clock.woke();
  CHECK(clock.plan(5));
  CHECK(clock.wake() == clock_start + 10s + 50ms);
  CHECK(clock.passed(clock_start + 10s + 70ms) == 7);  // a scheduler that is late is no pause
}

TEST_CASE("a timer that is coarser than the ticks loses none of them") {
  constexpr auto step = 15'625us;
  tick_clock clock(1ms, clock_start, step);
  tick_count all = 0;
  for (int i = 1; i <= 64; ++i) {
    CHECK(clock.plan(1));
    clock.woke();
    all += clock.passed(clock_start + i * step);
  }
  CHECK(all == 1000);
}

TEST_CASE("a wake-up is planned anew only where something is due sooner") {
  tick_clock clock(10ms, clock_start);
  CHECK(clock.plan(30));
  CHECK_FALSE(clock.plan(40));
  CHECK_FALSE(clock.plan(30));
  CHECK(clock.plan(2));
  CHECK(clock.wake() == clock_start + 20ms);
  clock.woke();
  CHECK(clock.plan(40));
  CHECK(clock.wake() == clock_start + 400ms);
}
