#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <random>
#include <set>
#include <utility>

#include "confman/detail/platform/regular_file.hpp"
#include "confman/detail/platform/windows_files.hpp"
#include "paths.hpp"
#include "text.hpp"
#include "whole_file.hpp"

// After <windows.h>, which it needs.
#include <aclapi.h>

namespace confman::files::detail {
namespace fs = std::filesystem;
namespace {

namespace calls = confman::detail::windows_files;
using confman::detail::code_of_windows;

// Messages name the path that the caller knows, not the temporary one.
void require(DWORD error, const fs::path& path, std::string_view advice = {}) {
  if (error == 0) return;
  const std::error_code code = code_of_windows(error);
  throw refusal(
      failure(code, fmt::format("{}: {}{}", from_path(path), confman::detail::reason_of(code), advice)));
}

// Other errors, such as a bad name, have nothing to do with programs that use the file.
[[nodiscard]] bool may_be_in_use(DWORD error) {
  return error == ERROR_ACCESS_DENIED || calls::held_by_another(error);
}

[[nodiscard]] std::wstring extended(const fs::path& path) {
  result<std::wstring> place = confman::detail::extended_path(from_path(path));
  if (!place) throw refusal(place.error());
  return *std::move(place);
}

// As people write it. Volumes without a letter have no other form.
[[nodiscard]] fs::path without_prefix(const std::wstring& path) {
  if (path.starts_with(LR"(\\?\UNC\)")) return L'\\' + path.substr(7);
  return path.size() > 5 && path[5] == L':' ? path.substr(4) : path;
}

[[nodiscard]] std::wstring parent_of(const std::wstring& place) {
  return place.substr(0, place.rfind(L'\\'));
}

[[nodiscard]] std::wstring temporary_name(const std::wstring& place) {
  std::random_device random;
  const std::string name = fmt::format(".confman-{:08x}{:08x}.new", random(), random());
  return calls::inside(parent_of(place), std::wstring(name.begin(), name.end()));
}

// Removes a file or directory that can't be finished. Make it only after the file, so that it never removes
// another process's file of that name.
struct unfinished {
  explicit unfinished(std::wstring made) : place(std::move(made)) {}
  unfinished(const unfinished&) = delete;
  unfinished& operator=(const unfinished&) = delete;
  ~unfinished() {
    if (!place.empty()) calls::remove_tree(place);
  }
  std::wstring place;
};

// The owner, the access control list and the attributes of what is replaced. The new file has them from its
// first moment. ReplaceFile() would copy them, too, but a crash amid its steps leaves the name without a
// file. Where nothing is replaced, the rights are private.
class rights {
 public:
  rights(const std::wstring& place, const fs::path& path, calls::private_kind kind)
      : attributes_(::GetFileAttributesW(place.c_str())) {
    if (!exists()) {
      require(calls::private_rights(with_owner_, kind), path);
      return;
    }
    calls::handle old;
    require(
        calls::open(old, place, READ_CONTROL, calls::share_all, OPEN_EXISTING, FILE_FLAG_BACKUP_SEMANTICS),
        path,
        ": its access control list can't be read, and its replacement needs a copy: specify a new path");
    constexpr SECURITY_INFORMATION list = DACL_SECURITY_INFORMATION;
    with_owner_ = read(old, list | OWNER_SECURITY_INFORMATION | GROUP_SECURITY_INFORMATION, path);
    without_owner_ = read(old, list, path);
  }

  [[nodiscard]] bool exists() const noexcept { return attributes_ != INVALID_FILE_ATTRIBUTES; }
  [[nodiscard]] DWORD attributes(DWORD wanted) const noexcept { return exists() ? attributes_ & wanted : 0; }

  // make(SECURITY_ATTRIBUTES*) returns an error or 0. Hardly a process may make files for another owner, and
  // the administrators own most of what services write, so that is no reason to refuse.
  template <class Make>
  [[nodiscard]] DWORD give_to(Make make) const {
    SECURITY_ATTRIBUTES security{sizeof security, with_owner_.get(), FALSE};
    const DWORD error = make(&security);
    if (!exists() || (error != ERROR_INVALID_OWNER && error != ERROR_PRIVILEGE_NOT_HELD)) return error;
    security.lpSecurityDescriptor = without_owner_.get();
    return make(&security);
  }

 private:
  // Null: the file system has no such lists.
  static calls::local_memory read(const calls::handle& old, SECURITY_INFORMATION parts,
                                  const fs::path& path) {
    PSECURITY_DESCRIPTOR found = nullptr;
    const DWORD error =
        ::GetSecurityInfo(old.get(), SE_FILE_OBJECT, parts, nullptr, nullptr, nullptr, nullptr, &found);
    if (!calls::unsupported(error))
      require(
          error, path,
          ": its access control list can't be read, and its replacement needs a copy: specify a new path");
    return calls::local_memory(found);
  }

