// What a user meets on a follower, and a data directory that was put back to an earlier state.
#include <doctest/doctest.h>

#include <filesystem>
#include <string>

#include "confman/restore.hpp"
#include "net_harness.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

TEST_CASE("a blocking write on a follower can be read there at once") {
  started_cluster c(3);
  c[1].put("/first", "1");
  const std::uint64_t follower = c.follower();
  int older = 0;
  for (int i = 0; i < 200; ++i) {
    const std::string value = std::to_string(i);
    std::error_code error;
    (void)c[follower].put("/n", value, error);
    if (error) continue;  // the leader changed
    const auto entry = c[follower].get("/n");
    older += entry && entry->value() == value ? 0 : 1;
  }
  CHECK(older == 0);
}

// Member 2 missed the last writes, 3 was put back to before them: they are a majority. 1 knows better.
TEST_CASE("a member that knows more than the leader stops and says so, and its data can be gone on with") {
  started_cluster c(3);
  c[1].put("/first", "1");
  REQUIRE(c.converge(1));
  REQUIRE(c.converge(2));
  REQUIRE(c.converge(3));
  CHECK_FALSE(c.stop(3));
  const std::string backup = c.directory(3) + "-backup";
  std::filesystem::copy(c.directory(3), backup, std::filesystem::copy_options::recursive);
  REQUIRE_FALSE(c.start(std::uint64_t{3}));
  CHECK_FALSE(c.stop(2));
  int acknowledged = 0;
  CHECK(eventually([&] {
    std::error_code error;
    (void)c[1].put("/k" + std::to_string(acknowledged), "v", error);
    acknowledged += error ? 0 : 1;
    return acknowledged == 50;
  }));
  CHECK_FALSE(c.stop(3));
  CHECK_FALSE(c.stop(1));
  std::filesystem::remove_all(c.directory(3));
  std::filesystem::rename(backup, c.directory(3));
  REQUIRE_FALSE(c.start(std::uint64_t{2}));
  REQUIRE_FALSE(c.start(std::uint64_t{3}));
  CHECK(put_eventually(c[2], "/second-history", "1"));
  REQUIRE_FALSE(c.start(std::uint64_t{1}));
  CHECK(eventually([&] { return c[1].last_failure().code == errc::history_lost; }));
  CHECK(c[1].last_failure().what.find(c.directory(1)) != std::string::npos);
  // As its text advises: the others are stopped, and a new cluster is made of what it has.
  c.stop_all();
  options alone = c.options_of(1);
  alone.cluster = "recovered";
  alone.members = {{1, c.address(1)}};
  alone.directory += "-recovered";
  REQUIRE(
      recover_lost_majority(c.directory(1), alone, lost_writes::i_know_that_acknowledged_writes_may_be_lost));
  REQUIRE_FALSE(c.start(alone));
  CHECK(put_eventually(c[1], "/after", "1"));
  for (int i = 0; i < acknowledged; ++i) CHECK(c[1].get("/k" + std::to_string(i)));
  CHECK_FALSE(c[1].get("/second-history"));
}
