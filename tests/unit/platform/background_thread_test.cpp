#include "confman/detail/async/background_thread.hpp"

#include <doctest/doctest.h>

#include <atomic>
#include <thread>

namespace confman::testing {
namespace {

TEST_CASE("background thread: a job may submit another job while close() waits for it") {
  detail::background_thread thread("confman test");
  int accepted = 0;
  int finished = 0;
  std::atomic<bool> started{false};
  REQUIRE(thread.run([&] {
    started = true;
    while (thread.run([&] { ++finished; })) {
      ++accepted;
      std::this_thread::yield();
    }
    ++finished;
  }));
  // Otherwise close() usually comes first, and ThreadSanitizer sees no concurrent calls.
  while (!started) std::this_thread::yield();
  thread.close();
  CHECK(finished == accepted + 1);
  CHECK_FALSE(thread.run([] {}));
}

}  // namespace
}  // namespace confman::testing
