#pragma once

#include "confman/detail/platform/lost_threads.hpp"
#include "confman/detail/platform/windows.hpp"

#if !defined(_WIN32)
#include <pthread.h>
#endif

namespace confman::detail {

#if defined(_WIN32)

CONFMAN_DECL void call_around_forks(void (*)(), void (*)(), void (*)()) noexcept {}

CONFMAN_DECL bool exit_has_ended_threads() noexcept {
  // Documented, but in no header.
  static const auto exiting = system_function<BOOLEAN NTAPI()>(L"ntdll.dll", "RtlDllShutdownInProgress");
  return exiting != nullptr && exiting() != 0;
}

#else

CONFMAN_DECL void call_around_forks(void (*before)(), void (*in_parent)(), void (*in_child)()) noexcept {
  (void)::pthread_atfork(before, in_parent, in_child);
}

#endif

}  // namespace confman::detail
