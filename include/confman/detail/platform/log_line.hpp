// This function writes a log line to standard error, without waiting for a reader that has stopped.
#pragma once

#include <atomic>
#include <cstdint>
#include <cstdio>
#include <string>

#if !defined(_WIN32)
#include <poll.h>

#include <cerrno>
#endif

namespace confman::detail {

// If a pipe, socket or terminal stays full for a second, lines are dropped until it has room again. The next
// line then says how many. On Windows the function waits for the reader. Any thread may call it.
inline void write_log_line(std::string line) {
#if !defined(_WIN32)
  static std::atomic<std::uint64_t> dropped{0};
  pollfd output{fileno(stderr), POLLOUT, 0};
  int ready = 0;
  do {
    ready = ::poll(&output, 1, dropped == 0 ? 1000 : 0);
  } while (ready < 0 && errno == EINTR);
  if (ready == 0) {
    ++dropped;
    return;
  }
  if (const std::uint64_t count = dropped.exchange(0); count != 0)
    line += "confman: warning: standard error was full; earlier log lines dropped: " + std::to_string(count) +
            "\n";
#endif
  (void)std::fwrite(line.data(), 1, line.size(), stderr);
}

}  // namespace confman::detail
