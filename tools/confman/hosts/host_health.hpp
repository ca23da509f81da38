// These functions turn the hosts' reports into a list of a partitioned cluster's problems. They do no I/O.
#pragma once

#include <string>
#include <vector>

#include "cluster/health.hpp"
#include "confman/api/partition/cluster_health.hpp"
#include "confman/api/partition/shard_map.hpp"

namespace confman::cli {

// A host_view describes a partitioned cluster as one of its hosts sees it.
struct host_view {
  shard_map shards{};
  cluster_health health{};

  // Returns whether the shard map and the health describe the same partitions.
  [[nodiscard]] bool known() const noexcept {
    return health.known && !shards.shards.empty() && health.partitions.size() == shards.shards.size();
  }
};

// Returns the report of the host with the most reliable view. Precondition: all.is_partitioned().
[[nodiscard]] const member_report& best_observer(const survey& all);

// Returns at least one finding for each of the checks leader, answers and spare, and of host_check_names.
[[nodiscard]] std::vector<finding> examine_hosts(const survey& all);

// Explains that the directory group has no majority, and what to do.
[[nodiscard]] std::string without_majority(const group_health& directory);
// Explains why a host has no view yet.
[[nodiscard]] std::string without_shard_map(node_id id);

}  // namespace confman::cli
