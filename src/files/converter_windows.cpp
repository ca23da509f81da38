#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "confman/detail/platform/path.hpp"
#include "confman/detail/platform/windows.hpp"
#include "converter.hpp"
#include "text.hpp"

namespace confman::files::detail {
namespace {

// Windows has numbers for these five, but MultiByteToWideChar() refuses four, and drops ASCII's eighth bit.
constexpr UINT utf16_le = 1200, utf16_be = 1201, utf32_le = 12000, utf32_be = 12001, ascii = 20127;
constexpr UINT iso_8859 = 28590;  // and the number of the part

// 0: no such name. The names are iconv's, so that one configuration serves all systems.
UINT code_page_of(const std::string& encoding) {
  std::string name = lower_case(encoding);
  std::erase_if(name, [](char c) { return c == '-' || c == '_'; });
  constexpr std::pair<std::string_view, UINT> names[] = {
      {"utf8", CP_UTF8},   {"utf16", utf16_le},   {"utf16le", utf16_le}, {"utf16be", utf16_be},
      {"utf32", utf32_le}, {"utf32le", utf32_le}, {"utf32be", utf32_be}, {"ascii", ascii},
      {"usascii", ascii},  {"latin1", 28591},     {"latin2", 28592},     {"latin9", 28605},
      {"koi8r", 20866},    {"koi8u", 21866},      {"macintosh", 10000},  {"shiftjis", 932},
      {"sjis", 932},       {"eucjp", 20932},      {"gbk", 936},          {"gb2312", 936},
      {"gb18030", 54936},  {"big5", 950},         {"euckr", 949}};
  for (const auto& [known, page] : names)
    if (name == known) return page;
  constexpr std::pair<std::string_view, UINT> families[] = {
      {"windows", 0}, {"cp", 0}, {"ibm", 0}, {"iso8859", iso_8859}};
  for (const auto& [family, first] : families) {
    if (!name.starts_with(family)) continue;
    const char* const end = name.data() + name.size();
    unsigned short number = 0;
    const auto [last, error] = std::from_chars(name.data() + family.size(), end, number);
    // The lowest numbers stand for this machine's settings.
    if (error == std::errc() && last == end && first + number > CP_THREAD_ACP) return first + number;
  }
  return 0;
}

converted from_units(std::string_view bytes, std::size_t unit_bytes, bool big_endian) {
  const auto unit_at = [&](std::size_t at) {
    char32_t unit = 0;
    for (std::size_t i = 0; i < unit_bytes; ++i)
      unit = unit << 8 | static_cast<unsigned char>(bytes[at + (big_endian ? i : unit_bytes - 1 - i)]);
    return unit;
  };
  converted all;
  while (bytes.size() - all.read >= unit_bytes) {
    char32_t code = unit_at(all.read);
    const bool pair = unit_bytes == 2 && (code & 0xfc00) == 0xd800 && bytes.size() - all.read >= 4 &&
                      (unit_at(all.read + 2) & 0xfc00) == 0xdc00;
    if (pair) code = 0x10000 + ((code & 0x3ff) << 10) + (unit_at(all.read + 2) & 0x3ff);
    if (code > 0x10ffff || (code >= 0xd800 && code < 0xe000)) break;
    append_utf8(all.text, code);
    all.read += pair ? 4 : unit_bytes;
  }
  return all;
}

// Windows gives the bytes that a code page leaves free a control character or a private one.
bool fills_a_gap(wchar_t code, UINT page) {
  const bool has_controls = page > iso_8859 || page == 20932;
  return (code >= 0x80 && code < 0xa0 && !has_controls) || (code >= 0xe000 && code < 0xf8ff);
}

// Character by character, since Windows doesn't say where it fails.
converted from_code_page(std::string_view bytes, UINT page) {
  converted all;
  while (all.read < bytes.size()) {
    const int most = static_cast<int>(std::min<std::size_t>(bytes.size() - all.read, 4));
    wchar_t wide[4];
    int size = 0, units = 0;
    while (units == 0 && size < most)
      units = ::MultiByteToWideChar(page, MB_ERR_INVALID_CHARS, &bytes[all.read], ++size, wide, 4);
    if (units == 0 || (size == 1 && fills_a_gap(wide[0], page))) break;
    all.text += confman::detail::from_utf16({wide, static_cast<std::size_t>(units)});
    all.read += static_cast<std::size_t>(size);
  }
  return all;
}

}  // namespace

std::optional<converted> to_utf8(std::string_view bytes, const std::string& encoding) {
  const UINT page = code_page_of(encoding);
  if (page == utf16_le || page == utf16_be) return from_units(bytes, 2, page == utf16_be);
  if (page == utf32_le || page == utf32_be) return from_units(bytes, 4, page == utf32_be);
  if (page == ascii) {
    const std::string text(bytes.begin(),
                           std::find_if(bytes.begin(), bytes.end(), [](char c) { return c & 0x80; }));
    return converted{text, text.size()};
  }
  // This also refuses the code pages with escape sequences, in which Windows checks nothing.
  if (page == 0 || ::MultiByteToWideChar(page, MB_ERR_INVALID_CHARS, "@", 1, nullptr, 0) == 0)
    return std::nullopt;
  return from_code_page(bytes, page);
}

std::string unknown_encoding(const std::string& encoding) {
  return fmt::format(
      "Windows doesn't support the encoding \"{}\": specify a code page, such as \"windows-1252\", \"cp850\" "
      "or \"ISO-8859-15\"",
      encoding);
}

}  // namespace confman::files::detail
