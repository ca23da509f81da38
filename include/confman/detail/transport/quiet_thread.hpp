// Threads on which the application's signal handlers never run.
#pragma once

#include <thread>
#include <utility>

#include "confman/detail/base/wording.hpp"
#include "confman/detail/platform/this_thread.hpp"

#if defined(__unix__) || defined(__APPLE__)
#include <pthread.h>

#include <csignal>
#endif

namespace confman::detail {

// It holds the blocked signals of the thread that has constructed it. Windows has none.
class signal_mask {
 public:
#if defined(__unix__) || defined(__APPLE__)
  signal_mask() noexcept {
    (void)pthread_sigmask(SIG_BLOCK, nullptr, &blocked_);
  }
  void give_to_this_thread() const noexcept {
    (void)pthread_sigmask(SIG_SETMASK, &blocked_, nullptr);
  }

 private:
  sigset_t blocked_{};
#else
  void give_to_this_thread() const noexcept {}
#endif
};

// Starts a thread that blocks process-directed signals, because the application's handlers expect its own
// threads. Signals that the thread causes (a bad access, abort()) and profiler timers still reach their
// handlers. Throws std::system_error if no thread can be created.
template <class F>
[[nodiscard]] std::thread start_quiet_thread(F&& run) {
#if defined(__unix__) || defined(__APPLE__)
  struct blocked {
    blocked() {
      sigset_t most;
      sigfillset(&most);
      for (const int own : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT, SIGTRAP, SIGSYS, SIGPROF})
        sigdelset(&most, own);
      (void)pthread_sigmask(SIG_BLOCK, &most, nullptr);
    }
    ~blocked() { before.give_to_this_thread(); }
    signal_mask before;
  } const while_it_starts;  // a thread inherits the mask
#endif
  return std::thread([words = current_vocabulary(), body = std::forward<F>(run)]() mutable {
    exchange_vocabulary(words);
    std::move(body)();
  });
}

}  // namespace confman::detail
