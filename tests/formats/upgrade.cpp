// A cluster moves to a later format, member by member, with writes going on. This program is built with one
// format more (CONFMAN_NEXT_FORMAT: a field in the heartbeat, a command, an item in snapshots), and each
// member reads as many formats as it is told to: `today` stands for a build of today's format, `next` for the
// next one.
#include <doctest/doctest.h>

#include <ostream>
#include <string>
#include <utility>

#include "unit/group/mixed_cluster.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

static_assert(newest_format == unasked_format, "build this with CONFMAN_NEXT_FORMAT");

namespace {

constexpr format_number next = newest_format, today = next - 1;

command_view counting(std::uint64_t amount) {
  command_view c;
  c.kind = command_kind::count;
  c.expected_revision = amount;
  return c;
}

}  // namespace

TEST_CASE("three members and a learner are upgraded one by one, and one goes back, while writes go on") {
  mixed_cluster c(3, 1, today);
  CHECK_FALSE(c.put(c.leader()));
  const auto replace = [&](std::uint64_t id, format_number reads) {
    c.stop(id);
    const std::uint64_t others = c.leader();
    for (int i = 0; i < 5; ++i) CHECK_FALSE(c.put(others));
    c.start(id, reads);
    c.tick(40);
    for (std::uint64_t at = 1; at <= 4; ++at) CHECK_FALSE(c.put(at));
    c.check_equal();
  };
  for (const std::uint64_t id : {1u, 2u, 3u}) replace(id, next);
  CHECK(c.without_marker > 0);
  CHECK(c.with_marker > 0);
  // The learner is still of the old build, so nobody writes the new format, and nobody may ask for it.
  for (std::uint64_t at = 1; at <= 3; ++at) {
    CHECK(c[at].map.format() == today);
    CHECK(c.write(at, counting(1)) == errc::format_unsupported);
  }
  replace(2, today);  // on second thoughts
  replace(4, next);
  CHECK(c[c.leader()].map.format() == today);
  c.stop(2);  // away is not upgraded
  c.tick(100);
  CHECK(c[c.leader()].map.format() == today);
  c.start(2, next);
  c.tick(100);
  for (std::uint64_t at = 1; at <= 4; ++at) {
    CAPTURE(at);
    CHECK(c[at].map.format() == next);
    CHECK_FALSE(c.write(at, counting(at)));
  }
  c.check_equal();
  CHECK(c.refused.empty());
  CHECK(c.acknowledged() == 46);
}

TEST_CASE("an old build that comes back after the format was raised stops or is refused, and loses nothing") {
  mixed_cluster c(3, 0, today);
  for (std::uint64_t id = 1; id <= 3; ++id) c.start(id, next);
  CHECK_FALSE(c.put(c.leader()));
  c.tick(100);
  REQUIRE(c[3].map.format() == next);
  CHECK_FALSE(c.write(1, counting(5)));
  c.tick(20);
  c.start(3, today);
  c.tick(60);
  // It may not get as far as the entry, since nobody talks to it.
  CHECK((c[3]->failed().code == errc::format_unsupported || !c.refused.empty()));
  REQUIRE_FALSE(c.refused.empty());
  CHECK(c.refused.front().code == errc::protocol_mismatch);
  CHECK(c.refused.front().what.find("data directory") != std::string::npos);
  for (int i = 0; i < 5; ++i) CHECK_FALSE(c.put(c.leader()));
  c.start(3, next);
  c.tick(60);
  c.check_equal();
  CHECK_FALSE(c.put(3));
}

TEST_CASE("the state of the later format goes through a snapshot, which an older build refuses") {
  map_state map;
  entry e;
  e.term = term_t(1);
  e.type = entry_type::command;
  command_view raise;
  raise.kind = command_kind::raise_format;
  raise.format = next;
  for (const command_view& command : {raise, counting(5), counting(6)}) {
    ++e.index;
    e.payload = encode(command);
    CHECK_FALSE(map.apply(e).code);
  }
  map.publish();
  state_encoder encoder(map.capture());
  std::string block;
  REQUIRE(encoder.next(block));
  state_loader old(today), same;
  CHECK(old.append(block).code == errc::format_unsupported);
  CHECK_FALSE(same.append(block));
  auto loaded = same.finish();
  REQUIRE(loaded);
  map_state other;
  other.adopt(*std::move(loaded));
  CHECK(other.read().replica_hash() == map.read().replica_hash());
}
