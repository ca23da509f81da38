// The shard map says which hosts store which partition. It is a value that pure functions change.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/core/configuration.hpp"
#include "confman/api/partition/key_hash.hpp"
#include "confman/config.hpp"
#include "confman/error.hpp"

namespace confman {

namespace detail {

inline constexpr std::uint32_t max_partitions = 1024;
inline constexpr std::uint32_t max_replicas = 7;
inline constexpr std::uint32_t max_hosts = 256;
// Messages have 23 bits to tell the replicas of a partition apart.
inline constexpr std::uint32_t max_generation = (1u << 23) - 1;

// The directory group, which the code calls the meta group, replicates the shard map. Every host has a
// replica of it.
inline constexpr group_id meta_group{1};
// Returns the partition's Raft group, which never changes.
[[nodiscard]] constexpr group_id group_of(partition_id partition) noexcept {
  return group_id(std::uint64_t{partition} + 2);
}
// Returns the group's partition. Precondition: it is not the directory group.
[[nodiscard]] constexpr partition_id partition_of(group_id group) noexcept {
  return static_cast<partition_id>(group.value() - 2);
}

}  // namespace detail

// A host's state says whether it may store partitions.
enum class host_state : std::uint8_t {
  active = 0,    // The host has partitions, or may get some.
  draining = 1,  // The host gives its partitions away and gets none.
  leaving = 2,   // The host gives its partitions away, and is then removed from the cluster.
};

// A shard_host describes one host of the cluster. partitioned_status::hosts has its address.
struct shard_host {
  node_id id;
  host_state state = host_state::active;

  friend bool operator==(const shard_host&, const shard_host&) = default;
};

// A shard_replica places one replica of a partition on a host.
struct shard_replica {
  node_id host;
  std::uint32_t generation = 0;  // It distinguishes the replica from earlier ones on the same host.
  bool leaving = false;          // It is dropped once the others are voters, unless the move is cancelled.

  friend bool operator==(const shard_replica&, const shard_replica&) = default;
};

// A shard says where one partition is placed. Threads and lifetime: It is a value type, like std::string.
struct shard {
  std::vector<shard_replica> replicas;  // The replicas are on distinct hosts. At least one is not leaving.
  node_id leader;                       // This host is the preferred leader. Its replica is not leaving.
  std::uint32_t generations = 0;        // No higher generation has been assigned so far.
  bool moving = false;                  // This is true until the group is known to have these members.
  // A recovery is restarting the group from the only replica that is not leaving. This implies `moving`.
  bool restarting = false;
  // This field is internal. While a restarted group is refilled, it is the generation of its first replica.
  // Otherwise it is 0.
  std::uint32_t restarted_as = 0;

  // Returns the replica on `host`, or null. The pointer is valid until the shard changes.
  [[nodiscard]] const shard_replica* find(node_id host) const noexcept {
    for (const shard_replica& r : replicas)
      if (r.host == host) return &r;
    return nullptr;
  }

  friend bool operator==(const shard&, const shard&) = default;
};

// A shard_map lists a cluster's hosts and partitions. Threads and lifetime: It is a value, like std::string.
struct shard_map {
  std::uint32_t replicas = 0;     // Each partition should have this many replicas, given enough hosts.
  std::vector<shard_host> hosts;  // The hosts are sorted by id.
  std::vector<shard> shards;      // The shards are indexed by partition. There are none before bootstrap.
  // These hosts bootstrapped the cluster. Their ids and incarnations here never change, because they
  // determine each partition's configuration before its first log entry.
  std::vector<member> founders;

  // Returns the host with this id, or null. The pointer is valid until the map changes.
  [[nodiscard]] const shard_host* find(node_id id) const noexcept {
    for (const shard_host& h : hosts)
      if (h.id == id) return &h;
    return nullptr;
  }

  friend bool operator==(const shard_map&, const shard_map&) = default;
};

namespace detail {

// Returns whether the replica belongs to the group from before a recovery. It takes no part in the new group,
// and is kept only in case the restarted replica is lost too.
[[nodiscard]] inline bool is_superseded(const shard& s, const shard_replica& r) noexcept {
  return r.leaving && (s.restarting || r.generation < s.restarted_as);
}

// A shard_change describes an operator's change to the shard map.
struct shard_change {
  enum class action : std::uint8_t {
    move,       // The replica of `partition` on `host` moves to `to`.
    lead,       // `host` becomes the preferred leader of `partition`.
    drain,      // `host` gives all its replicas to others, and gets none.
    resume,     // `host`, which was drained, gets its share of the replicas again.
    remove,     // `host`, running or dead, loses its replicas and leaves the cluster.
    rebalance,  // Replicas and leaders are spread about evenly over the active hosts.
    cancel,     // The drain or removal of `host` ends, and the host keeps the replicas that it still has.
    recover,    // The partitions that have no majority without `lost` restart, and those hosts are removed.
  };

