// What a program holds of its node survives the failure and the return of its member.
#include <atomic>
#include <filesystem>
#include <mutex>
#include <thread>

#include "confman/detail/map/system_state.hpp"
#include "confman/lock.hpp"
#include "confman/prometheus.hpp"
#include "confman/reader.hpp"
#include "harness.hpp"

#if defined(__linux__)

namespace confman::testing {
namespace {

// Machine 3 loses its member whenever its directory is moved away.
class fleet_with_failures : public billing_fleet {
 public:
  explicit fleet_with_failures(const variables& more = {}) {
    shared.insert(more.begin(), more.end());
    for (const int i : {1, 2, 3}) start(i);
    REQUIRE_MESSAGE(agree_on(5), log.text());
    await(member_state::voting);
  }
  void take_directory() {
    std::filesystem::rename(directory(3), place / "away");
    await(member_state::retrying);
  }
  void return_directory() {
    std::filesystem::rename(place / "away", directory(3));
    await(member_state::voting);
  }
  void await(member_state state) {
    REQUIRE_MESSAGE(eventually([&] { return (*this)[3].membership().state == state; }, 60s), log.text());
  }
};

TEST_CASE("node: a watch, a lock and ordered writes continue while the member fails and returns") {
  fleet_with_failures fleet;
  any_config_map& map = fleet[3].map();
  const held_lock lock = map.lock("/locks/job", {.time_to_live = 1min});
  collected<int> watched;
  const watch_handle watch = map.watch("/count", [&](const change_batch& batch) {
    for (const change& c : batch.changes) watched.sink()(std::stoi(std::string(c.entry.value())));
  });

  std::atomic<bool> ending{false};
  std::vector<int> acknowledged;
  std::atomic<int> written{0}, invisible{0};
  std::thread writer([&] {
    for (int next = 1; !ending; ++next) {
      failure error;
      (void)map.put("/count", std::to_string(next), error);
      if (error) continue;
      if (value_of(map.get("/count")) != std::to_string(next)) ++invisible;
      acknowledged.push_back(next);
      ++written;
      std::this_thread::sleep_for(1ms);
    }
  });
  const auto writes_continue = [&] {
    const int before = written;
    return eventually([&] { return written > before + 20; }, 60s);
  };
  CHECK(writes_continue());
  fleet.take_directory();
  CHECK(writes_continue());
  fleet.return_directory();
  CHECK(writes_continue());
  ending = true;
  writer.join();

  CHECK(invisible == 0);
  REQUIRE(eventually([&] { return !watched.all().empty() && watched.all().back() >= acknowledged.back(); }));
  const std::vector<int> seen = watched.all();
  CHECK(std::adjacent_find(seen.begin(), seen.end(), std::greater_equal<>()) == seen.end());
  CHECK(std::includes(seen.begin(), seen.end(), acknowledged.begin(), acknowledged.end()));
  CHECK(lock.still_held());
  CHECK(fleet[3].ready());
  CHECK(!map.last_failure());
}

TEST_CASE("node: the calls of a member work only while it runs, and the node says why it does not") {
  fleet_with_failures fleet;
  any_config_map& map = fleet[3].map();
  const auto exports = [&](const std::string& state) {
    check_says(to_prometheus(map.metrics()), "confman_member_state{kind=\"" + state + "\"} 1");
  };
  const auto opens_session = [&] {
    std::error_code error;
    (void)map.open_session(1min, error);
    return error;
  };
  exports("voting");

  fleet.take_directory();
  exports("retrying");
  CHECK(opens_session() == errc::not_a_member);
  CHECK(map.take_snapshot().error().code == errc::not_a_member);
  CHECK(map.status().problem.code == errc::directory_lost);
  CHECK(fleet[3].membership().lacks_vote());
  put_surely(fleet[1].map(), "/workers", "6");
  CHECK(value_of(map.get("/workers", linearizable)) == "6");
  const std::string large(max_piece_bytes * 2, 'x');
  put_surely(map, "/large", large);

  fleet.return_directory();
  CHECK(eventually([&] { return !opens_session(); }));
  CHECK(map.take_snapshot());
  put_surely(map, "/large", large + "y");
  CHECK(map.get("/large")->value().size() == large.size() + 1);
  CHECK(fleet.workers(3) == 6);
  CHECK(eventually([&] { return fleet.log.text().find("this machine votes again") != std::string::npos; }));
}

TEST_CASE("node: check() gives the same verdict in a standby and while the member is down") {
  fleet_with_failures fleet;
  transaction good, bad;
  good.put("/workers", "6");
  bad.put("/workers", "many");
  REQUIRE(eventually([&] { return fleet[3].map().check(bad).code == errc::bad_value; }));
  const failure of_member = fleet[3].map().check(bad);
  const auto agrees = [&](const node& other) {
    CHECK(eventually([&] { return other.map().check(bad).what == of_member.what; }));
    CHECK(eventually([&] { return !other.map().check(good); }));
  };
  {
    settings own;
    const node standby(*fleet.config(3), own);
    REQUIRE(standby.membership().state == member_state::standby);
    agrees(standby);
  }
  fleet.take_directory();
  agrees(fleet[3]);
  CHECK(fleet.workers(3) == 5);
}

TEST_CASE(
    "node: linearizable reads, large writes and the history continue while the member fails and returns") {
  fleet_with_failures fleet;
  any_config_map& map = fleet[3].map();
  std::atomic<bool> ending{false};
  collected<std::string> wrong;
  std::thread reading([&] {
    while (!ending) {
      failure error;
      (void)map.get("/workers", linearizable, error);
      if (error && error.code != errc::timed_out) wrong.sink()(error.what);
      if (map.at(map.snapshot().revision()).error().code == errc::revision_in_future)
        wrong.sink()("the history");
    }
  });
  fleet.take_directory();
  const std::string large(max_piece_bytes * 2, 'x');
  put_surely(map, "/large", large);
  fleet.return_directory();
  put_surely(map, "/large", large + "y");
  ending = true;
  reading.join();
  for (const std::string& what : wrong.all()) FAIL_CHECK(what);
  CHECK(receives(fleet[1].map(), "/large", large + "y"));
}

TEST_CASE("node: with restricted clients, an election continues with the next member") {
  fleet_with_failures fleet(variables{{"CONFMAN_PLAIN_CLIENTS", "read:/"}});
  std::atomic<int> terms{0};
  const std::chrono::seconds time_to_live(CONFMAN_SLOWED_DOWN ? 6 : 3);  // at least ten election timeouts
  const elected candidate(fleet[3].map(), "/locks/leader", time_to_live, [&](const term_of_office& office) {
    ++terms;
    while (office.wait_for(1s)) continue;
  });
  REQUIRE(eventually([&] { return candidate.in_office(); }, 60s));
  fleet.take_directory();
  REQUIRE(eventually([&] { return !candidate.in_office(); }, 60s));
  const int before = terms;
  fleet.return_directory();
  CHECK_MESSAGE(eventually([&] { return terms > before; }, 60s), fleet.log.text());
}

TEST_CASE("node: the map and the returned member share one copy of each value") {
  fleet_with_failures fleet;
  any_config_map& map = fleet[3].map();
  fleet.take_directory();
  put_surely(map, "/shared", "from the network");
  fleet.return_directory();
  CHECK(eventually([&] {
    const map_snapshot own = map.snapshot();
    const result<map_snapshot> of_member = map.at(own.revision());
    return of_member && of_member->find("/shared") == own.find("/shared");
  }));
}

TEST_CASE("node: a watch cannot resume from a value that has been purged") {
  billing_fleet fleet;
  fleet.list(1);
  fleet.shared["CONFMAN_READY_TIMEOUT"] = "1m";
  fleet.start(1);
  any_config_map& map = fleet[1].map();
  const std::uint64_t seen = map.put("/other", "1").revision;
  for (const char* const next : {"leaked", "new"}) map.put("/password", next);
  transaction purge;
  detail::purge_history(purge, "/password");
  // Only the node's own member takes this internal item, and a busy node may write through its client.
  REQUIRE(eventually([&] {
    std::error_code refused;
    (void)map.commit(purge, refused);
    return !refused;
  }));
  collected<std::string> watched;
  const watch_handle watch = map.watch("/password", seen, [&](const change_batch& batch) {
    for (const change& c : batch.changes) watched.sink()(std::string(c.entry.value()));
    if (batch.changes.empty()) watched.sink()("");
  });
  REQUIRE(eventually([&] { return !watched.all().empty(); }));
  CHECK(watched.all().front() != "leaked");
}

TEST_CASE("node: after a restart, a watch resumes with each change that the member's log has") {
  billing_fleet fleet;
  fleet.list(1);
  fleet.shared["CONFMAN_READY_TIMEOUT"] = "1m";
  fleet.start(1);
  const std::uint64_t seen = fleet[1].map().put("/count", "1").revision;
  for (const char* const next : {"2", "3"}) fleet[1].map().put("/count", next);
  fleet.start(1);
  collected<std::string> watched;
  const watch_handle watch = fleet[1].map().watch("/count", seen, [&](const change_batch& batch) {
    for (const change& c : batch.changes) watched.sink()(std::string(c.entry.value()));
  });
  CHECK(eventually([&] { return watched.all() == std::vector<std::string>{"2", "3"}; }));
}

TEST_CASE("node: stopping its map frees the port and the directory for the next process") {
  billing_fleet fleet;
  fleet.list(1);
  fleet.shared["CONFMAN_READY_TIMEOUT"] = "1m";
  fleet.start(1);
  fleet[1].map().stop();
  CHECK(!fleet[1].map().wait());
  settings own;
  CHECK(node(*fleet.config(1), own).membership().state == member_state::voting);
}

TEST_CASE("node: with restricted clients, it still takes locks through its member") {
  billing_fleet fleet;
  fleet.list(1);
  fleet.shared.insert_or_assign("CONFMAN_PLAIN_CLIENTS", "read:/");
  fleet.shared["CONFMAN_READY_TIMEOUT"] = "1m";
  fleet.start(1);
  CHECK(fleet[1].map().lock("/locks/job").still_held());
}

}  // namespace
}  // namespace confman::testing

#endif
