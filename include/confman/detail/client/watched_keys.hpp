// Keeps the keys of a client's across_snapshots watch, to derive the erases that no member remembers.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/map/change.hpp"
#include "confman/detail/client/watch_position.hpp"

namespace confman::detail {

// A member that no longer knows the state from which a watch resumes sends all keys (`anew`). The consumer of
// an across_snapshots watch expects a difference, so the client computes it from this copy. It does no I/O.
class watched_keys {
 public:
  // The copy drops its values above `max_with_values` bytes, and its keys above `max_bytes`.
  explicit watched_keys(std::size_t max_bytes, std::size_t max_with_values = std::size_t{16} << 20) noexcept
      : max_bytes_(max_bytes), max_with_values_(std::min(max_with_values, max_bytes)) {}

  [[nodiscard]] bool keeps_values() const noexcept { return keeps_values_; }
  [[nodiscard]] bool keeps_keys() const noexcept { return keeps_keys_; }
  // Returns the key after which an interrupted listing continues.
  [[nodiscard]] std::string last_key() const {
    return entries_.empty() ? std::string() : std::string(entries_.rbegin()->key());
  }

  // Adds a page of the initial listing. The watch begins after the revision of the first page.
  void add_page(const std::vector<map_entry>& page, std::uint64_t revision) {
    if (!std::exchange(listed_, true)) through_ = revision;
    // A page of another revision lacks the keys that were erased in between. The watch has to report those.
    if (revision != through_) complete_from_ = std::max({complete_from_, revision, through_ + 1});
    for (const map_entry& entry : page) put(entry);
  }

  // Applies the watch's next batch, and turns one with `anew` into a difference, which may be empty. If the
  // copy is incomplete, such a batch becomes the error compacted.
  void follow(watch_batch& batch) {
    if (batch.anew) batch = keeps_keys_ && through_ >= complete_from_ ? difference_to(batch) : gap_to(batch);
    for (const change& c : batch.changes) c.kind == change_kind::put ? put(c.entry) : erase(c.key());
    passed(batch.through);
  }
  // Notes that the watch has delivered every change up to this revision.
  void passed(std::uint64_t revision) noexcept {
    through_ = revision;
    if (through_ >= complete_from_) complete_from_ = 0;  // a new cluster may start at a lower revision
  }

 private:
  struct by_key {
    using is_transparent = void;
    static std::string_view key(const map_entry& entry) noexcept { return entry.key(); }
    static std::string_view key(std::string_view text) noexcept { return text; }
    bool operator()(const auto& a, const auto& b) const noexcept { return key(a) < key(b); }
  };

  [[nodiscard]] static std::size_t bytes_of(const map_entry& entry) noexcept {
    return client_bytes(entry) + 4 * sizeof(void*);  // the set's node has links, too
  }
  [[nodiscard]] static map_entry without_value(const map_entry& e) {
    const record::origin from{e->create_revision(), e->at(), e->key_version(), e->timestamp(),
                              e->author(),          nullptr, e->owner()};
    return map_entry::adopt(record::create(e.key(), "", from, 1));
  }
  // The revision alone is not enough, because a new or restored cluster uses revisions again.
  [[nodiscard]] bool same_write(const map_entry& kept, const map_entry& now) const noexcept {
    return kept->at() == now->at() && kept->timestamp() == now->timestamp() &&
           (!keeps_values_ || kept.value() == now.value());
  }

  void erase(std::string_view key) {
    const auto found = entries_.find(key);
    if (found == entries_.end()) return;
    bytes_ -= bytes_of(*found);
    entries_.erase(found);
  }
  void put(const map_entry& entry) {
    if (!keeps_keys_) return;
    erase(entry.key());
    bytes_ += bytes_of(*entries_.insert(keeps_values_ ? entry : without_value(entry)).first);
    if (keeps_values_ && bytes_ > max_with_values_) {
      keeps_values_ = false;
      bytes_ = 0;
      for (const map_entry& each : std::exchange(entries_, {})) put(each);
    } else if (bytes_ > max_bytes_) {
      keeps_keys_ = false;
      entries_.clear();
    }
  }

  // Precondition: `all` has its keys in order, as every difference does.
  [[nodiscard]] watch_batch difference_to(const watch_batch& all) const {
    version at{term_t(), log_index(all.through)};
    for (const change& c : all.changes) at.term = std::max(at.term, c.at.term);
    watch_batch made;
    auto kept = entries_.begin();
    for (const change& c : all.changes) {
      for (; kept != entries_.end() && kept->key() < c.key(); ++kept)
        made.changes.push_back({change_kind::erase, at, *kept});
      const bool known = kept != entries_.end() && kept->key() == c.key();
      if (!known || !same_write(*kept, c.entry)) made.changes.push_back(c);
      if (known) ++kept;
    }
    for (; kept != entries_.end(); ++kept) made.changes.push_back({change_kind::erase, at, *kept});
    made.first = made.last = made.through = all.through;
    made.more = all.more;
    made.from_snapshot = true;
    return made;
  }
  [[nodiscard]] watch_batch gap_to(const watch_batch& all) const {
    watch_batch made;
    made.through = through_;
    made.restart_at = all.through;
    made.error = {errc::compacted,
                  "the watch can't resume: the missed changes are no longer in the history, and the client "
                  "can't tell which keys were erased. To recover, read the keys again, then start a new "
                  "watch after the revision that the read returns"};
    return made;
  }

  const std::size_t max_bytes_, max_with_values_;
  std::set<map_entry, by_key> entries_;
  std::size_t bytes_ = 0;
  std::uint64_t through_ = 0;
  std::uint64_t complete_from_ = 0;  // the copy may lack keys until the watch has reached this revision
  bool listed_ = false;
  bool keeps_values_ = true;
  bool keeps_keys_ = true;
};

}  // namespace confman::detail
