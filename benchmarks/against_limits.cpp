// Compares a cluster with what the disk and the network allow.
#include <sstream>
#include <vector>

#include "goal.hpp"
#include "log_alone.hpp"
#include "measured.hpp"
#include "plan.hpp"
#include "raw_limits.hpp"

namespace bench {
namespace {

// The p50 of each round.
struct raw_rounds {
  std::vector<double> growing, filled, three, trip;
  std::vector<double> write, write_of_three;  // append and round trip together

  void measure(const plan& p) {
    const double seconds = p.seconds / 3;
    growing.push_back(sync_appends(p.directory, 256, false, seconds).percentile(0.5));
    three.push_back(sync_appends_beside_others(p.directory, 256, seconds).percentile(0.5));
    filled.push_back(sync_appends(p.directory, 256, true, seconds).percentile(0.5));
    trip.push_back(tcp_round_trips(256, seconds).percentile(0.5));
    write.push_back(filled.back() + trip.back());
    write_of_three.push_back(three.back() + trip.back());
  }
  void print() const {
    print_spread("raw: 256-byte append + fdatasync, growing file, p50", growing, "us");
    print_spread("raw: 256-byte append + fdatasync, zero-filled file, p50", filled, "us");
    print_spread("raw: the same in three files at once, p50", three, "us");
    print_spread("raw: 256-byte TCP round trip between processes, p50", trip, "us");
    if (const auto [lowest, highest] = std::ranges::minmax(write); highest > 2 * lowest)
      fmt::print("the raw limits vary more than twofold: don't trust the goals that are scaled by them\n");
  }
};

std::vector<double> rates(const outcomes& all) {
  return column(all, &outcome::per_second);
}

}  // namespace

bool measure_writes(const plan& p) {
  cluster c(p.directory);
  log_alone log(p.directory);
  const job full{"pipeline", 1024, p.seconds};
  log.entries_per_second(full);
  c.age();
  raw_rounds raw;
  outcomes one, eight, many, piped, forwarded;
  std::vector<double> alone;
  for (int round = 0; round < p.rounds; ++round) {
    c.rest();
    raw.measure(p);
    one.push_back(c.run({"write", 1, p.seconds}));
    eight.push_back(c.run({"write", 8, p.seconds}));
    many.push_back(c.run({"write", 64, p.seconds}));
    piped.push_back(c.run(full));
    c.rest();
    alone.push_back(log.entries_per_second(full));
    forwarded.push_back(c.run({"write", 64, p.seconds}, side::follower));
  }
  raw.print();
  print_spread("the log alone, 1,024 entries a sync", alone, "/s");
  print_medians("durable writes, 1 blocking client", one);
  print_medians("durable writes, 8 blocking clients", eight);
  print_medians("durable writes, 64 blocking clients", many);
  print_medians("durable writes, 1,024 in flight", piped);
  print_medians("durable writes on a follower, 64 clients", forwarded);

  const std::vector<double> p50 = column(one, &outcome::p50);
  goal("one_client_p50/(append+round_trip)", ratios(p50, raw.write), at_most(1.5));
  goal("writes_1024_in_flight/log_alone", ratios(rates(piped), alone), at_least(0.5));

  // The three members share one disk, which may serialize their syncs.
  bool kept = ratio("one client's p50 / (append in three files + round trip)",
                    median(ratios(p50, raw.write_of_three)), 3, true);
  kept &= ratio("64 clients / one client", median(ratios(rates(many), rates(one))), 10, false);
  kept &= ratio("1,024 in flight, per second, at an append of 100 us",
                median(rates(piped)) * median(raw.filled) / 100, 100'000, false);
  return kept;
}

bool measure_idle(const plan& p) {
  constexpr unsigned seconds = 5;
  cluster c(p.directory);
  c.warm_up();
  c.rest();
  ::sleep(8);  // After a load, the member replaces its spare log segment by a smaller one.
  std::vector<double> before;
  for (auto& m : c.all()) before.push_back(std::stod(m->ask("wakes")));
  ::sleep(seconds);
  double most = 0;
  for (std::size_t i = 0; i < before.size(); ++i)
    most = std::max(most, std::stod(c.all()[i]->ask("wakes")) - before[i]);
  // The bound is the figure of release 0.3.0, plus a tenth for noise.
  return ratio("wake-ups a second of an idle member, the busiest", most / seconds, 28, true);
}

void measure_memory_storage(const plan& p) {
  cluster c(p.directory, "memory");
  c.warm_up();
  outcomes one, many, piped;
  std::vector<double> trip;
  for (int round = 0; round < p.rounds; ++round) {
    one.push_back(c.run({"write", 1, p.seconds}));
    trip.push_back(tcp_round_trips(256, p.seconds / 3).percentile(0.5));
    many.push_back(c.run({"write", 64, p.seconds}));
    piped.push_back(c.run({"pipeline", 1024, p.seconds}));
  }
  print_spread("raw: 256-byte TCP round trip between processes, p50", trip, "us");
  print_medians("not durable: writes, 1 blocking client", one);
  print_medians("not durable: writes, 64 blocking clients", many);
  print_medians("not durable: writes, 1,024 in flight", piped);
}

void measure_reads(const plan& p) {
  cluster c(p.directory);
  c.warm_up();
  outcomes leader, follower, local;
  for (int round = 0; round < p.rounds; ++round) {
    leader.push_back(c.run({"read_linearizable", 64, p.seconds}));
    follower.push_back(c.run({"read_linearizable", 64, p.seconds}, side::follower));
    local.push_back(c.run({"read_local", 2, p.seconds / 3}));
  }
  print_medians("linearizable reads on the leader, 64 readers", leader);
  print_medians("linearizable reads on a follower, 64 readers", follower);
  print_medians("local reads, 2 readers", local);
}

void measure_watches(const plan& p) {
  cluster c(p.directory);
  c.warm_up();
  c.rest();
  outcomes puts, plain, watched;
  std::vector<double> p50, p99;
  for (int round = 0; round < p.rounds; ++round) {
    // The follower that is sent an entry first may have an advantage, so they take turns.
    child& watcher = *c.all()[round % 2 == 0 ? 1 : 2];
    demand(watcher, {"watch_stamps"});
    puts.push_back(c.run({"write_stamps", 1, p.seconds}));
    std::istringstream(watcher.ask("stamps")) >> p50.emplace_back() >> p99.emplace_back();
    demand(watcher, {"watch_prefix", 0});
    plain.push_back(c.run({"write", 1, p.seconds / 2}));
    demand(c.leader(), {"watch_prefix", 10'000});
    watched.push_back(c.run({"write", 1, p.seconds / 2}));
    demand(c.leader(), {"watch_prefix", 0});
  }
  print_medians("single puts, 2 ms apart", puts);
  print_spread("  from the put's call to a follower's callback, p50", p50, "us");
  print_spread("  p99", p99, "us");
  goal("watch_p50/put_p50", ratios(p50, column(puts, &outcome::p50)), at_most(1.3));
  print_medians("1 blocking client, 10,000 watches of the prefix", watched);
  print_spread("one client's p50 with 10,000 watches / without",
               ratios(column(watched, &outcome::p50), column(plain, &outcome::p50)), "");
}

void measure_large_values(const plan& p) {
  cluster c(p.directory);
  const job large{"write", 10, 2 * p.seconds, 1'000'000, 100};
  // Memory may grow until the caches are full and snapshots have cut the log a few times.
  for (double written = 0; written < 1000;) written += c.run(large).operations;
  const double warm = c.peak_memory();
  outcomes writes;
  std::vector<double> disk;
  double megabytes = 0;
  for (int round = 0; round < p.rounds; ++round) {
    c.rest();
    disk.push_back(synced_bytes_per_second(p.directory, large.clients * large.bytes, p.seconds) / 1e6);
    megabytes += writes.emplace_back(c.run(large)).operations;
  }
  const double late = c.peak_memory();
  print_spread("raw: writes of 10 MB + fdatasync", disk, "MB/s");
  print_medians("ten writers of 1 MB", writes);
  figure("  a member's peak memory after the first 1,000 MB", warm, "MiB");
  figure(fmt::format("  after {:.0f} MB more", megabytes), late, "MiB");
  // The members share one disk, which takes each value three times.
  goal("ten_writers_1MB_three_copies/disk", ratios(rates(writes), disk, 3), at_least(0.5));
  goal("ten_writers_1MB_memory_late/early", {late / warm}, at_most(1.1));
}

}  // namespace bench
