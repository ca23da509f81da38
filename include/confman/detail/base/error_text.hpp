// These functions make untrusted text safe to show in an error, a log or a terminal. Every layer uses them.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "confman/config.hpp"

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

struct utf8_character {
  char32_t code = 0;
  std::size_t bytes = 0;  // It is 0 if the text is empty or does not begin with valid UTF-8.
};

// Decodes the first character of `text`. Overlong forms, surrogates and codes above U+10FFFF are invalid.
[[nodiscard]] inline utf8_character decode_utf8(std::string_view text) noexcept {
  if (text.empty()) return {};
  const auto first = static_cast<unsigned char>(text[0]);
  if (first < 0x80) return {first, 1};
  const std::size_t size = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
  if (first < 0xc2 || first > 0xf4 || text.size() < size) return {};
  char32_t code = first & (0x7fu >> size);
  for (std::size_t i = 1; i < size; ++i) {
    const auto next = static_cast<unsigned char>(text[i]);
    if ((next & 0xc0) != 0x80) return {};
    code = code << 6 | (next & 0x3fu);
  }
  const char32_t least = size == 2 ? 0x80 : size == 3 ? 0x800 : 0x10000;
  if (code < least || code > 0x10ffff || (code >= 0xd800 && code < 0xe000)) return {};
  return {code, size};
}

// Returns the size of the first character of `text`, or 0 if it is invalid or a control character.
[[nodiscard]] inline std::size_t printable_bytes(std::string_view text) noexcept {
  const utf8_character c = decode_utf8(text);
  return c.code < 0x20 || (c.code >= 0x7f && c.code < 0xa0) ? 0 : c.bytes;
}

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/base/impl/error_text.ipp"
#endif
