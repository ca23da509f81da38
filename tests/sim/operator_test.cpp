// What operators do by mistake: a member is added where nobody is, a directory is put back to an earlier
// image.
#include <doctest/doctest.h>

#include <string>
#include <string_view>
#include <vector>

#include "confman/sim/script.hpp"
#include "confman/sim/world.hpp"

using namespace confman::sim;
using namespace confman::sim::detail;

namespace {

outcome run(const std::string& decisions, const std::string& plan = "nodes 3\nsafety 8000000\n") {
  const auto read = read_script(plan + decisions);
  REQUIRE_MESSAGE(read, (read ? "" : read.error().what));
  world w(read->plan, read->decisions);
  const outcome end = w.run();
  CHECK(w.decisions().size() == read->decisions.size());
  return end;
}

}  // namespace

TEST_CASE("a member that is added and never answers stops nothing, and is taken out again") {
  const std::string spare = "nodes 3\nspares 1\nsafety 8000000\n";
  std::string decisions;
  for (int n = 1; n <= 3; ++n)  // whoever leads
    decisions += "at 300000" + std::to_string(n) + " change node=" + std::to_string(n) +
                 " count=60 edits=voter:4:absent\n";
  const outcome end = run(decisions, spare);
  CHECK(end.counts[counted::absent_added] == 1);
  CHECK(end.counts[counted::absent_removed] == 1);
  CHECK(end.counts[counted::acknowledged] > 20);
}

// The change begins without being asked for again, and would find no majority then.
TEST_CASE("no disk is wiped that a waiting change of members is going to need") {
  const auto wiped = [](const std::string& before) {
    const auto read = read_script(
        "nodes 3\nspares 1\nsafety 8000000\n"
        "at 2000000 transfer node=2 target=1 count=60\nat 2000000 transfer node=3 target=1 count=60\n" +
        before + "at 3300000 crash node=2 length=300000\nat 3300001 wipe node=2\n");
    REQUIRE_MESSAGE(read, (read ? "" : read.error().what));
    world w(read->plan, read->decisions);
    return w.run().counts[counted::wiped_disks];
  };
  CHECK(wiped("") == 1);
  CHECK(wiped("at 3000000 change node=1 count=200 edits=voter:4:absent,remove:3\n") == 0);
}

TEST_CASE("a disk that is put back holds what its image does") {
  effect_fuse fuse, other;
  disk now(1, fuse), image(2, other);
  const auto store = [&now](std::string_view bytes) {
    auto f = now.open_file("d/file", confman::open_mode::create);
    REQUIRE(f);
    REQUIRE_FALSE(now.write(*f, 0, {&bytes, 1}));
    REQUIRE_FALSE(now.sync(*f));
    REQUIRE_FALSE(now.sync_directory("d"));
  };
  REQUIRE_FALSE(now.make_directory("d"));
  store("before");
  now.copy_durable_to(image);
  store("after!");
  auto stale = now.open_file("d/file", confman::open_mode::existing);
  REQUIRE(stale);
  now.power_off(survival::all);
  now.put_back(image);
  std::string bytes(6, '\0');
  CHECK_FALSE(now.read(*stale, 0, {bytes.data(), bytes.size()}));
  auto f = now.open_file("d/file", confman::open_mode::existing);
  REQUIRE(f);
  REQUIRE(now.read(*f, 0, {bytes.data(), bytes.size()}));
  CHECK(bytes == "before");
}
