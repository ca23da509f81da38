// Measures real processes: against the limits of their machine, against etcd and other peers, with delayed
// links and syncs, and while one thing grows. See benchmarks/README.md.
#include <unistd.h>

#include <filesystem>
#include <iostream>
#include <map>
#include <stdexcept>
#include <string>
#include <vector>

#include "measured.hpp"
#include "member.hpp"
#include "plan.hpp"
#include "samples.hpp"

namespace {

constexpr const char* help = R"(usage: confman_cluster_bench DIRECTORY SECONDS_PER_LOAD [--rounds N] [PART...]
  by default       writes idle memory reads watch large restart
  against_etcd.sh  etcd_small etcd_large etcd_clients failover, with --etcd ETCD_MEMBERS_PY CLIENT
  deployments.sh   peers failover lan wan slow_disk transfers catch_up stability, with any --peer NAME=PROGRAM
                   footprint, also with --small SMALL_MEMBER
  growth.sh        grow_keys grow_values grow_members grow_watches grow_clients, up to --most N)";

// Returns whether its bounds are kept.
using part = bool (*)(const bench::plan&);

template <void (*Measure)(const bench::plan&)>
bool unbounded(const bench::plan& p) {
  Measure(p);
  return true;
}

const std::map<std::string, part> parts{
    {"writes", bench::measure_writes},
    {"idle", bench::measure_idle},
    {"memory", unbounded<bench::measure_memory_storage>},
    {"reads", unbounded<bench::measure_reads>},
    {"watch", unbounded<bench::measure_watches>},
    {"large", unbounded<bench::measure_large_values>},
    {"failover", unbounded<bench::measure_failover>},
    {"restart", unbounded<bench::measure_restart>},
    {"etcd_small", unbounded<bench::compare_small_values>},
    {"etcd_large", unbounded<bench::compare_large_values>},
    {"etcd_clients", unbounded<bench::compare_clients>},
    {"peers", unbounded<bench::compare_peers>},
    {"lan", unbounded<bench::measure_lan>},
    {"wan", unbounded<bench::measure_wan>},
    {"slow_disk", unbounded<bench::measure_slow_disk>},
    {"transfers", unbounded<bench::measure_transfers>},
    {"catch_up", unbounded<bench::measure_catch_up>},
    {"stability", unbounded<bench::measure_stability>},
    {"footprint", unbounded<bench::measure_footprint>},
    {"grow_keys", unbounded<bench::grow_keys>},
    {"grow_values", unbounded<bench::grow_values>},
    {"grow_members", unbounded<bench::grow_members>},
    {"grow_watches", unbounded<bench::grow_watches>},
    {"grow_clients", unbounded<bench::grow_clients>},
};

[[noreturn]] void refuse(const std::string& why) {
  throw std::invalid_argument(why + "\n" + help);
}

double number(const std::string& word, double least) {
  char* end = nullptr;
  const double value = std::strtod(word.c_str(), &end);
  if (*end != '\0' || !(value >= least && value <= 1e9))
    refuse(fmt::format("'{}' is no number from {} to 1e9", word, least));
  return value;
}

std::string executable(const std::string& path) {
  if (::access(path.c_str(), X_OK) != 0) refuse(fmt::format("'{}' is not the path of a program", path));
  return std::filesystem::absolute(path).string();
}

bench::contender parse_peer(const std::string& word) {
  const std::size_t equals = word.find('=');
  if (equals == 0 || equals == std::string::npos) refuse(fmt::format("'{}' is not NAME=PROGRAM", word));
  return {word.substr(0, equals), executable(word.substr(equals + 1))};
}

bool measure(const std::vector<std::string>& words) {
  std::size_t at = 1;
  const auto next = [&] {
    if (at >= words.size()) refuse("an argument is missing");
    return words[at++];
  };
  bench::plan p;
  p.directory = next();
  p.seconds = number(next(), 0.01);
  std::vector<std::string> chosen;
  while (at < words.size()) {
    const std::string word = next();
    if (word == "--rounds") {
      p.rounds = static_cast<int>(number(next(), 1));
    } else if (word == "--most") {
      p.most = static_cast<std::size_t>(number(next(), 1));
    } else if (word == "--etcd") {
      p.etcd_members = next();
      p.etcd_client = next();
    } else if (word == "--peer") {
      p.systems.push_back(parse_peer(next()));
    } else if (word == "--small") {
      p.small_member = executable(next());
    } else {
      if (!parts.contains(word)) refuse("there is no part " + word);
      if (word.starts_with("etcd") && p.etcd_client.empty()) refuse(word + " needs --etcd before it");
      chosen.push_back(word);
    }
  }
  if (chosen.empty()) chosen = {"writes", "idle", "memory", "reads", "watch", "large", "restart"};
  std::filesystem::create_directories(p.directory);
  bool kept = true;
  for (const std::string& name : chosen) kept &= parts.at(name)(p);
  return bench::ratio("failed operations", bench::failed_operations(), 0, true) && kept;
}

}  // namespace

int main(int count, char** arguments) try {
  std::vector<std::string> words(arguments, arguments + count);
  // As the peer of another build, this program gets its role as the first argument, and not as its name.
  if (count > 2 && (words[1] == "member" || words[1] == "client" || words[1] == "reader"))
    words.erase(words.begin());
  if (words.size() == 6 && words[0] == "member")
    return bench::run_member(bench::member_options("bench", words, std::stoull(words[4])), words[5]);
  if (words.size() == 2 && words[0] == "client") return bench::run_client(words[1]);
  if (words.size() == 2 && words[0] == "reader") return bench::run_reader(words[1]);
  return measure(words) ? 0 : 1;
} catch (const std::exception& error) {
  std::cerr << "confman_cluster_bench: " << error.what() << '\n';
  return 2;
}
