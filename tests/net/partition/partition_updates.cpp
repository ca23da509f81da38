// These tests cover update() and async_update() of a partitioned map.
#include <asio/bind_cancellation_slot.hpp>
#include <asio/bind_executor.hpp>
#include <asio/cancellation_signal.hpp>
#include <asio/io_context.hpp>

#include "hosts.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

TEST_CASE("a partitioned update retries after a conflict, also on a host without the partition") {
  founded_hosts hosts(2, 1);
  hosts[1].put("/a", "0");
  partitioned_map& remote = hosts[hosts[1].is_local("/a") ? 2 : 1];
  int calls = 0;
  const auto append = [&](std::optional<std::string_view> now) {
    if (++calls % 2 == 1) hosts[1].put("/a", std::string(*now) + "x");
    return edit::put(std::string(*now) + "+");
  };
  const partitioned_write_result done = remote.update("/a", append);
  CHECK(calls == 2);
  CHECK(done.versions.changes_of(done.partition) == done.revision);

  asio::io_context io;
  std::error_code ended = errc::busy;
  remote.async_update("/a", append,
                      asio::bind_executor(io, [&](std::error_code code, const auto&) { ended = code; }));
  io.run();
  CHECK_FALSE(ended);
  CHECK(calls == 4);
  CHECK(remote.get("/a", linearizable)->value() == "0x+x+");
}

TEST_CASE("a partitioned update writes nothing after a bad edit, a cancellation or the map's destruction") {
  founded_hosts hosts(1, 3, [](options& o) { o.max_value_bytes = 1000; });
  asio::io_context io;
  asio::cancellation_signal cancel;
  std::error_code ended;
  const auto update = [&](std::string_view key, std::size_t bytes, const std::function<void()>& meanwhile) {
    hosts[1].async_update(
        key, [bytes](auto) { return edit::put(std::string(bytes, 'v')); },
        asio::bind_cancellation_slot(
            cancel.slot(),
            asio::bind_executor(io, [&](std::error_code code, const auto&) { ended = code; })));
    meanwhile();
    io.restart();
    io.run();
    return std::exchange(ended, {});
  };
  CHECK(update("no path", 1, [] {}) == errc::key_not_a_path);
  CHECK(update("/a", 1001, [] {}) == errc::value_too_large);
  CHECK(update("/a", 1, [&] { cancel.emit(asio::cancellation_type::partial); }) ==
        asio::error::operation_aborted);
  CHECK_FALSE(hosts[1].get("/a", linearizable));
  std::thread destroys;
  CHECK(update("/a", 1, [&] {
          partitioned_map& map = hosts[1];
          map.stop();
          CHECK_FALSE(map.wait());
          destroys = std::thread([&] { hosts.destroy(1); });
        }) == errc::stopped);
  destroys.join();
}
