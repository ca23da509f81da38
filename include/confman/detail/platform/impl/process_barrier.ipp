#pragma once

#include <atomic>
#include <chrono>
#include <thread>

#include "confman/detail/platform/process_barrier.hpp"
#include "confman/detail/platform/windows.hpp"

#if defined(__linux__)
#include <sys/syscall.h>
#include <unistd.h>
#endif

namespace confman::detail {

#if !defined(CONFMAN_USES_BARRIER)

CONFMAN_DECL bool has_process_barrier() noexcept {
  return false;
}

CONFMAN_DECL bool fence_all_threads() noexcept {
  return false;
}

#elif defined(_WIN32)

CONFMAN_DECL bool has_process_barrier() noexcept {
  // Wine 8 has FlushProcessWriteBuffers(), but it does nothing there.
  static const bool real = system_function<const char*()>(L"ntdll.dll", "wine_get_version") == nullptr;
  return real;
}

CONFMAN_DECL bool fence_all_threads() noexcept {
  // Microsoft's description promises nothing about the order of the caller's own accesses.
  std::atomic_thread_fence(std::memory_order_seq_cst);
  ::FlushProcessWriteBuffers();
  std::atomic_thread_fence(std::memory_order_seq_cst);
  return true;
}

#else

// Two commands of membarrier(2). With musl the kernel's headers are a package of their own, often missing.
enum class barrier_command { private_expedited = 1 << 3, register_private_expedited = 1 << 4 };

[[nodiscard]] inline bool ask_for_barrier(barrier_command command) noexcept {
  return ::syscall(SYS_membarrier, static_cast<int>(command), 0, 0) == 0;
}

CONFMAN_DECL bool has_process_barrier() noexcept {
  static const bool works = fence_all_threads();
  return works;
}

CONFMAN_DECL bool fence_all_threads() noexcept {
  if (ask_for_barrier(barrier_command::private_expedited)) return true;
  // The process has to register first, and on old kernels again after a fork.
  return ask_for_barrier(barrier_command::register_private_expedited) &&
         ask_for_barrier(barrier_command::private_expedited);
}

#endif

CONFMAN_DECL bool asymmetric_fence::try_synchronize() noexcept {
  if (barrier_.load(std::memory_order_relaxed)) {
    if (fence_all_threads()) return true;
    barrier_.store(false, std::memory_order_seq_cst);
    draining_ = true;
    drained_at_ = std::chrono::steady_clock::now() + drain_time;
  }
  if (draining_ && std::chrono::steady_clock::now() >= drained_at_) draining_ = false;
  return !draining_;
}

CONFMAN_DECL void asymmetric_fence::synchronize() noexcept {
  while (!try_synchronize()) std::this_thread::yield();
}

}  // namespace confman::detail
