// Values too large for one entry of the log.
#include <doctest/doctest.h>

#include <algorithm>
#include <asio/bind_cancellation_slot.hpp>
#include <asio/cancellation_signal.hpp>
#include <asio/use_future.hpp>
#include <atomic>
#include <chrono>
#include <filesystem>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "confman/detail/map/upload_progress.hpp"
#include "confman/detail/node/large_write.hpp"
#include "net_harness.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

// Not the same anywhere, so that a piece in the wrong place shows.
std::string large_value(std::size_t bytes, std::uint64_t seed) {
  std::string value(bytes, '\0');
  std::uint64_t x = seed * 2 + 1;
  for (std::size_t i = 0; i + 8 <= bytes; i += 8) {
    x ^= x << 13;
    x ^= x >> 7;
    x ^= x << 17;
    std::copy_n(reinterpret_cast<const char*>(&x), 8, value.data() + i);
  }
  return value;
}

void slow_elections(options& o) {
  o.heartbeat_interval = 50ms;
  o.election_timeout = CONFMAN_SLOWED_DOWN ? 800ms : 500ms;
  o.request_timeout = 60s;
  o.segment_bytes = 8 << 20;
}

// Syncs are slow until this time.
std::atomic<std::chrono::steady_clock::time_point> upload_disk_recovers{};
struct upload_disk : memory_storage_for<upload_disk> {
  [[nodiscard]] failure sync() {
    if (std::chrono::steady_clock::now() < upload_disk_recovers.load()) std::this_thread::sleep_for(250ms);
    return memory_storage::sync();
  }
};

}  // namespace

