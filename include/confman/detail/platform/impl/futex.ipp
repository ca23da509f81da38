#pragma once

#include <algorithm>
#include <bit>
#include <cerrno>
#include <climits>
#include <condition_variable>
#include <ctime>
#include <new>

#include "confman/detail/platform/futex.hpp"
#include "confman/detail/platform/lost_threads.hpp"
#include "confman/detail/platform/windows.hpp"

#if defined(CONFMAN_FUTEX_OF_LINUX)
#include <sys/syscall.h>
#include <unistd.h>
#elif defined(_MSC_VER)
#pragma comment(lib, "synchronization.lib")
#endif

namespace confman::detail {

#if defined(CONFMAN_FUTEX_OF_LINUX) || defined(CONFMAN_FUTEX_OF_WINDOWS)

CONFMAN_DECL futex& futex::numbered(std::size_t number) noexcept {
  static constinit futex all[count];
  return all[number];
}

#endif

#if defined(CONFMAN_FUTEX_OF_LINUX)

// FUTEX_WAIT_BITSET_PRIVATE and FUTEX_WAKE_BITSET_PRIVATE of futex(2). With musl the kernel's headers are a
// package of their own, often missing.
inline constexpr int futex_wait_for_bits = 128 | 9, futex_wake_bits = 128 | 10;

CONFMAN_DECL std::uint32_t futex::look(std::uint32_t) const noexcept {
  return wakes_.load(std::memory_order_acquire);
}

CONFMAN_DECL bool futex::sleep(std::uint32_t bit, std::uint32_t seen,
                               std::chrono::steady_clock::time_point end) noexcept {
  // The kernel takes a time of CLOCK_MONOTONIC, which is the clock behind steady_clock.
  const auto nanoseconds = std::chrono::nanoseconds(end.time_since_epoch()).count();
  timespec until{};
  until.tv_sec = nanoseconds / 1'000'000'000;
  until.tv_nsec = nanoseconds % 1'000'000'000;
  return ::syscall(SYS_futex, &wakes_, futex_wait_for_bits, seen, &until, nullptr, bit) == 0 ||
         errno != ETIMEDOUT;
}

CONFMAN_DECL void futex::wake(std::uint32_t bits) noexcept {
  wakes_.fetch_add(1, std::memory_order_release);
  ::syscall(SYS_futex, &wakes_, futex_wake_bits, INT_MAX, nullptr, nullptr, bits);
}

#elif defined(CONFMAN_FUTEX_OF_WINDOWS)

CONFMAN_DECL std::uint32_t futex::look(std::uint32_t bit) const noexcept {
  return wakes_[std::countr_zero(bit)].load(std::memory_order_acquire);
}

CONFMAN_DECL bool futex::sleep(std::uint32_t bit, std::uint32_t seen,
                               std::chrono::steady_clock::time_point end) noexcept {
  // The clock decides whether the time is up: a wait can end up to one tick of the system early.
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(end - std::chrono::steady_clock::now());
  if (left.count() <= 0) return false;
  const auto limit = static_cast<DWORD>(std::min<std::int64_t>(left.count(), INT_MAX));
  (void)::WaitOnAddress(&wakes_[std::countr_zero(bit)], &seen, sizeof seen, limit);
  return true;
}

CONFMAN_DECL void futex::wake(std::uint32_t bits) noexcept {
  for (; bits != 0; bits &= bits - 1) {
    std::atomic<std::uint32_t>& word = wakes_[std::countr_zero(bits)];
    word.fetch_add(1, std::memory_order_seq_cst);  // must be visible before the system looks for sleepers
    ::WakeByAddressAll(&word);
  }
}

#else

// On the stack of its thread, which can't return while another holds the mutex.
struct futex::sleeper {
  std::uint32_t bit;
  sleeper* next;
  std::condition_variable woken{};
};

CONFMAN_DECL futex& futex::numbered(std::size_t number) noexcept {
  alignas(futex) static unsigned char room[count * sizeof(futex)];
  constexpr auto make_all = [] {
    for (std::size_t i = 0; i < count; ++i) ::new (room + i * sizeof(futex)) futex;
  };
  // A child has neither the sleepers nor the threads that held the mutexes.
  [[maybe_unused]] static const bool made = (make_all(), call_around_forks(nullptr, nullptr, make_all), true);
  return *std::launder(reinterpret_cast<futex*>(room + number * sizeof(futex)));
}

CONFMAN_DECL std::uint32_t futex::look(std::uint32_t) const noexcept {
  return wakes_.load(std::memory_order_acquire);
}

CONFMAN_DECL bool futex::sleep(std::uint32_t bit, std::uint32_t seen,
                               std::chrono::steady_clock::time_point end) noexcept {
  std::unique_lock lock(mutex_);
  if (wakes_.load(std::memory_order_relaxed) != seen) return true;
  sleeper self{bit, sleepers_};
  sleepers_ = &self;
  const bool in_time = self.woken.wait_until(lock, end) == std::cv_status::no_timeout;
  sleeper** at = &sleepers_;
  while (*at != &self) at = &(*at)->next;
  *at = self.next;
  return in_time;
}

CONFMAN_DECL void futex::wake(std::uint32_t bits) noexcept {
  const std::lock_guard lock(mutex_);
  wakes_.fetch_add(1, std::memory_order_release);
  for (sleeper* one = sleepers_; one != nullptr; one = one->next)
    if ((one->bit & bits) != 0) one->woken.notify_one();
}

#endif

}  // namespace confman::detail
