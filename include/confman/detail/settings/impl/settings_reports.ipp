// These functions tell a process's reporter what the settings declare, and how far they follow the map.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "confman/api/map/limits.hpp"
#include "confman/detail/settings/catalog.hpp"
#include "confman/detail/settings/settings_registry.hpp"
#include "confman/settings/process_options.hpp"
#include "confman/settings/settings.hpp"

namespace confman {

namespace detail {

// --- declarations ---

[[nodiscard]] inline setting_declaration declaration_of(const kept_value& value) {
  setting_declaration text = value.value->describe();
  text.key = value.key->key;
  text.environment = value.variable;
  text.secret = value.key->secret;
  return text;
}

CONFMAN_DECL void settings_registry::note_declaration(const kept_value& value, const declaration& what) {
  const std::string& key = value.key->key;
  const auto own = [&]() -> declared_setting* {
    if (const auto known = declared_.find(key); known != declared_.end())
      for (declared_setting& one : known->second)
        if (one.type == value.type && one.place == value.place) return &one;
    return nullptr;
  };
  bool changes = false;
  if (value.literal && own() == nullptr) {
    declared_setting fresh{value.type, value.place, declaration_of(value), value.environment != nullptr};
    declared_[key].push_back(std::move(fresh));
    changed_at_ = std::max(changed_at_, value.declared_at);
    changes = true;
  }
  // A later declaration may add a description or a rule, but never removes one.
  if (declared_setting* const known = own()) {
    setting_declaration& text = known->text;
    const bool describes =
        text.description.empty() && what.description != nullptr && *what.description != '\0';
    if (describes) text.description = what.description;
    changes = changes || describes || (what.staged && !text.staged);
    text.staged = text.staged || what.staged;
  }
  if (const auto known = declared_.find(key); what.secret && known != declared_.end())
    for (declared_setting& one : known->second) changes = !std::exchange(one.text.secret, true) || changes;
  if (!changes) return;
  ++declarations_;
  notify();
}

CONFMAN_DECL void settings_registry::begin_reports(const settings_source* source) {
  const lock guard(mutex_);
  if (source == nullptr || source_ != source) return;
  reports_ = true;
  for (const std::shared_ptr<kept_value>& value : in_use()) {
    note_declaration(*value, {});
    // An earlier map may have ended before it could run them.
    for (const std::shared_ptr<followed_call>& call : value->followers) call->due_after.reset();
  }
}

CONFMAN_DECL std::vector<setting_declaration> settings_registry::declarations(std::string_view below) const {
  const lock guard(mutex_);
  std::vector<setting_declaration> all;
  if (reports_) {
    for (const auto& [key, declared] : declared_)
      for (const declared_setting& one : declared) all.push_back(one.text);
  } else {
    for (const std::shared_ptr<kept_value>& value : in_use())
      if (value->literal) all.push_back(declaration_of(*value));
  }
  const std::string prefix = below.empty() ? whole_key({}) : std::string(below.substr(0, below.size() - 1));
  // A process must not answer for a key that it can never receive.
  std::erase_if(all, [&](const setting_declaration& one) {
    return !is_valid_key(one.key) || !is_valid_key(prefix + one.key) ||
           (prefix == whole_key({}) && refuse_key(one.key, one.type.takes_keys()));
  });
  for (setting_declaration& one : all) one.key.insert(0, prefix);
  return all;
}

template <class Visitor>
void settings_registry::for_each_declared(std::string_view key, Visitor visit) const {
  const auto takes_keys = [](const declared_setting& one) { return one.text.type.takes_keys(); };
  for (std::size_t end = key.size(); end != 0 && end != std::string_view::npos; end = key.rfind('/', end - 1))
    if (const auto known = declared_.find(key.substr(0, end)); known != declared_.end())
      if (end == key.size() || std::any_of(known->second.begin(), known->second.end(), takes_keys))
        visit(known->first, known->second);
}

CONFMAN_DECL void settings_registry::note_changes(const std::vector<std::string_view>& keys) {
  bool is_declared = false;
  // No setting reads a key in this directory. Remembering it keeps a flood of other keys cheap.
  std::string_view unread;
  for (const std::string_view key : keys) {
    if (!unread.empty() && key.starts_with(unread)) continue;
    for_each_declared(key,
                      [&](const std::string&, const std::vector<declared_setting>&) { is_declared = true; });
    if (is_declared) break;
    for (std::size_t slash = key.find('/', 1); slash != key.npos; slash = key.find('/', slash + 1)) {
      const std::string_view directory = key.substr(0, slash + 1);
      if (const auto next = declared_.lower_bound(directory);
          next != declared_.end() && next->first.starts_with(directory))
        continue;
      unread = directory;
      break;
    }
  }
  if (!is_declared) return;
  changed_at_ = source_->now()->revision();
  notify();
}

CONFMAN_DECL key_reading settings_registry::reading_of(const settings_source* source,
                                                       std::string_view whole) const {
  const lock guard(mutex_);
  if (source_ != source || origin_ != origin::source) return key_reading::undeclared;
  const std::string below = whole_key({});
  key_reading reading = key_reading::undeclared;
  if (!whole.starts_with(below + '/')) return reading;
  for_each_declared(whole.substr(below.size()), [&](const std::string& key, const auto& declared) {
    std::optional<bool> follows;
    if (const auto record = records_.find(key); record != records_.end())
      for (const std::shared_ptr<kept_value>& value : record->second->values)
        if (value->users != 0) follows = follows.value_or(false) || !value->is_shadowed();
    reading = std::max(reading, follows.value_or(!declared.front().from_environment) ? key_reading::followed
                                                                                     : key_reading::shadowed);
  });
  return reading;
}

// --- the state ---

CONFMAN_DECL std::vector<settings_registry::failed_call> settings_registry::failed_calls(
    const kept_value& value) const {
  std::vector<failed_call> all;
  if (const callback_clock* const time = running_.empty() ? nullptr : clock())
    for (const running_callback& running : running_)
      if (running.call->of().get() == &value && (running.reported || running.hangs_at <= time->now()))
        all.push_back(
            {running.call, true,
             "a callback has not returned for " + std::to_string(hung_callback_limit.count()) + " s"});
  for (const std::shared_ptr<followed_call>& call : value.followers)
    if (const std::optional<std::string>& fault = call->fault;
        fault && !call->due_after && !call->running_after)
      all.push_back({call.get(), false, "a callback threw: " + value.key->reason(*fault)});
  return all;
}

CONFMAN_DECL std::optional<settings_report::deviation> settings_registry::deviation_of(
    const std::string& key, const std::vector<declared_setting>& declared) const {
  using cause = settings_report::cause;
  std::optional<settings_report::deviation> worst;
  const auto add = [&](cause kind, std::uint64_t revision, std::string reason, std::uint64_t refused_at = 0) {
    if (!worst || kind < worst->kind) worst = {whole_key(key), kind, revision, std::move(reason), refused_at};
  };
  const auto known = records_.find(key);
  const key_record* const record = known == records_.end() ? nullptr : known->second.get();
  bool is_used = false;
  for (std::size_t i = 0; record != nullptr && i < record->values.size(); ++i) {
    const kept_value& value = *record->values[i];
    if (value.users == 0) continue;
    is_used = true;
    if (value.refused && !value.is_shadowed())
      add(cause::refused, value.replicated ? value.revision : 0, record->reason(value.refused->why),
          record->refused_at);
    for (failed_call& failed : failed_calls(value))
      add(cause::callback_failed, failed.call->revision, std::move(failed.reason));
    if (!value.overrides.empty()) add(cause::overridden, 0, {});
    if (value.environment) add(cause::environment, 0, value.variable);
  }
  if (is_used) return worst;
  // The next setting of this key will deviate in the same way as the last one.
  if (declared.front().from_environment)
    add(cause::environment, 0, declared.front().text.environment);
  else if (record != nullptr && record->refusing)
    add(cause::refused, record->kept_revision,
        record->told_refusals.empty() ? "" : record->reason(record->told_refusals.back().why),
        record->refused_at);
  return worst;
}

CONFMAN_DECL settings_report settings_registry::report(const settings_source* source) const {
  const lock guard(mutex_);
  settings_report all;
  if (source_ != source || origin_ != origin::source) return all;
  all.follows = true;
  all.declarations = declarations_;
  all.changed_at = changed_at_;
  // The revision is read first, so that is_behind() covers it.
  all.settled_at = source_->now()->revision();
  if (all.settled_at != taken_at_ && is_behind()) {
    all.settled_at = taken_at_;
    all.busy = true;
  }
  if (const callback_clock* const time = clock())
    for (const running_callback& running : running_) all.busy = all.busy || running.hangs_at > time->now();

  for (const auto& [key, record] : records_)
    for (const std::shared_ptr<kept_value>& value : record->values)
      for (const std::shared_ptr<followed_call>& call : value->followers) {
        const std::optional<std::uint64_t> after =
            call->running_after ? call->running_after : call->due_after;
        if (!after) continue;
        all.settled_at = std::min(all.settled_at, *after);
        if (const std::uint64_t rollout = value->shown_rollout()) {
          all.obstacles.push_back({rollout});
        } else if (!value->is_shadowed()) {
          // The follower may have skipped this value, because a candidate or an override hid it until now.
          all.settled_at = std::min(all.settled_at, std::max<std::uint64_t>(value->shown_revision(), 1) - 1);
        }
      }
  for (const local_candidate& candidate : candidates_)
    if (candidate.superseded)
      all.obstacles.push_back({.rollout = candidate.rollout, .superseded = true});
    else if (!candidate.refusal.empty())
      all.obstacles.push_back({candidate.rollout, candidate.refusal});
  for (const std::shared_ptr<kept_value>& value : with_candidate_)
    for (const failed_call& failed : failed_calls(*value))
      // A callback that hung before the rollout cannot take the candidate either.
      if (const std::uint64_t rollout = value->shown_rollout();
          rollout != 0 && (failed.hangs || failed.call->rollout == rollout))
        all.obstacles.push_back(
            {rollout, detail::quoted(whole_key(value->key->key), max_key_bytes) + ": " + failed.reason, false,
             failed.hangs});
  for (const auto& [key, declared] : declared_)
    if (std::optional<settings_report::deviation> one = deviation_of(key, declared))
      all.deviations.push_back(std::move(*one));
  return all;
}

}  // namespace detail

CONFMAN_DECL std::string settings::catalog(const process_options& process, std::string_view below) const {
  const auto wrong = [](std::error_code code, const std::string& what) {
    return failure_exception(failure(code, "settings::catalog(): " + what));
  };
  if (process.program.empty())
    throw wrong(errc::bad_option, "process.program is empty: a catalog needs the name of its program");
  if (const failure invalid = detail::validate_process(process)) throw wrong(invalid.code, invalid.what);
  if (!below.empty() && (!below.ends_with('/') || !detail::is_valid_key(below)))
    throw wrong(
        errc::bad_option,
        detail::quoted(below) + " is not a valid prefix: it must begin and end with '/', such as /prod/");
  std::string json = detail::catalog_json(detail::catalog_of(process, registry_->declarations(below)));
  if (const result<detail::program_catalog> parsed = detail::parse_catalog(json); !parsed)
    throw wrong(parsed.error().code, parsed.error().what);
  return json;
}

}  // namespace confman
