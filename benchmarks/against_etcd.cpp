// Runs the same loads on confman and on etcd, in turn. Callers that are threads of a member count as
// confman's CPU time. Client processes count for neither system.
#include <memory>
#include <span>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "goal.hpp"
#include "measured.hpp"
#include "plan.hpp"
#include "raw_limits.hpp"

namespace bench {
namespace {

class etcd_cluster {
 public:
  explicit etcd_cluster(const plan& p)
      : servers_({"python3", p.etcd_members, p.directory}, "python3"),
        clients_({p.etcd_client}, p.etcd_client) {
    run({"write", 64, 0.2});
  }

  void fill() { demand(clients_, {"fill", 256}); }

  outcome run(const job& j, side on = side::leader) {
    std::size_t leader = 0, follower = 0;
    std::istringstream(servers_.ask("ports")) >> leader >> follower;
    demand(clients_, {"connect", on == side::leader ? leader : follower});
    return run_load(clients_, j, [this] { return used(); });
  }

  [[nodiscard]] usage used() { return ask_usage(servers_); }

  [[nodiscard]] std::vector<std::unique_ptr<child>> client_at_each_member(const plan& p) {
    std::vector<std::unique_ptr<child>> all;
    std::istringstream ports(servers_.ask("ports"));
    for (std::size_t port = 0; ports >> port;) {
      all.push_back(std::make_unique<child>(std::vector{p.etcd_client}, p.etcd_client));
      demand(*all.back(), {"connect", port});
    }
    return all;
  }

 private:
  child servers_, clients_;
};

struct contest {
  std::string name;
  job load;
  double rate_goal = 0;  // 0: none
  side on = side::leader;
  outcomes own{}, etcds{};

  void run(cluster& c, etcd_cluster& etcd, int round) {
    if (round % 2 == 0) own.push_back(c.run(load, on));
    c.rest();
    etcds.push_back(etcd.run(load, on));
    if (round % 2 != 0) own.push_back(c.run(load, on));
  }
  [[nodiscard]] std::vector<double> over_etcd(double outcome::*which) const {
    return ratios(column(own, which), column(etcds, which));
  }
  void print() const {
    print_medians(name + ", confman", own);
    print_medians(name + ", etcd", etcds);
    if (rate_goal != 0)
      goal(name + "/etcd", over_etcd(&outcome::per_second), at_least(rate_goal));
    else
      print_spread(name + " / etcd", over_etcd(&outcome::per_second), "");
  }
};

// The clients are those of `count` members from `first` on. The leader is member 0.
struct client_contest : contest {
  std::size_t first = 0, count = 1;

  [[nodiscard]] auto among(std::span<const std::unique_ptr<child>> clients) const {
    return clients.subspan(first, count);
  }
};

std::vector<client_contest> client_contests(const plan& p) {
  std::vector<client_contest> all;
  const auto add = [&](const std::string& where, std::size_t first, std::size_t count) {
    all.push_back({{where + " 1 writer", {"write", 1, p.seconds}, 1.7}, first, count});
    all.push_back({{where + " 8 writers", {"write", 8, p.seconds}, 3}, first, count});
    all.push_back({{where + " 64 writers", {"write", 64, p.seconds}, 3.5}, first, count});
    all.push_back({{where + " 1024 in flight", {"pipeline", 1024, p.seconds}, 5}, first, count});
  };
  add("client at leader", 0, 1);
  add("client at follower", 1, 1);
  add("client at each member", 0, 3);
  return all;
}

}  // namespace

void compare_small_values(const plan& p) {
  std::vector<contest> all{
      {"writes 1 client", {"write", 1, p.seconds}, 3},
      {"writes 8 clients", {"write", 8, p.seconds}, 6},
      {"writes 64 clients", {"write", 64, p.seconds}, 10},
      {"writes 1024 in flight", {"pipeline", 1024, p.seconds}},
      {"linearizable reads 64 leader", {"read_linearizable", 64, p.seconds}, 20},
      {"linearizable reads 64 follower", {"read_linearizable", 64, p.seconds}, 20, side::follower},
  };
  cluster c(p.directory);
  etcd_cluster etcd(p);
  etcd.fill();
  c.age();
  std::vector<double> append, trip;
  for (int round = 0; round < p.rounds; ++round) {
    append.push_back(sync_appends(p.directory, 256, true, p.seconds / 3).percentile(0.5));
    trip.push_back(tcp_round_trips(256, p.seconds / 3).percentile(0.5));
    for (contest& each : all) each.run(c, etcd, round);
  }
  print_spread("raw: 256-byte append + fdatasync, zero-filled file, p50", append, "us");
  print_spread("raw: 256-byte TCP round trip between processes, p50", trip, "us");
  for (const contest& each : all) {
    each.print();
    if (each.load.command != "read_linearizable")
      goal("cpu of " + each.name + "/etcd", each.over_etcd(&outcome::processor), at_most(0.1));
  }
}

void compare_large_values(const plan& p) {
  std::vector<contest> all{
      {"ten writers 10KB", {"write", 10, p.seconds, 10'000, 100}, 3},
      {"ten writers 100KB", {"write", 10, p.seconds, 100'000, 100}, 3},
      {"ten writers 1MB", {"write", 10, p.seconds, 1'000'000, 100}, 3},
  };
  cluster c(p.directory);
  c.age();
  for (int round = 0; round < p.rounds; ++round)
    for (contest& each : all) {
      // Etcd keeps entries by count, so large ones fill its memory and slow it down. It is best when new.
      etcd_cluster etcd(p);
      each.run(c, etcd, round);
    }
  for (const contest& each : all) each.print();
}

void compare_clients(const plan& p) {
  std::vector<client_contest> all = client_contests(p);
  cluster c(p.directory);
  etcd_cluster etcd(p);
  etcd.fill();
  c.age();
  // For a second after a member's own writes, its clients get the smaller share of CPU time.
  std::this_thread::sleep_for(std::chrono::seconds(2));
  std::vector<std::unique_ptr<child>> own_clients(c.all().size());
  for (std::size_t place = 0; place < own_clients.size(); ++place)
    own_clients[place] = c.connect("client", place);
  const auto etcd_clients = etcd.client_at_each_member(p);
  const auto on_confman = [&](std::span<const std::unique_ptr<child>> clients, const job& j) {
    return run_divided_load(clients, j, [&] { return c.used(); });
  };
  const auto on_etcd = [&](std::span<const std::unique_ptr<child>> clients, const job& j) {
    c.rest();
    return run_divided_load(clients, j, [&] { return etcd.used(); });
  };
  on_confman(own_clients, {"write", 64, 0.2});
  on_etcd(etcd_clients, {"write", 64, 0.2});
  for (int round = 0; round < p.rounds; ++round)
    for (client_contest& each : all) {
      if (round % 2 == 0) each.own.push_back(on_confman(each.among(own_clients), each.load));
      each.etcds.push_back(on_etcd(each.among(etcd_clients), each.load));
      if (round % 2 != 0) each.own.push_back(on_confman(each.among(own_clients), each.load));
    }
  for (const client_contest& each : all) each.print();
}

}  // namespace bench
