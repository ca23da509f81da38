#pragma once

#include <algorithm>
#include <condition_variable>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <new>
#include <utility>

#include "confman/api/map/limits.hpp"
#include "confman/detail/platform/fork_mark.hpp"
#include "confman/detail/platform/lost_threads.hpp"
#include "confman/detail/settings/impl/settings_queries.ipp"
#include "confman/detail/settings/impl/settings_registry.ipp"
#include "confman/detail/settings/setting_value.hpp"
#include "confman/detail/settings/settings_source.hpp"
#include "confman/settings/settings.hpp"
#include "confman/settings/subscription.hpp"

namespace confman {

namespace detail {

CONFMAN_DECL std::recursive_mutex& registry_mutex() {
  static std::recursive_mutex* const own = [] {
    keep_pins_in_forks();
    call_around_forks([] { registry_mutex().lock(); }, [] { registry_mutex().unlock(); },
                      // The thread has another id in the child, and can't unlock what it has locked here.
                      [] { ::new (&registry_mutex()) std::recursive_mutex; });
    return new std::recursive_mutex;
  }();
  return *own;
}

// --- declarations ---

CONFMAN_DECL std::shared_ptr<key_record> settings_registry::record_of(std::string_view key) {
  if (const auto known = records_.find(key); known != records_.end()) return known->second;
  auto record = std::make_shared<key_record>();
  record->key = key;
  records_.emplace(record->key, record);
  return record;
}

CONFMAN_DECL setting_value& settings_registry::declare(const setting_key& key, const declaration& what) {
  const lock guard(mutex_);
  const std::shared_ptr<key_record> record = record_of(key.text());
  record->secret = record->secret || what.secret;
  const std::string_view variable = what.environment ? what.environment : "";
  const bool lasting = lasting_ && key.is_literal();
  calls nobody;
  for (std::size_t i = 0; i < record->values.size(); ++i) {
    const std::shared_ptr<kept_value> there = record->values[i];
    if (there->type != what.type || there->variable != variable || !what.is_like(*there->value, what.details))
      continue;
    there->lasting = there->lasting || lasting;
    if (there->users++ == 0) {
      read_environment(*there);
      if (std::exchange(there->outdated, false)) refresh(*there, nobody);
      if (record->values.size() > 1 || there->ignored) report_faults(*there);
    }
    return *there->value;
  }
  const auto fresh = std::make_shared<kept_value>();
  fresh->value = what.make(what.details);
  fresh->value->kept = fresh.get();
  fresh->registry = shared_from_this();
  fresh->key = record;
  fresh->type = what.type;
  fresh->place = std::string(key.file()) + ":" + std::to_string(key.line());
  fresh->variable = variable;
  fresh->users = 1;
  fresh->lasting = lasting;
  fresh->shown = fresh->value->initial().get();
  read_environment(*fresh);
  refresh(*fresh, nobody);
  record->values.push_back(fresh);
  report_faults(*fresh);
  return *fresh->value;
}

CONFMAN_DECL void settings_registry::read_environment(kept_value& value) {
  if (value.variable.empty()) return;
  const char* const text = std::getenv(value.variable.c_str());
  std::string why;
  content read = text ? value.value->read(text, why) : nullptr;
  value.ignored.reset();
  if (text && !read) value.ignored.emplace(text, std::move(why));
  calls nobody;
  put(value, value.environment, std::move(read), nobody);
}

// --- what is wrong ---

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

CONFMAN_DECL std::vector<std::string> settings_registry::faults_of(const kept_value& value,
                                                                   audience to) const {
  std::vector<std::string> all;
  const key_record& record = *value.key;
  failure impossible = validate_key(record.key);
  if (!impossible && source_ != nullptr) impossible = source_->validate(record.key);
  if (impossible) all.push_back(value.place + ": " + impossible.what);
  const content initial = value.value->initial();
  if (const std::string why = value.value->refuse(*initial); !why.empty())
    all.push_back(value.place + ": the default of " + detail::quoted(record.key) +
                  (to == audience::log ? "" : ", " + record.brief(*value.value, *initial) + ",") +
                  " is refused by the setting's own rules: " + record.reason(why));
  if (value.ignored)
    all.push_back(value.place + ": the environment variable " + value.variable + " for the setting " +
                  detail::quoted(record.key) + " is ignored: " + record.describe(*value.ignored, to));
  // Skips unused values: their code may be in a plugin that is gone.
  const auto first = std::find_if(record.values.begin(), record.values.end(),
                                  [](const std::shared_ptr<kept_value>& one) { return one->users != 0; });
  if (first != record.values.end() && first->get() != &value) all.push_back(difference(**first, value, to));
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

CONFMAN_DECL void settings_registry::report_all_faults() {
  std::vector<std::shared_ptr<kept_value>> all;  // the user's functions may add some
  for (const auto& [key, record] : records_)
    all.insert(all.end(), record->values.begin(), record->values.end());
  for (const std::shared_ptr<kept_value>& value : all) report_faults(*value);
}

CONFMAN_DECL void settings_registry::release(const std::shared_ptr<kept_value>& value) noexcept {
  const std::shared_ptr<settings_registry> registry = value->registry;
  const std::shared_ptr<key_record> record = value->key;
  const lock guard(registry->mutex_);
  if (--value->users != 0) return;
  std::shared_ptr<kept_value> unused = value;
  if (value->lasting) {  // a default that differs from call to call must not fill the memory
    const auto is_unused = [](const std::shared_ptr<kept_value>& one) { return one->users == 0; };
    if (std::count_if(record->values.begin(), record->values.end(), is_unused) <= int{max_unused}) return;
    unused = *std::find_if(record->values.begin(), record->values.end(), is_unused);
  }
  record->values.erase(std::find(record->values.begin(), record->values.end(), unused));
  if (record->values.empty() && !record->text) registry->records_.erase(std::string_view(record->key));
}

// --- values ---

CONFMAN_DECL void settings_registry::show(kept_value& value, calls& to_call) {
  const content best = value.best();
  const pinnable* const before = std::exchange(value.shown, best.get());
  if (before == value.shown) return;
  value.value->show(*best);
  if (!value.value->same(*before, *best))
    to_call.insert(to_call.end(), value.followers.begin(), value.followers.end());
}

CONFMAN_DECL void settings_registry::put(kept_value& value, content& layer, content with, calls& to_call) {
  content old = std::exchange(layer, std::move(with));
  try {
    show(value, to_call);
  } catch (...) {  // readers have the new one already
    value.value->give_up(std::move(old));
    throw;
  }
  value.value->give_up(std::move(old));
}

CONFMAN_DECL void settings_registry::replicate(kept_value& value, std::optional<std::string_view> text,
                                               std::uint64_t revision, calls& to_call) {
  std::string why;
  content read = text ? value.value->read(*text, why) : nullptr;
  if (text && !read) {  // the last good one stays
    look_back(value, revision, to_call);
    const auto before = std::exchange(value.refused, refused_text(*text, std::move(why)));
    if (source_ != nullptr && value.refused != before) source_->tell(refusal(value, audience::log));
    return;
  }
  value.refused.reset();
  value.revision = revision;
  put(value, value.replicated, std::move(read), to_call);
}

CONFMAN_DECL void settings_registry::look_back(kept_value& value, std::uint64_t from, calls& to_call) {
  if (source_ == nullptr || origin_ == origin::own) return;
  const std::vector<change> past = source_->history(value.key->key);
  for (auto earlier = past.rbegin(); earlier != past.rend(); ++earlier) {
    if (earlier->revision() >= from) continue;
    if (earlier->revision() <= value.revision) return;
    std::string ignored;
    const bool erased = earlier->kind == change_kind::erase;
    content read = erased ? nullptr : value.value->read(earlier->entry.value(), ignored);
    if (!read && !erased) continue;
    value.revision = earlier->revision();
    return put(value, value.replicated, std::move(read), to_call);
  }
}

CONFMAN_DECL void settings_registry::refresh(kept_value& value, calls& to_call) {
  if (value.key->text) replicate(value, *value.key->text, 0, to_call);
  if (origin_ != origin::own) take_from(*source_->now(), value, to_call);
}

CONFMAN_DECL explanation settings_registry::explain(const kept_value& value) const {
  const lock guard(mutex_);
  const setting_layer layer = value.layer();
  return {value.key->masked(value.value->text(*value.best())), layer,
          layer == setting_layer::replicated ? value.revision : 0,
          value.refused ? value.key->describe(*value.refused, audience::caller) : ""};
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
  const std::string key = source_ != nullptr ? source_->whole_key(record.key) : record.key;
  return value.place + ": " + rejected + " was rejected for " + detail::quoted(key) + ": " +
         record.reason(value.refused->why) + ". " + in_use;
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
    const std::shared_ptr<key_record> record = record_of(key);
    record->text = text;
    for (std::size_t i = 0; i < record->values.size(); ++i) {
      const std::shared_ptr<kept_value> value = record->values[i];
      value->outdated = value->users == 0;
      if (value->outdated) continue;
      replicate(*value, text, 0, to_call);
      if (value->refused) refused = {errc::bad_value, refusal(*value, audience::caller)};
    }
  }
  run(to_call);
  return refused;
}

CONFMAN_DECL void settings_registry::begin_override(kept_value& value, const void* id, content with) {
  {
    const lock guard(mutex_);
    value.overrides.emplace_back(id, std::move(with));
    ++value.users;
  }
  try {
    calls to_call;
    {
      const lock guard(mutex_);
      show(value, to_call);
    }
    run(to_call);
  } catch (...) {  // then no destructor ends it
    detail::end_override(*value.value, id);
    throw;
  }
}

CONFMAN_DECL void settings_registry::end_override(kept_value& value, const void* id) noexcept {
  calls to_call;
  {
    const lock guard(mutex_);
    const auto own = std::find_if(value.overrides.begin(), value.overrides.end(),
                                  [&](const auto& one) { return one.first == id; });
    content old = std::move(own->second);
    value.overrides.erase(own);
    try {
      show(value, to_call);
    } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): readers have the value, followers wait
    }
    value.value->give_up(std::move(old));
  }
  run(to_call);
}

