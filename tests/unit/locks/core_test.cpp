// lock_core runs against a real map, while the test decides the time and the fate of each request.
#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <ostream>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "confman/detail/locks/lock_core.hpp"
#include "unit/locks/cluster.hpp"
#include "unit/manual_loop.hpp"

namespace lock_test {
namespace {

using namespace std::chrono_literals;

struct lock_outcome {
  std::uint64_t number = 0;
  bool answered = false;
  failure error{};
  lock_grant grant{};

  [[nodiscard]] bool granted() const { return answered && !error; }
  [[nodiscard]] bool says(std::string_view text) const { return error.what.find(text) != std::string::npos; }
};

struct lock_process {
  explicit lock_process(lock_cluster& cluster, std::chrono::milliseconds grace = 2s)
      : port(cluster),
        core(std::make_shared<lock_core>(
            cluster.loop, port, [this](const failure& event) { events.push_back(event); }, grace)) {}

  lock_outcome& ask(const std::string& key, const lock_options& how = {}, std::uint64_t thread = 0) {
    lock_outcome& outcome = outcomes.emplace_back();
    outcome.number = outcomes.size();
    core->lock(outcome.number,
               {key, how, lock_use::plain, thread, [&outcome](const failure& error, lock_grant grant) {
                  CHECK_FALSE(outcome.answered);
                  outcome = {outcome.number, true, error, std::move(grant)};
                }});
    return outcome;
  }
  void cancel(const lock_outcome& outcome) const { core->cancel(outcome.number, failure(errc::stopped)); }

  scripted_port port;
  std::vector<failure> events;
  std::deque<lock_outcome> outcomes;
  std::shared_ptr<lock_core> core;
};

struct two_lockers {
  // Lets time pass while both processes renew their leases.
  void live(std::chrono::milliseconds time) {
    for (; time > 0ms; time -= 500ms) {
      a.port.renew();
      b.port.renew();
      loop.pass(std::min(time, 500ms));
    }
  }
  lock_outcome& take(lock_process& p, const std::string& key, const lock_options& how = {}) {
    lock_outcome& outcome = p.ask(key, how);
    loop.run();
    return outcome;
  }
  void release(const lock_process& p, const lock_outcome& held) {
    p.core->release(held.number);
    loop.run();
  }
  void announce(const std::string& key, const std::string& value, std::chrono::milliseconds life = 10s) {
    a.core->announce(key, value, life);
    loop.run();
  }
  void withdraw(const std::string& key) {
    a.core->withdraw(key);
    loop.run();
  }
  void put_by_hand(const std::string& key, const std::string& value) {
    transaction t;
    REQUIRE_FALSE(cluster.commit(t.put(key, value)).code);
  }

