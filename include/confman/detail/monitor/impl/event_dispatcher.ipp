#pragma once

#include <algorithm>
#include <asio/io_context.hpp>

#include "confman/detail/async/application_post.hpp"
#include "confman/detail/monitor/event_dispatcher.hpp"

namespace confman::detail {

CONFMAN_DECL void event_dispatcher::add(item&& next) {
  counts_.count(next.what);
  if (!on_log_ && !(next.is_failure && on_event_)) return;
  next.what.what = one_line(std::move(next.what.what));
  const std::lock_guard lock(mutex_);
  if (silenced_ || (next.is_failure ? failures_ : waiting_.size()) >= max_waiting) return;
  waiting_.push_back(std::move(next));
  if (waiting_.back().is_failure) ++failures_;
  if (!scheduled_) schedule();
}

CONFMAN_DECL void event_dispatcher::add_to(metrics& m) const {
  counts_.add_to(m);
  const std::lock_guard lock(mutex_);
  m.queues[static_cast<std::size_t>(queue_kind::events)] = {std::min(waiting_.size(), max_waiting),
                                                            max_waiting};
}

CONFMAN_DECL bool event_dispatcher::logs_elsewhere() const noexcept {
  const auto* const context = executor_.target<asio::io_context::executor_type>();
  return on_log_ && context && !context->running_in_this_thread();
}

CONFMAN_DECL void event_dispatcher::log_only() noexcept {
  const std::lock_guard lock(mutex_);
  log_only_ = true;
}

CONFMAN_DECL void event_dispatcher::flush(std::chrono::milliseconds limit) {
  std::unique_lock lock(mutex_);
  returned_.wait_for(lock, limit, [this] { return !scheduled_; });
}

CONFMAN_DECL void event_dispatcher::silence() noexcept {
  const std::lock_guard lock(mutex_);
  silenced_ = log_only_ = true;
  waiting_.clear();
  failures_ = 0;
}

CONFMAN_DECL void event_dispatcher::wait_for_last() {
  std::unique_lock lock(mutex_);
  if (caller_ != std::this_thread::get_id())
    returned_.wait(lock, [this] { return caller_ == std::thread::id(); });
}

CONFMAN_DECL void event_dispatcher::schedule() {
  scheduled_ = post_to_application(executor_, [self = shared_from_this()] { self->deliver(); });
}

CONFMAN_DECL void event_dispatcher::deliver() {
  std::unique_lock lock(mutex_);
  scheduled_ = !waiting_.empty();  // It stays set during the callbacks, so the next event waits.
  if (!scheduled_) return;
  item next = std::move(waiting_.front());
  waiting_.pop_front();
  if (next.is_failure) --failures_;
  caller_ = std::this_thread::get_id();
  const auto call = [&lock](const auto& function, const auto& what) {
    lock.unlock();
    try {
      function(what);
    } catch (...) {  // NOLINT(bugprone-empty-catch): see the class
    }
    lock.lock();
  };
  // The log comes first, since on_event may end the process.
  if (on_log_) call(on_log_, next.what);
  if (on_event_ && next.is_failure && !log_only_)
    call(on_event_, failure(next.what.code, std::move(next.what.what)));
  caller_ = {};
  scheduled_ = false;
  if (!waiting_.empty()) schedule();
  returned_.notify_all();
}

}  // namespace confman::detail
