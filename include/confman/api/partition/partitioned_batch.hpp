// The options and the batches of a partitioned map's watch.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "confman/api/map/change.hpp"
#include "confman/api/partition/key_hash.hpp"
#include "confman/clock/version_vector.hpp"
#include "confman/error.hpp"

namespace confman {

// The keys that a watch of a partitioned map tells of: at least one key or prefix.
struct partitioned_watch_options {
  std::vector<std::string> keys{};      // exactly these
  std::vector<std::string> prefixes{};  // every key that begins with one of them; "/": every key
  // Where to go on: the `versions` of a list, or the `through` of the last batch that you have dealt with,
  // also of another host or before a restart. Partitions that it doesn't name are told from their beginning,
  // so an empty vector gives all keys first. Nothing: from now on.
  std::optional<version_vector> after{};
  // For those who need each single change: where no replica knows them any more, the watch ends with
  // compacted. Otherwise it goes on with batch.anew or batch.from_snapshot.
  bool every_change = false;
};

// Changes of one partition.
struct partitioned_batch {
  partition_id partition = 0;
  // In the order of their revisions, which are the partition's. change::timestamp() is a hybrid time, and
  // orders changes of different partitions.
  std::vector<change> changes;
  std::vector<map_entry> before;  // what the key of changes[i] held, as in watch_batch
  // Of all partitions: no change up to here is missing in this batch and those before it. A later watch may
  // go on after it.
  version_vector through;
  // These changes are a difference, or a part of one: in the order of keys, without the values in between.
  bool from_snapshot = false;
  // Forget what you know of the watched keys of this partition. This batch and the next ones of the partition
  // have all that there are; perhaps there are none.
  bool anew = false;
  // In the last batch, which has no changes: stopped, process_forked, compacted; bad_option, key_*.
  failure error;
};

}  // namespace confman
