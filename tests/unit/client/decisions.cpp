// What a client decides without I/O: pauses, breakers, the choice of a member, retries, a watch's position.
#include <doctest/doctest.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "confman/detail/client/member_roster.hpp"
#include "confman/detail/client/retry_rules.hpp"
#include "confman/detail/client/watch_position.hpp"

namespace confman::detail {
namespace {

using namespace std::chrono_literals;

const client_time dawn = client_time() + 1h;
const failure gone(errc::unreachable, "Connection refused");

client_options three() {
  client_options o;
  o.addresses = {"a:1", "b:1", "c:1"};
  return o;
}
configuration members_at(const std::vector<std::string>& addresses) {
  configuration all;
  for (const std::string& address : addresses)
    all.incoming.push_back({node_id(all.incoming.size() + 1), {}, address});
  return all;
}
known_member& connect(member_roster& roster, known_member& m, client_time now, bool fit = true) {
  roster.dialing(m, now);
  roster.welcomed(m, node_id(static_cast<std::uint64_t>(m.address[0] - 'a' + 1)));
  roster.heard(m, fit, now);
  return m;
}
known_member& at(member_roster& roster, const std::string& address) {
  return *roster.way_to(address, client_time::max(), client_time::max()).to;
}

TEST_CASE("client: pauses double up to their bound, and differ between clients") {
  std::set<std::int64_t> first;
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    backoff times(50ms, 2000ms, seed);
    first.insert(times.pause(1).count());
    for (const auto& [failures, range] :
         {std::pair(1u, 50ms), {2u, 100ms}, {6u, 1600ms}, {7u, 2000ms}, {~0u, 2000ms}}) {
      const auto pause = times.pause(failures);
      CHECK((pause >= range / 2 && pause <= range));
    }
  }
  CHECK(first.size() > 190);
}

TEST_CASE("client: a breaker opens after failures in a row, lets one try through, and closes by a success") {
  backoff times(50ms, 2000ms, 1);
  circuit_breaker breaker(3);
  for (int i = 0; i < 100; ++i) breaker.failed(dawn, times);
  CHECK((breaker.failures() == 1 && breaker.pauses(dawn + 24ms) && !breaker.open(dawn)));
  breaker.failed(dawn + 1s, times);
  CHECK(breaker.closed());
  breaker.failed(dawn + 2s, times);
  CHECK(breaker.open(dawn + 2999ms));
  CHECK((!breaker.open(dawn + 4s) && !breaker.closed()));
  breaker.failed(dawn + 4s, times);
  CHECK(breaker.open(dawn + 4999ms));
  breaker.succeeded();
  CHECK(breaker.closed());
}

// Ten milliseconds at a time, with a caller who always waits. A dead member refuses, or is a black hole.
struct outage {
  explicit outage(std::uint64_t seed) : roster(three(), seed), black_holes(seed % 2 == 0) {}

  void step() {
    now += 10ms;
    for (auto& [m, fails_at] : std::map(dialed)) {
      if (m->address != alive && now < fails_at) continue;
      dialed.erase(m);
      if (m->address == alive) {
        connect(roster, *m, now);
      } else {
        roster.failed(*m, gone, now);
        roster.disconnected(*m);
      }
    }
    if (roster.serving(true, now)) return;
    waits = roster.given_up(now) ? 0ms : waits + 10ms;
    if (known_member* const next = roster.to_dial(now)) {
      roster.dialing(*next, now);
      dialed[next] = now + (black_holes ? 3s : 0s);
      ++dials;
    }
  }

