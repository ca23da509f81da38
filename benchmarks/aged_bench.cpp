// Measures what a member with little data costs after many writes. It uses only released functions, so that
// it can also be built against an earlier release.
//
//   confman_aged_bench DIRECTORY [WRITES]
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <string>
#include <thread>

#include "confman/config_map.hpp"
#include "goal.hpp"
#include "lib/temporary_directory.hpp"
#include "usage.hpp"

namespace {

using namespace std::chrono_literals;
using steady = std::chrono::steady_clock;

bool rewrite_keys(confman::config_map& map, int writes) {
  std::atomic<int> open{0}, failed{0};
  for (int i = 0; i < writes; ++i) {
    while (open > 4000) std::this_thread::sleep_for(200us);
    ++open;
    map.async_put("/load/" + std::to_string(i % 100), std::string(64, 'v'),
                  [&](std::error_code error, const confman::write_result&) {
                    failed += error ? 1 : 0;
                    --open;
                  });
  }
  while (open != 0) std::this_thread::sleep_for(1ms);
  if (failed != 0) std::cerr << "error: " << failed << " writes have failed\n";
  return failed == 0;
}

// The process ends as in a crash, so the next start gains nothing from an orderly stop.
[[noreturn]] void run_member(const std::string& name, const std::string& directory, int writes,
                             std::chrono::seconds pause) {
  const steady::time_point begin = steady::now();
  confman::config_map map({.self = 1, .members = {{1, "127.0.0.1:7491"}}, .directory = directory});
  confman::failure failed = map.start();
  if (!failed) failed = map.wait_until_ready(60s);
  if (failed) std::cerr << "error: " << failed.what << '\n';
  if (failed || !rewrite_keys(map, writes)) std::_Exit(1);
  if (writes == 0)
    bench::goal(name + " restart ms", {bench::microseconds_since(begin) / 1000}, bench::at_most(150));
  if (pause != 0s) {
    std::this_thread::sleep_for(pause);  // The member frees the segments of the burst meanwhile.
    bench::goal(name + " memory MiB", {bench::mebibytes_of("self", "RssAnon:")}, bench::at_most(32));
    bench::goal(name + " disk MiB", {bench::mebibytes_on_disk(directory)}, bench::at_most(32));
  }
  std::_Exit(0);
}

bool run_process(const std::string& name, const std::string& directory, int writes,
                 std::chrono::seconds pause) {
  const pid_t child = ::fork();
  if (child == 0) run_member(name, directory, writes, pause);
  int status = 0;
  return ::waitpid(child, &status, 0) == child && child > 0 && status == 0;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 2) return std::cerr << "usage: confman_aged_bench DIRECTORY [WRITES]\n", 2;
  const confman::testing::temporary_directory directory(argv[1], "aged-");
  const int writes = argc > 2 ? std::stoi(argv[2]) : 900'000;
  if (!run_process("aged", directory.path(), writes, 15s) || !run_process("aged", directory.path(), 0, 0s))
    return 1;
  const std::string busy = "aged and crashed under load";
  const confman::testing::temporary_directory second(argv[1], "aged-");
  return run_process(busy, second.path(), writes, 0s) && run_process(busy, second.path(), 0, 15s) ? 0 : 1;
}
