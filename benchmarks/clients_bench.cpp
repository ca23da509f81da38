// What clients cost a cluster of three processes: the leader's own writes a second beside each kind of crowd,
// in turn with none. And what clients get done when the cluster is theirs.
#include "clients_bench.hpp"
#include "lib/temporary_directory.hpp"

#include <sys/resource.h>

#include <cstdio>
#include <future>
#include <iostream>
#include <memory>
#include <optional>
#include <sstream>
#include <vector>

#include "child.hpp"
#include "confman/config_map.hpp"
#include "goal.hpp"
#include "members.hpp"
#include "require.hpp"
#include "usage.hpp"

namespace {

using namespace std::chrono_literals;
using bench::seconds_since;

constexpr const char* usage_text =
    "usage: confman_clients_bench DIRECTORY [SECONDS_PER_LOAD [ROUNDS [CONNECTIONS [CROWD...]]]]\n"
    "  (2, 3, 10000 and all crowds unless said)";
constexpr std::uint16_t first_port = 7650;

// The host's own load: 64 small puts in flight. Returns how many succeed in a second.
double write_for(confman::config_map& map, double seconds) {
  const auto begin = bench::clock::now();
  const std::string value(100, 'v');
  std::size_t next = 0, good = 0, open = 64;
  std::promise<void> ended;
  const std::function<void()> submit = [&] {
    if (seconds_since(begin) < seconds)
      map.async_put(bench::host_key(next++), value, [&](std::error_code error, const confman::write_result&) {
        if (!error) ++good;
        submit();
      });
    else if (--open == 0)
      std::promise<void>(std::move(ended)).set_value();  // moved out: the waiting thread destroys it
  };
  std::future<void> end = ended.get_future();
  asio::post(map.get_executor(), [&submit, count = open] {
    for (std::size_t i = 0; i < count; ++i) submit();
  });
  end.wait();
  return static_cast<double>(good) / seconds_since(begin);
}

int run_member(const std::vector<std::string>& words) {
  confman::options o = bench::member_options("clients", words);
  o.priorities[1] = 2;
  confman::config_map map(o);
  bench::require(map.start());
  bench::require(map.wait_until_ready(30s));
  if (o.self == 1) map.put("/large", std::string(100'000, 'v'));
  for (std::string line; std::getline(std::cin, line);) {
    if (line == "leads")
      std::cout << (map.status().role == confman::role::leader);
    else if (line == "memory")
      std::cout << bench::resident_mebibytes() * 1024;
    else if (line == "clients")
      std::cout << map.metrics().client_connections;
    else
      std::cout << write_for(map, std::stod(line));
    std::cout << std::endl;
  }
  return 0;
}

// At the lowest priority: the crowd stands for other machines, and should take little of this one.
int run_crowds(std::size_t connections) {
  (void)::setpriority(PRIO_PROCESS, 0, 19);
  std::optional<bench::crowd> crowd;
  for (std::string line; std::getline(std::cin, line);) {
    if (line == "none")
      crowd.reset();
    else if (line != "count")
      crowd.emplace(line, static_cast<std::uint16_t>(first_port + 1), connections);
    std::cout << (crowd ? crowd->done() : 0) << ' ' << (crowd ? crowd->lost() : 0) << std::endl;
  }
  return 0;
}

class stage {
 public:
  stage(const std::string& directory, double seconds, const std::string& connections)
      : seconds_(seconds), crowds_({"confman_clients_bench", "--crowds", connections}) {
    for (const std::string id : {"1", "2", "3"})
      members_.push_back(std::make_unique<bench::child>(std::vector<std::string>{
          "confman_clients_bench", "--member", id, std::to_string(first_port), directory + "/" + id}));
    until("leads", "1");
  }

  // Before the host has written much, so that the process has no memory to spare.
  void measure_memory(double connections) {
    const double before = ask("memory");
    crowds_.ask("idle");
    bench::goal("bytes for an idle connection", {(ask("memory") - before) * 1024 / connections},
                bench::at_most(4096));
    send_away();
    (void)ask("3");  // fills the map, its caches and its log
  }

  // The leader's writes beside the crowd, against those just before and just after.
  void compare(const std::string& kind, int rounds) {
    std::vector<double> ratios;
    double before = write();
    for (int round = 0; round < rounds; ++round) {
      const double memory = ask("memory");
      crowds_.ask(kind);
      if (kind == "watching") std::this_thread::sleep_for(2s);  // until all watches are there
      (void)ask("0.3");                                         // the member notices that its host writes
      const double begun = count();
      const double beside = write();
      const double done = count() - begun, clients = ask("clients"), grown = ask("memory") - memory;
      const double lost = lost_;
      send_away();
      const double after = write();
      ratios.push_back(2 * beside / (before + after));
      std::printf(
          "%-18s host %7.0f writes/s, alone %7.0f; crowd %7.0f/s, %5.0f connected, %4.0f cut; %+.0f MiB\n",
          kind.c_str(), beside, (before + after) / 2, done / seconds_, clients, lost, grown / 1024);
      before = after;
    }
    bench::goal("host writes beside " + kind, ratios, bench::at_least(0.9));
  }

  void measure_alone(const std::string& kind) {
    crowds_.ask(kind);
    std::this_thread::sleep_for(1500ms);  // the member notices that its host has stopped
    const double begun = count();
    const auto begin = bench::clock::now();
    std::this_thread::sleep_for(std::chrono::duration<double>(seconds_));
    const double done = count() - begun;
    std::printf("clients alone: %-18s %8.0f/s\n", kind.c_str(), done / seconds_since(begin));
    send_away();
  }

 private:
  double ask(const std::string& line) { return std::stod(members_[0]->ask(line)); }
  double write() { return until("leads", "1"), ask(std::to_string(seconds_)); }
  double count() {
    double done = 0;
    std::istringstream(crowds_.ask("count")) >> done >> lost_;
    return done;
  }
  void until(const std::string& question, const std::string& answer) {
    bench::require_within(60s, 20ms, "'" + question + "' is never " + answer,
                          [&] { return members_[0]->ask(question) == answer; });
  }
  void send_away() {
    crowds_.ask("none");
    until("clients", "0");
  }

  const double seconds_;
  double lost_ = 0;
  std::vector<std::unique_ptr<bench::child>> members_;
  bench::child crowds_;
};

int run(std::vector<std::string> words) {
  if (words.size() == 4 && words[0] == "--member") return run_member(words);
  if (words.size() == 2 && words[0] == "--crowds") return run_crowds(std::stoull(words[1]));
  if (words.empty() || words[0].starts_with('-')) throw std::invalid_argument("");
  const std::vector<std::string> usual{"", "2", "3", "10000"};
  while (words.size() < usual.size()) words.push_back(usual[words.size()]);
  const std::vector<std::string> all{"idle",          "polling",      "watching",           "garbage",
                                     "connect_storm", "reads",        "linearizable_reads", "writes",
                                     "spread_writes", "large_writes", "never_reading"};
  const std::vector<std::string> kinds = words.size() > 4 ? std::vector(words.begin() + 4, words.end()) : all;
  for (const std::string& kind : kinds)
    if (std::find(all.begin(), all.end(), kind) == all.end())
      throw std::runtime_error("there is no crowd " + kind);
  const confman::testing::temporary_directory directory(words[0], "clients-");
  stage cluster(directory.path(), std::stod(words[1]), words[3]);
  cluster.measure_memory(std::stod(words[3]));
  for (const std::string& kind : kinds) cluster.compare(kind, std::stoi(words[2]));
  for (const char* const kind : {"reads", "linearizable_reads", "writes"}) cluster.measure_alone(kind);
  return 0;
}

}  // namespace

int main(int count, char** words) {
  bench::raise_file_limit();
  try {
    return run({words + 1, words + count});
  } catch (const std::invalid_argument&) {
    std::cerr << usage_text << '\n';
    return 2;
  } catch (const std::exception& error) {
    std::cerr << "error: " << error.what() << '\n';
    return 1;
  }
}