  confman_test::manual_loop loop;
  lock_cluster cluster{loop};
  lock_process a{cluster}, b{cluster};
};

TEST_CASE_FIXTURE(two_lockers, "lock_core: waiters get the lock in order, and leave nothing behind") {
  const std::array<lock_process*, 4> order{&b, &a, &b, &a};
  std::vector<lock_outcome*> all;
  all.reserve(order.size());
  for (lock_process* p : order) all.push_back(&take(*p, "/l"));
  CHECK(cluster.map.live().size() == 2);
  for (std::size_t i = 0; i < all.size(); ++i) {
    for (std::size_t j = 0; j < all.size(); ++j) CHECK(all[j]->granted() == (j <= i));
    order[i]->cancel(*all[i]);  // This comes too late, so it must not take the lock away.
    loop.run();
    CHECK(cluster.map.get(all[i]->grant.place));
    release(*order[i], *all[i]);
  }
  CHECK(cluster.count("/") == 0);
  live(1s);
  CHECK(cluster.map.live().size() == 0);
  CHECK(cluster.map.watches().size() == 0);
}

TEST_CASE_FIXTURE(two_lockers, "lock_core: a request that runs out of time names the holder") {
  take(a, "/l", {.who = "the importer"});
  const lock_outcome& at_once = take(b, "/l", {.wait = 0ms});
  const lock_outcome& later = take(b, "/l", {.wait = 3s});
  CHECK(at_once.error.code == errc::lock_taken);
  CHECK(at_once.says("'the importer' holds it"));
  live(2999ms);
  CHECK_FALSE(later.answered);
  live(1ms);
  CHECK(later.says("wasn't free in 3000 ms: 'the importer'"));
  CHECK(cluster.count("/l/") == 1);
}

TEST_CASE_FIXTURE(two_lockers, "lock_core: a short wait gets the grace period to learn whether it is free") {
  take(a, "/l");
  b.port.script = {fate::slow};
  const lock_outcome& impatient = take(b, "/l", {.wait = 1ms});
  live(1s);
  CHECK_FALSE(impatient.answered);
  SUBCASE("the cluster answers") {
    b.port.deliver();
    loop.run();
    CHECK(impatient.error.code == errc::lock_taken);
  }
  SUBCASE("the cluster is silent") {
    live(1001ms);
    CHECK(impatient.error.code == errc::timed_out);
  }
}

TEST_CASE_FIXTURE(two_lockers, "lock_core: a single attempt that is not confirmed ends with timed_out") {
  SUBCASE("the opening's answer is lost") {
    a.port.script = {fate::answer_lost};
  }
  SUBCASE("the put's answer is lost") {
    a.port.script = {fate::answered, fate::answer_lost};
  }
  SUBCASE("the lease ends before the put") {
    cluster.after_each_entry = [this] {
      if (cluster.map.revision() == 1) cluster.end(1);
    };
  }
  const lock_outcome& tried = take(a, "/l", {.wait = 0ms});
  CHECK(tried.error.code == errc::timed_out);
  CHECK(tried.says("is not held"));
  CHECK(take(b, "/l", {.wait = 0ms}).granted());
}

TEST_CASE_FIXTURE(two_lockers, "lock_core: a confirmation does not revive a lease that has expired") {
  int warnings = 0;
  const lock_outcome& lost = take(a, "/l", {.at_risk = [&] { ++warnings; }});
  loop.pass(10s);
  lost.grant.lease->confirmed(loop.boot_now());
  CHECK_FALSE(lost.grant.lease->holds(loop.boot_now()));
  CHECK(a.port.leases.empty());
  CHECK(warnings == 1);
  const lock_outcome& next = take(a, "/l");
  REQUIRE(next.granted());
  CHECK(next.grant.lease != lost.grant.lease);
}

TEST_CASE_FIXTURE(two_lockers, "lock_core: an opening is repeated if its answer is lost or comes too late") {
  a.port.script = {fate::answer_lost, fate::slow};
  const lock_outcome& outcome = take(a, "/l");
  loop.pass(11s);
  a.port.deliver();
  CHECK_FALSE(outcome.answered);
  live(1s);
  REQUIRE(outcome.granted());
  CHECK(outcome.grant.lease->holds(loop.boot_now(), 5s));
  CHECK(a.port.leases.size() == 1);
}

TEST_CASE_FIXTURE(two_lockers, "lock_core: the place of a cancelled request goes, whenever it is created") {
  const lock_outcome& other = take(a, "/other");  // This lock keeps the lease open.
  std::chrono::milliseconds delay = 0s;
  SUBCASE("it was applied") {
    a.port.script = {fate::answer_lost, fate::refused, fate::answer_lost};
  }
  SUBCASE("its answer comes after the cancellation") {
    a.port.script = {fate::slow};
  }
  SUBCASE("it is applied long after its first erasure") {
    a.port.script = {fate::late};
    delay = 20s;
  }
  a.cancel(take(a, "/l"));
  live(delay);
  a.port.deliver();
  REQUIRE(cluster.count("/l/") == 1);
  const lock_outcome& next = take(b, "/l");
  live(delay + 1s);
  CHECK(next.granted());
  CHECK(cluster.map.get(other.grant.place));
}

TEST_CASE_FIXTURE(two_lockers,
                  "lock_core: a lease with a put in doubt costs little, and ends with its users") {
  const lock_outcome& other = take(a, "/other");
  a.port.script = {fate::late};
  const lock_outcome& retried = take(a, "/l");
  live(1h);
  REQUIRE(retried.granted());
  CHECK(a.port.attempts.size() < 20);
  release(a, other);
  a.port.deliver();
  CHECK(a.port.leases.size() == 1);
  CHECK(cluster.count("/") == 1);
}

TEST_CASE_FIXTURE(two_lockers, "lock_core: a place that may not be erased goes with its lease") {
  const lock_outcome& first = take(a, "/l");
  const lock_outcome& next = take(b, "/l");
  a.port.usual = [] { return fate::forbidden; };
  release(a, first);
  CHECK(next.granted());
  CHECK(take(a, "/m").error.code == errc::not_allowed);
}

TEST_CASE_FIXTURE(two_lockers, "lock_core: a waiter keeps its place while it cannot ask for its turn") {
  const lock_outcome& first = take(a, "/l");
  b.port.await_errors = {errc::unreachable, errc::busy, errc::timed_out};
  const lock_outcome& second = take(b, "/l");
  const lock_outcome& third = take(a, "/l");
  a.core->release(first.number);
  live(1s);
  CHECK(second.granted());
  CHECK_FALSE(third.answered);
}

TEST_CASE_FIXTURE(two_lockers, "lock_core: a waiter whose lease the cluster has ended queues again") {
  const lock_outcome& first = take(a, "/l");
  const lock_outcome& second = take(b, "/l");
  cluster.end(b.port.leases.begin()->first);
  live(1s);
  CHECK(cluster.count("/l/") == 2);
  CHECK_FALSE(second.answered);
  release(a, first);
  CHECK(second.granted());
}

TEST_CASE_FIXTURE(two_lockers, "lock_core: retries back off, and do not happen together") {
  take(a, "/other");
  a.port.usual = [] { return fate::refused; };
  a.port.attempts.clear();
  constexpr std::size_t waiters = 200;
  for (std::size_t i = 0; i < waiters; ++i) a.ask("/l");
  live(30s);
  const std::vector<loop_time>& all = a.port.attempts;
  CHECK(all.size() < 30 * waiters);
  CHECK(std::set<loop_time>(all.begin() + waiters, all.end()).size() > (all.size() - waiters) * 9 / 10);
  a.port.usual = [] { return fate::answered; };
  live(2s);
  CHECK(cluster.count("/l/") == waiters);
}

TEST_CASE_FIXTURE(two_lockers, "lock_core: an idle holder rarely wakes, and is warned exactly in time") {
  int warnings = 0;
  take(a, "/l", {.at_risk = [&] { ++warnings; }});
  const std::uint64_t before = loop.timers_fired(), revision = cluster.map.revision();
  live(600s);
  CHECK(loop.timers_fired() - before <= 100);
  CHECK(cluster.map.revision() == revision);
  for (int round = 0; round < 2; ++round) {
    a.port.renew();
    loop.pass(6660ms);
    CHECK(warnings == round);
    loop.pass(10ms);
    CHECK(warnings == round + 1);
    live(20s);
  }
}

TEST_CASE_FIXTURE(two_lockers,
                  "lock_core: a loss during a suspension is noticed soon, even with a long lease") {
  bool warned = false;
  take(a, "/l", {.time_to_live = 10min, .at_risk = [&] { warned = true; }});
  loop.suspend(1h);
  loop.pass(10s);
  CHECK(warned);
}

TEST_CASE_FIXTURE(two_lockers, "lock_core: everything starts over when the port's owner drops all leases") {
  bool warned = false;
  const lock_outcome& holder = take(a, "/l", {.at_risk = [&] { warned = true; }});
  const lock_outcome& waiter = take(a, "/l");
  announce("/here", "1");
  const std::uint64_t owner = cluster.map.get("/here")->owner();
  for (const auto& [id, lease] : a.port.leases) lease->give_up();
  a.core->examine_leases();
  live(200ms);
  CHECK(warned);
  REQUIRE(waiter.granted());
  CHECK(waiter.grant.lease != holder.grant.lease);
  REQUIRE(cluster.value("/here") == "1");
  CHECK(cluster.map.get("/here")->owner() != owner);
}

TEST_CASE_FIXTURE(two_lockers, "lock_core: a thread that waits for its own lock is told") {
  a.ask("/l", {}, 7);
  loop.run();
  a.ask("/l", {}, 7);
  a.ask("/l", {}, 8);
  const lock_outcome& brief = a.ask("/l", {.wait = 1s}, 7);
  live(9s);
  CHECK(brief.says("locks aren't recursive"));
  CHECK(a.events.empty());
  live(1min);
  REQUIRE(a.events.size() == 1);
  CHECK(a.events[0].code == errc::would_deadlock);
}

TEST_CASE_FIXTURE(two_lockers, "lock_core: a holder that ignores the loss of its lock is reported once") {
  take(a, "/ignored");
  take(a, "/guarded", {.at_risk = [] {}});
  const lock_outcome& noticed = take(a, "/noticed");
  a.core->lock(100, {"/election", {}, lock_use::election, 0, [](const failure&, const lock_grant&) {}});
  loop.run();
  loop.pass(19s);  // The leases expire after 10 s.
  a.core->release(noticed.number);
  CHECK(a.events.empty());
  loop.pass(1h);
  REQUIRE(a.events.size() == 2);
  for (const std::string start :
       {"lock('/ignored'): the lock was lost", "elected('/election'): the leadership"})
    CHECK(std::any_of(a.events.begin(), a.events.end(), [&](const failure& event) {
      return event.code == errc::session_expired && event.what.starts_with(start);
    }));
}

TEST_CASE_FIXTURE(two_lockers, "lock_core: stop() answers waiters, and keeps only leases that are in use") {
  const lock_outcome& working = take(a, "/working", {.time_to_live = 20s});
  working.grant.lease->begin_work();
  take(a, "/l");
  const lock_outcome& waiter = take(a, "/l");
  announce("/here", "1");
  a.core->stop();
  CHECK(waiter.error.code == errc::stopped);
  CHECK(take(a, "/m").error.code == errc::stopped);
  CHECK(working.grant.lease->holds(loop.boot_now()));
  CHECK(cluster.count("/") == 1);
  CHECK(cluster.map.get(working.grant.place));
}

TEST_CASE_FIXTURE(two_lockers, "lock_core: an announcement waits for the lease of the process's last run") {
  b.core->announce("/here", "same", 10s);
  loop.run();
  const std::uint64_t former = cluster.map.get("/here")->owner();
  a.port.script = {fate::answered, fate::answer_lost};
  announce("/here", "same");
  live(12s);
  CHECK(cluster.map.get("/here")->owner() == former);
  REQUIRE(a.events.size() == 1);
  CHECK(a.events[0].what.find("the key already exists") != std::string::npos);
  b.core->stop();
  live(2s);
  CHECK(cluster.value("/here") == "same");
}

TEST_CASE_FIXTURE(two_lockers, "lock_core: a lost announcement returns, and its own old key is no event") {
  announce("/here", "1");
  const std::uint64_t former = cluster.map.get("/here")->owner();
  a.port.closes = false;
  loop.pass(10s);
  live(3s);
  cluster.end(former);
  live(2s);
  CHECK(cluster.value("/here") == "1");
  CHECK(a.events.empty());
}

TEST_CASE_FIXTURE(two_lockers, "lock_core: an announcement neither replaces nor erases an ordinary key") {
  announce("/other", "");
  put_by_hand("/here", "by hand");
  a.port.script = {fate::late};
  announce("/here", "1");
  live(5s);
  withdraw("/here");
  a.port.deliver();
  live(5s);
  announce("/gone", "1");
  a.port.script = {fate::answer_lost};
  withdraw("/gone");
  put_by_hand("/gone", "1");
  live(5s);
  CHECK(cluster.value("/here") == "by hand");
  CHECK(cluster.value("/gone") == "1");
}

TEST_CASE_FIXTURE(two_lockers, "lock_core: puts in doubt neither undo a later value nor remove the key") {
  announce("/here", "idle");
  const std::uint64_t created = cluster.map.get("/here")->create_revision();
  a.port.script = {fate::answer_lost, fate::late, fate::late};
  announce("/here", "busy");
  live(2s);
  announce("/here", "idle");
  a.port.under_way[0]();
  CHECK(cluster.value("/here") == "idle");
  announce("/here", "busy");
  a.port.under_way[1]();  // This raises the key's revision.
  announce("/here", "done");
  REQUIRE(cluster.value("/here") == "done");
  CHECK(cluster.map.get("/here")->create_revision() == created);
  CHECK(a.events.empty());
}

TEST_CASE_FIXTURE(two_lockers, "lock_core: a withdrawn key that a late put creates goes again") {
  announce("/other", "");
  const std::uint64_t other = cluster.map.get("/other")->modify_revision();
  a.port.script = {fate::late};
  announce("/here", "1");
  live(1s);
  announce("/here", "2");
  withdraw("/here");
  live(5s);
  a.port.deliver();
  REQUIRE(cluster.value("/here") == "1");
  live(5s);
  CHECK_FALSE(cluster.map.get("/here"));
  announce("/here", "1");
  const std::uint64_t again = cluster.map.get("/here")->modify_revision();
  live(1min);
  CHECK(cluster.map.get("/here")->modify_revision() == again);
  CHECK(cluster.map.get("/other")->modify_revision() == other);
}

// Two processes act at random, while their requests are refused, delayed and reordered.
struct troubled_lockers : two_lockers {
  explicit troubled_lockers(std::uint64_t seed) : dice(seed) {
    for (lock_process* p : {&a, &b})
      p->port.usual = [this] {
        constexpr std::array trouble{fate::refused, fate::answer_lost, fate::late, fate::slow};
        return healed || dice() % 3 != 0 ? fate::answered : trouble[dice() % trouble.size()];
      };
    cluster.after_each_entry = [this] { check(); };
  }

