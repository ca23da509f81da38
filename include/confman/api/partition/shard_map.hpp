// Which hosts have which partition. A value; the rules for changing it are pure functions.
#pragma once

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

// The group that replicates the shard map. Every host has a replica of it.
inline constexpr group_id meta_group{1};
// A partition is one group for ever.
[[nodiscard]] constexpr group_id group_of(partition_id partition) noexcept {
  return group_id(std::uint64_t{partition} + 2);
}
// Precondition: it isn't the directory.
[[nodiscard]] constexpr partition_id partition_of(group_id group) noexcept {
  return static_cast<partition_id>(group.value() - 2);
}

}  // namespace detail

// A host's duty in the cluster.
enum class host_state : std::uint8_t {
  active = 0,    // it has partitions, or may get some
  draining = 1,  // it gives its partitions away and gets none
  leaving = 2,   // the same, and then it is removed from the cluster
};

// A host of the cluster. Its address is in the directory's configuration.
struct shard_host {
  node_id id;
  host_state state = host_state::active;

  friend bool operator==(const shard_host&, const shard_host&) = default;
};

// A replica of a partition.
struct shard_replica {
  node_id host;
  std::uint32_t generation = 0;  // tells it from earlier replicas of the partition on that host
  bool leaving = false;          // it goes when those that stay are voters; never taken back

  friend bool operator==(const shard_replica&, const shard_replica&) = default;
};

// Where one partition is. Threads and lifetime: as std::string.
struct shard {
  std::vector<shard_replica> replicas;  // each on another host; at least one isn't leaving
  node_id leader;                       // who should lead: the host of a replica that stays
  std::uint32_t generations = 0;        // the highest that was given out
  bool moving = false;                  // its group isn't known to have these members yet

  // The replica on this host, or null. Valid until this changes.
  [[nodiscard]] const shard_replica* find(node_id host) const noexcept {
    for (const shard_replica& r : replicas)
      if (r.host == host) return &r;
    return nullptr;
  }

  friend bool operator==(const shard&, const shard&) = default;
};

// The hosts and partitions of a cluster. Threads and lifetime: as std::string.
struct shard_map {
  std::uint32_t replicas = 0;     // that each partition should have, as far as there are hosts
  std::vector<shard_host> hosts;  // sorted by id
  std::vector<shard> shards;      // by partition; none before the cluster is founded
  // Ids and data directories of the hosts at the founding, which never change: they give the configuration
  // before the first entry of each partition's log.
  std::vector<member> founders;

  // The host of this id, or null. Valid until this changes.
  [[nodiscard]] const shard_host* find(node_id id) const noexcept {
    for (const shard_host& h : hosts)
      if (h.id == id) return &h;
    return nullptr;
  }

  friend bool operator==(const shard_map&, const shard_map&) = default;
};

namespace detail {

// An operator's change to the shard map.
struct shard_change {
  enum class action : std::uint8_t {
    move,       // the replica of `partition` on `host` goes to `to`
    lead,       // `host` should lead `partition`
    drain,      // `host` gives all its replicas to others, and gets none
    resume,     // `host`, which was drained, may have replicas again, and gets its share
    remove,     // `host` gives its replicas away, also if it is dead, and is no host any more
    rebalance,  // all active hosts get about as many replicas and leaders as each other
  };

  action what = action::rebalance;
  partition_id partition = 0;
  node_id host{};
  node_id to{};
};

// The first map of a cluster: replicas and leaders go round the founders. Preconditions: there are founders,
// sorted by id, and the numbers are from 1 to their bounds.
[[nodiscard]] CONFMAN_DECL shard_map found_shard_map(const std::vector<member>& founders,
                                                     std::uint32_t partitions, std::uint32_t replicas);
// The members of a partition's group at the founding.
[[nodiscard]] CONFMAN_DECL configuration founding_members(const shard_map& map, partition_id partition);

// The map in which the change is under way; the same map if it is already. Errors, each with cause and
// remedy: bad_change, not_a_member, already_a_member, change_in_flight (a replica is still leaving that
// host), last_voter (a partition would have no replica left).
[[nodiscard]] CONFMAN_DECL result<shard_map> begin_change(shard_map map, const shard_change& change);
// Whether no replica has to move any more for this change, which was begun.
[[nodiscard]] CONFMAN_DECL bool change_is_done(const shard_map& map, const shard_change& change);
// The shard once its group has the members that stay.
CONFMAN_DECL void finish_move(shard& moved);

// Adds an active host; with `rebalance`, it gets its share.
CONFMAN_DECL void add_host(shard_map& map, node_id id, bool rebalance);
// Gives replicas to partitions that have too few, as far as there are hosts. False: nothing has changed.
CONFMAN_DECL bool replenish(shard_map& map);
// How many replicas a host has, with those that are leaving it.
[[nodiscard]] CONFMAN_DECL std::size_t replicas_on(const shard_map& map, node_id host) noexcept;

// The map as the value of the directory's key (docs/format/hosts.md).
[[nodiscard]] CONFMAN_DECL std::string encode_shard_map(const shard_map& map);
// Any bytes give a map that keeps the rules above, or bad_command, or format_unsupported.
[[nodiscard]] CONFMAN_DECL result<shard_map> decode_shard_map(std::string_view bytes);

}  // namespace detail

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/impl/shard_map.ipp"
#endif
