// A host's options, and the operations by which an operator changes the shard map.
#pragma once

#include <cstdint>

#include "confman/api/map/change.hpp"
#include "confman/api/partition/shard_map.hpp"
#include "confman/detail/group/group.hpp"

namespace confman::detail {

struct host_options {
  // Of each group, so its bounds count for each. Of `raft`, cluster, self, incarnation, boot and seed are the
  // host's. `join` is for the directory: a host that joins gets its partitions from the shard map.
  group_options group;
  // The directory's first configuration: the founders, with their addresses. For a host that joins, whatever
  // a group that joins is given.
  configuration founders;
  // These two count only when this host founds the cluster; later the shard map says.
  std::uint32_t partitions = 64;  // 1 to max_partitions
  std::uint32_t replicas = 3;     // 1 to max_replicas
  std::uint32_t meta_voters = 5;  // so many hosts vote in the directory, the others learn
  bool rebalance_on_join = true;  // a new host gets its share by itself
  std::uint32_t max_moves = 4;    // replicas that this host fills at a time, as their leader
  tick_count quiesce_after = 20;  // a group rests when its leader had no work for so long; 0: never
  history_limits history;         // of the state of each replica that the host makes
};

// A change of the shard map, on any host. Same rules as write_operation.
class shard_operation {
 public:
  std::uint64_t id = 0;
  shard_change change;
  bool until_done = true;   // false: it completes as soon as the shard map has the change
  tick_count deadline = 0;  // absolute, in the host's ticks

  // Errors: those of begin_change(), no_leader, busy and stopped: nothing has changed. outcome_unknown: the
  // shard map may have the change. timed_out: it has, and the replicas go on moving.
  virtual void complete(const failure& error) = 0;
  virtual void abandon() noexcept {}

 protected:
  ~shard_operation() = default;
};

}  // namespace confman::detail
