// A storage does all disk I/O through a file system policy, so that the simulator can replace the disk.
#pragma once

#include <atomic>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/storage/locked_directories.hpp"
#include "confman/error.hpp"

namespace confman {

enum class open_mode {
  existing,  // Opening fails if there is no such file.
  create,    // Opening creates a missing file, and keeps the content of an existing one.
};

// A file_system provides the operations that a storage needs from a disk. Every call is synchronous. Offsets
// and sizes are in bytes. A failure has the code storage_failed, and its message names the operation, the
// path, the offset, the system's reason and a remedy. `file` is move-only and closes itself.
//
// After a crash, any subset of a write's 512-byte sectors may survive, until sync(file) has succeeded. The
// file's size is equally uncertain. A creation, rename or removal is durable only after sync_directory().
template <class F>
concept file_system =
    std::movable<typename F::file> && !std::copyable<typename F::file> &&
    requires(F & fs, typename F::file& file, const std::string& path, open_mode mode, std::uint64_t bytes,
             std::span<char> into, std::span<const std::string_view> pieces) {
  // Durably creates the directory and its missing parents. It succeeds if the directory exists.
  { fs.make_directory(path) } -> std::same_as<failure>;
  // Returns the names in the directory, without "." and "..", in any order.
  { fs.list_directory(path) } -> std::same_as<result<std::vector<std::string>>>;
  // Makes creations, renames and removals in the directory durable. If it fails in a locked directory, every
  // later call fails until the lock is taken again, because a retry could succeed although names were lost.
  { fs.sync_directory(path) } -> std::same_as<failure>;
  // Opens a file for reading and writing.
  { fs.open_file(path, mode) } -> std::same_as<result<typename F::file>>;
  // rename(from, to) atomically replaces `to` if it exists.
  { fs.rename(path, path) } -> std::same_as<failure>;
  // Removes a file. It fails if there is none.
  { fs.remove(path) } -> std::same_as<failure>;
  // Creates the file if needed, and locks it until the result is destroyed or the process ends. It fails with
  // directory_in_use if the lock is taken.
  { fs.lock(path) } -> std::same_as<result<typename F::file>>;
  // Returns the file's size.
  { fs.size(file) } -> std::same_as<result<std::uint64_t>>;
  // Reads at an offset, and returns the byte count. It fills the buffer unless the file ends first.
  { fs.read(file, bytes, into) } -> std::same_as<result<std::size_t>>;
  // Writes all pieces consecutively at an offset, or fails.
  { fs.write(file, bytes, pieces) } -> std::same_as<failure>;
  // zero_fill(file, offset, bytes) writes real blocks, not a hole, so later writes change no metadata.
  { fs.zero_fill(file, bytes, bytes) } -> std::same_as<failure>;
  // Truncates the file, or extends it with zeros.
  { fs.resize(file, bytes) } -> std::same_as<failure>;
  // Makes the file's content and size durable. After a failure the content is undefined, so never retry. If
  // other files may have lost data too, all syncs in a locked directory fail until its lock is taken again.
  { fs.sync(file) } -> std::same_as<failure>;
};

namespace detail {

// This struct shows what a native file system knows beyond the file_system concept.
struct file_system_access {
  template <class FileSystem>
  [[nodiscard]] static bool has_failed_sync(const FileSystem& fs, const std::string& directory) {
    return fs.locked_.has_failed_sync(directory);
  }
};

// While this guard lives, opening a file on this thread waits for a free descriptor instead of failing, so
// that a temporary shortage does not count as a disk failure. Threads and lifetime: Destroy guards on the
// thread that created them, in reverse order.
class descriptor_timeout {
 public:
  // This callback sleeps briefly and returns whether to retry. It must outlive the guard.
  using waiting = std::function<bool(const failure& why)>;

  // Makes `wait` this thread's callback until the guard is destroyed.
  explicit descriptor_timeout(const waiting& wait) noexcept : before_(std::exchange(current(), &wait)) {}
  descriptor_timeout(const descriptor_timeout&) = delete;
  descriptor_timeout& operator=(const descriptor_timeout&) = delete;
  ~descriptor_timeout() { current() = before_; }

  // Calls this thread's callback and returns whether to retry. Without a guard, it returns false at once.
  [[nodiscard]] static bool wait(const failure& why) { return current() != nullptr && (*current())(why); }

