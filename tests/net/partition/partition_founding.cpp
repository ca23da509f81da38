// An operator scales a partitioned cluster from one host to three, and forgets options.join.
#include "net/partition/hosts.hpp"

namespace confman::testing {

TEST_CASE("partitions: new hosts that outnumber a running cluster do not found a second one") {
  socket_hosts hosts(3, 1);
  hosts.change = [](options& o) {
    if (o.self == 1) o.members = {{1, o.members.at(1)}};
  };
  hosts.start_ready(1);
  hosts.start(2);
  hosts.start(3);
  CHECK(hosts.logs("will not bootstrap a cluster of its own"));
  for (const std::uint64_t id : {2u, 3u}) {
    CHECK_FALSE(hosts[id].ready());
    CHECK(hosts.served_by(id) == 0);
  }
  CHECK(hosts.served_by(1) == socket_hosts::partitions);
}

TEST_CASE("partitions: a host that joins makes nobody ask the operator to add it") {
  founded_hosts hosts(1, 1);
  hosts.start_ready(2);
  CHECK_FALSE(hosts.has_logged("is not in the member list"));
}

}  // namespace confman::testing
