// Ten thousand readers with the library's default options: how fast a change spreads while relays die, and
// what the members do for it.
#include <doctest/doctest.h>

#include "lib/effort.hpp"
#include "scale/readers_seeds.hpp"
#include "scale/readers_world.hpp"

namespace readers_sim {
namespace {

struct population {
  std::size_t readers = 0;
  std::size_t for_each_relay = 0;  // one reader in so many is a relay; 0: none is
  bool relays_first = true;  // else all start within the same second, and the tree takes longer to settle
  readers::duration heartbeat = readers::core_options().heartbeat;
};

// Three members, and readers that know only those.
void populate(world& w, const population& all) {
  w.thorough = false;
  for (int i = 0; i < 3; ++i) w.add_member().options.heartbeat = all.heartbeat;
  w.write({{"/timeout_ms", "100"}, {"/limit", "7"}, {"Dtimeout_ms", "p"}, {"Dlimit", "p"}});
  for (const auto& m : w.members) w.start(*m);
  for (std::size_t i = 0; i < all.readers; ++i) {
    reader& r = w.add_reader(all.for_each_relay != 0 && i % all.for_each_relay == 0);
    r.options.heartbeat = r.options.relay.heartbeat = all.heartbeat;
    r.drift_ppm = static_cast<std::int64_t>(w.dice.below(200)) - 100;
    const micros waits = all.relays_first && !r.is_relay() ? 2 * second : 0;
    w.after(waits + w.dice.below(second), [&w, &r] { w.start(r); });
  }
  w.run(all.relays_first ? 5 * second : 10 * second);
}

struct load {
  work busiest, leader;  // in a second with one change
  std::size_t deepest = 0;
};

load measure_load(world& w) {
  for (const auto& m : w.members) m->done = {};
  w.write({{"/limit", "8"}});
  w.run(second);
  CHECK(w.who_is_not_current() == "");
  load found{{}, w.leader->done};
  for (const auto& m : w.members) {
    found.busiest.requests = std::max(found.busiest.requests, m->done.requests);
    found.busiest.proofs = std::max(found.busiest.proofs, m->done.proofs);
    found.busiest.gossip = std::max(found.busiest.gossip, m->done.gossip);
  }
  for (const auto& r : w.readers)
    found.deepest = std::max<std::size_t>(found.deepest, r->core->status().depth);
  fmt::print(
      "{} readers, {} deep. In 1 s the busiest member has {} requests, {} proofs, {} gossip; the leader {}, "
      "{}, {}\n",
      w.readers.size(), found.deepest, found.busiest.requests, found.busiest.proofs, found.busiest.gossip,
      found.leader.requests, found.leader.proofs, found.leader.gossip);
  return found;
}

// Single messages come by chance, hence the slack.
bool no_more_work(const load& a, const load& than) {
  const auto within = [](const work& x, const work& y) {
    return x.requests <= y.requests * 5 / 4 + 10 && x.proofs <= y.proofs + 1 && x.gossip <= y.gossip + 5;
  };
  return within(a.busiest, than.busiest) && within(a.leader, than.leader);
}

// Waits until every member's table equals the truth, and returns how long that took.
micros until_tables_are_right(world& w, micros step, micros limit) {
  const micros began = w.now();
  while (w.now() < began + limit && !w.what_tables_have_wrong().empty()) w.run(step);
  CHECK(w.what_tables_have_wrong() == "");
  w.check_rows();
  return w.now() - began;
}

// Returns what the members together do in a second in which no row changes. Readers that have moved while the
// tree settled still change rows for 10 s.
work measure_idle_work(world& w) {
  const auto stamps = [&] {
    std::uint64_t sum = 0;
    for (const auto& m : w.members) sum += m->rows->stamp();
    return sum;
  };
  bool idle = false;
  for (int seconds = 0; seconds < 30 && !idle; ++seconds) {
    const std::uint64_t before = stamps();
    w.run(50 * ms);  // The members exchange the last changes.
    for (const auto& m : w.members) m->done = {};
    w.run(second);
    idle = stamps() == before;
  }
  CHECK(idle);
  work sum;
  for (const auto& m : w.members) {
    sum.requests += m->done.requests;
    sum.peer_messages += m->done.peer_messages;
    sum.peer_bytes += m->done.peer_bytes;
  }
  fmt::print(
      "{} readers. In 1 s without a change the members have {} requests, and {} messages of {} bytes\n",
      w.readers.size(), sum.requests, sum.peer_messages, sum.peer_bytes);
  return sum;
}

// A tenth of the relays fall silent at the moment of a change. Returns how long each living reader waits for
// it, in order.
std::vector<micros> spread_while_relays_die(world& w) {
  std::vector<reader*> relays;
  for (const auto& r : w.readers)
    if (r->is_relay()) relays.push_back(r.get());
  for (std::size_t i = 0; i < (relays.size() + 9) / 10; ++i) {
    std::swap(relays[i], relays[w.dice.between(i, relays.size() - 1)]);
    w.stop(*relays[i], world::ending::silent);
  }
  const micros began = w.now();
  w.write({{"/timeout_ms", "250"}});
  const auto lacks_it = [&](const auto& r) { return r->up && r->seen.revision < w.cluster.revision(); };
  while (w.now() < began + 10 * second && std::any_of(w.readers.begin(), w.readers.end(), lacks_it))
    w.run(100 * ms);
  std::vector<micros> waits;
  for (const auto& r : w.readers)
    if (r->up) waits.push_back(lacks_it(r) ? 10 * second : r->seen.reached - began);
  std::sort(waits.begin(), waits.end());
  return waits;
}

TEST_CASE(
    "readers: 10,000 cost the members what 1,000 do, and 99 of 100 have a change within a second while a "
    "tenth of the relays die") {
  const std::uint64_t seeds = from_environment("CONFMAN_READERS_LARGE_SEEDS", 1);
  for (std::uint64_t seed = first_seed(); seed < first_seed() + seeds; ++seed) {
    CAPTURE(seed);
    world few(seed), many(seed);
    populate(few, {1000, 25, seed % 2 == 1});
    const load of_few = measure_load(few);
    populate(many, {confman_test::every_nth == 1 ? 10'000U : 2000U, 25, seed % 2 == 1});
    CHECK(no_more_work(measure_load(many), of_few));
    // The second of that measurement is enough for every member to learn that all have the change.
    CHECK(many.what_tables_have_wrong() == "");
    CHECK(many.who_lacks_system_keys() == "");
    const work idle = measure_idle_work(many), idle_of_few = measure_idle_work(few);
    CHECK(idle.requests <= idle_of_few.requests * 5 / 4 + 10);
    CHECK(idle.peer_messages <= idle_of_few.peer_messages + 1);
    CHECK(idle.peer_bytes <= idle_of_few.peer_bytes + 50);

    const std::vector<micros> waits = spread_while_relays_die(many);
    const auto in_time = std::upper_bound(waits.begin(), waits.end(), second) - waits.begin();
    const micros of_99 = waits[waits.size() * 99 / 100];
    fmt::print(
        "seed {}: {} of {} living readers have the change within 1 s; half after {} ms, 99 of 100 after {} "
        "ms, "
        "all after {} ms\n",
        seed, in_time, waits.size(), waits[waits.size() / 2] / ms, of_99 / ms, waits.back() / ms);
    CHECK(of_99 <= second);
    CHECK(waits.back() < 10 * second);
    // The readers of the dead relays have returned elsewhere, long before those relays count as lost.
    many.run(second);
    many.check_rows();
    for (const auto& r : many.readers) {
      const fleet::known_process* const known = many.leader->rows->find(r->row.id);
      REQUIRE(known != nullptr);
      if (r->up && (*known->row != r->row || known->silent))
        FAIL("the leader has an old row of ", r->address);
    }
  }
}

TEST_CASE("readers: the tables show within a second that 500 readers have a change, and later who has died") {
  for (const std::size_t for_each_relay : {std::size_t{0}, std::size_t{25}}) {
    CAPTURE(for_each_relay);
    world w(first_seed());
    populate(w, {500, for_each_relay});
    (void)until_tables_are_right(w, 250 * ms, 5 * second);
    w.write({{"/limit", "8"}});
    w.run(100 * ms);
    REQUIRE(w.who_is_not_current() == "");
    const micros took = 100 * ms + until_tables_are_right(w, 20 * ms, 900 * ms);
    fmt::print("500 readers: all members know after {} ms that all have the change\n", took / ms);
    if (for_each_relay == 0) continue;
    (void)spread_while_relays_die(w);
    (void)until_tables_are_right(w, second, 12 * second);
    for (const auto& r : w.readers)
      if (!r->up) CHECK(w.who_does_not_see(r->row.id, fleet::presence::lost) == "");
  }
}

TEST_CASE("readers: 200 relays come to know each other, and then who of them has died") {
  world w(first_seed());
  const auto seconds_until_all_know = [&](micros since) {
    while (w.now() < since + 90 * second && !w.what_gossip_has_wrong().empty()) w.run(second);
    CHECK(w.what_gossip_has_wrong() == "");
    return (w.now() - since) / second;
  };
  populate(w, {200, 1});
  const micros to_meet = seconds_until_all_know(0), died = w.now();
  (void)spread_while_relays_die(w);
  fmt::print("200 relays and the members know all relays after {} s, and the dead {} s after their death\n",
             to_meet, seconds_until_all_know(died));
}

TEST_CASE("readers: without relays the members' work does grow, and with slow heartbeats a change is late") {
  world few(1), more(1), slow(1);
  populate(few, {50});
  populate(more, {150});
  CHECK(!no_more_work(measure_load(more), measure_load(few)));

  populate(slow, {400, 10, true, std::chrono::seconds(1)});
  const std::vector<micros> waits = spread_while_relays_die(slow);
  CHECK(waits[waits.size() * 99 / 100] > second);
}

}  // namespace
}  // namespace readers_sim
