// The views of a partitioned cluster: a table for people, or with `json` one object. No I/O.
#pragma once

#include <string>
#include <vector>

#include "confman/api/partition/recovery.hpp"
#include "confman/api/partition/stop_verdict.hpp"
#include "hosts/host_health.hpp"
#include "text/json.hpp"

namespace confman::cli {

// These three require all.is_partitioned().
[[nodiscard]] std::string hosts_view(const survey& all, bool json);
// Returns the hosts, partitions, moves and config space of `status`.
[[nodiscard]] std::string hosts_status_text(const survey& all);
void add_hosts_status(json_line& json, const survey& all);

// These functions require view.known().
// Returns the partitions with a replica on `host`, unless that is 0. `only_problems` omits the healthy ones
// that are not moving.
[[nodiscard]] std::vector<partition_id> select_partitions(const host_view& view, node_id host,
                                                          bool only_problems);
[[nodiscard]] std::string partitions_view(const host_view& view, const std::vector<partition_id>& which,
                                          bool json);
// Returns one line about the moves, or "" if there are none.
[[nodiscard]] std::string moves_progress(const cluster_health& health);

[[nodiscard]] std::string stop_view(node_id host, const stop_verdict& verdict, bool json);
[[nodiscard]] std::string recovery_json(const host_recovery_report& report);

}  // namespace confman::cli
