// This header defines the version and the build configuration. It includes no other confman header.
#pragma once

// A compiler continues after #error, and hundreds of further errors would hide it. A missing file stops it.
#define CONFMAN_ENDS_HERE "confman ends here"

// Visual C++ reports its standard in _MSVC_LANG. It updates __cplusplus only with /Zc:__cplusplus.
#if defined(_MSVC_LANG) ? _MSVC_LANG < 202002L : __cplusplus < 202002L
#error "confman needs C++20: add -std=c++20, or link a confman target in CMake (g++ 12, clang 14 or later)"
#include CONFMAN_ENDS_HERE
#endif

#include <cstdio>
#include <cstdlib>

// The min and max macros of <windows.h> would break std::min and std::max. Asio suppresses them too.
#if defined(_WIN32)
#if !defined(NOMINMAX)
#define NOMINMAX 1
#endif
#undef min
#undef max
#endif

#define CONFMAN_VERSION_MAJOR 0
#define CONFMAN_VERSION_MINOR 4
#define CONFMAN_VERSION_PATCH 0
#define CONFMAN_VERSION_STRING "0.4.0"

// The library is header-only unless CONFMAN_COMPILED is defined, as it is by the CMake target
// confman::confman. In that case the definitions in impl/*.ipp are compiled once, by the library or by
// confman/impl/src.hpp.
#if defined(CONFMAN_COMPILED)
#define CONFMAN_DECL
#else
#define CONFMAN_DECL inline
#endif

namespace confman::detail {

// Aborts the process after a broken invariant, because continuing could lose data on a majority of members.
[[noreturn]] inline void assertion_failed(const char* expression, const char* file, int line,
                                          const char* why) {
  std::fprintf(
      stderr,
      "confman: broken invariant '%s' at %s:%d: %s\n"
      "confman: this is a bug in confman, not in your program or your data; please report this line.\n",
      expression, file, line, why);
  std::fflush(stderr);
  std::abort();
}

}  // namespace confman::detail

// Checks an internal invariant, in release builds too. Never use it to check input, peers or disks.
#define CONFMAN_ASSERT(expression, why) \
  ((expression) ? (void)0 : ::confman::detail::assertion_failed(#expression, __FILE__, __LINE__, why))
