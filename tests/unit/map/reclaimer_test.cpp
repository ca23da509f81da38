// Versions that are held by the thousand: freeing what they kept costs in proportion to their number.
#include <doctest/doctest.h>

#include <cstdint>
#include <deque>
#include <string>

#include "lib/effort.hpp"
#include "unit/map/entries.hpp"

using namespace map_test;

namespace {

enum class freed { all, all_but_oldest, every_other };

// Steps that the map takes for each version, with `count` of them held at the same time.
double steps_per_version(std::size_t count, freed which) {
  const std::size_t keys = 4 * count;  // none is written twice: what is replaced is older than all versions
  map_state map(history_limits{0, 0});
  for (std::size_t i = 0; i < keys; ++i) put(map, "/" + std::to_string(i));
  map.publish();
  map.collect(1 << 20);
  const std::uint64_t before = map.memory().collect_steps;
  std::size_t next = 0;
  const auto write = [&] {
    put(map, "/" + std::to_string(next++));
    map.publish();
  };
  std::deque<map_snapshot> held;
  while (next != 3 * count) {
    write();
    held.push_back(map.snapshot());
    if (held.size() > count) held.pop_front();
  }
  std::deque<map_snapshot> kept;
  if (which == freed::all_but_oldest) kept.push_back(held.front());
  if (which == freed::every_other)
    for (std::size_t i = 0; i < count; i += 2) kept.push_back(held[i]);
  held.clear();
  while (next != keys) write();
  for (int i = 0; i < 200; ++i) map.collect();
  kept.clear();
  for (int i = 0; i < 200; ++i) map.collect();
  CHECK(map.memory().backlog == 0);
  CHECK(map.memory().live_records == keys);
  return static_cast<double>(map.memory().collect_steps - before) / static_cast<double>(keys);
}

}  // namespace

TEST_CASE("freeing what versions held costs each of them the same, however many there are") {
  for (const freed which : {freed::all, freed::all_but_oldest, freed::every_other}) {
    CAPTURE(static_cast<int>(which));
    constexpr std::size_t thousands = confman_test::every_nth == 1 ? 6400 : 1600;
    const double few = steps_per_version(400, which), many = steps_per_version(thousands, which);
    CHECK(few > 1);
    CHECK(many < 2 * few);
  }
}
