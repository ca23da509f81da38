// The calls of a partitioned map, on hosts that have only some of the partitions.
#include <asio/bind_cancellation_slot.hpp>
#include <asio/bind_executor.hpp>
#include <asio/cancellation_signal.hpp>
#include <asio/use_future.hpp>
#include <future>

#include "hosts.hpp"
#include "lib/deferred.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

std::string key_not_on(const partitioned_map& map, const std::string& stem = "/k/") {
  for (partition_id p = 0;; ++p)
    if (!map.is_local(key_in(p, stem))) return key_in(p, stem);
}

int sum_of(const partitioned_values& accounts) {
  int sum = 0;
  for (const auto& account : accounts.entries) sum += std::stoi(std::string(account.value().value()));
  return sum;
}

}  // namespace

TEST_CASE("any host writes and reads any key") {
  founded_hosts hosts(3, 2);
  std::error_code error;
  hybrid_time before;
  version_vector written;
  for (partition_id p = 0; p < socket_hosts::partitions; ++p) {
    const std::string key = key_in(p);
    const partitioned_write_result first = hosts[1].put(key, "1");
    CHECK(hosts[1].get(key).value().modify_revision() == first.revision);
    CHECK(first.time > std::exchange(before, first.time));
    CHECK(hosts[2].get(key, at_least(first.versions), error).value().value() == "1");
    CHECK(hosts[2].compare_exchange(key, first.revision + 1, "2", error).previous_revision == first.revision);
    CHECK(error == errc::compare_failed);
    const partitioned_write_result second = hosts[2].compare_exchange(key, first.revision, "2", error);
    CHECK(hosts[3].get(key, linearizable, error).value().value() == "2");
    CHECK(hosts[3].compare_erase(key, second.revision, error).existed);
    CHECK_FALSE(hosts[1].erase(key).existed);
    written.merge(hosts[1].put(key, "3").versions);
  }
  hosts[3].read_barrier(at_least(written), error);
  CHECK_FALSE(error);

  const partitioned_list all = hosts[3].list("/k/", at_least(written));
  REQUIRE(all.entries.size() == socket_hosts::partitions);
  CHECK(all.versions.includes(written));
  const partitioned_list page =
      hosts[2].list("/k/", {std::string(all.entries[1].key()), 3}, linearizable, error);
  REQUIRE(page.entries.size() == 3);
  CHECK(page.more);
  CHECK(page.entries[0].key() == all.entries[2].key());

  const std::string large(600 << 10, 'v'), remote = key_not_on(hosts[1]);
  hosts[1].put(remote, large);
  CHECK((hosts[1].get(remote).value().value() == large));
  CHECK(hosts[1].partition_of("/users/{7}/name") == hosts[1].partition_of("/carts/{7}"));
}

TEST_CASE("transfers between partitions keep the sum, which a consistent read always sees") {
  founded_hosts hosts(3, 2);
  const std::vector<std::string> keys{key_in(0), key_in(1), key_in(2)};
  const told seen;
  const partitioned_watch watch = hosts[1].watch("/", seen.function());
  transaction open;
  for (const std::string& key : keys) open.expect(key, 0).put(key, "100");
  CHECK(hosts[1].commit(open).versions.entries().size() == keys.size());
  std::error_code error;
  const partitioned_commit_result again = hosts[2].commit(open, error);
  CHECK(error == errc::compare_failed);
  CHECK(says(again.what, again.failed_key));

  constexpr std::size_t transfers = 4;
  const auto transfer = [&](std::uint64_t id) {
    const std::string &from = keys[id - 1], &to = keys[id % 3];
    for (std::size_t done = 0; done < transfers;) {
      const partitioned_values both = hosts[id].get_many({from, to});
      transaction t;
      for (const auto& account : both.entries) {
        const int amount = std::stoi(std::string(account->value())) + (account->key() == from ? -1 : 1);
        t.expect(account->key(), account->modify_revision()).put(account->key(), std::to_string(amount));
      }
      std::error_code outcome;
      hosts[id].commit(t, outcome);
      if (outcome && outcome != errc::compare_failed) throw std::system_error(outcome);
      if (!outcome) ++done;
    }
  };
  std::vector<std::future<void>> clerks;
  for (std::uint64_t id = 1; id <= 3; ++id) clerks.push_back(std::async(std::launch::async, transfer, id));
  for (std::future<void>& clerk : clerks) {
    do CHECK(sum_of(hosts[1].get_many(keys)) == 300);
    while (clerk.wait_for(10ms) != std::future_status::ready);
    CHECK_NOTHROW(clerk.get());
  }
  for (const auto& account : hosts[2].get_many(keys).entries) CHECK(account.value().value() == "100");
  // The records of the transactions are nobody's business.
  CHECK(hosts[3].list("/").entries.size() == keys.size());
  CHECK(seen.reaches(keys.size() * (1 + 2 * transfers)));
  CHECK(seen.values().size() == keys.size());
}

