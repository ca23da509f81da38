// The team of a list world edits the member list and deploys it, gated only by the processes' readiness.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "fleet/node.hpp"

namespace fleet_sim {
namespace {

class list_operator final : node_fleet {
 public:
  explicit list_operator(world& in) : node_fleet(in) {
    for (node_machine& each : machines_) listed_.push_back(&each);
  }

  void run() {
    // A deployment beside a dead voter interrupts the majority.
    w_.judge.excuse(3600 * second);
    settle();
    for (std::uint64_t n = random_.between(1, 3); n > 0 && !net_.halted; --n) {
      const std::uint64_t choice = random_.below(12);
      if (choice == 0)
        copy_to_staging();
      else if (choice == 1)
        wipe_beside_reader();
      else if (choice == 2)
        keep_operators_change();
      else
        change_list(choice);
      settle();
    }
    for (node_machine& each : machines_) {
      if (is_among(listed_, each)) continue;
      switch_off(each);
      each.member.retired = true;
      for (node_site* const process : each.sites) process->retired = true;
    }
    finish();
  }

 private:
  using machines = std::vector<node_machine*>;

  [[nodiscard]] static bool is_among(const machines& some, const node_machine& one) {
    return std::find(some.begin(), some.end(), &one) != some.end();
  }
  [[nodiscard]] static startup::member_list list_of(const machines& some) {
    startup::member_list list;
    for (const node_machine* const each : some) list.emplace(list.size() + 1, each->member.host.address);
    return list;
  }
  [[nodiscard]] machines shuffled(machines some) {
    for (std::size_t left = some.size(); left > 1; --left)
      std::swap(some[left - 1], some[random_.below(left)]);
    return some;
  }
  node_machine& new_machine() {
    node_machine& added = add_machine(net_.add_machine(), 1);
    added.is_held = true;
    return added;
  }
  static void switch_off(node_machine& on) {
    on.is_held = true;
    on.lose_power();
  }

  void on_step() override {
    const member_site* const leader = idle_leader();
    if (!leader) return;
    const std::vector<std::string> members =
        startup::sorted_addresses(startup::addresses_of(leader->raft->core().members()));
    const auto is_member = [&](const node_machine& on) {
      return std::binary_search(members.begin(), members.end(), on.member.host.address);
    };
    for (const node_machine& each : machines_)
      if (each.has_copy && is_member(each))
        w_.judge.fail(invariant::clusters_apart,
                      "the copy at " + each.member.host.address + " has become a member");
    for (const node_machine* const each : staying_)
      if (!is_member(*each))
        w_.judge.fail(invariant::listed_voters, each->member.host.address + " was removed, but is listed");
  }

  // Waits until the voters are the listed machines, and each of those has reported its list.
  void settle() {
    await(60 * second, [this]() -> shortfall {
      const member_site* const leader = idle_leader();
      if (!leader) return {invariant::listed_voters, "the cluster has no leader"};
      if (changed_) reverse_change(*leader, *changed_);
      const configuration& members = leader->raft->core().members();
      if (startup::sorted_addresses(startup::addresses_of(members)) !=
          startup::sorted_addresses(list_of(listed_)))
        return {invariant::listed_voters, "the members are " + names_of(members.incoming)};
      for (const node_machine* const each : listed_) {
        const auto is_well = [&](const node_site& p) {
          return p.is_ready &&
                 p.state == (&p == each->holder ? member_state::voting : member_state::standby) &&
                 votes(*each) && each->member.raft->core().members() == members;
        };
        if (shortfall left = find(*each, invariant::listed_voters, "does not vote", is_well);
            !left.what.empty())
          return left;
      }
      return {};
    });
    changed_ = nullptr;
    staying_ = listed_;
    pass(3 * second);
  }

  // Each machine that leaves the list has been switched off before, gets the new list too, or is switched off
  // afterwards.
  void deploy(const machines& next) {
    std::erase_if(staying_, [&](const node_machine* each) { return !is_among(next, *each); });
    machines order = next, later;
    for (node_machine* const each : listed_)
      if (!is_among(next, *each) && !each->is_held) (random_.coin() ? order : later).push_back(each);
    const std::size_t before =
        next.size() +
        static_cast<std::size_t>(std::count_if(listed_.begin(), listed_.end(), [&](const node_machine* each) {
          return !is_among(next, *each);
        }));
    listed_ = next;
    for (node_machine* const each : shuffled(order)) {
      random_.chance(200) ? switch_off(*each) : stop(*each);
      pass(random_.below(2 * second));
      each->list = list_of(next);
      start_and_wait(*each);
    }
    for (node_machine* const each : later) {
      stop(*each);
      // Voters that end before their removal must leave a majority, as they must with any other store.
      if (2 * next.size() > before) continue;
      each->list = list_of(next);
      start_and_wait(*each);
    }
  }

