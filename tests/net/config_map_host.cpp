// Applications block, stop their event loop, change the working directory, and exit inside a callback.
#include <doctest/doctest.h>

#if defined(_WIN32)
#include <process.h>
#endif

#include <asio/bind_executor.hpp>
#include <asio/detached.hpp>
#include <asio/post.hpp>
#include <asio/use_future.hpp>
#include <atomic>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <future>
#include <mutex>
#include <set>
#include <stdexcept>
#include <string>
#include <vector>

#include "net_harness.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

options options_alone(const temporary_directory& directory) {
  return quick_options(1, {{1, free_address()}}, directory / "data");
}
// The other one never runs: an event, again and again.
options options_of_two(const temporary_directory& directory) {
  return quick_options(1, free_members(2), directory / "data");
}

#if defined(__linux__)
std::set<std::string> threads_of_this_process() {
  std::set<std::string> all;
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task"))
    all.insert(task.path().filename());
  return all;
}
bool blocks(const std::string& thread, int signal) {
  std::ifstream status("/proc/self/task/" + thread + "/status");
  for (std::string line; std::getline(status, line);)
    if (line.rfind("SigBlk:", 0) == 0) return (std::stoull(line.substr(7), nullptr, 16) >> (signal - 1)) & 1;
  return true;  // it has ended
}
#endif

}  // namespace

TEST_CASE("events come one by one, and may ask the map and throw") {
  temporary_directory directory;
  options o = options_of_two(directory);
  std::atomic<int> events{0}, inside{0}, overlapping{0};
  std::atomic<bool> made{false};
  std::unique_ptr<config_map> map;  // it is destroyed first, because events can arrive until then
  o.on_event = [&](const failure& event) {
    if (inside++ != 0) ++overlapping;
    CHECK_FALSE(event.what.empty());
    if (made) {
      (void)map->last_failure();
      (void)map->status();
      std::error_code error;
      (void)map->put("/a", "1", error);
      CHECK(error == errc::would_deadlock);
    }
    --inside;
    ++events;
    throw std::runtime_error("the disk with the host's log is full");
  };
  map = std::make_unique<config_map>(o);
  made = true;
  REQUIRE_FALSE(map->start());
  CHECK(eventually([&] { return events > 0; }));
  map->stop();
  CHECK_FALSE(map->wait());
  CHECK(overlapping == 0);
}

#if !CONFMAN_THREAD_SANITIZER
// The program of the next test case.
TEST_CASE("child: an event ends the process" * doctest::skip()) {
  options o;  // bad: an event
  o.on_event = [](const failure&) { std::exit(3); };
  static config_map map(o);
  if (map.start()) (void)map.wait();
  std::this_thread::sleep_for(10s);
}

TEST_CASE("an event may end the process") {
  const char* const program = doctest::getContextOptions()->binary_name.c_str();
  const char* const only = "--test-case=child:?an?event?ends*";
#if defined(_WIN32)
  CHECK(::_spawnl(_P_WAIT, program, "confman_net", "--no-skip", only, nullptr) == 3);
#else
  CHECK(in_child([&] { return ::execlp(program, "confman_net", "--no-skip", only, nullptr); }) == 3);
#endif
}
#endif

TEST_CASE("a relative directory is the one where the map was made") {
  temporary_directory directory;
  const std::filesystem::path before = std::filesystem::current_path();
  std::filesystem::create_directory(directory / "elsewhere");
  options o = options_alone(directory);
  o.directory = "data";
  {
    std::filesystem::current_path(directory.path());
    config_map map(o);
    std::filesystem::current_path(directory / "elsewhere");
    CHECK_FALSE(map.start());
    map.put("/a", "1");
    CHECK_FALSE(map.backup("backup"));
    std::filesystem::current_path(before);
  }
  CHECK(std::filesystem::exists(directory / "data"));
  CHECK(std::filesystem::exists(directory / "elsewhere/backup"));
  CHECK_FALSE(std::filesystem::exists(directory / "elsewhere/data"));
}

#if defined(__linux__)  // /proc tells
TEST_CASE("no thread of the map's own takes the host's signals") {
  temporary_directory directory;
  const std::set<std::string> before = threads_of_this_process();
  config_map map(options_alone(directory));
  CHECK(threads_of_this_process() == before);  // nothing runs yet
  REQUIRE_FALSE(map.start());
  map.put("/a", "1");
  CHECK(static_cast<bool>(map.take_snapshot()));
  int own = 0;
  for (const std::string& thread : threads_of_this_process()) {
    if (before.count(thread)) continue;
    ++own;
    for (const int signal : {SIGTERM, SIGINT, SIGHUP, SIGCHLD, SIGUSR1, SIGALRM})
      CHECK(blocks(thread, signal));
    CHECK_FALSE(blocks(thread, SIGSEGV));
  }
  CHECK(own >= 3);
}
#endif

