#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>

#include "confman/detail/map/clear_batch.hpp"
#include "confman/detail/map/content_hash.hpp"
#include "confman/detail/map/map_history.hpp"
#include "confman/detail/map/record_cache.hpp"
#include "confman/detail/map/trie_editor.hpp"
#include "confman/detail/map/trie_node_pool.hpp"
#include "confman/detail/platform/prefetch.hpp"

namespace confman::detail {

// An earlier version, made by undoing changes on a later one. It has nodes of its own where the two differ,
// and shares the others; the later version and the list of changes keep what it refers to.
class past_version {
 public:
  past_version(map_snapshot later, map_history::part changes, std::uint64_t revision)
      : later_(std::move(later)), changes_(std::move(changes)) {
    const published_state& from = *later_.state_;
    state_.count = from.count;
    state_.state_hash = from.state_hash;
    state_.bytes = from.bytes;
    state_.at = {changes_.floor.term, log_index(revision)};
    const not_ours ignored;
    trie_editor<const not_ours> tree(pool_, ignored);
    tree.replace(pool_, from.root, 0);
    tree.begin_edit(own_edit);
    changes_.newest_first([&](const replacement& r) {
      if (r.at.index > from.at.index) return true;
      if (r.at.index.value() <= revision) return state_.at.term = r.at.term, false;
      if (r.changes_key()) undo(tree, r);
      return true;
    });
    state_.root = tree.root();
    state_.bytes +=
        2 * tree.node_bytes();  // of the difference, which may be negative: as map_state counts it
  }
  past_version(const past_version&) = delete;
  past_version& operator=(const past_version&) = delete;
  ~past_version() {
#if defined(CONFMAN_NODE_POOL_BYPASSED)
    std::vector<trie_ref> left{state_.root};
    while (!left.empty()) {
      const trie_ref at = left.back();
      left.pop_back();
      if (!at || at.is_record() || at.as_node()->edit() != own_edit) continue;
      for (unsigned i = 0; i < at.as_node()->count(); ++i) left.push_back(at.as_node()->child(i));
      pool_.free(at.as_node(), at.as_node()->allocated_bytes());
    }
#endif
  }

  [[nodiscard]] const published_state* state() const noexcept {
    return &state_;
  }

 private:
  // The nodes of published versions belong to the map's writer.
  struct not_ours {
    void retire(trie_ref) const noexcept {}
  };
  // No published node has it: that would take 2^48 publications.
  static constexpr std::uint64_t own_edit = (std::uint64_t{1} << 48) - 1;

  void undo(trie_editor<const not_ours>& tree, const replacement& r) {
    const record* const there = tree.seek(r.key());
    CONFMAN_ASSERT(there == (r.erases() ? nullptr : &*r.after), "the history has every change of the map");
    if (there) {
      --state_.count;
      state_.state_hash -= there->content_hash();
      state_.bytes -= there->heap_bytes();
    }
    if (!r.before) return tree.erase();
    tree.put(&*r.before);
    ++state_.count;
    state_.state_hash += r.before->content_hash();
    state_.bytes += r.before->heap_bytes();
  }

