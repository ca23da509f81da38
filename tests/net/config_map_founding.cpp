// An operator scales a cluster from one member to three, and forgets options.join.
#include <doctest/doctest.h>

#include <atomic>

#include "net/net_harness.hpp"

namespace confman::testing {

TEST_CASE("new members that outnumber a running cluster do not found a second one, and can then join") {
  std::string name = "shop";
  bool first_has_new_list = false;
  SUBCASE("the cluster has a name") {}
  SUBCASE("the cluster has no name") {
    name = "";
  }
  SUBCASE("the first member is restarted with the new list before the others start") {
    first_has_new_list = true;
  }
  std::atomic<bool> advised[4] = {};
  tcp_cluster cluster(3, [&](options& o) {
    o.cluster = name;
    o.first_election_by_majority = true;
    o.on_event = [&advised, self = o.self](const failure& what) {
      if (what.what.find("restart this member with options.join") != std::string::npos) advised[self] = true;
    };
  });
  options alone = cluster.options_of(1);
  alone.members = {{1, cluster.address(1)}};
  REQUIRE_FALSE(cluster.start_ready(alone, 60s));
  cluster[1].put("/rate", "5");
  if (first_has_new_list) {
    cluster.destroy(1);
    REQUIRE_FALSE(cluster.start(1));
  }

  for (const std::uint64_t id : {2u, 3u}) REQUIRE_FALSE(cluster.start(id));
  const auto founded = [&] { return cluster[2].status().last || cluster[3].status().last; };
  CHECK(eventually([&] { return founded() || (advised[2] && advised[3]); }, 60s));
  REQUIRE_FALSE(founded());

  cluster.wipe(2);
  REQUIRE_FALSE(cluster.start_ready(cluster.joining_options(2, 1), 60s));
  CHECK(cluster[2].get("/rate"));
}

TEST_CASE("two of three members found a cluster by majority while the third is down") {
  tcp_cluster cluster(3, [](options& o) { o.first_election_by_majority = true; });
  for (const std::uint64_t id : {2u, 3u}) REQUIRE_FALSE(cluster.start(id));
  REQUIRE_FALSE(cluster[2].wait_until_ready(60s));
  cluster[2].put("/rate", "5");
  REQUIRE_FALSE(cluster.start_ready(1, 60s));
  CHECK(cluster[1].get("/rate"));
}

}  // namespace confman::testing
