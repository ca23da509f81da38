// Delivers the events of the node and of attached settings to on_log and on_event.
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

// Serializes the calls of on_log and on_event, and holds no lock during a call. A call runs on the reporting
// thread, unless another call is in progress: that call's thread then delivers the event next.
// Thread safety: Any thread may call any function except guard().
class event_gate {
 public:
  // Returns `o` with its on_log and on_event routed through `gate`. Call it once.
  [[nodiscard]] static options guard(const std::shared_ptr<event_gate>& gate, options o) {
    if (o.on_log) gate->on_log_ = std::exchange(o.on_log, [gate](const event& what) { gate->pass(what); });
    if (o.on_event)
      gate->on_event_ = std::exchange(o.on_event, [gate](const failure& what) { gate->pass(what); });
    return o;
  }

  // Reports a failure that does not come from the node to both callbacks. Call it where they may run.
  void report(const failure& what) {
    event logged = event_of(event_source::application, what);
    counts_.count(logged);
    if (on_log_) pass(std::move(logged));
    if (on_event_) pass(what);
  }
  // Reports a usage error, up to max_mistakes times. An application may pass on its users' input, and they
  // must not be able to fill its log.
  void report_mistake(failure what) {
    const std::size_t count = ++mistakes_;
    if (count == max_mistakes) what.what += " (further usage errors on this map are not reported)";
    if (count <= max_mistakes) report(what);
  }
  // Returns the counts of the events that report() has seen. The node counts its own events.
  [[nodiscard]] const event_counts& counts() const noexcept { return counts_; }

  // Stops delivery, and waits for a call that is running on another thread.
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

  // Delivers or queues an event. Drops it after close(), or if max_waiting events wait for the same callback.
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
