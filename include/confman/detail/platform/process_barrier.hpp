// A fence that one thread makes all threads of the process execute. Readers, who are many, can then do
// without theirs (docs/internals/memory-order.md).
#pragma once

#include <atomic>
#include <chrono>

#include "confman/config.hpp"

#if defined(__SANITIZE_THREAD__)
#define CONFMAN_THREAD_SANITIZER 1
#elif defined(__has_feature)
#if __has_feature(thread_sanitizer)
#define CONFMAN_THREAD_SANITIZER 1
#endif
#endif

// Tests define CONFMAN_PORTABLE_THREADS for a whole program, to run on Linux the code that macOS runs.
#if (defined(__linux__) || defined(_WIN32)) && !defined(CONFMAN_PORTABLE_THREADS)
#define CONFMAN_SYSTEM_HAS_BARRIER 1
#endif
// The thread sanitizer doesn't know the barrier, and would report races.
#if defined(CONFMAN_SYSTEM_HAS_BARRIER) && !defined(CONFMAN_THREAD_SANITIZER)
#define CONFMAN_USES_BARRIER 1
#endif

namespace confman::detail {

// Whether this part of the program leaves out a fence where has_process_barrier() allows it.
#if defined(CONFMAN_USES_BARRIER)
constexpr bool uses_barrier = true;
#else
constexpr bool uses_barrier = false;
#endif

// Whether fence_all_threads() worked at the first call. A sandbox may refuse it from the start, or later.
[[nodiscard]] CONFMAN_DECL bool has_process_barrier() noexcept;

// True: each thread of the process has executed a full fence between the call and its return.
// Precondition: has_process_barrier().
[[nodiscard]] CONFMAN_DECL bool fence_all_threads() noexcept;

// Orders "store, then load" between many readers and one writer. A reader announces in its slot what it reads
// and then loads a pointer; the writer replaces the pointer and then loads the slots. At least one of them
// sees the other's store. Readers need no fence as long as the writer has the process barrier.
//
// A seccomp filter can take the barrier away at any time. The writer then clears `barrier_`, and loads no
// slot for `drain_time`. A reader loads `barrier_` after its store, so each read is of one of two kinds:
//   1. It finds the flag cleared and repeats its store with seq_cst. All other accesses of both sides are
//      seq_cst, too, so their total order gives the guarantee.
//   2. It finds the flag set. Then it has issued its store before the clearing became visible, however long
//      the thread is preempted before or after that load. The store is at most in the processor's store
//      buffer, which drains within microseconds, and at the latest at a context switch. After `drain_time`
//      the writer therefore sees the slot, for as long as the read lasts.
// The second case relies on the hardware: C++ only recommends that stores become visible "within a reasonable
// amount of time" ([atomics.order]). The alternatives are worse. An idle reader would never acknowledge the
// switch, and the filter may kill the process for a signal, mprotect() or sched_setaffinity().
class asymmetric_fence {
 public:
  // Stores `value` so that the writer sees it, or this thread's next seq_cst load sees the writer's store.
  // Any thread.
  template <class T>
  void announce(std::atomic<T>& slot, T value) const noexcept {
    if constexpr (uses_barrier) {
      slot.store(value, std::memory_order_release);
      std::atomic_signal_fence(std::memory_order_seq_cst);
      if (barrier_.load(std::memory_order_relaxed)) [[likely]]
        return;
    }
    slot.store(value, std::memory_order_seq_cst);
  }

  // The writer calls this between its store and its loads. It returns false only during the `drain_time`
  // after the kernel's first refusal: then the slots may be incomplete. One thread at a time.
  [[nodiscard]] CONFMAN_DECL bool try_synchronize() noexcept;
  // The same, but it waits for the end of that time.
  CONFMAN_DECL void synchronize() noexcept;

 private:
  static constexpr std::chrono::milliseconds drain_time{20};

  std::atomic<bool> barrier_{has_process_barrier()};
  bool draining_ = false;
  std::chrono::steady_clock::time_point drained_at_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/platform/impl/process_barrier.ipp"
#endif
