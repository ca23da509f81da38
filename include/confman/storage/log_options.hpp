// How a log is set up.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "confman/api/core/hard_state.hpp"
#include "confman/api/core/ids.hpp"

namespace confman {

struct log_options {
  // The cluster, node and group that the log belongs to; none may be 0 except the group. An existing
  // directory must agree with all three.
  cluster_id cluster;
  node_id node;
  group_id group;
  // The incarnation of a directory that doesn't exist yet: draw it at random. An existing one keeps its own.
  incarnation_id fresh_incarnation;
  // A log that doesn't exist yet begins after this place; the snapshot that stands for what came before lies
  // in the directory already (import_snapshot()). An existing log is not touched by it.
  std::optional<log_place> begin_at{};
  // Bytes of a segment file, 1 KiB to 1 GiB. A batch that doesn't fit gets a segment of its own, as large as
  // needed.
  std::uint64_t segment_bytes = std::uint64_t{16} << 20;
  // The largest payload that append() takes, in bytes; at most 4 GiB - 1 KiB. What is already on disk is
  // always read.
  std::uint64_t max_entry_bytes = std::uint64_t{128} << 20;
  // How many freed segments are kept for reuse, so that the log goes on into blocks that are already
  // allocated. With as many as a snapshot frees at a time, a log under steady load makes no new ones.
  std::size_t recycled_segments = 6;
  // Of the committed entries, open() gives only the newest, up to so many bytes of cost(), and leaves the
  // others on the disk: see recovered_log::left. All of them may take more memory than the state that they
  // made.
  std::size_t committed_bytes = ~std::size_t{0};
  // Let log::prepare() and maintain() make the next segment while the current one is written, so that the
  // change costs little.
  bool prepare_ahead = true;
};

}  // namespace confman
