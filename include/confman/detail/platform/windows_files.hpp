// The calls of Windows for files, with what it takes to make them dependable. Empty on other systems. Paths
// are those of extended_path(); a DWORD that is returned is the system's error, or 0.
#pragma once

#if defined(_WIN32)

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "confman/detail/platform/path.hpp"
#include "confman/detail/platform/windows.hpp"

// After <windows.h>, which it needs.
#include <sddl.h>

namespace confman::detail::windows_files {

struct close_handle {
  void operator()(HANDLE open) const noexcept { ::CloseHandle(open); }
};
using handle = std::unique_ptr<void, close_handle>;

struct free_local {
  void operator()(void* memory) const noexcept { ::LocalFree(memory); }
};
using local_memory = std::unique_ptr<void, free_local>;

inline DWORD error_unless(BOOL done) noexcept {
  return done ? 0 : ::GetLastError();
}

// In the language of the system, so the number stands beside it.
inline std::string reason(DWORD error) {
  wchar_t text[512];
  DWORD size = ::FormatMessageW(
      FORMAT_MESSAGE_FROM_SYSTEM | FORMAT_MESSAGE_IGNORE_INSERTS | FORMAT_MESSAGE_MAX_WIDTH_MASK, nullptr,
      error, 0, text, static_cast<DWORD>(std::size(text)), nullptr);
  while (size != 0 && (text[size - 1] <= L' ' || text[size - 1] == L'.')) --size;
  return from_utf16({text, size}) + (size != 0 ? " " : "") + "(Windows error " + std::to_string(error) + ")";
}

inline bool unsupported(DWORD error) noexcept {
  return error == ERROR_INVALID_PARAMETER || error == ERROR_NOT_SUPPORTED || error == ERROR_INVALID_FUNCTION;
}

inline bool held_by_another(DWORD error) noexcept {
  return error == ERROR_SHARING_VIOLATION || error == ERROR_LOCK_VIOLATION || error == ERROR_DELETE_PENDING ||
         error == ERROR_USER_MAPPED_FILE;
}

// Repeats attempt() while passing(its error), with pauses, for `limit` at most.
template <class Attempt, class Passing>
DWORD repeat_for(std::chrono::milliseconds limit, Attempt&& attempt, Passing&& passing) {
  using std::chrono::milliseconds;
  const auto end = std::chrono::steady_clock::now() + limit;
  for (milliseconds pause(1);; pause = std::min<milliseconds>(pause * 2, milliseconds(100))) {
    const DWORD error = attempt();
    if (error == 0 || !passing(error) || std::chrono::steady_clock::now() >= end) return error;
    std::this_thread::sleep_for(pause);
  }
}

// Virus scanners, indexers and backup programs open each new file for a moment. A failure would stop the
// node, so it waits for them.
inline constexpr std::chrono::seconds timeout_with_others{5};

template <class Attempt>
DWORD outlast_others(Attempt&& attempt) {
  return repeat_for(timeout_with_others, attempt, held_by_another);
}

// The same for a change of a name. Windows answers "access denied" if the file to be replaced is open, or if
// the one to be removed is mapped.
template <class Attempt>
DWORD outlast_denials(Attempt&& attempt) {
  return repeat_for(timeout_with_others, attempt,
                    [](DWORD error) { return held_by_another(error) || error == ERROR_ACCESS_DENIED; });
}

// The library renames and removes files that it has open.
inline constexpr DWORD share_all = FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE;
// Nobody can rename or remove what is open like this.
inline constexpr DWORD keep_name = FILE_SHARE_READ | FILE_SHARE_WRITE;

// No child process inherits the handle. `rights` is the security descriptor of a new file; without one the
// file inherits from its directory.
inline DWORD open(handle& into, const std::wstring& path, DWORD access, DWORD share, DWORD disposition,
                  DWORD flags, PSECURITY_DESCRIPTOR rights = nullptr) {
  SECURITY_ATTRIBUTES security{sizeof security, rights, FALSE};
  return outlast_others([&]() -> DWORD {
    const HANDLE opened = ::CreateFileW(path.c_str(), access, share, &security, disposition, flags, nullptr);
    if (opened == INVALID_HANDLE_VALUE) return ::GetLastError();
    into.reset(opened);
    return 0;
  });
}

inline std::wstring inside(const std::wstring& directory, std::wstring_view name = {}) {
  return (directory + (directory.ends_with(L'\\') ? L"" : L"\\")).append(name);
}

// With a backslash at its end the path can mean neither a file nor a whole volume.
inline DWORD open_directory(handle& into, const std::wstring& path, DWORD access, DWORD share = share_all) {
  return open(into, inside(path), access, share, OPEN_EXISTING, FILE_FLAG_BACKUP_SEMANTICS);
}

// Describes the file that the path leads to. Nothing: see GetLastError().
inline std::optional<BY_HANDLE_FILE_INFORMATION> look_at(const std::wstring& path) {
  handle opened;
  BY_HANDLE_FILE_INFORMATION found{};
  DWORD error =
      open(opened, path, FILE_READ_ATTRIBUTES, share_all, OPEN_EXISTING, FILE_FLAG_BACKUP_SEMANTICS);
  if (error == 0) error = error_unless(::GetFileInformationByHandle(opened.get(), &found));
  opened.reset();
  ::SetLastError(error);
  return error == 0 ? std::optional(found) : std::nullopt;
}

// The path of what is open, without links on the way. Some drivers of RAM disks can't tell: then `otherwise`.
inline std::wstring final_path(HANDLE opened, const std::wstring& otherwise) {
  std::wstring path(::GetFinalPathNameByHandleW(opened, nullptr, 0, 0) + 1, L'\0');
  const DWORD size = ::GetFinalPathNameByHandleW(opened, path.data(), static_cast<DWORD>(path.size()), 0);
  return size == 0 || size >= path.size() ? otherwise : path.substr(0, size);
}

inline DWORD list(const std::wstring& directory, std::vector<std::wstring>& names) {
  WIN32_FIND_DATAW found;
  const HANDLE search = ::FindFirstFileExW(inside(directory, L"*").c_str(), FindExInfoBasic, &found,
                                           FindExSearchNameMatch, nullptr, 0);
  if (search == INVALID_HANDLE_VALUE) {
    const DWORD error = ::GetLastError();
    return error == ERROR_FILE_NOT_FOUND ? 0 : error;  // an empty root has not even "."
  }
  const auto end_search = [](HANDLE open_search) { ::FindClose(open_search); };
  const std::unique_ptr<void, decltype(end_search)> ends(search, end_search);
  do {
    const std::wstring_view name = found.cFileName;
    if (name != L"." && name != L"..") names.emplace_back(name);
  } while (::FindNextFileW(search, &found));
  const DWORD error = ::GetLastError();
  return error == ERROR_NO_MORE_FILES ? 0 : error;
}

enum class private_kind {
  new_file,
  old_file,   // its owner may be another user, and keeps access
  directory,  // its files inherit the rights
};

// Makes a security descriptor for the user of this process, and for the system and administrators, who can
// take any file anyway. It inherits nothing from the directory above.
inline DWORD private_rights(local_memory& into, private_kind kind) {
  HANDLE token = nullptr;
  if (!::OpenProcessToken(::GetCurrentProcess(), TOKEN_QUERY, &token)) return ::GetLastError();
  const handle closes(token);
  struct {
    TOKEN_USER head;
    BYTE sid[SECURITY_MAX_SID_SIZE];
  } user{};
  DWORD size = 0;
  if (!::GetTokenInformation(token, TokenUser, &user, sizeof user, &size)) return ::GetLastError();
  wchar_t* sid = nullptr;
  if (!::ConvertSidToStringSidW(user.head.User.Sid, &sid)) return ::GetLastError();
  const local_memory frees_sid(sid);
  const std::wstring allow = kind == private_kind::directory ? L"(A;OICI;FA;;;" : L"(A;;FA;;;";
  std::wstring text = L"D:P" + allow + L"SY)" + allow + L"BA)" + allow + sid + L")";
  if (kind == private_kind::old_file) text += allow + L"S-1-3-4)";  // OWNER RIGHTS
  PSECURITY_DESCRIPTOR made = nullptr;
  if (!::ConvertStringSecurityDescriptorToSecurityDescriptorW(text.c_str(), SDDL_REVISION_1, &made, nullptr))
    return ::GetLastError();
  into.reset(made);
  return 0;
}

// Opens a file for reading and writing. If it is missing, it is created with private_rights().
inline DWORD open_private(handle& into, const std::wstring& path) {
  local_memory rights;
  if (const DWORD error = private_rights(rights, private_kind::new_file)) return error;
  return open(into, path, GENERIC_READ | GENERIC_WRITE, share_all, OPEN_ALWAYS, FILE_ATTRIBUTE_NORMAL,
              rights.get());
}

// Restricts a file that exists, and follows no link.
inline DWORD make_private(const std::wstring& path) {
  local_memory rights;
  if (const DWORD error = private_rights(rights, private_kind::old_file)) return error;
  handle file;
  if (const DWORD error = open(file, path, WRITE_DAC | FILE_READ_ATTRIBUTES, share_all, OPEN_EXISTING,
                               FILE_FLAG_OPEN_REPARSE_POINT))
    return error;
  return error_unless(::SetKernelObjectSecurity(
      file.get(), DACL_SECURITY_INFORMATION | PROTECTED_DACL_SECURITY_INFORMATION, rights.get()));
}

inline DWORD make_private_directory(const std::wstring& path) {
  local_memory rights;
  if (const DWORD error = private_rights(rights, private_kind::directory)) return error;
  SECURITY_ATTRIBUTES security{sizeof security, rights.get(), FALSE};
  if (!::CreateDirectoryW(path.c_str(), &security)) return ::GetLastError();
  (void)::SetFileAttributesW(path.c_str(), FILE_ATTRIBUTE_NOT_CONTENT_INDEXED);  // keeps the indexer out
  return 0;
}

// ---- names. With "POSIX semantics" a name is replaced or removed at once, though its file is open. NTFS has
// them; FAT and most network shares don't. MinGW's headers hide the numbers.

inline constexpr int disposition_info_ex = 21, rename_info_ex = 22;
inline constexpr DWORD replace_or_delete = 1, posix_semantics = 2;

inline DWORD set_information(HANDLE file, int kind, void* information, std::size_t bytes) {
  return error_unless(::SetFileInformationByHandle(file, static_cast<FILE_INFO_BY_HANDLE_CLASS>(kind),
                                                   information, static_cast<DWORD>(bytes)));
}

// Opens the name, not what a link leads to. Write-through asks the file system not to keep the change in its
// cache, which is all that can be done where a directory's flush does nothing.
inline DWORD open_name(handle& into, const std::wstring& path) {
  return open(into, path, DELETE, share_all, OPEN_EXISTING,
              FILE_FLAG_OPEN_REPARSE_POINT | FILE_FLAG_WRITE_THROUGH);
}

// `flags` begin the structure in either form: 1 reads as ReplaceIfExists in the older one.
inline DWORD set_name(HANDLE file, const std::wstring& to, int kind, DWORD flags) {
  const std::size_t name_bytes = to.size() * sizeof(wchar_t);
  const auto length = static_cast<DWORD>(name_bytes);
  std::vector<char> information(sizeof(FILE_RENAME_INFO) + name_bytes);  // with a NUL behind the name
  std::memcpy(information.data(), &flags, sizeof flags);
  std::memcpy(information.data() + offsetof(FILE_RENAME_INFO, FileNameLength), &length, sizeof length);
  std::memcpy(information.data() + offsetof(FILE_RENAME_INFO, FileName), to.data(), name_bytes);
  return set_information(file, kind, information.data(), information.size());
}

// Without POSIX semantics a file can't be replaced until it is closed. To move it
// aside first would leave the name without a file after a crash.
inline DWORD rename(const std::wstring& from, const std::wstring& to, bool replace) {
  handle file;
  if (const DWORD error = open_name(file, from)) return error;
  const auto attempt = [&] {
    if (!replace) return set_name(file.get(), to, FileRenameInfo, 0);
    const DWORD error = set_name(file.get(), to, rename_info_ex, replace_or_delete | posix_semantics);
    return unsupported(error) ? set_name(file.get(), to, FileRenameInfo, replace_or_delete) : error;
  };
  return outlast_denials(attempt);
}

// Without POSIX semantics a removed file keeps its name until its last handle is closed. It shows in
// listings, and no new file can have that name. So remove() renames it first, and listings skip this prefix.
inline constexpr std::wstring_view removed_prefix = L".confman-removed-";

inline DWORD remove(const std::wstring& path) {
  handle file;
  if (const DWORD error = open_name(file, path)) return error;
  DWORD flags = replace_or_delete | posix_semantics;
  DWORD error =
      outlast_denials([&] { return set_information(file.get(), disposition_info_ex, &flags, sizeof flags); });
  if (!unsupported(error)) return error;
  static std::atomic<std::uint64_t> next{0};
  const std::wstring aside = path.substr(0, path.rfind(L'\\') + 1).append(removed_prefix) +
                             std::to_wstring(::GetCurrentProcessId()) + L'-' + std::to_wstring(++next);
  // A full disk may have no room for another name, and must get rid of the file all the more.
  const bool moved = set_name(file.get(), aside, FileRenameInfo, 0) == 0;
  FILE_DISPOSITION_INFO at_last_close{TRUE};
  error = outlast_denials(
      [&] { return set_information(file.get(), FileDispositionInfo, &at_last_close, sizeof at_last_close); });
  if (error != 0 && moved) (void)set_name(file.get(), path, FileRenameInfo, 0);
  return error;
}

// Deletes the files that a crash in remove() has left.
inline void finish_removals(const std::wstring& directory) {
  std::vector<std::wstring> names;
  (void)list(directory, names);
  for (const std::wstring& name : names)
    if (name.starts_with(removed_prefix)) (void)::DeleteFileW(inside(directory, name).c_str());
}

inline void remove_tree(const std::wstring& path) {
  const DWORD attributes = ::GetFileAttributesW(path.c_str());
  if (attributes == INVALID_FILE_ATTRIBUTES) return;
  if ((attributes & FILE_ATTRIBUTE_DIRECTORY) == 0) return (void)remove(path);
  std::vector<std::wstring> names;
  if ((attributes & FILE_ATTRIBUTE_REPARSE_POINT) == 0) (void)list(path, names);
  for (const std::wstring& name : names) remove_tree(inside(path, name));
  (void)::RemoveDirectoryW(path.c_str());
}

}  // namespace confman::detail::windows_files

#endif
