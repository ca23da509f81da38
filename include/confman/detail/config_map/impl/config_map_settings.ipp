#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/config_map/config_map_attached.hpp"
#include "confman/detail/config_map/config_map_settings.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/detail/process/process_agent.hpp"

namespace confman::detail {

CONFMAN_DECL void settings_of_map::report_process(const process_options& options, process_host host,
                                                  const std::shared_ptr<any_node>& node,
                                                  std::shared_ptr<void> context) {
  if (options.program.empty()) return;
  const std::lock_guard lock(mutex_);
  if (!threads_) threads_ = std::make_shared<setting_threads>(node->executor(), context != nullptr, events_);
  // The executor's context must outlive setting_threads, so the functions hold it too.
  const auto both = std::make_shared<std::pair<std::shared_ptr<void>, std::shared_ptr<setting_threads>>>(
      std::move(context), threads_);
  process_agent::outlets out{[both](const setting_calls& due) { both->second->call(due); },
                             [both](std::string problem) { both->second->report(std::move(problem)); },
                             [node] { return node->stops(); }};
  agent_ = std::make_shared<process_agent>(options, std::move(host), std::move(out),
                                           std::shared_ptr<const map_reader>(node, &node->map()));
  reports_.store(true, std::memory_order_release);
  for (const auto& one : all_) one->report_to(agent_);
}

CONFMAN_DECL void settings_of_map::report_again() noexcept {
  if (reports_.load(std::memory_order_acquire)) agent_->on_settings_change();
}

CONFMAN_DECL void settings_of_map::leave(bool by_exception) noexcept {
  if (reports_.load(std::memory_order_acquire))
    agent_->leave(by_exception ? fleet::ending::exception : fleet::ending::stop);
}

CONFMAN_DECL void settings_of_map::await_start_test(std::chrono::milliseconds limit) {
  if (reports_.load(std::memory_order_acquire)) agent_->await_start_test(limit);
}

CONFMAN_DECL void settings_of_map::resume(any_node& node) {
  paused_ = false;
  begin(node);
  node.ready() ? follow() : fall_back();
}

CONFMAN_DECL failure settings_of_map::add(const settings& which, std::string_view below,
                                          const std::shared_ptr<any_node>& node,
                                          std::shared_ptr<void> context, std::chrono::milliseconds limit) {
  const std::lock_guard lock(mutex_);
  if (ended_) return {errc::stopped, "attach(): the map is being destroyed"};
  if (!threads_) threads_ = std::make_shared<setting_threads>(node->executor(), context != nullptr, events_);
  const auto fresh = std::make_shared<attached_settings>(node, threads_, std::move(context), check_key_,
                                                         below, limit, refused_);
  if (failure refused = fresh->attach(which)) return refused;
  all_.push_back(fresh);
  any_.store(true, std::memory_order_release);
  if (agent_) fresh->report_to(agent_);
  if (begun_) fresh->begin();
  return {};
}

CONFMAN_DECL void settings_of_map::begin(any_node& node) {
  const std::lock_guard lock(mutex_);
  if (ended_ || paused_ || std::exchange(begun_, true)) return;
  for (const auto& one : all_) one->begin();
  if (node.forked()) return;
  settings_binding::map_started(this, [this, &node] { check_unattached(node); });
  if (!agent_) return;
  agent_->begin();
  node.when_ready(*new ready_callback(node.executor(), [weak = weak_from_this()](std::error_code code) {
    if (const auto self = code ? nullptr : weak.lock()) self->follow();
  }));
}

CONFMAN_DECL void settings_of_map::check_unattached(any_node& node) {
  if (node.forked() || warned_ || checking_.exchange(true)) return;
  node.when_ready(*new ready_callback(node.executor(), [weak = weak_from_this()](std::error_code code) {
    const auto self = code ? nullptr : weak.lock();
    if (!self) return;
    self->checking_ = false;
    // If this map has settings, the program knows attach(), and its other groups may be meant for other maps.
    const std::string forgotten = settings_binding::unattached_warning(!self->any());
    if (!forgotten.empty() && !self->warned_.exchange(true))
      self->events_->report(failure(errc::bad_option, forgotten));
  }));
}

CONFMAN_DECL std::vector<std::shared_ptr<attached_settings>> settings_of_map::copy_all() const {
  const std::lock_guard lock(mutex_);
  return all_;
}

CONFMAN_DECL void settings_of_map::follow() {
  if (paused_) return;
  for (const auto& one : copy_all()) one->follow();
  if (reports_.load(std::memory_order_acquire)) agent_->on_ready();
}

CONFMAN_DECL void settings_of_map::fall_back() {
  if (paused_) return;
  for (const auto& one : copy_all()) one->fall_back();
}

CONFMAN_DECL void settings_of_map::end() noexcept {
  const std::lock_guard lock(mutex_);
  ended_ = true;
  if (agent_) agent_->end();
  if (begun_) settings_binding::map_ended(this);
  for (const auto& one : all_) one->end();
  if (threads_) threads_->end();
}

CONFMAN_DECL void settings_of_map::finish() {
  if (agent_) agent_->finish();
  if (threads_) threads_->finish();
}

CONFMAN_DECL failure settings_of_map::check(std::string_view items) const {
  std::vector<std::map<std::string_view, std::optional<std::string_view>>> branches(1);
  transaction_item item;
  for (transaction_reader reader(items); reader.next(item);) {
    if (item.kind == item_kind::otherwise) branches.emplace_back();
    if (item.kind == item_kind::put) branches.back()[item.key] = item.value;
    if (item.kind == item_kind::erase) branches.back()[item.key].reset();
  }
  for (const auto& branch : branches) {
    setting_candidate changes;
    for (const auto& [key, value] : branch)
      changes.keys.push_back({std::string(key), std::optional<std::string>(value), 0});
    for (const auto& one : copy_all())
      if (std::string why = one->check(changes); !why.empty()) return {errc::bad_value, std::move(why)};
  }
  return {};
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
  settings_binding::map_ended(this);
  for (const auto& one : all_) one->detach_after_fork();
}

}  // namespace confman::detail