  member_roster roster;
  const bool black_holes;
  client_time now = dawn;
  std::map<known_member*, client_time> dialed;
  std::string alive;
  unsigned dials = 0;
  std::chrono::milliseconds waits{};
};

TEST_CASE(
    "client: a dead cluster gets few tries and fails its callers fast; any member that returns is found") {
  std::set<std::string> firsts;
  for (std::uint64_t seed = 0; seed < 40; ++seed) {
    CAPTURE(seed);
    outage o(seed);
    firsts.insert(o.roster.to_dial(o.now)->address);
    while (o.now < dawn + 20s) o.step();
    o.dials = 0;
    std::chrono::milliseconds longest{};
    for (; o.now < dawn + 80s; o.step()) longest = std::max(longest, o.waits);
    CHECK(o.dials <= 3 * 61);
    CHECK(longest <= 3 * member_roster::trial_timeout + 50ms);
    CHECK(o.roster.explain().code == errc::unreachable);

    o.alive = three().addresses[seed % 3];
    while (o.now < dawn + 83s) o.step();
    REQUIRE(o.roster.serving(true, o.now));
    CHECK(o.roster.serving(true, o.now)->address == o.alive);
    CHECK(!o.roster.given_up(o.now));
  }
  CHECK(firsts.size() == 3);
}

TEST_CASE("client: a slow dial starts another beside it, unless only the standby is missing") {
  member_roster roster(three(), 1);
  roster.dialing(at(roster, "a:1"), dawn);
  CHECK(!roster.to_dial(dawn + 249ms));
  CHECK(roster.to_dial(dawn + 250ms));
  CHECK(!roster.to_dial(dawn + 2s, node_id(9)));
}

TEST_CASE("client: it stays with a member until that fails or has no leader") {
  member_roster roster(three(), 1);
  known_member& a = connect(roster, at(roster, "a:1"), dawn);
  CHECK(roster.serving(true, dawn) == &a);
  known_member& b = connect(roster, at(roster, "b:1"), dawn);
  CHECK(roster.serving(true, dawn) == &a);
  roster.failed(a, {errc::busy, "full"}, dawn);
  CHECK(roster.serving(true, dawn + 1s) == &b);

  roster.heard(b, false, dawn + 1s);
  CHECK(roster.serving(true, dawn + 1s) == &a);
  CHECK((!roster.cut_off(b, dawn + 1999ms) && roster.cut_off(b, dawn + 2s)));
  roster.heard(a, false, dawn + 2s);
  CHECK((!roster.serving(true, dawn + 2s) && roster.serving(false, dawn + 2s)));
  CHECK(!roster.to_dial(dawn + 2s));  // an election may be under way
  known_member& c = connect(roster, *roster.to_dial(dawn + 3s), dawn + 3s, false);
  CHECK((!roster.given_up(dawn + 3s) && roster.explain().code == errc::no_leader));
  for (known_member* m : {&a, &b, &c}) roster.heard(*m, false, dawn + 20s);
  CHECK(roster.given_up(dawn + 20s));
  CHECK(!roster.given_up(dawn + 60s));  // that is old news
}

TEST_CASE("client: a refusal ends calls once no other member is left to ask") {
  member_roster roster(three(), 1);
  roster.failed(at(roster, "a:1"), {errc::bad_certificate, "expired"}, dawn);
  roster.failed(at(roster, "b:1"), gone, dawn);
  CHECK(!roster.given_up(dawn));
  SUBCASE("of a client that no member has served") {
    roster.failed(at(roster, "c:1"), gone, dawn);
    CHECK((roster.given_up(dawn) && roster.explain().code == errc::bad_certificate));
    CHECK(roster.explain().what.starts_with("a:1: expired; b:1: Connection refused"));
  }
  SUBCASE("but not because a good member fails once") {
    known_member& c = connect(roster, at(roster, "c:1"), dawn);
    roster.failed(c, gone, dawn);
    roster.disconnected(c);
    CHECK((!roster.given_up(dawn) && roster.explain().code == errc::unreachable));
  }
}

TEST_CASE("client: it learns members and forgets them, and keeps the addresses that it was given") {
  client_options o;
  o.addresses = {"a.example:1"};
  SUBCASE("by default") {
    member_roster roster(o, 1);
    known_member& given = connect(roster, *roster.to_dial(dawn), dawn);
    roster.learn(members_at({"a:1", "b:1", "c:1"}), given, dawn);
    CHECK(roster.all().size() == 3);
    CHECK(roster.way_to(node_id(1), dawn, dawn).to == &given);
    CHECK(roster.way_to(node_id(3), dawn, dawn).to->address == "c:1");
    CHECK(roster.way_to(node_id(4), dawn, dawn).none.code == errc::not_a_member);
    CHECK(!roster.way_to(node_id(4), dawn + 1s, dawn + 1s).none);  // it may have joined since

    roster.learn(members_at({"a:1", "moved:1"}), given, dawn);
    roster.tidy(dawn);
    CHECK((roster.all().size() == 2 && roster.all().back().address == "moved:1"));
    roster.failed(at(roster, "moved:1"), gone, dawn + 1s);
    CHECK(roster.way_to(node_id(2), dawn, dawn + 2s).none.code == errc::unreachable);
    CHECK(roster.way_to(node_id(2), dawn + 2s, dawn + 2s).to);
  }
  SUBCASE("not if it is told not to") {
    o.learn_members = false;
    member_roster roster(o, 1);
    roster.learn(members_at({"a:1", "b:1"}), connect(roster, *roster.to_dial(dawn), dawn), dawn);
    CHECK(roster.all().size() == 1);
  }
}

// One write against a cluster that does at random whatever it may.
struct tried_write {
  explicit tried_write(std::uint64_t seed) : random(seed) {}

