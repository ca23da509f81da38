// Threads don't survive a fork: how an object notices that its own stayed in the other process.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "confman/detail/platform/lost_threads.hpp"

namespace confman::detail {

// Leaks what a child process has inherited and must not touch, not even to destroy it: locks that nobody will
// release, threads that do not exist, and files and sockets that the parent still uses.
template <class Pointer>
void keep_for_ever(Pointer object) {
  struct leaked {
    std::mutex mutex;
    std::vector<Pointer> objects;
  };
  static auto* const all = new leaked;  // It stays reachable, so leak checkers do not report it.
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

  // How many forks lie between the first process and this one.
  [[nodiscard]] static std::atomic<unsigned>& forks() noexcept {
    static std::atomic<unsigned> count{0};
    // vfork() and clone() don't call it; what runs between them and exec() has no business with a map.
    [[maybe_unused]] static const bool registered =
        (call_around_forks(nullptr, nullptr, [] { count.fetch_add(1, std::memory_order_relaxed); }), true);
    return count;
  }

 private:
  unsigned made_at_;
};

}  // namespace confman::detail
