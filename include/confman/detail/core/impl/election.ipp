#pragma once

#include "confman/detail/core/raft_core.hpp"

namespace confman::detail {

CONFMAN_DECL void raft_core::reset_election_timer() {
  election_elapsed_ = 0;
  // Randomised so that split votes are rare and resolved quickly (paper, 5.2).
  election_timeout_ = options_.election_ticks +
                      static_cast<std::uint32_t>(random_.below(options_.election_ticks)) + priority_delay();
}

// A node that has heard from a leader within the minimum election timeout takes no part in replacing it; nor
// does a leader that a quorum answers (thesis, 4.2.3 and 6.4.1).
CONFMAN_DECL bool raft_core::hears_leader() const noexcept {
  return is_leader() || (leader_ && election_elapsed_ < options_.election_ticks);
}

CONFMAN_DECL void raft_core::become_follower(term_t term, node_id leader) {
  const bool was_leader = is_leader();
  const bool new_leader = leader != leader_;
  if (new_leader || was_leader) release_reads();
  if (term > state_.term) {
    state_.term = term;
    state_.vote = node_id{};
  }
  leader_ = leader;
  role_.emplace<follower_role>();
  if (leader) {
    missed_leaders_ = 0;
    refused_behind_ = false;
  }
  // A higher term alone doesn't put off our own campaign: a candidate that can't win must not keep us from
  // trying.
  if (leader || was_leader) reset_election_timer();
}

// Ask first whether an election could be won, without disturbing anybody's term (thesis, 9.6).
CONFMAN_DECL void raft_core::become_pre_candidate() {
  release_reads();
  leader_ = node_id{};
  reset_election_timer();
  auto& self = role_.emplace<pre_candidate_role>();
  self.answers.record(options_.self, options_.incarnation, true);
  if (count(self.answers) == vote_result::won) return become_candidate(false);
  for (const node_id id : members().ids())
    if (id != options_.self && members().is_voter(id))
      send(id, pre_vote_request{state_.term + 1, log_.last()});
}

// `transfer`: the leader asked for it, so voters that still hear that leader may vote, too.
CONFMAN_DECL void raft_core::become_candidate(bool transfer) {
  release_reads();
  ++state_.term;
  state_.vote = options_.self;
  voted_incarnation_ = options_.incarnation;
  leader_ = node_id{};
  reset_election_timer();
  role_.emplace<candidate_role>();
  // Term and vote must be durable before anybody counts the vote, we ourselves included (paper, figure 2).
  for (const node_id id : members().ids()) {
    if (!members().is_voter(id)) continue;
    if (id == options_.self)
      send_when_durable(id, vote_response{true, options_.incarnation});
    else
      send_when_durable(id, vote_request{log_.last(), transfer});
  }
}

CONFMAN_DECL void raft_core::become_leader(const votes& granted) {
  CONFMAN_ASSERT(!is_leader(), "a leader is not elected twice in a term");
  leader_ = options_.self;
  heartbeat_elapsed_ = 0;
  role_.emplace<leader_role>();
  follow_configuration();
  // The first entry of a term commits all before it (paper, 5.4.2, figure 8).
  if (std::optional<configuration> bound = bind_electors(granted))
    append_configuration(*std::move(bound));
  else
    append(entry_type::noop, {});
  send_heartbeats(*as_leader());
}

CONFMAN_DECL void raft_core::tick_leader(leader_role& self) {
  tick_transfer(self);
  if (!is_leader()) return;
  // Check-quorum (thesis, 6.2): a leader that a majority doesn't answer steps down, so that clients look
  // elsewhere. In a joint configuration both majorities must answer; learners never count, nor does a leader
  // that is no voter.
  count_silence(self);
  const bool reached = count_votes(members(), [&](const member& m) {
                         const progress* p = m.id == options_.self ? nullptr : self.find(m.id);
                         return std::optional<bool>(bound_to_self(m) || (p && !is_silent(*p)));
                       }) == vote_result::won;
  if (!reached) return become_follower(state_.term, node_id{});
  if (++self.period_elapsed < options_.election_ticks) return;
  self.period_elapsed = 0;
  note_who_keeps_up(self);
  tick_priority(self);
}

// Counts no further than is_silent() looks.
CONFMAN_DECL void raft_core::count_silence(leader_role& self) const noexcept {
  for (progress& p : self.peers) {
    if (p.id == options_.self) continue;
    p.unheard_ticks = std::min(p.unheard_ticks + 1, 2 * options_.election_ticks);
    if (p.asked) p.unanswered_ticks = std::min(p.unanswered_ticks + 1, options_.election_ticks);
  }
}

CONFMAN_DECL std::error_code raft_core::on_pre_vote_request(const message& m, const pre_vote_request& body) {
  const bool newer_term = body.campaign_term > state_.term;
  if (newer_term && !up_to_date(body.last)) refused_behind_ = true;
  const bool grant = newer_term && up_to_date(body.last) && !hears_leader();
  send(m.from, pre_vote_response{body.campaign_term, grant});
  return {};
}

CONFMAN_DECL std::error_code raft_core::on_pre_vote_response(const message& m,
                                                             const pre_vote_response& body) {
  auto* self = std::get_if<pre_candidate_role>(&role_);
  if (!self || body.campaign_term != state_.term + 1) return {};
  self->answers.record(m.from, m.incarnation, body.granted);
  const vote_result result = count(self->answers);
  if (result == vote_result::won) become_candidate(false);
  if (result == vote_result::lost) become_follower(state_.term, node_id{});
  return {};
}

// One vote per term, first come first served, and only for a log at least as up to date (paper, 5.2, 5.4.1).
// The vote belongs to a data directory, not to an id: another directory under the same id could be a second
// leader of the term. The disk doesn't say which directory has the vote, so a restarted voter doesn't repeat
// its grant; the candidate then counts one vote less.
CONFMAN_DECL std::error_code raft_core::on_vote_request(const message& m, const vote_request& body) {
  const bool repeated = state_.vote == m.from && voted_incarnation_ && voted_incarnation_ == m.incarnation;
  const bool free = (!state_.vote || repeated) && !leader_;
  if (free && !up_to_date(body.last)) refused_behind_ = true;
  if (!free || !up_to_date(body.last)) {
    send(m.from, vote_response{false, m.incarnation});
    return {};
  }
  state_.vote = m.from;
  voted_incarnation_ = m.incarnation;
  election_elapsed_ = 0;
  send_when_durable(m.from, vote_response{true, m.incarnation});
  return {};
}

CONFMAN_DECL std::error_code raft_core::on_vote_response(const message& m, const vote_response& body) {
  auto* self = std::get_if<candidate_role>(&role_);
  // A vote belongs to the data directory that asked for it. If that one was lost during the election, and
  // ours took its place, the vote may have been given for entries that we don't have.
  if (!self || body.candidate != options_.incarnation) return {};
  self->answers.record(m.from, m.incarnation, body.granted);
  const vote_result result = count(self->answers);
  if (result == vote_result::won) become_leader(votes(self->answers));
  if (result == vote_result::lost) become_follower(state_.term, node_id{});
  return {};
}

// A node that sends appends or heartbeats in our term is its one leader (paper, 5.2). A second one means that
// some node has forgotten a vote; believing it would let the logs diverge.
CONFMAN_DECL std::error_code raft_core::become_follower_of(const message& m) {
  if (leader_ && leader_ != m.from) return errc::two_leaders;
  become_follower(state_.term, m.from);
  return {};
}

}  // namespace confman::detail
