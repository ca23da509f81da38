// Numbers that put causes before their effects.
#include <doctest/doctest.h>

#include <array>
#include <cstdint>
#include <vector>

#include "confman/clock/lamport_clock.hpp"
#include "confman/detail/core/random.hpp"
#include "lib/effort.hpp"
#include "unit/clock/causal_run.hpp"
#include "unit/clock/threads.hpp"

using namespace confman;
using namespace confman::detail;

TEST_CASE("Lamport's condition: what happened before has the lower number") {
  random_source random(1);
  for (int round = 0; round < confman_test::effort(30); ++round) {
    const auto run = clock_test::causal_run(random);
    std::array<lamport_clock, clock_test::processes_in_run> clocks{};
    std::vector<std::uint64_t> numbers;
    for (const auto& event : run) {
      lamport_clock& clock = clocks[event.process];
      if (event.message) clock.observe(numbers[*event.message]);
      numbers.push_back(clock.tick());
    }
    clock_test::for_each_pair(run, [&](std::size_t i, std::size_t j, bool before) {
      if (before) REQUIRE(numbers[i] < numbers[j]);
    });
  }
}

TEST_CASE("a Lamport clock counts from 1, or from the last number before a restart, and never back") {
  lamport_clock clock;
  CHECK(clock.tick() == 1);
  clock.observe(7);
  clock.observe(3);
  CHECK(clock.tick() == 8);
  lamport_clock again(8);
  CHECK(again.tick() == 9);
}

TEST_CASE("threads that share a Lamport clock get different numbers, above all that they observed") {
  lamport_clock clock;
  CHECK(clock_test::wrong_stamps_on_threads(
            [&] { return static_cast<std::int64_t>(clock.tick()); },
            [&](std::int64_t number) { clock.observe(static_cast<std::uint64_t>(number)); }) == 0);
}
