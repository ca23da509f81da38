// A member looks back: as it was, what differs, what happened to a key; and what it says when it can't.
#include <doctest/doctest.h>

#include <mutex>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "net_harness.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

void keep_history(options& o) {
  o.snapshot_on_stop = true;
  o.history_bytes = 16 << 20;
}

}  // namespace

TEST_CASE("a member reads its map as it was, until it restarts from a snapshot") {
  started_cluster c(1, keep_history);
  const std::uint64_t first = c[1].put("/billing/timeout", "1").revision;
  const std::uint64_t second = c[1].put("/billing/timeout", "2").revision;
  c[1].put("/other", "x");
  const std::uint64_t last = c[1].erase("/billing/timeout").revision;
  {
    config_map& map = c[1];
    CHECK(map.oldest_revision() == 0);
    REQUIRE(map.at(first));
    CHECK(map.at(first)->get("/billing/timeout")->value() == "1");
    CHECK(map.at(second)->size() == 1);
    CHECK(map.at(last)->size() == 1);
    CHECK(map.at(0)->size() == 0);
    CHECK(map.at(last + 1000).error().code == errc::revision_in_future);

    const result<std::vector<difference>> changed = map.diff(first, last, "/billing/");
    REQUIRE(changed);
    REQUIRE(changed->size() == 1);
    CHECK((*changed)[0].before.value() == "1");
    CHECK_FALSE((*changed)[0].after);
    CHECK(map.diff(first, last)->size() == 2);
    CHECK(map.diff(first, last + 1000).error().code == errc::revision_in_future);

    const result<std::vector<change>> history = map.history("/billing/timeout");
    REQUIRE(history);
    REQUIRE(history->size() == 3);
    CHECK((*history)[1].revision() == second);
    CHECK((*history)[2].kind == change_kind::erase);
    CHECK(map.history("/none")->empty());
    CHECK(map.history("billing/timeout").error().code == errc::key_not_a_path);
    CHECK(map.diff(first, last, "billing/").error().code == errc::key_not_a_path);
  }
  REQUIRE_FALSE(c.stop(1));
  REQUIRE_FALSE(c.start_ready(1, 15s));
  CHECK(c[1].oldest_revision() >= last);
  CHECK(c[1].at(second).error().code == errc::compacted);
  CHECK(c[1].diff(second, last).error().code == errc::compacted);
  CHECK(c[1].at(c[1].oldest_revision())->get("/other")->value() == "x");
}

