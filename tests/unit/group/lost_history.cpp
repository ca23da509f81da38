// Directories that were put back, and a member that comes back when the log of the others no longer reaches
// to where theirs and its own part.
#include <doctest/doctest.h>

#include <string>

#include "unit/group/snapshots.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

TEST_CASE("a member that knows more than a snapshot it is sent stops, says so, and keeps its own history") {
  elected_cluster c(manual);
  put(c, 1, 0, 5);
  c.tick(3);
  const memory_storage image = c[2].storage.log;
  c.isolate(3);
  put(c, 1, 5, 10);
  c.tick(3);
  const version known = c[1]->core().log().last();
  REQUIRE(c[1]->core().commit() == known.index);
  // 2 gets its image back. With 3 it makes another history, of which no log is left where the first one
  // ended.
  c.isolate(1);
  c[2].storage.log = image;
  c[2].restart();
  c.elect(2);
  put(c, 2, 100, 140);
  c.tick(3);
  (void)snapshot_of(c[2]);
  REQUIRE(c[2]->core().log().first_index() > known.index + 1);
  c.lost = nullptr;
  c.tick(60);
  CHECK(c[1]->failed().code == errc::history_lost);
  CHECK(c[1]->failed().what.find("leader 2") != std::string::npos);
  CHECK(c[1].observer.installed.empty());
  c[1].restart();
  CHECK(c[1]->core().log().last() == known);
  CHECK(c[1].storage.snapshots->store().newest() == nullptr);
}