  DWORD attributes_;
  calls::local_memory with_owner_, without_owner_;
};

constexpr DWORD kept_attributes = FILE_ATTRIBUTE_HIDDEN | FILE_ATTRIBUTE_SYSTEM | FILE_ATTRIBUTE_ENCRYPTED |
                                  FILE_ATTRIBUTE_NOT_CONTENT_INDEXED;

[[nodiscard]] DWORD create(calls::handle& into, const std::wstring& place, SECURITY_ATTRIBUTES* security,
                           DWORD attributes) {
  const HANDLE made =
      ::CreateFileW(place.c_str(), GENERIC_WRITE, 0, security, CREATE_NEW, attributes, nullptr);
  if (made == INVALID_HANDLE_VALUE) return ::GetLastError();
  into.reset(made);
  return 0;
}

// Closes the file: no directory can be renamed while a file in it is open.
void write_bytes(calls::handle file, std::string_view bytes, const fs::path& path) {
  for (DWORD count = 0; !bytes.empty(); bytes.remove_prefix(count)) {
    const auto most = static_cast<DWORD>(std::min<std::size_t>(bytes.size(), 1 << 24));
    require(calls::error_unless(::WriteFile(file.get(), bytes.data(), most, &count, nullptr)), path);
  }
  require(calls::error_unless(::FlushFileBuffers(file.get())), path);
}

// A flush needs the right to add to the directory, and there is one for files and one for directories.
void sync_names(const std::wstring& directory, DWORD right, const fs::path& path) {
  calls::handle opened;
  DWORD error = calls::open_directory(opened, directory, right);
  if (error == 0) error = calls::error_unless(::FlushFileBuffers(opened.get()));
  if (!calls::unsupported(error)) require(error, path);
}

// Windows renames no directory over another, so the empty one goes first, and comes back after a failure.
void move_directory(const std::wstring& from, const std::wstring& to, const rights& old,
                    const fs::path& path) {
  if (old.exists()) {
    const DWORD stays =
        calls::outlast_others([&] { return calls::error_unless(::RemoveDirectoryW(to.c_str())); });
    require(stays, path,
            stays == ERROR_DIR_NOT_EMPTY
                ? ": remove its hidden files, such as desktop.ini, or specify a new directory"
                : ": it can't be replaced while it is the working directory of a program, or the root of a "
                  "volume: specify a new directory");
  }
  // A virus scanner that looks at one of the new files makes it "access denied".
  const DWORD error = calls::outlast_denials(
      [&] { return calls::error_unless(::MoveFileExW(from.c_str(), to.c_str(), MOVEFILE_WRITE_THROUGH)); });
  if (error != 0 && old.exists())
    (void)old.give_to(
        [&](auto* security) { return calls::error_unless(::CreateDirectoryW(to.c_str(), security)); });
  require(error, path);
}

bool is_device_name(std::string_view name) {
  const std::string stem = lower_case(trimmed(name.substr(0, name.find('.'))));
  for (const std::string_view device : {"con", "prn", "aux", "nul", "conin$", "conout$"})
    if (stem == device) return true;
  if (!stem.starts_with("com") && !stem.starts_with("lpt")) return false;
  const std::string_view number = std::string_view(stem).substr(3);
  // Windows takes the raised 1, 2 and 3 for digits.
  return (number.size() == 1 && is_digit(number[0])) || number == "\xc2\xb9" || number == "\xc2\xb2" ||
         number == "\xc2\xb3";
}

}  // namespace

fs::file_type type_of(const fs::path& path, std::error_code& failed) {
  failed.clear();
  const std::wstring place = extended(path);
  // All that isn't on a volume or a share, such as NUL and pipes, is better not opened.
  const bool on_disk = without_prefix(place).native() != place || place.starts_with(LR"(\\?\Volume{)");
  if (!on_disk) return fs::file_type::unknown;
  const std::optional<BY_HANDLE_FILE_INFORMATION> found = calls::look_at(place);
  if (!found) return failed = code_of_windows(::GetLastError()), fs::file_type::none;
  return (found->dwFileAttributes & FILE_ATTRIBUTE_DIRECTORY) != 0 ? fs::file_type::directory
                                                                   : fs::file_type::regular;
}

std::error_code for_each_in(const fs::path& directory, const std::function<void(const fs::path&)>& visit) {
  const std::wstring place = extended(directory);
  std::vector<std::wstring> names;
  if (const DWORD error = calls::list(place, names)) return code_of_windows(error);
  for (const std::wstring& name : names) {
    constexpr DWORD of_the_system = FILE_ATTRIBUTE_HIDDEN | FILE_ATTRIBUTE_SYSTEM;  // such as desktop.ini
    const DWORD attributes = ::GetFileAttributesW(calls::inside(place, name).c_str());
    if (attributes == INVALID_FILE_ATTRIBUTES || (attributes & of_the_system) != of_the_system)
      visit(directory / name);
  }
  return {};
}

std::string_view problem_of_file_name(std::string_view name) {
  if (name.find_first_of("<>:\"\\|?*\t\n") != std::string_view::npos)
    return "on Windows a file name can't contain <>:\"\\|?*, a tab or a line break";
  if (name.ends_with('.') || name.ends_with(' '))
    return "Windows drops a dot or a space at the end of a name";
  return is_device_name(name) ? "Windows reserves this name for a device" : "";
}

fs::path place_of(const std::string& path) {
  std::wstring place = extended(path_of(path));
  while (place.ends_with(L'\\') && !place.ends_with(L":\\")) place.pop_back();
  std::error_code failed;
  if (type_of(place, failed) == fs::file_type::unknown) return place;
  calls::handle opened;
  const DWORD error =
      calls::open(opened, place, 0, calls::share_all, OPEN_EXISTING, FILE_FLAG_BACKUP_SEMANTICS);
  if (error == 0) return without_prefix(calls::final_path(opened.get(), place));
  if (code_of_windows(error) != std::errc::no_such_file_or_directory) require(error, path_of(path));
  if (::GetFileAttributesW(place.c_str()) != INVALID_FILE_ATTRIBUTES)
    require(error, path_of(path), ": it is a dangling link: specify the target file instead");
  return without_prefix(place);
}

void replace_file(const fs::path& path, std::string_view bytes) {
  std::error_code missing;
  if (type_of(path, missing) != fs::file_type::regular && !missing)
    throw refusal(std::errc::invalid_argument, from_path(path) + std::string(no_regular_file));
  const std::wstring place = extended(path), temporary = temporary_name(place);
  const rights old(place, path, calls::private_kind::new_file);
  if (old.attributes(FILE_ATTRIBUTE_READONLY) != 0)
    require(ERROR_ACCESS_DENIED, path, ": it is read-only: clear that attribute with `attrib -r`");
  calls::handle file;
  const DWORD error = old.give_to(
      [&](auto* security) { return create(file, temporary, security, old.attributes(kept_attributes)); });
  require(error, path, error == ERROR_ACCESS_DENIED ? needs_its_directory : "");
  unfinished whole(temporary);
  write_bytes(std::move(file), bytes, path);
  const DWORD stays = calls::rename(temporary, place, true);
  require(
      stays, path,
      may_be_in_use(stays) ? ": another program may have the file open, which prevents replacing it" : "");
  whole.place.clear();
  sync_names(parent_of(place), FILE_ADD_FILE, path);
}

void replace_directory(const fs::path& path, const written_tree& tree) {
  const std::wstring place = extended(path), temporary = temporary_name(place);
  const rights old(place, path, calls::private_kind::directory);
  if (old.attributes(FILE_ATTRIBUTE_REPARSE_POINT) != 0)  // place_of() has followed the links
    throw refusal(std::errc::device_or_resource_busy,
                  from_path(path) + ": a mount point can't be replaced: specify a new directory inside it");
  const DWORD error = old.give_to(
      [&](auto* security) { return calls::error_unless(::CreateDirectoryW(temporary.c_str(), security)); });
  require(error, path, error == ERROR_ACCESS_DENIED ? needs_its_directory : "");
  unfinished whole(temporary);
  calls::local_memory of_files;
  require(calls::private_rights(of_files, calls::private_kind::new_file), path);
  SECURITY_ATTRIBUTES private_file{sizeof private_file, of_files.get(), FALSE};
  std::set<std::wstring> directories{temporary};
  for (const written_entry& entry : tree) {
    const fs::path name = path_of(entry.path).make_preferred();
    // The disk has the last word on which names are one: it also knows the short ones, such as LONGNA~1.
    const auto made = [&](DWORD outcome) {
      if (outcome == ERROR_FILE_EXISTS || outcome == ERROR_ALREADY_EXISTS)
        refuse_key(*entry.from, same_file_name);
      require(outcome, path / name);
    };
    std::wstring directory = temporary;
    for (const fs::path& part : name.parent_path()) {
      directory = calls::inside(directory, part.native());
      if (directories.insert(directory).second)
        made(calls::error_unless(::CreateDirectoryW(directory.c_str(), nullptr)));
    }
    const std::wstring at = calls::inside(temporary, name.native());
    calls::handle file;
    // Where a directory has the name, CreateFileW() would say "access denied".
    made(::GetFileAttributesW(at.c_str()) != INVALID_FILE_ATTRIBUTES
             ? DWORD{ERROR_FILE_EXISTS}
             : create(file, at, &private_file, old.attributes(FILE_ATTRIBUTE_ENCRYPTED)));
    write_bytes(std::move(file), entry.from->value + '\n', path / name);
  }
  for (const std::wstring& directory : directories) sync_names(directory, FILE_ADD_FILE, path);
  move_directory(temporary, place, old, path);
  whole.place.clear();
  sync_names(parent_of(place), FILE_ADD_SUBDIRECTORY, path);
}

}  // namespace confman::files::detail