  void change_list(std::uint64_t choice) {
    const machines before = listed_;
    machines next = listed_;
    const std::size_t place = random_.below(next.size());
    node_machine& one = *next[place];
    bool may_return = true;
    if (choice == 3) {
      note(one, "reordered lists");
      next = shuffled(next);
    } else if (choice == 4) {
      note(one, "new names for old disks");
      stop(one);
      next[place] = &new_machine();
      next[place]->take_disk_of(one);
      may_return = false;  // It has a copy of the disk now.
    } else if (choice <= 7 && next.size() >= 3) {
      note(one, "replacements");
      if (random_.coin()) switch_off(one);
      next[place] = &new_machine();
      if (random_.chance(300)) clone(*next[(place + 1) % next.size()], *next[place]);
    } else if (next.size() <= 3 && choice != 8) {
      note(one, "scale-ups");
      for (std::uint64_t n = random_.between(1, 2); n > 0; --n)
        next.insert(next.begin() + static_cast<std::ptrdiff_t>(random_.below(next.size() + 1)),
                    &new_machine());
    } else if (next.size() >= 3) {
      note(one, "scale-downs");
      next = shuffled(next);
      next.resize(next.size() - random_.between(1, 2));
      for (node_machine* const each : before)
        if (!is_among(next, *each) && 2 * next.size() > before.size() && random_.coin()) switch_off(*each);
    }
    deploy(next);
    if (!may_return || !random_.chance(350)) return;
    note(one, "rollbacks of a list");
    random_.coin() ? settle() : pass(random_.below(14 * second));
    deploy(before);
  }

  static void clone(node_machine& original, node_machine& copy) {
    copy.take_disk_of(original);
    copy.has_copy = true;
  }

  void copy_to_staging() {
    machines staging;
    for (node_machine* const each : listed_) {
      clone(*each, *staging.emplace_back(&new_machine()));
      staging.back()->outage_until = UINT64_MAX;  // Its servers have no values, and refuse to start.
    }
    node_machine& absent = *listed_[random_.below(listed_.size())];
    if (listed_.size() >= 3) stop(absent);
    for (node_machine* const each : staging) {
      each->list = list_of(staging);
      each->is_held = false;
    }
    pass(random_.between(6 * second, 9 * second));
    start_and_wait(absent);
    pass(3 * second);
    for (node_machine* const each : staging) {
      if (w_.current->state.snapshot().get(watched_prefix + each->sites.front()->host.address))
        w_.judge.fail(invariant::clusters_apart, each->member.host.address + " has written to the original");
      switch_off(*each);
    }
  }

  void wipe_beside_reader() {
    node_machine& reader = new_machine();
    reader.list = list_of(listed_);
    start_and_wait(reader);
    pass(3 * second);
    if (listed_.size() == 1 || w_.current->state.snapshot().size() == 0) return switch_off(reader);
    for (node_machine* const each : listed_) switch_off(*each);
    std::vector<decltype(node_machine::notes)> notes;
    for (node_machine* const each : listed_) {
      each->member.disk.copy_durable_to(each->image);
      notes.push_back(each->notes);
      each->lose_directory();
      each->is_held = false;
    }
    if (random_.coin()) reader.sites.front()->crash(false);
    pass(12 * second);
    note(reader, "vetoed bootstraps");
    for (std::size_t i = 0; i < listed_.size(); ++i) {
      node_machine& each = *listed_[i];
      if (each.member.raft && each.member.raft->core().log().last_index())
        w_.judge.fail(invariant::clusters_apart,
                      each.member.host.address + " has bootstrapped an empty cluster");
      switch_off(each);
      each.member.disk.put_back(each.image);
      each.notes = notes[i];
    }
    for (node_machine* const each : listed_) each->is_held = false;
  }

  void keep_operators_change() {
    if (listed_.size() < 3) return;
    node_machine& one = *listed_[random_.below(listed_.size())];
    note(one, "operators' changes beside a list");
    std::erase(staying_, &one);
    change_members(one, random_.pick(operator_change::removal, operator_change::demotion));
    deploy(shuffled(listed_));
    pass(12 * second);
    one.change = operator_change::none;
    changed_ = &one;
  }

  machines listed_;
  machines staying_;  // These are members, and every list since then has had them.
  node_machine* changed_ = nullptr;
};

}  // namespace

void run_lists(world& w) {
  list_operator(w).run();
}

}  // namespace fleet_sim
