// A test gets a map or a cluster without choosing ports or directories.
#include <confman/client.hpp>
#include <confman/local_cluster.hpp>
#include <confman/setting.hpp>

#include "../job.hpp"

int main() {
  job::within(240);
  confman::settings all;
  const confman::setting<int> workers{all, "/workers", 4};
  confman::local_map map(all);
  confman::client({.addresses = {map.address()}}).put("/workers", "8");
  job::wait_for("the setting follows", [&] { return *workers == 8; });

  confman::local_cluster cluster;
  const std::uint64_t first = cluster.leader();
  cluster.stop(first);
  job::expect(cluster.size() == 3 && cluster.leader() != first, "another member leads");
  confman::client({.addresses = cluster.addresses()}).put("/a", "1");
  cluster.start(first);
  job::expect(cluster[first].get("/a").has_value(), "a restarted member has caught up");

  confman::local_cluster named(1, {.cluster = "shop"});
  confman::any_config_map& only = named[1];
  confman::client({.addresses = named.addresses(), .cluster = "shop"}).put("/a", "1");
  job::expect(only.get("/a", confman::linearizable).has_value(), "the options apply to the members");
}