  void act(lock_process& p, const std::string& key) {
    const std::uint64_t what = dice() % 10;
    if (what < 2) {
      open.emplace_back(&p, &p.ask("/l", dice() % 2 == 0 ? lock_options{} : lock_options{.wait = 500ms}));
    } else if (what < 4 && !open.empty()) {
      finish(dice() % open.size());
    } else if (what < 6) {
      announced[key] = std::to_string(++last_value);
      p.core->announce(key, announced[key], dice() % 8 == 0 ? 12s : 10s);
    } else if (what == 6) {
      announced.erase(key);
      p.core->withdraw(key);
    } else if (what == 7 && !p.port.under_way.empty()) {
      std::swap(p.port.under_way.back(), p.port.under_way[dice() % p.port.under_way.size()]);
      const std::function<void()> arrives = std::move(p.port.under_way.back());
      p.port.under_way.pop_back();
      arrives();
    } else if (dice() % 30 == 0) {
      loop.pass(11s);
    }
    live(std::chrono::milliseconds(dice() % 300));
    check();
  }
  void finish(std::size_t index) {
    const auto [p, outcome] = open[index];
    open.erase(open.begin() + static_cast<std::ptrdiff_t>(index));
    p->cancel(*outcome);
    p->core->release(outcome->number);
  }
  void check() {
    int holders = 0;
    for (const auto& [p, outcome] : open) {
      if (!outcome->granted() || !outcome->grant.lease->holds(loop.boot_now())) continue;
      ++holders;
      sound = sound && outcome->grant.revision >= last_grant && cluster.map.get(outcome->grant.place);
      last_grant = outcome->grant.revision;
    }
    sound = sound && holders <= 1;
    cluster.map.snapshot().for_each_prefix("/s/", {}, [this](const record& r) {
      int& highest = values[r.create_revision()];
      const int value = std::stoi(std::string(r.value()));
      sound = sound && value >= highest;
      highest = value;
      return true;
    });
  }

