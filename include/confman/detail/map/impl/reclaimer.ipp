#pragma once

#include <algorithm>
#include <iterator>
#include <limits>
#include <utility>

#include "confman/detail/map/reclaimer.hpp"

namespace confman::detail {

CONFMAN_DECL reclaimer::~reclaimer() {
  std::size_t unlimited = std::numeric_limits<std::size_t>::max();
  for (const bag& b : bags_) {
    for (std::size_t i = 0; i < b.count; ++i, waiting_.pop_front())
      free_thing(waiting_.front(), b.generation);
    if (b.old) free_state(b.old);
  }
  for (const trie_ref gone : waiting_) free_thing(gone, generation());
  for (const pinned& p : pinned_) {
    for (const trie_ref gone : p.held) free_thing(gone, p.state->generation);
    free_state(p.state);
  }
  for (abandoned& tree : abandoned_)
    while (tree.root) free_tree(tree, unlimited);
}

CONFMAN_DECL trie_node_pool& reclaimer::pool_of(std::uint64_t generation) noexcept {
  auto at = pools_.end() - 1;
  while (at->generation != generation) --at;
  return *at->pool;
}

CONFMAN_DECL std::size_t reclaimer::blocks_in_use() const noexcept {
  std::size_t blocks = 0;
  for (const generation_pool& p : pools_) blocks += p.pool->blocks_in_use();
  return blocks;
}

CONFMAN_DECL std::size_t reclaimer::bytes_in_use() const noexcept {
  std::size_t bytes = 0;
  for (const generation_pool& p : pools_) bytes += p.pool->bytes_in_use();
  return bytes;
}

CONFMAN_DECL void reclaimer::replaced(const published_state* old, std::uint64_t epoch,
                                      std::unique_ptr<trie_node_pool> pool) {
  CONFMAN_ASSERT(waiting_.size() == bagged_, "a state is replaced between batches");
  abandoned tree{old->generation, epoch, old->root, old->system_root(), old->count, {}};
  if (old->system) tree.records += old->system->count;
  if (!tree.root) std::swap(tree.root, tree.system_root);
  abandoned_.push_back(std::move(tree));
  superseded(old, epoch);
  const std::uint64_t next = generation() + 1;
  pools_.push_back({next, std::move(pool)});
}

CONFMAN_DECL void reclaimer::superseded(const published_state* old, std::uint64_t epoch) {
  bags_.push_back({epoch, waiting_.size() - bagged_, old, old->generation});
  bagged_ = waiting_.size();
}

CONFMAN_DECL void reclaimer::prefetch_next() noexcept {
  if (!waiting_.empty()) prefetch(&waiting_.back());
  if (!bags_.empty()) prefetch(&bags_.back(), 2);
  pool().prefetch_free(sizeof(published_state));
}

CONFMAN_DECL std::size_t reclaimer::backlog() const noexcept {
  std::size_t held = held_;
  for (const abandoned& tree : abandoned_) held += static_cast<std::size_t>(tree.records);
  return waiting_.size() + held;
}

CONFMAN_DECL std::size_t reclaimer::collect(std::size_t max_work) {
  std::size_t work = max_work;
  std::size_t freed = collect_waiting(work);  // first, because it grows while the map is written
  freed += collect_pinned(work);
  return freed + collect_abandoned(work);
}

CONFMAN_DECL std::size_t reclaimer::collect_abandoned(std::size_t& work) {
  std::size_t freed = 0;
  while (!abandoned_.empty() && work != 0) {
    abandoned& tree = abandoned_.front();
    // As long as the bag of its last version waits, guards may read it, or a snapshot may be made.
    if (!bags_.empty() && bags_.front().epoch <= tree.epoch) break;
    if (!pinned_.empty() && pinned_.front().state->generation <= tree.generation) break;
    freed += free_tree(tree, work);
    if (tree.root) continue;
    CONFMAN_ASSERT(pools_.front().generation == tree.generation && pools_.front().pool->blocks_in_use() == 0,
                   "a replaced state leaves nothing in its pool");
    empty_pools_.push_back(std::move(pools_.front().pool));
    pools_.erase(pools_.begin());
    abandoned_.pop_front();
  }
  return freed;
}

// Depth first; a node goes after its children.
CONFMAN_DECL std::size_t reclaimer::free_tree(abandoned& tree, std::size_t& work) {
  const std::size_t before = work;
  if (tree.root && tree.path.empty()) {
    if (tree.root.is_record()) {
      free_thing(tree.root, tree.generation);
      --tree.records;
      --work;
    } else {
      tree.path.push_back({tree.root.as_node(), 0});
    }
  }
  while (!tree.path.empty() && work != 0) {
    abandoned::step& top = tree.path.back();
    if (top.place == top.node->count()) {
      free_thing(trie_ref(top.node), tree.generation);
      tree.path.pop_back();
      --work;
    } else if (const trie_ref next = top.node->child(top.place++); next.is_record()) {
      free_thing(next, tree.generation);
      --tree.records;
      --work;
    } else {
      tree.path.push_back({next.as_node(), 0});
    }
  }
  if (tree.path.empty()) tree.root = std::exchange(tree.system_root, trie_ref{});
  return before - work;
}

// Gives what released pins held to the next older one that needs it.
CONFMAN_DECL std::size_t reclaimer::collect_pinned(std::size_t& work) {
  std::size_t freed = 0;
  // The oldest first: who keeps the last so many versions lets go of them in this order.
  while (!pinned_.empty() && work != 0 && is_released(pinned_.front()))
    if (!give_up(pinned_.begin(), work, freed)) return freed;
  // Then the others in turn. Looking at one costs a cache miss, so a call passes few that are still held.
  std::size_t passes = std::max<std::size_t>(work / 64, 64);
  for (std::size_t looks = pinned_.size(); looks != 0 && work != 0 && passes != 0; --looks) {
    if (next_pin_ == pinned_.end()) next_pin_ = pinned_.begin();
    if (is_released(*next_pin_)) {
      if (!give_up(next_pin_, work, freed)) break;
    } else {
      ++next_pin_;
      --passes;
      --work;
    }
  }
  return freed;
}

// Precondition: `p` was released. False if there is more to do than `work` allows.
CONFMAN_DECL bool reclaimer::give_up(pinned_list::iterator p, std::size_t& work, std::size_t& freed) {
  for (; !p->held.empty() && work != 0; --work) {
    const trie_ref gone = p->held.back();
    p->held.pop_back();
    --held_;
    if (!keep_or_free(gone, p, p->state->generation)) ++freed;
  }
  if (work == 0) return false;
  --work;
  ++freed;
  free_state(p->state);
  if (next_pin_ == p) ++next_pin_;
  pinned_.erase(p);
  return true;
}

CONFMAN_DECL std::size_t reclaimer::collect_waiting(std::size_t& work) {
  if (bags_.empty() || work == 0) return 0;
  if (bags_.front().epoch > safe_epoch_) safe_epoch_ = epochs_.oldest_reader();
  std::size_t freed = 0;
  while (!bags_.empty() && bags_.front().epoch <= safe_epoch_ && work != 0) {
    if (constexpr std::size_t ahead = 4; bags_.size() > ahead) prefetch(bags_[ahead].old, 3);
    bag& b = bags_.front();
    --work;
    // No guard can take a pin on this version any more, so whether it is pinned is now settled.
    if (const published_state* const old = std::exchange(b.old, nullptr)) {
      if (old->pins.load(std::memory_order_acquire) != 0)
        pinned_.push_back({old, {}});
      else
        free_state(old);
    }
    for (; b.count != 0 && work != 0; --b.count, --bagged_, --work) {
      if (constexpr std::size_t ahead = 16; waiting_.size() > ahead) {
        const trie_ref soon = waiting_[ahead];
        const void* const at = soon.is_record() ? static_cast<const void*>(soon.as_record()) : soon.as_node();
        prefetch(at, soon.is_record() ? 2 : 1);
      }
      const trie_ref gone = waiting_.front();
      waiting_.pop_front();
      if (!keep_or_free(gone, pinned_.end(), b.generation)) ++freed;
    }
    if (b.count == 0) bags_.pop_front();
  }
  return freed;
}

// Of the pinned versions before `younger`, the youngest decides: if it doesn't contain the thing, no older
// one does, because the thing was made later. Whether it is still held is asked when its turn comes: to look
// for one that is, each thing would pass all that were released together. Versions of an earlier generation
// contain nothing of this one.
CONFMAN_DECL bool reclaimer::keep_or_free(trie_ref gone, pinned_list::iterator younger,
                                          std::uint64_t generation) {
  ++steps_;
  if (younger != pinned_.begin()) {
    pinned& p = *std::prev(younger);
    const bool contained = gone.is_record() ? gone.as_record()->modify_revision() <= p.state->revision()
                                            : gone.as_node()->edit() <= p.state->epoch;
    if (p.state->generation == generation && contained) {
      p.held.push_back(gone);
      ++held_;
      return true;
    }
  }
  free_thing(gone, generation);
  return false;
}

CONFMAN_DECL void reclaimer::free_thing(trie_ref gone, std::uint64_t generation) noexcept {
  if (gone.is_record()) {
    ++records_released_;
    records_.release(gone.as_record());
  } else {
    pool_of(generation).free(gone.as_node(), gone.as_node()->allocated_bytes());
  }
}

CONFMAN_DECL void reclaimer::free_state(const published_state* state) noexcept {
  trie_node_pool& pool = pool_of(state->generation);
  state->~published_state();
  pool.free(const_cast<published_state*>(state), sizeof(published_state));
}

}  // namespace confman::detail
