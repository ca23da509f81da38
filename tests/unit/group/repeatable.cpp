// Writes that may be passed on again (they carry a session and a number), and the numbers of a session.
#include <doctest/doctest.h>

#include <string>

#include "confman/api/node/client_session.hpp"
#include "unit/group/operations.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

std::uint64_t open_session(driven_cluster& c, std::uint64_t node) {
  test_write open(session_opening());
  c.submit_and_settle(node, open);
  REQUIRE(open.ended_with({}));
  return open.result.revision;
}
// A write of a session, which the group may repeat.
struct once_write {
  once_write(std::uint64_t session, std::uint64_t sequence, std::string_view key, std::string_view value) {
    command_view command;
    command.key = key;
    command.value = value;
    command.session = session;
    command.sequence = sequence;
    command.acknowledged = 1;
    operation.command = encode(command);
    operation.repeatable = true;
  }
  test_write operation;
};
// How many entries of a node's log carry this value.
std::ptrdiff_t entries_with(driven& d, std::string_view value) {
  return std::ranges::count(commands_in(d), value, &command_view::value);
}

}  // namespace

TEST_CASE("a repeatable write whose forward got lost with the connection is sent again, and has one effect") {
  elected_cluster c;
  const std::uint64_t session = open_session(c, 1);
  c.lost = is_forward;
  once_write w(session, 1, "/a", "once");
  c.submit_and_settle(2, w.operation);
  c[2]->unreachable(node_id(1));
  CHECK(w.operation.waits());
  heal_and_tick(c, 5);
  CHECK(w.operation.ended_with({}));
  CHECK(c[3].value("/a") == "once");
  CHECK(entries_with(c[1], "once") == 1);
}

TEST_CASE("a repeatable write whose answer got lost is answered as at first") {
  elected_cluster c;
  const std::uint64_t session = open_session(c, 1);
  c.lost = is_answer;
  once_write w(session, 1, "/a", "once");
  c.submit_and_settle(2, w.operation);
  const std::uint64_t revision = c[1].map.get("/a")->modify_revision();
  c[2]->unreachable(node_id(1));
  CHECK(w.operation.waits());
  heal_and_tick(c, 5);
  CHECK(w.operation.ended_with({}));
  CHECK(w.operation.result.revision == revision);
  CHECK(c[1].map.get("/a")->modify_revision() == revision);
  CHECK(entries_with(c[1], "once") == 2);
}

TEST_CASE("retry duplicates: a repeatable write goes over to the next leader, with one effect") {
  for (const bool reached : {false, true}) {
    CAPTURE(reached);
    led_by_one c;
    const std::uint64_t session = open_session(c, 1);
    // It reaches the log of the others, or not; the answer never comes back.
    c.lost = [&](const message& m) { return (reached ? is_answer(m) : is_forward(m)); };
    once_write w(session, 1, "/a", "once");
    c.submit_and_settle(2, w.operation);
    c.isolate(1);
    c.elect(3);
    c.tick(3);
    CHECK(w.operation.ended_with({}));
    heal_and_tick(c, 12);
    for (std::uint64_t id = 1; id <= 3; ++id) CHECK(c[id].value("/a") == "once");
    CHECK(c[2].map.get("/a")->modify_revision() == w.operation.result.revision);
    CHECK(w.operation.completions == 1);
  }
}

TEST_CASE("a repeatable write in the log of a deposed leader is passed on to the new one") {
  led_by_one c;
  const std::uint64_t session = open_session(c, 1);
  c.isolate(1);
  once_write w(session, 1, "/a", "once");
  c.submit_and_settle(1, w.operation);
  c.elect(2);
  test_write other("/b", "2");
  c.submit_and_settle(2, other);
  heal_and_tick(c, 20);
  CHECK(w.operation.ended_with({}));
  CHECK(c[3].value("/a") == "once");
  CHECK(entries_with(c[2], "once") == 1);
}

