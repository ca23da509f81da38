// A change of a key, and what a watch delivers of them.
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

// A key was written or erased. Threads and lifetime: as map_entry.
struct change {
  change_kind kind = change_kind::put;
  version at;       // the entry that made it
  map_entry entry;  // put: what was written; erase: what was there before
  // Erase: what is known of that, as an entry without key and value.
  map_entry erasure{};

  // Valid as long as `entry`.
  [[nodiscard]] std::string_view key() const noexcept { return entry.key(); }
  // The revision that made the change.
  [[nodiscard]] std::uint64_t revision() const noexcept { return at.index.value(); }

  // These tell who made the change, and why, as transaction::note() was told; "" if nobody said.
  [[nodiscard]] std::string_view actor() const noexcept {
    return made() ? made().actor() : std::string_view();
  }
  [[nodiscard]] std::string_view comment() const noexcept {
    return made() ? made().comment() : std::string_view();
  }
  // When: microseconds since the epoch, the same on every member. It is the clock of the member that was
  // asked, so that only revisions tell which of two changes came first. 0: not known, of an erase that only a
  // snapshot tells of.
  [[nodiscard]] std::int64_t timestamp() const noexcept { return made() ? made().timestamp() : 0; }

 private:
  [[nodiscard]] const map_entry& made() const noexcept { return kind == change_kind::put ? entry : erasure; }
};

// The changes that a consumer takes from its watch in one go.
struct change_batch {
  std::vector<change> changes;  // in order of revision
  std::uint64_t first = 0;      // revision of the first change; 0 without changes
  std::uint64_t last = 0;       // revision of the last change; 0 without changes
  // No change of the prefix up to this revision is missing: where a later watch may go on (`after`).
  std::uint64_t through = 0;
  bool more = false;  // there is more to take right now
  // Only for a watch that goes on across snapshots: these changes are the difference that an installed
  // snapshot made, or a part of it. They are in the order of keys, each key once; values in between, and keys
  // that came and went, are missing. first and last are the snapshot's revision, and so are the revisions of
  // erases.
  bool from_snapshot = false;
  // Only for a watch of watch_options: forget what you know of its keys, since what was erased after the
  // revision `after` can't be told. This batch and those that follow, until `through` isn't 0 any more, have
  // all keys that there are; perhaps there are none.
  bool anew = false;
  // Set once everything was taken of a watch that ended: compacted (the history doesn't reach back that far,
  // or the state was replaced by a later one, and what lies between isn't known change by change),
  // revision_in_future (refused when it began: this member isn't that far yet; of watch_options: the cluster
  // has never had it), watch_lagged (the buffer overflowed: go on after `through`), stopped.
  failure error;
  // compacted: read the prefix at this revision or a later one, then watch after that. 0 otherwise.
  std::uint64_t restart_at = 0;
};

// What a watch of watch_options delivers: a change_batch, and what was there before.
struct watch_batch : change_batch {
  // What the key of changes[i] held before it. Nothing: there was no such key (then its create_revision() is
  // that of the change); or a put has replaced a value of more than 255 KiB, or did so before this member's
  // first watch of this kind: that isn't kept.
  std::vector<map_entry> before;
};

namespace detail {

// The bounds of one watch's buffer. What is replayed from the history on add() doesn't count: it's shared
// with it. A value of more than max_piece_bytes is taken in whatever
// the bytes, if nothing else is there.
struct watch_limits {
  std::size_t max_changes = 4096;
  std::size_t max_bytes = std::size_t{4} << 20;
};

// What a map keeps of its past.
struct history_limits {
  // The bounds of the history that all watches share. A value of more than max_piece_bytes may stay beyond
  // them until the next change.
  std::size_t max_changes = 8192;
  std::size_t max_bytes = std::size_t{16} << 20;
  // The bound of the replaced records, for map_state::at(); 0: none are kept.
  std::size_t replaced_bytes = 0;
};

}  // namespace detail

}  // namespace confman
