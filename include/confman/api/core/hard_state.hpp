// A member must recover this state after a crash (paper, figure 2), and these writes persist it.
#pragma once

#include <optional>
#include <vector>

#include "confman/api/core/entry.hpp"
#include "confman/api/core/ids.hpp"
#include "confman/api/core/log_place.hpp"
#include "confman/api/core/snapshot_meta.hpp"

namespace confman {

// Storage saves `term` and `vote` atomically, so a crash leaves either the old pair or the new one. `commit`
// is a hint that needs no sync of its own; it lets a restarted member serve local reads.
struct hard_state {
  term_t term;
  node_id vote;
  log_index commit;

  friend bool operator==(const hard_state&, const hard_state&) = default;
};

// Custom storages may still use this former name of log_place.
using log_reset = log_place;

// Storage applies the parts of a write_batch in this order: reset, truncation, entries, hard state.
// Storage completes batches in the order of `seq`. Completing a batch promises that it and all earlier
// batches survive a crash. Threads and lifetime: It is a value type, like std::string.
struct write_batch {
  write_seq seq;
  std::optional<log_index> truncate_from;  // Storage discards the entries from this index on.
  std::vector<entry> entries;              // Storage appends these entries, whose indices are consecutive.
  std::optional<hard_state> state;
  // If this is set, storage discards the whole log, which a durable snapshot replaces. The next entry has the
  // index `at.index + 1`.
  std::optional<log_place> reset;
  // Storage may free the entries before this index at any time, because a durable snapshot contains them.
  std::optional<log_index> release_before;

  // Returns whether the batch changes nothing.
  [[nodiscard]] bool empty() const noexcept {
    return !reset && !truncate_from && entries.empty() && !state && !release_before;
  }
};

// Recovery has left this prefix of the log on disk instead of loading it. Its entries and the next one are
// committed, so they only have to be applied, in order and in small batches.
struct left_entries {
  log_place end;                      // The prefix ends with this entry.
  std::vector<version> terms;         // The terms in the prefix begin at these positions.
  std::vector<entry> configurations;  // These configuration entries are needed before the replay.
};

// A member restarts from this state, which storage recovered when it opened. Threads and lifetime: It is
// a value type, like std::string.
struct recovered_log {
  hard_state state;
  std::vector<entry> entries;  // The entries begin at before().at.index + 1, and have verified hashes.
  // This number counts the data directory's starts, from 1. Storage makes it durable before open()
  // returns, so that request numbers derived from it never repeat.
  std::uint64_t boot = 0;
  incarnation_id incarnation;
  cluster_id cluster;
  // The first entry directly follows this position, which is 0:0 until entries are released.
  version base;
  chain_hash base_hash;
  // The newest durable snapshot is required unless `base` is 0:0. It may be far behind the log's end,
  // or ahead of it after a crash between the snapshot's installation and the log's reset.
  std::optional<snapshot_meta> snapshot;
  // These entries lie between `base` and `entries`. The member applies them before it starts Raft.
  std::optional<left_entries> left;

  // Returns the position just before `entries`.
  [[nodiscard]] log_place before() const { return left ? left->end : log_place{base, base_hash}; }
  // Returns the position of the log's last entry.
  [[nodiscard]] log_place end() const {
    return entries.empty() ? before()
                           : log_place{{entries.back().term, entries.back().index}, entries.back().hash};
  }
};

}  // namespace confman
