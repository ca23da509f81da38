// Paths are UTF-8 in a std::string everywhere in confman. Windows wants UTF-16, and the conversions of
// std::filesystem take the ANSI code page or throw, so all paths go through the functions here.
#pragma once

#include <cstddef>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>

#include "confman/error.hpp"

namespace confman::detail {

// Nothing: the text is not UTF-8. Each wchar_t holds 16 bits, on every platform.
[[nodiscard]] inline std::optional<std::wstring> to_utf16(std::string_view text) {
  constexpr char32_t least[] = {0, 0x80, 0x800, 0x10000};  // that needs so many further bytes
  std::wstring wide;
  wide.reserve(text.size());
  for (std::size_t at = 0; at < text.size();) {
    const auto first = static_cast<unsigned char>(text[at++]);
    const std::size_t more = first < 0x80 ? 0 : first < 0xe0 ? 1 : first < 0xf0 ? 2 : 3;
    if ((first & 0xc0) == 0x80 || first > 0xf4 || text.size() - at < more) return std::nullopt;
    char32_t point = more == 0 ? first : first & (0x3fu >> more);
    for (const std::size_t end = at + more; at < end; ++at) {
      const auto next = static_cast<unsigned char>(text[at]);
      if ((next & 0xc0) != 0x80) return std::nullopt;
      point = (point << 6) | (next & 0x3fu);
    }
    if (point < least[more] || point > 0x10ffff || (point >= 0xd800 && point < 0xe000)) return std::nullopt;
    if (point >= 0x10000) wide += static_cast<wchar_t>(0xd800 + ((point - 0x10000) >> 10));
    wide += static_cast<wchar_t>(point >= 0x10000 ? 0xdc00 + (point & 0x3ff) : point);
  }
  return wide;
}

// A name on Windows may hold half of a surrogate pair. It becomes three bytes that to_utf16() refuses: a
// replacement character would name another file.
[[nodiscard]] inline std::string from_utf16(std::wstring_view wide) {
  constexpr char32_t mark[] = {0, 0xc0, 0xe0, 0xf0};
  std::string text;
  text.reserve(wide.size());
  for (std::size_t at = 0; at < wide.size(); ++at) {
    auto point = static_cast<char32_t>(wide[at]);
    if ((point & 0xfc00) == 0xd800 && at + 1 < wide.size() && (wide[at + 1] & 0xfc00) == 0xdc00)
      point = 0x10000 + ((point & 0x3ff) << 10) + (static_cast<char32_t>(wide[++at]) & 0x3ff);
    int more = point < 0x80 ? 0 : point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
    text += static_cast<char>(mark[more] | (point >> (6 * more)));
    while (more-- != 0) text += static_cast<char>(0x80 | ((point >> (6 * more)) & 0x3f));
  }
  return text;
}

// to_path() and from_path() stand for std::filesystem::path(text) and path.string(). Error of to_path(), on
// Windows only: bad_option, for text that is not UTF-8 or has a NUL. Elsewhere the bytes stay as they are.
#if defined(_WIN32)

inline constexpr std::string_view path_separators = "\\/";

[[nodiscard]] inline result<std::filesystem::path> to_path(std::string_view text) {
  const std::optional<std::wstring> wide = to_utf16(text);
  if (wide && text.find('\0') == std::string_view::npos) return std::filesystem::path(*wide);
  std::string shown(text);
  for (char& c : shown)
    if (c == '\0' || static_cast<unsigned char>(c) >= 0x80) c = '?';
  return failure(errc::bad_option, "the path " + shown +
                                       " is not UTF-8, or has a NUL in it; convert it from your code page "
                                       "first (std::filesystem::path::u8string() does)");
}

[[nodiscard]] inline std::string from_path(const std::filesystem::path& path) {
  return from_utf16(path.native());
}

#else

inline constexpr std::string_view path_separators = "/";

[[nodiscard]] inline result<std::filesystem::path> to_path(std::string_view text) {
  return std::filesystem::path(text);
}

[[nodiscard]] inline std::string from_path(const std::filesystem::path& path) {
  return path.native();
}

#endif

// The path that leads to the same place after the host has changed its working directory. If that can't be
// told, the text comes back as it is, and fails where it is used.
[[nodiscard]] inline std::string absolute_path(const std::string& text) {
  const result<std::filesystem::path> path = to_path(text);
  if (!path) return text;
  std::error_code error;
  const std::filesystem::path absolute = std::filesystem::absolute(*path, error);
  return error ? text : from_path(absolute);
}

}  // namespace confman::detail
