// These functions convert base64 with padding (RFC 4648, section 4).
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace confman::detail {

inline constexpr std::string_view base64_digits =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

[[nodiscard]] inline std::string to_base64(std::string_view data) {
  std::string text((data.size() + 2) / 3 * 4, '=');
  std::size_t bits = 0, count = 0, end = 0;
  for (const char c : data) {
    bits = (bits << 8 | static_cast<unsigned char>(c)) & 0xffff;
    for (count += 8; count >= 6; count -= 6) text[end++] = base64_digits[bits >> (count - 6) & 0x3f];
  }
  if (count != 0) text[end] = base64_digits[bits << (6 - count) & 0x3f];
  return text;
}

// Returns nothing if the text is invalid. Unless `lenient` is set, the unused last bits must be 0.
[[nodiscard]] inline std::optional<std::string> from_base64(std::string_view text, bool lenient = false) {
  if (text.size() % 4 != 0) return std::nullopt;
  text.remove_suffix(text.ends_with("==") ? 2 : text.ends_with('=') ? 1 : 0);
  std::string decoded;
  std::size_t bits = 0, count = 0;
  for (const char c : text) {
    const std::size_t digit = base64_digits.find(c);
    if (digit == std::string_view::npos) return std::nullopt;
    bits = (bits << 6 | digit) & 0xffff;
    count += 6;
    if (count < 8) continue;
    count -= 8;
    decoded += static_cast<char>(bits >> count & 0xff);
  }
  if (!lenient && (bits & ((1U << count) - 1)) != 0) return std::nullopt;
  return decoded;
}

}  // namespace confman::detail
