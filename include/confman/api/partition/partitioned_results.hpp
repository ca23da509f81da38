// This file declares the arguments and results that are specific to a partitioned map.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/api/core/configuration.hpp"
#include "confman/api/core/role.hpp"
#include "confman/api/group/consistency.hpp"
#include "confman/api/map/record.hpp"
#include "confman/api/partition/cluster_health.hpp"
#include "confman/api/partition/shard_map.hpp"
#include "confman/clock/hybrid_clock.hpp"
#include "confman/clock/version_vector.hpp"
#include "confman/transaction.hpp"

namespace confman {

// These options say how a partitioned map divides its keys. `partitions` and `replicas` apply at bootstrap,
// when all hosts must agree on them. Later, and on a joining host, the shard map decides.
struct partitioning {
  std::uint32_t partitions = 64;  // The map has this many partitions, 1 to 1,024, fixed at bootstrap.
  std::uint32_t replicas = 3;     // Each partition has this many replicas, 1 to 7, given enough hosts.
  // If this is true, a joining host gets its share of the partitions automatically. All hosts must agree.
  bool rebalance_on_join = true;
  // Cluster changes such as move() fail with timed_out after this time, but the moves continue.
  std::chrono::milliseconds change_timeout = std::chrono::minutes(10);
  // This quota limits the memory of config(), which every host stores whole; it is at least 64 KiB. Use one
  // value on all hosts. When the space is full, puts fail with state_full, but erases and moves still work.
  std::size_t max_config_bytes = std::size_t{64} << 20;
};

// A write returns this result. It extends write_result, whose version and revisions are the partition's.
struct partitioned_write_result : apply_result {
  partition_id partition = 0;
  // This time orders the write among all partitions' changes. A later write on this host has a later time.
  hybrid_time time;
  // This vector holds the partition and its revision. Merge the versions of several writes to wait for all of
  // them with at_least().
  version_vector versions;
};

// A commit returns this result. It extends commit_result, whose version and revision belong to `partition`.
struct partitioned_commit_result : commit_result {
  partition_id partition = 0;  // This partition decided the commit.
  hybrid_time time;            // No change of the commit has a later time.
  // Each partition applied the commit at its revision here. A read with at_least(versions) always sees the
  // whole commit. In two cases the revision of a partition other than `partition` is not exact:
  // - The partition did not confirm the commit within options.request_timeout. The revision is then the
  //   earlier one at which the keys were locked, so a watch after it also reports the commit's own changes.
  // - Another host completed the commit, and the replica that was asked could not say when: it no longer had
  //   the entry in its watch history, ran release 0.2.0, or did not answer. The revision is then a later one.
  // So use get() for a key's modify revision, and the versions of a list() to start a watch that misses
  // nothing.
  version_vector versions;
};

// The result of get_many() holds several keys as they were at one moment.
struct partitioned_values {
  std::vector<std::optional<map_entry>> entries;  // The entries are in the order of the requested keys.
  version_vector versions;                        // The partitions were read at these revisions.
};

// A page selects a range of the keys that a list returns.
struct list_page {
  std::string start_after{};  // Only greater keys are listed. Pass the last key of the previous page.
  std::size_t limit = 0;      // The page holds at most this many keys; 0 means no limit.
};

// list() returns this result. It reads each partition separately, so it may see only part of a commit.
struct partitioned_list {
  std::vector<map_entry> entries;  // The entries are in key order.
  version_vector versions;         // The list was read at these revisions. A watch can start after them.
  bool more = false;               // This is true if the limit cut the list short.
};

// A read of a partitioned map requires one of these levels: confman::local, confman::linearizable, or
// at_least() of a version_vector. Threads and lifetime: It is a value type, like std::string.
struct partitioned_consistency {
  // Converts local or linearizable. A read with at_least() of a single version fails with bad_option, because
  // that version names no partition.
  // NOLINTNEXTLINE(google-explicit-constructor): the words are those of config_map
  partitioned_consistency(consistency how) : wait_for(how.wait_for) {}

  std::optional<detail::read_mode> wait_for;  // The read waits for this condition, if there is one.
  std::optional<version_vector> versions;     // read_mode::applied_version waits for these versions.
};

// Makes a read see the writes with these `versions`, on any host. Use it to read your own writes.
[[nodiscard]] inline partitioned_consistency at_least(version_vector versions) {
  partitioned_consistency freshness(consistency{detail::read_mode::applied_version, {}});
  freshness.versions = std::move(versions);
  return freshness;
}

namespace detail {

[[nodiscard]] inline failure check_freshness(const partitioned_consistency& freshness) {
  if (freshness.versions || !freshness.wait_for || freshness.wait_for == read_mode::read_index) return {};
  return {errc::bad_option,
          "at_least() needs a version for each partition, but was given a single version: pass the "
          "`versions` field from the result of an earlier call instead"};
}

}  // namespace detail

// A partition_status describes one partition, as this host sees it.
struct partition_status {
  bool here = false;  // This is true if a local replica serves reads. If not, the other fields are empty.
  confman::role role = confman::role::follower;
  node_id leader;              // The field names the leader, or is 0 if none is known.
  std::uint64_t revision = 0;  // The local replica has applied this revision.
  std::uint64_t keys = 0;      // This count of keys includes the records of open transactions.
  std::uint64_t bytes = 0;     // The replica uses about this much memory.
};

// A partitioned_status describes one host and its view of the cluster.
struct partitioned_status {
  node_id id;
  bool running = false;
  configuration hosts;                       // It lists the hosts' addresses. Voters replicate the shard map.
  shard_map shards;                          // It gives the intended placement, and is empty until known.
  std::vector<partition_status> partitions;  // Each element describes one partition of `shards`.
  // This many local groups, counting the shard map's, are not quiesced.
  std::size_t awake = 0;
  cluster_health health;  // This is the host's view of all hosts, partitions and moves.
};

}  // namespace confman
