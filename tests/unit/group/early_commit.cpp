// Members complete writes and reads on a follower in one round trip (docs/internals/early-commit.md).
#include <doctest/doctest.h>

#include <chrono>

#include "unit/group/mixed_cluster.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

// Node 1 leads three voters. Each message takes `one_way`, and a sync takes no time.
struct distant_cluster {
  explicit distant_cluster(std::chrono::microseconds delay,
                           const std::function<void(group_options&)>& change = {})
      : c(change), one_way(delay) {}

  // Returns the number of one-way trips until the operation completes.
  template <class Operation>
  int hops_of(std::uint64_t at, Operation& operation) {
    c[at]->submit(operation);
    int hops = 0;
    for (c[at].settle(); operation.waits() && hops < 10; c[at].settle()) {
      for (const std::uint64_t id : {1u, 2u, 3u}) c[id].observer.time += one_way;
      c.round();
      ++hops;
    }
    REQUIRE(operation.ended_with({}));
    return hops;
  }
  // Returns a write through node 2.
  [[nodiscard]] test_write write(command_view command) {
    command.author = node_id(2);
    command.timestamp = ++writes;
    return test_write(command);
  }
  [[nodiscard]] test_write put(std::string_view key, std::string_view value) {
    command_view command;
    command.key = key;
    command.value = value;
    return write(command);
  }
  int hops_of_put() {
    test_write w = put("/k", "v");
    const int hops = hops_of(2, w);
    c.settle();
    return hops;
  }
  void measure() {
    for (unsigned i = 0; i < round_trip_meter::samples_needed; ++i) REQUIRE(hops_of_put() == 4);
  }

  elected_cluster c;
  std::chrono::microseconds one_way;
  std::int64_t writes = 0;
};

constexpr std::chrono::microseconds long_link{600}, short_link{400};

}  // namespace

TEST_CASE("early commit: over a long link, a follower's write takes one round trip") {
  distant_cluster d(long_link);
  d.measure();
  test_write w = d.put("/k", "early");
  CHECK(d.hops_of(2, w) == 2);
  CHECK(w.result.at.index == d.c[1]->core().log().last_index());
  CHECK(d.c[2].value("/k") == "early");
  CHECK(d.c[1].value("/k") == "v");
  // A lock's next holder may wait on the other follower.
  d.c[3].settle();
  CHECK(d.c[3].value("/k") == "early");

  // The leader misses both acknowledgements, but its linearizable read still sees the write.
  d.c[2].transport.sent.clear();
  d.c[3].transport.sent.clear();
  test_read r;
  r.deadline = d.c[1]->now() + 10;
  d.c.submit_and_settle(1, r);
  CHECK(r.waits());
  d.c.tick(4);  // The next heartbeat makes the leader ask again.
  CHECK(r.ended_with({}));
  CHECK(d.c[1].value("/k") == "early");
  CHECK(w.completions == 1);
  CHECK(d.c[2]->waiting_writes() == 0);
}

TEST_CASE("early commit: one short round trip turns it off, until the leader changes") {
  distant_cluster d(long_link);
  d.measure();
  d.one_way = short_link;
  CHECK(d.hops_of_put() == 2);
  d.one_way = long_link;
  for (unsigned i = 0; i < 2 * round_trip_meter::samples_needed; ++i) CHECK(d.hops_of_put() == 4);
  d.c.elect(3);
  REQUIRE(d.c[3]->core().role() == role::leader);
  d.measure();
  CHECK(d.hops_of_put() == 2);
}

TEST_CASE("early commit: large writes do not make a link count as long") {
  distant_cluster d(long_link);
  for (unsigned i = 0; i < 2 * round_trip_meter::samples_needed; ++i) {
    test_write w = d.put("/k", std::string(100'000, 'v'));
    CHECK(d.hops_of(2, w) == 4);
    d.c.settle();
  }
}

TEST_CASE("early commit: writes and reads on a follower take one round trip while the third voter is down") {
  distant_cluster d(long_link);
  d.c.isolate(3);
  test_read first, second;
  CHECK(d.hops_of(2, first) == 2);
  d.measure();
  test_write w = d.put("/k", "early");
  CHECK(d.hops_of(2, w) == 2);
  d.c[2].transport.sent.clear();  // The leader's commit index stays behind.
  CHECK(d.hops_of(2, second) == 2);
}

TEST_CASE("early commit: a write completes from the log if the notice is lost") {
  distant_cluster d(long_link);
  d.measure();
  d.c.lost = [](const message& m) { return std::holds_alternative<durable_notice>(m.body) || is_answer(m); };
  CHECK(d.hops_of_put() == 4);
}

TEST_CASE("trap: a put finds the room that an erase has made, although the leader applies the erase later") {
  distant_cluster d(long_link, [](group_options& o) { o.max_state_bytes = 15'000; });
  d.measure();
  const std::string value(10'000, 'v');
  command_view erase;
  erase.kind = command_kind::erase;
  erase.key = "/first";
  test_write first = d.put("/first", value), erased = d.write(erase), second = d.put("/second", value);
  d.hops_of(2, first);
  d.c.settle();
  CHECK(d.hops_of(2, erased) == 2);
  CHECK(d.hops_of(2, second) == 2);  // It arrives together with the acknowledgement of the erase.
}

TEST_CASE("trap: a session that only followers have applied keeps the order of its writes") {
  distant_cluster d(long_link);
  d.measure();
  test_write opened = d.write(session_opening());
  REQUIRE(d.hops_of(2, opened) == 2);
  command_view command;
  command.key = "/k";
  command.session = opened.result.revision;
  command.sequence = 2;
  command.acknowledged = 1;
  test_write second = d.write(command);
  second.after = 1;
  d.c.submit_and_settle(1, second);
  CHECK(second.ended_with(errc::busy));
}

TEST_CASE("early commit: members of release 0.2.0 lead, follow and return beside members that use it") {
  for (const auto link : {mixed_cluster::link::tcp, mixed_cluster::link::custom}) {
    mixed_cluster c(3, 0, 2, link);
    const auto write_through_all = [&c] {
      c.tick(30);
      (void)c.leader();
      for (const std::uint64_t id : {1u, 2u, 3u}) {
        const std::string value = std::to_string(c[id]->now());
        command_view command;
        command.key = "/k";
        command.value = value;
        command.author = node_id(id);
        CHECK_FALSE(c.write(id, command));
      }
      c.check_equal();
    };
    for (const std::uint64_t id : {1u, 2u, 3u}) {
      c[id].options.early_commit_round_trip = {};
      link == mixed_cluster::link::tcp ? c.start(id, newest_format) : c.upgrade(id, newest_format);
      write_through_all();
    }
    const std::uint64_t leader = c.leader();
    const log_index before = c[leader]->core().announced();
    CHECK(before > log_index(0));
    c.start(leader % 3 + 1, 2);
    write_through_all();
    CHECK(c[leader]->core().announced() > before);
  }
}
