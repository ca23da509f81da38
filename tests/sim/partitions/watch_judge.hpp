// Checks the batches of one watch over partitions against the committed history.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "confman/api/partition/partitioned_batch.hpp"
#include "sim/partitions/judge.hpp"

namespace confman::sim::detail::partitions {

// The watcher's copy of a partition must always equal the partition's state at the watch's position, so this
// class stores only the positions. Its functions throw invariant_violation. Single-threaded.
class watch_judge {
 public:
  // The watch begins on `host` now. `truth` must outlive this object.
  watch_judge(const judge& truth, partitioned_watch_options what, node_id host);

  // The watch's callback has received this batch.
  void on_batch(const partitioned_batch& batch);
  // Checks that the watch has delivered every committed change.
  void check_current() const;

 private:
  using keys = std::map<std::string, seen_key>;

  [[nodiscard]] bool selects(partition_id partition, const std::string& key) const;
  [[nodiscard]] keys state_at(partition_id partition, std::uint64_t revision) const;
  // Checks that the watch may pass over the changes up to `to`.
  void check_silence(partition_id partition, std::uint64_t to, promise which) const;
  void check_start(partition_id partition, std::uint64_t start, promise which) const;
  void advance(partition_id partition, std::uint64_t to);
  void take_changes(const partitioned_batch& batch);
  void take_diff(const partitioned_batch& batch);
  void apply(const partitioned_batch& batch, std::size_t index, keys& state) const;
  [[noreturn]] void fail(promise which, partition_id partition, const std::string& what) const;

  const judge& truth_;
  const partitioned_watch_options what_;
  const node_id host_;
  const std::uint64_t first_call_;
  std::map<partition_id, std::uint64_t> shown_;  // The host's callers had seen these revisions at the start.
  std::map<partition_id, std::uint64_t> at_;     // It lacks a partition while the start there is unknown.
};

}  // namespace confman::sim::detail::partitions
