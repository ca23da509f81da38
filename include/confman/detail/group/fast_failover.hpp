// A follower whose leader's process has ended starts a pre-vote without waiting for an election timeout.
#pragma once

#include <algorithm>
#include <tuple>

#include "confman/detail/core/raft_core.hpp"
#include "confman/detail/group/operation.hpp"

namespace confman::detail {

// The transport's report is only a hint. A pre-vote changes no term, and the leader and all who still hear it
// deny the pre-vote. A wrong hint therefore deposes a leader only if a majority gets one.
//
// All followers get a true hint at about the same time, and would split the vote. A follower therefore gives
// up when a better candidate asks it. That request precedes the candidate's grant on their connection.
class fast_failover {
 public:
  void peer_down(raft_core& core, node_id peer, tick_count now) {
    if (core.role() != role::follower || core.leader() != peer) return;
    core.forget_leader();
    term_ = core.term();
    next_ = now;
    // Peers that get no hint grant a pre-vote after one election timeout.
    until_ = now + 2 * core.options().election_ticks;
    pause_ = 1;
  }

  // Call this after the core has taken a request for a pre-vote.
  void asked(raft_core& core, node_id by, version its_last) {
    if (next_ == never || core.leader() || core.term() != term_) return;
    const auto rank = [&core](node_id id, version last) {
      const member* const voter = configuration::find(core.members().incoming, id);
      return std::tuple(last, voter ? int{voter->priority} : -1, ~id.value());
    };
    if (rank(by, its_last) < rank(core.options().self, core.log().last())) return;
    core.forget_leader();
    next_ = never;
  }

  // Campaigns if that is due. It repeats, because the others may get their hints later.
  void proceed(raft_core& core, tick_count now) {
    if (next_ == never) return;
    if (core.term() != term_ || core.leader() || now > until_) {
      next_ = never;
    } else if (now >= next_) {
      core.campaign();
      pause_ = std::min<tick_count>(2 * pause_, core.options().heartbeat_ticks);
      next_ = now + pause_;
    }
  }
  // Returns the number of ticks, at least 1, until proceed() has work.
  [[nodiscard]] tick_count next_in(tick_count now) const noexcept { return next_ > now ? next_ - now : 1; }

 private:
  static constexpr tick_count never = ~tick_count{0};

  term_t term_;
  tick_count next_ = never, until_ = 0, pause_ = 0;
};

}  // namespace confman::detail
