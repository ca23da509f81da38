#pragma once

#include <algorithm>
#include <iterator>
#include <limits>
#include <unordered_map>

#include "confman/detail/map/epoch.hpp"
#include "confman/detail/platform/thread_object.hpp"

namespace confman::detail {

CONFMAN_DECL slot_table::~slot_table() {
  for (block* b = first_.next.load(std::memory_order_acquire); b != nullptr;) {
    block* const next = b->next.load(std::memory_order_acquire);
    delete b;
    b = next;
  }
}

CONFMAN_DECL reader_slot* slot_table::acquire() {
  for (block* b = &first_;;) {
    for (reader_slot& slot : b->slots)
      if (!slot.taken.load(std::memory_order_relaxed) &&
          !slot.taken.exchange(true, std::memory_order_acquire))
        return &slot;
    block* next = b->next.load(std::memory_order_seq_cst);
    if (next == nullptr) {
      auto grown = std::make_unique<block>();
      if (b->next.compare_exchange_strong(next, grown.get(), std::memory_order_seq_cst))
        next = grown.release();
    }
    b = next;
  }
}

CONFMAN_DECL std::uint64_t slot_table::oldest() const noexcept {
  std::uint64_t oldest = std::numeric_limits<std::uint64_t>::max();
  for (const block* b = &first_; b != nullptr; b = b->next.load(std::memory_order_seq_cst))
    for (const reader_slot& slot : b->slots)
      if (const std::uint64_t epoch = slot.epoch.load(std::memory_order_seq_cst); epoch != 0)
        oldest = std::min(oldest, epoch);
  return oldest;
}

// Gives the thread's slots back when it ends, and forgets the slots of maps that are gone.
class thread_slots {
 public:
  thread_slots() = default;
  thread_slots(const thread_slots&) = delete;
  thread_slots& operator=(const thread_slots&) = delete;
  ~thread_slots() {
    ended_ = true;
    std::fill(std::begin(slots_of_this_thread), std::end(slots_of_this_thread), remembered_slot{});
    for (auto& [id, h] : held_) give_back(h);
  }

  // Whether this thread is past the destruction of its thread-local objects: then nothing can be remembered.
  [[nodiscard]] static bool ended() noexcept { return ended_; }

  [[nodiscard]] reader_slot* get(std::uint64_t domain, const std::shared_ptr<slot_table>& table) {
    if (const auto known = held_.find(domain); known != held_.end()) return known->second.slot;
    if (held_.size() >= sweep_at_) {
      for (auto it = held_.begin(); it != held_.end();)
        it = it->second.table->closed.load(std::memory_order_relaxed) ? held_.erase(it) : std::next(it);
      // A thread that reads thousands of maps must not look at all of them for each new one.
      sweep_at_ = held_.size() < 64 ? 0 : 2 * held_.size();
    }
    held& fresh = held_[domain];
    fresh.table = table;
    try {
      fresh.slot = table->acquire();
    } catch (...) {
      held_.erase(domain);
      throw;
    }
    return fresh.slot;
  }

 private:
  struct held {
    std::shared_ptr<slot_table> table;
    reader_slot* slot = nullptr;
  };

  // A guard that outlives the thread-local objects (held by another of them) keeps the slot until it leaves.
  static void give_back(held& h) noexcept {
    if (h.slot->depth == 0)
      slot_table::release(h.slot);
    else
      h.slot->transient = true;
  }

  static inline thread_local constinit bool ended_ = false;
  std::unordered_map<std::uint64_t, held> held_;
  std::size_t sweep_at_ = 0;
};

[[nodiscard]] inline std::uint64_t next_domain_id() noexcept {
  static std::atomic<std::uint64_t> last{0};
  // Each DLL that contains the library counts for itself, and may be handed another's map. The counter's page
  // keeps their numbers apart.
  const std::uint64_t first = std::uint64_t{reinterpret_cast<std::uintptr_t>(&last)} >> 12 << 28;
  return first + last.fetch_add(1, std::memory_order_relaxed) + 1;
}

CONFMAN_DECL epoch_domain::epoch_domain() : id_(next_domain_id()), slots_(std::make_shared<slot_table>()) {}

CONFMAN_DECL epoch_domain::~epoch_domain() {
  slots_->closed.store(true, std::memory_order_relaxed);
}

CONFMAN_DECL std::uint64_t epoch_domain::oldest_reader() const noexcept {
  if (!fence_.try_synchronize()) return 0;
  return std::min(slots_->oldest(), current());
}

CONFMAN_DECL reader_slot* epoch_domain::find_slot() const {
  thread_slots* const mine = thread_slots::ended() ? nullptr : object_of_this_thread<thread_slots>();
  if (mine == nullptr) {
    reader_slot* const slot = slots_->acquire();
    slot->transient = true;
    return slot;
  }
  reader_slot* const slot = mine->get(id_, slots_);
  slots_of_this_thread[id_ % remembered_slots] = {id_, slot};
  return slot;
}

}  // namespace confman::detail
