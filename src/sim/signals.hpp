// Detects a crash or hang of the simulated code. signals_posix.cpp and signals_windows.cpp implement it.
#pragma once

#include <csignal>
#include <memory>
#include <string_view>

namespace confman::sim::detail {

#if defined(_WIN32)
inline constexpr int out_of_time = 26;  // Windows has no such signal; this is its number on Linux and macOS
#else
inline constexpr int out_of_time = SIGVTALRM;
#endif

// Sends aborts, bad arithmetic and instructions, out_of_time and, if asked, wild pointers to `handler`, which
// must not return. The handlers that were there before come back when the result is destroyed.
[[nodiscard]] std::shared_ptr<void> catch_signals(void (*handler)(int), bool wild_pointers);

// The handler gets out_of_time when the calling thread has computed so long from now on; 0: never.
void limit_processor_time(long seconds);

// Ends the process after so long, whatever its threads wait for.
void end_process_after(unsigned seconds);

// Writes to the standard output without a lock and without memory. False: that failed.
[[nodiscard]] bool write_at_once(std::string_view text);

// "Aborted", and the like: the same words on every platform.
[[nodiscard]] inline const char* signal_text(int signal) noexcept {
  switch (signal) {
    case SIGABRT:
      return "Aborted";
    case SIGFPE:
      return "Floating point exception";
    case SIGILL:
      return "Illegal instruction";
    case SIGSEGV:
      return "Segmentation fault";
    default:
      return "Bus error";
  }
}

}  // namespace confman::sim::detail
