// The durable history on real members: after restarts and a restore, and without options.history_bytes.
#include <doctest/doctest.h>

#include <string>
#include <system_error>

#include "confman/detail/map/system_state.hpp"
#include "confman/restore.hpp"
#include "net_harness.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

std::string durable_history_text(const config_map& map, const std::string& key) {
  const auto changes = map.history(key);
  REQUIRE_MESSAGE(changes, changes.error().what);
  std::string text;
  for (const change& c : *changes)
    text += std::to_string(c.revision()) + " " + std::to_string(c.timestamp()) + " " +
            std::string(c.actor()) + " " + std::string(c.comment()) + " " + std::string(c.entry.value()) +
            "\n";
  return text;
}

}  // namespace

TEST_CASE("the durable history is the same on all members, after a restart and after a restore") {
  started_cluster c(3, [](options& o) { o.snapshot_on_stop = true; });
  transaction good, bad, gone, catalog;
  const std::uint64_t first = c[1].commit(good.put("/app/rate", "3").note("alice", "the contract")).revision;
  CHECK(written_format(c[1].read()) == 2);
  CHECK(c[1].history("/app/rate").error().code == errc::compacted);
  // It is too large for one entry, so its upload must also raise the format.
  c[2].commit(put_system(catalog, "Clarge", std::string(max_piece_bytes + 1, 'c')));
  c[3].commit(bad.put("/app/rate", "300").note("bob", "a typing error"));
  c[1].commit(gone.erase("/app/rate").note("carol", "unused"));
  REQUIRE(c.converge(1));
  CHECK(c[1].read().size() == 0);
  CHECK(c[1].history("/app/rate")->size() == 3);
  const std::string expected = durable_history_text(c[1], "/app/rate");
  temporary_directory directory;
  REQUIRE_FALSE(c[1].backup(directory / "backup"));

  c.stop_all();
  REQUIRE_FALSE(c.start_all());
  for (std::uint64_t id = 1; id <= 3; ++id) {
    REQUIRE_FALSE(barrier_error(c[id]));
    CHECK(durable_history_text(c[id], "/app/rate") == expected);
  }
  c.stop_all();

  options o = quick_options(1, {{1, free_address()}}, directory / "new");
  o.cluster = "restored";
  REQUIRE_FALSE(restore(directory / "backup", o));
  config_map restored(o);
  REQUIRE_FALSE(restored.start());
  REQUIRE_FALSE(barrier_error(restored));
  CHECK(durable_history_text(restored, "/app/rate") == expected);
  const result<transaction> back = restored.revert("/app/rate", first);
  REQUIRE_MESSAGE(back, back.error().what);
  restored.commit(*back);
  CHECK(restored.list("/app/").at(0).value() == "3");
}

TEST_CASE("a full map refuses a rollout's start, but accepts its promotion and keeps history") {
  started_cluster c(1, [](options& o) { o.max_state_bytes = 1 << 20; });
  const std::string value(10'000, 'v');
  transaction start, second, promotion;
  c[1].put("/a", "old");
  c[1].commit(put_system(put_system(expect_system(start, "Sa", 0), "Sa", value), "Da", declared_plain));
  std::error_code error;
  for (int i = 0; i < 200 && !error; ++i) c[1].put("/fill/" + std::to_string(i), value.substr(1000), error);
  REQUIRE(error == errc::state_full);
  c[1].commit(put_system(expect_system(second, "Sb", 0), "Sb", value), error);
  CHECK(error == errc::state_full);
  c[1].commit(erase_system(promotion, "Sa").put("/a", value), error);
  CHECK_FALSE(error);
  CHECK(last_good(c[1].read(), "/a").at(0).entry.value() == "old");
}
