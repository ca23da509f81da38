// Paths are UTF-8 in a std::string everywhere in confman. Windows wants UTF-16, and the conversions of
// std::filesystem take the ANSI code page or throw, so all paths go through the functions here.
#pragma once

#include <algorithm>
#include <cstddef>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>

#include "confman/detail/base/utf8.hpp"
#include "confman/detail/platform/windows.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// Nothing: the text is not UTF-8. Each wchar_t holds 16 bits, on every platform.
[[nodiscard]] inline std::optional<std::wstring> to_utf16(std::string_view text) {
  std::wstring wide;
  wide.reserve(text.size());
  while (!text.empty()) {
    const auto [point, size] = decode_utf8(text);
    if (size == 0) return std::nullopt;
    text.remove_prefix(size);
    if (point >= 0x10000) wide += static_cast<wchar_t>(0xd800 + ((point - 0x10000) >> 10));
    wide += static_cast<wchar_t>(point >= 0x10000 ? 0xdc00 + (point & 0x3ff) : point);
  }
  return wide;
}

// A name on Windows may hold half of a surrogate pair. It becomes three bytes that to_utf16() refuses: a
// replacement character would name another file.
[[nodiscard]] inline std::string from_utf16(std::wstring_view wide) {
  std::string text;
  text.reserve(wide.size());
  for (std::size_t at = 0; at < wide.size(); ++at) {
    auto point = static_cast<char32_t>(wide[at]);
    if ((point & 0xfc00) == 0xd800 && at + 1 < wide.size() && (wide[at + 1] & 0xfc00) == 0xdc00)
      point = 0x10000 + ((point & 0x3ff) << 10) + (static_cast<char32_t>(wide[++at]) & 0x3ff);
    append_utf8(text, point);
  }
  return text;
}

// to_path() and from_path() stand for std::filesystem::path(text) and path.string(). Error of to_path(), on
// Windows only: bad_option, for text that is not UTF-8 or has a NUL. Elsewhere the bytes stay as they are.
//
// absolute_path() leads to the same place after the working directory has changed. If that can't be told, the
// text comes back as it is, and fails where it is used.
//
// drive_bytes() is the length of the "C:" that a path may begin with.
#if defined(_WIN32)

inline constexpr std::string_view path_separators = "\\/";

[[nodiscard]] inline result<std::filesystem::path> to_path(std::string_view text) {
  const std::optional<std::wstring> wide = to_utf16(text);
  if (wide && text.find('\0') == std::string_view::npos) return std::filesystem::path(*wide);
  std::string shown(text);
  for (char& c : shown)
    if (c == '\0' || static_cast<unsigned char>(c) >= 0x80) c = '?';
  return failure(
      errc::bad_option,
      "the path " + shown +
          " is not UTF-8, or has a NUL in it; convert it to UTF-8 with std::filesystem::path::u8string()");
}

[[nodiscard]] inline std::string from_path(const std::filesystem::path& path) {
  return from_utf16(path.native());
}

[[nodiscard]] inline std::size_t drive_bytes(std::string_view text) noexcept {
  return text.size() >= 2 && text[1] == ':' ? 2 : 0;
}

// Windows takes a path that begins like this as it stands: with backslashes only, and of any length.
inline constexpr std::wstring_view extended_prefix = LR"(\\?\)";

// Not std::filesystem::absolute(): MinGW's takes \\server\share for a folder of the current drive. A path
// that has the prefix is tidied like any other, since the library appends to it and may double a separator.
[[nodiscard]] inline std::wstring full_path(std::wstring path) {
  std::replace(path.begin(), path.end(), L'/', L'\\');
  for (std::wstring full(MAX_PATH, L'\0');;) {
    const DWORD size =
        ::GetFullPathNameW(path.c_str(), static_cast<DWORD>(full.size()), full.data(), nullptr);
    if (size == 0) return path;
    if (size < full.size()) return full.substr(0, size);
    full.resize(size + 1);
  }
}

[[nodiscard]] inline std::string absolute_path(const std::string& text) {
  const result<std::filesystem::path> path = to_path(text);
  return path ? from_utf16(full_path(path->native())) : text;
}

// The path for a call of Win32, which then has no limit of 260 characters. Errors: bad_option, as to_path(),
// and for a colon in a name, which would make a hidden stream in another file.
[[nodiscard]] inline result<std::wstring> extended_path(std::string_view text) {
  const result<std::filesystem::path> path = to_path(text);
  if (!path) return path.error();
  std::wstring full = full_path(path->native());
  if (full.starts_with(LR"(\\.\)")) full[2] = L'?';
  if (full.starts_with(LR"(\\)") && !full.starts_with(extended_prefix)) full.replace(0, 1, LR"(\\?\UNC)");
  if (!full.starts_with(extended_prefix)) full.insert(0, extended_prefix);
  if (full.find(L':', extended_prefix.size() + 2) == std::wstring::npos) return full;
  return failure(errc::bad_option,
                 "the path " + std::string(text) +
                     " has a colon in a name, which Windows doesn't allow; remove the colon");
}

#else

inline constexpr std::string_view path_separators = "/";

[[nodiscard]] inline result<std::filesystem::path> to_path(std::string_view text) {
  return std::filesystem::path(text);
}

[[nodiscard]] inline std::string from_path(const std::filesystem::path& path) {
  return path.native();
}

[[nodiscard]] inline std::size_t drive_bytes(std::string_view) noexcept {
  return 0;
}

[[nodiscard]] inline std::string absolute_path(const std::string& text) {
  std::error_code error;
  const std::filesystem::path absolute = std::filesystem::absolute(text, error);
  return error ? text : absolute.native();
}

#endif

}  // namespace confman::detail
