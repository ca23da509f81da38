#pragma once

#include <algorithm>
#include <map>
#include <utility>

#include "confman/detail/map/key_part.hpp"
#include "confman/detail/settings/json_value.hpp"
#include "confman/detail/settings/value_fields.hpp"
#include "confman/detail/settings/value_names.hpp"

namespace confman::detail {

// Sorts the keys so that those below one name follow that name directly.
[[nodiscard]] inline std::vector<field_key> in_tree_order(std::span<const field_key> keys) {
  std::vector<field_key> sorted(keys.begin(), keys.end());
  const auto rank = [](char c) { return c == '/' ? -1 : int{static_cast<unsigned char>(c)}; };
  std::sort(sorted.begin(), sorted.end(), [&](const field_key& one, const field_key& other) {
    return std::lexicographical_compare(one.path.begin(), one.path.end(), other.path.begin(),
                                        other.path.end(), [&](char a, char b) { return rank(a) < rank(b); });
  });
  return sorted;
}

// A key_group holds the sorted keys that have the same name at one level.
struct key_group {
  std::string name;
  std::span<const field_key> keys;
  std::size_t end = 0;  // The name ends at this offset of each path.

  [[nodiscard]] bool has_text() const noexcept { return keys.front().path.size() == end; }
};

// Groups sorted keys by the name that starts at `offset`. At JSON's depth limit, the whole rest is the name.
[[nodiscard]] inline std::vector<key_group> groups_of(std::span<const field_key> keys, std::size_t offset,
                                                      std::size_t depth) {
  const auto name_of = [&](const field_key& key) {
    const std::string_view rest = key.path.substr(offset);
    return depth < json_value::max_depth ? rest.substr(0, rest.find('/')) : rest;
  };
  std::vector<key_group> groups;
  while (!keys.empty()) {
    const std::string_view name = name_of(keys.front());
    std::size_t count = 1;
    while (count < keys.size() && name_of(keys[count]) == name) ++count;
    groups.push_back({name_of_key_part(name), keys.first(count), offset + name.size()});
    keys = keys.subspan(count);
  }
  return groups;
}

inline void append_keys(std::string& out, std::span<const field_key> keys, std::size_t offset,
                        std::size_t depth) {
  out += '{';
  for (const key_group& group : groups_of(keys, offset, depth)) {
    if (out.back() != '{') out += ',';
    append_json_text(out, group.name);
    out += ':';
    if (group.has_text())
      append_json_text(out, group.keys.front().text);
    else
      append_keys(out, group.keys, group.end + 1, depth + 1);
  }
  out += '}';
}

CONFMAN_DECL std::string document_of(std::span<const field_key> keys) {
  std::string out;
  append_keys(out, in_tree_order(keys), 0, 1);
  return out;
}

// Compares what people wrote with what the program writes for the value that it has read from that.
class unknown_field_finder {
 public:
  void in_text(std::string_view key, std::string_view text, const json_value& written) {
    if (written.what() != kind::object && written.what() != kind::array) return;
    json_value given;
    std::string ignored;
    if (json_value::parse(without_byte_order_mark(text), given, ignored)) in_json(key, {}, given, written);
  }

  void in_keys(std::span<const field_key> keys, std::size_t offset, std::size_t depth,
               const json_value& written) {
    const members known = members_by_name(written);
    const std::vector<key_group> groups = groups_of(keys, offset, depth);
    members omitted = known;
    for (const key_group& group : groups) omitted.erase(group.name);
    for (const key_group& group : groups) {
      const auto field = known.find(group.name);
      if (field != known.end() && !group.has_text()) {
        in_keys(group.keys, group.end + 1, depth + 1, field->second);
        continue;
      }
      const std::string nearest = field == known.end() ? nearest_field(group.name, omitted) : "";
      for (const field_key& key : group.keys) {
        // A map of scalars takes the whole rest of the path as a name.
        const auto whole = key.path.size() == group.end ? field : known.find(key.path.substr(offset));
        if (whole != known.end())
          in_text(key.path, key.text, whole->second);
        else
          add(key.path, {}, nearest);
      }
    }
  }

  [[nodiscard]] std::vector<unknown_field> finish() {
    for (unknown_field& other : others_)
      if (misspelt_.size() < max_unknown_fields) misspelt_.push_back(std::move(other));
    return std::move(misspelt_);
  }

 private:
  using kind = json_value::kind;
  using members = std::map<std::string, json_value, std::less<>>;

  static constexpr std::size_t max_name_bytes = 128;

  [[nodiscard]] static members members_by_name(const json_value& object) {
    members all;
    if (object.what() == kind::object)
      for (json_value name, member; object.next(name, member);) all.emplace(name.text(), member);
    return all;
  }

  [[nodiscard]] static std::string nearest_field(std::string_view name, const members& omitted) {
    if (name.size() > max_name_bytes) return {};
    nearest_name nearest(name, typing_errors_in(name));
    for (const auto& [known, value] : omitted) nearest.consider(known);
    return nearest.name();
  }

  void add(std::string_view key, const std::string& field, const std::string& nearest) {
    std::vector<unknown_field>& list = nearest.empty() ? others_ : misspelt_;
    if (list.size() < max_unknown_fields) list.push_back({std::string(key), field, nearest});
  }

  void in_json(std::string_view key, const std::string& path, const json_value& given,
               const json_value& written) {
    if (given.what() != written.what()) return;
    if (given.what() == kind::array) {
      std::size_t index = 0;
      for (json_value element, read; given.next(element) && written.next(read); ++index)
        in_json(key, path + '[' + std::to_string(index) + ']', element, read);
    }
    if (given.what() != kind::object) return;
    const members known = members_by_name(written);
    members omitted = known;
    for (json_value name, member; given.next(name, member);) omitted.erase(name.text());
    for (json_value name, member; given.next(name, member);) {
      const std::string text = name.text();
      const std::string inner = (path.empty() ? path : path + '.') + text.substr(0, max_name_bytes);
      if (const auto field = known.find(text); field != known.end())
        in_json(key, inner, member, field->second);
      else if (member.what() != kind::null)  // A type may omit an empty optional field from its text.
        add(key, inner.empty() ? "\"\"" : inner, nearest_field(text, omitted));
    }
  }

  std::vector<unknown_field> misspelt_, others_;
};

CONFMAN_DECL std::vector<unknown_field> unknown_fields_of(std::string_view text, std::string_view written) {
  json_value known;
  std::string ignored;
  unknown_field_finder finder;
  if (json_value::parse(written, known, ignored)) finder.in_text({}, text, known);
  return finder.finish();
}

CONFMAN_DECL std::vector<unknown_field> unknown_fields_of(std::span<const field_key> keys,
                                                          std::string_view written) {
  json_value known;
  std::string ignored;
  unknown_field_finder finder;
  if (json_value::parse(written, known, ignored)) finder.in_keys(in_tree_order(keys), 0, 1, known);
  return finder.finish();
}

}  // namespace confman::detail
