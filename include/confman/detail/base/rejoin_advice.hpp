// Errors about an unusable data directory end with this advice.
#pragma once

#include "confman/detail/base/wording.hpp"

namespace confman::detail {

// The remedies are ordered by what they can lose. The text continues a sentence.
[[nodiscard]] inline std::string rejoin_advice() {
  return worded(
      "remove this member from the cluster (confman members remove ID, or confman hosts remove ID), move its "
      "directory away, and start it with [[options.join]]. If the other members have no majority, keep the "
      "directory, and start those that are stopped. If a majority is permanently lost, recover the cluster "
      "from an intact member (confman recover, confmand --recover-from, or confman hosts recover). If no "
      "member is intact, "
      "restore a backup into a new directory with a new cluster name, which loses the later writes");
}

}  // namespace confman::detail
