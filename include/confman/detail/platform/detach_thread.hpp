// Detaches a thread that may end at any moment.
#pragma once

#include <thread>

#if defined(__MINGW32__)
#include <exception>
#include <memory>
#include <mutex>
#include <utility>
#endif

namespace confman::detail {

// As thread.detach(). Never waits for the thread.
inline void detach_thread(std::thread thread) {
#if defined(__MINGW32__)
  // If a thread is detached while it ends, winpthreads gives its record to the next thread although the
  // first still uses it; the next one then hangs or crashes. A join is safe. So another thread joins this
  // one, and a mutex keeps that thread from ending before it is detached.
  if (thread.get_id() == std::this_thread::get_id()) return thread.detach();
  struct handed_over {
    std::mutex mutex;
    std::thread thread;
  };
  try {
    const auto shared = std::make_shared<handed_over>();
    const std::lock_guard until_detached(shared->mutex);
    std::thread([shared] {
      const std::lock_guard lock(shared->mutex);
      shared->thread.join();
    }).detach();
    shared->thread = std::move(thread);
    return;
  } catch (const std::exception&) {  // without memory or a thread, take the small risk of a plain detach
  }
#endif
  thread.detach();
}

}  // namespace confman::detail
