// A host's data directory is damaged, or returns to an earlier state.
#include <doctest/doctest.h>

#include "confman/detail/storage/log_upkeep.hpp"
#include "partition/host_callers.hpp"

namespace confman::testing {
namespace {

std::vector<std::string> paths_on(test_host& h, std::string_view prefix) {
  std::vector<std::string> paths = *h.files->list_directory("data");
  std::erase_if(paths, [prefix](const std::string& name) { return !name.starts_with(prefix); });
  for (std::string& name : paths) name.insert(0, "data/");
  return paths;
}

std::shared_ptr<memory_file_system> image_of(test_host& h) {
  auto image = std::make_shared<memory_file_system>();
  REQUIRE_FALSE(image->make_directory("data"));
  for (const std::string& path : paths_on(h, "")) {
    auto from = h.files->open_file(path, open_mode::existing), to = image->open_file(path, open_mode::create);
    std::string bytes(*h.files->size(*from), '\0');
    REQUIRE(h.files->read(*from, 0, bytes));
    REQUIRE_FALSE(image->write(*to, 0, std::array{std::string_view(bytes)}));
  }
  return image;
}

// Runs the periodic upkeep of host 1 ten times, and returns the number of damaged files that it has found.
int inspect_disk(called_cluster& c) {
  log_upkeep<memory_file_system> upkeep(c[1].disk->inner_log());
  disk_report report;
  int findings = 0;
  for (int i = 0; i < 10; ++i, c.step(200)) {
    upkeep.verify();
    report = *upkeep.maintain({});
    REQUIRE_FALSE(c[1].disk->follow(report));
    findings += (report.found ? 1 : 0) + (c.at(1).follow_disk(report) ? 1 : 0);
    REQUIRE(c[1].disk->maintain());
  }
  CHECK_FALSE(report.log_is_damaged);
  return findings;
}

TEST_CASE("host: a removed file is reported and replaced") {
  for (const std::string_view lost : {"log-", "group-"})
    for (const bool as_released : {false, true}) {
      CAPTURE(lost);
      CAPTURE(as_released);
      called_cluster c({.hosts = 1, .partitions = 2, .replicas = 1, .tune = [](host_options& o) {
                          o.group.snapshots.log_entries = 1;
                          o.group.snapshots.tail_entries = 0;
                        }});
      c[1].stores_bases = !as_released;
      c.calm_down();
      REQUIRE_FALSE(c.await(c.put(1, 0)));
      c.calm_down();
      c[1].stores_bases = true;
      REQUIRE_FALSE(c[1].files->remove(paths_on(c[1], lost).at(0)));
      CHECK(inspect_disk(c) == 1);
      c.restart(1);
      c.check_placement_at_rest();
    }
}

TEST_CASE("host: an old image of the first host's disk forms no second cluster") {
  bool lists_three = false;
  calm_cluster c({.hosts = 1, .partitions = 2, .tune = [&lists_three](host_options& o) {
                    o.group.metadata->listed = {node_id(1)};
                    if (lists_three && o.group.raft.self == node_id(1))
                      for (const std::uint64_t id : {2u, 3u})
                        o.founders.incoming.push_back({node_id(id), {}});
                  }});
  c.crash(1);
  const auto image = image_of(c[1]);
  lists_three = true;
  c.start({1, 2, 3});
  c.calm_down();
  c.crash(1);
  c[1].files = image;
  c.start(1);
  SUBCASE("the others run") {}
  SUBCASE("the others are unreachable") {
    c.isolate(1);
  }
  c.step(500);
  CHECK_FALSE(c[1]->ready());
  CHECK(c.await(c.put(1, 0)));
  CHECK(mentions(c[1]->find(meta_group)->problem().what, "may be an old copy"));
  CHECK(std::ranges::any_of(c[1].events, [](const failure& f) { return f.code == errc::no_leader; }));
}

TEST_CASE("host: a host on an old image that lacks no write counts as running") {
  // The image repeats the last boot number, or has a lower one.
  for (const int restarts : {0, 2}) {
    CAPTURE(restarts);
    calm_cluster c({.hosts = 3, .partitions = 2});
    c.crash(3);
    const auto image = image_of(c[3]);
    c.start(3);
    for (int i = 0; i < restarts; ++i) c.restart(3);
    c.step(5000);
    c.crash(3);
    c[3].files = image;
    c.start(3);
    c.step(1000);
    CHECK_FALSE(c.at(1).silent(node_id(3)));
    CHECK(c.all_rest());
    CHECK_FALSE(c.await(c.put(3, 0)));
  }
}

TEST_CASE("host: the leader accepts the forwarded writes of a host on an old image") {
  calm_cluster c({.hosts = 3, .partitions = 1, .tune = short_logs});
  const node_id leader = c.leader(group_of(0));
  const std::uint64_t follower = leader.value() % 3 + 1;
  c.crash(follower);
  const auto image = image_of(c[follower]);
  c.start(follower);
  c.calm_down();
  for (int i = 0; i < 10; ++i) REQUIRE_FALSE(c.await(c.put(follower, 0)));
  c.crash(follower);
  c.step(2000);
  for (int i = 0; i < 100; ++i, c.step(10)) REQUIRE_FALSE(c.await(c.put(leader.value(), 0)));

  // A heartbeat would expose the image, so a snapshot that is already on its way must arrive first.
  bool is_sent = false;
  c.delay = [&is_sent](const message& m) {
    const bool is_piece = std::holds_alternative<snapshot_piece>(m.body);
    is_sent = is_sent || is_piece;
    return is_piece ? 3U : 0U;
  };
  c.start(follower);
  REQUIRE(c.run_until([&is_sent] { return is_sent; }));
  c.crash(follower);
  c[follower].files = image;
  c.start(follower);
  c.loses = [follower](const message& m) {
    return m.to == node_id(follower) &&
           (std::holds_alternative<host_message>(m.body) || std::holds_alternative<heartbeat>(m.body));
  };
  REQUIRE(c.run_until([&] { return c[follower]->find(group_of(0))->core().applied() > log_index(50); }));
  c.loses = {};
  c.step(1000);
  REQUIRE(c.leader(group_of(0)) == leader);
  CHECK_FALSE(c.await(c.put(follower, 0)));
}

}  // namespace
}  // namespace confman::testing
