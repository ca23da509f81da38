// Version vectors against a model: the set of all changes that a version has seen.
#include <doctest/doctest.h>

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "confman/clock/version_vector.hpp"
#include "confman/detail/core/random.hpp"
#include "confman/detail/wire/archive.hpp"
#include "confman/wire/value_codec.hpp"
#include "lib/effort.hpp"
#include "unit/clock/causal_run.hpp"

using namespace confman;
using namespace confman::detail;

namespace {

// Small, so that all four relations are frequent.
version_vector any_vector(random_source& random) {
  version_vector v;
  for (std::uint64_t n = random.below(5); n != 0; --n) v.increment(random.below(3));
  return v;
}

version_vector merged(version_vector a, const version_vector& b) {
  a.merge(b);
  return a;
}

bool at_most(causality c) {
  return c == causality::before || c == causality::equal;
}

}  // namespace

TEST_CASE("versions compare as the sets of changes that they have seen") {
  random_source random(1);
  for (int round = 0; round < confman_test::effort(30); ++round) {
    const auto run = clock_test::causal_run(random);
    std::array<version_vector, clock_test::processes_in_run> now;
    std::vector<version_vector> versions;
    for (const auto& event : run) {
      version_vector& mine = now[event.process];
      if (event.message) mine.merge(versions[*event.message]);
      const std::uint64_t before = mine.changes_of(event.process);
      REQUIRE(mine.increment(event.process) == before + 1);
      versions.push_back(mine);
    }
    clock_test::for_each_pair(run, [&](std::size_t i, std::size_t j, bool before) {
      const causality expected = before              ? causality::before
                                 : run[i].history[j] ? causality::after
                                                     : causality::concurrent;
      REQUIRE(versions[i].compare(versions[j]) == expected);
    });
  }
}

TEST_CASE(
    "merging is commutative, associative and idempotent, and gives the least version that has seen both") {
  random_source random(2);
  for (int round = 0; round < confman_test::effort(5000); ++round) {
    const version_vector a = any_vector(random), b = any_vector(random), c = any_vector(random);
    const version_vector both = merged(a, b);
    REQUIRE(both == merged(b, a));
    REQUIRE(merged(both, c) == merged(a, merged(b, c)));
    REQUIRE(merged(a, a) == a);
    REQUIRE(both.includes(a));
    REQUIRE(both.includes(b));
    if (c.includes(a) && c.includes(b)) REQUIRE(c.includes(both));
  }
}

TEST_CASE("versions are partially ordered") {
  random_source random(3);
  std::array<int, 4> seen{};
  for (int round = 0; round < confman_test::effort(5000); ++round) {
    const version_vector a = any_vector(random), b = any_vector(random), c = any_vector(random);
    const causality ab = a.compare(b), ba = b.compare(a);
    ++seen[static_cast<std::size_t>(ab)];
    REQUIRE(a.compare(a) == causality::equal);
    REQUIRE((ab == causality::equal) == (a == b));
    REQUIRE((ab == causality::before) == (ba == causality::after));
    REQUIRE((ab == causality::concurrent) == (ba == causality::concurrent));
    if (at_most(ab) && at_most(b.compare(c))) REQUIRE(at_most(a.compare(c)));
  }
  for (const int n : seen) CHECK(n > 0);
}

TEST_CASE("a version vector merged with itself stays, and is text for people") {
  version_vector v;
  CHECK(to_text(v) == "{}");
  CHECK(v.increment(7) == 1);
  CHECK(v.increment(7) == 2);
  CHECK(v.increment(1) == 1);
  const version_vector& same = v;
  v.merge(same);
  CHECK(to_text(v) == "{1: 1, 7: 2}");
  CHECK(v.changes_of(7) == 2);
  CHECK(v.changes_of(2) == 0);
}

TEST_CASE("what is written is read, as a message's field and as a value of the map") {
  random_source random(4);
  for (int round = 0; round < 100; ++round) {
    const version_vector v = any_vector(random);
    std::string bytes;
    bounded_writer writer(bytes);
    writer(v);
    version_vector read;
    bounded_reader reader(bytes);
    reader(read);
    REQUIRE(reader.complete());
    REQUIRE(read == v);
    REQUIRE(*decode_value<version_vector>(encode_value(v)) == v);
  }
}

TEST_CASE("whatever the bytes, what is read is in order and has each writer once") {
  using entry = version_vector::entry;
  const auto read = [](const std::vector<entry>& entries) {
    return to_text(*decode_value<version_vector>(encode_value(entries)));
  };
  CHECK(read({{5, 1}, {1, 1}}) == "{1: 1, 5: 1}");
  CHECK(read({{5, 1}, {5, 3}, {5, 2}}) == "{5: 3}");
  CHECK(read({{1, 0}, {2, 1}}) == "{2: 1}");
  CHECK(read({{5, 1}, {2, 0}, {5, 3}, {1, 1}, {2, 0}}) == "{1: 1, 5: 3}");
}
