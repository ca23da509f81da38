// The laws of the last-writer-wins map, on random maps with few keys and stamps, so that ties are common.
#include <doctest/doctest.h>

#include <vector>

#include "confman/detail/gossip/source_table.hpp"
#include "confman/sim/detail/dice.hpp"

namespace {

using small_map = confman::detail::gossip::lww_map<std::uint64_t, std::uint64_t, std::uint64_t>;
using confman::sim::detail::dice;

struct lww_write {
  std::uint64_t key;
  small_map::cell cell;
};

lww_write any_write(dice& d) {
  lww_write w{d.below(4), {d.below(4), std::nullopt}};
  if (d.chance(700)) w.cell.value = d.below(3);
  return w;
}

small_map any_map(dice& d) {
  small_map map;
  for (auto left = d.below(7); left > 0; --left) {
    const lww_write w = any_write(d);
    map.merge(w.key, w.cell);
  }
  return map;
}

small_map joined(small_map a, const small_map& b) {
  a.merge(b);
  return a;
}

}  // namespace

TEST_CASE("lww_map: the later write wins, and a tombstone keeps an older one out") {
  small_map map;
  CHECK(map.put(1, 10, 5));
  CHECK(!map.put(1, 11, 4));
  CHECK(map.find(1u)->value == 10);
  CHECK(map.put(1, 9, 6));
  CHECK(map.erase(1, 6));
  CHECK(!map.put(1, 99, 6));
  CHECK(!map.find(1u)->value);
  CHECK(map.put(1, 7, 7));
  CHECK(map.erase(2, 3));  // an erasure that overtook its write
  CHECK(!map.put(2, 1, 2));
  map.forget(2);
  CHECK(map.find(2u) == nullptr);
}

TEST_CASE(
    "lww_map: merging is commutative, associative and idempotent, and says whether it changed the map") {
  for (std::uint64_t seed = 0; seed < 2000; ++seed) {
    CAPTURE(seed);
    dice d(seed);
    const small_map a = any_map(d), b = any_map(d), c = any_map(d);
    REQUIRE(joined(a, b) == joined(b, a));
    REQUIRE(joined(joined(a, b), c) == joined(a, joined(b, c)));
    REQUIRE(joined(a, a) == a);
    REQUIRE(joined(a, {}) == a);
    small_map changed = a;
    const bool said = changed.merge(b);
    REQUIRE(said == (changed != a));
    REQUIRE(!changed.merge(b));
  }
}

TEST_CASE("lww_map: copies converge on the latest writes under any order, loss and repetition") {
  for (std::uint64_t seed = 0; seed < 300; ++seed) {
    CAPTURE(seed);
    dice d(seed);
    std::vector<small_map> copies(5), on_the_way;
    std::vector<lww_write> writes;
    for (int step = 0; step < 60; ++step) {
      small_map& copy = copies[d.below(copies.size())];
      if (d.chance(300)) {
        writes.push_back(any_write(d));
        writes.back().cell.stamp += d.below(8);
        copy.merge(writes.back().key, writes.back().cell);
      } else if (d.coin() || on_the_way.empty()) {
        on_the_way.push_back(copy);
      } else {
        copy.merge(on_the_way[d.below(on_the_way.size())]);  // late, again, or never
      }
    }
    for (std::size_t i = 1; i < 2 * copies.size(); ++i) copies[i % 5].merge(copies[(i - 1) % 5]);
    for (const small_map& copy : copies) REQUIRE(copy == copies[0]);
    for (const lww_write& w : writes) REQUIRE(copies[0].find(w.key)->stamp >= w.cell.stamp);
    for (const auto& kept : copies[0].cells()) {
      bool written = false;
      for (const lww_write& w : writes) written |= w.key == kept.first && w.cell == kept.second;
      REQUIRE(written);
    }
  }
}
