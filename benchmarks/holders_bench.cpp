// Measures whether clients with TLS keep their leases through faults, and what idle holders cost a member.
// Members and clients are real processes with default limits. See benchmarks/README.md.
#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iostream>
#include <map>
#include <memory>
#include <set>
#include <sstream>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "certificates.hpp"
#include "confman/config_map.hpp"
#include "confman/tls.hpp"
#include "goal.hpp"
#include "holders.hpp"
#include "lib/temporary_directory.hpp"
#include "members.hpp"
#include "samples.hpp"
#include "usage.hpp"

namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;
using seconds = std::chrono::duration<double>;

constexpr const char* usage_text = R"(usage: confman_holders_bench DIRECTORY MODE [CLIENTS [SECONDS]]
  faults   1000 clients by default; SECONDS (10) is the pause after a fault
  idle     10000 clients by default; SECONDS (10) is the length of each of three rounds
  control  20 clients by default, which break the rules on purpose: the exit code must be 1)";

// The longest that the cluster keeps a lease with the default TTL of 10 s after its last renewal.
constexpr auto lease_lifetime = 13s;
// If a child hangs, SIGALRM ends the run this long after the last line of progress. The children end with it.
constexpr unsigned watchdog_seconds = 300;

// --- the child processes, which answer each line with a line ---

std::shared_ptr<confman::security> load_certificate(const std::string& stem) {
  return *confman::load_tls({stem + ".crt", stem + ".key", stem + ".ca"});
}

std::string said(const confman::failure& error) {
  return error ? error.what : "ok";
}

// The arguments are `member ID FIRST_PORT DIRECTORY TLS_DIRECTORY MODE`.
int be_member(const std::vector<std::string>& words) {
  confman::options o = bench::member_options("bench", words);
  o.tls = load_certificate(words[4] + "/member-" + words[1]);
  o.clients.roles["holder"] = {{"/"}, {"/"}};
  confman::config_map map(o);
  if (!bench::start(map)) return 1;
  // Beside an application that writes, clients get the smaller share of CPU time.
  const std::jthread host([&](const std::stop_token& stop) {
    for (std::error_code ignored; words[5] != "idle" && !stop.stop_requested();
         std::this_thread::sleep_for(10ms))
      map.put("/host/" + words[1], "v", ignored);
  });
  for (std::string line; std::getline(std::cin, line); std::cout << '\n' << std::flush) {
    if (line == "leads") std::cout << bench::leads(map);
    if (line == "ready") std::cout << said(map.wait_until_ready(60s));
    if (line == "reload") std::cout << said(o.tls->reload());
    if (line == "connections") std::cout << map.metrics().client_connections;
    if (line == "last") std::cout << map.status().last.value();
    if (line == "cpu") std::cout << fmt::format("{}", bench::own_usage().processor);
    if (!line.starts_with("keys ")) continue;
    // A key that was lost and created again has a later revision.
    const std::uint64_t revision = std::stoull(line.substr(5));
    std::cout << std::ranges::count_if(map.list(bench::steady_prefix), [&](const confman::map_entry& entry) {
      return entry.create_revision() <= revision;
    });
  }
  return bench::stop(map);
}

// The arguments are `holders TLS_DIRECTORY MODE ADDRESS...`.
[[noreturn]] void be_holders(const std::vector<std::string>& words) {
  // Real clients run on other machines. Here their threads must not take the members' CPU time.
  if (::setpriority(PRIO_PROCESS, 0, 19) != 0) throw std::runtime_error("setpriority");
  const auto tls = load_certificate(words[1] + "/client-holder");
  bench::holders all({.addresses = {words.begin() + 3, words.end()}, .tls = tls}, words[2] == "idle");
  try {
    for (std::string line; std::getline(std::cin, line); std::cout << '\n' << std::flush) {
      if (line.starts_with("add ")) all.add(std::stoull(line.substr(4)));
      if (line == "cheat") all.cheat();
      if (line == "upload") std::cout << said(all.upload());
      if (line == "reload") std::cout << said(tls->reload());
      if (line == "lost") std::cout << all.lost();
      if (line == "tenures")
        for (const bench::tenure& t : all.tenures())
          std::cout << fmt::format("{} {} {} ", t.lock, t.from, t.until);
    }
  } catch (const std::exception& error) {
    std::cerr << "a process of clients: " << error.what() << '\n';
  }
  std::_Exit(0);
}

// --- the process that measures ---

std::size_t sum_of(const std::vector<std::unique_ptr<bench::child>>& all, const std::string& question) {
  std::size_t sum = 0;
  for (const auto& one : all) sum += std::stoull(one->ask(question));
  return sum;
}

// The directory holds the members' data, the certificates of two CAs, and the copies that are in use.
class run_directory {
 public:
  explicit run_directory(const std::string& parent) : directory_(parent, "holders-") {
    fs::create_directories(tls());
    for (const char* const authority : {"old", "new"}) bench::make_certificates(path_ / authority);
    for (const char* const who : everyone) install(who, "old", {"old"});
  }

