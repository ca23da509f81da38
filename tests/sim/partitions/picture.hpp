// Captures the state of all hosts of a partitioned cluster, and checks whether they have converged.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "confman/api/partition/cluster_health.hpp"
#include "confman/api/partition/shard_map.hpp"
#include "confman/detail/partition/log/host_write.hpp"
#include "sim/partitions/call.hpp"

namespace confman::sim::detail::partitions {

// One replica, as its host has it.
struct replica_picture {
  std::uint32_t generation = 0;
  node_id leader;
  configuration members;
  std::uint64_t behind = 0;  // entries that another replica has executed, and this one hasn't
  std::size_t reserved_keys = 0;
  bool serves = false;
  bool quiesced = false;
};

// A host that runs and belongs to the cluster.
struct host_picture {
  shard_map shards;
  bool ready = false;
  std::map<group_id, replica_picture> replicas;
  std::set<replica_id> stored;  // in its log, or with files of snapshots
  std::uint64_t log_bytes = 0;
  std::size_t waiting = 0;               // calls
  std::size_t pinned = 0;                // It keeps this many captures for backups.
  std::optional<cluster_health> health;  // It is unset if some hosts send no reports.
};

// The cluster, and what is asked of it.
struct picture {
  std::map<node_id, host_picture> hosts;
  node_id down;           // a host that belongs to it and doesn't run; it should lead nothing
  bool balanced = false;  // the last change was a rebalancing
  std::uint64_t max_log_bytes = ~std::uint64_t{0};
};

// The first thing that isn't as it should be when no fault and no work has come for a while.
[[nodiscard]] std::optional<invariant_violation> unsettled(const picture& cluster);

}  // namespace confman::sim::detail::partitions
