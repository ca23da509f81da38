// How long a cluster and a member take to come back after a process was killed, and whether a cluster
// with slow links and disks keeps its leader.
#include <algorithm>
#include <vector>

#include "deployment.hpp"
#include "goal.hpp"
#include "measured.hpp"
#include "plan.hpp"
#include "samples.hpp"

namespace bench {
namespace {

double longest_election_timeout() {
  return static_cast<double>(2 * confman::options().election_timeout.count());
}

// Returns the time of the leader's death, as shared_microseconds().
double kill_leader(cluster& c) {
  c.run({"write", 4, 0.1});
  // This write restarts the followers' election timeouts, so the failover includes a whole timeout.
  c.leader().ask("first_write");
  const auto killed = static_cast<double>(shared_microseconds());
  c.leader().kill_now();
  return killed;
}

// Returns the milliseconds from the leader's death until either survivor has completed a write.
double first_write_after_failover(cluster& c) {
  const double killed = kill_leader(c);
  child &one = *c.all()[1], &other = *c.all()[2];
  one.tell("first_write");
  other.tell("first_write");
  return (std::min(std::stod(one.answer()), std::stod(other.answer())) - killed) / 1000;
}

// Returns by how much the term rises under light, full and excessive load.
double elections_under_load(cluster& c, double seconds) {
  const double before = std::stod(c.leader().ask("term"));
  c.run({"poisson", 500, seconds});
  c.run({"pipeline", 1024, seconds});
  c.run({"pipeline", 16'384, seconds});
  c.find_leader();
  return std::stod(c.leader().ask("term")) - before;
}

}  // namespace

void measure_failover(const plan& p) {
  std::vector<std::vector<double>> took(p.systems.size());
  std::vector<double> etcds, over_nuraft;
  for (int round = 0; round < p.rounds; ++round) {
    for (const std::size_t s : turns(p.systems.size(), round)) {
      cluster c(p.directory, "file", 3, p.systems[s].program);
      c.settle();
      took[s].push_back(first_write_after_failover(c));
    }
    if (!p.etcd_members.empty())
      etcds.push_back(std::stod(child({"python3", p.etcd_members, p.directory}, "python3").ask("failover")));
  }
  for (std::size_t s = 0; s < took.size(); ++s) {
    print_spread("failover, " + p.systems[s].name, took[s], "ms");
    const std::vector<double> over_this = ratios(took[0], took[s]);
    // The goal uses the fastest of NuRaft's settings.
    if (p.systems[s].name.starts_with("nuraft") &&
        (over_nuraft.empty() || median(over_this) > median(over_nuraft)))
      over_nuraft = over_this;
  }
  if (!etcds.empty()) print_spread("failover, etcd", etcds, "ms");
  goal("failover ms", took[0], at_most(100));
  if (over_nuraft.empty())
    unmeasured_goal("failover/nuraft", at_most(0.25), "needs --peer nuraft=PROGRAM");
  else
    goal("failover/nuraft", over_nuraft, at_most(0.25));
}

// The process is new, but the machine isn't: the log is in the page cache.
void measure_restart(const plan& p) {
  cluster c(p.directory, "whole_log");
  double entries = 0;
  while (entries < 1e6) entries += c.run({"pipeline", 1024, 0.5}).operations;
  std::vector<double> started, caught_up, per_second;
  for (int round = 0; round < p.rounds; ++round) {
    c.follower().kill_now();
    const auto begin = clock::now();
    child& again = c.revive(c.all().size() - 1);
    started.push_back(microseconds_since(begin) / 1e6);
    demand(again, {"ready"});
    caught_up.push_back(microseconds_since(begin) / 1e6);
    per_second.push_back(entries / caught_up.back());
  }
  figure("restart of a follower without a snapshot", entries, "entries");
  print_spread("  takes part after", started, "s");
  print_spread("  has applied all and is ready after", caught_up, "s");
  goal("restart_entries_per_second", per_second, at_least(1e6));
}

void measure_stability(const plan& p) {
  const deployment site(p.directory, wan_with_slow_disk);
  std::vector<std::vector<double>> failovers(p.systems.size());
  double elections = 0, failed = 0;
  for (int round = 0; round < p.rounds; ++round)
    for (const std::size_t s : turns(p.systems.size(), round)) {
      cluster c(site.directory(), "file", 3, p.systems[s].program);
      c.settle();
      if (s == 0) {
        const double failed_before = failed_operations();
        elections += elections_under_load(c, p.seconds);
        failed += failed_operations() - failed_before;
        c.settle();
      }
      failovers[s].push_back(first_write_after_failover(c));
    }
  for (std::size_t s = 0; s < failovers.size(); ++s)
    print_spread("stability: failover, " + p.systems[s].name, failovers[s], "ms");
  goal("stability elections under load", {elections}, at_most(0));
  goal("stability failed writes", {failed}, at_most(0));
  goal("stability failover ms", failovers[0], at_most(1.2 * longest_election_timeout()));
}

}  // namespace bench
