// This header declares the options that select a watch's keys and its starting revision.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "confman/api/core/ids.hpp"

namespace confman {

// These options select what a watch reports. Give at least one key or prefix.
struct watch_options {
  std::vector<std::string> keys{};      // The watch matches these keys exactly.
  std::vector<std::string> prefixes{};  // The watch matches these key prefixes; "/" matches every key.
  // The watch resumes after this revision. Pass the `through` of the last batch that you processed, also on
  // another member or before a restart. If empty, the watch starts now. On a map or a reader, a watch with
  // `after` and without every_change resumes when its buffer overflows, so it never fails with watch_lagged.
  std::optional<std::uint64_t> after{};
  // Set this if the watch needs every single change, as an audit does. If the history no longer has the
  // changes, such a watch fails with compacted, whereas other watches receive a diff and continue.
  bool every_change = false;
  // Pass the `timeline` of the batch that `after` comes from. If the cluster was restored or wiped since, the
  // watch then begins with a full resync, or fails with compacted if every_change is set. 0 skips the check.
  timeline_id timeline{};
};

}  // namespace confman
