// This header declares a log position with the hash that tells two logs apart.
#pragma once

#include "confman/api/core/ids.hpp"

namespace confman {

// A log_place holds a position and the chain hash up to it. Raft's consistency check compares both.
struct log_place {
  version at;
  chain_hash hash;

  friend bool operator==(const log_place&, const log_place&) = default;
};

}  // namespace confman
