#pragma once

#include <string>

#include "confman/detail/core/raft_core.hpp"

namespace confman::detail {

// --- who is a voter ---

// We are no voter, and that can't be taken back by another leader.
CONFMAN_DECL bool raft_core::removed_for_good() const noexcept {
  return !change_under_way() && !members().is_voter(options_.self);
}

CONFMAN_DECL vote_result raft_core::count(const votes& answers) const {
  return answers.count(members(), founding() && options_.first_election_by_majority);
}

CONFMAN_DECL bool raft_core::close_behind(const progress& peer) const noexcept {
  return peer.keeps_up || peer.match + options_.promotion_lag >= last_for(peer);
}

// Under steady writes, a follower always lacks the entries of one round trip and one sync, however many those
// are. It is close enough if it needs less than an election timeout for them (thesis, 4.2.1).
CONFMAN_DECL void raft_core::note_who_keeps_up(leader_role& self) const noexcept {
  const bool loaded = self.period_commit && state_.commit > self.period_commit + options_.promotion_lag;
  for (progress& p : self.peers) p.keeps_up = loaded && p.match > self.period_commit;
  // A short log needs no mark, which spares the exhaustive search further states.
  if (state_.commit.value() > options_.promotion_lag) self.period_commit = state_.commit;
}

// --- changes ---

CONFMAN_DECL raft_core::change_proposed raft_core::propose_change(std::span<const member_change> changes,
                                                                  bool force) {
  if (failure why = refuse_change(changes)) {
    const bool catches_up = why.code == errc::learner_behind;
    return {std::move(why), {}, catches_up};
  }
  // If one voter comes or goes, each majority of the old voters meets each of the new ones (thesis, 4.1). If
  // more do, both majorities decide.
  result<configuration> next = change_one(members(), changes);
  if (!next) next = enter_joint(members(), changes, true);
  if (!next) return {next.error(), {}};
  if (!force)
    if (change_proposed risk = check_majority_after(*next); risk.error) return risk;
  append_configuration(*std::move(next));
  check_invariants();
  return {{}, log_.last()};
}

CONFMAN_DECL raft_core::change_proposed raft_core::propose_replacement(const member& successor) {
  if (failure why = refuse_any_change()) return {std::move(why), {}};
  if (members().incoming.size() == 1 && members().is_voter(successor.id))
    return {failure(errc::last_voter), {}};
  const member_change changes[] = {{member_change::action::remove, successor},
                                   {member_change::action::add_learner, successor}};
  append_configuration(apply_changes(members(), changes));
  check_invariants();
  return {{}, log_.last()};
}

// A voter counts as answering if the leader has heard it within so many ticks. A change that adds a stranger
// or drops a voter needs fresh news. For a promotion older news will do: a newcomer asks for it only now and
// then, and must not find the news too old each time.
CONFMAN_DECL std::uint32_t raft_core::how_lately(const configuration& next) const {
  const auto stranger = [this](const member& m) { return !members().contains(m.id); };
  const auto leaves = [&next](const member& m) { return !configuration::find(next.incoming, m.id); };
  const bool risky = std::any_of(next.incoming.begin(), next.incoming.end(), stranger) ||
                     std::any_of(members().incoming.begin(), members().incoming.end(), leaves);
  return options_.heartbeat_ticks + (risky ? 0 : options_.election_ticks);
}

// Returns nothing if it isn't known at the moment.
CONFMAN_DECL std::optional<bool> raft_core::is_answering(const member& voter, std::uint32_t lately) const {
  if (voter.id == options_.self) return bound_to_self(voter);
  const progress* p = progress_of(voter.id);
  if (!p || is_silent(*p)) return false;
  if (p->heard && p->unheard_ticks <= lately) return true;
  return std::nullopt;
}

// If too few voters answer after a change, nothing can be written any more, nor can the change be taken back.
// Asks those voters whose last answers are too old.
CONFMAN_DECL raft_core::change_proposed raft_core::check_majority_after(const configuration& next) {
  const auto same = [](const member& a, const member& b) { return a.id == b.id; };
  if (std::equal(next.incoming.begin(), next.incoming.end(), members().incoming.begin(),
                 members().incoming.end(), same))
    return {};
  const std::uint32_t lately = how_lately(next);
  const vote_result majority = count_votes(next, [&](const member& m) { return is_answering(m, lately); });
  if (majority == vote_result::won) return {};
  if (majority == vote_result::pending) {
    ask_voters(*as_leader(), lately);
    return {{errc::change_in_flight,
             "membership change deferred: still checking which voters are reachable; retry"},
            {},
            true};
  }
  std::vector<member> silent;
  for (const auto* voters : {&next.incoming, &next.outgoing})
    for (const member& m : *voters)
      if (is_answering(m, lately) == false && !configuration::find(silent, m.id)) silent.push_back(m);
  return {
      {errc::majority_at_risk, "membership change: " + names_of(silent) +
                                   (silent.size() == 1 ? " doesn't answer" : " don't answer") +
                                   ", so the cluster would have no majority after the change. Without a "
                                   "majority, it can't accept writes or membership changes. First start the "
                                   "unreachable members, or remove those that are permanently lost. If you "
                                   "know that the unreachable members will return, you can force the change"},
      {}};
}

// The leader doesn't wait for the next heartbeat to ask members that it hasn't heard for a while.
CONFMAN_DECL void raft_core::ask_voters(leader_role& self, std::uint32_t lately) {
  bool news = false;
  for (progress& p : self.peers) {
    if (p.id == options_.self || p.asked || (p.heard && p.unheard_ticks <= lately)) continue;
    news = p.asked = true;
  }
  if (news) send_heartbeats(self);
}

CONFMAN_DECL failure raft_core::refuse_any_change() const {
  if (!is_leader()) {
    const member* leader = members().find_member(leader_);
    return {errc::not_leader, "membership change: this member is not the leader; ask the leader" +
                                  (leader ? ", " + name_of(*leader) : std::string())};
  }
  if (transferring_to())
    return {errc::busy, "membership change: leadership is being transferred; retry on the new leader"};
  if (tail_full())
    return {errc::busy, "membership change: too many entries are waiting to be committed; retry later"};
  // Two changes at once, or one on top of what an earlier leader has left uncommitted, could give two
  // majorities that don't meet (Ongaro, "bug in single-server membership changes", raft-dev, 2015).
  if (!committed_in_term())
    return {errc::change_in_flight,
            "membership change: the newly elected leader has not committed a log entry yet; retry later"};
  if (change_under_way())
    return {errc::change_in_flight, "membership change: another change, begun at log entry " +
                                        std::to_string(members_at().value()) +
                                        ", is in progress; retry when it has finished"};
  return {};
}

CONFMAN_DECL failure raft_core::refuse_change(std::span<const member_change> changes) const {
  if (failure why = refuse_any_change()) return why;
  if (failure why = check_changes(members(), changes)) return why;
  for (const member_change& c : changes)
    if (failure why = refuse_promotion(c)) return why;
  return {};
}

// A majority could need a voter whose log is far behind, and would wait long for it (thesis, 4.2.1).
CONFMAN_DECL failure raft_core::refuse_promotion(const member_change& change) const {
  const member* known = members().find_member(change.who.id);
  if (change.what != member_change::action::add_voter || !known) return {};
  const progress* p = progress_of(change.who.id);
  const std::string learner = "membership change: " + name_of(*known);
  const std::string advice = ", so it can't be promoted to voter: it stays a learner; start it, or remove it";
  if (!p || (!p->heard && !known->incarnation))
    return {errc::learner_behind, learner + " was never reached" + advice};
  // A new leader has heard nobody yet; and an answer alone says nothing of the log.
  if (is_silent(*p) || !p->heard || !p->match || !known->incarnation)
    return {errc::learner_behind, learner + " has not answered recently" + advice};
  if (!close_behind(*p))
    return {errc::learner_behind, learner + " is " + std::to_string(last_for(*p) - p->match) +
                                      " entries behind, and the limit for promotion is " +
                                      std::to_string(options_.promotion_lag) +
                                      ": it stays a learner; promote it when it has caught up"};
  return {};
}

// Effective from here on, committed or not (thesis, 4.1).
CONFMAN_DECL void raft_core::append_configuration(configuration next) {
  append(entry_type::configuration, encode_configuration(next));
  configurations_.append(log_.last_index(), std::move(next));
  follow_configuration();
}

// A leader keeps progress for exactly the members, and for itself, member or not: a leader that is being
// removed still has a log that becomes durable. Its own progress always speaks of its own data directory,
// whatever its id is bound to.
CONFMAN_DECL void raft_core::follow_configuration() {
  leader_role& self = *as_leader();
  std::vector<node_id> ids = members().ids();
  if (!members().contains(options_.self))
    ids.insert(std::lower_bound(ids.begin(), ids.end(), options_.self), options_.self);
  std::vector<progress> peers;
  for (const node_id id : ids) {
    const member* m = members().find_member(id);
    const bool is_voter = members().is_voter(id);
    incarnation_id bound = m ? m->incarnation : options_.incarnation;
    if (id == options_.self && bound) bound = options_.incarnation;
    progress* known = self.find(id);
    if (known && (!known->incarnation || known->incarnation == bound)) {
      peers.push_back(std::move(*known));
    } else {
      progress& p = peers.emplace_back();
      p.id = id;
      p.is_voter = is_voter;
      p.next = last_for(p) + 1;
      if (id == options_.self) {
        p.match = writes_.stable();
        p.next = log_.last_index() + 1;  // its own log is whole, voter or not
        p.answered_by = options_.incarnation;
      }
    }
    peers.back().incarnation = bound;
    peers.back().is_voter = is_voter;
  }
  self.peers = std::move(peers);
  if (self.transfer_to && !members().is_voter(self.transfer_to)) self.transfer_to = node_id{};
  confirm_reads(self);
}

// What a leader does whenever its commit index has moved.
CONFMAN_DECL void raft_core::follow_commit() {
  bind_answered();
  if (!committed_in_term() || members_at() > state_.commit) return;
  if (members().joint() && members().auto_leave) {
    // Both majorities hold the joint configuration: from here on the new one may decide alone (thesis, 4.3).
    // That holds for a change that an earlier leader began, too.
    append_configuration(*leave_joint(members()));
  } else if (removed_for_good() && !transferring_to()) {
    // Our task ends with our removal (thesis, 4.2.2). Handing over spares the others an election timeout.
    if (transfer_leadership(node_id{})) become_follower(state_.term, node_id{});
  }
}

}  // namespace confman::detail
