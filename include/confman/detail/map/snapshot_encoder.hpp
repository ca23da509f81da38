// The older name of state_encoder, for programs that include it.
#pragma once

#include "confman/detail/map/state_encoder.hpp"

namespace confman::detail {

using snapshot_encoder = state_encoder;

}  // namespace confman::detail
