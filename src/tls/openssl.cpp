#include "openssl.hpp"
#include "confman/detail/platform/lost_threads.hpp"

#if !defined(_WIN32)
#include <dlfcn.h>
#endif

#include <atomic>
#include <chrono>
#include <thread>

namespace confman::detail::tls {
namespace {

std::atomic<bool> openssl_has_ended{false};
std::atomic<unsigned> openssl_uses{0};
std::atomic<unsigned> forks_under_way{0};
thread_local unsigned uses_of_this_thread = 0;

// A child would inherit the locks that a use holds, OpenSSL's and ours. The wait is limited, because a use
// may be reading a file.
void before_fork() {
  ++forks_under_way;
  for (int waits = 0; waits < 10'000 && openssl_uses != uses_of_this_thread; ++waits)
    std::this_thread::sleep_for(std::chrono::microseconds(100));
}

void enter_child() {
  forks_under_way = 0;
  openssl_uses = uses_of_this_thread;
}

// OpenSSL 4 no longer cleans up at exit, and has no OPENSSL_atexit().
#if OPENSSL_VERSION_MAJOR < 4
std::atomic<bool> cleanup_is_watched{false};

// The wait is limited, because a thread may be stuck in a use.
void end_openssl_uses() {
  openssl_has_ended = true;
  for (int waits = 0; waits < 1000 && openssl_uses != 0; ++waits)
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
}

// OpenSSL cannot forget a handler, so a plugin that contains this code must stay loaded. On Windows,
// OPENSSL_atexit() sees to that.
void keep_handler_loaded() {
#if !defined(_WIN32)
  Dl_info own{};
  if (::dladdr(&cleanup_is_watched, &own) != 0 && !::dlopen(own.dli_fname, RTLD_LAZY | RTLD_NOLOAD))
    (void)::dlerror();  // This is the main program, and the application must not find the error.
#endif
}
#endif

}  // namespace

bool start_openssl() {
  [[maybe_unused]] static const bool registered = (call_around_forks(
                                                       before_fork, [] { --forks_under_way; }, enter_child),
                                                   true);
  // Only the first initialization in a process decides whether OpenSSL cleans up at exit.
  if (OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, nullptr) != 1) return false;
#if OPENSSL_VERSION_MAJOR < 4
  if (!cleanup_is_watched.exchange(true)) {
    keep_handler_loaded();
    if (OPENSSL_atexit(end_openssl_uses) != 1) cleanup_is_watched = false;
  }
#endif
  return true;
}

// The count precedes the check, so either the cleanup waits for this use or this thread sees the cleanup.
openssl_use::openssl_use() noexcept {
  ++openssl_uses;
  while (uses_of_this_thread == 0 && forks_under_way != 0) {
    --openssl_uses;
    std::this_thread::sleep_for(std::chrono::microseconds(100));
    ++openssl_uses;
  }
  ++uses_of_this_thread;
  is_allowed_ = !openssl_has_ended;
}

openssl_use::~openssl_use() {
  --uses_of_this_thread;
  --openssl_uses;
}

failure openssl_use::refusal(errc code) {
  return {code,
          "TLS is unavailable, because the process is exiting and OpenSSL has shut down: stop confman "
          "before main() returns or exit() is called"};
}

}  // namespace confman::detail::tls
