// A write that is completed on a follower can be read there.
#include <doctest/doctest.h>

#include <array>
#include <cstdint>
#include <string>

#include "unit/group/group.hpp"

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

enum class ending : std::uint8_t { deadline, cancellation, stop, stop_without_leader };
constexpr std::array endings{ending::deadline, ending::cancellation, ending::stop,
                             ending::stop_without_leader};

// Submits the write to a follower that gets the leader's answer but not the entry, and then ends the wait.
void end_before_it_is_applied(test_write& write, ending how) {
  led_by_one c;
  keep_in_the_dark(c);
  write.deadline = c[2]->now() + 5;
  c.submit_and_settle(2, write);
  REQUIRE(write.waits());
  if (how == ending::deadline) c[2].tick(8);
  if (how == ending::cancellation)
    c[2]->cancel(write.id, std::make_error_code(std::errc::operation_canceled));
  if (how == ending::stop_without_leader) c[2]->unreachable(node_id(1));
  if (how == ending::stop || how == ending::stop_without_leader) c[2]->stop();
  REQUIRE_FALSE(c[2].value("/a"));
}

}  // namespace

TEST_CASE("a write on a follower completes when its own readers see it") {
  led_by_one c;
  for (int i = 0; i < 20; ++i) {
    test_write w("/a", std::to_string(i));
    std::optional<std::string> seen;
    w.on_complete = [&] { seen = c[2].value("/a"); };
    c.submit_and_settle(2, w);
    CHECK(w.ended_with({}));
    CHECK(seen == std::to_string(i));
  }
}

TEST_CASE("without a tick: the leader tells at once what is committed") {
  led_by_one c;
  test_write w("/a", "1");
  c[2]->submit(w);
  int rounds = 0;
  while (w.waits() && rounds < 20) c.round(), ++rounds;
  CHECK(w.ended_with({}));
  CHECK(rounds <= 6);  // request, append, acknowledgement, notice
}

TEST_CASE("a comparison that failed completes when the write it lost against is visible") {
  led_by_one c;
  keep_in_the_dark(c);
  test_write first("/a", "1"), second;
  c[1]->submit(first);
  command_view compare;
  compare.kind = command_kind::put;
  compare.key = "/a";
  compare.value = "2";
  compare.expected_revision = 0;
  second.command = encode(compare);
  c.submit_and_settle(2, second);
  CHECK(first.ended_with({}));
  CHECK(second.waits());
  CHECK(c[2]->waiting_writes() == 1);
  c.lost = nullptr;
  c.tick(6);
  CHECK(second.completions == 1);
  CHECK(c[2].value("/a"));
}

TEST_CASE("a write that ends before its follower has applied it does not report the leader's answer") {
  command_view failing;
  failing.kind = command_kind::compare_exchange;
  failing.key = "/a";
  failing.value = "1";
  failing.expected_revision = 1000;
  for (const ending how : endings) {
    for (const bool fails : {false, true}) {
      CAPTURE(how);
      CAPTURE(fails);
      test_write w("/a", "1", 17);
      if (fails) w.command = encode(failing);
      end_before_it_is_applied(w, how);
      CHECK(w.ended_with(how == ending::cancellation ? std::make_error_code(std::errc::operation_canceled)
                                                     : make_error_code(errc::outcome_unknown)));
    }
  }
}
