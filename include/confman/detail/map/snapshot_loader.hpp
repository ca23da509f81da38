// The older name of state_loader, for programs that include it.
#pragma once

#include "confman/detail/map/state_loader.hpp"

namespace confman::detail {

using snapshot_loader = state_loader;

}  // namespace confman::detail
