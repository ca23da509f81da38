// Snapshots that a leader sends: which file, for how long it stays readable, what becomes of one that
// doesn't.
#include <doctest/doctest.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <string>
#include <string_view>

#include "unit/group/operations.hpp"
#include "unit/group/snapshots.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

// Node 1 of five leads; nodes 4 and 5 were away while 40 keys were written and the log was cut.
struct two_far_behind {
  explicit two_far_behind(const std::function<void(group_options&)>& change) : c(5, change) {
    c.elect(1);
    c.tick(3);
    c.lost = [](const message& m) { return touches(m, 4) || touches(m, 5); };
    put(c, 1, 0, 40);
    c.tick(3);
    at = snapshot_of(c[1]);
  }
  void bring_back(int ticks) { heal_and_tick(c, ticks); }
  driven_cluster c;
  version at;
};

}  // namespace

TEST_CASE("a leader whose snapshot can't be read reports it and makes another") {
  one_far_behind f;
  f.c[1].keep_reads = true;
  f.bring_back();
  REQUIRE_FALSE(f.c[1].storage.reads.empty());
  const piece_read what = f.c[1].storage.reads.front();
  f.c[1].storage.reads.clear();
  f.c[1]->snapshot_read_done(what, failure(errc::snapshot_damaged, "a bad sector"));
  CHECK(f.c[1].observer.events.size() == 1);
  f.c[1].keep_reads = false;
  f.c.tick(60);
  CHECK(f.c[1].observer.events.size() == 1);
  CHECK(f.c[3].value("/k/39") == "v");
}

TEST_CASE("a transfer goes on with its file, however many newer snapshots are taken meanwhile") {
  one_far_behind f;
  f.c[3].keep_pieces = true;
  f.bring_back();
  REQUIRE_FALSE(f.c[3].storage.pieces.empty());
  for (int i = 0; i < 3; ++i) {
    put(f.c, 1, 40 + 10 * i, 50 + 10 * i);
    (void)snapshot_of(f.c[1]);
    CHECK(f.c[1].storage.snapshots->store().all().size() == 1);
  }
  f.c[3].keep_pieces = false;
  f.c.tick(20);
  REQUIRE(f.c[3].observer.installed.size() == 1);
  CHECK(f.c[3].observer.installed[0] == f.at);
  CHECK(f.c[3].value("/k/69") == "v");
  CHECK(f.c[1].observer.events.empty());
}

// Seeds 1344503 and 1556927 of the simulation: under a limit of bytes per tick each of six followers waited
// for its turn, only to find that the file for which it waited had been removed long ago.
TEST_CASE("who waits for its turn while newer snapshots replace the one it waits for is sent the newest") {
  two_far_behind f([](group_options& o) {
    manual(o);
    o.snapshots.transfer.piece_bytes = 200;
    o.snapshots.transfer.bytes_per_tick = 8;
  });
  f.bring_back(9);
  for (int i = 0; i < 3; ++i) {
    put(f.c, 1, 40 + i, 41 + i);
    f.at = snapshot_of(f.c[1]);
  }
  f.c.tick(1500);
  for (const std::uint64_t id : {4, 5}) {
    REQUIRE(f.c[id].observer.installed.size() == 1);
    CHECK(f.c[id].value("/k/42") == "v");
  }
  CHECK((f.c[4].observer.installed[0] == f.at || f.c[5].observer.installed[0] == f.at));
  CHECK(f.c[1].observer.events.empty());
}

TEST_CASE("a snapshot that can't be read is given up for all who are sent it, and another is made for all") {
  two_far_behind f(manual);
  f.c[1].keep_reads = true;
  f.bring_back(12);
  std::deque<piece_read>& reads = f.c[1].storage.reads;
  REQUIRE(reads.size() >= 2);
  for (; !reads.empty(); reads.pop_front())
    f.c[1]->snapshot_read_done(reads.front(), failure(errc::snapshot_damaged, "a bad sector"));
  CHECK(f.c[1].observer.events.size() == 1);
  f.c[1].keep_reads = false;
  f.c.tick(60);
  CHECK(f.c[1].observer.events.size() == 1);
  for (const std::uint64_t id : {4, 5}) CHECK(f.c[id].value("/k/39") == "v");
}

TEST_CASE("a leader whose snapshot was damaged after it was made finds it out and makes another") {
  one_far_behind f;
  small_file_system& files = *f.c[1].storage.files;
  auto file = files.open_file(f.c[1].storage.snapshots->store().newest()->path, open_mode::existing);
  REQUIRE(file);
  char byte = 0;
  REQUIRE(files.read(*file, 200, {&byte, 1}));
  const char turned = static_cast<char>(byte ^ 4);
  const std::string_view bad(&turned, 1);
  REQUIRE_FALSE(files.write(*file, 200, {&bad, 1}));
  f.bring_back(100);
  CHECK(f.c[3].value("/k/39") == "v");
  // The new one has the same name, so a read that was under way may speak against it once more.
  CHECK_FALSE(f.c[1].observer.events.empty());
  CHECK(f.c[1].observer.events.size() < 4);
  for (const failure& found : f.c[1].observer.events) CHECK(found.code == errc::snapshot_damaged);
  CHECK(f.c[3].observer.events.size() < 3);
}

TEST_CASE("the leader that names a follower again and again doesn't begin its transfer from the start") {
  one_far_behind f;
  int first_pieces = 0;
  std::uint64_t most = 0;
  f.c[3].keep_pieces = true;
  f.c.lost = [&](const message& m) {
    if (const auto* p = std::get_if<snapshot_piece>(&m.body)) {
      first_pieces += p->offset == 0 ? 1 : 0;
      most = std::max(most, p->offset);
    }
    return false;
  };
  for (int i = 0; i < 60 && f.c[3].observer.installed.empty(); ++i) {
    f.c.tick(4);  // several election timeouts in all
    f.c[3].write_piece();
  }
  CHECK(f.c[3].observer.installed.size() == 1);
  CHECK(most > 0);
  CHECK(first_pieces <= 2);
}

TEST_CASE("a newer snapshot is sent from its beginning, whatever the follower has of the older one") {
  const snapshot_file older{{term_t(1), log_index(5)}, 1, 300}, newer{{term_t(1), log_index(9)}, 2, 300};
  snapshot_transfer_options o;
  o.piece_bytes = 100;
  outgoing_snapshots out(o);
  out.start(node_id(3), older, 0);
  // An answer to an earlier transfer comes before anything is read for this one.
  CHECK_FALSE(out.answered(node_id(3), {older.at, older.digest, 200, false}, 1));
  out.renew(newer);
  const std::vector<piece_read> reads = out.reads();
  REQUIRE(reads.size() == 1);
  CHECK(reads[0].file == newer);
  CHECK(reads[0].offset == 0);
}
