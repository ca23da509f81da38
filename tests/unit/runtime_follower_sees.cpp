// A write that is completed on a follower can be read there.
#include <doctest/doctest.h>

#include <string>

#include "runtime_group.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

// The leader's news of what is committed don't reach node 2 for now; its answers do.
void keep_in_the_dark(driven_cluster& c) {
  c.lost = [](const message& m) {
    return m.to == node_id(2) &&
           (std::holds_alternative<commit_notice>(m.body) || std::holds_alternative<heartbeat>(m.body) ||
            std::holds_alternative<append_request>(m.body));
  };
}

}  // namespace

TEST_CASE("a write on a follower completes when its own readers see it") {
  driven_cluster c(3);
  c.elect(1);
  c.tick(3);
  for (int i = 0; i < 20; ++i) {
    test_write w("/a", std::to_string(i));
    std::optional<std::string> seen;
    w.on_complete = [&] { seen = c[2].value("/a"); };
    c[2]->submit(w);
    c.settle();
    CHECK(w.ended_with({}));
    CHECK(seen == std::to_string(i));
  }
}

TEST_CASE("without a tick: the leader tells at once what is committed") {
  driven_cluster c(3);
  c.elect(1);
  c.tick(3);
  test_write w("/a", "1");
  c[2]->submit(w);
  int rounds = 0;
  while (w.waits() && rounds < 20) c.round(), ++rounds;
  CHECK(w.ended_with({}));
  CHECK(rounds <= 6);  // request, append, acknowledgement, notice
}

TEST_CASE("a comparison that failed completes when the write it lost against is visible") {
  driven_cluster c(3);
  c.elect(1);
  c.tick(3);
  keep_in_the_dark(c);
  test_write first("/a", "1"), second;
  c[1]->submit(first);
  command_view compare;
  compare.kind = command_kind::put;
  compare.key = "/a";
  compare.value = "2";
  compare.expected_revision = 0;
  second.command = encode(compare);
  c[2]->submit(second);
  c.settle();
  CHECK(first.ended_with({}));
  CHECK(second.waits());
  CHECK(c[2]->waiting_writes() == 1);
  c.lost = nullptr;
  c.tick(6);
  CHECK(second.completions == 1);
  CHECK(c[2].value("/a"));
}

TEST_CASE("what the leader has answered is told at the deadline, when cancelled and at the end") {
  for (const int how : {0, 1, 2, 3}) {
    driven_cluster c(3);
    c.elect(1);
    c.tick(3);
    keep_in_the_dark(c);
    test_write w("/a", "1", 17);
    w.deadline = c[2]->now() + 5;
    c[2]->submit(w);
    c.settle();
    REQUIRE(w.waits());
    if (how == 0) c[2].tick(8);
    if (how == 1) c[2]->cancel(17, std::make_error_code(std::errc::operation_canceled));
    if (how == 2) c[2]->stop();
    if (how == 3) c[2]->unreachable(node_id(1)), c[2]->stop();
    CAPTURE(how);
    CHECK(w.ended_with({}));
    CHECK(w.result.at.index > log_index{});
  }
}
