// These tests check what callbacks see when a watch or a partitioned map ends.
#include "hosts.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

TEST_CASE("a partitioned watch that ends with an error raises a warning") {
  std::atomic<int> warnings{0};
  founded_hosts hosts(1, 3, [&](options& o) {
    o.watch_history_changes = 1;
    o.on_log = [&](const event& e) {
      if (e.severity == severity::warning && e.what.starts_with("a watch has ended")) ++warnings;
    };
  });
  const version_vector old = hosts[1].put("/a", "0").versions;
  for (int i = 0; i < 5; ++i) hosts[1].put("/a", "1");
  const told compacted, refused;
  const partitioned_watch late =
      hosts[1].watch({.keys = {"/a"}, .after = old, .every_change = true}, compacted.function());
  CHECK(compacted.ends_with(errc::compacted));
  CHECK(eventually([&] { return warnings == 1; }));
  const partitioned_watch wrong = hosts[1].watch({.keys = {"no path"}}, refused.function());
  CHECK(refused.ends_with(errc::key_not_a_path));
  CHECK(eventually([&] { return warnings == 2; }));
  hosts.destroy(1);
}

TEST_CASE("a callback that runs during the destructor may call the partitioned map") {
  for (const bool started : {true, false}) {
    CAPTURE(started);
    socket_hosts hosts(1);
    auto owner = std::make_unique<partitioned_map>(hosts.options_of(1), hosts.how);
    partitioned_map& map = *owner;
    if (started) REQUIRE(text_of(map.start()) == "");
    std::vector<std::error_code> ends;
    const auto note = [&](std::error_code code, const auto&...) { ends.push_back(code); };
    partitioned_watch second;
    const partitioned_watch first = map.watch("/", [&](const partitioned_batch& batch) {
      if (!batch.error) return;
      (void)map.status(), (void)map.ready(), (void)map.last_failure(), (void)map.clock().now();
      (void)map.is_local("/a");
      map.async_put("/a", "1", note);
      map.async_list("/", linearizable, note);
      map.async_rebalance(note);
      map.async_run(note);
      second = map.watch("/", [&](const partitioned_batch& last) { note(last.error.code); });
      map.stop();
    });
    owner.reset();
    CHECK(ends == std::vector<std::error_code>(5, errc::stopped));
  }
}
