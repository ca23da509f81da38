// This header defines the invariants that a simulation checks, and the exception that reports a violation.
#pragma once

#include <stdexcept>
#include <string>
#include <utility>

#include "confman/sim/timeline.hpp"

namespace confman::sim {

// A simulation checks these invariants. Their numbers are stable, and appear in failures and documents.
enum class invariant : int {
  harness = 0,                // The simulator's own assumptions hold, for example that a log reopens.
  one_leader = 1,             // A term has at most one leader.
  one_vote = 2,               // A member votes at most once per term, even across restarts.
  durable_first = 3,          // Data is durable before it is acknowledged or counted in a quorum.
  leader_appends_only = 4,    // A leader never truncates or changes its log.
  log_matching = 5,           // Logs that share an index and term are equal up to that entry.
  leader_completeness = 6,    // A leader has every committed entry.
  commit_soundness = 7,       // A leader commits only an entry of its term that is durable on a quorum.
  committed_immutable = 8,    // A committed entry never changes and is never truncated.
  never_backwards = 9,        // A running member's term, commit index and applied index never decrease.
  bounds = 10,                // The indices satisfy first <= snapshot <= applied <= commit <= last.
  state_machine_safety = 11,  // All members have the same state at the same applied index.
  snapshot_is_replay = 12,    // A snapshot equals the replayed state, and is unchanged by a load and save.
  configuration_safety = 13,  // Membership changes run one at a time, and consecutive quorums overlap.
  linearizable = 14,          // An operation takes effect between its call and its result.
  read_your_writes = 15,      // A read is at least as recent as the version that it was given.
  exactly_once = 16,          // No write is applied twice, and no refused write is applied.
  watches = 17,               // A watch delivers every change once and in order, or ends with an error.
  live_sessions = 18,         // A lease and its keys expire only after its owner considers it lost.
  locks = 19,                 // At most one process believes that it holds a lock; fencing tokens grow.
  no_lost_acknowledgement = 20,
  liveness = 21,        // A healed quorum elects a leader and serves requests; members converge.
  bounded_memory = 22,  // Queues, uploads, watches and the log (in memory and on disk) obey their limits.
  determinism = 23,     // The same seed gives the same run.
  past = 24,            // A read of an earlier revision returns the map as it was then.
  notes = 25,           // Audit metadata is reported with its own change and no other.
  settings = 26,        // A setting has the last valid value of its key.
  application = 100,    // The checks of the application_suite pass.
};

// Returns the invariant's name, as a static string.
[[nodiscard]] constexpr const char* name_of(invariant i) noexcept {
  switch (i) {
    case invariant::harness:
      return "simulated world";
    case invariant::one_leader:
      return "one leader per term";
    case invariant::one_vote:
      return "one vote per term";
    case invariant::durable_first:
      return "durable before acknowledged";
    case invariant::leader_appends_only:
      return "a leader never truncates its log";
    case invariant::log_matching:
      return "log matching";
    case invariant::leader_completeness:
      return "leader completeness";
    case invariant::commit_soundness:
      return "commit soundness";
    case invariant::committed_immutable:
      return "committed is immutable";
    case invariant::never_backwards:
      return "term, commit and applied never go back";
    case invariant::bounds:
      return "first <= snapshot <= applied <= commit <= last";
    case invariant::state_machine_safety:
      return "state machine safety";
    case invariant::snapshot_is_replay:
      return "a snapshot equals the replay";
    case invariant::configuration_safety:
      return "configuration safety";
    case invariant::linearizable:
      return "linearizable operations";
    case invariant::read_your_writes:
      return "token reads";
    case invariant::exactly_once:
      return "exactly once";
    case invariant::watches:
      return "watches";
    case invariant::live_sessions:
      return "live sessions";
    case invariant::locks:
      return "locks";
    case invariant::no_lost_acknowledgement:
      return "no lost acknowledgement";
    case invariant::liveness:
      return "liveness";
    case invariant::bounded_memory:
      return "bounded memory";
    case invariant::determinism:
      return "determinism";
    case invariant::past:
      return "the past";
    case invariant::notes:
      return "notes";
    case invariant::settings:
      return "settings";
    case invariant::application:
      return "application";
  }
  return "unknown";
}

// A simulation throws this exception when an invariant is violated. Threads and lifetime: The rules of
// std::runtime_error apply.
class violation : public std::runtime_error {
 public:
  // Creates a violation at virtual time `at`. `what` describes the observation.
  violation(invariant which, micros at, const std::string& what)
      : std::runtime_error("invariant " + std::to_string(static_cast<int>(which)) + " (" + name_of(which) +
                           "): " + what),
        which_(which),
        at_(at) {}

  // Returns the violated invariant.
  [[nodiscard]] invariant which() const noexcept { return which_; }
  // Returns the virtual time of the violation.
  [[nodiscard]] micros at() const noexcept { return at_; }

 private:
  invariant which_;
  micros at_;
};

}  // namespace confman::sim