TEST_CASE("blocking calls end although the host's executor has stopped") {
  temporary_directory directory;
  options o = options_of_two(directory);
  o.request_timeout = 200ms;
  asio::io_context io;
  config_map map(io, o);
  map.async_run(asio::detached);
  io.stop();
  // The first blocking call starts the map. A slow start would outlast the limit of a write.
  CHECK(map.wait_until_ready(1ms).code == errc::timed_out);
  REQUIRE(eventually([&] { return map.status().running; }));
  std::error_code error;
  (void)map.put("/a", "1", error);
  CHECK(error == errc::no_leader);
  (void)map.get("/a", linearizable, error);
  CHECK(error == errc::timed_out);
  CHECK(map.transfer_leadership(2).code == errc::not_leader);
}

TEST_CASE("a callback that blocks the host's only thread may write, and costs this member nothing") {
  temporary_directory directory;
  running_context context;
  config_map map(context.io(), options_alone(directory));
  map.async_run(asio::detached);
  std::promise<std::error_code> wrote;
  const watch_handle watch = map.watch("/in/", [&](const change_batch& batch) {
    if (batch.error) return;
    std::error_code error;
    (void)map.put("/out", "derived", error);
    wrote.set_value(error);
  });
  map.put("/in/a", "1");
  CHECK_FALSE(wrote.get_future().get());
  CHECK(map.get("/out")->value() == "derived");
}

TEST_CASE("a leader whose callbacks take long goes on leading") {
  started_cluster c(3);
  const std::uint64_t leader = c.leader(), other = c.follower();
  c[other].put("/first", "1");
  const term_t term = c[other].status().term;
  std::atomic<bool> called{false};
  const watch_handle watch = c[leader].watch("/slow/", [&](const change_batch& batch) {
    if (batch.error) return;
    called = true;
    std::this_thread::sleep_for(1s);  // five election timeouts
  });
  c[other].put("/slow/a", "1");
  REQUIRE(eventually([&] { return called.load(); }));
  const auto end = std::chrono::steady_clock::now() + 1s;
  while (std::chrono::steady_clock::now() < end) c[other].put("/other", "1");
  CHECK(c[leader].status().role == role::leader);
  CHECK(c[leader].status().term == term);
}

TEST_CASE(
    "destroyed and made anew it finds its address and directory free, whatever the host's thread does") {
  temporary_directory directory;
  const options o = options_alone(directory);
  running_context context;
  std::promise<void> gate;
  asio::post(context.io(), [opened = gate.get_future().share()] { opened.wait(); });
  for (int i = 0; i < 8; ++i) {
    config_map map(context.io(), o);
    const failure failed = map.start();
    CHECK_MESSAGE(!failed, failed.what);
    if (i % 2 == 0) map.put("/n", std::to_string(i));
    if (i % 3 == 0) map.stop();
  }
  gate.set_value();
}

TEST_CASE("a leader that is destroyed without a stop hands over first") {
  // Without the hand-over nobody would stand for election for 3 seconds.
  started_cluster c(3, [](options& o) { o.election_timeout = 3s; });
  const std::uint64_t leader = c.leader();
  c[leader].put("/a", "1");
  REQUIRE(c.converge(leader));
  c.destroy(leader);
  CHECK(eventually(
      [&] {
        for (std::uint64_t id = 1; id <= 3; ++id)
          if (id != leader && c[id].status().role == role::leader) return true;
        return false;
      },
      2900ms));
}

TEST_CASE("a handler's own context may go as soon as it has run") {
  temporary_directory directory;
  config_map map(options_alone(directory));
  REQUIRE_FALSE(map.start());
  for (int i = 0; i < 300; ++i) {
    asio::io_context mine;
    bool done = false;
    map.async_get("/a", linearizable,
                  asio::bind_executor(mine, [&](std::error_code, std::optional<map_entry>) { done = true; }));
    while (!done) mine.run_one();
  }
}

TEST_CASE("a thousand watches of one prefix are all told, and none of them twice") {
  temporary_directory directory;
  running_context context(2);
  config_map map(context.io(), options_alone(directory));
  map.async_run(asio::detached);
  map.put("/other", "0");
  std::atomic<int> changes{0};
  std::vector<watch_handle> watches;
  for (int i = 0; i < 1000; ++i)
    watches.push_back(map.watch("/w/", [&](const change_batch& batch) {
      if (!batch.error) changes += static_cast<int>(batch.changes.size());
    }));
  for (int i = 0; i < 20; ++i) map.put("/w/" + std::to_string(i), "1");
  CHECK(eventually([&] { return changes >= 20'000; }));
  watches.clear();
  CHECK(changes == 20'000);
}
