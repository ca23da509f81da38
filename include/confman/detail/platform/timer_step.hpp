// The resolution of the system's timers.
#pragma once

#include <chrono>

namespace confman::detail {

// A timer or a timed wait may end so much too late on an idle machine. Windows looks at its timers 64 times a
// second, unless the program calls timeBeginPeriod(); a library must leave that choice to the program.
#if defined(_WIN32)
inline constexpr std::chrono::microseconds timer_step{15'625};
#else
inline constexpr std::chrono::microseconds timer_step{0};
#endif

}  // namespace confman::detail
