// Routers over real hosts: real elections, moves and resting groups.
#include <cstdlib>

#include "partition/host_callers.hpp"
#include "partition/route_world.hpp"

namespace route_test {
namespace {

class routing_driver final : public testing::host_driver {
 public:
  explicit routing_driver(testing::test_host& h)
      : host_driver(*h.process),
        clock(std::chrono::seconds(1),
              [&h] {
                return std::chrono::duration_cast<std::chrono::microseconds>(h.boot_time()) + h.cluster_time;
              }),
        routes({.seed = h.cluster.random.next()}, *h.process, clock) {
    routes.share_floors(h.table->floors());
  }

  void tick(tick_count passed) override { routes.tick(passed); }
  bool pump() override { return routes.pump(); }
  [[nodiscard]] tick_count quiet_ticks() const override { return routes.quiet_ticks(); }
  void stop() override { routes.stop(); }

  hybrid_clock clock;
  router routes;
};

// Four hosts, of which three have each partition.
struct routed_cluster {
  static constexpr std::uint32_t partitions = 4;

  explicit routed_cluster(std::uint32_t replicas = 3, std::uint64_t founders = 4)
      : hosts({.hosts = founders,
               .partitions = partitions,
               .replicas = replicas,
               .make_driver = [](testing::test_host& h) { return std::make_unique<routing_driver>(h); }}) {}

  asked& begin(std::uint64_t on, route_kind kind, std::string key, std::string value,
               route_freshness freshness = route_freshness::stale) {
    asked& a = all.emplace_back();
    a.request.freshness = freshness;
    a.fill(kind, std::move(key), std::move(value));
    a.deadline = hosts.at(on).now() + 500;
    static_cast<routing_driver&>(*hosts[on].driver).routes.submit(a);
    return a;
  }
  [[nodiscard]] std::optional<map_entry> entry_of(const std::string& key) {
    const group_id group = group_of(partition_of(key, partitions));
    return hosts[hosts.leader(group)]->state(group)->get(key);
  }
  const asked& wait(const asked& a) {
    REQUIRE(hosts.run_until([&] { return a.answer.has_value(); }));
    return a;  // NOLINT(bugprone-return-const-ref-from-parameter): `hosts` owns every request
  }
  // Reads a key that exists, as partitioned_map::get(key) does.
  [[nodiscard]] std::string plain_get(std::uint64_t on, const std::string& key) {
    std::optional<map_entry> found;
    if (!hosts[on].table->get(key, found))
      found = wait(begin(on, route_kind::get, key, {})).answer->entries.at(0);
    return std::string(found.value().value());
  }
  [[nodiscard]] bool is_local(std::uint64_t on, const std::string& key) {
    std::optional<map_entry> unused;
    return hosts[on].table->get(key, unused);
  }
  // The replica of partition 0 on this host gets no more entries. The host's other messages still arrive.
  void starve(std::uint64_t id) {
    hosts.loses = [id](const message& m) { return m.to == node_id(id) && group_of(m) == group_of(0); };
  }
  [[nodiscard]] bool has_records() {
    for (testing::test_host* const h : hosts.running())
      for (const auto& [partition, state] : h->serving)
        if (state && detail::has_reserved_keys(root_of(state->read()))) return true;
    return false;
  }

