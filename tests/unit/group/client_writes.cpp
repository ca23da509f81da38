// A client's writes keep their order, and do not count as the load of a host application.
#include <doctest/doctest.h>

#include <cstdint>
#include <deque>
#include <memory>
#include <ostream>
#include <string>
#include <vector>

#include "confman/transaction.hpp"
#include "unit/group/mixed_cluster.hpp"
#include "unit/group/operations.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

// Makes a client's writes of one key. Each puts its own sequence number.
class ordered_writer {
 public:
  template <class Cluster>
  ordered_writer(Cluster& c, std::uint64_t at) {
    test_write w(session_opening());
    require_done(c, at, w, 2);
    session_ = w.result.revision;
  }
  test_write& write(driven& at, std::uint64_t sequence, std::uint64_t after) {
    transaction t;
    const std::string value = std::to_string(sequence), items = t.put("/k", value).encoded();
    command_view c;
    c.kind = as_transaction ? command_kind::transaction : command_kind::put;
    c.key = as_transaction ? "" : "/k";
    c.value = as_transaction ? items : value;
    c.author = at.options.raft.self;
    c.session = session_;
    c.sequence = sequence;
    c.acknowledged = acknowledged;
    test_write& w = writes_.emplace_back();
    w.command = encode(c);
    w.repeatable = w.client = true;
    w.after = after;
    at->submit(w);
    return w;
  }

  bool as_transaction = false;
  std::uint64_t acknowledged = 1;

 private:
  std::uint64_t session_ = 0;
  std::deque<test_write> writes_;
};

// Writes at one member in each `every` ticks of 10 ms, for 300 ms.
template <class Cluster>
void write_steadily(Cluster& c, std::uint64_t at, bool client, int every = 2, command_view command = {}) {
  if (command.kind == command_kind::put) command.key = "/load";
  command.author = node_id(at);
  for (int t = 0; t < 30; t += every) {
    test_write w(command);
    w.client = client;
    submit_and_tick(c, at, w, every);
    REQUIRE(w.completions == 1);
  }
}

template <class Cluster>
int members_with_busy_hosts(Cluster& c) {
  int count = 0;
  for (std::uint64_t id = 1; id <= 3; ++id) count += c[id]->hosts_write() ? 1 : 0;
  return count;
}

}  // namespace

TEST_CASE("ordered writes: a write needs its predecessor in the leader's log, applied or acknowledged") {
  for (const std::uint64_t at : {1u, 2u}) {
    CAPTURE(at);
    elected_cluster c;
    ordered_writer client(c, at);
    const log_index before = c[1]->core().log().last_index();
    const test_write& too_early = client.write(c[at], 2, 1);
    c.settle();
    CHECK(too_early.ended_with(errc::busy));
    CHECK(c[1]->core().log().last_index() == before);

    std::vector<const test_write*> pipelined;
    for (std::uint64_t n = 1; n <= 20; ++n) pipelined.push_back(&client.write(c[at], n, n - 1));
    c.round();
    CHECK(c[1]->core().log().last_index() == before + 20);
    c.settle();
    for (const test_write* w : pipelined) CHECK(w->ended_with({}));
    const test_write& after_applied = client.write(c[3], 21, 20);
    c.settle();
    CHECK(after_applied.ended_with({}));

    client.acknowledged = 23;  // The client has given up write 22.
    const test_write& after_acknowledged = client.write(c[at], 23, 22);
    c.settle();
    CHECK(after_acknowledged.ended_with({}));
    CHECK(c[1].value("/k") == "23");
  }
}

TEST_CASE("ordered writes: a write does not overtake a predecessor that was lost on the way") {
  elected_cluster c;
  ordered_writer client(c, 2);
  const test_write& first = client.write(c[2], 1, 0);
  CHECK(c[2].take<extended_forward_request>(1).size() == 1);
  const test_write& second = client.write(c[2], 2, 1);
  c.settle();
  CHECK(second.ended_with(errc::busy));
  c[2]->unreachable(node_id(1));
  const test_write& again = client.write(c[2], 2, 1);
  c.tick(4);
  CHECK(first.ended_with({}));
  CHECK(again.ended_with({}));
  CHECK(c[1].value("/k") == "2");
}

TEST_CASE("ordered writes: the group's own retries after a failover keep the order") {
  elected_cluster c;
  ordered_writer client(c, 3);
  c.lost = [](const message& m) { return m.from == node_id(1); };
  std::vector<const test_write*> all;
  for (std::uint64_t n = 1; n <= 5; ++n) all.push_back(&client.write(c[3], n, n - 1));
  c.settle();
  c.elect(2);
  c.tick(4);
  for (const test_write* w : all) CHECK(w->ended_with({}));
  CHECK(c[2].value("/k") == "5");
  CHECK(c[2].map.get("/k")->key_version() == 5);
}

