// The config space of a partitioned cluster works like a config_map, on every host.
#include "hosts.hpp"

#include <asio/use_future.hpp>

#include "confman/lock.hpp"
#include "confman/scope.hpp"
#include "confman/setting.hpp"
#include "net/client/harness.hpp"

namespace confman::testing {
namespace {

bool all_hosts_rest(socket_hosts& hosts, std::uint64_t count) {
  return eventually([&] {
    for (std::uint64_t id = 1; id <= count; ++id)
      if (hosts[id].status().awake != 0) return false;
    return true;
  });
}

TEST_CASE("config(): every host reads and writes one space, apart from the partitioned keys") {
  founded_hosts hosts(3, 3, [](options& o) { o.history_bytes = 1 << 20; });
  any_config_map &one = hosts[1].config(), &two = hosts[2].config(), &three = hosts[3].config();
  CHECK(one.ready());
  CHECK(one.timeline() == hosts[2].timeline());
  CHECK(one.members().incoming.size() == 3);
  collected<std::string> seen;
  const watch_handle watch = three.watch("/", [&](const change_batch& batch) {
    for (const change& c : batch.changes) seen.add(std::string(c.key()));
  });

  const write_result first = one.put("/app/a", "1");
  hosts[1].put("/app/a", "partitioned");
  CHECK(value_of(two.get("/app/a", linearizable)) == "1");
  CHECK(value_of(three.get("/app/a", at_least(first.at))) == "1");
  CHECK(value_of(hosts[2].get("/app/a", linearizable)) == "partitioned");
  two.update("/app/a", one_more);
  transaction t;
  three.scope("/app").commit(t.expect_value("/a", "2").put("/b", std::string(3 * max_piece_bytes, 'x')));
  CHECK(one.async_get("/app/b", linearizable, asio::use_future).get().value().value().size() ==
        3 * max_piece_bytes);

  std::error_code error;
  const once token{one.open_session(60s, error), 1, 0};
  const write_result attempt = two.put("/app/c", "once", token, error);
  CHECK(three.put("/app/c", "once", token, error).revision == attempt.revision);
  CHECK_FALSE(error);

  // A change of the shard map is no change of the space.
  REQUIRE_GOOD(hosts[1].prefer_leader(0, 3));
  REQUIRE_GOOD(hosts[1].prefer_leader(0, 2));
  three.read_barrier(linearizable, error);
  CHECK(three.history("/app/a")->size() == 2);
  three.commit(*three.revert("/", first.revision));
  CHECK(three.list("/").size() == 1);
  CHECK(value_of(three.get("/app/a")) == "1");
  REQUIRE(seen.reaches(7));
  CHECK(seen.all() ==
        std::vector<std::string>{"/app/a", "/app/a", "/app/b", "/app/c", "/app/a", "/app/b", "/app/c"});

  const metrics counted = hosts[1].metrics();
  CHECK(counted.writes[static_cast<std::size_t>(write_outcome::ok)] == 3);  // One of them is partitioned.
  CHECK(counted.queues[static_cast<std::size_t>(queue_kind::state)].bound == hosts.how.max_config_bytes);
  CHECK(all_hosts_rest(hosts, 3));
}

TEST_CASE("config(): settings and data survive a failover, a restart, and a snapshot for a new host") {
  settings all;
  const setting<int> workers{all, "/app/workers", 4};
  founded_hosts hosts(3, 3, [](options& o) { o.log_tail_entries = 0; });
  hosts[1].config().put("/app/workers", "5");
  hosts[1].config().put("/zone", "after the shard map's key");
  const timeline_id timeline = hosts[1].config().timeline();

  const std::uint64_t leader = hosts.config_leader(), other = leader % 3 + 1;
  hosts.destroy(leader);
  hosts[other].config().put("/app/workers", "6");
  hosts.start(leader);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    hosts.wait_until_ready(id);
    const result<version> taken = hosts[id].config().take_snapshot();
    REQUIRE_GOOD(taken.error());
    CHECK(eventually([&] { return hosts[id].config().status().snapshot >= taken->index; }));
  }
  for (std::uint64_t id = 1; id <= 3; ++id) hosts.destroy(id);
  hosts.start_founders();
  REQUIRE(eventually([&] { return hosts[hosts.config_leader()].config().status().first > log_index(2); }));