TEST_CASE("the deadline ends a repeatable write too: unknown if it was ever sent, no_leader if not") {
  elected_cluster c;
  const std::uint64_t session = open_session(c, 1);
  c.lost = is_forward;
  once_write sent(session, 1, "/a", "1");
  sent.operation.deadline = c[2]->now() + 8;
  c.submit_and_settle(2, sent.operation);
  c[2]->unreachable(node_id(1));
  CHECK(sent.operation.waits());
  once_write kept(session, 2, "/b", "2");
  kept.operation.deadline = c[2]->now() + 8;
  c[2]->submit(kept.operation);
  c.lost = [](const message&) { return true; };
  c.tick(14);
  CHECK(sent.operation.ended_with(errc::outcome_unknown));
  CHECK(kept.operation.ended_with(errc::no_leader));
}

TEST_CASE("a write in doubt is never said to be certainly not applied: busy, not_leader or stop") {
  led_by_one c([](group_options& o) {
    if (o.raft.self == node_id(3)) o.raft.max_uncommitted_bytes = 1;
  });
  const std::uint64_t session = open_session(c, 1);
  c.lost = is_answer;
  once_write for_busy(session, 1, "/a", "1"), for_stop(session, 2, "/b", "2");
  c[3]->submit(for_busy.operation);
  c[2]->submit(for_stop.operation);
  c.settle();
  CHECK(c[1].value("/a") == "1");  // they are applied, which nobody was told
  CHECK(c[1].value("/b") == "2");
  c.lost = [](const message& m) { return touches(m, 1) || touches(m, 2); };
  c[2]->unreachable(node_id(1));
  c[3]->unreachable(node_id(1));
  CHECK(for_stop.operation.waits());
  c[2]->stop();
  CHECK(for_stop.operation.ended_with(errc::outcome_unknown));
  CHECK(for_busy.operation.waits());
  heal_and_tick(c, 4);  // the leader is heard again, and this one is passed to it once more
  CHECK(for_busy.operation.ended_with({}));
  CHECK(c[1].map.get("/a")->key_version() == 1);
}

TEST_CASE("a leader without room answers busy, which ends a repeatable write that was never sent before") {
  elected_cluster c([](group_options& o) { o.raft.max_uncommitted_bytes = 300; });
  const std::uint64_t session = open_session(c, 1);
  test_write fills("/fills", std::string(400, 'x'));
  c.lost = [](const message& m) { return std::holds_alternative<append_request>(m.body); };
  c[1]->submit(fills);
  once_write w(session, 1, "/a", "1");
  c.submit_and_settle(2, w.operation);
  CHECK(w.operation.ended_with(errc::busy));
  heal_and_tick(c, 6);
  CHECK_FALSE(c[1].value("/a"));
}

TEST_CASE("a write that neither a session nor the log can tell is sent once, whatever becomes of it") {
  elected_cluster c;
  c.lost = is_forward;
  test_write w("/a", "1");
  c.submit_and_settle(2, w);
  CHECK(w.waits());
  c[2]->unreachable(node_id(1));
  CHECK(w.ended_with(errc::outcome_unknown));
  heal_and_tick(c, 12);
  CHECK_FALSE(c[1].value("/a"));
}

TEST_CASE("a session numbers its writes and says which answers have arrived") {
  client_session s(9);
  CHECK(s.id() == 9);
  const once a = s.begin(), b = s.begin(), c = s.begin();
  CHECK(a.session == 9);
  CHECK(a.sequence == 1);
  CHECK(a.acknowledged == 1);
  CHECK(c.sequence == 3);
  CHECK(c.acknowledged == 1);
  s.end(b);
  CHECK(s.begin().acknowledged == 1);
  s.end(a);
  const once e = s.begin();
  CHECK(e.sequence == 5);
  CHECK(e.acknowledged == 3);
  s.end(e);
  s.end(e);
  CHECK(s.begin().acknowledged == 3);
  CHECK(a.acknowledged <= a.sequence);
}