TEST_CASE("a watch tells of partitions elsewhere, goes on without their host, and is resumed on another") {
  founded_hosts hosts(4, 3);
  const std::string remote = key_not_on(hosts[1]);
  hosts[1].put(remote, "before");
  std::error_code error;
  for (std::uint64_t id = 2; id <= 4; ++id) hosts[id].read_barrier(linearizable, error);
  const told seen;
  partitioned_watch watch = hosts[1].watch({.keys = {remote}}, seen.function());
  hosts[1].put(remote, "at once");
  REQUIRE(seen.reaches(1));
  const node_id asked = hosts[1].status().shards.shards[hosts[1].partition_of(remote)].replicas.front().host;
  hosts.destroy(asked.value());
  transaction t;
  hosts[1].commit(t.erase(remote).note("alice", "tidying"));
  REQUIRE(seen.reaches(2));
  CHECK(seen.values()[remote] == std::vector<std::string>{"at once", "-"});
  watch.cancel();

  hosts[1].put(remote, "unwatched");
  const told later;
  partitioned_map& other = hosts[asked.value() == 2 ? 3 : 2];
  watch = other.watch({.keys = {remote}, .after = seen.through()}, later.function());
  REQUIRE(later.reaches(1));
  CHECK(later.values()[remote] == std::vector<std::string>{"unwatched"});
  CHECK(seen.values()[remote].size() == 2);
  other.stop();
  CHECK(later.ends_with(errc::stopped));
}

TEST_CASE("a write doesn't pass a watch of which a replica hasn't heard yet") {
  founded_hosts hosts(2, 1);
  const std::string here = key_not_on(hosts[2]);
  hosts.destroy(2);
  const told seen;
  const partitioned_watch watch = hosts[1].watch("/", seen.function());
  auto written = hosts[1].async_put(here, "1", asio::use_future);
  CHECK(written.wait_for(200ms) == std::future_status::timeout);
  hosts.start(2);
  CHECK_NOTHROW(written.get());
  CHECK(seen.reaches(1));
}

TEST_CASE("a watch that a partition hasn't heard of stops only the writes that it would miss") {
  founded_hosts hosts(2, 1, [](options& o) {
    o.request_timeout = 2s;
    // On a busy machine a host drops short ticks, and the caller's own time limit would end the commit.
    o.heartbeat_interval = 150ms;
    o.election_timeout = 600ms;
  });
  const std::string here = key_not_on(hosts[2]), there = key_not_on(hosts[1]);
  hosts.destroy(2);
  const told seen;
  const partitioned_watch watch = hosts[1].watch("/", seen.function());
  CHECK(put_succeeds_within(60s, hosts[1], here));
  std::error_code error;
  transaction t;
  CHECK(says(hosts[1].commit(t.put(here, "2").put(there, "2"), error).what, "would miss the write"));
  CHECK(error == errc::no_leader);
  hosts.start(2);
  CHECK(put_succeeds_within(60s, hosts[1], there));
  CHECK(eventually([&] { return seen.values().contains(there); }, 60s));
}

