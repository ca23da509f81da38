// After a restart, this function applies the committed entries that follow the newest snapshot.
#pragma once

#include <atomic>
#include <cstddef>
#include <vector>

#include "confman/detail/core/raft_core.hpp"
#include "confman/detail/group/snapshot_trigger.hpp"
#include "confman/detail/map/map_state.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// Applies the entries that recovery has left on disk (recovered_log::left) to `map`, a few megabytes at a
// time, and calls applied(entry, result) for each. check_recovered() must have succeeded, and `map` must hold
// found.snapshot, or be empty if there is none. It fails with log_diverged, log_damaged, format_unsupported,
// stopped (if `cancelled` is set), or an error of Storage::read().
template <class Storage, class Applied>
[[nodiscard]] result<executed_entries> replay_committed(Storage& storage, const recovered_log& found,
                                                        map_state& map, const std::atomic<bool>& cancelled,
                                                        Applied&& applied) {
  constexpr std::size_t portion = std::size_t{4} << 20;
  executed_entries done;
  if (!found.left) return done;
  log_place at{found.base, found.base_hash};
  if (found.snapshot) at = {found.snapshot->at, found.snapshot->hash};
  const log_index end = found.left->end.at.index;
  while (at.at.index < end) {
    if (cancelled.load(std::memory_order_relaxed))
      return failure(errc::stopped, "the member is shutting down: startup was cancelled");
    const result<std::vector<entry>> read = storage.read(at.at.index + 1, end, portion);
    if (!read) return read.error();
    const std::vector<entry>& entries = *read;
    CONFMAN_ASSERT(!entries.empty(), "a storage gives back what it has recovered");
    // The entries form a hash chain, so the first one shows whether all of them continue the snapshot.
    const entry& first = entries.front();
    if (first.hash !=
        extend_chain(at.hash, first.term, static_cast<std::uint8_t>(first.type), first.payload.view()))
      return found.snapshot ? snapshot_of_another_log(*found.snapshot)
                            : failure(errc::log_damaged,
                                      "the log is corrupt: the first entry after the compacted part of the "
                                      "log has the wrong checksum; check the disk, then replace this member "
                                      "or restore a backup");
    const std::size_t known = map.apply_all(
        entries.size(), [&](std::size_t i) -> const entry& { return entries[i]; },
        [&](const entry& e, const apply_result& result) {
          done.bytes += cost(e);
          applied(e, result);
        });
    map.publish();
    if (known != entries.size()) return map.unreadable(entries[known]);
    done.count += known;
    at = {{entries.back().term, entries.back().index}, entries.back().hash};
  }
  return done;
}

}  // namespace confman::detail
