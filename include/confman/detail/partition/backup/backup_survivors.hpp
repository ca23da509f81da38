// This class chooses the states of a recovered cluster from the replicas of its surviving hosts.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "confman/api/partition/recovery.hpp"
#include "confman/config.hpp"
#include "confman/detail/partition/backup/backup_restore.hpp"
#include "confman/detail/partition/log/host_disk_jobs.hpp"
#include "confman/detail/partition/placement/shard_survivors.hpp"

namespace confman::detail {

struct survived_cluster {
  old_cluster states;
  std::uint32_t replicas = 0;
  recovered_partition config;
  std::vector<recovered_partition> partitions;
  std::vector<open_transaction> doubtful;  // These transactions may be partly applied.
};

class survivor_choice {
 public:
  // Applies each replica's whole log, and keeps those that are the most recent so far. Errors:
  // format_unsupported.
  [[nodiscard]] CONFMAN_DECL failure add(node_id host, recovered_host&& found);
  // Errors: bad_option if no survivor has a shard map; those of decode_shard_map().
  [[nodiscard]] CONFMAN_DECL result<survived_cluster> finish();

 private:
  struct candidate {
    node_id host;
    std::uint32_t generation = 0;
    std::shared_ptr<map_state> state;
    log_index committed;
    std::vector<configuration> members;  // The last committed configuration comes first, then later ones.
  };
  struct group_survivors {
    candidate best;
    std::map<node_id, incarnation_id> replicas;
  };

  [[nodiscard]] static recovered_partition describe(const group_survivors& found,
                                                    const std::vector<node_id>& expected);

  std::map<group_id, group_survivors> groups_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/backup/impl/backup_survivors.ipp"
#endif
