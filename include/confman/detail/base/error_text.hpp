// These functions make untrusted text safe to show in an error, a log or a terminal. Every layer uses them.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "confman/config.hpp"
#include "confman/detail/base/utf8.hpp"

namespace confman::detail {

// The text of a failure or an event has at most this many bytes.
inline constexpr std::size_t max_what_bytes = 4096;

// Returns `text` as one line of valid UTF-8 with at most `limit` bytes. Control characters, line separators,
// bidirectional controls and invalid bytes become \xNN. A text that is too long loses its middle, because the
// end of a message says what to do. A second call changes nothing. `limit` must be at least 16.
[[nodiscard]] CONFMAN_DECL std::string one_line(std::string text, std::size_t limit = max_what_bytes);

// Returns the first `limit` bytes in quotes, for use inside a message. Quotes, backslashes and all bytes
// outside printable ASCII become \xNN.
[[nodiscard]] CONFMAN_DECL std::string quoted(std::string_view bytes, std::size_t limit = 64);

// Returns the size of the first character of `text`, or 0 if it is invalid or a control character.
[[nodiscard]] inline std::size_t printable_bytes(std::string_view text) noexcept {
  const utf8_character c = decode_utf8(text);
  return is_control_character(c.code) ? 0 : c.bytes;
}

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/base/impl/error_text.ipp"
#endif
