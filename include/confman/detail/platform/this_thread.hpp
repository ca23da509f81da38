// The calling thread's name, priority and processor time.
#pragma once

#include <chrono>

#include "confman/config.hpp"

namespace confman::detail {

// Names the calling thread for `top -H` and debuggers; at most 15 characters of ASCII. Each thread of the
// library calls it first, and thereby also hides from the host's ThreadSanitizer (host_sanitizer.hpp).
CONFMAN_DECL void name_this_thread(const char* name) noexcept;

// Returns true on the library's own threads, and if the library is part of the main program.
[[nodiscard]] CONFMAN_DECL bool code_outlives_this_thread() noexcept;

// Gives the calling thread less of a busy processor than the others get, but never nothing: it may take their
// mutexes. Does nothing on Windows, where a thread doesn't run while one of a higher priority can.
CONFMAN_DECL void lower_priority_of_this_thread() noexcept;

// How long the calling thread has computed. Costs a system call. Windows counts in steps of 15.6 ms.
[[nodiscard]] CONFMAN_DECL std::chrono::nanoseconds processor_time_of_this_thread() noexcept;

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/platform/impl/this_thread.ipp"
#endif
