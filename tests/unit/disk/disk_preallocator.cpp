// The thread beside the disk's: what its storage throws ends nobody.
#include <doctest/doctest.h>

#include <atomic>
#include <future>
#include <new>
#include <string>
#include <thread>
#include <vector>

#include "confman/detail/disk/disk_queue.hpp"

namespace {

struct storage_without_memory {
  std::promise<void> asked;
  [[nodiscard]] static bool wants_preparation() { return false; }
  confman::detail::preparation prepare() {
    asked.set_value();
    throw std::bad_alloc();
  }
  [[nodiscard]] static confman::failure check_place() { return {}; }
};

// Can't make its next segment, for one reason and then for another.
struct storage_without_space {
  std::atomic<int> steps{0};
  [[nodiscard]] static bool wants_preparation() { return true; }
  confman::detail::preparation prepare() {
    ++steps;
    return confman::detail::preparation::behind;
  }
  [[nodiscard]] confman::failure take_trouble() const {
    return {confman::errc::storage_failed, steps < 10 ? "no space" : "no rights"};
  }
  [[nodiscard]] static confman::failure check_place() { return {}; }
};

}  // namespace

TEST_CASE("that the next segment can't be made is told once for each reason, and ends nothing") {
  storage_without_space storage;
  std::vector<std::string> told;
  {
    const confman::detail::segment_preallocator<storage_without_space> preallocator(
        storage, [&](const confman::failure& what, bool ends) {
          told.push_back(what.what);
          CHECK_FALSE(ends);
        });
    while (storage.steps < 20) std::this_thread::yield();
  }
  REQUIRE(told.size() == 2);
  CHECK(told[0].find("no space") != std::string::npos);
  CHECK(told[1].find("no rights") != std::string::npos);
}

TEST_CASE("without memory no segment is prepared, and the process goes on") {
  storage_without_memory storage;
  const confman::detail::segment_preallocator<storage_without_memory> preallocator(storage, {});
  storage.asked.get_future().wait();
}
