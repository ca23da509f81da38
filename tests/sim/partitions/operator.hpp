// Simulates an operator who moves replicas, and adds, drains and removes hosts.
#pragma once

#include <deque>
#include <functional>
#include <set>
#include <vector>

#include "sim/partitions/machine.hpp"

namespace confman::sim::detail::partitions {

class cluster_operator {
 public:
  cluster_operator(stage& on, host_network& net, machines& hosts)
      : stage_(on), net_(net), hosts_(hosts), dice_(dice(on.p.seed).fork(4)) {}

  // Whether the host isn't being removed.
  [[nodiscard]] bool stays(const machine& m) const { return !doomed_.contains(m.id()); }
  // Asks for one change, whether or not others are under way. It may be refused.
  void change_something();
  // A founder is lost for ever, if all groups can do without it. Another host takes its place.
  void lose_host();
  // These wait, in a world without faults, and throw invariant_violation if the change isn't done.
  void finish_removals();
  void rebalance();
  // Moves a replica, and drains or removes a host if the cluster can spare one. No change may need a retry.
  void change_promptly();
  // Asks for a removal that would leave too few replicas, if there is one. It must be refused.
  void remove_by_mistake();
  // Asks for changes that must not place a replica on this host, which has been down for long.
  void avoid(node_id dead);
  // Kills the majority of some partitions. Returns false if the directory group would not survive that.
  // It calls begin_writes() just before and after the first fault.
  [[nodiscard]] bool lose_majorities(const std::function<void()>& begin_writes);
  // Recovers from lose_majorities(). Some of the lost hosts start again afterwards.
  void recover();
  // Checks the reports of recover(), once the cluster has settled.
  void check_recovery();

 private:
  class request final : public shard_operation {
   public:
    explicit request(std::function<void(const failure&)> then) : then_(std::move(then)) {}
    void complete(const failure& error) override { then_(error); }
    void abandon() noexcept override { then_(failure(errc::outcome_unknown)); }

   private:
    std::function<void(const failure&)> then_;
  };

  [[nodiscard]] machine* any_host();
  [[nodiscard]] bool may_lose_host() const;
  void add_host();
  void remove(machine& on, machine& named, const shard_change& change);
  [[nodiscard]] std::vector<node_id> draw_victims(const host& settled);
  void ask(machine& on, const shard_change& change, std::function<void(const failure&)> then = {});
  [[nodiscard]] failure await(const shard_change& change);
  [[nodiscard]] failure insist(const shard_change& change);

  stage& stage_;
  host_network& net_;
  machines& hosts_;
  dice dice_;
  std::deque<request> requests_;
  std::set<node_id> doomed_;
  bool finishing_ = false;        // The removals of the doomed hosts are final.
  std::vector<node_id> victims_;  // These hosts have taken majorities with them.
  std::vector<host_recovery_report> reports_;
};

}  // namespace confman::sim::detail::partitions
