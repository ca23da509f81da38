// The members of a cluster. A value type; the rules for changing it are pure functions (joint_change.hpp).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "confman/api/core/ids.hpp"

namespace confman {

// Bytes of a member's address at most, in the log and in messages.
inline constexpr std::size_t max_address_bytes = 512;

// A voter or a learner of a cluster.
struct member {
  node_id id;
  // The data directory that speaks for this id; 0 until a leader has bound one. From then on the votes and
  // acknowledgements of any other directory don't count: a wiped disk under an old id has forgotten what it
  // promised.
  incarnation_id incarnation;
  // Where its peers reach it; opaque to the core. Empty: the address that the transport was given when it was
  // made.
  std::string address{};
  // Of the voters that have caught up, the one with the highest priority should lead. A voter with 0 stands
  // for election only after two election timeouts without a leader (sometimes one, see
  // raft_core::may_campaign).
  std::uint8_t priority = 1;

  friend bool operator==(const member&, const member&) = default;
};

// A member in texts for people: "node 3 (10.0.0.3:7401)".
[[nodiscard]] inline std::string name_of(const member& m) {
  return "node " + std::to_string(m.id.value()) + (m.address.empty() ? "" : " (" + m.address + ")");
}
// "node 2 (10.0.0.2:7401) and node 3 (10.0.0.3:7401)"
[[nodiscard]] inline std::string names_of(const std::vector<member>& members) {
  std::string all;
  for (std::size_t i = 0; i < members.size(); ++i)
    all += (i == 0 ? "" : i + 1 == members.size() ? " and " : ", ") + name_of(members[i]);
  return all;
}

// The voters and learners of a cluster. Threads and lifetime: as std::string.
//
// Invariants:
//   1. `incoming` is not empty once a cluster runs; each list is sorted by id, without duplicates.
//   2. `outgoing` is empty unless the configuration is joint (thesis, 4.3): then a majority of both decides.
//      `auto_leave` is false unless joint.
//   3. a learner is in neither voter list; an id has one incarnation, address and priority in all lists.
//   4. `learners_next` is empty unless joint. It holds outgoing voters, none of them in `incoming`, that
//      become learners when the joint configuration is left.
// check_configuration (joint_change.hpp) checks them.
struct configuration {
  std::vector<member> incoming;
  std::vector<member> outgoing;
  std::vector<member> learners;
  std::vector<member> learners_next;
  bool auto_leave = false;  // joint: the leader proposes the way out as soon as this one is committed

  // Whether a change is between its two steps, so that old and new voters decide together.
  [[nodiscard]] bool joint() const noexcept { return !outgoing.empty(); }
  // Whether it is among the old or the new voters.
  [[nodiscard]] bool is_voter(node_id id) const noexcept { return find(incoming, id) || find(outgoing, id); }
  // Whether it is a voter or a learner.
  [[nodiscard]] bool contains(node_id id) const noexcept { return find_member(id) != nullptr; }
  // The voter or learner with this id, or null. Valid until this configuration changes.
  [[nodiscard]] const member* find_member(node_id id) const noexcept {
    if (const member* m = find(incoming, id)) return m;
    if (const member* m = find(outgoing, id)) return m;
    return find(learners, id);
  }

  // Every member once, sorted by id.
  [[nodiscard]] std::vector<node_id> ids() const {
    std::vector<node_id> all;
    for (const auto* list : {&incoming, &outgoing, &learners})
      for (const member& m : *list) all.push_back(m.id);
    std::sort(all.begin(), all.end());
    all.erase(std::unique(all.begin(), all.end()), all.end());
    return all;
  }

  // The member of one of these lists, or null.
  [[nodiscard]] static const member* find(const std::vector<member>& list, node_id id) noexcept {
    const auto it = std::find_if(list.begin(), list.end(), [id](const member& m) { return m.id == id; });
    return it == list.end() ? nullptr : &*it;
  }

  friend bool operator==(const configuration&, const configuration&) = default;
};

}  // namespace confman
