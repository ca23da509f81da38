// Live sessions: who is believed to be there, for how long, and by whom.
#include <doctest/doctest.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <ostream>
#include <string>
#include <vector>

#include "confman/transaction.hpp"
#include "unit/group/group.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;
using namespace std::chrono_literals;
using confman::detail::lease_holder;

namespace {

// Opens a live session, as the runtime does.
struct opening final : write_operation {
  explicit opening(std::chrono::milliseconds time_to_live, lease_holder holder = lease_holder::application)
      : claim(std::make_shared<confman::detail::lease_state>(time_to_live, holder)) {
    deadline = 1'000'000;
    live = claim;
  }
  void complete(std::error_code code, const apply_result& r) override {
    ended = code;
    if (code)
      claim->give_up();
    else
      claim->opened(r.revision, r.previous_revision);
    live.reset();
  }
  std::shared_ptr<confman::detail::lease_state> claim;
  std::error_code ended = errc::timed_out;
};

struct live_cluster : timed_cluster {
  std::unique_ptr<opening> open(std::uint64_t at, std::chrono::milliseconds time_to_live = 10s,
                                lease_holder holder = lease_holder::application) {
    auto o = std::make_unique<opening>(time_to_live, holder);
    (*this)[at]->submit(*o);
    for (int i = 0; i < 100 && o->ended; ++i) pass(one_tick);
    REQUIRE_MESSAGE(!o->ended, o->ended.message());
    return o;
  }
  bool holds(std::uint64_t at, opening& o) { return o.claim->holds((*this)[at].observer.time); }
  bool in_state(std::uint64_t at, const opening& o) {
    return (*this)[at].map.live().find(o.claim->id()) != nullptr;
  }
  // Returns how long the cluster keeps the session, up to a minute.
  std::chrono::milliseconds time_until_gone(const opening& o) {
    std::chrono::milliseconds t{};
    for (; in_state(1, o) && t < 60s; t += one_tick) pass(one_tick);
    return t;
  }
  void put_owned(const opening& o, const std::string& key) {
    transaction t;
    const std::string items = t.owned_by(o.claim->id()).put(key, "").encoded();
    test_write w(transaction_command(items));
    submit_and_settle(1, w);
    REQUIRE(w.ended_with({}));
  }
};

std::uint64_t last(driven& d) {
  return d->core().log().last_index().value();
}

}  // namespace

TEST_CASE("a live session lives on without an entry of the log, on every member") {
  live_cluster c;
  std::vector<std::unique_ptr<opening>> all;
  for (const std::uint64_t id : {1u, 2u, 3u}) all.push_back(c.open(id));
  const std::uint64_t written = last(c[1]);
  c.pass(100s);
  CHECK(last(c[1]) == written);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    CHECK(c.holds(id, *all[static_cast<std::size_t>(id - 1)]));
    CHECK(c.in_state(id, *all[0]));
  }
}

TEST_CASE("a silent process stops believing before the cluster ends its session, and not much before") {
  live_cluster c;
  const auto o = c.open(3);
  c.pass(20s);
  c.isolate(3);
  std::chrono::milliseconds believed{}, there{};
  for (std::chrono::milliseconds t{}; t < 30s; t += one_tick) {
    c.pass(one_tick);
    if (c.holds(3, *o)) believed = t;
    if (c.in_state(1, *o)) there = t;
  }
  CHECK(believed <= 10s);
  CHECK(believed >= 7s);  // the last keep-alive is up to a fifth old
  CHECK(there >= 12s - 2s);
  CHECK(there <= 12500ms);
  CHECK(believed < there);
  // What it was told late changes nothing: lost is lost.
  c.lost = {};
  c.pass(5s);
  CHECK_FALSE(c.holds(3, *o));
}

TEST_CASE("a new leader gives every session its whole time again") {
  live_cluster c;
  const auto o = c.open(3);
  c.pass(5s);
  c.lost = [](const message& m) { return std::holds_alternative<live_request>(m.body); };
  c.pass(9s);
  CHECK(c.in_state(2, *o));
  c.elect(2);
  REQUIRE(c[2]->core().role() == role::leader);
  c.pass(11s);
  CHECK(c.in_state(2, *o));
  c.pass(2s);
  CHECK_FALSE(c.in_state(2, *o));
}

