#include "confman/detail/async/background_thread.hpp"

#include <doctest/doctest.h>

#include <thread>

namespace confman::testing {
namespace {

TEST_CASE("background thread: a job may submit another job while close() waits for it") {
  detail::background_thread thread("confman test");
  int accepted = 0;
  int finished = 0;
  REQUIRE(thread.run([&] {
    while (thread.run([&] { ++finished; })) {
      ++accepted;
      std::this_thread::yield();
    }
    ++finished;
  }));
  thread.close();
  CHECK(finished == accepted + 1);
  CHECK_FALSE(thread.run([] {}));
}

}  // namespace
}  // namespace confman::testing
