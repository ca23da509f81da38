// Groups with options.auto_join, whose processes can be started, crashed and wiped.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "unit/group/group.hpp"

namespace confman::testing {

// The election timeout is 10 ticks.
class auto_joining_cluster {
 public:
  using change_options = std::function<void(driven&)>;

  // Starts or restarts a member whose list has the ids from 1 to `listed`.
  void start(std::uint64_t id, std::uint64_t listed, const change_options& change = {}) {
    std::unique_ptr<driven>& d = disks[id];
    if (!d) {
      d = std::make_unique<driven>(id, 0);
      d->options.raft.incarnation = incarnation_id(2 * ++directories_ + 1);
      d->storage.metadata = {};
    }
    d->options.raft.seed = seed + 1000 * ++starts_;
    d->options.first_candidate = early_candidate::by_priority;
    d->options.join = {{}, {address_of(id), false, 1}, true};
    d->bootstrap = {};
    for (std::uint64_t i = 1; i <= listed; ++i) {
      d->bootstrap.incoming.push_back({node_id(i), {}, address_of(i)});
      d->options.join.addresses[node_id(i)] = address_of(i);
      if (i != id) d->options.join.contacts.emplace_back(i);
    }
    d->options.listed = d->bootstrap.ids();
    if (change_all) change_all(*d);
    if (change) change(*d);
    d->observer.contacts.clear();
    d->restart();
    running.insert(id);
  }
  void start_all(std::uint64_t listed) {
    for (std::uint64_t id = 1; id <= listed; ++id) start(id, listed);
  }
  void crash(std::uint64_t id) { running.erase(id); }
  // Crashes the member and takes its directory away.
  std::unique_ptr<driven> wipe(std::uint64_t id) {
    crash(id);
    return std::move(disks.extract(id).mapped());
  }

  driven& operator[](std::uint64_t id) { return *disks.at(id); }
  [[nodiscard]] static std::string address_of(std::uint64_t id) { return "host:" + std::to_string(id); }

  // As with TCP, a member takes only requests to join, and their answers, from a peer that it does not know.
  void deliver(message&& m) {
    if (!running.contains(m.to.value()) || (lost && lost(m))) return;
    driven& to = (*this)[m.to.value()];
    const auto is_sender = [&m](const auto& contact) { return contact.first == m.from; };
    const bool known = to->core().members().contains(m.from) ||
                       std::any_of(to.observer.contacts.begin(), to.observer.contacts.end(), is_sender);
    if (known || std::holds_alternative<join_request>(m.body) ||
        std::holds_alternative<join_response>(m.body))
      (void)to->receive(std::move(m));
  }
  // Returns whether a message was sent.
  bool round() {
    std::vector<message> wire;
    for (const std::uint64_t id : running) {
      (*this)[id].settle();
      for (message& m : std::exchange((*this)[id].transport.sent, {})) wire.push_back(std::move(m));
    }
    for (message& m : wire) deliver(std::move(m));
    return !wire.empty();
  }
  void settle() {
    for (int i = 0; i < 1000 && round(); ++i) {
    }
  }
  void tick(int times = 1) {
    for (int i = 0; i < times; ++i) {
      for (const std::uint64_t id : running) (*this)[id].tick();
      settle();
    }
  }
  bool tick_until(const std::function<bool()>& done, int most = 1000) {
    while (!done() && most-- > 0) tick();
    return done();
  }

  // Returns the running leader with the highest term, or 0.
  std::uint64_t leader() {
    std::uint64_t found = 0;
    for (const std::uint64_t id : running)
      if (const raft_core& core = (*this)[id]->core();
          core.role() == role::leader && (found == 0 || core.term() > (*this)[found]->core().term()))
        found = id;
    return found;
  }
  // Returns whether the present directories of the members from 1 to `count` are the voters, and have all
  // data.
  bool is_whole(std::uint64_t count) {
    if (leader() == 0) return false;
    const raft_core& leads = (*this)[leader()]->core();
    if (leads.members().incoming.size() != count || !leads.committed_in_term()) return false;
    return std::all_of(
        leads.members().incoming.begin(), leads.members().incoming.end(), [&](const member& m) {
          if (!running.contains(m.id.value())) return false;
          const raft_core& core = (*this)[m.id.value()]->core();
          return m.incarnation == core.options().incarnation && core.applied() == leads.log().last_index();
        });
  }
  bool becomes_whole(std::uint64_t count) {
    return tick_until([&] { return is_whole(count); });
  }

  std::uint64_t seed = 0;
  change_options change_all;
  std::function<bool(const message&)> lost;
  std::map<std::uint64_t, std::unique_ptr<driven>> disks;
  std::set<std::uint64_t> running;

 private:
  std::uint64_t directories_ = 0;
  std::uint64_t starts_ = 0;
};

}  // namespace confman::testing
