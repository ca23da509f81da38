#pragma once

#include <asio/system_executor.hpp>
#include <asio/thread_pool.hpp>
#include <atomic>
#include <chrono>
#include <exception>
#include <new>
#include <random>
#include <utility>

#include "confman/detail/async/application_post.hpp"
#include "confman/detail/monitor/event_dispatcher.hpp"
#include "confman/detail/node/node_base.hpp"
#include "confman/detail/platform/fork_mark.hpp"
#include "confman/detail/platform/heap.hpp"

namespace confman::detail {

// Returns the executor of callbacks in a forked child, and starts its thread on the first call. The threads
// of asio::system_executor may exist only in the parent. Nobody joins the thread: a callback may call exit().
[[nodiscard]] inline asio::any_io_executor executor_of_child() noexcept {
  struct child {
    fork_mark made;
    asio::thread_pool pool{1};
  };
  static std::atomic<child*> latest{nullptr};
  try {
    child* known = latest.load(std::memory_order_acquire);
    if (known && !known->made.forked_since()) return known->pool.get_executor();
    auto* const mine = new child;
    if (latest.compare_exchange_strong(known, mine, std::memory_order_acq_rel))
      return mine->pool.get_executor();
    delete mine;  // Another thread was faster.
    return known->pool.get_executor();
  } catch (const std::exception&) {
    return asio::system_executor();  // The process can create no more threads.
  }
}

CONFMAN_DECL node_base::node_base(node_setup setup)
    : callbacks_(std::move(setup.callbacks)),
      own_callbacks_(setup.own_callbacks),
      invalid_(std::move(setup.invalid)),
      events_(
          std::make_shared<event_dispatcher>(callbacks_, std::move(setup.on_event), std::move(setup.on_log))),
      queue_(setup.thread_name, {}, setup.threads) {}

CONFMAN_DECL node_base::~node_base() {
  if (finished_) finished_->abandon();
}

CONFMAN_DECL asio::any_io_executor node_base::executor() const noexcept {
  // NOLINTNEXTLINE(clang-analyzer-core.StackAddressEscape): an executor points into itself
  return own_callbacks_ && forked() ? executor_of_child() : callbacks_;
}

// --- starting

CONFMAN_DECL void node_base::run(read_operation& finished, std::shared_ptr<void> owner,
                                 std::shared_ptr<read_operation> started) {
  if (state idle = state::idle; !state_.compare_exchange_strong(idle, state::opening)) {
    const std::error_code refused = forked() ? errc::process_forked : errc::stopped;
    if (started) started->complete(refused);
    return finished.complete(refused);
  }
  // The node's thread may clear started_ as soon as run_prepared_ is set.
  const bool may_defer = !started && !own_callbacks_;
  finished_ = &finished;
  finished_owner_ = std::move(owner);
  started_ = std::move(started);
  post([this] {
    if (still_opening()) invalid_ ? begin_stop(invalid_) : open();
  });
  run_prepared_ = true;
  const auto begin_later = [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->begin();
  };
  if (!may_defer || begin_requested_ || !post_to_application(callbacks_, begin_later)) begin();
}

CONFMAN_DECL void node_base::begin() {
  if (state_ == state::idle) return;
  begin_requested_ = true;  // If run() is in progress on another thread, it sees this flag.
  if (run_prepared_) start_thread(state::opening);
}

CONFMAN_DECL void node_base::start_thread(state initial) {
  std::call_once(thread_started_, [&] {
    state_ = initial;
    try {
      queue_.start([self = shared_from_this()](asio::io_context& queue) { self->serve(queue); });
    } catch (const std::exception&) {
      handle_exception();  // The node has no thread, so this thread stops the node.
    }
  });
}

CONFMAN_DECL void node_base::serve(asio::io_context& queue) {
  for (;;) {
    try {
      queue.run();
      return;
    } catch (const std::exception&) {
      handle_exception();
    }
  }
}

// The exception may have left any work half done, so the node can only stop. A second one ends the process.
CONFMAN_DECL void node_base::handle_exception() {
  if (std::exchange(broken_, true)) throw;
  if (state_ == state::stopping || state_ == state::stopped) return finish_stop();
  begin_stop(explain_exception());
}

CONFMAN_DECL bool node_base::still_opening() {
  if (state_ == state::stopping) finish_stop();
  return state_ == state::opening;
}

CONFMAN_DECL void node_base::complete_start() {
  release_temporary_heap();
  if (const auto started = std::exchange(started_, nullptr)) started->complete({});
}

// --- stopping

CONFMAN_DECL void node_base::stop() {
  if (state_ == state::idle || forked()) return;
  stop_requested_ = true;
  post([this] { handle_stop(); });
}

CONFMAN_DECL void node_base::close() {
  // The last events say how the node has stopped. Only the map's own callback thread is certain to run during
  // the destructor, so only there does on_log get time to receive them.
  const bool flushes = own_callbacks_ && events_->logs_elsewhere();
  flushes ? events_->log_only() : events_->silence();
  // A callback that runs during the destructor must not start a node that has never run.
  if (state idle = state::idle; state_.compare_exchange_strong(idle, state::stopped)) {
    announce_stop();
  } else {
    start_thread(state::stopping);  // If run() is still deferred, the node opens nothing.
    post([this] {
      closing_ = true;
      state_ == state::stopped ? queue_.stop() : handle_stop();
    });
    queue_.join();
  }
  on_closed();
  // On the node's own thread join() does not wait, so the node may still be running.
  if (state_ == state::stopped) refuse_late_requests();
  if (flushes) events_->flush(std::chrono::seconds(1));
  events_->silence();
  events_->wait_for_last();
}

CONFMAN_DECL void node_base::handle_stop() {
  active() ? leave() : begin_stop({});
}

CONFMAN_DECL void node_base::begin_stop(const failure& why) {
  const state before = state_;
  if (before == state::stopping || before == state::stopped) return;
  state_ = state::stopping;
  if (why) {
    {
      const std::lock_guard lock(failure_mutex_);
      last_failure_ = failure(why.code, why.what);  // The constructor escapes text that callers appended.
    }
    report_failure(event_source::end, why);
  }
  interrupt();
  // Otherwise a step of the opening is still pending, and its call of still_opening() finishes the stop.
  if (before != state::opening || why) finish_stop();
}

CONFMAN_DECL void node_base::finish_stop() {
  if (!release()) return;
  state_ = state::stopped;
  while (take_requests() != 0) {
  }
  announce_stop();
  const std::error_code code = last_failure().code;
  if (const auto started = std::exchange(started_, nullptr))
    started->complete(code ? code : make_error_code(errc::stopped));
  if (read_operation* const finished = std::exchange(finished_, nullptr)) finished->complete(code);
  // The event loop refuses late requests until close(). It ends after the handlers that workers have posted.
  if (closing_) post([this] { queue_.stop(); });
}

CONFMAN_DECL void node_base::announce_stop() {
  ready_.end(errc::stopped);
  shown_ready_->end(errc::stopped);
  on_stopped();
}

// A sender queues its request and then reads closed_. This function does the opposite, so at least one of
// the two threads finds the request.
CONFMAN_DECL void node_base::refuse_late_requests() {
  const std::lock_guard lock(late_mutex_);
  closed_ = true;
  take_requests();
}

// --- readiness and events

CONFMAN_DECL void node_base::when_ready(read_operation& who) {
  state_ == state::idle ? who.complete(errc::stopped) : when_run_and_ready(who);
}

CONFMAN_DECL void node_base::when_run_and_ready(read_operation& who) {
  forked() ? who.complete(errc::process_forked) : ready_.wait(who);
}

CONFMAN_DECL void node_base::when_ready_for_callers(read_operation& who) {
  state_ == state::idle || forked() ? when_ready(who) : shown_ready_->wait(who);
}

CONFMAN_DECL void node_base::stop_waiting(std::uint64_t operation, std::error_code why) {
  if (!forked()) shown_ready_->cancel(operation, why);
}

CONFMAN_DECL failure node_base::last_failure() const {
  if (forked()) return failure(errc::process_forked);
  const std::lock_guard lock(failure_mutex_);
  return last_failure_;
}

CONFMAN_DECL void node_base::report(event what) noexcept {
  try {
    if (!forked()) events_->log(std::move(what));
  } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): the event is dropped, as in a full queue
  }
}

CONFMAN_DECL void node_base::report_failure(event_source source, const failure& what) {
  events_->report(what, source);
}

CONFMAN_DECL void node_base::count_events(metrics& m) const {
  events_->add_to(m);
}

CONFMAN_DECL std::uint64_t operation_numbers::random_salt() {
  std::random_device device;
  return std::uint64_t{device()} << 32 | device();
}

}  // namespace confman::detail
