// The operator of a world causes faults, and restarts, replaces and restores members.
#include <algorithm>
#include <utility>

#include "fleet/replica.hpp"
#include "fleet/world.hpp"

namespace fleet_sim {

void world::cause_fault() {
  if (leader() && (!backup_ || random.chance(100))) backup_ = make_backup(*current);
  next_fault_ = net.now() + (gentle ? random.between(3 * second, 5 * second) : random.skewed(ms, 4 * second));
  gentle ? fail_gently() : fail_roughly();
}

// Each of these faults leaves a majority that every client can reach, and ends before the next one.
void world::fail_gently() {
  if (!leader()) return;
  const std::vector<member_site*> present = present_members();
  member_site& any = random.coin() ? *leader() : *present[random.below(present.size())];
  site& other = *others_[random.below(others_.size())];
  judge.disturbed_until = net.now() + 5 * second;
  switch (random.below(10)) {
    case 0:
    case 1:
      return restart(any, random.skewed(ms, 2 * second));
    case 2:
      return roll(present);
    case 3:
      return random.coin() ? replace({&any}) : replace(present);
    case 4:
      return transfer_leadership();
    case 5:
      return pause(any.host, random.skewed(100 * ms, 2 * second));
    case 6:
      judge.excuse(net.now() + 2 * second, &any.host);
      return isolate({&any.host}, 2 * second);
    case 7:
      if (net.break_connection(any.host, random.coin())) judge.count("broken connections");
      return;
    case 8:
      return restart(other, random.below(second));
    default:
      judge.disturbed_until = net.now();
  }
}

void world::fail_roughly() {
  const std::vector<member_site*> present = present_members();
  member_site& any = leader() && random.coin() ? *leader() : *present[random.below(present.size())];
  site& other = *others_[random.below(others_.size())];
  machine& anywhere = random.coin() ? any.host : other.host;
  const micros time = random.skewed(10 * ms, 3 * time_to_live);
  switch (random.below(19)) {
    case 0:
    case 1:
    case 2:
      return restart(any, random.coin() ? ms : time);
    case 3:
    case 4:
      return restart(other, time / 2);
    case 5:
      return roll(present);
    case 6:
      // The first member stays, so that a process that has missed the change still finds the cluster.
      return &any != present[0] && leader() ? replace({&any}) : transfer_leadership();
    case 7:
    case 8:
      return pause(anywhere, time);
    case 9:
    case 10:
      return isolate({&anywhere}, random.coin() ? time : 2 * time_to_live);
    case 11:
      return isolate({&any.host, &other.host}, random.coin() ? time : 2 * time_to_live);
    case 12:
      if (net.break_connection(anywhere, random.coin())) judge.count("broken connections");
      return;
    case 13:
      if (relay_) take_over(*relay_);
      return;
    case 14:
      return void(congest(anywhere));
    case 15:
      return outlast_leases(other.host);
    default:
      if (has_disaster && current == &judge.histories.front() && backup_) return cause_disaster();
      restart(any, ms);
  }
}

void world::restart(site& which, micros down) {
  if (!which.running || which.leaving) return;
  const bool is_member = dynamic_cast<member_site*>(&which) != nullptr;
  const auto start_later = [this, &which, down, is_member] {
    net.after(down, [this, &which, is_member] {
      if (is_member && old_members && !which.running && !which.retired && random.coin())
        judge.count((which.host.old = !which.host.old) ? "downgrades" : "upgrades");
      which.start();
    });
  };
  if (random.chance(300)) return which.stop(start_later);
  judge.count(is_member ? "killed members" : "killed clients and readers");
  which.crash(random.coin());
  start_later();
}

void world::pause(machine& which, micros time) {
  net.trace(which, "pauses for {} ms", time / ms);
  judge.count("pauses");
  judge.excuse(net.now() + time, &which);
  which.paused_until = std::max(which.paused_until, net.now() + time);
}

void world::isolate(const std::vector<machine*>& some, micros time) {
  judge.count("partitions");
  const auto side = static_cast<int>(next_number());
  for (machine* const each : some) {
    net.trace(*each, "is cut off for {} ms", time / ms);
    each->side = side;
    net.after(time, [each, side] { each->side = each->side == side ? 0 : each->side; });
  }
}

// Returns how long the congestion lasts.
micros world::congest(machine& which) {
  which.lag = random.between(time_to_live / 20, time_to_live / 3);
  net.trace(which, "receives everything {} ms late", which.lag / ms);
  judge.count("congested machines");
  const micros time = random.between(second, 2 * second);
  net.after(time, [&which] { which.lag = 0; });
  return time;
}

// The machine is cut off until its leases have expired. No other fault begins meanwhile, because each new
// leader restarts the leases' timers, which would hide a holder that trusts its lease for too long.
void world::outlast_leases(machine& which) {
  operating_ = true;
  const bool one_way = random.coin();  // The answers to its last renewals then still arrive, but late.
  net.after(one_way ? congest(which) : 0, [this, &which, one_way] {
    const micros time = time_to_live * 3 / 2;
    which.muted = one_way;
    one_way ? net.trace(which, "cannot send for {} ms", time / ms) : isolate({&which}, time);
    net.after(time, [this, &which] {
      which.muted = false;
      finish_procedure();
    });
  });
}

void world::transfer_leadership() {
  if (member_site* const from = leader()) from->raft->operate(cluster_operation::action::transfer);
}

// --- certificates

void world::renew(machine& which) {
  net.trace(which, "renews its certificate");
  judge.count("renewed certificates");
  ++which.certificate;
}

// A renewal excuses nothing, and also overlaps with the faults of a gentle world.
void world::renew_some_later() {
  net.after(random.below(4 * second), [this] {
    if (healing || only_renewals) return;
    for (machine& each : net.machines())
      if (random.chance(300)) renew(each);
    renew_some_later();
  });
}

// The operator renews the certificates of one side, and waits before the old ones would end.
void world::renew_and_wait() {
  next_fault_ = UINT64_MAX;
  for (int waited = 0; operating_ && waited < 300 && !net.halted; ++waited) net.run(100 * ms);
  net.run(5 * second);
  only_renewals = true;
  const micros began = net.now();
  if (random.coin())
    for (member_site* const each : present_members()) renew(each->host);
  else
    for (const std::unique_ptr<site>& each : others_) renew(each->host);
  // A slow clock takes 67 s for the minute, which begins with the next ping.
  net.run(80 * second);
  for (const std::unique_ptr<site>& each : others_) {
    const machine& on = each->host;
    if (!judge.has_held_since(on, began)) continue;
    judge.count("holders that outlasted a renewal");
    // A reader's feed stays, and so do the connections to a member with which large values are exchanged.
    const bool some_stay = on.runs_reader || has_bulk;
    if (some_stay ? network::count_connections(on, false) == 0 : network::count_connections(on, true) != 0)
      judge.fail(invariant::renewal, "the holder at " + on.address + " still relies on an old certificate");
  }
}

// --- procedures

void world::poll(std::function<bool()> step) {
  net.after(100 * ms, [this, step = std::move(step)] {
    judge.disturbed_until = std::max(judge.disturbed_until, net.now() + 5 * second);
    if (!step()) poll(step);
  });
}

void world::finish_procedure() {
  operating_ = false;
  next_fault_ = std::max(next_fault_, net.now() + (gentle ? 2 * second : 0));
}

// As the runbook says, each member is ready again, and has had time for its clients, before the next stops.
void world::roll(std::vector<member_site*> left) {
  if (left.empty()) {
    judge.count("rolling restarts");
    return finish_procedure();
  }
  operating_ = true;
  member_site& next = *left.back();
  left.pop_back();
  const bool upgrade = old_members && next.host.old;
  next.stop([this, &next, left, upgrade] {
    if (upgrade && !next.running) {
      next.host.old = false;
      judge.count("upgrades");
    }
    poll([this, &next, left] {
      next.start();
      if (!next.raft || !next.raft->ready()) return false;
      net.after(gentle ? second : 0, [this, left] { roll(left); });
      return true;
    });
  });
}

void world::replace(std::vector<member_site*> left) {
  if (left.empty()) return finish_procedure();
  operating_ = true;
  const std::vector<member_site*> present = present_members();
  if (left.size() == present.size()) judge.count("replacements of all members");
  member_site& gone = *left.back();
  left.pop_back();
  member_site& fresh = add_member(*current, net.add_machine(), members_.size() + 1);
  fresh.settings.join = true;
  for (const member_site* const each : present_members())
    fresh.settings.members[each->settings.self] = each->host.address;
  fresh.start();
  poll([this, &gone, &fresh, left] {
    const member_site* const lead = leader();
    if (!lead || lead->raft->core().change_under_way()) return false;
    const configuration& now = lead->raft->core().members();
    if (!now.is_voter(node_id(fresh.settings.self))) return false;
    if (const node_id id(gone.settings.self); now.contains(id)) {
      lead->raft->operate(cluster_operation::action::change_members,
                          {{member_change::action::remove, {id, {}}}});
      return false;
    }
    judge.count("replaced members");
    judge.excuse(net.now() + second, &gone.host);
    gone.retired = true;
    std::replace(addresses.begin(), addresses.end(), gone.host.address, fresh.host.address);
    if (configured_.contains(gone.host.address)) configured_.insert(fresh.host.address);
    net.after(random.below(500 * ms), [this, &gone, left] {
      gone.crash(random.coin());
      if (!gentle) take_over(gone);
      // A client needs a ping interval and two silence timeouts to leave two dead members for the last one.
      const micros pause = left.size() == 1 ? 5 * second : 1500 * ms;
      net.after(gentle ? pause : 0, [this, left] { replace(left); });
    });
    return true;
  });
}

// A member of another cluster gets an address that clients and readers know only from referrals.
void world::take_over(site& gone) {
  if (judge.stranger || configured_.contains(gone.host.address)) return;
  judge.count("addresses taken by another cluster");
  gone.retired = true;
  gone.crash(false);
  std::erase(first_machines_, &gone.host);
  history& foreign = judge.found("other");
  judge.stranger = &foreign;
  found_cluster(foreign, {&gone.host});
  // A process that starts now knows no cluster yet, and the members may still refer it to that address.
  for (const std::unique_ptr<site>& each : others_)
    if (random.coin()) restart(*each, random.between(500 * ms, 1500 * ms));
}

// The cluster is lost. The operator stops what is left of it, and then restores it or founds it again.
void world::cause_disaster() {
  for (member_site* const each : present_members()) {
    each->retired = true;
    each->crash(random.coin());
  }
  current->ended = net.now();
  operating_ = true;
  net.after(random.skewed(ms, 4 * second), [this] {
    // Release 0.2.0 knows no timelines and no successors, so only skipped revisions protect its watches.
    const std::uint64_t kind = old_members || old_clients ? 0 : random.below(tls ? 3 : 5);
    constexpr const char* names[] = {"restores", "restores that keep revisions", "wipes",
                                     "restores with a successor", "restores with a successor"};
    judge.count(names[kind]);
    net.trace(*first_machines_[0], "the operator {}", names[kind]);
    backup from = *backup_;
    from.keep_revisions = kind == 1;
    history& fresh = judge.found(kind == 2 ? current->name : "shop2", kind > 2 ? current : nullptr);
    found_cluster(fresh, first_machines_, kind == 2 ? nullptr : &from);
    addresses.resize(std::min(addresses.size(), first_machines_.size()));
    for (std::size_t i = 0; i < addresses.size(); ++i) addresses[i] = first_machines_[i]->address;
    operating_ = false;
    if (fresh.replaces) return;
    // The processes have some time to mistake the new cluster for theirs, before the operator restarts them.
    net.after(random.between(3 * second, 6 * second), [this] {
      for (const std::unique_ptr<site>& each : others_) {
        each->crash(false);
        each->reconfigure();
        each->start();
      }
    });
  });
}

void world::heal() {
  net.trace(*first_machines_[0], "all faults end");
  net.loss = 0;
  for (machine& each : net.machines()) each.side = 0;
  for (member_site* const each : present_members()) each->start();
  for (const std::unique_ptr<site>& each : others_) each->start();
}

}  // namespace fleet_sim
