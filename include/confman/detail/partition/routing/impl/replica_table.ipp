#pragma once

#include <utility>

#include "confman/detail/map/intents.hpp"
#include "confman/detail/partition/routing/replica_table.hpp"

namespace confman::detail {

#if defined(__GNUC__)
[[gnu::always_inline]]
#endif
inline bool
replica_table::get_from(partition_id partition, std::string_view key, std::uint64_t hash,
                        std::optional<map_entry>& found) const {
  hints_.prefetch_bucket(partition, hash);
  const std::unique_ptr<reader_slot, leaving> inside(epochs_.enter());
  const epoch_domain* const map = readable_[partition].load();
  if (map == nullptr) return false;
  // The floors are loaded after the replica, because its predecessor raises them. They are loaded before
  // the state, because a concurrent write raises them above a state that is new enough for this read.
  const std::uint64_t locks = floors_.locks(partition), floor = floors_.revision(partition);
  const std::unique_ptr<reader_slot, leaving> guard(map->enter());
  const auto& state = *static_cast<const published_state*>(map->load_published());
  // The floor doesn't cover what a replica applies after it has stopped serving.
  if (readable_[partition].load() != map || state.revision() < floor) return false;
  if (const std::uint64_t lock = locks == 0 ? 0 : oldest_lock(state.root, key); lock != 0 && lock <= locks)
    return false;
  hints_.note_index(partition, state.index);
  const record* value = state.index ? state.index.find(key, hash, state.revision()) : nullptr;
  if (value == nullptr) value = find_record(state.root, key);
  if (value != nullptr) found.emplace(*value);
  return true;
}

CONFMAN_DECL bool replica_table::get(std::string_view key, std::optional<map_entry>& found) const {
  const std::uint64_t hash = record_index::hash_of(key);
  const partition_id hint = hints_.partition(hash);
  if (hint != read_hints::none && get_from(hint, key, hash, found) && found) return true;
  const std::uint32_t count = partitions();
  if (count == 0) return false;
  const partition_id partition = partition_of(key, count);
  if (!get_from(partition, key, hash, found)) return false;
  if (found) hints_.note_partition(hash, partition);
  return true;
}

CONFMAN_DECL bool replica_table::try_show(partition_id partition, std::uint64_t revision) const {
  const std::lock_guard lock(mutex_);
  if (keeps_reads_local_ && kept_[partition] && is_fully_replicated(*shards_))
    return revision <= kept_[partition]->revision();
  floors_.raise(partition, revision);
  return true;
}

CONFMAN_DECL bool replica_table::keep_reads_local() {
  const std::lock_guard lock(mutex_);
  keeps_reads_local_ = true;
  if (!is_fully_replicated(*shards_)) return true;
  for (partition_id p = 0; p < partitions(); ++p) {
    if (!kept_[p]) continue;
    const read_guard view = kept_[p]->read();
    const std::uint64_t oldest = floors_.locks(p) == 0 ? 0 : oldest_lock_below(root_of(view), "/");
    if (view.revision() < floors_.revision(p) || (oldest != 0 && oldest <= floors_.locks(p))) return false;
  }
  return true;
}

CONFMAN_DECL std::shared_ptr<map_reader> replica_table::share(partition_id partition) const {
  const std::lock_guard lock(mutex_);
  return partition < kept_.size() ? kept_[partition] : nullptr;
}

CONFMAN_DECL std::shared_ptr<const shard_map> replica_table::shards() const {
  const std::lock_guard lock(mutex_);
  return shards_;
}

CONFMAN_DECL void replica_table::set_shards(const shard_map& shards) {
  auto copy = std::make_shared<const shard_map>(shards);
  const std::lock_guard lock(mutex_);
  shards_.swap(copy);
  timeline_.store(founding_timeline(shards).value());
  count_.store(static_cast<std::uint32_t>(shards.shards.size()), std::memory_order_release);
}

CONFMAN_DECL void replica_table::serve(partition_id partition, std::shared_ptr<map_reader> map) {
  retired_.reserve(retired_.size() + 1);  // an exception further down would free what is being read
  {
    const std::lock_guard lock(mutex_);
    if (kept_[partition]) floors_.raise(partition, kept_[partition]->revision());
    readable_[partition].store(map ? &map->epochs() : nullptr);
    kept_[partition].swap(map);
  }
  if (!map) return;
  epochs_.publish(nullptr, epochs_.current() + 1);
  retired_.emplace_back(epochs_.current(), std::move(map));
}

CONFMAN_DECL std::vector<std::shared_ptr<map_reader>> replica_table::take_unread() {
  std::vector<std::shared_ptr<map_reader>> unread;
  if (retired_.empty()) return unread;
  const std::uint64_t oldest = epochs_.oldest_reader();
  for (auto& [epoch, map] : retired_)
    if (epoch <= oldest) unread.push_back(std::move(map));
  std::erase_if(retired_, [](const auto& each) { return each.second == nullptr; });
  return unread;
}

}  // namespace confman::detail
