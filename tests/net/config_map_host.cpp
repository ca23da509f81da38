// What hosts do to the map in their process: they fork, block, stop their event loop, change the directory,
// and destroy it in any callback.
#include <doctest/doctest.h>

#if defined(_WIN32)
#include <process.h>
#endif

#include <asio/bind_executor.hpp>
#include <asio/detached.hpp>
#include <asio/post.hpp>
#include <asio/system_executor.hpp>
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
using namespace confman::testing;

namespace {

options options_alone(const temporary_directory& directory) {
  return quick_options(1, {{1, "127.0.0.1:" + std::to_string(free_ports(1)[0])}}, directory / "data");
}
// The other one never runs: an event, again and again.
options options_of_two(const temporary_directory& directory) {
  const auto ports = free_ports(2);
  return quick_options(
      1, {{1, "127.0.0.1:" + std::to_string(ports[0])}, {2, "127.0.0.1:" + std::to_string(ports[1])}},
      directory / "data");
}

#if CONFMAN_THREADS_AFTER_FORK
// What `child` returns in a child process; -1 if it hangs.
int in_child(const std::function<int()>& child) {
  const pid_t pid = fork_when_quiet();
  if (pid == 0) ::_exit(child());
  int status = 0;
  const bool ended = eventually([&] { return ::waitpid(pid, &status, WNOHANG) == pid; }, 30s);
  if (!ended) {
    ::kill(pid, SIGKILL);
    ::waitpid(pid, &status, 0);
    return -1;
  }
  return WIFEXITED(status) ? WEXITSTATUS(status) : 100 + WTERMSIG(status);
}
#endif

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

TEST_CASE("an event that throws doesn't keep async_run from completing") {
  temporary_directory directory;
  options o = options_alone(directory);
  o.heartbeat_interval = 0ms;  // can't be
  int events = 0;
  o.on_event = [&](const failure&) {
    ++events;
    throw std::runtime_error("no");
  };
  asio::io_context io;
  config_map map(io, o);
  std::error_code ended;
  map.async_run([&](std::error_code code) {
    CHECK(events == 1);  // the event comes first
    ended = code;
  });
  io.run();
  CHECK(ended == errc::bad_option);
  CHECK(map.last_failure().what.find("heartbeat_interval") != std::string::npos);
}

TEST_CASE("the map may be destroyed within an event, and none comes afterwards") {
  for (const bool own : {false, true}) {
    temporary_directory directory;
    options o = options_of_two(directory);
    running_context context(2);
    std::unique_ptr<config_map> map;
    std::mutex made;
    std::atomic<int> events{0}, late{0};
    std::promise<void> gone;
    o.on_event = [&](const failure&) {
      if (events++ != 0) return void(++late);
      { const std::lock_guard lock(made); }
      map.reset();
      gone.set_value();
    };
    {
      const std::lock_guard lock(made);
      map = own ? std::make_unique<config_map>(o) : std::make_unique<config_map>(context.io(), o);
      map->async_run(asio::detached);
    }
    gone.get_future().get();
    std::this_thread::sleep_for(50ms);
    CHECK(late == 0);
  }
}

#if CONFMAN_THREADS_AFTER_FORK
TEST_CASE("a map made before a fork starts in the child") {
  temporary_directory directory;
  const options o = options_alone(directory);
  config_map map(o);
  asio::io_context io;
  options on_io = options_alone(directory);
  on_io.directory += "2";
  config_map second(io, on_io);
  CHECK(in_child([&] {
          if (map.start()) return 1;
          std::error_code error;
          (void)map.put("/a", "1", error);
          if (error) return 2;
          map.stop();
          if (map.wait()) return 3;
          io.notify_fork(asio::execution_context::fork_child);
          second.async_run(asio::detached);
          second.async_put("/a", "1", [&](std::error_code e, write_result) {
            error = e;
            second.stop();
          });
          io.run();
          return error ? 4 : 0;
        }) == 0);
  REQUIRE_FALSE(map.start());  // and here, with what the child has written
  std::error_code error;
  CHECK(map.get("/a", linearizable, error).has_value());
}

TEST_CASE("a server may become a daemon between async_run() and the run of its context") {
  temporary_directory directory;
  asio::io_context io;
  config_map map(io, options_alone(directory));
  std::error_code ended = errc::no_leader, written = errc::no_leader;
  map.async_run([&](std::error_code e) { ended = e; });
  map.async_put("/a", "1", [&](std::error_code e, write_result) {
    written = e;
    map.stop();
  });
  CHECK(in_child([&] {
          io.notify_fork(asio::execution_context::fork_child);
          io.run();
          return written ? 1 : ended ? 2 : 0;
        }) == 0);
  CHECK_FALSE(map.status().running);
  std::error_code error;
  CHECK(map.get("/a", linearizable, error).has_value());  // the parent may as well; here without its loop
}

#if !defined(__APPLE__)  // where shutdown() ends no listening
TEST_CASE("address and directory are free after the destructor, though a child that was forked lives on") {
  temporary_directory directory;
  const options o = options_alone(directory);
  auto map = std::make_unique<config_map>(o);
  REQUIRE_FALSE(map->start());
  int ends[2];
  REQUIRE(::pipe(ends) == 0);
  const pid_t child = fork_when_quiet();
  if (child == 0) {
    ::close(ends[1]);
    char end = 0;
    ::_exit(static_cast<int>(::read(ends[0], &end, 1)));
  }
  map.reset();
  config_map again(o);
  const failure started = again.start();
  CHECK_MESSAGE(!started, started.what);
  ::close(ends[0]);
  ::close(ends[1]);
  int status = 0;
  CHECK(::waitpid(child, &status, 0) == child);
}
#endif

TEST_CASE("a map that runs is of no use in a child, says so at once, and isn't harmed by it") {
  temporary_directory directory;
  const options o = options_alone(directory);
  auto map = std::make_unique<config_map>(o);
  REQUIRE_FALSE(map->start());
  map->put("/a", "1");
  watch_handle watch = map->watch("/", [](const change_batch&) {});
  asio::post(asio::system_executor(), [] {});  // the host has used Asio's own threads, which no child has
  for (int i = 0; i < 5; ++i) {
    map->async_put("/b", std::to_string(i), asio::detached);  // in the middle of something
    CHECK(in_child([&] {
            std::error_code error;
            (void)map->put("/a", "2", error);
            if (error != errc::process_forked) return 1;
            (void)map->get("/a", linearizable, error);
            if (error != errc::process_forked) return 2;
            if (map->start().code != errc::process_forked || map->wait().code != errc::process_forked)
              return 3;
            if (map->status().running || map->last_failure().code != errc::process_forked) return 4;
            if (map->ready() || map->wait_until_ready(1s).code != errc::process_forked) return 5;
            if (!map->get("/a")) return 6;  // what it knew then
            std::promise<std::error_code> answer;
            map->async_put("/a", "2", [&](std::error_code e, write_result) { answer.set_value(e); });
            if (answer.get_future().get() != errc::process_forked) return 7;
            map->stop();
            watch.cancel();
            map.reset();
            return 0;
          }) == 0);
  }
  CHECK(map->put("/a", "3").existed);
}
#endif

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
  tcp_cluster c(3);
  REQUIRE_FALSE(c.start_all());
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
  tcp_cluster c(3, [](options& o) { o.election_timeout = 3s; });
  REQUIRE_FALSE(c.start_all());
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
