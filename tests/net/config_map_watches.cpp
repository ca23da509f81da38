// Watches of watch_options on real members: with a function, or asked for each batch; across restarts.
#include <doctest/doctest.h>

#include <asio/bind_cancellation_slot.hpp>
#include <asio/bind_executor.hpp>
#include <asio/cancellation_signal.hpp>
#include <asio/co_spawn.hpp>
#include <asio/detached.hpp>
#include <asio/thread_pool.hpp>
#include <asio/use_awaitable.hpp>
#include <asio/use_future.hpp>
#include <atomic>
#include <cstdint>
#include <future>
#include <map>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>
#include <system_error>
#include <thread>
#include <utility>

#include "net_harness.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

// What a program knows of some keys. It needs nothing that only a watch_batch has.
class known_keys {
 public:
  void operator()(const change_batch& batch) {
    const std::lock_guard lock(mutex_);
    if (batch.anew) values_.clear(), ++anew_;
    for (const change& c : batch.changes)
      if (c.kind == change_kind::put)
        values_[std::string(c.key())] = std::string(c.entry.value());
      else
        values_.erase(std::string(c.key()));
    differences_ += batch.from_snapshot;
    if (batch.error) error_ = batch.error.code;
    through_ = batch.through;
  }
  [[nodiscard]] std::string text() const {
    const std::lock_guard lock(mutex_);
    std::string all;
    for (const auto& [key, value] : values_) all += key + "=" + value + " ";
    return all;
  }
  [[nodiscard]] std::uint64_t through() const { return locked(through_); }
  [[nodiscard]] int anew() const { return locked(anew_); }
  [[nodiscard]] int differences() const { return locked(differences_); }
  [[nodiscard]] std::error_code error() const { return locked(error_); }

 private:
  template <class T>
  [[nodiscard]] T locked(const T& what) const {
    const std::lock_guard lock(mutex_);
    return what;
  }

  mutable std::mutex mutex_;
  std::map<std::string, std::string> values_;
  std::uint64_t through_ = 0;
  int anew_ = 0, differences_ = 0;
  std::error_code error_;
};

}  // namespace

TEST_CASE("a program that has stored its revision goes on after a restart, also if it was forgotten") {
  started_cluster c(1, [](options& o) { o.snapshot_on_stop = true; });
  known_keys program;
  const auto begin = [&] {
    return c[1].watch({.keys = {"/limit"}, .prefixes = {"/w/"}, .after = program.through()},
                      [&](const change_batch& batch) { program(batch); });
  };
  {
    const watch_handle watch = begin();
    c[1].put("/w/a", "1");
    c[1].put("/limit", "5");
    c[1].put("/limits", "x");
    CHECK(eventually([&] { return program.text() == "/limit=5 /w/a=1 "; }));
  }
  const std::uint64_t stored = program.through();
  c[1].put("/w/b", "2");
  c[1].erase("/w/a");
  REQUIRE_FALSE(c.stop(1));

  REQUIRE_FALSE(c.start(1));  // from a snapshot: what was erased isn't known any more
  {
    const watch_handle watch = begin();
    CHECK(eventually([&] { return program.text() == "/limit=5 /w/b=2 "; }));
    c[1].put("/limit", "6");
    CHECK(eventually([&] { return program.text() == "/limit=6 /w/b=2 "; }));
  }
  CHECK(program.anew() == 1);
  CHECK(program.through() > stored);
  CHECK_FALSE(program.error());
}

