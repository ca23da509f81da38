#include "sim/partitions/operator.hpp"

#include <algorithm>

namespace confman::sim::detail::partitions {

static std::vector<node_id> active_hosts(const shard_map& map) {
  std::vector<node_id> active;
  for (const shard_host& h : map.hosts)
    if (h.state == host_state::active) active.push_back(h.id);
  return active;
}

machine* cluster_operator::any_host() {
  std::vector<machine*> good;
  for (machine& m : hosts_)
    if (m.takes_calls() && stays(m) && m.was_ready() && m.own_host().partitions() != 0) good.push_back(&m);
  return good.empty() ? nullptr : good[dice_.below(good.size())];
}

// A group of two voters doesn't survive the loss of one, so no host leaves where one may be lost.
bool cluster_operator::may_lose_host() const {
  return (stage_.p.troubles & deaths) != 0 && stage_.p.founders >= 3 && stage_.p.host.replicas >= 3;
}

void cluster_operator::add_host() {
  std::vector<node_id> contacts;
  for (const machine& m : hosts_)
    if (stays(m) && m.was_ready()) contacts.push_back(m.id());
  if (contacts.empty()) return;
  stage_.count("hosts that joined");
  hosts_.emplace_back(stage_, net_, node_id(hosts_.size() + 1), std::move(contacts)).start();
}

void cluster_operator::change_something() {
  using action = shard_change::action;
  machine* const on = any_host();
  if (!on) return;
  if (hosts_.size() < stage_.p.founders + stage_.p.newcomers && dice_.chance(250)) return add_host();
  const shard_map& map = on->own_host().shards();
  const auto some_host = [&] { return map.hosts[dice_.below(map.hosts.size())].id; };
  shard_change change;
  change.what = dice_.pick(action::move, action::move, action::move, action::move, action::move, action::lead,
                           action::drain, action::resume, action::remove, action::rebalance, action::cancel);
  change.partition = static_cast<partition_id>(dice_.below(map.shards.size()));
  const shard& place = map.shards[change.partition];
  change.host =
      change.what <= action::lead ? place.replicas[dice_.below(place.replicas.size())].host : some_host();
  for (int tries = 0; tries < 4 && (!change.to || place.find(change.to)); ++tries) change.to = some_host();
  machine& named = hosts_[change.host.value() - 1];
  if ((change.what == action::drain || change.what == action::remove) && may_lose_host()) return;
  if (change.what == action::resume && !stays(named)) return;
  if (change.what == action::drain || change.what == action::remove)
    change.force = stage_.p.forces && dice_.coin();
  if (change.what == action::move && (stage_.p.troubles & full_disks) != 0 && dice_.chance(300)) {
    const std::uint64_t room = dice_.below(2000);
    hosts_[change.to.value() - 1].fill_disk(room, dice_.below(10 * stage_.p.timeout()));
  }
  if (change.what != action::remove) return ask(*on, change);
  // A newcomer needs one of its contacts, and begins anew if it is removed before it knows that it has
  // joined.
  if (&named == on ||
      !std::all_of(hosts_.begin(), hosts_.end(), [](const machine& m) { return m.was_ready(); }))
    return;
  if (stays(named)) remove(*on, named, change);
}

// A removal may be a mistake. The host stays if the removal is certainly refused or cancelled.
void cluster_operator::remove(machine& on, machine& named, const shard_change& change) {
  doomed_.insert(named.id());
  ask(on, change, [this, &named](const failure& error) {
    if (!finishing_ && (error.code == errc::majority_at_risk || error.code == errc::change_undone)) {
      stage_.count(error.code == errc::majority_at_risk ? "removals refused" : "removals cancelled");
      doomed_.erase(named.id());
    }
    if (!error && dice_.coin()) stage_.after(0, [&named] { named.switch_off(); });
  });
  if (dice_.chance(400))
    on.later(dice_.skewed(0, 2 * stage_.p.timeout()), [this, &named] {
      stage_.after(0, [this, &named] {
        if (machine* const other = any_host(); other && !finishing_)
          ask(*other, {shard_change::action::cancel, 0, named.id()});
      });
    });
}

void cluster_operator::lose_host() {
  if (!may_lose_host() || !doomed_.empty()) return;
  if (!std::all_of(hosts_.begin(), hosts_.end(), [](const machine& m) { return m.was_ready(); })) return;
  machine& lost = hosts_[dice_.below(stage_.p.founders)];
  stage_.say("host {} is lost", lost.id().value());
  stage_.count("hosts lost for ever");
  doomed_.insert(lost.id());
  lost.switch_off();
  if (dice_.chance(700)) add_host();
  if (machine* const on = any_host(); on && dice_.chance(700))
    ask(*on, {shard_change::action::remove, 0, lost.id()});
}

void cluster_operator::ask(machine& on, const shard_change& change,
                           std::function<void(const failure&)> then) {
  static constexpr const char* done[] = {"moves",    "leaders named", "drains",        "hosts resumed",
                                         "removals", "rebalancings",  "cancellations", "recoveries"};
  const char* const name = done[static_cast<int>(change.what)];
  const std::uint64_t id = requests_.size() + 1;
  stage_.say("change {} on host {}: {}, group {}, host {}, to {}{}", id, on.id().value(), name,
             group_of(change.partition).value(), change.host.value(), change.to.value(),
             change.force ? ", forced" : "");
  request& asked = requests_.emplace_back([this, id, name, then = std::move(then)](const failure& error) {
    stage_.say("change {} ends: {}", id, error.what);
    if (!error) stage_.count(name);
    if (then) then(error);
  });
  stage_.forced = stage_.forced || change.force;
  asked.id = id;
  asked.change = change;
  on.input([&] {
    asked.deadline = on.own_host().now() + 30 * stage_.p.host.group.raft.election_ticks;
    on.own_host().submit(asked);
  });
}

failure cluster_operator::await(const shard_change& change) {
  machine* const on = any_host();
  if (!on) return failure(errc::no_leader);
  const auto outcome = std::make_shared<std::optional<failure>>();
  ask(*on, change, [outcome](const failure& error) { *outcome = error; });
  for (int waited = 0; !*outcome && waited < 160; ++waited) stage_.pass(stage_.p.timeout() / 4);
  return outcome->value_or(failure(errc::timed_out, "the call has outlived its deadline"));
}

failure cluster_operator::insist(const shard_change& change) {
  failure last;
  for (int tries = 0; tries < 8; ++tries) {
    last = await(change);
    if (!last || last.code == errc::not_a_member || last.code == errc::last_voter) break;
    stage_.pass(5 * stage_.p.timeout());
  }
  return last;
}

void cluster_operator::finish_removals() {
  stage_.pass(2 * stage_.p.timeout());
  finishing_ = true;
  for (const node_id id : doomed_) {
    const shard_change removal{shard_change::action::remove, 0, id, {}, true};
    failure error = insist(removal);
    if (error && error.code != errc::not_a_member) {
      for (const machine& m : hosts_)
        if (stays(m)) (void)insist({shard_change::action::resume, 0, m.id()});
      error = insist(removal);
    }
    if (error && error.code != errc::not_a_member)
      throw invariant_violation(promise::placed,
                                fmt::format("host {} can't be removed: {}", id.value(), error.what));
    if (dice_.chance(700)) hosts_[id.value() - 1].switch_off();
  }
}

void cluster_operator::change_promptly() {
  using action = shard_change::action;
  const auto demand = [this](const shard_change& change) {
    const std::uint64_t written = stage_.counts[flood_writes];
    if (const failure error = await(change))
      throw invariant_violation(promise::progress, "a change fails under load: " + error.what);
    if (stage_.counts[flood_writes] == written) return;
    stage_.count(change.what == action::lead   ? "leaders named under load"
                 : change.what == action::move ? "moves under load"
                                               : "drains and removals under load");
  };
  const shard_map map = any_host()->own_host().shards();
  const std::vector<node_id> active = active_hosts(map);
  const auto partition = static_cast<partition_id>(dice_.below(map.shards.size()));
  const shard& place = map.shards[partition];
  const auto free = std::find_if(active.begin(), active.end(), [&](node_id id) { return !place.find(id); });
  if (free == active.end()) return demand({action::lead, partition, place.replicas.back().host});
  demand({action::move, partition, place.leader, *free});
  const node_id spare = active[dice_.below(active.size())];
  if (dice_.coin()) return demand({action::drain, 0, spare});
  doomed_.insert(spare);
  demand({action::remove, 0, spare});
}

void cluster_operator::remove_by_mistake() {
  const shard_map& map = any_host()->own_host().shards();
  const std::vector<node_id> active = active_hosts(map);
  if (active.size() < 2 || active.size() > map.replicas) return;
  const failure error = await({shard_change::action::remove, 0, active[dice_.below(active.size())]});
  if (error.code != errc::majority_at_risk)
    throw invariant_violation(promise::guarded, "a mistaken removal is not refused: " + error.what);
  stage_.count("removals refused");
}

void cluster_operator::avoid(node_id dead) {
  using action = shard_change::action;
  const shard_map before = any_host()->own_host().shards();
  const auto partition = static_cast<partition_id>(dice_.below(before.shards.size()));
  const shard& place = before.shards[partition];
  if (!place.find(dead) && !await({action::move, partition, place.leader, dead}))
    throw invariant_violation(promise::guarded, "a replica moves to a dead host");
  const node_id other = any_host()->id();
  (void)await(dice_.coin() ? shard_change{} : shard_change{action::drain, 0, other});
  const shard_map& after = any_host()->own_host().shards();
  for (partition_id p = 0; p < after.shards.size(); ++p)
    if (after.shards[p].find(dead) && !before.shards[p].find(dead))
      throw invariant_violation(promise::guarded, fmt::format("group {} is placed on the dead host {}",
                                                              group_of(p).value(), dead.value()));
  stage_.count("changes beside a dead host");
}

void cluster_operator::rebalance() {
  if (const failure error = insist({}))
    throw invariant_violation(promise::spread, "no rebalancing: " + error.what);
}

}  // namespace confman::sim::detail::partitions
