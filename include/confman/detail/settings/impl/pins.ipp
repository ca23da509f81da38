#pragma once

#include <algorithm>
#include <mutex>
#include <new>
#include <utility>

#include "confman/detail/platform/host_sanitizer.hpp"
#include "confman/detail/platform/lost_threads.hpp"
#include "confman/detail/platform/thread_object.hpp"
#include "confman/detail/settings/library_copy.hpp"
#include "confman/detail/settings/pins.hpp"

namespace confman::detail {

// The slots of all threads and the values that wait for them. Never destroyed: threads may read until the
// process has ended. One for the program and its plugins, however they are compiled, since a thread's slots
// are the same in all of them: whoever frees a value must see every slot.
struct pin_domain {
  std::mutex mutex;  // guards what follows, but for what the slots show
  pin_slots* all = nullptr;
  pinnable* waiting = nullptr;

  [[nodiscard, CONFMAN_SHARED]] static pin_domain& get() {
    if (const library_copy* const program = program_copy()) return program->pins();
    static pin_domain* const instance = [] {
      auto* const made = new pin_domain;
      call_around_forks([] { get().mutex.lock(); }, [] { get().mutex.unlock(); },
                        [] { get().mutex.unlock(); });
      return made;
    }();
    return *instance;
  }

  alignas(128) asymmetric_fence fence;  // every read loads it, so it shares no cache line with the mutex

  [[nodiscard]] bool is_read(const pinnable* value) const noexcept {
    if (value->holds_.load(std::memory_order_acquire) != 0) return true;
    note_acquire(&value->holds_);
    for (const pin_slots* s = all; s != nullptr; s = s->next)
      for (const pin_slot& slot : s->slots) {
        if (slot.load(std::memory_order_seq_cst) == value) return true;
        note_acquire(&slot);
      }
    return false;
  }

  // A value that `from` points to and that can't be retired meanwhile, counted.
  [[nodiscard]] const pinnable* hold(const pin_slot& from) noexcept {
    const std::lock_guard lock(mutex);
    const pinnable* const value = from.load(std::memory_order_seq_cst);
    note_acquire(&from);
    const_cast<pinnable*>(value)->holds_.fetch_add(1, std::memory_order_relaxed);
    return value;
  }
  static void release(const pinnable* value) noexcept {
    note_release(&value->holds_);
    const_cast<pinnable*>(value)->holds_.fetch_sub(1, std::memory_order_release);
  }

  void retire(std::shared_ptr<const pinnable> old) noexcept {
    pinnable* unused = nullptr;
    {
      const std::lock_guard lock(mutex);
      auto* const value = const_cast<pinnable*>(old.get());
      value->retired_ = std::move(old);
      value->next_ = waiting;
      waiting = value;
      fence.synchronize();
      for (pinnable** at = &waiting; *at != nullptr;) {
        pinnable* const one = *at;
        if (is_read(one)) {
          at = &one->next_;
          continue;
        }
        *at = one->next_;
        one->next_ = unused;
        unused = one;
      }
    }
    while (unused != nullptr) {  // without the lock: the user's destructors run here
      pinnable* const next = unused->next_;
      const std::shared_ptr<const pinnable> last = std::move(unused->retired_);
      unused = next;
    }
  }

  // Slots that no running thread has; null without memory.
  [[nodiscard]] pin_slots* take_slots() noexcept {
    const std::lock_guard lock(mutex);
    for (pin_slots* s = all; s != nullptr; s = s->next)
      if (!s->taken.exchange(true, std::memory_order_acquire)) return s;
    auto* const fresh = new (std::nothrow) pin_slots;
    if (fresh == nullptr) return nullptr;
    fresh->taken.store(true, std::memory_order_relaxed);
    fresh->fence = &fence;
    fresh->next = all;
    return all = fresh;
  }
};

// Gives the thread's slots back when it ends. What another thread still reads through one of them stays.
class [[CONFMAN_SHARED]] end_of_pins {
 public:
  end_of_pins() = default;
  end_of_pins(const end_of_pins&) = delete;
  end_of_pins& operator=(const end_of_pins&) = delete;
  ~end_of_pins() {
    ended = true;
    pins_of_this_thread = nullptr;
    if (slots != nullptr) slots->taken.store(false, std::memory_order_release);
  }

  static inline thread_local constinit bool ended = false;
  pin_slots* slots = nullptr;
};

CONFMAN_DECL pinned_value pin_elsewhere(const pin_slot& from) noexcept {
  pin_domain& domain = pin_domain::get();
  pin_slots* mine = nullptr;
  if (end_of_pins* const at_end = end_of_pins::ended ? nullptr : object_of_this_thread<end_of_pins>()) {
    if (at_end->slots == nullptr) at_end->slots = domain.take_slots();
    pins_of_this_thread = mine = at_end->slots;
  }
  for (std::size_t i = 0; mine != nullptr && i < pin_slots::count; ++i) {
    pin_slot& slot = mine->slots[i];
    if (slot.load(std::memory_order_acquire) != nullptr) continue;
    for (;;) {
      const pinnable* const value = from.load(std::memory_order_acquire);
      slot.store(value, std::memory_order_seq_cst);
      if (from.load(std::memory_order_seq_cst) != value) continue;
      note_acquire(&from);
      return {value, &slot};
    }
  }
  return {domain.hold(from), nullptr};
}

CONFMAN_DECL void keep_pins_in_forks() {
  (void)pin_domain::get();
}

CONFMAN_DECL void unpin_counted(const pinnable* value) noexcept {
  pin_domain::release(value);
}

CONFMAN_DECL void retire(std::shared_ptr<const pinnable> old) noexcept {
  pin_domain::get().retire(std::move(old));
}

CONFMAN_DECL replaced_values::~replaced_values() {
  while (oldest_ != nullptr) retire_oldest();
}

CONFMAN_DECL void replaced_values::add(std::shared_ptr<const pinnable> old) noexcept {
  if (!is_exposed_.load(std::memory_order_seq_cst)) return retire(std::move(old));
  auto* const value = const_cast<pinnable*>(old.get());
  value->retired_ = std::move(old);
  (oldest_ != nullptr ? newest_->next_ : oldest_) = value;
  newest_ = value;
  bytes_ += std::max(value->text_bytes, least_bytes_of_value);
  while (bytes_ > max_bytes && oldest_ != newest_) retire_oldest();
}

CONFMAN_DECL void replaced_values::retire_oldest() noexcept {
  pinnable* const value = std::exchange(oldest_, oldest_->next_);
  bytes_ -= std::max(value->text_bytes, least_bytes_of_value);
  retire(std::move(value->retired_));
}

}  // namespace confman::detail
