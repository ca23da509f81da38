// This function checks the shape of a partitioned cluster, for a host and for a restore alike.
#pragma once

#include <fmt/format.h>

#include <cstddef>

#include "confman/api/partition/partitioned_results.hpp"
#include "confman/detail/wire/worded_format.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// `hosts` is the size of options.members. Errors: bad_option.
[[nodiscard]] inline failure check_shape(std::size_t hosts, const partitioning& how) {
  if (hosts > max_hosts)
    return {errc::bad_option,
            worded_format("[[options.members]] has {} hosts: list at most {}", hosts, max_hosts)};
  if (how.partitions < 1 || how.partitions > max_partitions)
    return {errc::bad_option,
            fmt::format("partitioning.partitions is {}: choose 1 to {}, ideally several times the largest "
                        "number of hosts that you expect",
                        how.partitions, max_partitions)};
  if (how.replicas < 1 || how.replicas > max_replicas)
    return {errc::bad_option,
            fmt::format("partitioning.replicas is {}: choose 1 to {}; with 3, a partition survives the loss "
                        "of one host",
                        how.replicas, max_replicas)};
  return {};
}

}  // namespace confman::detail
