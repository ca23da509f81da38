// These values summarize the health of a partitioned cluster. metrics and cluster_health contain them.
#pragma once

#include <chrono>
#include <cstdint>
#include <vector>

#include "confman/api/core/format.hpp"
#include "confman/api/core/ids.hpp"

namespace confman {

// The liveness says whether this host receives the heartbeats of another host.
enum class host_liveness : std::uint8_t {
  unknown,  // No heartbeat has arrived yet, and the timeout has not passed.
  live,
  silent,  // No heartbeat has arrived for about 1.5 election timeouts, or its connection is broken.
};

// A host_health describes one host. A replica is *behind* if it has lacked an entry of its leader's log for
// two election timeouts, has not applied a committed entry for that long, or is on a stalled disk. The counts
// include the host's replica of the directory group, but not the replicas that a move is still filling.
// Threads and lifetime: It is a value type.
struct host_health {
  node_id id;
  host_liveness liveness = host_liveness::unknown;
  bool stopping = false;  // The host's last heartbeat announced an orderly stop.
  // This is the time since the host's last heartbeat, but at most since this host started.
  std::chrono::milliseconds silence{0};
  // The host reads this format: 2 for release 0.2.0, 3 for 0.3.0, and 0 before its first heartbeat.
  format_number format = 0;
  // This host has a current health report of that host. A host of release 0.2.0 sends none.
  bool reports = false;
  bool lagging = false;  // The host is live, and `lag` is at least ten election timeouts.

  std::uint32_t replicas = 0;
  std::uint32_t leads = 0;  // The host leads this many partitions.
  std::uint32_t replicas_behind = 0;
  std::uint32_t replicas_unknown = 0;  // No leader has reported whether these replicas are behind.
  std::uint64_t lag_entries = 0;       // The replicas that are behind lack at least this many entries.
  std::chrono::milliseconds lag{0};    // The replica that is furthest behind has been behind for this long.
  bool disk_stalled = false;           // A write to the host's log has taken two election timeouts so far.
  std::uint64_t boot = 0;  // This number rises with each start of the host. It is 0 if it is unknown.

  // Returns true if the host is live, and all its replicas are known to be caught up.
  [[nodiscard]] bool healthy() const noexcept {
    return liveness == host_liveness::live && reports && replicas_behind == 0 && replicas_unknown == 0;
  }

  friend bool operator==(const host_health&, const host_health&) = default;
};

// These totals count each partition once, by its group_condition.
struct partition_totals {
  std::uint32_t healthy = 0;
  std::uint32_t unknown = 0;
  std::uint32_t under_replicated = 0;
  std::uint32_t no_leader = 0;
  std::uint32_t no_majority = 0;

  friend bool operator==(const partition_totals&, const partition_totals&) = default;
};

// These totals count the partitions that move.
struct move_totals {
  std::uint32_t moving = 0;   // This many moves have not finished, including those that wait or are stalled.
  std::uint32_t stalled = 0;  // See move_health::stalled.
  // This host has seen this many moves finish since `moving` was last 0. The progress of a drain, for
  // example, is `finished` of `finished + moving`.
  std::uint32_t finished = 0;
  // The moves that are copying or catching up have this many snapshot bytes and log entries left to send.
  std::uint64_t bytes_left = 0;
  std::uint64_t entries_left = 0;

  friend bool operator==(const move_totals&, const move_totals&) = default;
};

// These measurements describe the data that this host stores.
struct host_usage {
  std::uint64_t led_keys = 0;  // The partitions that this host leads have this many keys.
  std::uint64_t bytes = 0;     // The local replicas of partitions use about this much memory.
  // The largest local replica has this size. At the limit, which is 0 if there is none, it refuses puts.
  std::uint64_t largest_partition_bytes = 0;
  std::uint64_t partition_limit_bytes = 0;

  friend bool operator==(const host_usage&, const host_usage&) = default;
};

// A cluster_summary is one host's view of its cluster, without the details of each partition. Later versions
// add fields, so access them by name. Threads and lifetime: It is a value type, like std::string.
struct cluster_summary {
  node_id observer;  // This host made the observations.
  // It is false while the observer is not running or does not know the shard map. Nothing is then healthy.
  bool known = false;
  // The observer hears neither most hosts nor most voters of the directory group. Either it is cut off from
  // the network, or the others are down. The other fields then describe only what the observer can reach, so
  // prefer the view of a host that is not cut off.
  bool cut_off = false;
  std::vector<host_health> hosts;  // The hosts are sorted by id, and include the observer.
  partition_totals partition_counts;
  move_totals move_counts;
  // This is the lowest group_health::failure_tolerance() of the directory group and all partitions.
  std::int32_t failure_tolerance = 0;
  host_usage usage;  // The usage is that of the observer.

  // Returns the host with this id, or null. The pointer is valid until the summary changes.
  [[nodiscard]] const host_health* find(node_id id) const noexcept {
    for (const host_health& h : hosts)
      if (h.id == id) return &h;
    return nullptr;
  }

  friend bool operator==(const cluster_summary&, const cluster_summary&) = default;
};

}  // namespace confman
