// A stalled disk is noticed after an election timeout; a large write is given the time that it needs.
#include <doctest/doctest.h>

#include "confman/detail/group/disk_monitor.hpp"

namespace {

using confman::detail::disk_monitor;
using confman::detail::tick_count;
constexpr tick_count election = 30;
constexpr std::uint64_t mib = std::uint64_t{1} << 20;

void write(disk_monitor& watch, tick_count at, std::uint64_t bytes, tick_count takes) {
  watch.began(at, bytes);
  watch.ended(at + takes);
}

}  // namespace

TEST_CASE("a small write that takes an election timeout is a stall, whatever the disk did before") {
  disk_monitor watch(election);
  CHECK_FALSE(watch.stalls(1000));  // nothing is written
  write(watch, 0, 4 * mib, 100);
  write(watch, 100, 100, 29);
  watch.began(200, disk_monitor::large - 1);
  CHECK_FALSE(watch.stalls(229));
  CHECK(watch.stalls(230));
  watch.ended(231);
  CHECK_FALSE(watch.stalls(500));
}

TEST_CASE("a large write is given time for its bytes, by the pace of those before it") {
  disk_monitor watch(election);
  watch.began(0, 32 * mib);
  CHECK(watch.allowance() == 3 * election);
  CHECK_FALSE(watch.stalls(3 * election - 1));
  CHECK(watch.stalls(3 * election));
  watch.ended(0);
  write(watch, 100, mib, 10);  // slower than thought
  watch.began(200, 2 * mib);
  CHECK(watch.allowance() == election + 40);
  watch.ended(201);
  for (int i = 0; i < 100; ++i) write(watch, 300, mib, 0);  // it has recovered
  watch.began(400, 2 * mib);
  CHECK(watch.allowance() < election + 5);
}

TEST_CASE("no write is waited for longer than a few election timeouts") {
  disk_monitor watch(election);
  write(watch, 0, mib, 1000);
  watch.began(2000, 128 * mib);
  CHECK(watch.allowance() == disk_monitor::most * election);
  CHECK(watch.stalls(2000 + disk_monitor::most * election));
}