TEST_CASE("values from 255 KiB to 5 MB are put and read through the leader and a follower") {
  started_cluster c(3, slow_elections);
  const std::uint64_t leader = c.leader(), follower = c.follower();
  std::error_code error;
  std::uint64_t seed = 0;
  for (const std::size_t bytes : {max_piece_bytes - 1, max_piece_bytes, max_piece_bytes + 1,
                                  std::size_t{300'000}, std::size_t{5'000'000}})
    for (const std::uint64_t through : {leader, follower}) {
      const std::string value = large_value(bytes, ++seed);
      const write_result put = c[through].put("/large", value, error);
      REQUIRE_FALSE(error);
      for (std::uint64_t id = 1; id <= 3; ++id) {
        const auto found = c[id].get("/large", at_least(put.at), error);
        REQUIRE_FALSE(error);
        REQUIRE(found);
        CHECK((found->value() == value));
        CHECK(found->modify_revision() == put.revision);
      }
    }
  const std::string value = large_value(1'000'000, 99);
  const auto now = c[follower].get("/large", linearizable, error)->modify_revision();
  (void)c[follower].compare_exchange("/large", 1, value, error);
  CHECK(error == errc::compare_failed);
  (void)c[follower].compare_exchange("/large", now, value, error);
  CHECK_FALSE(error);
  CHECK((c[leader].get("/large", linearizable, error)->value() == value));
}

TEST_CASE("a value of 100 MB beside small writes: no election, no error") {
  started_cluster c(3, slow_elections);
  const std::uint64_t leader = c.leader(), follower = c.follower();
  c[leader].put("/warm", "1");
  const term_t term = c[leader].status().term;
  std::atomic<bool> stop{false};
  std::atomic<int> errors{0}, written{0};
  std::vector<std::thread> writers;
  for (const std::uint64_t id : {leader, follower})
    writers.emplace_back([&, id] {
      std::error_code error;
      for (int i = 0; !stop; ++i, ++written)
        if ((void)c[id].put("/small/" + std::to_string(i % 100), "v", error); error) ++errors;
    });
  const std::string value = large_value(100'000'000, 7);
  std::error_code error;
  const auto began = std::chrono::steady_clock::now();
  const write_result put = c[follower].put("/large", value, error);
  CHECK_FALSE(error);
  const auto took = std::chrono::steady_clock::now() - began;
  stop = true;
  for (auto& w : writers) w.join();
  MESSAGE("100 MB in " << std::chrono::duration_cast<std::chrono::milliseconds>(took).count() << " ms, with "
                       << written.load() << " small writes beside it");
  CHECK(errors == 0);
  CHECK(written > 20);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    const auto found = c[id].get("/large", at_least(put.at), error);
    REQUIRE(found);
    CHECK((found->value() == value));
    CHECK(c[id].status().term == term);
  }
}

TEST_CASE("a large value replaces another while it is read, and is in snapshot and restart") {
  temporary_directory directory;
  const options o = lone_options(directory / "1", 10ms);
  const std::string first = large_value(3'000'000, 1), second = large_value(2'000'000, 2);
  {
    config_map map(o);
    REQUIRE_FALSE(map.start());
    map.put("/large", first);
    const auto held = map.get("/large");
    map.put("/large", second);
    CHECK((held->value() == first));
    CHECK(map.take_snapshot());
    map.put("/other", first);
  }
  config_map map(o);
  REQUIRE_FALSE(map.start());
  std::error_code error;
  CHECK((map.get("/large", linearizable, error)->value() == second));
  CHECK((map.get("/other")->value() == first));
}

TEST_CASE("a large write in a session that is repeated has one effect") {
  started_cluster c(3, slow_elections);
  const std::uint64_t follower = c.follower();
  std::error_code error;
  const std::uint64_t id = c[follower].open_session(60s, error);
  const once token{id, 1, 1};
  const std::string value = large_value(1'000'000, 3);
  const write_result first = c[follower].put("/large", value, token, error);
  CHECK_FALSE(error);
  c[follower].put("/large", "small");
  const write_result again = c[c.leader()].put("/large", value, token, error);
  CHECK_FALSE(error);
  CHECK(again.at == first.at);
  CHECK(c[follower].get("/large", linearizable, error)->value() == "small");
}

TEST_CASE("a large put across a change of leader happens, or is certainly not applied") {
  started_cluster c(3);
  const std::uint64_t leader = c.leader(), follower = c.follower();
  const std::string value = large_value(8'000'000, 4);
  std::promise<std::pair<std::error_code, write_result>> put;
  c[follower].async_put("/large", value, [&](std::error_code code, write_result r) {
    put.set_value({code, r});
  });
  std::this_thread::sleep_for(10ms);
  (void)c[leader].transfer_leadership(0);
  const auto [code, outcome] = put.get_future().get();
  std::error_code error;
  const auto found = c[follower].get("/large", linearizable, error);
  if (!code) {
    REQUIRE(found);
    CHECK((found->value() == value));
    CHECK(outcome.revision == found->modify_revision());
  } else if (code != errc::outcome_unknown) {
    CHECK_FALSE(found);
  }
}

TEST_CASE("a blocking large put waits for the uploads before it") {
  temporary_directory directory{place_without_stalls()};
  options o = quick_options(1, {{1, free_address()}}, directory / "1");
  o.election_timeout = 2s;
  o.request_timeout = 3s;                                 // Two pieces alone may take 6.5 s.
  o.max_pending_requests = upload_queue::max_active + 3;  // At most five pieces share a sync.
  basic_config_map<tcp_transport, upload_disk> map(o);
  REQUIRE_FALSE(map.start());
  REQUIRE(eventually([&] { return map.ready(); }));
  const std::string value = large_value(20 * max_piece_bytes, 8);
  upload_disk_recovers = std::chrono::steady_clock::now() + 8s;
  for (std::size_t i = 0; i < upload_queue::max_active; ++i)
    map.async_put("/before", value, [](std::error_code, write_result) {});
  std::error_code error;
  (void)map.put("/large", large_value(max_piece_bytes + 1, 9), error);
  CHECK_FALSE(error);
}

TEST_CASE("values above the limit are refused, by this node's options and by the hard limit") {
  started_cluster c(1, [](options& o) { o.max_value_bytes = 400'000; });
  std::error_code error;
  (void)c[1].put("/a", std::string(400'000, 'x'), error);
  CHECK_FALSE(error);
  (void)c[1].put("/a", std::string(400'001, 'x'), error);
  CHECK(error == errc::value_too_large);
  options o = c.options_of(1);
  o.max_value_bytes = max_large_value_bytes + 1;
  CHECK(validate(o).code == errc::bad_option);
}

TEST_CASE("a large put can be cancelled, and the node goes on") {
  asio::cancellation_signal signal;
  std::promise<std::error_code> ended;
  started_cluster c(2, slow_elections);
  c[1].put("/a", "1");
  const std::string value = large_value((max_upload_window + 1) * max_piece_bytes, 5);
  const std::uint64_t absent = c.leader() == 1 ? 2 : 1;
  config_map& map = c[3 - absent];
  // Without a majority the window stays full, so the upload cannot reach its last entry.
  c.destroy(absent);
  const log_index before = map.status().last;
  map.async_put("/large", value,
                asio::bind_cancellation_slot(
                    signal.slot(), [&](std::error_code code, write_result) { ended.set_value(code); }));
  CHECK(eventually([&] { return map.status().last > before || map.status().role != role::leader; }));
  signal.emit(asio::cancellation_type::terminal);
  auto outcome = ended.get_future();
  REQUIRE(outcome.wait_for(20s) == std::future_status::ready);
  const std::error_code code = outcome.get();
  CHECK(code == asio::error::operation_aborted);
  REQUIRE_FALSE(c.start(absent));
  CHECK(map.put("/after", "1").revision > 0);
  CHECK_FALSE(map.get("/large"));
}

TEST_CASE(
    "a map destroyed or stopped in the middle of large puts and a join completes all and leaks nothing") {
  const auto token = std::make_shared<int>();
  for (int i = 0; i < 6; ++i) {
    started_cluster c(1, {}, 1);
    c[1].put("/a", "1");
    const std::string value = large_value(4'000'000, 6);
    std::atomic<int> done{0};
    for (int k = 0; k < 4; ++k)
      c[1].async_put("/large" + std::to_string(k), value,
                     [token, &done](std::error_code, write_result) { ++done; });
    REQUIRE_FALSE(c.start(c.joining_options(2, 1)));
    std::this_thread::sleep_for(std::chrono::milliseconds(2 * i));
    if (i % 2 == 0) {
      CHECK_FALSE(c.stop(1));
      CHECK(done == 4);
    }
    c.destroy(1);
    c.destroy(2);
    CHECK(eventually([&] { return token.use_count() == 1; }));
  }
}