TEST_CASE("a watch after a revision that a member hasn't reached yet waits until it has") {
  started_cluster c(1);
  known_keys program;
  c[1].put("/w/a", "1");
  const std::uint64_t stored = c[1].put("/w/b", "2").revision;
  c[1].put("/w/c", "3");
  REQUIRE_FALSE(c.stop(1));
  REQUIRE_FALSE(c.start(1));  // its log isn't applied before it has a leader
  const watch_handle watch =
      c[1].watch({.prefixes = {"/w/"}, .after = stored}, [&](const watch_batch& batch) { program(batch); });
  CHECK(eventually([&] { return program.text() == "/w/c=3 "; }));
  CHECK(program.anew() == 0);

  // Of a cluster that had more revisions than this one.
  known_keys stranger;
  const watch_handle ahead = c[1].watch({.prefixes = {"/w/"}, .after = 1'000'000},
                                        [&](const watch_batch& batch) { stranger(batch); });
  CHECK(eventually([&] { return stranger.text() == "/w/a=1 /w/b=2 /w/c=3 "; }));
  CHECK(stranger.anew() == 1);
}

TEST_CASE("a program that begins its watches before the map runs goes on where it was") {
  started_cluster c(1);
  c[1].put("/w/a", "1");
  const std::uint64_t stored = c[1].put("/w/b", "2").revision;
  c[1].put("/w/c", "3");
  REQUIRE_FALSE(c.stop(1));
  known_keys program, audit, stranger;
  config_map map(c.options_of(1));
  const auto begin = [&](known_keys& whose, std::uint64_t after, bool every_change) {
    return map.watch({.prefixes = {"/w/"}, .after = after, .every_change = every_change},
                     [&](const watch_batch& batch) { whose(batch); });
  };
  const watch_handle first = begin(program, stored, false), second = begin(audit, stored, true),
                     third = begin(stranger, 1'000'000, true);  // the cluster has never had this one
  REQUIRE_FALSE(map.start());
  CHECK(eventually([&] { return program.text() == "/w/c=3 " && audit.text() == "/w/c=3 "; }));
  CHECK(program.anew() == 0);
  CHECK_FALSE(program.error());
  CHECK_FALSE(audit.error());
  CHECK(eventually([&] { return stranger.error() == errc::revision_in_future; }));
}

TEST_CASE("a watch that has missed nothing resumes after its member has restarted from a snapshot") {
  started_cluster c(1, [](options& o) { o.snapshot_on_stop = true; });
  c[1].put("/busy/a", "1");
  const std::uint64_t stored = c[1].put("/quiet/a", "1").revision;
  c[1].erase("/busy/a");
  REQUIRE_FALSE(c.stop(1));
  REQUIRE_FALSE(c.start_ready(1, 30s));
  REQUIRE(c[1].status().snapshot.value() > stored);
  known_keys quiet, busy;
  const watch_handle first = c[1].watch("/quiet/", stored, [&](const change_batch&b) { quiet(b); }),
                     second = c[1].watch("/busy/", stored, [&](const change_batch&b) { busy(b); });
  c[1].put("/quiet/b", "2");
  CHECK(eventually([&] { return quiet.text() == "/quiet/b=2 "; }));
  CHECK_FALSE(quiet.error());
  CHECK(eventually([&] { return busy.error() == errc::compacted; }));
}

TEST_CASE("a watch with a timeline that begins before the map runs waits for the member's state") {
  started_cluster c(1);
  c[1].put("/w/a", "1");
  REQUIRE_FALSE(c.stop(1));
  config_map map(c.options_of(1));
  watch_reader reader = map.watch({.prefixes = {"/w/"}, .after = 0, .timeline = timeline_id(5)});
  auto next = reader.next(asio::use_future);
  REQUIRE_FALSE(map.start());
  const watch_batch batch = next.get();
  CHECK(batch.changes.size() == 1);
  CHECK(batch.timeline);
}

