// Elections that the tests of the core begin with or wait for.
#pragma once

#include <doctest/doctest.h>

#include <utility>

#include "lib/core_harness.hpp"

namespace confman::testing {

// Returns node 1 just after the smallest majority has elected it. Nobody has acknowledged its first entry.
inline test_node elected_node(const configuration& members, recovered_log disk = {}) {
  test_node node(1, members, {}, std::move(disk));
  lead(node, members.incoming.size() / 2);
  REQUIRE(node->role() == role::leader);
  return node;
}

// A cluster that has elected node 1.
struct elected_cluster_of : test_cluster_of {
  explicit elected_cluster_of(std::uint64_t n, const test_node::tweak& change = {})
      : test_cluster_of(n, change) {
    REQUIRE(elect(1));
  }
};

// Returns how many ticks pass until the cluster has a leader, up to 200.
inline std::uint32_t ticks_until_leader(test_cluster_of& cluster) {
  std::uint32_t ticks = 0;
  for (; cluster.leader() == 0 && ticks < 200; ++ticks) CHECK(cluster.tick_all());
  return ticks;
}

}  // namespace confman::testing
