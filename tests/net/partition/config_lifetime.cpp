// A host and its config space share one node, which must end cleanly whatever either of them has in flight.
#include "hosts.hpp"

#include <asio/use_future.hpp>
#include <future>

#include "confman/lock.hpp"
#include "net/client/harness.hpp"

namespace confman::testing {
namespace {

TEST_CASE("config(): the metrics count the watches of both key spaces") {
  founded_hosts hosts(1);
  const auto counts = [&](std::uint64_t watches) {
    return eventually([&] { return hosts[1].metrics().watches == watches; });
  };
  const told seen;
  const watch_handle of_config = hosts[1].config().watch("/", [](const change_batch&) {});
  partitioned_watch first = hosts[1].watch("/", seen.function());
  const partitioned_watch second = hosts[1].watch("/k/", seen.function());
  CHECK(counts(3));
  first.cancel();
  CHECK(counts(2));

  // A watch that has failed no longer counts, although its handle exists.
  const told of_other_timeline;
  const partitioned_watch failed = hosts[1].watch({.prefixes = {"/"},
                                                   .after = version_vector(),
                                                   .timeline = timeline_id(hosts[1].timeline().value() ^ 2)},
                                                  of_other_timeline.function());
  REQUIRE(of_other_timeline.ends_with(errc::compacted));
  CHECK(hosts[1].metrics().watches == 2);
}

TEST_CASE("config(): its callback may destroy a host that has a lock, a backup and writes in flight") {
  socket_hosts hosts(1);
  auto map = std::make_unique<partitioned_map>(hosts.options_of(1), hosts.how);
  REQUIRE_GOOD(start_until_ready(*map, 60s));
  const held_lock held = map->config().lock("/locks/job");
  const told seen;
  const partitioned_watch watching = map->watch("/", seen.function());
  const std::string path = hosts.options_of(1).directory + ".backup";
  std::future<partitioned_backup_result> backup;
  std::future<write_result> large;
  std::future<partitioned_write_result> partitioned;
  std::promise<void> returned;
  const std::future<void> has_returned = returned.get_future();
  const auto destroyed = std::make_shared<std::promise<void>>();
  const std::future<void> has_ended = destroyed->get_future();
  map->config().async_put("/a", "1", [&, destroyed](std::error_code, const write_result&) {
    has_returned.wait();  // The map must outlive the call of async_put().
    backup = map->async_backup(path, asio::use_future);
    large = map->config().async_put("/b", std::string(3 * max_piece_bytes, 'x'), asio::use_future);
    partitioned = map->async_put("/c", "1", asio::use_future);
    map.reset();
    destroyed->set_value();
  });
  returned.set_value();
  REQUIRE(has_ended.wait_for(60s) == std::future_status::ready);
  CHECK(large.wait_for(60s) == std::future_status::ready);
  CHECK(partitioned.wait_for(60s) == std::future_status::ready);
  REQUIRE(backup.wait_for(60s) == std::future_status::ready);
  bool written = true;
  try {
    backup.get();
  } catch (const std::system_error&) {
    written = false;
  }
  CHECK(std::filesystem::exists(path) == written);
  CHECK_FALSE(held.still_held());

  hosts.start_founders();  // The directory and the address are free.
  CHECK(value_of(hosts[1].config().get("/a")) == "1");
}

TEST_CASE("config(): calls on a host with invalid options fail, before and after its start") {
  socket_hosts hosts(1);
  hosts.how.max_config_bytes = 1;
  partitioned_map map(hosts.options_of(1), hosts.how);
  const std::string path = hosts.options_of(1).directory + ".backup";
  for (const bool starts : {false, true}) {
    if (starts) CHECK_HAS(map.config().start().what, "partitioning.max_config_bytes");
    failure why;
    map.config().put("/a", "1", why);
    CHECK_ENDS(why, errc::stopped);
    CHECK_FALSE(map.config().lock("/locks/job", {.wait = 0ms}, why));
    CHECK(map.config().take_snapshot().error());
    CHECK_ENDS(map.backup(path).error(), errc::stopped);
    CHECK_THROWS_AS(map.async_ready(asio::use_future).get(), std::system_error);
    CHECK(map.metrics().id == node_id(1));
    CHECK_FALSE(map.status().running);
    CHECK_FALSE(map.config().status().running);
  }
  CHECK_FALSE(std::filesystem::exists(path));
}

}  // namespace
}  // namespace confman::testing
