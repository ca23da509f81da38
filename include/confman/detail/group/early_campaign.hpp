// A group that cannot have a leader yet elects one without waiting for an election timeout.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "confman/detail/core/raft_core.hpp"
#include "confman/detail/group/operation.hpp"

namespace confman::detail {

// This enumeration says which founder of a new group campaigns early.
enum class early_candidate : std::uint8_t {
  none,         // This node waits for its election timeout, even as the only voter.
  by_priority,  // The voter with the highest priority does, and the lowest id decides a tie.
  self,         // This node does, because its owner has chosen it.
};

// A node campaigns at its start if it is the only voter, or if it is the chosen founder and has neither an
// entry nor a term. One founder suffices, and avoids split votes. It repeats its pre-vote at each heartbeat
// interval, because the others may start later. It stops permanently when its term changes.
//
// All election timeouts still apply, so a group elects as usual if its chosen founder is absent or runs an
// older release. A wiped founder cannot disturb a running group, which denies its pre-votes.
class early_campaign {
 public:
  early_campaign(early_candidate who, const raft_core& core)
      : term_(core.term()), next_(applies(who, core) ? 0 : never) {}

  // Campaigns if that is due.
  void proceed(raft_core& core, tick_count now) {
    if (now < next_) return;
    if (core.term() == term_) core.campaign();
    next_ = core.term() == term_ && !core.leader() ? now + core.options().heartbeat_ticks : never;
  }
  // Returns the number of ticks, at least 1, until proceed() has work.
  [[nodiscard]] tick_count next_in(tick_count now) const noexcept { return next_ > now ? next_ - now : 1; }

 private:
  static constexpr tick_count never = ~tick_count{0};

  [[nodiscard]] static bool applies(early_candidate who, const raft_core& core) {
    const std::vector<member>& voters = core.members().incoming;
    const member* const me = configuration::find(voters, core.options().self);
    if (who == early_candidate::none || !me || me->priority == 0) return false;
    // While a change is uncommitted, the voter that it removes may still lead.
    if (voters.size() == 1) return !core.change_under_way();
    // A majority must not bootstrap before the transport has had time to find a running cluster.
    if (core.term() || core.log().last_index() || core.options().first_election_by_majority) return false;
    return who == early_candidate::self || std::none_of(voters.begin(), voters.end(), [me](const member& m) {
             return m.priority > me->priority || (m.priority == me->priority && m.id < me->id);
           });
  }

  term_t term_;
  tick_count next_;
};

}  // namespace confman::detail
