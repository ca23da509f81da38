// The way of all events to on_log and on_event, whether the node reports them or settings that follow the
// map.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>
#include <variant>

#include "confman/detail/monitor/event_kinds.hpp"
#include "confman/error.hpp"
#include "confman/options.hpp"

namespace confman::detail {

// Calls on_log and on_event on the thread that reports, one call at a time, in their order, without a lock:
// an event that comes during a call is the next one on that call's thread. Thread safety: any thread, but for
// guard().
class event_gate {
 public:
  // The options with an on_log and an on_event that go through `gate`. Once.
  [[nodiscard]] static options guard(const std::shared_ptr<event_gate>& gate, options o) {
    if (o.on_log) gate->on_log_ = std::exchange(o.on_log, [gate](const event& what) { gate->pass(what); });
    if (o.on_event)
      gate->on_event_ = std::exchange(o.on_event, [gate](const failure& what) { gate->pass(what); });
    return o;
  }

  // A failure that doesn't come from the node, for both. Called where they may run.
  void report(const failure& what) {
    event logged = event_of(event_source::application, what);
    counts_.count(logged);
    if (on_log_) pass(std::move(logged));
    if (on_event_) pass(what);
  }
  // The same for a mistake in a call of the host. A host may make such calls for its own users, who must not
  // be able to fill its log.
  void report_mistake(failure what) {
    const std::size_t count = ++mistakes_;
    if (count == max_mistakes) what.what += " (further usage errors on this map are not reported)";
    if (count <= max_mistakes) report(what);
  }
  // Of report(); the node counts its own.
  [[nodiscard]] const event_counts& counts() const noexcept { return counts_; }

  // No call begins after this, and none runs on another thread.
  void close() {
    std::unique_lock lock(mutex_);
    closed_ = true;
    waiting_.clear();
    if (caller_ != std::this_thread::get_id())
      returned_.wait(lock, [this] { return caller_ == std::thread::id(); });
  }

 private:
  static constexpr std::size_t max_waiting = 1024;  // for each of the two functions
  static constexpr std::size_t max_mistakes = 100;
  using call = std::variant<event, failure>;

  // Dropped after close(), and while max_waiting such calls wait.
  void pass(call what) {
    std::visit([](auto& told) { told.what = one_line(std::move(told.what)); }, what);
    std::unique_lock lock(mutex_);
    if (closed_ || waiting_for_[what.index()] >= max_waiting) return;
    waiting_.push_back(std::move(what));
    ++waiting_for_[waiting_.back().index()];
    if (caller_ != std::thread::id()) return;
    caller_ = std::this_thread::get_id();
    while (!waiting_.empty()) {
      const call next = std::move(waiting_.front());
      waiting_.pop_front();
      --waiting_for_[next.index()];
      lock.unlock();
      try {
        if (const event* const logged = std::get_if<event>(&next))
          on_log_(*logged);
        else
          on_event_(std::get<failure>(next));
      } catch (...) {  // NOLINT(bugprone-empty-catch): an event that couldn't be logged stops nobody
      }
      lock.lock();
    }
    caller_ = {};
    returned_.notify_all();
  }

  std::function<void(const event&)> on_log_;  // both are set before the map has any other thread
  std::function<void(const failure&)> on_event_;
  event_counts counts_;
  std::atomic<std::size_t> mistakes_{0};
  std::mutex mutex_;  // guards everything below; never held during a call
  std::condition_variable returned_;
  std::deque<call> waiting_;
  std::size_t waiting_for_[std::variant_size_v<call>] = {};
  std::thread::id caller_;  // the thread that is in a call
  bool closed_ = false;
};

}  // namespace confman::detail
