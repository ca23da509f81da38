// With three voters, the leader and one follower are a majority, so that follower can commit and read without
// the leader's round trip to a third member. docs/internals/early-commit.md has the safety argument.
#pragma once

#include <algorithm>

#include "confman/detail/core/raft_core.hpp"

namespace confman::detail {

// --- the leader ---

// Returns true if the next leader needs our vote, or the vote of `peer`'s data directory.
CONFMAN_DECL bool raft_core::forms_majority_with(node_id peer) const noexcept {
  if (members().incoming.size() != 3 || change_under_way() || !committed_in_term()) return false;
  const member* const me = configuration::find(members().incoming, options_.self);
  const member* const other = configuration::find(members().incoming, peer);
  return me && bound_to_self(*me) && other && other != me && other->incarnation;
}

CONFMAN_DECL void raft_core::announce_when_durable() noexcept {
  if (leader_role* self = as_leader()) self->awaited = log_.last_index();
}

// Both followers get the notice, because a write on one often wakes a caller on the other, as a lock's
// release does.
CONFMAN_DECL void raft_core::announce(leader_role& self) {
  const log_index durable = std::min(self.awaited, writes_.stable());
  if (durable <= read_index(self)) return;
  for (const progress& p : self.peers) {
    if (!p.reads_notices || !forms_majority_with(p.id)) continue;
    self.announced = durable;
    send(p.id, durable_notice{durable, p.incarnation});
  }
}

// The follower asked in our term after its reads began, and we are still in that term. So no later leader
// existed when they began. Returns false if the request needs a round of heartbeats.
CONFMAN_DECL bool raft_core::answer_without_round(leader_role& self, const message& m,
                                                  std::uint64_t context) {
  if (!forms_majority_with(m.from)) return false;
  progress& peer = *self.find(m.from);
  peer.note_format(m.reads);
  const bool uncommitted = self.announced > state_.commit;
  if (uncommitted && !peer.reads_notices) return false;
  // As in a round, the heartbeat keeps the follower's commit index, cluster time and metadata current.
  send_heartbeat(self, peer);
  if (uncommitted)
    send(peer.id, durable_notice{self.announced, peer.incarnation, context});
  else
    send(peer.id, read_index_response{context, state_.commit});
  return true;
}

// --- the follower ---

CONFMAN_DECL std::error_code raft_core::on_durable_notice(const message& m, const durable_notice& body) {
  if (m.from != leader_ || body.voter != options_.incarnation) return {};
  leader_durable_ = std::max(leader_durable_, version{m.term, body.index});
  follower_reads_.answered_uncommitted(body.context, body.index);
  commit_early();
  return {};
}

// An entry of the current term shows that our log equals the leader's up to there (paper, 5.3).
CONFMAN_DECL void raft_core::commit_early() {
  if (leader_durable_.term != state_.term) return;
  const log_index both = std::min(leader_durable_.index, writes_.stable());
  if (both > state_.commit && log_.term_at(both) == state_.term) commit_to(both);
}

}  // namespace confman::detail
