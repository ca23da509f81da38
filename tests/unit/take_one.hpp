// A helper for the tests that expect exactly one message from a core or a group.
#pragma once

#include <doctest/doctest.h>

#include <cstdint>
#include <utility>

namespace confman::testing {

// Takes the messages of this type that the node has sent to `to`, and requires that there is exactly one.
template <class Body, class Node>
Body take_one(Node& node, std::uint64_t to) {
  auto found = node.template take<Body>(to);
  REQUIRE(found.size() == 1);
  return std::move(found.front());
}

}  // namespace confman::testing