TEST_CASE("cancel_and_wait() returns after the callback, and cancel() does not wait for it") {
  started_cluster c(1);
  std::mutex mutex;
  std::atomic<int> entered{0}, left{0};
  const auto slow = [&](const change_batch&) {
    ++entered;
    const std::lock_guard lock(mutex);
    std::this_thread::sleep_for(50ms);
    ++left;
  };
  watch_handle watch = c[1].watch("/a", slow);
  c[1].put("/a", "1");
  REQUIRE(eventually([&] { return entered == 1; }));
  watch.cancel_and_wait();
  CHECK(left == 1);
  CHECK_FALSE(watch);
  watch.cancel_and_wait();

  std::unique_lock held(mutex);
  watch = c[1].watch("/b", slow);
  c[1].put("/b", "1");
  REQUIRE(eventually([&] { return entered == 2; }));
  watch.cancel();
  held.unlock();
  CHECK(eventually([&] { return left == 2; }));

  held.lock();
  watch = c[1].watch("/c", [&](const change_batch&) {
    const std::lock_guard lock(mutex);
    watch.cancel_and_wait();
    ++left;
  });
  held.unlock();
  c[1].put("/c", "1");
  CHECK(eventually([&] { return left == 3; }));
  c.stop_all();
}

TEST_CASE("a watch that waits for a map that never runs ends with the map") {
  loopback_network network;
  asio::io_context io;
  std::optional<memory_map> map(std::in_place, io.get_executor(), memory_options(1, 1), network);
  known_keys program;
  const watch_handle watch =
      map->watch({.prefixes = {"/"}, .after = 5}, [&](const watch_batch& batch) { program(batch); });
  io.run();
  CHECK_FALSE(program.error());
  map.reset();
  CHECK(run_until(io, [&] { return program.error() == errc::stopped; }));
  CHECK(program.through() == 5);
}

namespace {

struct running_member : polled_member {
  running_member() {
    (void)run_until(io, [this] { return map.ready(); });
  }
  void put(const std::string& key, const std::string& value = "v") {
    bool done = false;
    map.async_put(key, value, [&](std::error_code, write_result) { done = true; });
    REQUIRE(run_until(io, [&] { return done; }));
  }
};

struct next_result {
  std::optional<std::error_code> code;
  watch_batch batch;
  auto handler() {
    return [this](std::error_code c, watch_batch b) {
      code = c;
      batch = std::move(b);
    };
  }
};

}  // namespace

TEST_CASE_FIXTURE(running_member, "a reader gets each batch when it asks, and waits if there is none") {
  watch_reader reader = map.watch({.prefixes = {"/w/"}});
  next_result first, second, third;
  reader.next(first.handler());
  reader.next(second.handler());
  CHECK(run_until(io, [&] { return second.code.has_value(); }));
  CHECK(*second.code == errc::busy);
  CHECK_FALSE(first.code);
  put("/w/1");
  CHECK(run_until(io, [&] { return first.code.has_value(); }));
  CHECK_FALSE(*first.code);
  REQUIRE(first.batch.changes.size() == 1);
  put("/w/2"), put("/x"), put("/w/3");
  reader.next(third.handler());
  CHECK_FALSE(third.code);  // never within the call
  CHECK(run_until(io, [&] { return third.code.has_value(); }));
  CHECK(third.batch.changes.size() == 2);
  CHECK(third.batch.through == map.read().revision());
}

TEST_CASE_FIXTURE(running_member,
                  "cancelling next() takes nothing: the changes are there for the next call") {
  watch_reader reader = map.watch({.prefixes = {"/w/"}});
  for (const bool change_first : {false, true}) {
    next_result cancelled, next;
    asio::cancellation_signal signal;
    reader.next(asio::bind_cancellation_slot(signal.slot(), cancelled.handler()));
    if (change_first) {
      // The member's own thread announces it, and this one hasn't looked yet.
      map.async_put("/w/1", "v", [](std::error_code, write_result) {});
      CHECK(eventually([&] { return map.get("/w/1").has_value(); }));
    }
    signal.emit(asio::cancellation_type::total);
    CHECK(run_until(io, [&] { return cancelled.code.has_value(); }));
    CHECK(*cancelled.code == asio::error::operation_aborted);
    if (!change_first) put("/w/0");
    reader.next(next.handler());
    CHECK(run_until(io, [&] { return next.code.has_value(); }));
    CHECK(next.batch.changes.size() == 1);
  }
}

