// This class records whether a node has caught up since it started, and who waits for that.
#pragma once

#include <algorithm>
#include <atomic>
#include <mutex>
#include <utility>
#include <vector>

#include "confman/detail/group/operation.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// A node that has become ready stays ready. A member becomes ready when one of its own linearizable reads
// succeeds, so its state then holds all that was committed when it first heard of a leader.
// Thread safety: any thread may call ready(), wait() and cancel(). The rest runs on the node's thread. No
// lock is held while an operation completes.
class readiness final : private read_operation {
 public:
  [[nodiscard]] bool ready() const noexcept { return ready_.load(std::memory_order_acquire); }

  // Completes `who` as soon as the node is ready or has stopped. The caller keeps ownership of `who`.
  void wait(read_operation& who) {
    std::error_code outcome;
    {
      const std::lock_guard lock(mutex_);
      if (!ready() && !ended_) return waiting_.push_back(&who);
      if (!ready()) outcome = ended_;
    }
    who.complete(outcome);
  }
  // Completes the operation of that id with `why` if it still waits.
  void cancel(std::uint64_t operation, std::error_code why) {
    read_operation* found = nullptr;
    {
      const std::lock_guard lock(mutex_);
      const auto at = std::find_if(waiting_.begin(), waiting_.end(),
                                   [=](const read_operation* o) { return o->id == operation; });
      if (at == waiting_.end()) return;
      found = *at;
      waiting_.erase(at);
    }
    found->complete(why);
  }

  // Returns the read that a member should submit now, if any. There is at most one in each tick.
  [[nodiscard]] read_operation* next_read(tick_count now, bool may_ask) noexcept {
    if (ready() || asking_ || !may_ask || now < again_at_) return nullptr;
    asking_ = true;
    again_at_ = now + 1;
    return this;
  }

  void set_ready() {
    ready_.store(true, std::memory_order_release);
    complete_all({});
  }
  // Completes the waiting operations, and all later ones, with `why`. The node has stopped.
  void end(std::error_code why) { complete_all(why); }

 private:
  void complete(std::error_code code) override {
    asking_ = false;
    if (!code) set_ready();
  }
  void abandon() noexcept override { asking_ = false; }

  void complete_all(std::error_code outcome) {
    std::vector<read_operation*> all;
    {
      const std::lock_guard lock(mutex_);
      if (outcome) ended_ = outcome;
      all.swap(waiting_);
    }
    for (read_operation* o : all) o->complete(outcome);
  }

  std::atomic<bool> ready_{false};
  bool asking_ = false;
  tick_count again_at_ = 0;
  std::mutex mutex_;  // It guards the fields below.
  std::vector<read_operation*> waiting_;
  std::error_code ended_;
};

}  // namespace confman::detail