TEST_CASE("every member tells who changed a key and why, also after a restart, and goes back if asked") {
  started_cluster c(3, keep_history);
  const std::uint64_t asked = c.follower();
  std::mutex mutex;
  std::string told;
  const watch_handle watch = c[asked].watch("/billing/", [&](const change_batch& batch) {
    const std::lock_guard lock(mutex);
    for (const change& each : batch.changes)
      told += std::string(each.key()) + " " + std::string(each.actor()) + "; ";
  });
  c[asked].put("/billing/rate", "1");
  const std::uint64_t good = c[asked].put("/billing/old", "1").revision;
  transaction t;
  t.note("alice", "too slow").put("/billing/rate", "2").erase("/billing/old");
  const std::uint64_t bad = c[asked].commit(t).revision;
  for (std::uint64_t id = 1; id <= 3; ++id) {
    CAPTURE(id);
    REQUIRE(eventually([&] { return c[id].snapshot().revision() >= bad; }));
    const result<std::vector<change>> rate = c[id].history("/billing/rate"),
                                      old = c[id].history("/billing/old");
    REQUIRE((rate && old));
    CHECK(rate->front().actor().empty());
    CHECK(rate->back().actor() == "alice");
    CHECK(old->back().comment() == "too slow");
    CHECK(old->back().timestamp() == rate->back().timestamp());
    CHECK(old->back().timestamp() > 1'500'000'000'000'000);
    CHECK(c[id].diff(good, bad)->front().actor() == "alice");
  }
  CHECK(eventually([&] {
    const std::lock_guard lock(mutex);
    return told == "/billing/rate ; /billing/old ; /billing/old alice; /billing/rate alice; ";
  }));

  result<transaction> back = c[asked].revert("/billing/", good);
  REQUIRE(back);
  back->note("bob", "that was wrong");
  const std::uint64_t newer = c[asked].put("/billing/rate", "3").revision;
  std::error_code error;
  c[asked].commit(*back, error);
  CHECK(error == errc::compare_failed);
  CHECK(c[asked].get("/billing/rate")->modify_revision() == newer);
  back = c[asked].revert("/billing/", good);
  REQUIRE(back);
  c[asked].commit(back->note("bob", "that was wrong"));
  CHECK(c[asked].get("/billing/rate")->value() == "1");
  CHECK(c[asked].get("/billing/old")->value() == "1");
  CHECK(c[asked].revert("/billing", good).error().code == errc::bad_option);
  c[asked].put("/billing/rate2", "beside");
  back = c[asked].revert("/billing/rate", bad);  // one key alone
  REQUIRE(back);
  CHECK(back->size() == 2);
  c[asked].commit(back->note("bob", "that was wrong"));
  CHECK(c[asked].get("/billing/rate")->value() == "2");
  CHECK(c[asked].get("/billing/rate2")->value() == "beside");
  CHECK(c[asked].revert("/billing/", newer + 1000).error().code == errc::revision_in_future);

  REQUIRE_FALSE(c.stop(asked));
  REQUIRE_FALSE(c.start_ready(asked, 15s));
  CHECK(c[asked].get("/billing/rate")->actor() == "bob");
  CHECK(c[asked].history("/billing/rate")->back().comment() == "that was wrong");
  CHECK(c[asked].revert("/billing/", good).error().code == errc::compacted);
}

TEST_CASE("a watch that goes on across snapshots gets the keys of the one that the map starts from") {
  started_cluster c(1, keep_history);
  c[1].put("/w/a", "1");
  c[1].put("/w/b", "2");
  c[1].put("/x", "3");
  REQUIRE_FALSE(c.stop(1));
  std::mutex mutex;
  std::string seen;
  std::error_code ended;
  config_map map(c.options_of(1));
  const watch_handle goes_on = map.watch("/w/", across_snapshots, [&](const change_batch& batch) {
    const std::lock_guard lock(mutex);
    seen += batch.from_snapshot ? "snapshot " : "live ";
    for (const change& change : batch.changes) seen += std::string(change.key()) + " ";
  });
  const watch_handle ends = map.watch("/w/", [&](const change_batch& batch) {
    const std::lock_guard lock(mutex);
    ended = batch.error.code;
  });
  REQUIRE_FALSE(map.start());
  map.put("/w/c", "4");
  CHECK(eventually([&] {
    const std::lock_guard lock(mutex);
    return seen == "snapshot /w/a /w/b live /w/c " && ended == errc::compacted;
  }));
  const std::lock_guard lock(mutex);
  CHECK(seen == "snapshot /w/a /w/b live /w/c ");
}

TEST_CASE("without a history a member gives its current version only") {
  started_cluster c(1);
  const std::uint64_t first = c[1].put("/a", "1").revision;
  const std::uint64_t second = c[1].put("/a", "2").revision;
  CHECK(c[1].at(first).error().code == errc::compacted);
  CHECK(c[1].at(second)->get("/a")->value() == "2");
  const result<std::vector<change>> history = c[1].history("/a");
  REQUIRE_FALSE(history);
  CHECK(history.error().code == errc::compacted);
  CHECK(history.error().what.find("'/a' is not available: this member keeps no history; set") !=
        std::string::npos);
}

#if CONFMAN_THREADS_AFTER_FORK
TEST_CASE("a child after a fork is refused the past at once, since a thread may have held a lock") {
  started_cluster c(1, [](options& o) { o.history_bytes = 16 << 20; });
  const std::uint64_t first = c[1].put("/a", "1").revision;
  c[1].put("/a", "2");
  const int status = in_child([&] {
    const bool refused = c[1].at(first).error().code == errc::process_forked &&
                         c[1].history("/a").error().code == errc::process_forked;
    return refused && c[1].oldest_revision() == 0 ? 3 : 4;
  });
  CHECK(status == 3);
}
#endif