// --- followers ---

CONFMAN_DECL void followed_call::run_as(std::thread::id now) {
  std::unique_lock guard(mutex_);
  changed_ = true;
  if (caller_ != now && !caller_stayed_behind()) return;  // that thread calls once more
  caller_ = std::this_thread::get_id();
  process_ = fork_mark();
  std::exception_ptr thrown;
  while (changed_ && !ended_) {
    changed_ = false;
    guard.unlock();
    try {
      follower_->call();
    } catch (...) {
      thrown = std::current_exception();
    }
    guard.lock();
  }
  caller_ = {};
  returned_.notify_all();
  guard.unlock();
  if (thrown) std::rethrow_exception(thrown);
}

CONFMAN_DECL void followed_call::end() noexcept {
  std::unique_lock guard(mutex_);
  ended_ = true;
  if (caller_ == std::this_thread::get_id()) return;
  returned_.wait(guard, [this] { return caller_ == std::thread::id() || caller_stayed_behind(); });
}

CONFMAN_DECL void settings_registry::run(const calls& to_call) {
  for (const std::shared_ptr<followed_call>& call : to_call) {
    const kept_value& value = *call->of();
    std::optional<std::string> fault;
    try {
      call->run();
    } catch (...) {
      fault = one_line(what_was_thrown(), max_refusal_bytes);
    }
    const lock guard(mutex_);
    call->fault = std::move(fault);
    if (call->fault) report_faults(value);
  }
}

