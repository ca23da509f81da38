// These functions declare, override and release settings, and connect the public classes to the registry.
#pragma once

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <new>
#include <utility>

#include "confman/api/map/limits.hpp"
#include "confman/detail/platform/fork_mark.hpp"
#include "confman/detail/platform/lost_threads.hpp"
#include "confman/detail/settings/impl/settings_callbacks.ipp"
#include "confman/detail/settings/impl/settings_candidates.ipp"
#include "confman/detail/settings/impl/settings_problems.ipp"
#include "confman/detail/settings/impl/settings_queries.ipp"
#include "confman/detail/settings/impl/settings_reports.ipp"
#include "confman/detail/settings/impl/settings_updates.ipp"
#include "confman/detail/settings/library_copy.hpp"
#include "confman/detail/settings/setting_value.hpp"
#include "confman/detail/settings/settings_registry.hpp"
#include "confman/detail/settings/settings_source.hpp"
#include "confman/settings/settings.hpp"
#include "confman/settings/subscription.hpp"

namespace confman {

namespace detail {

CONFMAN_DECL std::recursive_mutex& registry_mutex() {
  if (const library_copy* const program = program_copy()) return program->mutex();
  static std::recursive_mutex* const own = [] {
    keep_pins_in_forks();
    call_around_forks([] { registry_mutex().lock(); }, [] { registry_mutex().unlock(); },
                      // The thread has another id in the child, and can't unlock what it has locked here.
                      [] { ::new (&registry_mutex()) std::recursive_mutex; });
    return new std::recursive_mutex;
  }();
  return *own;
}

CONFMAN_DECL process_settings& settings_in_process() {
  if (const library_copy* const program = program_copy()) return program->process();
  static auto* const own = new process_settings;
  return *own;
}

CONFMAN_DECL settings_registry::settings_registry(bool lasting) : lasting_(lasting) {
  const lock guard(mutex_);
  process_.registries.insert(this);
}

CONFMAN_DECL settings_registry::~settings_registry() {
  const lock guard(mutex_);
  process_.registries.erase(this);
}

// --- declarations ---

CONFMAN_DECL std::shared_ptr<key_record> settings_registry::record_of(std::string_view key) {
  if (const auto known = records_.find(key); known != records_.end()) {
    end_idle(*known->second);
    return known->second;
  }
  auto record = std::make_shared<key_record>();
  record->key = key;
  records_.emplace(record->key, record);
  return record;
}

CONFMAN_DECL settings_registry::records settings_registry::records_over(std::string_view key) const {
  records all;
  for (std::size_t end = key.size(); end != 0 && end != std::string_view::npos; end = key.rfind('/', end - 1))
    if (const auto known = records_.find(key.substr(0, end)); known != records_.end())
      all.push_back(known->second);
  return all;
}

CONFMAN_DECL void settings_registry::end_idle(key_record& record) noexcept {
  if (!record.node.empty()) return;
  record.node.splice(record.node.end(), idle_, record.position);
  idle_bytes_ -= std::exchange(record.idle_bytes, 0);
}

CONFMAN_DECL void settings_registry::keep_idle(key_record& record) noexcept {
  const auto forget = [this](key_record& old) {
    end_idle(old);
    count_refusal(old, false);
    const auto known = records_.find(old.key);
    if (known != records_.end() && known->second.get() == &old) records_.erase(known);
  };
  if (record.inputs.bytes() == 0 && record.told_refusals.empty() && record.told_ignored.empty())
    return forget(record);
  if (!record.node.empty()) idle_.splice(idle_.end(), record.node);
  idle_bytes_ -= record.idle_bytes;
  record.idle_bytes = sizeof(key_record) + record.key.size() + record.inputs.bytes() + record.refusal.size() +
                      record.told_refusals.size() * max_refusal_bytes + record.told_ignored.size() * 64;
  idle_bytes_ += record.idle_bytes;
  while (idle_bytes_ > max_idle_bytes) forget(*idle_.front());
}

CONFMAN_DECL setting_value& settings_registry::declare(const setting_key& key, const declaration& what) {
  const lock guard(mutex_);
  const std::shared_ptr<key_record> record = record_of(key.text());
  record->secret = record->secret || what.secret;
  const std::string_view variable = what.environment ? what.environment : "";
  // A declaration without a line comes from the C API or a flag. It is never read after it is freed.
  const bool lasting = lasting_ && key.is_literal() && key.line() != 0;
  record->remembers = record->remembers || !lasting;
  if (what.secret) record->refusal.clear();
  if (lasting_ && is_forgotten())
    for (const auto& [map, check_unattached] : process_.maps) check_unattached();
  calls nobody;
  for (std::size_t i = 0; i < record->values.size(); ++i) {
    const std::shared_ptr<kept_value> there = record->values[i];
    if (there->type != what.type || there->variable != variable || !what.is_like(*there->value, what.details))
      continue;
    there->lasting = there->lasting || lasting;
    there->literal = there->literal || key.is_literal();
    (void)there->value->annotate(what);
    if (there->users++ == 0) {
      read_environment(*there);
      if (std::exchange(there->outdated, false)) {
        refresh(*there, nobody);
        if (source_ != nullptr) report_ignored(*current(), *record);
      }
      join_candidates(*there);
      if (record->values.size() > 1 || !variable.empty()) report_faults(*there);
    }
    if (reports_) note_declaration(*there, what);
    return *there->value;
  }
  const auto fresh = std::make_shared<kept_value>();
  fresh->value = what.make(what.details);
  fresh->value->kept = fresh.get();
  fresh->registry = shared_from_this();
  fresh->key = record;
  fresh->type = what.type;
  fresh->place = key.file() + (key.line() == 0 ? "" : ":" + std::to_string(key.line()));
  fresh->variable = variable;
  fresh->users = 1;
  fresh->lasting = lasting;
  fresh->dynamic = !key.is_literal();
  fresh->literal = key.is_literal();
  (void)fresh->value->annotate(what);
  record->takes_keys = record->takes_keys || fresh->value->takes_keys();
  fresh->shown = fresh->value->initial().get();
  read_environment(*fresh);
  refresh(*fresh, nobody);
  record->values.push_back(fresh);
  join_candidates(*fresh);
  if (reports_) note_declaration(*fresh, what);
  report_faults(*fresh);
  if (source_ != nullptr) report_ignored(*current(), *record);
  return *fresh->value;
}

CONFMAN_DECL void settings_registry::read_environment(kept_value& value) {
  if (value.variable.empty()) return;
  const char* const text = std::getenv(value.variable.c_str());
  std::string why;
  content read = text ? value.value->read(text, why) : nullptr;
  value.ignored.reset();
  value.unknown_in_environment.clear();
  if (text && read) value.unknown_in_environment = value.value->unknown_fields(*read, text);
  if (text && !read) value.ignored.emplace(text, std::move(why));
  calls nobody;
  put(value, value.environment, std::move(read), nobody);
}

CONFMAN_DECL void settings_registry::release(const std::shared_ptr<kept_value>& value) noexcept {
  const std::shared_ptr<settings_registry> registry = value->registry;
  const std::shared_ptr<key_record> record = value->key;
  const lock guard(registry->mutex_);
  if (--value->users != 0) return;
  calls nobody;
  if (value->candidate.rollout != 0) registry->put_candidate(*value, {}, nobody);
  std::shared_ptr<kept_value> unused = value;
  if (value->lasting) {  // a default that differs from call to call must not fill the memory
    const auto is_unused = [](const std::shared_ptr<kept_value>& one) { return one->users == 0; };
    if (std::count_if(record->values.begin(), record->values.end(), is_unused) <= int{max_unused}) return;
    unused = *std::find_if(record->values.begin(), record->values.end(), is_unused);
  }
  record->values.erase(std::find(record->values.begin(), record->values.end(), unused));
  if (record->values.empty()) registry->keep_idle(*record);
}

// --- values ---

CONFMAN_DECL void settings_registry::show(kept_value& value, calls& to_call) {
  const content best = value.best();
  const pinnable* const before = std::exchange(value.shown, best.get());
  if (before == value.shown) return;
  value.value->show(*best);
  if (value.value->same(*before, *best)) return;
  if (reports_) report_unapplied();
  for (const std::shared_ptr<followed_call>& call : value.followers) {
    if (!call->is_deferred()) {
      to_call.push_back(call);
    } else if (!call->is_queued) {
      deferred_.push_back(call);
      has_deferred_ = call->is_queued = true;
    }
    if (reports_ && call->delays_use && !call->due_after) call->due_after = taken_at_;
  }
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

CONFMAN_DECL explanation settings_registry::explain(const kept_value& value) const {
  const lock guard(mutex_);
  std::string text = value.key->masked(value.value->text(*value.best()));
  if (const std::uint64_t rollout = value.shown_rollout())
    text += " (candidate of rollout " + std::to_string(rollout) + ")";
  return {std::move(text), value.layer(), value.shown_revision(),
          value.refused ? value.key->describe(*value.refused, audience::caller) : ""};
}

CONFMAN_DECL void settings_registry::begin_override(kept_value& value, const void* id, content with) {
  {
    const lock guard(mutex_);
    value.overrides.emplace_back(id, std::move(with));
    ++value.users;
    notify();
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
    notify();
    try {
      show(value, to_call);
    } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): readers have the value, followers wait
    }
    retire(std::move(old));  // It must not stay, because its code may be in a plugin that is about to go.
  }
  run(to_call);
}

// --- a map ---

CONFMAN_DECL failure settings_binding::attach(const settings& to, const settings_source& source) {
  if (failure refused = to.registry_->attach(source)) return refused;
  registry_ = to.registry_;
  source_ = &source;
  return {};
}

CONFMAN_DECL setting_calls settings_binding::take_all(bool after_gap) {
  return registry_ ? registry_->take_all(source_, after_gap) : setting_calls();
}
CONFMAN_DECL setting_calls settings_binding::take_newer() {
  return registry_ ? registry_->take_newer(source_) : setting_calls();
}
CONFMAN_DECL setting_calls settings_binding::take(const std::vector<std::string_view>& keys,
                                                  std::uint64_t through) {
  return registry_ ? registry_->take(source_, keys, through) : setting_calls();
}
CONFMAN_DECL void settings_binding::call(const setting_calls& due) {
  if (!due.empty()) due.front()->of()->registry->run(due);
}
CONFMAN_DECL void settings_binding::report_hung(const followed_call& call) {
  call.of()->registry->report_hung(call);
}
CONFMAN_DECL setting_calls settings_binding::end() noexcept {
  return registry_ ? registry_->detach(source_) : setting_calls();
}

CONFMAN_DECL void settings_binding::begin_reports() {
  registry_->begin_reports(source_);
}
CONFMAN_DECL settings_report settings_binding::report() const {
  return registry_->report(source_);
}
CONFMAN_DECL std::vector<setting_declaration> settings_binding::declarations() const {
  return registry_->declarations({});
}
CONFMAN_DECL key_reading settings_binding::reading_of(std::string_view whole_key) const {
  return registry_->reading_of(source_, whole_key);
}
CONFMAN_DECL std::string settings_binding::check(const setting_candidate& candidate, bool is_trial) const {
  return registry_->check_candidate(source_, candidate, is_trial);
}
CONFMAN_DECL std::string settings_binding::check_again() const {
  return registry_->check_again(source_);
}
CONFMAN_DECL setting_calls settings_binding::use(const std::vector<setting_candidate>& candidates) {
  return registry_->use_candidates(source_, candidates);
}

CONFMAN_DECL bool settings_binding::leads_to(const setting_value& value) const noexcept {
  return value.kept->registry == registry_;
}

CONFMAN_DECL settings_registry& settings_binding::registry_of(const settings& which) noexcept {
  return *which.registry_;
}

CONFMAN_DECL void settings_binding::map_started(const void* map, std::function<void()> check) {
  const std::lock_guard lock(registry_mutex());
  const auto added = settings_in_process().maps.emplace(map, std::move(check)).first;
  if (!unattached_warning(true).empty()) added->second();
}

CONFMAN_DECL void settings_binding::map_ended(const void* map) noexcept {
  const std::lock_guard lock(registry_mutex());
  settings_in_process().maps.erase(map);
}

CONFMAN_DECL std::string settings_binding::unattached_warning(bool of_any_object) {
  return settings_registry::unattached_warning(of_any_object);
}

// --- what settings call ---

CONFMAN_DECL std::string what_was_thrown() {
  try {
    throw;
  } catch (const std::exception& thrown) {
    return thrown.what();
  } catch (...) {
    return "an unknown exception";
  }
}

CONFMAN_DECL bool run_user_code(const visitor_ref<>& work, const char* what, std::string& why) {
  try {
    return work();
  } catch (...) {
    why = what + what_was_thrown();
    return false;
  }
}

CONFMAN_DECL setting_value& declare(settings& in, const setting_key& key, const declaration& what) {
  return settings_binding::registry_of(in).declare(key, what);
}

CONFMAN_DECL void release(setting_value& value) noexcept {
  settings_registry::release(value.kept->shared_from_this());
}

CONFMAN_DECL explanation explain(const setting_value& value) {
  return value.kept->registry->explain(*value.kept);
}

CONFMAN_DECL void read_together(std::span<const setting_value* const> values,
                                std::span<setting_value::content> read) {
  settings_registry::read_together(values, read);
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
  value.kept->registry->catch_up();
  const std::shared_ptr<followed_call> call = value.kept->registry->follow(*value.kept, std::move(follower));
  subscription own(call);  // before the call: what changes meanwhile is followed by another one
  call->run_first();
  return own;
}

CONFMAN_DECL void run_deferred(settings& in) {
  settings_binding::registry_of(in).run_deferred();
}

CONFMAN_DECL void report_early_reads(settings& in) {
  settings_binding::registry_of(in).report_early_reads();
}

CONFMAN_DECL void count_as_used(const subscription& deferred) {
  deferred.call_->of()->registry->count_as_used(*deferred.call_);
}

CONFMAN_DECL setting_handle::setting_handle(setting_value& value) : value_(&value) {
  const std::lock_guard lock(registry_mutex());
  next_ = std::exchange(first_, this);
  if (next_ != nullptr) next_->previous_ = this;
}

CONFMAN_DECL setting_handle::~setting_handle() {
  {
    const std::lock_guard lock(registry_mutex());
    (previous_ != nullptr ? previous_->next_ : first_) = next_;
    if (next_ != nullptr) next_->previous_ = previous_;
  }
  release(*value_);
}

CONFMAN_DECL void setting_handle::divert_reads(void (*tell)() noexcept) noexcept {
  on_read_ = tell;
  for (const setting_handle* each = first_; each != nullptr; each = each->next_) each->current_ = nullptr;
}

CONFMAN_DECL setting_value& setting_handle::read_slowly() const noexcept {
  if (!get().was_read.load(std::memory_order_relaxed)) value_->was_read = true;
  current_.store(value_, std::memory_order_relaxed);
  // Each dynamic setting takes this path, so its threads must not write to a shared cache line.
  if (on_read_.load(std::memory_order_relaxed) != nullptr)
    if (const auto tell = on_read_.exchange(nullptr)) tell();
  return *value_;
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
  detail::note_use_of_process();
  if (const detail::library_copy* const program = detail::program_copy()) return program->of_process();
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
