#include <algorithm>

#include "confman/sim/world.hpp"
#include "node_sets.hpp"

// Situations that need several things in a row, and so would hardly ever come about by themselves.

namespace confman::sim {

using namespace detail;

// Nodes in `side` and the others no longer hear each other.
decision world::part(const node& at, node_set side, cut_shape shape) {
  decision d = new_decision(decision_kind::partition, at);
  d.shape = shape;
  for (std::uint64_t a = 1; a <= nodes_.size(); ++a)
    for (std::uint64_t b = a + 1; b <= nodes_.size(); ++b)
      if (detail::in(side, node_id(a)) != detail::in(side, node_id(b))) detail::cut_both(d, a, b);
  return d;
}

// A joint configuration that only its leader and the new voters know of: the old ones may elect another
// leader, and what the new ones say makes no read of the first one fresh.
void world::react_to_change(const node& leader) {
  const raft_core& core = leader.core();
  const std::pair<term_t, log_index> now{core.term(), core.members_at()};
  if (!core.members().joint() || core.members_at() <= core.commit() || now == seen_change_) return;
  seen_change_ = now;
  if ((shared_.plan.faults & fault::split_change) == 0 || !dice_.chance(600)) return;
  const configuration& members = core.members();
  node_set side = detail::with(0, leader.id());
  for (const bool old : {false, true})
    for (const member& m : members.incoming)
      if ((configuration::find(members.outgoing, m.id) != nullptr) == old &&
          !detail::is_majority(members.incoming, side))
        side = detail::with(side, m.id);
  if (!detail::is_majority(members.outgoing, static_cast<node_set>(~side))) return;
  const micros timeout = shared_.plan.election_timeout();
  decision apart = part(leader, side, cut_shape::change);
  ++apart.at;
  apart.length = dice_.between(4, 8) * timeout;
  defer(apart);
  // It doesn't notice how long it was alone, and is asked at once when it goes on.
  decision sleeps = new_decision(decision_kind::pause, leader);
  sleeps.at += 2 + dice_.below(timeout / 2);
  sleeps.length = timeout + dice_.below(2 * timeout);
  defer(sleeps);
}

// A snapshot is asked for just before a newer one has arrived: it is ready after that.
void world::react_to_last_piece(const node& n) {
  if ((shared_.plan.faults & fault::late_snapshot) == 0 || !dice_.chance(300)) return;
  decision d = new_decision(decision_kind::snapshot, n);
  ++d.at;
  d.count = dice_.between(2, 20) * shared_.plan.election_ticks;
  defer(d);
}

// A follower passes writes on to its leader, from which the others take them and commit them only under the
// next one. What the old leader hears of them is a snapshot, and the follower hears of it alone.
void world::draw_go_between() {
  const node* l = leader();
  if (!l || l->core().members().joint()) return;
  const std::vector<node_id> ids = l->core().members().ids();
  const std::size_t first = dice_.below(ids.size());
  for (std::size_t i = 0; i < ids.size(); ++i) {
    const node& asks = *nodes_[ids[(first + i) % ids.size()].value() - 1];
    const node_set both = detail::with(detail::with(0, l->id()), asks.id());
    if (&asks == l || !asks.up() || asks.paused()) continue;
    if (detail::is_majority(l->core().members().incoming, static_cast<node_set>(~both)))
      return go_between(*l, asks, both);
  }
}

void world::go_between(const node& leader, const node& asks, node_set both) {
  const scenario& plan = shared_.plan;
  const micros timeout = plan.election_timeout();
  const micros passed_on = 4 * (plan.latency + plan.jitter + plan.pump_delay) +
                           2 * (plan.append_time + plan.sync_time) + dice_.below(timeout / 8);
  const micros alone = passed_on + timeout + dice_.below(timeout);
  const micros goes_on = alone + timeout / 2 + dice_.below(timeout);
  const auto later = [&](decision d, micros after) {
    d.at += after;
    defer(d);
  };
  // The others hear the leader, which doesn't hear that they have its entries.
  decision apart = part(leader, both, cut_shape::go_between);
  apart.length = goes_on + timeout;
  decision heard = apart;
  heard.links[leader.id().value()] = 0;
  perform(heard);
  decision writes = new_decision(decision_kind::write, asks);
  writes.count = dice_.between(1, 4);
  later(writes, 1);
  later(apart, passed_on);
  decision sleeps = new_decision(decision_kind::pause, asks);
  sleeps.length = goes_on - passed_on;
  later(sleeps, passed_on);
  for (const auto& n : nodes_) {
    if (detail::in(both, n->id()) || !n->up()) continue;
    writes = new_decision(decision_kind::write, *n);
    writes.count = dice_.between(1, 4);
    later(writes, alone - timeout / 4);
    decision snapshot = new_decision(decision_kind::snapshot, *n);
    snapshot.count = 4 * plan.election_ticks;
    later(snapshot, alone - 1);
  }
  decision back = part(asks, detail::with(0, asks.id()), cut_shape::go_between);
  back.links[leader.id().value()] = back.links[asks.id().value()] = 0;
  for (std::uint64_t i = 1; i <= nodes_.size(); ++i)
    if (!detail::in(both, node_id(i))) detail::cut_both(back, asks.id().value(), i);
  back.length = goes_on - alone + timeout;
  later(back, alone);
}

}  // namespace confman::sim
