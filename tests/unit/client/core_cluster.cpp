// Tests how a client finds its cluster, stays with it, follows it, and reports that it has none.
#include "confman/detail/map/timeline_label.hpp"
#include "unit/client/script.hpp"

namespace confman::detail::scripted {
namespace {

node_id answerer(const started_call& status) {
  REQUIRE(status.succeeded());
  return std::get<protocol::status_answer>(status.result->body).node.id;
}

TEST_CASE_FIXTURE(fixture, "client core: with wait_for_cluster a call fails only at its deadline") {
  o.request_timeout = 30s;
  cut_all(state::down);
  const started_call& impatient = get("/k");
  net.pass(2s);
  CHECK(impatient.failed_with(errc::unreachable));
  crash();

  o.wait_for_cluster = true;
  for (const state before : {state::down, state::closes}) {
    cut_all(before);
    a.dials = 0;
    const started_call &early = get("/k"), &by_id = status(2), &by_address = status("a:1");
    net.pass(29'999ms);
    CHECK((!early.result && !by_id.result && by_address.failed_with(errc::unreachable) && a.dials < 40));
    net.pass(1ms);
    CHECK((early.failed_with(errc::unreachable) && by_id.failed_with(errc::unreachable)));
  }
  put("/k", "v");
  net.pass(20s);
  cut_all();
  net.pass(2s);
  CHECK(a.asked.size() == 1);
}

// The client has a session, a write in doubt, and two watches at revision 20.
struct established : fixture {
  void establish() {
    core().on_new_timeline([this](const failure&) { ++new_timelines; });
    copy = watch({.keys = {"/k"}});
    tell(a.take(), 20);
    audit = watch({.keys = {"/k"}, .every_change = true});
    tell(a.take(), 20);
    put("/k", "1");
    apply(a.take());
    in_doubt = &put("/k", "2");
    cut_all();
  }
  void check_it_starts_over(timeline_id next) {
    net.pass(3s);
    CHECK((new_timelines == 1 && core().timeline() == next && core().seen() == version()));
    CHECK(in_doubt->failed_with(errc::outcome_unknown));
    CHECK(audit->take_all().at(0).error.code == errc::compacted);
    const received resumed = only_request();
    const std::uint64_t after = *resumed.as<protocol::watch>().what.after;
    CHECK(after >= std::uint64_t{1} << 62);
    tell(resumed, after), tell(resumed, 30, "new", true);
    const watch_batch all = copy->take_all().at(0);
    CHECK((all.anew && all.through == 30 && all.timeline == next));
    put("/k", "3");
    CHECK(only_request().as<protocol::write>().once.session.id == 2);
  }
  void check_it_refuses() {
    net.pass(20s);
    CHECK((new_timelines == 0 && a.asked.empty() && b.asked.empty() && c.asked.empty()));
    for (const watch_batch& batch : copy->take_all()) CHECK(batch.error.code == errc::wrong_cluster);
  }

  std::shared_ptr<kept_watch> copy, audit;
  const started_call* in_doubt = nullptr;
  int new_timelines = 0;
};

TEST_CASE_FIXTURE(established, "client core: on another timeline it starts over") {
  establish();
  SUBCASE("the cluster was wiped") {
    found("shop", 2, {"a", "b", "c"});
  }
  SUBCASE("it was recovered in the same data directories") {
    for (auto& [host, m] : net.members) m.welcome.timeline = timeline_id(2);
  }
  SUBCASE("it was restored as a successor") {
    found("shop-2", 2, {"a", "b", "c"}, "shop");
  }
  check_it_starts_over(timeline_id(2));
}

TEST_CASE_FIXTURE(established,
                  "client core: it follows no cluster that a configured address does not declare") {
  establish();
  SUBCASE("it is undeclared") {
    found("staging", 2, {"a", "b", "c"});
  }
  SUBCASE("it replaces another") {
    found("shop-2", 2, {"a", "b", "c"}, "billing");
  }
  SUBCASE("only learned addresses declare it") {
    found("shop-2", 2, {"b", "c"}, "shop");
    a.is = state::down;
  }
  check_it_refuses();
}

TEST_CASE_FIXTURE(established, "client core: a reader's client follows when the reader does") {
  o.cluster = "shop";
  o.request_timeout = 1min;
  core().pin("shop", {});
  establish();
  found("shop-2", 2, {"a", "b", "c"}, "shop");
  check_it_refuses();
  core().pin("shop-2", {}, timeline_id(2));
  check_it_starts_over(timeline_id(2));
}

TEST_CASE_FIXTURE(established,
                  "client core: without a timeline, a reader vouches for members that are all new") {
  use_release_0_2();
  core().pin("shop", {});
  core().on_new_timeline([this](const failure&) { ++new_timelines; });
  (void)status();
  cut_all(fake_member::state::down);
  found("shop", 2, {"d"});
  use_release_0_2();
  core().hear_of({"d:1"});
  const started_call& asked = status();
  net.pass(3s);
  CHECK(asked.succeeded());
  CHECK(new_timelines == 0);
}

TEST_CASE_FIXTURE(fixture, "client core: only a reader's client is silent about an address that is a relay") {
  o.addresses = {"relay:1"};
  net.members["relay"].welcome = a.welcome;
  net.members["relay"].welcome.member = {};
  (void)status();
  net.pass(20s);
  CHECK(events_with("it is a relay") != 0);
  crash();

  events.clear();
  core().pin("shop", {});
  core().hear_of({"a:1"});
  a.is = state::down;
  (void)status();
  net.pass(20s);
  CHECK(events_with("relay") == 0);
  CHECK(events_with("a:1: Connection refused") != 0);
}

TEST_CASE_FIXTURE(established, "client core: the timeline identifies a cluster whose members are all new") {
  o.learn_members = false;
  establish();
  found("shop", 2, {"a"});
  a.welcome.timeline = timeline_id(1);
  net.pass(1s);
  const watch_options resumed = a.take().as<protocol::watch>().what;
  CHECK((new_timelines == 0 && resumed.after == 20u && resumed.timeline == timeline_id(1) &&
         !in_doubt->result));
}

TEST_CASE_FIXTURE(only_a, "client core: a watch's timeline is checked, and never sent to version 1") {
  SUBCASE("it is the cluster's") {
    const auto changes = watch({.keys = {"/k"}, .after = 5, .timeline = timeline_id(1)});
    const received first = a.take();
    CHECK(first.as<protocol::watch>().what.timeline == timeline_id(1));
    use_release_0_2();
    interrupt(a);
    const received second = a.take();
    CHECK((!second.as<protocol::watch>().what.timeline && second.as<protocol::watch>().what.after == 5u));
    tell(second, 5), tell(second, 6, "v");
    CHECK(changes->take_all().at(0).timeline == timeline_id(1));
  }
  SUBCASE("it is another, and the connection breaks before the resync") {
    const auto changes = watch({.keys = {"/k"}, .after = 5, .timeline = timeline_id(7)});
    const received first = a.take();
    tell(first, *first.as<protocol::watch>().what.after);
    CHECK(*changes->wait_until_begun() == 5);
    interrupt(a);
    CHECK(*a.take().as<protocol::watch>().what.after >= std::uint64_t{1} << 62);
  }
  SUBCASE("a member of version 1 cannot confirm it") {
    use_release_0_2();
    const auto changes =
        watch({.keys = {"/k"}, .after = 5, .every_change = true, .timeline = timeline_id(7)});
    CHECK((changes->take_all().at(0).error.code == errc::compacted && a.asked.empty()));
  }
}

TEST_CASE_FIXTURE(only_a, "client core: a position of a cluster without a timeline does not survive a wipe") {
  use_release_0_2();
  const auto first = watch({.keys = {"/k"}, .after = 5});
  const received watching = a.take();
  tell(watching, 5), tell(watching, 6, "v");
  watch_options stored{.keys = {"/k"}, .after = 6, .timeline = first->take_all().at(0).timeline};
  crash();
  cut_all();
  SUBCASE("the cluster is the same") {
    const auto changes = watch(stored);
    const received resumed = a.take();
    CHECK((resumed.as<protocol::watch>().what.after == 6u && !resumed.as<protocol::watch>().what.timeline));
    tell(resumed, 6), tell(resumed, 7, "v");
    CHECK(changes->take_all().at(0).timeline == stored.timeline);
  }
  SUBCASE("it was wiped") {
    found("shop", 2, {"a", "b", "c"});
    const auto changes = watch(stored);
    CHECK(*a.take().as<protocol::watch>().what.after >= std::uint64_t{1} << 62);
    stored.every_change = true;
    const std::vector<watch_batch> last = watch(stored)->take_all();
    CHECK((last.size() == 1 && last[0].error.code == errc::compacted));
  }
  SUBCASE("it was wiped, and the member learns its timeline after its welcome") {
    a.welcome.version = 2;
    const auto changes = watch(stored);
    const received resumed = a.take();
    CHECK(resumed.as<protocol::watch>().what.timeline == no_timeline);
    tell(resumed, 6);
    a.welcome.timeline = timeline_id(2);
    tell(resumed, 7, "v");
    CHECK(changes->take_all().empty());
    CHECK(*a.take().as<protocol::watch>().what.after >= std::uint64_t{1} << 62);
  }
}

TEST_CASE_FIXTURE(only_a, "client core: a running watch continues if the client learns the timeline late") {
  use_release_0_2();
  const auto changes = watch({.keys = {"/k"}, .after = 5, .every_change = true});
  const received watching = a.take();
  tell(watching, 5), tell(watching, 6, "v");
  CHECK(changes->take_all().at(0).timeline == no_timeline);
  found("shop", 1, {"a", "b", "c"});
  interrupt(a);
  const received resumed = a.take();
  CHECK(resumed.as<protocol::watch>().what.after == 6u);
  tell(resumed, 6), tell(resumed, 7, "v");
  CHECK(changes->take_all().at(0).timeline == timeline_id(1));
}

TEST_CASE_FIXTURE(only_a,
                  "client core: it reconnects if a member changes its timeline or welcomes it twice") {
  status();
  a.welcome.timeline = timeline_id(2);
  net.pass(1min);
  CHECK(events_with("it has reported another timeline") == 1);
  get("/k");
  CHECK(core().timeline() == timeline_id(2));
  net.answer(a.take(), protocol::value_answer{});
  get("/k");
  net.answer(a.take(), a.welcome);
  net.pass(1s);
  CHECK((events_with("the server sent an unexpected response") == 1 && a.dials == 3 && a.asked.size() == 1));
}

TEST_CASE_FIXTURE(fixture, "client core: it asks for no session in a partition that the new cluster lacks") {
  for (auto& [host, m] : net.members) m.opens_sessions = false;
  use_partitions(1024);
  put("/k", "v");
  REQUIRE(only_request().as<protocol::open_session>().partition != 0u);
  found("shop", 2, {"a", "b", "c"});
  use_partitions(1);
  cut_all();
  net.pass(1s);
  CHECK(only_request().as<protocol::open_session>().partition == 0u);
}

TEST_CASE_FIXTURE(only_a, "client core: it drops a bulk connection to another member that has no leader") {
  status();
  net.names["a"] = {"b"};
  b.welcome.leader = {};
  put("/large", std::string(protocol::bulk_bytes + 1, 'v'));
  const received misled = b.take();
  net.pass(2s);
  CHECK_FALSE(misled.on->open);
  CHECK(core().main_link()->bulk_failure.code == errc::unreachable);
  CHECK(core().main_link()->bulk_failure.what.ends_with("has reached a member without a leader"));
}

TEST_CASE_FIXTURE(fixture, "client core: a write that times out behind another of its key says so") {
  const started_call &large = put("/k", std::string(1 << 20, 'v')), &small = put("/k", "v");
  net.pass(o.request_timeout);
  CHECK((!large.result && small.failed_with(errc::busy) && a.asked.size() == 1));
  CHECK(small.result.value().error.what.find("an earlier write of this client") != std::string::npos);
}

TEST_CASE_FIXTURE(fixture, "client core: a watch of nothing is refused") {
  const failure why = watch({})->take_all().at(0).error;
  CHECK((why.code == errc::bad_option && why.what.find("at least one key or prefix") != std::string::npos));
}

TEST_CASE_FIXTURE(fixture, "client core: an idle client wakes rarely") {
  status();
  net.pass(1min);
  const std::uint64_t wakes = net.timers_fired();
  a.statuses = 0;
  net.pass(10min);
  CHECK((net.timers_fired() - wakes == 60 && a.statuses == 0 && b.dials + c.dials == 0));
  cut_all(state::down);
  net.pass(1min);
  a.dials = b.dials = c.dials = 0;
  net.pass(10min);
  CHECK(a.dials + b.dials + c.dials <= 3 * 60);
}

TEST_CASE_FIXTURE(fixture, "client core: an idle client survives the replacement of all members") {
  bool is_old = false;
  SUBCASE("version 2") {}
  SUBCASE("version 1") {
    is_old = true;
    use_release_0_2();
  }
  status();
  std::vector<std::string> hosts{"a", "b", "c"};
  for (const char* next : {"d", "e", "f", "g", "h"}) {
    net.cut(net.members[hosts.front()], state::down);
    hosts.erase(hosts.begin());
    hosts.emplace_back(next);
    found("shop", 1, hosts);
    if (is_old) use_release_0_2();
    net.pass(11s);
  }
  CHECK((answerer(status()) > node_id(5) && events_with("earlier revisions") == 0));
}

TEST_CASE_FIXTURE(fixture, "client core: a pong tells it of an address that has changed") {
  status();
  b.welcome.members.incoming[1].address = a.welcome.members.incoming[1].address = "moved:1";
  net.members["moved"].welcome = b.welcome;
  a.members_at = log_index(12);
  net.pass(1min);
  CHECK(a.statuses == 2);
  for (fake_member* const gone : {&a, &b, &c}) net.cut(*gone, state::down);
  net.run();
  CHECK(answerer(status()) == node_id(2));
}

TEST_CASE_FIXTURE(fixture, "client core: it recalls its members and their cluster after a restart") {
  o.members_file = "members";
  status();
  found("shop", 1, {"d"});
  a.welcome.members = net.members["d"].welcome.members;
  net.pass(11s);
  crash();
  REQUIRE(learned.members == std::vector<std::string>{"d:1"});

  SUBCASE("its address is gone") {
    net.cut(a, state::down);
  }
  SUBCASE("its address belongs to another cluster") {
    found("billing", 2, {"a"});
  }
  SUBCASE("its address belongs to another cluster of the same name") {
    found("shop", 2, {"a"});
  }
  SUBCASE("the recalled address belongs to another cluster") {
    net.cut(a, state::down);
    found("shop", 2, {"d"});
    REQUIRE(!core().recall(learned));
    const started_call& write = put("/k", "v");
    net.pass(5s);
    CHECK((write.failed_with(errc::unreachable) && net.members["d"].dials != 0));
  }
  SUBCASE("the options name another cluster") {
    o.cluster = "billing";
    CHECK(core().recall(learned).code == errc::wrong_cluster);
  }
  SUBCASE("the options have other addresses") {
    o.addresses = {"b:1"};
    CHECK(core().recall(learned).code == errc::wrong_cluster);
  }
  if (running) return;  // The subcase has started the client itself.
  REQUIRE(!core().recall(learned));
  put("/k", "v");
  CHECK(only_request().on->reached.host == "d");
}

TEST_CASE_FIXTURE(fixture, "client core: a member that hangs does not hide the others behind its name") {
  net.names["all"] = {"a", "b", "c"};
  a.is = state::hung;
  o.learn_members = false;
  which_member whom;
  SUBCASE("any member") {
    o.addresses = {"all:1"};
  }
  SUBCASE("a configured name") {
    o.addresses = {"all:1"};
    whom = "all:1";
  }
  SUBCASE("another name") {
    whom = "all:1";
  }
  const started_call& asked = status(whom);
  net.pass(500ms);
  CHECK(answerer(asked) != node_id(1));
}

TEST_CASE_FIXTURE(fixture, "client core: it works through a port-forward to one member") {
  net.members["forward"].welcome = b.welcome;
  net.names["b"] = net.names["a"] = net.names["c"] = {"nowhere"};
  o.addresses = {"forward:1"};
  const started_call& by_address = status("b:1");
  net.pass(4s);
  CHECK((answerer(by_address) == node_id(2) && answerer(status(2)) == node_id(2)));
  const started_call &again = status("b:1"), &other = status(3);
  net.pass(250ms);
  CHECK(answerer(again) == node_id(2));
  put("/large", std::string(protocol::bulk_bytes + 1, 'v'));
  CHECK(only_request().on->reached.host == "forward");
  net.pass(3s);
  CHECK(other.failed_with(errc::unreachable));
}

TEST_CASE_FIXTURE(only_a, "client core: a watch that no member serves says so, and that it has resumed") {
  const auto changes = watch({.keys = {"/k"}});
  tell(a.take(), 20);
  net.pass(1min);
  CHECK(events.empty());
  const auto pass = [this](std::chrono::milliseconds time, bool has_room) {
    for (; time > 0ms; time -= 100ms) {
      net.pass(100ms);
      if (!a.asked.empty()) has_room ? tell(a.take(), 20) : refuse(a.take(), errc::busy);
    }
  };
  SUBCASE("the member is down") {
    net.cut(a, state::down);
  }
  SUBCASE("it has no room") {
    net.cut(a);
  }
  SUBCASE("it has no leader") {
    a.welcome.leader = {};
  }
  pass(1900ms, false);
  CHECK(events_with("no member is serving") == 0);
  pass(2200ms, false);
  CHECK((events_with("no member is serving") == 1 && events_with("has resumed") == 0));
  a.is = state::up;
  a.welcome.leader = node_id(1);
  pass(5s, true);
  CHECK((events_with("no member is serving") == 1 && events_with("has resumed") == 1));
  CHECK(changes->take_all().empty());
}

TEST_CASE_FIXTURE(fixture, "client core: a watch says so while its member has no room for a diff") {
  const auto changes = watch({.keys = {"/k"}, .after = 20});
  const received watching = a.take();
  tell(watching, 20);
  protocol::watch_answer waits;
  waits.batch.more = true;
  net.answer(watching, waits, {}, false);
  net.pass(3s);
  CHECK((events_with("max_listings") == 1 && events_with("has resumed") == 0 && a.mores == 2));
  CHECK(changes->take_all().empty());
  tell(watching, 90, "v", true);
  CHECK((events_with("has resumed") == 1 && changes->take_all().size() == 1));
}

TEST_CASE_FIXTURE(fixture, "client core: unread changes do not keep a watch from its progress notices") {
  const auto changes = watch({.keys = {"/k"}, .every_change = true});
  const received watching = a.take();
  tell(watching, 20), tell(watching, 21, "1"), tell(watching, 22, "2"), tell(watching, 900);
  CHECK(a.mores == 4);
  tell(watching, 901, std::string(100'000, 'v'));
  CHECK(a.mores == 4);
  const std::vector<watch_batch> all = changes->take_all();
  CHECK((all.size() == 1 && all[0].changes.size() == 3 && all[0].through == 901));
  net.run();
  CHECK(a.mores == 5);
  tell(watching, 5000);
  net.cut(a, state::down);
  net.run();
  CHECK(only_request().as<protocol::watch>().what.after == 5000u);
}

TEST_CASE_FIXTURE(fixture, "client core: it keeps a standby connection, and sends on it outside the limits") {
  o.max_pending_requests = 1;
  core().want_standby(true);
  net.pass(1min);
  REQUIRE((core().main_link() && core().standby_link()));
  get("/k");
  CHECK(get("/k").failed_with(errc::busy));
  (void)a.take();

  std::vector<std::error_code> ends;
  const auto renew = [&] {
    core().send_on(*core().standby_link(), protocol::renew_leases{}, 1s,
                   [&](protocol::answer&& got) { ends.push_back(got.error.code); });
    net.run();
    return only_request();
  };
  const received first = renew();
  CHECK((first.on->hello.holds_leases && first.on->reached.host != "a"));
  refuse(first, errc::no_leader);
  (void)renew();
  net.pass(1s);
  interrupt(net.members[renew().on->reached.host], state::down);
  CHECK(ends == std::vector<std::error_code>{errc::no_leader, errc::timed_out, errc::unreachable});
  CHECK(renew().on->reached.host != first.on->reached.host);

  core().want_standby(false);
  net.pass(8s);
  CHECK(a.open_connections() + b.open_connections() + c.open_connections() == 1);
  crash();
}

TEST_CASE_FIXTURE(fixture, "client core: a holder replaces the connections of an old certificate in turn") {
  bool connection::*side = &connection::old_on_client;
  SUBCASE("its own") {}
  SUBCASE("the member's") {
    side = &connection::old_on_member;
  }
  const auto count_old = [&](bool renew) {
    int found = 0;
    for (auto& [host, m] : net.members)
      for (const std::shared_ptr<connection>& each : m.connections) {
        if (renew) (*each).*side = true;
        found += each->open && (*each).*side ? 1 : 0;
      }
    return found;
  };
  status();
  REQUIRE(count_old(true) == 1);
  net.pass(5min);
  CHECK(count_old(false) == 1);  // A client without leases can afford to reconnect late.

  b.is = c.is = state::down;
  core().want_standby(true);
  net.pass(5min);
  CHECK(count_old(false) == 1);  // Its only connection stays.

  b.is = c.is = state::up;
  net.pass(5s);
  REQUIRE(count_old(true) == 2);
  for (int step = 0; step < 750; ++step) {
    net.pass(100ms);
    REQUIRE(core().main_link());
  }
  CHECK(count_old(false) == 0);
  CHECK(core().standby_link());
  const unsigned dials = a.dials + b.dials + c.dials;
  net.pass(5min);
  CHECK(a.dials + b.dials + c.dials == dials);
}

}  // namespace
}  // namespace confman::detail::scripted
