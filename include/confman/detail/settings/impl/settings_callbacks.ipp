// These functions call the callbacks of settings, and keep updates from changing the values during a call.
#pragma once

#include <algorithm>
#include <exception>
#include <memory>
#include <mutex>
#include <new>
#include <thread>
#include <utility>

#include "confman/detail/platform/host_sanitizer.hpp"
#include "confman/detail/settings/settings_registry.hpp"

namespace confman::detail {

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
      of_->registry->enter(*this);
      const shown_to_sanitizer users_code;
      follower_->call();
    } catch (...) {
      thrown = std::current_exception();
    }
    of_->registry->leave(*this, thrown != nullptr);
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
    if (!fault) continue;
    call->fault = std::move(fault);
    call->running_after.reset();
    notify();
    report_faults(value);
  }
}

CONFMAN_DECL void settings_registry::run_deferred() {
  if (!awaits_application_.load(std::memory_order_relaxed)) awaits_application_ = true;
  if (!has_deferred_.load(std::memory_order_relaxed)) return;
  const lock guard(mutex_);
  // The end of a call can apply a waiting update, whose other values must follow before the caller continues.
  while (has_deferred_.exchange(false)) {
    calls due;
    for (const std::weak_ptr<followed_call>& each : std::exchange(deferred_, {}))
      if (std::shared_ptr<followed_call> call = each.lock())
        due.emplace_back(std::move(call))->is_queued = false;
    run(due);
  }
}

CONFMAN_DECL void settings_registry::count_as_used(followed_call& call) {
  const lock guard(mutex_);
  call.delays_use = false;
  call.due_after.reset();
  notify();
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
    notify();
  }
  call->end();  // without the lock: the function may need it to return
  release(value);
}

CONFMAN_DECL void settings_registry::enter(followed_call& call) {
  const lock guard(mutex_);
  const std::optional<std::uint64_t> due = std::exchange(call.due_after, std::nullopt);
  if (!call.running_after) call.running_after = due;
  call.rollout = call.of()->shown_rollout();
  call.revision = call.of()->shown_revision();
  notify();
  if (const callback_clock* const time = clock())
    running_.push_back({&call, std::this_thread::get_id(), time->now() + hung_callback_limit});
}

CONFMAN_DECL void settings_registry::leave(followed_call& call, bool threw) noexcept {
  const lock guard(mutex_);
  // A report must not show a change as handled before run() has recorded the exception.
  if (!threw) {
    call.running_after.reset();
    call.fault.reset();
  }
  notify();
  std::erase_if(running_, [&](const running_callback& running) { return running.call == &call; });
  callback_clock* const time = waiting_.empty() ? nullptr : clock();
  if (time == nullptr) return;
  // This thread applies the updates itself, because it may enter the next callback before their threads wake.
  try {
    for (const std::shared_ptr<waiting_update>& next : std::vector(waiting_)) {
      if (next->done || held_until(next->thread) > time->now()) continue;
      next->apply(next->due);
      next->done = true;
    }
  } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): the waiting thread tries again
  }
  time->wake();
}

CONFMAN_DECL settings_registry::time_point settings_registry::held_until(
    std::thread::id updater) const noexcept {
  time_point until = time_point::min();
  for (const running_callback& running : running_)
    if (running.thread != updater && !running.reported) until = std::max(until, running.hangs_at);
  return until;
}

CONFMAN_DECL setting_calls settings_registry::update(const settings_source* source,
                                                     std::function<void(calls&)> apply) {
  std::unique_lock guard(mutex_);
  if (source == nullptr || source_ != source) return {};
  const auto own = std::make_shared<waiting_update>(waiting_update{std::move(apply)});
  if (callback_clock* const time = running_.empty() ? nullptr : clock()) {
    // Callbacks that overlap on several threads must not delay the update for ever.
    const time_point latest = time->now() + hung_callback_limit;
    waiting_.push_back(own);
    while (!own->done && source_ == source) {
      const time_point until = std::min(held_until(own->thread), latest);
      if (until <= time->now()) break;
      time->wait(guard, until);
    }
    std::erase(waiting_, own);
    if (source_ != source) return std::move(own->due);  // The clock may be gone with its source.
    for (running_callback& running : running_)
      if (running.hangs_at <= time->now()) report_hung(running);
  }
  if (!own->done) own->apply(own->due);
  notify();
  return std::move(own->due);
}

CONFMAN_DECL void settings_registry::report_hung(const followed_call& call) {
  const lock guard(mutex_);
  for (running_callback& running : running_)
    if (running.call == &call) report_hung(running);
}

CONFMAN_DECL void settings_registry::report_hung(running_callback& running) {
  if (source_ != nullptr && !std::exchange(running.reported, true))
    source_->tell(hung_message(*running.call));
}

}  // namespace confman::detail
