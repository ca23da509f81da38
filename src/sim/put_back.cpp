#include <algorithm>
#include <string>

#include "calls.hpp"
#include "confman/sim/world.hpp"
#include "node_sets.hpp"
#include "world_templates.hpp"

// Directories that are put back to an earlier image: what was promised since is forgotten there, and nobody
// can prevent that the forgetful go on together. What must not happen is that nobody says so.

namespace confman::sim {

using namespace detail;

// Draws the voters whose directories are put back: never all of them.
std::optional<decision> world::draw_put_back() {
  if (replays_) {
    const auto found = std::find_if(script_.begin(), script_.end(),
                                    [](const decision& d) { return d.kind == decision_kind::put_back; });
    return found == script_.end() ? std::nullopt : std::optional(*found);
  }
  const node* l = leader();
  if ((shared_.plan.faults & fault::put_back) == 0 || applications_.used() || !l) return {};
  const std::vector<member>& voters = l->core().members().incoming;
  if (voters.size() < 2) return {};
  decision d = new_decision(decision_kind::put_back, *l);
  const std::size_t first = dice_.below(voters.size());
  const std::uint64_t count = dice_.between(1, std::min<std::uint64_t>(3, voters.size() - 1));
  d.node = 0;
  for (std::uint64_t i = 0; i < count; ++i)
    d.nodes = static_cast<node_set>(d.nodes | 1u << voters[(first + i) % voters.size()].id.value());
  return d;
}

void world::write_late(dice& own) {
  node* at = pick_running(own);
  if (!at) return;
  late_write& w = late_writes_.emplace_back(late_writes_.size());
  command_view command;
  command.kind = command_kind::put;
  command.key = command.value = w.key;
  command.author = at->id();
  command.timestamp = static_cast<std::int64_t>(shared_.time.now());
  w.command = encode(command);
  w.deadline = at->now() + 4 * shared_.plan.election_ticks;
  at->submit(static_cast<write_operation&>(w));
  after(*at);
}

void world::write_for_a_while(dice& own, std::uint64_t writes) {
  for (std::uint64_t i = 0; i < writes; ++i) {
    write_late(own);
    run_until(shared_.time.now() + 1 + own.below(shared_.plan.election_timeout() / 2), [] { return false; });
  }
}

// Every member has the leader's history, or somebody has said that something is wrong. A change that was
// under way may have added a member that no process runs for.
bool world::agreed() {
  if (std::any_of(nodes_.begin(), nodes_.end(), [](const auto& n) { return static_cast<bool>(n->said()); }))
    return true;
  const node* l = leader();
  return l && std::all_of(nodes_.begin(), nodes_.end(), [&](const auto& n) {
           if (!in_use_[n->id().value()] || !l->core().members().contains(n->id())) return true;
           return n->up() && n->core().applied() == l->core().log().last_index() &&
                  n->core().log().last_hash() == l->core().log().last_hash();
         });
}

// Returns whether agreed() became true in time. A snapshot in the smallest pieces needs five times as long.
bool world::await_agreement() {
  const auto within = [this](micros timeouts) {
    return run_until(shared_.time.now() + timeouts * shared_.plan.election_timeout(),
                     [this] { return agreed(); });
  };
  return within(200) || (has_slow_snapshots() && within(800));
}

// Every member is there, with all that it has promised.
bool world::sound(const configuration& members) const {
  const std::vector<node_id> ids = members.ids();
  return !members.joint() && std::all_of(ids.begin(), ids.end(), [&](node_id id) {
    const node& n = *nodes_[id.value() - 1];
    return n.up() && !n.forgetful() && members.find_member(id)->incarnation == n.incarnation();
  });
}

// An image is taken, the cluster goes on, some get that image back, and for a while see each other alone.
bool world::put_back(const decision& d) {
  const auto back = [&](node_id id) { return (d.nodes >> id.value() & 1) != 0; };
  const auto is_back = [&](const member& m) { return back(m.id); };
  const node* l = leader();
  if (!l || !sound(l->core().members())) return false;
  const std::vector<member>& voters = l->core().members().incoming;
  // Somebody must be left who knows better.
  if (std::none_of(voters.begin(), voters.end(), is_back) ||
      std::all_of(voters.begin(), voters.end(), is_back))
    return false;
  const bool forked = detail::is_majority(voters, d.nodes);
  // From here on two histories are possible, and only what is said of them counts.
  shared_.judge.retire();
  quorum_.clear();
  dice own(d.seed);
  for (const auto& n : nodes_)
    if (back(n->id())) n->keep_image();
  write_for_a_while(own, own.between(1, 10));
  if (!await_agreement())
    shared_.log.fail(invariant::liveness,
                     "the members don't agree, although nothing was put back yet" + describe_nodes());
  for (const auto& n : nodes_)
    if (back(n->id()) && n->up()) lose_history(*n, own);
  for (const auto& n : nodes_) {
    for (const auto& other : nodes_) {
      if (back(n->id()) == back(other->id())) continue;
      shared_.net.cut(n->id(), other->id());
    }
  }
  const std::uint64_t installed = shared_.counts[counted::snapshots_installed];
  write_for_a_while(own, own.below(16));
  heal_network();
  write_for_a_while(own, own.below(6));
  // A connection ends with the process that had it: the others notice, at their next heartbeat at the latest.
  for (const auto& n : nodes_)
    for (const auto& other : nodes_)
      if (back(n->id()) && other != n && other->up()) other->unreachable(n->id());
  await_agreement();
  check_history(forked, shared_.counts[counted::snapshots_installed] != installed);
  return true;
}

void world::lose_history(node& n, dice& own) {
  shared_.counts.add(counted::put_back_disks);
  n.crash(survival::all, own.next());
  n.put_back();
  shared_.time.schedule(1 + own.below(2 * shared_.plan.election_timeout()),
                        {event_kind::restart, static_cast<std::uint8_t>(n.id().value()), 0, 0});
}

// Each write that was acknowledged is there, or a member has stopped and said so. `forked`: a majority was
// put back, which is the loss of a majority. Then there may be two histories that have no place in common any
// more, or a snapshot of one may have replaced the other, which nobody can compare with it: of these nothing
// is asked.
void world::check_history(bool forked, bool replaced) {
  const auto said = [](const auto& n) { return static_cast<bool>(n->said()); };
  if (std::any_of(nodes_.begin(), nodes_.end(), said)) return shared_.counts.add(counted::lost_histories);
  if (forked && (replaced || !agreed())) return;
  if (!agreed())
    shared_.log.fail(
        invariant::liveness,
        "after some directories were put back the members don't agree, and none says why" + describe_nodes());
  for (const auto& n : nodes_) {
    if (!n->up() || !belongs(*n)) continue;  // see agreed()
    for (const late_write& w : late_writes_)
      if (w.acknowledged && !n->map().read().get(w.key))
        shared_.log.fail(invariant::no_lost_acknowledgement,
                         "after some directories were put back node " + std::to_string(n->id().value()) +
                             " lacks " + w.key + ", which was acknowledged, and nobody says so" +
                             describe_nodes());
  }
}

}  // namespace confman::sim
