#pragma once

#include <string>
#include <vector>

#include "confman/api/partition/shard_map.hpp"
#include "confman/detail/monitor/lag_times.hpp"
#include "confman/detail/partition/health/health_text.hpp"
#include "confman/detail/partition/placement/shard_texts.hpp"

namespace confman::detail {

CONFMAN_DECL std::string partitions_text(const cluster_health& health, group_condition condition) {
  std::vector<partition_id> found;
  for (partition_id p = 0; p < health.partitions.size(); ++p)
    if (health.partitions[p].condition == condition) found.push_back(p);
  return found.empty() ? "no partition" : name_partitions(found);
}

CONFMAN_DECL std::string move_text(const move_health& move) {
  std::string text = "partition " + std::to_string(move.partition);
  if (move.from) text += " from host " + std::to_string(move.from.value());
  if (move.to) text += " to host " + std::to_string(move.to.value());
  const std::string amount = std::to_string(move.done) + " of " + std::to_string(move.total);
  if (move.phase == move_phase::copying) return text + ": copying, " + amount + " bytes";
  if (move.phase == move_phase::catching_up) return text + ": catching up, " + amount + " entries";
  if (move.phase == move_phase::unknown) return text + ": progress unknown";
  return text + ": " + std::string(to_string(move.phase));
}

CONFMAN_DECL std::string lag_text(const host_health& lagging) {
  std::string text = "host " + std::to_string(lagging.id.value()) + " is " + rough_time(lagging.lag) +
                     " behind with " + std::to_string(lagging.replicas_behind) + " of its " +
                     std::to_string(lagging.replicas) + " replicas";
  if (lagging.lag_entries != 0)
    text += " (" + std::to_string(lagging.lag_entries) + (lagging.lag_entries == 1 ? " entry)" : " entries)");
  return lagging.disk_stalled ? text + ", and its disk has stalled" : text;
}

CONFMAN_DECL std::string stop_reservation_text(const host_health& stopped) {
  return "host " + std::to_string(stopped.id.value()) + ", boot " + std::to_string(stopped.boot);
}

CONFMAN_DECL bool reserves_stop(std::string_view value, const host_health& stopped) {
  const std::string text = stop_reservation_text(stopped);
  // Only the boot number of a live host is current.
  return stopped.liveness == host_liveness::live ? value == text
                                                 : value.starts_with(text.substr(0, text.find(',') + 1));
}

}  // namespace confman::detail