  static constexpr const char* everyone[] = {"member-1", "member-2", "member-3", "client-holder"};
  [[nodiscard]] std::string data() const { return path_ / "data"; }
  [[nodiscard]] std::string tls() const { return path_ / "tls"; }

  void install(const std::string& who, const std::string& issuer,
               const std::vector<std::string>& trusted) const {
    for (const std::string& file : {who + ".crt", who + ".key"})
      fs::copy_file(path_ / issuer / file, path_ / "tls" / file, fs::copy_options::overwrite_existing);
    std::ofstream authorities(path_ / "tls" / (who + ".ca"));
    for (const std::string& name : trusted) authorities << std::ifstream(path_ / name / "ca.crt").rdbuf();
  }

 private:
  const confman::testing::temporary_directory directory_;
  const fs::path path_ = directory_.path();
};

class fleet {
 public:
  fleet(const std::string& directory, const std::string& mode, std::size_t clients)
      : files_(directory), members_(files_.data(), 3, {files_.tls(), mode}), clients_(clients) {
    std::vector<std::string> arguments{"holders", files_.tls(), mode};
    for (const std::string& address : members_.addresses()) arguments.push_back(address);
    // With at least three processes, the contenders for a lock never share one.
    while (processes_.size() < std::max<std::size_t>(3, clients / 500))
      processes_.push_back(std::make_unique<bench::child>(arguments));
    for (std::size_t count = 1; count <= clients; ++count) {
      processes_[(count - 1) % processes_.size()]->ask(fmt::format("add {}", count - 1));
      expected_keys_ += bench::duty::of(count - 1, mode == "idle").steady_keys();
      if (count % 100 != 0 && count != clients) continue;
      await(fmt::format("the keys and both connections of {} clients", count),
            [&] { return keys() >= expected_keys_ && sum_of(members_.all(), "connections") >= 2 * count; });
      if (count % 500 == 0 || count == clients) progress(fmt::format("{} clients hold their leases", count));
    }
    revision_ = std::stoull(members_.leader().ask("last"));
  }

  void restart_each_member(seconds pause) {
    members_.find_leader();
    for (std::size_t place = 3; place-- > 0;) {
      members_.all()[place].reset();
      members_.revive(place).demand("ready");
      std::this_thread::sleep_for(pause);
      progress("member " + members_.id(place) + " was restarted");
    }
  }

  void kill_the_leader(seconds pause) {
    members_.find_leader();
    members_.leader().kill_now();
    std::this_thread::sleep_for(pause);
    members_.revive(0).demand("ready");
    progress("the leader was killed, and is back");
  }

  // Follows the manual's three steps. The last one would close every connection with an old certificate.
  void renew_certificates() {
    const std::set<std::string> before = client_sockets();
    const auto install = [&](const std::string& issuer, const std::vector<std::string>& trusted) {
      for (const char* const who : run_directory::everyone) files_.install(who, issuer, trusted);
      for (auto& member : members_.all()) member->demand("reload");
      for (auto& process : processes_) process->demand("reload");
    };
    install("old", {"old", "new"});
    install("new", {"old", "new"});
    await("the end of all connections with old certificates", [&] {
      return std::ranges::none_of(client_sockets(), [&](const std::string& s) { return before.contains(s); });
    });
    progress(fmt::format("new certificates replaced {} connections", before.size()));
    install("new", {"new"});
    std::this_thread::sleep_for(lease_lifetime);
    progress("the old CA was removed everywhere at once");
  }

  void upload() {
    processes_[0]->demand("upload");
    progress("100 MiB were uploaded");
  }

  void cheat() {
    for (auto& process : processes_) process->ask("cheat");
  }

  // Returns whether the log stayed unchanged.
  bool measure_idle(seconds round) {
    std::this_thread::sleep_for(round);  // The members prepare log files for a while after the last write.
    members_.find_leader();
    std::vector<std::vector<double>> percent(3);
    for (int i = 1; i <= 3; ++i) {
      const auto begin = bench::clock::now();
      for (std::size_t m = 0; m < 3; ++m) percent[m].push_back(std::stod(members_.all()[m]->ask("cpu")));
      std::this_thread::sleep_for(round);
      for (std::size_t m = 0; m < 3; ++m)
        percent[m].back() = 100 * (std::stod(members_.all()[m]->ask("cpu")) - percent[m].back()) /
                            bench::seconds_since(begin);
      progress(fmt::format("round {} has ended", i));
    }
    const char* const names[] = {"leader", "follower 1", "follower 2"};
    for (std::size_t m = 0; m < 3; ++m)
      bench::goal(fmt::format("percent of a core for {} holders {}", clients_, names[m]), percent[m],
                  bench::at_most(5));
    const std::uint64_t written = std::stoull(members_.leader().ask("last")) - revision_;
    return bench::ratio("log entries written while idle", static_cast<double>(written), 0, true);
  }

  // Returns whether no lease was lost. A lost lock usually counts in both lines.
  bool judge_leases() {
    members_.find_leader();
    const bool kept = bench::ratio("lost leases, as the clients see them",
                                   static_cast<double>(sum_of(processes_, "lost")), 0, true);
    return bench::ratio("lost leases, as the cluster sees them", static_cast<double>(expected_keys_ - keys()),
                        0, true) &&
           kept;
  }

