// The arguments and results that a partitioned map has beyond those of a config_map.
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

// How a partitioned map divides its keys. The first two count when the cluster is founded, and must then be
// the same on all hosts; later, and on a host that joins, the shard map says.
struct partitioning {
  std::uint32_t partitions = 64;  // 1 to 1,024; fixed for the life of the cluster
  std::uint32_t replicas = 3;     // hosts that have each partition, 1 to 7, as far as there are hosts
  // A host that joins gets its share of the partitions by itself. The same on all hosts.
  bool rebalance_on_join = true;
  // How long move(), drain() and their like wait for the replicas; then timed_out, and these go on moving.
  std::chrono::milliseconds change_timeout = std::chrono::minutes(10);
};

// A write's result: as write_result, whose version and revisions are those of the key's partition.
struct partitioned_write_result : apply_result {
  partition_id partition = 0;
  // Orders it among the changes of all partitions: a write that begins later on this host has a later time.
  hybrid_time time;
  // The partition with that revision. Merge those of several writes to wait for all with at_least().
  version_vector versions;
};

// A commit's result: as commit_result, whose version and revision are those of `partition`.
struct partitioned_commit_result : commit_result {
  partition_id partition = 0;  // of a commit across partitions: the one that has decided it
  hybrid_time time;            // none of its changes has a later time
  // Holds the revision at which each of its partitions applied the commit. A read with at_least(versions)
  // always sees the whole commit. In two cases the revision of a partition other than `partition` is not
  // exact:
  // - The partition did not confirm the commit within options.request_timeout. The revision is then the
  // earlier
  //   one at which the keys were locked, so a watch after it also reports the commit's own changes.
  // - Another host completed the commit, and the replica that was asked could not say when: it no longer had
  //   the entry in its watch history, ran release 0.2.0, or did not answer. The revision is then a later one.
  // So use get() for a key's modify revision, and the versions of a list() to start a watch that misses
  // nothing.
  version_vector versions;
};

// Several keys as they were at one moment.
struct partitioned_values {
  std::vector<std::optional<map_entry>> entries;  // one for each key asked for, in that order
  version_vector versions;                        // where their partitions were read
};

// Which keys of a prefix a list is to have.
struct list_page {
  std::string start_after{};  // only greater keys: the last one of the page before
  std::size_t limit = 0;      // at most so many; 0: all
};

// The keys of a prefix. Each partition was read by itself: a commit across partitions may be there in part.
struct partitioned_list {
  std::vector<map_entry> entries;  // in the order of their keys
  version_vector versions;         // where the partitions were read: a watch may go on after it
  bool more = false;               // the limit has cut it
};

// How fresh a read of a partitioned map must be: confman::local, confman::linearizable, or at_least() of a
// version_vector. Threads and lifetime: as std::vector.
struct partitioned_consistency {
  // From local or linearizable. A read with at_least() of a single version ends with bad_option, since that
  // doesn't say of which partition it is.
  // NOLINTNEXTLINE(google-explicit-constructor): the words are those of config_map
  partitioned_consistency(consistency how) : wait_for(how.wait_for) {}

  std::optional<detail::read_mode> wait_for;  // nothing: no wait
  std::optional<version_vector> versions;     // for read_mode::applied_version
};

// After the writes whose `versions` these are, on whichever host: read your own writes.
[[nodiscard]] inline partitioned_consistency at_least(version_vector versions) {
  partitioned_consistency freshness(consistency{detail::read_mode::applied_version, {}});
  freshness.versions = std::move(versions);
  return freshness;
}

// One partition, as this host sees it.
struct partition_status {
  bool here = false;  // this host has a replica that serves reads; else the other fields are empty
  confman::role role = confman::role::follower;
  node_id leader;              // 0: none is known
  std::uint64_t revision = 0;  // applied here
  std::uint64_t keys = 0;      // with the records of transactions that are under way
  std::uint64_t bytes = 0;     // of memory, approximately
};

// A host of a partitioned cluster, and what it knows of the cluster.
struct partitioned_status {
  node_id id;
  bool running = false;
  configuration hosts;                       // their addresses; the voters decide about the shard map
  shard_map shards;                          // where the partitions are to be; empty until it is known
  std::vector<partition_status> partitions;  // one for each of those
  std::size_t awake = 0;                     // groups here that don't rest, the shard map's among them
};

}  // namespace confman
