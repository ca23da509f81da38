#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <limits>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "confman/detail/base/error_text.hpp"
#include "confman/detail/settings/binary_value.hpp"
#include "confman/detail/settings/impl/value_numbers.ipp"
#include "confman/detail/settings/value_target.hpp"

namespace confman::detail {

// Calls itself at most json_value::max_depth deep.
[[nodiscard]] inline bool has_each_name_once(const json_value& value, std::string& why) {
  if (value.what() == json_value::kind::array) {
    for (json_value element; value.next(element);)
      if (!has_each_name_once(element, why)) return false;
  } else if (value.what() == json_value::kind::object) {
    std::set<std::string> names;
    for (json_value name, member; value.next(name, member);) {
      if (!names.insert(name.text()).second)
        return why = detail::quoted(name.text()) + " appears twice in one object: remove one", false;
      if (!has_each_name_once(member, why)) return false;
    }
  }
  return true;
}

CONFMAN_DECL bool read_document(std::string_view text, json_value& value, std::string& why) {
  json_value root;
  if (!json_value::parse(text, root, why) || !has_each_name_once(root, why)) return false;
  value = root;
  return true;
}

// A value_parser puts the reason for a failure into `why`, which is empty after a success.
class value_parser {
 public:
  explicit value_parser(std::string& why) : why_(why) { why_.clear(); }

  [[nodiscard]] bool text(std::string_view given, value_target& to, text_origin origin) {
    const type_kind type = to.shape.kind;
    if (type == type_kind::string) return scalar(given, to);
    if (type > type_kind::real && binary_value::is(given)) return binary(given, to);
    given = without_byte_order_mark(given);
    if (is_scalar_kind(type)) {
      // echo and editors append a newline.
      if (given.ends_with('\n')) given.remove_suffix(given.ends_with("\r\n") ? 2 : 1);
      return (origin != text_origin::set_call || suits_set_call(given, type)) && scalar(given, to);
    }
    if (is_flat_list(to)) return list(given, to);
    if (json_value document; read_document(given, document, why_)) return json(document, to, origin);
    if (!to.is_sequence()) return false;
    std::string as_string;
    append_json_text(as_string, given);
    to.read_opaque(as_string, text_origin::keys);
    why_.clear();
    return true;
  }

  [[nodiscard]] bool json(const json_value& from, value_target& to, text_origin origin) {
    const type_kind type = to.shape.kind;
    if (type == type_kind::opaque && !to.is_map()) return to.read_opaque(from.source(), origin), true;
    if (origin == text_origin::keys && from.what() == kind::text)
      return text(from.text(), to, text_origin::stored);
    if (has_only_keys_below(from, to, origin)) return true;  // unknown_fields_of() reports those keys.
    if (to.is_map()) return entries(from, to, origin, {}) && (to.finish(), true);
    if (type == type_kind::structure) return object(from, to, origin);
    if (type != type_kind::list) return json_scalar(from, to);
    if (is_flat_list(to)) {
      if (from.what() == kind::text) return list(from.text(), to);
      if (from.what() == kind::boolean || (from.what() == kind::number && origin != text_origin::set_call))
        return list(from.source(), to);
    }
    return array(from, to, origin);
  }

 private:
  using kind = json_value::kind;

  [[nodiscard]] bool refuse(std::string_view reason) { return refuse_value(why_, reason); }
  [[nodiscard]] static bool has_unit(type_kind type) noexcept {
    return type == type_kind::duration || type == type_kind::size;
  }
  [[nodiscard]] static bool is_number(type_kind type) noexcept {
    return type == type_kind::integer || type == type_kind::real;
  }
  [[nodiscard]] static bool is_flat_list(const value_target& to) noexcept {
    return to.shape.kind == type_kind::list && is_scalar_kind(to.element);
  }

  [[nodiscard]] static bool has_only_keys_below(const json_value& from, const value_target& to,
                                                text_origin origin) noexcept {
    return origin == text_origin::keys && from.what() != kind::text && to.shape.kind < type_kind::structure;
  }

  // See text_origin::set_call.
  [[nodiscard]] bool suits_set_call(std::string_view given, type_kind type) {
    if (type == type_kind::boolean && given == "yes")
      return refuse("settings::set() does not accept yes, although a key may have it: write true");
    if (type == type_kind::size && given.find_first_not_of(decimal_digits) == given.npos &&
        given.find_first_not_of('0') != given.npos)
      return refuse(
          "the unit is missing, which settings::set() requires: write a size such as 100 B or 64 MiB");
    return true;
  }

