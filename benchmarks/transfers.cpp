// Compares large values and a follower's catch-up with plain TCP, over a link with a round trip of 40 ms.
#include <array>
#include <deque>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "deployment.hpp"
#include "goal.hpp"
#include "measured.hpp"
#include "plan.hpp"
#include "raw_limits.hpp"

namespace bench {
namespace {

// Each system has one figure for each round, or none if it does not take part.
struct transfer_figures {
  std::string name;
  std::vector<std::vector<double>> of_system{};

  void add(std::size_t system, double value) {
    if (of_system.size() <= system) of_system.resize(system + 1);
    of_system[system].push_back(value);
  }
  void print(const plan& p, const std::string& unit, const std::vector<double>& tcp, limit wanted) const {
    for (std::size_t s = 0; s < of_system.size(); ++s)
      if (!of_system[s].empty()) print_spread(name + ", " + p.systems[s].name, of_system[s], unit);
    goal(name + "/tcp", ratios(of_system.at(0), tcp), wanted);
  }
};

constexpr std::size_t backlog_entries = 30'000, backlog_value_bytes = 1000;

// A follower misses the backlog. Returns the MB/s from its restart until it has applied all of it.
double catch_up_rate(cluster& c, bool by_snapshot) {
  c.settle();
  c.follower().kill_now();
  const job backlog{"poisson", backlog_entries, 1, backlog_value_bytes, 10 * backlog_entries};
  const double entries = run_load(c.leader(), backlog, [&] { return ask_usage(c.leader()); }).operations;
  if (by_snapshot) demand(c.leader(), {"take_snapshot"});
  const std::size_t applied = std::stoull(c.leader().ask("applied"));
  const auto begin = clock::now();
  child& follower = c.revive(c.all().size() - 1);
  demand(follower, {"await_applied", applied});
  const double rate = entries * backlog_value_bytes / microseconds_since(begin);
  if ((follower.ask("snapshot") != "0") != by_snapshot)
    throw std::runtime_error("the follower did not catch up from the source that was to be measured");
  return rate;
}

}  // namespace

// TCP repeats its slow start on a connection that was idle, so an unmeasured put precedes each measured one.
void measure_transfers(const plan& p) {
  const job large{"write", 1, 0, 10'000'000, 1};
  const deployment site(p.directory, wan);
  std::deque<cluster> clusters;
  std::vector<std::unique_ptr<child>> clients(p.systems.size());
  for (std::size_t s = 0; s < clients.size(); ++s) {
    cluster& c = clusters.emplace_back(site.directory(), "file", 3, p.systems[s].program);
    c.settle();
    if (!c.is_confman()) continue;
    clients[s] = c.connect("client", 0);
    clients[s]->ask("first_write");
  }
  cluster hosts(site.directory(), "partitioned");
  hosts.settle();
  const auto time_put = [&large](cluster& c, child& sender) {
    (void)latency_or_infinity(sender, large);
    const double milliseconds = latency_or_infinity(sender, large) / 1000;
    c.settle();  // The slower follower must not use the link during the next turn.
    return milliseconds;
  };
  std::array<transfer_figures, 3> all{{{"put 10MB leader"}, {"put 10MB follower"}, {"put 10MB client"}}};
  transfer_figures on_leading_host{"put 10MB leading host"}, on_other_host{"put 10MB other host"};
  std::vector<double> tcp;
  for (int round = 0; round < p.rounds; ++round) {
    tcp.push_back(tcp_transfers(large.bytes, 3).back() / 1000);
    for (std::size_t from = 0; from < all.size(); ++from)
      for (const std::size_t s : turns(clusters.size(), round)) {
        cluster& c = clusters[s];
        child* const sender = std::array{&c.leader(), &c.follower(), clients[s].get()}[from];
        if (sender) all[from].add(s, time_put(c, *sender));
      }
    on_leading_host.add(0, time_put(hosts, hosts.leader()));
    on_other_host.add(0, time_put(hosts, hosts.follower()));
  }
  print_spread("raw: 10 MB over a warm TCP connection", tcp, "ms");
  for (const transfer_figures& each : all) each.print(p, "ms", tcp, at_most(2));
  on_leading_host.print(p, "ms", tcp, at_most(2));
  on_other_host.print(p, "ms", tcp, at_most(2));
}

// The follower needs a new connection, and therefore plain TCP gets a new one too.
void measure_catch_up(const plan& p) {
  constexpr std::size_t bytes = backlog_entries * backlog_value_bytes;
  const std::array<std::string, 3> storages{"file", "small_cache", "short_tail"};
  std::array<transfer_figures, 3> all{
      {{"catch up from memory"}, {"catch up from disk"}, {"catch up by snapshot"}}};
  const deployment site(p.directory, wan);
  std::vector<bool> takes_part(p.systems.size(), true);
  std::vector<double> tcp;
  for (int round = 0; round < p.rounds; ++round) {
    tcp.push_back(bytes / tcp_transfers(bytes, 1).front());
    for (std::size_t source = 0; source < all.size(); ++source)
      for (const std::size_t s : turns(p.systems.size(), round)) {
        if (!takes_part[s]) continue;
        // A new cluster has no log that the follower would replay first.
        cluster c(site.directory(), storages[source], 3, p.systems[s].program);
        takes_part[s] = c.is_confman();
        if (takes_part[s]) all[source].add(s, catch_up_rate(c, storages[source] == "short_tail"));
      }
  }
  print_spread("raw: 30 MB over a new TCP connection", tcp, "MB/s");
  for (const transfer_figures& each : all) each.print(p, "MB/s", tcp, at_least(0.8));
}

}  // namespace bench
