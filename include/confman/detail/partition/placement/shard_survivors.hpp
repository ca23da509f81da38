// The online and the offline recovery judge the surviving replicas by these rules.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "confman/api/partition/shard_map.hpp"
#include "confman/config.hpp"

namespace confman {
class map_view;
}

namespace confman::detail {

// Returns whether a log that ends at `a` is more recent than one that ends at `b`.
[[nodiscard]] CONFMAN_DECL bool is_more_recent(version a, version b) noexcept;

// Returns whether the shard map proves that the most recent survivor has every acknowledged write, although
// `missing` replicas are lost. Precondition: the map is the latest one.
[[nodiscard]] CONFMAN_DECL bool survivors_are_complete(const shard& s, std::size_t missing) noexcept;

// Some replica holds an intent or the decision of this transaction.
struct open_transaction {
  std::string name;
  std::vector<partition_id> partitions;  // It is known to involve these partitions.
  std::vector<std::string> keys;         // It is known to write these keys.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(name, partitions, keys);
  }
};

// An online recovery reports at most this many keys of a transaction.
inline constexpr std::size_t most_reported_keys = 16;

// Returns the number of a partition's keys, without its internal records.
[[nodiscard]] CONFMAN_DECL std::uint64_t count_partitioned_keys(const map_view& view);
// Returns one element for each intent and decision in a replica of the partition.
[[nodiscard]] CONFMAN_DECL std::vector<open_transaction> list_transactions(const map_view& view,
                                                                           partition_id partition);
// Merges the records of each transaction, and returns those transactions that may be partly applied, because
// they involve one of the `incomplete` partitions. Precondition: that list is sorted.
[[nodiscard]] CONFMAN_DECL std::vector<open_transaction> find_doubtful(
    const std::vector<open_transaction>& records, const std::vector<partition_id>& incomplete);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/placement/impl/shard_survivors.ipp"
#endif
