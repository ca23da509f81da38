// Clients that outlive what they first met: members come and go, differ in what they know, or are all new.
#include "net/client/shorthands.hpp"

#include <asio/use_future.hpp>
#include <random>

#include "confman/lock.hpp"
#include "confman/transport/host_addresses.hpp"

namespace confman::testing {
namespace {

// Keeps what a watch says, as "/a=1", "/a gone", "anew", or the error's text.
auto noting(collected<std::string>& told) {
  return [&told](const change_batch& batch) {
    if (batch.anew) told.add("anew");
    for (const change& c : batch.changes)
      told.add(std::string(c.key()) +
               (c.kind == change_kind::put ? "=" + std::string(c.entry.value()) : std::string(" gone")));
    if (batch.error) told.add(batch.error.what);
  };
}
using lines = std::vector<std::string>;

// Asks soon again whether a member has a leader.
client_options alert(std::vector<std::string> addresses) {
  client_options o = patient(std::move(addresses));
  o.silence_timeout = 600ms;
  o.breaker_failures = 1000;
  return o;
}

// The member forgets its history, which isn't on disk.
void restart_from_snapshot(served_cluster& cluster, std::uint64_t id) {
  REQUIRE_GOOD(cluster[id].take_snapshot().error());
  cluster.destroy(id);
  REQUIRE_GOOD(cluster.start_ready(id, 60s));
}

// Bytes that a snapshot can't compress.
std::string noise(std::size_t size) {
  static std::minstd_rand random;
  std::string bytes(size, '\0');
  for (char& each : bytes) each = static_cast<char>(random() >> 8);
  return bytes;
}

TEST_CASE("client: it begins afresh with a cluster that was wiped, and founded again under its name") {
  // A role that may not administer is told digests of the directories alone.
  served_cluster cluster(1, [](options& o) { o.clients.plain = client_role{{"/"}, {"/"}}; });
  faulty_relay relay(cluster.address(1));
  client_options o = behind(relay);
  o.request_timeout = 10s;
  o.breaker_failures = 1000;
  collected<event> events;
  o.on_log = events.sink();
  collected<std::string> copy;
  collected<failure> ends;
  collected<std::error_code> in_doubt;
  client c(o);
  c.put("/k/old", "1");
  for (int i = 0; i < 8; ++i) cluster[1].put("/elsewhere", "v");
  const std::uint64_t seen = c.list({.prefix = "/"}).at.index.value();
  const client_watch whole = c.watch({.prefixes = {"/k/"}}, noting(copy));
  const client_watch each = c.watch("/k/", [&](const change_batch& b) { ends.add(b.error); });
  REQUIRE_GOOD(whole.wait_until_begun().error());
  REQUIRE_GOOD(each.wait_until_begun().error());
  relay.set(fault::lose_answers);
  c.async_put("/doubt", "1", [&](std::error_code code, const write_result&) { in_doubt.add(code); });
  REQUIRE(eventually([&] { return cluster[1].get("/doubt").has_value(); }));

  relay.cut(fault::hang_up);
  cluster.wipe(1);
  REQUIRE_GOOD(cluster.start(1));
  // Its session has the id of the old one, and more answers.
  client other(patient({cluster.address(1)}));
  for (const char* value : {"1", "2"}) other.put("/k/new", value);
  SUBCASE("its revisions are lower") {}
  SUBCASE("its revisions have passed the old ones") {
    while (other.put("/elsewhere", "v").revision <= seen) continue;
  }
  relay.cut();

  CHECK(once_reached(copy, 2) == lines{"anew", "/k/new=2"});
  CHECK_ENDS(once_reached(ends, 1)[0], errc::compacted);
  CHECK(value_of(c.get("/k/new", local)) == "2");
  c.put("/k/mine", "1");
  CHECK(value_of(other.get("/k/mine")) == "1");
  // The client can't tell this from a cluster whose members were all replaced, and that has the write.
  CHECK(once_reached(in_doubt, 1)[0] == errc::outcome_unknown);
  CHECK(!other.get("/doubt"));
  CHECK(events.gets(having_code(errc::history_lost)));
}

TEST_CASE("client: it notices a new cluster that it has reached before the first election") {
  served_cluster cluster(2);
  client c(alert({cluster.address(1)}));
  for (int i = 0; i < 8; ++i) c.put("/k", "old");
  cluster.stop_all();
  for (const std::uint64_t id : {1u, 2u}) std::filesystem::remove_all(cluster.directory(id));
  REQUIRE_GOOD(cluster.start(1));
  REQUIRE(eventually([&] { return !c.status(cluster.address(1)).error(); }));
  auto waits = c.async_get("/k", local, asio::use_future);  // for a revision of the old cluster
  REQUIRE_GOOD(cluster.start(2));
  CHECK(!waits.get());
}

TEST_CASE("client: what one member has forgotten is asked of the others") {
  served_cluster cluster;
  const std::uint64_t forgets = cluster.follower();
  const std::uint64_t then = cluster[forgets].put("/k", "1").revision;
  cluster[forgets].put("/k", "2");
  restart_from_snapshot(cluster, forgets);
  collected<std::string> told;  // a callback can outlast its handle, but not the client
  client c(patient({cluster.address(forgets)}));
  REQUIRE(*c.oldest_revision() > then);

  CHECK(value_of(c.get_at("/k", then)) == "1");
  CHECK(c.list({.revision = then}).entries.size() == 1);
  CHECK(c.diff(then, std::nullopt)->size() == 1);
  CHECK(c.revert("/k", then)->size() != 0);
  const client_watch watch = c.watch("/k", then, noting(told));
  CHECK(once_reached(told, 1) == lines{"/k=2"});
  CHECK(c.status()->node.id == node_id(forgets));

  // One of the others is down, and the last one has forgotten it, too.
  restart_from_snapshot(cluster, forgets % 3 + 1);
  cluster.destroy((forgets + 1) % 3 + 1);
  failure why;
  CHECK(!c.get_at("/k", then, why));
  CHECK_ENDS(why, errc::compacted);
  CHECK_ENDS(c.watch("/k", then, [](const change_batch&) {}).wait_until_begun().error(), errc::compacted);
}

TEST_CASE("client: watches, locks and lists for which a member has no room go to another") {
  served_cluster cluster(
      2, [](options& o) { o.clients.max_watches = o.clients.max_locks = o.clients.max_listings = 1; });
  client_options o = patient({cluster.address(1)});
  o.request_timeout = 10s;
  collected<std::string> told;
  client c(o);
  const client_watch one = c.watch("/a", noting(told)), two = c.watch("/b", noting(told));
  c.put("/b", "1");
  CHECK(once_reached(told, 1) == lines{"/b=1"});
  CHECK_ENDS(c.watch("/c", noting(told)).wait_until_begun().error(), errc::busy);

  // Only a lock that has to wait needs room.
  client_lock first = c.lock("/locks/1"), second = c.lock("/locks/2");
  auto after_first = c.async_lock("/locks/1", asio::use_future);
  auto after_second = c.async_lock("/locks/2", asio::use_future);
  REQUIRE(eventually([&] { return c.list("/locks/").size() == 4; }));
  second.release();
  CHECK(after_second.get().still_held());
  first.release();
  CHECK(after_first.get().still_held());

  for (int i = 0; i < 8; ++i) c.put("/many/" + std::to_string(i), std::string(200'000, 'v'));
  c.list_pages({.prefix = "/many/"}, [&](const listing&) {
    CHECK(c.list("/many/").size() == 8);
    return false;
  });
}

TEST_CASE_FIXTURE(relayed_member, "client: a watch of a quiet key outlives the history in which it began") {
  collected<std::string> told;
  client c(o);
  cluster[1].put("/quiet", "old");
  const client_watch watch = c.watch("/quiet", noting(told));
  REQUIRE_GOOD(watch.wait_until_begun().error());
  const std::size_t before = relay.answered_bytes();
  cluster[1].put("/elsewhere", "v");
  // The member tells how far the watch has got, and the client has read that when a later call is answered.
  REQUIRE(eventually([&] { return relay.answered_bytes() > before; }));
  (void)c.get("/quiet");

  relay.cut(fault::hang_up);
  restart_from_snapshot(cluster, 1);
  cluster[1].erase("/quiet");  // an erase is the first change that the new history has
  relay.cut();
  CHECK(once_reached(told, 1) == lines{"/quiet gone"});
}

namespace {

// A client with a watch, which was given the only member of a cluster. Member 2 takes that member's place.
struct replaced_member {
  replaced_member() { c.put("/k", "1"); }

  template <class Asked>
  static failure change_through(Asked& asked, const member_change& change) {
    failure why;
    (void)eventually([&] {
      why = asked.change_members({change});
      return why.code != errc::change_in_flight;
    });
    return why;
  }
  void start_second() {
    REQUIRE_GOOD(cluster.start(cluster.joining_options(2, 1)));
    REQUIRE(eventually([&] { return cluster[1].members().is_voter(node_id(2)); }, 60s));
  }
  template <class Asked>
  void remove_first_and_write(Asked& asked) {
    REQUIRE_GOOD(change_through(asked, {member_change::action::remove, {node_id(1), {}, ""}}));
    REQUIRE(eventually([&] { return cluster[2].status().role == role::leader; }, 60s));
    cluster.destroy(1);
    // A write on the dead connection would stay in doubt, because member 2 refuses the session of member 1.
    CHECK(value_of(c.get("/k")) == "1");
    c.put("/k", "2");
    REQUIRE(told.reaches(2));
  }

  served_cluster cluster{1, [](options& o) { o.election_timeout = 500ms; }, 1};
  collected<std::string> told;
  client c = client(patient({cluster.address(1)}));
  const client_watch watch = c.watch("/k", noting(told));
};

}  // namespace

TEST_CASE_FIXTURE(replaced_member, "client: it replaces the only member that it was given, and goes on") {
  REQUIRE_GOOD(change_through(c, {member_change::action::add_learner, {node_id(2), {}, cluster.address(2)}}));
  start_second();
  remove_first_and_write(c);  // the leader, asked itself
  CHECK(told.all() == lines{"/k=1", "/k=2"});
  CHECK(eventually([&] { return c.metrics()->peers.empty(); }));  // none of the one that is gone
}

TEST_CASE_FIXTURE(replaced_member,
                  "client: it knows its cluster by a member that has joined since its only welcome") {
  start_second();
  REQUIRE_GOOD(c.status().error());  // its pong alone tells the client of the new directory
  remove_first_and_write(cluster[1]);
  CHECK(told.all() == lines{"/k=1", "/k=2"});  // in a new cluster the watch would have ended
}

TEST_CASE_FIXTURE(replaced_member, "client: it still knows its cluster after it has removed its own member") {
  // This client asks for no status after the change, like one whose member stops at once.
  client_options o = only_at({cluster.address(1), cluster.address(2)});
  o.breaker_failures = 1000;
  client remover(o);
  const std::uint64_t seen = remover.put("/other", "1").revision;
  start_second();
  REQUIRE_GOOD(c.status().error());
  remove_first_and_write(remover);
  CHECK(value_of(remover.get("/other")) == "1");
  CHECK(remover.put("/other", "2").revision > seen);
}

TEST_CASE("client: a learner serves it as a voter does") {
  served_cluster cluster(
      1, [](options& o) { o.election_timeout = 300ms; }, 1);
  options joins = cluster.joining_options(2, 1);
  joins.join_as_learner = true;
  REQUIRE_GOOD(cluster.start_ready(joins, 60s));
  collected<std::string> told;
  client c(patient({cluster.address(2)}));
  const client_watch watch = c.watch("/k", noting(told));
  const client_lock lock = c.lock("/lock");
  transaction t;
  c.commit(t.expect(lock).put("/k", "1"));
  CHECK((value_of(c.get("/k")) == "1" && told.reaches(1)));
  CHECK((c.status()->node.id == node_id(2) && !c.members()->is_voter(node_id(2))));
  CHECK(!c.transfer_leadership(1));  // to the one that leads already
}

#if !defined(__APPLE__)  // macOS has no loopback address but 127.0.0.1
TEST_CASE("client: a name that has moved to another machine is looked up anew") {
  served_cluster cluster(1);
  const std::string port = cluster.address(1).substr(cluster.address(1).find(':'));
  client_options o = only_at({"member.test" + port});
  o.breaker_failures = 1000;
  std::atomic<bool> moved{false};
  o.look_up = [&](const std::string&) -> result<host_addresses> {
    return host_addresses{asio::ip::make_address(moved ? "127.0.0.2" : "127.0.0.1")};
  };
  client c(o);
  c.put("/k", "1");
  options elsewhere = cluster.options_of(1);
  elsewhere.listen = "127.0.0.2" + port;
  cluster.destroy(1);
  REQUIRE_GOOD(cluster.start(elsewhere));
  moved = true;
  CHECK(value_of(c.get("/k")) == "1");
}
#endif

TEST_CASE("client: its lock outlasts the leader") {
  served_cluster cluster;
  std::atomic<bool> warned{false};
  client c(patient({cluster.address(cluster.follower())}));
  const client_lock lock = c.lock("/lock", {.time_to_live = 1min, .at_risk = [&] { warned = true; }});
  cluster.destroy(cluster.leader());
  transaction t;
  c.commit(t.expect(lock).put("/k", "1"));
  CHECK((lock.still_held() && !warned));
}

TEST_CASE("client: a backup isn't taken from a member that is cut off, unless there is no other") {
  confman::testing::relays relays;
  served_cluster cluster(3, through_relays(relays));
  const std::uint64_t lonely = cluster.follower(), other = cluster.leader();
  relays.isolate(lonely);
  const write_result newest = cluster[other].put("/k", "1");
  REQUIRE(eventually([&] { return !cluster[lonely].status().leader; }));
  temporary_directory files;
  client_options o = only_at({cluster.address(lonely), cluster.address(other)});
  const auto backup = [&](const char* name) {
    client c(o);
    REQUIRE_GOOD(c.status(cluster.address(lonely)).error());  // so this is the member that it has
    return c.async_backup(files / name, asio::use_future).get().index;
  };
  CHECK(backup("whole") >= newest.at.index);
  cluster.destroy(other);
  CHECK(backup("old") < newest.at.index);
}

TEST_CASE("client: a backup that has to begin anew gives the next member time for its snapshot") {
  served_cluster cluster(1);
  for (int i = 0; i < 8; ++i) cluster[1].put("/b/" + std::to_string(i), noise(100'000));
  std::array<faulty_relay, 2> ways{faulty_relay(cluster.address(1)), faulty_relay(cluster.address(1))};
  client_options o = only_at({ways[0].address(), ways[1].address()});
  o.request_timeout = 2s;
  client c(o);
  const bool second_serves = c.status()->address == ways[1].address();
  faulty_relay &first = ways[second_serves ? 1 : 0], &next = ways[second_serves ? 0 : 1];
  REQUIRE_GOOD(c.status(next.address()).error());
  temporary_directory files;
  int steps = 0;
  REQUIRE_GOOD(c.backup(files / "backup", [&](std::uint64_t done, std::uint64_t) {
    if (++steps == 1) {
      // A piece from the first member waits for this thread, while the next member is asked.
      CHECK(eventually([&] { return first.answered_bytes() > 2 * done; }));
      (void)c.get("/k");
      next.set(fault::only_welcome);
      first.cut(fault::hang_up);
      std::this_thread::sleep_for(200ms);
    } else if (steps == 2) {
      std::this_thread::sleep_for(o.request_timeout + 100ms);
      next.cut();
    }
  }));
}

TEST_CASE("client: a role that a member has narrowed ends the watch of that key, and no other") {
  client_role rights = client_role::everything();
  served_cluster cluster(1, [&](options& o) { o.clients.plain = rights; });
  collected<std::string> kept, lost;
  client c(alert({cluster.address(1)}));
  const client_watch secret = c.watch("/secret/", noting(lost)), open = c.watch("/open/", noting(kept));
  REQUIRE_GOOD(secret.wait_until_begun().error());
  REQUIRE_GOOD(open.wait_until_begun().error());
  rights = {.read = {"/open"}};
  cluster.destroy(1);
  REQUIRE_GOOD(cluster.start(1));
  cluster[1].put("/secret/k", "1");
  cluster[1].put("/open/k", "1");
  REQUIRE((lost.reaches(1) && kept.reaches(1)));
  CHECK_HAS(lost.all()[0], "may not read");
  CHECK(kept.all() == lines{"/open/k=1"});
}

}  // namespace
}  // namespace confman::testing
