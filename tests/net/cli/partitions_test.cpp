// The command line's treatment of a partitioned cluster, without I/O.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "completion.hpp"
#include "exit_code.hpp"
#include "hosts/host_views.hpp"
#include "hosts/spaces.hpp"
#include "text/views.hpp"

namespace confman::cli {
namespace {

using namespace std::chrono_literals;

// Three hosts agree that two partitions are healthy.
struct three_hosts {
  three_hosts() {
    for (std::uint64_t i = 1; i <= 3; ++i)
      members.incoming.push_back({node_id(i), {}, "h:" + std::to_string(i)});
    view.shards = detail::found_shard_map(members.incoming, 2, 3);
    group_health group{group_condition::healthy, node_id(1), true, {}, 3, 3, 3, 3};
    for (const member& m : members.incoming) {
      group.replicas.push_back({m.id, true, replica_state::caught_up});
      host_health& h = view.health.hosts.emplace_back();
      h.id = m.id;
      h.liveness = host_liveness::live;
      h.reports = true;
    }
    view.health.known = true;
    view.health.directory = group;
    view.health.partitions = {group, group};
    view.health.partition_counts.healthy = 2;
    view.health.failure_tolerance = 1;
  }

  [[nodiscard]] survey surveyed() const {
    survey all;
    for (const member& m : members.incoming) {
      member_report& r = all.reports.emplace_back(member_report{m.address, {}, {}, "shop", "0.3.0"});
      r.node.id = m.id;
      r.node.members = members;
      r.host = std::make_shared<const host_view>(view);
    }
    return all;
  }
  [[nodiscard]] std::string problems_of(std::string_view check) const {
    std::string lines;
    for (const finding& f : examine(surveyed()))
      if (f.is == finding::result::problem && (check.empty() || f.check == check)) lines += f.text + '\n';
    return lines;
  }

  configuration members;
  host_view view;
};

void check_mentions(const std::string& text, const std::string& part) {
  CHECK_MESSAGE(text.find(part) != std::string::npos, text);
}

TEST_CASE("cli: the checks of a partitioned cluster name each fault and its remedy") {
  three_hosts c;
  cluster_health& health = c.view.health;
  CHECK(c.problems_of("").empty());
  SUBCASE("a host lags") {
    health.hosts[1].lagging = true;
    health.hosts[1].replicas_behind = 1;
    health.hosts[1].lag = 12s;
    check_mentions(c.problems_of("hosts"), "host 2");
    check_mentions(hosts_view(c.surveyed(), false), "live      12s");
  }
  SUBCASE("a disk is stalled") {
    health.hosts[2].disk_stalled = true;
    check_mentions(c.problems_of("hosts"), "confman hosts drain 3");
  }
  SUBCASE("a partition has no leader") {
    health.partitions[1].condition = group_condition::no_leader;
    health.partition_counts = {.healthy = 1, .no_leader = 1};
    check_mentions(c.problems_of("partitions"), "no leader in partition 1");
    check_mentions(status_view(c.surveyed(), false), "1 healthy and 1 without a leader");
    CHECK(select_partitions(c.view, {}, true) == std::vector<partition_id>{1});
  }
  SUBCASE("a move runs, and then stalls") {
    health.moves = {{1, node_id(1), node_id(4), move_phase::copying, 1024, 4096}};
    health.move_counts = {.moving = 1, .finished = 2};
    CHECK(c.problems_of("").empty());
    check_mentions(status_view(c.surveyed(), false),
                   "moves: 2 of 3 finished\n  partition 1 from host 1 to host 4");
    check_mentions(status_view(c.surveyed(), true), R"("phase":"copying","done":1024,"total":4096)");
    health.moves[0].stalled = true;
    health.moves[0].idle = 60s;
    check_mentions(c.problems_of("moves"), "no progress for 60 s");
  }
  SUBCASE("a partition is nearly full") {
    health.usage = {.largest_partition_bytes = 950, .partition_limit_bytes = 1000};
    check_mentions(c.problems_of("bounds"), "max_state_bytes");
  }
  SUBCASE("the cluster has not bootstrapped") {
    c.view = {};
    check_mentions(c.problems_of("leader"), "does not know the shard map yet");
    check_mentions(status_view(c.surveyed(), true), R"("healthy":false)");
  }
}

TEST_CASE("cli: the view of a host that is cut off counts only if there is no other") {
  three_hosts c;
  survey all = c.surveyed();
  c.view.health.cut_off = true;
  all.reports[0] = c.surveyed().reports[0];
  all.reports[0].node.role = role::leader;
  CHECK(best_observer(all).node.id == node_id(2));
  check_mentions(c.problems_of("hosts"), "hears only a minority");
}

TEST_CASE("cli: a position lists partitions with their revisions") {
  for (const char* text : {"0:0", "3:7", "0:12,1023:7@00c0ffee00c0ffee"})
    CHECK(position_text(parse_position(text).value_or(partition_position())) == text);
  CHECK(parse_position("0:0"));
  for (const char* text :
       {"", "12", "1:", ":1", "1:2,3", "1024:1", "1:2@c0ffee", "@00c0ffee00c0ffee", "1:-2"})
    CHECK_FALSE(parse_position(text));
}

TEST_CASE("cli: a position within a batch skips no change") {
  partition_changes batch{2};
  for (const std::uint64_t revision : {5u, 7u, 7u}) batch.changes.push_back({"/k", {}, "v", 0, {revision}});
  batch.through.versions.raise(2, 9);
  partition_position before;
  before.versions.raise(2, 3);
  const auto after = [&](std::size_t index) { return position_text(position_after(batch, index, before)); };
  CHECK(after(0) == "2:6");
  CHECK(after(1) == "2:6");
  CHECK(after(2) == "2:9");
  batch.anew = true;
  CHECK(after(1) == "2:3");
  CHECK(resync_view(2, before, false) == "2:-  -  -  resync  -\n");
}

TEST_CASE("cli: CONFMAN_SPACE is a default, and --space a demand") {
  const auto space_of = [](const std::vector<std::string>& line, const char* value) {
    return parse_arguments(
               line, [value](std::string_view name) { return name == "CONFMAN_SPACE" ? value : nullptr; })
        .text("space");
  };
  CHECK(space_of({"get", "/a"}, "config") == "config");
  CHECK(space_of({"get", "/a", "--space", "partitioned"}, "config") == "partitioned");
  CHECK(space_of({"lock", "/a"}, "partitioned").empty());
  CHECK_THROWS_AS(space_of({"settings", "catalogs", "--space", "partitioned"}, nullptr), command_error);
  CHECK_THROWS_AS(space_of({"get", "/a"}, "1"), command_error);
  CHECK(complete({"ls", "--space", "c"}, {}).words == std::vector<std::string>{"config"});
}

}  // namespace
}  // namespace confman::cli
