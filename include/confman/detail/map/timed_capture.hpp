// A timed capture holds a map's state as of one hybrid time, which may still be in the future.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "confman/detail/map/map_capture.hpp"

namespace confman::detail {

// Only the map's writer may use this object; see map_state::capture_at().
struct timed_capture {
  std::int64_t time = 0;  // The state contains exactly the entries whose stamps are not later.
  // The capture may split a batch. This optional function gets the last stamp before readers see that part.
  std::function<void(std::int64_t)> before_publish;
  bool ended = false;  // The map has passed `time`.
  // This is valid once `ended` is set. It is then empty if a snapshot has carried the map past `time`.
  std::optional<map_capture> state;
};

}  // namespace confman::detail
