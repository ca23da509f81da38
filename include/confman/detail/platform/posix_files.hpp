// These functions wrap the POSIX calls for files that need care, for example because Linux and macOS differ.
#pragma once

#if !defined(_WIN32)

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstddef>

#if defined(__ENVIRONMENT_MAC_OS_X_VERSION_MIN_REQUIRED__) && \
    __ENVIRONMENT_MAC_OS_X_VERSION_MIN_REQUIRED__ < 110000
#error "confman needs macOS 11 or later, for pwritev(): raise the deployment target"
#endif

namespace confman::detail::posix_files {

// Works like mkdir(), but the owner gets all permissions. Some daemons set a umask such as 0177 for their
// files, which would make a new directory unusable.
inline int make_directory(const char* path, mode_t mode) noexcept {
  if (::mkdir(path, mode) != 0) return -1;
  struct stat made {};
  if (::lstat(path, &made) == 0 && S_ISDIR(made.st_mode) && (made.st_mode & S_IRWXU) != S_IRWXU)
    (void)::chmod(path, (made.st_mode & 07777) | S_IRWXU);  // A failure shows when the directory is used.
  return 0;
}

// Each of these is how some file system of macOS says that it doesn't know F_FULLFSYNC.
inline bool unknown_request(int error) noexcept {
  return error == ENOTSUP || error == ENOTTY || error == EINVAL;
}

// On macOS fsync() leaves the data in the drive's cache; F_FULLFSYNC empties that, too. full() and plain()
// make these calls, and return errno or 0. Only a file system that doesn't know the former gets the latter:
// after a real error fsync() could succeed although the data is lost.
template <class Full, class Plain>
int sync_through_cache(Full&& full, Plain&& plain) {
  const int error = full();
  return unknown_request(error) ? plain() : error;
}

// sync_names() and sync_data() return errno or 0.
#if defined(__APPLE__)

inline int sync_names(int directory) {
  return sync_through_cache([directory] { return ::fcntl(directory, F_FULLFSYNC) != -1 ? 0 : errno; },
                            [directory] { return ::fsync(directory) == 0 ? 0 : errno; });
}
inline int sync_data(int file) {
  return sync_names(file);
}
inline bool cannot_sync_names(int error) noexcept {
  return unknown_request(error);
}
inline bool cannot_lock(int error) noexcept {
  return error == ENOLCK || error == ENOTSUP || error == EOPNOTSUPP;
}
inline constexpr const char* system_log = "Console";
inline constexpr const char* limit_of_all_files = "kern.maxfiles";

#else

inline int sync_names(int directory) {
  return ::fsync(directory) == 0 ? 0 : errno;
}
inline int sync_data(int file) {
  return ::fdatasync(file) == 0 ? 0 : errno;
}
inline bool cannot_sync_names(int error) noexcept {
  return error == EINVAL;  // fsync(2)
}
inline bool cannot_lock(int error) noexcept {
  return error == ENOLCK;  // NFS without its lock service, flock(2)
}
inline constexpr const char* system_log = "dmesg";
inline constexpr const char* limit_of_all_files = "fs.file-max";

#endif

// Linux does a part of a longer read or write; macOS refuses it with EINVAL.
inline constexpr std::size_t most_bytes_at_once = INT_MAX;

// As pwritev(), of as much of `count` pieces (at least one) as a call may have.
inline ssize_t write_some(int file, const iovec* pieces, std::size_t count, off_t offset,
                          std::size_t most_bytes = most_bytes_at_once) {
  const iovec part = {pieces->iov_base, most_bytes};
  if (pieces->iov_len > most_bytes) return ::pwritev(file, &part, 1, offset);
  count = std::min<std::size_t>(count, IOV_MAX);
  std::size_t taken = 0;
  // NOLINTNEXTLINE(clang-analyzer-security.ArrayBound): the caller passes `count` pieces
  for (; taken < count && pieces[taken].iov_len <= most_bytes; ++taken) most_bytes -= pieces[taken].iov_len;
  return ::pwritev(file, pieces, static_cast<int>(taken), offset);
}

}  // namespace confman::detail::posix_files

#endif
