// This file runs the simulated fleets, seed by seed. README.md describes them.
#include <doctest/doctest.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <span>
#include <string>

#include "fleet/world.hpp"
#include "lib/effort.hpp"
#include "lib/from_environment.hpp"

namespace fleet_sim {
namespace {

// A long run in which one of these events never happens shows less than it seems to.
constexpr std::uint64_t long_run = 200;
constexpr std::string_view important_events[] = {
    "failovers",
    "killed members",
    "killed clients and readers",
    "members stopped in order",
    "rolling restarts",
    "replaced members",
    "replacements of all members",
    "installed snapshots",
    "control messages",
    "upgrades",
    "downgrades",
    "restores",
    "restores with a successor",
    "restores that keep revisions",
    "wipes",
    "addresses taken by another cluster",
    "pauses",
    "partitions",
    "broken connections",
    "congested machines",
    "connections replaced after a renewal",
    "holders that outlasted a renewal",
    "locks of members",
    "locks under clients' leases",
    "locks that members hold for clients",
    "locks lost",
    "cancelled waits for a lock",
    "announcements",
    "revoked locks",
    "stops within a promised margin",
    "writes that name a predecessor",
    "writes of unknown outcome",
    "cancelled writes",
    "small calls beside bulk",
    "patient calls that reached their deadline",
    "watches that began anew",
    "watches that got a diff",
    "watches that ended with an error",
    "batches for watch_holder()",
    "writes of readers",
    "fresh reads of readers",
    "states of 0.2.0 readers",
    "readers fed by a relay",
    "sources refused for their role",
    "overflows of readers' watches",
    "readers that started from disk",
    "readers that followed a successor",
};

constexpr std::string_view important_events_of_nodes[] = {
    "takeovers by a standby",
    "members that ran out of space",
    "failed syncs",
    "lost histories",
    "repairs of damaged directories",
    "repairs of lost directories",
    "repairs of replaced directories",
    "repairs as a learner",
    "crashes during a repair",
    "resumed repairs",
    "directories that came back",
    "outages during a repair",
    "noticed removals",
    "removals during a repair",
    "demotions",
    "rolling deployments",
    "ordered restarts",
    "processes that were ready with stored values",
    "writes through the own member",
    "writes through the client",
    "writes that waited for their route",
    "locks under clients' leases",
};

constexpr std::string_view important_events_of_lists[] = {
    "scale-ups",
    "scale-downs",
    "replacements",
    "rollbacks of a list",
    "new names for old disks",
    "reordered lists",
    "removals of unlisted members",
    "removals of the leader",
    "returns of removed machines",
    "detected copies",
    "copies that started as a move",
    "vetoed bootstraps",
    "operators' changes beside a list",
};

struct world_kind {
  std::string_view name;
  world::scenario of;
  std::uint64_t usual_seeds;
  std::span<const std::string_view> important;
};
constexpr world_kind of_fleets{"fleet", world::scenario::fleet, 50, important_events};
constexpr world_kind of_nodes{"node", world::scenario::nodes, 3, important_events_of_nodes};
constexpr world_kind of_lists{"list", world::scenario::lists, 2, important_events_of_lists};

const char* variable(const char* name) {
  return std::getenv(name);  // NOLINT(concurrency-mt-unsafe): the suite has one thread
}

using confman_test::from_environment;

std::string replay_of(const world_kind& kind, std::uint64_t seed) {
  return fmt::format(
      "FAILED seed {0}: replay it with\n"
      "  CONFMAN_FIRST_SEED={0} CONFMAN_SEEDS=1 CONFMAN_TRACE=1 confman_fleet_sim -tc='{1} worlds*'\n",
      seed, kind.name);
}

// While this lives, a failed assertion, a wild pointer or the termination of a world that hangs prints the
// replay command before the process ends.
class crash_notice {
 public:
  crash_notice(const world_kind& kind, std::uint64_t seed) { text_ = replay_of(kind, seed); }
  crash_notice(crash_notice&&) = delete;
  ~crash_notice() {
    (void)std::signal(SIGABRT, on_abort_);
    (void)std::signal(SIGSEGV, on_fault_);
    (void)std::signal(SIGTERM, on_termination_);
  }

