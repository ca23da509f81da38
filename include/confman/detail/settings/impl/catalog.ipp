#pragma once

#include <algorithm>
#include <charconv>
#include <map>
#include <optional>
#include <set>
#include <system_error>
#include <utility>

#include "confman/api/map/limits.hpp"
#include "confman/detail/base/error_text.hpp"
#include "confman/detail/base/utf8.hpp"
#include "confman/detail/map/content_hash.hpp"
#include "confman/detail/settings/catalog.hpp"
#include "confman/detail/settings/json_value.hpp"
#include "confman/detail/settings/value_target.hpp"

namespace confman::detail {

inline constexpr std::size_t max_catalog_text_bytes = 1024;  // It limits a description and a default.
inline constexpr std::size_t max_catalog_name_bytes = 64;    // It limits the program and its version.

// The JSON form gives these types by their names alone.
inline constexpr std::pair<std::string_view, type_shape> simple_types[] = {
    {"bool", {type_kind::boolean}},
    {"string", {type_kind::string}},
    {"bytes", {type_kind::size}},
    {"float", {type_kind::real, 32}},
    {"double", {type_kind::real, 64}},
    {"int8", {type_kind::integer, 8, true}},
    {"int16", {type_kind::integer, 16, true}},
    {"int32", {type_kind::integer, 32, true}},
    {"int64", {type_kind::integer, 64, true}},
    {"uint8", {type_kind::integer, 8}},
    {"uint16", {type_kind::integer, 16}},
    {"uint32", {type_kind::integer, 32}},
    {"uint64", {type_kind::integer, 64}}};

[[nodiscard]] inline std::string simple_type_name(const type_description& type) {
  for (const auto& [name, shape] : simple_types)
    if (shape == type.shape) return std::string(name);
  return type.needs_json ? "json" : "opaque";
}

CONFMAN_DECL std::string type_json(const type_description& type) {
  std::string members;
  for (const enum_name& one : type.names) append_json_member(members, one.name, std::to_string(one.value));
  for (const type_description& part : type.parts) {
    if (type.shape.kind == type_kind::list) return "{\"list\": " + type_json(part) + '}';
    append_json_member(members, part.field, type_json(part));
  }
  if (type.shape.kind == type_kind::enumeration) return "{\"enum\": {" + members + "}}";
  if (type.shape.kind == type_kind::structure) return "{\"struct\": {" + members + "}}";
  if (type.shape.kind != type_kind::duration) return json_text(simple_type_name(type));
  return "{\"duration\": " + type_json({{type_kind::integer, type.shape.bits, type.shape.is_signed}}) +
         ", \"tick\": [" + std::to_string(type.shape.numerator) + ", " +
         std::to_string(type.shape.denominator) + "]}";
}

CONFMAN_DECL std::string type_name(const type_description& type) {
  std::string names;
  for (const enum_name& one : type.names) (names += names.empty() ? "" : ", ") += one.name;
  for (const type_description& part : type.parts) {
    if (type.shape.kind == type_kind::list) return "list of " + type_name(part);
    (names += names.empty() ? "" : ", ") += part.field;
  }
  names = one_line(std::move(names), 100);
  if (type.shape.kind == type_kind::enumeration) return "one of " + names;
  if (type.shape.kind == type_kind::structure) return "struct {" + names + '}';
  if (type.shape.kind == type_kind::duration) return "duration";
  return type.shape.kind == type_kind::opaque ? "JSON" : simple_type_name(type);
}

CONFMAN_DECL std::string program_catalog::title() const {
  return one_line(version.empty() ? program : program + ' ' + version);
}

CONFMAN_DECL bool program_catalog::declares(std::string_view key) const {
  const auto is_before = [](const setting_declaration& one, std::string_view own) { return one.key < own; };
  for (std::size_t end = key.size(); end != 0 && end != key.npos; end = key.rfind('/', end - 1)) {
    const std::string_view own = key.substr(0, end);
    for (auto one = std::lower_bound(settings.begin(), settings.end(), own, is_before);
         one != settings.end() && one->key == own; ++one)
      if (end == key.size() || one->type.takes_keys()) return true;
  }
  return false;
}

CONFMAN_DECL program_catalog catalog_of(const process_options& process,
                                        std::vector<setting_declaration> settings) {
  program_catalog whole{process.program, process.version, process.closed, std::move(settings),
                        process.strict};
  if (!whole.strict || !whole.closed.empty()) return whole;
  std::set<std::string_view> directories;
  for (const setting_declaration& one : whole.settings)
    directories.insert(std::string_view(one.key).substr(0, one.key.rfind('/') + 1));
  for (const std::string_view directory : directories)
    if (directory.size() > 1 && (whole.closed.empty() || !directory.starts_with(whole.closed.back())))
      whole.closed.emplace_back(directory);
  return whole;
}

[[nodiscard]] inline std::string description_line(std::string text) {
  std::replace_if(
      text.begin(), text.end(), [](char c) { return c == '\n' || c == '\r' || c == '\t'; }, ' ');
  return one_line(std::move(text), max_catalog_text_bytes);
}

// Returns the members of a setting's object, apart from its key and default.
[[nodiscard]] inline std::string declaration_json(const setting_declaration& one, bool secret,
                                                  bool described) {
  std::string out;
  append_json_member(out, "type", type_json(one.type));
  if (one.min) append_json_member(out, "min", json_text(*one.min));
  if (one.max) append_json_member(out, "max", json_text(*one.max));
  if (one.has_check) append_json_member(out, "check", "true");
  if (secret) append_json_member(out, "secret", "true");
  if (one.staged) append_json_member(out, "staged", "true");
  if (!one.environment.empty()) append_json_member(out, "environment", json_text(one.environment));
  if (described && !one.description.empty())
    append_json_member(out, "description", json_text(description_line(one.description)));
  return out;
}

// Returns the JSON form with and without the defaults.
[[nodiscard]] inline std::pair<std::string, std::string> catalog_texts(const program_catalog& catalog,
                                                                       bool described) {
  std::set<std::string_view> secrets;
  for (const setting_declaration& one : catalog.settings)
    if (one.secret) secrets.insert(one.key);
  // Neither the order nor the number of the lines may depend on defaults, because the hash would.
  std::map<std::pair<std::string_view, std::string>, std::string> defaults;
  for (const setting_declaration& one : catalog.settings) {
    const bool secret = secrets.contains(one.key);
    std::string& member = defaults[{one.key, declaration_json(one, secret, described)}];
    if (!secret && one.initial && one.initial->size() <= max_catalog_text_bytes && is_utf8(*one.initial))
      member = std::max(member, ", \"default\": " + json_text(*one.initial));
  }
  std::string closed;
  for (const std::string& directory : std::set(catalog.closed.begin(), catalog.closed.end()))
    (closed += closed.empty() ? "" : ", ") += json_text(directory);
  const auto write = [&](bool with_defaults) {
    std::string out = "{\n  \"confman_catalog\": 1,\n  \"program\": " + json_text(catalog.program) +
                      ",\n  \"version\": " + json_text(catalog.version) +
                      (catalog.strict ? ",\n  \"strict\": true" : "") + ",\n  \"closed\": [" + closed +
                      "],\n  \"settings\": [";
    for (const auto& [line, initial] : defaults) {
      out += out.back() == '[' ? "\n" : ",\n";
      out += "    {\"key\": " + json_text(line.first) + ", " + line.second;
      (out += with_defaults ? initial : "") += '}';
    }
    return out + "\n  ]\n}";
  };
  return {write(true), write(false)};
}

// The hash covers descriptions, so their presence must not depend on defaults. A file also has a final
// newline.
CONFMAN_DECL std::string catalog_json(const program_catalog& catalog) {
  auto [whole, bare] = catalog_texts(catalog, true);
  if (bare.size() >= max_catalog_bytes) return catalog_texts(catalog, false).second;
  const std::size_t limit = bare.size() < small_catalog_bytes ? small_catalog_bytes : max_catalog_bytes;
  return whole.size() < limit ? std::move(whole) : std::move(bare);
}

// The members of an object may be in any order. The settings are the objects at depth 2.
[[nodiscard]] inline std::uint64_t hash_of_json(const json_value& value, std::size_t depth) {
  std::uint64_t hash = 0;
  if (value.what() == json_value::kind::array) {
    for (json_value element; value.next(element);)
      hash = hash_numbers(hash, hash_of_json(element, depth + 1));
  } else if (value.what() == json_value::kind::object) {
    for (json_value name, member; value.next(name, member);)
      if (const std::string text = name.text(); depth != 2 || text != "default")
        hash += hash_numbers(hash_content(0, text), hash_of_json(member, depth + 1));
  } else {
    hash = value.what() == json_value::kind::text ? hash_content(0, value.text())
                                                  : hash_content(0, value.source());
  }
  return hash_numbers(hash, value.what());
}

CONFMAN_DECL std::uint64_t hash_of_catalog(std::string_view json) {
  json_value root;
  if (std::string ignored; !json_value::parse(without_byte_order_mark(json), root, ignored)) return 0;
  return std::max<std::uint64_t>(hash_of_json(root, 0), 1);
}

// A catalog_parser keeps the first mistake, and then continues with empty values.
class catalog_parser {
 public:
  [[nodiscard]] result<program_catalog> parse(std::string_view json) {
    json_value root;
    program_catalog all;
    if (read_document(without_byte_order_mark(json), root, why_)) read(root, all);
    if (!why_.empty())
      return failure(errc::bad_value, "the catalog is not valid: " + why_ +
                                          ". Use the unchanged output of settings::catalog()");
    if (all.settings.size() > max_catalog_settings)
      return failure(errc::value_too_large, "the catalog of " + all.title() + " has more than " +
                                                std::to_string(max_catalog_settings) +
                                                " settings: combine related settings in structs");
    std::stable_sort(all.settings.begin(), all.settings.end(),
                     [](const auto& one, const auto& other) { return one.key < other.key; });
    return all;
  }

