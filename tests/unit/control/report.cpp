// The fleet report and the verdicts stay correct when processes die, catalogs differ and roles are limited.
#include <doctest/doctest.h>

#include <cereal/cereal.hpp>
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/control/fleet_report.hpp"
#include "confman/detail/control/validation.hpp"
#include "confman/setting.hpp"
#include "unit/map/system.hpp"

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

struct worker_range {
  int least = 1, most = 2;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(least), CEREAL_NVP(most));
  }
};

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
  catalog::catalog_set catalogs{{older, newer}};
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

TEST_CASE("control report: a wait leaves out a reader whose source had ended just before the change") {
  shop_fleet f;
  const std::uint64_t written = f.put("/shop/workers", "9");
  // The write was 10 s ago, and each silence was noticed only after it.
  f.add({.id = 1}, {.state = fleet::presence::unknown, .absent_since = f.now - 11s});
  f.add({.id = 2}, {.state = fleet::presence::unknown, .absent_since = f.now - 9s});
  f.add({.id = 3}, {.state = fleet::presence::lost, .absent_since = f.now - 11s});
  silence_log silences;
  silences.update(f.rows, f.now - 6s);
  const map_snapshot view = f.map.snapshot();
  CHECK(silences.ended_before({view, f.rows, f.catalogs, f.cluster, f.now, 0}, 10s, written) ==
        std::set<fleet::process_id>{1});
}

TEST_CASE("control report: a wait for several transactions needs only each key's own change") {
  shop_fleet f;
  f.add({.id = 1, .catalog = f.newer.hash, .handled = f.put("/shop/workers", "9")});
  const std::uint64_t last = f.put("/other/key", "1");
  CHECK(f.groups({.keys = {"/shop/workers"}, .revision = last}).at(0).source == value_source::key);
}

TEST_CASE("control report: a wait for a field does not include the versions that have no such struct") {
  shop_fleet f;
  settings group;
  const setting<worker_range> workers{group, "/shop/workers", {}};
  const catalog::entry ranged = *catalog::parse_entry(group.catalog({.program = "shop"}));
  f.catalogs = catalog::catalog_set({f.older, ranged});
  const auto commit = [&f](transaction& t) {
    return map_test::commit_published(f.map, t.note("ann", "")).revision;
  };
  const auto sources = [&f](const std::string& key, std::uint64_t revision) {
    std::vector<std::pair<value_source, std::uint64_t>> all;
    for (const process_group& one : f.groups({.keys = {key}, .revision = revision}))
      all.emplace_back(one.source, one.revision);
    return all;
  };
  using groups = decltype(sources("", 0));
  transaction raising = format_raise(), whole, erasing, field;
  commit(raising);
  commit(whole.put("/shop/workers", "3"));
  const std::uint64_t erased = commit(erasing.erase("/shop/workers"));
  f.add({.id = 1, .catalog = f.older.hash, .handled = erased - 1});
  f.add({.id = 2, .catalog = f.older.hash, .handled = erased});
  CHECK(sources("/shop/workers", erased) == groups{{value_source::pending, 0}, {value_source::key, 0}});

  const std::uint64_t written = commit(field.put("/shop/workers/most", "9"));
  f.add({.id = 3, .catalog = ranged.hash, .handled = erased});
  f.add({.id = 4, .catalog = ranged.hash, .handled = written});
  CHECK(sources("/shop/workers/most", written) ==
        groups{{value_source::key, 0}, {value_source::pending, 0}, {value_source::key, written}});

  // An import may write its layout after the keys, and then waits for that later revision.
  transaction layout, last_field, second_layout;
  CHECK(sources("/shop/workers/most", commit(layout.put("/layout", "1"))) ==
        groups{{value_source::key, 0}, {value_source::pending, 0}, {value_source::key, written}});
  f.add({.id = 5, .catalog = ranged.hash, .handled = commit(last_field.erase("/shop/workers/most"))});
  const auto after_erase =
      f.groups({.keys = {"/shop/workers/most"}, .revision = commit(second_layout.put("/layout", "2"))});
  CHECK((after_erase.at(0).source == value_source::key && after_erase.at(0).processes == 3));
  CHECK((after_erase.at(1).source == value_source::pending && after_erase.at(1).processes == 2));
}

TEST_CASE("control report: a catalog is missed also while no row changes") {
  shop_fleet f;
  missing_catalogs missing;
  const auto reports = [&](const catalog::catalog_set& stored, fleet::duration later) {
    missing.update(f.rows, stored, f.now + later);
    return !missing.problem_of(f.newer.hash, f.now + later).empty();
  };
  f.add({.id = 1, .catalog = f.newer.hash});
  CHECK_FALSE(reports(f.catalogs, 0s));
  CHECK_FALSE(reports({}, 30s));
  f.add({.id = 2, .catalog = f.older.hash});
  CHECK_FALSE(reports({}, 49s));
  CHECK(reports({}, 50s));
  CHECK_FALSE(reports(f.catalogs, 51s));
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
