#pragma once

#include "confman/group/member_changes.hpp"

namespace confman {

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
  return take_in(w.operation->changes);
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
    if (std::optional<failure> outcome = w.at.index ? settle(w) : prepare(w))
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

CONFMAN_DECL failure member_changes::take_in(const std::vector<member_change>& changes) {
  std::vector<member_change> learners;
  for (const member_change& c : changes)
    if (is_newcomer(c)) learners.push_back({member_change::action::add_learner, c.who});
  return learners.empty() ? failure{} : core_.propose_change(learners).error;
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

}  // namespace confman
