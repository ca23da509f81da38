// A member, a reader and a partition host have one life cycle, so every test here runs against all three.
#include <doctest/doctest.h>

#include "net_harness.hpp"

#include <asio/detached.hpp>
#include <asio/post.hpp>
#include <atomic>
#include <future>
#include <new>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "confman/partitioned_map.hpp"
#include "confman/reader.hpp"
#include "lib/no_threads_left.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

TYPE_TO_STRING_AS("member", config_map);
TYPE_TO_STRING_AS("reader", reader);
TYPE_TO_STRING_AS("host", partitioned_map);
#define LIFE_CYCLE(name) TEST_CASE_TEMPLATE("life cycle: " name, Map, config_map, reader, partitioned_map)

namespace {

template <class Map>
constexpr bool is_reader = std::is_same_v<Map, reader>;

// A site makes maps of one kind that all use the same address and data directory. Each can write by itself.
template <class Map>
class site {
 public:
  site() {
    tcp_cluster& cluster = cluster_.emplace(1, [](options& each) {
      each.heartbeat_interval = 10ms;
      each.election_timeout = 50ms;
      each.request_timeout = 40s;
    });
    if constexpr (is_reader<Map>) {
      REQUIRE_FALSE(cluster.start_all());
      o.addresses = {cluster.address(1)};
      o.listen = free_address();
      o.directory = cluster.directory(2);
      o.start_timeout = o.request_timeout = 40s;
    } else {
      o = cluster.options_of(1);
    }
  }

  // Without a context the map runs its callbacks on a thread of its own.
  template <class... Context>
  [[nodiscard]] std::unique_ptr<Map> make(Context&... context) const {
    if constexpr (std::is_same_v<Map, partitioned_map>)
      return std::make_unique<Map>(context..., o, partitioning{.partitions = 2, .replicas = 1});
    else
      return std::make_unique<Map>(context..., o);
  }
  [[nodiscard]] std::unique_ptr<Map> make_ready() const {
    std::unique_ptr<Map> map = make();
    const failure started = map->start();
    REQUIRE_MESSAGE(!started, started.what);
    REQUIRE_FALSE(map->wait_until_ready(60s));
    return map;
  }
  // Adds a peer that never runs, so that the map does not become ready and reports failed connections.
  void isolate() {
    if constexpr (is_reader<Map>)
      o.addresses = {free_address()};
    else
      o.members[2] = free_address();
  }
  void make_invalid() { o.request_timeout = 0ms; }

  std::conditional_t<is_reader<Map>, reader_options, options> o;

 private:
  std::optional<tcp_cluster> cluster_;
};

template <class Map>
std::error_code put(Map& map, const char* key) {
  std::error_code error;
  (void)map.put(key, "1", error);
  return error;
}

// This is a completion handler for any signature. It records the error code.
struct outcome {
  void operator()(std::error_code code, const auto&...) const { promise->set_value(code); }
  [[nodiscard]] bool done() const { return future.wait_for(0s) == std::future_status::ready; }
  [[nodiscard]] std::error_code get() const {
    return future.wait_for(60s) == std::future_status::ready ? future.get() : asio::error::would_block;
  }

  std::shared_ptr<std::promise<std::error_code>> promise = std::make_shared<std::promise<std::error_code>>();
  std::shared_future<std::error_code> future = promise->get_future().share();
};

// No public call can make the node's thread throw, so one test needs the node. An explicit instantiation may
// name a private member.
void when_ready(partitioned_map& map, read_operation& who);
template <auto Node>
struct node_access {
  friend void when_ready(partitioned_map& map, read_operation& who) { (map.*Node)->when_ready(who); }
};
template struct node_access<&partitioned_map::node_>;
void when_ready(config_map& map, read_operation& who) {
  detail::reader_access::node_that_calls(map)->when_ready(who);
}
void when_ready(reader& map, read_operation& who) {
  detail::reader_access::node_that_calls(map.as_map())->when_ready(who);
}

}  // namespace

LIFE_CYCLE("a map that has never run refuses calls, and ignores stop()") {
  const site<Map> here;
  const auto map = here.make();
  map->stop();
  CHECK(put(*map, "/a") == errc::stopped);
  CHECK(map->wait().code == errc::stopped);
  CHECK(map->wait_until_ready(60s).code == errc::stopped);
  CHECK_FALSE(map->status().running);
  CHECK_FALSE(map->last_failure());
  REQUIRE_FALSE(map->start());
  CHECK_FALSE(put(*map, "/a"));
}

