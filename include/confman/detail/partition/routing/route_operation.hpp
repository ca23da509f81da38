// This file declares a router's requests and answers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/map/record.hpp"
#include "confman/clock/hybrid_clock.hpp"
#include "confman/clock/version_vector.hpp"
#include "confman/detail/group/operation.hpp"
#include "confman/detail/map/intents.hpp"
#include "confman/transaction.hpp"

namespace confman::detail {

// The largest value of a partitioned map: it has to fit into one answer from another host.
inline constexpr std::size_t max_partitioned_value_bytes = max_transaction_bytes;
// The most keys of one consistent read.
inline constexpr std::size_t max_keys_read_together = 4000;

enum class route_kind : std::uint8_t {
  put,               // key, value
  erase,             // key
  compare_exchange,  // key, value, expected
  compare_erase,     // key, expected
  open_session,      // partition, expected: the time to live in ms. The answer's revision is the id
  close_session,     // partition, session.id
  commit,            // value: transaction::encoded()
  get,               // key, freshness
  get_many,          // keys, all as they were at one moment during the call; always linearizable
  list,              // key: the prefix; start_after, limit, freshness. Not of one moment
  barrier,           // freshness: afterwards the replicas on this host are that fresh
};

enum class route_freshness : std::uint8_t {
  stale,       // may lag, but not behind what this host has answered; see read_floors
  read_index,  // linearizable; waits for the transactions that hold the keys when it begins
  at_least,    // see route_request::versions
};

// A client numbers its writes in its own session of the partition, so that it can repeat them through any
// host. The router then sends only this number. It returns session_expired to the client, and lock_taken
// once the lock is gone, because only the client can give the write another number.
struct caller_session {
  std::uint64_t id = 0;  // With 0, the router uses its own session.
  std::uint64_t sequence = 0;
  std::uint64_t acknowledged = 0;
};

// The views must be valid until the operation completes. In a version_vector the writer is a partition, and
// its changes are a revision of that partition.
struct route_request {
  route_kind kind = route_kind::put;
  route_freshness freshness = route_freshness::stale;
  std::string_view key;
  std::string_view value;
  std::uint64_t expected = 0;  // a modify revision; 0: there is no such key
  std::string_view start_after;
  std::size_t limit = 0;  // 0: all
  // It limits the values of a get or get_many, and the listed_bytes() of a list, which ends early to fit. See
  // route_answer::needed_bytes. 0 means no limit.
  std::size_t max_bytes = 0;
  std::vector<std::string> keys;
  version_vector versions;
  caller_session session;  // A commit across partitions ignores it.
  std::uint32_t partition = 0;
  bool keys_only = false;  // The entries of a get or list need no values.

  [[nodiscard]] bool writes() const noexcept { return kind <= route_kind::commit; }
};

struct route_answer {
  // Of a write, every error but outcome_unknown means "certainly not applied": compare_failed; no_leader,
  // busy, lock_taken (a transaction held a key) when the deadline has passed; stopped, state_full; and
  // refused input: key_*, value_too_large, bad_option, bad_command. The one exception is the code that
  // cancel() was given, which says nothing. A read ends with timed_out, busy, stopped or refused input.
  failure error;
  // Of the key. Of a commit across partitions: the one that has the decision.
  std::uint32_t partition = 0;
  // Writes: the entry of that partition, as a config_map tells it. get: `at` is the version that was read.
  apply_result applied;
  // Writes: the stamp of the change; the latest one of a commit across partitions. After a change of leader
  // it may be later than the stamp. Reads: no change that was read is later.
  hybrid_time time;
  // Where each partition concerned has the effect, or was read. Empty for the writes of one key, whose
  // version is `partition` and `applied.revision`.
  version_vector versions;
  // commit: branch, failed expectation and sentence. Its version is that of `partition` alone.
  commit_result committed;
  // get: none or one. get_many: one for each key, in their order; empty where there is no such key. list: in
  // the order of the keys.
  std::vector<map_entry> entries;
  bool more = false;  // list: the limit has cut it
  // With keys_only, this many bytes of each listed entry's value are missing. A 0.2.0 host sends them all.
  std::vector<std::uint32_t> withheld{};
  // If it is not 0, the error is value_too_large, and the read needs a route_request::max_bytes of this size.
  std::size_t needed_bytes = 0;
};

[[nodiscard]] inline std::size_t listed_bytes(const map_entry& entry) noexcept {
  return sizeof(record) + entry.key().size() + entry.value().size() + entry.actor().size() +
         entry.comment().size();
}

// The router calls complete() or abandon() exactly once, and forgets the object before, so they may destroy
// it. They must not call into router or host.
class route_operation {
 public:
  std::uint64_t id = 0;     // the submitter's name for it, for cancel()
  tick_count deadline = 0;  // absolute, as router::now()
  route_request request;

  virtual void complete(route_answer&& answer) = 0;
  // The router is destroyed while this waits.
  virtual void abandon() noexcept {}

 protected:
  ~route_operation() = default;
};

}  // namespace confman::detail
