#include <fcntl.h>
#include <fmt/format.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>
#if defined(__APPLE__)
#include <sys/acl.h>
#else
#include <sys/xattr.h>
#endif

#include <cerrno>
#include <cstdint>
#include <optional>
#include <set>

#include "confman/detail/platform/posix_files.hpp"
#include "text.hpp"
#include "whole_file.hpp"

namespace confman::files::detail {
namespace fs = std::filesystem;
namespace {

// Messages name the path that the caller knows, not the temporary one.
[[noreturn]] void refuse_errno(const fs::path& path, std::string_view advice = {}) {
  const std::error_code code(errno, std::generic_category());
  throw refusal(failure(code, fmt::format("{}: {}{}", path.string(), code.message(), advice)));
}

// The system's words would seem to be about `path`, which the caller may well be allowed to write.
[[noreturn]] void refuse_beside(const fs::path& path) {
  refuse_errno(path, errno == EACCES || errno == EROFS ? needs_its_directory : "");
}

class descriptor {
 public:
  // `file`: what open() returned.
  descriptor(int file, const fs::path& path) : file_(file) {
    if (file < 0) refuse_errno(path);
  }
  descriptor(const descriptor&) = delete;
  descriptor& operator=(const descriptor&) = delete;
  ~descriptor() { ::close(file_); }
  [[nodiscard]] int get() const noexcept { return file_; }

