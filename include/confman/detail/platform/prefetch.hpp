// Hints that the processor should begin to load a cache line. Any address will do: none is accessed.
#pragma once

#include <cstddef>
#include <cstdint>

#if defined(_MSC_VER) && !defined(__clang__)
#include <intrin.h>
#endif

namespace confman::detail {

#if defined(__GNUC__) || defined(__clang__)

// Always inlined: g++ drops the call of a function that does nothing else.
[[gnu::always_inline]] inline void prefetch(const void* at) noexcept {
  __builtin_prefetch(at);
}
[[gnu::always_inline]] inline void prefetch_to_write(const void* at) noexcept {
  __builtin_prefetch(at, 1);
}
[[gnu::always_inline]] inline void prefetch(const void* from, std::size_t lines) noexcept {
  const auto first = reinterpret_cast<std::uintptr_t>(from);
  // NOLINTNEXTLINE(performance-no-int-to-ptr): `from` may be null, so pointer arithmetic is not allowed
  for (std::size_t i = 0; i < lines; ++i) prefetch(reinterpret_cast<const void*>(first + i * 64));
}

#else

inline void prefetch([[maybe_unused]] const void* at) noexcept {
#if defined(_M_X64)
  _mm_prefetch(static_cast<const char*>(at), _MM_HINT_T0);
#endif
}
inline void prefetch_to_write(const void* at) noexcept {
  prefetch(at);
}
inline void prefetch(const void* from, std::size_t lines) noexcept {
  const auto first = reinterpret_cast<std::uintptr_t>(from);
  // NOLINTNEXTLINE(performance-no-int-to-ptr): `from` may be null, so pointer arithmetic is not allowed
  for (std::size_t i = 0; i < lines; ++i) prefetch(reinterpret_cast<const void*>(first + i * 64));
}

#endif

}  // namespace confman::detail
