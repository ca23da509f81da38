// Tests what a client's watch reports when it has missed changes, has no member, or ends.
#include "net/client/shorthands.hpp"

#include <asio/use_future.hpp>

namespace confman::testing {
namespace {

// Records each batch as one line.
auto batch_lines(collected<std::string>& into) {
  return [&into](const change_batch& batch) {
    std::string line = batch.error.what + (batch.anew ? "anew " : batch.from_snapshot ? "difference " : "");
    for (const change& c : batch.changes)
      line += (c.kind == change_kind::put ? "+" : "-") + std::string(c.key()) + "=" +
              std::string(c.entry.value().substr(0, 3)) + " ";
    into.add(line);
  };
}

void forget_quickly(options& o) {
  o.watch_history_changes = 2;
  o.history_bytes = 0;
}

// Runs `writes` while the client is cut off, and lets the member forget them.
void write_unseen(faulty_relay& relay, config_map& map, const std::function<void()>& writes) {
  relay.cut(fault::hang_up);
  writes();
  for (int i = 0; i < 4; ++i) map.put("/other", "");
  relay.cut();
}

client_options logging_watches(client_options o, collected<event>& events) {
  o.on_log = [&events](const event& e) {
    if (e.what.starts_with("the watch of")) events.add(e);
  };
  return o;
}

TEST_CASE("client: an across_snapshots watch reports the erases that its member has forgotten") {
  served_cluster cluster(1, forget_quickly);
  config_map& map = cluster[1];
  faulty_relay relay(cluster.address(1));
  map.put("/w/old", "1");
  map.put("/w/same", "2");
  collected<std::string> told;
  client c(behind(relay));
  const client_watch watch = c.watch("/w/", across_snapshots, batch_lines(told));
  c.put("/w/own", "3");  // "from now on" includes this write
  REQUIRE(told.reaches(1));
  write_unseen(relay, map, [&] { map.erase("/w/old"), map.erase("/w/own"), map.put("/w/new", "4"); });
  REQUIRE(told.reaches(2));
  write_unseen(relay, map, [&] { map.erase("/w/new"), map.erase("/w/same"); });
  CHECK(once_reached(told, 3) == std::vector<std::string>{"+/w/own=3 ",
                                                          "difference +/w/new=4 -/w/old=1 -/w/own=3 ",
                                                          "difference -/w/new=4 -/w/same=2 "});
}

TEST_CASE("client: an across_snapshots watch waits until its member has room for the listing") {
  served_cluster cluster(1, [](options& o) { o.clients.max_listings = 1; });
  for (int i = 0; i < 8; ++i) cluster[1].put("/w/" + std::to_string(i), std::string(200'000, 'v'));
  collected<std::string> told;
  client occupant(patient({cluster.address(1)})), c(patient({cluster.address(1)}));
  client_watch watch;
  occupant.list_pages({.prefix = "/w/"}, [&](const listing&) {
    watch = c.watch("/w/", across_snapshots, batch_lines(told));
    std::this_thread::sleep_for(1s);  // The member refuses several tries in this time.
    return false;
  });
  CHECK(watch.wait_until_begun());
}

TEST_CASE("client: an across_snapshots watch lists a large prefix over a broken connection") {
  served_cluster cluster(1, forget_quickly);
  config_map& map = cluster[1];
  for (int i = 0; i < 8; ++i) map.put("/w/" + std::to_string(i), std::string(200'000, 'v'));
  faulty_relay relay(cluster.address(1));
  client_options o = behind(relay);
  std::string expected = "difference -/w/0=vvv -/w/7=vvv ";
  SUBCASE("the values fit into the copy") {}
  SUBCASE("only the keys fit") {
    o.max_result_bytes = 1'400'000;
    expected = "difference -/w/0= -/w/7= ";
  }
  relay.cut_after(700'000);
  collected<std::string> told;
  client c(o);
  const client_watch watch = c.watch("/w/", across_snapshots, batch_lines(told));
  REQUIRE_GOOD(watch.wait_until_begun().error());
  REQUIRE(eventually([&] { return map.metrics().watches == 1; }, 60s));  // the listing is complete
  CHECK(relay.has_cut());
  map.put("/w/8", "1");
  REQUIRE(told.reaches(1));
  write_unseen(relay, map, [&] { map.erase("/w/0"), map.erase("/w/7"); });
  CHECK(once_reached(told, 2)[1] == expected);
}

TEST_CASE("client: a watch that ends with an error raises one event, and a cancelled one raises none") {
  served_cluster cluster(1, forget_quickly);
  cluster[1].put("/w/forgotten", "");
  for (int i = 0; i < 4; ++i) cluster[1].put("/other", "");
  collected<event> events;
  collected<std::string> told;
  client c(logging_watches(patient({cluster.address(1)}), events));
  REQUIRE_GOOD(c.watch("/cancelled/", batch_lines(told)).wait_until_begun().error());
  const client_watch forgotten = c.watch("/w/", 1, batch_lines(told));
  REQUIRE(told.reaches(1));
  watch_reader refused = c.watch({.keys = {"no path"}});
  CHECK_THROWS_AS(refused.next(asio::use_future).get(), std::system_error);
  REQUIRE(events.reaches(2));  // on_log runs on another thread than the future's completion
  const std::vector<event> all = events.all();
  REQUIRE(all.size() == 2);
  CHECK((all[0].severity == severity::warning && all[0].code == errc::compacted));
  CHECK_HAS(all[0].what, detail::quoted("/w/") + " has ended");
  CHECK_HAS(all[0].what, "read the keys");
  CHECK(all[1].code == errc::key_not_a_path);
}

TEST_CASE("client: on_log hears of a watch that no member serves, and of its resumption") {
  std::size_t room = 10;
  served_cluster cluster(1, [&](options& o) { o.clients.max_watches = room; });
  collected<event> events;
  collected<std::string> told;
  client_options o = logging_watches(patient({cluster.address(1)}), events);
  o.request_timeout = 500ms;
  o.silence_timeout = 1s;  // the client then notices soon that the restarted member has a leader
  client c(o);
  client_watch watch;
  REQUIRE(eventually([&] {
    watch = c.watch("/w/", batch_lines(told));
    return bool(watch.wait_until_begun());
  }));
  const auto was_told = [&](const char* text) {
    return eventually(
        [&] {
          const std::vector<event> all = events.all();
          return !all.empty() && all.back().kind == event_kind::lag &&
                 all.back().what.find(text) != std::string::npos;
        },
        60s);
  };
  cluster.destroy(1);
  SUBCASE("the cluster is down") {}
  SUBCASE("the member has no room") {
    room = 0;
    REQUIRE_GOOD(cluster.start(1));
  }
  CHECK(was_told("no member is serving it"));
  if (std::exchange(room, 10) == 0) cluster.destroy(1);
  REQUIRE_GOOD(cluster.start(1));
  CHECK(was_told("has resumed"));
}

}  // namespace
}  // namespace confman::testing
