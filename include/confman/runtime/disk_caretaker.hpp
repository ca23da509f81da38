// A thread beside the disk's own that makes the next segment and watches the directory, so that neither
// waits for the other.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <exception>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <utility>

#include "confman/error.hpp"
#include "confman/storage/spare_segments.hpp"
#include "confman/transport/detail/quiet_thread.hpp"

namespace confman {

// Has a thread of its own from its construction to its destruction, which waits for the step under way. It
// wakes every two seconds, and more often only while a segment is being made.
//
// Storage: wants_preparation(), prepare() and check_place(), callable beside its other functions, see log.
template <class Storage>
class disk_caretaker {
 public:
  // tell(what, ends) is called on that thread: the directory is gone (`ends`, at most once), or the next
  // segment can't be made yet. `storage` must outlive this. Throws std::system_error if there can be no more
  // threads.
  disk_caretaker(Storage& storage, std::function<void(const failure& what, bool ends)> tell)
      : storage_(storage), tell_(std::move(tell)), thread_([this] { run(); }) {}
  disk_caretaker(const disk_caretaker&) = delete;
  disk_caretaker& operator=(const disk_caretaker&) = delete;
  ~disk_caretaker() {
    {
      const std::lock_guard lock(mutex_);
      ended_ = true;
    }
    wake_.notify_one();
    thread_.join();
  }

  // The disk's thread calls this after each write. It costs two loads, unless a segment has to be made.
  void wrote() {
    if (!storage_.wants_preparation() || !idle_.load()) return;
    {
      const std::lock_guard lock(mutex_);
      idle_ = false;
    }
    wake_.notify_one();
  }

 private:
  using clock = std::chrono::steady_clock;
  static constexpr std::chrono::milliseconds look_each{2000};
  // Between two steps while there is time: some 25 MB/s.
  static constexpr std::chrono::milliseconds rest{10};

  // Without memory nothing is done this time: the log makes what it needs itself, and says what it lacks.
  preparation step(clock::time_point& look) noexcept {
    try {
      if (clock::now() >= look) {
        look = clock::now() + look_each;
        if (!lost_ && tell_)
          if (const failure gone = storage_.check_place()) {
            lost_ = true;
            tell_(gone, true);
          }
      }
      const preparation made = storage_.prepare();
      if constexpr (requires { storage_.take_trouble(); }) say(storage_.take_trouble());
      return made;
    } catch (const std::exception&) {
      return preparation::nothing_to_do;
    }
  }

  // Tells of the same trouble only once.
  void say(const failure& trouble) {
    if (!trouble || !tell_ || std::exchange(told_, trouble.what) == trouble.what) return;
    tell_({trouble.code,
           "the next log segment can't be prepared; unless this is fixed, writes will stop when the current "
           "segment is full. Cause: " +
               trouble.what},
          false);
  }

  void run() {
    detail::name_this_thread("confman care");
    clock::time_point look = clock::now() + look_each;
    std::unique_lock lock(mutex_);
    while (!ended_) {
      lock.unlock();
      const preparation made = step(look);
      lock.lock();
      if (made == preparation::behind) continue;
      if (made == preparation::ahead) {
        wake_.wait_for(lock, rest, [this] { return ended_; });
        continue;
      }
      idle_ = true;
      wake_.wait_until(lock, look, [this] { return ended_ || !idle_; });
      idle_ = false;
    }
  }

  Storage& storage_;
  std::function<void(const failure& what, bool ends)> tell_;
  bool lost_ = false;
  std::string told_;
  std::mutex mutex_;
  std::condition_variable wake_;
  std::atomic<bool> idle_{false};
  bool ended_ = false;
  std::thread thread_;  // last: it uses the others
};

}  // namespace confman
