#include "yaml_scalars.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstring>

namespace confman::files::detail {
namespace {

template <std::size_t Count>
[[nodiscard]] bool is_one_of(std::string_view word, const std::array<std::string_view, Count>& words) {
  return std::find(words.begin(), words.end(), word) != words.end();
}

constexpr std::array<std::string_view, 5> yaml_nulls{"", "~", "null", "Null", "NULL"};
constexpr std::array<std::string_view, 6> yaml_booleans{"true", "True", "TRUE", "false", "False", "FALSE"};
constexpr std::array<std::string_view, 6> yaml_old_booleans{"yes", "no", "on", "off", "y", "n"};

[[nodiscard]] bool has_only(std::string_view text, std::string_view characters) {
  return text.find_first_not_of(characters) == std::string_view::npos;
}

[[nodiscard]] std::string_view magnitude_of(std::string_view number) {
  return number.substr(number.starts_with('-') || number.starts_with('+') ? 1 : 0);
}

// 1:30 is 90 in YAML 1.1: digits, then parts below 60.
[[nodiscard]] bool is_sexagesimal(std::string_view number) {
  std::size_t colon = number.find(':');
  if (colon == 0 || colon == std::string_view::npos || !has_only(number.substr(0, colon), "0123456789_"))
    return false;
  while (colon != std::string_view::npos) {
    number.remove_prefix(colon + 1);
    colon = number.find(':');
    const std::string_view part = number.substr(0, number.find_first_of(":."));
    if (part.empty() || part.size() > 2 || !has_only(part, "0123456789") ||
        (part.size() == 2 && part[0] > '5'))
      return false;
  }
  return has_only(number, "0123456789_.");
}

// What is wrong with text without quotes that programs read in different ways; empty: nothing.
[[nodiscard]] std::string ambiguity(std::string_view text) {
  if (text.size() > 64) return {};
  if (const std::string word = lower_case(text); is_one_of(word, yaml_old_booleans)) {
    const bool yes = word == "yes" || word == "on" || word == "y";
    return fmt::format(
        "{0} is ambiguous: some YAML parsers read it as {1}, and others as text; write {1}, or \"{0}\"", text,
        yes ? "true" : "false");
  }
  const std::string_view number = magnitude_of(text);
  if (number.empty() || !is_digit(number.front())) return {};
  if (is_sexagesimal(number)) {
    return fmt::format(
        "{0} is ambiguous: some YAML parsers read it as a base 60 number, and others as text; write \"{0}\", "
        "or the number of seconds or minutes",
        text);
  }
  const bool prefixed = number.size() > 2 && number[0] == '0' && std::strchr("xob", number[1]) &&
                        has_only(number.substr(2), "0123456789abcdefABCDEF_");
  if (prefixed || (number.size() > 1 && number[0] == '0' && has_only(number, "0123456789_")) ||
      (has_only(number, "0123456789_.") && number.find('_') != std::string_view::npos)) {
    return fmt::format(
        "{0} is ambiguous: YAML parsers disagree on its value; write it in plain decimal digits without a "
        "leading zero, or \"{0}\" if it is text",
        text);
  }
  return {};
}

// Those that JSON writes in another way, or not at all.
[[nodiscard]] bool is_other_number(std::string_view text) {
  if (is_json_number(text)) return false;
  return !as_json_number(text).empty() || lower_case(magnitude_of(text)) == ".inf" || text == ".nan" ||
         text == ".NaN" || text == ".NAN";
}

// Returns the radix that a prefix such as 0x gives to `digits`, or 0 if there is no such prefix.
[[nodiscard]] int radix_of_prefix(std::string_view digits) {
  if (digits.size() < 3 || digits[0] != '0') return 0;
  return digits[1] == 'x' ? 16 : digits[1] == 'o' ? 8 : digits[1] == 'b' ? 2 : 0;
}

// This includes what only some parsers accept: underscores, leading zeros, base 60, and 0X for 0x.
[[nodiscard]] bool is_number_to_some_parser(std::string_view text) {
  if (text.empty() || !has_only(text.substr(0, 1), "0123456789+-.")) return false;
  if (is_other_number(text) || is_sexagesimal(magnitude_of(text))) return true;
  std::string digits = lower_case(magnitude_of(text));
  std::erase(digits, '_');
  if (radix_of_prefix(digits) != 0) return has_only(std::string_view(digits).substr(2), "0123456789abcdef");
  std::size_t zeros = 0;
  while (zeros + 1 < digits.size() && digits[zeros] == '0' && is_digit(digits[zeros + 1])) ++zeros;
  return digits == ".nan" || !as_json_number(std::string_view(digits).substr(zeros)).empty();
}

// A timestamp is a date, such as 2024-01-02, which a time and a zone may follow.
[[nodiscard]] bool is_yaml_timestamp(std::string_view text) {
  const auto take = [&](std::string_view characters, std::size_t least, std::size_t most) {
    const std::size_t count = std::min({text.find_first_not_of(characters), text.size(), most});
    text.remove_prefix(count);
    return count >= least;
  };
  const auto digits = [&](std::size_t least, std::size_t most) { return take("0123456789", least, most); };
  const auto field = [&](std::string_view separator) { return take(separator, 1, 1) && digits(1, 2); };
  if (!digits(4, 4) || !field("-") || !field("-")) return false;
  if (text.empty()) return true;
  if (!take("Tt", 1, 1) && !take(" \t", 1, text.size())) return false;
  if (!digits(1, 2) || !field(":") || !field(":")) return false;
  if (take(".", 1, 1)) digits(0, text.size());
  take(" \t", 0, text.size());
  return text.empty() || text == "Z" || (field("+-") && has_only(text, ":0123456789"));
}

[[nodiscard]] bool is_typed_by_some_parser(std::string_view text) {
  if (text.size() <= 5) {
    const std::string word = lower_case(text);
    if (is_one_of(word, yaml_nulls) || is_one_of(word, yaml_booleans) || is_one_of(word, yaml_old_booleans))
      return true;
  }
  return is_number_to_some_parser(text) || is_yaml_timestamp(text);
}

// Returns the integer in decimal, or an empty string if it has other digits or more than 64 bits.
[[nodiscard]] std::string yaml_decimal(bool negative, std::string_view digits, int radix) {
  std::uint64_t number = 0;
  const char* const end = digits.data() + digits.size();
  const auto [stop, error] = std::from_chars(digits.data(), end, number, radix);
  if (error != std::errc() || stop != end) return {};
  return fmt::format("{}{}", negative ? "-" : "", number);
}

// Converts an integer to decimal if its value is certain and an export can restore its meaning.
[[nodiscard]] bool convert_yaml_integer(const source& from, std::string_view dialect, node& value) {
  const std::string_view digits = magnitude_of(value.text);
  const bool negative = value.text.starts_with('-');
  if (!digits.starts_with('0') || value.text.starts_with('+')) return false;
  std::string decimal;
  spelling as = spelling::inferred;
  if (const int radix = radix_of_prefix(digits); radix != 0) {
    // YAML 1.1 reads 0o022 as a string, so an export must not shorten it.
    if (radix == 8 && (dialect == "1.1" || (digits.size() > 3 && digits[2] == '0'))) return false;
    decimal = yaml_decimal(negative, digits.substr(2), radix);
    as = radix == 16 ? spelling::hexadecimal : radix == 8 ? spelling::octal : spelling::binary;
  } else if (dialect == "1.1") {
    decimal = yaml_decimal(negative, digits, 8);
    as = spelling::zero_octal;
  } else if (dialect == "1.2") {
    decimal = yaml_decimal(negative, digits, 10);
  } else {
    const std::string octal = yaml_decimal(negative, digits, 8), other = yaml_decimal(negative, digits, 10);
    if (!octal.empty() && octal != other) {
      from.note(value.at,
                worded_format("{} is stored as written, because it is {} in YAML 1.1 and {} in YAML 1.2: to "
                              "store the number, set [[file.dialect|the option `dialect`]] to 1.1 or 1.2",
                              value.text, octal, other));
    }
  }
  if (decimal.empty()) return false;
  value.is = node::kind::literal;
  value.as = as;
  value.text = std::move(decimal);
  return true;
}

// A list stores +1 and .5 as 1 and 0.5. That would change -.5 and +1e3, which YAML 1.1 reads as strings.
[[nodiscard]] bool is_number_to_all_parsers(std::string_view text) {
  if (!is_other_number(text)) return false;
  if (as_json_number(text).empty()) return true;
  return text.find_first_of("eE") == std::string_view::npos && !text.starts_with("-.") &&
         !text.starts_with("+.");
}

[[nodiscard]] bool is_yaml_base64(std::string_view text) {
  std::string digits(text);
  std::erase_if(digits, [](char c) { return is_blank(c) || c == '\n' || c == '\r'; });
  if (digits.size() % 4 != 0) return false;
  for (int padding = 0; padding < 2 && digits.ends_with('='); ++padding) digits.pop_back();
  return std::ranges::all_of(digits,
                             [](char c) { return is_letter(c) || is_digit(c) || c == '+' || c == '/'; });
}

// Returns whether the text is a value of a tag of the standard. Any text is a value of other tags.
[[nodiscard]] bool fits_yaml_tag(std::string_view tag, std::string_view text) {
  const std::string word = lower_case(text);
  if (tag == "!!null") return is_one_of(word, yaml_nulls);
  if (tag == "!!bool") return is_one_of(word, yaml_booleans) || is_one_of(word, yaml_old_booleans);
  if (tag == "!!binary") return is_yaml_base64(text);
  if (tag == "!!timestamp") return is_yaml_timestamp(text);
  if (tag == "!!float") return is_number_to_some_parser(text);
  if (tag == "!!int") {
    return is_number_to_some_parser(text) &&
           (radix_of_prefix(magnitude_of(word)) != 0 || word.find_first_of(".e") == std::string::npos);
  }
  return tag != "!!map" && tag != "!!seq" && tag != "!!omap" && tag != "!!pairs" && tag != "!!set";
}

}  // namespace

void resolve_plain_yaml(const source& from, std::string_view dialect, node& value) {
  const std::string_view text = value.text;
  if (is_one_of(text, yaml_nulls)) {
    value.is = node::kind::nothing;
  } else if (is_one_of(text, yaml_booleans)) {
    value.is = node::kind::literal;
    value.text = lower_case(text);
  } else if (is_json_number(text)) {
    value.is = node::kind::literal;
  } else if (from.strict()) {
    if (const std::string problem = ambiguity(text); !problem.empty()) from.refuse(value.at, problem);
    if (is_other_number(text)) value.is = node::kind::number;
  } else if (is_number_to_all_parsers(text)) {
    value.is = node::kind::number;
  } else if (is_typed_by_some_parser(text) && !convert_yaml_integer(from, dialect, value)) {
    value.as = spelling::bare;
  }
}

void resolve_tagged_yaml(const source& from, std::string_view dialect, std::string_view tag, bool plain,
                         node& value) {
  if (tag == "!" || tag == "!!str") return;
  const std::string written = value.text;
  if (!fits_yaml_tag(tag, written)) {
    return from.problem(value.at,
                        fmt::format("{} is not a value of the type {}: correct the value, or remove the tag",
                                    confman::detail::quoted(written), tag));
  }
  if (tag == "!!null") {
    value.is = node::kind::nothing;
  } else if (tag == "!!bool") {
    const std::string word = lower_case(written);
    value.is = node::kind::literal;
    value.text = word == "true" || word == "on" || word.starts_with('y') ? "true" : "false";
  } else if (tag == "!!int" || tag == "!!float" || tag == "!!timestamp") {
    resolve_plain_yaml(from, dialect, value);
    const bool decimal = value.is == node::kind::literal && value.as == spelling::inferred;
    if (tag != "!!int" || !decimal) value.tag = tag;
  } else {
    // An application may read the text itself, so only a type that leaves the text unchanged is resolved.
    value.tag = tag;
    if (!plain || tag == "!!binary") return;
    if (is_literal(written))
      value.is = node::kind::literal;
    else if (written == "null")
      value.is = node::kind::nothing;
    else if (!written.empty() && is_typed_by_some_parser(written))
      value.as = spelling::bare;
  }
}

bool is_bare_yaml_name(const source& from, std::string_view name, std::size_t at) {
  if (!from.strict()) return is_typed_by_some_parser(name);
  // Programs that convert a name to a number or a boolean may convert it back to other text: 1.10 becomes
  // 1.1. The names y and n are text to the common parsers.
  if (name.empty() || name.size() > 64 || lower_case(name) == "y" || lower_case(name) == "n") return false;
  const bool whole = is_json_number(name) && name.find_first_of(".eE") == std::string::npos;
  if (is_one_of(name, yaml_nulls) || is_one_of(name, yaml_booleans) || !ambiguity(name).empty() ||
      (!whole && is_json_number(name)) || is_other_number(name))
    from.refuse(at, fmt::format("the name `{0}` is ambiguous: some YAML parsers read it as a boolean, a "
                                "number or null; write \"{0}\"",
                                name));
  return false;
}

}  // namespace confman::files::detail
