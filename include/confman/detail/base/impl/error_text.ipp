#pragma once

#include <algorithm>

#include "confman/detail/base/error_text.hpp"

namespace confman::detail {

inline constexpr std::size_t escaped_byte_size = 4;

inline void append_escaped_byte(std::string& out, char c) {
  constexpr char digits[] = "0123456789abcdef";
  const auto byte = static_cast<unsigned char>(c);
  out.append({'\\', 'x', digits[byte >> 4], digits[byte & 15]});
}

// Returns the size of the first character of `text`, or 0 if a log line must not contain that character.
[[nodiscard]] inline std::size_t loggable_bytes(std::string_view text) noexcept {
  const utf8_character c = decode_utf8(text);
  return acts_on_terminals(c.code) ? 0 : c.bytes;
}

// Escapes the start of `text` into at most `limit` bytes, and removes that part from `text`.
[[nodiscard]] inline std::string take_escaped(std::string_view& text, std::size_t limit) {
  std::string out;
  while (!text.empty()) {
    const std::size_t size = loggable_bytes(text);
    if (out.size() + (size == 0 ? escaped_byte_size : size) > limit) break;
    if (size == 0)
      append_escaped_byte(out, text.front());
    else
      out.append(text.substr(0, size));
    text.remove_prefix(std::max<std::size_t>(size, 1));
  }
  return out;
}

CONFMAN_DECL std::string one_line(std::string text, std::size_t limit) {
  const auto is_plain = [](char c) { return c >= ' ' && c <= '~'; };
  if (text.size() <= limit && std::all_of(text.begin(), text.end(), is_plain)) return text;
  std::string_view rest = text;
  if (std::string whole = take_escaped(rest, limit); rest.empty()) return whole;

  // The end gets an eighth of the limit before it is escaped, so at most half of the limit afterwards.
  constexpr std::string_view gap = "...";
  std::string_view end = std::string_view(text).substr(text.size() - limit / 8);
  while (!end.empty() && (static_cast<unsigned char>(end.front()) & 0xc0) == 0x80) end.remove_prefix(1);
  const std::string tail = take_escaped(end, limit);
  rest = text;
  return take_escaped(rest, limit - gap.size() - tail.size()).append(gap).append(tail);
}

CONFMAN_DECL std::string quoted(std::string_view bytes, std::size_t limit) {
  std::string text = "'";
  for (const char c : bytes.substr(0, limit)) {
    if (c >= ' ' && c <= '~' && c != '\'' && c != '\\')
      text += c;
    else
      append_escaped_byte(text, c);
  }
  text += bytes.size() > limit ? "'..." : "'";
  return text;
}

}  // namespace confman::detail
