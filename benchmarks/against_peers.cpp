// Compares write throughput with that of the peers, on loopback and on the real disk. In every system, the
// writers are threads in the leader's process.
#include <deque>
#include <string>
#include <vector>

#include "goal.hpp"
#include "measured.hpp"
#include "plan.hpp"

namespace bench {
namespace {

struct peer_contest {
  std::string name;
  job load;
  double times_nuraft = 0;
  std::vector<outcomes> of_system{};

  // The goal uses the fastest of the peers whose name begins with "nuraft", which may differ in settings.
  void print(const plan& p) const {
    std::vector<double> over_nuraft;
    for (std::size_t s = 0; s < of_system.size(); ++s) {
      print_medians(name + ", " + p.systems[s].name, of_system[s]);
      if (s == 0) continue;
      const std::vector<double> over_this =
          ratios(column(of_system[0], &outcome::per_second), column(of_system[s], &outcome::per_second));
      print_spread(name + ", confman / " + p.systems[s].name, over_this, "");
      if (p.systems[s].name.starts_with("nuraft") &&
          (over_nuraft.empty() || median(over_this) < median(over_nuraft)))
        over_nuraft = over_this;
    }
    if (over_nuraft.empty())
      unmeasured_goal(name + "/nuraft", at_least(times_nuraft), "needs --peer nuraft=PROGRAM");
    else
      goal(name + "/nuraft", over_nuraft, at_least(times_nuraft));
  }
};

void run_peer_contests(const plan& p, std::vector<peer_contest>& all) {
  std::deque<cluster> clusters;
  for (const contender& each : p.systems) {
    cluster& c = clusters.emplace_back(p.directory, "file", 3, each.program);
    if (c.is_confman())
      c.age();
    else
      c.warm_up();
    c.rest();
  }
  for (peer_contest& each : all) each.of_system.resize(clusters.size());
  for (int round = 0; round < p.rounds; ++round)
    for (peer_contest& each : all)
      for (const std::size_t s : turns(clusters.size(), round)) {
        each.of_system[s].push_back(clusters[s].run(each.load));
        clusters[s].rest();
      }
}

}  // namespace

void compare_peers(const plan& p) {
  std::vector<peer_contest> all{
      {"writes 1 client", {"write", 1, p.seconds}, 1.15},
      {"writes 8 clients", {"write", 8, p.seconds}, 1.4},
      {"writes 64 clients", {"write", 64, p.seconds}, 1.6},
      {"writes 1024 in flight", {"pipeline", 1024, p.seconds}, 1.8},
  };
  if (p.systems.size() > 1) run_peer_contests(p, all);
  for (const peer_contest& each : all) each.print(p);
}

}  // namespace bench