  map_snapshot later_;
  map_history::part changes_;
  trie_node_pool pool_;
  published_state state_;
};

CONFMAN_DECL failure no_history(const std::string& what) {
  return {errc::compacted,
          what + worded(" is not available: this member keeps no history; set its [[options.history_bytes]] "
                        "(for example, to 16777216) and restart the member")};
}

CONFMAN_DECL void map_history::stage(version at, const record* before, const record& after) {
  if (max_bytes_ == 0) return;
  staged_.push_back({at, hash_content(0, (before ? *before : after).key()),
                     before ? map_entry(*before) : map_entry(), map_entry(after)});
}

CONFMAN_DECL void map_history::announce() {
  if (staged_.empty()) return;
  std::vector<portion> dropped;  // destroyed without the lock
  {
    const std::lock_guard lock(mutex_);
    for (replacement& one : staged_) add(std::move(one));
    while (bytes_ > max_bytes_) drop_oldest(dropped);
    portion_count_.store(portions_.size(), std::memory_order_relaxed);
  }
  clear_batch(staged_);
  discard(std::move(dropped));
}

CONFMAN_DECL void map_history::add(replacement&& one) {
  // What is dropped at once is a small part of the whole, where values are large, too.
  if (portions_.empty() || portions_.back().count == portion_size ||
      portions_.back().bytes > max_bytes_ / 16) {
    portions_.push_back({std::make_shared<items>(), 0, sizeof(items)});
    bytes_ += sizeof(items);
  }
  portion& last = portions_.back();
  std::size_t cost = one.before ? one.before->heap_bytes() : 0;
  // The map doesn't have what is known of an erase. All erases of a transaction share it.
  if (one.changes_key() && one.erases() &&
      (last.count == 0 || (*last.all)[last.count - 1].after.operator->() != one.after.operator->()))
    cost += one.after->heap_bytes();
  (*last.all)[last.count++] = std::move(one);
  last.bytes += cost;
  bytes_ += cost;
}

CONFMAN_DECL void map_history::drop_oldest(std::vector<portion>& dropped) {
  portion& oldest = portions_.front();
  floor_ = (*oldest.all)[oldest.count - 1].at;
  oldest_.store(floor_.index.value(), std::memory_order_relaxed);
  bytes_ -= oldest.bytes;
  dropped.push_back(std::move(oldest));
  portions_.pop_front();
}

CONFMAN_DECL void map_history::discard(std::vector<portion>&& dropped) {
  for (portion& p : dropped) {
    if (p.bytes >= record_cache::large_from) {
      discarded_.push_back(std::move(p.all));
      continue;
    }
    // These records have left the processor's cache, so their release would wait for each in turn. `before`
    // is usually freed, which also reads the heap's data behind it.
    for (const replacement& r : *p.all) {
      prefetch(r.before.operator->(), 3);
      prefetch_to_write(r.after.operator->());
    }
  }
}

CONFMAN_DECL void map_history::restart(version at) {
  CONFMAN_ASSERT(staged_.empty(), "a state is replaced between batches");
  const std::lock_guard lock(mutex_);
  for (portion& p : portions_) discarded_.push_back(std::move(p.all));
  portions_.clear();
  bytes_ = 0;
  floor_ = at;
  oldest_.store(at.index.value(), std::memory_order_relaxed);
}

CONFMAN_DECL map_history::part map_history::after(std::uint64_t revision) const {
  part changes;
  {
    const std::lock_guard lock(mutex_);
    changes.floor = floor_;
    if (portions_.empty()) return changes;
  }
  // The writer waits for this lock, too: nothing is allocated under it but by a list that has just grown a
  // lot.
  changes.portions.reserve(static_cast<std::size_t>(portion_count_.load(std::memory_order_relaxed)) + 8);
  const std::lock_guard lock(mutex_);
  changes.floor = floor_;
  for (auto p = portions_.rbegin(); p != portions_.rend(); ++p) {
    changes.portions.push_back(*p);
    if (p->all->front().at.index.value() <= revision) break;
  }
  return changes;
}

CONFMAN_DECL std::uint64_t map_history::oldest(std::uint64_t now) const noexcept {
  return max_bytes_ == 0 ? now : std::min(now, oldest_.load(std::memory_order_relaxed));
}

CONFMAN_DECL result<map_snapshot> map_history::at(map_snapshot now, std::uint64_t revision) const {
  if (revision == now.revision()) return now;
  if (revision > now.revision())
    return failure(
        errc::revision_in_future,
        "revision " + std::to_string(revision) + " is not available yet: this member is at revision " +
            std::to_string(now.revision()) +
            "; wait until it has caught up (a revision is the number that a write returns, not a timestamp)");
  if (max_bytes_ == 0) return no_history("revision " + std::to_string(revision));
  part changes = after(revision);
  if (revision < changes.floor.index.value())
    return failure(errc::compacted,
                   "revision " + std::to_string(revision) +
                       " is no longer available: the history of this member only reaches back to revision " +
                       std::to_string(oldest(now.revision())) +
                       worded("; ask another member, or raise this member's [[options.history_bytes]] to "
                              "keep more history"));
  const map_core* const core = now.core_.get();
  const auto past = std::make_shared<past_version>(std::move(now), std::move(changes), revision);
  return map_snapshot(std::shared_ptr<const map_core>(past, core), past->state());
}

CONFMAN_DECL result<std::vector<difference>> map_history::diff(const map_snapshot& now, std::uint64_t from,
                                                               std::uint64_t to,
                                                               std::string_view prefix) const {
  const part changes = after(from);  // first: what is remembered may go meanwhile
  const result<map_snapshot> older = at(now, from), newer = at(now, to);
  if (!older || !newer) return (older ? newer : older).error();
  std::vector<difference> all = confman::diff(*older, *newer, prefix);
  std::unordered_map<std::string_view, difference*> erased;
  for (difference& d : all)
    if (!d.after) erased.emplace(d.key(), &d);
  changes.newest_first([&](const replacement& r) {
    if (r.at.index.value() <= from || erased.empty()) return false;
    if (r.at.index.value() > to || !r.changes_key() || !r.erases()) return true;
    const auto found = erased.find(r.key());
    if (found == erased.end()) return true;
    found->second->erasure = r.after;
    erased.erase(found);
    return true;
  });
  return all;
}

CONFMAN_DECL std::vector<change> map_history::of(const map_snapshot& now, std::string_view key) const {
  const part changes = after(0);
  const std::uint64_t hash = hash_content(0, key);
  std::vector<change> all;
  std::optional<map_entry> first = now.get(key);  // what the key had before the oldest change found
  changes.newest_first([&](const replacement& r) {
    if (r.at.index <= changes.floor.index) return false;
    if (r.at.index.value() > now.revision() || r.key_hash != hash) return true;
    if (!r.changes_key() || r.key() != key) return true;
    if (r.erases())
      all.push_back({change_kind::erase, r.at, r.before, r.after});
    else
      all.push_back({change_kind::put, r.at, r.after});
    first = r.before ? std::optional(r.before) : std::nullopt;
    return true;
  });
  if (first) all.push_back({change_kind::put, first->at(), *first});
  std::reverse(all.begin(), all.end());
  return all;
}

}  // namespace confman::detail
