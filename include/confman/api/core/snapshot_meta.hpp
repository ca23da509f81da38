// The metadata of a snapshot, which describes the log prefix that it replaces (paper, figure 13).
#pragma once

#include "confman/api/core/configuration.hpp"
#include "confman/api/core/ids.hpp"

namespace confman {

// Invariant: `members` is the committed configuration in force at `at`, never one that is only appended
// (thesis, 5.1.1).
struct snapshot_meta {
  version at;       // the last entry that the state contains
  chain_hash hash;  // the chain hash at `at`
  configuration members;
  log_index members_at;  // the log index of `members`, or 0 for the bootstrap configuration

  friend bool operator==(const snapshot_meta&, const snapshot_meta&) = default;
};

// The first and last entry of one term that left a trace in the state. All entries between have that term.
struct term_span {
  term_t term;
  log_index first;
  log_index last;
};

}  // namespace confman
