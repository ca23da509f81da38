// This file declares the options and the batches of a partitioned map's watch.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/api/map/change.hpp"
#include "confman/api/partition/key_hash.hpp"
#include "confman/clock/version_vector.hpp"
#include "confman/error.hpp"

namespace confman {

// These options select what a watch of a partitioned map reports. Give at least one key or prefix.
struct partitioned_watch_options {
  std::vector<std::string> keys{};      // The watch matches these keys exactly.
  std::vector<std::string> prefixes{};  // The watch matches these key prefixes; "/" matches every key.
  // The watch resumes after this position. Pass the `versions` of a list, or the `through` of the last batch
  // that you processed, even on another host or before a restart. A partition that it omits is reported from
  // its beginning, so an empty vector delivers all keys first. Without a value, the watch starts now.
  std::optional<version_vector> after{};
  // If this is true, the watch fails with compacted when no replica still has the individual changes.
  // Otherwise it continues with batch.anew or batch.from_snapshot.
  bool every_change = false;
  // Pass the timeline that `after` belongs to: that of its batch, or partitioned_map::timeline() after a
  // list. If the cluster was wiped since, the watch fails with compacted, even without every_change, because
  // the keys may be partitioned differently now. 0 skips the check.
  timeline_id timeline{};
};

// A batch holds changes of one partition.
struct partitioned_batch {
  partition_id partition = 0;
  // The changes are ordered by the partition's revisions. change::timestamp() is a hybrid time, which orders
  // the changes of different partitions.
  std::vector<change> changes;
  std::vector<map_entry> before;  // before[i] is the previous entry of changes[i]'s key, as in watch_batch.
  // This batch and the earlier ones have every change up to this position in all partitions. Pass it as
  // `after` to resume.
  version_vector through;
  // If this is true, the changes are a diff or a part of one: they are in key order, and omit the
  // intermediate values.
  bool from_snapshot = false;
  // If this is true, a full resync begins: discard what you know of this partition's watched keys. This batch
  // and the partition's next ones contain all that exist, which may be none.
  bool anew = false;
  // This error says why the watch ended: stopped, process_forked, compacted, bad_option or key_*. Only the
  // last batch has one, and that batch has no changes.
  failure error;
  // `through` belongs to this timeline. Store both; see partitioned_watch_options::timeline.
  timeline_id timeline{};
};

namespace detail {

[[nodiscard]] inline partitioned_watch_options watch_below(std::string_view prefix,
                                                           std::optional<version_vector> after) {
  return {{}, {std::string(prefix.empty() ? "/" : prefix)}, std::move(after)};
}

}  // namespace detail
}  // namespace confman
