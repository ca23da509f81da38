// Reads and writes UTF-8 (RFC 3629).
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace confman::detail {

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

// Returns the number of bytes before the first invalid character.
[[nodiscard]] inline std::size_t utf8_length(std::string_view text) noexcept {
  std::size_t valid = 0;
  while (const std::size_t size = decode_utf8(text.substr(valid)).bytes) valid += size;
  return valid;
}

[[nodiscard]] inline bool is_utf8(std::string_view text) noexcept {
  return utf8_length(text) == text.size();
}

[[nodiscard]] constexpr bool is_control_character(char32_t code) noexcept {
  return code < 0x20 || (code >= 0x7f && code < 0xa0);
}

// Returns whether the character is a control character, breaks a line, or changes the direction of the text.
[[nodiscard]] constexpr bool acts_on_terminals(char32_t code) noexcept {
  return is_control_character(code) || code == 0x61c || code == 0x200e || code == 0x200f ||
         (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);
}

inline void append_utf8(std::string& out, char32_t code) {
  const auto put = [&out](char32_t byte) { out += static_cast<char>(static_cast<unsigned char>(byte)); };
  if (code < 0x80) return put(code);
  if (code < 0x800) {
    put(0xc0 | code >> 6);
  } else {
    if (code < 0x10000) {
      put(0xe0 | code >> 12);
    } else {
      put(0xf0 | code >> 18);
      put(0x80 | (code >> 12 & 0x3f));
    }
    put(0x80 | (code >> 6 & 0x3f));
  }
  put(0x80 | (code & 0x3f));
}

}  // namespace confman::detail