 private:
  [[nodiscard]] static const waiting*& current() noexcept {
    thread_local const waiting* innermost = nullptr;
    return innermost;
  }
  const waiting* before_;
};

}  // namespace detail

#if defined(_WIN32)

// This class implements file_system on Windows. All users of a directory must share one instance. Paths are
// UTF-8, of any length, with either kind of slash. Other paths, and a colon in a name, fail with bad_option.
// A call waits up to five seconds for a file that another program, such as a virus scanner, holds. Only NTFS
// guarantees that sync_directory() makes names durable.
//
// Only this process's user, the system and the administrators can access new files. lock() restricts the
// library's existing files in its directory likewise, where it can; their owners keep access. Threads: one
// instance may serve any number of logs and threads. Lifetime: it must outlive its logs.
class windows_file_system {
 public:
  // A page has this size. A partial write of an uncached page first reads that page from the disk.
  static constexpr std::size_t block_bytes = 4096;

  // A `file` owns a HANDLE, and keeps its path for error messages. Threads and lifetime: The rules of
  // std::unique_ptr apply.
  class file {
   public:
    file() noexcept = default;
    // Takes ownership of `handle`.
    file(void* handle, std::string path) noexcept : handle_(handle), path_(std::move(path)) {}
    file(file&& other) noexcept { *this = std::move(other); }
    file& operator=(file&& other) noexcept {
      std::swap(handle_, other.handle_);
      std::swap(path_, other.path_);
      std::swap(directory_, other.directory_);
      std::swap(place_, other.place_);
      return *this;
    }
    CONFMAN_DECL ~file();

    // These accessors return the HANDLE, which the file still owns, and the path.
    [[nodiscard]] void* handle() const noexcept { return handle_; }
    [[nodiscard]] const std::string& path() const noexcept { return path_; }

   private:
    friend windows_file_system;
    void* handle_ = nullptr;
    std::string path_;
    std::shared_ptr<const file> directory_;  // A lock file keeps its directory open.
    std::wstring place_;                     // That directory has this path, with links resolved.
  };

  // These functions implement the file_system concept.
  [[nodiscard]] CONFMAN_DECL failure make_directory(const std::string& path);
  [[nodiscard]] CONFMAN_DECL result<std::vector<std::string>> list_directory(const std::string& path);
  [[nodiscard]] CONFMAN_DECL failure sync_directory(const std::string& path);
  [[nodiscard]] CONFMAN_DECL result<file> open_file(const std::string& path, open_mode mode);
  // Renames a file. On FAT and on network shares it fails if `to` stays open.
  [[nodiscard]] CONFMAN_DECL failure rename(const std::string& from, const std::string& to);
  // Removes a file, as the file_system concept describes.
  [[nodiscard]] CONFMAN_DECL failure remove(const std::string& path);
  // Takes the lock, waiting up to a second because an ended process's lock may linger. While it is held,
  // nobody can rename or remove the file or its directory, and operations on the directory's files stay in
  // that directory even if a link on its path changes.
  [[nodiscard]] CONFMAN_DECL result<file> lock(const std::string& path);
  // These functions implement the file_system concept.
  [[nodiscard]] CONFMAN_DECL result<std::uint64_t> size(file& f);
  [[nodiscard]] CONFMAN_DECL result<std::size_t> read(file& f, std::uint64_t offset, std::span<char> into);
  [[nodiscard]] CONFMAN_DECL failure write(file& f, std::uint64_t offset,
                                           std::span<const std::string_view> pieces);
  [[nodiscard]] CONFMAN_DECL failure zero_fill(file& f, std::uint64_t offset, std::uint64_t bytes);
  [[nodiscard]] CONFMAN_DECL failure resize(file& f, std::uint64_t bytes);
  [[nodiscard]] CONFMAN_DECL failure sync(file& f);

  // Syncs a background file, then sleeps for as long as that took, up to 50 ms, to leave the disk to others.
  [[nodiscard]] CONFMAN_DECL failure sync_gently(file& f);
  // Renames a file, but fails with bad_option if `to` exists.
  [[nodiscard]] CONFMAN_DECL failure rename_new(const std::string& from, const std::string& to);
  // Fails with directory_lost unless the lock's directory is still at its path and contains `name`.
  [[nodiscard]] CONFMAN_DECL failure check_place(const file& lock, const std::string& name) const;

 private:
  [[nodiscard]] CONFMAN_DECL failure make_directory(const std::string& path, bool for_this_user);
  [[nodiscard]] CONFMAN_DECL failure rename(const std::string& from, const std::string& to, bool replace);
  // Converts a path to the form that Win32 calls take.
  [[nodiscard]] CONFMAN_DECL result<std::wstring> place_of(const std::string& path) const;

