// These classes block callers until their results are ready, and wake many of them with one system call.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "confman/config.hpp"
#include "confman/detail/platform/futex.hpp"

namespace confman::detail {

// A latch opens once. Consecutively created latches share a futex, in which each has its own bit, so one call
// wakes exactly the callers of a batch.
// Thread safety: any thread may call any function.
class latch {
 public:
  CONFMAN_DECL latch() noexcept;

  // Opens the latch. A thread that finds it open sees all earlier writes of this thread.
  CONFMAN_DECL void open() noexcept;
  // Returns false if the latch is still closed after `limit`.
  [[nodiscard]] CONFMAN_DECL bool wait_for(std::chrono::milliseconds limit) const noexcept;
  CONFMAN_DECL void wait() const noexcept;

 private:
  futex* futex_;  // It outlives all latches.
  std::uint32_t bit_;
  std::atomic<bool> open_{false};
};

// A rendezvous is a latch that carries a result to the waiting threads.
template <class Answer>
class rendezvous {
 public:
  // Call this at most once.
  void set(Answer answer) {
    answer_ = std::move(answer);
    answered_.open();
  }
  [[nodiscard]] Answer wait() const {
    answered_.wait();
    return answer_;
  }
  // Returns the answer, or `late` if there is none within `limit`.
  [[nodiscard]] Answer wait_for(std::chrono::milliseconds limit, Answer late) const {
    if (answered_.wait_for(limit)) return answer_;
    return late;
  }

 private:
  latch answered_;
  Answer answer_{};
};

// While this guard exists, latches that its thread opens may delay their wake-ups until its destructor.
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
  // Partitions complete their writes in any order, so the latches of a batch alternate between futexes.
  std::array<std::pair<futex*, std::uint32_t>, 8> places_;
  std::size_t size_ = 0;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/async/impl/latch.ipp"
#endif
