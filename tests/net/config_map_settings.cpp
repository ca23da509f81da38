// Settings that follow a map.
#include <doctest/doctest.h>

#include <asio/use_future.hpp>
#include <atomic>
#include <cereal/cereal.hpp>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "confman/setting.hpp"
#include "net_harness.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

struct job_limits {
  int rate = 3, burst = 9;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(rate), CEREAL_NVP(burst));
  }
};

}  // namespace

TEST_CASE("settings get their values at once when the member has caught up, and then each change") {
  settings s;
  const setting<int> workers{s, "/app/workers", 4};
  const setting<std::string> region{s, "/app/region", "none"};
  collected<int> seen;
  const subscription follows = workers.follow([&](int n) { seen.add(n); });
  tcp_cluster c(1);
  std::atomic<int> told{0};
  options o = c.options_of(1);
  o.on_event = [&](const failure& event) {
    if (event.what.find("was rejected for '/prod/app/workers'") != std::string::npos &&
        event.what.find("The setting keeps its last valid value") != std::string::npos)
      ++told;
  };
  config_map early(o);
  CHECK(early.attach(s, "/prod").code == errc::bad_option);
  REQUIRE_FALSE(early.attach(s, "/prod/"));
  CHECK(early.attach(s, "/").code == errc::bad_option);  // they follow it already
  CHECK(*workers == 4);
  REQUIRE_FALSE(start_until_ready(early, 15s));
  for (int n = 1; n <= 20; ++n) early.put("/prod/app/workers", std::to_string(n));
  early.put("/prod/app/region", "eu-1");
  early.put("/app/workers", "99");  // another directory
  CHECK(eventually([&] { return *workers == 20 && *region == "eu-1"; }));
  early.put("/prod/app/workers", "many");
  CHECK(eventually([&] { return !s.problems().empty() && told == 1; }));
  CHECK(*workers == 20);
  early.put("/prod/app/workers", "20");
  CHECK(eventually([&] { return s.problems().empty(); }));
  early.erase("/prod/app/region");
  CHECK(eventually([&] { return *region == "none"; }));
  early.stop();
  CHECK_FALSE(early.wait());
  CHECK(seen.all().front() == 4);
  CHECK(seen.all().back() == 20);
}

TEST_CASE("after a restart settings jump once, and keep their values when the map is gone") {
  started_cluster c(1);
  for (int n = 1; n <= 20; ++n) c[1].put("/app/workers", std::to_string(n));
  CHECK_FALSE(c.stop(1));
  settings s;
  const setting<int> workers{s, "/app/workers", 4};
  std::atomic<int> calls{0};
  const subscription follows = workers.follow([&](int) { ++calls; });
  REQUIRE_FALSE(c.start(1));
  REQUIRE_FALSE(c[1].attach(s));  // while it runs
  REQUIRE_FALSE(c[1].wait_until_ready(15s));
  CHECK(*workers == 20);
  const setting<int> later{s, "/app/workers", 5};
  CHECK(*later == 20);
  // A callback that has not run yet would receive only the next value.
  CHECK(eventually([&] { return calls == 2; }));
  c[1].put("/app/workers", "21");
  CHECK(eventually([&] { return *workers == 21 && calls == 3; }));
  c.destroy(1);
  CHECK(calls == 3);
  CHECK(*workers == 21);
  CHECK_FALSE(s.set("/app/workers", "1"));  // they belong to nobody now
}

TEST_CASE("async_ready() completes when settings have the cluster's values") {
  started_cluster c(1);
  c[1].put("/n", "5");
  CHECK_FALSE(c.stop(1));
  settings s;
  const setting<int> n{s, "/n", 0};
  asio::io_context io;
  int at_ready = -1;
  {
    config_map map(io, c.options_of(1));
    REQUIRE_FALSE(map.attach(s));
    map.async_run([](std::error_code) {});
    map.async_ready([&](std::error_code error) { at_ready = error ? -2 : *n; });
    CHECK(run_until(io, [&] { return at_ready != -1; }));
    map.stop();
    io.restart();
    io.run();  // nothing of the settings keeps it busy
  }
  CHECK(at_ready == 5);
}

