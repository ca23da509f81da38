// One member of the measured cluster: a process with a map, told by lines on its standard input what to do.
// Each line is a job (job.hpp), and has one line as its answer.
//
// Loads answer `ok OPERATIONS FAILURES SECONDS P50 P99 PROCESSOR SWITCHES`. The last two are what was spent
// outside of the measured time, on making threads and on statistics.
//
//   write               so many threads put and wait
//   pipeline            so many puts are in flight
//   poisson             so many puts arrive per second, at random times
//   read_linearizable   so many threads read and wait
//   read_local          so many threads read this member's state
//   write_stamps        single puts of the current time, with pauses between them
//
// The other commands:
//
//   fill                puts the keys that earlier fills haven't
//   watch_prefix        replaces all watches by so many that each see every write
//   watch_keys          ... by so many that each see one key
//   watch_stamps        ... by one that measures how old the stamps are when it sees them
//   stamps              p50 and p99 of these ages since the last time
//   first_write         puts until it succeeds; shared_microseconds() at that moment
//   ready               waits until this member has caught up
//   lock, unlock        acquire and release one lock; shared_microseconds() at that moment
//   await_applied       waits until this member has applied the index that is given as the number of clients
//   take_snapshot       waits until the snapshot is durable
//   system, leads, term, applied, snapshot (its index), usage, wakes, memory, blocks (written to files)
//
// README.md says which of these commands another system must obey to be measured as a peer.
#pragma once

#include <string>

#include "confman/options.hpp"

namespace bench {

// `storage` is "memory", "file", or a variant of "file": "whole_log" takes no snapshots, "small_cache" keeps
// little of the log in memory, and "short_tail" keeps little of it after a snapshot. With "partitioned"
// the process is a partition host, which obeys only the writing loads and `leads`. Returns the exit code.
int run_member(confman::options options, const std::string& storage);

// Runs a process with one confman::client, which uses only the member at `address`. It obeys `write`,
// `pipeline`, `poisson` and `read_linearizable`. Returns the exit code.
int run_client(const std::string& address);

// Runs a process with one confman::reader, which starts at `address` and obeys like a member. Returns the
// exit code.
int run_reader(const std::string& address);

}  // namespace bench
