// Only a client and a host of a partitioned cluster exchange these messages.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "confman/api/partition/partitioned_batch.hpp"
#include "confman/api/partition/partitioned_results.hpp"
#include "confman/api/partition/recovery.hpp"

namespace confman::detail::protocol {

// An answer about partitioned keys says where and when they were read or written.
struct placement {
  partition_id partition = 0;  // The answer's own version belongs to this partition.
  hybrid_time time{};
  version_vector versions{};
  timeline_id timeline{};

  template <class Archive>
  void serialize(Archive& archive) {
    archive(partition, time, versions, timeline);
  }
};

// --- answers

struct many_values {
  std::vector<map_entry> entries{};  // They are in the order of the keys. A missing key has an empty entry.
  std::optional<placement> placed{};
};
// This is a partitioned_batch or a part of one. The first answer, and a progress notice, have no changes.
struct partition_changes {
  partition_id partition = 0;
  std::vector<change> changes{};
  std::vector<map_entry> before{};
  bool from_snapshot = false;
  bool anew = false;
  bool continues = false;  // The next answer has more of this batch.
  // The watch's position now has these revisions, where 0 removes a partition. The rest is unchanged.
  std::vector<version_vector::entry> moved{};
  timeline_id timeline{};
};
struct hosts_answer {
  partitioned_status status{};  // Its shard map and health are sent as the next two fields.
  std::string shards{};         // This is encode_shard_map(), or empty while the host has no shard map.
  std::string health{};         // This is encode_health().
};
struct hosts_changed {
  host_recovery_report report{};  // Only a recovery fills it in.
};

// --- requests

// Reads partitioned keys as they all were at one moment.
struct get_many {
  using answer_type = many_values;
  std::vector<std::string> keys{};
};
// A stream. Without what.after, the watch starts now, but not before the revisions in `seen`.
struct watch_partitions {
  using answer_type = partition_changes;
  partitioned_watch_options what{};
  version_vector seen{};
};
struct inspect_hosts {
  using answer_type = hosts_answer;
};
// Any host accepts it, and answers as soon as the shard map has the change.
struct change_hosts {
  using answer_type = hosts_changed;
  shard_change change{};
};

}  // namespace confman::detail::protocol
