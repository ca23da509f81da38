// "Not ready" is not "not there": when a member may say that a key doesn't exist.
#include <doctest/doctest.h>

#include <asio/bind_cancellation_slot.hpp>
#include <asio/cancellation_signal.hpp>
#include <asio/use_future.hpp>
#include <future>
#include <optional>
#include <string>
#include <thread>

#include "net_harness.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

TEST_CASE("a restarted member is ready once it has what was committed while it was away") {
  started_cluster c(3);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    CHECK_FALSE(c[id].wait_until_ready(15s));
    CHECK(c[id].ready());
  }
  const std::uint64_t away = c.follower(), other = away % 3 + 1;
  CHECK_FALSE(c.stop(away));
  c[other].put("/limit", "17");
  REQUIRE_FALSE(c.start(away));
  std::future<void> ready = c[away].async_ready(asio::use_future);
  ready.get();
  CHECK(c[away].ready());
  const auto found = c[away].get("/limit");
  REQUIRE(found);
  CHECK(found->value() == "17");
  c[away].async_ready(asio::use_future).get();  // it stays so
}

TEST_CASE("a member that reaches nobody is not ready, and says what it waits for") {
  tcp_cluster c(3);
  config_map map(c.options_of(1));
  CHECK(map.wait_until_ready(1ms).code == errc::stopped);  // it doesn't run
  REQUIRE_FALSE(map.start());
  CHECK_FALSE(map.ready());
  const failure late = map.wait_until_ready(50ms);
  CHECK(late.code == errc::timed_out);
  CHECK(late.what.find("no leader is known") != std::string::npos);
  std::thread ends([&] {
    std::this_thread::sleep_for(50ms);
    map.stop();
  });
  CHECK(map.wait_until_ready(std::chrono::milliseconds::max()).code == errc::stopped);  // "for ever"
  ends.join();
}

TEST_CASE("who waits for a member that ends is told why it ended") {
  temporary_directory directory;
  options o = quick_options(1, {{1, free_address()}}, directory / "data");
  o.heartbeat_interval = 0ms;  // can't be
  config_map map(o);
  CHECK(map.start().code == errc::bad_option);
  const failure ended = map.wait_until_ready(15s);
  CHECK(ended.code == errc::bad_option);
  CHECK_MESSAGE(ended.what.find("heartbeat_interval") != std::string::npos, ended.what);
}

TEST_CASE("a wait for a member to be ready can be cancelled, and ends with the member") {
  tcp_cluster c(3);
  config_map map(c.options_of(1));
  REQUIRE_FALSE(map.start());
  std::promise<std::error_code> cancelled, stopped;
  asio::cancellation_signal signal;
  map.async_ready(
      asio::bind_cancellation_slot(signal.slot(), [&](std::error_code e) { cancelled.set_value(e); }));
  map.async_ready([&](std::error_code e) { stopped.set_value(e); });
  signal.emit(asio::cancellation_type::total);
  CHECK(cancelled.get_future().get() == asio::error::operation_aborted);
  map.stop();
  CHECK(stopped.get_future().get() == errc::stopped);
  CHECK_FALSE(map.wait());
  CHECK_FALSE(map.ready());
}
