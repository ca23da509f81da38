// Measures what a confman::node costs on a listed machine, against a baseline that has only a member. Each
// side has three processes, and the two sides take turns. The exit status is 1 if a limit is exceeded.
// Usage: node_bench DIRECTORY KEYS [BASELINE | --strict]
// BASELINE is this program, built with another release. The default is this program with kind=member. With
// --strict, it measures what that option costs a node's reads, and its writes of undeclared keys.
#include <string>
#include <thread>
#include <vector>

#include "nodes.hpp"
#include "samples.hpp"

namespace {

using namespace std::chrono_literals;
using cluster = bench::node_cluster;

const std::string value(64, 'v');

const confman::setting<int> workers{"/billing/workers", 4, {.min = 1}};

// At under a nanosecond for each read, the loop's place in memory would decide the result.
[[gnu::noinline, gnu::aligned(64)]] double nanoseconds_per_read() {
  constexpr int count = 50'000'000;
  const auto start = bench::clock::now();
  for (int i = 0; i < count; ++i)
    if (*workers < 1) throw std::runtime_error("the setting is out of range");
  return bench::microseconds_since(start) * 1000 / count;
}

void serve(int argc, char** argv) {
  const confman::node node("billing", argc, argv);
  confman::any_config_map& map = node.map();
  bench::answer_lines([&](const std::string& line) -> double {
    if (line == "leads") return map.status().role == confman::role::leader ? 1 : 0;
    if (line == "read") return nanoseconds_per_read();
    if (line == "write") return bench::latencies_of(0.5, [&] { map.put("/latency", value); }).percentile(0.5);
    if (line != "burst") return bench::fill_map(map, std::stol(line));
    const auto start = bench::clock::now();
    if (bench::fill_map(map, 20'000) != 0) throw std::runtime_error("some writes have failed");
    return bench::microseconds_since(start);
  });
}

bool compare_times(std::string_view name, cluster& ours, cluster& baseline, bool on_leader, const char* call,
                   double limit = 1.15, int rounds = 11) {
  std::vector<double> own, theirs;
  for (int round = 0; round < rounds; ++round) {
    own.push_back(std::stod(ours.server(on_leader).ask(call)));
    theirs.push_back(std::stod(baseline.server(on_leader).ask(call)));
  }
  return bench::ratio(name, bench::median(bench::ratios(own, theirs)), limit, true);
}

bool measure_strict(const std::string& directory, int port) {
  cluster strict("/proc/self/exe", "--confman-strict", directory + "/node", port);
  cluster plain("/proc/self/exe", "--confman-kind=auto", directory + "/baseline", port + 5);
  bool kept = compare_times("strict read of a setting / plain", strict, plain, true, "read", 1.03, 41);
  kept &= compare_times("strict median write / plain", strict, plain, true, "write", 1.03, 41);
  return compare_times("strict time of pipelined writes / plain", strict, plain, true, "burst", 1.03, 41) &&
         kept;
}

bool measure(const std::string& directory, const std::string& keys, const std::string& other) {
  const int port = bench::first_node_port();
  if (other == "--strict") return measure_strict(directory, port);
  cluster ours("/proc/self/exe", "--confman-kind=auto", directory + "/node", port);
  cluster baseline(other, "--confman-kind=member", directory + "/baseline", port + 5);
  bool kept = compare_times("read of a setting / baseline", ours, baseline, true, "read");
  kept &= compare_times("median write on the leader / baseline", ours, baseline, true, "write");
  kept &= compare_times("median write on a follower / baseline", ours, baseline, false, "write");

  for (cluster* const side : {&ours, &baseline})
    if (side->server(true).ask(keys) != "0") throw std::runtime_error("some writes have failed");
  std::this_thread::sleep_for(10s);  // The members finish their snapshots.
  // A member starts a thread for its first snapshot, so both sides must have taken one.
  kept &= bench::ratio("additional threads", ours.status("Threads:") - baseline.status("Threads:"), 2, true);
  bench::figure("resident memory", ours.status("VmRSS:") / 1024, "MiB");
  return bench::ratio("resident memory / baseline", ours.status("VmRSS:") / baseline.status("VmRSS:"), 1.15,
                      true) &&
         kept;
}

}  // namespace

int main(int argc, char** argv) try {
  if (argv[0] == std::string_view("server")) return serve(argc, argv), 0;
  if (argc < 3) throw std::runtime_error("usage: node_bench DIRECTORY KEYS [BASELINE | --strict]");
  return measure(argv[1], argv[2], argc > 3 ? argv[3] : "/proc/self/exe") ? 0 : 1;
} catch (const std::exception& error) {
  fmt::print(stderr, "error: {}\n", error.what());
  return 2;
}
