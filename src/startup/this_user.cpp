#include "this_user.hpp"

#if !defined(_WIN32)
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#endif

namespace confman::detail::startup {

#if defined(_WIN32)

// A process does not change its user, and each user has a temporary directory.
std::string user_without_access(const std::string&) {
  return {};
}

bool is_own_directory(const std::string&) {
  return true;
}

void give_to_owner_of(const std::string&, const std::string&) {}

#else

// A missing path is no error here, because a member keeps its directory open across chroot().
std::string user_without_access(const std::string& directory) {
  if (::faccessat(AT_FDCWD, directory.c_str(), R_OK | W_OK | X_OK, AT_EACCESS) == 0) return {};
  const int error = errno;
  if (error != EACCES && error != EROFS) return {};
  return "user " + std::to_string(::geteuid()) + (error == EROFS ? ", on a read-only file system," : "");
}

bool is_own_directory(const std::string& path) {
  struct stat info {};
  return ::lstat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode) && info.st_uid == ::geteuid();
}

// After a failure the member says at its start that it cannot open the file.
void give_to_owner_of(const std::string& directory, const std::string& file) {
  struct stat info {};
  if (::geteuid() == 0 && ::stat(directory.c_str(), &info) == 0)
    static_cast<void>(!::lchown(file.c_str(), info.st_uid, info.st_gid));
}

#endif

}  // namespace confman::detail::startup
