// Tokens, executors, cancellation, bounds, and the end of a client.
#include "net/client/harness.hpp"

#include <asio/bind_cancellation_slot.hpp>
#include <asio/bind_executor.hpp>
#include <asio/cancellation_signal.hpp>
#include <asio/co_spawn.hpp>
#include <asio/strand.hpp>
#include <asio/use_awaitable.hpp>
#include <asio/use_future.hpp>

#include "confman/lock.hpp"
#include "lib/deferred.hpp"

namespace confman::testing {
namespace {

TEST_CASE("client: handlers run on their executors, never inline, and keep those busy") {
  served_cluster cluster(1);
  asio::io_context io, other;
  client c(io, patient({cluster.address(1)}));
  const auto strand = asio::make_strand(other);
  std::vector<std::string> order;

  c.async_put("no path", "v",
              [&, moves = std::make_unique<int>()](std::error_code code, const write_result&) {
                order.emplace_back(code == errc::key_not_a_path ? "refused" : "?");
              });
  CHECK(order.empty());
  c.async_update("/n", one_more, asio::bind_executor(strand, [&](std::error_code code, const write_result&) {
                   order.emplace_back(!code && strand.running_in_this_thread() ? "on the strand" : "?");
                 }));
  while (order.size() < 2) {
    io.run_for(5ms), io.restart();
    other.run_for(5ms), other.restart();
  }
  CHECK(order == std::vector<std::string>{"refused", "on the strand"});

  std::string key = "/deferred";
  auto later = c.async_put(key, "v", confman_test::deferred);
  key = "/overwritten";
  CHECK(!c.get("/deferred"));
  client_watch watch;
  watch = c.watch("/", [&](const change_batch& batch) {
    order.emplace_back(batch.changes.at(0).key());
    order.push_back(value_of(c.get("/n")));  // a callback may block
    watch.cancel();
  });
  std::move(later)([](std::error_code code, const write_result&) { CHECK(!code); });
  io.restart();
  io.run();  // until the write has completed and the watch has ended
  CHECK(order == std::vector<std::string>{"refused", "on the strand", "/deferred", "1"});

#if defined(ASIO_HAS_CO_AWAIT)
  io.restart();
  auto in_coroutine = [&]() -> asio::awaitable<std::string> {
    co_await c.async_put("/co", "routine", asio::use_awaitable);
    const client_lock lock = co_await c.async_lock("/lock", asio::use_awaitable);
    const std::optional<map_entry> found = co_await c.async_get("/co", asio::use_awaitable);
    co_return lock.still_held() ? value_of(found) : "";
  };
  auto told = asio::co_spawn(io, in_coroutine(), asio::use_future);
  io.run();
  CHECK(told.get() == "routine");
#endif
}

TEST_CASE_FIXTURE(relayed_member,
                  "client: cancellation ends a wait, and the number of calls that wait has a bound") {
  o.max_pending_requests = 2;
  o.close_timeout = 1ms;
  asio::io_context io;
  client c(io, o);
  std::array<asio::cancellation_signal, 2> signals;
  std::vector<std::error_code> ends;
  const auto until_cancelled = [&](std::size_t which) {
    return asio::bind_cancellation_slot(signals[which].slot(),
                                        [&](std::error_code code, auto&&) { ends.push_back(code); });
  };
  const auto cancel = [&](std::size_t which, asio::cancellation_type how) {
    const std::size_t before = ends.size();
    signals[which].emit(how);
    return run_until(io, [&] { return ends.size() > before; }) &&
           ends.back() == asio::error::operation_aborted;
  };

  const held_lock theirs = cluster[1].lock("/lock");
  c.async_lock("/lock", until_cancelled(0));
  REQUIRE(eventually([&] { return cluster[1].list("/lock/").size() == 2; }));
  CHECK(cancel(0, asio::cancellation_type::total));
  CHECK(eventually([&] { return cluster[1].list("/lock/").size() == 1; }));

  relay.set(fault::swallow);
  c.async_put("/k", "v", until_cancelled(0));
  c.async_get("/k", until_cancelled(1));
  failure why;
  c.put("/k", "v", why);
  CHECK_ENDS(why, errc::busy);
  CHECK_HAS(why.what, "max_pending_requests");
  signals[0].emit(asio::cancellation_type::total);  // would promise that nothing has happened
  CHECK(cancel(1, asio::cancellation_type::total));
  CHECK(ends.size() == 2);
  CHECK(cancel(0, asio::cancellation_type::partial));
  c.async_update("/k", one_more, until_cancelled(0));
  CHECK(cancel(0, asio::cancellation_type::terminal));
}

TEST_CASE("client: a watch that its owner ends is not told of that") {
  std::atomic<int> told{0};
  {
    client c(patient({free_address()}));
    for (int i = 0; i < 500; ++i) {
      const client_watch watch = c.watch("/", [&](const change_batch& batch) {
        if (batch.error.code == asio::error::operation_aborted) ++told;
      });
      std::this_thread::sleep_for(100us);  // a thread that has slept is the first to run when it is woken
    }
  }
  CHECK(told == 0);
}

TEST_CASE("client: cancel_and_wait() returns only after the watch's callback") {
  served_cluster cluster(1);
  std::atomic<bool> entered{false}, left{false};
  client c(patient({cluster.address(1)}));
  client_watch watch = c.watch("/k", [&](const change_batch&) {
    entered = true;
    std::this_thread::sleep_for(200ms);
    left = true;
  });
  c.put("/k", "1");
  REQUIRE(eventually([&] { return entered.load(); }));
  watch.cancel_and_wait();
  CHECK((left && !watch));
}

TEST_CASE_FIXTURE(relayed_member, "client: its end completes every operation") {
  temporary_directory files;
  o.close_timeout = 50ms;
  collected<std::string> ends;
  const auto note = [&](const char* name, errc expected) {
    return [&ends, name, expected](std::error_code code, auto&&...) {
      ends.add(code == expected ? "" : name + (": " + code.message()));
    };
  };
  auto c = std::make_unique<client>(o);
  c->put("/k", "1");
  const client_lock lock = c->lock("/lock");
  const client_watch watch =
      c->watch("/none", [told = note("watch", errc::stopped)](const change_batch& b) { told(b.error.code); });
  watch_reader reader = c->watch(watch_options{.keys = {"/none"}, .after = c->seen().index.value()});
  REQUIRE_GOOD(watch.wait_until_begun().error());

  relay.set(fault::lose_answers);
  reader.next(note("reader", errc::stopped));
  c->async_get("/k", note("get", errc::stopped));
  c->async_update("/k", one_more, note("update", errc::stopped));
  c->async_lock("/lock", note("lock", errc::stopped));
  c->async_backup(files / "backup", note("backup", errc::stopped));
  std::thread blocked([&, &of = *c] {
    std::error_code code;
    of.put("/k", "2", code);
    note("put", errc::outcome_unknown)(code);
  });
  CHECK(eventually([&] { return value_of(cluster[1].get("/k")) == "2"; }));
  c.reset();
  blocked.join();

  CHECK(ends.size() == 7);
  for (const std::string& wrong : ends.all()) CHECK(wrong == "");
  CHECK((!lock.still_held() && std::filesystem::is_empty(files.path())));
}

TEST_CASE("client: it leaves neither session nor lock behind, wherever it is destroyed") {
  served_cluster cluster(1);
  config_map& map = cluster[1];
  // The session's entry is the one before the first write's.
  const auto is_open = [&](const write_result& first) {
    std::promise<std::error_code> ends;
    map.async_keep_session(first.revision - 1, [&](std::error_code code, auto&&) { ends.set_value(code); });
    return ends.get_future().get() != errc::session_expired;
  };
  client_options o = patient({cluster.address(1)});

  auto c = std::make_unique<client>(o);
  const write_result first = c->put("/k", "1");
  const client_lock lock = c->lock("/lock", {.time_to_live = 5min});
  CHECK(is_open(first));
  std::promise<void> gone;
  c->async_get("/k", [&](std::error_code, auto&&) {
    c.reset();
    gone.set_value();
  });
  gone.get_future().get();
  CHECK(!is_open(first));
  CHECK(eventually([&] { return !map.holder("/lock"); }));

  // As a short program does it: the lock goes a moment before the client.
  CHECK(client(o).lock("/lock", {.time_to_live = 5min}).still_held());
  CHECK(eventually([&] { return !map.holder("/lock"); }));

  // The destructor doesn't wait for an executor that isn't the client's.
  asio::io_context stands_still;
  std::error_code later;
  client(o).async_update(
      "/k", one_more, asio::bind_executor(stands_still, [&](std::error_code code, auto&&) { later = code; }));
  stands_still.run();
  CHECK(later == errc::stopped);

  // An unused session is closed before it could expire; the question here would keep it alive.
  o.session_time_to_live = 2800ms;
  client idle(o);
  const write_result second = idle.put("/k", "2");
  CHECK(eventually([&] { return !is_open(second); }));
  idle.put("/k", "3");

  for (int calls = 0; calls < 20; ++calls) {
    std::atomic<int> ended{0};
    {
      client brief(o);
      for (int i = 0; i < calls; ++i) brief.async_put("/k", "v", [&](std::error_code, auto&&) { ++ended; });
      std::this_thread::sleep_for(calls * 200us);
    }
    CHECK(ended == calls);
  }
}

#if defined(CLIENT_EXAMPLE)
TEST_CASE("client: the example counts its visits") {
  served_cluster cluster(1);
  temporary_directory files;
  std::string command = "\"" CLIENT_EXAMPLE "\" " + cluster.address(1) + " >\"" + files / "said" + "\"";
#if defined(_WIN32)
  std::replace(command.begin(), command.end(), '/', '\\');
  command = '"' + command + '"';  // cmd.exe takes the outer quotes away
#endif
  for (int i = 0; i < 2; ++i) CHECK(std::system(command.c_str()) == 0);
  std::string said = image_of(files.path())["said"];
  std::erase(said, '\r');
  CHECK(said == "/visits/count = 2\n/visits/count has changed\n");
}
#endif

#if CONFMAN_THREADS_AFTER_FORK
TEST_CASE("client: in the child of a fork it says why it can't work") {
  client_options o = patient({free_address()});
  o.breaker_failures = 1;
  o.backoff_max = 1h;
  client c(o);
  CHECK_ENDS(c.status().error(), errc::unreachable);
  std::this_thread::sleep_for(50ms);  // its thread should hold no lock of the allocator
  const int status = in_child([&] {
    ::alarm(20);
    return c.status().error().code == errc::process_forked ? 0 : 1;
  });
  CHECK(status == 0);
}
#endif

}  // namespace
}  // namespace confman::testing
