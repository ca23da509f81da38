#pragma once

#include <utility>

#include "confman/detail/async/latch.hpp"
#include "confman/detail/async/longest_wait.hpp"

namespace confman::detail {

CONFMAN_DECL latch::latch() noexcept {
  // Latches that are created 32,768 apart share a bit. A thread then wakes spuriously and sleeps again.
  static std::atomic<std::uint32_t> made{0};
  const std::uint32_t number = made.fetch_add(1, std::memory_order_relaxed);
  futex_ = &futex::numbered(number / 32 % futex::count);
  bit_ = std::uint32_t{1} << number % 32;
}

CONFMAN_DECL void latch::open() noexcept {
  futex& place = *futex_;
  const std::uint32_t bit = bit_;
  open_.store(true, std::memory_order_release);  // The waiter may now destroy this object.
  if (wake_batch* const batch = wake_batch::current()) return batch->add(place, bit);
  wake_batch().add(place, bit);
}

CONFMAN_DECL bool latch::wait_for(std::chrono::milliseconds limit) const noexcept {
  if (limit.count() <= 0) return open_.load(std::memory_order_acquire);
  const auto end = std::chrono::steady_clock::now() + (limit < longest_wait ? limit : longest_wait);
  for (;;) {
    // The order matters: if the latch opens after look(), the futex has changed, so sleep() returns.
    const std::uint32_t seen = futex_->look(bit_);
    if (open_.load(std::memory_order_acquire)) return true;
    if (!futex_->sleep(bit_, seen, end)) return open_.load(std::memory_order_acquire);
  }
}

CONFMAN_DECL void latch::wait() const noexcept {
  while (!wait_for(std::chrono::hours(24))) {
  }
}

CONFMAN_DECL wake_batch::wake_batch() noexcept : outer_(std::exchange(current(), this)) {}

CONFMAN_DECL wake_batch::~wake_batch() {
  current() = outer_;
  wake();
}

CONFMAN_DECL wake_batch*& wake_batch::current() noexcept {
  thread_local wake_batch* innermost = nullptr;
  return innermost;
}

CONFMAN_DECL void wake_batch::add(futex& place, std::uint32_t bit) noexcept {
  for (std::size_t i = 0; i < size_; ++i)
    if (places_[i].first == &place) return void(places_[i].second |= bit);
  if (size_ == places_.size()) wake();
  places_[size_++] = {&place, bit};
}

CONFMAN_DECL void wake_batch::wake() noexcept {
  for (std::size_t i = 0; i < size_; ++i) places_[i].first->wake(places_[i].second);
  size_ = 0;
}

}  // namespace confman::detail
