// A place in the log, with what tells two logs apart.
#pragma once

#include "confman/api/core/ids.hpp"

namespace confman {

// A place in the log and the chain hash of all up to it: what a consistency check compares.
struct log_place {
  version at;
  chain_hash hash;

  friend bool operator==(const log_place&, const log_place&) = default;
};

}  // namespace confman
