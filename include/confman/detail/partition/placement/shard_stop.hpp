// These functions answer an operator's questions from the shard map and the cluster's health.
#pragma once

#include <string>

#include "confman/api/partition/cluster_health.hpp"
#include "confman/api/partition/shard_map.hpp"
#include "confman/api/partition/stop_verdict.hpp"
#include "confman/config.hpp"

namespace confman::detail {

// Says whether the host `id` can be stopped now.
[[nodiscard]] CONFMAN_DECL stop_verdict judge_stop(const shard_map& map, const cluster_health& health,
                                                   node_id id);

// Describes the first few moves that the change waits for, each after "; ", to extend a timed_out message.
[[nodiscard]] CONFMAN_DECL std::string change_progress(const shard_map& map, const cluster_health& health,
                                                       const shard_change& change);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/placement/impl/shard_stop.ipp"
#endif
