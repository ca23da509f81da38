// A place where threads sleep, each under one of 32 bits, and are woken by a set of bits.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <mutex>

#include "confman/config.hpp"

// For CONFMAN_PORTABLE_THREADS see process_barrier.hpp.
#if defined(__linux__) && !defined(CONFMAN_PORTABLE_THREADS)
#define CONFMAN_FUTEX_OF_LINUX 1
#elif defined(_WIN32) && !defined(CONFMAN_PORTABLE_THREADS)
#define CONFMAN_FUTEX_OF_WINDOWS 1
#endif

namespace confman::detail {

// A thread calls look(), then checks what it waits for, then calls sleep(). Another thread makes that true,
// then calls wake(). Either the check finds it true, or the sleep ends. Thread safety: any thread.
class futex {
 public:
  static constexpr std::size_t count = 1024;
  // These futexes are never destroyed, so that a thread may wake another which has long gone on.
  [[nodiscard]] static CONFMAN_DECL futex& numbered(std::size_t number) noexcept;

  [[nodiscard]] CONFMAN_DECL std::uint32_t look(std::uint32_t bit) const noexcept;
  // Returns at once if `bit` was woken since look() gave `seen`, and sometimes without a reason. False: `end`
  // has passed.
  [[nodiscard]] CONFMAN_DECL bool sleep(std::uint32_t bit, std::uint32_t seen,
                                        std::chrono::steady_clock::time_point end) noexcept;
  CONFMAN_DECL void wake(std::uint32_t bits) noexcept;

 private:
#if defined(CONFMAN_FUTEX_OF_LINUX)
  std::atomic<std::uint32_t> wakes_{0};
#elif defined(CONFMAN_FUTEX_OF_WINDOWS)
  std::atomic<std::uint32_t> wakes_[32]{};  // WaitOnAddress() has no bits
#else
  struct sleeper;
  std::atomic<std::uint32_t> wakes_{0};  // changed under the mutex
  std::mutex mutex_;
  sleeper* sleepers_ = nullptr;
#endif
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/platform/impl/futex.ipp"
#endif
