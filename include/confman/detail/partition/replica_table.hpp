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
#include "confman/detail/partition/read_floors.hpp"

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
  [[nodiscard]] bool get(std::string_view key, std::optional<map_entry>& found) const {
    const std::uint32_t count = partitions();
    if (count == 0) return false;
    const std::unique_ptr<reader_slot, leaving> inside(epochs_.enter());
    const partition_id partition = partition_of(key, count);
    const map_reader* const map = readable_[partition].load();
    if (map == nullptr) return false;
    // The floors are loaded after the replica, because its predecessor raises them. They are loaded before
    // the view, because a concurrent write raises them above a view that is new enough for this read.
    const std::uint64_t locks = floors_.locks(partition), floor = floors_.revision(partition);
    const read_guard view = map->read();
    // The floor doesn't cover what a replica applies after it has stopped serving.
    if (readable_[partition].load() != map || view.revision() < floor) return false;
    if (locks != 0 && awaits_commit(view, key, locks)) return false;
    found = view.get(key);
    return true;
  }
  [[nodiscard]] bool serves(partition_id partition) const noexcept {
    return partition < partitions() && readable_[partition].load() != nullptr;
  }
  // Returns whether the local replica is quiesced, which implies that it has all of its leader's entries.
  [[nodiscard]] bool quiesced(partition_id partition) const noexcept { return quiesced_[partition].load(); }
  // The router and the watches raise these.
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

  [[nodiscard]] CONFMAN_DECL static bool awaits_commit(const map_view& view, std::string_view key,
                                                       std::uint64_t locks);

  epoch_domain epochs_;
  mutable read_floors floors_;
  std::array<std::atomic<bool>, max_partitions> quiesced_{};
  std::atomic<std::uint32_t> count_{0};
  std::atomic<std::uint64_t> timeline_{0};  // It is stored before count_.
  std::array<std::atomic<const map_reader*>, max_partitions> readable_{};
  std::vector<std::pair<std::uint64_t, std::shared_ptr<map_reader>>>
      retired_;               // with the epoch that ended it
  mutable std::mutex mutex_;  // guards everything below
  std::array<std::shared_ptr<map_reader>, max_partitions> kept_;
  bool keeps_reads_local_ = false;
  std::shared_ptr<const shard_map> shards_ = std::make_shared<const shard_map>();
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/impl/replica_table.ipp"
#endif
