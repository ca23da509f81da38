#pragma once

#include "confman/detail/group/member_changes.hpp"

namespace confman::detail {

CONFMAN_DECL void member_changes::submit(cluster_operation& operation) {
  waiting w{&operation, {}, new_voters(operation.changes)};
  if (const failure refused = admit(w)) return operation.complete(refused, {});
  waiting_.push_back(std::move(w));
  proceed();
}

// The call waits for a new leader's first commit and for learners, because both soon happen by themselves. It
// does not wait for another change, which can take any time.
CONFMAN_DECL failure member_changes::admit(waiting& w) {
  failure why = core_.refuse_change(w.operation->changes);
  if (why.code == errc::change_in_flight && !core_.committed_in_term()) return {};
  if (why && why.code != errc::learner_behind) return why;
  w.admitted = true;
  return take_in(w);
}

CONFMAN_DECL void member_changes::applied(version place) {
  for (waiting& w : waiting_) {
    if (!w.at.index || w.decided || w.at.index != place.index) continue;
    w.decided = true;
    w.undone = w.at != place;
  }
}

CONFMAN_DECL void member_changes::jumped(log_index index) {
  end_if([index](const waiting& w) { return w.at.index && !w.decided && w.at.index <= index; },
         [](const waiting&) {
           return failure(errc::outcome_unknown,
                          "the outcome of the membership change is unknown, because this member caught up "
                          "from a snapshot and so did not see the change's log entry; check the member list");
         });
}

CONFMAN_DECL void member_changes::proceed() {
  std::vector<ended> over;
  std::vector<waiting> rest;
  for (waiting& w : std::exchange(waiting_, {})) {
    std::optional<failure> outcome = w.at.index ? settle(w) : prepare(w);
    // The position tells a client that a part of its change may have happened.
    if (outcome && outcome->code == errc::not_leader) w.at = w.learners_at;
    if (outcome)
      over.push_back({w.operation, w.at, *std::move(outcome)});
    else
      rest.push_back(std::move(w));
  }
  waiting_ = std::move(rest);
  for (const ended& e : over) e.operation->complete(e.outcome, e.at);
}

CONFMAN_DECL void member_changes::expire(tick_count now) {
  end_if([now](const waiting& w) { return w.operation->deadline <= now; },
         [this](const waiting& w) { return w.at.index ? failure(errc::outcome_unknown) : what_lacks(w); });
}

CONFMAN_DECL bool member_changes::is_newcomer(const member_change& c) const {
  return c.what == member_change::action::add_voter && !core_.members().contains(c.who.id);
}

CONFMAN_DECL std::vector<node_id> member_changes::new_voters(const std::vector<member_change>& changes) {
  std::vector<node_id> ids;
  for (const member_change& c : changes)
    if (c.what == member_change::action::add_voter) ids.push_back(c.who.id);
  return ids;
}

CONFMAN_DECL failure member_changes::take_in(waiting& w) {
  std::vector<member_change> learners;
  for (const member_change& c : w.operation->changes)
    if (is_newcomer(c)) learners.push_back({member_change::action::add_learner, c.who});
  if (learners.empty()) return {};
  raft_core::change_proposed proposed = core_.propose_change(learners);
  if (!proposed.error) w.learners_at = proposed.at;
  return std::move(proposed.error);
}

CONFMAN_DECL std::vector<member_change> member_changes::left(const waiting& w) const {
  std::vector<member_change> changes = w.operation->changes;
  std::erase_if(changes, [&](const member_change& c) {
    return core_.members().is_voter(c.who.id) &&
           std::find(w.voters.begin(), w.voters.end(), c.who.id) != w.voters.end();
  });
  return changes;
}

CONFMAN_DECL std::optional<failure> member_changes::prepare(waiting& w) {
  if (core_.role() != role::leader)
    return failure(errc::not_leader,
                   "membership change: the leader changed before the change began; retry on the new leader");
  if (!w.admitted)
    if (failure refused = admit(w)) return refused;
  if (core_.change_under_way() || !core_.committed_in_term()) return std::nullopt;
  for (const node_id id : w.voters)
    if (!core_.members().contains(id))
      return failure(errc::change_undone, "membership change: member " + std::to_string(id.value()) +
                                              " did not become a voter, because another change removed it "
                                              "while it was catching up; add it again if you still need it");
  const std::vector<member_change> changes = left(w);
  if (changes.empty()) {
    w.at = {core_.log().term_at(core_.members_at()).value_or(core_.term()), core_.members_at()};
    return failure{};
  }
  raft_core::change_proposed proposed = core_.propose_change(changes, w.operation->forced);
  if (!proposed.error) w.at = proposed.at;
  if (!proposed.error || proposed.open || proposed.error.code == errc::busy) return std::nullopt;
  return std::move(proposed.error);
}

CONFMAN_DECL std::optional<failure> member_changes::settle(const waiting& w) const {
  if (!w.decided || (!w.undone && core_.change_under_way())) return std::nullopt;
  return w.undone ? failure(errc::change_undone) : failure{};
}

CONFMAN_DECL failure member_changes::what_lacks(const waiting& w) const {
  failure why = core_.refuse_change(left(w));
  if (why && (!w.admitted || why.code != errc::change_in_flight)) return why;
  return {errc::outcome_unknown,
          "the outcome of the membership change is unknown: no majority confirmed it in time; check the "
          "member list before you retry"};
}

CONFMAN_DECL failure missed_members::explain(const raft_core& core, const detail::founding_guard& founding,
                                             tick_count now) const {
  if (failure abstains = founding.explain()) return abstains;
  const configuration& members = core.members();
  const tick_count timeout = 4 * tick_count{core.options().election_ticks};
  const std::vector<member> missed = silent(members, core.options().self, now, timeout);
  if (missed.empty() || core.leader()) return {};
  const std::string names = names_of(missed);
  const auto refuses = [&](const member& m) {  // it does so each time that this node calls
    const auto at = refused_.find(m.id);
    return at != refused_.end() && now - at->second <= 5 * timeout;
  };
  if (std::any_of(missed.begin(), missed.end(), refuses))
    return {errc::no_leader,
            worded("no leader: the running members reject this process, because it isn't in their member "
                   "list. If this process was removed, stop it, or rejoin with [[options.join]] and an empty "
                   "directory. If it was never a member, add it to the cluster")};
  const auto unbound = [](const member& m) { return !m.incarnation; };
  const bool first = core.members_at() == log_index{} &&
                     std::any_of(members.incoming.begin(), members.incoming.end(), unbound);
  if (first && !core.options().first_election_by_majority)
    return {errc::no_leader, "the first election needs every member, but " + names +
                                 (missed.size() == 1 ? " has not been reached yet; start it"
                                                     : " have not been reached yet; start them")};
  const auto answers = [&](const member& m) {
    return std::optional<bool>(!configuration::find(missed, m.id));
  };
  if (count_votes(members, answers) == vote_result::won) return {};
  return {
      errc::no_leader,
      "no leader: a majority of the voters must run and reach each other, but " + names +
          (missed.size() == 1 ? " is unreachable; start it" : " are unreachable; start them") +
          recovery_advice(core.options().group,
                          worded(". If a majority is permanently lost, [[recover|recover_lost_majority() "
                                 "(confman/restore.hpp)]] creates a new cluster from this member's data"))};
}

CONFMAN_DECL bool missed_members::report_due(const raft_core& core, tick_count now) {
  if (core.leader() || !core.members().is_voter(core.options().self)) {
    next_ = 0;
    return false;
  }
  if (next_ == 0) next_ = now + first_report * core.options().election_ticks;
  if (now < next_) return false;
  next_ = now + later_reports * core.options().election_ticks;
  return true;
}

CONFMAN_DECL std::vector<member> missed_members::silent(const configuration& members, node_id self,
                                                        tick_count now, tick_count within) const {
  std::vector<member> found;
  for (const auto* voters : {&members.incoming, &members.outgoing})
    for (const member& m : *voters) {
      const auto at = heard_.find(m.id);
      const bool recent = at != heard_.end() && now - at->second <= within;
      if (m.id != self && !recent && !configuration::find(found, m.id)) found.push_back(m);
    }
  return found;
}

CONFMAN_DECL void moved_members::heard_at(const raft_core& core, node_id peer, const std::string& address) {
  if (const member* known = core.members().find_member(peer)) heard_[peer] = {address, known->address};
}

CONFMAN_DECL std::optional<join_response> moved_members::address_report(const raft_core& core,
                                                                        tick_count now) {
  const auto found = heard_.find(core.leader());
  const member* leader = core.members().find_member(core.leader());
  if (found == heard_.end() || !leader || !found->second.corrects(*leader)) return {};
  if (now < next_report_ || core.members_at() > followed_) return {};
  next_report_ = now + core.options().election_ticks;
  return join_response{join_status::not_leader, 0, leader->id, found->second.address};
}

CONFMAN_DECL void moved_members::told(const raft_core& core, const join_response& news) {
  if (news.leader == core.options().self && news.leader_address == own_ && !own_.empty())
    heard_at(core, news.leader, own_);
}

CONFMAN_DECL std::vector<member_change> moved_members::tick(const raft_core& core, tick_count now) {
  if (core.change_under_way()) return {};
  // The first configuration of the log replaces only what this node's options say: nobody decided on that.
  if (core.members_at() > followed_) {
    // A removal and a new addition must not pass for a change of address.
    const log_view& log = core.log();
    // A snapshot may hide both, so a change across a gap holds a correction back only briefly.
    tick_count memory = followed_ < log.base().index ? briefly : lately;
    const auto follow_to = [&](const configuration& next) {
      follow(next, now + std::exchange(memory, lately) * core.options().election_ticks);
    };
    for (log_index i = std::max(followed_, log.base().index) + 1; i < core.members_at(); ++i) {
      if (listed_.empty() || log.at(i).type != entry_type::configuration) continue;
      if (const auto between = decode_configuration(log.at(i).payload.view())) follow_to(*between);
    }
    follow_to(core.members());
  }
  followed_ = core.commit();
  if (!may_correct(core)) return {};
  std::erase_if(replaced_, [&](const auto& old) { return now > old.second; });
  std::vector<member_change> changes;
  for (const auto& [id, address] : wanted(core.members())) {
    changes.push_back({member_change::action::update, *core.members().find_member(id)});
    changes.back().who.address = address;
  }
  return changes;
}

CONFMAN_DECL bool moved_members::due(const raft_core& core) const {
  return !core.change_under_way() && may_correct(core) && !wanted(core.members()).empty();
}

CONFMAN_DECL std::map<node_id, std::string> moved_members::wanted(const configuration& members) const {
  std::map<node_id, std::string> new_addresses;
  for (const auto& [id, seen] : heard_) {
    const member* known = members.find_member(id);
    if (known && known->incarnation && seen.corrects(*known) && replaced_.count({id, seen.address}) == 0)
      new_addresses.emplace(id, seen.address);
  }
  while (drop_doubles(members, new_addresses)) {
  }
  return new_addresses;
}

CONFMAN_DECL void moved_members::follow(const configuration& members, tick_count until) {
  for (const member& old : listed_) {
    const member* known = members.find_member(old.id);
    if (known && known->address == old.address) continue;
    const auto seen = heard_.find(old.id);
    const bool has_moved = known != nullptr && seen != heard_.end() && seen->second.address == known->address;
    // The transport reports a sighting only once, and may have done so before this change was committed.
    if (!known || seen == heard_.end() || seen->second.listed != known->address) heard_.erase(old.id);
    // A member that has moved by itself may move back. Only an address that is left twice suggests flapping,
    // so the first departure is recorded without an id, and prevents nothing.
    if (has_moved && replaced_.insert_or_assign({node_id(), old.address}, until).second) continue;
    // A snapshot may have hidden a removal, so only a member that may have kept its data directory counts as
    // changed by an operator. Reverting such a change would do more harm than a late correction.
    if (known && known->incarnation && (!old.incarnation || known->incarnation == old.incarnation))
      replaced_[{old.id, old.address}] = until;
  }
  listed_.clear();
  for (const node_id id : members.ids()) listed_.push_back(*members.find_member(id));
}

CONFMAN_DECL bool moved_members::drop_doubles(const configuration& members,
                                              std::map<node_id, std::string>& new_addresses) {
  const auto next = [&](node_id id) -> const std::string& {
    const auto found = new_addresses.find(id);
    // NOLINTNEXTLINE(clang-analyzer-core.uninitialized.UndefReturn): the id comes from `members`
    return found == new_addresses.end() ? members.find_member(id)->address : found->second;
  };
  std::vector<node_id> double_ones;
  for (const auto& [id, address] : new_addresses)
    for (const node_id other : members.ids())
      if (other != id && next(other) == address) double_ones.push_back(id);
  for (const node_id id : double_ones) new_addresses.erase(id);
  return !double_ones.empty();
}

}  // namespace confman::detail
