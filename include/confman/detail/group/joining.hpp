// A process joins a cluster by asking a known member repeatedly, until the log lists it as a member.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "confman/api/core/joint_change.hpp"
#include "confman/config.hpp"
#include "confman/detail/core/machine_claim.hpp"
#include "confman/detail/core/raft_core.hpp"
#include "confman/detail/group/operation.hpp"
#include "confman/error.hpp"
#include "confman/transport/address.hpp"

namespace confman::detail {

struct join_plan {
  std::vector<node_id> contacts;  // members, or some of them; empty: this node doesn't ask
  join_request request;
  bool automatic = false;                      // This is options.auto_join.
  std::map<node_id, std::string> addresses{};  // If that is set, this is options.members.
  std::shared_ptr<const machine_claim> claim{};
};

// No release adds a member whose address ends with this character, because that makes the port invalid.
inline constexpr char no_addition_mark = '-';

// The newcomer's side.
class joining {
 public:
  // `was_pending` is pending() as the previous run has last stored it.
  joining(join_plan plan, const raft_core& core, bool was_pending)
      : plan_(std::move(plan)),
        interval_(std::max<tick_count>(core.options().election_ticks, 1)),
        began_empty_(!core.log().last_index()),
        pending_(plan_.automatic && (began_empty_ || was_pending) && !core.was_voter()) {}

  // Returns whether this directory joins automatically, and its vote is not known to be committed yet. With
  // `as_learner`, its addition suffices. Afterwards it never asks for a change, so an operator's changes
  // last.
  [[nodiscard]] bool pending() const noexcept { return pending_; }
  // Returns whether this member has asked to join, by either option, and does not have its place yet.
  [[nodiscard]] bool incomplete() const noexcept {
    return plan_.automatic ? pending_ : !plan_.contacts.empty() && !plan_.request.as_learner && !was_voter_;
  }
  // Updates pending(). Call it after each input, which may bring the vote together with a later demotion.
  void follow(const raft_core& core) noexcept {
    pending_ = pending_ && !core.was_voter() && (wants_change(core) || core.change_under_way());
  }
  // Returns whether this directory is pending, and its own configuration does not have it yet.
  [[nodiscard]] bool wants_addition(const raft_core& core) const noexcept {
    return pending_ && !is_listed(core);
  }
  // Returns whether this member has known no leader for longer than an election usually takes.
  [[nodiscard]] bool lacks_leader(const raft_core& core, tick_count now) const noexcept {
    return !core.leader() && now - leader_seen_ >= 4 * interval_;
  }
  // Removes a commit index that the leader may mean for another directory of this id.
  CONFMAN_DECL void screen(message& m, const raft_core& core) const;

  // The member to ask now, if there is a reason and it is time; 0: none. Call it at every tick.
  [[nodiscard]] CONFMAN_DECL node_id ask(tick_count now, const raft_core& core);
  // In how many ticks it may be time to ask, at least 1; nothing: there is no reason.
  [[nodiscard]] CONFMAN_DECL std::optional<tick_count> next_in(tick_count now, const raft_core& core) const;
  [[nodiscard]] CONFMAN_DECL join_request request(const raft_core& core) const;

  // A member's answer. A failure: it refuses, for a reason that asking again won't change; told once.
  [[nodiscard]] CONFMAN_DECL failure answered(node_id from, const join_response& answer,
                                              const raft_core& core, tick_count now);
  // Returns the refusal that still keeps this member from joining automatically, if there is one.
  [[nodiscard]] CONFMAN_DECL failure refusal(const raft_core& core, tick_count now) const;

  // Explains once why this node cannot join, if all its contacts wait to join too. Call it after each
  // request.
  [[nodiscard]] CONFMAN_DECL failure report(const raft_core& core);

 private:
  // A removed member doesn't ask to join again, and a demoted one doesn't ask for its vote. An entry of the
  // log that names us means nothing until it is committed: another leader may not have it. A newcomer
  // gets its first entries only when its addition is committed, so with a log it need not ask to be added.
  [[nodiscard]] bool has_reason(const raft_core& core, tick_count now) const;
  // Returns whether the effective configuration has this data directory.
  [[nodiscard]] static bool is_listed(const raft_core& core) noexcept {
    const member* const me = core.members().find_member(core.options().self);
    return me && me->incarnation == core.options().incarnation;
  }
  [[nodiscard]] bool wants_change(const raft_core& core) const noexcept {
    return pending_ &&
           !(is_listed(core) && (plan_.request.as_learner || core.members().is_voter(core.options().self)));
  }
  [[nodiscard]] failure explain_refusal(node_id leader, std::error_code code, const raft_core& core) const;

  join_plan plan_;
  tick_count interval_;
  bool began_empty_;
  bool pending_;
  bool was_member_ = false;
  bool was_voter_ = false;  // with this directory, since the start
  tick_count next_ = 0;
  std::size_t turn_ = 0;
  node_id leader_;  // said to lead; asked once, then another contact is tried
  tick_count leader_seen_ = 0;
  std::error_code refused_;  // This reason was reported last.
  failure refusal_;
  std::set<node_id> also_joining_;  // These contacts have answered that they are no members either.
  bool reported_ = false;
};

// The leader's side: answers a request to join by what the members are now, and proposes the next step on the
// way: a learner first, a voter when it has caught up. Nothing is remembered: the newcomer asks again.
[[nodiscard]] CONFMAN_DECL join_response answer_join(raft_core& core, node_id from,
                                                     incarnation_id incarnation, const join_request& request);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/group/impl/joining.ipp"
#endif
