#include <algorithm>

#include "confman/sim/world.hpp"
#include "world_templates.hpp"

// The end of the trouble: who is healed, and whether that is enough to go on.

namespace confman::sim {

using namespace detail;

void world::heal_network() {
  shared_.net.heal();
  shared_.log.note(step::heal, node_id{});
}

void world::heal(node& n) {
  n.fuse().disarm();
  n.platter().stop_failing();
  n.stall_until(0);
  armed_[n.id().value()].reset();
  n.freeze_clock(0);
  shared_.addresses.configure(n.id(), true);
  if (!n.up()) n.platter().restore();
  resume(n);
  restart(n);
}

// For whoever reads a failure.
std::string world::describe_nodes() const {
  const auto list = [this](const std::vector<member>& members) {
    std::string text;
    for (const member& m : members)
      text += ' ' + std::to_string(m.id.value()) +
              (!m.incarnation                                             ? "?"
               : m.incarnation == nodes_[m.id.value() - 1]->incarnation() ? ""
                                                                          : "!");
    return text;
  };
  std::string text;
  for (const auto& n : nodes_) {
    text += "\n  node " + std::to_string(n->id().value()) + ": ";
    text += !in_use_[n->id().value()] ? "not in use"
            : !n->up()                ? "down"
            : n->paused()             ? "paused"
            : n->leaving()            ? "leaving"
                                      : "up";
    if (std::find(quorum_.begin(), quorum_.end(), n->id()) != quorum_.end()) text += ", healed";
    if (!n->up()) continue;
    const raft_core& c = n->core();
    text += ", role " + std::to_string(static_cast<int>(c.role())) + ", term " +
            std::to_string(c.term().value()) + ", vote " + std::to_string(c.vote().value()) + ", leader " +
            std::to_string(c.leader().value()) + ", log " + std::to_string(c.log().first_index().value()) +
            " to " + oracle::show(c.log().last()) + ", applied " + std::to_string(c.applied().value()) +
            ", commit " + std::to_string(c.commit().value()) + ", members at " +
            std::to_string(c.members_at().value()) + ":" + list(c.members().incoming) + " |" +
            list(c.members().outgoing) + " | learners" + list(c.members().learners);
  }
  return text;
}

// Half of the worlds heal everything; the others leave a minority broken, which must not matter.
decision world::draw_quorum() {
  decision d;
  d.at = shared_.time.now();
  d.kind = decision_kind::quorum;
  std::vector<node_id> ids;
  for (const auto& n : nodes_)
    if (in_use_[n->id().value()]) ids.push_back(n->id());
  for (std::size_t i = ids.size(); i > 1; --i) std::swap(ids[i - 1], ids[dice_.below(i)]);
  // A leader that is left out, and perhaps still heard, is more interesting.
  if (const node* l = dice_.coin() ? leader() : nullptr)
    std::stable_partition(ids.begin(), ids.end(), [l](node_id id) { return id != l->id(); });
  // As many as must be, and some more.
  std::size_t healed = ids.size();
  if (dice_.coin()) {
    std::vector<bool> in(nodes_.size() + 1);
    for (healed = 0; healed < ids.size() && !sufficient(in); ++healed) in[ids[healed].value()] = true;
    healed = dice_.between(healed, ids.size());
  }
  for (std::size_t i = 0; i < ids.size(); ++i) {
    const auto how = dice_.below(3);
    node_set& set = i < healed ? d.nodes : how == 1 ? d.deaf : d.mute;
    if (i < healed || how != 0) set = static_cast<node_set>(set | 1u << ids[i].value());
  }
  return d;
}

void world::heal_quorum() {
  troubled_ = false;
  shared_.log.note(step::phase, node_id{}, 2);
  shared_.net.calm();
  heal_network();
  decision d;
  d.nodes = static_cast<node_set>(~0u);
  if (quorum_script_) d = *quorum_script_;
  if (!replays_) d = draw_quorum();
  if (!replays_ || quorum_script_) decisions_.push_back(d);
  healed_at_ = shared_.time.now();
  heal_these(d);
}

// All of them, if those in the decision couldn't go on.
void world::heal_these(const decision& d) {
  std::vector<bool> healed(nodes_.size() + 1);
  for (std::size_t i = 1; i <= nodes_.size(); ++i) healed[i] = in_use_[i] && (d.nodes >> i & 1) != 0;
  if (!sufficient(healed)) healed = in_use_;
  for (std::size_t i = 1; i <= nodes_.size(); ++i) {
    if (!in_use_[i]) continue;
    const node_id id(i);
    if (healed[i]) {
      quorum_.push_back(id);
      continue;
    }
    // A node that can be heard could still become a voter, and then the healed nodes would no longer be
    // enough.
    const bool votes = votes_somewhere(id);
    for (const auto& other : nodes_) {
      if (!votes || (d.deaf >> i & 1) == 0) shared_.net.cut(id, other->id());  // it isn't heard
      if (!votes || (d.mute >> i & 1) == 0) shared_.net.cut(other->id(), id);  // it hears nothing
    }
    nodes_[i - 1]->fuse().disarm();
  }
  for (const node_id id : quorum_) heal(*nodes_[id.value() - 1]);
}

// A change that was on its way when the quorum was chosen, and a learner's promotion is one, may make others
// necessary: then all are healed, and what is asked of them begins anew.
void world::keep_quorum(const node& leader) {
  const std::pair<term_t, log_index> now{leader.core().term(), leader.core().members_at()};
  const auto in_use = static_cast<std::size_t>(std::count(in_use_.begin(), in_use_.end(), true));
  if ((quorum_.size() == in_use && !hidden_) || now == judged_) return;
  if (std::count(quorum_.begin(), quorum_.end(), leader.id()) == 0) return;
  judged_ = now;
  std::vector<bool> healed(nodes_.size() + 1);
  for (const node_id id : quorum_) healed[id.value()] = id != hidden_;
  if (sufficient(healed)) return;
  shared_.log.note(step::phase, node_id{}, 5);
  heal_network();
  hidden_ = node_id{};
  for (const auto& n : nodes_) {
    if (!in_use_[n->id().value()] || std::count(quorum_.begin(), quorum_.end(), n->id()) != 0) continue;
    quorum_.push_back(n->id());
    heal(*n);
  }
  healed_at_ = shared_.time.now();
}

bool world::votes_somewhere(node_id id) const {
  return std::any_of(nodes_.begin(), nodes_.end(),
                     [&](const auto& n) { return shared_.judge.members_of(n->id()).is_voter(id); });
}

// Whether these nodes must be able to go on: they are majorities of the newest committed configuration and of
// each that may follow it, on the disks that these are bound to. As long as a configuration isn't committed,
// that on a node left out may be the one that the others need.
bool world::sufficient(const std::vector<bool>& healed) const {
  const oracle& judge = shared_.judge;
  // The first election needs every voter (ADR 2).
  if (!judge.committed_members()) {
    for (unsigned i = 1; i <= shared_.plan.nodes; ++i)
      if (!healed[i]) return false;
    return true;
  }
  const auto majority = [&](const configuration& c) {
    return can_decide(c, [&](const node& n) { return healed[n.id().value()]; });
  };
  return judge.for_possible_members(majority);
}

}  // namespace confman::sim
