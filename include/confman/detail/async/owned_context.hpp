// An event loop with threads of the library's own.
#pragma once

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/platform/fork_mark.hpp"

namespace confman::detail {

// The threads begin with start(), so that a fork before it does no harm, and end with finish(), stop() or
// this object; the context lives as long as a keep_alive() is held. Must not be destroyed where forked() is
// true: see keep_for_ever(). Thread safety: all functions may be called from any thread, finish() and the
// destructor from one at a time.
class owned_context {
 public:
  // `name`: of the threads, at most 15 characters. `thrown`: called on one within the catch block of what a
  // handler throws; then the loop goes on. Without it that ends the process.
  CONFMAN_DECL explicit owned_context(const char* name, std::function<void()> thrown = {}, int threads = 1);
  owned_context(const owned_context&) = delete;
  owned_context& operator=(const owned_context&) = delete;
  CONFMAN_DECL ~owned_context();  // finish()

  // Starts the threads, each of which calls body(context), unless they were started before. False: that was
  // before a fork, or finish() was called.
  CONFMAN_DECL bool start(std::function<void(asio::io_context&)> body);
  // The same with context.run().
  CONFMAN_DECL bool start();
  // Runs what is pending, then ends the threads. Called on one of them, it returns first, and what is pending
  // runs afterwards.
  CONFMAN_DECL void finish();
  // Waits until stop() was called and the threads have ended; not on one of them.
  CONFMAN_DECL void join();
  // Ends the loop after the handler that runs now.
  CONFMAN_DECL void stop();

  [[nodiscard]] bool forked() const noexcept {
    return started_.load(std::memory_order_acquire) && mark_.forked_since();
  }
  [[nodiscard]] asio::io_context::executor_type get_executor() { return context_->get_executor(); }
  [[nodiscard]] CONFMAN_DECL bool running_in_this_thread() const noexcept;
  // Objects of this context hold on to this, so that they can be destroyed safely.
  [[nodiscard]] std::shared_ptr<asio::io_context> keep_alive() const noexcept { return context_; }

 private:
  const char* name_;
  const std::function<void()> thrown_;
  std::shared_ptr<asio::io_context> context_;
  asio::executor_work_guard<asio::io_context::executor_type> work_;
  std::mutex mutex_;  // of start() and finish()
  bool finished_ = false;
  std::atomic<bool> started_{false};
  fork_mark mark_;  // written once, before started_
  std::vector<std::thread> threads_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/async/impl/owned_context.ipp"
#endif