TEST_CASE("a change of leader costs no session") {
  live_cluster c;
  const auto o = c.open(3, 3s);
  for (const std::uint64_t id : {2u, 1u, 3u, 1u, 2u, 3u, 2u}) {
    c.elect(id);
    c.pass(700ms);
    CHECK(c.holds(3, *o));
  }
  CHECK(c.in_state(1, *o));
}

TEST_CASE("a leader that stood still doesn't end the sessions of those it couldn't hear") {
  live_cluster c;
  const auto o = c.open(3);
  c.pass(3s);
  for (std::uint64_t id = 1; id <= 3; ++id) c[id].observer.time += 60s;  // a virtual machine is moved
  c.pass(one_tick);
  CHECK(c.in_state(1, *o));
  CHECK(c.holds(3, *o));  // it has spoken at once
}

TEST_CASE("a deposed leader that doesn't know it confirms nothing") {
  live_cluster c;
  const auto o = c.open(1);  // of the leader's own process
  c.pass(3s);
  c.isolate(1);
  for (int i = 0; i < 200 && c[2]->core().role() != role::leader && c[3]->core().role() != role::leader; ++i)
    c.pass(one_tick);
  c.pass(9s);
  CHECK_FALSE(c.holds(1, *o));
  c.pass(5s);
  CHECK_FALSE(c.in_state(2, *o));
}

TEST_CASE("what is given up ends at once, also what an earlier run of the process has left") {
  live_cluster c;
  const auto one = c.open(2), other = c.open(2);
  one->claim->give_up();
  c.pass(100ms);
  CHECK_FALSE(c.in_state(1, *one));
  CHECK(c.in_state(1, *other));
  CHECK(c.holds(2, *other));
  c[2].restart();
  c.pass(1s);
  CHECK_FALSE(c.in_state(1, *other));
}

TEST_CASE("a process that ends gives up its sessions, but for those under which work runs") {
  live_cluster c;
  const auto working = c.open(2), idle = c.open(2);
  c.pass(100ms);
  working->claim->begin_work();
  c[2]->end_live_sessions();
  idle->claim->begin_work();  // too late
  CHECK_FALSE(c.holds(2, *idle));
  c.pass(100ms);
  CHECK_FALSE(c.in_state(1, *idle));
  CHECK(c.holds(2, *working));
  CHECK(c.in_state(1, *working));
}

TEST_CASE("a session that was revoked runs out, and no sooner than its owner stops believing") {
  live_cluster c;
  const auto o = c.open(3), beside = c.open(3);
  c.pass(3s);
  command_view revoke;
  revoke.kind = command_kind::live_revoke;
  const std::string value = confman::detail::pack_numbers({o->claim->id()});
  revoke.value = value;
  test_write w(revoke);
  c.submit_and_settle(1, w);
  REQUIRE(w.ended_with({}));
  while (c.holds(3, *o)) {
    REQUIRE(c.in_state(1, *o));
    c.pass(one_tick);
  }
  CHECK(c.in_state(1, *o));
  c.pass(5s);
  CHECK_FALSE(c.in_state(1, *o));
  CHECK(c.holds(3, *beside));
}

TEST_CASE("an end that is in the log already is not contradicted by a confirmation") {
  live_cluster c;
  const auto o = c.open(3);
  // The leader hears nothing of node 3, and then all of a sudden everything, while its own end of the session
  // reaches nobody yet.
  c.isolate(3);
  while (last(c[1]) == c[1]->core().commit().value()) {
    REQUIRE(c.in_state(1, *o));
    c.lost = [&](const message& m) {
      return touches(m, 3) || std::holds_alternative<append_request>(m.body);
    };
    c.pass(one_tick);
  }
  c.lost = [](const message& m) { return std::holds_alternative<append_request>(m.body); };
  c[3].observer.time = o->claim->until() - 1s;  // its own clock is slow: it believes still
  c.pass(3s);
  CHECK_FALSE(c.holds(3, *o));
}

