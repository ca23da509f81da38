// A storage policy holds one member's log, term and vote. See docs/develop/custom-policies.md for a guide,
// and conformance/storage.hpp for tests of your class.
#pragma once

#include <concepts>
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "confman/api/core/hard_state.hpp"
#include "confman/error.hpp"
#include "confman/storage/log_options.hpp"

namespace confman {

// A storage is a durable Raft log. Calls come one at a time, possibly from different threads, and may block.
// They return errors instead of throwing. After append() or sync() has failed, both must always return
// storage_failed: a retried sync can succeed although data was lost. The map also calls two optional
// functions: `result<bool> maintain()` when the log is idle (true asks for another call soon), and
// `std::uint64_t stored_bytes()`.
template <class S>
concept storage = requires(S& s, const write_batch& batch, log_index index, std::size_t bytes) {
  // Applies reset, truncate_from, entries, state and release_before, in that order. The batch may be
  // destroyed when the call returns.
  { s.append(batch) } -> std::same_as<failure>;
  // Makes all appended batches survive a power loss. Later ones may survive too, but only whole and in order.
  { s.sync() } -> std::same_as<failure>;
  // read(from, last, max_bytes) returns the entries in that range, synced or not, whose total cost() fits
  // max_bytes, but at least one if any exists. It fails with compacted if `from` was released. A failed read
  // leaves the storage usable.
  { s.read(index, index, bytes) } -> std::same_as<result<std::vector<entry>>>;
};

// An openable_storage needs no specialization of storage_traits. open() creates or recovers the log, fills
// `found`, durably increments its boot count, and locks the directory until the storage is destroyed. It may
// discard only an incomplete last batch. Errors: directory_in_use, wrong_cluster, wrong_node, log_damaged.
template <class S>
concept openable_storage = storage<S> &&
    requires(const std::string& directory, const log_options& options, recovered_log& found) {
  { S::open(directory, options, found) } -> std::same_as<result<std::unique_ptr<S>>>;
};

}  // namespace confman
