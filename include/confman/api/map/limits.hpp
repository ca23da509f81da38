// These limits apply to the map. Keys and values are validated before proposal, so a refusal changes nothing.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "confman/config.hpp"
#include "confman/error.hpp"

namespace confman {

// Keys have a fixed size limit, because it limits the trie's depth, which sizes each traversal's stack.
inline constexpr std::size_t max_key_bytes = 512;

// No value may exceed this size, regardless of the options.
inline constexpr std::size_t max_large_value_bytes = std::size_t{128} << 20;

// options.max_value_bytes defaults to this size.
inline constexpr std::size_t default_max_value_bytes = max_large_value_bytes;

// A piece of a large value has at most this size. Its log entry stays below 256 KiB, so heartbeats and small
// writes can pass between the pieces.
inline constexpr std::size_t max_piece_bytes = (std::size_t{256} << 10) - 1024;

// Concurrent uploads are limited in number and total size. A new upload evicts the longest-idle ones.
inline constexpr std::size_t max_uploads = 64;
inline constexpr std::uint64_t max_upload_bytes = std::uint64_t{1} << 30;
// An upload is dropped when it gets no piece for this many log entries, or microseconds of log time.
inline constexpr std::uint64_t max_upload_idle_entries = 1'000'000;
inline constexpr std::int64_t max_upload_idle_time = 60'000'000;

// At most this many client sessions exist. Opening another closes the least recently used one. The limit is
// fixed because members with different limits would return different results.
inline constexpr std::size_t max_sessions = 65'536;
// A session keeps at most this many unacknowledged results. At the limit, a write fails with errc::busy.
inline constexpr std::size_t max_kept_answers = 1024;
inline constexpr std::uint64_t max_session_ttl_ms = 7ull * 24 * 60 * 60 * 1000;

// At most this many leases (live sessions) exist; opening another fails with errc::busy. One log entry erases
// all keys of a lease, so a lease owns at most as many keys as a transaction can change.
inline constexpr std::size_t max_live_sessions = 65'536;
inline constexpr std::size_t max_owned_keys = 4096;
inline constexpr std::uint64_t max_live_ttl_ms = 10ull * 60 * 1000;

// A transaction has at most this many expectations and changes over all its branches. The transaction
// limits keep its time on the Raft thread below about 20 ms. They are fixed because replicas must agree.
inline constexpr std::size_t max_transaction_items = 4096;
// Each item counts its key, its value and 8 more bytes.
inline constexpr std::size_t max_transaction_bytes = std::size_t{16} << 20;
inline constexpr std::size_t max_transaction_branches = 16;
// A transaction changes at most this many keys, including those that erase_below() finds.
inline constexpr std::size_t max_transaction_keys = 4096;
// A transaction's erase_below() calls examine at most this many keys, in the map and among earlier changes.
inline constexpr std::size_t max_transaction_lookups = 16384;
// A note's actor and comment have at most these sizes.
inline constexpr std::size_t max_actor_bytes = 256;
inline constexpr std::size_t max_comment_bytes = 512;

// Checks that `key` starts with '/', has at most max_key_bytes bytes and has no NUL. All other bytes are
// allowed. Errors: key_empty, key_not_a_path, key_too_long, key_has_nul. The message quotes the key,
// shortened and made printable.
[[nodiscard]] CONFMAN_DECL failure validate_key(std::string_view key);

// Checks that `value_bytes` is at most `limit_bytes`. Errors: value_too_large; the message names the key.
[[nodiscard]] CONFMAN_DECL failure validate_value(std::string_view key, std::size_t value_bytes,
                                                  std::size_t limit_bytes = default_max_value_bytes);

namespace detail {

// Returns whether validate_key() accepts the key, without building a message.
[[nodiscard]] CONFMAN_DECL bool is_valid_key(std::string_view key) noexcept;

// Returns a warning if a watch of this prefix is unlikely ever to see a change.
[[nodiscard]] CONFMAN_DECL failure doubt_prefix(std::string_view prefix);

}  // namespace detail

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/limits.ipp"
#endif
