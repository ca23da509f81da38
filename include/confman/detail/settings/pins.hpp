// Hazard pointers let threads read a value in place while it is replaced. Each reading thread announces the
// value that it uses, and the replacing thread frees the old value once no thread uses it.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "confman/config.hpp"
#include "confman/detail/platform/process_barrier.hpp"
#include "confman/detail/settings/shared.hpp"

namespace confman::detail {

struct [[CONFMAN_SHARED]] pin_domain;

// A value that readers may be looking at.
class pinnable : public std::enable_shared_from_this<pinnable> {
 public:
  virtual ~pinnable() = default;

  std::size_t text_bytes = 0;  // The value was parsed from a text of this size.

 private:
  friend struct pin_domain;
  friend class replaced_values;
  std::atomic<std::uint32_t> holds_{0};      // readers for whom there was no slot
  std::shared_ptr<const pinnable> retired_;  // itself, from retire() until no reader is left
  pinnable* next_ = nullptr;                 // of those retired
};

using pin_slot = std::atomic<const pinnable*>;

// Where a thread says what it reads: an expression may read several values. Any thread may clear a slot,
// since a coroutine may go on elsewhere. Two cache lines: neighbours are fetched in pairs.
struct alignas(128) pin_slots {
  static constexpr std::size_t count = 8;
  pin_slot slots[count]{};
  std::atomic<bool> taken{false};
  pin_slots* next = nullptr;
  const asymmetric_fence* fence = nullptr;  // the one of retire()
};

// Null until the thread's first read. Plain data: no initialisation on access, nothing to destroy.
[[CONFMAN_SHARED]] inline thread_local constinit pin_slots* pins_of_this_thread = nullptr;

// A value that stays while `slot` says so; without a slot it counts its readers.
struct pinned_value {
  const pinnable* value;
  pin_slot* slot;
};

// Where the thread's first slot can't be had at once.
[[nodiscard, CONFMAN_SHARED]] CONFMAN_DECL pinned_value pin_elsewhere(const pin_slot& from) noexcept;
// Has a fork wait until no other thread frees values. Whoever registers such handlers for a lock that is held
// during retire() calls this before: the last ones registered are the first ones called.
CONFMAN_DECL void keep_pins_in_forks();
CONFMAN_DECL void unpin_counted(const pinnable* value) noexcept;

// Frees `old` when nobody reads it in place any more. Precondition: what pointed to it points elsewhere, by a
// sequentially consistent store.
CONFMAN_DECL void retire(std::shared_ptr<const pinnable> old) noexcept;

[[nodiscard]] inline pinned_value pin_now(const pin_slot& from) noexcept {
  if (pin_slots* const mine = pins_of_this_thread; mine != nullptr) [[likely]] {
    pin_slot& slot = mine->slots[0];
    if (slot.load(std::memory_order_acquire) == nullptr) [[likely]] {
      const pinnable* const value = from.load(std::memory_order_acquire);
      // Either this thread sees what has replaced the value, or retire() sees the slot.
      mine->fence->announce(slot, value);
      if (from.load(std::memory_order_seq_cst) == value) [[likely]]
        return {value, &slot};
      slot.store(nullptr, std::memory_order_release);
    }
  }
  return pin_elsewhere(from);
}

// Keeps what `from` points to readable while it lives.
class pin {
 public:
  explicit pin(const pin_slot& from) noexcept : own_(pin_now(from)) {}
  pin(const pin&) = delete;
  pin& operator=(const pin&) = delete;
  ~pin() {
    if (own_.slot != nullptr) [[likely]]
      own_.slot->store(nullptr, std::memory_order_release);
    else
      unpin_counted(own_.value);
  }
  [[nodiscard]] const pinnable* get() const noexcept { return own_.value; }

 private:
  const pinned_value own_;
};

// A reference from `setting->` easily outlives its pin, as in a range-based for loop before C++23. Such a
// setting therefore keeps the values that changes have replaced, up to a limit, and always the latest one.
// Thread safety: any thread may call expose(), and one at a time the other functions.
class replaced_values {
 public:
  static constexpr std::size_t max_bytes = std::size_t{1} << 20, least_bytes_of_value = 1024;

  replaced_values() = default;
  replaced_values(const replaced_values&) = delete;
  replaced_values& operator=(const replaced_values&) = delete;
  CONFMAN_DECL ~replaced_values();

  // Call it before the pin is taken. Either that pin gets the next value, or add() sees the flag.
  void expose() const noexcept {
    if (!is_exposed_.load(std::memory_order_seq_cst)) [[unlikely]]
      is_exposed_.store(true, std::memory_order_seq_cst);
  }
  // Calls retire(), now or later, and has the same precondition.
  CONFMAN_DECL void add(std::shared_ptr<const pinnable> old) noexcept;

 private:
  CONFMAN_DECL void retire_oldest() noexcept;

  mutable std::atomic<bool> is_exposed_{false};
  pinnable *oldest_ = nullptr, *newest_ = nullptr;
  std::size_t bytes_ = 0;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/settings/impl/pins.ipp"
#endif