TEST_CASE("a further wait_until_ready() gives settings what this member has written since") {
  tcp_cluster c(1);
  settings s;
  const setting<int> n{s, "/n", 0};
  std::vector<int> told;
  const subscription follows = n.follow([&](int now) { told.push_back(now); });
  asio::io_context io;  // doesn't run yet, so the watch tells nothing
  config_map map(io, c.options_of(1));
  REQUIRE_FALSE(map.attach(s));
  REQUIRE_FALSE(start_until_ready(map, std::chrono::seconds(30)));
  map.put("/n", "5");
  REQUIRE_FALSE(map.wait_until_ready(std::chrono::seconds(30)));
  CHECK(*n == 5);

  CHECK(run_until(io, [&] { return told.size() > 1; }));
  map.put("/n", "6");  // the watch goes on, and nobody hears of a value twice
  CHECK(run_until(io, [&] { return told.back() == 6; }));
  CHECK(told == std::vector{0, 5, 6});
}

#if CONFMAN_THREADS_AFTER_FORK
TEST_CASE("in a child process settings may follow a map of its own") {
  tcp_cluster c(1);
  auto map = std::make_unique<config_map>(c.options_of(1));
  settings s;
  const setting<int> n{s, "/n", 3};
  REQUIRE_FALSE(map->attach(s));
  REQUIRE_FALSE(start_until_ready(*map, 15s));
  map->put("/n", "4");
  CHECK(eventually([&] { return *n == 4; }));
  std::optional<config_map> own;
  const int status = in_child([&] {
    map.reset();
    own.emplace(c.options_of(1));
    return *n == 4 && !own->attach(s) ? 0 : 1;
  });
  CHECK(status == 0);
  map->put("/n", "5");
  CHECK(eventually([&] { return *n == 5; }));
}
#endif

TEST_CASE("a watch that fell behind is begun anew, and the settings have the newest values") {
  started_cluster c(1, [](options& o) { o.watch_buffer_changes = 2; });
  settings s;
  const setting<int> n{s, "/n", 0}, other{s, "/other", 0};
  REQUIRE_FALSE(c[1].attach(s));
  REQUIRE_FALSE(c[1].wait_until_ready(15s));
  const subscription slow = n.follow([](int v) {
    if (v % 10 == 1) std::this_thread::sleep_for(20ms);
  });
  for (int i = 1; i <= 100; ++i) c[1].put(i == 50 ? "/other" : "/n", std::to_string(i));
  CHECK(eventually([&] { return *n == 100 && *other == 50; }));
  c[1].put("/n", "7");
  CHECK(eventually([&] { return *n == 7; }));
}

TEST_CASE("a member that reaches nobody gives settings what it knew before") {
  started_cluster c(3, [](options& o) {
    o.snapshot_on_stop = true;
    o.request_timeout = 2s;
  });
  c[c.leader()].put("/limit", "17");
  CHECK(c.converge(c.leader()));
  c.stop_all();
  settings s;
  const setting<int> limit{s, "/limit", 3};
  running_context host;
  {
    config_map alone(host.io(), c.options_of(1));
    REQUIRE_FALSE(alone.attach(s));
    REQUIRE_FALSE(alone.start());
    CHECK(eventually([&] { return *limit == 17; }));
    CHECK_FALSE(alone.ready());
  }
  host.join();
}

