// A cluster as the measuring process sees it: it takes jobs, and each has an outcome.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "job.hpp"
#include "lib/temporary_directory.hpp"
#include "members.hpp"
#include "samples.hpp"
#include "usage.hpp"

namespace bench {

struct outcome {
  double operations = 0;  // that succeeded
  double per_second = 0;
  double p50 = 0, p99 = 0;  // microseconds
  double processor = 0;     // microseconds an operation, of all members together
  double switches = 0;      // of context, in the same way
  double busy = 0;          // percent of all processors' time that the members took
};

// One outcome for each round.
using outcomes = std::vector<outcome>;

[[nodiscard]] outcome medians(const outcomes& all);
[[nodiscard]] std::vector<double> column(const outcomes& all, double outcome::*which);

void print_medians(const std::string& name, const outcomes& all);
void print_spread(const std::string& name, const std::vector<double>& figures, const std::string& unit);

// Returns the order in which `count` systems take their turns. It is reversed in every other round.
[[nodiscard]] std::vector<std::size_t> turns(std::size_t count, int round);

// How many operations have failed in all jobs so far.
[[nodiscard]] double failed_operations();

inline void demand(child& of, const job& j) {
  of.demand(j.line());
}
[[nodiscard]] usage ask_usage(child& of);
// Has `clients` do a load. `servers` tells what the cluster has used so far.
outcome run_load(child& clients, const job& j, const std::function<usage()>& servers);
// Returns the p50 of a load that is allowed to fail, or infinity if an operation did.
[[nodiscard]] double latency_or_infinity(child& clients, const job& j);
// Divides a load among processes that are not members, and runs them at once. Each gets at least one client.
// The latencies are those of the slowest process.
outcome run_divided_load(std::span<const std::unique_ptr<child>> processes, const job& j,
                         const std::function<usage()>& servers);

enum class side { leader, follower };

// A cluster runs members (member.hpp) in a temporary directory, which it removes at the end. If `program` is
// not empty, the members are processes of that program.
class cluster : private confman::testing::temporary_directory, public members {
 public:
  explicit cluster(const std::string& parent, const std::string& storage = "file", int size = 3,
                   const std::string& program = {});
  cluster(const cluster&) = delete;
  cluster& operator=(const cluster&) = delete;
  ~cluster();

  [[nodiscard]] child& follower() { return *all().back(); }
  // A build of confman obeys all commands, and another system only those that README.md lists.
  [[nodiscard]] bool is_confman() { return leader().ask("system") == "confman"; }
  outcome run(const job& j, side on = side::leader);
  // Runs a load in a client or a reader.
  outcome run(const job& j, child& in);
  // Writes through each member, which has then applied all earlier writes.
  void settle();
  // Returns what all members have used so far.
  [[nodiscard]] usage used();
  // Puts all keys, and writes for a moment, so that the first round is like the others.
  void warm_up();
  // The same after so many writes that the log runs in recycled segments, as it does for most of its life.
  void age();
  // Waits until no member writes. A young log fills its next segment for seconds after a load, with
  // little processor time but many syncs, which would slow a yardstick down and so flatter the cluster.
  void rest();
  // Of the member that has needed most, in MiB.
  [[nodiscard]] double peak_memory();
};

}  // namespace bench
