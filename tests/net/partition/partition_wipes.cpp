// A watch resumes with a stored position, after a restart and after a wipe of the cluster.
#include "net/partition/hosts.hpp"

namespace confman::testing {

TEST_CASE("partitions: a stored position survives a restart, and is refused after a wipe") {
  std::uint64_t founders = 1;
  SUBCASE("one host") {}
  SUBCASE("three hosts") {
    founders = 3;
  }
  founded_hosts hosts(founders);
  const std::string key = key_in(0);
  partitioned_watch_options stored{.prefixes = {"/"}};
  {
    const told seen;
    const partitioned_watch watch = hosts[1].watch("/", seen.function());
    hosts[1].put(key_in(0, "/old/"), "1");
    REQUIRE(seen.reaches(1));
    stored.after = seen.through();
    stored.timeline = seen.timeline();
  }
  REQUIRE(stored.timeline);

  for (std::uint64_t id = 1; id <= founders; ++id) hosts.destroy(id);
  hosts.start_founders();
  for (std::uint64_t id = 1; id <= founders; ++id) CHECK(hosts[id].timeline() == stored.timeline);
  {
    const told seen;
    hosts[1].put(key, "2");
    const partitioned_watch watch = hosts[founders].watch(stored, seen.function());
    REQUIRE(seen.reaches(1));
    CHECK(seen.values() == decltype(seen.values()){{key, {"2"}}});
  }

  for (std::uint64_t id = 1; id <= founders; ++id) hosts.wipe(id);
  for (std::uint64_t id = 1; id <= founders; ++id) hosts.start(id);
  const told early, late, unchecked;
  const partitioned_watch first = hosts[1].watch(stored, early.function());
  while (hosts[1].put(key, "3").revision <= stored.after->changes_of(0)) continue;
  const partitioned_watch second = hosts[1].watch(stored, late.function());
  for (const told* seen : {&early, &late}) {
    CHECK(seen->ends_with(errc::compacted));
    CHECK(seen->values().empty());
    CHECK(seen->timeline() == stored.timeline);
  }
  CHECK(hosts.logs("another timeline: the cluster was restored or bootstrapped again"));

  // Without the timeline, nothing tells the consumer that its old key is gone.
  stored.timeline = {};
  const partitioned_watch third = hosts[1].watch(stored, unchecked.function());
  CHECK(unchecked.reaches(1));
  CHECK(unchecked.timeline() == hosts[1].timeline());
}

}  // namespace confman::testing