  // The session drops a copy that it knows.
  void arrive() {
    if (!expired && !std::exchange(known, true)) ++effects;
  }
  // Nothing: it goes on.
  std::optional<std::error_code> try_once() {
    if (late && random.below(2) == 0) arrive();
    expired = expired || random.below(6) == 0;
    const errc refusals[] = {errc::no_leader, errc::busy, errc::not_allowed, errc::state_full, errc::stopped};
    const std::uint64_t what = random.below(8);
    if (what < 2) late = true;
    if (what == 0)
      return record.lost() ? std::nullopt : std::optional(make_error_code(errc::outcome_unknown));
    const bool from_log = what > 4;
    if (from_log) arrive();
    std::error_code code = what == 1 ? errc::outcome_unknown : refusals[random.below(5)];
    if (from_log) code = expired ? make_error_code(errc::session_expired) : std::error_code();
    const next_step step = record.answered(code, from_log);
    if (step == next_step::new_session) known = expired = late = false;
    if (step == next_step::unknown) return errc::outcome_unknown;
    return step == next_step::deliver ? std::optional(code) : std::nullopt;
  }

  random_source random;
  call_record record{call_kind::write};
  int effects = 0;
  bool known = false;  // to the session
  bool expired = false;
  bool late = false;  // a copy is on its way
};

TEST_CASE("client: a cluster is the same one as long as it has a directory that the client knows") {
  using is = member_roster::identity;
  member_roster roster(three(), 1);
  known_member& first = at(roster, "a:1");
  known_member& second = at(roster, "b:1");
  CHECK(roster.identify(first, {}, false) == is::unknown);
  CHECK(roster.identify(first, {91, 92}, false) == is::same);
  CHECK(roster.identify(second, {11, 21}, true) == is::replaced);  // the first was a leftover
  CHECK(roster.identify(first, {11, 22}, true) == is::same);       // one was wiped, and has joined again
  CHECK(roster.identify(first, {21}, false) == is::same);          // a member that is behind
  roster.note_incarnations({11, 23, 31});
  CHECK(roster.identify(first, {23, 31}, true) == is::same);  // and then the client's own has left
  CHECK(roster.identify(first, {24}, false) == is::unknown);
  CHECK(roster.identify(first, {24}, true) == is::replaced);  // with fewer members
  CHECK(roster.identify(first, {24, 32}, true) == is::same);

  known_member& third = at(roster, "c:1");
  CHECK(roster.identify(third, {41}, true) == is::twin);  // the cluster has never been there
  roster.heard(first, true, dawn);
  CHECK(roster.identify(second, {41}, true) == is::twin);  // it has, but it still works
  roster.disconnected(first);
  CHECK(roster.identify(second, {41}, true) == is::replaced);
}

TEST_CASE("client: what it knew of one cluster's addresses doesn't count for the next") {
  using is = member_roster::identity;
  member_roster roster(three(), 1);
  known_member& first = at(roster, "a:1");
  known_member& second = at(roster, "b:1");
  roster.failed(at(roster, "c:1"), gone, dawn);
  SUBCASE("the new one was taken for a stranger at first") {
    (void)roster.identify(first, {11, 21}, true);
    CHECK(roster.identify(second, {}, true) == is::unknown);
    REQUIRE(roster.identify(second, {12, 22}, true) == is::twin);
    roster.failed(second, failure(errc::wrong_cluster), dawn);
    REQUIRE(roster.identify(first, {12, 22}, true) == is::replaced);
    CHECK(roster.compare_addresses(dawn).to_dial == &second);
  }
  SUBCASE("the one that answered first had no leader yet") {
    (void)roster.identify(first, {11}, false);
    REQUIRE(roster.identify(second, {21}, true) == is::replaced);
    CHECK(roster.compare_addresses(dawn).to_dial == &first);
    CHECK(roster.identify(first, {11}, true) == is::twin);
  }
}

TEST_CASE("client: before its first change it compares the addresses that the cluster doesn't name") {
  client_options o = three();
  o.cluster = "one";
  member_roster roster(o, 1);
  const client_time now = dawn;
  known_member& first = at(roster, "a:1");
  (void)roster.identify(first, {11, 21}, true);
  roster.welcomed(first, node_id(1));
  roster.learn(members_at({"a:1", "b:1"}), first, now);
  known_member* const third = roster.compare_addresses(now).to_dial;
  REQUIRE(third);
  CHECK(third->address == "c:1");
  roster.dialing(*third, now);
  CHECK(roster.compare_addresses(now).wait_until == now + o.silence_timeout / 2);
  const auto lose = [&](errc why) {
    roster.failed(*third, failure(why), now);
    roster.disconnected(*third);
  };
  SUBCASE("it is silent") {}
  SUBCASE("it is down") {
    lose(errc::unreachable);
  }
  SUBCASE("it has another name") {
    lose(errc::wrong_cluster);
  }
  SUBCASE("it has the same name, until it is stopped") {
    (void)roster.identify(*third, {41}, true);
    lose(errc::wrong_cluster);
    CHECK(roster.compare_addresses(now).two_clusters.code == errc::wrong_cluster);
    CHECK(roster.compare_addresses(now + 1min).to_dial == third);
    lose(errc::unreachable);
  }
  const member_roster::comparison last = roster.compare_addresses(now + o.silence_timeout / 2);
  CHECK((!last.to_dial && !last.wait_until && !last.two_clusters));
}

TEST_CASE("client: a write has at most one effect, and every error but outcome_unknown means none") {
  std::map<std::error_code, int> ends;
  for (std::uint64_t seed = 0; seed < 5000; ++seed) {
    tried_write w(seed);
    std::optional<std::error_code> end;
    while (!end) end = w.try_once();
    if (w.late) w.arrive();
    ++ends[*end];
    if (*end == errc::outcome_unknown ? w.effects > 1 : w.effects != (*end ? 0 : 1))
      FAIL("seed ", seed, ": ", w.effects, " effects after: ", end->message());
  }
  CHECK(ends.size() == 4);
  CHECK((!ends.contains(errc::session_expired) && ends[std::error_code()] > ends[errc::outcome_unknown] / 2));
}

TEST_CASE("client: what else is tried again") {
  const std::error_code later = make_error_code(static_cast<errc>(200));
  CHECK(call_record{call_kind::write}.answered(later, false) == next_step::unknown);
  CHECK(call_record{call_kind::change}.answered(later, false) == next_step::unknown);
  CHECK(call_record{call_kind::read}.answered(later, false) == next_step::deliver);
  call_record change{call_kind::change}, read{call_kind::read}, watch{call_kind::watch};
  CHECK(change.answered(errc::not_leader, false) == next_step::ask_leader);
  CHECK(change.answered(errc::outcome_unknown, false) == next_step::deliver);
  CHECK((!change.lost() && change.in_doubt));
  CHECK(read.answered(errc::timed_out, false) == next_step::elsewhere);
  CHECK(read.answered(errc::busy, false) == next_step::elsewhere);
  CHECK(read.answered(errc::not_allowed, false) == next_step::deliver);
  CHECK((read.lost() && !read.in_doubt));
  CHECK(watch.answered(errc::busy, false) == next_step::again);
  CHECK(watch.answered(errc::watch_lagged, false) == next_step::again);
  CHECK(watch.answered(errc::compacted, false) == next_step::deliver);
}

TEST_CASE("client: one write that hangs stops the others before the cluster has too many answers to keep") {
  write_sequence numbers;
  const std::uint64_t hangs = numbers.begin();
  std::uint64_t last = 0;
  for (std::uint64_t next = 0; (next = numbers.begin()) != 0;) numbers.end(last = next);
  CHECK((numbers.acknowledged() == hangs && last == max_kept_answers));
  numbers.end(hangs);
  CHECK((numbers.idle() && numbers.begin() == last + 1));
}

// Revision r writes key r % 7. Members send changes, differences or all keys, and may break off anywhere.
struct watched_log {
  static change written(std::uint64_t revision) {
    const version at{term_t(1), log_index(revision)};
    const std::string key = "/" + std::to_string(revision % 7);
    return {change_kind::put, at,
            map_entry::adopt(record::create(key, "", {revision, at, 1, 0, node_id(1)}, 1))};
  }
  // What a stream sends next, in parts.
  std::vector<watch_batch> batches_after(std::uint64_t after, std::uint64_t to) {
    const bool differs = random.below(3) == 0, anew = differs && random.below(2) == 0;
    std::uint64_t from = after;
    if (differs) from = std::max(anew ? 0 : after, std::max<std::uint64_t>(to, 7) - 7);
    std::vector<watch_batch> all;
    for (std::uint64_t revision = from + 1; revision <= to; ++revision) {
      if (all.empty() || random.below(2) == 0) all.emplace_back();
      all.back().changes.push_back(written(revision));
      all.back().from_snapshot = differs;
      all.back().through = differs && revision != to ? 0 : revision;
    }
    all.front().anew = anew;
    // The end of a difference may come by itself.
    if (differs && random.below(2) == 0) {
      all.back().through = 0;
      all.emplace_back().through = to;
    }
    return all;
  }
  random_source random;
};

TEST_CASE("client: a watch's consumer always holds the state of one revision, however its streams break") {
  for (std::uint64_t seed = 0; seed < 300; ++seed) {
    CAPTURE(seed);
    watched_log log{random_source(seed)};
    watch_position position(0, 0);
    std::map<std::string, std::uint64_t> held;
    std::uint64_t through = 0;
    while (through < 100) {
      const std::uint64_t after = *position.resume();
      REQUIRE(after == through);
      std::vector<watch_batch> ready;
      for (watch_batch& batch : log.batches_after(after, after + 1 + log.random.below(12))) {
        if (log.random.below(5) == 0) break;
        REQUIRE(position.take(std::move(batch), ready));
      }
      for (const watch_batch& batch : ready) {
        if (batch.anew) held.clear();
        for (const change& c : batch.changes) {
          if (!batch.from_snapshot) REQUIRE(c.revision() == ++through);
          REQUIRE(std::exchange(held[std::string(c.key())], c.revision()) < c.revision());
        }
        through = batch.through;
        for (std::uint64_t r = through; r > 0 && r + 7 > through; --r)
          REQUIRE(held["/" + std::to_string(r % 7)] == r);
      }
    }
  }
}

TEST_CASE("client: 'from now on' is never before what it has seen") {
  std::vector<watch_batch> ready;
  watch_batch first;
  first.through = 7;
  watch_position behind(std::nullopt, 9), ahead(std::nullopt, 5);
  CHECK(!behind.resume());
  CHECK(!behind.take(watch_batch(first), ready));
  CHECK(behind.resume() == 9u);
  CHECK(ahead.take(watch_batch(first), ready));
  CHECK((ahead.resume() == 7u && ready.empty()));
}

}  // namespace
}  // namespace confman::detail
