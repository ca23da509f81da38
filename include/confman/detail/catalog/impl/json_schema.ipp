#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "confman/detail/catalog/described_value.hpp"
#include "confman/detail/catalog/json_schema.hpp"
#include "confman/detail/map/key_part.hpp"
#include "confman/detail/settings/json_value.hpp"
#include "confman/detail/settings/value_spellings.hpp"

namespace confman::detail::catalog {

// The patterns accept everything that the parsers accept, and leave the finer rules to them.
struct spelling_patterns {
  [[nodiscard]] static std::string whole(const std::string& body) {
    return json_text(R"(^\s*["']?\s*()" + body + R"()\s*["']?\s*$)");
  }
  [[nodiscard]] static std::string in_any_case(std::string_view word) {
    std::string pattern;
    for (const char c : word) {
      const char lower = in_lower_case(c);
      if (lower >= 'a' && lower <= 'z')
        pattern += {'[', lower, static_cast<char>(lower - 'a' + 'A'), ']'};
      else
        (pattern += std::string_view(R"(^$\.*+?()[]{}|)").find(c) != std::string_view::npos ? "\\" : "") += c;
    }
    return pattern;
  }
  [[nodiscard]] static std::string decimal() { return R"([0-9.]([0-9_',.]|\s[0-9])*([eE][+-]?[0-9]+)?)"; }
  [[nodiscard]] static std::string number(const std::string& suffix) {
    return whole("[+-]?(0[xXoObB][0-9a-fA-F_']+|" + decimal() + "\\s*(" + suffix + ")?)");
  }
  [[nodiscard]] static std::string duration() {
    const std::string unit = "([nNuUmMsShHdDwWyY]|\xC2\xB5|\xCE\xBC)[a-zA-Z]*";
    return whole("[+-]?([pP][0-9.,a-zA-Z]+|[0-9]+:[0-5][0-9]:[0-5][0-9][0-9.]*|[0._']+([eE][+-]?[0-9]+)?|(" +
                 decimal() + "\\s*" + unit + "\\s*)+)");
  }
  [[nodiscard]] static std::string boolean() {
    std::string words = "0|1";
    for (const char* const word : {"true", "t", "yes", "y", "on", "enabled", "enable", "false", "f", "no",
                                   "n", "off", "disabled", "disable"})
      words += '|' + in_any_case(word);
    return whole(words);
  }
};

// A schema_node merges what all catalogs say about one place in the file.
class schema_node {
 public:
  // `path` is relative to this node. An empty one names the node itself.
  [[nodiscard]] schema_node& at(std::string_view path) {
    if (path.empty()) return *this;
    const std::size_t slash = path.find('/');
    schema_node& next = child(name_of_key_part(path.substr(0, slash)));
    next.is_directory_ = next.is_directory_ || slash != path.npos;
    return slash == path.npos ? next : next.at(path.substr(slash + 1));
  }

  void close() { closed_ = true; }

  void add_setting(const declared_key& declared, bool secret) {
    for (const declarer& by : declared.distinct) add_type(by.setting->type, by.setting, place::key);
    const setting_declaration& newest = *declared.by.front().setting;
    std::string text;
    for (const declarer& by : declared.by)
      if (text.empty()) text = by.setting->description + (by.setting->description.empty() ? "" : "\n\n");
    text += type_name(newest.type);
    if (newest.min) text += ", at least " + one_line(*newest.min);
    if (newest.max) text += ", at most " + one_line(*newest.max);
    if (secret) text += ", secret";
    if (declared.staged) text += ", changed only by a rollout";
    append_json_member(notes_, "description", json_text(text));
    if (secret || !newest.initial) return;
    const type_kind kind = newest.type.shape.kind;
    const bool is_json = kind <= type_kind::real || !is_scalar_kind(kind);
    append_json_member(
        notes_, "default",
        is_json && is_valid_json(*newest.initial) ? *newest.initial : json_text(*newest.initial));
  }

