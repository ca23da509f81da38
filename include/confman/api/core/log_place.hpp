// A log position with the hash that tells two logs apart.
#pragma once

#include "confman/api/core/ids.hpp"

namespace confman {

// A log position and the chain hash of all entries up to it. Raft's consistency check compares both.
struct log_place {
  version at;
  chain_hash hash;

  friend bool operator==(const log_place&, const log_place&) = default;
};

}  // namespace confman
