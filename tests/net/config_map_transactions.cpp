// Transactions and updates as users call them, over sockets.
#include <doctest/doctest.h>

#include <asio/bind_cancellation_slot.hpp>
#include <asio/cancellation_signal.hpp>
#include <asio/use_future.hpp>
#include <atomic>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include "net_harness.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

// A token whose operation begins when its result is called with a handler, as co_await does it.
struct lazily {};
template <class Signature>
struct asio::async_result<lazily, Signature> {
  template <class Initiation, class... Arguments>
  static auto initiate(Initiation begin, lazily, Arguments... arguments) {
    return [begin = std::move(begin), all = std::make_tuple(std::move(arguments)...)](auto handler) mutable {
      std::apply([&](auto&... each) { std::move(begin)(std::move(handler), std::move(each)...); }, all);
    };
  }
};

TEST_CASE_FIXTURE(led_cluster, "a transaction through any member: all of it in one revision, or why not") {
  const std::uint64_t rate = c[follower].put("/billing/rate", "1").revision;
  c[leader].put("/billing/old", "x");
  transaction t;
  t.expect("/billing/rate", rate)
      .put("/billing/rate", "3")
      .put("/billing/burst", "9")
      .erase_below("/billing/o/");
  t.erase("/billing/old");
  const commit_result done = c[follower].commit(t);
  CHECK(done.revision == done.at.index.value());
  CHECK(done.what.empty());
  // The member that was asked has it already.
  CHECK(c[follower].get("/billing/rate")->modify_revision() == done.revision);
  CHECK(c[follower].get("/billing/burst")->modify_revision() == done.revision);
  CHECK(c[follower].list("/billing/").size() == 2);

  for (const std::uint64_t on : {leader, follower}) {
    std::error_code error;
    const commit_result lost = c[on].commit(t, error);
    CHECK(error == errc::compare_failed);
    CHECK(lost.failed == 0);
    CHECK(lost.failed_key == "/billing/rate");
    CHECK(lost.what.find("'/billing/rate' isn't at revision " + std::to_string(rate)) != std::string::npos);
    CHECK_THROWS_WITH_AS(c[on].commit(t), lost.what.c_str(), failure_exception);
  }
  transaction wrong;
  wrong.erase_below("/billing");
  std::error_code error;
  CHECK(c[leader].commit(wrong, error).what.find("ends in '/'") != std::string::npos);
  CHECK(error == errc::bad_option);
}

TEST_CASE_FIXTURE(led_cluster, "a large transaction, and one in a session that is sent twice") {
  const std::string value(1 << 20, 'v');
  transaction large;
  for (int i = 0; i < 3; ++i) large.put("/large/" + std::to_string(i), value);
  std::promise<commit_result> answer;
  c[follower].async_commit(large, [&](std::error_code code, commit_result result) {
    CHECK_FALSE(code);
    answer.set_value(std::move(result));
  });
  const std::uint64_t revision = answer.get_future().get().revision;
  for (const map_entry& each : c[follower].list("/large/")) {
    CHECK(each.modify_revision() == revision);
    CHECK(each.value() == value);
  }
  std::error_code error;
  client_session session(c[leader].open_session(60s, error));
  const once token = session.begin();
  transaction t;
  t.expect("/once", 0).put("/once", "1");
  const commit_result first = c[follower].commit(t, token, error);
  CHECK_FALSE(error);
  const commit_result second = c[leader].commit(t, token, error);
  CHECK_FALSE(error);
  CHECK(second.revision == first.revision);
}

TEST_CASE_FIXTURE(led_cluster, "updates from all sides lose nothing") {
  constexpr int clients = 6, rounds = 25;
  std::vector<std::thread> threads;
  std::atomic<int> failed{0};
  for (int i = 0; i < clients; ++i)
    threads.emplace_back([&, i] {
      config_map& map = c[static_cast<std::uint64_t>(i % 3 + 1)];
      for (int n = 0; n < rounds; ++n) {
        std::error_code error;
        if (i % 2 == 0) {
          map.update("/n", one_more, error);
        } else {
          std::promise<std::error_code> ended;
          map.async_update("/n", one_more,
                           [&](std::error_code code, write_result) { ended.set_value(code); });
          error = ended.get_future().get();
        }
        if (error) ++failed;
      }
    });
  for (std::thread& t : threads) t.join();
  CHECK(failed == 0);
  std::error_code error;
  CHECK(c[follower].get("/n", linearizable, error)->value() == std::to_string(clients * rounds));
}

