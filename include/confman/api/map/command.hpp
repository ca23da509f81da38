// Log entries carry these commands. The commands and their results have a fixed little-endian encoding.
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
  compare_exchange = 3,  // It puts if the key's modify revision is the expected one.
  compare_erase = 4,     // It erases if the key's modify revision is the expected one.
  session_open = 5,      // The result's revision is the new session's id.
  session_close = 6,
  session_keep_alive = 7,
  upload_piece = 8,  // It carries a part of a large value for a later put or compare_exchange.
  raise_format = 9,  // Every member reads `format`, so the cluster may write it from now on.
  transaction = 10,  // It applies the expectations and changes in `value` atomically.
  live_open = 11,    // The result has the lease's id, and the fencing token base as previous_revision.
  live_end = 12,     // It ends the leases that `value` lists, and erases their keys.
  live_revoke = 13,  // It marks the lease in `value` for expiry.
  time = 14,         // It sets the cluster's time to `timestamp`; see entry_stamps.
  CONFMAN_NEXT(count = 15, )  // It adds expected_revision to a number that is part of the state.
};

// A command_view refers to bytes owned by the caller of encode(), or to the payload given to decode().
struct command_view {
  command_kind kind = command_kind::put;
  std::string_view key;
  std::string_view value;               // The erasing kinds leave it empty.
  std::uint64_t expected_revision = 0;  // Only comparing kinds use it; 0 means that the key must not exist.
  std::int64_t timestamp = 0;           // The proposer's clock gives it, in microseconds since the epoch.
  node_id author;                       // This member proposed the command.

  // A write, session_close or session_keep_alive names its client session, or 0. Only writes have a sequence.
  std::uint64_t session = 0;
  // A session numbers its writes from 1. A retry repeats the number, and no other write ever does.
  std::uint64_t sequence = 0;
  // The client has received the results of all sequences below this one. It must not exceed `sequence`.
  std::uint64_t acknowledged = 0;
  // The idle timeout is 1 to max_session_ttl_ms in session_open, and 1 to max_live_ttl_ms in live_open.
  std::uint64_t time_to_live_ms = 0;

  // This number and `author` identify an upload. An author never reuses a number, even after a restart. It is
  // not 0 in upload_piece. In put, compare_exchange and transaction it replaces `value`, which is then empty.
  std::uint64_t upload = 0;
  std::uint64_t total_bytes = 0;  // In upload_piece, the whole value has this size.
  std::uint64_t offset = 0;       // In upload_piece, `value` begins at this offset of the whole value.

  format_number format = 0;  // raise_format sets this format, which is at least 2.

  // This flag marks a session's write to a partitioned map. The write respects intents, and its entry's
  // timestamp is not before `timestamp`.
  bool guarded = false;

  friend bool operator==(const command_view&, const command_view&) = default;
};

}  // namespace detail

// Applying a log entry produces an apply_result. Every replica computes the same result.
struct apply_result {
  // The error, if any, is compare_failed, bad_command, session_expired, busy, upload_expired, or bad_option
  // for a transaction that would change too many keys.
  std::error_code code;
  version at;                  // The entry that took effect has this log position.
  std::uint64_t revision = 0;  // It equals at.index, as a plain number.
  // The key had this modify revision before the entry; 0 means that it did not exist. For a transaction, the
  // field encodes the outcome instead.
  std::uint64_t previous_revision = 0;
  bool existed = false;   // This is true if previous_revision is not 0.
  bool replayed = false;  // This is true if the session already had this result. It is not encoded.

  friend bool operator==(const apply_result&, const apply_result&) = default;
};

namespace detail {

// Returns the format that introduced this command. It may be proposed once the cluster writes that format.
[[nodiscard]] CONFMAN_DECL format_number format_of(const command_view& command) noexcept;

// Packs 64-bit numbers into the `value` of a lease command: the process's incarnation and the cluster id for
// live_open, and lease ids for the other kinds.
[[nodiscard]] CONFMAN_DECL std::string pack_numbers(const std::vector<std::uint64_t>& numbers);
// Returns the number at position `which`. Precondition: which < count_packed(value).
[[nodiscard]] CONFMAN_DECL std::uint64_t packed_number(std::string_view value, std::size_t which) noexcept;
[[nodiscard]] constexpr std::size_t count_packed(std::string_view value) noexcept {
  return value.size() / sizeof(std::uint64_t);
}
[[nodiscard]] constexpr bool is_of_live_sessions(command_kind kind) noexcept {
  return kind >= command_kind::live_open && kind <= command_kind::live_revoke;
}

// Encodes a command as docs/format/command.md specifies, in one allocation of the exact size. Throws
// std::bad_alloc. Precondition: the key, if the kind has one, passes validate_key(), and the value has at
// most max_large_value_bytes.
[[nodiscard]] CONFMAN_DECL shared_bytes encode(const command_view& command);

// Decodes untrusted bytes into a command that can be applied. Its views point into `bytes`, which must
// outlive them. Errors: bad_command (the size does not match exactly, the key is invalid, or a field is out
// of range); format_unsupported (the bytes are in a later format than `reads`).
[[nodiscard]] CONFMAN_DECL result<command_view> decode(const shared_bytes& bytes,
                                                       format_number reads = newest_format);

// A result in format 1 is little-endian: u8 format, u8 zero, u16 errc (0 = none), u64 term, u64 index, u64
// previous revision. Format 2 appends at most max_reason_bytes of the error message `why`. Pass `why` only
// for a member that has sent a command in format 2.
inline constexpr std::size_t max_reason_bytes = 1024;
[[nodiscard]] CONFMAN_DECL shared_bytes encode(const apply_result& answer, std::string_view why = {});

// Decodes untrusted bytes, and stores the error message, if any, in `why`. Errors: bad_command.
[[nodiscard]] CONFMAN_DECL result<apply_result> decode_apply_result(const shared_bytes& bytes,
                                                                    std::string* why = nullptr);

}  // namespace detail

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/command.ipp"
#endif
