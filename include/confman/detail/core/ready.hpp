// The core's only output: the work that its owner must do.
#pragma once

#include <optional>
#include <vector>

#include "confman/api/core/hard_state.hpp"
#include "confman/api/core/message.hpp"
#include "confman/api/core/role.hpp"
#include "confman/detail/core/raft_options.hpp"

namespace confman::detail {

// The read may be answered from any state that has applied at least `index` (thesis, 6.4).
struct read_answer {
  read_id id;
  log_index index;
};

// Entries of the log, from `from` on, at most up to `last`, for one follower: as many as make `max_bytes`
// (one larger entry still counts). All of them are durable, committed and applied.
struct entry_fetch {
  node_id peer;
  log_index from;
  log_index last;
  std::size_t max_bytes = 0;
};

// One batch of work. The parts may be done in any order and in parallel: whatever must wait for the disk is
// held back inside the core until persisted() says so.
struct ready {
  std::vector<message> messages;
  write_batch write;  // empty() when there is nothing to write, or storage was said to be occupied
  // Committed entries to apply, in order: [apply_first, apply_last], none if apply_last < apply_first.
  log_index apply_first{1};
  log_index apply_last{0};
  std::vector<read_answer> reads;
  // Followers that need entries which this log no longer holds: send them the newest snapshot. One that is
  // being served already may be named again.
  std::vector<node_id> snapshots_wanted;
  // Followers that need entries which are on disk only: read them (away from this queue), answer
  // each by entries_fetched().
  std::vector<entry_fetch> fetches;
};

}  // namespace confman::detail
