// This class lets the Raft thread wait for the disk. If the wait is long, a standby thread takes over.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>

namespace confman::detail {

// Two threads call serve(), and one runs the event loop. The standby polls while there is activity. If it
// finds the same wait twice, it runs the loop until the first thread returns. So the loop stalls for at most
// two polling intervals.
class standby_thread {
 public:
  explicit standby_thread(std::chrono::microseconds poll_interval) noexcept : poll_interval_(poll_interval) {}
  standby_thread(const standby_thread&) = delete;
  standby_thread& operator=(const standby_thread&) = delete;

  // leave() and hand_back() throw this through the event loop.
  struct replaced {
    bool offers = false;  // This thread still owns the loop, and offers it to the other one.
  };

  // run() must run the loop until it stops, and must not catch `replaced`. Both threads then return.
  template <class Run>
  void serve(Run run) {
    if (occupied_.exchange(true) && !stand_by(false)) return;
    for (;;) {
      try {
        run();
        return end();
      } catch (const replaced& how) {
        if (!stand_by(how.offers)) return;
      }
    }
  }

  // Runs work(), which may block, on the loop's thread. It returns false if the standby has taken over. The
  // caller must then touch none of the loop's state, post the result to the loop, and call leave().
  template <class Work>
  [[nodiscard]] bool wait_for(Work work) {
    static_assert(noexcept(work()), "an exception would leave two threads on the queue");
    std::uint64_t turn = turn_.load(std::memory_order_relaxed) + 1;
    turn_.store(turn);
    if (asleep_.load()) wake();
    work();
    return turn_.compare_exchange_strong(turn, turn + 1, std::memory_order_acq_rel);
  }
  [[noreturn]] static void leave() { throw replaced(); }
  // Returns the loop to the thread that left. Call it last in the handler of the posted result. glibc reuses
  // freed memory only within a thread's arena, so staying on the standby would double the map's memory.
  [[noreturn]] static void hand_back() { throw replaced{.offers = true}; }

 private:
  static constexpr int max_idle_polls = 100;  // The standby sleeps after this many polls without activity.

  // Returns true when this thread has taken the loop, or false if the loop has ended. An offer counts as a
  // wait, so this thread takes the loop back if the other one does not accept it.
  bool stand_by(bool offers) {
    std::unique_lock lock(mutex_);
    if (offers) {
      offered_ = ++turn_;
      changed_.notify_one();
    }
    const auto called = [&] { return ended_ || (!offers && offered_ == turn_.load()); };
    std::uint64_t last = turn_.load();
    for (int idle_polls = 0; !ended_;) {
      if (idle_polls < max_idle_polls) {
        changed_.wait_for(lock, poll_interval_, called);
      } else {
        asleep_ = true;
        if (turn_.load() == last) changed_.wait(lock, [&] { return called() || !asleep_; });
        asleep_ = false;
      }
      std::uint64_t turn = turn_.load(std::memory_order_acquire);
      idle_polls = turn == last ? idle_polls + 1 : 0;
      const bool waits = turn % 2 == 1;
      const bool due = turn == last || (!offers && turn == offered_);
      if (waits && due && turn_.compare_exchange_strong(turn, turn + 1, std::memory_order_acq_rel))
        return true;
      last = turn;
    }
    return false;
  }
  void wake() {
    {
      const std::lock_guard lock(mutex_);
      asleep_ = false;
    }
    changed_.notify_one();
  }
  void end() {
    {
      const std::lock_guard lock(mutex_);
      ended_ = true;
    }
    changed_.notify_one();
  }

  const std::chrono::microseconds poll_interval_;
  std::atomic<bool> occupied_{false};   // One thread runs the loop.
  std::atomic<std::uint64_t> turn_{0};  // It is odd during a wait. Whoever makes it even owns the loop.
  std::atomic<bool> asleep_{false};
  std::mutex mutex_;
  std::condition_variable changed_;
  std::optional<std::uint64_t> offered_;  // The turn that was last offered.
  bool ended_ = false;
};

}  // namespace confman::detail
