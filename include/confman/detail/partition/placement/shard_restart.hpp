// The replica restarter turns a surviving replica into the only member of a new group.
#pragma once

#include <memory>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/partition/host/host_groups.hpp"

namespace confman::detail {

// The rules of class host apply. The restarter copies the old replica's state, applies the rest of its log,
// and stores the result as a snapshot of the new replica. One write to the log then replaces the old replica,
// so after a crash the restart is either complete or begins again. It handles one partition at a time.
class replica_restarter {
 public:
  CONFMAN_DECL explicit replica_restarter(host_groups& groups);
  CONFMAN_DECL ~replica_restarter();

  // The shard map asks this host to create these replicas. Their predecessors must be cut off from their
  // peers.
  void want(std::vector<replica_id> replicas) noexcept { wanted_ = std::move(replicas); }
  // Returns true while work remains. Don't call it while groups are being pumped.
  [[nodiscard]] CONFMAN_DECL bool proceed();
  // Returns true if the answer was for the restarter.
  [[nodiscard]] CONFMAN_DECL bool done(const snapshot_answer& answer);

 private:
  struct job;

  void begin(replica_id id);
  [[nodiscard]] failure advance(job& j);
  [[nodiscard]] failure make_seed(job& j, map_state& state) const;
  void install(job& j, const snapshot_file& file);

  host_groups& groups_;
  std::vector<replica_id> wanted_;
  std::unique_ptr<job> job_;
  tick_count retry_at_ = 0;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/placement/impl/shard_restart.ipp"
#endif
