#include "ini_values.hpp"

#include <algorithm>
#include <optional>

namespace confman::files::detail {
namespace {

[[nodiscard]] constexpr bool is_ini_quote(char c) noexcept {
  return c == '"' || c == '\'';
}

[[nodiscard]] spelling spelling_of_quote(char quote) noexcept {
  return quote == '"' ? spelling::text : spelling::single_quoted;
}

// A mark needs a blank before it. Colours such as `#fff #000` and numbers such as `issue #12` are text.
[[nodiscard]] bool is_common_comment(std::string_view text, std::size_t i) {
  const bool alone = i + 1 < text.size() && is_blank(text[i + 1]);
  if (i == 0 || !is_blank(text[i - 1])) return i == 0 && alone;
  const std::string_view before = trimmed(text.substr(0, i));
  if (alone) return true;
  if (i + 1 == text.size()) return !before.empty();
  return text[i] == ';' || (!before.empty() && !before.starts_with('#') && !is_digit(text[i + 1]));
}

// Returns the offset of the quote that closes the one at `open`.
[[nodiscard]] std::size_t closing_quote(std::string_view text, std::size_t open, bool escapes) noexcept {
  for (std::size_t i = open + 1; i < text.size(); ++i) {
    if (text[i] == text[open]) return i;
    if (escapes && text[i] == '\\') ++i;
  }
  return text.npos;
}

// After a value in quotes, every mark begins a comment, even that of `#12`.
[[nodiscard]] std::optional<std::string_view> quoted_before_comment(std::string_view text) {
  const std::size_t end =
      !text.empty() && is_ini_quote(text.front()) ? closing_quote(text, 0, false) : text.npos;
  if (end == text.npos) return std::nullopt;
  const std::string_view rest = text.substr(end + 1);
  if (!starts_ini_comment(trimmed(rest)) || !is_blank(rest.front())) return std::nullopt;
  return text.substr(0, end + 1);
}

// What is not plainly a value in quotes stays as it is written, so that an export restores it for any parser.
[[nodiscard]] line_value common_value(std::string_view line, std::size_t at, line_collector& lines) {
  const std::string_view value = without_ini_comment(line, ini_dialect::common);
  if (value.size() != trimmed(line).size())
    lines.note_once(at, worded("text after ; or # is a comment, here and in later lines: if it is part of "
                               "the value, set [[file.dialect|the option `dialect`]] to python or systemd"));
  if (value.size() < 2 || !is_ini_quote(value.front()) || closing_quote(value, 0, false) != value.size() - 1)
    return {std::string(value)};
  return {std::string(value.substr(1, value.size() - 2)), spelling_of_quote(value.front())};
}

[[nodiscard]] line_value mysql_value(std::string_view line) {
  std::string_view text = without_ini_comment(line, ini_dialect::mysql);
  line_value value;
  if (text.size() > 1 && is_ini_quote(text.front()) && text.back() == text.front()) {
    value.as = spelling_of_quote(text.front());
    text = text.substr(1, text.size() - 2);
  }
  constexpr std::string_view names = "ntrbs\"'\\", characters = "\n\t\r\b \"'\\";
  for (std::size_t i = 0; i < text.size(); ++i) {
    const std::size_t found = text[i] == '\\' && i + 1 < text.size() ? names.find(text[i + 1]) : names.npos;
    value.text += found == names.npos ? text[i] : characters[found];
    if (found != names.npos) ++i;
  }
  return value;
}

// Quotes may enclose any part of the value, and a backslash continues the line.
[[nodiscard]] line_value git_value(const source& from, std::size_t& at) {
  const std::string_view text = from.text();
  const std::size_t begin = at;
  constexpr std::string_view names = "ntb\"\\", characters = "\n\t\b\"\\";
  line_value value;
  std::size_t kept = 0;  // This is the size without the unquoted blanks at the end.
  bool quoted = false;
  for (; at < text.size() && text[at] != '\n' && (quoted || !starts_ini_comment(text.substr(at))); ++at) {
    const char c = text[at];
    if (is_blank(c) && !quoted) {
      if (!value.text.empty()) value.text += c;
      continue;
    }
    if (c == '"' || c == '\\') value.as = spelling::text;
    if (c == '"') {
      quoted = !quoted;
    } else if (c != '\\') {
      value.text += c;
    } else if (++at; at < text.size() && text[at] != '\n') {
      const std::size_t found = names.find(text[at]);
      if (found == names.npos)
        from.problem(at - 1, "git does not know this escape sequence: write \\\\ for a backslash");
      else
        value.text += characters[found];
    }
    kept = value.text.size();
  }
  if (quoted) from.problem(begin, "a quote in this value is not closed: close it, or write \\\" for a quote");
  at += rest_of_line(text, at).size();
  value.text.resize(kept);
  return value;
}

// Returns the offset of the closing quote. PHP lets a line end with a path such as "C:\dir\".
[[nodiscard]] std::size_t closing_php_quote(std::string_view text, std::size_t open) noexcept {
  if (text[open] == '\'') return closing_quote(text, open, false);
  for (std::size_t i = open + 1; i < text.size(); ++i) {
    if (text[i] == '"') return i;
    if (text[i] == '\\' && text.substr(i + 1, 2) != "\"\n" && text.substr(i + 1) != "\"") ++i;
  }
  return text.npos;
}

// Expressions such as E_ALL & ~E_NOTICE, and strings that are joined to constants, stay as they are written.
[[nodiscard]] line_value php_value(const source& from, std::size_t& at) {
  const std::string_view text = from.text();
  const std::size_t begin = at = std::min(text.find_first_not_of(" \t", at), text.size());
  for (; at < text.size() && text[at] != '\n' && text[at] != ';'; ++at) {
    if (!is_ini_quote(text[at])) continue;
    const std::size_t end = closing_php_quote(text, at);
    if (end == text.npos) {
      from.problem(at,
                   "this quote is not closed: close it, or put the whole value in the other kind of quotes");
      break;
    }
    at = end;
  }
  const std::string_view raw = trimmed(text.substr(begin, at - begin));
  at += rest_of_line(text, at).size();
  if (raw.empty() || !is_ini_quote(raw.front()) || closing_php_quote(raw, 0) != raw.size() - 1 ||
      (raw.front() == '"' && raw.find("\\$") != raw.npos))
    return {std::string(raw), is_php_word(raw) ? spelling::inferred : spelling::bare};
  line_value value{{}, spelling_of_quote(raw.front())};
  for (std::size_t i = 1; i + 1 < raw.size(); ++i) {
    if (raw.front() == '"' && raw[i] == '\\' && i + 2 < raw.size() &&
        (raw[i + 1] == '"' || raw[i + 1] == '\\'))
      ++i;
    value.text += raw[i];
  }
  return value;
}

// A backslash at the end of a line becomes a space, and the next line that is not a comment follows it.
[[nodiscard]] line_value systemd_value(std::string_view text, std::size_t& at) {
  std::string value;
  for (bool first = true; at <= text.size(); first = false, ++at) {
    const std::string_view line = rest_of_line(text, at);
    at += line.size();
    if (!first && starts_ini_comment(trimmed(line))) continue;
    value += line;
    const std::size_t backslashes = line.size() - (line.find_last_not_of('\\') + 1);
    if (backslashes % 2 == 0) break;
    value.back() = ' ';
  }
  return {std::string(trimmed(value))};
}

}  // namespace

ini_dialect ini_dialect_of(std::string_view name) noexcept {
  if (name == "python") return ini_dialect::python;
  if (name == "mysql") return ini_dialect::mysql;
  if (name == "php") return ini_dialect::php;
  if (name == "git") return ini_dialect::git;
  return name == "systemd" ? ini_dialect::systemd : ini_dialect::common;
}

std::string_view without_ini_comment(std::string_view text, ini_dialect dialect) {
  if (dialect == ini_dialect::python || dialect == ini_dialect::systemd) return trimmed(text);
  // Leading blanks are passed only once, so that the time stays linear.
  const std::size_t first = std::min(text.find_first_not_of(" \t"), text.size());
  if (first > 1) text.remove_prefix(first - 1);
  const bool common = dialect == ini_dialect::common;
  if (const std::optional<std::string_view> quoted =
          common ? quoted_before_comment(trimmed(text)) : std::nullopt)
    return *quoted;
  std::string quotes = "\"'";  // A quote that is never closed is an ordinary character.
  for (std::size_t i = 0; i < text.size(); ++i) {
    const bool apostrophe = common && text[i] == '\'' && i != 0 && is_letter(text[i - 1]);
    if (quotes.find(text[i]) != quotes.npos && !apostrophe) {
      const std::size_t end = closing_quote(text, i, dialect == ini_dialect::mysql);
      if (end == text.npos && dialect == ini_dialect::mysql) break;
      if (end == text.npos)
        std::erase(quotes, text[i]);
      else
        i = end;
    } else if (starts_ini_comment(text.substr(i))) {
      const bool comment = common                          ? is_common_comment(text, i)
                           : dialect == ini_dialect::mysql ? text[i] == '#'
                                                           : dialect == ini_dialect::git || text[i] == ';';
      if (comment) return trimmed(text.substr(0, i));
    }
  }
  return trimmed(text);
}

bool is_separate_section(std::string_view name, ini_dialect dialect) noexcept {
  constexpr std::string_view merged[] = {"Install", "Match",  "Mount", "Network",
                                         "Service", "Socket", "Timer", "Unit"};
  return dialect == ini_dialect::systemd && std::ranges::find(merged, name) == std::end(merged);
}

bool is_php_word(std::string_view text) noexcept {
  return text.find_first_of("\"'=;&|^~!(){}$") == text.npos;
}

line_value read_ini_value(const source& from, std::size_t& at, ini_dialect dialect, line_collector& lines) {
  if (dialect == ini_dialect::git) return git_value(from, at);
  if (dialect == ini_dialect::php) return php_value(from, at);
  if (dialect == ini_dialect::systemd) return systemd_value(from.text(), at);
  const std::size_t begin = at;
  const std::string_view line = rest_of_line(from.text(), at);
  at += line.size();
  if (dialect == ini_dialect::python) return {std::string(trimmed(line))};
  return dialect == ini_dialect::mysql ? mysql_value(line) : common_value(line, begin, lines);
}

}  // namespace confman::files::detail