  std::mt19937_64 dice;
  bool healed = false;
  bool sound = true;
  std::vector<std::pair<lock_process*, lock_outcome*>> open;
  std::uint64_t last_grant = 0;
  int last_value = 0;
  std::map<std::string, std::string> announced;
  std::map<std::uint64_t, int> values;  // They are indexed by the revision that created their key.
};

TEST_CASE("lock_core: random trouble makes no second holder, no stale value and no leftover key") {
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    CAPTURE(seed);
    troubled_lockers world(seed);
    for (int step = 0; step < 200; ++step)
      world.act(step % 2 == 0 ? world.a : world.b,
                (step % 2 == 0 ? "/s/a" : "/s/b") + std::to_string(world.dice() % 2));
    world.healed = true;
    const lock_outcome& other = world.a.ask("/other");
    while (!world.open.empty()) world.finish(0);
    world.a.port.deliver();
    world.b.port.deliver();
    world.live(2min);
    REQUIRE(world.sound);
    REQUIRE(other.granted());
    REQUIRE(world.cluster.count("/l/") == 0);
    REQUIRE(world.cluster.count("/s/") == world.announced.size());
    for (const auto& [key, value] : world.announced) REQUIRE(world.cluster.value(key) == value);
  }
}

}  // namespace
}  // namespace lock_test