CONFMAN_DECL std::shared_ptr<followed_call> settings_registry::follow(
    kept_value& value, std::unique_ptr<setting_follower> follower) {
  auto call = std::make_shared<followed_call>(value.shared_from_this(), std::move(follower));
  const lock guard(mutex_);
  value.followers.push_back(call);
  ++value.users;
  return call;
}

CONFMAN_DECL void settings_registry::unfollow(const std::shared_ptr<followed_call>& call) noexcept {
  const std::shared_ptr<kept_value> value = call->of();
  {
    const lock guard(mutex_);
    value->followers.erase(std::find(value->followers.begin(), value->followers.end(), call));
  }
  call->end();  // without the lock: the function may need it to return
  release(value);
}

// --- a map ---

CONFMAN_DECL failure settings_registry::attach(const settings_source& source) {
  const lock guard(mutex_);
  if (source_ != nullptr)
    return {errc::bad_option, "these settings are already attached to a map: destroy that map first"};
  source_ = &source;
  return {};
}

CONFMAN_DECL void settings_registry::take_from(const settings_source::moment& now, kept_value& value,
                                               calls& to_call) {
  std::string_view text;
  std::uint64_t revision = 0;
  if (!is_valid_key(value.key->key)) return;  // behind a directory it might be another one's
  const bool there = now.find(value.key->key, text, revision);
  if (origin_ == origin::newer && (!there || revision <= value.revision)) return;
  if (there)
    replicate(value, text, revision, to_call);
  else
    replicate(value, std::nullopt, now.revision(), to_call);
}

