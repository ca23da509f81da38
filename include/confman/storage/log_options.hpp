// A storage opens its log with these options.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "confman/api/core/hard_state.hpp"
#include "confman/api/core/ids.hpp"

namespace confman {

// These options set the identity and the limits of a log. A map fills them in and passes them to its storage.
struct log_options {
  // These ids name the log's owner. Only `group` may be 0. An existing directory must match all three ids.
  cluster_id cluster;
  node_id node;
  group_id group;
  // A new directory gets this incarnation, which is drawn at random. An existing directory keeps its own.
  incarnation_id fresh_incarnation;
  // A new log begins after this position. The snapshot of the earlier entries must already be in the
  // directory. An existing log ignores this field.
  std::optional<log_place> begin_at{};
  // A segment file has this size, from 1 KiB to 1 GiB. A larger batch gets a segment of its own size.
  std::uint64_t segment_bytes = std::uint64_t{16} << 20;
  // append() accepts payloads up to this size, which is at most 4 GiB - 1 KiB. It does not limit reads.
  std::uint64_t max_entry_bytes = std::uint64_t{128} << 20;
  // The log keeps this many freed segments for reuse. If that covers what one snapshot frees, a log under
  // steady load allocates no new segments.
  std::size_t recycled_segments = 6;
  // open() loads the newest committed entries up to this total cost(). Older ones stay on disk (see
  // recovered_log::left), because the whole log may need more memory than the state that it produces.
  std::size_t committed_bytes = ~std::size_t{0};
  // If set, log::prepare() and maintain() create the next segment in advance, so that switching is cheap.
  bool prepare_ahead = true;
  // If this is at least 1 KiB and less than segment_bytes, the log grows: the first segment has this size,
  // and each further one is twice as large, up to segment_bytes. An append to such a log does not wait for
  // the next segment to be preallocated. With 0, all segments have segment_bytes.
  std::uint64_t first_segment_bytes = 0;
};

}  // namespace confman
