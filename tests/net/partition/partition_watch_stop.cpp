// This test stops a partitioned watch while its callback runs.
#include <atomic>
#include <thread>

#include "hosts.hpp"

using namespace confman;
using namespace confman::testing;

TEST_CASE("cancel_and_wait() of a partitioned watch returns after the callback") {
  std::atomic<bool> entered{false}, left{false};
  founded_hosts hosts(1);
  partitioned_watch watch = hosts[1].watch("/a", [&](const partitioned_batch&) {
    entered = true;
    std::this_thread::sleep_for(100ms);
    left = true;
  });
  hosts[1].put("/a", "1");
  REQUIRE(eventually([&] { return entered.load(); }));
  watch.cancel_and_wait();
  CHECK(left);
  CHECK_FALSE(watch);
}
