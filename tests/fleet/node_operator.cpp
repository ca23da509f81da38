// The operator of a node world runs a few episodes. After each, all machines must vote again.
#include <algorithm>
#include <string>

#include "fleet/node.hpp"

namespace fleet_sim {

class node_operator final : node_fleet {
 public:
  explicit node_operator(world& in) : node_fleet(in) {
    w_.others_.emplace_back(make_client(w_, net_.add_machine()))->start();
  }

  void run() {
    if (!w_.gentle) w_.judge.excuse(3600 * second);
    recover();
    for (std::uint64_t n = random_.between(2, 4); n > 0 && !net_.halted; --n) {
      if (!patient_ || random_.chance(300)) {
        patient_ = &machines_[random_.below(machines_.size())];
        patient_->member.disk.copy_durable_to(patient_->image);
      }
      const std::uint64_t choice = random_.below(10);
      if (choice == 0)
        restart_in_order();
      else if (choice == 1 && !is_alone())
        deploy();
      else if (choice == 2 && !is_alone())
        remove_during_repair(*patient_);
      else if (choice == 3 && patient_->sites.size() > 1)
        end_holder(*patient_);
      else
        treat(*patient_);
      recover();
    }
    finish();
  }

 private:
  [[nodiscard]] bool is_alone() const { return machines_.size() == 1; }
  void on_step() override {
    if (net_.now() >= next_fault_) disturb();
  }
  void change_members(node_machine& on, operator_change how) {
    node_fleet::change_members(on, how);
    changed_ = &on;
  }

  // Ends all faults. The operator reverses only an own change, and restarts only the processes that need it.
  void recover() {
    for (node_machine& each : machines_) {
      each.change = operator_change::none;
      each.ill_until = 0;
    }
    await(60 * second, [this]() -> shortfall {
      const member_site* const leader = idle_leader();
      if (!leader) return {invariant::node_service, "the cluster has not recovered"};
      if (changed_) reverse_change(*leader, *changed_);
      for (const node_machine& each : machines_) {
        const auto is_well = [&](const node_site& p) {
          return p.is_ready &&
                 p.state == (&p == each.holder ? member_state::voting : member_state::standby) &&
                 votes(each) && each.member.raft->core().members() == leader->raft->core().members() &&
                 each.member.raft->core().leader() == leader->raft->core().leader();
        };
        if (shortfall left = find(each, invariant::node_service, "has not recovered", is_well);
            !left.what.empty())
          return left;
      }
      return {};
    });
    changed_ = nullptr;
    for (node_machine& each : machines_) {
      each.crashes_in_repairs = false;
      if (each.member.disk.rotten()) each.member.disk.restore();  // It could hit during another repair.
    }
    pass(second);
    await(5 * second, [this]() -> shortfall {
      for (node_machine& each : machines_)
        if (!each.inspect().has_joined)
          return {invariant::node_service, each.member.host.address + " has not stored the end of its join"};
      return {};
    });
  }

  // --- faults

  void disturb() {
    next_fault_ =
        net_.now() + (w_.gentle ? random_.between(3 * second, 5 * second) : random_.skewed(ms, 5 * second));
    node_machine& on = w_.gentle || random_.coin() ? *patient_ : machines_[random_.below(machines_.size())];
    node_site& one = on.holder && random_.coin() ? *on.holder : *on.sites[random_.below(on.sites.size())];
    const micros time = random_.between(100 * ms, w_.gentle ? 2 * second : 5 * second);
    std::vector<machine*> all{&on.member.host};
    for (node_site* const each : on.sites) all.push_back(&each->host);
    switch (random_.below(w_.gentle ? 9 : 10)) {
      case 0:
        one.down_until = net_.now() + time;
        return random_.coin() ? one.crash(false) : one.stop([] {});
      case 1:
        for (node_site* const each : on.sites) each->down_until = net_.now() + random_.below(time);
        return on.lose_power();
      case 2:
        for (machine* const each : all) w_.pause(*each, time);
        return;
      case 3:
        for (const machine* const each : all) w_.judge.excuse(net_.now() + time, each);
        return w_.isolate(all, time);
      case 9:
        return void(w_.congest(one.host));
      default:
        on.ill_until = std::max(on.ill_until, net_.now() + 2 * time);
        return make_ill(on);
    }
  }
  // These faults hit only the member.
  void make_ill(node_machine& on) {
    member_site& member = on.member;
    switch (random_.below(7)) {
      case 0:
      case 1:
        note(on, "full disks");
        return member.disk.fill_up(UINT64_MAX);
      case 2:
        note(on, "disks that fail a sync");
        return member.disk.fail_calls(sim::disk::call::sync, 1);
      case 3:
        if (member.raft) member.raft->fail({errc::history_lost, "its log contradicts the leader's"});
        return;
      case 4:
        on.denies_access = true;
        if (member.raft) member.raft->fail({errc::storage_failed, "permission denied"});
        return;
      default:
        note(on, "members that are cut off");
        member.host.side = -static_cast<int>(member.settings.self);
    }
  }
  void damage(node_machine& on) {
    note(on, "damaged disks");
    on.lose_power();
    (void)(random_.chance(700) ? on.member.disk.rot_throughout("/data/log-", random_.next())
                               : on.member.disk.rot());
  }