CONFMAN_DECL void settings_registry::take_from(const settings_source::moment& now, const key_record& record,
                                               calls& to_call) {
  for (std::size_t i = 0; i < record.values.size(); ++i) {
    const std::shared_ptr<kept_value> value = record.values[i];
    value->outdated = value->users == 0;
    if (!value->outdated) take_from(now, *value, to_call);
  }
}

CONFMAN_DECL void settings_registry::take_from(const settings_source::moment& now, calls& to_call) {
  std::vector<std::shared_ptr<key_record>> all;  // the user's functions may add some
  all.reserve(records_.size());
  for (const auto& [key, record] : records_) all.push_back(record);
  for (const std::shared_ptr<key_record>& record : all) {
    if (origin_ == origin::source) record->text.reset();
    take_from(now, *record, to_call);
  }
}

CONFMAN_DECL setting_calls settings_registry::take_all(const settings_source* source) {
  calls to_call;
  const lock guard(mutex_);
  if (source == nullptr || source_ != source) return to_call;
  if (std::exchange(origin_, origin::source) == origin::own) report_all_faults();
  take_from(*source_->now(), to_call);
  return to_call;
}

CONFMAN_DECL setting_calls settings_registry::take_newer(const settings_source* source) {
  calls to_call;
  const lock guard(mutex_);
  if (source == nullptr || source_ != source || origin_ != origin::own) return to_call;
  origin_ = origin::newer;
  report_all_faults();
  take_from(*source_->now(), to_call);
  return to_call;
}

CONFMAN_DECL setting_calls settings_registry::take(const settings_source* source,
                                                   const std::vector<std::string_view>& keys) {
  calls to_call;
  const lock guard(mutex_);
  if (source == nullptr || source_ != source) return to_call;
  std::unique_ptr<settings_source::moment> now;
  for (const std::string_view key : keys) {
    const auto known = records_.find(key);
    if (known == records_.end()) continue;
    if (!now) now = source_->now();
    const std::shared_ptr<key_record> record = known->second;
    take_from(*now, *record, to_call);
  }
  return to_call;
}

CONFMAN_DECL void settings_registry::detach(const settings_source* source) noexcept {
  const lock guard(mutex_);
  if (source_ != source) return;
  source_ = nullptr;
  origin_ = origin::own;
  told_.clear();
}

CONFMAN_DECL std::string settings_registry::unattached_warning() const {
  const lock guard(mutex_);
  if (source_ != nullptr) return {};
  for (const auto& [key, record] : records_)
    for (const std::shared_ptr<kept_value>& value : record->values)
      if (value->users != 0)
        return value->place + ": the setting " + detail::quoted(key) +
               " is not attached to a map, so it keeps its default: call "
               "map.attach(confman::settings::of_process())";
  return {};
}

