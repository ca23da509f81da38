// This class tracks a client's watch of partitioned keys, so that any host can resume it. It uses no I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "confman/detail/client/watch_position.hpp"
#include "confman/detail/protocol/key_spaces.hpp"

namespace confman::detail {

// A host may send a batch in parts. They are kept here until the last one, which alone moves the position.
class partition_position {
 public:
  // Without `after`, the watch starts now.
  partition_position(std::optional<version_vector> after, timeline_id of_history)
      : after_(std::move(after)), timeline_(after_ ? of_history : timeline_id()) {}

  // Discards the parts of a stream that has broken.
  void resume() {
    parts_ = {};
    bytes_ = 0;
  }
  // It is empty until a host has said where a watch from now on starts.
  [[nodiscard]] const std::optional<version_vector>& after() const noexcept { return after_; }
  [[nodiscard]] timeline_id timeline() const noexcept { return timeline_; }
  [[nodiscard]] std::size_t kept_bytes() const noexcept { return bytes_; }

  // Takes the stream's next answer, and returns the batch that it completes. The batch has no revisions.
  [[nodiscard]] std::optional<watch_batch> take(protocol::partition_changes& part) {
    for (const change& c : part.changes) bytes_ += client_bytes(c);
    append_all(parts_.changes, std::move(part.changes));
    append_all(parts_.before, std::move(part.before));
    if (part.continues) return std::nullopt;
    protocol::apply_moves(after_ ? *after_ : after_.emplace(), part.moved);
    timeline_ = part.timeline;
    watch_batch whole = std::exchange(parts_, {});
    bytes_ = 0;
    whole.from_snapshot = part.from_snapshot;
    whole.anew = part.anew;
    if (whole.changes.empty() && !whole.anew) return std::nullopt;
    return whole;
  }

 private:
  std::optional<version_vector> after_;
  timeline_id timeline_;
  watch_batch parts_;
  std::size_t bytes_ = 0;
};

}  // namespace confman::detail
