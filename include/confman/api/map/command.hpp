// What a log entry asks of the map, and what the map answered: both as bytes of a fixed little-endian layout.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

#include "confman/api/core/format.hpp"
#include "confman/api/core/ids.hpp"
#include "confman/api/core/shared_bytes.hpp"
#include "confman/config.hpp"
#include "confman/error.hpp"

namespace confman {

namespace detail {

enum class command_kind : std::uint8_t {
  put = 1,
  erase = 2,
  compare_exchange = 3,  // put, if the key's modify revision is the expected one
  compare_erase = 4,     // erase, if the key's modify revision is the expected one
  session_open = 5,      // the answer's revision is the new session's id
  session_close = 6,
  session_keep_alive = 7,
  upload_piece = 8,  // part of a large value, to be named by a later put or compare_exchange
  raise_format = 9,  // every member reads `format`, so that it may be written from here on
  transaction = 10,  // many expectations and changes, all or nothing: `value` has transaction_items
  live_open = 11,    // the answer has the new live session's id, and as previous_revision the base of fences
  live_end = 12,     // ends the live sessions that `value` lists, and erases what they own
  live_revoke = 13,  // the live session in `value` is to run out
  time = 14,         // the cluster's, as timestamp: see entry_stamps
  CONFMAN_NEXT(count = 15, )  // adds expected_revision to a number that is part of the state
};

// A command whose bytes belong to someone else: the caller of encode(), or the payload given to decode().
struct command_view {
  command_kind kind = command_kind::put;
  std::string_view key;
  std::string_view value;               // empty for the erasing kinds
  std::uint64_t expected_revision = 0;  // comparing kinds only; 0 = "the key must not exist"
  std::int64_t timestamp = 0;           // microseconds since the epoch, by the proposer's clock
  node_id author;                       // who proposed it

  // Writes to keys, session_close and session_keep_alive (the latter two without a sequence); 0 = no session.
  std::uint64_t session = 0;
  // From 1, one per write of the session. A write that is sent again has the same; no other ever has.
  std::uint64_t sequence = 0;
  // The client has the answers to all sequences below this one, which must not exceed its own.
  std::uint64_t acknowledged = 0;
  // session_open: idle for longer than this, the session is closed. 1 to max_session_ttl_ms. live_open: 1 to
  // max_live_ttl_ms.
  std::uint64_t time_to_live_ms = 0;

  // With the author: which upload. Not 0 in upload_piece; in put, compare_exchange and transaction it stands
  // for the value, which is empty then. A number is never used twice by an author, also not after a restart.
  std::uint64_t upload = 0;
  std::uint64_t total_bytes = 0;  // upload_piece: of the whole value
  std::uint64_t offset = 0;       // upload_piece: of this piece, which is `value`

  format_number format = 0;  // raise_format: from 2 on

  // A write of a partitioned map, in a session: it respects intents (detail/map/intents.hpp), and the stamp
  // of its entry isn't before `timestamp`.
  bool guarded = false;

  friend bool operator==(const command_view&, const command_view&) = default;
};

}  // namespace detail

// What applying an entry did. Every replica computes the same answer.
struct apply_result {
  // None, compare_failed, bad_command, session_expired, busy, upload_expired; bad_option: a transaction that
  // would change too many keys.
  std::error_code code;
  version at;                  // the place in the log of the entry that had the effect
  std::uint64_t revision = 0;  // at.index, as a plain number
  // The key's modify revision before this entry; 0: it did not exist. Of a transaction: see
  // detail::transaction_outcome.
  std::uint64_t previous_revision = 0;
  bool existed = false;   // previous_revision != 0
  bool replayed = false;  // the session had this answer already; not part of the encoded answer

  friend bool operator==(const apply_result&, const apply_result&) = default;
};

namespace detail {

// The format that such a command belongs to. It may be proposed once the cluster writes that one.
[[nodiscard]] CONFMAN_DECL format_number format_of(const command_view& command) noexcept;

// The `value` of commands about live sessions: numbers of 64 bits, one after the other. live_open: the
// process's data directory, and the cluster; the others: ids.
[[nodiscard]] CONFMAN_DECL std::string pack_numbers(const std::vector<std::uint64_t>& numbers);
// Precondition: there is such a number.
[[nodiscard]] CONFMAN_DECL std::uint64_t packed_number(std::string_view value, std::size_t which) noexcept;
[[nodiscard]] constexpr std::size_t count_packed(std::string_view value) noexcept {
  return value.size() / sizeof(std::uint64_t);
}
[[nodiscard]] constexpr bool is_of_live_sessions(command_kind kind) noexcept {
  return kind >= command_kind::live_open && kind <= command_kind::live_revoke;
}

// Little-endian: u8 format, u8 kind and flags, u16 key bytes, u32 value bytes, u64 argument,
// i64 timestamp, u64 author, sections by flag and kind, key, value (docs/format/command.md). One allocation
// of exactly that size. Precondition: validate_key(key) passed (session commands have no key) and the value
// has at most max_large_value_bytes; throws std::bad_alloc.
[[nodiscard]] CONFMAN_DECL shared_bytes encode(const command_view& command);

// The views point into `bytes`, which must outlive them. Any bytes give a command or errc::bad_command: the
// size must match exactly, the key must be valid and every field within its bounds, so what decodes can be
// applied. errc::format_unsupported: bytes as only a build that reads a later format than `reads` writes
// them.
[[nodiscard]] CONFMAN_DECL result<command_view> decode(const shared_bytes& bytes,
                                                       format_number reads = newest_format);

// Format 1, little-endian: u8 format, u8 zero, u16 errc (0 = none), u64 term, u64 index, u64 previous
// revision. With `why`, a sentence about the error, it is of format 2, for members that have sent a command
// of that format: at most max_reason_bytes of it follow.
inline constexpr std::size_t max_reason_bytes = 1024;
[[nodiscard]] CONFMAN_DECL shared_bytes encode(const apply_result& answer, std::string_view why = {});

// Any bytes give an answer or errc::bad_command. `why` gets the sentence, if there is one.
[[nodiscard]] CONFMAN_DECL result<apply_result> decode_apply_result(const shared_bytes& bytes,
                                                                    std::string* why = nullptr);

}  // namespace detail

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/command.ipp"
#endif
