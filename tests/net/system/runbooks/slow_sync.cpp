// Preloaded into a process, it makes a disk slow: each fdatasync waits as many milliseconds as the file
// $SLOW_SYNC has bytes. A sync that waits ends when the file shrinks.
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdlib>

extern "C" int fdatasync(int file) {
  const char* const path = std::getenv("SLOW_SYNC");
  struct stat about {};
  for (off_t waited = 0; path && ::stat(path, &about) == 0 && waited < about.st_size; waited += 20)
    ::usleep(20'000);
  return static_cast<int>(::syscall(SYS_fdatasync, file));
}
