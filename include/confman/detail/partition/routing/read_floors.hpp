// Read floors keep the reads of one host monotonic, whichever replica answers them.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

#include "confman/api/partition/shard_map.hpp"

namespace confman::detail {

// Whether every host should have a replica of every partition. Programs rely on get(key) never blocking in
// such a cluster, so a ready host must not answer a call with anything that its own replica lacks.
[[nodiscard]] inline bool is_fully_replicated(const shard_map& map) noexcept {
  return !map.hosts.empty() && map.hosts.size() <= map.replicas;
}

// Holds for each partition the newest state that this host has shown to its callers. No later read may use an
// older state. Thread safety: any thread.
class read_floors {
 public:
  // A read needs a replica that has applied this revision.
  [[nodiscard]] std::uint64_t revision(partition_id partition) const noexcept {
    return floors_[partition].revision.load();
  }
  // A read waits for the locks on its keys that were taken up to this revision. It is 0 unless this host has
  // acknowledged a commit that the partition had not applied yet.
  [[nodiscard]] std::uint64_t locks(partition_id partition) const noexcept {
    return floors_[partition].locks.load();
  }

  void raise(partition_id partition, std::uint64_t to) noexcept { lift(floors_[partition].revision, to); }
  void raise_locks(partition_id partition, std::uint64_t to) noexcept {
    raise(partition, to);
    lift(floors_[partition].locks, to);
  }

 private:
  struct floor {
    std::atomic<std::uint64_t> revision{0};
    std::atomic<std::uint64_t> locks{0};
  };

  static void lift(std::atomic<std::uint64_t>& value, std::uint64_t to) noexcept {
    std::uint64_t known = value.load();
    while (known < to && !value.compare_exchange_weak(known, to)) {
    }
  }

  std::array<floor, max_partitions> floors_{};
};

}  // namespace confman::detail
