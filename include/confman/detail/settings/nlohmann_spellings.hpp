// These functions let the types that nlohmann/json converts accept the spellings of other settings.
//
// from_json() does not reveal the types of its fields. They are inferred from the JSON of the default value.
// Where that has no example, such as in an empty vector, from_json() is tried with each possible type.
#pragma once

#if __has_include(<nlohmann/json.hpp>)

#include <algorithm>
#include <concepts>
#include <cstdint>
#include <functional>
#include <limits>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <utility>

#include "confman/settings/value_text.hpp"

namespace confman::detail {

// A json_adapter rewrites a document so that each of its values has the JSON type that from_json() expects.
class json_adapter {
 public:
  using json = nlohmann::json;
  // This converts a document to the user's type and back. It throws if from_json() refuses the document.
  using round_trip = std::function<json(const json&)>;

  json_adapter(json defaults, round_trip trip) : defaults_(std::move(defaults)), trip_(std::move(trip)) {}

  // Returns the adapted document, with the defaults of omitted fields. `from_keys` says that it is a result
  // of document_of(). Throws std::invalid_argument with `prefix` before the reason, or what from_json()
  // throws.
  [[nodiscard]] json adapt(const json& given, bool from_keys, const std::string& prefix) {
    json adapted = convert(given, defaults_, {json::json_pointer(), prefix, from_keys, true});
    json read;
    try {
      read = trip_(adapted);
    } catch (...) {
      if (why_.empty()) throw;
      throw std::invalid_argument(why_);
    }
    require_same_integers(adapted, read, prefix);
    return adapted;
  }

  // Returns the array that `given` stands for, which may be a single value or the text of a list. Throws
  // std::invalid_argument with `prefix` before the reason.
  [[nodiscard]] static json as_array(const json& given, bool of_numbers, const std::string& prefix) {
    if (!given.is_string()) return given.is_number() || given.is_boolean() ? json::array({given}) : given;
    const auto& text = given.get_ref<const std::string&>();
    if (json parsed = parse_or_keep(given); parsed.is_array()) return parsed;
    json elements = json::array();
    const auto append = [&](std::string_view element) {
      return elements.push_back(std::string(element)), true;
    };
    if (std::string why; !split_list(text, of_numbers, element_visitor(append), why))
      throw std::invalid_argument(prefix + why);
    return elements;
  }

  // Returns the document in the string `given`, or `given` if there is none.
  [[nodiscard]] static json parse_or_keep(const json& given) {
    json_value document;
    std::string ignored;
    if (!given.is_string() ||
        !read_document(without_byte_order_mark(given.get_ref<const std::string&>()), document, ignored))
      return given;
    const json parsed = json::parse(document.source(), nullptr, false);
    return parsed.is_discarded() ? given : parsed;
  }

 private:
  struct place {
    json::json_pointer pointer;  // It locates the example in the defaults.
    std::string prefix;          // It names the field in a message.
    bool from_keys;
    bool has_defaults;  // The elements of a list do not inherit the fields of the example.
  };
  // These are the ways to read the strings of a value that has no example.
  enum class guess { literal, verbatim, number, boolean };

  // Returns what from_json() makes of the defaults with `value` at that place, or a discarded value if it
  // throws.
  [[nodiscard]] json trip_with(const place& at, const json& value) const {
    try {
      json whole = defaults_;
      whole[at.pointer] = value;
      return trip_(whole);
    } catch (...) {
      return json::value_t::discarded;
    }
  }

  // Returns what from_json() makes of `value` at that place, or nothing if it throws.
  [[nodiscard]] std::optional<json> probe(const place& at, const json& value) const {
    const json read = trip_with(at, value);
    if (read.is_discarded()) return std::nullopt;
    return std::optional<json>(std::in_place, read.contains(at.pointer) ? read.at(at.pointer) : json());
  }

  // Returns `text` with its first `capitals` characters in upper case, and the others in lower case.
  [[nodiscard]] static std::string with_capitals(std::string text, std::size_t capitals) {
    for (std::size_t i = 0; i < text.size(); ++i) {
      const char lower = in_lower_case(text[i]);
      text[i] = i < capitals && lower >= 'a' && lower <= 'z' ? static_cast<char>(lower - 'a' + 'A') : lower;
    }
    return text;
  }