  action what = action::rebalance;
  partition_id partition = 0;
  node_id host{};
  node_id to{};
  // With drain and remove, this skips the safety checks. With recover, it confirms that acknowledged writes
  // may be lost; without it, the operation only fills in its report.
  bool force = false;
  std::vector<node_id> lost{};
};

// Placement takes these facts about the hosts into account.
struct host_facts {
  std::vector<node_id> down{};     // These hosts send no heartbeats.
  bool all_upgraded = false;       // It is certain that no host runs release 0.2.0.
  std::vector<node_id> stalled{};  // These hosts send heartbeats, but their disks finish no write.

  [[nodiscard]] bool is_down(node_id id) const noexcept {
    return std::find(down.begin(), down.end(), id) != down.end();
  }
  // Returns whether the host can store entries.
  [[nodiscard]] bool works(node_id id) const noexcept {
    return !is_down(id) && std::find(stalled.begin(), stalled.end(), id) == stalled.end();
  }
  [[nodiscard]] bool all_work() const noexcept { return down.empty() && stalled.empty(); }
};

// Returns a cluster's first map, which assigns replicas and leaders to the founders round-robin.
// Preconditions: there are founders, sorted by id, and both numbers are between 1 and their limits.
[[nodiscard]] CONFMAN_DECL shard_map found_shard_map(const std::vector<member>& founders,
                                                     std::uint32_t partitions, std::uint32_t replicas);
// Returns the members of a partition's group at bootstrap.
[[nodiscard]] CONFMAN_DECL configuration founding_members(const shard_map& map, partition_id partition);
// Returns the cluster's timeline, which depends only on the founders, or 0 for a map without founders.
[[nodiscard]] CONFMAN_DECL timeline_id founding_timeline(const shard_map& map) noexcept;

// Returns the map with the change begun, or the unchanged map if it had begun already. Errors: bad_change,
// not_a_member, already_a_member, change_in_flight (a replica is still leaving that host), last_voter (a
// partition would have no replica left). check_change() says whether the result is safe, and a recovery
// begins with begin_recovery().
[[nodiscard]] CONFMAN_DECL result<shard_map> begin_change(shard_map map, const shard_change& change,
                                                          const host_facts& facts = {});
// Returns whether all moves for this change have finished. The change must have begun.
[[nodiscard]] CONFMAN_DECL bool change_is_done(const shard_map& map, const shard_change& change);
// Returns change_undone if a move that is done has not brought the replica to its target.
[[nodiscard]] CONFMAN_DECL failure check_arrival(const shard_map& map, const shard_change& change);
// Says which partitions have fewer replicas than they should, and what to do. It is empty if there is none.
[[nodiscard]] CONFMAN_DECL std::string explain_missing_replicas(const shard_map& map);
// Returns the partitions whose moves this change waits for, in order. The change must have begun.
[[nodiscard]] CONFMAN_DECL std::vector<partition_id> awaited_partitions(const shard_map& map,
                                                                        const shard_change& change);
// Ends the shard's move. Call it once the group consists of the replicas that stay. After a restart,
// the move continues while superseded replicas remain, so call replenish() before the map is stored.
CONFMAN_DECL void finish_move(shard& moved);

// Adds an active host. With `rebalance`, the host gets its share of the replicas.
CONFMAN_DECL void add_host(shard_map& map, node_id id, bool rebalance, const host_facts& facts = {});
// Adds replicas to partitions that have too few, if there are hosts. Returns whether the map changed.
CONFMAN_DECL bool replenish(shard_map& map, const host_facts& facts = {});
// Returns the number of replicas on the host, including those that are leaving.
[[nodiscard]] CONFMAN_DECL std::size_t replicas_on(const shard_map& map, node_id host) noexcept;

// Encodes the map as the value of the directory group's key (docs/format/hosts.md).
[[nodiscard]] CONFMAN_DECL std::string encode_shard_map(const shard_map& map);
// Decodes and validates a map from untrusted bytes. Errors: bad_command, format_unsupported.
[[nodiscard]] CONFMAN_DECL result<shard_map> decode_shard_map(std::string_view bytes);

}  // namespace detail

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/placement/impl/shard_map.ipp"
#endif
