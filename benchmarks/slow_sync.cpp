// These definitions replace the C library's, and make each sync BENCH_SYNC_US microseconds slower. With the
// data on a tmpfs, each process then seems to have its own disk with that latency.
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <thread>

namespace {

int delayed_sync(long call, int file) {
  if (const char* const delay = std::getenv("BENCH_SYNC_US")) {
    ::prctl(PR_SET_TIMERSLACK, 1UL);  // By default, a sleep may last 50 us too long.
    std::this_thread::sleep_for(std::chrono::microseconds(std::strtol(delay, nullptr, 10)));
    ::prctl(PR_SET_TIMERSLACK, 0UL);
  }
  return static_cast<int>(::syscall(call, file));
}

}  // namespace

extern "C" int fsync(int file) {
  return delayed_sync(SYS_fsync, file);
}

extern "C" int fdatasync(int file) {
  return delayed_sync(SYS_fdatasync, file);
}
