// Writes that wait for each other in a real member: none is forgotten there.
#include <doctest/doctest.h>

#include <atomic>
#include <string>
#include <thread>
#include <vector>

#include "net/net_harness.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

TEST_CASE("writers that leave one after the other, beside reads, all get their answers") {
  started_cluster cluster;
  for (const std::uint64_t id : {cluster.leader(), cluster.follower()}) {
    config_map& map = cluster[id];
    std::atomic<int> wrong{0};
    std::vector<std::thread> writers;
    for (int w = 1; w <= 8; ++w)
      writers.emplace_back([&, w] {
        const std::string key = "/writer/" + std::to_string(w);
        for (int i = 1; i <= 20 * w; ++i) {
          std::error_code written, read;
          map.put(key, std::to_string(i), written);
          const auto found = i % 15 == 0 ? map.get(key, linearizable, read) : map.get(key);
          if (written || !found || found->value() != std::to_string(i)) ++wrong;
        }
      });
    for (std::thread& w : writers) w.join();
    CHECK(wrong == 0);
    CHECK(cluster.converge(id));
  }
}

TEST_CASE("a write after stop() is refused, although the queue has not seen the stop yet") {
  for (int round = 0; round < 5; ++round) {
    started_cluster cluster(1);
    cluster[1].put("/before", "1");
    std::error_code error;
    cluster[1].stop();
    cluster[1].put("/after", "1", error);
    CHECK(error == errc::stopped);
  }
}
