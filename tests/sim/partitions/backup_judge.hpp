// Checks the content of a backup against the committed history.
#pragma once

#include <map>
#include <string>

#include "confman/api/partition/partitioned_backup_result.hpp"
#include "sim/partitions/judge.hpp"

namespace confman::sim::detail::partitions {

// A completed backup, as a restore sees it.
struct backup_picture {
  micros begun = 0;
  partitioned_backup_result summary;
  std::map<std::string, seen_key> keys;  // It has the clients' keys of both spaces, and any reserved keys.
};

// Throws invariant_violation. Call it when all transactions have ended, because a restore completes some that
// were open during the backup.
void check_backup(const judge& truth, const backup_picture& backup);

}  // namespace confman::sim::detail::partitions
