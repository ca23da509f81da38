// A member, a reader and a partition host share this life cycle (ADR 35).
#pragma once

#include <algorithm>
#include <array>
#include <asio/any_io_executor.hpp>
#include <asio/post.hpp>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <system_error>
#include <utility>

#include "confman/config.hpp"
#include "confman/detail/async/owned_context.hpp"
#include "confman/detail/node/readiness.hpp"
#include "confman/error.hpp"
#include "confman/event.hpp"
#include "confman/metrics.hpp"

namespace confman::detail {

// This class numbers operations. Thread safety: any thread may call it.
class operation_numbers {
 public:
  [[nodiscard]] std::uint64_t next() noexcept { return last_.fetch_add(1, std::memory_order_relaxed) + 1; }
  // Returns an upload id. It is unique, and a random salt makes a repetition after a restart improbable.
  [[nodiscard]] std::uint64_t next_upload() noexcept {
    return (upload_salt_ ^ next()) | std::uint64_t{1} << 63;
  }
  void skip_lower_half() noexcept { last_ = std::uint64_t{1} << 63; }

 private:
  [[nodiscard]] CONFMAN_DECL static std::uint64_t random_salt();

  std::atomic<std::uint64_t> last_{0};
  const std::uint64_t upload_salt_ = random_salt();
};

class event_dispatcher;
enum class event_source : std::uint8_t;

struct node_setup {
  asio::any_io_executor callbacks;
  bool own_callbacks = false;  // The application has no executor, so `callbacks` is a thread of the map.
  failure invalid;             // If the options are invalid, the run fails with this error.
  std::function<void(const failure&)> on_event;
  std::function<void(const event&)> on_log;
  const char* thread_name = "";
  int threads = 1;
};

// A node does its work in an event loop, queue_, which runs on the node's own thread. Only callbacks run on
// the application's executor, so the application cannot stall the node. The state only moves forward:
//
//   idle -> opening -> running -> leaving -> stopping -> stopped
//
// run() leaves `idle`, and stop() or close() leaves `running`. A failure skips to `stopping`.
//
// Thread safety: any thread may call the public functions. The others run on the node's thread, or on the
// caller's thread if that thread could not be started.
// Lifetime: the node's thread shares ownership of the node until close(), so posted work may capture `this`.
// The context of the application's executor must outlive the node.
class node_base : public std::enable_shared_from_this<node_base> {
 public:
  node_base(const node_base&) = delete;
  node_base& operator=(const node_base&) = delete;
  CONFMAN_DECL virtual ~node_base();

  // Returns the executor of callbacks that have none of their own.
  [[nodiscard]] CONFMAN_DECL asio::any_io_executor executor() const noexcept;
  [[nodiscard]] bool on_queue() const noexcept { return queue_.running_in_this_thread(); }
  // Returns true in a child of the process that started the node. The child lacks the node's threads, so its
  // mutexes may stay locked, and the parent still uses its files. The child must not destroy the node.
  [[nodiscard]] bool forked() const noexcept { return queue_.forked(); }
  [[nodiscard]] std::uint64_t next_operation() noexcept { return numbers_.next(); }

  // Opens the node and runs it until stop(). A node runs only once. `finished` completes when the node has
  // stopped, with the code of last_failure(). `owner`, if given, keeps `finished` alive. `started`, if given,
  // completes as soon as the node runs or has failed to start.
  // Without `started`, the thread starts only when the application's executor runs, because a server may
  // become a daemon between async_run() and io_context::run().
  CONFMAN_DECL void run(read_operation& finished, std::shared_ptr<void> owner = {},
                        std::shared_ptr<read_operation> started = {});
  // Starts the thread now if run() still waits for the executor. A caller does this before it blocks.
  CONFMAN_DECL void begin();
  // Refuses new requests, and starts a graceful shutdown. Further calls have no effect.
  CONFMAN_DECL void stop();
  // Stops the node and waits for it; the owner's destructor calls this. Afterwards the address and the data
  // directory are free, every operation is complete, and no event is delivered.
  CONFMAN_DECL void close();
  // Returns whether stop() has been called on a node that was run, or the node has stopped by itself.
  [[nodiscard]] bool stops() const noexcept { return stop_requested_ || state_ == state::stopped; }
  [[nodiscard]] bool closing() const noexcept { return closing_; }

  [[nodiscard]] bool ready() const noexcept { return ready_.ready() && !forked(); }
  // Completes `who` when the node is ready, or with errc::stopped if it has not been run or stops first.
  CONFMAN_DECL void when_ready(read_operation& who);
  // Works like when_ready(), but also waits for run().
  CONFMAN_DECL void when_run_and_ready(read_operation& who);
  // The application's calls use these two, because a node's map is ready only when its member has joined.
  [[nodiscard]] bool ready_for_callers() const noexcept { return shown_ready_->ready() && !forked(); }
  CONFMAN_DECL void when_ready_for_callers(read_operation& who);
  // Completes a caller's operation that waits for readiness with `why`.
  CONFMAN_DECL void stop_waiting(std::uint64_t operation, std::error_code why);

