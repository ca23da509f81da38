// These functions check the candidates of rollouts, and give them to the settings as a layer above the keys.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <new>
#include <string>
#include <utility>
#include <vector>

#include "confman/api/map/limits.hpp"
#include "confman/detail/settings/settings_registry.hpp"

namespace confman::detail {

// Returns whether `candidate` changes the key of `value`, or one of its fields.
[[nodiscard]] inline bool concerns(const local_candidate& candidate, const kept_value& value) {
  const std::string& key = value.key->key;
  return is_valid_key(key) &&
         std::any_of(candidate.keys.begin(), candidate.keys.end(), [&](const candidate_key& one) {
           return one.key == key || (value.value->takes_keys() && one.key.starts_with(key + '/'));
         });
}

// Returns a message if the candidate has a JSON member that is probably a typing error, or else "".
[[nodiscard]] inline std::string misspelling_in(const local_candidate& candidate, const kept_value& value,
                                                const setting_input& input, const pinnable& read) {
  const key_record& record = *value.key;
  for (const unknown_field& member : input.unknown_fields(*value.value, read)) {
    const std::string key = member.key.empty() ? record.key : record.key + '/' + member.key;
    const auto is_changed = [&](const candidate_key& one) { return one.key == key; };
    if (member.is_misspelt_member() && std::any_of(candidate.keys.begin(), candidate.keys.end(), is_changed))
      return "the setting would ignore " + record.describe(member);
  }
  return {};
}

CONFMAN_DECL std::string settings_registry::read_candidate(const moment& now, const moment& changed,
                                                           const local_candidate& candidate,
                                                           kept_value& value, bool is_trial,
                                                           candidate_layers& read) const {
  const key_record& record = *value.key;
  const setting_input input = read_input(changed, record.key, value.value->takes_keys());
  // The setting's own key may hide the fields that the candidate changes.
  if (input.stamp == read_input(now, record.key, value.value->takes_keys()).stamp) return {};
  candidate_layer layer{candidate.rollout, input.stamp, nullptr};
  std::string why;
  if (value.candidate.stamp == input.stamp) {
    layer.value = value.candidate.value;
  } else if (!input.empty()) {
    layer.value = input.parse(*value.value, why);
    if (!layer.value) return detail::quoted(whole_key(record.key), max_key_bytes) + ": " + record.reason(why);
  }
  if (is_trial && layer.value)
    if (why = misspelling_in(candidate, value, input, *layer.value); !why.empty())
      return detail::quoted(whole_key(record.key), max_key_bytes) + ": " + why;
  read[value.shared_from_this()] = std::move(layer);
  return {};
}

CONFMAN_DECL std::string settings_registry::read_candidate(const moment& now, const moment& changed,
                                                           const local_candidate& candidate, bool is_trial,
                                                           candidate_layers& read) const {
  std::vector<std::shared_ptr<kept_value>> values;  // The user's functions may add records and values.
  for (const candidate_key& one : candidate.keys)
    for (const std::shared_ptr<key_record>& record : records_over(one.key))
      for (const std::shared_ptr<kept_value>& value : record->values)
        if (value->users != 0 && std::count(values.begin(), values.end(), value) == 0 &&
            concerns(candidate, *value))
          values.push_back(value);
  for (const std::shared_ptr<kept_value>& value : values)
    if (std::string why = read_candidate(now, changed, candidate, *value, is_trial, read); !why.empty())
      return why;
  return {};
}

CONFMAN_DECL void settings_registry::add_candidates(const moment& now, candidate_moment& changed) const {
  for (const local_candidate& candidate : candidates_)
    if (candidate.refusal.empty() && !candidate.is_superseded(now)) changed.add(candidate);
}

CONFMAN_DECL void settings_registry::put_candidate(kept_value& value, candidate_layer with, calls& to_call) {
  if (value.candidate.rollout == 0 && with.rollout != 0) with_candidate_.push_back(value.shared_from_this());
  if (with.rollout == 0) std::erase_if(with_candidate_, [&](const auto& one) { return one.get() == &value; });
  value.candidate.rollout = with.rollout;
  value.candidate.stamp = with.stamp;
  if (with.value && with.value == value.candidate.value) return;
  put(value, value.candidate.value, std::move(with.value), to_call);
}

CONFMAN_DECL void settings_registry::take_candidates(const moment& now, calls& to_call) {
  if (candidates_.empty() && with_candidate_.empty()) return;
  candidate_layers next;
  for (const std::shared_ptr<kept_value>& value : with_candidate_) next[value] = {};
  candidate_moment changed(now);
  for (local_candidate& candidate : candidates_) {
    candidate.superseded = candidate.is_superseded(now);
    if (candidate.superseded || !candidate.refusal.empty()) continue;
    changed.add(candidate);
    candidate_layers read;
    if (std::string why = read_candidate(now, changed, candidate, false, read); !why.empty())
      candidate.refusal = std::move(why);
    if (candidate.refusal.empty())
      for (auto& [value, layer] : read) next[value] = std::move(layer);
    else
      changed.remove(candidate);
  }
  // Callbacks run in the order of their keys, and not of the values' addresses.
  std::vector<std::pair<std::shared_ptr<kept_value>, candidate_layer>> sorted(next.begin(), next.end());
  std::sort(sorted.begin(), sorted.end(),
            [](const auto& one, const auto& other) { return one.first->key->key < other.first->key->key; });
  for (auto& [value, layer] : sorted)
    if (value->users != 0) put_candidate(*value, std::move(layer), to_call);
  notify();
}

CONFMAN_DECL void settings_registry::join_candidates(kept_value& value) {
  if (candidates_.empty()) return;
  const std::unique_ptr<moment> now = source_->now();
  const auto own = std::find_if(candidates_.rbegin(), candidates_.rend(), [&](const local_candidate& one) {
    return one.refusal.empty() && concerns(one, value) && !one.is_superseded(*now);
  });
  if (own == candidates_.rend()) return;
  candidate_moment changed(*now);
  add_candidates(*now, changed);
  candidate_layers read;
  // After a refusal, the reporter withdraws the candidate from the other settings.
  own->refusal = read_candidate(*now, changed, *own, value, false, read);
  if (!own->refusal.empty()) notify();
  calls nobody;
  if (!read.empty()) put_candidate(value, std::move(read.begin()->second), nobody);
}

CONFMAN_DECL std::string settings_registry::check_candidate(const settings_source* source,
                                                            const setting_candidate& whole,
                                                            bool is_trial) const {
  const lock guard(mutex_);
  if (source == nullptr || source_ != source) return {};
  const local_candidate candidate(whole, whole_key({}));
  const std::unique_ptr<moment> now = source_->now();
  // A trial's value may be written while the other rollouts fail, so it must be valid without them.
  candidate_moment changed(*now);
  if (!is_trial) add_candidates(*now, changed);
  changed.add(candidate);
  candidate_layers read;
  return read_candidate(*now, changed, candidate, is_trial, read);
}

CONFMAN_DECL std::string settings_registry::check_again(const settings_source* source) const {
  const lock guard(mutex_);
  if (source == nullptr || source_ != source || origin_ != origin::source) return {};
  std::vector<std::shared_ptr<kept_value>> values;  // The user's functions may add records and values.
  for (const auto& [key, record] : records_)
    for (const std::shared_ptr<kept_value>& value : record->values)
      if (value->users != 0 && value->value->has_check() && !record->refusing && is_valid_key(key))
        values.push_back(value);
  const std::unique_ptr<moment> now = source_->now();
  candidate_moment changed(*now);
  add_candidates(*now, changed);
  for (const std::shared_ptr<kept_value>& value : values) {
    const setting_input input = read_input(changed, value->key->key, value->value->takes_keys());
    if (std::string why; !input.empty() && !input.parse(*value->value, why))
      return detail::quoted(whole_key(value->key->key), max_key_bytes) + ": " + value->key->reason(why);
  }
  return {};
}

CONFMAN_DECL setting_calls settings_registry::use_candidates(const settings_source* source,
                                                             const std::vector<setting_candidate>& all) {
  return update(source, [&](calls& to_call) {
    if (origin_ != origin::source) return;
    candidates_.clear();
    for (const setting_candidate& whole : all) candidates_.emplace_back(whole, whole_key({}));
    take_postponed(to_call);
    const std::unique_ptr<moment> now = source_->now();
    records refusing;  // The user's functions may add records.
    for (const auto& [key, record] : records_)
      if (record->refusing) refusing.push_back(record);
    for (const std::shared_ptr<key_record>& record : refusing) take_from(*now, *record, false, to_call);
    // The keys come first, so that a promoted candidate gives way to the same value.
    take_changed(*now, to_call);
  });
}

CONFMAN_DECL setting_calls settings_registry::drop_candidates() noexcept {
  candidates_.clear();
  calls to_call;
  try {
    while (!with_candidate_.empty()) put_candidate(*std::shared_ptr(with_candidate_.back()), {}, to_call);
    // A forked child cannot run them until the settings have another map.
    postponed_.insert(postponed_.end(), to_call.begin(), to_call.end());
  } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): the next map drops the others
  }
  return to_call;
}

}  // namespace confman::detail
