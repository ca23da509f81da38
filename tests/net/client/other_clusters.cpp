// Clients that meet another cluster than their own: in its place, or beside it.
#include "net/client/shorthands.hpp"

#include "confman/detail/client/command_line.hpp"
#include "confman/lock.hpp"

namespace confman::testing {

TEST_CASE("client: it notices a new cluster that has fewer members") {
  served_cluster cluster(2);
  faulty_relay relay(cluster.address(1));
  client_options o = behind(relay);
  o.breaker_failures = 1000;
  collected<std::string> told;
  client c(o);
  const std::uint64_t seen = c.put("/k/old", "1").revision;
  const client_watch whole = c.watch({.prefixes = {"/k/"}}, [&](const change_batch& batch) {
    if (batch.anew) told.add("anew");
    for (const change& each : batch.changes) told.add(std::string(each.key()));
  });
  REQUIRE_GOOD(whole.wait_until_begun().error());

  relay.cut(fault::hang_up);
  for (const std::uint64_t id : {1u, 2u}) cluster.destroy(id);
  std::filesystem::remove_all(cluster.directory(1));
  options alone = cluster.options_of(1);
  alone.members.erase(2);
  alone.heartbeat_interval = 10ms, alone.election_timeout = 100ms;
  REQUIRE_GOOD(cluster.start_ready(alone, 60s));
  cluster[1].put("/k/new", "2");
  while (cluster[1].put("/elsewhere", "v").revision <= seen + 8) continue;
  cluster[1].put("/k/newest", "3");
  relay.cut();
  REQUIRE(eventually([&] { return !told.all().empty() && told.all().back() == "/k/newest"; }));
  CHECK(told.all() == std::vector<std::string>{"anew", "/k/new", "/k/newest"});
}

TEST_CASE("client: it changes nothing while its addresses lead to two clusters") {
  std::string second_name = "one";
  SUBCASE("of one name") {}
  SUBCASE("of two names") {
    second_name = "two";
  }
  served_cluster one(1, [](options& o) { o.cluster = "one"; });
  served_cluster two(1, [=](options& o) { o.cluster = second_name; });
  client c(patient({one.address(1), two.address(1)}));
  failure why;
  c.put("/k", "1", why);
  CHECK_ENDS(why, errc::wrong_cluster);
  CHECK_HAS(why.what, "more than one cluster");
  CHECK_ENDS(c.transfer_leadership(0), errc::wrong_cluster);
  CHECK_ENDS(detail::command_line::prepare_write(c).error, errc::wrong_cluster);
  failure no_lock;
  (void)c.lock("/lock", {}, no_lock);
  CHECK_ENDS(no_lock, errc::wrong_cluster);
  CHECK((!one[1].get("/k") && !two[1].get("/k")));
  CHECK(!c.get("/k"));
}

TEST_CASE("client: a cluster whose status it has asked for doesn't pass for its own later") {
  served_cluster own(1), other(1);
  client_options o = only_at({own.address(1)});
  o.breaker_failures = 1000;
  std::atomic<bool> noticed{false};
  o.on_log = [&](const event& e) {
    if (e.code == errc::history_lost) noticed = true;
  };
  client c(o);
  c.put("/k", "own");
  other[1].put("/k", "other");
  REQUIRE_GOOD(c.status(other.address(1)).error());

  options in_its_place = other.options_of(1);
  in_its_place.listen = own.address(1);
  own.destroy(1);
  other.destroy(1);
  REQUIRE_GOOD(other.start(in_its_place));
  CHECK(value_of(c.get("/k")) == "other");
  CHECK(eventually([&] { return noticed.load(); }));
}

}  // namespace confman::testing
