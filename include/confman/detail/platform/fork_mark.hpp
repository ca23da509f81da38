// Threads don't survive a fork: how an object notices that its own stayed in the other process.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "confman/detail/platform/lost_threads.hpp"

namespace confman::detail {

// For what a child process has inherited and must not touch, not even to destroy it: locks that nobody will
// release, threads that aren't there, files and sockets that the parent goes on using.
inline void keep_for_ever(std::shared_ptr<void> object) {
  struct attic {
    std::mutex mutex;
    std::vector<std::shared_ptr<void>> objects;
  };
  static attic* const all = new attic;  // still there when static objects are destroyed
  const std::lock_guard lock(all->mutex);
  all->objects.push_back(std::move(object));
}

// Remembers the process in which it was made. Thread safety: forked_since() may be called from any thread.
class fork_mark {
 public:
  fork_mark() noexcept : made_at_(forks().load(std::memory_order_relaxed)) {}
  // Whether this is a child of that process. Costs a load, not a getpid(). Also true while Windows destroys
  // the static objects of DLLs at the process's exit: the threads are gone then, too.
  [[nodiscard]] bool forked_since() const noexcept {
    return forks().load(std::memory_order_relaxed) != made_at_ || exit_has_ended_threads();
  }

 private:
  // How many forks lie between the first process and this one.
  [[nodiscard]] static std::atomic<unsigned>& forks() noexcept {
    static std::atomic<unsigned> count{0};
    // vfork() and clone() don't call it; what runs between them and exec() has no business with a map.
    [[maybe_unused]] static const bool registered =
        (call_around_forks(nullptr, nullptr, [] { count.fetch_add(1, std::memory_order_relaxed); }), true);
    return count;
  }

  unsigned made_at_;
};

}  // namespace confman::detail
