// These functions describe a cluster's health in words, for events and for the command line.
#pragma once

#include <string>

#include "confman/api/partition/cluster_health.hpp"
#include "confman/config.hpp"

namespace confman::detail {

// Names the partitions in this condition, as in "12 partitions (0, 3, 4, 7, 9 and 7 more)" or "partition 3".
[[nodiscard]] CONFMAN_DECL std::string partitions_text(const cluster_health& health,
                                                       group_condition condition);
// Describes a move, as in "partition 3 from host 1 to host 4: copying, 1024 of 4096 bytes".
[[nodiscard]] CONFMAN_DECL std::string move_text(const move_health& move);
// Describes a host's lag, as in "host 3 is 12 s behind with 5 of its 9 replicas (40 entries)".
[[nodiscard]] CONFMAN_DECL std::string lag_text(const host_health& lagging);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/impl/health_text.ipp"
#endif
