// This class runs slow jobs, one after the other, on a thread that it starts on demand.
#pragma once

#include <asio/any_io_executor.hpp>
#include <asio/post.hpp>
#include <asio/thread_pool.hpp>
#include <memory>
#include <mutex>
#include <utility>

#include "confman/config.hpp"
#include "confman/detail/async/caught.hpp"

namespace confman::detail {

// Thread safety: any thread may call any function, except that a job must not call close().
class background_thread {
 public:
  // name_this_thread() states the limits of `name`.
  explicit background_thread(const char* name) noexcept : name_(name) {}
  background_thread(const background_thread&) = delete;
  background_thread& operator=(const background_thread&) = delete;
  ~background_thread() { close(); }

  // Runs work() on the thread, then done(result) on `executor`. If the thread cannot be created, `done`
  // receives a failure. After close() this function does nothing and returns false.
  template <class Work, class Done>
  bool run(const asio::any_io_executor& executor, Work work, Done done) {
    const std::lock_guard lock(mutex_);
    if (closed_) return false;
    if (!begin()) {
      using outcome = decltype(work());
      asio::post(executor, [done = std::move(done)]() mutable { done(outcome(no_more_threads())); });
      return true;
    }
    asio::post(*thread_, [executor, work = std::move(work), done = std::move(done)]() mutable {
      auto outcome = work();
      asio::post(executor, [done = std::move(done), outcome = std::move(outcome)]() mutable {
        done(std::move(outcome));
      });
    });
    return true;
  }

  // Runs work() on the thread. It returns false after close(), or if the thread cannot be created.
  template <class Work>
  bool run(Work work) {
    const std::lock_guard lock(mutex_);
    if (closed_ || !begin()) return false;
    asio::post(*thread_, std::move(work));
    return true;
  }
  // Destroys a large object on the thread, or at once if the thread is unavailable.
  template <class Memory>
  void destroy(Memory memory) {
    (void)run([memory = std::move(memory)] {});
  }

  // Waits for all accepted jobs, which the caller should have cancelled. It drops none, because a caller may
  // wait for each `done`. Nothing is posted after it has returned.
  CONFMAN_DECL void close();

 private:
  [[nodiscard]] CONFMAN_DECL bool begin();

  const char* name_;
  std::mutex close_mutex_;  // It serializes close().
  std::mutex mutex_;
  bool closed_ = false;  // Once it is set, only close() uses thread_.
  std::unique_ptr<asio::thread_pool> thread_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/async/impl/background_thread.ipp"
#endif
