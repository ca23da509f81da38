// Simulated partitioned clusters, seed by seed: tests/scale/README.md.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <cstdio>
#include <cstdlib>
#include <map>
#include <string>

#include "confman/check/linearizability.hpp"
#include "lib/effort.hpp"
#include "lib/from_environment.hpp"
#include "sim/partitions/world.hpp"

namespace {

namespace check = confman::check;
namespace parts = confman::sim::detail::partitions;
using confman::detail::route_kind;

using confman_test::from_environment;

// No value is written twice, so a value says as much as its revision, which counts in one partition only.
check::expectation expectation_of(const parts::seen_key& seen) {
  using kind = check::expectation::kind;
  return {seen.revision == 0 ? kind::revision : kind::value, seen.key, 0, seen.value};
}

// Each call as a transaction; a read expects what it has found. Only get_many reads keys together.
check::history history_of(const std::vector<parts::call>& calls) {
  using outcome = parts::call::outcome;
  using edit = check::edit::kind;
  check::history all;
  for (const parts::call& c : calls) {
    if (c.end == outcome::refused) continue;
    if (!c.writes() &&
        (c.end != outcome::answered || c.freshness != confman::detail::route_freshness::read_index))
      continue;
    check::operation op;
    op.line = c.id;
    op.client = c.client;
    op.kind = check::operation_kind::transaction;
    op.called = static_cast<std::int64_t>(c.called);
    if (c.end != outcome::unknown) {
      op.end = check::outcome::answered;
      op.returned = static_cast<std::int64_t>(c.returned);
      op.version.index = c.returned;  // the order that the search tries first
      op.failed = c.end == outcome::unmet;
      op.applied = c.branch;
    }
    for (const parts::call_branch& b : c.branches) {
      check::transaction_branch& to = op.branches.emplace_back();
      for (const parts::seen_key& e : b.expected) to.expected.push_back(expectation_of(e));
      for (const parts::key_edit& e : b.edits) {
        const edit what = e.value ? edit::put : e.key.ends_with('/') ? edit::erase_below : edit::erase;
        to.edits.push_back({what, e.key, e.value.value_or("")});
      }
    }
    for (const parts::seen_key& seen : c.found) {
      if (c.kind != route_kind::get_many && !op.branches.empty()) all.push_back(op), op.branches.clear();
      op.branches.resize(1);
      op.branches[0].expected.push_back(expectation_of(seen));
    }
    if (!op.branches.empty()) all.push_back(std::move(op));
  }
  return all;
}

std::string fault_of(const std::vector<parts::call>& calls, parts::run_result& run) {
  const check::history history = history_of(calls);
  const check::report found = check::check_linearizability(history, check::register_model::value, {300'000});
  ++run.counts[found.end == check::verdict::undecided ? "histories undecided" : "histories decided"];
  if (found.end != check::verdict::violation) return {};
  std::string text = "linearizable: " + found.findings[0].text;
  for (const std::size_t at : found.findings[0].operations)
    text += fmt::format("\n  until {} us {}", history[at].returned, describe(calls[history[at].line - 1]));
  return text;
}

// The violation of a run; nothing if all is well.
std::string fault_of(parts::run_result& run) {
  if (run.broken) return fmt::format("at {} us: {}", run.ended, run.broken->what());
  const std::string fault = fault_of(run.calls, run);
  return fault.empty() && !run.restored_calls.empty() ? fault_of(run.restored_calls, run) : fault;
}

// The first of the seeds from 1 on whose run, changed so, has a fault.
template <class Change>
std::string first_fault(Change&& change) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    parts::plan plan;
    plan.seed = seed;
    plan.host.partitions = 3;
    plan.rounds = 1;
    change(plan);
    parts::run_result run = parts::run(plan);
    if (std::string fault = fault_of(run); !fault.empty()) return fault;
  }
  return {};
}

// A run in which one of these never happens shows less than it seems to.
constexpr const char* expected_events[] = {
    "writes answered",
    "writes refused",
    "writes of unknown outcome",
    "consistent reads",
    "transactions across groups",
    "writes that met an intent",
    "abandoned transactions completed",
    "abandoned transactions aborted",
    "requests sent again",
    "calls that shared a paced round",
    "waits for a shared round",
    "moves",
    "replicas dropped",
    "hosts that joined",
    "drains",
    "removals",
    "rebalancings",
    "snapshots installed",
    "entries read back",
    "crashes at an effect",
    "crashes that lost data",
    "cuts",
    "one-way cuts",
    "duplicates",
    "old messages",
    "faults that hit resting groups",
    "hosts down while all others rest",
    "batches of changes",
    "batches from another host",
    "full resyncs",
    "watches resumed",
    "watches ended by compaction",
    "writes held for a watch",
    "full disks at a write",
    "full disks at a snapshot",
    "full disks at a received snapshot",
    "full disks at the log's maintenance",
    "full disks at a start",
    "calls in the config space",
    "writes to a full config space",
    "locks taken",
    "moves under load",
    "drains and removals under load",
    "removals refused",
    "cancellations",
    "changes beside a dead host",
    "safe stops",
    "unsafe stops",
    "backups",
    "backups with open transactions",
    "restores",
    "restores that repartition",
    "partitions recovered from a survivor",
    "partitions recovered without loss",
    "acknowledged writes that no survivor had",
    "writes recovered from unapplied entries",
    "lost hosts that returned",
};

}  // namespace