  // `first` has the members that precede this node's own.
  [[nodiscard]] std::string write(bool in_closed, const std::string& indent, std::string first = {}) const {
    std::string& out = first;
    const bool closed = (in_closed || closed_) && !is_open_;
    const auto add = [&](const std::string& members) {
      (out += out.empty() || members.empty() ? "" : ", ") += members;
    };
    add(notes_);
    const unsigned types = !is_typed_ ? object | null : types_ | (is_directory_ ? object : 0U);
    if (types != anything) append_json_member(out, "type", names_of(types));
    std::string all;
    for (const std::string& rule : rules_) all += (all.empty() ? "{" : ", {") + rule + '}';
    if (rules_.size() == 1) add(*rules_.begin());
    if (rules_.size() > 1) append_json_member(out, "allOf", '[' + all + ']');
    if (items_) append_json_member(out, "items", items_->write(false, indent));
    // An import also takes a name with slashes for a path, and a null for a key to erase.
    if (closed && (types & object) != 0)
      add(R"("patternProperties": {"/": true}, "additionalProperties": {"type": "null"})");
    std::string members;
    for (const auto& [name, node] : children_)
      members += (members.empty() ? "\n  " : ",\n  ") + indent + json_text(name) + ": " +
                 node->write(closed, indent + "  ");
    if (!members.empty()) append_json_member(out, "properties", '{' + members + '\n' + indent + '}');
    return '{' + out + '}';
  }

 private:
  // These are the JSON types. `number` implies `integer`.
  static constexpr unsigned null = 1, boolean = 2, integer = 4, number = 8 | integer, string = 16, array = 32,
                            object = 64, anything = 127;
  // An import stores the JSON text of a list, so what is inside a list is read by stricter rules.
  enum class place : unsigned char { key, field_in_list, element };

  [[nodiscard]] static std::string names_of(unsigned types) {
    if ((types & number) == number) types &= ~integer;
    std::string names;
    for (const char* const name : {"null", "boolean", "integer", "number", "string", "array", "object"}) {
      if ((types & 1) != 0) names += (names.empty() ? "" : ", ") + json_text(name);
      types >>= 1;
    }
    return '[' + (names.empty() ? json_text("null") : names) + ']';
  }
  [[nodiscard]] static bool is_valid_json(std::string_view text) {
    json_value value;
    std::string ignored;
    return json_value::parse(text, value, ignored);
  }

  [[nodiscard]] schema_node& child(const std::string& name) {
    std::unique_ptr<schema_node>& node = children_[name];
    if (!node) node = std::make_unique<schema_node>();
    return *node;
  }

  // Returns the limits of a number, which are those of its type unless the setting has valid ones.
  [[nodiscard]] static std::string range_of(const type_description& type, const setting_declaration* limits) {
    const bool is_real = type.shape.kind == type_kind::real;
    std::string members;
    const auto add = [&](std::string_view name, const std::optional<std::string>& text,
                         const std::string& own) {
      work_budget budget(0);
      described_value::outcome read{budget};
      described_value target(type, read);
      std::string why;
      const bool valid = text && read_text_into(*text, target, why);
      if (valid && is_real && is_valid_json(*text)) append_json_member(members, name, *text);
      if (is_real) return;
      append_json_member(members, name,
                         !valid                 ? own
                         : type.shape.is_signed ? std::to_string(read.last.whole)
                                                : std::to_string(read.last.count));
    };
    add("minimum", limits ? limits->min : std::nullopt, std::to_string(type.shape.lowest()));
    add("maximum", limits ? limits->max : std::nullopt, std::to_string(type.shape.highest()));
    return members;
  }

