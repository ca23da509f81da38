// Binds member ids to data directories (incarnations).
//
// The log binds each member's id to one data directory. Votes and acknowledgements from another one do not
// count: a wiped data directory has forgotten its promises, and could help to elect a second leader in a
// term, or form a majority that lacks a committed entry. The first leader binds the voters that elected it,
// and later leaders bind members that have acknowledged entries. votes.hpp counts unbound votes (ADR 2).
#pragma once

#include <initializer_list>
#include <optional>
#include <vector>

#include "confman/detail/core/raft_core.hpp"

namespace confman::detail {

// Returns whether a message is accepted from an id outside our configuration, whose sender may have a newer
// configuration. Accepted messages are:
//   - from a leader: members learn of a new configuration from it, and one that is being removed leads on
//     until its removal is committed, when its followers have already struck it off (thesis, 4.2.2);
//   - from a candidate: in {1,2,3,4} of which we know only {1,2,3}, with leader 1 gone, 4 may be the only one
//     that can win, as its log is the longest, and it needs our vote. Such a vote is safe, since it promises
//     no more than one to a member: it goes to a log at least as new as ours, once per term, and the
//     candidate's configuration says which votes decide. A removed server that keeps campaigning gets
//     refusals: by pre-vote while we hear a leader, and by its log once we have newer entries.
//   - that our data directory is refused: an empty one that wants to join under a used id knows no member.
// Other answers are refused, since we ask members only.
[[nodiscard]] inline bool accepted_from_non_members(const message_body& body) noexcept {
  return std::holds_alternative<append_request>(body) || std::holds_alternative<heartbeat>(body) ||
         std::holds_alternative<commit_notice>(body) || std::holds_alternative<snapshot_piece>(body) ||
         std::holds_alternative<timeout_now>(body) || std::holds_alternative<pre_vote_request>(body) ||
         std::holds_alternative<vote_request>(body) || std::holds_alternative<refused>(body) ||
         std::holds_alternative<durable_notice>(body);
}

// Binds each unbound member for which `incarnation_of(id)` has a value. Returns whether it bound any.
template <class IncarnationOf>
bool bind_members(std::initializer_list<std::vector<member>*> lists, IncarnationOf&& incarnation_of) {
  bool changed = false;
  for (std::vector<member>* list : lists) {
    for (member& m : *list) {
      if (m.incarnation) continue;
      const std::optional<incarnation_id> incarnation = incarnation_of(m.id);
      if (!incarnation) continue;
      m.incarnation = *incarnation;
      changed = true;
    }
  }
  return changed;
}

// --- whose votes and acknowledgements count ---

// Returns whether `voter` has our id and is bound to this data directory.
CONFMAN_DECL bool raft_core::bound_to_self(const member& voter) const noexcept {
  return voter.id == options_.self && voter.incarnation == options_.incarnation;
}

// Returns our own member entry if we are a voter, or else null. Until the effective configuration is known to
// be committed, the previous one counts too: a voter whose removal is only in its own log may be the only one
// that can win, because the other logs are shorter (thesis, 4.2.2). It does not count its own vote then. The
// result is null if the effective configuration binds our id to another data directory.
CONFMAN_DECL const member* raft_core::self_as_voter() const noexcept {
  const member* bound = members().find_member(options_.self);
  if (bound && bound->incarnation && bound->incarnation != options_.incarnation) return nullptr;
  for (const configuration* c : {&members(), &configurations_.at(state_.commit).second}) {
    const member* me = c->is_voter(options_.self) ? c->find_member(options_.self) : nullptr;
    if (me && (!me->incarnation || me->incarnation == options_.incarnation)) return me;
  }
  return nullptr;
}

// Returns whether a newer configuration may bind the sender's id to its data directory, although ours does
// not, because the id was removed and added again while we lagged. For a leader it does: a leader is bound,
// or every bootstrap voter has elected it. For a candidate it may, if its log is at least as new as ours. A
// wiped data directory may have a log too, if appends arrived before its answers were refused. But it does
// not campaign once that log binds its id to its predecessor; see self_as_voter(). A vote for it promises no
// more than a vote for a non-member, because its own configuration decides which votes count.
CONFMAN_DECL bool raft_core::may_be_newer(const message& m) const {
  if (const auto* pre_vote = std::get_if<pre_vote_request>(&m.body)) return up_to_date(pre_vote->last);
  if (const auto* vote = std::get_if<vote_request>(&m.body)) return up_to_date(vote->last);
  return detail::accepted_from_non_members(m.body) && !std::holds_alternative<refused>(m.body);
}

CONFMAN_DECL std::error_code raft_core::check_incarnation(const member& sender, const message& m) {
  if (!sender.incarnation || sender.incarnation == m.incarnation || may_be_newer(m)) return {};
  if (!std::holds_alternative<refused>(m.body)) send(m.from, refused{sender.incarnation});
  return errc::wrong_incarnation;
}

CONFMAN_DECL std::error_code raft_core::on_refused(const message& m, const refused& body) {
  if (body.bound != options_.incarnation) {
    refused_by_ = m.from;
    return {};
  }
  // Entries that were acknowledged to this term's leader stay while it leads, so an empty log is damaged.
  const bool emptied = m.from == leader_ && m.term == state_.term && !log_.last_index();
  return emptied ? errc::log_damaged : std::error_code{};
}

// Returns how far a member is known to hold the leader's log. Only its bound data directory counts.
CONFMAN_DECL log_index raft_core::acknowledged(const member& m) const noexcept {
  const progress* p = progress_of(m.id);
  return p && p->incarnation && p->incarnation == m.incarnation ? p->match : log_index{};
}

// --- binding ---

// Before an id is bound, two data directories may answer under it in turn. The second inherits no progress.
CONFMAN_DECL void raft_core::note_incarnation(progress& peer, incarnation_id incarnation, bool acknowledges) {
  if (peer.incarnation || !incarnation || peer.answered_by == incarnation) return;
  if (peer.answered_by) {
    const node_id id = peer.id;
    const log_index next = peer.next;
    peer = progress{};
    peer.id = id;
    peer.next = next;
    peer.hear();
  }
  if (acknowledges) peer.answered_by = incarnation;
}

// Returns the configuration that a new leader appends first, if any. The first leader binds its electors, so
// that nothing commits before a majority is bound. A later leader binds only after a unanimous vote, because
// another leader's log could otherwise bind an id differently; see bind_answered().
CONFMAN_DECL std::optional<configuration> raft_core::bind_electors(const votes& granted) const {
  if (!founding() && !granted.unanimous(members())) return std::nullopt;
  configuration next = members();
  const bool bound = detail::bind_members({&next.incoming, &next.outgoing, &next.learners_next},
                                          [&granted](node_id id) -> std::optional<incarnation_id> {
                                            const votes::answer* answer = granted.of(id);
                                            if (!answer || !answer->granted) return std::nullopt;
                                            return answer->incarnation;
                                          });
  return bound ? std::optional(std::move(next)) : std::nullopt;
}

// Appends an entry that binds each member that has acknowledged entries to its data directory. This keeps the
// voters, but changes whose acknowledgements count. Like any change, it therefore waits for a commit in our
// term: a conflicting binding that an earlier leader left uncommitted is then in no log that could win. It
// may overlap with a change of voters, because the sizes of the majorities stay. If a majority may bootstrap
// the cluster, the other members are bound at once until a configuration after the bootstrap one is
// committed, because some of the first electors may be gone.
CONFMAN_DECL void raft_core::bind_answered() {
  leader_role& self = *as_leader();
  const bool founded_by_majority =
      options_.first_election_by_majority && configurations_.at(state_.commit).first == log_index{};
  if (!committed_in_term() && !founded_by_majority) return;
  // Each acknowledgement comes here, and the copy below allocates.
  const auto unbound = [this](const progress& p) {
    const member* const listed = p.answered_by ? members().find_member(p.id) : nullptr;
    return listed && !listed->incarnation;
  };
  if (std::none_of(self.peers.begin(), self.peers.end(), unbound)) return;
  configuration next = members();
  const bool bound =
      detail::bind_members({&next.incoming, &next.outgoing, &next.learners, &next.learners_next},
                           [&self](node_id id) -> std::optional<incarnation_id> {
                             const progress* p = self.find(id);
                             if (!p || !p->answered_by) return std::nullopt;
                             return p->answered_by;
                           });
  if (bound) append_configuration(std::move(next));
}

}  // namespace confman::detail