TEST_CASE("partitioned worlds keep their promises") {
  const std::uint64_t first = from_environment("CONFMAN_FIRST_SEED", 1);
  const std::uint64_t seeds = from_environment("CONFMAN_SEEDS", confman_test::effort(40U));
  std::function<void(const std::string&)> trace;
  if (from_environment("CONFMAN_TRACE", 0) != 0)
    trace = [](const std::string& line) { std::puts(line.c_str()); };
  const std::uint64_t most_failures = from_environment("CONFMAN_FAILURES", 0);
  std::uint64_t failures = 0;
  std::map<std::string, std::uint64_t> counts;
  for (std::uint64_t seed = first; seed < first + seeds; ++seed) {
    const parts::plan plan = parts::draw_plan(seed);
    // Also shown when an assertion of the library ends the process.
    const std::string replay = fmt::format(
        "{}\nreplay: CONFMAN_FIRST_SEED={} CONFMAN_SEEDS=1 CONFMAN_TRACE=1 confman_scale_sim "
        "-tc='partitioned worlds*'",
        describe(plan), seed);
    INFO(replay);
    parts::run_result run = parts::run(plan, trace);
    if (const std::string fault = fault_of(run); !fault.empty()) {
      FAIL_CHECK(fmt::format("seed {} {}", seed, fault));
      // tests/mutants/driver.py reads these lines.
      fmt::print("FAILED seed {0}\nseed {0}: invariant {1} ({1})\n", seed,
                 run.broken ? name_of(run.broken->which()) : "linearizable");
      if (++failures == most_failures) return;
    }
    if (seed % 40 == 7) CHECK(parts::run(plan).digest == run.digest);
    for (const auto& [what, times] : run.counts) counts[what] += times;
    counts["simulated seconds"] += run.ended / 1'000'000;
  }
  if (std::getenv("CONFMAN_SEEDS"))
    for (const auto& [what, times] : counts) fmt::print("{:>10} {}\n", times, what);
  if (seeds < 40 || most_failures != 0) return;
  for (const std::string what : expected_events) CHECK_MESSAGE(counts[what] > 0, what);
  CHECK(counts["histories undecided"] * 4 < seeds);
}

TEST_CASE("a partitioned world recovers partitions of which no replica survives") {
  parts::plan plan;
  plan.host.partitions = 3;
  plan.host.replicas = plan.rounds = 1;
  plan.watchers = 3;
  plan.recovers = true;
  parts::run_result run = parts::run(plan);
  CHECK(fault_of(run) == "");
  CHECK(run.counts["partitions recovered empty"] > 0);
}

TEST_CASE("in a partitioned world, only hosts with fine timers wait for rounds") {
  parts::plan plan;
  plan.host.partitions = plan.crowd = 32;
  plan.rounds = 1;
  plan.jitter = plan.latency;
  for (const bool fine : {true, false}) {
    plan.fine_timers = fine;
    parts::run_result run = parts::run(plan);
    CHECK(fault_of(run) == "");
    CHECK((run.counts["waits for a shared round"] > 0) == fine);
    CHECK((run.counts["calls that shared a paced round"] > 0) == fine);
  }
}

TEST_CASE("a partitioned world notices disks that only say that they sync") {
  const std::string fault = first_fault([](parts::plan& plan) {
    plan.troubles = parts::power_losses;
    plan.forgetful_disks = true;
  });
  CHECK(!fault.empty());
}

TEST_CASE("a partitioned world notices groups that never rest") {
  const std::string fault = first_fault([](parts::plan& plan) { plan.host.quiesce_after = 0; });
  CHECK_MESSAGE(fault.find(": rest: ") != std::string::npos, fault);
}

TEST_CASE("a partitioned world notices calls that fail without a reason") {
  const std::string early = first_fault([](parts::plan& plan) { plan.call_timeouts = 0; });
  CHECK_MESSAGE(early.find(": undisturbed: ") != std::string::npos, early);
  const std::string late = first_fault([](parts::plan& plan) { plan.call_timeouts = plan.rounds = 0; });
  CHECK_MESSAGE(late.find(": served: ") != std::string::npos, late);
}

TEST_CASE("the history of a partitioned world with one old answer is not linearizable") {
  parts::plan plan;
  plan.host.partitions = 3;
  plan.rounds = 1;
  parts::run_result run = parts::run(plan);
  REQUIRE(fault_of(run) == "");
  // The last call reads all accounts, and some have had a transfer.
  for (parts::seen_key& seen : run.calls.back().found) seen = {seen.key};
  CHECK(fault_of(run).starts_with("linearizable: "));
}