TEST_CASE("ordered writes: a new leader decides only after it has applied an entry of its term") {
  elected_cluster c;
  ordered_writer client(c, 1);
  c.lost = [](const message& m) { return m.to == node_id(1); };
  const test_write& first = client.write(c[1], 1, 0);
  c.settle();
  c.lost = [](const message& m) { return touches(m, 1) || std::holds_alternative<append_ok>(m.body); };
  c.elect(2);
  REQUIRE(c[2]->core().role() == role::leader);
  const test_write &second = client.write(c[2], 2, 1), &orphan = client.write(c[3], 9, 8);
  c.settle();
  CHECK((second.waits() && orphan.waits()));
  heal_and_tick(c, 10);
  CHECK(first.ended_with({}));
  CHECK(second.ended_with({}));
  CHECK(orphan.ended_with(errc::busy));
  CHECK(c[2].value("/k") == "2");
}

TEST_CASE("ordered writes: a write waits behind a predecessor that waits for a newer format") {
  for (const std::uint64_t at : {1u, 2u}) {
    CAPTURE(at);
    driven_cluster c(3);
    c.isolate(3);
    c.elect(1);
    ordered_writer client(c, at);
    client.as_transaction = true;
    const test_write& first = client.write(c[at], 1, 0);
    client.as_transaction = false;
    const test_write& second = client.write(c[at], 2, 1);
    c.tick(2);
    CHECK((first.waits() && second.waits()));
    heal_and_tick(c, 10);
    CHECK(first.ended_with({}));
    CHECK(second.ended_with({}));
    CHECK(c[1].value("/k") == "2");
  }
}

TEST_CASE("ordered writes: a 0.2.0 leader gets a client's writes, but none with a predecessor") {
  for (const auto link : {mixed_cluster::link::tcp, mixed_cluster::link::custom}) {
    mixed_cluster c(3, 0, 2, link);
    const std::uint64_t leader = c.leader(), upgraded = leader % 3 + 1;
    c.upgrade(upgraded, 3);
    c.tick(10);
    ordered_writer client(c, upgraded);
    const test_write &first = client.write(c[upgraded], 1, 0), &second = client.write(c[upgraded], 2, 1);
    c.tick(5);
    CHECK(first.ended_with({}));
    CHECK(second.ended_with(errc::format_unsupported));
    CHECK(second.why.find("0.3.0") != std::string::npos);
    CHECK(c[leader].value("/k") == "1");
    CHECK(c.rejected == 0);
  }
}

TEST_CASE("ordered writes: a custom transport still sends them after it has lost its connection") {
  peer_formats formats;
  formats.start(cluster_id(7));
  message beat{cluster_id(7),
               group_id(1),
               node_id(2),
               node_id(1),
               {},
               term_t(4),
               heartbeat{{}, std::uint64_t{3} << 56}};
  formats.received(beat);
  formats.unreachable(node_id(2));
  message write{
      cluster_id(7), group_id(1), node_id(1), node_id(2), {}, term_t(4), extended_forward_request{}};
  CHECK(formats.sending(write));
  write.term = term_t(5);
  CHECK_FALSE(formats.sending(write));
}

TEST_CASE("host activity: a host's steady writes reach every member, and count for one second") {
  for (const std::uint64_t at : {1u, 2u}) {
    CAPTURE(at);
    elected_cluster c;
    write_steadily(c, at, true, 1);
    write_steadily(c, at, false, 5);
    CHECK(members_with_busy_hosts(c) == 0);
    write_steadily(c, at, false);
    CHECK(members_with_busy_hosts(c) == 3);
    c.tick(80);
    CHECK(members_with_busy_hosts(c) == 3);
    c.tick(25);
    CHECK(members_with_busy_hosts(c) == 0);
  }
}

TEST_CASE("host activity: the upkeep of locks and leases does not count, but other transactions do") {
  elected_cluster c;
  c.tick(5);
  transaction of_lock, of_application;
  const std::string lease = pack_numbers({99}), place = of_lock.owned_by(99).put("/lock/1", "").encoded();
  const std::string plain = of_application.put("/a", "").encoded();
  write_steadily(c, 2, false, 1, {command_kind::live_end, {}, lease, 0, 0, {}});
  write_steadily(c, 2, false, 1, transaction_command(place));
  CHECK(members_with_busy_hosts(c) == 0);
  write_steadily(c, 2, false, 1, transaction_command(plain));
  CHECK(members_with_busy_hosts(c) == 3);
}

TEST_CASE("host activity: all writes through a 0.2.0 member count, whoever leads") {
  mixed_cluster c(3, 0, 2);
  const std::uint64_t old = c.leader(), a = old % 3 + 1, b = a % 3 + 1;
  c.start(a, 3);
  c.start(b, 3);
  c.tick(10);
  write_steadily(c, a, true);
  CHECK_FALSE(c[a]->hosts_write());
  write_steadily(c, old, true);
  CHECK(c[a]->hosts_write());
  c.stop(old);
  c.tick(150);
  c.start(old, 2);
  c.tick(10);
  REQUIRE(c.leader() != old);
  CHECK_FALSE(c[a]->hosts_write());
  write_steadily(c, old, true);
  CHECK((c[a]->hosts_write() && c[b]->hosts_write()));
}
