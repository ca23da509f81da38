// This file writes JSON, YAML and TOML. The libraries' writers choose spellings that not every parser reads
// alike, whereas a string in double quotes means the same in all three formats.
#include <algorithm>
#include <array>
#include <charconv>

#include "document.hpp"
#include "written_tree.hpp"

namespace confman::files::detail {
namespace {

// What TOML can hold of a list: no null, and only integers of 64 bits.
[[nodiscard]] bool toml_has(const node& value) {
  if (value.is == node::kind::nothing) return false;
  if (value.is == node::kind::literal && is_json_number(value.text)) {
    if (value.text.find_first_of(".eE") != std::string::npos) return value.text.size() < 300;
    std::int64_t number = 0;
    const char* const end = value.text.data() + value.text.size();
    return std::from_chars(value.text.data(), end, number).ec == std::errc();
  }
  return std::all_of(value.items.begin(), value.items.end(), toml_has);
}

[[nodiscard]] std::string value_text(const std::string& value, list_style style, bool bare_numbers) {
  std::optional<node> known = as_list(value);
  // In a list it shows whether JSON's readers take it as a number: 1e400 is too large for them.
  if (!known && bare_numbers && is_literal(value)) {
    known = as_list('[' + value + ']');
    if (known) known = node(known->items.front());
  }
  if (!known || (style == list_style::toml && !toml_has(*known))) return in_quotes(value);
  std::string text;
  write_value(text, *known, style);
  return text;
}

// What no program reads as anything but this text.
[[nodiscard]] bool is_plain_yaml(std::string_view text) {
  constexpr std::array<std::string_view, 9> words{"true", "false", "null", "yes", "no",
                                                  "on",   "off",   "y",    "n"};
  const auto fits = [](char c) {
    return is_letter(c) || is_digit(c) || c == '_' || c == '-' || c == '.' || c == '/';
  };
  if (text.empty() || !is_letter(text.front()) || !std::all_of(text.begin(), text.end(), fits)) return false;
  return std::none_of(words.begin(), words.end(), [&](std::string_view word) {
    return std::equal(word.begin(), word.end(), text.begin(), text.end(),
                      [](char a, char b) { return a == static_cast<char>(b | 0x20); });
  });
}

[[nodiscard]] std::vector<std::string_view> parts_of(std::string_view path) {
  std::vector<std::string_view> parts;
  for (std::size_t slash = path.find('/'); slash != std::string_view::npos; slash = path.find('/')) {
    parts.push_back(path.substr(0, slash));
    path.remove_prefix(slash + 1);
  }
  parts.push_back(path);
  return parts;
}

// Walks through the nested parts: `open(depth, name)` and `close(depth)` for each, `value(depth, name,
// entry)` for each key.
template <class Open, class Close, class Value>
void walk(const written_tree& tree, Open open, Close close, Value value) {
  refuse_values_with_names(tree);
  std::vector<std::string_view> inside;
  for (const written_entry& entry : tree) {
    const std::vector<std::string_view> parts = parts_of(entry.path);
    if (parts.size() >= max_file_depth)
      refuse_key(*entry.from, "its path has 100 or more levels, and the limit is 99");
    const std::size_t most = std::min(inside.size(), parts.size() - 1);
    std::size_t same = 0;
    while (same < most && inside[same] == parts[same]) ++same;
    for (; inside.size() > same; inside.pop_back()) close(inside.size());
    for (; inside.size() + 1 < parts.size(); inside.push_back(parts[inside.size()]))
      open(inside.size() + 1, parts[inside.size()]);
    value(parts.size(), parts.back(), *entry.from);
  }
  for (; !inside.empty(); inside.pop_back()) close(inside.size());
}

}  // namespace

std::string write_json(const written_tree& tree, const write_options& options) {
  if (tree.empty()) return "{}\n";
  std::string out = "{";
  const auto begin = [&](std::size_t depth, std::string_view name) {
    if (out.back() != '{') out += ',';
    out += '\n' + std::string(2 * depth, ' ') + in_quotes(name) + ": ";
  };
  walk(
      tree,
      [&](std::size_t depth, std::string_view name) {
        begin(depth, name);
        out += '{';
      },
      [&](std::size_t depth) { out += '\n' + std::string(2 * depth, ' ') + '}'; },
      [&](std::size_t depth, std::string_view name, const file_entry& entry) {
        begin(depth, name);
        out += value_text(entry.value, list_style::spaced, options.bare_numbers);
      });
  return out + "\n}\n";
}

std::string write_yaml(const written_tree& tree, const write_options& options) {
  std::string out;
  const auto begin = [&](std::size_t depth, std::string_view name) {
    out +=
        std::string(2 * (depth - 1), ' ') + (is_plain_yaml(name) ? std::string(name) : in_quotes(name)) + ':';
  };
  walk(
      tree,
      [&](std::size_t depth, std::string_view name) {
        begin(depth, name);
        out += '\n';
      },
      [](std::size_t) {},
      [&](std::size_t depth, std::string_view name, const file_entry& entry) {
        begin(depth, name);
        out += ' ';
        out += is_plain_yaml(entry.value) ? entry.value
                                          : value_text(entry.value, list_style::spaced, options.bare_numbers);
        out += '\n';
      });
  return out;
}

std::string write_toml(const written_tree& tree, const write_options& options) {
  refuse_values_with_names(tree);
  const auto name_text = [](std::string_view name) {
    const auto fits = [](char c) { return is_letter(c) || is_digit(c) || c == '_' || c == '-'; };
    return !name.empty() && std::all_of(name.begin(), name.end(), fits) ? std::string(name) : in_quotes(name);
  };
  std::string out;
  for (const section& part : sections_of(tree)) {
    if (!part.name.empty()) {
      out += out.empty() ? "[" : "\n[";
      const std::vector<std::string_view> parts = parts_of(part.name);
      for (std::size_t i = 0; i < parts.size(); ++i) out += (i == 0 ? "" : ".") + name_text(parts[i]);
      out += "]\n";
    }
    for (const written_entry& entry : part.entries) {
      out += name_text(entry.path) + " = " +
             value_text(entry.from->value, list_style::toml, options.bare_numbers) + '\n';
    }
  }
  return out;
}

}  // namespace confman::files::detail
