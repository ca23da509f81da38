// check_witness() needs no search: it orders the operations by the log positions in their results.
#pragma once

#include <cstddef>

#include "confman/check/operation.hpp"
#include "confman/config.hpp"

namespace confman::check {

// These options configure check_witness().
struct witness_options {
  // If this is set, no client may get a result from an older state than one that it saw before the call.
  // confman guarantees this only to a client that reads from a single process, or that passes its newest
  // version as at_least, because a member may acknowledge a forwarded write before it has applied it.
  bool monotonic_clients = false;
  std::size_t max_findings = 10;  // The check stops after this many findings.
};

// Replays the writes in revision order and compares every result with the replayed state at its log position.
// It then checks that this order agrees with real time, which makes the order a witness of linearizability
// (Herlihy and Wing, 1990). Each finding names one of these rules:
//
//   session       Operations with the same session and sequence have the same request and result.
//   log           A log index has one term, and terms never decrease.
//   revision      A revision is one write or one transaction, and all results, lists and watches agree on it.
//   nowhere       Every observed change comes from an operation that could have made it, and only once.
//   before_call   No write takes effect or is observed before its call.
//   real_time     A write is ordered after every operation that returned before its call.
//   stale_read    A linearizable read obeys real_time, and an at_least read is as recent as requested.
//   state         The revision, value and previous revision of a result match the replay.
//   cas           A cas succeeds if and only if the key has the expected revision.
//   expectation   A transaction applies the first branch whose expectations all hold, or fails.
//   list          A list contains every key under its prefix exactly once.
//   watch         Events are under the prefix, later than `after`, in revision order and not repeated.
//   watch_gap     No event up to `until` is missing, unless the watch reports `compacted`.
//   monotonic     A client never sees an older state than before (witness_options::monotonic_clients).
//   lost_write    `final_state` contains every acknowledged write, or a later write to its key.
//
// A write of unknown outcome takes effect at most once, after its call. The check never rejects a correct
// history, but if nobody observed such a write it may accept a few results that a search would reject.
// `final_state` holds gets and lists made after all other operations. Their times are ignored, and in
// findings their indices follow those of `all`. The check takes O(n log n) time, plus the keys under the
// prefix of each list and watch.
[[nodiscard]] CONFMAN_DECL report check_witness(const history& all, const history& final_state = {},
                                                const witness_options& options = {});

}  // namespace confman::check

#if !defined(CONFMAN_COMPILED)
#include "confman/check/detail/impl/witness.ipp"
#include "confman/check/detail/impl/witness_class.ipp"
#include "confman/check/detail/impl/witness_transactions.ipp"
#include "confman/check/detail/impl/witness_unknown.ipp"
#endif
