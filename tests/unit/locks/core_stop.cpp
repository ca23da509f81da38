// A member ends its leases before its lock_core learns of the stop.
#include <doctest/doctest.h>

#include <chrono>
#include <memory>
#include <vector>

#include "confman/detail/locks/lock_core.hpp"
#include "unit/locks/cluster.hpp"
#include "unit/manual_loop.hpp"

namespace lock_test {
namespace {

TEST_CASE("lock_core: an announcement that fails because the map stops is no event") {
  for (const fate refusal : {fate::stopped, fate::forbidden}) {
    confman_test::manual_loop loop;
    lock_cluster cluster(loop);
    scripted_port port(cluster);
    std::vector<failure> events;
    const auto core = std::make_shared<lock_core>(
        loop, port, [&events](const failure& event) { events.push_back(event); }, std::chrono::seconds(2));
    port.script = {refusal};
    core->announce("/here", "1", std::chrono::seconds(10));
    loop.run();
    CHECK(events.empty() == (refusal == fate::stopped));
  }
}

}  // namespace
}  // namespace lock_test
