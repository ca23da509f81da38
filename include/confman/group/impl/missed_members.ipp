#pragma once

#include "confman/group/missed_members.hpp"

namespace confman {

CONFMAN_DECL failure missed_members::explain(const raft_core& core, const detail::founding_guard& founding,
                                             tick_count now) const {
  if (failure abstains = founding.explain()) return abstains;
  const configuration& members = core.members();
  const tick_count patience = 4 * tick_count{core.options().election_ticks};
  const std::vector<member> missed = silent(members, core.options().self, now, patience);
  if (missed.empty() || core.leader()) return {};
  const std::string names = names_of(missed);
  const auto refuses = [&](const member& m) {  // it does so each time that this node calls
    const auto at = refused_.find(m.id);
    return at != refused_.end() && now - at->second <= 5 * patience;
  };
  if (std::any_of(missed.begin(), missed.end(), refuses))
    return {errc::no_leader,
            "no leader: the running members reject this process, because it isn't in their member list. If "
            "this process was removed, stop it, or rejoin with options.join and an empty directory. If it "
            "was never a member, add it to the cluster"};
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
  return {errc::no_leader,
          "no leader: a majority of the voters must run and reach each other, but " + names +
              (missed.size() == 1 ? " is unreachable; start it" : " are unreachable; start them") +
              ". If a majority is permanently lost, recover_lost_majority() (confman/restore.hpp) creates a "
              "new cluster from this member's data"};
}

CONFMAN_DECL failure missed_members::report(const raft_core& core, const detail::founding_guard& founding,
                                            tick_count now) {
  if (core.leader() || !core.members().is_voter(core.options().self)) {
    next_ = 0;
    return {};
  }
  if (next_ == 0) next_ = now + first_report * core.options().election_ticks;
  if (now < next_) return {};
  next_ = now + later_reports * core.options().election_ticks;
  return explain(core, founding, now);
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

}  // namespace confman
