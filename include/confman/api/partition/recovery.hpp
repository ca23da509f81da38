// These values confirm and describe the recovery of groups that have lost their majority.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/api/partition/key_hash.hpp"

namespace confman {

// A recovery requires this confirmation, because it can lose acknowledged writes.
enum class lost_writes : std::uint8_t {
  must_not_happen,
  i_know_that_acknowledged_writes_may_be_lost,
};

// A recovered_partition says from which replica a recovery takes one partition.
struct recovered_partition {
  node_id from;  // This host has the most recent log. If it is 0, no replica survived, and all keys are lost.
  version last;  // The partition continues from the state after this entry.
  log_index known_committed;     // The log is known to be committed up to here.
  std::uint64_t keys = 0;        // The replica has this many keys.
  bool complete = false;         // Every majority of its voters includes a survivor, so no write is lost.
  std::vector<node_id> missing;  // The shard map names these hosts for it, but their replicas are lost.
};

// A restarted_partition describes a partition that partitioned_map::recover() restarts. Its `keys` does not
// include the effect of the entries after `known_committed`.
struct restarted_partition : recovered_partition {
  partition_id partition = 0;
  std::uint64_t first_revision = 0;  // The partition continues at this revision, far above all earlier ones.
};

// This is the result of partitioned_map::recover(). Threads and lifetime: It is a value, like std::string.
struct host_recovery_report {
  bool applied = false;       // If this is false, nothing has changed, and the report says what would happen.
  std::vector<node_id> lost;  // These named hosts were still in the cluster.
  std::vector<restarted_partition> partitions;  // These partitions had lost their majority.
  // Each element lists the known keys of an open transaction that involves such a partition that is not
  // complete, and may end up partly applied. It has at most 64 transactions, with at most 16 keys each.
  std::vector<std::vector<std::string>> doubtful_transactions;
  std::string what;  // This readable summary has one line for each partition, and says what may be lost.
};

}  // namespace confman
