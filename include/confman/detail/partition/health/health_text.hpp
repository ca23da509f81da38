// These functions describe a cluster's health in words, for events, reservations and the command line.
#pragma once

#include <chrono>
#include <string>
#include <string_view>

#include "confman/api/partition/cluster_health.hpp"
#include "confman/config.hpp"

namespace confman::detail {

// Names the partitions in this condition, as in "partitions 0, 3 and 4" or "no partition".
[[nodiscard]] CONFMAN_DECL std::string partitions_text(const cluster_health& health,
                                                       group_condition condition);
// Describes a move, as in "partition 3 from host 1 to host 4: copying, 1024 of 4096 bytes".
[[nodiscard]] CONFMAN_DECL std::string move_text(const move_health& move);
// Describes a host's lag, as in "host 3 is 12 s behind with 5 of its 9 replicas (40 entries)".
[[nodiscard]] CONFMAN_DECL std::string lag_text(const host_health& lagging);

// This key of the config space reserves the next stop for one host (docs/format/health.md).
inline constexpr std::string_view stop_reservation_key = "/.confman-stop";
inline constexpr std::chrono::minutes stop_reservation_time{1};
// Returns the value that reserves the stop of the host's current process, as in "host 3, boot 7".
[[nodiscard]] CONFMAN_DECL std::string stop_reservation_text(const host_health& stopped);
// Returns true if the value reserves the host's stop, and the host is not known to have restarted since.
[[nodiscard]] CONFMAN_DECL bool reserves_stop(std::string_view value, const host_health& stopped);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/health/impl/health_text.ipp"
#endif
