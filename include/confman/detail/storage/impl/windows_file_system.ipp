#pragma once

#include "confman/storage/file_system.hpp"

#if defined(_WIN32)

#include <algorithm>
#include <array>
#include <chrono>

#include "confman/detail/platform/windows_files.hpp"
#include "confman/detail/storage/real_disks.hpp"

namespace confman {

namespace detail::windows_files {

// Errors that MinGW's headers lack.
inline constexpr DWORD virus_infected = 225, virus_deleted = 226, file_system_limitation = 665,
                       disk_quota_exceeded = 1295;

inline bool no_space(DWORD error) noexcept {
  return error == ERROR_DISK_FULL || error == ERROR_HANDLE_DISK_FULL || error == disk_quota_exceeded;
}

inline bool no_writing(DWORD error) noexcept {
  return error == ERROR_ACCESS_DENIED || error == ERROR_WRITE_PROTECT || error == ERROR_NETWORK_ACCESS_DENIED;
}

inline bool no_handle(DWORD error) noexcept {
  return error == ERROR_TOO_MANY_OPEN_FILES || error == ERROR_NO_SYSTEM_RESOURCES;
}

inline bool missing(DWORD error) noexcept {
  return error == ERROR_FILE_NOT_FOUND || error == ERROR_PATH_NOT_FOUND;
}

inline const char* advice(DWORD error) {
  if (no_space(error)) return "free up space on this volume (or raise the quota)";
  if (no_handle(error))
    return "Windows is short of handles or memory: find the process that uses them (Task Manager)";
  if (missing(error)) return "the file or directory is missing: check the configured data directory";
  if (held_by_another(error))
    return "another program has the file open (find that program with Resource Monitor): exclude the "
           "directory from virus scanners, indexers and backup programs";
  switch (error) {
    case ERROR_ACCESS_DENIED:
      return "give the account that runs this process full control of that path (icacls), and check that the "
             "file is neither read-only nor kept open by another program";
    case ERROR_WRITE_PROTECT:
      return "the volume is read-only: find out why (Event Viewer), make it writable, then restart the "
             "member";
    case ERROR_DIRECTORY:
      return "part of the path is a file, not a directory: choose another data directory";
    case ERROR_INVALID_NAME:
    case ERROR_BAD_PATHNAME:
    case ERROR_FILENAME_EXCED_RANGE:
      return "a file name on Windows may have at most 255 characters, and can't contain any of "
             "< > : \" | ? *";
    case ERROR_BAD_NETPATH:
    case ERROR_BAD_NET_NAME:
    case ERROR_NETNAME_DELETED:
    case ERROR_UNEXP_NET_ERR:
      return "the network share doesn't answer: check it, and keep data directories on a local disk";
    case ERROR_FILE_TOO_LARGE:
    case file_system_limitation:
      return "the file is too large or too fragmented for this volume: use NTFS without compression";
    case virus_infected:
    case virus_deleted:
      return "a virus scanner has blocked or removed the file: exclude the directory from scanning, and "
             "restore the file from quarantine, not from a backup";
    case ERROR_CRC:
    case ERROR_IO_DEVICE:
    case ERROR_FILE_CORRUPT:
    case ERROR_DISK_CORRUPT:
      return "the disk reports an error: check it (Event Viewer, chkdsk) and replace it if necessary";
    default:
      return "check the volume and its disk";
  }
}

inline failure failed(const char* operation, const std::string& path, DWORD error) {
  return {errc::storage_failed,
          std::string(operation) + " " + path + ": " + reason(error) + "; " + advice(error)};
}

// Waits for a free handle if this thread has a descriptor_timeout.
template <class Open>
failure open_with_retry(const char* operation, const std::string& path, Open&& attempt) {
  for (;;) {
    const DWORD error = attempt();
    if (error == 0) return {};
    failure why = failed(operation, path, error);
    if (!no_handle(error) || !descriptor_timeout::wait(why)) return why;
  }
}

// Each call names its offset, so threads may share a handle. The highest two numbers would mean "at the end"
// and "where the last call ended".
inline std::optional<OVERLAPPED> position(std::uint64_t offset) {
  if (offset >> 63 != 0) return std::nullopt;
  OVERLAPPED at{};
  at.Offset = static_cast<DWORD>(offset);
  at.OffsetHigh = static_cast<DWORD>(offset >> 32);
  return at;
}

// A call counts its bytes in 32 bits, and network shares refuse far less than that.
inline DWORD at_once(std::size_t bytes) noexcept {
  return static_cast<DWORD>(std::min<std::size_t>(bytes, std::size_t{16} << 20));
}

// Moves `offset` behind what was written.
inline failure write_all(const windows_file_system::file& f, std::uint64_t& offset, std::string_view bytes) {
  while (!bytes.empty()) {
    std::optional<OVERLAPPED> at = position(offset);
    DWORD written = 0, error = ERROR_NEGATIVE_SEEK;
    if (at)
      error = error_unless(::WriteFile(f.handle(), bytes.data(), at_once(bytes.size()), &written, &*at));
    if (error == 0 && written == 0) error = ERROR_DISK_FULL;
    if (error != 0) return failed("write", at_offset(f.path(), offset), error);
    offset += written;
    bytes.remove_prefix(written);
  }
  return {};
}

// Nobody can read a byte that is locked. This one lies far behind the end, so the file can be copied.
inline OVERLAPPED byte_of_a_lock() {
  return *position(std::uint64_t{1} << 40);
}

// Windows frees the lock of a process that has ended, but not at once.
inline constexpr std::chrono::seconds timeout_with_a_lock{1};

}  // namespace detail::windows_files

CONFMAN_DECL windows_file_system::file::~file() {
  if (handle_ == nullptr) return;
  if (directory_) {  // closing alone may free the lock only later
    OVERLAPPED at = detail::windows_files::byte_of_a_lock();
    (void)::UnlockFileEx(handle_, 0, 1, 0, &at);
  }
  ::CloseHandle(handle_);
}

CONFMAN_DECL result<std::wstring> windows_file_system::place_of(const std::string& path) const {
  result<std::wstring> whole = detail::extended_path(path);
  const std::shared_ptr<const file> directory = locked_.find(detail::parent_directory(path));
  if (!whole || !directory) return whole;
  return detail::windows_files::inside(directory->place_, whole->substr(whole->rfind(L'\\') + 1));
}

// A data directory holds all values, so only the user of this process may read it.
CONFMAN_DECL failure windows_file_system::make_directory(const std::string& path) {
  return make_directory(detail::absolute_path(path), true);
}

CONFMAN_DECL failure windows_file_system::make_directory(const std::string& path, bool for_this_user) {
  namespace calls = detail::windows_files;
  const result<std::wstring> place = detail::extended_path(path);
  if (!place) return place.error();
  if (const detail::file_kind kind = detail::kind_of_file(path); kind != detail::file_kind::missing)
    return kind == detail::file_kind::directory ? failure{}
                                                : calls::failed("make directory", path, ERROR_DIRECTORY);
  const auto make = [&] {
    return for_this_user ? calls::make_private_directory(*place)
                         : calls::error_unless(::CreateDirectoryW(place->c_str(), nullptr));
  };
  DWORD error = make();
  const std::string parent = detail::parent_directory(path);
  if ((calls::missing(error) || error == ERROR_DIRECTORY) && parent.size() < path.size()) {
    if (failure f = make_directory(parent, false)) return f;
    error = make();
  }
  if (error != 0 && error != ERROR_ALREADY_EXISTS) return calls::failed("make directory", path, error);
  // Not the parent, in which this user may have no right to add files: a flush includes the directories
  // above ([MS-FSA], "Server Requests Flushing Cached Data").
  return sync_directory(path);
}

CONFMAN_DECL result<std::vector<std::string>> windows_file_system::list_directory(const std::string& path) {
  namespace calls = detail::windows_files;
  const std::shared_ptr<const file> held = locked_.find(detail::without_slashes(path));
  const result<std::wstring> place = held ? held->place_ : detail::extended_path(path);
  if (!place) return place.error();
  std::vector<std::wstring> found;
  const auto list = [&] { return found.clear(), calls::list(*place, found); };
  if (failure f = calls::open_with_retry("list directory", path, list)) return f;
  std::vector<std::string> names;
  for (const std::wstring& name : found)
    if (!name.starts_with(calls::removed_prefix)) names.push_back(detail::from_utf16(name));
  return names;
}

CONFMAN_DECL failure windows_file_system::sync_directory(const std::string& path) {
  namespace calls = detail::windows_files;
  return locked_.sync_directory(path, [&path](const file* held) -> decltype(locked_)::directory_sync {
    calls::handle opened;
    if (held == nullptr) {
      const result<std::wstring> place = detail::extended_path(path);
      if (!place) return {place.error()};
      // A flush needs the right to write.
      const auto open = [&] { return calls::open_directory(opened, *place, FILE_ADD_FILE); };
      if (failure f = calls::open_with_retry("open directory", path, open)) return {f};
    }
    const DWORD error = calls::error_unless(::FlushFileBuffers(held ? held->handle_ : opened.get()));
    if (error == 0) return {};
    return {calls::failed("sync directory", path, error), calls::unsupported(error)};
  });
}

CONFMAN_DECL result<windows_file_system::file> windows_file_system::open_file(const std::string& path,
                                                                              open_mode mode) {
  namespace calls = detail::windows_files;
  const result<std::wstring> place = place_of(path);
  if (!place) return place.error();
  calls::handle opened;
  const auto attempt = [&](DWORD access = GENERIC_READ | GENERIC_WRITE) {
    if (mode == open_mode::create) return calls::open_private(opened, *place);
    return calls::open(opened, *place, access, calls::share_all, OPEN_EXISTING, FILE_ATTRIBUTE_NORMAL);
  };
  // Scanners also cause an "access denied" that passes, as does a removal that waits for their handle. In a
  // locked directory a failure would stop the node; elsewhere somebody waits to hear of a missing right.
  const bool locked = locked_.find(detail::parent_directory(path)) != nullptr;
  const auto open = [&] {
    if (locked) return calls::outlast_denials(attempt);
    // Outside of a locked directory the library only reads existing files, and a backup may be read-only.
    const DWORD error = attempt();
    return mode == open_mode::existing && calls::no_writing(error) ? attempt(GENERIC_READ) : error;
  };
  if (failure f = calls::open_with_retry("open", path, open)) return f;
  return file(opened.release(), path);
}

CONFMAN_DECL failure windows_file_system::rename(const std::string& from, const std::string& to) {
  return rename(from, to, true);
}

CONFMAN_DECL failure windows_file_system::rename_new(const std::string& from, const std::string& to) {
  return rename(from, to, false);
}

CONFMAN_DECL failure windows_file_system::rename(const std::string& from, const std::string& to,
                                                 bool replace) {
  const result<std::wstring> old_place = place_of(from), new_place = place_of(to);
  if (!old_place || !new_place) return (old_place ? new_place : old_place).error();
  const DWORD error = detail::windows_files::rename(*old_place, *new_place, replace);
  if (!replace && (error == ERROR_ALREADY_EXISTS || error == ERROR_FILE_EXISTS))
    return {errc::bad_option, to + " exists already"};
  return error == 0 ? failure{} : detail::windows_files::failed("rename", from + " to " + to, error);
}

CONFMAN_DECL failure windows_file_system::remove(const std::string& path) {
  const result<std::wstring> place = place_of(path);
  if (!place) return place.error();
  const DWORD error = detail::windows_files::remove(*place);
  return error == 0 ? failure{} : detail::windows_files::failed("remove", path, error);
}

CONFMAN_DECL result<windows_file_system::file> windows_file_system::lock(const std::string& path) {
  namespace calls = detail::windows_files;
  const std::string parent = detail::parent_directory(path);
  const result<std::wstring> whole = detail::extended_path(path);
  if (!whole) return whole.error();
  const std::size_t slash = whole->rfind(L'\\');
  const std::wstring above = whole->substr(0, slash);
  calls::handle opened;
  const auto open_directory = [&] {
    return calls::open_directory(opened, above, FILE_ADD_FILE | FILE_READ_ATTRIBUTES, calls::keep_name);
  };
  if (failure f = calls::open_with_retry("open directory", parent, open_directory)) return f;
  const auto directory = std::make_shared<file>(opened.release(), parent);
  directory->place_ = calls::final_path(directory->handle_, above);
  const auto open = [&] {
    return calls::open(opened, calls::inside(directory->place_, whole->substr(slash + 1)),
                       GENERIC_READ | GENERIC_WRITE, calls::keep_name, OPEN_ALWAYS, FILE_ATTRIBUTE_NORMAL);
  };
  if (failure f = calls::open_with_retry("open", path, open)) return f;
  file taken(opened.release(), detail::absolute_path(path));  // the working directory may change
  const auto take = [&taken] {
    OVERLAPPED at = calls::byte_of_a_lock();
    return calls::error_unless(
        ::LockFileEx(taken.handle_, LOCKFILE_EXCLUSIVE_LOCK | LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0, &at));
  };
  const DWORD error = calls::repeat_for(calls::timeout_with_a_lock, take, calls::held_by_another);
  if (calls::held_by_another(error)) return detail::directory_in_use(path);
  if (error != 0) return calls::failed("lock", path, error);
  taken.directory_ = directory;
  locked_.hold(parent, directory);
  calls::finish_removals(directory->place_);
  // Versions up to 0.2.0 let files inherit the rights of a directory that existed. A failure is no reason to
  // refuse the directory: FAT has no rights.
  std::vector<std::wstring> names;
  (void)calls::list(directory->place_, names);
  for (const std::wstring& name : names)
    if (detail::holds_values(detail::from_utf16(name)))
      (void)calls::make_private(calls::inside(directory->place_, name));
  return taken;
}

// The directory itself can't be renamed or removed while it is locked. But it can be emptied, and a link or a
// drive letter on the way to it can be changed.
CONFMAN_DECL failure windows_file_system::check_place(const file& lock, const std::string& name) const {
  namespace calls = detail::windows_files;
  const std::string path = detail::parent_directory(lock.path());
  const result<std::wstring> place = detail::extended_path(path);
  const std::optional<std::wstring> wide_name = detail::to_utf16(name);
  BY_HANDLE_FILE_INFORMATION ours{};
  if (!place || !wide_name || !::GetFileInformationByHandle(lock.directory_->handle_, &ours)) return {};
  const std::wstring directory = calls::inside(*place), named = calls::inside(*place, *wide_name);
  if (const auto there = calls::look_at(directory)) {
    if (there->dwVolumeSerialNumber != ours.dwVolumeSerialNumber ||
        there->nFileIndexHigh != ours.nFileIndexHigh || there->nFileIndexLow != ours.nFileIndexLow)
      return detail::directory_lost(path);
    // A look at the very moment when the file is replaced may miss it; the next one won't.
    const auto look = [&named] { return calls::look_at(named) ? DWORD{0} : ::GetLastError(); };
    const DWORD error = calls::repeat_for(std::chrono::milliseconds(100), look, calls::missing);
    return calls::missing(error) ? detail::directory_lost(path) : failure{};
  }
  // A disk that can't tell will show in other ways.
  return calls::missing(::GetLastError()) ? detail::directory_lost(path) : failure{};
}

CONFMAN_DECL result<std::uint64_t> windows_file_system::size(file& f) {
  LARGE_INTEGER bytes{};
  if (const DWORD error = detail::windows_files::error_unless(::GetFileSizeEx(f.handle_, &bytes)))
    return detail::windows_files::failed("get the size of", f.path(), error);
  return static_cast<std::uint64_t>(bytes.QuadPart);
}

CONFMAN_DECL result<std::size_t> windows_file_system::read(file& f, std::uint64_t offset,
                                                           std::span<char> into) {
  namespace calls = detail::windows_files;
  std::size_t done = 0;
  while (done != into.size()) {
    std::optional<OVERLAPPED> at = calls::position(offset + done);
    DWORD got = 0, error = ERROR_NEGATIVE_SEEK;
    if (at)
      error = calls::error_unless(
          ::ReadFile(f.handle_, into.data() + done, calls::at_once(into.size() - done), &got, &*at));
    if (error != 0 && error != ERROR_HANDLE_EOF)
      return calls::failed("read", detail::at_offset(f.path(), offset + done), error);
    if (got == 0) break;
    done += got;
  }
  return done;
}

// Windows gathers whole pages only, and only past its cache. Copying short pieces costs less than a call for
// each of them.
CONFMAN_DECL failure windows_file_system::write(file& f, std::uint64_t offset,
                                                std::span<const std::string_view> pieces) {
  constexpr std::size_t most_copied = std::size_t{64} << 10;
  std::string joined;
  while (!pieces.empty()) {
    std::size_t count = 1, bytes = pieces[0].size();
    for (; count < pieces.size() && bytes + pieces[count].size() <= most_copied; ++count)
      bytes += pieces[count].size();
    if (count > 1) {
      joined.clear();
      joined.reserve(bytes);
      for (const std::string_view piece : pieces.first(count)) joined += piece;
    }
    if (failure error = detail::windows_files::write_all(f, offset, count > 1 ? joined : pieces[0]))
      return error;
    pieces = pieces.subspan(count);
  }
  return {};
}

// Setting the size alone would leave the "valid data length" behind, and each append would have to move it.
CONFMAN_DECL failure windows_file_system::zero_fill(file& f, std::uint64_t offset, std::uint64_t bytes) {
  const std::string zeros(static_cast<std::size_t>(std::min<std::uint64_t>(bytes, 256 << 10)), '\0');
  while (bytes != 0) {
    const auto part = static_cast<std::size_t>(std::min<std::uint64_t>(zeros.size(), bytes));
    if (failure error = detail::windows_files::write_all(f, offset, {zeros.data(), part})) return error;
    bytes -= part;
  }
  return {};
}

CONFMAN_DECL failure windows_file_system::resize(file& f, std::uint64_t bytes) {
  namespace calls = detail::windows_files;
  FILE_END_OF_FILE_INFO end{};
  end.EndOfFile.QuadPart = static_cast<LONGLONG>(bytes);
  // A scanner that has mapped the file keeps it from shrinking.
  const DWORD error = calls::outlast_others(
      [&] { return calls::set_information(f.handle_, FileEndOfFileInfo, &end, sizeof end); });
  return error == 0 ? failure{} : calls::failed("resize", detail::at_offset(f.path(), bytes), error);
}

CONFMAN_DECL failure windows_file_system::sync(file& f) {
  namespace calls = detail::windows_files;
  const DWORD error = calls::error_unless(::FlushFileBuffers(f.handle_));
  if (error == 0) return locked_.file_synced(f.path());
  return locked_.file_not_synced(f.path(), calls::failed("sync", f.path(), error), calls::no_space(error));
}

CONFMAN_DECL failure windows_file_system::sync_gently(file& f) {
  return detail::sync_and_pause(*this, f);
}

}  // namespace confman

#endif
