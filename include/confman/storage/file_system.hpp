// The one door between storage and a disk: a policy, so that the simulator can stand in for the kernel.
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
  existing,  // fails when there is no such file
  create,    // makes the file when it is missing; keeps what is in it otherwise
};

// What storage asks of a disk. Every call is synchronous and returns when it is done. Offsets and sizes are
// bytes. A failure carries errc::storage_failed (lock: errc::directory_in_use when another process holds it)
// and names the operation, the path, the offset, the system's reason and what to do. `file` is movable only
// and closes itself.
//
// What the caller may rely on after a crash: a write may survive as any subset of 512-byte sectors, in any
// order, until sync(file) returned success; a file's size likewise; a name (created, renamed, removed) until
// sync_directory() returned success. make_directory() is durable when it returns.
template <class F>
concept file_system =
    std::movable<typename F::file> && !std::copyable<typename F::file> &&
    requires(F & fs, typename F::file& file, const std::string& path, open_mode mode, std::uint64_t bytes,
             std::span<char> into, std::span<const std::string_view> pieces) {
  // Makes the directory and its missing parents; an existing one is fine.
  { fs.make_directory(path) } -> std::same_as<failure>;
  // Names in the directory, without "." and "..", in no particular order.
  { fs.list_directory(path) } -> std::same_as<result<std::vector<std::string>>>;
  // Makes creations, renames and removals in the directory durable. After a failure while a lock is held in
  // it every later call for it fails, too, whoever makes it, until that lock is taken anew: a second try may
  // succeed although names are lost.
  { fs.sync_directory(path) } -> std::same_as<failure>;
  { fs.open_file(path, mode) } -> std::same_as<result<typename F::file>>;
  // Replaces `to` if it exists, atomically.
  { fs.rename(path, path) } -> std::same_as<failure>;
  { fs.remove(path) } -> std::same_as<failure>;
  // Creates the file if needed and holds it exclusively until the returned file is destroyed or the process
  // ends.
  { fs.lock(path) } -> std::same_as<result<typename F::file>>;
  { fs.size(file) } -> std::same_as<result<std::uint64_t>>;
  // Returns how many bytes were read: fewer than asked only at the end of the file.
  { fs.read(file, bytes, into) } -> std::same_as<result<std::size_t>>;
  // Writes the pieces one after the other from the offset on, all of them or a failure.
  { fs.write(file, bytes, pieces) } -> std::same_as<failure>;
  // Writes `bytes` zeros from the offset on (real blocks, not a hole: later writes then need no metadata).
  { fs.zero_fill(file, bytes, bytes) } -> std::same_as<failure>;
  { fs.resize(file, bytes) } -> std::same_as<failure>;
  // Makes the file's content and size durable. After a failure the content is undefined: never
  // retry. If other files may have lost something, too, syncs fail for all files in a directory that is
  // locked, until its lock is taken anew.
  { fs.sync(file) } -> std::same_as<failure>;
};

// While one lives, opening a file on this thread waits for a free descriptor instead of failing for want of
// one: a host that has none left for a moment has no bad disk.
class descriptor_timeout {
 public:
  // wait(why) rests a moment and says whether to try again. Must outlive this.
  using waiting = std::function<bool(const failure& why)>;

  explicit descriptor_timeout(const waiting& wait) noexcept : before_(std::exchange(current(), &wait)) {}
  descriptor_timeout(const descriptor_timeout&) = delete;
  descriptor_timeout& operator=(const descriptor_timeout&) = delete;
  ~descriptor_timeout() { current() = before_; }

  // Whether to try again; at once false on a thread without patience.
  [[nodiscard]] static bool wait(const failure& why) { return current() != nullptr && (*current())(why); }

 private:
  [[nodiscard]] static const waiting*& current() noexcept {
    thread_local const waiting* innermost = nullptr;
    return innermost;
  }
  const waiting* before_;
};

#if defined(_WIN32)

// The disks of Windows. One instance may serve any number of logs and threads; what shares a directory has to
// share the instance, too. Paths are UTF-8, of any length, with either kind of slash; others fail with
// bad_option, as does a colon in a name. A call waits up to five seconds for a file that another program
// holds, such as a virus scanner. Only NTFS promises that sync_directory() makes names durable.
//
// New files are for the user of this process, the system and the administrators alone. lock() restricts the
// library's files in its directory in the same way, where it can; their owners keep access.
class windows_file_system {
 public:
  // The system reads a page from the disk before it changes a part of it, unless its cache has it.
  static constexpr std::size_t block_bytes = 4096;

  // A HANDLE and the path it was opened by (for messages). Closes in the destructor.
  class file {
   public:
    file() noexcept = default;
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

    [[nodiscard]] void* handle() const noexcept { return handle_; }
    [[nodiscard]] const std::string& path() const noexcept { return path_; }

   private:
    friend windows_file_system;
    void* handle_ = nullptr;
    std::string path_;
    std::shared_ptr<const file> directory_;  // of a lock
    std::wstring place_;                     // of that directory: its path without links
  };

