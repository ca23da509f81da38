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
#include "confman/api/partition/shard_map.hpp"
#include "confman/clock/hybrid_clock.hpp"
#include "confman/clock/version_vector.hpp"
#include "confman/transaction.hpp"

namespace confman {

// These options say how a partitioned map divides its keys. `partitions` and `replicas` apply at bootstrap,
// when all hosts must agree on them. Later, and on a joining host, the shard map decides.
struct partitioning {
  std::uint32_t partitions = 64;  // The number of partitions, 1 to 1,024. It is fixed at bootstrap.
  std::uint32_t replicas = 3;     // The replicas per partition, 1 to 7, if there are enough hosts.
  // If this is true, a joining host gets its share of the partitions automatically. All hosts must agree.
  bool rebalance_on_join = true;
  // The time that cluster changes such as move() wait before they fail with timed_out. The moves continue.
  std::chrono::milliseconds change_timeout = std::chrono::minutes(10);
};

// The result of a write. It extends write_result, whose version and revisions are the partition's.
struct partitioned_write_result : apply_result {
  partition_id partition = 0;
  // The write's position among the changes of all partitions. A later write on this host has a later time.
  hybrid_time time;
  // The partition and its revision. Merge the versions of several writes to wait for all with at_least().
  version_vector versions;
};

// The result of a commit. It extends commit_result, whose version and revision are those of `partition`.
struct partitioned_commit_result : commit_result {
  partition_id partition = 0;  // The partition that decided the commit.
  hybrid_time time;            // An upper bound on the times of the commit's changes.
  // The revision at which each partition applied the commit. A read with at_least(versions) always sees the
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
  std::vector<std::optional<map_entry>> entries;  // The entries, in the order of the requested keys.
  version_vector versions;                        // The revisions at which the partitions were read.
};

// A page selects a range of the keys that a list returns.
struct list_page {
  std::string start_after{};  // The last key of the previous page. Only greater keys are listed.
  std::size_t limit = 0;      // The maximum number of keys, or 0 for no limit.
};

// The result of list(). Each partition was read separately, so it may show a part of a commit across them.
struct partitioned_list {
  std::vector<map_entry> entries;  // The entries, in key order.
  version_vector versions;         // The revisions that were read. A watch can start after them.
  bool more = false;               // This is true if the limit cut the list short.
};

// The freshness that a read of a partitioned map requires: confman::local, confman::linearizable, or
// at_least() of a version_vector. Threads and lifetime: It is a value type, like std::string.
struct partitioned_consistency {
  // Converts local or linearizable. A read with at_least() of a single version fails with bad_option, because
  // that version names no partition.
  // NOLINTNEXTLINE(google-explicit-constructor): the words are those of config_map
  partitioned_consistency(consistency how) : wait_for(how.wait_for) {}

  std::optional<detail::read_mode> wait_for;  // The condition to wait for, if there is one.
  std::optional<version_vector> versions;     // The versions for read_mode::applied_version.
};

// Makes a read see the writes with these `versions`, on any host. Use it to read your own writes.
[[nodiscard]] inline partitioned_consistency at_least(version_vector versions) {
  partitioned_consistency freshness(consistency{detail::read_mode::applied_version, {}});
  freshness.versions = std::move(versions);
  return freshness;
}

// The state of one partition, as this host sees it.
struct partition_status {
  bool here = false;  // This is true if a local replica serves reads. If not, the other fields are empty.
  confman::role role = confman::role::follower;
  node_id leader;              // The leader, or 0 if none is known.
  std::uint64_t revision = 0;  // The revision that the local replica has applied.
  std::uint64_t keys = 0;      // The number of keys, including the records of open transactions.
  std::uint64_t bytes = 0;     // The approximate memory use.
};

// The state of one host, and its view of the cluster.
struct partitioned_status {
  node_id id;
  bool running = false;
  configuration hosts;                       // The hosts' addresses. The voters replicate the shard map.
  shard_map shards;                          // The intended placement. It is empty until it is known.
  std::vector<partition_status> partitions;  // The state of each partition in `shards`.
  std::size_t awake = 0;                     // The local groups not quiesced, including the shard map's.
};

}  // namespace confman
