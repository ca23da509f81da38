// The directories in which a real file system holds a lock, and what a failed sync has done to them.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "confman/detail/storage/file_paths.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// A system reports a lost write to one sync only. So a failure is kept here, for all later syncs in that
// directory, until its lock is taken anew. Directories have the names of without_slashes(). Any thread.
template <class File>
class locked_directories {
 public:
  // Begins without a loss: the new holder of the lock looks at what is there.
  void hold(const std::string& name, const std::shared_ptr<const File>& directory) {
    const std::lock_guard lock(mutex_);
    held_[name] = {directory, {}, false};
  }

  // Null: no lock is held in it.
  [[nodiscard]] std::shared_ptr<const File> find(const std::string& name) const {
    const std::lock_guard lock(mutex_);
    const auto found = held_.find(name);
    return found == held_.end() ? nullptr : found->second.directory.lock();
  }

  // The result of a sync of the file at `path` when the system has reported success.
  [[nodiscard]] failure file_synced(const std::string& path) const {
    return any_lost_ ? loss_in(parent_directory(path)) : failure{};
  }

  // The result of a failed sync. A disk that fails to empty its cache may have lost sectors of any file.
  [[nodiscard]] failure file_not_synced(const std::string& path, failure why, bool disk_is_full) {
    if (!disk_is_full)
      note_loss(parent_directory(path),
                {why.code, why.what + ". Other files in that directory may also have lost data"});
    // Any other file is a draft, which its writer discards.
    if (const std::string name = split_path(path).second; name.starts_with("log-") || name == "identity") {
      const std::lock_guard lock(mutex_);
      if (const auto found = held_.find(parent_directory(path)); found != held_.end())
        found->second.log_unsynced = true;
    }
    return why;
  }

  // Returns whether a sync has failed in a way that may have lost stored data, since the lock was last taken.
  [[nodiscard]] bool has_failed_sync(const std::string& directory) const {
    const std::lock_guard lock(mutex_);
    const auto found = held_.find(without_slashes(directory));
    return found != held_.end() && (found->second.lost || found->second.log_unsynced);
  }

  struct directory_sync {
    failure failed;
    bool unsupported = false;  // by this kind of file system
  };

  // sync(held) makes the names in the directory durable; `held` is null where no lock keeps it open.
  template <class Sync>
  [[nodiscard]] failure sync_directory(const std::string& path, Sync&& sync) {
    const std::lock_guard lock(names_);
    const std::string name = without_slashes(path);
    const std::shared_ptr<const File> held = find(name);
    if (failure lost = loss_in(name)) return lost;
    directory_sync done = sync(held.get());
    if (!done.failed) return {};
    // A folder shared with a host or another machine may not support this sync. That rules out a data
    // directory, but not a backup, whose bytes are synced.
    if (done.unsupported && !held) return {};
    if (done.unsupported)
      done.failed.what +=
          "; this kind of file system can't sync directories: put the directory on a local file system";
    if (held) note_loss(name, done.failed);
    return done.failed;
  }

 private:
  [[nodiscard]] failure loss_in(const std::string& name) const {
    const std::lock_guard lock(mutex_);
    const auto found = held_.find(name);
    return found == held_.end() || found->second.directory.expired() ? failure{} : found->second.lost;
  }

  void note_loss(const std::string& name, const failure& why) {
    const std::lock_guard lock(mutex_);
    const auto found = held_.find(name);
    if (found == held_.end() || found->second.lost) return;
    found->second.lost = why;
    any_lost_ = true;
  }

  std::mutex names_;          // held while names are synced: no sync may succeed beside one that fails
  mutable std::mutex mutex_;  // never held while the disk works
  struct held_directory {
    std::weak_ptr<const File> directory;  // that the lock keeps open
    failure lost;                         // the sync that failed for all files in it
    bool log_unsynced;
  };
  std::map<std::string, held_directory> held_;
  std::atomic<bool> any_lost_{false};  // one of them ever had a loss
};

}  // namespace confman::detail
