// Defines the constants that all simulated nodes share.
#pragma once

#include "confman/api/core/ids.hpp"

namespace confman::sim::detail {

inline constexpr cluster_id simulated_cluster{0xC0FFEE};
inline constexpr const char* data_directory = "data";

}  // namespace confman::sim::detail
