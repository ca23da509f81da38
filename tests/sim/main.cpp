// Runs seeds of the simulated world over several processes. tests/sim.sh is its front.
#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#define DOCTEST_CONFIG_IMPLEMENT
#include <doctest/doctest.h>

#include "confman/sim/detail/crash_reporter.hpp"
#include "confman/sim/detail/shrink.hpp"
#include "confman/sim/script.hpp"
#include "confman/sim/world.hpp"
#include "lib/effort.hpp"
#include "marks.hpp"
#include "report.hpp"
#include "sim/partitions/world.hpp"
#include "workers.hpp"
#if defined(CONFMAN_SIM_HISTORIES)
#include "history_file.hpp"
#endif

namespace {

using confman::sim::outcome;
using confman::sim::scenario;
using confman::sim::world;
using confman::sim::detail::crash_reporter;

struct settings {
  std::uint64_t seeds = confman_test::effort(200u);
  std::uint64_t first = 1;
  unsigned jobs = 0;
  bool verbose = false;
  bool trace = false;
  bool check_determinism = false;
  bool keep_going = false;
  bool marks = false;
  bool shrink = false;
  bool digest = false;
  std::string script;   // a file
  std::string history;  // a file
};

bool ruin_all = false;  // see scenario::ruin

std::string replay_of(std::uint64_t seed) {
  if (seed == 0) return {};
  const std::string number = std::to_string(seed);
  const std::string again = "replay: ./tests/sim.sh --seeds 1 --first " + number + " --jobs 1 --trace";
  return ruin_all ? again + " --ruin\n" : again + "\nshrink: ./tests/sim.sh --shrink " + number + "\n";
}

// Runs one seed; false after printing what is wrong with it.
bool run_seed(std::uint64_t seed, const settings& options, crash_reporter& reporter,
              confman::sim::statistics& total) {
  scenario plan = scenario::draw(seed);
  plan.ruin = plan.ruin || ruin_all;
  world simulated(plan, options.trace);
  reporter.begin(seed, simulated);
  bool good = true;
  try {
    const outcome first = simulated.run();
    total += first.counts;
    if (options.check_determinism || seed % 50 == 0) {
      world again(plan);
      report::must_agree(simulated.log(), first, again.run());
    }
    if (options.verbose)
      std::printf("seed %" PRIu64 ": trace %016" PRIx64 ", %" PRIu64 " events, %" PRIu64 " committed\n", seed,
                  first.trace_hash, first.counts[confman::sim::counted::events],
                  first.counts[confman::sim::counted::committed]);
  } catch (const confman::sim::violation& v) {
    good = false;
    std::printf("\nFAILED seed %" PRIu64
                " at virtual time %.6f s: %s\nscenario: %s\nthe last that happened:\n%s",
                seed, static_cast<double>(v.at()) * 1e-6, v.what(), simulated.plan().describe().c_str(),
                simulated.log().tail().c_str());
    std::printf("seed %" PRIu64 ": %s\n%s", seed, v.what(), replay_of(seed).c_str());
    std::fflush(stdout);
  }
  reporter.end();
  return good;
}

// Runs the decisions of a file; false after printing what is wrong with it.
bool run_script(const settings& options) {
  const auto read = confman::sim::read_script_file(options.script);
  if (!read) {
    std::printf("%s\n", read.error().what.c_str());
    return false;
  }
  crash_reporter reporter(replay_of);
  world simulated(read->plan, read->decisions, options.trace);
  reporter.begin(0, simulated);
  try {
    const outcome end = simulated.run();
    std::printf("passed: %zu of %zu decisions, trace %016" PRIx64 "\n", simulated.decisions().size(),
                read->decisions.size(), end.trace_hash);
  } catch (const confman::sim::violation& v) {
    std::printf("\nFAILED at virtual time %.6f s: %s\nthe last that happened:\n%s%s\n",
                static_cast<double>(v.at()) * 1e-6, v.what(), simulated.log().tail().c_str(), v.what());
    return false;
  }
  return true;
}

// False: the seed fails.
bool shrink_seed(std::uint64_t seed) {
  const std::string path = "build/sim/failure-" + std::to_string(seed) + ".txt";
  std::error_code ignored;
  std::filesystem::create_directories("build/sim", ignored);
  if (confman::sim::detail::shrink::to_file(scenario::draw(seed), {}, path, "./tests/sim.sh")) return true;
  if (std::filesystem::exists(path))
    std::printf(
        "keep it as a test, once mended: cp %s tests/sim/scripts/NAME.txt, and leave in it what it is "
        "about\n",
        path.c_str());
  return false;
}

// Runs one seed and writes what its clients asked and were answered.
bool run_recorded(const settings& options) {
#if defined(CONFMAN_SIM_HISTORIES)
  crash_reporter reporter(replay_of);
  std::vector<confman::sim::recorded_call> calls;
  world simulated(scenario::draw(options.first), options.trace);
  reporter.begin(options.first, simulated);
  simulated.record(calls);
  bool good = true;
  try {
    (void)simulated.run();
  } catch (const confman::sim::violation& v) {
    good = false;
    std::printf("FAILED seed %" PRIu64 ": %s\n", options.first, v.what());
  }
  const auto all = history_file::operations_of(calls);
  if (!history_file::write(options.history, all)) {
    std::printf("%s can't be written\n", options.history.c_str());
    return false;
  }
  std::printf("seed %" PRIu64 ": %zu operations in %s\n", options.first, all.size(), options.history.c_str());
  return good;
#else
  std::printf("--history needs confman::check with RapidJSON, which this was built without (%s)\n",
              options.history.c_str());
  return false;
#endif
}

// A line for each seed, of its world and of its partitioned world: the same on every platform.
bool print_digests(const settings& options) {
  bool good = true;
  for (std::uint64_t seed = options.first; seed - options.first < options.seeds; ++seed) {
    std::printf("seed %" PRIu64 ": ", seed);
    try {
      const outcome end = world(scenario::draw(seed)).run();
      std::printf("%016" PRIx64 " of %" PRIu64 " records", end.trace_hash, end.trace_count);
    } catch (const confman::sim::violation& v) {
      good = false;
      std::printf("FAILED: %s", v.what());
    }
#if defined(CONFMAN_SIM_WITHOUT_PARTITIONS)
    std::printf("\n");
#else
    namespace partitions = confman::sim::detail::partitions;
    const partitions::run_result end = partitions::run(partitions::draw_plan(seed));
    std::printf("; partitioned %016" PRIx64 " of %zu calls\n", end.digest, end.calls.size());
    if (end.broken) good = false, std::printf("FAILED: %s\n", end.broken->what());
#endif
    std::fflush(stdout);
  }
  return good;
}

bool run_share(unsigned share, const settings& options, report::share& result) {
  crash_reporter reporter(replay_of);
  marks::reset();
  bool good = true;
  for (std::uint64_t i = share; i < options.seeds && (good || options.keep_going); i += options.jobs) {
    if (!run_seed(options.first + i, options, reporter, result.counts)) {
      good = false;
      ++result.failures;
    }
    ++result.seeds;
    marks::copy_to(result.marks);
    result.processor_seconds = static_cast<double>(std::clock()) / CLOCKS_PER_SEC;
  }
  return good;
}

bool run_all(settings options) {
  options.jobs =
      static_cast<unsigned>(std::clamp<std::uint64_t>(options.seeds, 1, workers::count(options.jobs)));
  std::vector<report::share> shares(options.jobs);
  const auto work = [&](unsigned share, report::share& result) { return run_share(share, options, result); };
  const double begin = workers::now_seconds();
  bool good = workers::run({options.seeds, options.keep_going, work}, shares);
  const report::share all = report::sum(shares.data(), shares.size());
  good = marks::covered(all.marks, good ? all.seeds : 0, options.marks) && good;
  const double seconds = workers::now_seconds() - begin;
  return report::summary(shares.data(), shares.size(), options.first, seconds, good) && good;
}

[[noreturn]] void usage(const char* name) {
  std::fprintf(
      stderr,
      "usage: %s [--seeds N] [--first S] [--jobs J] [--verbose] [--trace] [--check-determinism] "
      "[--keep-going] [--marks] [--ruin]\n       %s --script FILE [--trace]\n       %s --shrink SEED\n"
      "       %s --history FILE [--first S]\n       %s --digest [--seeds N] [--first S]\n",
      name, name, name, name, name);
  std::exit(2);
}

settings parse(int argc, char** argv) {
  settings options;
  for (int i = 1; i < argc; ++i) {
    const std::string name = argv[i];
    const auto number = [&]() -> std::uint64_t {
      char* end = nullptr;
      if (i + 1 >= argc) usage(argv[0]);
      const std::uint64_t value = std::strtoull(argv[++i], &end, 10);
      if (end == argv[i] || *end != '\0') usage(argv[0]);
      return value;
    };
    if (name == "--seeds")
      options.seeds = number();
    else if (name == "--first")
      options.first = number();
    else if (name == "--jobs")
      options.jobs = static_cast<unsigned>(number());
    else if (name == "--shrink")
      options.shrink = true, options.first = number();
    else if (name == "--script" && i + 1 < argc)
      options.script = argv[++i];
    else if (name == "--history" && i + 1 < argc)
      options.history = argv[++i];
    else if (name == "--verbose")
      options.verbose = true;
    else if (name == "--trace")
      options.trace = true;
    else if (name == "--check-determinism")
      options.check_determinism = true;
    else if (name == "--ruin")
      ruin_all = true;
    else if (name == "--keep-going")
      options.keep_going = true;
    else if (name == "--digest")
      options.digest = true;
    else if (name == "--marks")
      options.marks = true;
    else
      usage(argv[0]);
  }
  return options;
}

}  // namespace

// Without arguments it is a test like others: first the simulation's own tests, then some seeds. doctest's
// options, with its prefix, choose among the tests: --dt-test-case=NAME.
int main(int argc, char** argv) {
  if (argc > 1 && std::string_view(argv[1]).starts_with("--dt-")) return doctest::Context(argc, argv).run();
  if (argc == 1 && doctest::Context(argc, argv).run() != 0) return 1;
  const settings options = parse(argc, argv);
  if (options.shrink) return shrink_seed(options.first) ? 0 : 1;
  if (!options.history.empty()) return run_recorded(options) ? 0 : 1;
  if (!options.script.empty()) return run_script(options) ? 0 : 1;
  if (options.digest) return print_digests(options) ? 0 : 1;
  return run_all(options) ? 0 : 1;
}
