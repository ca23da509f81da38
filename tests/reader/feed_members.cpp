// A reader keeps track of the members, and returns to them.
#include <algorithm>
#include <string>
#include <vector>

#include "reader/feed_world.hpp"

namespace feed_test {
namespace {

std::vector<process*> members_called(world& w, const std::string& stem, int count,
                                     source_options options = {}) {
  std::vector<process*> all;
  all.reserve(static_cast<std::size_t>(count));
  for (int i = 1; i <= count; ++i) all.push_back(&w.add_member(stem + std::to_string(i), options));
  return all;
}

core_options saving_from(std::vector<std::string> sources) {
  core_options options = from(std::move(sources));
  options.save_every = 1s;
  return options;
}

TEST_CASE("members: readers and relays survive the replacement of all of them within a second") {
  world w;
  const std::vector<process*> old = members_called(w, "old", 7, {.fan_out = 2});
  w.introduce(old);
  w.put("/a", "1");
  std::vector<process*> relays;
  relays.reserve(10);
  for (int i = 0; i < 10; ++i) relays.push_back(&w.add_relay("relay" + std::to_string(i), from({"old2"})));
  w.run(3s);
  process& r = w.add_reader("r", saving_from({"relay0"}));
  w.run(20s);

  std::vector<process*> all = old;
  const std::vector<process*> added = members_called(w, "new", 7);
  all.insert(all.end(), added.begin(), added.end());
  w.introduce(all);
  w.run(700ms);
  for (process* m : old) w.kill(*m);
  w.introduce(added);
  SUBCASE("the relays stay") {}
  SUBCASE("the relays end too") {
    for (process* relay : std::exchange(relays, {})) w.kill(*relay);
  }
  w.put("/a", "2");
  w.run(20s);
  for (process* relay : relays) CHECK(relay->value("/a") == "2");
  CHECK(r.value("/a") == "2");
  const std::vector<std::string> saved = r.core->stop().value().contacts.members;
  CHECK(std::count_if(saved.begin(), saved.end(),
                      [](const std::string& a) { return a.starts_with("new"); }) == 7);
  CHECK(saved.size() <= 8);  // Relays keep naming the member that they were configured with.
}

// The reader was configured with "first", which "second1" has replaced since.
struct replaced_member {
  replaced_member() {
    process& first = w.add_member("first");
    w.put("/a", "1");
    process& r = w.add_reader("r", saving_from({"first"}));
    w.run(1s);
    r.core->on_saved({}, r.now());
    w.introduce({members_called(w, "second", 1).front(), &first});
    w.run(2s);
    saved = through_a_file(r.saves.back());  // No key has changed, and the reader does not stop in order.
    w.kill(r);
    w.kill(first);
    w.put("/a", "2");
  }

  world w;
  std::optional<saved_state> saved;
};

TEST_CASE("members: a reader finds them through its state file") {
  replaced_member s;
  std::size_t starts_from_disk = 0;
  SUBCASE("the configured address refuses connections") {}
  SUBCASE("the configured address is silent") {
    s.w.add_member("first").silent = true;
    starts_from_disk = 1;
  }
  process& r = s.w.add_reader("again", from({"first"}), std::move(s.saved));
  CHECK(s.w.within(3s, [&] { return r.value("/a") == "2"; }));
  CHECK(r.told(reader_event::from_disk) == starts_from_disk);
}

TEST_CASE("members: those in the state file do not keep a reader from the cluster in its options") {
  replaced_member s;
  const cluster_identity other{"other", cluster_id(9)};
  SUBCASE("the configured address leads to another cluster now") {
    s.w.add_member("first", {}, {}, other).connection_cost = 300ms;
    process& r = s.w.add_reader("again", from({"first"}), std::move(s.saved));
    s.w.run(3s);
    CHECK(r.core->cluster() == other);
  }
  SUBCASE("the reader has new addresses, at which nobody answers yet") {
    process& r = s.w.add_reader("again", from({"elsewhere"}), std::move(s.saved));
    s.w.run(10s);
    CHECK(r.source().empty());
    CHECK(r.value("/a") == "1");
  }
}

TEST_CASE("members: a remembered address that has passed to another cluster is not used") {
  replaced_member s;
  process& stranger = s.w.add_member("second1", {}, {}, {"staging", cluster_id(9)});
  process& r = s.w.add_reader("again", from({"first"}), std::move(s.saved));
  s.w.run(5s);
  CHECK(stranger.connections != 0);
  CHECK(r.value("/a") == "1");
  CHECK(r.core->cluster().name == "test");
}

TEST_CASE("members: a reader behind a load balancer leaves one that is cut off") {
  world w;
  process& first = w.add_member("balancer");
  w.put("/k", "1");
  process& r = w.add_reader("r", from({"balancer"}));
  REQUIRE(w.within(5s, [&] { return r.value("/k") == "1"; }));
  first.cut_off = true;
  w.put("/k", "2");
  w.run(60s);
  CHECK(r.value("/k") == "1");
  CHECK(r.dials < 30);
  w.add_member("balancer");  // New connections reach this one.
  CHECK(w.within(15s, [&] { return r.value("/k") == "2"; }));
}

TEST_CASE("members: a reader returns to them, however many stale relays answer") {
  world w;
  process& m = w.add_member("m");
  w.put("/a", "1");
  std::vector<process*> relays;
  relays.reserve(20);
  for (int i = 0; i < 20; ++i) relays.push_back(&w.add_relay("relay" + std::to_string(i), from({"m"})));
  w.run(3s);
  process& r = w.add_reader("r", from({"relay0"}));
  process& relay = w.add_relay("last", from({"relay1"}));
  w.run(20s);
  w.kill(m);
  w.run(30s);
  source_options options;
  SUBCASE("the member has room") {}
  SUBCASE("the member is full") {
    options.fan_out = 0;
  }
  // Only the two under test can reach the member, so the other relays stay stale.
  for (process* each : relays) each->cannot_reach = "m";
  relay.cannot_reach = "m";
  w.add_member("m", options);
  w.put("/a", "2");
  CHECK(w.within(20s, [&] { return r.value("/a") == "2"; }));
  relay.cannot_reach.clear();
  CHECK(w.within(20s, [&] { return relay.value("/a") == "2"; }));
}

}  // namespace
}  // namespace feed_test
