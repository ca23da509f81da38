// Functions that are called with each new value.
#include <doctest/doctest.h>
#if !defined(_WIN32)
#include <sys/wait.h>
#include <unistd.h>
#endif

#include <atomic>
#include <csignal>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "confman/setting.hpp"
#include "unit/settings/source.hpp"

namespace {

using confman::setting;
using confman::settings;
using confman::subscription;

}  // namespace

TEST_CASE("a follower is called at once, then with each other value, within set()") {
  settings s;
  const setting<int> n{s, "/n", 4};
  std::vector<int> seen;
  {
    const subscription follows = n.follow([&](int v) { seen.push_back(v); });
    CHECK_FALSE(s.set("/n", "5"));
    CHECK_FALSE(s.set("/n", "5"));
    CHECK(s.set("/n", "x"));
    const confman::setting_override six{n, 6};
  }
  CHECK_FALSE(s.set("/n", "7"));
  CHECK(seen == std::vector{4, 5, 6, 5});
}

TEST_CASE("a change within the first call is not lost, and calls don't nest") {
  settings s;
  const setting<std::string> text{s, "/text", "a"};
  std::vector<std::string> seen;
  int depth = 0;
  const subscription follows = text.follow([&](const std::string& v) {
    CHECK(++depth == 1);
    seen.push_back(v);
    if (v == "a") {
      CHECK_FALSE(s.set("/text", "b"));
      CHECK(v == "a");  // stays while the call runs
    }
    --depth;
  });
  CHECK(seen == std::vector<std::string>{"a", "b"});
}

TEST_CASE("a follower may end itself") {
  settings s;
  const setting<int> n{s, "/n", 0};
  subscription follows;
  int called = 0;
  follows = n.follow([&](int v) {
    ++called;
    if (v == 1) follows.cancel();
  });
  CHECK_FALSE(s.set("/n", "1"));
  CHECK_FALSE(s.set("/n", "2"));
  CHECK(called == 2);
}

TEST_CASE("what the first call throws is the caller's, later ones are told") {
  settings s;
  const setting<int> n{s, "/n", 0};
  CHECK_THROWS_AS((void)n.follow([](int) { throw std::runtime_error("no"); }), std::runtime_error);
  const subscription follows = n.follow([](int v) {
    if (v == 1) throw std::runtime_error("not this one");
  });
  int called = 0;
  const subscription other = n.follow([&](int) { ++called; });
  CHECK_FALSE(s.set("/n", "1"));
  CHECK(called == 2);
  REQUIRE(s.problems().size() == 1);
  CHECK(s.problems()[0].find("not this one") != std::string::npos);
}

TEST_CASE("a subscription may outlive its setting") {
  settings s;
  auto n = std::make_unique<setting<int>>(s, confman::setting_key("/n"), 0);
  int last = -1;
  const subscription follows = n->follow([&](int v) { last = v; });
  n.reset();
  CHECK_FALSE(s.set("/n", "3"));
  CHECK(last == 3);
}

TEST_CASE("no call runs when the owner is gone: 2,000 owners under changes") {
  settings s;
  const setting<int> n{s, "/n", 0};
  std::atomic<bool> done{false};
  std::thread writer([&] {
    for (int i = 1; !done; ++i) (void)s.set("/n", std::to_string(i));
  });
  struct owner {
    explicit owner(const setting<int>& of) : follows(of.follow([this](int v) { *last = v; })) {}
    std::unique_ptr<std::atomic<int>> last = std::make_unique<std::atomic<int>>(0);
    subscription follows;
  };
  for (int i = 0; i < 2000; ++i) {
    const auto own = std::make_unique<owner>(n);
    CHECK(*own->last >= 0);
  }
  done = true;
  writer.join();
}

// Windows has no fork, and the thread sanitizer knows no child of several threads.
#if !defined(_WIN32) && !defined(CONFMAN_THREAD_SANITIZER)
TEST_CASE("a child process waits for no call that runs in its parent") {
  settings s;
  const setting<int> n{s, "/n", 0};
  std::atomic<bool> runs{false}, done{false};
  std::atomic<int> seen{0};
  subscription follows = n.follow([&](int v) {
    seen = v;
    if (v != 1) return;
    runs = true;
    while (!done) std::this_thread::yield();
  });
  std::thread writer([&] { (void)s.set("/n", "1"); });
  while (!runs) std::this_thread::yield();
  const pid_t child = ::fork();
  if (child == 0) {
    std::signal(SIGALRM, SIG_DFL);
    ::alarm(10);  // if it hangs
    const bool called = !s.set("/n", "2") && seen == 2;
    follows.cancel();
    ::_exit(called ? 0 : 1);
  }
  int status = -1;
  CHECK(::waitpid(child, &status, 0) == child);
  done = true;
  writer.join();
  CHECK(status == 0);
}
#endif

TEST_CASE("a change that a candidate has hidden from a follower is settled only after a call with it") {
  settings_with_source fixture;
  auto& [all, map, binding] = fixture;
  const confman::setting<int> n{all, "/n", 1};
  std::vector<int> seen;
  const auto follows = n.follow([&seen](int value) { seen.push_back(value); });
  binding.begin_reports();
  fixture.put("/n", "2");
  int hidden = 1;
  SUBCASE("a put") {
    map.put("/n", "3");
    hidden = 3;
  }
  SUBCASE("an erase") {
    map.erase("/n");
  }
  const auto late = binding.take({"/n"}, map.revision);
  binding.call(binding.use({{1, {{"/n", "4", hidden == 3 ? map.revision : 0}}}}));
  binding.call(late);
  const auto restored = binding.use({});
  REQUIRE((*n == hidden && seen.back() == 4));
  CHECK(binding.report().settled_at < map.revision);
  binding.call(restored);
  CHECK(seen.back() == hidden);
  CHECK(binding.report().settled_at == map.revision);
}

TEST_CASE("the last call has the newest value, whoever changes it") {
  settings s;
  const setting<int> n{s, "/n", 0};
  std::atomic<int> last{0};
  const subscription follows = n.follow([&](int v) { last = v; });
  std::vector<std::thread> writers;
  writers.reserve(4);
  for (int w = 0; w < 4; ++w)
    writers.emplace_back([&, w] {
      for (int i = 0; i < 2000; ++i) (void)s.set("/n", std::to_string(i * 4 + w));
    });
  for (std::thread& w : writers) w.join();
  CHECK(last == *n);
}
