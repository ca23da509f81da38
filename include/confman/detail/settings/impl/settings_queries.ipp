// These functions inspect settings and check texts against them. None of them changes a setting.
#pragma once

#include <algorithm>
#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/map/limits.hpp"
#include "confman/detail/settings/json_update.hpp"
#include "confman/detail/settings/setting_value.hpp"
#include "confman/detail/settings/settings_registry.hpp"
#include "confman/detail/settings/value_names.hpp"
#include "confman/settings/settings.hpp"

namespace confman {

namespace detail {

CONFMAN_DECL failure refuse_text_of(const setting_value& value, std::string_view text,
                                    const std::string& why) {
  const std::lock_guard lock(registry_mutex());
  const key_record& record = *value.kept->key;
  return {errc::bad_value, value.kept->place + ": the setting " + detail::quoted(record.key) + " can't be " +
                               record.describe(refused_text(text, why), audience::caller)};
}

CONFMAN_DECL failure read_text_of(const setting_value& value, std::string_view text,
                                  setting_value::content& read) {
  std::string why;
  const std::lock_guard lock(registry_mutex());
  read = value.read(text, why);
  return read ? failure() : refuse_text_of(value, text, why);
}

CONFMAN_DECL failure read_keys_of(const setting_value& value, std::span<const field_key> keys,
                                  setting_value::content& read) {
  std::string why;
  const std::lock_guard lock(registry_mutex());
  read = value.read_keys(keys, why);
  return read ? failure() : refuse_text_of(value, document_of(keys), why);
}

CONFMAN_DECL result<std::string> renew_text_of(const setting_value& value, std::string_view now,
                                               std::string_view before, const std::string& fresh,
                                               bool whole) {
  updated_json next = update_json(now, before, fresh, whole);
  setting_value::content read;  // A merge into an unreadable map may leave old keys behind.
  const bool reads_back = !read_text_of(value, next.text, read) && value.text(*read) == fresh;
  const bool loses_fields = !next.ambiguous.empty() || (!reads_back && next.had_unknown_fields);
  if (whole || !loses_fields) return reads_back ? std::move(next.text) : std::string(fresh);

  const std::lock_guard lock(registry_mutex());
  const key_record& record = *value.kept->key;
  const std::string part = next.ambiguous.empty() || record.secret
                               ? "a part of its value"
                               : "its element " + detail::quoted(next.ambiguous);
  return failure(
      errc::bad_value,
      value.kept->place + ": the setting " + detail::quoted(record.key) + " was not updated: " + part +
          " has fields that are unknown to this program. An update preserves such fields, but confman can't "
          "determine where they belong in the new value. Remove and add elements in separate updates, or "
          "edit the key's JSON text. To drop the unknown fields, replace the value with put()");
}

CONFMAN_DECL std::vector<std::shared_ptr<kept_value>> settings_registry::in_use() const {
  std::vector<std::shared_ptr<kept_value>> all;
  for (const auto& [key, record] : records_)
    for (const std::shared_ptr<kept_value>& value : record->values)
      if (value->users != 0) all.push_back(value);
  std::stable_sort(all.begin(), all.end(),
                   [](const auto& one, const auto& other) { return one->key->key < other->key->key; });
  return all;
}

CONFMAN_DECL std::string settings_registry::undeclared(std::string_view key) const {
  const std::string none = "no setting has the key " + detail::quoted(key) + ": ";
  nearest_name misspelt(key, typing_errors_in(key));
  std::string nearest;  // Without a typing error, the key may be an abbreviation.
  std::ptrdiff_t most_alike = -1;
  for (const std::shared_ptr<kept_value>& value : in_use()) {
    const std::string& known = value->key->key;
    if (key.starts_with(known + "/"))
      return none + detail::quoted(known) +
             " is a single setting, so write all its fields as one value, such as " +
             value->key->masked(detail::quoted(value->value->text(*value->value->initial())));
    (void)misspelt.consider(known);
    const auto alike = std::mismatch(key.begin(), key.end(), known.begin(), known.end()).first - key.begin();
    if (alike > most_alike) {
      most_alike = alike;
      nearest = known;
    }
  }
  if (!misspelt.name().empty()) nearest = misspelt.name();
  return none + (nearest.empty() ? "no settings are declared"
                                 : "the most similar key is " + detail::quoted(nearest));
}

// Errors: bad_option, if one of `unknown` is a misspelt JSON member.
[[nodiscard]] inline failure refuse_misspelt_member(const kept_value& value,
                                                    const std::vector<unknown_field>& unknown) {
  for (const unknown_field& member : unknown)
    if (member.is_misspelt_member())
      return {errc::bad_option, value.place + ": the setting " + detail::quoted(value.key->key) +
                                    " would ignore " + value.key->describe(member)};
  return {};
}

CONFMAN_DECL failure settings_registry::check_text(const kept_value& value, std::string_view text) {
  content read;
  if (failure refused = read_text_of(*value.value, text, read)) return refused;
  return refuse_misspelt_member(value, value.value->unknown_fields(*read, text));
}

CONFMAN_DECL failure settings_registry::check_field(const kept_value& value, field_key field) const {
  const std::string& key = value.key->key;
  const std::string ignored = value.place + ": the setting " + detail::quoted(key) +
                              " would ignore the key " + detail::quoted(field.path) + " below it";
  const std::shared_ptr<const moment> now = current();
  setting_input input = read_input(*now, key, true);
  if (input.text)
    return {errc::bad_option, ignored + ", because its own key has a value: erase that key first"};
  std::erase_if(input.keys, [&](const field_key& other) { return other.path == field.path; });
  input.keys.push_back(field);
  content read;
  if (failure refused = read_keys_of(*value.value, input.keys, read)) return refused;
  const std::vector<unknown_field> unknown_parts = value.value->unknown_fields(*read, std::span(&field, 1));
  for (const unknown_field& unknown : unknown_parts)
    if (unknown.field.empty())
      return {errc::bad_option, ignored + ", because it has no such field" +
                                    (unknown.nearest.empty() || value.key->secret
                                         ? ""
                                         : ": the most similar field is " + detail::quoted(unknown.nearest))};
  return refuse_misspelt_member(value, unknown_parts);
}

CONFMAN_DECL failure settings_registry::check(std::string_view key, std::string_view text) const {
  if (failure impossible = validate_key(key)) return impossible;
  const lock guard(mutex_);
  bool declared = false;
  failure ignored;
  for (const std::shared_ptr<key_record>& record : records_over(key)) {
    const bool is_field = record->key.size() < key.size();
    // The loop uses a copy, because the user's functions may add values.
    for (const std::shared_ptr<kept_value>& value : std::vector(record->values)) {
      if (value->users == 0 || (is_field && !value->value->takes_keys())) continue;
      failure refused = is_field ? check_field(*value, {key.substr(record->key.size() + 1), text})
                                 : check_text(*value, text);
      if (refused.code == errc::bad_value) return refused;
      declared = declared || !refused;
      if (!ignored) ignored = std::move(refused);
    }
  }
  if (declared) return {};
  return ignored ? ignored : failure(errc::bad_option, undeclared(key));
}

CONFMAN_DECL std::vector<std::pair<std::string, explanation>> settings_registry::explain() const {
  const lock guard(mutex_);
  std::vector<std::pair<std::string, explanation>> all;
  for (const std::shared_ptr<kept_value>& value : in_use())
    all.emplace_back(value->key->key, explain(*value));
  return all;
}

CONFMAN_DECL void settings_registry::read_together(std::span<const setting_value* const> values,
                                                   std::span<content> read) {
  const lock guard(registry_mutex());
  // Updates keep all values at one revision, but a later declaration has read a newer one. The other values
  // of its registry are then computed for the newest revision too.
  std::map<const settings_registry*, std::unique_ptr<moment>> newest;
  for (const setting_value* const value : values) {
    const settings_registry& registry = *value->kept->registry;
    if (registry.origin_ == origin::source && value->kept->declared_at > registry.taken_at_)
      newest[&registry] = registry.source_->now();
  }
  for (std::size_t i = 0; i < values.size(); ++i) {
    const kept_value& value = *values[i]->kept;
    read[i] = value.best();
    const auto now = newest.find(value.registry.get());
    if (now == newest.end() || value.is_shadowed() || !is_valid_key(value.key->key)) continue;
    candidate_moment changed(*now->second);
    value.registry->add_candidates(*now->second, changed);
    const setting_input input = read_input(changed, value.key->key, value.value->takes_keys());
    if (input.stamp == value.candidate.stamp) continue;
    read[i] = value.replicated ? value.replicated : value.value->initial();
    if (input.stamp == value.stamp) continue;
    std::string why;
    if (content newer = input.empty() ? value.value->initial() : input.parse(*value.value, why))
      read[i] = std::move(newer);
  }
}

}  // namespace detail

CONFMAN_DECL failure settings::check(std::string_view key, std::string_view text) const {
  return registry_->check(key, text);
}

CONFMAN_DECL std::vector<std::pair<std::string, explanation>> settings::explain() const {
  return registry_->explain();
}

CONFMAN_DECL std::vector<std::string> settings::problems() const {
  return registry_->problems();
}

}  // namespace confman
