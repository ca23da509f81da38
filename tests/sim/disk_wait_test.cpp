// Followers whose queue waits for the disk: a slow disk doesn't silence them.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <vector>

#include "confman/sim/script.hpp"
#include "confman/sim/world.hpp"

using namespace confman::sim;
using namespace confman::sim::detail;

namespace {

// The disks of all but one of three nodes stall for two seconds, seven election timeouts.
outcome stall_all_but(std::uint8_t one, micros disk_wait) {
  scenario plan;
  plan.seed = 9;
  plan.safety = 8'000'000;
  plan.disk_wait = disk_wait;
  std::vector<decision> stalls;
  for (std::uint8_t n = 1; n <= 3; ++n) {
    if (n == one) continue;
    stalls.push_back({.at = 3'000'000, .kind = decision_kind::stall, .node = n, .length = 2'000'000});
  }
  world w(plan, std::move(stalls));
  return w.run();
}

// While the followers' disks stall; one of the three runs has the leader's disk as the good one.
std::uint64_t fewest_elections(micros disk_wait) {
  std::uint64_t fewest = ~std::uint64_t{0};
  for (std::uint8_t one = 1; one <= 3; ++one)
    fewest = std::min(fewest, stall_all_but(one, disk_wait).counts[counted::elections]);
  return fewest;
}

}  // namespace

TEST_CASE("a leader whose followers wait for stalled disks goes on leading") {
  CHECK(fewest_elections(0) == 1);
  CHECK(fewest_elections(scenario().tick) == 1);
  CHECK(stall_all_but(1, scenario().tick).counts[counted::queues_relieved] >= 1);
}

TEST_CASE("without another thread for their queues it would lose them") {
  CHECK(fewest_elections(60'000'000) > 1);
}
