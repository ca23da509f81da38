// Snapshots are written in proportion to the state, and the log between two of them stays bounded.
#include <doctest/doctest.h>

#include "confman/detail/group/snapshot_trigger.hpp"

namespace {

constexpr std::uint64_t mib = std::uint64_t{1} << 20;

// How much of the log is applied, a MiB at a time, until a snapshot of so large a state is due.
std::uint64_t log_before(std::uint64_t state_bytes) {
  confman::detail::snapshot_trigger pace(256 * mib, 1'000'000);
  std::uint64_t applied = 0;
  for (; !pace.due(state_bytes) && applied < 10'000; ++applied) pace.applied(1, mib);
  return applied;
}

}  // namespace

TEST_CASE("a small state is written each time that the least log was applied") {
  CHECK(log_before(0) == 256);
  CHECK(log_before(mib) == 256);
  CHECK(log_before(512 * mib) == 256);
}

TEST_CASE("a large state waits for log of half its size, up to four times the least") {
  CHECK(log_before(1024 * mib) == 512);
  CHECK(log_before(2048 * mib) == 1024);
  CHECK(log_before(100'000 * mib) == 1024);
}

TEST_CASE("the count of entries waits in the same proportion, and begins anew with each snapshot") {
  confman::detail::snapshot_trigger pace(1000, 10);
  pace.applied(10, 0);
  CHECK(pace.due(2000));
  CHECK_FALSE(pace.due(4000));
  pace.applied(10, 0);
  CHECK(pace.due(4000));
  pace.reset();
  CHECK_FALSE(pace.due(0));
}
