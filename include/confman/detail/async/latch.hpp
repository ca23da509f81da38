// Threads that block until the queue has their answers, and are woken many at a time.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <utility>

#include "confman/config.hpp"
#include "confman/detail/platform/futex.hpp"

namespace confman::detail {

// Opens once. Latches that are made one after the other share a futex, in which each has a bit of its own, so
// that one call wakes the callers of a whole batch and nobody else.
// Thread safety: all functions may be called from any thread.
class latch {
 public:
  CONFMAN_DECL latch() noexcept;

  // A thread that finds the latch open sees all that this thread has written before.
  CONFMAN_DECL void open() noexcept;
  // False: it is still closed after `limit`.
  [[nodiscard]] CONFMAN_DECL bool wait_for(std::chrono::milliseconds limit) const noexcept;
  CONFMAN_DECL void wait() const noexcept;

 private:
  futex* futex_;  // outlives all latches
  std::uint32_t bit_;
  std::atomic<bool> open_{false};
};

// A latch with the answer that its threads wait for.
template <class Answer>
class rendezvous {
 public:
  // Once.
  void set(Answer answer) {
    answer_ = std::move(answer);
    answered_.open();
  }
  [[nodiscard]] Answer wait() const {
    answered_.wait();
    return answer_;
  }
  // The answer, or `late` when there is none in time.
  [[nodiscard]] Answer wait_for(std::chrono::milliseconds limit, Answer late) const {
    if (answered_.wait_for(limit)) return answer_;
    return late;
  }

 private:
  latch answered_;
  Answer answer_{};
};

// While one lives, latches that this thread opens may wake their threads as late as its destructor.
class wake_batch {
 public:
  CONFMAN_DECL wake_batch() noexcept;
  wake_batch(const wake_batch&) = delete;
  wake_batch& operator=(const wake_batch&) = delete;
  CONFMAN_DECL ~wake_batch();

 private:
  friend latch;
  [[nodiscard]] static CONFMAN_DECL wake_batch*& current() noexcept;
  CONFMAN_DECL void add(futex& place, std::uint32_t bit) noexcept;
  CONFMAN_DECL void wake() noexcept;

  wake_batch* const outer_;
  futex* futex_ = nullptr;
  std::uint32_t bits_ = 0;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/async/impl/latch.ipp"
#endif