TEST_CASE("frequent failovers end a dead session, but no live one, and never early") {
  for (const std::chrono::milliseconds term : {400ms, 1000ms, 2500ms}) {
    CAPTURE(term.count());
    live_cluster c;
    const auto dead = c.open(3, 3s), live = c.open(2, 3s);
    c.isolate(3);
    std::uint64_t leader = 1;
    for (std::chrono::milliseconds passed{}; passed < 25s; passed += term) {
      c.pass(term);
      CHECK((c.in_state(1, *dead) || !c.holds(3, *dead)));
      c.elect(leader = 3 - leader);
    }
    CHECK_FALSE(c.in_state(1, *dead));
    CHECK(c.holds(2, *live));
  }
}

TEST_CASE("a session that only another leader has heard is not ended while its holder trusts it") {
  live_cluster c;
  const auto o = c.open(3, 3s);
  c.lost = [](const message& m) { return m.from.value() + m.to.value() == 1 + 3; };
  std::uint64_t leader = 1;
  for (int term = 0; term < 40; ++term) {
    for (std::chrono::milliseconds passed{}; passed < 1s; passed += one_tick) {
      c.pass(one_tick);
      REQUIRE((c.in_state(1, *o) || !c.holds(3, *o)));
    }
    if (term == 9) CHECK(c.holds(3, *o));  // Only member 2 has renewed it.
    c.elect(leader = 3 - leader);
  }
}

TEST_CASE("a process that stands still again and again speaks as soon as it goes on") {
  live_cluster c;
  const auto o = c.open(3);
  for (int i = 0; i < 5; ++i) {
    c.pass(7s, {3});  // less than its time to live
    c.pass(1s);
    CHECK(c.holds(3, *o));
  }
}

TEST_CASE("a leader that is a little late again and again ends the sessions of the dead in time") {
  live_cluster c;
  const auto o = c.open(3);
  c.pass(5s);
  c.isolate(3);
  for (int i = 0; i < 375; ++i) {  // 15 s, of which it counts half
    c.pass(20ms);
    c.pass(20ms, {1, 2});
  }
  CHECK_FALSE(c.in_state(1, *o));
}

TEST_CASE("a session whose opening took most of its time is renewed at once") {
  live_cluster c;
  (void)c.open(2);  // the first one of a cluster needs all members
  c.isolate(3);
  c.pass(1s);
  opening slow(20s);
  c[3]->submit(slow);
  c.pass(18s);
  c.lost = {};
  c.pass(2s + one_tick);
  REQUIRE_FALSE(slow.ended);
  CHECK(c.holds(3, slow));
  CHECK_FALSE(slow.claim->holds(c[3].observer.time, std::chrono::nanoseconds::max()));
}

TEST_CASE("a member that restarts keeps a client's session for its time to live, and ends its own at once") {
  live_cluster c;
  std::chrono::milliseconds time_to_live = 10s;
  SUBCASE("an even time to live") {}
  SUBCASE("an odd time to live") {
    time_to_live += 1ms;
  }
  const auto lent = c.open(2, time_to_live, lease_holder::client), own = c.open(2, time_to_live);
  c.put_owned(*lent, "/lock/1");
  c.put_owned(*own, "/lock/2");
  c.pass(5s);
  c[2].restart();
  c.pass(1s);
  CHECK_FALSE(c.in_state(1, *own));
  const std::chrono::milliseconds kept = 1s + c.time_until_gone(*lent);
  CHECK(kept >= time_to_live);
  CHECK(kept <= time_to_live + 500ms);
}

TEST_CASE("a member that restarts again and again does not keep a client's session for ever") {
  live_cluster c;
  const auto lent = c.open(2, 10s, lease_holder::client);
  for (int run = 0; run < 5; ++run) {
    CHECK(c.in_state(1, *lent));
    c[2].restart();
    const auto own = c.open(2);  // its keep-alives speak for the whole directory
    c.pass(3s);
  }
  CHECK_FALSE(c.in_state(1, *lent));
}

