// Simulates an operator who takes backups while the clients work.
#pragma once

#include <deque>
#include <string>

#include "confman/detail/partition/backup/backup_restore.hpp"
#include "sim/partitions/backup_judge.hpp"
#include "sim/partitions/clients.hpp"

namespace confman::sim::detail::partitions {

// Restores the backup for one founder of the plan's cluster, or for all partitions if `self` is 0. Throws
// invariant_violation.
[[nodiscard]] restored_founder restore_backup(const std::string& bytes, const plan& into, node_id self);

class host_backups {
 public:
  host_backups(stage& on, host_clients& clients)
      : stage_(on), clients_(clients), dice_(dice(on.p.seed).fork(8)) {}

  void start();
  // Takes a last backup, which must succeed, and checks all completed ones. Returns the bytes of one of them.
  // Call it in a settled cluster. Throws invariant_violation.
  [[nodiscard]] std::string finish();

 private:
  struct attempt {
    backup_picture seen;
    std::string bytes;
    bool complete = false;
    failure error;
  };

  void think();
  void begin(machine& on);
  void pull(attempt& a, machine& on, std::uint64_t stream);
  void check(attempt& a);

  stage& stage_;
  host_clients& clients_;
  dice dice_;
  std::deque<attempt> attempts_;
  bool finished_ = false;
};

}  // namespace confman::sim::detail::partitions
