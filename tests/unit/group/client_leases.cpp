// Any member opens, renews, closes and revokes the leases of clients.
#include <doctest/doctest.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <ostream>
#include <set>
#include <string>
#include <vector>

#include "unit/group/mixed_cluster.hpp"
#include "unit/group/operations.hpp"
#include "unit/group/snapshots.hpp"
#include "unit/take_one.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;
using namespace std::chrono_literals;

namespace {

using lease_result = std::shared_ptr<std::optional<lease_outcome>>;
using lease_ids = std::vector<std::uint64_t>;

lease_result begin_lease_call(driven& at, lease_call call, tick_count within = 500) {
  auto outcome = std::make_shared<std::optional<lease_outcome>>();
  at->submit(std::move(call), at->now() + within, [outcome](lease_outcome done) {
    CHECK_FALSE(outcome->has_value());
    *outcome = std::move(done);
  });
  return outcome;
}

template <class Cluster>
lease_outcome finish_lease_call(Cluster& c, const lease_result& outcome) {
  for (int i = 0; i < 600 && !*outcome; ++i) c.tick();
  REQUIRE(outcome->has_value());
  return **outcome;
}

// Node 1 leads. The leases' clock advances with the ticks, which have 10 ms.
struct leasing_cluster : elected_cluster {
  explicit leasing_cluster(const std::function<void(group_options&)>& change = {}) : elected_cluster(change) {
    tick(5);
  }
  void tick(int times = 1) {
    while (times-- != 0) {
      for (std::uint64_t id = 1; id <= 3; ++id) (*this)[id].observer.time += 10ms;
      driven_cluster::tick();
    }
  }
  lease_outcome run(std::uint64_t at, lease_call call) {
    const lease_result outcome = begin_lease_call((*this)[at], std::move(call));
    settle();
    return finish_lease_call(*this, outcome);
  }
  lease_proof open(std::uint64_t at, std::uint64_t verifier = 0x1234, std::uint64_t time_to_live_ms = 1000) {
    const lease_outcome opened = run(at, lease_call::open(verifier, time_to_live_ms, 100));
    REQUIRE_MESSAGE(!opened.error, opened.error.what);
    return {opened.id, verifier};
  }
  bool renews(std::uint64_t at, lease_proof lease) {
    const lease_outcome renewed = run(at, lease_call::renew({lease}));
    REQUIRE_MESSAGE(!renewed.error, renewed.error.what);
    return renewed.alive == lease_ids{lease.id};
  }
  // Returns how many ticks the lease lasts from now on, up to `most`.
  int ticks_until_gone(lease_proof lease, int most = 1000, std::uint64_t at = 1) {
    int ticks = 0;
    for (; (*this)[at].map.live().find(lease.id) && ticks < most; ++ticks) tick();
    return ticks;
  }
  log_index log_end() { return (*this)[1]->core().log().last_index(); }
};

}  // namespace

TEST_CASE("client leases: any member renews a lease without a log entry, and it expires without renewals") {
  leasing_cluster c;
  c[2].observer.wall = 1'700'000'000'000'000;
  const lease_outcome opened = c.run(2, lease_call::open(0x1235, 1000, 100));
  REQUIRE_FALSE(opened.error);
  const lease_proof lease{opened.id, 0x1235};
  CHECK(opened.at.index.value() == opened.id);
  CHECK(opened.fence_base != 0);
  const log_index written = c.log_end();
  for (std::uint64_t i = 0; i < 30; ++i) {
    c.tick(25);
    CHECK(c.renews(i % 3 + 1, lease));
  }
  CHECK(c.log_end() == written);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    const lease_view& view = c[id].observer.leases;
    CHECK(view.verify(lease.id, lease.verifier));
    CHECK_FALSE(view.verify(lease.id, lease.verifier + 2));
    CHECK(view.rows().of_clients() == 1);
    CHECK(view.fence_base() == opened.fence_base);
  }
  const lease_view earlier = c[1].observer.leases;
  const int lasted = c.ticks_until_gone(lease);
  CHECK(lasted >= 122);  // 11/9 of the time to live
  CHECK(lasted <= 127);
  CHECK_FALSE(c.renews(2, lease));
  CHECK(c[1].observer.leases.rows().empty());
  CHECK(earlier.verify(lease.id, lease.verifier));
}

TEST_CASE("client leases: a wrong verifier neither renews nor closes, even in a batch with the right one") {
  leasing_cluster c;
  const lease_proof lease = c.open(2), forged{lease.id, lease.verifier + 2};
  const lease_result right = begin_lease_call(c[3], lease_call::renew({lease}));
  const lease_result wrong =
      begin_lease_call(c[3], lease_call::renew({forged, {lease.id + 100, lease.verifier}}));
  CHECK(finish_lease_call(c, right).alive == lease_ids{lease.id});
  CHECK(finish_lease_call(c, wrong).alive.empty());
  CHECK(c.run(3, lease_call::close(forged)).error.code == errc::not_allowed);
  for (int i = 0; i < 7; ++i) {
    CHECK_FALSE(c.renews(2, forged));
    c.tick(20);
  }
  CHECK(c.ticks_until_gone(lease) == 0);
}

