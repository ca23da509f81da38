// A lock_manager lets any thread use a lock_backend that runs on an event loop.
#pragma once

#include "confman/detail/transport/boost_clash.hpp"

#include <asio/any_io_executor.hpp>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <type_traits>
#include <utility>
#include <vector>

#include "confman/api/locks/held_lock.hpp"
#include "confman/api/node/lock_options.hpp"
#include "confman/config.hpp"
#include "confman/detail/async/completion.hpp"
#include "confman/detail/locks/lock_backend.hpp"
#include "confman/detail/transport/event_loop.hpp"
#include "confman/error.hpp"

namespace confman::detail {

class node_base;

// A derived class provides the loop, its thread and the backend. A shared_ptr must own the manager. Calls
// that precede the start of the thread wait for it.
class lock_manager : public std::enable_shared_from_this<lock_manager> {
 public:
  lock_manager(const lock_manager&) = delete;
  lock_manager& operator=(const lock_manager&) = delete;
  virtual ~lock_manager() = default;

  // Returns whether the loop's thread has stayed in the parent process. The manager then does nothing.
  [[nodiscard]] virtual bool forked() const noexcept = 0;
  // start() starts the loop's thread now, and start_with_application() at the latest when the application's
  // executor runs. Both throw std::system_error if the thread cannot be created.
  virtual void start() = 0;
  virtual void start_with_application() { start(); }
  // Starts the thread when `node` is ready, so that a server may fork until then. With `or_ended` it also
  // starts when the node ends without having been ready. Call this at most once.
  CONFMAN_DECL void start_when_ready(node_base& node, bool or_ended);
  // Retries a start that failed in the background. Throws as start() does.
  void start_if_overdue() {
    if (lacks_thread_) start();
  }
  // Handlers and at_risk run on this executor.
  [[nodiscard]] virtual asio::any_io_executor application() const = 0;
  // Tells the application of a problem that no caller waits for.
  virtual void report(const failure& event) = 0;

  // Checks a time to live, and replaces 0 with the default if the election timeout is known.
  [[nodiscard]] CONFMAN_DECL failure settle(std::chrono::milliseconds& time_to_live) const;
  [[nodiscard]] std::uint64_t next_number() noexcept { return ++last_number_; }
  // Requests a lock under a number from next_number(). `blocked` names the thread that waits for the answer,
  // and is empty for an asynchronous call.
  CONFMAN_DECL void ask(std::uint64_t number, std::string key, lock_options how, lock_use use,
                        completion<held_lock>& answer, std::thread::id blocked);
  // Starts the loop's thread, and blocks until the request is answered.
  [[nodiscard]] CONFMAN_DECL held_lock lock(std::string_view key, const lock_options& how, failure& error);
  CONFMAN_DECL void cancel(std::uint64_t number);
  CONFMAN_DECL void release(std::uint64_t number);
  // These return invalid arguments without reporting them. announce() also fails with process_forked.
  [[nodiscard]] CONFMAN_DECL failure announce(std::string_view key, std::string_view value,
                                              std::chrono::milliseconds time_to_live);
  [[nodiscard]] CONFMAN_DECL failure withdraw(std::string_view key);
  // Calls `begin` on the loop, so that the thread that it starts is on the same side of a fork. The call is
  // repeated for as long as it throws std::system_error.
  CONFMAN_DECL void start_thread(std::function<void()> begin);
  // Returns the backend, which the first call creates. Only the loop may call this, and not after end_here().
  [[nodiscard]] CONFMAN_DECL const std::shared_ptr<lock_backend>& backend();

 protected:
  // If the election timeout is unknown, the port settles and checks times to live.
  explicit lock_manager(std::optional<std::chrono::milliseconds> election_timeout)
      : election_timeout_(election_timeout) {}

  // Any thread may call these two. post() throws std::bad_alloc, and may drop its work after end_here().
  [[nodiscard]] virtual event_loop& loop() noexcept = 0;
  CONFMAN_DECL virtual void post(std::function<void()> work);
  // The loop calls this at most once, and not after end_here().
  [[nodiscard]] virtual std::shared_ptr<lock_backend> make_backend(
      std::function<void(const failure&)> on_problem) = 0;

  // Calls start() where no caller can be told of an error.
  CONFMAN_DECL static void start_or_report(const std::weak_ptr<lock_manager>& manager);
  [[nodiscard]] bool ended() const noexcept { return ended_; }
  // Stops the backend. It must run on the loop, or when the loop has no thread, before the manager is
  // destroyed. A request that is still queued gets `stopped` when the loop runs or drops it.
  CONFMAN_DECL void end_here();
  // Refuses further requests, and makes the loop call end_here(). Further calls have no effect.
  CONFMAN_DECL void end_soon();

 private:
  struct pending_lock;
  class starter;

  CONFMAN_DECL void run(std::function<void(lock_backend&)> work);
  CONFMAN_DECL void start_threads();

  const std::optional<std::chrono::milliseconds> election_timeout_;
  std::atomic<std::uint64_t> last_number_{0};
  std::atomic<bool> ended_{false};
  std::atomic<bool> lacks_thread_{false};  // A start has failed where no caller could be told.
  // The rest belongs to the loop.
  std::shared_ptr<lock_backend> backend_;
  std::vector<std::function<void()>> unstarted_;
  std::unique_ptr<loop_timer> start_again_;
};

// This initiation has the signature void(std::error_code, held_lock).
struct initiate_lock {
  using executor_type = asio::any_io_executor;
  std::shared_ptr<lock_manager> manager;
  [[nodiscard]] executor_type get_executor() const { return manager->application(); }

  template <class Handler>
  void operator()(Handler&& handler, const std::string& key, const lock_options& how) const {
    manager->start_with_application();
    const std::uint64_t number = manager->next_number();
    auto& answer = make_cancellable<handler_completion<completion<held_lock>, std::decay_t<Handler>>>(
        manager, without_effects, cancel_call{number}, std::forward<Handler>(handler),
        manager->application());
    manager->ask(number, key, how, lock_use::plain, answer, {});
  }
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/locks/impl/lock_manager.ipp"
#include "confman/detail/locks/impl/lock_place.ipp"
#endif
