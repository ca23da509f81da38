// These functions turn the states of an old cluster into those of one founder of a new partitioned cluster.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "confman/api/core/configuration.hpp"
#include "confman/api/core/snapshot_meta.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/map_state.hpp"
#include "confman/detail/partition/backup/backup_file.hpp"

namespace confman::detail {

// All fields but `self` and the limit must be the same for every founder.
struct restore_plan {
  cluster_id cluster;
  node_id self;            // If this is 0, the result has all partitions.
  configuration founders;  // It lists the founders with their addresses, and without incarnations.
  std::uint32_t partitions = 64;
  std::uint32_t replicas = 3;
  std::uint64_t above = 0;  // The next two fields are those of restore_options.
  std::vector<std::string> partitioned_prefixes{};
  std::size_t max_config_bytes = 0;  // 0 means no limit.
};

struct restored_group {
  group_id group;
  std::shared_ptr<map_state> state;
  snapshot_meta meta;
};

struct restored_founder {
  std::uint32_t origin = 0;  // This hash of the old state and the plan is the same for all founders.
  std::vector<restored_group> groups;  // The directory group comes first, and the partitions follow in order.
};

// Restores a partitioned cluster's backup, without I/O of its own; write_founder() stores the result. Errors:
// those of backup_decoder, bad_option, state_full.
[[nodiscard]] CONFMAN_DECL result<restored_founder> restore_partitioned(const backup_input& input,
                                                                        const restore_plan& plan);

// Restores a config_map's backup. next_block() returns the blocks of its state, and false after the last.
// Errors: those of next_block() and state_loader, bad_option, state_full.
[[nodiscard]] CONFMAN_DECL result<restored_founder> restore_unpartitioned(
    const std::function<result<bool>(std::string&)>& next_block, const restore_plan& plan);

// The states of an old cluster. They may lack the keys that the founder does not store.
struct old_cluster {
  std::shared_ptr<map_state> config;
  std::vector<std::shared_ptr<map_state>> partitions;  // A lost partition is null.
  std::vector<backup_section> sections;                // These identify the complete states.
};

// Completes each open transaction whose home has committed it, drops the others, and redistributes the keys.
// Errors: bad_option, state_full, snapshot_damaged.
[[nodiscard]] CONFMAN_DECL result<restored_founder> restore_states(old_cluster old, const restore_plan& plan);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/backup/impl/backup_restore.ipp"
#endif
