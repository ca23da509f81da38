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
[[gnu::weak]] void AnnotateIgnoreWritesBegin(const char* file, int line);  // It ignores reads too.
[[gnu::weak]] void AnnotateIgnoreWritesEnd(const char* file, int line);
}
// NOLINTEND(bugprone-reserved-identifier, readability-identifier-naming)
#endif

namespace confman::detail {

[[nodiscard]] inline bool host_has_sanitizer() noexcept {
#if defined(CONFMAN_INFORMS_SANITIZER)
  return &__tsan_acquire != nullptr && &AnnotateIgnoreWritesBegin != nullptr;
#else
  return false;
#endif
}

// Returns the previous state.
inline bool ignore_accesses([[maybe_unused]] bool wanted) noexcept {
#if defined(CONFMAN_INFORMS_SANITIZER)
  thread_local constinit bool ignores = false;
  if (!host_has_sanitizer() || ignores == wanted) return wanted;
  (wanted ? AnnotateIgnoreWritesBegin : AnnotateIgnoreWritesEnd)(__FILE__, __LINE__);
  ignores = wanted;
  return !wanted;
#else
  return false;
#endif
}

// While this guard lives, the sanitizer ignores or checks this thread's memory accesses. It ignores those of
// the library's threads, except while they run a setting's callback.
template <bool Ignores>
class sanitizer_scope {
 public:
  sanitizer_scope() noexcept : before_(ignore_accesses(Ignores)) {}
  sanitizer_scope(const sanitizer_scope&) = delete;
  sanitizer_scope& operator=(const sanitizer_scope&) = delete;
  ~sanitizer_scope() { (void)ignore_accesses(before_); }

 private:
  bool before_;
};
using hidden_from_sanitizer = sanitizer_scope<true>;
using shown_to_sanitizer = sanitizer_scope<false>;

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