LIFE_CYCLE("a map that has stopped refuses calls, and frees its address and directory") {
  const site<Map> here;
  const auto map = here.make_ready();
  CHECK(map->status().running);
  CHECK_FALSE(put(*map, "/a"));
  map->stop();
  CHECK(put(*map, "/b") == errc::stopped);
  CHECK_FALSE(map->wait());
  CHECK_FALSE(map->wait());
  map->stop();
  CHECK_FALSE(map->status().running);
  CHECK(map->ready());
  CHECK(put(*map, "/b") == errc::stopped);
  const outcome late;
  map->async_put("/b", "1", late);
  CHECK(late.get() == errc::stopped);
  CHECK(here.make_ready()->get("/a"));
}

LIFE_CYCLE("a second start is refused, and the first run continues") {
  const site<Map> here;
  const auto map = here.make_ready();
  const failure again = map->start();
  CHECK(again.code == errc::stopped);
  CHECK_FALSE(again.what.empty());
  const outcome run;
  map->async_run(run);
  CHECK(run.get() == errc::stopped);
  CHECK_FALSE(put(*map, "/a"));
}

LIFE_CYCLE("start() after async_run() is refused") {
  const site<Map> here;
  running_context context;
  const auto map = here.make(context.io());
  map->async_run(asio::detached);
  const failure refused = map->start();
  CHECK(refused.code == errc::stopped);
  CHECK_FALSE(refused.what.empty());
  CHECK(map->wait().code == errc::stopped);
}

LIFE_CYCLE("stop() while the map is opening ends the run without an error") {
  const site<Map> here;
  for (int i = 0; i < 20; ++i) {
    asio::io_context io;
    const auto map = here.make(io);
    const outcome run;
    map->async_run(run);
    if (i % 2 == 1) io.run_one();  // This handler starts the node's thread.
    std::this_thread::sleep_for(i * 50us);
    map->stop();
    io.run();
    CHECK_FALSE(run.get());
  }
}

LIFE_CYCLE("start() that races with stop() succeeds or reports that the map has stopped") {
  const site<Map> here;
  for (int i = 0; i < 5; ++i) {
    const auto map = here.make();
    std::thread stopper([&] { map->stop(); });
    const failure started = map->start();
    stopper.join();
    if (started) {
      CHECK(started.code == errc::stopped);
      CHECK_FALSE(map->status().running);
    }
    map->stop();
    CHECK_FALSE(map->wait());
  }
}

LIFE_CYCLE("a map that is destroyed before its executor runs opens nothing, and completes every call") {
  const site<Map> here;
  asio::io_context io;
  const outcome run, ready, write;
  auto map = here.make(io);
  map->async_run(run);
  map->async_ready(ready);
  map->async_put("/a", "1", write);
  map.reset();
  io.run();
  CHECK_FALSE(run.get());
  CHECK(ready.get() == errc::stopped);
  CHECK(write.get() == errc::stopped);
  CHECK(image_of(here.o.directory).empty());
}

LIFE_CYCLE("a wait for readiness ends with the map") {
  site<Map> here;
  here.isolate();
  const auto map = here.make();
  REQUIRE_FALSE(map->start());
  const outcome ready;
  map->async_ready(ready);
  CHECK(map->wait_until_ready(20ms).code == errc::timed_out);
  CHECK_FALSE(ready.done());
  map->stop();
  CHECK(ready.get() == errc::stopped);
  CHECK_FALSE(map->ready());
}

LIFE_CYCLE("a completion handler may destroy the map") {
  const site<Map> here;
  const auto token = std::make_shared<int>();
  auto map = here.make_ready();
  const outcome pending, gone;
  std::promise<void> submitted;
  map->async_put("/a", "1", [&, token](std::error_code code, const auto&) {
    submitted.get_future().wait();
    map->async_put("/b", "1", [pending, token](std::error_code last, const auto&) { pending(last); });
    map.reset();
    gone(code);
  });
  submitted.set_value();
  CHECK_FALSE(gone.get());
  CHECK(eventually([&] { return pending.done() && token.use_count() == 1; }));
  CHECK(here.make_ready()->get("/a"));
}

LIFE_CYCLE("an event handler may destroy the map, and no event follows") {
  for (const bool own_thread : {false, true}) {
    site<Map> here;
    here.isolate();
    running_context context(2);
    std::unique_ptr<Map> map;
    std::promise<void> made;
    std::atomic<int> events{0};
    const outcome gone, run;
    here.o.on_event = [&](const failure&) {
      if (events++ != 0) return;
      made.get_future().wait();
      map.reset();
      gone({});
    };
    map = own_thread ? here.make() : here.make(context.io());
    map->async_run(run);
    made.set_value();
    CHECK_FALSE(gone.get());
    CHECK_FALSE(run.get());
    std::this_thread::sleep_for(50ms);
    context.join();
    CHECK(events == 1);
  }
}

