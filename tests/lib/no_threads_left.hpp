// A process that has come to its limit of threads.
#pragma once

#include <doctest/doctest.h>

#include <cstddef>
#include <cstdlib>

// Only glibc lets a test do this: musl cuts the size down to 8 MiB, and the others have no such default.
#if defined(__GLIBC__)
#define CONFMAN_TESTS_LIMIT_THREADS 1

#include <pthread.h>

namespace confman_test {

// While it lives, this process gets no more threads: each would need more memory than there are addresses.
class no_threads_left {
 public:
  no_threads_left() {
    pthread_attr_t huge;
    REQUIRE(::pthread_getattr_default_np(&usual_) == 0);
    REQUIRE(::pthread_getattr_default_np(&huge) == 0);
    REQUIRE(::pthread_attr_setstacksize(&huge, std::size_t{1} << 48) == 0);
    REQUIRE(::pthread_setattr_default_np(&huge) == 0);
  }
  no_threads_left(const no_threads_left&) = delete;
  no_threads_left& operator=(const no_threads_left&) = delete;
  ~no_threads_left() { ::pthread_setattr_default_np(&usual_); }

 private:
  pthread_attr_t usual_{};
};

}  // namespace confman_test

#endif
