// A client of a partitioned cluster continues when hosts fail, replicas move, or the cluster is restored.
#include "served_hosts.hpp"

#include <asio/use_future.hpp>

#include "confman/restore.hpp"

namespace confman::testing {
namespace {

std::uint64_t writes_of(partitioned_map& host, const std::string& key) {
  const std::optional<map_entry> found = host.get(key, linearizable);
  return found ? found->key_version() : 0;
}

TEST_CASE("client of hosts: a write whose host dies before it answers is applied once") {
  served_hosts hosts(3, 3, [](options& o) { o.max_value_bytes = 4 << 20; });
  faulty_relay relay(hosts.address(1));
  client_options o = behind(relay);
  client c(o);
  const std::string small = key_in(3), large = key_in(4), value(1 << 20, 'x');
  transaction tagged;
  tagged.put("/{t}/a", "1").put("/{t}/b", "1");
  const std::uint64_t revision = c.put(small, "1").revision;
  c.put(large, value);
  c.commit(tagged);

  relay.set(fault::lose_answers);
  auto swapped = c.async_compare_exchange(small, revision, "2", asio::use_future);
  auto uploaded = c.async_put(large, value, asio::use_future);
  auto committed = c.async_commit(tagged, asio::use_future);
  auto across = c.async_commit(in_two_partitions("1"), asio::use_future);
  const auto counts = [&] {
    return std::vector{writes_of(hosts[2], small), writes_of(hosts[2], large), writes_of(hosts[2], "/{t}/b"),
                       writes_of(hosts[2], key_in(2))};
  };
  const std::vector<std::uint64_t> once{2, 2, 2, 1};
  REQUIRE(eventually([&] { return counts() == once; }));
  // The restarted host has none of the old router's sessions.
  hosts.destroy(1);
  hosts.start(1);
  relay.cut();
  CHECK(swapped.get().previous_revision == revision);
  CHECK(uploaded.get().existed);
  CHECK(committed.get().revision != 0);
  CHECK_THROWS_WITH_AS(across.get(), make_error_code(errc::outcome_unknown).message().c_str(),
                       std::system_error);
  CHECK(counts() == once);
}

TEST_CASE("client of hosts: counters stay exact and ordered while hosts restart and commits lock the keys") {
  served_hosts hosts;
  client c(hosts.at(1)), locker(hosts.at(3));
  std::atomic<bool> done{false};
  std::atomic<std::uint64_t> rounds{0};
  [[maybe_unused]] const auto locking = std::async(std::launch::async, [&] {
    transaction t;
    t.expect_present(key_in(1)).put(key_in(2), "x");
    for (failure ignored; !done;) locker.commit(t, ignored);
  });
  auto counting = std::async(std::launch::async, [&] {
    for (; !done; ++rounds) {
      std::vector<std::future<write_result>> pending;
      for (std::uint64_t i = 1; i <= 4; ++i)
        pending.push_back(c.async_put(key_in(1), std::to_string(4 * rounds + i), asio::use_future));
      c.update(key_in(5), one_more);
      for (auto& each : pending) each.get();
      if (value_of(c.get(key_in(1), local)) != std::to_string(4 * rounds + 4)) return false;
    }
    return true;
  });
  for (std::uint64_t id = 1; id <= 3; ++id) {
    CHECK(eventually([&, before = rounds.load()] { return rounds > before + 3; }, 40s));
    hosts.destroy(id);
    CHECK(eventually([&, before = rounds.load()] { return rounds > before + 1; }, 40s));
    hosts.start_ready(id);
  }
  done = true;
  CHECK(counting.get());
  CHECK(writes_of(hosts[1], key_in(1)) == 4 * rounds);
  CHECK(value_of(c.get(key_in(5))) == std::to_string(rounds));
}

TEST_CASE("client of hosts: a watch has each change once through a move and the loss of its host") {
  served_hosts hosts;
  client c(hosts.at(1));
  const partitioned_client keys(c);
  c.put(key_in(0), "listed");
  const partitioned_list before = keys.list("/k/");
  const told resumed;
  collected<std::string> plain;
  const client_watch from_now = c.watch("/k/", values_into(plain));
  std::vector<std::string> values;
  const auto write_all = [&] {
    values.push_back(std::to_string(values.size()));
    for (partition_id p = 0; p < socket_hosts::partitions; ++p) c.put(key_in(p), values.back());
  };
  write_all();
  client_watch after_list = keys.watch(
      {.prefixes = {"/k/"}, .after = before.versions, .every_change = true, .timeline = keys.timeline()},
      resumed.function());
  hosts.start(4);
  while (!hosts[4].ready()) write_all();
  hosts.destroy(1);
  write_all();
  REQUIRE(resumed.reaches(values.size() * socket_hosts::partitions));
  after_list.cancel_and_wait();
  write_all();
  after_list = keys.watch({.prefixes = {"/k/"}, .after = resumed.through(), .timeline = resumed.timeline()},
                          resumed.function());
  REQUIRE(resumed.reaches(values.size() * socket_hosts::partitions));
  REQUIRE(plain.reaches(values.size() * socket_hosts::partitions));
  for (partition_id p = 0; p < socket_hosts::partitions; ++p) CHECK(resumed.values().at(key_in(p)) == values);
  CHECK(plain.size() == values.size() * socket_hosts::partitions);
}

TEST_CASE("client of hosts: an idle watch keeps up with other keys, and one that cannot resume resyncs") {
  served_hosts hosts(1, 1, [](options& o) { o.watch_history_changes = 8; });
  faulty_relay relay(hosts.address(1));
  client c(behind(relay));
  const partitioned_client keys(c);
  const version_vector old = keys.put("/{t}/watched", "1").versions;
  const told idle;
  const client_watch watch = keys.watch({.keys = {"/{t}/watched"}, .every_change = true}, idle.function());
  REQUIRE_GOOD(watch.wait_until_begun().error());
  transaction others;
  for (int i = 0; i < 40; ++i) others.put("/{t}/other" + std::to_string(i), "x");
  const std::size_t before = relay.answered_bytes();
  hosts[1].commit(others);
  // The next bytes are a progress notice, and the client has it once a later read is answered.
  CHECK(eventually([&] { return relay.answered_bytes() > before; }));
  (void)c.get("/a");
  relay.cut();
  c.put("/{t}/watched", "2");
  CHECK(idle.reaches(1));

  collected<bool> resyncs;
  const client_watch late = keys.watch({.prefixes = {"/{t}/"}, .after = old},
                                       [&](const partitioned_batch& batch) { resyncs.add(batch.anew); });
  REQUIRE(resyncs.reaches(1));
  CHECK(resyncs.all().front());
}

TEST_CASE("client of hosts: the host does not report the end of a client's watch") {
  collected<std::string> ends;
  served_hosts hosts(1, 1, [&ends](options& o) {
    o.watch_history_changes = 1;
    o.on_log = [&ends](const event& e) {
      if (e.what.starts_with("a watch has ended")) ends.add(e.what);
    };
  });
  client c(hosts.at(1));
  const partitioned_client keys(c);
  const version_vector old = keys.put("/a", "0").versions;
  for (int i = 0; i < 5; ++i) hosts[1].put("/a", "1");
  const told compacted, refused;
  const client_watch late =
      keys.watch({.keys = {"/a"}, .after = old, .every_change = true}, compacted.function());
  CHECK(compacted.ends_with(errc::compacted));
  // An event about the client's watch would precede this one.
  const partitioned_watch own = hosts[1].watch({.keys = {"no path"}}, refused.function());
  REQUIRE(ends.reaches(1));
  CHECK_HAS(ends.all().front(), "no path");
}

TEST_CASE("client of hosts: a partition without a majority does not stop the others") {
  served_hosts hosts(3, 1, [](options& o) { o.request_timeout = 300ms; });
  client_options o = hosts.at(1);
  o.request_timeout = 2s;
  o.silence_timeout = 600ms;
  o.breaker_failures = 1;
  o.close_timeout = 100ms;
  client c(o);
  const shard_map shards = hosts[1].status().shards;
  const auto key_on = [&](std::uint64_t host) {
    partition_id p = 0;
    while (!shards.shards.at(p).find(node_id(host))) ++p;
    return key_in(p);
  };
  REQUIRE(put_succeeds_within(15s, c, key_on(1)));
  hosts.destroy(3);
  // A write that host 1 has sent before it notices the loss would be in doubt.
  REQUIRE(eventually([&] {
    const cluster_health health = hosts[1].status().health;
    return health.find(node_id(3)) && health.find(node_id(3))->liveness == host_liveness::silent;
  }));
  failure why;
  c.put(key_on(3), "1", why);
  CHECK_ENDS(why, errc::no_leader);
  // This write's time runs out between two attempts to open its session.
  client_options pausing = o;
  pausing.backoff_min = pausing.backoff_max = 1min;
  pausing.silence_timeout = 1min;
  client(pausing).put(key_on(3), "1", why);
  CHECK_ENDS(why, errc::no_leader);
  CHECK(put_succeeds_within(15s, c, key_on(2)));
  // The directory group now loses its majority too.
  hosts.destroy(2);
  REQUIRE(eventually([&] { return !hosts[1].config().status().leader; }));
  CHECK(put_succeeds_within(15s, c, key_on(1)));
  o.connect_timeout = 1s;
  CHECK(eventually([&] { return value_of(client(o).get(key_on(1), why)) == "1"; }));
}

TEST_CASE("client of hosts: it follows a restore into other partitions, but not into a config_map") {
  served_hosts hosts(1);
  client_options eager = hosts.at(1);
  eager.silence_timeout = 2s;  // A watch asks a host that is starting again after half of this time.
  client c(eager);
  const partitioned_client keys(c);
  for (partition_id p = 0; p < socket_hosts::partitions; ++p) c.put(key_in(p), "old");
  const temporary_directory files;
  std::uint64_t done = 0, total = 1;
  REQUIRE_GOOD(c.backup(files / "backup",
                        [&](std::uint64_t so_far, std::uint64_t all) { done = so_far, total = all; }));
  CHECK(done == total);
  const told seen;
  const client_watch watch = keys.watch({.prefixes = {"/"}}, seen.function());
  REQUIRE_GOOD(watch.wait_until_begun().error());
  const timeline_id old = keys.timeline();

  hosts.wipe(1);
  options o = hosts.options_of(1);
  o.cluster = "restored";
  {
    const partitioning shape{.partitions = 3, .replicas = 1};
    REQUIRE_GOOD(restore(files / "backup", o, shape, {.replaces = "test"}));
    partitioned_map restored(o, shape);
    REQUIRE_GOOD(restored.start());
    CHECK(seen.ends_with(errc::compacted));
    for (partition_id p = 0; p < socket_hosts::partitions; ++p) CHECK(c.put(key_in(p), "new").existed);
    CHECK(keys.list("/", {}, local).entries.size() == socket_hosts::partitions);
    CHECK((keys.timeline() == restored.timeline() && keys.timeline() != old));
  }
  hosts.wipe(1);
  config_map member(o);
  REQUIRE_GOOD(member.start());
  failure why;
  REQUIRE(eventually([&] { return (void)c.get(key_in(0), why), why.code == errc::wrong_cluster; }));
  CHECK_HAS(why.what, "has been using a partitioned cluster");
}

}  // namespace
}  // namespace confman::testing
