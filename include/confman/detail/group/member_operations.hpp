// Pending operations on the cluster itself: membership changes, leadership transfers and snapshots.
#pragma once

#include <cstdint>
#include <vector>

#include "confman/api/core/joint_change.hpp"
#include "confman/detail/group/operation.hpp"

namespace confman::detail {

// An operation on the cluster. Same rules as write_operation.
class cluster_operation {
 public:
  enum class action : std::uint8_t {
    change_members,  // `changes`; done when the new configuration is committed, and a joint one left
    transfer,        // leadership to `target` (0: to the best other voter); done when somebody else leads
    snapshot,        // takes a snapshot of this node's state; done when it is durable
  };

  std::uint64_t id = 0;
  action what = action::snapshot;
  std::vector<member_change> changes;
  bool forced = false;  // change_members: see confman::forced
  node_id target;
  tick_count deadline = 0;  // absolute; when it passes: outcome_unknown

  // change_members: change_undone (certainly not happened), outcome_unknown (it may, see the members),
  // learner_behind (a new voter had not caught up in time: it is a learner), not_leader, change_in_flight,
  // and what raft_core::propose_change refuses. `at`: where the change stands in the log. transfer:
  // transfer_failed, not_leader, not_a_member. snapshot: snapshot_failed's reason; `at`: what it contains.
  virtual void complete(const failure& error, version at) = 0;
  virtual void abandon() noexcept {}

 protected:
  ~cluster_operation() = default;
};

}  // namespace confman::detail
