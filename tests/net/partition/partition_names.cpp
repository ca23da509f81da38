// A host's directory remembers the name of its cluster.
#include "hosts.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

TEST_CASE("a host with a mistyped name of its cluster is told both names") {
  founded_hosts hosts(1);
  hosts.destroy(1);
  options o = hosts.options_of(1);
  const auto before = image_of(o.directory);
  const std::string right = std::exchange(o.cluster, "mistyped");
  const failure refused = partitioned_map(o).start();
  CHECK(refused.code == errc::wrong_cluster);
  CHECK(says(refused.what,
             "belongs to cluster '" + right + "', but this host is configured for cluster 'mistyped'"));
  CHECK(before == image_of(o.directory));
}