  // Raft assumes that a member keeps its promises. An old image is therefore safe only while the other
  // members have all entries, and stay up.
  void put_back_image(node_machine& on) {
    note(on, "old images");
    on.is_held = true;
    on.lose_power();
    pass(3 * second);
    on.member.disk.put_back(on.image);
    ++on.member.old_images;
    on.is_held = false;
    pass(5 * second);
  }
  void unmount(node_machine& on) {
    sim::disk volume(0, on.member.fuse);
    on.member.disk.copy_durable_to(volume);
    on.lose_directory();
    pass(random_.between(second, 10 * second));
    if (on.runner) return;
    note(on, "directories that came back");
    on.member.disk.put_back(volume);
  }
  // With `outage`, the other machines have no majority at first.
  void destroy_data(node_machine& on, bool outage) {
    if (outage) {
      note(on, "outages during a repair");
      for (std::size_t i = 1; i <= machines_.size() / 2; ++i) {
        node_machine& other = machines_[(id_of(on).value() - 1 + i) % machines_.size()];
        other.is_held = true;
        other.lose_power();
      }
      set_outage(UINT64_MAX);
      pass(second);
    }
    const bool loses = random_.chance(350);
    loses ? on.lose_directory() : damage(on);
    // The processes wait for a lost directory, unless they are restarted.
    pass(loses && random_.chance(700) ? 20 * second : random_.below(5 * second));
    if (outage) set_outage(net_.now());
    for (node_machine& each : machines_) each.is_held = false;
  }
  void set_outage(micros until) {
    for (node_machine& each : machines_) each.outage_until = until;
  }

  // --- episodes

  // Only one machine at a time loses its data or its vote, because nothing could repair the loss of a
  // majority.
  void treat(node_machine& on) {
    on.crashes_in_repairs = true;
    if (!is_alone() && random_.chance(400))
      change_members(on, random_.pick(operator_change::removal, operator_change::demotion));
    pass(random_.below(3 * second));
    const std::uint64_t choice = random_.below(10);
    if (choice == 0) unmount(on);
    if (choice >= 1 && choice <= 2 && !is_alone()) return put_back_image(on);
    if (choice >= 3 && choice <= 6 && !is_alone()) destroy_data(on, random_.chance(250));
    next_fault_ = net_.now();
    pass(random_.between(second, 10 * second));
    next_fault_ = UINT64_MAX;
    if (is_alone()) return;

    // The other machines are well again, and this one keeps its faults.
    for (node_machine& each : machines_)
      each.ill_until = &each == &on && on.ill_until > net_.now() ? UINT64_MAX : 0;
    pass(3 * second);
    await(40 * second, [this, committed = w_.current->state.revision()]() -> shortfall {
      const auto is_current = [committed](const node_site& p) { return p.revision >= committed; };
      for (const node_machine& each : machines_)
        if (shortfall left = find(each, invariant::node_service, "is not current", is_current);
            !left.what.empty())
          return left;
      return {};
    });
  }

  void remove_during_repair(node_machine& on) {
    damage(on);
    for (int waited = 0; waited < 30 && on.inspect().has_data; ++waited) pass(100 * ms);
    if (on.inspect().has_data) return;  // The damage was harmless.
    on.is_held = true;
    on.lose_power();
    note(on, "removals during a repair");
    change_members(on, operator_change::removal);
    on.is_held = false;
    pass(5 * second);
  }
  // The process that runs the member ends, as a job does, and is not started again for now.
  void end_holder(node_machine& on) {
    node_site& job = *on.holder;
    job.down_until = UINT64_MAX;
    random_.coin() ? job.crash(false) : job.stop([] {});
    await(10 * second, [&]() -> shortfall {
      return {invariant::node_service,
              !job.running && votes(on) ? "" : "nobody runs " + on.member.host.address};
    });
    job.down_until = 0;
  }

  void deploy() {
    for (node_machine& each : machines_) {
      const auto others = std::count_if(machines_.begin(), machines_.end(),
                                        [&](const node_machine& m) { return &m != &each && votes(m); });
      if (2 * static_cast<std::size_t>(others) <= machines_.size())
        w_.judge.fail(invariant::deployment,
                      "the deployment stops the majority at " + each.member.host.address);
      stop(each);
      if (&each == patient_ && random_.coin()) {
        damage(each);
      } else if (random_.coin()) {
        each.denies_access = true;
        each.ill_until = net_.now() + random_.between(second, 6 * second);
      }
      start_and_wait(each);
    }
    w_.judge.count("rolling deployments");
  }
  void restart_in_order() {
    set_outage(UINT64_MAX);
    for (node_machine& each : machines_) {
      each.is_held = true;
      random_.coin() ? stop(each) : each.lose_power();
    }
    for (node_machine& each : machines_) start_and_wait(each);
    set_outage(net_.now());
    w_.judge.count("ordered restarts");
  }

  node_machine* patient_ = nullptr;  // The episode concerns this machine.
  node_machine* changed_ = nullptr;  // The operator has removed or demoted this one.
  micros next_fault_ = UINT64_MAX;
};

void run_nodes(world& w) {
  node_operator(w).run();
}

}  // namespace fleet_sim
