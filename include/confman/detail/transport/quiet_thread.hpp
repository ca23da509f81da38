// Threads that the host's signal handlers never run on.
#pragma once

#include <thread>
#include <utility>

#include "confman/detail/platform/this_thread.hpp"

#if defined(__unix__) || defined(__APPLE__)
#include <pthread.h>

#include <csignal>
#endif

namespace confman::detail {

// Starts a thread on which the signals that the kernel gives to any thread are blocked: the host's handlers
// expect one of the host's. What a thread does to itself (a bad access, abort()) still reaches its handler,
// and so does the clock of profilers. Throws std::system_error if there can be no more threads.
template <class F>
[[nodiscard]] std::thread start_quiet_thread(F&& run) {
#if defined(__unix__) || defined(__APPLE__)
  struct blocked {
    blocked() {
      sigset_t most;
      sigfillset(&most);
      for (const int own : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT, SIGTRAP, SIGSYS, SIGPROF})
        sigdelset(&most, own);
      (void)pthread_sigmask(SIG_BLOCK, &most, &before);
    }
    ~blocked() { (void)pthread_sigmask(SIG_SETMASK, &before, nullptr); }
    sigset_t before;
  } const while_it_starts;  // a thread inherits the mask
#endif
  return std::thread(std::forward<F>(run));
}

}  // namespace confman::detail