TEST_CASE("client leases: members and clients cannot touch each other's leases") {
  leasing_cluster c;
  const std::uint64_t incarnation = c[2].options.raft.incarnation.value();
  const lease_proof lease = c.open(2, incarnation);
  // Release 0.2.0 recognizes its sessions by the incarnation alone.
  CHECK(c[1].map.live().find(lease.id)->incarnation.value() != incarnation);
  REQUIRE_FALSE(c[1].receive(2, c[1]->core().term().value(), live_request{1, {lease.id}}));
  c[2]->end_live_sessions();
  c.tick(10);
  c[2].restart();
  c.tick(10);
  CHECK(c.renews(3, lease));

  test_write own;
  own.command = {};
  own.live = std::make_shared<lease_state>(1s);
  own.on_complete = [&] { own.live->opened(own.result.revision, 0); };
  require_done(c, 2, own, 2);
  const lease_proof members{own.result.revision, incarnation};
  CHECK_FALSE(c.renews(3, members));
  CHECK(c.run(3, lease_call::close(members)).error.code == errc::not_allowed);
  CHECK(c.ticks_until_gone(lease) <= 127);
  CHECK(c.ticks_until_gone(members, 200) == 200);
}

TEST_CASE("client leases: a lease outlives the removal of the member that opened it") {
  leasing_cluster c;
  const lease_proof lease = c.open(3);
  test_cluster_operation removal;
  c[1]->submit(removal.then(member_change::action::remove, 3));
  for (int i = 0; i < 12; ++i) {
    c.tick(25);
    CHECK(c.renews(2, lease));
  }
  CHECK(removal.ended_with({}));
}

TEST_CASE("client leases: the first renewal goes out at once, and later ones share a later batch") {
  leasing_cluster c;
  const lease_proof lease = c.open(2);
  const lease_result first = begin_lease_call(c[2], lease_call::renew({lease}));
  c[2].settle();
  const auto sent = take_one<lease_renewal_request>(c[2], 1);
  const lease_result second = begin_lease_call(c[2], lease_call::renew({lease}));
  const lease_result third = begin_lease_call(c[2], lease_call::renew({lease}));
  REQUIRE_FALSE(c[1].receive(2, c[1]->core().term().value(), sent));
  c.settle();
  CHECK(first->has_value());
  CHECK_FALSE(second->has_value());
  std::vector<std::size_t> batches;
  c.lost = [&](const message& m) {
    if (const auto* batch = std::get_if<lease_renewal_request>(&m.body))
      batches.push_back(batch->leases.size());
    return false;
  };
  c.tick(5);
  CHECK(batches == std::vector<std::size_t>{2});
  CHECK((second->has_value() && third->has_value()));
}

TEST_CASE("client leases: a lost batch is sent again, and a renewal without a leader fails at its deadline") {
  leasing_cluster c;
  const lease_proof lease = c.open(2);
  int losses = 0;
  c.lost = [&](const message& m) {
    return std::holds_alternative<lease_renewal_response>(m.body) && ++losses == 1;
  };
  const lease_result retried = begin_lease_call(c[2], lease_call::renew({lease}));
  c.tick(7);
  REQUIRE(retried->has_value());
  CHECK((*retried)->alive.size() == 1);
  CHECK(losses == 2);

  c.isolate(2);
  c.tick(5);
  const lease_result early = begin_lease_call(c[2], lease_call::renew({lease}), 10);
  const lease_result late = begin_lease_call(c[2], lease_call::renew({{lease.id, 2}, lease}), 100);
  const lease_result stopped = begin_lease_call(c[2], lease_call::renew({lease}), 100);
  c.tick(10);
  REQUIRE(early->has_value());
  CHECK((*early)->error.code == errc::timed_out);
  c.lost = nullptr;
  CHECK(finish_lease_call(c, late).alive == lease_ids{lease.id});
  CHECK(stopped->has_value());
  const lease_result last = begin_lease_call(c[2], lease_call::renew({lease}));
  c[2]->stop();
  REQUIRE(last->has_value());
  CHECK((*last)->error.code == errc::stopped);
}

