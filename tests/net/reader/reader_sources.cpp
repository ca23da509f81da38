// Trees of readers, and sources that fail.
#include <list>

#include "net/reader/harness.hpp"

#include "confman/setting.hpp"

namespace confman::testing {
namespace {

void feeds_one(options& o) {
  o.clients.max_readers = 1;
}

// Whether a watch is told "1", "2", ... one by one.
class counting_watch {
 public:
  explicit counting_watch(reader& map)
      : watch_(map.watch("/count", [seen = seen_](const change_batch& batch) {
          for (const change& c : batch.changes) seen->add(std::string(c.entry.value()));
          if (batch.error) seen->add(batch.error.what);
        })) {}
  void expect(std::size_t count) const {
    REQUIRE(seen_->reaches(count));
    const std::vector<std::string> all = seen_->all();
    REQUIRE(all.size() == count);
    for (std::size_t i = 0; i < count; ++i) CHECK(all[i] == std::to_string(i + 1));
  }

 private:
  const std::shared_ptr<collected<std::string>> seen_ = std::make_shared<collected<std::string>>();
  const watch_handle watch_;
};

void count(config_map& map, int times) {
  while (times-- != 0) map.update("/count", one_more);
}

TEST_CASE("readers: those that know only a member form a tree, and go on when a relay dies") {
  served_cluster cluster(1, feeds_one);
  auto top = std::make_unique<ready_reader>(relaying({cluster.address(1)}, 2));
  std::list<ready_reader> below;
  for (int i = 0; i < 2; ++i) below.emplace_back(relaying({cluster.address(1)}, 2));
  for (int i = 0; i < 3; ++i) below.emplace_back(reading({cluster.address(1)}));
  const auto at_depth = [&](std::uint32_t depth) {
    return std::count_if(below.begin(), below.end(), [=](reader& r) { return r.status().depth == depth; });
  };
  CHECK(eventually([&] { return at_depth(1) == 0 && at_depth(2) == 2 && top->status().readers == 2; }, 60s));

  const counting_watch watch(below.back());
  count(cluster[1], 5);
  top.reset();
  count(cluster[1], 5);
  for (const reader& each : below) CHECK(gets(each, "/count", "10"));
  watch.expect(10);
  CHECK(hash_of(below.back()) == cluster[1].read().state_hash());
}

TEST_CASE("readers: watches and settings go on when a relay falls silent") {
  served_cluster cluster(1, feeds_one);
  reader_options o = relaying({cluster.address(1)});
  o.listen = free_address();
  faulty_relay wire(o.listen);
  o.advertise = wire.address();
  ready_reader relay(o);
  settings mine;
  const setting<int> counted(mine, "/count", 0);
  const auto events = std::make_shared<collected<event>>();
  o = reading({wire.address()});
  o.on_log = [events](const event& what) { events->add(what); };
  ready_reader map(o);
  REQUIRE_GOOD(map.attach(mine));
  const counting_watch watch(map);
  count(cluster[1], 3);
  REQUIRE(eventually([&] { return *counted == 3 && map.status().source == wire.address(); }, 60s));
  CHECK(map.status().depth == 2);

  failure why;
  client_options of_client = behind(wire);
  of_client.breaker_failures = 1;
  client(of_client).put("/a", "1", why);
  CHECK_HAS(why.what, "it is a relay");

  wire.set(fault::swallow);
  count(cluster[1], 3);
  watch.expect(6);
  CHECK(eventually([&] { return *counted == 6; }));
  CHECK(eventually([&] { return map.status().source == cluster.address(1); }));
  CHECK(events->gets([&](const event& e) {
    return e.severity == severity::warning && e.what.find(wire.address()) != std::string::npos;
  }));
}

TEST_CASE("readers: the age grows without a majority, through a relay too, and shrinks when it is back") {
  served_cluster cluster(2, [](options& o) {
    feeds_one(o);
    o.request_timeout = o.election_timeout + 10ms;  // so that proofs fail within this test
  });
  const std::uint64_t follower = cluster.follower(), leader = cluster.leader();
  ready_reader relay(relaying({cluster.address(follower)}));
  ready_reader map(reading({relay.status().address}));
  REQUIRE_GOOD(map.wait_until_fresh(5s, 60s));

  cluster.destroy(leader);
  const auto cut_at = std::chrono::steady_clock::now();
  std::this_thread::sleep_for(900ms);
  const auto since = std::chrono::steady_clock::now() - cut_at;
  CHECK(*map.age() >= since);
  CHECK(*relay.age() >= since);
  const failure late = map.wait_until_fresh(500ms, 1ms);
  CHECK_ENDS(late, errc::timed_out);
  CHECK_HAS(late.what, "the requested maximum age is 500 ms");

  REQUIRE_GOOD(cluster.start(leader));
  const auto back_at = std::chrono::steady_clock::now();
  CHECK(eventually([&] { return std::chrono::steady_clock::now() - back_at > *map.age(); }, 60s));
}

TEST_CASE("readers: writes go to the members that sources name, and to no other cluster") {
  served_cluster cluster(1, feeds_one);
  ready_reader relay(relaying({cluster.address(1)}));
  ready_reader map(reading({relay.status().address}));
  map.put("/a", "1");

  options anew = cluster.options_of(1);
  cluster.destroy(1);
  anew.cluster += "-2";
  anew.directory += "-2";
  REQUIRE_GOOD(cluster.start(anew));
  REQUIRE(eventually([&] { return relay.status().problem.code == errc::wrong_cluster; }, 60s));
  std::error_code code;
  relay.put("/a", "2", code);
  CHECK(code == errc::wrong_cluster);
}

TEST_CASE("readers: while nobody answers one starts from its saved state, marked as such") {
  served_cluster cluster(1);
  const temporary_directory files;
  reader_options o = reading({cluster.address(1)});
  o.directory = files / "reader";
  {
    ready_reader before(o);
    before.put("/rate", "5");  // the end saves it
  }
  cluster[1].put("/rate", "6");
  cluster.destroy(1);

  settings mine;
  const setting<int> rate(mine, "/rate", 1);
  const auto events = std::make_shared<collected<failure>>();
  o.start_timeout = o.request_timeout = 100ms;
  o.on_event = [events](const failure& what) { events->add(what); };
  auto map = std::make_unique<reader>(o);
  REQUIRE_GOOD(map->attach(mine));
  REQUIRE_GOOD(start_until_ready(*map, 60s));
  CHECK(*rate == 5);
  CHECK(map->status().from_disk);
  CHECK_FALSE(map->age());
  CHECK(events->reaches(1));
  std::error_code code;
  map->read_barrier(linearizable, code);
  CHECK(code == errc::timed_out);
  map->put("/rate", "7", code);
  CHECK(code == errc::unreachable);

  REQUIRE_GOOD(cluster.start(1));
  REQUIRE_GOOD(map->wait_until_fresh(10s, 60s));
  CHECK(*rate == 6);
  CHECK_FALSE(map->status().from_disk);

  map.reset();
  {
    reader_options of_another = o;
    of_another.cluster = "another";
    reader stranger(of_another);
    REQUIRE_GOOD(stranger.start());
    CHECK(events->gets(mentioning("without its saved state"), 60s));
  }
  std::ofstream(o.directory + "/reader.state", std::ios::in) << "damaged";
  o.start_timeout = 40s;
  const ready_reader anew(o);  // its destructor would drop an event that on_event has not received yet
  CHECK(value_of(anew.get("/rate")) == "6");
  CHECK(events->gets(having_code(errc::snapshot_damaged)));
}

}  // namespace
}  // namespace confman::testing