  hosts.before_start = [&](std::uint64_t, partitioned_map& map) { REQUIRE_GOOD(map.config().attach(all)); };
  hosts.start_ready(4);
  any_config_map& joined = hosts[4].config();
  CHECK(*workers == 6);
  CHECK(joined.status().snapshot);
  CHECK(joined.timeline() == timeline);
  CHECK(joined.read().size() == 2);
  CHECK(hosts.served_by(4) != 0);

  // A drained host is a learner of the directory group.
  REQUIRE_GOOD(hosts[1].rebalance());  // It waits for the moves of the join.
  REQUIRE_GOOD(hosts[1].drain(4));
  REQUIRE(eventually([&] { return !joined.members().is_voter(node_id(4)); }));
  joined.put(workers, 7);
  CHECK(eventually([&] { return *workers == 7; }));
  CHECK(joined.lock("/locks/learner").still_held());
  CHECK(eventually([&] {
    const map_snapshot here = joined.snapshot(), there = hosts[1].config().snapshot();
    return here.revision() == there.revision() && here.replica_hash() == there.replica_hash();
  }));
}

TEST_CASE("config(): a lock survives a rolling restart of the other hosts, and ends with its own host") {
  // A host that stops has one election timeout to end its leases.
  founded_hosts hosts(3, 3, [](options& o) { o.election_timeout += 400ms; });
  held_lock held = hosts[1].config().lock("/locks/job", {.time_to_live = 60s, .who = "one"});
  REQUIRE_GOOD(hosts[1].config().announce("/services/one", "here", 60s));
  REQUIRE(eventually([&] { return hosts[1].config().get("/services/one").has_value(); }));
  for (const std::uint64_t id : {2u, 3u}) {
    hosts.restart(id);
    failure why;
    CHECK_FALSE(hosts[id].config().lock("/locks/job", {.wait = 0ms}, why));
    CHECK_ENDS(why, errc::lock_taken);
    CHECK(value_of(hosts[id].config().holder("/locks/job")) == "one");
  }
  CHECK(held.still_held());
  transaction guarded;
  guarded.expect(held).put("/job/state", "running");
  hosts[2].config().commit(guarded);
  CHECK_THROWS_WITH(hosts[2].commit(guarded), doctest::Contains("fence()"));
  const std::uint64_t fence = held.fence();
  CHECK(value_of(hosts[2].config().get("/services/one", linearizable)) == "here");
  {
    std::atomic<std::uint64_t> next_fence{0};
    const elected successor(hosts[2].config(), "/locks/job", 60s, [&](const term_of_office& term) {
      next_fence = term.fence();
      while (term.wait_for(1h)) {
      }
    });
    held.release();
    CHECK(eventually([&] { return next_fence > fence; }));
  }
  // An orderly stop ends the lease long before its time to live.
  hosts.destroy(1);
  CHECK(eventually([&] { return !hosts[3].config().get("/services/one"); }));
  hosts.start_ready(1);
  for (std::uint64_t id = 1; id <= 3; ++id) hosts.restart(id);
  CHECK(all_hosts_rest(hosts, 3));
}

TEST_CASE("config(): it is ready while a partition has no majority") {
  founded_hosts hosts(3, 2);
  hosts[1].config().put("/a", "1");
  hosts.destroy(3);
  hosts.destroy(1);
  hosts.start(1);
  REQUIRE_GOOD(hosts[1].config().wait_until_ready(60s));
  CHECK(value_of(hosts[1].config().get("/a")) == "1");
  hosts[1].config().put("/a", "2");
  CHECK_FALSE(hosts[1].ready());
}

TEST_CASE("config(): its life cycle is the host's, and calls that would mislead name the right one") {
  socket_hosts hosts(1);
  partitioned_map map(hosts.options_of(1), hosts.how);
  any_config_map& config = map.config();
  failure why;
  CHECK_FALSE(config.get("/a"));
  config.put("/a", "1", why);
  CHECK_ENDS(why, errc::stopped);
  REQUIRE_GOOD(config.start());
  CHECK_ENDS(map.start(), errc::stopped);
  map.async_ready(asio::use_future).get();
  CHECK(config.status().running);

  why = config.change_members({{member_change::action::add_learner, {node_id(2), {}, "127.0.0.1:1"}}});
  CHECK_ENDS(why, errc::bad_change);
  CHECK_HAS(why.what, "options.join");
  const std::string path = hosts.options_of(1).directory + "/backup";
  CHECK_HAS(config.backup(path).what, "partitioned_map::backup()");
  CHECK_THROWS_AS(config.async_backup(path, asio::use_future).get(), std::system_error);
  CHECK_FALSE(std::filesystem::exists(path));
  CHECK_FALSE(config.status().snapshot);
  const write_result written = config.put("/a", "1");
  CHECK(map.async_backup(path, asio::use_future).get().config.index >= written.at.index);
  CHECK_ENDS(map.backup(path).error(), errc::bad_option);

  config.stop();
  CHECK_FALSE(map.wait());
  CHECK_FALSE(config.status().running);
  map.put("/a", "1", why);
  CHECK_ENDS(why, errc::stopped);
  CHECK_ENDS(map.backup(path + "2").error(), errc::stopped);
}

TEST_CASE("config(): no write changes the shard map, and no read sees it") {
  founded_hosts hosts(1);
  any_config_map& config = hosts[1].config();
  const shard_map before = hosts[1].status().shards;
  const std::string large(2 * max_piece_bytes, 'x');
  const auto refused = [](const auto& write) {
    failure why;
    write(why);
    return why.code == errc::bad_option && says(why.what, "shard map");
  };
  CHECK(refused([&](failure& why) { config.put("/shards", "x", why); }));
  CHECK(refused([&](failure& why) { config.put("/shards", large, why); }));
  CHECK(refused([&](failure& why) { config.erase("/shards", why); }));
  CHECK(refused([&](failure& why) { config.compare_exchange("/shards", 0, "x", why); }));
  CHECK(refused([&](failure& why) { config.compare_erase("/shards", 3, why); }));
  CHECK(refused([&](failure& why) { config.update("/shards", one_more, why); }));
  std::error_code error;
  const live_session lease = config.open_live(60s, error);
  std::vector<transaction> all(6);
  all[0].put("/a", "1").erase("/shards");
  all[1].erase_below("/");
  all[2].expect("/a", 0).put("/a", "1").otherwise(all[0]);
  all[3].put("/a", large).erase_below("/");
  all[4].owned_by(lease.id()).put("/shards", "x");
  all[5].expect("/shards", 0).put("/a", "1");
  for (const transaction& t : all) {
    CHECK(refused([&](failure& why) { config.commit(t, why); }));
    CHECK_THROWS_AS(config.async_commit(t, asio::use_future).get(), std::system_error);
  }
  CHECK_FALSE(config.get("/shards", linearizable));
  CHECK(config.list("/").empty());

  // Keys at and around the reserved one are ordinary.
  CHECK(config.lock("/shards").still_held());
  REQUIRE(eventually([&] { return config.list("/shards/").empty(); }));  // The release is asynchronous.
  config.put("/shards/1", "x");
  config.put("/shardsx", "x");
  transaction below;
  config.commit(below.erase_below("/shards/"));
  hosts.restart(1);
  CHECK(hosts[1].status().shards == before);
  CHECK(hosts[1].config().get("/shardsx"));
}

TEST_CASE("config(): a full space refuses puts, but not the shard map of a new host") {
  socket_hosts hosts(1);
  hosts.how.max_config_bytes = 64 << 10;
  hosts.start_founders();
  any_config_map& config = hosts[1].config();
  failure why;
  int stored = 0;
  for (const std::size_t bytes : {1000u, 0u}) {
    do config.put("/k/" + std::to_string(++stored), std::string(bytes, 'x'), why);
    while (!why && stored < 1000);
    CHECK_ENDS(why, errc::state_full);
    CHECK_HAS(why.what, "partitioning.max_config_bytes");
  }
  CHECK(stored > 30);
  CHECK(hosts.logs("the limit (partitioning.max_config_bytes) is 65536 bytes"));
  hosts[1].put("/k/partitioned", std::string(100'000, 'x'));
  hosts.start_ready(2);
  CHECK(hosts.served_by(2) == socket_hosts::partitions);
  config.erase("/k/1");
  config.put("/k/again", "x");
}

TEST_CASE("config(): replicas move while every host writes steadily") {
  founded_hosts hosts;
  std::atomic<bool> ending{false};
  std::atomic<int> written{0};
  std::vector<std::future<void>> writers;
  writers.reserve(6);
  for (std::uint64_t i = 0; i < 6; ++i)
    writers.push_back(std::async(std::launch::async, [&, &config = hosts[i % 3 + 1].config()] {
      for (std::error_code error; !ending; written += error ? 0 : 1) config.put("/load", "x", error);
    }));
  hosts.start(4);
  CHECK(text_of(hosts[4].wait_until_ready(60s)) == "");
  CHECK(text_of(hosts[1].remove_host(4)) == "");
  ending = true;
  writers.clear();
  CHECK(written > 0);
}

}  // namespace
}  // namespace confman::testing
