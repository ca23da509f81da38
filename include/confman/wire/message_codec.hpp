// These functions serialize messages. docs/format/protocol.md specifies the layout.
//
// A transport that negotiates passes `format`, the newest that both ends of the connection read, to the
// functions of this header. Other transports omit it. The encoder then writes the oldest format that holds
// all fields of the message that are not zero, but none newer than message::reads. A map prepares each
// message so that its receiver can read the result
// (docs/format/protocol.md#transports-that-do-not-negotiate).
//
// The decoder accepts every format up to `format`, or up to newest_format if it is omitted. It sets
// message::reads to the format that the bytes show. If they are valid in several formats, it chooses the one
// closest to 2. A transport that knows the sender's newest format overwrites the field.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "confman/api/core/configuration.hpp"
#include "confman/api/core/message.hpp"
#include "confman/api/core/shared_bytes.hpp"
#include "confman/error.hpp"
#include "confman/wire/gather_buffer.hpp"

namespace confman {

// decode_message() accepts snapshot pieces up to this size. The slack leaves room for a future header.
inline constexpr std::size_t max_snapshot_piece_bytes = (std::size_t{256} << 10) + 4096;

// When decode_message() copies small entries, they share a block of this size.
inline constexpr std::size_t shared_block_bytes = 4096;

namespace detail {

inline constexpr format_number format_not_given = 0;
// metadata_notice::replaces has at most this size.
inline constexpr std::size_t max_replaces_bytes = 4096;
// Release 0.2.0 has this format, and is the last release that does not announce its format.
inline constexpr format_number last_unannounced_format = 2;
// A map with a custom transport announces its newest format in bits 56 to 62 of a heartbeat's round.
inline constexpr unsigned announcement_shift = 56;
inline constexpr std::uint64_t announcement_bits = std::uint64_t{0x7f} << announcement_shift;

}  // namespace detail

// Returns the format that introduced this type of message. A peer that reads only older ones cannot get it.
[[nodiscard]] CONFMAN_DECL format_number format_of(const message& m) noexcept;

// Returns how many bytes encode_message() would append, in time linear in the number of entries.
[[nodiscard]] CONFMAN_DECL std::size_t encoded_message_size(const message& m,
                                                            format_number format = detail::format_not_given);

// Appends the body of a message frame, omitting fields of later formats. Payloads of at least
// gather_buffer::reference_from bytes are referenced, not copied. Entries must be consecutive from
// previous.index + 1, because no index and only the last hash is sent. Precondition: format_of(m) <= format.
CONFMAN_DECL void encode_message(const message& m, gather_buffer& out,
                                 format_number format = detail::format_not_given);

// Decodes a frame's body. Payloads are slices that keep `body`'s block alive. Those below a quarter of the
// block are copied instead, small neighbours into one shared block, so a retained payload holds at most four
// times its size or shared_block_bytes. A command or a snapshot piece fills its frame and is never copied.
// Entry indices and chain hashes are recomputed from previous_hash, and the last hash must match the one
// sent, which detects damage anywhere between the two logs. Fields of later formats are zero or empty.
// Errors: bad_frame if encode_message() cannot have written the bytes in an accepted format.
[[nodiscard]] CONFMAN_DECL result<message> decode_message(const shared_bytes& body,
                                                          format_number format = detail::format_not_given);

// Decodes a frame's body and copies all payloads, so that the caller may reuse the buffer. Errors: bad_frame.
[[nodiscard]] CONFMAN_DECL result<message> decode_message(std::string_view body,
                                                          format_number format = detail::format_not_given);

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/wire/impl/message_codec.ipp"
#endif
