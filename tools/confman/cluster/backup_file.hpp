// Reads a backup as a restore would, without a cluster.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "confman/api/core/snapshot_meta.hpp"
#include "confman/error.hpp"

namespace confman::cli {

struct backup_contents {
  snapshot_meta meta;
  std::uint64_t bytes = 0;
  std::uint64_t keys = 0;
  // The backup of a partitioned cluster has no `meta`, and `keys` counts its partitioned keys.
  std::uint32_t partitions = 0;
  std::uint64_t config_keys = 0;
  std::int64_t time = 0;  // microseconds since 1970
  std::uint32_t replicas = 0;
  // The backup of a config_map has only the id of its cluster. That may come from the name of a program.
  std::string probable_cluster{};
};

// Checks every block, and builds a config_map's state, which takes as much memory as in a member. Calls
// progress(done, total) in bytes; without that function it reads the file's ends alone, and counts no keys.
// Errors: snapshot_damaged, format_unsupported; the system's codes.
[[nodiscard]] result<backup_contents> read_backup(
    const std::string& path, const std::function<void(std::uint64_t, std::uint64_t)>& progress);

}  // namespace confman::cli
