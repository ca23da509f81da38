// The way of events to the host's on_log and on_event.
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

// Calls on_log, and for a failure then on_event, on the host's executor, one event at a time, in their order,
// without a lock: they may do whatever a handler may, destroy the map included. What they throw is dropped:
// an event that couldn't be logged stops nobody. Thread safety: all functions may be called from any thread.
class event_dispatcher : public std::enable_shared_from_this<event_dispatcher> {
 public:
  event_dispatcher(asio::any_io_executor executor, std::function<void(const failure&)> on_event,
                   std::function<void(const event&)> on_log = {})
      : executor_(std::move(executor)), on_event_(std::move(on_event)), on_log_(std::move(on_log)) {}

  // Neither blocks. Dropped after silence(), and while max_waiting events wait for a host that takes none;
  // but what only on_log gets never takes the place of a failure.
  void report(const failure& what, event_source source = event_source::application) {
    add({event_of(source, what), true});
  }
  void log(event what) { add({std::move(what), false}); }
  // How many events there were, dropped ones too, and how many wait.
  CONFMAN_DECL void add_to(metrics& m) const;

  // Whether there is an on_log, and this thread isn't the executor's. Precondition: that is an io_context's.
  [[nodiscard]] CONFMAN_DECL bool logs_elsewhere() const noexcept;
  // No call of on_event begins after this.
  CONFMAN_DECL void log_only() noexcept;
  // Waits until on_log has had all, at most for `limit`.
  CONFMAN_DECL void flush(std::chrono::milliseconds limit);
  // No call begins after this.
  CONFMAN_DECL void silence() noexcept;
  // Waits for a call that runs on another thread. Precondition: silenced.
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
  // Delivers one event at a time, so that the host's other handlers run in between.
  void deliver();

  const asio::any_io_executor executor_;
  const std::function<void(const failure&)> on_event_;
  const std::function<void(const event&)> on_log_;
  event_counts counts_;
  mutable std::mutex mutex_;  // guards everything below; never held during a call
  std::condition_variable returned_;
  std::deque<item> waiting_;
  std::size_t failures_ = 0;  // among those
  std::thread::id caller_;    // the thread that is in a call
  bool scheduled_ = false;
  bool log_only_ = false;
  bool silenced_ = false;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/monitor/impl/event_dispatcher.ipp"
#endif
