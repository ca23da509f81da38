// A node does not dial a peer that is no member for ever.
#include <doctest/doctest.h>

#include <cstdint>
#include <vector>

#include "confman/detail/node/peer_tracker.hpp"

namespace confman::detail {

TEST_CASE("peers: a removed member or a released contact is disconnected after the grace period") {
  using ids = std::vector<std::uint64_t>;
  constexpr tick_count grace = peer_tracker::grace_ticks;
  peer_tracker peers;
  const auto due_after = [&peers](tick_count passed, bool disconnects = true) {
    ids due;
    peers.tick(passed, [&](node_id id) {
      due.push_back(id.value());
      return disconnects;
    });
    return due;
  };
  peers.set_members({node_id(1), node_id(2), node_id(3)});
  peers.set_members({node_id(1), node_id(2)});
  SUBCASE("a removed member") {}
  SUBCASE("contacts stay until they are released, and members stay for good") {
    for (const std::uint64_t id : {2U, 3U, 4U}) peers.add_contact(node_id(id));
    CHECK(due_after(5 * grace).empty());
    peers.release_contacts();
    peers.set_members({node_id(1), node_id(2), node_id(4)});
  }
  SUBCASE("a peer that is still needed becomes a contact") {
    CHECK(due_after(grace, false) == ids{3});
    CHECK(due_after(5 * grace).empty());
    peers.release_contacts();
  }
  CHECK(due_after(grace - 1).empty());
  CHECK(due_after(1) == ids{3});
  peers.release_contacts();
  CHECK(due_after(grace).empty());
}

}  // namespace confman::detail
