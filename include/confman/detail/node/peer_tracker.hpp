// A peer_tracker decides when to disconnect the peers that are no members.
#pragma once

#include <algorithm>
#include <map>
#include <set>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/detail/group/operation.hpp"

namespace confman::detail {

// A removed member stays connected for a grace period, so that it can learn of its removal. A contact is a
// peer that the node has dialed to join or to find a leader. Its grace period begins when it is released.
class peer_tracker {
 public:
  static constexpr tick_count grace_ticks = 200;

  void set_members(const std::vector<node_id>& ids) {
    for (const node_id id : members_) removed_.emplace(id, 0);
    for (const node_id id : ids) removed_.erase(id);
    members_ = ids;
  }
  void add_contact(node_id id) {
    removed_.erase(id);
    contacts_.insert(id);
  }
  void release_contacts() {
    if (contacts_.empty()) return;
    for (const node_id id : contacts_)
      if (std::find(members_.begin(), members_.end(), id) == members_.end()) removed_.emplace(id, 0);
    contacts_.clear();
  }
  // Calls disconnect(id) for each peer whose grace period has ended. If that returns false, the peer is still
  // needed, and becomes a contact.
  template <class Disconnect>
  void tick(tick_count passed, Disconnect disconnect) {
    for (auto it = removed_.begin(); it != removed_.end();) {
      if ((it->second += passed) < grace_ticks) {
        ++it;
        continue;
      }
      if (!disconnect(it->first)) contacts_.insert(it->first);
      it = removed_.erase(it);
    }
  }

 private:
  std::vector<node_id> members_;
  std::set<node_id> contacts_;
  std::map<node_id, tick_count> removed_;  // It holds the ticks since each grace period began.
};

}  // namespace confman::detail
