// Templates of the world that several of its files use.
#pragma once

#include <algorithm>

#include "calls.hpp"
#include "confman/sim/world.hpp"

namespace confman::sim {

using namespace detail;

template <class Done>
bool world::run_until(micros end, Done&& done) {
  // A world that does this much in its time is one that goes round in circles.
  constexpr std::uint64_t limit = 20'000'000;
  for (;;) {
    const micros next = shared_.time.empty() ? never : shared_.time.next_at();
    // A decision comes before all events of its microsecond. Then a run that carries out a list of them has
    // the same order as the one that they were drawn in, whose queue of events doesn't know of them either.
    const micros decision_at = next_decision();
    if (decision_at <= next && decision_at <= end) {
      shared_.time.wait_until(decision_at);
      shared_.log.at(shared_.time.now());
      decide();
      continue;
    }
    if (next > end || next == never) break;
    const event e = shared_.time.take();
    shared_.log.at(shared_.time.now());
    dispatch(e);
    lock_users_.check();
    if (done()) return true;
    if (shared_.time.taken() > limit) shared_.log.fail(invariant::liveness, "millions of events and no end");
  }
  shared_.time.wait_until(end);
  shared_.log.at(end);
  return false;
}

// Majorities of its voters are on the disks that they are bound to, and one of these may stand for election.
// Only nodes that `counts` says count.
template <class Counts>
bool world::can_decide(const configuration& c, Counts&& counts) const {
  for (const auto* voters : {&c.incoming, &c.outgoing}) {
    std::size_t live = 0;
    bool stands = false;
    for (const member& m : *voters) {
      const node& n = *nodes_[m.id.value() - 1];
      if (!counts(n) || n.forgetful() || n.incarnation() != m.incarnation) continue;
      ++live;
      stands = stands || m.priority != 0;
    }
    if (!voters->empty() && (2 * live <= voters->size() || !stands)) return false;
  }
  return true;
}

// Whether `holds(configuration)` is true for what the changes that wait at a leader would make of its
// members, each alone and all of them, after `first`: they begin without being asked for again.
template <class Holds>
bool world::for_waiting_changes(Holds&& holds, std::span<const member_change> first) const {
  return std::all_of(nodes_.begin(), nodes_.end(), [&](const auto& n) {
    if (!n->leads()) return true;
    const configuration base = apply_changes(n->core().members(), first);
    configuration all = base;
    for (const change_call& c : changes_) {
      if (c.at() != n.get() || c.what != cluster_operation::action::change_members) continue;
      all = apply_changes(std::move(all), c.changes);
      if (!holds(apply_changes(base, c.changes)) || !holds(all)) return false;
    }
    return true;
  });
}

}  // namespace confman::sim
