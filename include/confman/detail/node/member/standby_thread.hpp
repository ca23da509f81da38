// Lets the thread of a queue wait for the disk: if that takes long, a second thread goes on with the queue.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>

namespace confman::detail {

// Two threads call serve(). One runs the queue. The other looks, as long as there is something to look at,
// whether the first one still waits for the same thing as the last time; then it takes the queue until the
// first one comes back. So a queue is never silent for longer than two looks.
class standby_thread {
 public:
  explicit standby_thread(std::chrono::microseconds poll_interval) noexcept : poll_interval_(poll_interval) {}
  standby_thread(const standby_thread&) = delete;
  standby_thread& operator=(const standby_thread&) = delete;

  // Thrown through the queue's loop by leave() and hand_back().
  struct replaced {
    bool offers = false;  // this thread still has the queue, and offers it to the other one
  };

  // run() runs the queue until it is stopped, and lets `replaced` pass. Returns on both threads after that.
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

  // On the queue's thread: work() may take long. False: it did, and the other thread runs the queue now. This
  // one may then touch nothing that belongs to the queue; it posts there what came of the work, and leaves.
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
  // On the queue's thread, as the last thing that it does with those news: the thread that left runs the
  // queue again. glibc gives each thread an arena of its own and reuses freed memory within that alone, so a
  // queue that stayed with the stand-in would in time take the memory of the whole map a second time.
  [[noreturn]] static void hand_back() { throw replaced{.offers = true}; }

 private:
  static constexpr int max_idle_polls = 100;  // before it sleeps

  // True: this thread has the queue. False: that has ended.
  // An offer counts as a wait, so this thread takes the queue again if the other one doesn't come.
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
  std::atomic<bool> occupied_{false};   // one thread runs the queue
  std::atomic<std::uint64_t> turn_{0};  // odd while that one waits; whoever makes it even has the queue
  std::atomic<bool> asleep_{false};
  std::mutex mutex_;
  std::condition_variable changed_;
  std::optional<std::uint64_t> offered_;  // the turn that was last offered
  bool ended_ = false;
};

}  // namespace confman::detail
