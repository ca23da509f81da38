// The layout of the snapshot stream (docs/format/map_snapshot.md): what encoder and loader share.
#pragma once

#include <cstddef>
#include <cstdint>

#include "confman/api/core/format.hpp"
#include "confman/api/map/limits.hpp"
#include "confman/detail/map/forgotten_erases.hpp"
#include "confman/detail/map/system_keys.hpp"
#include "confman/detail/map/transaction_items.hpp"

namespace confman {

namespace detail {

// No block of a snapshot stream is larger.
inline constexpr std::size_t max_state_block_bytes = std::size_t{256} << 10;

}  // namespace detail

namespace detail::state_format {

// A block: u32 CRC32C of all that follows, u32 number from 0, then items.
inline constexpr std::size_t block_header_bytes = 8;

// The first byte of an item. Items of a lower section come before those of a higher one; `more` follows
// whatever isn't complete. 17 to 45 are kept for further sections.
enum class tag : std::uint8_t {
  header = 1,
  clock = 2,
  session = 3,  // followed by its answers
  answer = 4,
  upload = 5,
  stamps = 13,
  fences = 14,
  live = 15,                                // a live session; the keys that it owns say so themselves
  forgotten = 16,                           // see forgotten_erases
  CONFMAN_NEXT(counter = 17, ) owner = 46,  // of the entry that follows
  note = 47,                                // the same
  entry = 48,
  more = 62,  // further bytes of the value before
  end = 63,
};

// Tag and fields, without key and value.
inline constexpr std::size_t header_bytes = 1 + 4 + 6 * 8 + 3 * 4;
inline constexpr std::size_t clock_bytes = 1 + 3 * 8;
inline constexpr std::size_t session_bytes = 1 + 5 * 8 + 4;
inline constexpr std::size_t answer_bytes = 1 + 4 * 8 + 2;
inline constexpr std::size_t upload_bytes = 1 + 6 * 8 + 2;
CONFMAN_NEXT(inline constexpr std::size_t counter_bytes = 1 + 8;)
inline constexpr std::size_t stamps_bytes = 1 + 2 * 8;
inline constexpr std::size_t fences_bytes = 1 + 2 * 8;
inline constexpr std::size_t live_bytes = 1 + 4 * 8 + 1;
inline constexpr std::size_t forgotten_bytes = 1 + forgotten_erases::size * 8;
inline constexpr std::size_t owner_bytes = 1 + 8;
inline constexpr std::size_t note_bytes = 1 + 2 + 2;
inline constexpr std::size_t entry_bytes = 1 + 6 * 8 + 2 + 4;
inline constexpr std::size_t more_bytes = 1 + 4;
inline constexpr std::size_t end_bytes = 1 + 8;

// An item begins in a block only if that much is left, so that its fields and key are never split.
inline constexpr std::size_t least_room = 1024;
static_assert(entry_bytes + max_system_key_bytes < least_room && forgotten_bytes < least_room);
static_assert(note_bytes + max_actor_bytes + max_comment_bytes < least_room);

}  // namespace detail::state_format
}  // namespace confman