 private:
  using kind = json_value::kind;

  bool require(bool good, std::string_view problem) {
    if (!good && why_.empty()) why_ = place_ + std::string(problem);
    return good;
  }
  // Returns the member if it exists and has that kind. Another kind is a mistake.
  [[nodiscard]] std::optional<json_value> member(const json_value& object, std::string_view name,
                                                 kind wanted) {
    json_value found;
    if (object.what() != kind::object || !object.find(name, found)) return std::nullopt;
    if (found.what() == wanted) return found;
    require(false, detail::quoted(name) + " has the wrong JSON type");
    return std::nullopt;
  }
  [[nodiscard]] std::optional<std::string> text(const json_value& object, std::string_view name) {
    const std::optional<json_value> found = member(object, name, kind::text);
    return found ? std::optional(found->text()) : std::nullopt;
  }
  [[nodiscard]] bool flag(const json_value& object, std::string_view name) {
    const std::optional<json_value> found = member(object, name, kind::boolean);
    return found && found->source() == "true";
  }
  [[nodiscard]] std::int64_t number(const json_value& value, std::int64_t least) {
    const std::string_view digits = value.source();
    std::int64_t parsed = 0;
    const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), parsed);
    require(error == std::errc{} && end == digits.data() + digits.size() && parsed >= least,
            "its type has a number that is not valid");
    return parsed;
  }

  void read(const json_value& root, program_catalog& all) {
    const std::optional<json_value> format = member(root, "confman_catalog", kind::number);
    require(format.has_value(), "it has no field \"confman_catalog\"");
    require(format && format->source() == "1", "its format is not 1, so it needs a later release of confman");
    all.program = text(root, "program").value_or("");
    all.version = text(root, "version").value_or("");
    all.strict = flag(root, "strict");
    require(all.program.size() <= max_catalog_name_bytes && all.version.size() <= max_catalog_name_bytes,
            "its program or version has more than 64 bytes");
    if (const std::optional<json_value> closed = member(root, "closed", kind::array)) {
      for (json_value one; closed->next(one);) {
        all.closed.push_back(one.what() == kind::text ? one.text() : "");
        require(is_valid_key(all.closed.back()) && all.closed.back().ends_with('/'),
                "a closed directory does not begin and end with '/'");
      }
    }
    const std::optional<json_value> settings = member(root, "settings", kind::array);
    require(settings.has_value(), "it has no field \"settings\"");
    for (json_value one; settings && why_.empty() && settings->next(one);)
      all.settings.push_back(read_setting(one));
  }

  [[nodiscard]] setting_declaration read_setting(const json_value& from) {
    setting_declaration one;
    place_.clear();
    one.key = text(from, "key").value_or("");
    place_ = "the setting " + detail::quoted(one.key) + ": ";
    json_value type;
    if (!require(is_valid_key(one.key), "its key is not valid") ||
        !require(from.find("type", type), "it has no type"))
      return one;
    one.type = read_type(type);
    one.min = text(from, "min");
    one.max = text(from, "max");
    one.description = description_line(text(from, "description").value_or(""));
    one.environment = text(from, "environment").value_or("");
    one.has_check = flag(from, "check");
    one.secret = flag(from, "secret");
    one.staged = flag(from, "staged");
    if (!one.secret) one.initial = text(from, "default");
    return one;
  }

  // Calls itself at most json_value::max_depth deep.
  [[nodiscard]] type_description read_type(const json_value& from) {
    type_description type;
    json_value inner;
    if (from.what() == kind::text) {
      const std::string given = from.text();
      for (const auto& [name, shape] : simple_types)
        if (name == given) type.shape = shape;
      type.needs_json = given == "json";
    } else if (!require(from.what() == kind::object, "its type is neither a name nor an object")) {
      return type;
    } else if (from.find("list", inner)) {
      type.parts.push_back(read_type(inner));
      type.shape.kind = type_kind::list;
    } else if (from.find("duration", inner)) {
      type.shape = read_tick(from, read_type(inner).shape);
    } else if (const std::optional<json_value> fields = member(from, "struct", kind::object)) {
      type.shape.kind = type_kind::structure;
      for (json_value name; fields->next(name, inner);) {
        type.parts.push_back(read_type(inner));
        type.parts.back().field = name.text();
      }
    } else if (const std::optional<json_value> names = member(from, "enum", kind::object)) {
      type.shape.kind = type_kind::enumeration;
      for (json_value name; names->next(name, inner);) type.names.push_back({name.text(), number(inner, 0)});
    }
    return type;
  }

  [[nodiscard]] type_shape read_tick(const json_value& from, const type_shape& count) {
    std::vector<std::int64_t> ratio;
    if (const std::optional<json_value> tick = member(from, "tick", kind::array))
      for (json_value one; tick->next(one);) ratio.push_back(number(one, 1));
    if (!require(count.kind == type_kind::integer && ratio.size() == 2,
                 "a duration needs an integer type and a tick"))
      return {};
    return {type_kind::duration, count.bits, count.is_signed, ratio[0], ratio[1]};
  }

  std::string why_, place_;
};

CONFMAN_DECL result<program_catalog> parse_catalog(std::string_view json) {
  if (json.size() > max_catalog_bytes)
    return failure(errc::value_too_large,
                   "the catalog has " + std::to_string(json.size()) +
                       " bytes, and the limit is 4 MiB: declare fewer settings, or combine them in structs");
  return catalog_parser().parse(json);
}

}  // namespace confman::detail