LIFE_CYCLE("an event handler that throws does not prevent async_run() from completing") {
  site<Map> here;
  here.make_invalid();
  int events = 0;
  here.o.on_event = [&](const failure&) {
    ++events;
    throw std::runtime_error("no");
  };
  asio::io_context io;
  const auto map = here.make(io);
  std::error_code ended;
  map->async_run([&](std::error_code code) {
    CHECK(events == 1);  // The event comes first.
    ended = code;
  });
  io.run();
  CHECK(ended == errc::bad_option);
  CHECK(map->last_failure().what.find("request_timeout") != std::string::npos);
}

LIFE_CYCLE("a completion handler that throws raises an event, and the map continues") {
  site<Map> here;
  std::atomic<int> reported{0};
  here.o.on_event = [&](const failure& what) { reported += what.what.ends_with("my mistake") ? 1 : 0; };
  const auto map = here.make_ready();
  map->async_put("/a", "1", [](std::error_code, const auto&) { throw std::runtime_error("my mistake"); });
  CHECK(eventually([&] { return reported == 1; }));
  CHECK_FALSE(put(*map, "/b"));
}

LIFE_CYCLE("an exception on the node's thread stops the map, which reports why") {
  struct throwing final : read_operation {
    void complete(std::error_code code) override {
      if (!code) throw std::bad_alloc();
    }
  } first_ready;
  site<Map> here;
  std::atomic<int> reported{0};
  here.o.on_event = [&](const failure& what) { reported += what.code == std::errc::not_enough_memory; };
  asio::io_context io;
  const auto map = here.make(io);
  const outcome run;
  map->async_run(run);
  when_ready(*map, first_ready);
  REQUIRE(run_until(
      io, [&] { return run.done() && reported == 1; }, 60s));
  CHECK(run.get() == std::errc::not_enough_memory);
  CHECK(map->last_failure().what.find("has stopped") != std::string::npos);
  CHECK_FALSE(map->status().running);
  CHECK(put(*map, "/a") == errc::stopped);
  CHECK(here.make_ready()->status().running);
}

LIFE_CYCLE("the destructor completes the calls that race with it") {
  const site<Map> here;
  for (int round = 0; round < 10; ++round) {
    auto owner = here.make();
    Map& map = *owner;
    REQUIRE_FALSE(map.start());
    int open = 0;
    std::promise<void> begun;
    asio::post(map.get_executor(), [&] {
      begun.set_value();
      for (int after_stop = 0; after_stop < 100; after_stop += map.status().running ? 0 : 1, ++open)
        map.async_get("/a", linearizable, [&](std::error_code, const auto&) { --open; });
    });
    begun.get_future().wait();
    owner.reset();
    CHECK(open == 0);
  }
}

LIFE_CYCLE("a callback that runs during the destructor finds the map stopped, and cannot start it") {
  for (const bool started : {true, false}) {
    CAPTURE(started);
    const site<Map> here;
    auto owner = started ? here.make_ready() : here.make();
    Map& map = *owner;
    map.async_ready(asio::detached);  // This starts the thread for callbacks.
    const outcome write, read, run;
    const auto watch = map.watch("/", [&](const auto& batch) {
      if (!batch.error) return;
      CHECK_FALSE(map.status().running);
      map.async_put("/a", "1", write);
      map.async_get("/a", linearizable, read);
      map.async_run(run);
      map.stop();
    });
    owner.reset();
    for (const outcome& each : {write, read, run}) {
      REQUIRE(each.done());
      CHECK(each.get() == errc::stopped);
    }
  }
}

TEST_CASE("life cycle: a second stop() does not cancel a member's last snapshot") {
  site<config_map> here;
  here.o.snapshot_on_stop = true;
  const auto map = here.make_ready();
  REQUIRE_FALSE(put(*map, "/a"));
  map->stop();
  map->stop();
  CHECK_FALSE(map->wait());
  CHECK(map->status().snapshot == map->status().applied);
}

