// A reader that waits for a fresh state or for a revision gets it in a few round trips, also through relays.
#include "reader/feed_world.hpp"

namespace feed_test {
namespace {

// A member, two relays in a row, and a reader of one prefix. A hop takes 5 ms each way, as does the proof.
struct demanding_chain {
  static constexpr duration round_trip = 10ms;

  demanding_chain() {
    w.hop = round_trip / 2;
    w.proof = round_trip;
    w.put("/a/rate", "1");
    lower.cannot_reach = leaf.cannot_reach = "m:1";
    w.run(2s);
    REQUIRE(leaf.core->status().depth == 3);
  }

  std::uint64_t begin_read(process& p) {
    std::uint64_t ticket = 0;
    w.act(p, [&] {
      ticket = p.core->issue_ticket();
      p.core->send_demand(0);
    });
    return ticket;
  }
  // Returns how long it takes until `holds`, but at most a second.
  duration time_until(const std::function<bool()>& holds) {
    const instant began = w.now;
    while (!holds() && w.now < began + 1s) w.run(1ms);
    return w.now - began;
  }
  duration time_to_read(process& p) {
    const std::uint64_t ticket = begin_read(p);
    return time_until([&] { return p.core->proved_ticket() >= ticket; });
  }
  // The member gets this write only with its next proof.
  void put_elsewhere(std::string_view key, std::string_view value) {
    member.cut_off = true;
    w.put(key, value);
    member.cut_off = false;
  }

