// The replica table tells any thread where a partition can be read: in a local state, or on other hosts.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/partition/shard_map.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/epoch.hpp"
#include "confman/detail/map/map_reader.hpp"
#include "confman/detail/partition/routing/read_floors.hpp"
#include "confman/detail/partition/routing/read_hints.hpp"

namespace confman::detail {

// A replica may leave while a thread reads it. So its state is kept until no reader can be inside, by the
// same epochs that guard the versions of one map.
// Thread safety: the functions marked "writer" on one thread, the others on any.
class replica_table {
 public:
  // 0 while the shard map isn't known.
  [[nodiscard]] std::uint32_t partitions() const noexcept { return count_.load(std::memory_order_acquire); }

  // Returns 0 while the shard map isn't known.
  [[nodiscard]] timeline_id timeline() const noexcept { return timeline_id(timeline_.load()); }

  // Reads a key without a lock. False: its partition isn't served here, or the replica is behind floors().
  // Precondition: `found` is empty.
  [[nodiscard]] CONFMAN_DECL bool get(std::string_view key, std::optional<map_entry>& found) const;
  [[nodiscard]] bool serves(partition_id partition) const noexcept {
    return partition < partitions() && readable_[partition].load() != nullptr;
  }
  // Returns whether the local replica is quiesced, which implies that it has all of its leader's entries.
  [[nodiscard]] bool quiesced(partition_id partition) const noexcept { return quiesced_[partition].load(); }
  // The router and the watches raise these read floors.
  [[nodiscard]] read_floors& floors() const noexcept { return floors_; }
  // A watch is about to report this revision, so later reads must not be older. Raises the floor, unless
  // reads have to stay local. Returns false if they have to and the replica here has not applied the
  // revision.
  [[nodiscard]] CONFMAN_DECL bool try_show(partition_id partition, std::uint64_t revision) const;
  // The partition's state, to keep; null if it isn't served here.
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<map_reader> share(partition_id partition) const;
  // Never null.
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<const shard_map> shards() const;

  // Writer.
  CONFMAN_DECL void set_shards(const shard_map& shards);
  // Writer.
  void set_quiesced(partition_id partition, bool quiesced) noexcept { quiesced_[partition].store(quiesced); }
  // Writer: this state answers reads of the partition from now on; null: none does.
  CONFMAN_DECL void serve(partition_id partition, std::shared_ptr<map_reader> map);
  // Writer: the host is ready, so reads have to stay local from now on wherever is_fully_replicated() holds.
  // Returns false while a replica of such a cluster is behind floors that were raised earlier.
  [[nodiscard]] CONFMAN_DECL bool keep_reads_local();
  // Writer: whether take_unread() has anything to wait for.
  [[nodiscard]] bool retiring() const noexcept { return !retired_.empty(); }
  // Writer: the states that have left, and that get() doesn't read any more.
  [[nodiscard]] CONFMAN_DECL std::vector<std::shared_ptr<map_reader>> take_unread();

 private:
  struct leaving {
    void operator()(reader_slot* slot) const noexcept { epoch_domain::leave(slot); }
  };

  [[nodiscard]] bool get_from(partition_id partition, std::string_view key, std::uint64_t hash,
                              std::optional<map_entry>& found) const;

  epoch_domain epochs_;
  mutable read_floors floors_;
  mutable read_hints hints_;
  std::array<std::atomic<bool>, max_partitions> quiesced_{};
  std::atomic<std::uint32_t> count_{0};
  std::atomic<std::uint64_t> timeline_{0};  // It is stored before count_.
  // Each is the domain of a map in kept_. Going through the map would cost a read another cache miss.
  std::array<std::atomic<const epoch_domain*>, max_partitions> readable_{};
  std::vector<std::pair<std::uint64_t, std::shared_ptr<map_reader>>>
      retired_;               // with the epoch that ended it
  mutable std::mutex mutex_;  // guards everything below
  std::array<std::shared_ptr<map_reader>, max_partitions> kept_;
  bool keeps_reads_local_ = false;
  std::shared_ptr<const shard_map> shards_ = std::make_shared<const shard_map>();
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/routing/impl/replica_table.ipp"
#endif
