// The state that a member must recover after a crash (paper, figure 2), and the writes that persist it.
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

// The former name of log_place, which custom storages may still use.
using log_reset = log_place;

// One write to storage, which applies its parts in this order: reset, truncation, entries, hard state.
// Storage completes batches in the order of `seq`. Completing a batch promises that it and all earlier
// batches survive a crash. Threads and lifetime: It is a value type, like std::string.
struct write_batch {
  write_seq seq;
  std::optional<log_index> truncate_from;  // the first index to discard
  std::vector<entry> entries;              // the entries to append, with consecutive indices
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

// A prefix of the log that recovery has left on disk instead of loading it. Its entries and the next one are
// committed, so they only have to be applied, in order and in small batches.
struct left_entries {
  log_place end;                      // the last entry of the prefix
  std::vector<version> terms;         // the first position of each term in the prefix
  std::vector<entry> configurations;  // the configuration entries, which are needed before the replay
};

// The state that storage recovered when it opened, from which a member restarts. Threads and lifetime: It is
// a value type, like std::string.
struct recovered_log {
  hard_state state;
  std::vector<entry> entries;  // the entries from before().at.index + 1 on, with verified hashes
  // The number of starts of this data directory, 1 at the first. Storage makes it durable before open()
  // returns, so that request numbers derived from it never repeat.
  std::uint64_t boot = 0;
  incarnation_id incarnation;
  cluster_id cluster;
  // The position just before the first entry, which is 0:0 until entries are released.
  version base;
  chain_hash base_hash;
  // The newest durable snapshot, which is required unless `base` is 0:0. It may be far behind the log's end,
  // or ahead of it after a crash between the snapshot's installation and the log's reset.
  std::optional<snapshot_meta> snapshot;
  // The entries between `base` and `entries`. The member applies them before it starts Raft.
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