  [[nodiscard]] CONFMAN_DECL failure make_directory(const std::string& path);
  [[nodiscard]] CONFMAN_DECL result<std::vector<std::string>> list_directory(const std::string& path);
  [[nodiscard]] CONFMAN_DECL failure sync_directory(const std::string& path);
  [[nodiscard]] CONFMAN_DECL result<file> open_file(const std::string& path, open_mode mode);
  // On FAT and on network shares it fails if `to` stays open.
  [[nodiscard]] CONFMAN_DECL failure rename(const std::string& from, const std::string& to);
  [[nodiscard]] CONFMAN_DECL failure remove(const std::string& path);
  // Waits a second for a lock that is taken, since that of a process which has ended may linger. While it is
  // held, nobody can rename or remove the file or its directory, and what is done to files there is done in
  // that directory, wherever a link on its path leads by now.
  [[nodiscard]] CONFMAN_DECL result<file> lock(const std::string& path);
  [[nodiscard]] CONFMAN_DECL result<std::uint64_t> size(file& f);
  [[nodiscard]] CONFMAN_DECL result<std::size_t> read(file& f, std::uint64_t offset, std::span<char> into);
  [[nodiscard]] CONFMAN_DECL failure write(file& f, std::uint64_t offset,
                                           std::span<const std::string_view> pieces);
  [[nodiscard]] CONFMAN_DECL failure zero_fill(file& f, std::uint64_t offset, std::uint64_t bytes);
  [[nodiscard]] CONFMAN_DECL failure resize(file& f, std::uint64_t bytes);
  [[nodiscard]] CONFMAN_DECL failure sync(file& f);

  // These three do what those of posix_file_system do.
  [[nodiscard]] CONFMAN_DECL failure sync_gently(file& f);
  [[nodiscard]] CONFMAN_DECL failure rename_new(const std::string& from, const std::string& to);
  [[nodiscard]] CONFMAN_DECL failure check_place(const file& lock, const std::string& name) const;

 private:
  [[nodiscard]] CONFMAN_DECL failure make_directory(const std::string& path, bool for_this_user);
  [[nodiscard]] CONFMAN_DECL failure rename(const std::string& from, const std::string& to, bool replace);
  // The path as the calls of Win32 take it.
  [[nodiscard]] CONFMAN_DECL result<std::wstring> place_of(const std::string& path) const;

  detail::locked_directories<file> locked_;
};

using native_file_system = windows_file_system;

#else

// The disks of Linux and macOS. One instance may serve any number of logs and threads; what shares a
// directory has to share the instance, too. The directory of a lock stays open as long as the lock: syncing
// its names needs no free descriptor, and what is done to files in it is done there, even if its path leads
// to another directory by now, where another process may have its files.
//
// New files have the mode 0600. lock() takes the rights of group and others from the library's files in its
// directory, where it can.
class posix_file_system {
 public:
  // The kernel reads a block from the disk before it changes a part of it, unless its page cache has it.
  static constexpr std::size_t block_bytes = 4096;

  // A descriptor and the path it was opened by (for messages). Closes in the destructor.
  class file {
   public:
    file() noexcept = default;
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

    [[nodiscard]] int descriptor() const noexcept { return descriptor_; }
    [[nodiscard]] const std::string& path() const noexcept { return path_; }

   private:
    friend posix_file_system;
    int descriptor_ = -1;
    std::string path_;
    std::shared_ptr<const file> directory_;  // of a lock
    std::shared_ptr<const file> root_;       // from which the path of a lock begins
    int locked_by_ = 0;                      // the process that has the lock
  };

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

  // The same for a part of a long file of which nothing waits: rests afterwards as long as that took, so that
  // the syncs of others find the disk free half of the time.
  [[nodiscard]] CONFMAN_DECL failure sync_gently(file& f);

  // As rename(), but never replaces a file: bad_option. (Where there are no links, it may in a race.)
  [[nodiscard]] CONFMAN_DECL failure rename_new(const std::string& from, const std::string& to);

  // Whether the directory of the file from lock() is still the one at its path, with `name` in it: somebody
  // may have removed, renamed, replaced or emptied it meanwhile, and what is written there then is lost.
  // Error: directory_lost. Any thread.
  [[nodiscard]] CONFMAN_DECL failure check_place(const file& lock, const std::string& name) const;

 private:
  [[nodiscard]] CONFMAN_DECL failure make_directory(const std::string& path, unsigned mode);
  // What openat() and its like take.
  struct place {
    std::shared_ptr<const file> directory;  // keeps `at` open
    int at;
    std::string name;
  };
  [[nodiscard]] CONFMAN_DECL place place_of(const std::string& path) const;

  detail::locked_directories<file> locked_;
};

// The file system of this platform, which the library uses wherever you name no other: windows_file_system on
// Windows, posix_file_system elsewhere.
using native_file_system = posix_file_system;

#endif

static_assert(file_system<native_file_system>);

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/storage/impl/posix_file_system.ipp"
#include "confman/detail/storage/impl/windows_file_system.ipp"
#endif
