// This file implements to_text() for .env, .properties, INI and gflags, which have one line for each key.
#include <fmt/format.h>

#include <algorithm>

#include "line_formats.hpp"

namespace confman::files::detail {

bool is_harmless_value(std::string_view value) noexcept {
  return std::ranges::all_of(value, [](char c) {
    return is_letter(c) || is_digit(c) || std::string_view("_.-/:,+@").find(c) != std::string_view::npos;
  });
}

std::string in_double_quotes(std::string_view text, std::string_view escaped) {
  constexpr std::string_view controls = "\n\t\r\a\b\f\v", letters = "ntrabfv";
  std::string out = "\"";
  for (const char c : text) {
    if (escaped.find(c) == escaped.npos)
      out += c;
    else
      out += {'\\', controls.find(c) == controls.npos ? c : letters[controls.find(c)]};
  }
  return out + '"';
}

bool has_expansion(std::string_view value) noexcept {
  for (; !value.empty(); value.remove_prefix(1))
    if (starts_expansion(value) || value.starts_with("$[")) return true;
  return false;
}

// Shells have no escapes in single quotes, but python-dotenv has \\ and \'. No shell decodes \n.
std::string in_env_quotes(const std::string& value) {
  if (value.find('\'') == value.npos && value.find("\\\\") == value.npos && !value.ends_with('\\'))
    return '\'' + value + '\'';
  return in_double_quotes(value, has_expansion(value) ? "$`\"\\" : "\"\\");
}

// Characters beyond ASCII are escaped, because many programs still read these files as Latin-1.
std::string properties_text(std::string_view text, bool name) {
  std::string out;
  for (std::size_t bytes = 0, at = 0; at < text.size(); at += bytes) {
    bytes = std::max<std::size_t>(1, character_bytes(text.substr(at, 4)));
    const char32_t c = first_character(text.substr(at, 4));
    const bool at_end = at == 0 || at + 1 == text.size();
    if (c == '\\' ||
        (name && c < 0x80 && std::string_view("=: #!").find(static_cast<char>(c)) != text.npos) ||
        (at == 0 && (c == '"' || c == '\'')))
      out += {'\\', static_cast<char>(c)};
    else if (c == '\n')
      out += "\\n";
    else if (c >= 0x10000)
      out += fmt::format("\\u{:04X}\\u{:04X}", 0xd800 + ((static_cast<std::uint32_t>(c) - 0x10000) >> 10),
                         0xdc00 + (static_cast<std::uint32_t>(c) & 0x3ff));
    else if (c < 0x20 || c >= 0x7f || (c == ' ' && at_end))
      out += fmt::format("\\u{:04X}", static_cast<std::uint32_t>(c));
    else
      out += static_cast<char>(c);
  }
  return out;
}

bool ini_needs_quotes(std::string_view value) noexcept {
  return trimmed(value) != value || value.find_first_of(";#\"'") != value.npos ||
         (!value.empty() &&
          (static_cast<signed char>(value.front()) <= 0 || static_cast<signed char>(value.back()) <= 0));
}

void refuse_nested_key(const file_entry& key) {
  refuse_key(key,
             "this format has no directories: export the key's parent directory instead (in C++, set the "
             "tree's `prefix` to it)");
}

std::string write_env(const written_tree& tree) {
  std::string out;
  for (const written_entry& entry : tree) {
    if (is_digit(entry.path.front()) || !is_env_name(entry.path)) {
      refuse_key(*entry.from,
                 "a name in this format may contain only letters, digits, '_', '.' and '-', and can't begin "
                 "with a digit. If the name contains '/', export the key's parent directory instead (in C++, "
                 "set the tree's `prefix` to it)");
    }
    const std::string& value = entry.from->value;
    if (!is_plain_text(value) || value.find('\r') != std::string::npos)
      refuse_key(*entry.from, "its value has control characters");
    out += fmt::format("{}={}\n", entry.path, is_harmless_value(value) ? value : in_env_quotes(value));
  }
  return out;
}

std::string write_properties(const written_tree& tree) {
  std::string out;
  for (const written_entry& entry : tree) {
    if (entry.path.find('.') != std::string_view::npos)
      refuse_key(*entry.from, "it has a dot, which this format would read as a path separator");
    std::string name = properties_text(entry.path, true);
    std::replace(name.begin(), name.end(), '/', '.');
    out += name + '=' + properties_text(entry.from->value, false) + '\n';
  }
  return out;
}

std::string write_ini(const written_tree& tree) {
  std::string out;
  for (const section& part : sections_of(tree)) {
    if (!part.name.empty()) {
      if (part.name.find(']') != std::string_view::npos || trimmed(part.name) != part.name)
        refuse_key(*part.entries.front().from,
                   "the name of a section can't contain ']', or begin or end with a space");
      out += fmt::format("{}[{}]\n", out.empty() ? "" : "\n", part.name);
    }
    for (const written_entry& entry : part.entries) {
      const std::string_view name = entry.path;
      if (name.find_first_of("=:") != name.npos || std::string_view(";#[").find(name.front()) != name.npos ||
          trimmed(name) != name)
        refuse_key(*entry.from,
                   "a name in this format can't contain '=' or ':', begin with ; # or [, or begin or end "
                   "with a space");
      const std::string& value = entry.from->value;
      if (!is_plain_text(value) || value.find('\n') != std::string::npos)
        refuse_key(*entry.from, "its value has several lines, or control characters");
      const bool plain = !ini_needs_quotes(value);
      const char quote = value.find('"') == std::string::npos ? '"' : '\'';
      if (!plain && value.find(quote) != std::string::npos)
        refuse_key(*entry.from, "its value has both single and double quotes");
      out += plain ? fmt::format("{}={}\n", name, value) : fmt::format("{0}={1}{2}{1}\n", name, quote, value);
    }
  }
  return out;
}

std::string write_gflags(const written_tree& tree) {
  std::string out;
  for (const written_entry& entry : tree) {
    if (entry.path.find('/') != std::string_view::npos) refuse_nested_key(*entry.from);
    if (!is_plain_text(entry.from->value) || entry.from->value.find('\n') != std::string::npos)
      refuse_key(*entry.from, "its value has several lines, or control characters");
    out += fmt::format("--{}={}\n", entry.path, entry.from->value);
  }
  return out;
}

}  // namespace confman::files::detail
