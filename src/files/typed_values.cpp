// A value may have changed since its layout was made. It is therefore written without quotes only if the
// format's reader gives the same text and spelling for it again.
#include "typed_values.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "confman/api/map/limits.hpp"
#include "write_nested.hpp"

namespace confman::files::detail {
namespace {

std::size_t count_values(const node& value) {
  std::size_t count = 1;
  for (const node& item : value.items) count += count_values(item);
  return count;
}

bool contains_null(const node& value) {
  return value.is == node::kind::nothing || std::ranges::any_of(value.items, contains_null);
}

// Returns the integer in the radix of `as`. Other literals, and integers of more than 64 bits, stay the same.
std::string in_radix(const std::string& literal, spelling as, file_format format) {
  const std::string_view sign = literal.starts_with('-') ? "-" : "";
  const char* const end = literal.data() + literal.size();
  std::uint64_t number = 0;
  const auto [stop, error] = std::from_chars(literal.data() + sign.size(), end, number);
  const bool possible = format == file_format::yaml || (format == file_format::toml && sign.empty());
  if (error != std::errc() || stop != end || !possible) return literal;
  if (as == spelling::hexadecimal) return fmt::format("{}0x{:x}", sign, number);
  if (as == spelling::octal) return fmt::format("{}0o{:o}", sign, number);
  if (as == spelling::zero_octal && format == file_format::yaml) return fmt::format("{}0{:o}", sign, number);
  if (as == spelling::binary) return fmt::format("{}0b{:b}", sign, number);
  return literal;
}

// Returns the spelling in `format` of another format's bare value, or an empty string if it has none.
std::string translated_bare(const std::string& text, file_format format) {
  std::string digits = text;
  std::erase(digits, '_');
  if (std::string number = same_json_number(digits); !number.empty()) return number;
  if (format == file_format::json) return {};  // Most parsers refuse NaN and Infinity.
  const std::string word = lower_case(text), dot = format == file_format::yaml ? "." : "";
  if (word.ends_with("inf") || word.ends_with("infinity"))
    return (word.starts_with('-') ? "-" : "") + dot + "inf";
  if (word.ends_with("nan")) return dot + "nan";
  // Dates mean the same in YAML and TOML, but only TOML allows a z in lower case. A time alone does not:
  // YAML 1.1 reads 17:30:00 as a number.
  if (text.size() < 10 || text[4] != '-' || text[7] != '-') return {};
  return text.ends_with('z') ? text.substr(0, text.size() - 1) + 'Z' : text;
}

// YAML 1.1 requires a dot before an exponent, and a sign in it.
bool is_text_in_old_yaml(std::string_view number) {
  const std::size_t exponent = number.find_first_of("eE");
  return exponent != number.npos && (number.find('.') == number.npos || is_digit(number[exponent + 1]));
}

}  // namespace

std::string yaml_directive(const file_layout& layout) {
  const bool known = layout.yaml_version == "1.1" || layout.yaml_version == "1.2";
  return known ? "%YAML " + layout.yaml_version + "\n---\n" : "";
}

std::string sentence_about(std::string_view key, std::string_view what) {
  return fmt::format("{} {}", confman::detail::quoted(key, max_key_bytes), what);
}

node typed_values::value_of(const file_entry& key, const layout_entry& entry) {
  node value{node::kind::text, 0};
  value.text = key.value;
  if (entry.as == spelling::text || entry.as == spelling::single_quoted || entry.as == spelling::reference)
    return value;
  if (is_literal(key.value)) {
    value.is = node::kind::literal;
    spell_literal(key.key, value, entry.as);
  } else if (std::optional<node> list = parse_list(key.value, false)) {
    if (target_ == file_format::toml && contains_null(*list)) {
      losses_.insert(sentence_about(key.key, "is written as text, because a list in TOML can't hold null"));
      return value;
    }
    if (!is_stored_as(*list, key.value))
      losses_.insert(
          sentence_about(key.key, "is written as a list, without the spacing and order of its text"));
    std::span<const layout_item> items = entry.items;
    if (!items.empty() && count_values(*list) != entry.list_size) {
      losses_.insert(sentence_about(
          key.key,
          "has changed in length since it was imported, so its items are written with their JSON types"));
      items = {};
    }
    std::size_t position = 0;
    spell_items(key.key, *list, items, position);
    return *std::move(list);
  } else if (entry.as == spelling::bare) {
    spell_bare(key.key, value);
  } else if (entry.as == spelling::no_value && key.value.empty()) {
    losses_.insert(sentence_about(key.key, "had no value, and is written as empty text"));
  }
  return value;
}

bool typed_values::keeps_bare_name(std::string_view key, const std::string& name) {
  const auto [known, added] = bare_names_.try_emplace(name);
  if (added) {
    const std::optional<node> read = member_in(file_format::yaml, name.empty() ? "? \n: 0" : name + ": 0");
    known->second = read && read->name == name && read->bare_name;
  }
  if (!known->second) return false;
  if (target_ == file_format::yaml) return true;
  losses_.insert(sentence_about(key, "has a name that was not a string in YAML, and is written as one"));
  return false;
}

void typed_values::tag_value(std::string_view key, node& value, const std::string& tag) {
  if (tag.empty()) return;
  // The items of a list or map are not read again, since tags can be nested to any depth.
  node sample{node::kind::map, 0};
  node& member = sample.items.emplace_back(value.is, 0);
  member.name = "k";
  member.text = value.text;
  member.tag = tag;
  const auto is_pair = [](const node& item) { return item.is == node::kind::map && item.items.size() == 1; };
  const bool pairs = (tag != "!!omap" && tag != "!!pairs") || std::ranges::all_of(value.items, is_pair);
  if (target_ == file_format::yaml && pairs && tag.starts_with('!')) {
    const std::optional<node> read = member_in(target_, write_document(sample, target_, true));
    if (read && read->tag == tag) {
      value.tag = tag;
      return;
    }
  }
  losses_.insert(
      sentence_about(key, fmt::format("is written without the YAML tag {}", confman::detail::quoted(tag))));
}

void typed_values::spell_items(std::string_view key, node& part, std::span<const layout_item>& items,
                               std::size_t& position) {
  layout_item item;
  if (!items.empty() && items.front().position == position) {
    item = items.front();
    items = items.subspan(1);
  }
  ++position;
  if (part.is == node::kind::literal)
    spell_literal(key, part, item.as);
  else if (part.is == node::kind::text && item.as == spelling::bare)
    spell_bare(key, part);
  part.bare_name = item.bare_name && item.position != 0;
  for (node& each : part.items) {
    spell_items(key, each, items, position);
    each.bare_name = each.bare_name && part.is == node::kind::map && keeps_bare_name(key, each.name);
  }
  if (item.position != 0) tag_value(key, part, item.tag);
}

void typed_values::spell_literal(std::string_view key, node& literal, spelling as) {
  if (!is_json_number(literal.text)) return;
  const bool ordinary = literal.text.size() < 18 && literal.text.find_first_of("eE") == std::string::npos;
  if (target_ == file_format::toml && !ordinary && !member_in(target_, "k = " + literal.text)) {
    losses_.insert(sentence_about(key, "has a number that is too large for TOML, and is written as text"));
    literal.is = node::kind::text;
  } else if (target_ == layout_.format) {
    // YAML 1.1 has no 0o.
    const bool old = as == spelling::octal && target_ == file_format::yaml &&
                     (layout_.dialect == "1.1" || layout_.yaml_version == "1.1");
    literal.text = in_radix(literal.text, old ? spelling::zero_octal : as, target_);
  } else if (target_ == file_format::yaml && is_text_in_old_yaml(literal.text)) {
    losses_.insert(sentence_about(key, "has a number with an exponent that YAML 1.1 parsers read as text"));
  }
}

void typed_values::spell_bare(std::string_view key, node& text) {
  if (!is_bare_in(layout_.format, text.text)) return;
  std::string word = target_ == layout_.format ? text.text : translated_bare(text.text, target_);
  const bool number = is_json_number(word);
  if (!number && target_ != layout_.format && !is_bare_in(target_, word)) {
    losses_.insert(sentence_about(key, "has a value that was not a string, and is written as one"));
    return;
  }
  text.is = node::kind::literal;
  text.text = std::move(word);
  if (number) spell_literal(key, text, spelling::inferred);
}

std::optional<node> typed_values::member_in(file_format format, std::string text) const {
  if (!is_plain_text(text)) return std::nullopt;
  if (format == file_format::yaml) text.insert(0, yaml_directive(layout_));
  findings found;
  const source from({}, std::move(text), &found);
  document_options options;
  if (format == layout_.format) options.dialect = layout_.dialect;
  try {
    node root = read_nested(from, format, options);
    if (found.problems.empty() && root.is == node::kind::map && root.items.size() == 1)
      return std::move(root.items.front());
  } catch (const refusal&) {
    return std::nullopt;
  }
  return std::nullopt;
}

bool typed_values::is_bare_in(file_format format, const std::string& text) const {
  if (!is_nested(format) || text.empty()) return false;
  const std::optional<node> read = member_in(format, format == file_format::json   ? "{\"k\": " + text + '}'
                                                     : format == file_format::yaml ? "k: " + text
                                                                                   : "k = " + text);
  return read && read->text == text && (read->is == node::kind::number || read->as == spelling::bare);
}

}  // namespace confman::files::detail