  // NLOHMANN_JSON_SERIALIZE_ENUM silently reads an unknown name as the first value. A string that has the
  // same effect as a name that no type knows is therefore tried in other letter cases, and then refused.
  [[nodiscard]] std::string known_name(const std::string& text, const place& at) const {
    const json fallback = trip_with(at, "\x01");
    if (fallback.is_discarded() || !(trip_with(at, text) == fallback)) return text;
    const std::string name(strip_spaces(text));
    for (const std::size_t capitals : {std::size_t{0}, std::size_t{1}, name.size()}) {
      std::string other = with_capitals(name, capitals);
      if (const json read = trip_with(at, other); !read.is_discarded() && read != fallback) return other;
    }
    // The name of the first value itself has the same effect, but to_json() writes it.
    if (with_capitals(fallback.dump(), 0).find(with_capitals(json(name).dump(), 0)) != std::string::npos)
      return text;
    throw std::invalid_argument(at.prefix + "it is not a name that its type knows: correct the spelling");
  }

  [[nodiscard]] static std::optional<json> read_like(const json& example, const std::string& text,
                                                     std::string& why) {
    using limits = std::numeric_limits<std::int64_t>;
    if (bool flag = false; example.is_boolean())
      return read_bool(text, flag, why) ? std::optional<json>(std::in_place, flag) : std::nullopt;
    if (double real = 0; example.is_number_float())
      return read_real(text, std::numeric_limits<double>::max(), real, why)
                 ? std::optional<json>(std::in_place, real)
                 : std::nullopt;
    if (std::uint64_t large = 0; read_unsigned(text, std::numeric_limits<std::uint64_t>::max(), large, why))
      return std::optional<json>(std::in_place, large);
    if (std::int64_t whole = 0; read_signed(text, limits::min(), limits::max(), whole, why))
      return std::optional<json>(std::in_place, whole);
    return std::nullopt;
  }

  [[nodiscard]] static json read_strings(json given, guess how, bool from_keys) {
    if (given.is_structured())
      for (json& part : given) part = read_strings(std::move(part), how, from_keys && given.is_object());
    if (!given.is_string() || how == guess::verbatim) return given;
    const auto& text = given.get_ref<const std::string&>();
    // A number must keep its text, so that a version such as 1.10 remains a string.
    if (json parsed = parse_or_keep(given);
        parsed.is_structured() ? from_keys
                               : !parsed.is_string() && !parsed.is_null() && parsed.dump() == text)
      if (how != guess::boolean || !parsed.is_number()) return parsed;
    std::string ignored;
    if (how == guess::boolean) return read_like(json(false), text, ignored).value_or(given);
    if (how == guess::literal) return given;
    return read_like(json(0), text, ignored).value_or(read_like(json(0.0), text, ignored).value_or(given));
  }

  // If `typed` is true, strings are preferred to the values that they could stand for.
  [[nodiscard]] json first_accepted(const json& given, const place& at, bool typed) const {
    if (typed && probe(at, given)) return given;
    for (const guess how : {guess::literal, guess::verbatim, guess::number, guess::boolean})
      if (json candidate = read_strings(given, how, at.from_keys); probe(at, candidate)) return candidate;
    return given;
  }

  [[nodiscard]] json convert_object(const json& given, const json& example, const place& at) {
    // Only a map can be empty. It has exactly the keys that were written.
    const std::optional<json> emptied = at.pointer.empty() ? std::nullopt : probe(at, json::object());
    const bool is_map = emptied && emptied->empty();
    json result = at.has_defaults && !is_map ? example : json::object();
    json unknown = json::object();
    for (auto member = given.begin(); member != given.end(); ++member) {
      const std::string& name = member.key();
      const place inner{at.pointer / name, at.prefix + name + ": ", at.from_keys, at.has_defaults};
      if (example.contains(name))
        result[name] = convert(*member, example.at(name), inner);
      else if (is_map)
        unknown[name] = *member;
      else
        result[name] = first_accepted(*member, inner, !at.from_keys);
    }
    if (!unknown.empty()) result.update(first_accepted(unknown, at, !at.from_keys));
    return result;
  }

  [[nodiscard]] json convert_array(const json& given, const json& example, const place& at) {
    const bool of_numbers = example.empty() ? !probe(at, json::array({"a"})) : example.front().is_number();
    json elements = as_array(given, of_numbers, at.prefix);
    if (!elements.is_array()) return elements;
    if (example.empty()) return first_accepted(elements, at, true);
    for (std::size_t i = 0; i < elements.size(); ++i) {
      const std::size_t like = std::min(i, example.size() - 1);
      elements[i] =
          convert(elements[i], example[like],
                  {at.pointer / like, at.prefix + "element " + std::to_string(i) + ": ", false, false});
    }
    return elements;
  }

