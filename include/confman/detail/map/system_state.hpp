// Internal access to system keys: reading and writing them, and the versions that the durable history keeps.
// System keys have a trie of their own in each version of the map, so no public call can reach them.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "confman/api/core/format.hpp"
#include "confman/api/map/change.hpp"
#include "confman/api/map/map_view.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/system_changes.hpp"
#include "confman/detail/map/system_keys.hpp"
#include "confman/detail/map/trie.hpp"
#include "confman/error.hpp"
#include "confman/transaction.hpp"

namespace confman::detail {

// --- reading. Any thread may read. A version from map_reader::at() has no system keys.

// Returns the format that the cluster writes. A reader's map always returns oldest_format.
[[nodiscard]] inline format_number written_format(const map_view& view) noexcept {
  return state_of(view).format;
}
// Returns whether the cluster, or the one that it was restored from, has ever applied a write or opened a
// session. A reader's map always returns false.
[[nodiscard]] inline bool has_had_writes(const map_view& view) noexcept {
  return state_of(view).had_writes;
}

// Returns the trie of the system keys, for a difference_walk between two versions.
[[nodiscard]] inline trie_ref system_root(const map_view& view) noexcept {
  return state_of(view).system_root();
}
// Returns the record of a system key, or nullptr. It is valid as long as the view. Its modify revision is the
// revision that wrote it, also for `history` and `last_good` keys.
[[nodiscard]] inline const record* find_system(const map_view& view, std::string_view key) noexcept {
  return find_record(system_root(view), key);
}
// Calls `visit(const record&) -> bool` for each system key that begins with `prefix`, such as "C" or
// system_key(tag, "/billing/"), in byte order, until it returns false.
template <class Visitor>
void scan_system(const map_view& view, std::string_view prefix, Visitor&& visit) {
  scan(system_root(view), prefix, {}, visit);
}
// Returns the sum of the content hashes of all records with this tag, in O(1). It is 0 if there are none, and
// changes whenever one of them is written or erased.
[[nodiscard]] inline std::uint64_t system_hash(const map_view& view, key_tag tag) noexcept {
  const auto& system = state_of(view).system;
  return system ? system->hashes[place_of(tag)] : 0;
}

// --- writing
//
// These functions add items that name system keys to a transaction, which may also have plain items, a note
// and branches. Such a transaction needs system_keys_format: committing it raises the format if all members
// read it, and otherwise fails with format_unsupported. transaction::decoded() refuses it. Only the state
// machine writes `history` and `last_good` keys. An invalid key is recorded in transaction::problem().
//
// System keys do not count against max_state_bytes, and a transaction that names one is accepted by a full
// map, together with its plain puts. The exception is one that expects a `candidate` key to be absent: its
// candidates need room, so a rollout cannot start on a full map, but can always end.

// Requires the key's modify revision to be `revision`, where 0 means that the key must not exist.
CONFMAN_DECL transaction& expect_system(transaction& t, std::string_view key, std::uint64_t revision);
// A `declared` key covers its plain key and all keys below it. Writing declared_secret purges their kept
// values. System keys are applied before the plain keys of the same transaction.
CONFMAN_DECL transaction& put_system(transaction& t, std::string_view key, std::string_view value);
CONFMAN_DECL transaction& erase_system(transaction& t, std::string_view key);
// Erases the kept versions of the plain key `what`, or of all keys below it if it ends in '/'. Every member
// also drops its whole in-memory history, because at() and diff() would still show the values.
CONFMAN_DECL transaction& purge_history(transaction& t, std::string_view what);
// Returns a transaction that changes nothing, but needs `format`: system_keys_format or pause_format.
[[nodiscard]] CONFMAN_DECL transaction format_raise(format_number format = system_keys_format);

// --- durable history

// A kept_version is a value that a write has replaced or erased.
struct kept_version {
  map_entry entry;  // It is the record that the plain key had. Its value is empty unless `has_value`.
  bool has_value = false;
  version replaced;   // This entry ended the version.
  map_entry erasure;  // It is set if that entry erased the key; see change::erasure.
};

// Returns all kept versions of a plain key, oldest first. A reader's map has only those of last_good().
[[nodiscard]] CONFMAN_DECL std::vector<kept_version> kept_versions(const map_view& view,
                                                                   std::string_view key);
// Returns the newest four replaced values of a declared key or of a key below one, newest first. All have
// their value. A write that repeats the current value does not count as a replacement. A value
// above 64 KiB counts as one of the four, but is left out.
[[nodiscard]] CONFMAN_DECL std::vector<kept_version> last_good(const map_view& view, std::string_view key);
// Returns last_good() of all keys that begin with `prefix`, also of erased ones, by descending `replaced`.
// Undoing them in this order on the current keys yields the earlier states of a struct's field keys. A key
// did not exist before its create_revision().
[[nodiscard]] CONFMAN_DECL std::vector<kept_version> last_good_below(const map_view& view,
                                                                     std::string_view prefix);
// Returns whether a plain key, or a key above it, is declared as a secret.
[[nodiscard]] CONFMAN_DECL bool is_declared_secret(const map_view& view, std::string_view key) noexcept;

// Returns false for a change from history() whose value is not available: a secret, or a replaced value above
// 64 KiB. Its entry then has an empty value. The mark survives the client protocol.
[[nodiscard]] inline bool value_is_kept(const change& c) noexcept {
  return !c.erasure || c.erasure.value().empty();
}

// A past_value is the state of one key at some revision.
struct past_value {
  map_entry entry;  // It is empty if the key did not exist.
  version at;       // Its index is that revision. Its term is 0 if the durable history has answered.
};

// Reads one key at a revision, from the in-memory history or else from the durable one. Errors: compacted
// (the value is unknown or was not kept), revision_in_future.
[[nodiscard]] CONFMAN_DECL result<past_value> read_at(const map_reader& map, std::string_view key,
                                                      std::uint64_t revision);
// Returns the changes of `key` in both histories, oldest first.
[[nodiscard]] CONFMAN_DECL std::vector<change> whole_history(const map_reader& map, std::string_view key);
// Builds the transaction of revert(). It gives the key or prefix `what` the values of `then`, and expects the
// revisions of `now`.
[[nodiscard]] CONFMAN_DECL result<transaction> make_revert(const map_view& then, const map_view& now,
                                                           std::string_view what);
// Builds the transaction of revert() for a revision that map_reader::at() has refused with `compacted`.
// revert_builder explains `start_after`.
[[nodiscard]] CONFMAN_DECL result<transaction> revert_beyond_memory(
    const map_reader& map, std::string_view what, std::uint64_t to, const failure& compacted,
    std::optional<std::string_view> start_after = {});

// --- being woken, and feeding readers
//
// map_reader::system_changes() notifies listeners; see system_changes.hpp.
//
// A reader's map takes system keys through the calls that take plain ones, and its size(), state_hash() and
// watches ignore them:
// - map_state::take() accepts a change of a system key at any revision, and does not move the map's revision.
//   Precondition: the next publish() is at the modify revision of its record or later.
// - loaded_state::add() accepts a system key's record, and adopt() then replaces all system keys.
// Check keys from the network with is_valid_system_key(). `history`, `last_good` and trial keys contain a
// NUL, and have up to max_system_key_bytes.

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/system_state.ipp"
#endif
