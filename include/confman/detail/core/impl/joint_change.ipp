#pragma once

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "confman/api/core/joint_change.hpp"

namespace confman::detail {

inline std::string member_name(node_id id) {
  return "member " + std::to_string(id.value());
}

// Where `id` is in a list sorted by id, or would be.
template <class List>
auto place_of(List& list, node_id id) {
  return std::lower_bound(list.begin(), list.end(), id,
                          [](const member& m, node_id wanted) { return m.id < wanted; });
}

inline bool in_list(const std::vector<member>& list, node_id id) {
  const auto at = place_of(list, id);
  return at != list.end() && at->id == id;
}

inline void put_member(std::vector<member>& list, const member& m) {
  const auto at = place_of(list, m.id);
  if (at == list.end() || at->id != m.id) list.insert(at, m);
}

inline void drop_member(std::vector<member>& list, node_id id) {
  const auto at = place_of(list, id);
  if (at != list.end() && at->id == id) list.erase(at);
}

inline void apply_change(configuration& c, const member_change& change) {
  const node_id id = change.who.id;
  if (!id) return;
  if (change.what == member_change::action::update) {
    for (auto* list : {&c.incoming, &c.outgoing, &c.learners, &c.learners_next}) {
      const auto at = place_of(*list, id);
      if (at == list->end() || at->id != id) continue;
      if (!change.who.address.empty()) at->address = change.who.address;
      at->priority = change.who.priority;
    }
    return;
  }
  const member* known = c.find_member(id);
  const member who = known ? *known : change.who;
  for (auto* list : {&c.incoming, &c.learners, &c.learners_next}) drop_member(*list, id);
  if (change.what == member_change::action::add_voter) put_member(c.incoming, who);
  if (change.what == member_change::action::add_learner)
    put_member(in_list(c.outgoing, id) ? c.learners_next : c.learners, who);
}

// How many ids vote on one side only.
inline std::size_t voters_that_differ(const configuration& a, const configuration& b) {
  const auto missing = [](const std::vector<member>& from, const std::vector<member>& in) {
    return static_cast<std::size_t>(
        std::count_if(from.begin(), from.end(), [&](const member& m) { return !in_list(in, m.id); }));
  };
  return missing(a.incoming, b.incoming) + missing(b.incoming, a.incoming);
}

inline failure no_voter_left() {
  return {errc::last_voter,
          "membership change: no voter would be left; add another voter first, or in the same change"};
}

inline failure change_while_joint() {
  return {errc::bad_change,
          "membership change: another change is in its joint consensus phase; retry after that phase ends"};
}

// The lowest id with more than one change, or 0.
inline node_id named_twice(std::span<const member_change> changes) {
  std::vector<node_id> ids;
  for (const member_change& change : changes) ids.push_back(change.who.id);
  std::sort(ids.begin(), ids.end());
  const auto at = std::adjacent_find(ids.begin(), ids.end());
  return at == ids.end() ? node_id{} : *at;
}

// One change by itself, against the members there are.
inline failure check_change(const configuration& current, const member_change& change) {
  using action = member_change::action;
  const node_id id = change.who.id;
  if (!id) return {errc::bad_change, "membership change: 0 is not a valid member id; ids start at 1"};
  if (change.who.address.size() > max_address_bytes)
    return {errc::bad_change, "membership change: the address of " + member_name(id) + " has " +
                                  std::to_string(change.who.address.size()) + " bytes, but the limit is " +
                                  std::to_string(max_address_bytes) + "; specify it as host:port"};
  if (change.what == action::add_voter && in_list(current.incoming, id))
    return {errc::already_a_member,
            "add voter: " + member_name(id) +
                " is a voter already; use another id, or update this member's address or priority"};
  if (change.what == action::add_learner && in_list(current.learners, id))
    return {errc::already_a_member,
            "add learner: " + member_name(id) +
                " is a learner already; use another id, or update this member's address or priority"};
  if (change.what == action::remove && !current.contains(id))
    return {errc::not_a_member, "remove: there is no " + member_name(id) + "; see the list of members"};
  if (change.what == action::update && !current.contains(id))
    return {errc::not_a_member, "update: there is no " + member_name(id) + "; add it first"};
  return {};
}

// Of two members at one address, one would never be reached. A newcomer's address must be free before the
// change as well.
inline failure check_address(const configuration& current, const configuration& after,
                             const member_change& change) {
  const member& who = change.who;
  const bool newcomer = !current.contains(who.id);
  if (who.address.empty() || change.what == member_change::action::remove) return {};
  if (!newcomer && change.what != member_change::action::update) return {};
  for (const configuration* c : {&after, newcomer ? &current : &after})
    for (const node_id id : c->ids())
      if (id != who.id && c->find_member(id)->address == who.address)
        return {errc::bad_address, "membership change: " + who.address + " is already the address of " +
                                       member_name(id) + "; give " + member_name(who.id) +
                                       " its own address, or remove the other member first"};
  return {};
}

inline failure broken(int invariant, node_id id, const char* what) {
  return {
      errc::bad_change,
      "the member list is invalid and must be corrected (see confman/api/core/configuration.hpp, invariant " +
          std::to_string(invariant) + "): " + (id ? member_name(id) + " " : std::string()) + what};
}

// Invariant 1: order, and no id twice.
inline failure check_list(const std::vector<member>& list) {
  node_id last;
  for (const member& m : list) {
    if (!m.id) return broken(1, {}, "a member's id is 0");
    if (!(last < m.id)) return broken(1, m.id, "appears twice in one list, or the list isn't sorted by id");
    last = m.id;
  }
  return {};
}

CONFMAN_DECL failure check_configuration(const configuration& c) {
  if (c.incoming.empty()) return detail::broken(1, {}, "there is no voter");
  for (const auto* list : {&c.incoming, &c.outgoing, &c.learners, &c.learners_next})
    if (failure bad = detail::check_list(*list)) return bad;
  if (!c.joint() && c.auto_leave)
    return detail::broken(2, {}, "auto_leave is set, but no joint membership change is in progress");
  for (const member& m : c.learners)
    if (c.is_voter(m.id)) return detail::broken(3, m.id, "is both a learner and a voter");
  for (const auto* list : {&c.outgoing, &c.learners_next})
    for (const member& m : *list)
      if (const member* first = c.find_member(m.id); first && *first != m)
        return detail::broken(
            3, m.id, "has a different data directory, address or priority in the old and new voter lists");
  for (const member& m : c.learners_next) {
    if (!detail::in_list(c.outgoing, m.id))
      return detail::broken(4, m.id, "is due to become a learner, but is not in the old voter list");
    if (detail::in_list(c.incoming, m.id))
      return detail::broken(4, m.id, "is due to become a learner, but is in the new voter list");
  }
  return {};
}

CONFMAN_DECL failure check_changes(const configuration& current, std::span<const member_change> changes) {
  if (current.joint()) return detail::change_while_joint();
  if (changes.empty())
    return {errc::bad_change, "the membership change is empty; specify at least one member to change"};
  if (const node_id twice = detail::named_twice(changes))
    return {errc::bad_change, "membership change: " + detail::member_name(twice) +
                                  " is listed twice; list each member only once, with its final state"};
  for (const member_change& change : changes)
    if (failure bad = detail::check_change(current, change)) return bad;
  const configuration after = apply_changes(current, changes);
  if (after.incoming.empty()) return detail::no_voter_left();
  if (std::all_of(after.incoming.begin(), after.incoming.end(),
                  [](const member& m) { return m.priority == 0; }))
    return {errc::bad_change,
            "membership change: every voter would have priority 0, so no leader could be elected; give " +
                detail::member_name(after.incoming.front().id) + " or another voter a higher priority"};
  for (const member_change& change : changes)
    if (failure bad = detail::check_address(current, after, change)) return bad;
  return {};
}

CONFMAN_DECL configuration apply_changes(configuration base, std::span<const member_change> changes) {
  for (const member_change& change : changes) detail::apply_change(base, change);
  return base;
}

CONFMAN_DECL result<configuration> enter_joint_leniently(const configuration& current,
                                                         std::span<const member_change> changes,
                                                         bool auto_leave) {
  if (current.joint()) return detail::change_while_joint();
  if (current.incoming.empty())
    return failure(errc::bad_change,
                   "membership change: joint consensus needs an existing voter; add the first voter in a "
                   "separate change");
  configuration next = current;
  next.outgoing = current.incoming;
  next.auto_leave = auto_leave;
  next = apply_changes(std::move(next), changes);
  if (next.incoming.empty()) return detail::no_voter_left();
  return next;
}

CONFMAN_DECL result<configuration> change_one_leniently(const configuration& current,
                                                        std::span<const member_change> changes) {
  if (current.joint()) return detail::change_while_joint();
  configuration next = apply_changes(current, changes);
  if (next.incoming.empty()) return detail::no_voter_left();
  if (const std::size_t differ = detail::voters_that_differ(current, next); differ > 1)
    return failure(errc::bad_change, "membership change: " + std::to_string(differ) +
                                         " voters would change at once, which needs joint consensus; use a "
                                         "joint change, or change one voter at a time");
  return next;
}

CONFMAN_DECL result<configuration> enter_joint(const configuration& current,
                                               std::span<const member_change> changes, bool auto_leave) {
  if (failure bad = check_changes(current, changes)) return bad;
  return enter_joint_leniently(current, changes, auto_leave);
}

CONFMAN_DECL result<configuration> change_one(const configuration& current,
                                              std::span<const member_change> changes) {
  if (failure bad = check_changes(current, changes)) return bad;
  return change_one_leniently(current, changes);
}

CONFMAN_DECL result<configuration> leave_joint(const configuration& joint) {
  if (!joint.joint())
    return failure(errc::bad_change,
                   "can't leave joint consensus: no joint membership change is in progress");
  configuration next = joint;
  for (const member& m : joint.learners_next) detail::put_member(next.learners, m);
  next.outgoing.clear();
  next.learners_next.clear();
  next.auto_leave = false;
  return next;
}

}  // namespace confman::detail
