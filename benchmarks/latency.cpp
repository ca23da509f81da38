// Measures latencies with delayed links and syncs, as multiples of the limit that those delays set.
#include <cmath>
#include <deque>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "deployment.hpp"
#include "goal.hpp"
#include "measured.hpp"
#include "plan.hpp"
#include "raw_limits.hpp"

namespace bench {
namespace {

constexpr std::size_t latency_keys = 100;

// These are the latencies of release 0.2.0, as multiples of the limit. The goal is to keep them.
struct released_levels {
  double poisson_p50, poisson_p99;
};
constexpr double tolerance_for_noise = 1.03;

// Every system is measured from the first two origins, and only confman from the others.
enum class origin { leader, follower, lock_waiter, reader, new_client, client_at_leader, client_at_follower };

struct probe {
  std::string name;
  origin from;
  job load;
  int round_trips, syncs;             // Together they are the limit.
  double p50_goal = 0, p99_goal = 0;  // 0 means none.
  std::vector<outcomes> of_system{};

  [[nodiscard]] bool applies_to(cluster& c) const {
    return c.is_confman() || (from <= origin::follower && load.command != "read_linearizable");
  }
};

// The loads inside members come first, and then those of other processes.
std::vector<probe> latency_probes(double seconds, const released_levels& levels) {
  const job write{"write", 1, seconds, 256, latency_keys};
  const job read{"read_linearizable", 1, seconds, 256, latency_keys};
  return {
      {"leader write", origin::leader, write, 1, 1, 1.15},
      {"leader 8 writers", origin::leader, {"write", 8, seconds, 256, latency_keys}, 1, 1, 1.2},
      {"leader poisson 2000",
       origin::leader,
       {"poisson", 2000, 2 * seconds, 256, latency_keys},
       1,
       1,
       levels.poisson_p50 * tolerance_for_noise,
       levels.poisson_p99 * tolerance_for_noise},
      {"follower write", origin::follower, write, 1, 1, 1.15},
      {"follower lock handover", origin::lock_waiter, {"lock", 1, seconds}, 1, 1, 1.15},
      {"follower read", origin::follower, read, 1, 0, 1.15},
      {"reader read", origin::reader, read, 1, 0, 4},
      {"client first write", origin::new_client, {"write", 1, 0, 256, latency_keys}, 3, 1},
      {"client at leader write", origin::client_at_leader, write, 2, 1},
      {"client at follower write", origin::client_at_follower, write, 2, 1},
      {"client at follower read", origin::client_at_follower, read, 2, 0},
  };
}

// Two followers pass a lock back and forth. A handover lasts from the release until the waiter has the lock.
outcome pass_lock(cluster& c, double seconds, double write_limit) {
  child *holder = c.all()[1].get(), *waiter = c.all()[2].get();
  samples handovers;
  holder->ask("lock");
  const auto begin = clock::now();
  for (; handovers.values.size() < 2 || microseconds_since(begin) < seconds * 1e6;
       std::swap(holder, waiter)) {
    waiter->tell("lock");
    // This suffices for the waiter to open a lease and to join the queue.
    std::this_thread::sleep_for(std::chrono::duration<double, std::micro>(6 * write_limit));
    const double released = std::stod(holder->ask("unlock"));
    handovers.values.push_back(std::stod(waiter->answer()) - released);
  }
  holder->ask("unlock");
  c.settle();
  return {.p50 = handovers.percentile(0.5), .p99 = handovers.percentile(0.99)};
}

// A reader or a client lives only for its own load, so that it costs the others nothing.
outcome run_probe(const probe& what, cluster& c, double write_limit) {
  // TCP's windows take a few round trips to open for the new rate, and that would determine the p99.
  if (job ramp = what.load; ramp.command == "poisson") {
    ramp.seconds = 8 * write_limit / 1e6;
    c.leader().ask(ramp.line());
  }
  if (what.from == origin::leader) return c.run(what.load);
  if (what.from == origin::follower) return c.run(what.load, side::follower);
  c.find_leader();
  if (what.from == origin::lock_waiter) return pass_lock(c, what.load.seconds, write_limit);
  const bool at_leader = what.from == origin::new_client || what.from == origin::client_at_leader;
  const auto process = c.connect(what.from == origin::reader ? "reader" : "client", at_leader ? 0 : 1);
  if (what.from == origin::reader) {
    await_start(*process);
    demand(*process, {"ready"});
  } else if (what.from != origin::new_client) {
    process->ask("first_write");
  }
  const outcome measured = c.run(what.load, *process);
  process->kill_now();
  return measured;
}

// The p50 of each round, in microseconds.
struct measured_delays {
  std::vector<double> round_trip, sync;

