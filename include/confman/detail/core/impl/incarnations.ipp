// Which data directory speaks for an id.
//
// The log binds each member's id to one data directory. Votes and acknowledgements of another one under the
// same id don't count: a directory that was wiped has forgotten what it promised, and could help to a second
// leader of a term, or to a majority that lacks a committed entry. The first leader binds the directories
// that elected it; later ones bind those that have acknowledged entries. Which votes count before that is in
// votes.hpp (ADR 2).
#pragma once

#include <initializer_list>
#include <optional>
#include <vector>

#include "confman/detail/core/raft_core.hpp"

namespace confman::detail {

// The messages that we accept from an id that isn't in our configuration, because the sender may have a newer
// one:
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
         std::holds_alternative<vote_request>(body) || std::holds_alternative<refused>(body);
}

// Binds the members that aren't bound yet; `incarnation_of(id)` may know none. False: nothing has changed.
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

// --- whose word counts ---

// Our own word counts for this voter: it is bound to this data directory.
CONFMAN_DECL bool raft_core::bound_to_self(const member& voter) const noexcept {
  return voter.id == options_.self && voter.incarnation == options_.incarnation;
}

// Our own entry, if we are a voter and this data directory is the one that speaks for us. As long as the
// effective configuration isn't known to be committed, the one before it counts, too: a voter whose removal
// is in its log alone may be the only one that can win, since the others' logs are shorter than its own
// (thesis, 4.2.2). It doesn't count its own vote then. None of this holds if the effective configuration
// binds our id to another directory: a node that counts by it takes that directory's word for ours.
CONFMAN_DECL const member* raft_core::self_as_voter() const noexcept {
  const member* bound = members().find_member(options_.self);
  if (bound && bound->incarnation && bound->incarnation != options_.incarnation) return nullptr;
  for (const configuration* c : {&members(), &configurations_.at(state_.commit).second}) {
    const member* me = c->is_voter(options_.self) ? c->find_member(options_.self) : nullptr;
    if (me && (!me->incarnation || me->incarnation == options_.incarnation)) return me;
  }
  return nullptr;
}

// Our configuration binds the sender's id to another directory than the sender's. Whether a newer one may
// bind it to the sender's, since the id was removed and added again while we lagged behind. For a leader it
// does: an elected node is bound, or every founder has elected it. For a candidate it may, if its log is at
// least as new as ours. A wiped directory may have a log, too, if a leader's appends came before its answers
// were refused; but it doesn't stand for election once that log binds its id to the directory before it, see
// self_as_voter(). A vote for it promises no more than one to a stranger: its own configuration decides which
// votes count.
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
  // Entries that were acknowledged to the leader of this term stay for as long as it leads. Here there are
  // none.
  const bool emptied = m.from == leader_ && m.term == state_.term && !log_.last_index();
  return emptied ? errc::log_damaged : std::error_code{};
}

// How far this member is known to hold the leader's log. Only the directory that the member is bound to
// counts.
CONFMAN_DECL log_index raft_core::acknowledged(const member& m) const noexcept {
  const progress* p = progress_of(m.id);
  return p && p->incarnation && p->incarnation == m.incarnation ? p->match : log_index{};
}

// --- binding ---

// Before an id is bound, two directories may answer under it, one after the other: nothing of the first holds
// for the second.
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

// What the first entry of a new leader's term binds: the directories that elected the first leader, so that
// nothing is ever committed before a majority is bound. Later leaders bind only if all voters are with them:
// else another leader's log could bind an id to another directory at the same time, see bind_answered().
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

// Binds each member that has acknowledged entries to its data directory, by an entry in the log; its
// acknowledgements count from then on. This changes no set of voters, but it does change whose word counts.
// So it waits, like any change, for a commit of our own term: a binding that an earlier leader left
// uncommitted, to another directory perhaps, is then in no log that could still win. It may overlap with a
// change of voters: it only adds to those who may form the majorities, whose sizes stay. Where a majority may
// found a cluster, the members outside that majority are bound at once, as long as no configuration after the
// bootstrap one is committed: some of the founders may be gone.
CONFMAN_DECL void raft_core::bind_answered() {
  leader_role& self = *as_leader();
  const bool founded_by_majority =
      options_.first_election_by_majority && configurations_.at(state_.commit).first == log_index{};
  if (!committed_in_term() && !founded_by_majority) return;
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