TEST_CASE("a program writes settings on any member, and all of them have the new values") {
  started_cluster c(3);
  settings here, there;
  const setting<std::chrono::milliseconds> timeout{here, "/timeout", 250ms, {.min = 1ms}};
  const setting<job_limits> limits{here, "/limits", {}};
  const setting<std::chrono::milliseconds> other_timeout{there, "/timeout", 250ms};
  const setting<job_limits> other_limits{there, "/limits", {}};
  config_map &leader = c[c.leader()], &follower = c[c.follower()];
  REQUIRE_FALSE(leader.attach(there, "/prod/"));
  std::error_code error;
  follower.put(timeout, 5s, error);
  CHECK(error == errc::bad_option);  // it follows nobody yet
  CHECK(follower.async_put(timeout, 5s, asio::use_future).wait_for(15s) == std::future_status::ready);
  REQUIRE_FALSE(follower.attach(here, "/prod/"));

  CHECK(follower.put(timeout, 5s).at.index.value() != 0);
  CHECK(value_of(leader.get("/prod/timeout")) == "5s");
  CHECK(eventually([&] { return *timeout == 5s && *other_timeout == 5s; }));
  follower.put(timeout, 0ms, error);
  CHECK(error == errc::bad_value);
  CHECK_THROWS_WITH_AS(follower.put(timeout, 0ms), doctest::Contains("the minimum is 1ms"),
                       failure_exception);

  leader.put("/prod/limits", R"({"rate": 1, "newer": [2]})");
  follower.update(limits, [](job_limits& l) { ++l.rate; });
  CHECK(value_of(leader.get("/prod/limits")) == R"({"rate": 2, "newer": [2]})");
  const auto faster = [](job_limits& l) { l.burst += l.rate; };
  CHECK_NOTHROW(follower.async_update(limits, faster, asio::use_future).get());
  CHECK(value_of(leader.get("/prod/limits")) == R"({"rate": 2, "newer": [2], "burst": 11})");
  CHECK_NOTHROW(leader.async_put(other_limits, {7, 8}, asio::use_future).get());
  CHECK(eventually([&] { return limits->rate == 7 && other_limits->burst == 8; }));
}

TEST_CASE("an update of a setting whose key holds a bad value says so, and leaves it") {
  started_cluster c(1);
  settings s;
  const setting<job_limits> limits{s, "/limits", {}};
  REQUIRE_FALSE(c[1].attach(s));
  REQUIRE_FALSE(c[1].wait_until_ready(15s));
  c[1].put("/limits", R"({"rate": "fast"})");
  std::atomic<int> called{0};
  const auto count = [&called](job_limits&) { ++called; };
  std::error_code error;
  c[1].update(limits, count, error);
  CHECK(error == errc::bad_value);
  std::promise<std::error_code> done;
  c[1].async_update(limits, count, [&](std::error_code e, const write_result&) { done.set_value(e); });
  CHECK(done.get_future().get() == errc::bad_value);
  CHECK(called == 0);
  CHECK(value_of(c[1].get("/limits")) == R"({"rate": "fast"})");
}

TEST_CASE("a member that starts while a key holds a bad value has the last good one, if it remembers it") {
  started_cluster c(1, [](options& o) { o.history_bytes = 1 << 20; });
  c[1].put("/n", "5");
  c[1].put("/n", "many");
  CHECK_FALSE(c.stop(1));
  settings s;
  const setting<int> n{s, "/n", 1};
  REQUIRE_FALSE(c.start(1));
  REQUIRE_FALSE(c[1].attach(s));
  REQUIRE_FALSE(c[1].wait_until_ready(15s));
  CHECK(*n == 5);
  REQUIRE(s.problems().size() == 1);
  CHECK(s.problems()[0].find("the value 'many' was rejected") != std::string::npos);
  CHECK(s.problems()[0].find("keeps its last valid value (5)") != std::string::npos);
}

TEST_CASE("on_event is told of settings that nobody has attached") {
  const setting<int> forgotten{"/nobody/attached/me", 4};
  tcp_cluster c(1);
  collected<failure> events;
  options o = c.options_of(1);
  o.on_event = events.sink();
  config_map map(o);
  REQUIRE_FALSE(map.start());
  CHECK(eventually(
      [&] { return events.count(mentioning("'/nobody/attached/me' is not attached to a map")) == 1; }));
  CHECK(*forgotten == 4);
}
