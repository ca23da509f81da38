// These value types describe the membership of a cluster.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "confman/api/core/ids.hpp"

namespace confman {

// A member's address has at most this many bytes, in the log and in messages.
inline constexpr std::size_t max_address_bytes = 512;

// A member is a voter or a learner of a cluster.
struct member {
  node_id id;
  // The id is bound to this data directory. The field is 0 until a leader binds one. After that, no other
  // data directory's votes or acknowledgements count, because a wiped disk has forgotten its promises.
  incarnation_id incarnation;
  // Peers reach the member at this address. If it is empty, the transport uses its configured address.
  std::string address{};
  // Of the voters that have caught up, the one with the highest priority should lead. A voter with priority 0
  // campaigns only after two election timeouts without a leader. It waits for only one if it has rejected a
  // candidate with an older log, or if its newest configuration is not committed.
  std::uint8_t priority = 1;

  friend bool operator==(const member&, const member&) = default;
};

// Returns a member's name for messages, such as "node 3 (10.0.0.3:7401)".
[[nodiscard]] inline std::string name_of(const member& m) {
  return "node " + std::to_string(m.id.value()) + (m.address.empty() ? "" : " (" + m.address + ")");
}
// Returns a list of names for messages, such as "node 2 (10.0.0.2:7401) and node 3 (10.0.0.3:7401)".
[[nodiscard]] inline std::string names_of(const std::vector<member>& members) {
  std::string all;
  for (std::size_t i = 0; i < members.size(); ++i)
    all += (i == 0 ? "" : i + 1 == members.size() ? " and " : ", ") + name_of(members[i]);
  return all;
}

// A configuration lists a cluster's voters and learners. Threads and lifetime: It is a value, like
// std::string.
//
// These invariants hold:
//   1. `incoming` is not empty once a cluster runs; each list is sorted by id, without duplicates.
//   2. `outgoing` is empty, and `auto_leave` is false, unless the configuration is joint (thesis, 4.3). In a
//      joint configuration, each decision needs a majority of `incoming` and a majority of `outgoing`.
//   3. A learner is in neither voter list; an id has one incarnation, address and priority in all lists.
//   4. `learners_next` is empty unless the configuration is joint. It holds the outgoing voters, none of them
//      in `incoming`, that become learners when the joint phase ends.
struct configuration {
  std::vector<member> incoming;
  std::vector<member> outgoing;
  std::vector<member> learners;
  std::vector<member> learners_next;
  bool auto_leave = false;  // If this is true, the leader ends the joint phase as soon as it is committed.

  // Returns whether a change is in its joint phase, in which the old and the new voters decide together.
  [[nodiscard]] bool joint() const noexcept { return !outgoing.empty(); }
  // Returns whether `id` is an incoming or an outgoing voter.
  [[nodiscard]] bool is_voter(node_id id) const noexcept { return find(incoming, id) || find(outgoing, id); }
  // Returns whether `id` is a voter or a learner.
  [[nodiscard]] bool contains(node_id id) const noexcept { return find_member(id) != nullptr; }
  // Returns the voter or learner `id`, or null. The pointer is valid until this configuration changes.
  [[nodiscard]] const member* find_member(node_id id) const noexcept {
    if (const member* m = find(incoming, id)) return m;
    if (const member* m = find(outgoing, id)) return m;
    return find(learners, id);
  }

  // Returns the ids of all members, sorted and without duplicates.
  [[nodiscard]] std::vector<node_id> ids() const {
    std::vector<node_id> all;
    for (const auto* list : {&incoming, &outgoing, &learners})
      for (const member& m : *list) all.push_back(m.id);
    std::sort(all.begin(), all.end());
    all.erase(std::unique(all.begin(), all.end()), all.end());
    return all;
  }

  // Returns the member `id` in `list`, or null.
  [[nodiscard]] static const member* find(const std::vector<member>& list, node_id id) noexcept {
    const auto it = std::find_if(list.begin(), list.end(), [id](const member& m) { return m.id == id; });
    return it == list.end() ? nullptr : &*it;
  }

  friend bool operator==(const configuration&, const configuration&) = default;
};

}  // namespace confman
