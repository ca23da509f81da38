#include "text/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cwchar>

#include "confman/detail/settings/value_names.hpp"
#include "text/amounts.hpp"

namespace confman::cli {
namespace {

constexpr std::size_t excerpt_bytes = 60;
// A wider cell sticks out of its column. Otherwise one long key would add its length to every row.
constexpr std::size_t widest_column = 120;

// Calls visit(bytes, harmless) for each character, and for each byte that is part of none.
template <class Visit>
void for_each_character(std::string_view text, Visit visit) {
  while (!text.empty()) {
    const utf8_character c = decode_utf8(text);
    const std::size_t size = std::max<std::size_t>(c.bytes, 1);
    visit(text.substr(0, size), c.bytes != 0 && !acts_on_terminals(c.code));
    text.remove_prefix(size);
  }
}

void append_hex(std::string& to, std::string_view bytes) {
  for (const char byte : bytes) to += fmt::format("\\x{:02x}", static_cast<unsigned char>(byte));
}

bool is_harmless(std::string_view bytes) {
  bool all = true;
  for_each_character(bytes, [&](std::string_view, bool harmless) { all = all && harmless; });
  return all;
}

std::string in_quotes(std::string_view bytes) {
  constexpr std::string_view special = "\n\r\t\"\\", letters = "nrt\"\\";
  std::string out = "\"";
  for_each_character(bytes, [&](std::string_view c, bool harmless) {
    if (const std::size_t at = special.find(c[0]); at != std::string_view::npos)
      out += {'\\', letters[at]};
    else if (harmless)
      out += c;
    else
      append_hex(out, c);
  });
  return out + '"';
}

#if defined(_WIN32)
// Windows has no wcwidth(). These are the larger blocks of Unicode whose characters aren't one column wide.
int width_of(char32_t code) {
  struct block {
    char32_t first, last;
    int width;
  };
  constexpr block blocks[] = {
      {0x300, 0x36f, 0},     {0x1100, 0x115f, 2},   {0x200b, 0x200d, 0},   {0x20d0, 0x20ff, 0},
      {0x3099, 0x309a, 0},   {0x2e80, 0xa4cf, 2},   {0xac00, 0xd7a3, 2},   {0xf900, 0xfaff, 2},
      {0xfe00, 0xfe0f, 0},   {0xfe30, 0xfe6f, 2},   {0xff01, 0xff60, 2},   {0xffe0, 0xffe6, 2},
      {0x1f300, 0x1f64f, 2}, {0x1f680, 0x1f6ff, 2}, {0x1f900, 0x1faff, 2}, {0x20000, 0x3fffd, 2}};
  for (const block& each : blocks)
    if (code >= each.first && code <= each.last) return each.width;
  return 1;
}
#else
int width_of(char32_t code) {
  return ::wcwidth(static_cast<wchar_t>(code));
}
#endif

std::size_t columns_of(std::string_view text) {
  std::size_t columns = 0;
  for_each_character(text, [&](std::string_view c, bool) {
    const int width = width_of(decode_utf8(c).code);
    columns += width < 0 ? 1 : static_cast<std::size_t>(width);
  });
  return columns;
}

}  // namespace

std::string printable(std::string_view text) {
  std::string out;
  for_each_character(text, [&](std::string_view c, bool harmless) {
    if (harmless || c == "\n" || c == "\t")
      out += c;
    else
      append_hex(out, c);
  });
  return out;
}

std::string word(std::string_view bytes) {
  return bytes.find(' ') == std::string_view::npos ? phrase(bytes) : in_quotes(bytes);
}

std::string phrase(std::string_view bytes) {
  // A lone "-" is how tables say "nothing".
  const bool bare = !bytes.empty() && bytes != "-" && bytes.front() != '"' && bytes.front() != '\'' &&
                    bytes.front() != ' ' && bytes.back() != ' ' && is_harmless(bytes);
  return bare ? std::string(bytes) : in_quotes(bytes);
}

std::string shell_word(std::string_view bytes) {
  constexpr std::string_view plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/.,:@_-";
  if (!bytes.empty() && bytes.find_first_not_of(plain) == bytes.npos) return std::string(bytes);
  std::string out = "'";
  for (const char c : bytes) out += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return out + '\'';
}

std::string excerpt(std::string_view bytes) {
  if (bytes.size() <= excerpt_bytes) return phrase(bytes);
  std::size_t end = 0;
  while (end < excerpt_bytes - 12) end += std::max<std::size_t>(decode_utf8(bytes.substr(end)).bytes, 1);
  return fmt::format("{}... ({})", phrase(bytes.substr(0, end)), size_in_words(bytes.size()));
}

std::string short_word(std::string_view bytes) {
  return bytes.size() <= excerpt_bytes ? word(bytes) : excerpt(bytes);
}

std::string word_or_nothing(std::string_view bytes) {
  return bytes.empty() ? "" : word(bytes);
}

std::string phrase_or_nothing(std::string_view bytes) {
  return bytes.empty() ? "" : phrase(bytes);
}

std::string aligned(const table& rows, std::string_view indent) {
  std::vector<std::size_t> widths;
  for (const auto& row : rows) {
    widths.resize(std::max(widths.size(), row.size()), 1);
    for (std::size_t i = 0; i + 1 < row.size(); ++i)
      if (const std::size_t width = columns_of(row[i]); width <= widest_column)
        widths[i] = std::max(widths[i], width);
  }
  std::string out;
  for (const auto& row : rows) {
    out += indent;
    for (std::size_t i = 0; i < row.size(); ++i) {
      const std::string_view cell = row[i].empty() ? std::string_view("-") : std::string_view(row[i]);
      out += cell;
      if (i + 1 < row.size()) out.append(widths[i] - std::min(widths[i], columns_of(cell)) + 2, ' ');
    }
    out += '\n';
  }
  return out;
}

std::string_view nearest(std::string_view typed, const std::vector<std::string_view>& candidates) {
  std::string_view best;
  detail::nearest_name search(typed, typed.size() < 5 ? 1 : 2);
  for (const std::string_view candidate : candidates) {
    // An abbreviation counts as one typing error.
    const bool begun = typed.size() >= 3 && candidate.starts_with(typed);
    if (search.consider(begun ? candidate.substr(0, typed.size() + 1) : candidate)) best = candidate;
  }
  return best;
}

std::string_view without_mark(std::string_view text) {
  return text.starts_with("\xef\xbb\xbf") ? text.substr(3) : text;
}

std::string_view take_line(std::string_view& rest) {
  const std::string_view line = rest.substr(0, rest.find_first_of("\r\n"));
  rest.remove_prefix(line.size());
  rest.remove_prefix(rest.starts_with("\r\n") ? 2 : rest.empty() ? 0 : 1);
  return line;
}

std::vector<std::string_view> split(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  while (!text.empty()) {
    std::string_view part = text.substr(0, text.find(separator));
    text.remove_prefix(std::min(part.size() + 1, text.size()));
    while (part.starts_with(' ')) part.remove_prefix(1);
    while (part.ends_with(' ')) part.remove_suffix(1);
    if (!part.empty()) parts.push_back(part);
  }
  return parts;
}

std::string listed(const std::vector<std::string>& items, std::string_view last) {
  std::string all;
  for (std::size_t i = 0; i < items.size(); ++i)
    all += (i == 0 ? "" : i + 1 == items.size() ? fmt::format(" {} ", last) : ", ") + items[i];
  return all;
}

}  // namespace confman::cli