 private:
  static void report(int) {
    (void)std::fputs(text_.c_str(), stdout);  // NOLINT(bugprone-signal-handler): the process ends anyway
    (void)std::fflush(stdout);                // NOLINT(bugprone-signal-handler)
    std::_Exit(1);
  }

  inline static std::string text_;
  void (*const on_abort_)(int) = std::signal(SIGABRT, report);
  void (*const on_fault_)(int) = std::signal(SIGSEGV, report);
  void (*const on_termination_)(int) = std::signal(SIGTERM, report);
};

struct outcome {
  std::string failure;
  std::uint64_t digest = 0;
  counts counted;
};

outcome run_world(const world_kind& kind, std::uint64_t seed, bool trace = false) {
  const crash_notice notice(kind, seed);
  world w(seed, trace, kind.of);
  try {
    w.lists ? run_lists(w) : w.nodes ? run_nodes(w) : w.run();
  } catch (const std::exception& thrown) {
    w.judge.fail(invariant::progress, thrown.what());
  }
  w.judge.counted["simulated seconds"] = w.net.now() / second;
  return {w.judge.failure_text(), w.net.digest, w.judge.counted};
}

void run_worlds(const world_kind& kind) {
  const std::uint64_t first = from_environment("CONFMAN_FIRST_SEED", 1);
  const std::uint64_t seeds = from_environment("CONFMAN_SEEDS", confman_test::effort(kind.usual_seeds));
  const std::uint64_t most_failures = from_environment("CONFMAN_FAILURES", 10);
  counts all;
  std::uint64_t failures = 0;
  for (std::uint64_t seed = first; seed < first + seeds && failures < most_failures; ++seed) {
    const outcome got = run_world(kind, seed, from_environment("CONFMAN_TRACE", 0) != 0);
    for (const auto& [event, times] : got.counted) all[event] += times;
    if (got.failure.empty()) continue;
    fmt::print("seed {}: {}\n{}", seed, got.failure, replay_of(kind, seed));
    (void)std::fflush(stdout);
    ++failures;
  }
  if (from_environment("CONFMAN_SEEDS", 0) != 0)
    for (const auto& [event, times] : all) fmt::print("{:>10} {}\n", times, event);
  REQUIRE(failures == 0);
  if (seeds < long_run || variable("CONFMAN_MUTANT")) return;
  for (const std::string_view event : kind.important) CHECK_MESSAGE(all[event] != 0, "no ", event);
}

void repeat_worlds(const world_kind& kind, unsigned seeds) {
  const std::uint64_t first = from_environment("CONFMAN_FIRST_SEED", 1);
  std::uint64_t previous = 0;
  for (std::uint64_t seed = first; seed < first + confman_test::effort(seeds); ++seed) {
    CAPTURE(seed);
    const outcome once = run_world(kind, seed), again = run_world(kind, seed);
    CHECK(once.digest == again.digest);
    CHECK(once.counted == again.counted);
    CHECK(std::exchange(previous, once.digest) != once.digest);
  }
}

TEST_CASE("fleet worlds keep their invariants") {
  run_worlds(of_fleets);
}

TEST_CASE("node worlds keep their invariants") {
  run_worlds(of_nodes);
}

// In this rare world, the directory is lost, and the process that repairs it finds the disk full and ends.
TEST_CASE("a standby does not bootstrap a cluster after another process's failed repair") {
  const std::string failure = run_world(of_nodes, 830'885).failure;
  CHECK_MESSAGE(failure.empty(), failure);
}

// In this rare world, a lock holder's timer is due at the moment when its process crashes.
TEST_CASE("a process that has crashed does not report a lost lock") {
  const std::string failure = run_world(of_nodes, 2'306'524).failure;
  CHECK_MESSAGE(failure.empty(), failure);
}

TEST_CASE("list worlds keep their invariants") {
  run_worlds(of_lists);
}

TEST_CASE("a seed gives the same fleet again") {
  repeat_worlds(of_fleets, 4);
  repeat_worlds(of_nodes, 1);
}

}  // namespace
}  // namespace fleet_sim
