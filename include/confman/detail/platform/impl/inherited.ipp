#pragma once

#include <atomic>
#include <map>
#include <mutex>
#include <new>
#include <utility>

#include "confman/detail/platform/inherited.hpp"
#include "confman/detail/platform/lost_threads.hpp"

#if !defined(_WIN32)
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#endif

namespace confman::detail {

#if defined(_WIN32)

CONFMAN_DECL void keep_from_children(int) noexcept {}
CONFMAN_DECL void leave_to_children(int) noexcept {}
CONFMAN_DECL void release_in_children() noexcept {}

#else

// A mark names its file, so it has no effect once the descriptor's number has passed to another file. A
// descriptor without an inode number, such as a socket on macOS, cannot be marked.
class marked_descriptors {
 public:
  // The object is never destroyed, because a process may fork while it exits.
  [[nodiscard]] static marked_descriptors& get() {
    static auto* const all = new marked_descriptors;
    [[maybe_unused]] static const bool registered =
        (call_around_forks([] { all->mutex_.lock(); }, [] { all->mutex_.unlock(); }, [] { all->in_child(); }),
         true);
    return *all;
  }

  void add(int descriptor) {
    const std::lock_guard lock(mutex_);
    files_[descriptor] = file_of(descriptor);
  }

  void remove(int descriptor) {
    const std::lock_guard lock(mutex_);
    files_.erase(descriptor);
  }

  static inline std::atomic<bool> releases{false};

 private:
  using file_id = std::pair<dev_t, ino_t>;

  [[nodiscard]] static file_id file_of(int descriptor) noexcept {
    struct stat info {};
    return ::fstat(descriptor, &info) == 0 ? file_id(info.st_dev, info.st_ino) : file_id();
  }

  // The number stays in use, because an inherited object may still close it. close() does not end a lock
  // while the parent has the file open (flock(2)).
  void in_child() noexcept {
    for (auto& [descriptor, file] : files_) {
      if (file.second == 0 || file_of(descriptor) != std::exchange(file, {})) continue;
      ::close(descriptor);
      // A directory would lead out of a later chroot(), so it serves only where the device is missing.
      int harmless = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
      if (harmless < 0) harmless = ::open("/", O_RDONLY | O_CLOEXEC);
      if (harmless < 0 || harmless == descriptor) continue;
      (void)::fcntl(harmless, F_DUPFD_CLOEXEC, descriptor);
      ::close(harmless);
    }
    mutex_.unlock();
  }

  std::mutex mutex_;
  std::map<int, file_id> files_;
};

CONFMAN_DECL void keep_from_children(int descriptor) noexcept {
  try {
    if (descriptor >= 0 && marked_descriptors::releases) marked_descriptors::get().add(descriptor);
  } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): a child then keeps this descriptor
  }
}

CONFMAN_DECL void leave_to_children(int descriptor) noexcept {
  try {
    if (marked_descriptors::releases) marked_descriptors::get().remove(descriptor);
  } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): no descriptor has a mark then
  }
}

CONFMAN_DECL void release_in_children() noexcept {
  marked_descriptors::releases = true;
}

#endif

}  // namespace confman::detail
