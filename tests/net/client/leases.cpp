// A client's locks, elections and announcements belong to its process, and outlast members and connections.
#include "net/client/shorthands.hpp"

#include "confman/lock.hpp"
#include "confman/restore.hpp"

namespace confman::testing {
namespace {

// The shortest that a cluster of three allows is 2 s, or 8 s in a slow build.
constexpr std::chrono::milliseconds own_lease = CONFMAN_SLOWED_DOWN ? 12s : 3s;

// Waits until the lease of `lock` was renewed after this call.
bool is_renewed(const client_lock& lock) {
  const auto until = std::chrono::steady_clock::now() + own_lease;
  return eventually([&] { return lock.still_held(until - std::chrono::steady_clock::now()); }, 2 * own_lease);
}

TEST_CASE("client: its lock, its place in a queue and its announcement outlast every member") {
  served_cluster cluster;
  std::atomic<int> warnings{0};
  client holder(patient({cluster.address(1)})), waiter(patient({cluster.address(1)}));
  client_lock mine = holder.lock("/lock", {.time_to_live = own_lease, .at_risk = [&] { ++warnings; }});
  REQUIRE_GOOD(holder.announce("/here", "1", own_lease));
  auto next = waiter.async_lock("/lock", {.time_to_live = own_lease}, asio::use_future);
  const auto leased = [&] {
    const result<std::vector<lease_info>> all = waiter.leases();
    REQUIRE_GOOD(all.error());
    std::vector<std::pair<std::string, std::uint64_t>> keys;
    for (const lease_info& one : *all) keys.emplace_back(one.entry.key(), one.fence);
    return keys;
  };
  REQUIRE(eventually([&] { return leased().size() == 3; }));
  const auto before = leased();

  // One of them leads when it goes, and the first one serves both clients.
  for (std::uint64_t id = 1; id <= 3; ++id) {
    cluster.destroy(id);
    CHECK(is_renewed(mine));
    REQUIRE_GOOD(cluster.start_ready(id, 60s));
  }
  CHECK((mine.still_held() && warnings == 0 && leased() == before));
  CHECK(next.wait_for(0s) == std::future_status::timeout);
  transaction t;
  holder.commit(t.expect(mine).put("/guarded", "1"));
  const std::uint64_t fence = mine.fence();
  mine.release();
  CHECK(next.get().fence() > fence);
}

TEST_CASE("client: its lock outlasts the replacement of the only member that it was given") {
  served_cluster cluster(
      1, [](options& o) { o.election_timeout = own_lease / 15; }, 1);
  client_options o = patient({cluster.address(1)});
  o.silence_timeout = 200ms;  // It then hears of the new member within a second.
  client c(o);
  const client_lock mine = c.lock("/lock", {.time_to_live = own_lease});
  const member_change addition{member_change::action::add_learner, {node_id(2), {}, cluster.address(2)}};
  REQUIRE_GOOD(cluster[1].change_members({addition}));
  REQUIRE_GOOD(cluster.start(cluster.joining_options(2, 1)));
  REQUIRE(eventually([&] { return cluster[1].members().is_voter(node_id(2)); }, 60s));
  CHECK((is_renewed(mine) && is_renewed(mine)));
  const member_change removal{member_change::action::remove, {node_id(1), {}, ""}};
  // Only the leader accepts the change, and a busy machine may have caused an election.
  const auto removes = [&](std::uint64_t id) { return !cluster[id].change_members({removal}); };
  REQUIRE(eventually([&] { return removes(1) || removes(2); }));
  REQUIRE(eventually([&] { return cluster[2].status().role == role::leader; }, 60s));
  cluster.destroy(1);
  CHECK((is_renewed(mine) && c.holder("/lock")->key() == mine.key()));
}

TEST_CASE_FIXTURE(relayed_member,
                  "client: its lock outlasts its connection, and a restart of the only member") {
  client c(o);
  const client_lock mine = c.lock("/lock", {.time_to_live = own_lease});
  relay.cut();
  CHECK(is_renewed(mine));
  cluster.destroy(1);
  REQUIRE_GOOD(cluster.start(1));
  CHECK((is_renewed(mine) && c.holder("/lock")->key() == mine.key()));
}

TEST_CASE("client: the first lock of a cluster works while a member is down") {
  served_cluster cluster;
  cluster.destroy(cluster.follower());
  client c(patient({cluster.address(cluster.leader())}));
  const client_lock mine = c.lock("/lock", {.time_to_live = own_lease});
  CHECK((is_renewed(mine) && c.leases()->size() == 1));
}

TEST_CASE("client: a revoked lock passes on, and the holder's other locks stay") {
  served_cluster cluster(1);
  client holder(patient({cluster.address(1)})), admin(patient({cluster.address(1)}));
  const lock_options how{.time_to_live = own_lease, .who = "stuck"};
  const client_lock stuck = holder.lock("/locks/a", how), other = holder.lock("/locks/b", how);
  const std::vector<lease_info> listed = admin.async_leases("/locks/a/", asio::use_future).get();
  REQUIRE(listed.size() == 1);
  CHECK((listed[0].fence == stuck.fence() && listed[0].entry.value() == "stuck" && !listed[0].revoked));
  CHECK(listed[0].time_to_live == own_lease);

  CHECK_ENDS(admin.revoke("/locks/a", stuck.fence() - 1), errc::compare_failed);
  CHECK_ENDS(admin.revoke("/locks/free", 1), errc::compare_failed);
  CHECK_ENDS(admin.revoke("/locks/a/", 1), errc::bad_option);
  admin.async_revoke("/locks/a", stuck.fence(), asio::use_future).get();
  const client_lock next = admin.lock("/locks/a");
  CHECK((!stuck.still_held() && next.fence() > stuck.fence() && is_renewed(other)));
}

TEST_CASE("client: a lock from before a restore has no known token, even if the revisions are kept") {
  const lock_options lasting{.time_to_live = 10min};
  const temporary_directory files;
  {
    served_cluster cluster(1);
    client c(patient({cluster.address(1)}));
    const client_lock of_client = c.lock("/old/client", lasting);
    const held_lock of_member = cluster[1].lock("/old/member", lasting);
    REQUIRE_GOOD(c.backup(files / "backup"));
  }
  for (const bool keep : {true, false}) {
    CAPTURE(keep);
    const std::string address = free_address();
    options o = quick_options(1, {{1, address}}, files / (keep ? "kept" : "skipped"));
    o.cluster = "restored";
    REQUIRE_GOOD(restore(files / "backup", o, {.keep_revisions = keep}));
    config_map map(o);
    REQUIRE_GOOD(map.start());
    client c(patient({address}));
    const client_lock fresh = c.lock("/new", lasting);
    const std::vector<lease_info> listed = c.async_leases("/", asio::use_future).get();
    REQUIRE(listed.size() == 3);
    CHECK((listed[0].fence == fresh.fence() && listed[1].fence == 0 && listed[2].fence == 0));
    CHECK_FALSE(c.revoke("/old/client", 0));
  }
}

TEST_CASE_FIXTURE(member_and_client, "client: a list of leases has all of its pages") {
  for (int i = 0; i < 30; ++i)
    REQUIRE_GOOD(c.announce("/here/" + std::to_string(i), std::string(100'000, 'v')));
  c.put("/here/ordinary", "");
  REQUIRE(eventually([&] { return cluster[1].list("/here/").size() == 31; }));
  CHECK(c.leases("/here/")->size() == 30);
}

TEST_CASE_FIXTURE(
    relayed_member,
    "client: an announcement follows its value, expires in silence, returns, and ends with the client") {
  collected<std::string> log;
  o.connect_timeout = own_lease / 3;
  o.on_log = [&](const event& e) {
    if (e.what.starts_with("announce(")) log.add(e.what);
  };
  auto c = std::make_unique<client>(o);
  const auto becomes = [&](const char* value) {
    return eventually([&] { return value_of(cluster[1].get("/here")) == value; }, 60s);
  };
  CHECK_ENDS(c->announce("here", "1"), errc::key_not_a_path);
  REQUIRE_GOOD(c->announce("/brief", "1", 1ms));
  CHECK_HAS(once_reached(log, 2)[1], "time to live is 1 ms");
  c->withdraw("/brief");

  REQUIRE_GOOD(c->announce("/here", "1", own_lease / 3));
  CHECK(becomes("1"));
  REQUIRE_GOOD(c->announce("/here", "2", own_lease / 3));
  CHECK(becomes("2"));
  relay.set(fault::swallow);  // The cluster cannot tell this from the death of the process.
  CHECK(becomes("(none)"));
  relay.cut();
  CHECK(becomes("2"));
  c->withdraw("/here");
  CHECK(becomes("(none)"));
  REQUIRE_GOOD(c->announce("/here", "3", 5min));
  CHECK(becomes("3"));
  c.reset();
  CHECK(!cluster[1].get("/here"));
}

TEST_CASE("client: its destructor releases a plain lock beside one that has promised a margin") {
  served_cluster cluster(1);
  auto c = std::make_unique<client>(patient({cluster.address(1)}));
  const client_lock plain = c->lock("/plain", {.time_to_live = 5min});
  client_lock promised = c->lock("/promised", {.time_to_live = 5min});
  REQUIRE(promised.still_held(1s));
  c.reset();
  CHECK((!cluster[1].holder("/plain") && !plain.still_held() && !promised.still_held()));
  CHECK_ENDS(promised.release_and_wait(), errc::stopped);
  CHECK(cluster[1].holder("/promised"));
}

TEST_CASE_FIXTURE(member_and_client, "client: it is elected, and watches who is") {
  held_lock first = cluster[1].lock("/job", {.who = "member"});
  collected<std::string> leaders;
  const client_watch watch =
      c.watch_holder("/job", [&](const std::optional<map_entry>& now) { leaders.add(value_of(now)); });
  CHECK(leaders.size() == 1);
  CHECK_THROWS_AS((void)c.watch_holder("/job/", [](const std::optional<map_entry>&) {}), failure_exception);
  {
    const auto work = [&](const term_of_office& office) {
      transaction t;
      c.commit(t.expect(office).put("/done", "1"));
      office.wait_for(1h);
    };
    const elected candidate(c, "/job", own_lease, work, "client");
    REQUIRE(eventually([&] { return cluster[1].list("/job/").size() == 2; }));
    CHECK_FALSE(candidate.in_office());
    first.release();
    CHECK((leaders.reaches(2) && eventually([&] { return bool(cluster[1].get("/done")); })));
  }
  CHECK(once_reached(leaders, 3) == std::vector<std::string>{"member", "client", "(none)"});
}

TEST_CASE("client: a lock fails like any call if the client has never reached a member") {
  client_options o = patient({free_address()});
  failure why;
  CHECK_FALSE(client(o).lock("/lock", {}, why));
  CHECK_ENDS(why, errc::unreachable);
}

#if CONFMAN_THREADS_AFTER_FORK
TEST_CASE("client: the child of a holder neither believes in the lock nor releases it") {
  served_cluster cluster(1);
  auto c = std::make_unique<client>(patient({cluster.address(1)}));
  client_lock mine = c->lock("/lock", {.time_to_live = own_lease});
  const int status = in_child([&] {
    const bool refuses = !mine.still_held() && c->announce("/here", "1").code == errc::process_forked;
    mine.release();
    c.reset();
    return refuses ? 0 : 1;
  });
  CHECK((status == 0 && is_renewed(mine) && cluster[1].holder("/lock")));
}
#endif

}  // namespace
}  // namespace confman::testing