TEST_CASE("any completion token will do, and handlers run on their executors, never inline") {
  socket_hosts hosts(1);
  asio::io_context io, other;
  partitioned_map map(io, hosts.options_of(1), hosts.how);
  asio::cancellation_signal end;
  std::optional<std::error_code> ran, ready;
  map.async_run(asio::bind_cancellation_slot(end.slot(), [&](std::error_code code) { ran = code; }));
  map.async_ready([&](std::error_code code) { ready = code; });
  REQUIRE(run_until(io, [&] { return ready.has_value(); }));
  CHECK(*ready == std::error_code());

  CHECK(map.async_put("/a", "1", asio::use_future).get().versions.entries().size() == 1);
  auto deferred = map.async_put(std::string("/b"), std::string("2"), confman_test::deferred);
  CHECK_FALSE(map.get("/b"));
  std::move(deferred)(asio::use_future).get();
  CHECK(map.async_list("/", linearizable, asio::use_future).get().entries.size() == 2);
  CHECK_FALSE(map.async_get_many({"/a", "/none"}, asio::use_future).get().entries[1]);
  CHECK_NOTHROW(map.async_rebalance(asio::use_future).get());

  std::string value;
  map.async_get("/b", local,
                asio::bind_executor(other, [&, only = std::make_unique<int>()](std::error_code, auto entry) {
                  value = entry.value().value();
                }));
  io.poll();
  CHECK(value.empty());
  other.run();
  CHECK(value == "2");

  end.emit(asio::cancellation_type::terminal);
  REQUIRE(run_until(io, [&] { return ran.has_value(); }));
  CHECK(*ran == std::error_code());
}

TEST_CASE("calls that wait are cancelled, or completed by the destructor") {
  socket_hosts hosts;  // two founders are missing, so all waits
  asio::io_context io;
  auto map = std::make_unique<partitioned_map>(io, hosts.options_of(1), hosts.how);
  std::map<std::string, std::error_code> ends;
  const auto note = [&](const char* name) {
    return [&ends, name](std::error_code code, const auto&...) { CHECK(ends.emplace(name, code).second); };
  };
  map->async_run(note("run"));
  asio::cancellation_signal write, read;
  map->async_put("/a", "1", asio::bind_cancellation_slot(write.slot(), note("cancelled write")));
  map->async_list("/", local, asio::bind_cancellation_slot(read.slot(), note("cancelled read")));
  write.emit(asio::cancellation_type::total);  // would promise that it has no effect
  read.emit(asio::cancellation_type::total);
  REQUIRE(run_until(io, [&] { return !ends.empty(); }));
  io.poll();
  CHECK_FALSE(ends.contains("cancelled write"));
  write.emit(asio::cancellation_type::terminal);
  REQUIRE(run_until(io, [&] { return ends.size() == 2; }));
  for (const auto& [name, code] : std::exchange(ends, {})) CHECK(code == asio::error::operation_aborted);
  CHECK(says(map->wait_until_ready(1ms).what, "it isn't in the shard map"));

  transaction t;
  map->async_commit(t.put("/a", "1").put("/b", "2"), note("commit"));
  const told seen;
  const partitioned_watch watch = map->watch("/", seen.function());
  map->async_put("/a", "1", note("behind the watch"));
  map->async_get("/a", linearizable, note("read"));
  map->async_drain(2, note("drain"));
  map->async_ready(note("ready"));
  map.reset();
  io.run();  // returns, since nothing keeps it busy
  CHECK(ends.size() == 6);
  for (const auto& [name, code] : ends) CHECK(code == (name == "run" ? std::error_code() : errc::stopped));
  CHECK(seen.ends_with(errc::stopped));
}

TEST_CASE("a map is destroyed under load, and within a callback of its own") {
  socket_hosts hosts(1);
  auto map = std::make_unique<partitioned_map>(hosts.options_of(1), hosts.how);
  REQUIRE(text_of(map->start()) == "");
  std::promise<std::error_code> blocked;
  map->async_put("/first", "", [&](std::error_code, const partitioned_write_result&) {
    std::error_code error;
    map->put("/a", "1", error);
    blocked.set_value(error);
  });
  CHECK(blocked.get_future().get() == errc::would_deadlock);

  std::atomic<int> ended{0};
  std::promise<void> submitted;
  for (int i = 0; i < 200; ++i)
    map->async_put("/k/" + std::to_string(i), "v", [&](std::error_code, const partitioned_write_result&) {
      if (map) submitted.get_future().wait();
      map.reset();
      ++ended;
    });
  submitted.set_value();
  CHECK(eventually([&] { return ended == 200; }));
  hosts.start(1);  // address and directory are free
}