  // Returns the JSON types that can spell a scalar, and puts the other keywords into `rule`.
  [[nodiscard]] static unsigned scalar_rule(const type_description& type, const setting_declaration* limits,
                                            std::string& rule) {
    const std::string multiplier = "[kMGTPE]|[kKmMgGtTpPeE][iI]";
    const type_kind kind = type.shape.kind;
    if (kind == type_kind::string) return boolean | number | string;
    if (kind == type_kind::enumeration) {
      std::string pattern, examples;
      unsigned types = string;
      for (const enum_name& one : type.names) {
        pattern += (pattern.empty() ? "" : "|") + spelling_patterns::in_any_case(one.name);
        examples += (examples.empty() ? "" : ", ") + json_text(one.name);
        if (is_one_of_words(one.name, "true false"))
          types |= boolean;
        else if (is_valid_json(one.name))
          types |= number;
      }
      rule = "\"examples\": [" + examples + "], \"pattern\": " + spelling_patterns::whole(pattern);
      return types;
    }
    if (kind == type_kind::boolean || kind == type_kind::duration) {
      const bool is_flag = kind == type_kind::boolean;
      rule = R"("minimum": 0, "maximum": )" + std::string(is_flag ? "1" : "0");
      append_json_member(rule, "pattern",
                         is_flag ? spelling_patterns::boolean() : spelling_patterns::duration());
      return (is_flag ? boolean : 0U) | integer | string;
    }
    rule = range_of(type, limits);
    append_json_member(rule, "pattern",
                       spelling_patterns::number(kind == type_kind::size   ? "[bBkKmMgGtTpPeE][a-zA-Z]*"
                                                 : kind == type_kind::real ? multiplier + "|[mun]"
                                                                           : multiplier));
    return (kind == type_kind::real ? number : integer) | string;
  }

  void add_type(const type_description& type, const setting_declaration* limits, place where) {
    const type_kind kind = type.shape.kind;
    const unsigned as_text = where == place::key ? string : 0U;
    unsigned types = anything;
    std::string rule;
    if (is_scalar_kind(kind)) {
      types =
          scalar_rule(type, limits, rule) | (kind == type_kind::string && where == place::key ? array : 0U);
    } else if (kind == type_kind::list) {
      const bool is_flat = is_scalar_kind(type.parts.front().shape.kind) && where != place::element;
      types = array | (is_flat ? boolean | number | string : as_text);
      if (!items_) items_ = std::make_unique<schema_node>();
      items_->add_type(type.parts.front(), nullptr, place::element);
    } else if (kind == type_kind::structure) {
      types = object | as_text;
      if (where == place::key) rule = R"("pattern": "^\\s*\\{")";
      closed_ = true;
      for (const type_description& field : type.parts)
        child(field.field).add_type(field, nullptr, where == place::key ? where : place::field_in_list);
    } else {
      is_open_ = true;
    }
    types_ &= types | (where == place::element ? 0U : null);
    is_typed_ = true;
    if (!rule.empty()) rules_.insert(std::move(rule));
  }

  std::map<std::string, std::unique_ptr<schema_node>, std::less<>> children_;
  std::unique_ptr<schema_node> items_;
  std::set<std::string> rules_;
  std::string notes_;
  unsigned types_ = anything;
  bool is_typed_ = false, is_directory_ = false;
  bool closed_ = false, is_open_ = false;  // An opaque type is open, even in a closed directory.
};

CONFMAN_DECL std::string json_schema(const catalog_set& catalogs, std::string_view directory) {
  schema_node root;
  std::set<std::string> titles;
  for (const entry& one : catalogs.entries()) {
    if (!one.binding) continue;
    titles.insert(one.content->title());
    for (const std::string& closed : one.content->closed) root.at(std::string_view(closed).substr(1)).close();
  }
  for (const auto& [key, declared] : catalogs.keys())
    if (!key.ends_with('/') && key.find("//") == key.npos)  // A nested file cannot have other keys.
      root.at(key.substr(1)).add_setting(declared, catalogs.is_secret(key));
  std::string title;
  for (const std::string& one : titles) title += (title.empty() ? "Settings of " : ", ") + one;
  std::string first = R"("$schema": "https://json-schema.org/draft/2020-12/schema")";
  append_json_member(first, "title", json_text(title.empty() ? "Settings" : title));
  const bool closed = catalogs.closed_over(directory) != nullptr;
  return root.at(directory.substr(directory.empty() ? 0 : 1)).write(closed, "", std::move(first));
}

}  // namespace confman::detail::catalog