  world w;
  process& member = w.add_member("m:1");
  process& upper = w.add_relay("upper:1", from({"m:1"}));
  process& lower = w.add_relay("lower:1", from({"upper:1"}));
  process& leaf = w.add_reader("leaf:1", from({"lower:1"}, "/a/"));
};

TEST_CASE_FIXTURE(demanding_chain, "demands: a linearizable read takes a round trip per hop, and the proof") {
  int hops = 0;
  std::string value;
  for (process* const reader : {&upper, &lower, &leaf}) {
    ++hops;
    duration shortest = 1s, longest{};
    for (int i = 0; i < 40; ++i) {
      w.run(i * 7ms);  // The reads begin in every phase of the heartbeats.
      if (i % 2 == 0) {
        value = std::to_string(100 * hops + i);
        put_elsewhere("/a/rate", value);
      }
      const duration taken = time_to_read(*reader);
      CHECK(reader->value("/a/rate") == value);
      shortest = std::min(shortest, taken);
      longest = std::max(longest, taken);
    }
    CHECK(shortest == (hops + 1) * round_trip);
    // A read may wait for an earlier proof, and on each hop for the request that follows an answer.
    CHECK(longest <= (2 * hops + 2) * round_trip);
  }
}

TEST_CASE_FIXTURE(demanding_chain, "demands: a proof that began before a read does not count for it") {
  w.proof = 4 * round_trip;  // The second read then reaches the member during the first one's proof.
  for (int offset = 0; offset < 50; ++offset) {
    CAPTURE(offset);
    (void)begin_read(leaf);
    w.run(offset * 1ms);
    put_elsewhere("/a/rate", std::to_string(offset + 2));
    CHECK(time_to_read(leaf) <= 6 * round_trip + 2 * w.proof);
    CHECK(leaf.value("/a/rate") == std::to_string(offset + 2));
  }
}

TEST_CASE_FIXTURE(demanding_chain, "demands: a ticket is proved only with the last page of a delivery") {
  const std::string large(3 * readers::max_page_bytes, 'v');
  put_elsewhere("/a/large", large);
  CHECK(time_to_read(leaf) < 200ms);
  CHECK((leaf.value("/a/large") == large));
}

TEST_CASE_FIXTURE(demanding_chain,
                  "demands: a revision arrives at once, although no key of the reader changes") {
  duration most = 4 * round_trip;
  SUBCASE("the member has it") {
    w.put("/b/rate", "2");
  }
  SUBCASE("it changes no key at all") {
    w.erase("/absent");
  }
  SUBCASE("the member does not know of it yet") {
    put_elsewhere("/b/rate", "2");
    most += round_trip;
  }
  w.act(leaf, [&] { leaf.core->send_demand(1000); });  // A later revision must not hide an earlier one.
  w.act(leaf, [&] { leaf.core->send_demand(2); });
  CHECK(time_until([&] { return leaf.core->revision() == 2; }) <= most);
}

TEST_CASE_FIXTURE(demanding_chain, "demands: many reads share the messages and the proofs") {
  const std::size_t requests = upper.requests, proofs = member.proofs;
  std::uint64_t ticket = 0;
  for (int i = 0; i < 1000; ++i) {
    ticket = begin_read(leaf);
    w.run(100us);
  }
  CHECK(time_until([&] { return leaf.core->proved_ticket() == ticket; }) <= 10 * round_trip);
  CHECK(member.proofs - proofs <= 20);
  CHECK(upper.requests - requests <= 100);
}

TEST_CASE_FIXTURE(demanding_chain, "demands: one that cannot be met causes no flood, and is met later") {
  member.cut_off = true;
  w.run(round_trip);
  const std::size_t requests = leaf.requests + lower.requests + upper.requests;
  const std::uint64_t ticket = begin_read(leaf);
  w.act(leaf, [&] { leaf.core->send_demand(1000); });
  w.run(600ms);
  CHECK(leaf.core->proved_ticket() < ticket);
  CHECK(leaf.requests + lower.requests + upper.requests - requests <= 20);
  member.cut_off = false;
  CHECK(w.within(3s, [&] { return leaf.core->proved_ticket() >= ticket; }));
}

TEST_CASE("demands: a member whose proofs fail at once tries again only once in a heartbeat") {
  struct counting_owner final : member_owner {
    void answer(link_id, feed_answer&&) override {}
    void hang_up(link_id) override {}
    void prove() override { ++proofs; }
    int proofs = 0;
  } owner;
  map_state map;
  map.apply(map_test::make_entry(1, map_test::command(command_kind::put, "/a", "1")));
  map.publish();
  member_feed feed(map, {"test", {}}, {}, owner, nullptr, 1, instant(0));
  feed_request request;
  request.wait_ms = 200;
  feed.on_request(1, request, instant(0));
  feed.on_proof(true, instant(0));
  request.revision = 1;
  request.demand.ticket = 1;
  feed.on_request(1, request, 1ms);
  feed.on_proof(false, 1ms);
  CHECK(owner.proofs == 2);
  feed.on_time(201ms);
  CHECK(owner.proofs == 3);
}

TEST_CASE_FIXTURE(demanding_chain, "demands: the next source gets a demand that the last one has not met") {
  upper.silent = true;
  lower.cannot_reach.clear();
  const std::uint64_t ticket = begin_read(leaf);
  w.put("/a/rate", "2");
  REQUIRE(w.within(3s, [&] { return leaf.core->proved_ticket() >= ticket; }));
  CHECK(leaf.value("/a/rate") == "2");
}

TEST_CASE("demands: a source of release 0.2.0 gets no amendment") {
  world w;
  process& member = w.add_member("m:1");
  member.old_release = true;
  process& reader = w.add_reader("r:1", from({"m:1"}));
  w.put("/a", "1");
  w.run(1s);
  const std::size_t requests = reader.requests;
  w.act(reader, [&] {
    (void)reader.core->issue_ticket();
    reader.core->send_demand(2);
  });
  CHECK((reader.core->revision() == 1 && reader.requests == requests));
}

TEST_CASE("demands: the table limits a reader's tickets, and ignores a proof that it has not asked for") {
  demand_table table;
  for (std::uint64_t ticket = 1; ticket <= 100; ++ticket) table.take(1, {ticket, 0});
  table.prove(101);
  CHECK((table.proved() == 0 && !table.is_due(1, 1)));
  table.prove(99);
  CHECK(table.satisfy(1, 1) == demand_table::max_tickets - 1);
  CHECK_FALSE(table.is_due(1, 1));
  table.prove(100);
  CHECK(table.satisfy(1, 1) == 100);
}

}  // namespace
}  // namespace feed_test
