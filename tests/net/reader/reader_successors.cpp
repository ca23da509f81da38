// Readers outlive their cluster's members, and the cluster itself.
#include <list>

#include "net/reader/harness.hpp"

#include "confman/detail/reader/mirror.hpp"
#include "confman/detail/reader/state_file.hpp"
#include "confman/restore.hpp"
#include "confman/setting.hpp"

namespace confman::testing {
namespace {

TEST_CASE("readers: they survive the replacement of all members, and their own restart after it") {
  served_cluster cluster(1, {}, 1);
  const temporary_directory files;
  auto relay = std::make_unique<ready_reader>(relaying({cluster.address(1)}));
  std::vector<reader_options> all{reading({cluster.address(1)}), reading({relay->status().address})};
  all[0].directory = files / "direct";
  all[1].directory = files / "relayed";
  std::list<ready_reader> running(all.begin(), all.end());

  REQUIRE_GOOD(cluster.start_ready(cluster.joining_options(2, 1), 60s));
  // Only the leader accepts the change, and a busy machine may have caused an election.
  const member_change removal{member_change::action::remove, {node_id(1), {}, {}, 1}};
  const auto removes = [&](std::uint64_t id) { return !cluster[id].change_members({removal}); };
  REQUIRE(eventually([&] { return removes(1) || removes(2); }, 60s));
  REQUIRE(eventually([&] { return cluster[2].status().leader == node_id(2); }, 60s));
  cluster[2].put("/rate", "1");
  for (const reader& each : running) CHECK(gets(each, "/rate", "1"));
  cluster.destroy(1);
  cluster[2].put("/rate", "2");
  for (const reader& each : running) CHECK(gets(each, "/rate", "2"));

  running.clear();
  relay.reset();
  cluster[2].put("/rate", "3");
  for (const reader_options& o : all) {
    ready_reader again(o);
    CHECK(value_of(again.get("/rate")) == "3");
    again.put("/written", o.directory);
    CHECK(value_of(cluster[2].get("/written")) == o.directory);
  }
}

TEST_CASE("readers: watches and settings follow a successor that a configured relay names") {
  served_cluster cluster(
      1, [](options& o) { o.cluster = "shop"; }, 1);
  const temporary_directory files;
  cluster[1].put("/rate", "1");
  // Each timeline erases another key of this transaction, which leaves subtrees with equal fingerprints.
  transaction three;
  cluster[1].commit(three.put("/t/x", "1").put("/t/y", "1").put("/t/z", "1"));
  REQUIRE_GOOD(cluster[1].backup(files / "backup"));
  cluster[1].put("/rate", "2");
  cluster[1].put("/lost", "2");
  cluster[1].erase("/t/x");
  reader_options of_relay = relaying({cluster.address(1)});
  of_relay.listen = free_address();
  auto relay = std::make_unique<ready_reader>(of_relay);
  settings mine;
  const setting<int> rate(mine, "/rate", 0);
  reader_options o = reading({of_relay.listen});
  o.cluster = "shop";
  ready_reader map(o);
  REQUIRE_GOOD(map.attach(mine));
  const auto seen = std::make_shared<collected<std::string>>();
  const watch_handle watch =
      map.watch({.keys = {"/rate", "/lost"}, .prefixes = {"/t/"}}, [seen](const watch_batch& batch) {
        for (const change& c : batch.changes)
          seen->add(std::string(c.key()) +
                    (c.kind == change_kind::put ? "=" + std::string(c.entry.value()) : ""));
      });
  REQUIRE(eventually([&] { return *rate == 2; }, 60s));
  map.put("/other", "the client has a session in the old cluster");
  relay.reset();
  cluster.destroy(1);

  options restored = quick_options(2, {{2, cluster.address(2)}}, files / "restored");
  restored.cluster = "shop-2";
  REQUIRE_GOOD(restore(files / "backup", restored, {.replaces = "shop"}));
  REQUIRE_GOOD(cluster.start_ready(restored, 60s));
  of_relay.addresses = {cluster.address(2)};
  cluster[2].erase("/t/y");
  relay = std::make_unique<ready_reader>(of_relay);

  CHECK(eventually([&] { return *rate == 1; }, 60s));
  CHECK_FALSE(map.get("/lost"));
  CHECK(eventually([&] {
    const std::vector<std::string> all = seen->all();
    const auto once = [&](const char* change) { return std::count(all.begin(), all.end(), change) == 1; };
    return once("/rate=1") && once("/t/x=1") && once("/t/y");
  }));
  cluster[2].put("/rate", "3");
  CHECK(eventually([&] { return *rate == 3; }, 60s));
  map.put("/rate", "4");
  CHECK(value_of(cluster[2].get("/rate")) == "4");
}

TEST_CASE("readers: a wipe ends the watches, and settings continue if the cluster returns") {
  served_cluster cluster(1);
  for (int i = 0; i < 20; ++i) cluster[1].put("/rate", "1");
  settings mine;
  const setting<int> rate(mine, "/rate", 0);
  ready_reader map(reading({cluster.address(1)}));
  REQUIRE_GOOD(map.attach(mine));
  const auto errors = std::make_shared<collected<failure>>();
  const watch_handle watch = map.watch({.prefixes = {"/"}}, [errors](const watch_batch& batch) {
    if (batch.error) errors->add(batch.error);
  });

  options wiped = cluster.options_of(1);
  wiped.directory += "-wiped";
  cluster.destroy(1);
  REQUIRE_GOOD(cluster.start(wiped));
  REQUIRE(errors->reaches(1));
  CHECK_HAS(errors->all()[0].what, "restart this process");
  CHECK(eventually([&] { return map.status().problem.code == errc::history_lost; }, 60s));
  CHECK(*rate == 1);
  const watch_handle later = map.watch({.prefixes = {"/"}}, [errors](const watch_batch& batch) {
    if (batch.error) errors->add(batch.error);
  });
  REQUIRE(errors->reaches(2));

  cluster.destroy(1);
  REQUIRE_GOOD(cluster.start_ready(1, 60s));
  cluster[1].put("/rate", "2");
  CHECK(eventually([&] { return *rate == 2; }, 60s));
}

}  // namespace
}  // namespace confman::testing
