// Clients of members that stop, fall silent, lose their majority, or are no members at all.
#include "net/client/shorthands.hpp"

#include <asio/use_future.hpp>

#include "confman/lock.hpp"
#include "confman/transport/host_addresses.hpp"

namespace confman::testing {
namespace {

TEST_CASE("client: a counter ends exact, and a watch sees each step once, while members stop") {
  served_cluster cluster;
  client_options o = patient({cluster.address(cluster.leader())});
  collected<event> events;
  o.on_log = events.sink();
  collected<std::string> seen, wrong;
  client c(o);
  const client_watch watch = c.watch("/count", values_into(seen, &wrong));

  std::atomic<bool> enough{false};
  std::atomic<std::size_t> counted{0}, put{0};
  std::vector<std::thread> writers;
  for (int i = 0; i < 3; ++i)
    writers.emplace_back([&, i] {
      for (failure why; !enough;) {
        const write_result done = i == 0 ? c.put("/plain", "v", why) : c.update("/count", one_more, why);
        why ? wrong.add(why.what) : (void)++(i == 0 ? put : counted);
        if (i != 0) continue;
        const auto mine = c.get("/plain", local, why);
        if (!mine || mine->modify_revision() < done.revision) wrong.add("a read went back " + why.what);
      }
    });
  const auto goes_on = [&] {
    const std::size_t goal = counted + 15;
    return eventually([&] { return counted >= goal; }, 60s);
  };
  for (int round = 0; round < 4; ++round) {
    CHECK(goes_on());
    const result<member_status> serves = c.status();
    const std::uint64_t victim = round % 2 == 0 && serves ? serves->node.id.value() : cluster.leader();
    cluster.destroy(victim);
    CHECK(goes_on());
    CHECK(!cluster.start(victim));
    CHECK(!cluster[victim].wait_until_ready(60s));
  }
  enough = true;
  for (std::thread& writer : writers) writer.join();

  for (const std::string& what : wrong.all()) FAIL_CHECK(what);
  CHECK(value_of(c.get("/count")) == std::to_string(counted));
  CHECK(c.get("/plain")->key_version() == put);
  REQUIRE(seen.reaches(counted));
  std::vector<std::string> each;
  for (std::size_t n = 1; n <= counted; ++n) each.push_back(std::to_string(n));
  CHECK(seen.all() == each);
  CHECK_HAS(once_reached(events, 1)[0].what, "node ");
}

TEST_CASE_FIXTURE(
    relayed_member,
    "client: a write whose answer is lost has one effect, or an outcome that is called unknown") {
  config_map& map = cluster[1];
  const auto applied = [&](const char* value) {
    return eventually([&] { return value_of(map.get("/k")) == value; });
  };
  // The session's entry is the one before the first write's.
  const auto end_session = [&](const write_result& first) {
    map.async_close_session(first.revision - 1, asio::use_future).get();
  };
  std::promise<std::error_code> ends;
  const auto tell = [&](std::error_code code, auto&&...) { ends.set_value(code); };

  SUBCASE("it is sent again, and gets the first answer") {
    client c(o);
    const write_result first = c.put("/k", "1");
    relay.set(fault::lose_answers);
    auto second = c.async_compare_exchange("/k", first.revision, "2", asio::use_future);
    REQUIRE(applied("2"));
    relay.cut();
    CHECK(second.get().revision == map.get("/k")->modify_revision());
    CHECK(map.get("/k")->key_version() == 2);
  }
  SUBCASE("the session has ended in between") {
    client c(o);
    const write_result first = c.put("/k", "1");
    relay.set(fault::lose_answers);
    c.async_put("/k", "2", tell);
    REQUIRE(applied("2"));
    end_session(first);
    relay.cut();
    CHECK(ends.get_future().get() == errc::outcome_unknown);
    CHECK_HAS(c.last_failure().what, "may or may not");
    c.put("/k", "3");
    CHECK(map.get("/k")->key_version() == 3);
  }
  SUBCASE("a session that has ended before is replaced") {
    client c(o);
    end_session(c.put("/k", "1"));
    c.put("/k", "2");
    CHECK(map.get("/k")->key_version() == 2);
  }
  SUBCASE("no member answers any more") {
    o.request_timeout = 3900ms;
    o.close_timeout = 1ms;
    client c(o);
    c.put("/k", "1");
    relay.set(fault::lose_answers);
    c.async_put("/k", "2", tell);
    REQUIRE(applied("2"));
    relay.cut(fault::hang_up);
    CHECK(ends.get_future().get() == errc::outcome_unknown);
    failure why;
    c.put("/k", "3", why);
    CHECK_ENDS(why, errc::unreachable);
  }
  SUBCASE("a change of members isn't sent again") {
    client c(o);
    c.put("/k", "1");
    relay.set(fault::lose_answers);
    c.async_change_members({{member_change::action::add_learner, {node_id(2), {}, free_address()}}}, tell);
    REQUIRE(eventually([&] { return map.members().contains(node_id(2)); }));
    relay.cut();
    CHECK(ends.get_future().get() == errc::outcome_unknown);
  }
}

TEST_CASE("client: a silent member is left, by calls and by watches") {
  served_cluster cluster;
  faulty_relay relay(cluster.address(1));
  client_options o = patient({relay.address()});
  o.silence_timeout = 400ms;
  collected<std::uint64_t> revisions;
  client c(o), watcher(o);
  const client_watch watch = watcher.watch("/", [&](const change_batch& b) {
    for (const change& one : b.changes) revisions.add(one.revision());
  });
  REQUIRE_GOOD(watch.wait_until_begun().error());
  const write_result first = c.put("/k", "1");
  REQUIRE(revisions.reaches(1));

  relay.set(fault::swallow);
  const write_result second = c.put("/k", "2");
  CHECK(c.status()->node.id != node_id(1));
  CHECK(c.get("/k")->key_version() == 2);
  CHECK(once_reached(revisions, 2) == std::vector{first.revision, second.revision});

  // The connection to the black hole would be given up after 20 s.
  o.addresses = {relay.address(), cluster.address(2)};
  o.request_timeout = 10s;
  for (int i = 0; i < 4; ++i) CHECK(value_of(client(o).get("/k")) == "2");
}

TEST_CASE("client: a member that is cut off from its majority is left, and never takes reads back") {
  confman::testing::relays relays;
  served_cluster cluster(3, through_relays(relays));
  const std::uint64_t lonely = cluster.follower(), other = cluster.leader();
  faulty_relay to_other(cluster.address(other), fault::hang_up);
  client_options o = only_at({cluster.address(lonely), to_other.address()});
  o.silence_timeout = 600ms;
  o.request_timeout = 6s;  // less than the member takes to give up
  o.close_timeout = 1ms;
  collected<std::string> values;
  client c(o);
  c.put("/k", "old");
  const client_watch watch = c.watch("/k", values_into(values));
  REQUIRE_GOOD(watch.wait_until_begun().error());

  relays.isolate(lonely);
  to_other.cut();
  c.put("/k", "new");
  CHECK(once_reached(values, 1) == std::vector<std::string>{"new"});

  // Only the member that is behind is left.
  to_other.cut(fault::hang_up);
  o.addresses = {cluster.address(lonely)};
  o.request_timeout = 1500ms;
  client fresh(o);
  auto behind_it = c.async_get("/k", local, asio::use_future);
  CHECK(value_of(fresh.get("/k", local)) == "old");
  failure why;
  fresh.put("/k", "never", why);
  CHECK_ENDS(why, errc::no_leader);
  CHECK(behind_it.wait_for(0s) == std::future_status::timeout);
  to_other.cut();
  CHECK(value_of(behind_it.get()) == "new");
}

TEST_CASE_FIXTURE(relayed_member,
                  "client: a dead cluster isn't hammered, its callers fail at once, and it is found again") {
  o.breaker_failures = 3;
  failure why;

  SUBCASE("open") {
    o.backoff_max = 1h;
    client c(o);
    CHECK(!c.get("/k"));
    relay.cut(fault::hang_up);
    for (int i = 0; i < 200; ++i) {
      (void)c.get("/k", why);
      CHECK_ENDS(why, errc::unreachable);
    }
    CHECK_HAS(why.what, relay.address());
    CHECK(relay.connections() == 3);
  }
  SUBCASE("closed again") {
    collected<std::string> values;
    client c(o);
    const client_watch watch = c.watch("/k", [&](const change_batch& b) {
      values.add(b.error ? b.error.what : std::string(b.changes.at(0).entry.value()));
    });
    REQUIRE_GOOD(watch.wait_until_begun().error());
    relay.cut(fault::hang_up);
    (void)c.get("/k", why);
    CHECK_ENDS(why, errc::unreachable);
    cluster[1].put("/k", "meanwhile");
    relay.cut();
    CHECK(once_reached(values, 1)[0] == "meanwhile");
    CHECK(value_of(c.get("/k")) == "meanwhile");
  }
}

TEST_CASE("client: a member's bounds make calls wait, and one watch too many holds up no write") {
  served_cluster cluster(1, [](options& o) {
    o.clients.max_requests = 2;
    o.clients.max_watches = 1;
  });
  client_options o = patient({cluster.address(1)});
  o.breaker_failures = 1000;
  client c(o);
  const client_watch one = c.watch("/a", [](const change_batch&) {}),
                     two = c.watch("/b", [](const change_batch&) {});
  std::vector<std::future<write_result>> writes;
  for (int i = 0; i < 12; ++i) writes.push_back(c.async_put("/k", "v", asio::use_future));
  for (auto& each : writes) each.get();
  CHECK(c.get("/k")->key_version() == 12);
  REQUIRE_GOOD(one.wait_until_begun().error());
  CHECK_ENDS(two.wait_until_begun().error(), errc::busy);
}

TEST_CASE("client: what no retry cures is told with its cause") {
  served_cluster cluster(1);
  const auto refusal = [](client_options o) {
    o.request_timeout = o.backoff_max = 1h;  // so only an answer ends the call
    failure why;
    (void)client(o).get("/k", why);
    return why;
  };
  client_options o = patient({cluster.address(1)});
  o.cluster = "another";
  CHECK_ENDS(refusal(o), errc::wrong_cluster);
  CHECK_HAS(refusal(o).what, "another");

  const faulty_relay old(cluster.address(1), fault::hang_up), web(cluster.address(1), fault::speak_http);
  CHECK_ENDS(refusal(behind(old)), errc::protocol_mismatch);
  const std::string mute = refusal(behind(old)).what;
  CHECK_HAS(mute, "0.1.0");
  CHECK_HAS(mute, "may have stopped");
  CHECK_ENDS(refusal(patient({web.address(), free_address()})), errc::bad_frame);
  CHECK_ENDS(refusal(patient({free_address()})), errc::unreachable);
  for (int i = 0; i < 4; ++i)
    REQUIRE_GOOD(refusal(patient({old.address(), web.address(), cluster.address(1)})));
  CHECK_ENDS(refusal({}), errc::bad_option);
  CHECK_ENDS(refusal(patient({"a:1,b:2"})), errc::bad_address);

  served_cluster closed(1, [](options& of) { of.clients.enabled = false; });
  CHECK_ENDS(refusal(patient({closed.address(1)})), errc::not_allowed);
}

TEST_CASE("client: a name server that hangs holds up no other address") {
  served_cluster cluster(1);
  const std::string port = cluster.address(1).substr(cluster.address(1).find(':'));
  std::promise<void> answers;
  client_options o = patient({"slow.test" + port, "unknown.test" + port, "member.test" + port});
  o.look_up = [until = answers.get_future().share()](const std::string& host) -> result<host_addresses> {
    if (host == "slow.test") until.wait();
    if (host != "member.test") return failure(errc::bad_address, "no such host");
    return host_addresses{asio::ip::address_v4::loopback()};
  };
  for (int i = 0; i < 4; ++i) CHECK(client(o).status()->address == "member.test" + port);
  answers.set_value();
}

TEST_CASE("client: it keeps to the cluster that answers first, though another was dialed before") {
  served_cluster one(1), two(1, [](options&o) { o.cluster = "another"; });
  std::promise<void> answers;
  const auto named = [](const char* host, const std::string& address) {
    return host + address.substr(address.find(':'));
  };
  client_options o = patient({named("one.test", one.address(1)), named("two.test", two.address(1))});
  o.look_up = [until = answers.get_future().share(),
               asked = std::make_shared<std::atomic<int>>(0)](const std::string&) -> result<host_addresses> {
    if (++*asked == 1) until.wait();
    return host_addresses{asio::ip::address_v4::loopback()};
  };
  collected<event> events;
  o.on_log = events.sink();
  client c(o);
  CHECK(!c.status().error());
  answers.set_value();
  CHECK(once_reached(events, 1)[0].code == errc::wrong_cluster);
}

TEST_CASE_FIXTURE(relayed_member,
                  "client: a lock is at risk without its member, and lost before anybody else has it") {
  o.close_timeout = 1ms;
  std::atomic<int> warnings{0};
  client c(o);
  const client_lock mine = c.lock("/lock", {.time_to_live = 2s, .at_risk = [&] { ++warnings; }});
  REQUIRE(mine.still_held());
  SUBCASE("silence") {
    relay.set(fault::swallow);
  }
  SUBCASE("a broken connection") {
    relay.cut(fault::hang_up);
  }
  const held_lock theirs = cluster[1].lock("/lock");
  CHECK((!mine.still_held() && theirs.fence() > mine.fence()));
  CHECK(eventually([&] { return warnings == 1; }));
}

}  // namespace
}  // namespace confman::testing
