// Measures where an operator waits for a cluster of confman::node processes. README.md has the method.
// Usage: waits_bench DIRECTORY KEYS ROUNDS [ETCD_MEMBERS_PY]
#include <fmt/ranges.h>
#include <pty.h>

#include <array>
#include <cmath>
#include <cstdio>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "deployment.hpp"
#include "goal.hpp"
#include "nodes.hpp"
#include "raw_limits.hpp"

namespace {

using namespace std::chrono_literals;
using bench::at_most;
using bench::goal;
using words = std::vector<std::string>;

const confman::setting<int> workers{"/billing/workers", 4, {.min = 1}};

void serve(int argc, char** argv) {
  const auto begin = bench::clock::now();
  const confman::node node("billing", argc, argv);
  const double constructor_ms = bench::microseconds_since(begin) / 1000;
  bench::answer_lines([&](const std::string& line) -> double {
    if (line == "leads") return node.map().status().role == confman::role::leader ? 1 : 0;
    if (line == "constructor") return constructor_ms;
    if (line == "written") return static_cast<double>(bench::own_resources().ru_oublock) / 2048;
    return bench::fill_map(node.map(), std::stol(line));
  });
}

bench::node_cluster start_cluster(const std::string& directory) {
  return {"/proc/self/exe", "--confman-kind=auto", directory + "/members", bench::first_node_port()};
}

enum class output { terminal, nowhere };

// Returns the time until the command has exited. It throws if the exit status is not `expected`.
double milliseconds_of(words command, output to = output::nowhere, int expected = 0) {
  std::vector<char*> arguments(command.size() + 1);
  std::ranges::transform(command, arguments.begin(), [](std::string& word) { return word.data(); });
  const auto start = bench::clock::now();
  int terminal = -1, status = 0;
  const pid_t pid = to == output::terminal ? ::forkpty(&terminal, nullptr, nullptr, nullptr) : ::fork();
  if (pid == 0) {
    if (to == output::nowhere && std::freopen("/dev/null", "w", stdout) == nullptr) ::_exit(127);
    ::execvp(arguments[0], arguments.data());
    ::_exit(127);
  }
  for (std::array<char, 4096> text{}; terminal >= 0 && ::read(terminal, text.data(), text.size()) > 0;) {
  }
  if (pid < 0 || ::waitpid(pid, &status, 0) != pid || !WIFEXITED(status) || WEXITSTATUS(status) != expected)
    throw std::runtime_error(fmt::format("`{}` did not exit with {}", fmt::join(command, " "), expected));
  if (terminal >= 0) ::close(terminal);
  return bench::microseconds_since(start) / 1000;
}

words put(const bench::node_cluster& in, int value) {
  return {COMMAND_LINE, "-a", in.addresses(), "put", "/billing/workers", std::to_string(value)};
}

void measure_fleet(const std::string& directory, int rounds) {
  std::vector<double> person, script;
  for (int round = 0; round < rounds; ++round) {
    bench::node_cluster members = start_cluster(directory);
    members.server(true);
    const words fleet{COMMAND_LINE, "-a", members.addresses(), "fleet"};
    person.push_back(milliseconds_of(fleet, output::terminal));
    script.push_back(milliseconds_of(fleet));
  }
  bench::figure("fleet in a script, after all members have started", bench::median(script), "ms");
  goal("fleet on a terminal ms", person, at_most(100));
}

// Waits until the reader has written more than `before` MiB, and has then written nothing for three seconds.
double written_when_idle(bench::child& reader, double before) {
  double written = before;
  bench::require_within(2min, 3s, "the reader does not finish saving its state", [&] {
    const double earlier = std::exchange(written, std::stod(reader.ask("written")));
    return written > before && written == earlier;
  });
  return written;
}

void measure_reader(const std::string& directory, const std::string& keys, int rounds) {
  bench::node_cluster members = start_cluster(directory);
  if (members.server(true).ask(keys) != "0") throw std::runtime_error("some writes have failed");
  std::filesystem::remove_all(directory + "/reader");
  bench::child reader({"server", "--confman-address=" + members.addresses(), "--confman-ready-timeout=1m",
                       "--confman-directory=" + directory + "/reader"});
  double written = written_when_idle(reader, 0);
  bench::figure("a reader's first save of " + keys + " keys", written, "MiB");
  std::vector<double> per_put;
  for (int round = 0; round < rounds; ++round) {
    milliseconds_of(put(members, 5 + round));
    const double before = std::exchange(written, written_when_idle(reader, written));
    per_put.push_back(written - before);
  }
  goal("reader disk MiB for one put", per_put, at_most(1));
}

void measure_starts(const std::string& directory, int rounds) {
  const auto constructor_ms = [](const words& flags) {
    return std::stod(bench::child(flags).ask("constructor"));
  };
  std::vector<double> new_reader, reader_alone, member_alone;
  for (int round = 0; round < rounds; ++round) {
    words reader{"server", "--confman-directory=" + directory + "/reader"}, member;
    std::filesystem::remove_all(directory + "/reader");
    {
      bench::node_cluster members = start_cluster(directory);
      members.server(true);
      milliseconds_of(put(members, 5));
      member = members.flags_of(1);
      std::erase(member, "--confman-ready-timeout=1m");
      member.emplace_back("--confman-strict");  // Otherwise it waits for ten seconds, as release 0.3.0 does.
      reader.push_back("--confman-address=" + members.addresses());
      new_reader.push_back(constructor_ms(reader));
    }
    reader_alone.push_back(constructor_ms(reader));
    member_alone.push_back(constructor_ms(member));
  }
  goal("start of a reader ms", new_reader, at_most(20));
  // These processes wait one second for the cluster, and then use their stored values.
  goal("start of a reader without its cluster ms", reader_alone, at_most(1050));
  goal("start of a member without its cluster ms", member_alone, at_most(1050));
}

void measure_put(const std::string& directory, int rounds, const char* etcd_members) {
  const bench::deployment site(directory, {bench::wan.one_way, {}});
  const double round_trip = bench::tcp_round_trips(256, 0.5).percentile(0.5) / 1000;
  bench::node_cluster members = start_cluster(site.directory());
  members.server(true);
  std::optional<bench::child> etcd;
  if (etcd_members != nullptr) etcd.emplace(words{"python3", etcd_members, site.directory()}, "python3");
  const std::string endpoints = etcd ? etcd->ask("endpoints") : "";
  std::this_thread::sleep_for(5s);  // The members declare their settings.
  std::vector<double> own, gets, etcds;
  for (int round = 0; round < rounds; ++round) {
    own.push_back(milliseconds_of(put(members, 5 + round)) / round_trip);
    gets.push_back(std::round(
        milliseconds_of({COMMAND_LINE, "-a", members.addresses(), "get", "/billing/workers"}) / round_trip));
    if (etcd) etcds.push_back(milliseconds_of({"etcdctl", "--endpoints", endpoints, "put", "/k", "v"}));
  }
  milliseconds_of(put(members, 0), output::terminal, 1);  // This shows that the puts were validated.
  if (etcd) bench::figure("etcdctl put", bench::median(etcds) / round_trip, "round trips");
  goal("put round trips", own, at_most(8));
  goal("get round trips", gets, at_most(5));
}

}  // namespace

int main(int argc, char** argv) try {
  if (argv[0] == std::string_view("server")) return serve(argc, argv), 0;
  if (argc < 4) throw std::runtime_error("usage: waits_bench DIRECTORY KEYS ROUNDS [ETCD_MEMBERS_PY]");
  const int rounds = std::stoi(argv[3]);
  measure_fleet(argv[1], rounds);
  measure_starts(argv[1], rounds);
  measure_reader(argv[1], argv[2], rounds);
  measure_put(argv[1], 2 * rounds + 1, argv[4]);
} catch (const std::exception& error) {
  fmt::print(stderr, "error: {}\n", error.what());
  return 2;
}
