// These hints shorten a local read of a partitioned key. A hint may be wrong, which only costs time.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>

#include "confman/api/partition/shard_map.hpp"
#include "confman/detail/map/record_index.hpp"
#include "confman/detail/platform/prefetch.hpp"

namespace confman::detail {

// The key hash that selects a partition reads one byte at a time, and takes about as long as the lookup. So
// readers remember where they found a key, under the fast hash that the lookup needs anyway. A key exists
// only in its own partition, so finding it there proves that the hint was right.
//
// Each `hash` is record_index::hash_of() the key. Thread safety: any thread.
class read_hints {
 public:
  static constexpr partition_id none = max_partitions;

  // Returns the partition that probably has the key, or `none`.
  [[nodiscard]] partition_id partition(std::uint64_t hash) const noexcept {
    const unsigned hint = partitions_[hash >> 48].load(std::memory_order_relaxed);
    return hint / max_partitions == tag_of(hash) ? hint % max_partitions : none;
  }
  // A store costs every other reading core a cache miss, so keys that compete for a hint rarely replace it.
  void note_partition(std::uint64_t hash, partition_id found_in) noexcept {
    std::atomic<std::uint16_t>& hint = partitions_[hash >> 48];
    if (hint.load(std::memory_order_relaxed) != 0 && ++conflicts_ % 256 != 0) return;
    hint.store(static_cast<std::uint16_t>(tag_of(hash) * max_partitions + found_in),
               std::memory_order_relaxed);
  }

  // Starts to load the key's bucket, while the reader still follows the pointers to the partition's index.
  void prefetch_bucket(partition_id of, std::uint64_t hash) const noexcept {
    const index_hint& index = indexes_[of];
    const std::size_t bucket = record_index::bucket_of(hash, index.buckets.load(std::memory_order_relaxed));
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the table may be gone, so pointer arithmetic is not allowed
    prefetch(reinterpret_cast<const void*>(index.table.load(std::memory_order_relaxed) +
                                           bucket * sizeof(record_index::bucket)));
  }
  void note_index(partition_id of, const record_index& current) noexcept {
    index_hint& index = indexes_[of];
    const auto table = reinterpret_cast<std::uintptr_t>(current.table());
    if (index.table.load(std::memory_order_relaxed) == table) return;
    index.table.store(table, std::memory_order_relaxed);
    index.buckets.store(current.buckets(), std::memory_order_relaxed);
  }

 private:
  struct index_hint {
    std::atomic<std::uintptr_t> table{0};
    std::atomic<std::size_t> buckets{0};
  };

  // The tag tells most keys apart that share a hint. It is never 0, which marks an unused hint.
  [[nodiscard]] static constexpr unsigned tag_of(std::uint64_t hash) noexcept {
    return std::max(static_cast<unsigned>(hash >> 8) % (65536 / max_partitions), 1u);
  }

  static inline thread_local constinit unsigned conflicts_ = 0;
  std::array<std::atomic<std::uint16_t>, 65536> partitions_{};
  std::array<index_hint, max_partitions> indexes_{};
};

}  // namespace confman::detail