  // Returns whether no contended lock had two holders, and each has had a holder lately.
  bool judge_tenures() {
    const std::int64_t lately = bench::shared_microseconds() - 5'000'000;
    std::vector<bench::tenure> all;
    for (auto& process : processes_) {
      std::istringstream answer(process->ask("tenures"));
      for (bench::tenure t; answer >> t.lock >> t.from >> t.until;) all.push_back(t);
    }
    std::ranges::sort(all, {}, &bench::tenure::from);
    std::map<std::string, std::int64_t> held_until;
    for (std::size_t number = 0; number < clients_; number += 10)
      held_until[bench::duty::of(number, false).lock] = 0;
    double overlaps = 0, stuck = 0;
    for (const bench::tenure& t : all) {
      std::int64_t& until = held_until[t.lock];
      if (t.from < until) ++overlaps;
      until = std::max(until, t.until);
    }
    for (const auto& lock : held_until)
      if (lock.second < lately) ++stuck;
    bench::figure(fmt::format("grants of the {} contended locks", held_until.size()),
                  static_cast<double>(all.size()), "");
    const bool exclusive = bench::ratio("overlaps of holders", overlaps, 0, true);
    return bench::ratio("contended locks without a holder at the end", stuck, 0, true) && exclusive;
  }

 private:
  std::size_t keys() { return std::stoull(members_.leader().ask(fmt::format("keys {}", revision_))); }

  std::string state() {
    std::string connections;
    for (auto& member : members_.all()) connections += " " + member->ask("connections");
    return fmt::format("{} of {} keys, {} locks lost, connections{}", keys(), expected_keys_,
                       sum_of(processes_, "lost"), connections);
  }

  void progress(const std::string& what) {
    fmt::print("{:5.1f} s  {}: {}\n", bench::seconds_since(begin_), what, state());
    std::fflush(stdout);
    ::alarm(watchdog_seconds);
  }

  void await(const std::string& what, const std::function<bool()>& holds) {
    for (const auto begin = bench::clock::now(); !holds(); std::this_thread::sleep_for(50ms))
      if (bench::clock::now() - begin > 120s)
        throw std::runtime_error("waited two minutes for " + what + ": " + state());
  }

  [[nodiscard]] std::set<std::string> client_sockets() const {
    std::set<std::string> found;
    for (const auto& process : processes_)
      for (const fs::directory_entry& file :
           fs::directory_iterator(fmt::format("/proc/{}/fd", process->pid()))) {
        std::error_code closed;
        const std::string target = fs::read_symlink(file.path(), closed);
        if (target.starts_with("socket:") && std::stoi(file.path().filename()) > 2) found.insert(target);
      }
    return found;
  }

  const bench::clock::time_point begin_ = bench::clock::now();
  const run_directory files_;
  bench::members members_;
  const std::size_t clients_;
  std::vector<std::unique_ptr<bench::child>> processes_;
  std::size_t expected_keys_ = 0;
  std::uint64_t revision_ = ~std::uint64_t{0};  // All steady keys were created up to this revision.
};

bool measure(const std::vector<std::string>& words) {
  const std::map<std::string, long> usual{{"faults", 1000}, {"idle", 10'000}, {"control", 20}};
  if (words.size() < 3 || words.size() > 5 || !usual.contains(words[2]))
    throw std::invalid_argument(usage_text);
  const std::string& mode = words[2];
  const long clients = words.size() > 3 ? std::strtol(words[3].c_str(), nullptr, 10) : usual.at(mode);
  const seconds pause(words.size() > 4 ? std::strtod(words[4].c_str(), nullptr) : 10);
  if (clients < 3 || clients > 100'000 || !(pause >= 0.1s && pause <= 60s))
    throw std::invalid_argument(usage_text);
  ::alarm(watchdog_seconds);
  fleet all(words[1], mode, static_cast<std::size_t>(clients));
  if (mode == "idle") {
    const bool quiet = all.measure_idle(pause);
    return all.judge_leases() && quiet;
  }
  if (mode == "control") {
    std::this_thread::sleep_for(1s);
    all.cheat();
    std::this_thread::sleep_for(5s);
  } else {
    all.restart_each_member(pause);
    all.kill_the_leader(pause);
    all.renew_certificates();
    all.upload();
    std::this_thread::sleep_for(lease_lifetime);
  }
  const bool kept = all.judge_leases();
  return all.judge_tenures() && kept;
}

}  // namespace

int main(int count, char** arguments) try {
  const std::vector<std::string> words(arguments, arguments + count);
  bench::raise_file_limit();
  if (count != 6 || (words[0] != "member" && words[0] != "holders")) return measure(words) ? 0 : 1;
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (words[0] == "member") return be_member(words);
  be_holders(words);
} catch (const std::exception& error) {
  std::cerr << "confman_holders_bench: " << error.what() << '\n';
  return 2;
}
