// A program may use ThreadSanitizer although the library was built without it. The sanitizer then sees the
// library's calls of malloc() and memcpy(), but not its atomic operations, and would report races.
#pragma once

#include "confman/detail/platform/process_barrier.hpp"

#if defined(__linux__) && defined(CONFMAN_COMPILED) && !defined(CONFMAN_THREAD_SANITIZER)
#define CONFMAN_INFORMS_SANITIZER 1
// NOLINTBEGIN(bugprone-reserved-identifier, readability-identifier-naming): the sanitizer defines them
extern "C" {
[[gnu::weak]] void __tsan_acquire(void* address);
[[gnu::weak]] void __tsan_release(void* address);
}
// NOLINTEND(bugprone-reserved-identifier, readability-identifier-naming)
#endif

namespace confman::detail {

// Call this after an acquiring operation on `atomic`.
inline void note_acquire([[maybe_unused]] const void* atomic) noexcept {
#if defined(CONFMAN_INFORMS_SANITIZER)
  if (&__tsan_acquire != nullptr) __tsan_acquire(const_cast<void*>(atomic));
#endif
}

// Call this before a releasing operation on `atomic`.
inline void note_release([[maybe_unused]] const void* atomic) noexcept {
#if defined(CONFMAN_INFORMS_SANITIZER)
  if (&__tsan_release != nullptr) __tsan_release(const_cast<void*>(atomic));
#endif
}

}  // namespace confman::detail
