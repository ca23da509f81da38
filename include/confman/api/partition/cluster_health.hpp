// These values describe the health of each host, partition and move of a partitioned cluster.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <string_view>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/api/monitor/cluster_summary.hpp"
#include "confman/api/partition/key_hash.hpp"
#include "confman/event.hpp"

namespace confman {

// The condition of a partition or of the directory group is the last of these that applies.
enum class group_condition : std::uint8_t {
  healthy,           // The leader has reported that enough voters are live and caught up.
  unknown,           // No fault is known, but there is no current report of a leader.
  under_replicated,  // Fewer voters than group_health::wanted are live and caught up.
  no_leader,         // A majority of the voters is live, but none of them leads.
  no_majority,       // Half of the voters or more are silent or on stalled disks, so all writes fail.
};

// The state of a replica. host_health defines when a replica is behind.
enum class replica_state : std::uint8_t {
  unknown,    // The host is not silent, but no leader has reported how far its replica is.
  caught_up,  // The host is live, and the replica is not behind.
  behind,     // The host is live, but the replica is behind.
  silent,     // The observer does not hear the host, or its link to another voter of the group is broken.
};

// A replica_health describes one member of a Raft group.
struct replica_health {
  node_id host;
  bool voter = false;  // It is false for a replica that a move is still filling, and for other learners.
  replica_state state = replica_state::unknown;
  std::uint64_t lag_entries = 0;  // If the replica is behind, it lacks at least this many entries.

  friend bool operator==(const replica_health&, const replica_health&) = default;
};

// A group_health describes a partition or the directory group. Threads and lifetime: It is a value type.
struct group_health {
  group_condition condition = group_condition::unknown;
  node_id leader;  // The id is 0 if no live leader is known.
  // The leader has sent a current report. If not, the rest is inferred from the shard map, the local replica
  // and the heartbeats.
  bool reported = false;
  std::vector<replica_health> replicas;  // The group's members are sorted by host.
  std::uint32_t voters = 0;
  std::uint32_t live_voters = 0;       // These voters are not silent.
  std::uint32_t caught_up_voters = 0;  // These voters are known to be live and caught up.
  // The group should have this many voters. For a partition that is partitioning::replicas, unless the
  // cluster has never had enough hosts.
  std::uint32_t wanted = 0;

  // Returns how many more voters can fail before the rest is no majority. Voters that are silent or behind
  // count as failed already, so the result can be negative.
  [[nodiscard]] std::int32_t failure_tolerance() const noexcept {
    std::int32_t spare = -static_cast<std::int32_t>(voters / 2 + 1);
    for (const replica_health& r : replicas)
      if (r.voter && r.state != replica_state::silent && r.state != replica_state::behind) ++spare;
    return spare;
  }
  // Returns the replica on `host`, or null. The pointer is valid until the group_health changes.
  [[nodiscard]] const replica_health* find(node_id host) const noexcept {
    for (const replica_health& r : replicas)
      if (r.host == host) return &r;
    return nullptr;
  }

  friend bool operator==(const group_health&, const group_health&) = default;
};

// A move passes through the phases from `waiting` to `finishing`. A short log needs no `copying`.
enum class move_phase : std::uint8_t {
  unknown,      // There is no current report of the partition's leader.
  waiting,      // The move waits for other moves, for a leader, or for the target host.
  copying,      // The leader sends a snapshot. The progress is in bytes.
  catching_up,  // The leader sends its log. The progress is in entries.
  finishing,    // The new replicas are voters, and the old ones are being removed.
};

// A move_health describes a partition that moves. If several replicas move, it describes the next one.
struct move_health {
  partition_id partition = 0;
  node_id from;  // This host gives up its replica. The id is 0 if the partition only gains a replica.
  node_id to;    // This host gets a replica. The id is 0 if the partition only loses a replica.
  move_phase phase = move_phase::unknown;
  // The target has `done` of `total` bytes or entries, depending on the phase. In other phases both are 0.
  std::uint64_t done = 0;
  std::uint64_t total = 0;
  std::chrono::milliseconds idle{0};  // The observer has seen no progress for this long.
  // The move has made no progress for 50 election timeouts, and is not just queued behind moves that do.
  bool stalled = false;

  friend bool operator==(const move_health&, const move_health&) = default;
};

// A cluster_health is one host's view of the whole cluster. It follows a change within about an election
// timeout, so it may be a little older than the shard map beside it. Later versions add fields, so access
// them by name. Threads and lifetime: It is a value type, like std::string.
struct cluster_health : cluster_summary {
  group_health directory;                // The directory group holds the shard map and the config space.
  std::vector<group_health> partitions;  // The index is the partition. The list is empty unless `known`.
  std::vector<move_health> moves;        // The moves are sorted by partition.
  // `confman hosts can-stop` has reserved the next stop for this host. The id is 0 again once that host has
  // restarted, or after a minute.
  node_id reserved_stop;
  // This field is internal. The key that stores the reservation has this revision, or 0 if it does not exist.
  std::uint64_t reservation_revision = 0;

  // Returns true if all hosts and groups are known to be healthy, and no move is stalled.
  [[nodiscard]] bool healthy() const noexcept {
    for (const host_health& h : hosts)
      if (!h.healthy()) return false;
    return known && directory.condition == group_condition::healthy &&
           partition_counts.healthy == partitions.size() && move_counts.stalled == 0;
  }

  friend bool operator==(const cluster_health&, const cluster_health&) = default;
};

// Returns the enumerator's name, or "unknown" for a value from a later version.
[[nodiscard]] constexpr std::string_view to_string(host_liveness liveness) noexcept {
  return detail::name_in(std::array<std::string_view, 3>{"unknown", "live", "silent"}, liveness);
}
[[nodiscard]] constexpr std::string_view to_string(group_condition condition) noexcept {
  return detail::name_in(
      std::array<std::string_view, 5>{"healthy", "unknown", "under_replicated", "no_leader", "no_majority"},
      condition);
}
[[nodiscard]] constexpr std::string_view to_string(replica_state state) noexcept {
  return detail::name_in(std::array<std::string_view, 4>{"unknown", "caught_up", "behind", "silent"}, state);
}
[[nodiscard]] constexpr std::string_view to_string(move_phase phase) noexcept {
  return detail::name_in(
      std::array<std::string_view, 5>{"unknown", "waiting", "copying", "catching_up", "finishing"}, phase);
}

}  // namespace confman
