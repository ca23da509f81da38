// These functions give settings the values of a map or of settings::set().
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <unordered_set>
#include <utility>
#include <vector>

#include "confman/api/map/limits.hpp"
#include "confman/detail/settings/impl/past_inputs.ipp"
#include "confman/detail/settings/settings_registry.hpp"

namespace confman::detail {

// --- one value ---

CONFMAN_DECL bool settings_registry::accept(kept_value& value, const setting_input& input, std::string& why,
                                            calls& to_call) {
  content read = input.empty() ? nullptr : input.parse(*value.value, why);
  if (!read && !input.empty()) return false;
  value.unknown.clear();
  if (read) value.unknown = input.unknown_fields(*value.value, *read);
  // If the type knows none of the keys, the value is the default, and explain() must say so.
  const auto is_key = [](const unknown_field& unknown) { return unknown.field.empty(); };
  if (!input.text && value.unknown.size() == input.keys.size() &&
      std::all_of(value.unknown.begin(), value.unknown.end(), is_key) && read &&
      value.value->same(*read, *value.value->initial()))
    read = nullptr;
  if (value.key->remembers) value.key->inputs.note(input, true);
  value.revision = input.revision;
  put(value, value.replicated, std::move(read), to_call);
  return true;
}

CONFMAN_DECL void settings_registry::replicate(const moment& now, kept_value& value,
                                               const setting_input& input, calls& to_call) {
  key_record& record = *value.key;
  std::string why;
  if (accept(value, input, why, to_call)) {
    value.refused.reset();
    value.stamp = input.stamp;
    if (input.stamp == record.refused_stamp) return;  // Another declaration of the key has refused it.
    record.told_refusals.clear();
    record.refusal.clear();
    return;
  }
  const refused_text refused(input, std::move(why));
  look_back(now, value, input, to_call);
  value.unknown.clear();
  value.stamp = record.refused_stamp = input.stamp;
  if (std::exchange(value.refused, refused) != refused) report_refusal(value, refused);
  record.refusal = value.dynamic ? refusal(value, audience::caller) : "";
  record.refused_at = input.revision;
  record.kept_revision = value.replicated ? value.revision : 0;
  if (&now != &own_) count_refusal(record, true);
}

CONFMAN_DECL void settings_registry::count_refusal(key_record& record, bool refusing) noexcept {
  if (std::exchange(record.refusing, refusing) == refusing) return;
  source_->count_refusal(refusing);
  notify();
}

CONFMAN_DECL bool settings_registry::still_refuses(const moment& now, const key_record& record) {
  bool is_used = false;
  for (const std::shared_ptr<kept_value>& value : record.values) {
    if (value->users != 0 && value->refused) return true;
    is_used = is_used || value->users != 0;
  }
  return !is_used && read_input(now, record.key, record.takes_keys).stamp == record.refused_stamp;
}

CONFMAN_DECL void settings_registry::report_refusal(const kept_value& value, const refused_text& refused) {
  constexpr std::size_t max_reasons = 4;  // The declarations of one key may give different reasons.
  std::vector<refused_text>& told = value.key->told_refusals;
  std::erase_if(told, [&](const refused_text& earlier) { return earlier.hash != refused.hash; });
  if (source_ == nullptr || told.size() == max_reasons || std::count(told.begin(), told.end(), refused) != 0)
    return;
  told.push_back(refused);
  source_->tell(refusal(value, audience::log));
}

CONFMAN_DECL void settings_registry::look_back(const moment& now, kept_value& value,
                                               const setting_input& refused, calls& to_call) {
  if (look_back_durably(now, value, refused, to_call)) return;
  if (origin_ != origin::own &&
      (value.value->takes_keys() && !refused.text ? look_back_at_keys(value, refused, to_call)
                                                  : look_back_at_text(value, refused.revision, to_call)))
    return;
  if (value.stamp != 0) return;  // The value has followed its key, so it has the last valid one itself.
  std::string why;
  for (const input_memory::saved_input& earlier : value.key->inputs.all())
    if (earlier->stamp != refused.stamp && accept(value, *earlier, why, to_call)) return;
}

// A running process searches too, although it has a valid value, so that it agrees with one that starts now.
CONFMAN_DECL bool settings_registry::look_back_durably(const moment& now, kept_value& value,
                                                       const setting_input& refused, calls& to_call) {
  const std::string& key = value.key->key;
  past_inputs past(now.versions(key, value.value->takes_keys()), whole_key(key), refused.stamp);
  if (!reports_ && !past.has_records()) return false;
  std::string why;
  while (const std::optional<setting_input> input = past.next())
    if (accept(value, *input, why, to_call)) return true;
  return false;
}

CONFMAN_DECL bool settings_registry::look_back_at_text(kept_value& value, std::uint64_t from,
                                                       calls& to_call) {
  const std::string& key = value.key->key;
  // Returns whether the value that the setting had without its own key is known. The keys below may have held
  // it.
  const auto accept_without_text = [&](std::uint64_t revision) {
    const std::unique_ptr<moment> then = value.value->takes_keys() ? source_->at(revision) : nullptr;
    setting_input input = then ? read_input(*then, key, true) : setting_input();
    if (input.empty()) input.revision = revision;
    std::string why;
    return accept(value, input, why, to_call);
  };
  const std::vector<change> past = source_->history(key);
  for (auto earlier = past.rbegin(); earlier != past.rend(); ++earlier) {
    if (earlier->revision() >= from) continue;
    if (earlier->revision() <= value.revision) return true;
    if (earlier->kind == change_kind::erase) return accept_without_text(from - 1);
    from = earlier->revision();
    setting_input input;
    input.text = earlier->entry.value();
    input.count({}, earlier->entry.value(), earlier->revision());
    std::string why;
    if (accept(value, input, why, to_call)) return true;
  }
  // The key was created with an invalid text. Before that, the keys below it applied.
  const std::uint64_t before = past.empty() ? 0 : past.front().revision() - 1;
  return value.value->takes_keys() && before > value.valid_at && source_->at(before) &&
         accept_without_text(before);
}

CONFMAN_DECL bool settings_registry::look_back_at_keys(kept_value& value, const setting_input& refused,
                                                       calls& to_call) {
  constexpr int max_steps = 64;
  // The search starts at the newest write itself, because a later erasure may have made the value invalid.
  std::uint64_t revision = refused.revision;
  for (int step = 0; step < max_steps; ++step) {
    if (revision <= value.valid_at) return value.stamp != 0;
    const std::unique_ptr<moment> then = source_->at(revision);
    if (!then) break;
    setting_input input = read_input(*then, value.key->key, true);
    if (input.empty()) input.revision = revision;
    std::string why;
    if (input.stamp != refused.stamp && accept(value, input, why, to_call)) {
      value.valid_at = revision;
      return true;
    }
    revision = input.revision - 1;
  }
  return false;
}

CONFMAN_DECL void settings_registry::take_from(const moment& now, kept_value& value, bool if_changed,
                                               calls& to_call) {
  if (!is_valid_key(value.key->key)) return;  // After the prefix, it might be another setting's key.
  setting_input input = read_input(now, value.key->key, value.value->takes_keys());
  if (if_changed && input.stamp == value.stamp) return;
  if (origin_ == origin::newer && input.revision <= value.revision) return;
  if (input.empty()) input.revision = now.revision();
  replicate(now, value, input, to_call);
  if (!value.refused) value.valid_at = now.revision();
}

CONFMAN_DECL void settings_registry::refresh(kept_value& value, calls& to_call) {
  const setting_input own = read_input(own_, value.key->key, value.value->takes_keys());
  if (!own.empty()) replicate(own_, value, own, to_call);
  if (origin_ == origin::own) return;
  const std::unique_ptr<moment> now = source_->now();
  declared_at_ = value.declared_at = now->revision();
  take_from(*now, value, false, to_call);
}

// --- without a map ---

CONFMAN_DECL std::shared_ptr<const settings_source::moment> settings_registry::current() const {
  if (origin_ != origin::own) return source_->now();
  return {std::shared_ptr<void>(), &own_};
}

CONFMAN_DECL failure settings_registry::set(std::string_view key, std::string_view text) {
  if (failure impossible = validate_key(key)) return impossible;
  calls to_call;
  failure refused;
  {
    const lock guard(mutex_);
    if (source_ != nullptr)
      return {errc::bad_option, "settings::set(" + detail::quoted(key) +
                                    "): these settings are attached to a map, so they can't be set directly: "
                                    "write the key to that map, or use a setting_override"};
    own_.texts[std::string(key)] = text;
    for (const std::shared_ptr<key_record>& record : records_over(key)) {
      const bool is_field = record->key != key;
      if (is_field && (!record->takes_keys || own_.texts.contains(record->key))) continue;
      if (record->values.empty()) take_from(own_, *record, false, to_call);
      for (std::size_t i = 0; i < record->values.size(); ++i) {
        const std::shared_ptr<kept_value> value = record->values[i];
        value->outdated = value->users == 0;
        if (value->outdated || (is_field && !value->value->takes_keys())) continue;
        replicate(own_, *value, read_input(own_, record->key, is_field), to_call);
        if (value->refused) refused = {errc::bad_value, refusal(*value, audience::caller)};
      }
    }
  }
  run(to_call);
  return refused;
}

// --- with a map ---

CONFMAN_DECL failure settings_registry::attach(const settings_source& source) {
  const lock guard(mutex_);
  if (source_ != nullptr)
    return {
        errc::bad_option,
        worded("these settings are already attached to [[attached_twice|a map or node: destroy it first]]")};
  source_ = &source;
  if (!std::exchange(was_attached_, true))
    for (const auto& [key, record] : records_)
      for (const auto& value : record->values) value->read_early = value->value->was_read;
  return {};
}

CONFMAN_DECL setting_calls settings_registry::detach(const settings_source* source) noexcept {
  const lock guard(mutex_);
  if (source_ != source) return {};
  if (callback_clock* const time = clock()) time->wake();
  reports_ = false;
  for (const auto& [key, record] : records_) count_refusal(*record, false);
  source_ = nullptr;
  origin_ = origin::own;
  declared_at_ = taken_at_ = changed_at_ = 0;
  told_.clear();
  running_.clear();
  waiting_.clear();
  return drop_candidates();
}

CONFMAN_DECL void settings_registry::take_from(const moment& now, key_record& record, bool if_changed,
                                               calls& to_call) {
  for (std::size_t i = 0; i < record.values.size(); ++i) {
    const std::shared_ptr<kept_value> value = record.values[i];
    value->outdated = value->users == 0;
    if (!value->outdated) take_from(now, *value, if_changed, to_call);
  }
  if (record.refusing && !still_refuses(now, record)) count_refusal(record, false);
  if (!record.node.empty() || origin_ == origin::newer) return;
  // No setting can parse the input now, so the record keeps it for the next one.
  record.inputs.note(read_input(now, record.key, record.takes_keys), false);
  keep_idle(record);
}

CONFMAN_DECL void settings_registry::take_from(const moment& now, calls& to_call) {
  take_postponed(to_call);
  records all;  // The user's functions may add records.
  all.reserve(records_.size());
  for (const auto& [key, record] : records_) all.push_back(record);
  if (origin_ == origin::source) own_.texts.clear();
  for (const std::shared_ptr<key_record>& record : all) {
    take_from(now, *record, false, to_call);
    report_ignored(now, *record);
  }
  take_candidates(now, to_call);
  taken_at_ = now.revision();
}

CONFMAN_DECL void settings_registry::take_changed(const moment& now, calls& to_call) {
  records all;  // The user's functions may add records.
  for (const auto& [key, record] : records_)
    if (!record->values.empty()) all.push_back(record);
  for (const std::shared_ptr<key_record>& record : all) take_from(now, *record, true, to_call);
  take_candidates(now, to_call);
  taken_at_ = now.revision();
}

CONFMAN_DECL void settings_registry::take_postponed(calls& to_call) {
  to_call.reserve(to_call.size() + postponed_.size());
  for (const std::weak_ptr<followed_call>& due : std::exchange(postponed_, {}))
    if (std::shared_ptr<followed_call> call = due.lock()) to_call.push_back(std::move(call));
}

CONFMAN_DECL bool settings_registry::is_behind() const {
  const std::unique_ptr<moment> now = source_->now();
  for (const auto& [key, record] : records_)
    for (const std::shared_ptr<kept_value>& value : record->values)
      if (value->users != 0 && is_valid_key(key) &&
          read_input(*now, key, value->value->takes_keys()).stamp != value->stamp)
        return true;
  return false;
}

CONFMAN_DECL void settings_registry::catch_up() {
  std::unique_lock guard(mutex_);
  if (origin_ != origin::source || declared_at_ <= taken_at_) return;
  const std::thread::id self = std::this_thread::get_id();
  const auto is_here = [self](const running_callback& running) { return running.thread == self; };
  if (std::any_of(running_.begin(), running_.end(), is_here)) return;  // Its values must not change.
  // Changes of other keys need not wait for callbacks.
  if (const callback_clock* const time = clock(); time && held_until(self) > time->now() && !is_behind())
    return;
  const settings_source* const source = source_;
  guard.unlock();
  (void)update(source, [this](calls&) {
    if (origin_ != origin::source) return;
    calls due;
    take_changed(*source_->now(), due);
    postponed_.insert(postponed_.end(), due.begin(), due.end());
  });
}

CONFMAN_DECL void settings_registry::take_changes(const std::vector<std::string_view>& keys,
                                                  std::uint64_t through, calls& to_call) {
  take_postponed(to_call);
  records changed;
  std::unordered_set<const key_record*> seen;
  for (const std::string_view key : keys)
    for (std::shared_ptr<key_record>& record : records_over(key))
      if (seen.insert(record.get()).second) changed.push_back(std::move(record));
  if (changed.empty()) return;

  const std::unique_ptr<moment> now = source_->now();
  for (const std::shared_ptr<key_record>& record : changed) {
    take_from(*now, *record, true, to_call);
    report_ignored(*now, *record);
  }
  // The transactions after `through` may have changed other keys too.
  if (now->revision() > through) return take_changed(*now, to_call);
  take_candidates(*now, to_call);
  taken_at_ = now->revision();
}

CONFMAN_DECL setting_calls settings_registry::take_all(const settings_source* source, bool after_gap) {
  return update(source, [this, after_gap](calls& to_call) {
    if (std::exchange(origin_, origin::source) == origin::own) report_all_faults();
    take_from(*source_->now(), to_call);
    if (after_gap) changed_at_ = taken_at_;
  });
}

CONFMAN_DECL setting_calls settings_registry::take_newer(const settings_source* source) {
  return update(source, [this](calls& to_call) {
    if (origin_ == origin::source) return;
    if (std::exchange(origin_, origin::newer) == origin::own) report_all_faults();
    take_from(*source_->now(), to_call);
  });
}

CONFMAN_DECL setting_calls settings_registry::take(const settings_source* source,
                                                   const std::vector<std::string_view>& keys,
                                                   std::uint64_t through) {
  {
    // Changes of other keys need not wait for callbacks.
    const lock guard(mutex_);
    if (reports_ && source_ == source) note_changes(keys);
    const auto is_known = [this](std::string_view key) { return !records_over(key).empty(); };
    if (std::none_of(keys.begin(), keys.end(), is_known)) return {};
  }
  return update(source, [&](calls& to_call) { take_changes(keys, through, to_call); });
}

}  // namespace confman::detail
