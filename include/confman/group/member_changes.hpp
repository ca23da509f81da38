// Changes of members that somebody waits for, from the request until no joint phase is left.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/core/joint_change.hpp"
#include "confman/core/raft_core.hpp"
#include "confman/group/member_operations.hpp"

namespace confman {

// A newcomer that is to vote comes in as a learner first: a mistyped address then costs no majority (thesis,
// 4.2.1). The change that was asked for is proposed, as a whole, when every new voter has caught up:
//
//   submit -> newcomers are learners -> they hold the log -> the change is proposed -> committed, not joint
//                     `preparing`, until the deadline      |             `begun`
//
// A change that is submitted to a new leader first waits for that leader's first commit.
// Another leader knows nothing of what is being prepared here: then the operation ends with not_leader, and
// asking that one again goes on from where this one was.
class member_changes {
 public:
  explicit member_changes(raft_core& core) : core_(core) {}

  [[nodiscard]] std::size_t size() const noexcept { return waiting_.size(); }

  CONFMAN_DECL void submit(cluster_operation& operation);

  // An entry was applied: it is a change's own, or it has taken its place.
  CONFMAN_DECL void applied(version place);
  // The state jumped to `index` without the entries between.
  CONFMAN_DECL void jumped(log_index index);

  // Does what has become possible: after each batch of inputs.
  CONFMAN_DECL void proceed();

  // Ends the operations that have run out of time, with what is the case.
  CONFMAN_DECL void expire(tick_count now);

  template <class Pick>
  [[nodiscard]] std::vector<cluster_operation*> take_if(Pick&& pick) {
    std::vector<cluster_operation*> taken;
    std::erase_if(waiting_, [&](const waiting& w) {
      if (!pick(*w.operation)) return false;
      taken.push_back(w.operation);
      return true;
    });
    return taken;
  }

 private:
  struct waiting {
    cluster_operation* operation;
    version at;                   // where the change itself stands; 0:0: it is being prepared
    std::vector<node_id> voters;  // that it adds: members, by the time that it is proposed
    bool admitted = false;        // the core has checked the change, and its newcomers are learners
    bool decided = false;
    bool undone = false;
  };
  struct ended {
    cluster_operation* operation;
    version at;
    failure outcome;
  };

  // Returns why the change is refused. If it neither refuses nor admits the change, call it again later.
  [[nodiscard]] failure admit(waiting& w);
  [[nodiscard]] bool is_newcomer(const member_change& c) const;
  [[nodiscard]] static std::vector<node_id> new_voters(const std::vector<member_change>& changes);
  failure take_in(const std::vector<member_change>& changes);

  // The changes that are still to be made: a newcomer that asks to join may have become a voter by itself.
  [[nodiscard]] std::vector<member_change> left(const waiting& w) const;

  // The outcome of the operation; nothing if it goes on waiting.
  [[nodiscard]] std::optional<failure> prepare(waiting& w);
  [[nodiscard]] std::optional<failure> settle(const waiting& w) const;

  [[nodiscard]] failure what_lacks(const waiting& w) const;

  template <class Pick, class Why>
  void end_if(Pick&& pick, Why&& why) {
    std::vector<ended> over;
    std::erase_if(waiting_, [&](const waiting& w) {
      if (!pick(w)) return false;
      over.push_back({w.operation, {}, why(w)});
      return true;
    });
    for (const ended& e : over) e.operation->complete(e.outcome, e.at);
  }

  raft_core& core_;
  std::vector<waiting> waiting_;
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/group/impl/member_changes.ipp"
#endif
