// Work that may take long, on a thread of its own, one piece after the other.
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

// Thread safety: all methods may be called from any thread, close() not from the thread itself.
class background_thread {
 public:
  // `name`: see name_this_thread().
  explicit background_thread(const char* name) noexcept : name_(name) {}
  background_thread(const background_thread&) = delete;
  background_thread& operator=(const background_thread&) = delete;
  ~background_thread() { close(); }

  // Runs work() on the thread, then done(its result) on `executor`; done(failure) if there can be no thread.
  // False: it was not taken, after close().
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

  // The same without an answer. False also if there can be no thread.
  template <class Work>
  bool run(Work work) {
    const std::lock_guard lock(mutex_);
    if (closed_ || !begin()) return false;
    asio::post(*thread_, std::move(work));
    return true;
  }
  // Destroys on the thread what takes long to destroy; at once if run() doesn't take it.
  template <class Memory>
  void destroy(Memory memory) {
    (void)run([memory = std::move(memory)] {});
  }

  // Waits for all work that was taken, which should end early by then; nothing is posted any more once it has
  // returned. Nothing is dropped: somebody may wait for each `done`.
  CONFMAN_DECL void close();

 private:
  [[nodiscard]] CONFMAN_DECL bool begin();

  const char* name_;
  std::mutex mutex_;
  bool closed_ = false;
  std::unique_ptr<asio::thread_pool> thread_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/async/impl/background_thread.ipp"
#endif