  // Returns the failure that stopped the node, if there was one.
  [[nodiscard]] CONFMAN_DECL failure last_failure() const;
  // Passes an event to on_log and counts it, without blocking. The caller limits the rate.
  CONFMAN_DECL void report(event what) noexcept;

 protected:
  enum class state { idle, opening, running, leaving, stopping, stopped };

  CONFMAN_DECL explicit node_base(node_setup setup);

  // --- A derived class implements these steps, which are listed in the order of their calls.

  // Runs the event loop. Each of the node's threads calls this once.
  CONFMAN_DECL virtual void serve(asio::io_context& queue);
  // Opens files and sockets. Now or later, it either sets `running` and calls complete_start(), or calls
  // begin_stop(). If it continues in a later handler, that handler must ask still_opening().
  virtual void open() = 0;
  // Sets `leaving` and starts the graceful part of the shutdown, which ends with begin_stop(). Each further
  // stop() or close() calls it again.
  virtual void leave() = 0;
  // Cancels the work in progress.
  virtual void interrupt() {}
  // Closes files, sockets and worker threads. It returns false if it must wait, and then calls finish_stop()
  // later. After an exception it must not wait, and it may be called again.
  [[nodiscard]] virtual bool release() = 0;
  // Takes all queued requests, and returns their number. It must refuse them unless the node is running.
  virtual std::size_t take_requests() = 0;
  // Ends the watches. It is also called for a node that has never run.
  virtual void on_stopped() = 0;
  // Runs inside close(), after the node's thread has ended.
  virtual void on_closed() {}
  // Converts the exception that is being handled into the reason why the node stops.
  [[nodiscard]] virtual failure explain_exception() const = 0;

  // --- A derived class uses these functions.

  [[nodiscard]] auto queue() noexcept { return queue_.get_executor(); }
  template <class Work>
  void post(Work work) {
    asio::post(queue(), std::move(work));
  }
  [[nodiscard]] bool running() const noexcept { return state_ == state::running; }
  // Returns true while the node talks to its peers.
  [[nodiscard]] bool active() const noexcept { return running() || state_ == state::leaving; }

  // Returns why a new request must not be queued, if there is a reason. Any thread may call it.
  [[nodiscard]] std::error_code refusal() const noexcept {
    const state now = state_.load(std::memory_order_acquire);
    if (now == state::idle || now == state::stopped) return errc::stopped;
    if (forked()) return errc::process_forked;
    return stop_requested_ ? errc::stopped : std::error_code();
  }
  // A sender calls this after it has queued a request. If the node's thread has ended, the sender completes
  // the request, whose handler would otherwise keep its executor busy and block the map's destructor.
  void after_enqueue() {
    if (closed_) refuse_late_requests();
  }

  // Returns false if the node was stopped while it was opening, and then finishes that stop.
  [[nodiscard]] CONFMAN_DECL bool still_opening();
  CONFMAN_DECL void complete_start();
  // Stops the node without the graceful part. `why` becomes last_failure().
  CONFMAN_DECL void begin_stop(const failure& why);
  CONFMAN_DECL void finish_stop();

  // Passes a failure to on_log and on_event. Any thread may call these two functions.
  CONFMAN_DECL void report_failure(event_source source, const failure& what);
  CONFMAN_DECL void count_events(metrics& m) const;
  // Returns null if the callbacks run on an executor of the application.
  [[nodiscard]] const asio::any_io_executor* own_callback_executor() const noexcept {
    return own_callbacks_ ? &callbacks_ : nullptr;
  }

 private:
  template <class, class, class, class, class>
  friend class raft_runtime;

  CONFMAN_DECL void start_thread(state initial);
  CONFMAN_DECL void handle_exception();
  CONFMAN_DECL void handle_stop();
  CONFMAN_DECL void announce_stop();
  CONFMAN_DECL void refuse_late_requests();

  const asio::any_io_executor callbacks_;
  const bool own_callbacks_;
  const failure invalid_;
  const std::shared_ptr<event_dispatcher> events_;  // Handlers on the application's executor share it.

 protected:
  owned_context queue_;
  std::atomic<state> state_{state::idle};
  readiness ready_;
  readiness* shown_ready_ = &ready_;  // A derived class may replace it in its constructor.

 private:
  std::atomic<bool> run_prepared_{false};
  std::atomic<bool> begin_requested_{false};
  std::atomic<bool> stop_requested_{false};
  std::atomic<bool> closing_{false};  // The owner's destructor is waiting.
  std::atomic<bool> closed_{false};   // The node's thread has ended.
  bool broken_ = false;               // An exception has left the node's work half done.
  std::once_flag thread_started_;
  std::mutex late_mutex_;  // It serializes refuse_late_requests().
  read_operation* finished_ = nullptr;
  std::shared_ptr<void> finished_owner_;
  std::shared_ptr<read_operation> started_;
  mutable std::mutex failure_mutex_;
  failure last_failure_;

 protected:
  operation_numbers numbers_;  // Every sender writes to it, so it is not in the cache line of state_.
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/node/impl/node_base.ipp"
#endif
