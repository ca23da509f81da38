// Changes of members that somebody waits for, from the request until no joint phase is left.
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

// Members that are reached at other addresses than the log has for them: the leader corrects the log.

class moved_members {
 public:
  // `first`: the members by this node's own options; a node that asks to join is at `joins_from` instead.
  moved_members(const configuration& first, node_id self, const std::string& joins_from)
      : own_(first.contains(self) ? first.find_member(self)->address : joins_from) {}

  // Remembers where a member was reached, since this node may lead later: until the log agrees, or until it
  // has changed since. In the second case the member may have moved on, and another leader have corrected
  // that.
  CONFMAN_DECL void heard_at(const raft_core& core, node_id peer, const std::string& address);

  // No message tells a leader where it is itself, and its options may be older than what a person has set in
  // the log. So a follower that has reached it elsewhere tells it: call this when the leader has spoken.
  // Returns nothing if there is nothing to tell.
  [[nodiscard]] CONFMAN_DECL std::optional<join_response> tell_leader(const raft_core& core, tick_count now);
  // The leader's side. The news may be older than this process, so it counts only if the leader's own options
  // say the same.
  CONFMAN_DECL void told(const raft_core& core, const join_response& news);

  // Call it at every tick: what the leader should correct now, all in one change, so that two may swap their
  // addresses.
  [[nodiscard]] CONFMAN_DECL std::vector<member_change> tick(const raft_core& core, tick_count now);
  // The next tick() finds something to correct.
  [[nodiscard]] CONFMAN_DECL bool due(const raft_core& core) const;

 private:
  struct sighting {
    std::string address;
    std::string listed;  // where the list of members had it then

    [[nodiscard]] bool corrects(const member& known) const {
      return known.address != address && known.address == listed;
    }
  };
  static constexpr tick_count lately = 12'000;  // election timeouts: an hour, with default options

  [[nodiscard]] bool may_correct(const raft_core& core) const {
    return !heard_.empty() && core.committed_in_term() && !core.transferring_to();
  }
  [[nodiscard]] std::map<node_id, std::string> wanted(const configuration& members) const;

  // An address that was replaced is not put back for a while, by whomever it was replaced: a member that is
  // reached at two addresses, or a person who knows better, must not make the log go to and fro.
  void follow(const configuration& members, tick_count now);

  // If two members would get one address, neither does. True: some wishes were dropped; another member may
  // want the address that those members keep.
  static bool drop_doubles(const configuration& members, std::map<node_id, std::string>& wishes);

  std::string own_;  // where this node is, by its own options
  tick_count next_tell_ = 0;
  std::map<node_id, sighting> heard_;
  std::map<node_id, std::string> addresses_;  // as of the last committed configuration, at `followed_`
  log_index followed_;
  std::map<std::pair<node_id, std::string>, tick_count> replaced_;
};

// The members that a node without a leader misses, in words for the person who has to start them.

class missed_members {
 public:
  void heard(node_id from, tick_count now) { heard_[from] = now; }
  // This peer runs, and doesn't count this node among the members.
  void unknown_to(node_id peer, tick_count now) { refused_[peer] = now; }

  // Why there is no leader, as far as silent or refusing voters explain it; else nothing.
  [[nodiscard]] CONFMAN_DECL failure explain(const raft_core& core, const detail::founding_guard& founding,
                                             tick_count now) const;

  // The same, once a while, as an event: call it at every tick.
  [[nodiscard]] CONFMAN_DECL failure report(const raft_core& core, const detail::founding_guard& founding,
                                            tick_count now);

 private:
  static constexpr tick_count first_report = 10;  // election timeouts
  static constexpr tick_count later_reports = 200;

  [[nodiscard]] std::vector<member> silent(const configuration& members, node_id self, tick_count now,
                                           tick_count within) const;

  std::map<node_id, tick_count> heard_;
  std::map<node_id, tick_count> refused_;
  tick_count next_ = 0;
};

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

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/group/impl/member_changes.ipp"
#endif
