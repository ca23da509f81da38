// Elections that the tests of the core begin with or wait for, and steps that many of them take.
#pragma once

#include <doctest/doctest.h>

#include <cstdint>
#include <system_error>
#include <utility>

#include "lib/core_harness.hpp"

namespace confman::testing {

// Delivers a message, and lets the node finish what follows from it. Returns the core's verdict.
[[nodiscard]] inline std::error_code receive_and_work(test_node& node, std::uint64_t from, std::uint64_t term,
                                                      message_body body) {
  const std::error_code verdict = node.receive(from, term, std::move(body));
  node.work();
  return verdict;
}

// Lets the node finish its work, and discards all that it has sent so far.
inline void work_and_drop_sent(test_node& node) {
  node.work();
  node.sent.clear();
}

inline void crash_and_restart(test_node& node) {
  node.crash();
  node.restart();
}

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
