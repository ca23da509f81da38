#pragma once

#include <mutex>
#include <utility>

#include "confman/detail/features/config_map_attached.hpp"
#include "confman/detail/features/config_map_settings.hpp"

namespace confman::detail {

CONFMAN_DECL failure settings_of_map::add(const std::shared_ptr<attached_settings>& fresh,
                                          const settings& to) {
  if (failure refused = fresh->attach(to)) return refused;
  const std::lock_guard lock(mutex_);
  all_.push_back(fresh);
  any_.store(true, std::memory_order_release);
  if (begun_) fresh->begin();
  return {};
}

CONFMAN_DECL void settings_of_map::begin(any_node& node) {
  const std::lock_guard lock(mutex_);
  if (std::exchange(begun_, true)) return;
  for (const auto& one : all_) one->begin();
  if (!all_.empty() || settings_binding::unattached_warning().empty()) return;
  // There is time to attach them until the member has caught up.
  node.when_ready(*new ready_callback(node.executor(), [events = events_](std::error_code code) {
    const std::string forgotten = code ? "" : settings_binding::unattached_warning();
    if (!forgotten.empty()) events->report(failure(errc::bad_option, forgotten));
  }));
}

CONFMAN_DECL void settings_of_map::follow() {
  const std::lock_guard lock(mutex_);
  for (const auto& one : all_) one->follow();
}

CONFMAN_DECL void settings_of_map::end() noexcept {
  const std::lock_guard lock(mutex_);
  for (const auto& one : all_) one->end();
}

CONFMAN_DECL result<std::string> settings_of_map::key_of(const setting_value& value) const {
  const std::string_view key = detail::key_of(value);
  if (failure impossible = validate_key(key)) return impossible;
  const std::lock_guard lock(mutex_);
  for (const auto& one : all_)
    if (one->leads_to(value)) return one->whole_key(key);
  return failure(errc::bad_option, "the setting " + quoted(key) +
                                       " is not attached to this map: call attach() with its `settings` "
                                       "object before you write the setting");
}

CONFMAN_DECL void settings_of_map::detach_after_fork() noexcept {
  for (const auto& one : all_) one->detach_after_fork();
}

}  // namespace confman::detail
