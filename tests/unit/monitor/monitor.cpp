// What a member measures and when it tells a log, with groups that are driven by hand and without a clock.
#include <doctest/doctest.h>

#include "confman/config.hpp"

#include <asio/io_context.hpp>
#include <chrono>
#include <deque>
#include <string>
#include <vector>

#include "confman/detail/config_map/config_map_events.hpp"
#include "confman/detail/monitor/event_dispatcher.hpp"
#include "confman/detail/monitor/node_monitor.hpp"
#include "confman/detail/monitor/request_meter.hpp"
#include "unit/group/group.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;
using namespace std::chrono_literals;

namespace {

using news = detail::alarm::news;
using time_point = detail::alarm::time_point;
constexpr time_point zero{};

bool has(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

// Three groups with a monitor each, called as a node calls them. A tick is 10 ms, an election timeout 100.
class watched_cluster {
 public:
  explicit watched_cluster(const std::function<void(group_options&)>& change = {}) : groups(3, change) {
    groups.lost = [this](const message& m) {
      of(m.from.value()).sent(m);
      if (touches(m, cut) || (starved == m.to.value() && std::holds_alternative<append_request>(m.body)))
        return true;
      of(m.to.value()).received(m.from, std::holds_alternative<heartbeat_response>(m.body));
      return false;
    };
    for (std::uint64_t id = 1; id <= 3; ++id) {
      monitors_.emplace_back(groups[id].options, 10ms, 16,
                             [this, id](event e) { told_[id].push_back(std::move(e)); });
      of(id).started(*groups[id].g, "/data", {});
    }
    groups.elect(1);
    pass(10ms);
  }

  detail::node_monitor& of(std::uint64_t id) { return monitors_[id - 1]; }
  void look(std::uint64_t id) {
    of(id).look_at_queues(*groups[id].g);
    of(id).end_turn(*groups[id].g, groups[id].map, true, groups[id].observer);
  }
  void advance(std::chrono::milliseconds time) {
    now_ += time;
    for (detail::node_monitor& m : monitors_) m.set_time(now_);
  }
  void pass(std::chrono::milliseconds time) {
    for (; time > 0ms; time -= 10ms) {
      advance(10ms);
      for (std::uint64_t id = 1; id <= 3; ++id) groups[id].tick();
      do
        for (std::uint64_t id = 1; id <= 3; ++id) look(id);
      while (groups.round());
    }
  }
  void write(int count = 1) {
    for (int i = 0; i < count; ++i) groups[1]->submit(writes_.emplace_back());
  }
  peer_metrics peer(std::uint64_t id) { return *of(1).read().peer(node_id(id)); }
  std::vector<event> told(std::uint64_t id, event_kind kind) {
    std::vector<event> found = told_[id];
    std::erase_if(found, [kind](const event& e) { return e.kind != kind; });
    return found;
  }

 private:
  std::deque<test_write> writes_;  // outlive the groups
  std::deque<detail::node_monitor> monitors_;
  std::vector<event> told_[4];
  time_point now_;

 public:
  driven_cluster groups;
  std::uint64_t cut = 0;      // gets and sends nothing
  std::uint64_t starved = 0;  // gets no entries
};

int clock_reads = 0;
time_point counting_clock() noexcept {
  ++clock_reads;
  return zero + 1s;
}

}  // namespace

TEST_CASE("metrics: an alarm is told once, again after a long while, and when it has been over for a while") {
  detail::alarm a(5s);
  CHECK(a.update(zero, false) == news::none);
  CHECK(a.update(zero + 1s, true) == news::began);
  for (auto t = 2s; t <= 600s; ++t) REQUIRE(a.update(zero + t, t.count() % 3 == 0) == news::none);
  CHECK(a.update(zero + 601s, true) == news::goes_on);
  CHECK(a.update(zero + 605s, false) == news::none);
  CHECK(a.update(zero + 606s, false) == news::ended);
  CHECK(a.update(zero + 607s, false) == news::none);
  CHECK(a.update(zero + 608s, true) == news::began);
}

TEST_CASE("metrics: of events that come for ever a log gets a burst, then one a minute, and the last one") {
  detail::event_limiter pace;
  std::vector<std::string> told;
  for (int second = 0; second < 1000; ++second) {
    if (second < 590) pace.offer({severity::info, event_kind::leader, {}, std::to_string(second)});
    if (const auto due = pace.take(zero + std::chrono::seconds(second))) told.push_back(due->what);
  }
  REQUIRE(told.size() == 20);
  CHECK(told[9] == "9");
  CHECK(told[10] == "60 (similar earlier events suppressed: 50)");
  CHECK(told.back() == "589 (similar earlier events suppressed: 48)");
}

TEST_CASE("metrics: a lag is the age of the oldest committed entry that a follower lacks") {
  detail::commit_times times;
  CHECK(times.lag(zero + 1h, log_index(5), log_index(5)) == 0s);
  CHECK(times.lag(zero + 2h, log_index(5), log_index(7)) == 0s);
  CHECK(times.lag(zero + 3h, log_index(8), log_index(7)) == 0s);  // the idle hours don't count
  CHECK(times.lag(zero + 3h + 1s, log_index(9), log_index(7)) == 1s);
  CHECK(times.lag(zero + 3h + 5s, log_index(9), log_index(8)) == 4s);
  CHECK(times.lag(zero + 3h + 6s, log_index(9), log_index(9)) == 0s);

  SUBCASE("a follower that is always a little behind has a small lag") {
    for (std::uint64_t i = 10; i < 10'000; ++i)
      REQUIRE(times.lag(zero + 4h + 10ms * i, log_index(i), log_index(i - 2)) <= 10ms);
  }
  SUBCASE("one that is away costs little memory, and its lag shrinks as it catches up") {
    for (std::uint64_t i = 10; i <= 100'000; ++i)
      (void)times.lag(zero + 4h + 1s * i, log_index(i), log_index(9));
    CHECK(times.size() < 400);
    const auto lag = times.lag(zero + 4h + 100'000s, log_index(100'000), log_index(50'000));
    CHECK(lag >= 49'999s);
    CHECK(lag <= 50'000s + 50'000s / 32);
  }
}

TEST_CASE("metrics: a round trip that is longer than the heartbeats' interval is timed rightly") {
  detail::round_trips trips;
  histogram times;
  trips.answered(zero, times);  // of an earlier term
  for (int ms = 0; ms < 2000; ms += 10) {
    if (ms % 50 == 0) trips.asked(zero + 1ms * ms);
    if (ms >= 120 && ms % 50 == 20) trips.answered(zero + 1ms * ms, times);
  }
  REQUIRE(times.count() > 10);
  CHECK(times.sum_seconds == doctest::Approx(0.12 * static_cast<double>(times.count())));
}

TEST_CASE("metrics: idle followers have no lag, and a log has start, members and leader once") {
  watched_cluster c;
  c.write(3);
  c.pass(20s);
  const metrics m = c.of(1).read();
  CHECK(m.is_leader());
  CHECK(m.voters == 3);
  CHECK(m.failure_tolerance == 1);
  CHECK(m.elections_won == 1);
  CHECK(m.commit_index == log_index(4));
  REQUIRE(m.peers.size() == 2);
  for (const peer_metrics& p : m.peers) {
    CHECK(p.healthy);
    CHECK(p.lag == 0ms);
    CHECK(p.lag_entries == 0);
    CHECK(p.silence <= 200ms);
    CHECK(p.round_trip.count() > 50);
  }
  CHECK(c.of(2).read().leader_changes == 1);
  CHECK(c.of(2).read().elections_won == 0);
  CHECK_FALSE(c.of(2).read().peers.at(0).healthy);  // only a leader knows
  CHECK(c.told(1, event_kind::lag).empty());
  for (const event_kind kind : {event_kind::life, event_kind::members, event_kind::leader})
    REQUIRE(c.told(2, kind).size() == 1);
  CHECK(c.told(2, event_kind::members)[0].what == "voters: node 1, node 2 and node 3");
  CHECK(c.told(2, event_kind::leader)[0].what == "node 1 leads in term 1");
}

TEST_CASE("metrics: a follower that lags is told once, and again when it has caught up") {
  watched_cluster c;
  std::string expected;
  SUBCASE("it is dead") {
    c.cut = 3, expected = "node 3 has not answered for 1000 ms, and is 5 entries behind";
  }
  SUBCASE("it answers, and gets nothing") {
    c.starved = 3, expected = "node 3 is 5 entries and 1000 ms behind";
  }
  c.write(5);
  c.pass(600ms);
  CHECK(c.peer(3).lag_entries == 5);
  CHECK(c.peer(3).lag >= 590ms);
  CHECK(c.peer(3).healthy == (c.cut == 0));
  CHECK(c.told(1, event_kind::lag).empty());
  c.pass(10s);
  CHECK(c.peer(3).lag >= 10'590ms);
  CHECK(c.peer(3).lagging);
  CHECK(c.peer(2).lag == 0ms);
  CHECK(c.of(1).read().failure_tolerance == 0);
  REQUIRE(c.told(1, event_kind::lag).size() == 1);
  CHECK(c.told(1, event_kind::lag)[0].severity == severity::warning);
  CHECK_MESSAGE(has(c.told(1, event_kind::lag)[0].what, expected), c.told(1, event_kind::lag)[0].what);
  c.cut = c.starved = 0;
  c.pass(1s);
  CHECK(c.peer(3).lag == 0ms);
  CHECK(c.of(1).read().failure_tolerance == 1);
  REQUIRE(c.told(1, event_kind::lag).size() == 2);
  CHECK(c.told(1, event_kind::lag)[1].what == "node 3 has caught up");
}

TEST_CASE("metrics: a dead follower of an idle cluster is noticed") {
  watched_cluster c;
  c.cut = 3;
  c.pass(2s);
  CHECK(c.peer(3).lag_entries == 0);
  CHECK(c.peer(3).lag >= 2s);
  CHECK(c.of(1).read().failure_tolerance == 0);
  CHECK(c.told(1, event_kind::lag).size() == 1);
}

TEST_CASE("metrics: a change of leader is one event, and a warning only where there is none for long") {
  watched_cluster c;
  c.cut = 1;
  c.pass(3s);
  const std::uint64_t next = c.of(2).read().leader.value();
  REQUIRE(next > 1);
  CHECK(c.of(next).read().elections_won == 1);
  CHECK(c.of(next).read().leader_changes == 2);
  CHECK(has(c.told(next, event_kind::leader).back().what, "(this one) leads in term"));
  CHECK(has(c.told(next, event_kind::leader).back().what, "previous leader was node 1"));
  CHECK_FALSE(c.of(1).read().has_leader());
  CHECK(c.peer(2).match == log_index());  // it leads no more
  REQUIRE(c.told(1, event_kind::leader).size() == 2);
  CHECK(c.told(1, event_kind::leader)[1].code == errc::no_leader);
  c.cut = 0;
  c.pass(1s);
  REQUIRE(c.told(1, event_kind::leader).size() == 3);
  CHECK(c.told(1, event_kind::leader)[2].severity == severity::info);
}

TEST_CASE("metrics: an election without votes is lost") {
  watched_cluster c;
  c.cut = 2;
  REQUIRE_FALSE(c.groups[2].receive(1, 1, timeout_now{}));
  c.look(2);
  CHECK(c.of(2).read().elections_lost == 0);
  c.pass(2s);
  CHECK(c.of(2).read().elections_lost == 1);  // the pre-votes after it are none
  CHECK(c.of(2).read().elections_won == 0);
}

TEST_CASE("metrics: while voters change, the failure tolerance is that of the weaker side") {
  watched_cluster c;
  test_cluster_operation change;
  change.then(member_change::action::add_learner, 2).then(member_change::action::add_learner, 3);
  c.starved = 2;
  c.cut = 3;
  c.groups[1]->unreachable(node_id(3));
  change.forced = true;
  c.groups[1]->submit(change);
  REQUIRE(c.groups[1]->core().members().joint());
  c.of(1).members(c.groups[1]->core().members());
  c.groups[1]->unreachable(node_id(2));
  c.look(1);
  CHECK(c.of(1).read().failure_tolerance == -1);
  CHECK(c.told(1, event_kind::members).back().what ==
        "the voters are changing from node 1, node 2 and node 3 to node 1");
  c.groups[1]->stop();
}

TEST_CASE("metrics: a slow disk is told while the write still lasts, and once") {
  watched_cluster c;
  for (int slow_writes = 0; slow_writes < 3; ++slow_writes) {
    c.write();
    c.groups[1].settle();
    for (message& m : std::exchange(c.groups[1].transport.sent, {}))
      (void)c.groups[m.to.value()]->receive(std::move(m));
    c.groups[2].tick(9);  // takes the entry, and its disk does nothing
    c.look(2);
    c.groups[2].tick(1);
    c.look(2);
    CHECK(c.told(2, event_kind::disk).size() == (slow_writes == 0 ? 0 : 1));
    c.groups[2].tick(1);
    c.look(2);
    REQUIRE(c.told(2, event_kind::disk).size() == 1);
    c.pass(1s);
  }
  CHECK(has(c.told(2, event_kind::disk)[0].what, "has taken 100 ms"));
  c.pass(10s);
  REQUIRE(c.told(2, event_kind::disk).size() == 2);
  CHECK(c.told(2, event_kind::disk)[1].severity == severity::info);
  CHECK(c.told(3, event_kind::disk).empty());
}

TEST_CASE("metrics: a full queue is told once, with its option, and when it has room again") {
  watched_cluster c([](group_options& o) { o.max_waiting = 4; });
  c.write(3);
  c.look(1);
  CHECK(c.of(1).read().queue(queue_kind::writes) == queue_use{3, 4});
  CHECK(c.told(1, event_kind::bound).empty());
  for (int i = 0; i < 20; ++i) {
    c.write(6);
    c.pass(100ms);
  }
  REQUIRE(c.told(1, event_kind::bound).size() == 1);
  CHECK(has(c.told(1, event_kind::bound)[0].what, "options.max_pending_requests = 4"));
  c.pass(10s);
  REQUIRE(c.told(1, event_kind::bound).size() == 2);
  CHECK(has(c.told(1, event_kind::bound)[1].what, "has room again"));
  c.of(1).mailbox_was_full();
  c.look(1);
  CHECK(c.told(1, event_kind::bound).size() == 3);
}

TEST_CASE(
    "metrics: the answers of one turn cost one look at the clock, and fall into a histogram's buckets") {
  detail::request_meter meter(&counting_clock);
  histogram expected;
  clock_reads = 0;
  meter.begin_turn();
  for (const auto took : {0us, 50us, 51us, 20'000'000us, 1000us, 10'000'000us, 1us, -5us}) {
    meter.answered_write(zero + 1s - took, {});
    expected.add(took);
  }
  meter.answered_write(zero, errc::outcome_unknown);
  meter.answered_write(zero, asio::error::operation_aborted);
  meter.answered_write(zero, errc::sync_failed);
  meter.answered_write(zero, errc::busy);
  meter.refused_write(errc::busy);
  CHECK(clock_reads == 1);
  meter.begin_turn();
  meter.answered_linearizable_read(zero);
  CHECK(clock_reads == 2);
  metrics m;
  meter.read_into(m);
  CHECK(m.writes == std::array<std::uint64_t, write_outcome_count>{8, 0, 0, 0, 0, 2, 0, 1, 1, 1});
  CHECK(m.write_duration.buckets == expected.buckets);
  CHECK(m.write_duration.sum_seconds == doctest::Approx(expected.sum_seconds));
  CHECK(m.linearizable_read_duration.quantile(1) == 1s);
}

TEST_CASE("metrics: a failure's severity and kind") {
  using source = detail::event_source;
  const auto of = [](source from, errc code) {
    const event e = detail::event_of(from, failure(code));
    return std::string(to_string(e.severity)) + " " + std::string(to_string(e.kind));
  };
  CHECK(of(source::end, errc::sync_failed) == "error life");
  CHECK(of(source::transport, errc::timed_out) == "warning peer");
  CHECK(of(source::transport, errc::bad_address) == "warning peer");
  CHECK(of(source::transport, errc::bad_certificate) == "warning security");
  CHECK(of(source::transport, errc::busy) == "warning bound");
  CHECK(of(source::group, errc::bad_address) == "warning members");
  CHECK(of(source::group, errc::no_leader) == "error leader");
  CHECK(of(source::group, errc::state_full) == "warning bound");
  CHECK(of(source::group, errc::storage_failed) == "warning disk");
  CHECK(of(source::group, errc::snapshot_damaged) == "warning snapshot");
  CHECK(of(source::application, errc::bad_value) == "warning host");
}

TEST_CASE("metrics: on_log gets all, on_event the failures alone, and none of those is crowded out") {
  asio::io_context host;
  std::vector<std::string> calls;
  options given;
  given.on_log = [&](const event& e) {
    calls.push_back("log " + e.what);
    throw std::runtime_error("the log is closed");
  };
  given.on_event = [&](const failure& f) { calls.push_back("event " + f.what); };
  const auto gate = std::make_shared<detail::event_gate>();
  const options o = detail::event_gate::guard(gate, given);
  const auto line = std::make_shared<detail::event_dispatcher>(host.get_executor(), o.on_event, o.on_log);
  for (int i = 0; i < 2000; ++i) line->log({severity::info, event_kind::client, {}, "news"});
  line->report({errc::sync_failed, "ended"}, detail::event_source::end);
  metrics m;
  line->add_to(m);
  CHECK(m.queue(queue_kind::events) == queue_use{1024, 1024});
  CHECK(m.count(severity::info, event_kind::client) == 2000);
  host.run();
  gate->report({errc::bad_value, "setting"});
  REQUIRE(calls.size() == 1028);
  CHECK(std::vector<std::string>(calls.end() - 5, calls.end()) ==
        std::vector<std::string>{"log news", "log ended", "event ended", "log setting", "event setting"});
  gate->counts().add_to(m);
  CHECK(m.count(severity::warning, event_kind::host) == 1);
}
TEST_CASE("metrics: a new leader doesn't tell the whole log as what a follower lacks") {
  watched_cluster c;
  c.starved = 3;
  c.write(5);
  c.pass(100ms);
  c.cut = 1;
  c.pass(3s);
  REQUIRE(c.of(2).read().is_leader());
  std::string told;
  for (const event& e : c.told(2, event_kind::lag)) told += e.what + '\n';
  CHECK_MESSAGE(has(told, "node 3 is 1000 ms behind"), told);
}
