// This class runs the callbacks and events of a map's settings, and owns the thread that updates their
// values.
#pragma once

#include <asio/any_io_executor.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "confman/detail/async/application_post.hpp"
#include "confman/detail/async/owned_context.hpp"
#include "confman/detail/config_map/config_map_events.hpp"
#include "confman/detail/platform/detach_thread.hpp"
#include "confman/detail/settings/callback_queue.hpp"
#include "confman/detail/settings/setting_value.hpp"
#include "confman/detail/settings/settings_source.hpp"
#include "confman/detail/transport/quiet_thread.hpp"

namespace confman::detail {

// Jobs run on the map's executor. The values have a thread of their own, so that they follow the map while
// that executor is blocked. The same thread notices a hung job. If that job blocks the map's own callback
// thread, spare threads run the other jobs until it returns. An executor of the application is never
// bypassed, because its callbacks may rely on their thread. Thread safety: Any thread may call any function,
// also under the registry's lock, except finish().
class setting_threads : public std::enable_shared_from_this<setting_threads> {
 public:
  // `is_own` says that `home` is the executor of the map's own callback thread.
  setting_threads(asio::any_io_executor home, bool is_own, std::shared_ptr<event_gate> events)
      : is_own_(is_own), events_(std::move(events)), home_(std::move(home)) {}

  // Returns the event loop on which values are updated, or null after end() or if its thread cannot start.
  // The thread starts here, so that a process may fork until its map runs.
  [[nodiscard]] std::shared_ptr<asio::io_context> values_loop() {
    const std::lock_guard lock(mutex_);
    start_values_thread();
    return watchdog_ ? values_->keep_alive() : nullptr;
  }

  void call(const setting_calls& due) {
    if (due.empty()) return;
    const std::lock_guard lock(mutex_);
    if (ended_) return;
    start_values_thread();
    for (const std::shared_ptr<followed_call>& next : due) queue_.add(next);
    wake();
  }
  void report(std::string problem) {
    const std::lock_guard lock(mutex_);
    if (ended_) return;
    queue_.add(std::move(problem));
    wake();
  }

  // Accepts no more jobs. The map's executor still runs those that are due.
  void end() noexcept {
    const std::lock_guard lock(mutex_);
    ended_ = true;
    watchdog_.reset();
    home_ = {};
    changed_.notify_all();
  }
  // Joins the threads. Call it after end(), when the node no longer posts to the values' loop.
  void finish() {
    values_.reset();
    for (std::thread& spare : std::exchange(spares_, {}))
      spare.get_id() == std::this_thread::get_id() ? detach_thread(std::move(spare)) : spare.join();
  }

 private:
  using clock = std::chrono::steady_clock;
  static constexpr std::size_t max_spares = 16;

  // Runs the jobs that are due now, so that no other handler comes between the callbacks of one change.
  void take_turn() {
    std::unique_lock lock(mutex_);
    posted_ = false;
    if (is_own_ && !home_signals_) home_signals_.emplace();
    for (std::size_t due = queue_.size(); (due != 0 || ended_) && run_next(lock, true);) {
      if (due != 0) --due;
      // The executor's other handlers must not overlap with a job that a spare thread has begun.
      if (std::exchange(home_is_hung_, false))
        changed_.wait(lock, [this] { return ended_ || !queue_.deadline(); });
    }
    wake();
  }

  void stand_in() {
    name_this_thread("confman spare");
    std::unique_lock lock(mutex_);
    if (home_signals_) home_signals_->give_to_this_thread();
    while (!ended_) {
      if (home_is_hung_ && run_next(lock, false))
        wake();
      else
        changed_.wait(lock);
    }
  }

  // Releases the lock while the job runs. Returns false if no job can start.
  bool run_next(std::unique_lock<std::mutex>& lock, bool at_home) {
    std::optional<callback_queue::job> next = queue_.start(clock::now());
    if (!next) return false;
    runs_at_home_ = at_home;
    arm_watchdog();
    lock.unlock();
    try {
      if (next->call)
        settings_binding::call({std::move(next->call)});
      else
        events_->report({errc::bad_value, std::move(next->problem)});
    } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): the other jobs must still run
    }
    lock.lock();
    queue_.finish(next->id);
    return true;
  }

  void check_running_job() {
    std::optional<callback_queue::job> hung;
    {
      const std::lock_guard lock(mutex_);
      armed_ = false;
      if (ended_) return;
      hung = queue_.expire(clock::now());
      if (!hung) return arm_watchdog();
      home_is_hung_ = home_is_hung_ || (is_own_ && runs_at_home_);
      if (is_own_) add_spare();
      wake();
    }
    if (hung->call) settings_binding::report_hung(*hung->call);
  }

  // The functions below require the lock.

  void wake() {
    changed_.notify_all();
    if (ended_ || home_is_hung_ || posted_ || !queue_.can_start()) return;
    posted_ = post_to_application(home_, [self = shared_from_this()] { self->take_turn(); });
  }

  void start_values_thread() {
    if (ended_ || watchdog_) return;
    try {
      values_ = std::make_unique<owned_context>("confman values", [weak = weak_from_this()] {
        if (const auto self = weak.lock()) self->report("updating the settings failed: " + what_was_thrown());
      });
      if (values_->start()) watchdog_.emplace(values_->get_executor());
    } catch (const std::system_error& why) {
      queue_.add("the thread that updates settings could not start, so a blocked callback delays them: " +
                 std::string(why.what()));
      wake();
    }
  }

  void arm_watchdog() {
    const std::optional<clock::time_point> deadline = queue_.deadline();
    if (!watchdog_ || !deadline || std::exchange(armed_, true)) return;
    watchdog_->expires_at(*deadline);
    watchdog_->async_wait([weak = weak_from_this()](std::error_code) {
      if (const auto self = weak.lock()) self->check_running_job();
    });
  }

  // Each hung job occupies a thread, and one more must be free.
  void add_spare() {
    if (spares_.size() >= queue_.hung_jobs() || spares_.size() == max_spares) return;
    spares_.reserve(max_spares);
    try {
      spares_.push_back(start_quiet_thread([self = shared_from_this()] { self->stand_in(); }));
    } catch (const std::system_error&) {  // NOLINT(bugprone-empty-catch): the jobs wait for the hung one
    }
  }

  const bool is_own_;
  const std::shared_ptr<event_gate> events_;
  std::mutex mutex_;  // guards everything below; never held during a job
  std::condition_variable changed_;
  asio::any_io_executor home_;
  callback_queue queue_;
  std::unique_ptr<owned_context> values_;
  std::optional<asio::steady_timer> watchdog_;  // It exists while the values' thread runs, until end().
  std::vector<std::thread> spares_;
  std::optional<signal_mask> home_signals_;  // The spare threads block what the map's callback thread blocks.
  bool posted_ = false;                      // A turn is waiting in the executor.
  bool armed_ = false;                       // The watchdog is waiting.
  bool runs_at_home_ = false;                // The job that started last runs on the map's executor.
  bool home_is_hung_ = false;                // A hung job blocks the map's own callback thread.
  bool ended_ = false;
};

}  // namespace confman::detail
