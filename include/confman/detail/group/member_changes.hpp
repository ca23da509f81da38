// Membership changes in progress, corrections of members' addresses, and reports of unreachable voters.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/api/core/joint_change.hpp"
#include "confman/config.hpp"
#include "confman/detail/core/raft_core.hpp"
#include "confman/detail/group/founding_guard.hpp"
#include "confman/detail/group/member_operations.hpp"
#include "confman/detail/group/operation.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// Returns advice about an offline recovery, or "" for a partition, which the running cluster recovers.
// Partitions are the groups above 1.
[[nodiscard]] inline std::string recovery_advice(group_id of, std::string advice) {
  return of.value() > 1 ? std::string() : std::move(advice);
}

// Tracks members that are reached at other addresses than those in the log, so that the leader corrects them.
class moved_members {
 public:
  // `first` is the membership in this member's options. If that lacks `self`, its address is `joins_from`.
  moved_members(const configuration& first, node_id self, const std::string& joins_from)
      : own_(first.contains(self) ? first.find_member(self)->address : joins_from) {}

  // Records where a member was reached, because this member may lead later. The record lasts until the log's
  // address changes: the member may then have moved again, and another leader may have corrected that.
  CONFMAN_DECL void heard_at(const raft_core& core, node_id peer, const std::string& address);

  // Returns a message that tells the leader at which address this follower reached it, if the log has
  // another. A leader cannot observe its own address, and its options may be older than an operator's change
  // in the log. Call this after each message from the leader.
  [[nodiscard]] CONFMAN_DECL std::optional<join_response> address_report(const raft_core& core,
                                                                         tick_count now);
  // Handles that message on the leader. It may predate this process, so it counts only if the leader's own
  // options name the same address.
  CONFMAN_DECL void told(const raft_core& core, const join_response& news);

  // Returns the corrections that the leader should propose now. They form one change, so that two members can
  // swap addresses. Call it at every tick.
  [[nodiscard]] CONFMAN_DECL std::vector<member_change> tick(const raft_core& core, tick_count now);
  // Returns whether the next tick() will find a correction.
  [[nodiscard]] CONFMAN_DECL bool due(const raft_core& core) const;

 private:
  struct sighting {
    std::string address;
    std::string listed;  // the address that the configuration had at that time

    [[nodiscard]] bool corrects(const member& known) const {
      return known.address != address && known.address == listed;
    }
  };
  static constexpr tick_count lately = 12'000;  // election timeouts: an hour, with default options
  static constexpr tick_count briefly = 100;

  [[nodiscard]] bool may_correct(const raft_core& core) const {
    return !heard_.empty() && core.committed_in_term() && !core.transferring_to();
  }
  [[nodiscard]] std::map<node_id, std::string> wanted(const configuration& members) const;

  // Records the addresses that were replaced, so that they are not restored for a while. Otherwise a member
  // with two addresses, or an operator's change, could make the log flap.
  // The record of an operator's change lasts until `until`.
  void follow(const configuration& members, tick_count until);

  // Drops the corrections that would give two members one address, and returns whether it dropped any. If so,
  // call it again, because another member may want an address that those members now keep.
  static bool drop_doubles(const configuration& members, std::map<node_id, std::string>& new_addresses);

  std::string own_;  // this member's address in its own options
  tick_count next_report_ = 0;
  std::map<node_id, sighting> heard_;
  std::vector<member> listed_;  // as of the last committed configuration, at `followed_`
  log_index followed_;
  std::map<std::pair<node_id, std::string>, tick_count> replaced_;  // Each record ends at its time.
};

// Tracks the voters that a member without a leader cannot reach, and names them for the operator.
class missed_members {
 public:
  void heard(node_id from, tick_count now) { heard_[from] = now; }
  // Records that `peer` runs but does not count this process as a member.
  void unknown_to(node_id peer, tick_count now) { refused_[peer] = now; }

  // Explains why there is no leader, if unreachable or refusing voters are the cause.
  [[nodiscard]] CONFMAN_DECL failure explain(const raft_core& core, const detail::founding_guard& founding,
                                             tick_count now) const;

  // Returns true at long intervals while this voter has no leader. Call it at every tick.
  [[nodiscard]] CONFMAN_DECL bool report_due(const raft_core& core, tick_count now);

 private:
  static constexpr tick_count first_report = 10;  // election timeouts
  static constexpr tick_count later_reports = 200;

  [[nodiscard]] std::vector<member> silent(const configuration& members, node_id self, tick_count now,
                                           tick_count within) const;

  std::map<node_id, tick_count> heard_;
  std::map<node_id, tick_count> refused_;
  tick_count next_ = 0;
};

// A new voter joins as a learner first, so that a mistyped address cannot cost the majority (thesis, 4.2.1).
// The requested change is proposed as a whole when every new voter has caught up:
//
//   submit -> newcomers are learners -> they hold the log -> the change is proposed -> committed, not joint
//                     `preparing`, until the deadline      |             `begun`
//
// A change that is submitted to a new leader waits for that leader's first commit. After a failover during
// the preparation, the operation fails with not_leader, and a retry on the new leader resumes the change.
class member_changes {
 public:
  explicit member_changes(raft_core& core) : core_(core) {}

  [[nodiscard]] std::size_t size() const noexcept { return waiting_.size(); }

  CONFMAN_DECL void submit(cluster_operation& operation);

  // Records an applied entry, which may be a change's own entry or may have replaced it.
  CONFMAN_DECL void applied(version place);
  // Records that a snapshot advanced the state to `index`, so the entries before it were not seen.
  CONFMAN_DECL void jumped(log_index index);

  // Advances all waiting changes. Call it after each batch of inputs.
  CONFMAN_DECL void proceed();

  // Fails the operations whose deadline has passed, with an error that says how far they got.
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
    version at;                   // the change's log position, or 0:0 during the preparation
    std::vector<node_id> voters;  // the voters to add, which are learners before the proposal
    bool admitted = false;        // the core has checked the change, and its newcomers are learners
    bool decided = false;
    bool undone = false;
    version learners_at{};  // This entry has added the newcomers as learners.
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
  failure take_in(waiting& w);

  // Returns the remaining changes. A member that asked to join may have been promoted meanwhile.
  [[nodiscard]] std::vector<member_change> left(const waiting& w) const;

  // Both functions return the operation's outcome, or nothing if it must keep waiting.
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

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/group/impl/member_changes.ipp"
#endif
