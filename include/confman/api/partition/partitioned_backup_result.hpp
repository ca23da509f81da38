// This file declares the result of a partitioned cluster's backup.
#pragma once

#include <cstdint>

#include "confman/api/core/ids.hpp"
#include "confman/clock/hybrid_clock.hpp"
#include "confman/clock/version_vector.hpp"

namespace confman {

// A partitioned_backup_result describes a backup of a partitioned cluster. Threads and lifetime: It is a
// value type.
struct partitioned_backup_result {
  hybrid_time time;         // The backup holds every partition as it was at this time.
  version_vector versions;  // The partitions had these revisions at that time.
  version config;           // The backup holds config() at this version, which was read after that time.
  std::uint64_t bytes = 0;  // The file has this size.
};

}  // namespace confman
