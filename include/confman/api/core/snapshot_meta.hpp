// A snapshot's metadata describes the log prefix that the snapshot replaces (paper, figure 13).
#pragma once

#include "confman/api/core/configuration.hpp"
#include "confman/api/core/ids.hpp"

namespace confman {

// In a snapshot_meta, `members` is always the committed configuration in force at `at`, never one that is
// only appended (thesis, 5.1.1).
struct snapshot_meta {
  version at;       // The state contains the entries up to this one.
  chain_hash hash;  // The log has this chain hash at `at`.
  configuration members;
  log_index members_at;  // `members` has this log index; 0 stands for the bootstrap configuration.

  friend bool operator==(const snapshot_meta&, const snapshot_meta&) = default;
};

// A term_span holds the first and last entry of one term that left a trace in the state. All entries between
// have that term.
struct term_span {
  term_t term;
  log_index first;
  log_index last;
};

}  // namespace confman
