// The last close() of a removed file frees all its blocks at once. For a gigabyte, that can delay every sync
// of the disk for an election timeout, especially on a file system that is mounted with `discard`.
#pragma once

#if defined(__linux__)
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <thread>
#endif

namespace confman::detail {

#if defined(__linux__)

inline constexpr off_t shrink_step_bytes = off_t{16} << 20;

// Linux grants a write lease only if nobody else has the file open (fcntl(2)). A process that opens the file
// during the lease causes a signal, so SIGIO is replaced by one that is ignored by default.
[[nodiscard]] inline bool is_only_user(int descriptor) noexcept {
  return ::fcntl(descriptor, F_SETSIG, SIGURG) == 0 && ::fcntl(descriptor, F_SETLEASE, F_WRLCK) == 0 &&
         ::fcntl(descriptor, F_SETLEASE, F_UNLCK) == 0;
}

// Truncates the file in steps, and leaves the disk to others for half of the time. It does nothing while the
// file has a name or another user, such as a snapshot transfer or a backup program.
inline void shrink_removed_file(int descriptor) noexcept {
  using clock = std::chrono::steady_clock;
  struct stat info {};
  if (::fstat(descriptor, &info) != 0 || info.st_nlink != 0) return;
  if (info.st_size <= shrink_step_bytes || !is_only_user(descriptor)) return;
  for (off_t size = info.st_size - shrink_step_bytes; size > 0; size -= shrink_step_bytes) {
    const clock::time_point began = clock::now();
    if (::ftruncate(descriptor, size) != 0) return;
    std::this_thread::sleep_for(
        std::min<clock::duration>(clock::now() - began, std::chrono::milliseconds(50)));
  }
}

#else

inline void shrink_removed_file(int) noexcept {}

#endif

}  // namespace confman::detail
