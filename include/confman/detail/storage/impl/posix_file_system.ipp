#pragma once

#include "confman/storage/file_system.hpp"

#if !defined(_WIN32)

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <system_error>

#include "confman/detail/platform/inherited.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/platform/posix_files.hpp"
#include "confman/detail/platform/removed_file.hpp"
#include "confman/detail/platform/standard_streams.hpp"
#include "confman/detail/storage/real_disks.hpp"

namespace confman {

namespace detail {

inline std::string disk_advice(int error) {
  if (posix_files::cannot_lock(error))
    return "this file system can't lock files (it may be a network share): put the directory on a local file "
           "system";
  switch (error) {
    case ENOSPC:
    case EDQUOT:
      return "free up space on this file system (or raise the quota). Never remove files from the data "
             "directory";
    case EACCES:
    case EPERM:
    case EBADF:  // a write gets this if open_file() fell back to reading
      return "give the user that runs this process read and write permission for that path. If another user "
             "has run this member, change the owner of the whole data directory";
    case EROFS:
      return std::string("the file system is mounted read-only: find out why (") + posix_files::system_log +
             "), and remount it";
    case ENOENT:
      return "the file or directory is missing: check the configured data directory";
    case ENOTDIR:
      return "part of the path is a file, not a directory: choose another data directory";
    case EISDIR:
    case ESPIPE:
      return "a directory or pipe has the name of a file that confman needs: move it away";
    case EMFILE:
      return "raise the limit of open files (ulimit -n)";
    case ENFILE:
      return std::string(
                 "the system-wide limit of open files is reached: find the process that has too many files "
                 "open, or raise ") +
             posix_files::limit_of_all_files + " (sysctl)";
    case EIO:
      return std::string("the disk reports an error: check it (") + disk_tools +
             ") and replace it if necessary";
    default:
      return "check the file system and its disk";
  }
}

inline failure disk_failure(const char* operation, const std::string& path, int error) {
  return {errc::storage_failed, std::string(operation) + " " + path + ": " +
                                    std::generic_category().message(error) + "; " + disk_advice(error)};
}

inline failure disk_failure(const char* operation, const std::string& path, std::uint64_t offset, int error) {
  return disk_failure(operation, at_offset(path, offset), error);
}

// Writes every piece, whatever the kernel takes at a time. `pieces` is consumed.
inline failure write_all(int descriptor, const std::string& path, std::uint64_t offset, iovec* pieces,
                         std::size_t count) {
  while (count != 0) {
    if (pieces->iov_len == 0) {  // a write of nothing would look like a full disk
      ++pieces, --count;
      continue;
    }
    const ssize_t written = posix_files::write_some(descriptor, pieces, count, static_cast<off_t>(offset));
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) return disk_failure("write", path, offset, errno);
    if (written == 0) return disk_failure("write", path, offset, ENOSPC);
    offset += static_cast<std::uint64_t>(written);
    auto left = static_cast<std::size_t>(written);
    for (; count != 0 && left >= pieces->iov_len; ++pieces, --count) left -= pieces->iov_len;
    if (left != 0) {
      pieces->iov_base = static_cast<char*>(pieces->iov_base) + left;
      pieces->iov_len -= left;
    }
  }
  return {};
}

inline bool no_space(int error) noexcept {
  return error == ENOSPC || error == EDQUOT;
}

inline bool no_writing(int error) noexcept {
  return error == EACCES || error == EPERM || error == EROFS;
}

inline bool no_descriptor(int error) noexcept {
  return error == EMFILE || error == ENFILE;
}

// Opens `name`, relative to the directory `at` unless it is absolute, or sets errno. Waits for a free
// descriptor if this thread has a descriptor_timeout.
inline int open_with_retry(const char* operation, const std::string& path, int at, const std::string& name,
                           int flags) {
  for (;;) {
    const int descriptor = above_standard_streams(::openat(at, name.c_str(), flags | O_CLOEXEC, 0600));
    if (descriptor >= 0) return descriptor;
    const int error = errno;
    if (error == EINTR) continue;
    if (no_descriptor(error) && descriptor_timeout::wait(disk_failure(operation, path, error))) continue;
    errno = error;
    return -1;
  }
}

// Versions up to 0.2.0 left a file's mode to the umask. A failure is no reason to refuse the directory: the
// file may be another user's, or the file system may have no modes.
inline void make_private(int directory, const std::string& name) {
  struct stat info {};
  if (::fstatat(directory, name.c_str(), &info, AT_SYMLINK_NOFOLLOW) != 0) return;
  if (!S_ISREG(info.st_mode) || (info.st_mode & 0077) == 0) return;
  // fchmodat() would follow a link that has taken the file's place meanwhile.
  const int file = ::openat(directory, name.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  if (file < 0) return;
  (void)::fchmod(file, info.st_mode & 0700);
  ::close(file);
}

// Root gives what it creates in a data directory to that directory's owner, who would otherwise be locked
// out. A failure shows when the owner uses the file.
inline void give_to_owner(int directory, int made) noexcept {
  struct stat info {};
  if (::geteuid() == 0 && ::fstat(directory, &info) == 0 && info.st_uid != 0)
    (void)!::fchown(made, info.st_uid, info.st_gid);
}

// Works like open_with_retry() with O_RDWR and O_CREAT. With O_EXCL no link is followed, so the directory's
// owner cannot make root give away another file.
inline int create_for_owner(const std::string& path, int directory, const std::string& name) {
  if (::geteuid() == 0) {
    const int made = open_with_retry("open", path, directory, name, O_RDWR | O_CREAT | O_EXCL);
    if (made >= 0) give_to_owner(directory, made);
    if (made >= 0 || errno != EEXIST) return made;
  }
  return open_with_retry("open", path, directory, name, O_RDWR | O_CREAT);
}

inline bool is_data_file(std::string_view path) noexcept {
  return holds_values(path.substr(path.rfind('/') + 1));
}

inline bool holds_more_than(const std::string& directory, const std::string& name) {
  std::error_code unreadable;
  for (const auto& entry : std::filesystem::directory_iterator(directory, unreadable))
    if (entry.path().filename() != name) return true;
  return false;
}

}  // namespace detail

CONFMAN_DECL posix_file_system::file::~file() {
  if (descriptor_ < 0) return;
  // Closing alone would leave the lock with a child that was forked meanwhile and still has the descriptor;
  // and such a child must not take it from this process (flock(2)).
  if (locked_by_ != 0 && locked_by_ == ::getpid()) (void)::flock(descriptor_, LOCK_UN);
  if (detail::is_data_file(path_)) detail::shrink_removed_file(descriptor_);
  detail::leave_to_children(descriptor_);
  ::close(descriptor_);
}

// A data directory holds all values, so only the user of this process may read it.
CONFMAN_DECL failure posix_file_system::make_directory(const std::string& path) {
  return make_directory(path, 0700);
}

CONFMAN_DECL failure posix_file_system::make_directory(const std::string& path, unsigned mode) {
  struct stat info {};
  if (::stat(path.c_str(), &info) == 0)
    return S_ISDIR(info.st_mode) ? failure{} : detail::disk_failure("make directory", path, ENOTDIR);
  const std::string parent = detail::parent_directory(path);
  // Daemons often have a umask of 0, and whoever may write to a parent can replace the directory.
  if (parent != path && parent != "." && parent != "/")
    if (failure f = make_directory(parent, 0775)) return f;
  const bool made = detail::posix_files::make_directory(path.c_str(), static_cast<mode_t>(mode)) == 0;
  if (!made && errno != EEXIST) return detail::disk_failure("make directory", path, errno);
  if (const place where = place_of(path); made && where.directory) {
    const file own(::openat(where.at, where.name.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC),
                   path);
    detail::give_to_owner(where.at, own.descriptor());
  }
  return sync_directory(parent);
}

CONFMAN_DECL result<std::vector<std::string>> posix_file_system::list_directory(const std::string& path) {
  const std::shared_ptr<const file> locked = locked_.find(detail::without_slashes(path));
  const int descriptor =
      detail::open_with_retry("list directory", path, locked ? locked->descriptor() : AT_FDCWD,
                              locked ? "." : path, O_RDONLY | O_DIRECTORY);
  if (descriptor < 0) return detail::disk_failure("list directory", path, errno);
  DIR* directory = ::fdopendir(descriptor);
  if (directory == nullptr) {
    const int error = errno;
    ::close(descriptor);
    return detail::disk_failure("list directory", path, error);
  }
  std::vector<std::string> names;
  errno = 0;
  while (const dirent* found = ::readdir(directory)) {
    const std::string_view name = found->d_name;
    if (name != "." && name != "..") names.emplace_back(name);
    errno = 0;
  }
  const int error = errno;
  ::closedir(directory);
  if (error != 0) return detail::disk_failure("list directory", path, error);
  return names;
}

CONFMAN_DECL failure posix_file_system::sync_directory(const std::string& path) {
  return locked_.sync_directory(path, [&path](const file* held) -> decltype(locked_)::directory_sync {
    file opened;
    if (held == nullptr) {
      const int descriptor =
          detail::open_with_retry("open directory", path, AT_FDCWD, path, O_RDONLY | O_DIRECTORY);
      if (descriptor < 0) return {detail::disk_failure("open directory", path, errno)};
      opened = file(descriptor, path);
    }
    const int error = detail::posix_files::sync_names((held ? *held : opened).descriptor());
    if (error == 0) return {};
    return {detail::disk_failure("sync directory", path, error),
            detail::posix_files::cannot_sync_names(error)};
  });
}

CONFMAN_DECL posix_file_system::place posix_file_system::place_of(const std::string& path) const {
  std::shared_ptr<const file> directory = locked_.find(detail::parent_directory(path));
  if (!directory) return {nullptr, AT_FDCWD, path};
  const int descriptor = directory->descriptor();
  return {std::move(directory), descriptor, detail::split_path(path).second};
}

CONFMAN_DECL result<posix_file_system::file> posix_file_system::open_file(const std::string& path,
                                                                          open_mode mode) {
  const place where = place_of(path);
  const auto open = [&](int flags) {
    return detail::open_with_retry("open", path, where.at, where.name, flags);
  };
  int descriptor = mode == open_mode::existing ? open(O_RDWR)
                   : where.directory           ? detail::create_for_owner(path, where.at, where.name)
                                               : open(O_RDWR | O_CREAT);
  // Outside of a locked directory the library only reads the files that exist, and a backup may be read-only.
  // Without O_NONBLOCK a named pipe would wait for a writer.
  if (descriptor < 0 && mode == open_mode::existing && !where.directory && detail::no_writing(errno))
    descriptor = open(O_RDONLY | O_NONBLOCK);
  if (descriptor < 0) return detail::disk_failure("open", path, errno);
  return file(descriptor, path);
}

CONFMAN_DECL failure posix_file_system::rename(const std::string& from, const std::string& to) {
  const place old_place = place_of(from), new_place = place_of(to);
  if (::renameat(old_place.at, old_place.name.c_str(), new_place.at, new_place.name.c_str()) != 0)
    return detail::disk_failure("rename", from + " to " + to, errno);
  return {};
}

CONFMAN_DECL failure posix_file_system::rename_new(const std::string& from, const std::string& to) {
  const place old_place = place_of(from), new_place = place_of(to);
  if (::linkat(old_place.at, old_place.name.c_str(), new_place.at, new_place.name.c_str(), 0) == 0) {
    if (failure ignored = remove(from)) ignored.what.clear();
    return {};
  }
  if (errno == EEXIST) return {errc::bad_option, to + " exists already"};
  return rename(from, to);  // a file system without links
}

CONFMAN_DECL failure posix_file_system::remove(const std::string& path) {
  const place where = place_of(path);
  // The last user of a large file frees it in steps when it closes the file.
  file held(-1, path);
  if (detail::is_data_file(path))
    held.descriptor_ = detail::above_standard_streams(
        ::openat(where.at, where.name.c_str(), O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  if (::unlinkat(where.at, where.name.c_str(), 0) != 0) return detail::disk_failure("remove", path, errno);
  return {};
}

CONFMAN_DECL result<posix_file_system::file> posix_file_system::lock(const std::string& path) {
  const std::string parent = detail::parent_directory(path), name = detail::split_path(path).second;
  const int held =
      detail::open_with_retry("open directory", parent, AT_FDCWD, parent, O_RDONLY | O_DIRECTORY);
  if (held < 0) return detail::disk_failure("open directory", parent, errno);
  const auto directory = std::make_shared<file>(held, parent);
  // In that directory, whatever the path leads to by now.
  int descriptor = detail::open_with_retry("open", path, held, name, O_RDWR);
  // A recovery only reads its survivor, which the kernel may have remounted read-only after a disk error.
  if (descriptor < 0 && errno == EROFS)
    descriptor = detail::open_with_retry("open", path, held, name, O_RDONLY);
  const bool made = descriptor < 0 && errno == ENOENT;
  if (made) descriptor = detail::create_for_owner(path, held, name);
  if (descriptor < 0) return detail::disk_failure("open", path, errno);
  file opened(descriptor, path);
  detail::keep_from_children(descriptor);
  detail::keep_from_children(held);
  if (::flock(descriptor, LOCK_EX | LOCK_NB) != 0)
    return errno == EWOULDBLOCK ? detail::directory_in_use(path) : detail::disk_failure("lock", path, errno);
  // Lock the directory too, because somebody may have removed the lock file of a running process. Not every
  // file system supports that, and a lock on an empty directory is the application's own.
  if (::flock(held, LOCK_EX | LOCK_NB) == 0) {
    directory->locked_by_ = ::getpid();
  } else if (errno == EWOULDBLOCK && made && detail::holds_more_than(parent, name)) {
    (void)::unlinkat(held, name.c_str(), 0);
    return detail::directory_in_use(parent);
  }
  // The application may change its working directory.
  opened.path_ = detail::absolute_path(path);
  // Or get another root (chroot(2)): the path goes on from this one.
  if (const int root = detail::open_with_retry("open directory", "/", AT_FDCWD, "/", O_RDONLY | O_DIRECTORY);
      root >= 0)
    opened.root_ = std::make_shared<file>(root, "/");
  locked_.hold(parent, directory);
  opened.directory_ = directory;
  opened.locked_by_ = ::getpid();
  if (const result<std::vector<std::string>> names = list_directory(parent))
    for (const std::string& each : *names)
      if (detail::holds_values(each)) detail::make_private(held, each);
  return opened;
}

CONFMAN_DECL failure posix_file_system::check_place(const file& lock, const std::string& name) const {
  struct stat ours {
  }, there{};
  const int directory = lock.directory_->descriptor();
  if (::fstat(directory, &ours) != 0) return {};
  const std::string path = detail::parent_directory(lock.path());
  const bool from_root = lock.root_ && path.rfind('/', 0) == 0 && path != "/";
  const bool found = ::fstatat(from_root ? lock.root_->descriptor() : AT_FDCWD,
                               path.c_str() + (from_root ? 1 : 0), &there, 0) == 0;
  const bool same = found && there.st_ino == ours.st_ino && there.st_dev == ours.st_dev;
  if (same && ::fstatat(directory, name.c_str(), &there, 0) == 0) return {};
  // A disk that can't tell will show in other ways.
  if ((!found || same) && errno != ENOENT && errno != ENOTDIR && errno != ESTALE) return {};
  return detail::directory_lost(path);
}

CONFMAN_DECL result<std::uint64_t> posix_file_system::size(file& f) {
  struct stat info {};
  if (::fstat(f.descriptor(), &info) != 0) return detail::disk_failure("get the size of", f.path(), errno);
  return static_cast<std::uint64_t>(info.st_size);
}

CONFMAN_DECL result<std::size_t> posix_file_system::read(file& f, std::uint64_t offset,
                                                         std::span<char> into) {
  std::size_t done = 0;
  while (done != into.size()) {
    const std::size_t part = std::min(into.size() - done, detail::posix_files::most_bytes_at_once);
    const ssize_t got = ::pread(f.descriptor(), into.data() + done, part, static_cast<off_t>(offset + done));
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return detail::disk_failure("read", f.path(), offset + done, errno);
    if (got == 0) break;
    done += static_cast<std::size_t>(got);
  }
  return done;
}

CONFMAN_DECL failure posix_file_system::write(file& f, std::uint64_t offset,
                                              std::span<const std::string_view> pieces) {
  std::array<iovec, 64> few;  // enough for nearly every batch, without an allocation
  for (std::size_t first = 0; first < pieces.size();) {
    const std::size_t count = std::min(few.size(), pieces.size() - first);
    std::uint64_t bytes = 0;
    for (std::size_t i = 0; i < count; ++i) {
      const std::string_view piece = pieces[first + i];
      few[i] = {const_cast<char*>(piece.data()), piece.size()};
      bytes += piece.size();
    }
    if (failure error = detail::write_all(f.descriptor(), f.path(), offset, few.data(), count)) return error;
    offset += bytes;
    first += count;
  }
  return {};
}

CONFMAN_DECL failure posix_file_system::zero_fill(file& f, std::uint64_t offset, std::uint64_t bytes) {
  // In small writes: one write makes one folio of the page cache where the file system has large ones, and
  // each later write and sync in it goes through all of its blocks.
  static const std::array<char, 16 * 1024> zeros{};
  while (bytes != 0) {
    const std::size_t part = std::min<std::uint64_t>(zeros.size(), bytes);
    iovec piece = {const_cast<char*>(zeros.data()), part};
    if (failure error = detail::write_all(f.descriptor(), f.path(), offset, &piece, 1)) return error;
    offset += part;
    bytes -= part;
  }
  return {};
}

CONFMAN_DECL failure posix_file_system::resize(file& f, std::uint64_t bytes) {
  if (::ftruncate(f.descriptor(), static_cast<off_t>(bytes)) != 0)
    return detail::disk_failure("resize", f.path(), bytes, errno);
  return {};
}

CONFMAN_DECL failure posix_file_system::sync(file& f) {
  // No retry, not even on EINTR: after a failure the kernel may have dropped the dirty pages.
  const int error = detail::posix_files::sync_data(f.descriptor());
  if (error == 0) return locked_.file_synced(f.path());
  return locked_.file_not_synced(f.path(), detail::disk_failure("sync", f.path(), error),
                                 detail::no_space(error));
}

CONFMAN_DECL failure posix_file_system::sync_gently(file& f) {
  return detail::sync_and_pause(*this, f);
}

}  // namespace confman

#endif
