// A fence that one thread makes all threads of the process execute. Readers, who are many, can then do
// without theirs (docs/memory-order.md).
#pragma once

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

// Whether some part of this program may leave out a fence, and whether this part does where
// has_process_barrier() allows it.
#if defined(CONFMAN_SYSTEM_HAS_BARRIER)
constexpr bool system_has_barrier = true;
#else
constexpr bool system_has_barrier = false;
#endif
#if defined(CONFMAN_USES_BARRIER)
constexpr bool uses_barrier = true;
#else
constexpr bool uses_barrier = false;
#endif

// Whether fence_all_threads() works: a kernel or its sandbox may refuse. The answer never changes.
[[nodiscard]] CONFMAN_DECL bool has_process_barrier() noexcept;

// True: each thread of the process has executed a full fence between the call and its return.
// Precondition: has_process_barrier().
[[nodiscard]] CONFMAN_DECL bool fence_all_threads() noexcept;

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/platform/impl/process_barrier.ipp"
#endif
