// This file declares a host's options, and the operation by which an operator changes the shard map.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "confman/api/map/change.hpp"
#include "confman/api/partition/recovery.hpp"
#include "confman/api/partition/shard_map.hpp"
#include "confman/detail/group/group.hpp"
#include "confman/detail/partition/host/config_space.hpp"

namespace confman::detail {

struct host_options {
  // These options and limits apply to each group. In `raft`, cluster, self, incarnation, boot and seed are
  // the host's. The seed must be new at each start, because request numbers depend on it. `join` is for the
  // directory group: a joining host gets its partitions from the shard map.
  group_options group;
  // The directory group's first configuration lists the founders with their addresses. A joining host gets
  // the same configuration as a joining group.
  configuration founders;
  // These two count only when this host founds the cluster; later the shard map says.
  std::uint32_t partitions = 64;  // 1 to max_partitions
  std::uint32_t replicas = 3;     // 1 to max_replicas
  std::uint32_t meta_voters = 5;  // this many hosts vote in the directory group; the others are learners
  bool rebalance_on_join = true;  // a new host gets its share by itself
  std::uint32_t max_moves = 4;    // replicas that this host fills at a time, as their leader
  tick_count quiesce_after = 20;  // a group quiesces after this long without work; 0: never
  history_limits history;         // of the state of each replica that the host makes
  // The newest format that this host reads. Only tests lower it; their network must set message::reads to
  // match.
  format_number format = newest_format;
  // The config space may use this much memory. The shard map does not count.
  std::size_t max_config_bytes = std::size_t{64} << 20;
  // If this is set, it replaces group.snapshots in the directory group.
  std::optional<snapshot_policy> directory_snapshots;

  // Returns the options of one group, except for its identity. Only the directory group joins, exchanges
  // metadata, and raises its format for a program that names itself.
  [[nodiscard]] group_options of_group(group_id which) const {
    group_options own = group;
    own.join.request.as_learner = true;
    if (which == meta_group) {
      own.max_state_bytes = max_config_bytes;
      own.listed = founders.ids();
      own.snapshots = directory_snapshots.value_or(group.snapshots);
    } else {
      own.join = {};
      own.metadata.reset();
      own.format_if_new = oldest_format;
    }
    return own;
  }
};

// A change of the shard map, on any host. Same rules as write_operation.
class shard_operation {
 public:
  std::uint64_t id = 0;
  shard_change change;
  bool until_done = true;   // false: it completes as soon as the shard map has the change
  tick_count deadline = 0;  // absolute, in the host's ticks
  // A recovery fills this in before it completes, also with timed_out.
  host_recovery_report report;

  // Errors: those of begin_change(), no_leader, busy and stopped: nothing has changed. outcome_unknown: the
  // shard map may have the change. timed_out: it has, and the replicas go on moving.
  virtual void complete(const failure& error) = 0;
  virtual void abandon() noexcept {}

 protected:
  ~shard_operation() = default;
};

}  // namespace confman::detail
