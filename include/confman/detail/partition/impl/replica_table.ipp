#pragma once

#include <utility>

#include "confman/detail/map/intents.hpp"
#include "confman/detail/partition/replica_table.hpp"

namespace confman::detail {

CONFMAN_DECL bool replica_table::awaits_commit(const map_view& view, std::string_view key,
                                               std::uint64_t locks) {
  const std::uint64_t lock = oldest_lock(root_of(view), key);
  return lock != 0 && lock <= locks;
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
    readable_[partition].store(map.get());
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
