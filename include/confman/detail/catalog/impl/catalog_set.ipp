#pragma once

#include <algorithm>
#include <iterator>
#include <utility>

#include "confman/detail/catalog/catalog_set.hpp"

namespace confman::detail::catalog {

CONFMAN_DECL result<entry> parse_entry(std::string_view json) {
  result<program_catalog> parsed = parse_catalog(json);
  if (!parsed) return parsed.error();
  return entry{hash_of_catalog(json), std::make_shared<const program_catalog>(std::move(*parsed)),
               std::make_shared<const std::string>(json)};
}

[[nodiscard]] inline bool is_same_type(const type_description& one, const type_description& other) {
  return one.shape == other.shape && one.field == other.field && one.names == other.names &&
         one.needs_json == other.needs_json &&
         std::equal(one.parts.begin(), one.parts.end(), other.parts.begin(), other.parts.end(), is_same_type);
}

CONFMAN_DECL catalog_set::catalog_set(std::vector<entry> oldest_first) : entries_(std::move(oldest_first)) {
  for (auto one = entries_.rbegin(); one != entries_.rend(); ++one) {
    if (!one->binding) continue;
    const program_catalog* const program = one->content.get();
    for (const std::string& directory : program->closed) closed_.emplace(directory, program);
    for (const setting_declaration& setting : program->settings) {
      declared_key& key = keys_[setting.key];
      const auto is_equal = [&](const declarer& other) {
        return other.setting->min == setting.min && other.setting->max == setting.max &&
               is_same_type(other.setting->type, setting.type);
      };
      if (std::none_of(key.distinct.begin(), key.distinct.end(), is_equal))
        key.distinct.push_back({program, &setting});
      key.by.push_back({program, &setting});
      key.secret = key.secret || setting.secret;
      key.staged = key.staged || setting.staged;
      key.strict = key.strict || program->strict;
      key.takes_keys = key.takes_keys || setting.type.takes_keys();
      key.has_check = key.has_check || setting.has_check;
    }
  }
  for (const auto& one : keys_) filter_.add(one.first);
  for (const auto& one : closed_) filter_.add(one.first);
}

CONFMAN_DECL const entry* catalog_set::find(catalog_hash hash) const noexcept {
  for (const entry& one : entries_)
    if (one.hash == hash) return &one;
  return nullptr;
}

CONFMAN_DECL bool catalog_set::declares(catalog_hash hash, std::string_view key) const {
  const entry* const one = find(hash);
  return one != nullptr && one->content->declares(key);
}

CONFMAN_DECL std::vector<const catalog_set::key_index::value_type*> catalog_set::settings_over(
    std::string_view key) const {
  std::vector<const key_index::value_type*> all;
  // Each declared prefix of `key` also begins the last declared key up to it, so most other keys need only
  // this one lookup.
  const auto next = keys_.upper_bound(key);
  if (next == keys_.begin()) return all;
  const std::string_view last = std::prev(next)->first;
  for (std::size_t end = key.size(); end != 0 && end != key.npos; end = key.rfind('/', end - 1)) {
    if (!last.starts_with(key.substr(0, end))) continue;
    const auto found = keys_.find(key.substr(0, end));
    if (found != keys_.end() && (end == key.size() || found->second.takes_keys)) all.push_back(&*found);
  }
  return all;
}

CONFMAN_DECL bool catalog_set::is_secret(std::string_view key) const {
  const auto settings = settings_over(key);
  return std::any_of(settings.begin(), settings.end(), [](const auto* one) { return one->second.secret; });
}

CONFMAN_DECL bool catalog_set::is_strict_secret(std::string_view key) const {
  if (!may_cover(key)) return false;
  const auto settings = settings_over(key);
  return std::any_of(settings.begin(), settings.end(),
                     [](const auto* one) { return one->second.secret && one->second.strict; });
}

CONFMAN_DECL const catalog_set::closed_index::value_type* catalog_set::closed_over(
    std::string_view key) const {
  for (std::size_t slash = key.find('/'); slash != key.npos; slash = key.find('/', slash + 1))
    if (const auto found = closed_.find(key.substr(0, slash + 1)); found != closed_.end()) return &*found;
  return nullptr;
}

}  // namespace confman::detail::catalog
