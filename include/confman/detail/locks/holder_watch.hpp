// A holder_watch turns the changes of a lock's queue into the changes of its holder.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/map/change.hpp"
#include "confman/api/map/record.hpp"
#include "confman/api/map/watch_options.hpp"
#include "confman/detail/map/lock_queue.hpp"

namespace confman::detail {

// This is the callback of a watch. It keeps a copy of the queue.
template <class OnChange>
class holder_watch {
 public:
  holder_watch(std::string_view lock, OnChange on_change)
      : prefix_(std::string(lock) + "/"), on_change_(std::move(on_change)) {}

  [[nodiscard]] const std::string& prefix() const noexcept { return prefix_; }
  // Reports the holder among `entries`, which are the keys below prefix() at `revision`. Returns the options
  // of the watch that continues from there.
  [[nodiscard]] watch_options begin(const std::vector<map_entry>& entries, std::uint64_t revision) {
    for (const map_entry& entry : entries) put(entry);
    tell(true);
    return {.prefixes = {prefix_}, .after = revision};
  }

  void operator()(const change_batch& batch) {
    if (batch.anew) {
      queue_.clear();
      created_.clear();
    }
    for (const change& c : batch.changes) c.kind == change_kind::put ? put(c.entry) : erase(c.key());
    // The queue is incomplete while a resync or a diff continues.
    if (batch.through != 0 && !(batch.from_snapshot && batch.more)) tell(false);
  }

 private:
  void put(const map_entry& entry) {
    erase(entry.key());
    if (entry.owner() == 0 || !is_place(entry.key().substr(prefix_.size()), entry.owner())) return;
    created_.emplace(entry.key(), entry.create_revision());
    queue_.emplace(entry.create_revision(), entry);
  }
  void erase(std::string_view key) {
    const auto found = created_.find(key);
    if (found == created_.end()) return;
    queue_.erase(found->second);
    created_.erase(found);
  }
  void tell(bool always) {
    const std::optional<map_entry> first =
        queue_.empty() ? std::nullopt : std::optional(queue_.begin()->second);
    const std::uint64_t revision = first ? first->create_revision() : 0;
    if (std::exchange(told_, revision) != revision || always) on_change_(first);
  }

  std::string prefix_;
  OnChange on_change_;
  std::map<std::uint64_t, map_entry> queue_;  // The key is the revision that created the place.
  std::map<std::string, std::uint64_t, std::less<>> created_;
  std::uint64_t told_ = 0;
};

}  // namespace confman::detail