TEST_CASE_FIXTURE(led_cluster, "an update may erase the key or keep it, and keeps no old value") {
  config_map& map = c[follower];
  const auto keep_one = [](std::optional<std::string_view> now) {
    return now == "1" ? edit::keep() : edit::put("1");
  };
  const write_result written = map.update("/a", keep_one);
  CHECK(written.revision != 0);
  const write_result kept = map.update("/a", keep_one);
  CHECK(kept.revision == 0);
  CHECK(kept.previous_revision == written.revision);
  for (int i = 0; i < 50; ++i) {
    c[leader].put("/a", "2");  // the follower may not know it yet
    CHECK(map.async_update("/a", keep_one, asio::use_future).get().revision != 0);
  }
  CHECK(map.update("/a", [](auto) { return edit::erase(); }).existed);
  CHECK_FALSE(map.update("/a", [](auto) { return edit::erase(); }).existed);
  CHECK_FALSE(map.get("/a"));
  std::error_code error;
  map.update("a", keep_one, error);
  CHECK(error == errc::key_not_a_path);
  CHECK_THROWS_AS(map.async_update("a", keep_one, asio::use_future).get(), std::system_error);
  CHECK_THROWS_AS(map.update("/a", [](auto) -> edit { throw std::runtime_error("no"); }), std::runtime_error);
}

TEST_CASE("an update that fails says in one sentence what it wanted, why not, and what to do") {
  loopback_network network;
  running_context host;
  options o = memory_options();
  o.request_timeout = 2s;
  o.max_value_bytes = 10;
  memory_map map(host.io().get_executor(), o, network);
  const auto text_of = [&map](std::string_view key, const auto& change) -> std::string {
    try {
      map.update(key, change);
    } catch (const failure_exception& e) {
      return e.what();
    }
    return "done";
  };
  const auto put_long = [](auto) { return edit::put("eleven bytes"); };
  CHECK(text_of("/a", one_more).find("update of key '/a': the map is not running") == 0);
  map.async_run([](std::error_code) {});
  REQUIRE_FALSE(map.wait_until_ready(15s));
  CHECK(text_of("a", put_long).find("the key 'a' does not start with '/'") == 0);
  CHECK(text_of("/a", put_long).find("update of key '/a': the value is larger than") == 0);
  const auto be_late = [&map](auto now) {
    map.put("/a", "1");
    return one_more(now);
  };
  CHECK(
      text_of("/a", be_late).find("update of key '/a': other writers changed the key during every attempt") ==
      0);
}

TEST_CASE("commits and updates of a map that doesn't run, ends, or is cancelled complete") {
  running_context host;
  const auto ended_with = [](auto&& begin) {
    std::promise<std::error_code> ended;
    begin([&](std::error_code code, auto&&...) { ended.set_value(code); });
    return ended.get_future().get();
  };
  transaction t;
  t.put("/a", "1");
  {
    loopback_network network;
    memory_map idle(host.io().get_executor(), memory_options(), network);
    CHECK(ended_with([&](auto done) { idle.async_commit(t, done); }) == errc::stopped);
    CHECK(ended_with([&](auto done) { idle.async_update("/a", one_more, done); }) == errc::stopped);
  }
  std::promise<std::error_code> update, commit, cancelled;
  asio::cancellation_signal signal;
  {
    loopback_network network;
    memory_map lonely(host.io().get_executor(), memory_options(1, 3), network);  // never has a leader
    lonely.async_run([](std::error_code) {});
    REQUIRE(eventually([&] { return lonely.status().running; }));
    lonely.async_commit(t, asio::bind_cancellation_slot(signal.slot(), [&](std::error_code code, auto&&) {
                          cancelled.set_value(code);
                        }));
    signal.emit(asio::cancellation_type::partial);
    CHECK(cancelled.get_future().get() == asio::error::operation_aborted);
    std::promise<std::error_code> given_up;
    lonely.async_update("/a", one_more,
                        asio::bind_cancellation_slot(
                            signal.slot(), [&](std::error_code code, auto&&) { given_up.set_value(code); }));
    asio::post(host.io(), [&] { signal.emit(asio::cancellation_type::terminal); });
    CHECK(given_up.get_future().get() == asio::error::operation_aborted);
    lonely.async_update("/a", one_more, [&](std::error_code code, auto&&) { update.set_value(code); });
    lonely.async_commit(t, [&](std::error_code code, auto&&) { commit.set_value(code); });
  }
  CHECK(update.get_future().get());
  CHECK(commit.get_future().get());
}

TEST_CASE("an update that starts when its map is gone says so") {
  temporary_directory directory;
  asio::io_context io;
  auto map = std::make_unique<config_map>(io, quick_options(1, {{1, free_address()}}, directory / "1"));
  auto later = map->async_update(
      "/a", [](std::optional<std::string_view>) { return edit::put("1"); }, lazily{});
  map.reset();
  std::error_code ended;
  std::move(later)([&](std::error_code code, const write_result&) { ended = code; });
  io.run_for(10s);
  CHECK(ended == errc::stopped);
}
