// This class delivers events to the application's on_log and on_event.
#pragma once

#include <asio/any_io_executor.hpp>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>

#include "confman/config.hpp"
#include "confman/detail/monitor/event_kinds.hpp"
#include "confman/error.hpp"
#include "confman/event.hpp"
#include "confman/metrics.hpp"

namespace confman::detail {

// The dispatcher calls on_log, and for a failure then on_event, on the application's executor. It delivers
// one event at a time, in order, and holds no lock, so a callback may even destroy the map. It ignores their
// exceptions. Thread safety: any thread may call any function.
class event_dispatcher : public std::enable_shared_from_this<event_dispatcher> {
 public:
  event_dispatcher(asio::any_io_executor executor, std::function<void(const failure&)> on_event,
                   std::function<void(const event&)> on_log = {})
      : executor_(std::move(executor)), on_event_(std::move(on_event)), on_log_(std::move(on_log)) {}

  // These functions queue an event without blocking. They drop it after silence(), or if max_waiting events
  // are waiting. Failures have their own limit, so other events never displace them.
  void report(const failure& what, event_source source = event_source::application) {
    add({event_of(source, what), true});
  }
  void log(event what) { add({std::move(what), false}); }
  // Adds the event counts, which include dropped events, and the number of waiting events to `m`.
  CONFMAN_DECL void add_to(metrics& m) const;

  // Returns true if on_log is set and runs on another thread. The executor must be an io_context's.
  [[nodiscard]] CONFMAN_DECL bool logs_elsewhere() const noexcept;
  // No call of on_event begins after this.
  CONFMAN_DECL void log_only() noexcept;
  // Waits at most `limit` until all waiting events have been delivered.
  CONFMAN_DECL void flush(std::chrono::milliseconds limit);
  // No call of on_log or on_event begins after this.
  CONFMAN_DECL void silence() noexcept;
  // Waits for a callback that runs on another thread. Call silence() first.
  CONFMAN_DECL void wait_for_last();

 private:
  static constexpr std::size_t max_waiting = 1024;

  struct item {
    event what;
    bool is_failure = false;
  };

  CONFMAN_DECL void add(item&& next);
  // If the executor refuses, the next event tries again.
  void schedule();
  // Delivers one event, so that the application's other handlers can run between two events.
  void deliver();

  const asio::any_io_executor executor_;
  const std::function<void(const failure&)> on_event_;
  const std::function<void(const event&)> on_log_;
  event_counts counts_;
  mutable std::mutex mutex_;  // It guards the fields below, and is never held during a callback.
  std::condition_variable returned_;
  std::deque<item> waiting_;
  std::size_t failures_ = 0;  // The number of failures in waiting_.
  std::thread::id caller_;    // The thread that is running a callback.
  bool scheduled_ = false;
  bool log_only_ = false;
  bool silenced_ = false;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/monitor/impl/event_dispatcher.ipp"
#endif