CONFMAN_DECL failure settings_binding::attach(const settings& to, const settings_source& source) {
  if (failure refused = to.registry_->attach(source)) return refused;
  registry_ = to.registry_;
  source_ = &source;
  return {};
}

CONFMAN_DECL setting_calls settings_binding::take_all() {
  return registry_ ? registry_->take_all(source_) : setting_calls();
}
CONFMAN_DECL setting_calls settings_binding::take_newer() {
  return registry_ ? registry_->take_newer(source_) : setting_calls();
}
CONFMAN_DECL setting_calls settings_binding::take(const std::vector<std::string_view>& keys) {
  return registry_ ? registry_->take(source_, keys) : setting_calls();
}
CONFMAN_DECL void settings_binding::call(const setting_calls& due) {
  if (!due.empty()) due.front()->of()->registry->run(due);
}
CONFMAN_DECL void settings_binding::end() noexcept {
  if (registry_) registry_->detach(source_);
}

CONFMAN_DECL bool settings_binding::leads_to(const setting_value& value) const noexcept {
  return value.kept->registry == registry_;
}

CONFMAN_DECL settings_registry& settings_binding::registry_of(const settings& which) noexcept {
  return *which.registry_;
}

CONFMAN_DECL std::string settings_binding::unattached_warning() {
  return registry_of(settings::of_process()).unattached_warning();
}

// --- what settings call ---

CONFMAN_DECL setting_value& declare(settings& in, const setting_key& key, const declaration& what) {
  return settings_binding::registry_of(in).declare(key, what);
}

CONFMAN_DECL void release(setting_value& value) noexcept {
  settings_registry::release(value.kept->shared_from_this());
}

CONFMAN_DECL explanation explain(const setting_value& value) {
  return value.kept->registry->explain(*value.kept);
}

CONFMAN_DECL std::string_view key_of(const setting_value& value) noexcept {
  return value.kept->key->key;
}

CONFMAN_DECL std::shared_ptr<const setting_value> keep(const setting_value& value) {
  return {value.kept->shared_from_this(), &value};
}

CONFMAN_DECL void begin_override(setting_value& value, const void* id, setting_value::content with) {
  value.kept->registry->begin_override(*value.kept, id, std::move(with));
}

CONFMAN_DECL void end_override(setting_value& value, const void* id) noexcept {
  const std::shared_ptr<kept_value> kept = value.kept->shared_from_this();
  kept->registry->end_override(*kept, id);
  settings_registry::release(kept);
}

CONFMAN_DECL subscription follow(setting_value& value, std::unique_ptr<setting_follower> follower) {
  const std::shared_ptr<followed_call> call = value.kept->registry->follow(*value.kept, std::move(follower));
  subscription own(call);  // before the call: what changes meanwhile is followed by another one
  call->run_first();
  return own;
}

CONFMAN_DECL void read_too_early() noexcept {
  std::fputs(
      "confman: a global variable's constructor read a global setting before the setting was constructed. "
      "Declare the setting as a static variable inside a function that returns it\n",
      stderr);
  std::fflush(stderr);
  std::abort();
}

}  // namespace detail

CONFMAN_DECL void subscription::cancel() noexcept {
  if (const std::shared_ptr<detail::followed_call> call = std::move(call_))
    call->of()->registry->unfollow(call);
  call_.reset();
}

CONFMAN_DECL settings::settings() : registry_(std::make_shared<detail::settings_registry>(false)) {}
CONFMAN_DECL settings::~settings() = default;

CONFMAN_DECL settings& settings::of_process() {
  static settings* const own = [] {
    auto* const made = new settings;
    made->registry_ = std::make_shared<detail::settings_registry>(true);
    return made;
  }();
  return *own;
}

CONFMAN_DECL failure settings::set(std::string_view key, std::string_view text) {
  return registry_->set(key, text);
}

}  // namespace confman
