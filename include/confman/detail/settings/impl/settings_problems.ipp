// These functions find what is wrong with settings, for settings::problems() and for events.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/map/limits.hpp"
#include "confman/detail/settings/catalog.hpp"
#include "confman/detail/settings/settings_registry.hpp"

namespace confman::detail {

CONFMAN_DECL std::string settings_registry::whole_key(std::string_view key) const {
  return source_ != nullptr ? source_->whole_key(key) : std::string(key);
}

// --- declarations and values ---

CONFMAN_DECL failure settings_registry::refuse_key(const std::string& key, bool takes_keys) const {
  failure impossible = validate_key(key);
  if (impossible || source_ == nullptr) return impossible;
  impossible = source_->validate(key);
  // A reader with the prefix /quota/ lacks the key /quota, but has its fields.
  if (impossible.code == errc::bad_option && takes_keys && !source_->validate(key + '/')) return {};
  return impossible;
}

CONFMAN_DECL std::string settings_registry::difference(const kept_value& one, const kept_value& other,
                                                       audience to) {
  const content first = one.value->initial(), second = other.value->initial();
  std::string how = one.type != other.type ? "as different types" : "with different rules";
  if (one.type == other.type && one.value->text(*first) != other.value->text(*second)) {
    how = "with different defaults";
    if (to == audience::caller)
      how += ", " + one.key->brief(*one.value, *first) + " and " + one.key->brief(*other.value, *second);
  }
  return one.place + " and " + other.place + " declare " + detail::quoted(one.key->key) + " " + how +
         ", so the two settings could end up with different values; make the declarations the same";
}

// A program and its module may both have one declaration, and identify its type by different addresses.
[[nodiscard]] inline bool is_same_in_module(const kept_value& one, const kept_value& other) {
  if (one.type == other.type || one.variable != other.variable) return false;
  const setting_declaration a = one.value->describe(), b = other.value->describe();
  return type_json(a.type) == type_json(b.type) && a.initial == b.initial && a.min == b.min &&
         a.max == b.max && a.has_check == b.has_check;
}

CONFMAN_DECL std::vector<std::string> settings_registry::faults_of(const kept_value& value,
                                                                   audience to) const {
  std::vector<std::string> all;
  const key_record& record = *value.key;
  if (const failure impossible = refuse_key(record.key, value.value->takes_keys()))
    all.push_back(value.place + ": " + impossible.what);
  const content initial = value.value->initial();
  if (const std::string why = value.value->refuse(*initial); !why.empty())
    all.push_back(value.place + ": the default of " + detail::quoted(record.key) +
                  (to == audience::log ? "" : ", " + record.brief(*value.value, *initial) + ",") +
                  " is refused by the setting's own rules: " + record.reason(why));
  if (value.ignored)
    all.push_back(value.place + ": the environment variable " + value.variable + " for the setting " +
                  detail::quoted(record.key) + " is ignored: " + record.describe(*value.ignored, to));
  for (const unknown_field& unknown : value.unknown_in_environment)
    if (unknown.is_misspelt_member())
      all.push_back(value.place + ": the setting " + detail::quoted(record.key) + " ignores " +
                    record.describe(unknown, " in the environment variable " + value.variable));
  // Skips unused values: their code may be in a plugin that is gone.
  const auto first = std::find_if(record.values.begin(), record.values.end(),
                                  [](const std::shared_ptr<kept_value>& one) { return one->users != 0; });
  if (first != record.values.end() && first->get() != &value && !is_same_in_module(**first, value))
    all.push_back(difference(**first, value, to));
  for (const std::shared_ptr<followed_call>& call : value.followers)
    if (call->fault)
      all.push_back(value.place + ": a callback for " + detail::quoted(record.key) +
                    " threw: " + record.reason(*call->fault));
  return all;
}

CONFMAN_DECL void settings_registry::report_faults(const kept_value& value) {
  if (source_ == nullptr || value.users == 0) return;
  for (const std::string& fault : faults_of(value, audience::log))
    if (told_.size() < max_told && told_.insert(fault).second) source_->tell(fault);
}

CONFMAN_DECL void settings_registry::warn(std::string what) {
  const lock guard(mutex_);
  if (origin_ != origin::own)
    source_->tell(what);
  else if (warnings_.size() < max_told)
    warnings_.push_back(std::move(what));
}

// A row has one revision for all keys, so one unapplied flag makes every later change look unhandled.
CONFMAN_DECL void settings_registry::report_unapplied() {
  if (!awaits_application_.load(std::memory_order_relaxed) || told_unapplied_) return;
  const auto overdue = std::find_if(deferred_.begin(), deferred_.end(), [this](const auto& each) {
    const std::shared_ptr<followed_call> call = each.lock();
    return call && call->due_after && *call->due_after < taken_at_;
  });
  const std::shared_ptr<followed_call> oldest = overdue != deferred_.end() ? overdue->lock() : nullptr;
  if (!oldest) return;
  told_unapplied_ = true;
  source_->tell(
      "the new value of " + detail::quoted(oldest->of()->key->key) +
      " is not applied yet, so later changes do not count as handled either. If the server never calls "
      "apply(), limit live_flag_options::only to the flags that it reads with get()");
}

CONFMAN_DECL void settings_registry::report_all_faults() {
  for (const std::string& what : std::exchange(warnings_, {})) source_->tell(what);
  std::vector<std::shared_ptr<kept_value>> all;  // the user's functions may add some
  for (const auto& [key, record] : records_)
    all.insert(all.end(), record->values.begin(), record->values.end());
  for (const std::shared_ptr<kept_value>& value : all) report_faults(*value);
}

CONFMAN_DECL std::string settings_registry::refusal(const kept_value& value, audience to) const {
  const key_record& record = *value.key;
  const bool is_default = value.layer() == setting_layer::initial;
  std::string rejected = "a value";
  std::string in_use = is_default ? "There is no earlier valid value, so the setting uses its default"
                                  : "The setting keeps its last valid value";
  if (to == audience::caller) {
    rejected = "the value " + record.masked(value.refused->quoted);
    in_use += " (" + record.brief(*value.value, *value.best()) + ")";
  }
  return value.place + ": " + rejected + " was rejected for " + detail::quoted(whole_key(record.key)) + ": " +
         record.reason(value.refused->why) + ". " + in_use;
}

CONFMAN_DECL std::string settings_registry::hung_message(const followed_call& call) {
  const kept_value& value = *call.of();
  return value.place + ": a callback for " + detail::quoted(value.key->key) + " has not returned for " +
         std::to_string(hung_callback_limit.count()) +
         " s, so the settings no longer wait for it. It is called with the newest value after it has "
         "returned. Move work that can block to another thread. If the callback takes a lock, destroy its "
         "subscription without that lock, because the destructor waits for the callback";
}

// --- ignored keys and fields ---

CONFMAN_DECL bool settings_registry::has_own_setting(const key_record& record, std::string_view path) const {
  const records over = records_over(record.key + '/' + std::string(path));
  return !over.empty() && over.front()->key.size() > record.key.size();
}

CONFMAN_DECL std::string settings_registry::first_stray_key(const moment& now,
                                                            const key_record& record) const {
  std::string stray;
  std::size_t examined = 0;
  now.for_each_below(record.key, [&](std::string_view path, std::string_view, std::uint64_t) {
    if (!has_own_setting(record, path)) stray = record.key + '/' + std::string(path);
    return stray.empty() && ++examined < max_field_keys;
  });
  return stray;
}

CONFMAN_DECL std::vector<settings_registry::ignored_part> settings_registry::ignored_by(
    const moment& now, const kept_value& value) const {
  const key_record& record = *value.key;
  if (!is_valid_key(record.key)) return {};
  std::vector<ignored_part> all;
  const auto named = [&](std::string_view key) { return detail::quoted(whole_key(key), max_key_bytes); };
  // The names of a secret value's fields may be secret too, as in a map of tokens.
  const auto masked = [&](std::string_view name) { return record.masked(detail::quoted(name)); };
  const auto add = [&](const std::string& id, const std::string& what) {
    all.push_back({std::hash<std::string>()(id),
                   value.place + ": the setting " + named(record.key) + " ignores " + what});
  };

  for (const unknown_field& unknown : value.unknown) {
    const std::string id = unknown.key + '\0' + unknown.field;
    const std::string key = "the key " + named(record.key + '/' + unknown.key);
    if (unknown.is_misspelt_member())
      add(id, record.describe(unknown, unknown.key.empty() ? "" : " in " + key));
    else if (unknown.field.empty() && !has_own_setting(record, unknown.key))
      add(id, key + ", because its type has no such field: " +
                  (unknown.nearest.empty() ? "correct or erase the key"
                                           : "correct the name, which resembles " + masked(unknown.nearest)));
  }

  const bool takes_keys = value.value->takes_keys();
  if (takes_keys && read_input(now, record.key, false).empty()) return all;
  if (const std::string stray = first_stray_key(now, record); !stray.empty())
    add({}, "the keys below its key, such as " + named(stray) +
                (takes_keys ? ", because its own key has a value: erase " + named(record.key) +
                                  " to use those keys, or erase them"
                            : ", because its type has no fields: write the value to " + named(record.key) +
                                  ", and erase or move those keys"));
  return all;
}

CONFMAN_DECL void settings_registry::report_ignored(const moment& now, key_record& record) {
  std::set<std::size_t> found;
  bool used = false;
  for (const std::shared_ptr<kept_value>& value : record.values) {
    if (value->users == 0) continue;
    used = true;
    for (const ignored_part& part : ignored_by(now, *value))
      if (found.insert(part.id).second && !record.told_ignored.contains(part.id)) source_->tell(part.message);
  }
  if (used) record.told_ignored = std::move(found);
}

// --- settings without a map ---

CONFMAN_DECL bool settings_registry::is_forgotten() const noexcept {
  return !was_attached_ && own_.texts.empty() && !process_.maps.empty();
}

CONFMAN_DECL std::string settings_registry::unattached_message(const kept_value& value) const {
  return value.place + ": the setting " + detail::quoted(value.key->key) +
         " is not attached to a map, so it keeps its default: call " +
         (lasting_ ? worded("[[attach_process|map.attach(confman::settings::of_process())]]")
                   : worded("[[attach_group|map.attach() with its `settings` object]]"));
}

CONFMAN_DECL void settings_registry::report_early_reads() {
  const lock guard(mutex_);
  for (const std::shared_ptr<kept_value>& value : in_use())
    if (std::exchange(value->read_early, false) && value->followers.empty() &&
        value->layer() == setting_layer::replicated &&
        !value->value->same(*value->best(), *value->value->initial()))
      warn(value->place + ": the program read the setting " + detail::quoted(value->key->key) +
           " before its node had started, and got the default instead of the cluster's value. Read it after "
           "the node's constructor, or use follow()");
}

CONFMAN_DECL std::string settings_registry::unattached_warning(bool of_any_object) {
  const lock guard(registry_mutex());
  std::string warning;
  for (const settings_registry* const registry : settings_in_process().registries) {
    if (!registry->is_forgotten() || !(registry->lasting_ || (of_any_object && warning.empty()))) continue;
    const std::vector<std::shared_ptr<kept_value>> values = registry->in_use();
    if (!values.empty()) warning = registry->unattached_message(*values.front());
  }
  return warning;
}

// --- the list ---

CONFMAN_DECL std::vector<std::string> settings_registry::problems() const {
  const lock guard(mutex_);
  const std::shared_ptr<const moment> now = current();
  std::vector<std::string> all;
  for (const std::shared_ptr<kept_value>& value : in_use()) {
    if (value->refused) all.push_back(refusal(*value, audience::caller));
    for (std::string& fault : faults_of(*value, audience::caller)) all.push_back(std::move(fault));
    for (ignored_part& part : ignored_by(*now, *value)) all.push_back(std::move(part.message));
    if (is_forgotten()) all.push_back(unattached_message(*value));
  }
  if (source_ != nullptr && source_->forked())
    all.emplace_back(
        "the settings no longer change in this process, because their map was started before a fork(): start "
        "it after the last fork() or daemon(), or give each worker a reader of its own");
  for (const key_record* const idle : idle_)
    if (!idle->refusal.empty() && read_input(*now, idle->key, idle->takes_keys).stamp == idle->refused_stamp)
      all.push_back(idle->refusal);
  if (const callback_clock* const time = clock())
    for (const running_callback& running : running_)
      if (running.reported || running.hangs_at <= time->now()) all.push_back(hung_message(*running.call));
  for (std::string& problem : all) problem = one_line(std::move(problem));
  std::sort(all.begin(), all.end());
  all.erase(std::unique(all.begin(), all.end()), all.end());
  return all;
}

}  // namespace confman::detail
