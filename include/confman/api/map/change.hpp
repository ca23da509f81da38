// A change to a key, and the batches of changes that a watch delivers.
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

// A write or erasure of one key. Threads and lifetime: the rules of map_entry apply.
struct change {
  change_kind kind = change_kind::put;
  version at;       // the log entry that made the change
  map_entry entry;  // the new record of a put, or the previous record of an erase
  // The metadata of an erase, as an entry without a key or a value.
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

// The changes that a consumer takes from its watch at one time.
struct change_batch {
  std::vector<change> changes;  // the changes, in order of revision
  std::uint64_t first = 0;      // the revision of the first change, or 0 if there is none
  std::uint64_t last = 0;       // the revision of the last change, or 0 if there is none
  // All watched changes up to this revision have been delivered. Pass it as `after` to resume.
  std::uint64_t through = 0;
  bool more = false;  // whether another batch is ready now
  // Whether the changes are all or part of the diff that an installed snapshot made, for a watch that
  // continues across snapshots. Each key then appears once, in key order; intermediate values and short-lived
  // keys are missing. `first`, `last` and the revisions of erases are the snapshot's revision.
  bool from_snapshot = false;
  // Whether a full resync begins, for a watch created with watch_options. Discard what you know of its keys,
  // because the erasures since `after` are unknown. This batch and the following ones, up to the first whose
  // `through` is not 0, contain all existing keys, which may be none.
  bool anew = false;
  // Why the watch ended, set once all its changes have been taken. Errors: compacted (the history does not
  // reach back far enough, or a snapshot replaced the state); revision_in_future (this member has not reached
  // the starting revision or, with watch_options, the cluster never has); watch_lagged (the buffer
  // overflowed; resume after `through`); stopped.
  failure error;
  // After compacted, read the prefix at this revision or later, and watch from there. Otherwise it is 0.
  std::uint64_t restart_at = 0;
};

// The batch of a watch created with watch_options: a change_batch with the previous values.
struct watch_batch : change_batch {
  // The record that the key of changes[i] held before. It is empty if the change created the key (its
  // create_revision() is then the change's revision). It is also empty if a put replaced a value of more than
  // 255 KiB, or happened before this member's first watch with watch_options.
  std::vector<map_entry> before;
};

namespace detail {

// The limits of one watch's buffer. Changes replayed from the history are shared with it and do not count. An
// empty buffer accepts a value of more than max_piece_bytes regardless of max_bytes.
struct watch_limits {
  std::size_t max_changes = 4096;
  std::size_t max_bytes = std::size_t{4} << 20;
};

// The limits of a map's history.
struct history_limits {
  // These limit the changes that all watches share. A value of more than max_piece_bytes may exceed them
  // until the next change.
  std::size_t max_changes = 8192;
  std::size_t max_bytes = std::size_t{16} << 20;
  // The limit of the replaced records that map_state::at() uses. With 0, none are kept.
  std::size_t replaced_bytes = 0;
};

}  // namespace detail

}  // namespace confman
