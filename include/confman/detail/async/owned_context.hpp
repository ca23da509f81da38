// This class is an event loop whose threads belong to the library.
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

// The threads run from start() until finish(), stop() or the destructor, so a fork before start() is
// harmless. The object must not be destroyed if forked() is true; see keep_for_ever().
// Thread safety: any thread may call any function, but only one at a time finish() or the destructor.
class owned_context {
 public:
  // `name` is the threads' name, of at most 15 characters. If a handler throws, `thrown` is called inside the
  // catch block, and the loop continues. Without `thrown`, the exception ends the process.
  CONFMAN_DECL explicit owned_context(const char* name, std::function<void()> thrown = {}, int threads = 1);
  owned_context(const owned_context&) = delete;
  owned_context& operator=(const owned_context&) = delete;
  CONFMAN_DECL ~owned_context();  // It calls finish().

  // Starts the threads unless they were started before. Each calls body(context). It returns false in a child
  // that was forked after the start, or if finish() has preceded the first start.
  CONFMAN_DECL bool start(std::function<void(asio::io_context&)> body);
  // Starts the threads with a body that calls context.run().
  CONFMAN_DECL bool start();
  // Runs the pending handlers, then ends the threads. If one of these threads calls it, it does not wait.
  CONFMAN_DECL void finish();
  // Waits until the threads have ended. If one of these threads calls it, it detaches them instead.
  CONFMAN_DECL void join();
  // Ends the loop after the current handler.
  CONFMAN_DECL void stop();

  [[nodiscard]] bool forked() const noexcept {
    return started_.load(std::memory_order_acquire) && mark_.forked_since();
  }
  [[nodiscard]] asio::io_context::executor_type get_executor() { return context_->get_executor(); }
  [[nodiscard]] CONFMAN_DECL bool running_in_this_thread() const noexcept;
  // Returns a pointer that keeps the context alive. Its I/O objects hold one until they are destroyed.
  [[nodiscard]] std::shared_ptr<asio::io_context> keep_alive() const noexcept { return context_; }

 private:
  const char* name_;
  const std::function<void()> thrown_;
  std::shared_ptr<asio::io_context> context_;
  asio::executor_work_guard<asio::io_context::executor_type> work_;
  std::mutex mutex_;  // It serializes start() and finish().
  bool finished_ = false;
  std::atomic<bool> started_{false};
  fork_mark mark_;  // It is written once, before started_ is set.
  std::vector<std::thread> threads_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/async/impl/owned_context.ipp"
#endif
