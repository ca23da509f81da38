// Which seeds a test of readers runs.
#pragma once

#include <cstdint>

#include "lib/from_environment.hpp"

namespace readers_sim {

using confman_test::from_environment;

inline std::uint64_t first_seed() {
  return from_environment("CONFMAN_READERS_FIRST_SEED", 1);
}

}  // namespace readers_sim
