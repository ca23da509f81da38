// A daemon may close its standard streams, and later write to them or replace them with dup2(). The library
// must therefore never own the descriptors 0 to 2.
#pragma once

#if !defined(_WIN32)
#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#endif

namespace confman::detail {

#if defined(_WIN32)

inline void fill_standard_streams() noexcept {}

#else

// Opens /dev/null for each closed standard stream. Asio would otherwise take the number for an event loop.
// The file is opened for the opposite direction, so the stream still fails like a closed one.
inline void fill_standard_streams() noexcept {
  for (int stream = STDIN_FILENO; stream <= STDERR_FILENO; ++stream) {
    if (::fcntl(stream, F_GETFD) >= 0) continue;
    const int filler = ::open("/dev/null", (stream == STDIN_FILENO ? O_WRONLY : O_RDONLY) | O_CLOEXEC);
    if (filler > STDERR_FILENO) ::close(filler);  // Another thread has taken the number.
  }
}

// Moves a new descriptor away from 0 to 2, and returns its number. After an error it closes the descriptor,
// and returns -1 with errno. A negative descriptor is returned unchanged.
[[nodiscard]] inline int above_standard_streams(int descriptor) noexcept {
  if (descriptor < 0 || descriptor > STDERR_FILENO) return descriptor;
  const int above = ::fcntl(descriptor, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
  const int error = errno;
  ::close(descriptor);
  errno = error;
  return above;
}

#endif

}  // namespace confman::detail