 private:
  int file_;
};

[[nodiscard]] int open_directory(const fs::path& path) {
  return ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

void sync(const descriptor& file, const fs::path& path) {
  namespace calls = confman::detail::posix_files;
  // Some file systems have nothing to sync for a directory, and say so.
  errno = calls::sync_names(file.get());
  if (errno != 0 && !calls::cannot_sync_names(errno)) refuse_errno(path);
}

// What was begun and can't be finished is removed. Made when the file or directory is there: what another
// process has under that name stays.
class unfinished {
 public:
  explicit unfinished(fs::path path) : path_(std::move(path)) {}
  unfinished(const unfinished&) = delete;
  unfinished& operator=(const unfinished&) = delete;
  ~unfinished() {
    std::error_code ignored;
    if (!path_.empty()) fs::remove_all(path_, ignored);
  }
  void finish(const fs::path& as) {
    if (::rename(path_.c_str(), as.c_str()) != 0)
      refuse_errno(as, errno == EBUSY
                           ? ": a mount point can't be replaced: mount the directory above it instead"
                           : "");
    path_.clear();
  }

 private:
  fs::path path_;
};

// Random, since processes of several containers can have the same number and write to the same volume.
[[nodiscard]] fs::path temporary_name(const fs::path& path) {
  std::uint64_t number = 0;
  if (::getentropy(&number, sizeof number) != 0) refuse_errno(path);
  return path.parent_path() / fmt::format(".confman-{:016x}.new", number);
}

// It follows no link, because one may have appeared since place_of().
[[nodiscard]] std::optional<struct stat> status_of(const fs::path& path) {
  struct stat found {};
  if (::lstat(path.c_str(), &found) == 0) return found;
  if (errno != ENOENT) refuse_errno(path);
  return std::nullopt;
}

// Another user's link may lead only to what that user owns. It could otherwise make this process write a file
// on that user's behalf.
void check_link(const fs::path& link, uid_t owner, const fs::path& target) {
  if (owner == 0 || owner == ::geteuid()) return;
  for (const fs::path& place : {target, target.parent_path()})
    if (const std::optional<struct stat> found = status_of(place); found && found->st_uid == owner) return;
  throw refusal(std::errc::permission_denied,
                fmt::format("{} is a link that user {} has made to a file of another user, so it is not "
                            "followed: remove the link, or specify the path that it leads to",
                            link.string(), owner));
}

// The kernel does not follow the text of a link such as /proc/PID/root.
void check_tree(const fs::path& given, const fs::path& place) {
  std::error_code missing;
  if (!fs::is_directory(given, missing) && !fs::is_directory(place, missing)) return;
  if (fs::equivalent(given, place, missing)) return;
  throw refusal(std::errc::not_supported,
                given.string() +
                    " leads into another file system tree: run the command inside that tree, or "
                    "specify the path of its mount");
}

[[nodiscard]] fs::path resolved(const fs::path& absolute, int& links) {
  fs::path place = absolute.root_path(), given = place;
  for (const fs::path& part : absolute.relative_path()) {
    if (part.empty() || part == ".") continue;
    given /= part;
    place = part == ".." && fs::is_directory(place) ? place.parent_path() : place / part;
    if (const std::optional<struct stat> found = status_of(place); found && S_ISLNK(found->st_mode)) {
      if (++links > 40)
        throw refusal(std::errc::too_many_symbolic_link_levels,
                      place.string() + ": too many levels of symbolic links");
      fs::path target = resolved(place.parent_path() / fs::read_symlink(place), links);
      check_link(place, found->st_uid, target);
      place = std::move(target);
    }
    if (links != 0) check_tree(given, place);
  }
  return place;
}

void take_owner(const descriptor& file, const struct stat& like, const fs::path& path) {
  struct stat now {};
  if (::fstat(file.get(), &now) != 0) refuse_errno(path);
  if (now.st_uid == like.st_uid && now.st_gid == like.st_gid) return;
  if (::fchown(file.get(), like.st_uid, like.st_gid) == 0) return;
  const std::error_code code(errno, std::generic_category());
  throw refusal(failure(
      code, fmt::format("{}: it belongs to user {} and group {}. This process can't give the new file that "
                        "replaces it the same owner ({}): run as that user, or remove the old file first",
                        path.string(), like.st_uid, like.st_gid, code.message())));
}

#if defined(__APPLE__)
// A file that had no list doesn't keep the one that its directory hands down.
void take_lists(const descriptor& file, const struct stat& /*like*/, const fs::path& path) {
  acl_t list = ::acl_get_file(path.c_str(), ACL_TYPE_EXTENDED);
  const bool had_none = !list;
  if (had_none && errno != ENOENT && errno != ENOTSUP && errno != EOPNOTSUPP) refuse_errno(path);
  if (had_none) list = ::acl_init(0);
  const int error = list && ::acl_set_fd_np(file.get(), list, ACL_TYPE_EXTENDED) == 0 ? 0 : errno;
  if (list) ::acl_free(list);
  if (error == 0 || (had_none && (error == ENOTSUP || error == EOPNOTSUPP))) return;
  errno = error;
  refuse_errno(path, ": its access control list can't be copied to its replacement: specify a new path");
}
#else
// With an access control list the group's bits of the mode are the most that anybody on the list may do
// (acl(5)). The mode alone would give that to the group, and shut out those on the list. A file that had no
// list doesn't keep the one that its directory hands down.
void take_list(const descriptor& file, const char* name, const fs::path& path) {
  std::string list(65536, '\0');  // XATTR_SIZE_MAX, which only the kernel's headers have
  const ssize_t size = ::getxattr(path.c_str(), name, list.data(), list.size());
  if (size < 0 && errno == ENOTSUP) return;
  if (size < 0 && errno != ENODATA) refuse_errno(path);
  const int outcome = size < 0
                          ? ::fremovexattr(file.get(), name)
                          : ::fsetxattr(file.get(), name, list.data(), static_cast<std::size_t>(size), 0);
  if (outcome != 0 && errno != ENODATA && (size >= 0 || errno != ENOTSUP))
    refuse_errno(path, ": its access control list can't be copied to its replacement: specify a new path");
}

// A confined program may be able to read only files with this label. A policy may forbid relabelling, and the
// file then has the label that its directory gives it, like any other new file.
void take_selinux_label(const descriptor& file, const fs::path& path) {
  constexpr const char* name = "security.selinux";
  std::string label(4096, '\0');
  const ssize_t size = ::getxattr(path.c_str(), name, label.data(), label.size());
  if (size > 0) (void)::fsetxattr(file.get(), name, label.data(), static_cast<std::size_t>(size), 0);
}

void take_lists(const descriptor& file, const struct stat& like, const fs::path& path) {
  take_selinux_label(file, path);
  take_list(file, "system.posix_acl_access", path);
  if (S_ISDIR(like.st_mode)) take_list(file, "system.posix_acl_default", path);
}
#endif

// The mode comes last: changing the owner takes some of its bits away.
void take_access(const descriptor& file, const struct stat& like, const fs::path& path) {
  take_owner(file, like, path);
  take_lists(file, like, path);
  if (::fchmod(file.get(), like.st_mode & 07777) != 0) refuse_errno(path);
}

void write_bytes(const descriptor& file, std::string_view bytes, const fs::path& path) {
  while (!bytes.empty()) {
    const ssize_t count = ::write(file.get(), bytes.data(), bytes.size());
    if (count < 0 && errno != EINTR) refuse_errno(path);
    if (count > 0) bytes.remove_prefix(static_cast<std::size_t>(count));
  }
}

[[nodiscard]] int create(const fs::path& path) {
  return ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
}

}  // namespace

fs::file_type type_of(const fs::path& path, std::error_code& failed) {
  return fs::status(path, failed).type();
}

std::error_code for_each_in(const fs::path& directory, const std::function<void(const fs::path&)>& visit) {
  std::error_code failed;
  for (fs::directory_iterator each(directory, failed), end; !failed && each != end; each.increment(failed))
    visit(each->path());
  return failed;
}

std::string_view problem_of_file_name(std::string_view /*name*/) {
  return {};
}

fs::path place_of(const std::string& path) {
  int links = 0;
  return resolved(fs::absolute(path), links);
}

void replace_file(const fs::path& path, std::string_view bytes) {
  const std::optional<struct stat> old = status_of(path);
  if (old && !S_ISREG(old->st_mode))
    throw refusal(std::errc::invalid_argument, path.string() + std::string(no_regular_file));
  const descriptor directory(open_directory(path.parent_path()), path.parent_path());
  const fs::path temporary = temporary_name(path);
  const int made = create(temporary);
  if (made < 0) refuse_beside(path);
  const descriptor file(made, path);
  unfinished whole(temporary);
  if (old) take_access(file, *old, path);
  write_bytes(file, bytes, path);
  sync(file, path);
  whole.finish(path);
  sync(directory, path);
}

void replace_directory(const fs::path& path, const written_tree& tree) {
  const std::optional<struct stat> old = status_of(path);
  const descriptor parent(open_directory(path.parent_path()), path.parent_path());
  const fs::path temporary = temporary_name(path);
  if (confman::detail::posix_files::make_directory(temporary.c_str(), 0700) != 0) refuse_beside(path);
  unfinished whole(temporary);
  if (old) take_access(descriptor(open_directory(temporary), path), *old, path);
  std::set<fs::path> directories{temporary};
  for (const written_entry& entry : tree) {
    const fs::path name(entry.path);
    const auto made = [&](int outcome) {
      if (outcome < 0 && errno == EEXIST) refuse_key(*entry.from, same_file_name);
      if (outcome < 0) refuse_errno(path / name);
      return outcome;
    };
    fs::path directory = temporary;
    for (const fs::path& part : name.parent_path()) {
      directory /= part;
      if (!directories.insert(directory).second) continue;
      made(confman::detail::posix_files::make_directory(directory.c_str(), 0700));
      if (old) take_owner(descriptor(open_directory(directory), path / name), *old, path);
    }
    const descriptor file(made(create(temporary / name)), path / name);
    if (old) take_owner(file, *old, path);
    write_bytes(file, entry.from->value + '\n', path / name);
    // On macOS this ends at the drive's cache, which the directories' syncs then empty once for all files.
    if (::fsync(file.get()) != 0 && errno != EINVAL) refuse_errno(path / name);
  }
  for (const fs::path& directory : directories) sync(descriptor(open_directory(directory), path), path);
  whole.finish(path);
  sync(parent, path);
}

}  // namespace confman::files::detail