TEST_CASE("an unmarked session ends at a restart if it owns keys that no client's session can own") {
  live_cluster c;
  const auto unmarked = c.open(2, 10s, lease_holder::client);
  c.put_owned(*unmarked, "/locks/a/1");
  c.put_owned(*unmarked, "/services/a");
  c[2].restart();
  CHECK(c.time_until_gone(*unmarked) < 1s);
}

TEST_CASE("the mark never makes a holder trust its session for longer than the cluster keeps it") {
  for (const std::uint64_t ms : {std::uint64_t{1}, std::uint64_t{2}, max_live_ttl_ms - 1, max_live_ttl_ms})
    for (const lease_holder holder : {lease_holder::application, lease_holder::client}) {
      confman::detail::lease_state claim(std::chrono::milliseconds(ms), holder);
      claim.opened(1, 0);
      CHECK(claim.until() <= std::chrono::milliseconds(claim.marked_ms()));
      CHECK(claim.marked_ms() <= max_live_ttl_ms);
      CHECK(confman::detail::is_marked_for_application(claim.marked_ms()) ==
            (holder == lease_holder::application));
    }
}

TEST_CASE("a client's slow clock ends its lease before the member's fast clock ends the member's") {
  const std::chrono::nanoseconds left = 10s, lease = confman::detail::client_lease_within(left);
  CHECK(lease * 10 / 9 <= left * 10 / 11);
  CHECK(lease > 8s);
}

TEST_CASE("a promised margin outlasts a stop, and the next run of the data directory") {
  live_cluster c;
  const auto o = c.open(2);
  confman::detail::margin_promise promise;
  REQUIRE(promise.holds(*o->claim, c[2].observer.time, 9s));
  SUBCASE("an orderly stop, and another process") {
    c[2]->end_live_sessions();
    CHECK(c[2]->ending_live_sessions());
    c.pass(100ms);
    CHECK_FALSE(c[2]->ending_live_sessions());
    c[2].restart();
  }
  SUBCASE("the next run hears of a leader before it has applied the revocation") {
    for (int i = 0; i < 1000; ++i) c.put_owned(*o, "/filler");
    c[2]->end_live_sessions();
    c.pass(100ms);
    c[2].restart();
    c[1].tick(10);
    for (const message& m : c[1].transport.sent)
      if (m.to == node_id(2)) (void)c[2]->receive(message(m));
  }
  SUBCASE("the session is closed by somebody else") {
    o->claim->give_up();
    CHECK_FALSE(c.holds(2, *o));
  }
  const std::chrono::milliseconds kept = c.time_until_gone(*o);
  CHECK(kept >= 9s);
  CHECK(kept < 11s);
}

TEST_CASE("a promised margin outlasts a failure, if the same process opens the data directory again") {
  std::atomic<std::int64_t> in_this_process{0};
  live_cluster c;
  c[2].options.live.relied_on_until = &in_this_process;
  c[2].restart();
  const auto promised = c.open(2), idle = c.open(2);
  confman::detail::margin_promise promise;
  REQUIRE(promise.holds(*promised->claim, c[2].observer.time, 9s));
  c[2]->stop();
  CHECK_FALSE(c.holds(2, *idle));
  c[2].restart();
  const std::chrono::milliseconds kept = c.time_until_gone(*promised);
  CHECK(kept >= 9s);
  CHECK(kept < 11s);
}

TEST_CASE("a margin that was refused, or whose holder has released, does not delay a stop") {
  live_cluster c;
  const auto o = c.open(2);
  confman::detail::margin_promise refused, released, without_margin;
  CHECK_FALSE(refused.holds(*o->claim, c[2].observer.time, 11s));
  CHECK(without_margin.holds(*o->claim, c[2].observer.time, {}));
  CHECK(released.holds(*o->claim, c[2].observer.time, 1s));
  released.end(*o->claim);
  c[2]->end_live_sessions();
  CHECK(c.time_until_gone(*o) < 100ms);
}
