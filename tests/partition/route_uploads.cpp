// Tests how a router sends the pieces of large values.
#include <doctest/doctest.h>

#include <algorithm>
#include <string>

#include "confman/detail/map/upload_progress.hpp"
#include "route_world.hpp"

namespace route_test {
namespace {

std::string routed_value(std::size_t pieces) {
  std::string value((pieces - 1) * max_piece_bytes + 1000, 'a');
  for (std::size_t i = 0; i < value.size(); i += 997) value[i] = static_cast<char>('b' + i % 23);
  return value;
}

TEST_CASE("router: a window of pieces, and the write after the last one, need no reply") {
  for (const std::size_t pieces : {std::size_t{3}, initial_upload_window + 4}) {
    CAPTURE(pieces);
    world w;
    REQUIRE(w.run(5, w.put(w.key(0), "opens the session")).succeeded());
    const std::size_t before = w.entries();
    const std::string value = routed_value(pieces);
    w.hold_messages(5);
    asked& write = w.begin(5, w.put(w.key(0), value));
    w.pass(5);
    CHECK(w.entries() - before == std::min(pieces + 1, initial_upload_window));
    w.hold_messages(0);
    CHECK(w.wait(write).succeeded());
    CHECK(w.entries() - before == pieces + 1);
    CHECK((w.value(w.key(0)) == value));
    w.settle();
  }
}

TEST_CASE("router: an upload to a partition without a leader blocks no other, and is not in doubt") {
  world w;
  w.leaderless = {0};
  w.timeout = 300;
  asked& stuck = w.begin(5, w.put(w.key(0), routed_value(initial_upload_window + 4)));
  const tick_count began = w.now;
  CHECK(w.run(5, w.put(w.key(1), routed_value(3))).succeeded());
  CHECK(w.now - began < 10);
  CHECK(w.wait(stuck).code() == errc::no_leader);
  CHECK(w.submitted < 2 * initial_upload_window);  // Each retry has only one piece.
  w.settle();
}

TEST_CASE("router: a large value that does not fit is refused") {
  world w;
  w.full = true;
  CHECK(w.run(5, w.put(w.key(0), routed_value(3))).code() == errc::state_full);
  w.settle();
}

TEST_CASE("router: a large value is written once despite loss, reordering and a failover") {
  const std::string value = routed_value(5);
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    CAPTURE(seed);
    world w(seed);
    w.timeout = 19'000;
    w.shuffled = seed % 2 == 0;
    w.copies = [&](node_id, node_id) { return w.random.below(8) == 0 ? 0 : 1; };
    asked& write = w.begin(5, w.put(w.key(0), value));
    for (std::uint64_t steps = w.random.below(20); steps != 0; --steps) w.step();
    if (seed % 3 == 0) w.kill(1);
    REQUIRE(w.wait(write).succeeded());
    CHECK((w.value(w.key(0)) == value));
    CHECK(w.entry_of(w.key(0))->key_version() == 1);
    w.settle();
  }
}

}  // namespace
}  // namespace route_test
