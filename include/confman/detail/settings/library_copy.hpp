// A module that is linked with the static library has its own copy of confman. On Linux it finds the main
// program's copy through an ELF note, which needs no linker flag, and then shares that copy's settings.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>

#include "confman/config.hpp"
#include "confman/detail/settings/shared.hpp"

#if defined(__linux__) && defined(CONFMAN_COMPILED)
#define CONFMAN_FINDS_PROGRAM 1
#endif

namespace confman {
class settings;
}

namespace confman::detail {

struct [[CONFMAN_SHARED]] pin_domain;
struct process_settings;

// These are the objects of one copy that a process needs only once.
struct library_copy {
  // Every release has these two fields first.
  std::uint64_t build;  // Two copies can share objects only if this is equal.
  void (*warn)(const char* what);

  settings& (*of_process)();
  std::recursive_mutex& (*mutex)();
  process_settings& (*process)();
  pin_domain& (*pins)();
  std::atomic<unsigned>& (*forks)();
};

#if defined(CONFMAN_FINDS_PROGRAM)
// Returns the main program's copy if this is a module that shares it, and otherwise null.
[[nodiscard, gnu::visibility("hidden")]] const library_copy* program_copy() noexcept;
// settings::of_process() calls this. It keeps a module that shares loaded, and reports one that cannot share.
[[gnu::visibility("hidden")]] void note_use_of_process() noexcept;
#else
inline void note_use_of_process() noexcept {}
[[nodiscard]] inline const library_copy* program_copy() noexcept {
  return nullptr;
}
#endif

}  // namespace confman::detail