  [[nodiscard]] json convert(const json& given, const json& example, const place& at) {
    if (example.is_null()) return first_accepted(given, at, !at.from_keys);
    if (given.is_null()) return at.has_defaults && !at.pointer.empty() && !probe(at, given) ? example : given;
    if (example.is_object()) {
      if (given.is_object()) return convert_object(given, example, at);
      const json parsed = at.from_keys ? parse_or_keep(given) : given;
      return parsed.is_object()
                 ? convert_object(parsed, example, {at.pointer, at.prefix, false, at.has_defaults})
                 : given;
    }
    // unknown_fields_of() reports the keys below a field that has no fields.
    if (given.is_object() && at.from_keys)
      return probe(at, given) ? first_accepted(given, at, false) : example;
    if (example.is_array()) return convert_array(given, example, at);
    if (given.is_structured() || (given.is_number() && example.is_number())) return given;
    const std::string text = given.is_string() ? given.get<std::string>() : given.dump();
    if (example.is_string())
      return !given.is_string() && probe(at, given) ? given : json(known_name(text, at));
    std::string why;
    if (std::optional<json> read = read_like(example, text, why)) return *std::move(read);
    if (why_.empty()) why_ = at.prefix + why;
    return given;
  }

  // nlohmann/json silently truncates a number that an integer field can't hold.
  static void require_same_integers(const json& given, const json& read, const std::string& prefix) {
    const auto refuse = [&] {
      throw std::invalid_argument(prefix + "it is not a whole number within the range of its type");
    };
    // The texts are compared too, because nlohmann/json considers -1 equal to the largest unsigned number.
    if (given.is_number() && read.is_number_integer())
      if (given != read || given.dump().starts_with('-') != read.dump().starts_with('-')) refuse();
    if (given.is_object() && read.is_object())
      for (auto member = given.begin(); member != given.end(); ++member)
        if (read.contains(member.key()))
          require_same_integers(*member, read.at(member.key()), prefix + member.key() + ": ");
    if (!given.is_array() || !read.is_array() || read.empty()) return;
    const auto is_integer = [](const json& element) { return element.is_number_integer(); };
    if (!std::all_of(read.begin(), read.end(), is_integer)) return;
    const std::set<json> kept(read.begin(), read.end());  // A set may have reordered its elements.
    for (const json& element : given)
      if (element.is_number() && !kept.contains(element)) refuse();
  }

  json defaults_;
  round_trip trip_;
  std::string why_;  // It explains the first value that could not be converted.
};

template <class T>
concept a_map_by_name = std::default_initializable<typename T::mapped_type> &&
    std::same_as<typename T::key_type, std::string> && requires(const typename T::mapped_type& element) {
  nlohmann::json(element).template get<typename T::mapped_type>();
};

// A map of scalars takes the whole path below its key as a name, such as "example.org/team".
inline void flatten_names(const nlohmann::json& given, const std::string& prefix, nlohmann::json& flat) {
  for (auto member = given.begin(); member != given.end(); ++member) {
    if (member->is_object())
      flatten_names(*member, prefix + member.key() + '/', flat);
    else
      flat[prefix + member.key()] = *member;
  }
}

// Returns the document from which from_json() reads what `given` means for a T with the default `initial`.
template <class T>
[[nodiscard]] nlohmann::json adapt_json(const nlohmann::json& given, const T& initial, bool from_keys,
                                        const std::string& prefix = {}) {
  using json = nlohmann::json;
  if constexpr (a_map_by_name<T>) {
    using element = typename T::mapped_type;
    json members = from_keys ? json_adapter::parse_or_keep(given) : given;
    if (!members.is_object()) return given;
    from_keys = from_keys && given.is_object();
    if (from_keys && a_scalar<element>) flatten_names(given, "", members = json::object());
    for (auto member = members.begin(); member != members.end(); ++member)
      *member = adapt_json(*member, element{}, from_keys, prefix + member.key() + ": ");
    return members;
  } else {
    const auto trip = [&initial](const json& document) {
      T value = initial;
      document.get_to(value);
      return json(value);
    };
    return json_adapter(json(initial), trip).adapt(given, from_keys, prefix);
  }
}

}  // namespace confman::detail

#endif
