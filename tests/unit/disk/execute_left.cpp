// A start applies what is committed from the disk, a little at a time, behind the newest snapshot.
#include <doctest/doctest.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <string>
#include <vector>

#include "confman/detail/disk/replay_committed.hpp"
#include "unit/map/entries.hpp"

using namespace map_test;

namespace {

// Gives three entries at a time.
struct few_at_a_time {
  std::vector<entry> all;
  std::size_t reads = 0;

  result<std::vector<entry>> read(log_index from, log_index last, std::size_t) {
    ++reads;
    const auto begin = all.begin() + static_cast<std::ptrdiff_t>(from.value() - 1);
    return std::vector<entry>(
        begin, begin + std::min<std::ptrdiff_t>(3, static_cast<std::ptrdiff_t>(last - from + 1)));
  }
};

std::vector<entry> puts(std::uint64_t count) {
  std::vector<entry> all;
  chain_hash before;
  for (std::uint64_t i = 1; i <= count; ++i) {
    entry e = make_entry(i, command(command_kind::put, "/k" + std::to_string(i % 7), std::to_string(i)));
    e.hash = before = extend_chain(before, e.term, static_cast<std::uint8_t>(e.type), e.payload.view());
    all.push_back(std::move(e));
  }
  return all;
}

log_place place_of(const entry& e) {
  return {{e.term, e.index}, e.hash};
}

// The first `held` of them are in a snapshot, and in `map`; up to `end` they were left on the disk.
recovered_log found_with(const std::vector<entry>& all, std::size_t held, std::size_t end, map_state& map) {
  recovered_log found;
  found.left = left_entries{place_of(all[end - 1]), {}, {}};
  if (held == 0) return found;
  for (std::size_t i = 0; i < held; ++i) (void)map.apply(all[i]);
  map.publish();
  const log_place at = place_of(all[held - 1]);
  found.snapshot = snapshot_meta{at.at, at.hash, {}, {}};
  return found;
}

const std::atomic<bool> never{false};

}  // namespace

TEST_CASE("the state goes on behind the snapshot up to the end of what was left") {
  few_at_a_time disk{puts(40)};
  for (const std::size_t held : {0, 10, 38, 40}) {
    CAPTURE(held);
    map_state map, whole;
    for (const entry& e : disk.all) (void)whole.apply(e);
    whole.publish();
    const recovered_log found = found_with(disk.all, held, 40, map);
    std::vector<std::uint64_t> applied;
    const auto done =
        replay_committed(disk, found, map, never, [&](const entry& e, const apply_result& outcome) {
          applied.push_back(e.index.value());
          CHECK_FALSE(outcome.code);
        });
    REQUIRE(done);
    CHECK(done->count == 40 - held);
    CHECK(applied.size() == 40 - held);
    if (!applied.empty()) CHECK(applied.front() == held + 1);
    CHECK(map.read().replica_hash() == whole.read().replica_hash());
    CHECK(map.revision() == 40);
  }
}

TEST_CASE("a snapshot of another history isn't gone on with") {
  few_at_a_time disk{puts(40)};
  map_state map;
  recovered_log found = found_with(disk.all, 10, 40, map);
  found.snapshot->hash = chain_hash(1);
  const auto ignore = [](const entry&, const apply_result&) {};
  const auto refused = replay_committed(disk, found, map, never, ignore);
  REQUIRE_FALSE(refused);
  CHECK(refused.error().code == errc::log_diverged);
  CHECK(refused.error().what.find("log entry 10") != std::string::npos);
  CHECK(map.revision() == 10);
}

TEST_CASE("a start that is given up reads no further") {
  few_at_a_time disk{puts(40)};
  map_state map;
  std::atomic<bool> cancelled{false};
  const recovered_log found = found_with(disk.all, 0, 40, map);
  const auto given_up = replay_committed(disk, found, map, cancelled,
                                         [&](const entry&, const apply_result&) { cancelled = true; });
  REQUIRE_FALSE(given_up);
  CHECK(given_up.error().code == errc::stopped);
  CHECK(disk.reads == 1);
}
