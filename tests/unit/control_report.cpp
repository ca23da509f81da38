// The fleet report and the verdicts stay correct when processes die, catalogs differ and roles are limited.
#include <doctest/doctest.h>

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/control/fleet_report.hpp"
#include "confman/detail/control/validation.hpp"
#include "confman/setting.hpp"
#include "unit/map_system.hpp"

namespace control_report_test {

using namespace confman;
using namespace confman::detail;
using namespace confman::detail::control;
using namespace std::chrono_literals;

catalog::entry shop_catalog(bool secret) {
  settings group;
  const setting<int> pin{group, "/shop/pin", 0, {.secret = secret}};
  const setting<int> workers{group, "/shop/workers", 4};
  return *catalog::parse_entry(group.catalog({.program = "shop", .closed = {"/shop/"}}));
}

// The older of the two versions does not know that the pin is secret.
struct shop_fleet {
  void add(fleet::process_row row, fleet::known_process known = {}) {
    row.sequence = 1;
    known.row = std::make_shared<const fleet::process_row>(std::move(row));
    REQUIRE(rows.take(origin, known, false));
  }
  std::uint64_t put(std::string_view key, std::string_view value) {
    map_test::put(map, key, value);
    map.publish();
    return map.snapshot().revision();
  }
  std::vector<process_group> groups(const summarize_fleet& asked) {
    const map_snapshot view = map.snapshot();
    fleet_summary summary;
    describe_keys({view, rows, catalogs, cluster, now, 0}, asked, {}, summary);
    return summary.keys.at(0).groups;
  }
  process_page processes(const std::string& key) {
    const map_snapshot view = map.snapshot();
    return describe_processes({view, rows, catalogs, cluster, now, 0}, {key}, {});
  }

  const catalog::entry older = shop_catalog(false), newer = shop_catalog(true);
  const catalog::catalog_set catalogs{{older, newer}};
  const fleet::instant now = 1h;
  map_state map;
  fleet::table rows{1};
  const fleet::origin_id origin = rows.open(false, now);
  rollout::cluster_facts cluster;
};

TEST_CASE("control report: a wait does not overlook a process that the change has killed") {
  shop_fleet f;
  const std::uint64_t written = f.put("/shop/workers", "9");
  // The write was 10 s ago. One process was heard half a second before it, and the other had long been dead.
  f.add({.id = 1, .catalog = f.newer.hash},
        {.state = fleet::presence::lost, .absent_since = f.now - 10'500ms});
  f.add({.id = 2, .catalog = f.newer.hash}, {.state = fleet::presence::lost, .absent_since = f.now - 14s});
  const auto groups = f.groups({.keys = {"/shop/workers"}, .revision = written, .absent_ms = 10'000});
  REQUIRE(groups.size() == 1);
  CHECK((groups[0].source == value_source::unreachable && groups[0].processes == 1));
}

TEST_CASE("control report: a wait for several transactions needs only each key's own change") {
  shop_fleet f;
  f.add({.id = 1, .catalog = f.newer.hash, .handled = f.put("/shop/workers", "9")});
  const std::uint64_t last = f.put("/other/key", "1");
  CHECK(f.groups({.keys = {"/shop/workers"}, .revision = last}).at(0).source == value_source::key);
}

TEST_CASE("control report: a refusal counts although the process's catalog is not stored") {
  shop_fleet f;
  f.add({.id = 1,
         .catalog = 77,
         .handled = f.put("/shop/workers", "9"),
         .exceptions = {{"/shop/workers", fleet::exception_kind::refused, 0, "it is odd"}}});
  const auto groups = f.groups({.only_problems = true});
  CHECK((groups.at(0).source == value_source::refused && groups.at(0).reason == "it is odd"));
  CHECK(f.processes("/shop/workers").processes.size() == 1);
}

TEST_CASE("control report: a version that does not know of a secret cannot reveal it") {
  shop_fleet f;
  const std::uint64_t written = f.put("/shop/pin", "hunter2");
  const auto refuse = [&](fleet::process_id id, const catalog::entry& by, const std::string& reason) {
    f.add({.id = id,
           .catalog = by.hash,
           .handled = written,
           .exceptions = {{"/shop/pin", fleet::exception_kind::refused, 0, reason}}});
  };
  refuse(1, f.older, "'hunter2' is no number");
  refuse(2, f.newer, "it is no number");
  for (const process_group& group : f.groups({.keys = {"/shop/pin"}}))
    CHECK(group.reason.find("hunter2") == std::string::npos);
  const process_page page = f.processes("/shop/pin");
  CHECK(encode(answer(page)).find("hunter2") == std::string::npos);
  CHECK(page.processes.at(1).status.row.exceptions.at(0).reason == "it is no number");
}

TEST_CASE("control report: a role that cannot read gets a complete verdict, which confirms no guess") {
  shop_fleet f;
  f.put("/shop/stray", "hunter2");
  const rights blind{.reads = [](std::string_view) { return false; }};
  const auto check = [&](const transaction& t) {
    return check_for(blind, f.catalogs, t.encoded(), f.map.snapshot(), {.warnings = true});
  };
  transaction right, wrong, first, second;
  right.put("/shop/stray", "hunter2");
  wrong.put("/shop/stray", "hunter3");
  CHECK(check(right).warnings.size() == check(wrong).warnings.size());
  CHECK(check(right).refusals.size() == check(wrong).refusals.size());

  first.put("/shop/workers", "2").otherwise(second.put("/shop/pin", "1"));
  CHECK(check(first).declared == std::vector<std::string>{"/shop/pin", "/shop/workers"});
}

}  // namespace control_report_test
