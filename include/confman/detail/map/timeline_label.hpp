// Labels the watch batches of a process that knows no timeline.
#pragma once

#include <cstdint>
#include <limits>

#include "confman/api/core/ids.hpp"

namespace confman::detail {

// A cluster that release 0.2.0 has bootstrapped has no timeline. Its batches cannot carry 0, because a watch
// that resumes with 0 is not checked, and would miss a wipe. Only watches use this value, and it matches only
// a process that knows no timeline either.
inline constexpr timeline_id no_timeline{std::numeric_limits<std::uint64_t>::max()};

[[nodiscard]] constexpr timeline_id timeline_label(timeline_id known) noexcept {
  return known ? known : no_timeline;
}

}  // namespace confman::detail