  std::deque<asked> all;
  testing::calm_cluster hosts;
};

}  // namespace

TEST_CASE("routed hosts: no write or transaction fails while a host is drained, or dies") {
  for (const bool dies : {false, true}) {
    CAPTURE(dies);
    routed_cluster c;
    c.hosts.delay = [](const message&) { return tick_count{1}; };
    std::vector<std::string> keys;
    const auto fresh_key = [&] { return keys.emplace_back("/" + std::to_string(keys.size())); };
    const testing::noted_change* drain = nullptr;
    for (int round = 0; round < 60 || (drain && !drain->outcome); ++round) {
      if (round == 15 && dies) c.hosts.crash(1);
      if (round == 15 && !dies)
        drain = &c.hosts.begin(2, {.what = shard_change::action::drain, .host = node_id(1)});
      for (std::uint64_t on = dies ? 2 : 1; on <= 4; ++on) c.begin(on, route_kind::put, fresh_key(), "v");
      transaction t;
      t.expect(fresh_key(), 0);
      t.put(keys.back(), "v");
      t.put(fresh_key(), "v").put(fresh_key(), "v");
      c.begin(dies ? 2 : 1, route_kind::commit, {}, t.encoded());
      c.hosts.step();
    }
    if (drain) CHECK(!*drain->outcome);
    REQUIRE(c.hosts.run_until([&] { return c.hosts.all_rest() && !c.has_records(); }));
    for (const asked& a : c.all) CHECK_MESSAGE(a.succeeded(), a.answer.value().error.what);
    for (const std::string& key : keys) CHECK(c.entry_of(key).value().key_version() == 1);
  }
}

TEST_CASE("routed hosts: over a long link, writes and reads on a follower's host take one round trip") {
  routed_cluster c(3, 3);
  constexpr tick_count one_way = 3;
  c.hosts.delay = [](const message&) { return one_way; };
  const std::string key = key_in(0, c.partitions);
  const std::uint64_t follower = c.hosts.leader(group_of(0)).value() % 3 + 1;
  const auto round_trips_of = [&](route_kind kind) {
    const tick_count began = c.hosts.at(follower).now();
    CHECK(c.wait(c.begin(follower, kind, key, "v", route_freshness::read_index)).succeeded());
    return (c.hosts.at(follower).now() - began) / (2 * one_way);
  };
  (void)round_trips_of(route_kind::put);  // It opens the session.
  CHECK(round_trips_of(route_kind::put) == 2);
  for (unsigned i = 0; i < detail::round_trip_meter::samples_needed; ++i)
    (void)round_trips_of(route_kind::put);
  CHECK(round_trips_of(route_kind::put) == 1);
  CHECK(round_trips_of(route_kind::get) == 1);

  // Writes that are applied together keep the times of their own entries.
  const asked& first = c.begin(follower, route_kind::put, key, "first");
  const asked& second = c.begin(follower, route_kind::put, key, "second");
  REQUIRE(c.wait(first).succeeded());
  REQUIRE(c.wait(second).succeeded());
  CHECK(first.answer->time.micros() != second.answer->time.micros());
}

TEST_CASE("routed hosts: what a dead host has left is found, and then all groups rest") {
  std::set<bool> outcomes;
  for (tick_count lives = 6; lives < 26; lives += 3) {
    CAPTURE(lives);
    routed_cluster c;
    c.hosts.delay = [](const message&) { return tick_count{1}; };
    const std::string a = key_in(1, c.partitions), b = key_in(2, c.partitions);
    transaction t;
    c.begin(1, route_kind::commit, {}, t.put(a, "v").put(b, "v").encoded());
    c.hosts.step(lives);
    c.hosts.crash(1);
    c.hosts.step(20);
    REQUIRE(c.hosts.run_until([&] { return c.hosts.steady() && c.hosts.all_rest() && !c.has_records(); }));
    CHECK(c.entry_of(a).has_value() == c.entry_of(b).has_value());
    outcomes.insert(c.entry_of(a).has_value());

    const std::uint64_t turns = c.hosts[2]->figures().group_turns;
    c.hosts.step(500);
    CHECK(c.hosts[2]->figures().group_turns == turns);
    CHECK(c.hosts[2].driver->quiet_ticks() == c.hosts[2]->quiet_ticks());
  }
  CHECK(outcomes.size() == 2);
}

TEST_CASE("routed hosts: times follow most clocks, and not the one that is far ahead") {
  constexpr std::int64_t year = 365 * 86'400'000'000, second = 1'000'000;
  for (const std::uint32_t replicas : {3u, 1u}) {
    CAPTURE(replicas);
    routed_cluster c(replicas);
    // Every host writes to every partition, host 1 first and at once.
    const auto check_times = [&] {
      for (std::uint64_t on = 1; on <= 4; ++on)
        for (partition_id p = 0; p < c.partitions; ++p) {
          const asked& a = c.begin(on, route_kind::put, key_in(p, c.partitions), "v");
          REQUIRE(c.hosts.run_until([&] { return a.succeeded(); }));
          CHECK(std::abs(a.answer->time.micros() - c.hosts[2].wall_time()) < second);
        }
      c.hosts.calm_down();
    };
    c.hosts[1].clock_ahead = year;  // while all groups rest
    check_times();
    check_times();

    c.hosts.crash(1);  // and it is wrong from the start
    c.hosts.start(1);
    check_times();

    for (std::uint64_t id = 2; id <= 4; ++id) c.hosts[id].clock_ahead = 3600 * second;  // these are set right
    c.hosts.step(100);
    check_times();
  }
}

TEST_CASE("routed hosts: one that reaches few others knows the time when it is ready") {
  routed_cluster c;
  c.hosts[5].clock_ahead = 3'600'000'000;
  c.hosts.loses = [&](const message& m) {
    return m.to == node_id(5) && std::holds_alternative<host_message>(m.body) &&
           m.from != c.hosts.leader(meta_group);
  };
  c.hosts.start(5);
  REQUIRE(c.hosts.run_until([&] { return c.hosts[5]->ready(); }));
  CHECK(c.hosts[5].cluster_time == c.hosts[1].cluster_time);
}

TEST_CASE("hosts: one that has a clock isn't ready until it knows the cluster's time") {
  testing::called_cluster c;
  c[2].has_clock = c[3].has_clock = false;  // so host 1 hears everything but the time
  REQUIRE(c.run_until([&] { return c[2]->ready() && c[3]->ready(); }));
  c.step(300);
  CHECK(!c[1]->ready());
  c[2].has_clock = true;
  CHECK(c.run_until([&] { return c[1]->ready(); }));
}

TEST_CASE("hosts: the clock of a silent voter doesn't count") {
  constexpr std::int64_t year = 365 * 86'400'000'000;
  testing::calm_cluster c;
  const std::int64_t right = c[2].cluster_time.count();
  c[3].clock_ahead = year;
  c.step(100);
  c.crash(3);
  c.step(100);
  c[1].clock_ahead = year;  // with the last word of host 3 it would have a majority
  c.step(100);
  CHECK(c[1].cluster_time.count() == right);
  CHECK(c[2].cluster_time.count() == right);
}

TEST_CASE("routed hosts: get(key) doesn't read a replica that is behind what its host has answered") {
  routed_cluster c;
  const std::string key = key_in(0, c.partitions);
  c.wait(c.begin(3, route_kind::put, key, "old"));
  c.starve(3);
  SUBCASE("it has acknowledged a write") {
    REQUIRE(c.wait(c.begin(3, route_kind::put, key, "new")).succeeded());
  }
  SUBCASE("another replica has answered a read") {
    c.wait(c.begin(1, route_kind::put, key, "new"));
    REQUIRE(c.wait(c.begin(3, route_kind::get, key, {}, route_freshness::read_index)).succeeded());
  }
  REQUIRE(c.hosts[3]->serves(0));
  CHECK(c.plain_get(3, key) == "new");
  c.hosts.loses = nullptr;
  REQUIRE(c.hosts.run_until([&] { return c.is_local(3, key); }));
  CHECK(c.plain_get(3, key) == "new");
}

TEST_CASE("routed hosts: a read doesn't go back when the replica here has moved away") {
  routed_cluster c;
  const std::string key = key_in(0, c.partitions);
  c.wait(c.begin(1, route_kind::put, key, "old"));
  c.hosts.step(5);
  c.starve(2);
  c.wait(c.begin(1, route_kind::put, key, "new"));
  c.hosts.step(5);
  REQUIRE(c.plain_get(3, key) == "new");
  const std::uint64_t read_at = c.hosts[3].serving[0]->revision();
  REQUIRE(!c.hosts.perform(1, {shard_change::action::move, 0, node_id(3), node_id(4)}));
  REQUIRE(c.hosts.run_until([&] { return !c.hosts[3]->find(group_of(0)); }));
  CHECK(c.hosts[3].table->floors().revision(0) >= read_at);
  c.hosts.cut(3, 1);
  c.hosts.cut(3, 4);
  c.hosts.step(100);
  CHECK(c.wait(c.begin(3, route_kind::get, key, {})).code() == errc::timed_out);
}

TEST_CASE("routed hosts: where every host has every partition, get(key) stays local and misses no answer") {
  routed_cluster c(3, 3);
  const std::string key = key_in(0, c.partitions);
  c.wait(c.begin(3, route_kind::put, key, "old"));
  c.starve(3);
  CHECK(c.wait(c.begin(3, route_kind::put, key, "new")).code() == errc::outcome_unknown);
  CHECK(c.wait(c.begin(3, route_kind::get, key, {}, route_freshness::read_index)).code() == errc::timed_out);
  CHECK(c.is_local(3, key));
  CHECK(c.wait(c.begin(3, route_kind::list, "/", {})).succeeded());
}

TEST_CASE("routed hosts: a host with a backlog uses other replicas until it is ready") {
  routed_cluster c(3, 3);
  const std::string key = key_in(0, c.partitions);
  c.wait(c.begin(3, route_kind::put, key, "old"));
  c.hosts.crash(3);
  REQUIRE(c.wait(c.begin(1, route_kind::put, key, "missed")).succeeded());
  c.starve(3);
  c.hosts.start(3);
  c.hosts.step(100);
  REQUIRE(c.hosts[3]->serves(0));
  REQUIRE(!c.hosts[3]->ready());
  CHECK(c.wait(c.begin(3, route_kind::get, key, {}, route_freshness::read_index)).succeeded());
  CHECK(c.wait(c.begin(3, route_kind::put, key, "new")).succeeded());
  CHECK(c.plain_get(3, key) == "new");
  CHECK(!c.hosts[3].table->keep_reads_local());
  c.hosts.loses = nullptr;
  REQUIRE(c.hosts.run_until([&] { return c.hosts[3]->ready() && c.hosts[3].table->keep_reads_local(); }));
  CHECK(c.is_local(3, key));
}

TEST_CASE("routed hosts: after a recovery no key stays locked, and floors and sessions block nothing") {
  std::size_t doubtful = 0;
  for (tick_count lives = 1; lives < 17; ++lives) {
    CAPTURE(lives);
    routed_cluster c(3, 5);
    const std::string a = key_in(0, c.partitions), b = key_in(2, c.partitions);
    // The transaction's home is lost, or its other partition. Host 3 has the surviving replica.
    const std::uint64_t first = lives % 2 == 0 ? 1 : 4, caller = lives % 2 == 0 ? 4 : 1;
    for (const std::string& key : {a, b})
      REQUIRE(c.wait(c.begin(caller, route_kind::put, key, "old")).succeeded());
    c.hosts.calm_down();
    if (lives % 3 == 0)
      c.hosts.loses = [](const message& m) { return m.to == node_id(3) && group_of(m) > meta_group; };
    c.hosts.delay = [](const message&) { return tick_count{1}; };
    transaction t;
    c.begin(lives % 4 < 2 ? caller : first, route_kind::commit, {}, t.put(a, "new").put(b, "new").encoded());
    c.hosts.step(lives);
    c.hosts.crash({first, first + 1});
    c.hosts.loses = nullptr;
    testing::noted_change& call = c.hosts.begin(
        caller,
        {.what = shard_change::action::recover, .force = true, .lost = {node_id(first), node_id(first + 1)}});
    REQUIRE(c.hosts.await(call).what == "");
    for (const std::vector<std::string>& keys : call.report.doubtful_transactions) {
      ++doubtful;
      for (const std::string& key : keys) CHECK((key == a || key == b));
    }
    REQUIRE(c.hosts.run_until([&] { return c.hosts.steady() && c.hosts.all_rest() && !c.has_records(); }));
    for (const std::string& key : {a, b}) {
      CHECK(c.plain_get(caller, key) == c.entry_of(key).value().value());
      CHECK(c.wait(c.begin(caller, route_kind::put, key, "later")).succeeded());
      CHECK(c.plain_get(caller, key) == "later");
    }
  }
  CHECK(doubtful >= 5);
}

TEST_CASE("routed hosts: a recovered partition is not read from lost hosts that return") {
  routed_cluster c(3, 5);
  const std::string key = key_in(2, c.partitions);
  REQUIRE(!c.hosts.perform(1, {shard_change::action::lead, 2, node_id(4)}));
  c.hosts.calm_down();
  c.hosts.loses = [](const message& m) { return m.to == node_id(3) && group_of(m) == group_of(2); };
  REQUIRE(c.wait(c.begin(2, route_kind::put, key, "lost")).succeeded());
  c.hosts.crash({4, 5});
  c.hosts.loses = [](const message& m) { return m.to >= node_id(4) && group_of(m) == meta_group; };
  c.hosts[3].snapshots_fail = true;
  REQUIRE(!c.hosts.ask(
      1, {.what = shard_change::action::recover, .force = true, .lost = {node_id(4), node_id(5)}}));
  c.hosts.start({4, 5});
  REQUIRE(c.hosts.run_until([&] { return c.hosts.leader(group_of(2)) >= node_id(4); }));
  const asked& read = c.begin(2, route_kind::get, key, {}, route_freshness::read_index);
  c.hosts[3].snapshots_fail = false;
  REQUIRE(c.wait(read).succeeded());
  CHECK(read.answer.value().entries.empty());
}

}  // namespace route_test
