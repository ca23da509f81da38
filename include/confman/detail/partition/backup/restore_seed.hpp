// A restored cluster has a seed in place of its shard map, until all founders are known to agree.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "confman/api/core/configuration.hpp"
#include "confman/api/partition/shard_map.hpp"
#include "confman/detail/wire/archive.hpp"
#include "confman/error.hpp"

namespace confman::detail {

struct restore_seed {
  std::uint32_t partitions = 0;
  std::uint32_t replicas = 0;
  std::uint32_t origin = 0;  // It is a hash of the backup and the new cluster's shape.
};

// A shard map begins with its version, which is never 0.
[[nodiscard]] inline std::string encode_restore_seed(const restore_seed& seed) {
  std::string bytes;
  bounded_writer out(bytes);
  out(std::uint8_t{0}, seed.partitions, seed.replicas, seed.origin);
  return bytes;
}

// Returns nothing unless the value of the shard map's key is a seed.
[[nodiscard]] inline std::optional<restore_seed> decode_restore_seed(std::string_view bytes) {
  if (bytes.empty() || bytes.front() != 0) return std::nullopt;
  restore_seed seed;
  bounded_reader in(bytes.substr(1));
  in(seed.partitions, seed.replicas, seed.origin);
  const bool valid = in.complete() && seed.partitions >= 1 && seed.partitions <= max_partitions &&
                     seed.replicas >= 1 && seed.replicas <= max_replicas;
  return valid ? std::optional(seed) : std::nullopt;
}

// A restored directory's incarnation has the origin in its upper half, and stays random in the rest.
[[nodiscard]] constexpr incarnation_id restored_incarnation(std::uint32_t origin,
                                                            incarnation_id random) noexcept {
  return incarnation_id(std::uint64_t{origin} << 32 | (random.value() & 0xFFFFFFFF) | 1);
}

// Returns whether every founder is bound to a directory with the seed's origin. No partition may start before
// that. Errors: wrong_cluster if one is bound to another directory.
[[nodiscard]] inline result<bool> founders_agree(const restore_seed& seed, const configuration& hosts) {
  bool all = true;
  for (const member& m : hosts.incoming) {
    if (!m.incarnation) all = false;
    if (!m.incarnation || m.incarnation.value() >> 32 == seed.origin) continue;
    return failure(errc::wrong_cluster,
                   "the restored cluster can't bootstrap, because its founders differ: host " +
                       std::to_string(m.id.value()) +
                       " was not restored, or not with the same backup, members, partitioning and "
                       "restore_options as another founder. Stop all founders, remove their data "
                       "directories, and restore each with the same arguments");
  }
  return all;
}

}  // namespace confman::detail
