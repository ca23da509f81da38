// These steps let a group's leader bring its members and its leadership in line with the shard map.
#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/partition/placement/shard_controller.hpp"
#include "confman/detail/partition/placement/shard_planner.hpp"

namespace confman::detail {

CONFMAN_DECL shard_controller::reconciler& shard_controller::reconciler_of(group_id group) {
  if (reconcilers_.size() <= group.value()) reconcilers_.resize(group.value() + 1);
  std::unique_ptr<reconciler>& s = reconcilers_[group.value()];
  if (!s) s = std::make_unique<reconciler>();
  return *s;
}

CONFMAN_DECL bool shard_controller::willing(node_id host) const {
  return host != self() && works(host) && !groups_.peer(host)->stopping;
}

// Returns the willing and eligible voter with the longest log, or 0. The group id breaks ties.
template <class Eligible>
node_id shard_controller::successor(const hosted_replica& r, Eligible&& eligible) const {
  const std::vector<member>& voters = r.core().members().incoming;
  std::vector<const progress*> best;
  for (const member& m : voters) {
    if (!willing(m.id) || !eligible(m.id)) continue;
    const progress* const p = r.core().progress_of(m.id);
    if (!best.empty() && p->match > best.front()->match) best.clear();
    if (best.empty() || p->match == best.front()->match) best.push_back(p);
  }
  return best.empty() ? node_id{} : best[r.id.group.value() % best.size()]->id;
}

CONFMAN_DECL void shard_controller::change(hosted_replica& r, const member_change& one) {
  controller_change& operation = reconciler_of(r.id.group).change;
  operation.what = cluster_operation::action::change_members;
  operation.changes = {one};
  call(r, operation);
}

CONFMAN_DECL void shard_controller::transfer(hosted_replica& r, node_id to) {
  controller_change& operation = reconciler_of(r.id.group).transfer;
  if (!to || operation.waits) return;
  operation.what = cluster_operation::action::transfer;
  operation.target = to;
  call(r, operation);
}

CONFMAN_DECL void shard_controller::hand_over() {
  groups_.stopping = true;
  groups_.for_each([this](hosted_replica& r) {
    if (r.leads()) transfer(r, successor(r, [](node_id) { return true; }));
  });
}

CONFMAN_DECL void shard_controller::reconcile_all() {
  if (map_.shards.empty() || groups_.stopping) return;
  std::uint32_t filling = 0;
  const auto led = [this](const hosted_replica& r) {
    return r.leads() && !r.is_meta_group() && r.id.generation >= r.oldest_generation
               ? &map_.shards[partition_of(r.id.group)]
               : nullptr;
  };
  groups_.for_each([&](const hosted_replica& r) {
    if (const shard* const wanted = led(r))
      for (const member& m : r.core().members().learners)
        if (shard_planner::stays_on(*wanted, m.id) && works(m.id)) ++filling;
  });
  groups_.for_each([&](hosted_replica& r) {
    const shard* const wanted = led(r);
    if (wanted && (wanted->moving || wanted->leader != self())) reconcile(r, *wanted, filling);
  });
  if (meta_->leads()) reconcile_meta_group();
}

// An earlier leader may have known a newer map than this host, and its steps must not be undone. So a leader
// acts only on a map that it has refreshed in its own term. A failing transfer delays writes, so it is
// retried only after a long pause.
CONFMAN_DECL bool shard_controller::may_reconcile(hosted_replica& r, reconciler& s) {
  const raft_core& core = r.core();
  if (std::exchange(s.term, core.term()) != core.term()) {
    s.ticket = r.is_meta_group() ? 0 : take_ticket();
    s.change.ended = s.transfer.ended = s.proof.ended = false;
    s.pause_until = 0;
  }
  if (std::exchange(s.change.ended, false) && s.change.outcome)
    s.pause_until = groups_.now() + election() / 2;
  if (std::exchange(s.transfer.ended, false) && s.transfer.outcome)
    s.pause_until = groups_.now() + 10 * election();
  if (s.change.waits || s.transfer.waits || s.ticket > fresh_) return false;
  if (groups_.now() >= s.pause_until && core.committed_in_term() && !core.change_under_way() &&
      !core.transferring_to())
    return true;
  waits_ = true;
  return false;
}

// A host that has just returned may fail again, and must catch up. So it gets the leadership a little later.
CONFMAN_DECL void shard_controller::reconcile(hosted_replica& r, const shard& wanted,
                                              std::uint32_t& filling) {
  if (!wanted.moving && !willing(wanted.leader)) return;
  if (!may_reconcile(r, reconciler_of(r.id.group))) return;
  if (wanted.moving && move_replicas(r, wanted, filling)) return;
  const raft_core& core = r.core();
  if (!willing(wanted.leader) || !core.members().is_voter(wanted.leader)) return;
  const progress& transferee = *core.progress_of(wanted.leader);
  if (transferee.heard && transferee.match && core.close_behind(transferee) &&
      groups_.now() - groups_.peer(wanted.leader)->there_since >= election())
    return transfer(r, wanted.leader);
  groups_.busy(r);
  waits_ = true;
}

// Takes the next step of a move. New replicas become learners and then voters. Only then are the old ones
// removed, the faulty ones first. Returns false if the move waits for a faulty host.
CONFMAN_DECL bool shard_controller::move_replicas(hosted_replica& r, const shard& wanted,
                                                  std::uint32_t& filling) {
  using action = member_change::action;
  const configuration& members = r.core().members();
  for (const member& m : members.learners)
    if (!shard_planner::stays_on(wanted, m.id)) return change(r, {action::remove, m}), true;
  bool lacks = false;
  for (const shard_replica& place : wanted.replicas) {
    if (place.leaving || members.is_voter(place.host)) continue;
    lacks = true;
    const member* const host = meta_->core().members().find_member(place.host);
    if (!host || !host->incarnation || !works(place.host)) continue;
    if (!members.contains(place.host)) {
      if (filling >= groups_.options().max_moves) return true;
      ++filling;
    }
    return change(r, {action::add_voter, {place.host, host->incarnation + place.generation}}), true;
  }
  if (lacks) return false;
  const auto stays = [&wanted](node_id id) { return shard_planner::stays_on(wanted, id); };
  const member* goes = nullptr;
  for (const member& m : members.incoming)
    if (!stays(m.id) && m.id != self() && (!goes || !works(m.id))) goes = &m;
  if (goes)
    change(r, {action::remove, *goes});
  else if (stays(self()))
    prove_arrival(r, wanted);
  else
    transfer(r, willing(wanted.leader) ? wanted.leader : successor(r, stays));
  return true;
}

// Old replicas are dropped once the map says that the move is over. A deposed leader must not declare that,
// because its successor may have made one of them a voter, following an older map. If this host still leads
// after it has seen the map, every later leader sees that map too.
CONFMAN_DECL void shard_controller::prove_arrival(hosted_replica& r, const shard& wanted) {
  reconciler& s = reconciler_of(r.id.group);
  if (s.proof.waits) return;
  const bool same = s.has_reached(wanted);
  if (std::exchange(s.proof.ended, false) && same) {
    s.proved = !s.proof.outcome && s.proof_term == r.core().term();
    waits_ = waits_ || !s.proved;
    return;
  }
  if (same && s.proved) return;
  s.arrived = wanted;
  s.proved = false;
  s.proof_term = r.core().term();
  call(r, s.proof);
}

// --- the directory group ---

CONFMAN_DECL void shard_controller::reconcile_meta_group() {
  const std::optional<member_change> next = next_for_meta_group();
  // A learner's acknowledgement does not set `news`, so the next turn looks for it.
  for (const shard_host& h : map_.hosts)
    if (!next && h.state == host_state::leaving && groups_.alive(h.id) && replicas_on(map_, h.id) == 0)
      waits_ = true;
  if (!next || !may_reconcile(*meta_, reconciler_of(meta_group))) return;
  if (next->who.id != self()) return change(*meta_, *next);
  const auto active = [this](node_id id) {
    return map_.find(id) && map_.find(id)->state == host_state::active;
  };
  transfer(*meta_, successor(*meta_, active));
}

// Up to meta_voters active hosts vote. A leaving host is removed once it knows that it has no replica left. A
// host with a stalled disk keeps beating but never confirms that, so the wait is limited.
CONFMAN_DECL std::optional<member_change> shard_controller::next_for_meta_group() const {
  using action = member_change::action;
  const raft_core& core = meta_->core();
  const configuration& hosts = core.members();
  const auto is = [this](const member& m, host_state state) {
    return map_.find(m.id) && map_.find(m.id)->state == state;
  };
  const auto active = [&](const member& m) { return is(m, host_state::active); };
  const auto voters =
      static_cast<std::size_t>(std::count_if(hosts.incoming.begin(), hosts.incoming.end(), active));
  for (const member& m : hosts.learners) {
    if (active(m) && works(m.id) && voters < groups_.options().meta_voters)
      return member_change{action::add_voter, m};
    if (is(m, host_state::leaving) && replicas_on(map_, m.id) == 0 &&
        (!groups_.alive(m.id) || core.progress_of(m.id)->match.value() >= revision_ ||
         groups_.now() - followed_at_ >= 10 * election()))
      return member_change{action::remove, m};
  }
  const member* spare = nullptr;
  for (const member& m : hosts.incoming) {
    if (!map_.find(m.id) || voters == 0) continue;
    const bool too_many = voters > groups_.options().meta_voters && m.id != self();
    if ((!active(m) || too_many) && (!spare || !groups_.alive(m.id))) spare = &m;
  }
  if (spare) return member_change{action::add_learner, *spare};
  return std::nullopt;
}

}  // namespace confman::detail
