// These functions inspect settings and check texts against them. None of them changes a setting.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/map/limits.hpp"
#include "confman/detail/settings/impl/settings_registry.ipp"
#include "confman/detail/settings/json_update.hpp"
#include "confman/detail/settings/setting_value.hpp"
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
  std::string nearest;
  std::ptrdiff_t most_alike = -1;
  for (const std::shared_ptr<kept_value>& value : in_use()) {
    const std::string& known = value->key->key;
    if (key.starts_with(known + "/"))  // A file import makes a key of each field of a struct.
      return none + detail::quoted(known) +
             " is a single setting, so write all its fields as one value, such as " +
             value->key->masked(detail::quoted(value->value->text(*value->value->initial())));
    const auto alike = std::mismatch(key.begin(), key.end(), known.begin(), known.end()).first - key.begin();
    if (alike > most_alike) {
      most_alike = alike;
      nearest = known;
    }
  }
  return none + (nearest.empty() ? "no settings are declared"
                                 : "the most similar key is " + detail::quoted(nearest));
}

CONFMAN_DECL failure settings_registry::check(std::string_view key, std::string_view text) const {
  if (failure impossible = validate_key(key)) return impossible;
  const lock guard(mutex_);
  const auto known = records_.find(key);
  // The loop uses a copy, because the user's functions may add values.
  const auto values = known != records_.end() ? known->second->values : decltype(key_record::values)();
  bool declared = false;
  for (const std::shared_ptr<kept_value>& value : values) {
    if (value->users == 0) continue;
    declared = true;
    content read;
    if (failure refused = read_text_of(*value->value, text, read)) return refused;
  }
  return declared ? failure() : failure(errc::bad_option, undeclared(key));
}

CONFMAN_DECL std::vector<std::pair<std::string, explanation>> settings_registry::explain() const {
  const lock guard(mutex_);
  std::vector<std::pair<std::string, explanation>> all;
  for (const std::shared_ptr<kept_value>& value : in_use())
    all.emplace_back(value->key->key, explain(*value));
  return all;
}

CONFMAN_DECL std::vector<std::string> settings_registry::problems() const {
  const lock guard(mutex_);
  std::vector<std::string> all;
  for (const std::shared_ptr<kept_value>& value : in_use()) {
    if (value->refused) all.push_back(refusal(*value, audience::caller));
    for (std::string& fault : faults_of(*value, audience::caller)) all.push_back(std::move(fault));
  }
  for (std::string& problem : all) problem = one_line(std::move(problem));
  std::sort(all.begin(), all.end());
  all.erase(std::unique(all.begin(), all.end()), all.end());
  return all;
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
