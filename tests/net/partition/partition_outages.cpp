// These tests check what a host does while partitions have no majority.
#include "hosts.hpp"

#include "confman/lock.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

TEST_CASE("a watch leaves a stale replica on its own host, and get(key) then finds what it has reported") {
  founded_hosts hosts(4, 4);
  const version_vector old = hosts[4].put("/a", "old").versions;
  // The other three replicas are a majority, so the put can complete before host 4 has it.
  REQUIRE(eventually([&] { return hosts[4].is_local("/a"); }, 60s));
  hosts.destroy(4);
  hosts[1].put("/a", "new");
  for (const std::uint64_t id : {2u, 3u, 1u}) hosts.destroy(id);
  // Two of four replicas elect no leader, so the replica on host 4 stays behind.
  hosts.start(1);
  hosts.start(4);
  REQUIRE(eventually([&] { return hosts[1].is_local("/a") && hosts[4].is_local("/a"); }, 60s));
  REQUIRE(hosts[4].get("/a").value().value() == "old");
  const told seen;
  const partitioned_watch watch = hosts[4].watch({.keys = {"/a"}, .after = old}, seen.function());
  REQUIRE(seen.reaches(1));
  CHECK(hosts[4].get("/a").value().value() == "new");
}

TEST_CASE("wait_until_ready() names the partitions without a majority, and its remedy works") {
  founded_hosts hosts(3, 2);
  const shard_map map = hosts[1].status().shards;
  std::vector<partition_id> lost;
  std::string names;
  for (partition_id p = 0; p < socket_hosts::partitions; ++p) {
    if (map.shards[p].find(node_id(3))) continue;
    names += (lost.empty() ? "partition " : ", partition ") + std::to_string(p);
    lost.push_back(p);
  }
  REQUIRE(!lost.empty());
  hosts.destroy(2);
  hosts.destroy(1);
  hosts.start(1);
  const auto why = [&] { return hosts[1].wait_until_ready(10ms).what; };
  CHECK(eventually([&] { return why().find("is waiting for " + names + ".") != std::string::npos; }, 60s));
  CHECK(says(why(), "start them, or use move() to reassign"));
  for (const partition_id p : lost) hosts[1].async_move(p, 1, 3, [](std::error_code) {});
  hosts.wait_until_ready(1);
}

TEST_CASE("the timeouts of a host's config space ask for voters, because not every host is one") {
  socket_hosts hosts(3);
  hosts.start(1);
  failure why;
  (void)hosts[1].config().lock("/lock", {.wait = 20ms}, why);
  CHECK(says(why.what, "a majority of the voters"));
  CHECK(says(hosts[1].config().wait_until_ready(1ms).what, "a majority of the voters"));
}