TEST_CASE("client leases: a deposed leader confirms nothing, and its successor restarts the timer") {
  leasing_cluster c;
  const lease_proof lease = c.open(3);
  c.tick(100);
  c.isolate(1);
  const lease_result at_old_leader = begin_lease_call(c[1], lease_call::renew({lease}));
  c.elect(2);
  REQUIRE(c[2]->core().role() == role::leader);
  CHECK(c.ticks_until_gone(lease, 1000, 2) >= 122);
  CHECK_FALSE(at_old_leader->has_value());
  c.lost = nullptr;
  const lease_outcome outcome = finish_lease_call(c, at_old_leader);
  CHECK_FALSE(outcome.error);
  CHECK(outcome.alive.empty());
}

TEST_CASE("client leases: an opening whose answer is lost in a failover opens only one lease") {
  leasing_cluster c;
  c.lost = [](const message& m) { return m.from == node_id(1) && m.to == node_id(2); };
  const lease_result outcome = begin_lease_call(c[2], lease_call::open(0x1234, 60'000, 100));
  c.settle();
  REQUIRE(c[1].observer.leases.rows().of_clients() == 1);
  c.isolate(1);
  c.elect(3);
  (void)finish_lease_call(c, outcome);
  c.tick(20);
  CHECK(c[3].observer.leases.rows().of_clients() == 1);
}

TEST_CASE("client leases: a member that lags closes a lease, and closing it again is no error") {
  leasing_cluster c;
  c.isolate(3);
  const lease_proof lease = c.open(2);
  CHECK(c.renews(2, lease));
  const lease_result closed = begin_lease_call(c[3], lease_call::close(lease));
  c.lost = nullptr;
  CHECK_FALSE(finish_lease_call(c, closed).error);
  CHECK(c.ticks_until_gone(lease) == 0);
  const log_index written = c.log_end();
  CHECK_FALSE(c.run(2, lease_call::close(lease)).error);
  CHECK_FALSE(c.run(2, lease_call::close({lease.id + 1000, 2})).error);
  CHECK(c.log_end() == written);
}

TEST_CASE("client leases: a revoked lease is not renewed, and lasts as long as its holder may rely on it") {
  leasing_cluster c;
  const lease_proof lease = c.open(2);
  c.tick(50);
  CHECK(c.renews(2, lease));
  CHECK_FALSE(c.run(3, lease_call::revoke(lease.id)).error);
  CHECK_FALSE(c.renews(1, lease));
  const int lasted = c.ticks_until_gone(lease);
  CHECK(lasted >= 122);
  CHECK(lasted <= 127);
  CHECK(c.run(3, lease_call::revoke(lease.id)).error.code == errc::session_expired);
}

TEST_CASE("client leases: a resent revocation does not deny the effect of its first attempt") {
  leasing_cluster c(manual);
  const lease_proof lease = c.open(2);
  c.lost = [](const message& m) { return m.to == node_id(3); };
  const lease_result revoked = begin_lease_call(c[3], lease_call::revoke(lease.id), 5000);
  c.settle();
  REQUIRE_FALSE(c.renews(1, lease));
  REQUIRE(c.ticks_until_gone(lease) < 1000);
  // Node 3 cannot learn the outcome from the new leader, whose snapshot replaces that part of the log.
  c.isolate(3);
  require_transfer(c, 1, 2, 5);
  put(c, 2, 0, 20);
  snapshot_of(c[2]);
  c.lost = nullptr;
  CHECK(finish_lease_call(c, revoked).error.code == errc::outcome_unknown);
}

TEST_CASE("client leases: the limit holds when all members open leases at once, and bad calls are refused") {
  leasing_cluster c;
  std::vector<lease_result> calls;
  calls.reserve(12);
  for (std::uint64_t i = 0; i < 12; ++i)
    calls.push_back(begin_lease_call(c[i % 3 + 1], lease_call::open(2 * i, 1000, 5)));
  int refused = 0;
  for (const lease_result& call : calls)
    refused += finish_lease_call(c, call).error.code == errc::busy ? 1 : 0;
  CHECK(refused == 7);
  CHECK(c[1].observer.leases.rows().of_clients() == 5);
  CHECK(c.run(2, lease_call::open(2, 1000, 0)).error.code == errc::busy);
  CHECK(c.run(2, lease_call::open(2, 0, 100)).error.code == errc::bad_option);
  CHECK(c.run(2, lease_call::open(2, max_live_ttl_ms + 1, 100)).error.code == errc::bad_option);
  CHECK(c.run(2, lease_call::renew(std::vector<lease_proof>(max_renewed_together + 1))).error.code ==
        errc::bad_option);
  const lease_call most = lease_call::renew(std::vector<lease_proof>(max_renewed_together));
  for (std::size_t i = 0; i < max_live_sessions / max_renewed_together; ++i)
    CHECK_FALSE(begin_lease_call(c[2], most)->has_value());
  const failure crowded = finish_lease_call(c, begin_lease_call(c[2], most)).error;
  CHECK(crowded.code == errc::busy);
  CHECK(crowded.what == "too many lease renewals wait for the leader: retry at another member");
}

TEST_CASE("client leases: 10,000 leases are renewed in few batches of limited size, and expire together") {
  leasing_cluster c;
  constexpr std::size_t count = 10'000;
  std::vector<lease_proof> leases;
  for (std::uint64_t i = 0; i < count; ++i)
    c[1]->submit(lease_call::open(2 * i, 1000, count), 1000, [&, i](const lease_outcome& o) {
      leases.push_back({o.id, 2 * i});
    });
  c.tick(2);
  REQUIRE(c[2].observer.leases.rows().of_clients() == count);
  const log_index written = c.log_end();
  std::size_t batches = 0, renewed = 0;
  c.lost = [&](const message& m) {
    const auto* batch = std::get_if<lease_renewal_request>(&m.body);
    if (batch) ++batches;
    return batch && batch->leases.size() > max_renewed_together;
  };
  for (int round = 0; round < 2; ++round) {
    for (const lease_proof& lease : leases)
      c[2]->submit(lease_call::renew({lease}), 1000,
                   [&](const lease_outcome& o) { renewed += o.alive.size(); });
    c.tick(80);
  }
  CHECK(renewed == 2 * count);
  CHECK(batches == 10);
  CHECK(c.log_end() == written);
  c.tick(60);
  CHECK(c[2].observer.leases.rows().empty());
  CHECK(c.log_end() - written <= 8);
}

TEST_CASE("client leases: they are offered once no member is too old, and a 0.2.0 leader lets them expire") {
  for (const auto link : {mixed_cluster::link::tcp, mixed_cluster::link::custom}) {
    mixed_cluster c(3, 0, 2, link);
    const auto upgrade = [&](std::uint64_t id) {
      link == mixed_cluster::link::tcp ? c.start(id, 3) : c.upgrade(id, 3);
    };
    const auto run = [&](std::uint64_t at, lease_call call) {
      return finish_lease_call(c, begin_lease_call(c[at], std::move(call)));
    };
    const std::uint64_t old = c.leader(), a = old % 3 + 1, b = a % 3 + 1;
    upgrade(a);
    upgrade(b);
    c.tick(30);
    CHECK_FALSE(c[a]->offers_leases());
    const failure refused = run(a, lease_call::open(2, 1000, 10)).error;
    CHECK(refused.code == errc::format_unsupported);
    CHECK(refused.what.find("upgrade node " + std::to_string(old)) != std::string::npos);
    CHECK(run(a, lease_call::renew({{1, 2}})).error.code == errc::format_unsupported);
    upgrade(old);
    c.tick(60);
    for (std::uint64_t id = 1; id <= 3; ++id) CHECK(c[id]->offers_leases());
    const std::uint64_t follower = c.leader() % 3 + 1;
    const lease_outcome opened = run(follower, lease_call::open(2, 1000, 10));
    REQUIRE_FALSE(opened.error);
    CHECK(run(follower, lease_call::renew({{opened.id, 2}})).alive.size() == 1);
    CHECK(c[follower].map.format() == 2);
    CHECK(c.rejected == 0);

    for (std::uint64_t id = 1; id <= 3; ++id) c.start(id, 2);
    const std::uint64_t leader = c.leader();
    c.tick(5);
    CHECK(c[leader].map.live().size() == 1);
    for (int i = 0; i < 130; ++i, c.tick()) c[leader].observer.time += 10ms;
    CHECK(c[leader].map.live().size() == 0);
  }
}

TEST_CASE("client leases: the table keeps its rows in order, and an image never changes") {
  live_table table;
  std::set<std::uint64_t> gone;
  for (std::uint64_t id = 1; id <= 2000; ++id) {
    table.open({id, node_id(id % 100 == 0 ? 1 : 0), incarnation_id(2), 1000});
    if (id % 7 != 0 || (id > 500 && id < 1200)) gone.insert(id);
  }
  const lease_view before(table.image(), 0);
  table.revoke(1995);
  table.close(gone);
  std::size_t position = 0, of_clients = 0;
  for (std::uint64_t id = 1; id <= 2000; ++id) {
    REQUIRE((table.find(id) == nullptr) == gone.contains(id));
    REQUIRE(before.rows()[id - 1].id == id);
    if (table.find(id)) REQUIRE((*table.image())[position++].id == id);
  }
  for (const live_session_row& row : *table.image()) of_clients += row.is_of_client() ? 1u : 0u;
  CHECK(table.size() == position);
  CHECK(table.image()->of_clients() == of_clients);
  CHECK(table.of_members() == std::set<std::uint64_t>{1400});
  CHECK(table.find(1995)->revoked);
  CHECK_FALSE(before.rows().find(1995)->revoked);
}
