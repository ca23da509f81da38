// A partitioned cluster and a config_map of the same name have different ids, and each can tell the other's.
#pragma once

#include "confman/api/core/ids.hpp"

namespace confman::detail {

// A partitioned cluster's id is this of the id that its name gives a config_map, and the other way round. It
// is a format: docs/format/hosts.md.
[[nodiscard]] constexpr cluster_id of_other_kind(cluster_id id) noexcept {
  return cluster_id(id.value() ^ 0x7061727473000001u);
}

}  // namespace confman::detail