  [[nodiscard]] bool binary(std::string_view given, value_target& to) {
    if (has_unit(to.innermost))
      return refuse(
          "it was stored in binary form, which does not record the unit: write it as text, with the unit "
          "(such as 250ms or 64 MiB)");
    return to.read_binary(given) ||
           refuse(
               "it is a binary value that was written for another type, or for another version of this type: "
               "write it as text");
  }

  // An exact match wins, so that names may differ only in their letter case.
  [[nodiscard]] bool enumerator(std::string_view given, std::span<const enum_name> names,
                                std::int64_t& value) {
    const std::string_view bare = bare_value(given);
    for (const std::string_view exact : {given, bare})
      for (const enum_name& one : names)
        if (one.name == exact) return value = one.value, true;
    std::string alike;
    bool ambiguous = false;
    for (const enum_name& one : names) {
      if (!equal_in_any_case(one.name, bare)) continue;
      ambiguous = ambiguous || (!alike.empty() && one.value != value);
      (alike += alike.empty() ? "" : " or ") += one.name;
      value = one.value;
    }
    if (!alike.empty()) return !ambiguous || refuse("its letter case is ambiguous: write " + alike);
    std::string known;
    for (const enum_name& one : names) (known += known.empty() ? "" : ", ") += one.name;
    return refuse("it is not one of " + known);
  }

  [[nodiscard]] bool convert(std::string_view given, value_target& to, scalar_value& value) {
    const type_shape& shape = to.shape;
    switch (shape.kind) {
      case type_kind::boolean: {
        bool yes = false;
        return read_bool(given, yes, why_) && (value.whole = yes ? 1 : 0, true);
      }
      case type_kind::integer:
        if (!shape.is_signed) return read_unsigned(given, shape.highest(), value.count, why_);
        return read_signed(given, shape.lowest(), static_cast<std::int64_t>(shape.highest()), value.whole,
                           why_);
      case type_kind::real:
        if (shape.bits == 64) return read_real(given, std::numeric_limits<double>::max(), value.real, why_);
        if (!read_real(given, std::numeric_limits<float>::max(), value.real, why_)) return false;
        value.real = static_cast<float>(value.real);
        return true;
      case type_kind::duration:
        if (!read_duration(given, shape.numerator, shape.denominator, value.whole, why_)) return false;
        return (value.whole < 0 ? value.whole >= shape.lowest()
                                : static_cast<std::uint64_t>(value.whole) <= shape.highest()) ||
               refuse("it is out of the range of the setting's type");
      case type_kind::size:
        return read_bytes(given, value.count, why_);
      case type_kind::enumeration:
        return enumerator(given, to.names(), value.whole);
      default:
        value.text = given;
        return true;
    }
  }

  [[nodiscard]] bool scalar(std::string_view given, value_target& to) {
    scalar_value value;
    return convert(given, to, value) && (to.store(value), true);
  }

  // A scalar may be a JSON string, number or boolean, because formats such as YAML choose that type by
  // guessing.
  [[nodiscard]] bool json_scalar(const json_value& from, value_target& to) {
    const type_kind type = to.shape.kind;
    if (from.what() == kind::text) return scalar(from.text(), to);
    if (from.what() != kind::number && from.what() != kind::boolean)
      return refuse(type == type_kind::boolean ? "it is not true or false"
                    : is_number(type)          ? "it is not a number"
                                               : "it is not a string in quotes");
    if (scalar(from.source(), to)) return true;
    if (type == type_kind::duration) why_ += ", as a string in quotes";
    return false;
  }

  [[nodiscard]] bool array(const json_value& from, value_target& to, text_origin origin) {
    if (from.what() != kind::array) return refuse("it is not an array, such as [1, 2]");
    json_value element;
    const auto fill = [&](value_target& one) {
      // [1, 2] could otherwise mean [[1], [2]] or [[1, 2]].
      return one.shape.kind == type_kind::list ? array(element, one, origin) : json(element, one, origin);
    };
    for (std::size_t index = 0; from.next(element); ++index)
      if (!to.append(value_target::filler(fill)))
        return refuse("element " + std::to_string(index) + ": " + why_);
    to.finish();
    return true;
  }

  // Parses a JSON array or a comma-separated list.
  [[nodiscard]] bool list(std::string_view given, value_target& to) {
    json_value parsed;
    if (std::string ignored; json_value::parse(given, parsed, ignored) && parsed.what() == kind::array)
      return array(parsed, to, text_origin::stored);
    const auto append = [&](std::string_view part) {
      const auto fill = [&](value_target& one) { return scalar(part, one); };
      return to.append(value_target::filler(fill));
    };
    if (!split_list(given, is_number(to.element) || has_unit(to.element), element_visitor(append), why_))
      return false;
    to.finish();
    return true;
  }

