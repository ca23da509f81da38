// What ends a simulated process, and doesn't throw, names its seed, too.
#include "confman/sim/detail/crash_reporter.hpp"

#include <doctest/doctest.h>

#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <string>
#include <system_error>

#include "confman/sim/seeds.hpp"
#include "lib/effort.hpp"
#include "lib/in_child.hpp"

namespace {

using namespace confman::sim;
using namespace confman::sim::detail;
using confman_test::ended;

// Runs seeds in a process of its own, with an application that does this when it begins.
template <class Begin>
ended run(seed_range seeds, Begin begin) {
  return confman_test::in_child([&] {
    const auto make = [&](scenario&) {
      application_suite suite;
      suite.start = [&](application_host& host) {
        begin(host);
        return std::make_unique<application>();
      };
      return suite;
    };
    return run_seeds(seeds, make, "my_program --mine") ? 0 : 4;
  });
}

seed_range only(std::uint64_t seed) {
  seed_range range;
  range.first = seed;
  range.count = 1;
  return range;
}

ended run_writer_of(const char* key) {
  seed_range seeds = only(7);
  seeds.count = 12;  // Only some scenarios read earlier revisions.
  return run(seeds, [key](application_host& host) {
    host.after(std::chrono::seconds(1),
               [&host, key] { host.put(key, "1", [](std::error_code, std::uint64_t) {}); });
  });
}

}  // namespace

TEST_CASE("an application that aborts names the seed and how to see it again") {
  const ended end = run(only(7), [](application_host&) { std::abort(); });
  CAPTURE(end.printed);
  CHECK(end.status == 1);
  CHECK(end.says("FAILED seed 7: Aborted"));
  CHECK(end.says("scenario: seed=7 "));
  CHECK(end.says("\nseed 7: Aborted\nreplay: my_program --mine --seeds 1 --first 7 --trace\n"));
  CHECK(end.says("shrink: my_program --mine --shrink 7\n"));
}

TEST_CASE("an application may write a key that begins like those of the simulator's clients") {
  CHECK(run_writer_of("/kafka/brokers").status == 0);
}

TEST_CASE("an application that writes a key of the simulator's clients is told so") {
  CHECK(run_writer_of("/k1").says("an application writes to a key of the world's clients"));
}

TEST_CASE("an application that follows a wild pointer names its seed" *
          doctest::skip(confman_test::every_nth != 1)) {
  const ended end = run(only(7), [](application_host&) {
    volatile int* volatile nowhere = nullptr;
    *nowhere = 1;  // NOLINT(clang-analyzer-core.NullDereference): on purpose
  });
  CAPTURE(end.printed);
  CHECK(end.status == 1);
  CHECK(end.says("\nseed 7: Segmentation fault\nreplay: my_program --mine --seeds 1 --first 7 --trace\n"));
}

#if !defined(_WIN32)  // no signal stands for the minute there; shrink_test.cpp has a shorter limit
TEST_CASE("so does one that finds no end") {
  const ended end = run(only(7), [](application_host&) { std::raise(SIGVTALRM); });
  CAPTURE(end.printed);
  CHECK(end.status == 1);
  CHECK(end.says("\nseed 7: no end after "));
  CHECK(end.says("replay: my_program --mine --seeds 1 --first 7 --trace\n"));
}
#endif

TEST_CASE("an application that isn't the same twice is found (23)") {
  int worlds = 0;
  const auto begin = [&worlds](application_host& host) {
    ++worlds;
    if (host.self().value() != 1) return;
    for (int i = 0; i < worlds; ++i) host.put("/mine", "again", [](std::error_code, std::uint64_t) {});
  };
  const ended end = run(only(50), begin);
  CAPTURE(end.printed);
  CHECK(end.status == 4);
  CHECK(end.says("\nseed 50: invariant 23 (determinism): two runs of it differ"));
  CHECK(end.says("replay: my_program --mine --seeds 1 --first 50 --trace\n"));
}

TEST_CASE("who handled the signals before does so afterwards") {
  static int heard = 0;
  const auto before = std::signal(SIGFPE, [](int) { ++heard; });
  CHECK(run_seeds(
      only(3), [](scenario&) { return application_suite{}; }, "my_program"));
  std::raise(SIGFPE);
  CHECK(heard == 1);
  std::signal(SIGFPE, before);
}
