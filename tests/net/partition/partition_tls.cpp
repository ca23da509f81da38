// Partitioned clusters with TLS.
#include "hosts.hpp"
#include "net/tls/certificates.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

TEST_CASE("hosts speak TLS, and one without a certificate can't join") {
  const authority certificates("1 2 3");
  founded_hosts hosts(2, 1, [&](options& o) {
    if (o.self != 4) o.tls = certificates.member(o.self);
  });
  for (partition_id p = 0; p < socket_hosts::partitions; ++p) hosts[1].put(key_in(p), "secret");
  hosts.start(4);
  hosts.start_ready(3);
  CHECK(hosts[3].list("/k/", linearizable).entries.size() == socket_hosts::partitions);
  CHECK(hosts.logs("plain text"));
  CHECK_FALSE(hosts[4].ready());
  CHECK_FALSE(hosts[1].status().shards.find(node_id(4)));
}
