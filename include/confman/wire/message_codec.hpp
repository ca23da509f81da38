// Messages as bytes. docs/format/protocol.md is the layout in words.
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

// What decode_message() accepts at most: bytes of a snapshot piece (an address in a join message has at most
// max_address_bytes, as in a configuration). The slack leaves later versions room for a head of their own.
inline constexpr std::size_t max_snapshot_piece_bytes = (std::size_t{256} << 10) + 4096;

// Decoded entries up to this size share a block with their neighbours when they are copied: see
// decode_message().
inline constexpr std::size_t shared_block_bytes = 4096;

namespace detail {

inline constexpr format_number format_not_given = 0;
// This is the format of 0.2.0, the last release that announces nothing.
inline constexpr format_number last_unannounced_format = 2;
// A map with a custom transport announces its newest format in bits 56 to 62 of a heartbeat's round.
inline constexpr unsigned announcement_shift = 56;
inline constexpr std::uint64_t announcement_bits = std::uint64_t{0x7f} << announcement_shift;

}  // namespace detail

// A transport that negotiates passes `format`, the newest that both ends of the connection read, to each
// function below. Other transports omit it. The encoder then writes the oldest format that holds all fields
// of the message that are not zero, but none newer than message::reads. A map prepares each message so that
// its receiver can read the result (docs/format/protocol.md#transports-that-do-not-negotiate).
//
// The decoder accepts every format up to `format`, or up to newest_format if it is omitted. It sets
// message::reads to the format that the bytes show. If they are valid in several formats, it chooses the one
// closest to 2. A transport that knows the sender's newest format overwrites the field.

// The format that this type of message belongs to: whoever reads only older ones can't be sent it.
[[nodiscard]] CONFMAN_DECL format_number format_of(const message& m) noexcept;

// How many bytes encode_message() would append. O(entries).
[[nodiscard]] CONFMAN_DECL std::size_t encoded_message_size(const message& m,
                                                            format_number format = detail::format_not_given);

// Appends the body of a message frame. Payloads from gather_buffer::reference_from on are referenced, not
// copied. Entries must be consecutive from previous.index + 1: their index doesn't travel, nor does any hash
// but the last. Fields of later formats are left out. Precondition: format_of(m) <= format.
CONFMAN_DECL void encode_message(const message& m, gather_buffer& out,
                                 format_number format = detail::format_not_given);

// Decodes a frame's body. Payloads are slices of `body`'s block where that wastes little: a payload that
// lives on keeps its whole block, so what is smaller than a quarter of it is copied, and small neighbours
// together into a block of at most shared_block_bytes. So a payload that is kept alone keeps at most four
// times its size, or shared_block_bytes. A command or a piece of a snapshot fills its frame and is never
// copied. Entry indices and chain hashes are computed here, from previous_hash on; the last must equal the
// one sent, so that a payload damaged anywhere between the two logs is found. Fields of later formats are
// zero or empty. Errors: bad_frame, if encode_message() can't have written the bytes in an accepted format.
[[nodiscard]] CONFMAN_DECL result<message> decode_message(const shared_bytes& body,
                                                          format_number format = detail::format_not_given);

// The same for bytes in a buffer that will be reused: payloads are copied.
[[nodiscard]] CONFMAN_DECL result<message> decode_message(std::string_view body,
                                                          format_number format = detail::format_not_given);

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/wire/impl/message_codec.ipp"
#endif