  [[nodiscard]] std::vector<double> limits(int round_trips, int syncs) const {
    std::vector<double> sums(sync.size());
    for (std::size_t i = 0; i < sums.size(); ++i) sums[i] = round_trips * round_trip[i] + syncs * sync[i];
    return sums;
  }
};

void print_probe(const plan& p, const std::string& site, const probe& what, const measured_delays& raw) {
  const std::string name = site + " " + what.name;
  const std::vector<double> limits = raw.limits(what.round_trips, what.syncs);
  const auto multiples = [&](std::size_t s, double outcome::*which) {
    return ratios(column(what.of_system[s], which), limits);
  };
  for (std::size_t s = 0; s < what.of_system.size(); ++s) {
    if (what.of_system[s].empty()) continue;
    const outcome m = medians(what.of_system[s]);
    fmt::print("{:<46} p50 {:>7.2f} ms  p99 {:>7.2f} ms  / ({} rtt + {} sync): p50 {:>6.2f}  p99 {:>6.2f}\n",
               name + ", " + p.systems[s].name, m.p50 / 1000, m.p99 / 1000, what.round_trips, what.syncs,
               median(multiples(s, &outcome::p50)), median(multiples(s, &outcome::p99)));
  }
  const std::string unit = what.syncs == 0 ? "round_trip" : "limit";
  if (what.p50_goal != 0) goal(name + " p50/" + unit, multiples(0, &outcome::p50), at_most(what.p50_goal));
  if (what.p99_goal != 0) goal(name + " p99/" + unit, multiples(0, &outcome::p99), at_most(what.p99_goal));
  // A latency gives the number of round trips only if they take much longer than syncs and CPU work.
  if (what.from == origin::new_client && median(raw.round_trip) > 10 * median(raw.sync)) {
    const double count = median(ratios(column(what.of_system[0], &outcome::p50), raw.round_trip));
    figure(name, std::round(count), "round trips");
  }
}

void measure_latencies(const plan& p, const std::string& name, const delays& d,
                       const released_levels& levels) {
  const deployment site(p.directory, d);
  std::deque<cluster> clusters;
  for (const contender& each : p.systems)
    clusters.emplace_back(site.directory(), "file", 3, each.program)
        .run({"pipeline", latency_keys, 0.3, 256, latency_keys});
  std::vector<probe> all = latency_probes(p.seconds, levels);
  for (probe& each : all) each.of_system.resize(clusters.size());
  measured_delays raw;
  for (int round = 0; round < p.rounds; ++round) {
    raw.round_trip.push_back(tcp_round_trips(256, p.seconds / 2).percentile(0.5));
    raw.sync.push_back(sync_appends(site.directory(), 256, false, p.seconds / 4).percentile(0.5));
    for (probe& each : all) {
      // For a second after a member's own writes, other processes get the smaller share of its CPU time.
      if (each.from == origin::reader) std::this_thread::sleep_for(std::chrono::seconds(1));
      for (const std::size_t s : turns(clusters.size(), round))
        if (each.applies_to(clusters[s]))
          each.of_system[s].push_back(run_probe(each, clusters[s], raw.limits(1, 1).back()));
    }
  }
  print_spread(name + " raw: round trip, p50", raw.round_trip, "us");
  print_spread(name + " raw: append + fdatasync, p50", raw.sync, "us");
  for (const probe& each : all) print_probe(p, name, each, raw);
}

}  // namespace

void measure_lan(const plan& p) {
  measure_latencies(p, "lan", lan, {1.22, 1.76});
}

void measure_wan(const plan& p) {
  measure_latencies(p, "wan", wan, {1.00, 1.05});
}

void measure_slow_disk(const plan& p) {
  measure_latencies(p, "slow_disk", slow_disk, {1.48, 1.95});
}

}  // namespace bench