TEST_CASE("a reader that is too slow gets what the buffer held, then watch_lagged each time") {
  loopback_network network;
  options o = memory_options(1, 1);
  o.watch_buffer_changes = 2;
  running_context threads;
  memory_map map(threads.io().get_executor(), o, network);
  auto ended = map.async_run(asio::use_future);
  REQUIRE_FALSE(map.wait_until_ready(15s));
  watch_reader reader = map.watch({.prefixes = {"/w/"}});
  for (int i = 0; i < 5; ++i) map.put("/w/" + std::to_string(i), "v");
  const watch_batch batch = reader.next(asio::use_future).get();
  CHECK(batch.changes.size() == 2);
  CHECK_FALSE(batch.error);
  for (int i = 0; i < 2; ++i) {
    std::promise<failure> told;
    reader.next([&](std::error_code code, const watch_batch& last) {
      CHECK(code == errc::watch_lagged);
      told.set_value(last.error);
    });
    CHECK(told.get_future().get().what.find("fell behind") != std::string::npos);
  }
  reader = map.watch({.prefixes = {"/w/"}, .after = batch.through});
  CHECK(reader.next(asio::use_future).get().changes.size() == 3);
  auto waits = reader.next(asio::use_future);
  map.stop();
  CHECK_THROWS_AS(waits.get(), std::system_error);
  ended.get();
}

TEST_CASE_FIXTURE(running_member,
                  "a reader calls on the handler's executor, and ends its wait when it is destroyed") {
  asio::thread_pool pool(1);
  // The destructor races with the pool's thread, so each round destroys the reader at another moment.
  constexpr int rounds = 5000;
  int as_expected = 0;
  for (int round = 0; round < rounds; ++round) {
    std::atomic<bool> has_ended{false};
    std::optional<watch_reader> reader(map.watch({.keys = {"/k"}}));
    reader->next(asio::bind_executor(pool, [&](std::error_code code, const watch_batch&) {
      const bool is_aborted = code == asio::error::operation_aborted;
      if (is_aborted && pool.get_executor().running_in_this_thread()) ++as_expected;
      has_ended = true;
    }));
    for (int spin = 0; spin < round * 4 && !has_ended; ++spin) {
    }
    reader.reset();
    while (!has_ended) std::this_thread::yield();
  }
  CHECK(as_expected == rounds);
  pool.join();
}

#if defined(ASIO_HAS_CO_AWAIT)
TEST_CASE_FIXTURE(running_member, "a coroutine follows a key with co_await") {
  std::string seen;
  std::error_code end;
  asio::co_spawn(
      io,
      [&]() -> asio::awaitable<void> {
        watch_reader limits = map.watch({.keys = {"/limit"}, .after = 0});
        try {
          for (;;) {
            const watch_batch batch = co_await limits.next(asio::use_awaitable);
            for (const change& c : batch.changes) seen += std::string(c.entry.value()) + " ";
          }
        } catch (const std::system_error& e) {
          end = e.code();
        }
      },
      asio::detached);
  put("/limit", "1"), put("/limit", "2");
  CHECK(run_until(io, [&] { return seen == "1 2 "; }));
  map.stop();
  CHECK(run_until(io, [&] { return end == errc::stopped; }));
}
#endif

TEST_CASE("a function that throws on the map's own thread is an event, and the watch goes on") {
  tcp_cluster c(1);
  collected<failure> events;
  std::atomic<int> last{0};
  options o = c.options_of(1);
  o.on_event = events.sink();
  config_map map(o);
  REQUIRE_FALSE(map.start());
  const watch_handle watch = map.watch("/rate", [&](const change_batch& batch) {
    for (const change& each : batch.changes) {
      if (each.entry.value() == "abc") throw std::invalid_argument("no number: abc");
      last = std::stoi(std::string(each.entry.value()));
    }
  });
  map.put("/rate", "abc");
  CHECK(eventually([&] { return events.count(mentioning("threw an exception: no number: abc")) == 1; }));
  map.put("/rate", "7");
  CHECK(eventually([&] { return last == 7; }));
}
