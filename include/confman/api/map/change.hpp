// This header declares a change to a key, and the batches of changes that a watch delivers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/api/map/record.hpp"
#include "confman/error.hpp"

namespace confman {

enum class change_kind : std::uint8_t { put = 1, erase = 2 };

// A change records a write or erasure of one key. Threads and lifetime: the rules of map_entry apply.
struct change {
  change_kind kind = change_kind::put;
  version at;       // This log entry made the change.
  map_entry entry;  // It holds the new record of a put, or the previous record of an erase.
  // This entry holds the metadata of an erase, and has no key or value. The exception is a change from
  // history() whose value was not kept: this entry then has the value "not kept", also for a put, and the
  // value of `entry` is empty.
  map_entry erasure{};

  // Returns the key. The view is valid as long as `entry`.
  [[nodiscard]] std::string_view key() const noexcept { return entry.key(); }
  // Returns the revision that made the change.
  [[nodiscard]] std::uint64_t revision() const noexcept { return at.index.value(); }

  // Returns who made the change, as given to transaction::note(), or "" if the change had no note.
  [[nodiscard]] std::string_view actor() const noexcept {
    return made() ? made().actor() : std::string_view();
  }
  // Returns why the change was made, as given to transaction::note(), or "" if the change had no note.
  [[nodiscard]] std::string_view comment() const noexcept {
    return made() ? made().comment() : std::string_view();
  }
  // Returns the time of the change in microseconds since 1970; see record::timestamp(). It is equal on every
  // member, but use revisions to order changes. It is 0 for an erase that is known only from a snapshot.
  [[nodiscard]] std::int64_t timestamp() const noexcept { return made() ? made().timestamp() : 0; }

 private:
  [[nodiscard]] const map_entry& made() const noexcept { return kind == change_kind::put ? entry : erasure; }
};

// A change_batch holds the changes that a consumer takes from its watch at one time.
struct change_batch {
  std::vector<change> changes;  // The changes are in order of revision.
  std::uint64_t first = 0;      // The first change has this revision; 0 means that there is none.
  std::uint64_t last = 0;       // The last change has this revision; 0 means that there is none.
  // All watched changes up to this revision have been delivered. Pass it as `after` to resume.
  std::uint64_t through = 0;
  bool more = false;  // This is true if another batch is ready now.
  // This is true if the changes are all or part of the diff that an installed snapshot made, for a watch that
  // continues across snapshots. Each key then appears once, in key order; intermediate values and short-lived
  // keys are missing. `first`, `last` and the revisions of erases are the snapshot's revision.
  bool from_snapshot = false;
  // If this is true, a full resync begins for a watch created with watch_options. Discard what you know of
  // its keys, because the erasures since `after` are unknown. This batch and the following ones, up to the
  // first whose `through` is not 0, contain all existing keys, which may be none.
  bool anew = false;
  // This error says why the watch ended, once all its changes have been taken. Errors: compacted (watched
  // keys may have had changes that the history lacks, or `after` is of another timeline); revision_in_future
  // (this member has not reached the starting revision or, with watch_options, the cluster never has);
  // watch_lagged (the buffer overflowed; resume after `through`); stopped.
  failure error;
  // After compacted, read the prefix at this revision or later, and watch from there. Otherwise it is 0.
  std::uint64_t restart_at = 0;
};

// A watch created with watch_options delivers a watch_batch, which adds the previous values to change_batch.
struct watch_batch : change_batch {
  // before[i] is the previous record of changes[i]'s key. It is empty if the change created the key (its
  // create_revision() is then the change's revision). It is also empty if a put replaced a value of more than
  // 255 KiB, or happened before this member's first watch with watch_options.
  std::vector<map_entry> before;
  // The batch's revisions belong to this timeline. Store it with `through`; see watch_options::timeline.
  timeline_id timeline{};
};

namespace detail {

// These limits apply to one watch's buffer. Changes replayed from the history are shared with it and do not
// count. An empty buffer accepts a value of more than max_piece_bytes regardless of max_bytes.
struct watch_limits {
  std::size_t max_changes = 4096;
  std::size_t max_bytes = std::size_t{4} << 20;
};

// These limits apply to a map's history.
struct history_limits {
  // These limit the changes that all watches share. A value of more than max_piece_bytes may exceed them
  // until the next change.
  std::size_t max_changes = 8192;
  std::size_t max_bytes = std::size_t{16} << 20;
  // This size limits the replaced records that map_state::at() uses. With 0, none are kept.
  std::size_t replaced_bytes = 0;
};

}  // namespace detail

}  // namespace confman