  // A map has only the entries that are given. If its values have no fields, a name may have slashes.
  [[nodiscard]] bool entries(const json_value& from, value_target& to, text_origin origin,
                             const std::string& above) {
    if (from.what() != kind::object) return refuse("it is not an object, such as {\"name\": 1}");
    for (json_value label, member; from.next(label, member);) {
      const std::string name = above + label.text();
      const auto fill = [&](value_target& key, value_target& one) {
        return scalar(name, key) && json(member, one, origin);
      };
      if (origin == text_origin::keys && member.what() == kind::object && to.element < type_kind::structure) {
        if (!entries(member, to, origin, name + '/')) return false;
      } else if (member.what() != kind::null && !to.insert(value_target::entry_filler(fill))) {
        return refuse(why_.empty() ? "two of its names stand for the same key: remove one"
                                   : "one of its entries: " + why_);
      }
    }
    return true;
  }

  // Omitted fields stay unchanged, and so do null fields that are not optional. Unknown names are ignored: a
  // later version may define them.
  [[nodiscard]] bool object(const json_value& from, value_target& to, text_origin origin) {
    if (from.what() != kind::object) return refuse("it is not an object, such as {\"name\": 1}");
    std::map<std::string, json_value, std::less<>> members;
    for (json_value name, member; from.next(name, member);) members[name.text()] = member;
    bool good = true;
    const auto read = [&](std::string_view name, value_target& field) {
      const auto found = members.find(name);
      if (!good || found == members.end() || has_only_keys_below(found->second, field, origin)) return good;
      const bool is_null = found->second.what() == kind::null;
      if (field.optional) field.optional = is_null ? optional_field::null : optional_field::given;
      if (is_null && (field.optional || field.is_map() || field.shape.kind != type_kind::opaque)) return true;
      return good = json(found->second, field, origin) || refuse(std::string(name) + ": " + why_);
    };
    to.visit_fields(value_target::field_visitor(read));
    return good;
  }

  std::string& why_;
};

CONFMAN_DECL bool read_text_into(std::string_view text, value_target& to, std::string& why,
                                 text_origin origin) {
  return value_parser(why).text(text, to, origin);
}

CONFMAN_DECL bool read_keys_into(std::span<const field_key> keys, value_target& to, std::string& why) {
  const std::string text = document_of(keys);
  json_value document;
  return json_value::parse(text, document, why) && value_parser(why).json(document, to, text_origin::keys);
}

// A struct counts as opaque inside itself, and beyond the limits that keep a description small.
class type_describer {
 public:
  [[nodiscard]] type_description describe(value_target& target) {
    type_description type{target.shape};
    const void* const identity = target.identity();
    if (identity != nullptr && (open_.size() >= max_depth || parts_ >= max_parts ||
                                std::find(open_.begin(), open_.end(), identity) != open_.end()))
      return {};
    ++parts_;
    open_.push_back(identity);
    const auto add_field = [&](std::string_view name, value_target& field) {
      if (type.find_field(name) != nullptr) return true;
      type.parts.push_back(describe(field));
      type.parts.back().field = name;
      return true;
    };
    const auto add_element = [&](value_target& element) { return !add_field({}, element); };
    target.visit_fields(value_target::field_visitor(add_field));
    (void)target.append(value_target::filler(add_element));
    open_.pop_back();
    type.names = numbered(target.names());
    type.needs_json = type.shape.kind == type_kind::opaque && !target.is_sequence();
    return type;
  }

 private:
  static constexpr std::size_t max_depth = 32, max_parts = 4096;

  // Gives each name the position of its first synonym, so that the enumerators' values do not matter.
  [[nodiscard]] static std::vector<enum_name> numbered(std::span<const enum_name> names) {
    std::vector<enum_name> all;
    std::set<std::string_view> seen;
    std::map<std::int64_t, std::int64_t> positions;
    for (const enum_name& one : names) {
      if (!seen.insert(one.name).second) continue;
      const auto first = positions.try_emplace(one.value, static_cast<std::int64_t>(all.size())).first;
      all.push_back({one.name, first->second});
    }
    return all;
  }

  std::vector<const void*> open_;
  std::size_t parts_ = 0;
};

CONFMAN_DECL type_description describe_target(value_target& target) {
  return type_describer().describe(target);
}

}  // namespace confman::detail
