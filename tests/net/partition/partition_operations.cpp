// These tests check the safety of cluster changes, and the recovery of partitions, with real hosts.
#include <asio/use_future.hpp>

#include "hosts.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

TEST_CASE(
    "a mistyped removal is refused, the verdict on a stop follows the hosts, and a drain is cancelled") {
  founded_hosts hosts;
  hosts[1].put("/a", "1");
  CHECK(eventually([&] { return hosts[1].safe_to_stop(2).safe; }, 60s));
  CHECK(hosts[1].remove_host(2).code == errc::majority_at_risk);

  hosts.destroy(3);
  const failure refused = hosts[1].remove_host(2);
  CHECK(refused.code == errc::majority_at_risk);
  CHECK(says(refused.what, "host 3 is down"));
  const stop_verdict verdict = hosts[1].safe_to_stop(2);
  CHECK(!verdict.safe);
  CHECK(!verdict.reasons.empty());
  hosts.start_ready(3);

  REQUIRE(text_of(hosts[1].drain(2, forced)) == "");
  CHECK(eventually([&] { return hosts.served_by(2) == 0; }));
  REQUIRE(text_of(hosts[3].cancel_removal(2)) == "");
  CHECK(eventually([&] { return hosts.served_by(2) == socket_hosts::partitions; }));
  CHECK(hosts[2].get("/a").value().value() == "1");
}

TEST_CASE("recover() makes every key writable again after a lost host, also across a restart") {
  founded_hosts hosts(3, 2);
  for (partition_id p = 0; p < socket_hosts::partitions; ++p) hosts[1].put(key_in(p), "old");
  const std::uint64_t revision = hosts[1].put(key_in(1), "old").revision;
  constexpr lost_writes confirmed = lost_writes::i_know_that_acknowledged_writes_may_be_lost;
  CHECK(hosts[1].recover({3}, confirmed).error().code == errc::bad_change);

  hosts.wipe(3);
  CHECK(says(hosts[1].remove_host(3).what, "recover()"));
  const host_recovery_report trial =
      hosts[2].async_recover({3}, lost_writes::must_not_happen, asio::use_future).get();
  CHECK(!trial.applied);
  CHECK(trial.partitions.size() == 5);
  const result<host_recovery_report> report = hosts[1].recover({3}, confirmed);
  REQUIRE_MESSAGE(report, report.error().what);
  CHECK(report->applied);
  CHECK(hosts.logs("recovery has restarted partition 1"));

  for (const std::uint64_t id : {1u, 2u}) hosts.destroy(id);
  for (const std::uint64_t id : {1u, 2u}) hosts.start(id);
  for (const std::uint64_t id : {1u, 2u}) hosts.wait_until_ready(id);
  for (partition_id p = 0; p < socket_hosts::partitions; ++p) {
    CHECK(hosts[1].get(key_in(p)).value().value() == "old");
    hosts[2].put(key_in(p), "new");
  }
  CHECK(hosts[1].put(key_in(1), "newer").revision > revision + (std::uint64_t{1} << 40));
}
