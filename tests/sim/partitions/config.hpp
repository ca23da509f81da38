// Simulates the users of the config space, who hold locks, fill the space, and keep its group busy.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <string>

#include "sim/partitions/clients.hpp"

namespace confman::sim::detail::partitions {

// Performs a write, a commit or a linearizable read in the config space, and answers as a router does.
void submit_to_config(host& here, route_operation& operation, partition_id space);

class config_users {
 public:
  config_users(stage& on, host_clients& clients)
      : stage_(on), clients_(clients), dice_(dice(on.p.seed).fork(7)) {}

  // The users take locks and fill the space whenever the clients work.
  void start();
  // While this is on, writes arrive faster than a disk syncs, so the directory group is never idle.
  void flood(bool on);

 private:
  using handler = std::function<void(std::error_code, const apply_result&)>;
  struct lock_user {
    machine* on = nullptr;
    std::uint64_t life = 0;
    std::shared_ptr<lease_state> lease;
    bool waits = false;
    bool locked = false;

    [[nodiscard]] bool runs() const noexcept { return on && on->runs() && on->life() == life; }
  };

  void write(machine& on, const command_view& command, handler done,
             std::shared_ptr<lease_state> live = {}) const;
  void think(lock_user& user);
  void open_lease(lock_user& user);
  void try_lock(lock_user& user);
  void check_locks();
  void fill();
  void continue_flood();

  stage& stage_;
  host_clients& clients_;
  dice dice_;
  std::deque<lock_user> lock_users_;
  std::size_t filled_ = 0;  // This many filling keys were acknowledged.
  bool flooding_ = false;
};

}  // namespace confman::sim::detail::partitions
