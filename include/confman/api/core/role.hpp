// A member has one of these Raft roles in its current term.
#pragma once

#include <cstdint>

namespace confman {

enum class role : std::uint8_t { follower, pre_candidate, candidate, leader };

}  // namespace confman
