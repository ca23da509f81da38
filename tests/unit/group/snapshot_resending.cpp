// Tests that needless copies of a snapshot's pieces do not cause further copies.
#include <doctest/doctest.h>

#include <cstdint>
#include <vector>

#include "confman/detail/group/snapshot_transfer.hpp"

namespace confman::detail {
namespace {

// A leader that sends a file in pieces of 10 bytes, four at a time.
struct resending_leader {
  using offsets = std::vector<std::uint64_t>;

  resending_leader() { out.start(to, file, 0); }

  offsets send() {
    offsets sent;
    for (const piece_read& each : out.reads()) {
      (void)out.read(each, shared_bytes::copy("0123456789"));
      sent.push_back(each.offset);
    }
    return sent;
  }
  offsets send_after_answer(std::uint64_t next) {
    (void)out.answered(to, {file.at, file.digest, next, false}, 51);
    return send();
  }

  const node_id to{2};
  const snapshot_file file{{term_t(1), log_index(5)}, 77, 500};
  outgoing_snapshots out{{.piece_bytes = 10, .window = 4}};
};

TEST_CASE_FIXTURE(resending_leader, "snapshot transfer: a late first answer repeats only the first piece") {
  CHECK(send() == offsets{0});
  CHECK(out.tick(50).empty());
  CHECK(send() == offsets{0});
  CHECK(send_after_answer(10) == offsets{10, 20, 30, 40});
  CHECK(send_after_answer(10).empty());
}

TEST_CASE_FIXTURE(resending_leader, "snapshot transfer: a needlessly resent window is the only one") {
  CHECK(send() == offsets{0});
  CHECK(send_after_answer(10) == offsets{10, 20, 30, 40});
  CHECK(send_after_answer(10) == offsets{10, 20, 30, 40});
  CHECK(send_after_answer(50) == offsets{50, 60, 70, 80});
  for (int copy = 0; copy < 4; ++copy) CHECK(send_after_answer(50).empty());
  // A later loss is still noticed.
  CHECK(send_after_answer(60) == offsets{90});
  CHECK(send_after_answer(60) == offsets{60, 70, 80, 90});
}

TEST_CASE_FIXTURE(resending_leader, "snapshot transfer: a slow follower gets its window again only once") {
  CHECK(send() == offsets{0});
  CHECK(send_after_answer(10) == offsets{10, 20, 30, 40});
  CHECK(out.tick(101).empty());
  CHECK(send() == offsets{10});
  CHECK(send_after_answer(20) == offsets{20, 30, 40, 50});
  SUBCASE("the copies were needless") {
    CHECK(send_after_answer(50) == offsets{60, 70, 80});
    CHECK(send_after_answer(50).empty());
  }
  SUBCASE("a loss after the timeout is noticed") {
    CHECK(send_after_answer(20) == offsets{20, 30, 40, 50});
  }
}

TEST_CASE_FIXTURE(resending_leader, "snapshot transfer: a large file begins with a quarter of the window") {
  out = outgoing_snapshots({.piece_bytes = 10, .window = 8});
  out.start(to, file, 0);
  CHECK(send() == offsets{0, 10});
  SUBCASE("the follower keeps both pieces") {
    CHECK(send_after_answer(10) == offsets{20, 30, 40, 50, 60, 70, 80});
    CHECK(send_after_answer(20) == offsets{90});
  }
  SUBCASE("the follower drops the second piece") {
    CHECK(send_after_answer(10).front() == 20);
    CHECK(send_after_answer(10) == offsets{10, 20, 30, 40, 50, 60, 70, 80});
  }
  SUBCASE("the follower resumes elsewhere") {
    CHECK(send_after_answer(450) == offsets{450, 460, 470, 480, 490});
    CHECK(send_after_answer(450).empty());
  }
  SUBCASE("a silent follower is asked with one piece") {
    CHECK(out.tick(50).empty());
    CHECK(send() == offsets{0});
  }
}

TEST_CASE("snapshot transfer: a follower keeps the pieces that arrive during its first write") {
  const snapshot_file file{{term_t(1), log_index(5)}, 77, 500};
  incoming_snapshot in;
  const auto accept = [&](std::uint64_t offset) {
    return in.accept(node_id(1), {file.at, file.digest, file.bytes, offset, shared_bytes::copy("0123456789")},
                     log_index());
  };
  CHECK(accept(0).write.has_value());
  CHECK_FALSE(accept(10).write.has_value());
  CHECK(in.written({file, 10, false}).write.value_or(piece_write()).offset == 10);
}

}  // namespace
}  // namespace confman::detail