#if defined(CONFMAN_TESTS_LIMIT_THREADS)  // Only glibc can be made to refuse threads.
LIFE_CYCLE("start() without a thread for callbacks fails, and may be repeated") {
  const site<Map> here;
  const auto map = here.make();
  {
    const confman_test::no_threads_left now;
    const failure refused = map->start();
    CHECK(refused.code == std::errc::resource_unavailable_try_again);
    CHECK(refused.what.find("ulimit") != std::string::npos);
  }
  REQUIRE_FALSE(map->start());
  CHECK_FALSE(put(*map, "/a"));
}

LIFE_CYCLE("a run without a thread for the node fails, and completes every call") {
  const site<Map> here;
  asio::io_context io;
  const auto map = here.make(io);
  const outcome run, ready, write;
  map->async_run(run);
  map->async_ready(ready);
  map->async_put("/a", "1", write);
  const confman_test::no_threads_left now;
  io.run();
  CHECK(run.get() == std::errc::resource_unavailable_try_again);
  CHECK(map->last_failure().what.find("no more threads") != std::string::npos);
  CHECK(ready.get() == errc::stopped);
  CHECK(write.get() == errc::stopped);
  CHECK(map->wait_until_ready(60s).code == std::errc::resource_unavailable_try_again);
}
#endif

#if CONFMAN_THREADS_AFTER_FORK
LIFE_CYCLE("a map that was made before a fork starts in the child") {
  const site<Map> here;
  const auto map = here.make();
  CHECK(in_child([&] {
          if (map->start()) return 1;
          if (put(*map, "/a")) return 2;
          map->stop();
          return map->wait() ? 3 : 0;
        }) == 0);
  REQUIRE_FALSE(map->start());
  std::error_code error;
  CHECK(map->get("/a", linearizable, error).has_value());
}

LIFE_CYCLE("a server may become a daemon before its context runs") {
  for (const bool run_in_parent : {true, false}) {
    CAPTURE(run_in_parent);
    const site<Map> here;
    asio::io_context io;
    const auto map = here.make(io);
    const outcome run, write;
    const auto call = [&] {
      map->async_run(run);
      map->async_put("/a", "1", [&](std::error_code code, const auto&) {
        write(code);
        map->stop();
      });
    };
    if (run_in_parent) call();
    CHECK(in_child([&] {
            io.notify_fork(asio::execution_context::fork_child);
            if (!run_in_parent) call();
            io.run();
            return write.get() ? 1 : run.get() ? 2 : 0;
          }) == 0);
    CHECK_FALSE(map->status().running);
    // A blocking call starts the parent's node although its context does not run.
    std::error_code error;
    if (run_in_parent) CHECK(map->get("/a", linearizable, error).has_value());
  }
}

LIFE_CYCLE("a running map refuses calls in a child, and the child does not harm it") {
  const site<Map> here;
  auto map = here.make_ready();
  REQUIRE_FALSE(put(*map, "/a"));
  auto watch = map->watch("/", [](const auto&) {});
  asio::post(asio::system_executor(), [] {});  // This starts Asio's own threads, which no child has.
  for (int i = 0; i < 5; ++i) {
    map->async_put("/b", std::to_string(i), asio::detached);  // The fork happens during this write.
    CHECK(in_child([&] {
            const std::error_code forked = errc::process_forked;
            std::error_code error;
            (void)map->get("/a", linearizable, error);
            if (error != forked || put(*map, "/a") != forked) return 1;
            if (map->start().code != forked || map->wait().code != forked) return 2;
            if (map->status().running || map->last_failure().code != forked) return 3;
            if (map->ready() || map->wait_until_ready(1s).code != forked) return 4;
            if (!map->get("/a")) return 5;
            const outcome write, run;
            map->async_put("/a", "2", write);
            map->async_run(run);
            if (write.get() != forked || run.get() != forked) return 6;
            map->stop();
            watch.cancel();
            map.reset();
            return 0;
          }) == 0);
  }
  CHECK(map->put("/a", "3").existed);
}

#if !defined(__APPLE__)  // There shutdown() does not stop a socket from listening.
LIFE_CYCLE("the destructor frees the address and the directory although a child still has them open") {
  const site<Map> here;
  auto map = here.make_ready();
  int ends[2];
  REQUIRE(::pipe(ends) == 0);
  const pid_t child = fork_when_quiet();
  if (child == 0) {
    ::close(ends[1]);
    char end = 0;
    ::_exit(static_cast<int>(::read(ends[0], &end, 1)));
  }
  map.reset();
  const failure started = here.make()->start();
  CHECK_MESSAGE(!started, started.what);
  ::close(ends[0]);
  ::close(ends[1]);
  int status = 0;
  CHECK(::waitpid(child, &status, 0) == child);
}
#endif
#endif