  friend detail::file_system_access;
  detail::locked_directories<file> locked_;
};

using native_file_system = windows_file_system;

#else

// This class implements file_system on Linux and macOS. All users of a directory must share one instance. A
// locked directory stays open, so syncing it needs no free descriptor, and operations on its files stay in it
// even if its path now leads to another process's directory.
//
// New files have mode 0600. lock() removes group and other permissions from the library's files in its
// directory, where it can. Threads: one instance may serve any number of logs and threads. Lifetime: it must
// outlive its logs.
class posix_file_system {
 public:
  // A block has this size. A partial write of an uncached block first reads that block from the disk.
  static constexpr std::size_t block_bytes = 4096;

  // A `file` owns a descriptor, and keeps its path for error messages. Threads and lifetime: The rules of
  // std::unique_ptr apply.
  class file {
   public:
    file() noexcept = default;
    // Takes ownership of `descriptor`.
    file(int descriptor, std::string path) noexcept : descriptor_(descriptor), path_(std::move(path)) {}
    file(file&& other) noexcept
        : descriptor_(std::exchange(other.descriptor_, -1)),
          path_(std::move(other.path_)),
          directory_(std::move(other.directory_)),
          root_(std::move(other.root_)),
          locked_by_(other.locked_by_) {}
    file& operator=(file&& other) noexcept {
      std::swap(descriptor_, other.descriptor_);
      std::swap(path_, other.path_);
      std::swap(directory_, other.directory_);
      std::swap(root_, other.root_);
      std::swap(locked_by_, other.locked_by_);
      return *this;
    }
    CONFMAN_DECL ~file();

    // These accessors return the descriptor, which the file still owns, and the path.
    [[nodiscard]] int descriptor() const noexcept { return descriptor_; }
    [[nodiscard]] const std::string& path() const noexcept { return path_; }

   private:
    friend posix_file_system;
    int descriptor_ = -1;
    std::string path_;
    std::shared_ptr<const file> directory_;  // A lock file keeps its directory open.
    std::shared_ptr<const file> root_;       // A lock file's path begins at this directory.
    int locked_by_ = 0;                      // This process holds the lock.
  };

  // These functions implement the file_system concept.
  [[nodiscard]] CONFMAN_DECL failure make_directory(const std::string& path);
  [[nodiscard]] CONFMAN_DECL result<std::vector<std::string>> list_directory(const std::string& path);
  [[nodiscard]] CONFMAN_DECL failure sync_directory(const std::string& path);
  [[nodiscard]] CONFMAN_DECL result<file> open_file(const std::string& path, open_mode mode);
  [[nodiscard]] CONFMAN_DECL failure rename(const std::string& from, const std::string& to);
  [[nodiscard]] CONFMAN_DECL failure remove(const std::string& path);
  [[nodiscard]] CONFMAN_DECL result<file> lock(const std::string& path);
  [[nodiscard]] CONFMAN_DECL result<std::uint64_t> size(file& f);
  [[nodiscard]] CONFMAN_DECL result<std::size_t> read(file& f, std::uint64_t offset, std::span<char> into);
  [[nodiscard]] CONFMAN_DECL failure write(file& f, std::uint64_t offset,
                                           std::span<const std::string_view> pieces);
  [[nodiscard]] CONFMAN_DECL failure zero_fill(file& f, std::uint64_t offset, std::uint64_t bytes);
  [[nodiscard]] CONFMAN_DECL failure resize(file& f, std::uint64_t bytes);
  [[nodiscard]] CONFMAN_DECL failure sync(file& f);

  // Syncs a background file, then sleeps for as long as that took, up to 50 ms, to leave the disk to others.
  [[nodiscard]] CONFMAN_DECL failure sync_gently(file& f);

  // Renames a file, but fails with bad_option if `to` exists. Without hard links, that check can race.
  [[nodiscard]] CONFMAN_DECL failure rename_new(const std::string& from, const std::string& to);

  // Checks that the lock's directory is still at its path and contains `name`. Writes to a directory that was
  // removed, renamed, replaced or emptied would be lost. Errors: directory_lost. Threads: any.
  [[nodiscard]] CONFMAN_DECL failure check_place(const file& lock, const std::string& name) const;

 private:
  [[nodiscard]] CONFMAN_DECL failure make_directory(const std::string& path, unsigned mode);
  // A place holds the arguments of openat() and related calls.
  struct place {
    std::shared_ptr<const file> directory;  // It keeps `at` open.
    int at;
    std::string name;
  };
  [[nodiscard]] CONFMAN_DECL place place_of(const std::string& path) const;

  friend detail::file_system_access;
  detail::locked_directories<file> locked_;
};

// The default file system is windows_file_system on Windows, and posix_file_system elsewhere.
using native_file_system = posix_file_system;

#endif

static_assert(file_system<native_file_system>);

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/storage/impl/posix_file_system.ipp"
#include "confman/detail/storage/impl/windows_file_system.ipp"
#endif
