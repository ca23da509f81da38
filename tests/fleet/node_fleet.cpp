#include <algorithm>
#include <string>

#include "fleet/node.hpp"

namespace fleet_sim {

node_fleet::node_fleet(world& in) : w_(in), net_(in.net), random_(in.random) {
  w_.current = &w_.judge.found("shop");
  w_.settings.auto_join = true;
  w_.settings.request_timeout = in_ms(random_.pick(2 * second, 5 * second));
  for (const machine* const each : w_.first_machines_) {
    w_.addresses.push_back(each->address);
    w_.settings.members[w_.addresses.size()] = each->address;
  }
  for (machine* const each : w_.first_machines_)
    add_machine(*each, w_.lists ? random_.pick(1, 1, 1, 2) : random_.pick(1, 1, 2, 3));
  w_.next_fault_ = UINT64_MAX;
  w_.observe();
}

// The processes refer to the machines.
node_fleet::~node_fleet() {
  net_.halted = true;
  for (node_machine& each : machines_) each.lose_power();
}

node_machine& node_fleet::add_machine(machine& on, std::uint64_t processes) {
  node_machine& added = machines_.emplace_back(w_.add_member(*w_.current, on, machines_.size() + 1));
  added.list = w_.settings.members;
  for (; processes > 0; --processes) {
    auto made = std::make_unique<node_site>(w_, net_.add_machine(), added);
    made->down_until = random_.below(second);
    added.sites.push_back(made.get());
    w_.others_.push_back(std::move(made));
  }
  return added;
}

void node_fleet::note(const node_machine& on, std::string_view event) {
  net_.trace(on.member.host, "operator: {}", event);
  w_.judge.count(event);
}

// --- the passing of time

void node_fleet::pass(micros time) {
  for (const micros end = net_.now() + time; net_.now() < end && !net_.halted; net_.run(100 * ms)) {
    for (node_machine& each : machines_) supervise(each);
    on_step();
  }
}

void node_fleet::await(micros limit, const std::function<shortfall()>& lacks) {
  for (const micros end = net_.now() + limit; !net_.halted; pass(200 * ms)) {
    const shortfall left = lacks();
    if (left.what.empty()) return;
    if (net_.now() >= end)
      w_.judge.fail(left.which, fmt::format("after {} s, {}", limit / second, left.what));
  }
}

shortfall node_fleet::find(const node_machine& on, invariant which, std::string_view what,
                           const std::function<bool(const node_site&)>& passes) {
  for (const node_site* const each : on.sites)
    if (!each->running || each->leaving || !each->has_started || !passes(*each))
      return {which, fmt::format("{} on {} {}, and its member is {}", each->host.address,
                                 on.member.host.address, what, to_string(each->state))};
  return {};
}

void node_fleet::supervise(node_machine& on) {
  if (net_.now() >= on.ill_until) {
    on.member.disk.stop_failing();
    on.denies_access = false;
    on.member.host.side = std::max(on.member.host.side, 0);
    if (!on.sealed.empty()) on.holder->stop([] {});
  }
  for (node_site* const each : on.sites)
    if (net_.now() >= on.ill_until && each->needs_restart && each != on.holder) each->stop([] {});
  for (node_site* const each : on.sites)
    if (!on.is_held && net_.now() >= each->down_until) each->start();
  const member_site* const leader = on.change == operator_change::none ? nullptr : w_.leader();
  if (leader && !has_changed(on, on.change, *leader))
    w_.judge.fail(invariant::change_stands, on.member.host.address + " has undone the operator's change");
}

void node_fleet::stop(node_machine& on) {
  on.is_held = true;
  for (node_site* const each : on.sites) each->stop([] {});
  await(20 * second, [&]() -> shortfall {
    const bool runs =
        std::any_of(on.sites.begin(), on.sites.end(), [](const site* p) { return bool(p->running); });
    return {invariant::progress, runs ? on.member.host.address + " does not stop" : ""};
  });
}

void node_fleet::start_and_wait(node_machine& on) {
  on.is_held = false;
  await(40 * second, [&] {
    return find(on, invariant::deployment, "is not ready", [](const node_site& p) { return p.is_ready; });
  });
}

void node_fleet::finish() {
  w_.healing = true;
  await(40 * second, [this] { return w_.lacks(); });
}

// --- the members

bool node_fleet::votes(const node_machine& on) {
  if (!on.member.raft || on.member.leaving || on.member.raft->raft().failed()) return false;
  const raft_core& core = on.member.raft->core();
  return core.members().is_voter(id_of(on)) &&
         core.members().find_member(id_of(on))->incarnation == core.options().incarnation;
}

const member_site* node_fleet::idle_leader() const {
  const member_site* const leader = w_.leader();
  return leader && !leader->raft->core().change_under_way() ? leader : nullptr;
}

bool node_fleet::has_changed(const node_machine& on, operator_change how, const member_site& leader) {
  const configuration& members = leader.raft->core().members();
  return how == operator_change::removal ? !members.contains(id_of(on)) : !members.is_voter(id_of(on));
}

void node_fleet::propose(const member_site& leader, member_change::action what, const node_machine& on) {
  leader.raft->operate(cluster_operation::action::change_members,
                       {{what, {id_of(on), {}, on.member.host.address}}});
}

void node_fleet::change_members(node_machine& on, operator_change how) {
  const bool removes = how == operator_change::removal;
  note(on, removes ? "removals" : "demotions");
  await(20 * second, [&]() -> shortfall {
    const member_site* const leader = idle_leader();
    if (leader && has_changed(on, how, *leader)) return {};
    if (leader)
      propose(*leader, removes ? member_change::action::remove : member_change::action::add_learner, on);
    return {invariant::progress, "the operator's change is not committed"};
  });
  on.change = how;
}

void node_fleet::reverse_change(const member_site& leader, const node_machine& on) {
  if (has_changed(on, operator_change::removal, leader))
    propose(leader, member_change::action::add_learner, on);
  else if (has_changed(on, operator_change::demotion, leader))
    propose(leader, member_change::action::add_voter, on);
}

}  // namespace fleet_sim
