// Cases for Windows alone; the rest is in native_file_system_test.cpp.
#if defined(_WIN32)

#include <doctest/doctest.h>

#include <string>
#include <thread>
#include <vector>

#include "confman/detail/platform/windows_files.hpp"
#include "confman/detail/storage/snapshot_backup.hpp"
#include "confman/storage/file_system.hpp"
#include "scratch.hpp"
#include "snapshot_samples.hpp"

using namespace confman_test;
using confman::recovered_log;
using confman::windows_file_system;
using confman::detail::extended_path;
using confman::detail::from_utf16;
namespace calls = confman::detail::windows_files;

namespace {

// As a virus scanner or a backup program may open a file.
calls::handle scan(const std::string& path, DWORD share = FILE_SHARE_READ) {
  calls::handle opened;
  REQUIRE(calls::open(opened, *extended_path(path), GENERIC_READ, share, OPEN_EXISTING, 0) == 0);
  return opened;
}

// Of this program, with one case of its own, and with every handle that can be inherited.
calls::handle start_child(const std::wstring& test_case) {
  std::wstring program(32768, L'\0');
  program.resize(::GetModuleFileNameW(nullptr, program.data(), static_cast<DWORD>(program.size())));
  std::wstring line = L"child --no-skip --no-intro \"--test-case=" + test_case + L"\"";
  STARTUPINFOW start{};
  start.cb = sizeof start;
  PROCESS_INFORMATION child{};
  REQUIRE(::CreateProcessW(program.c_str(), line.data(), nullptr, nullptr, TRUE, 0, nullptr, nullptr, &start,
                           &child));
  ::CloseHandle(child.hThread);
  return calls::handle(child.hProcess);
}

// Set when the child has the lock at this path.
calls::handle event_for(const std::wstring& path) {
  const std::wstring name = L"confman-" + std::to_wstring(std::hash<std::wstring>{}(path));
  return calls::handle(::CreateEventW(nullptr, TRUE, FALSE, name.c_str()));
}

}  // namespace

TEST_CASE("every form of a path gets its extended form") {
  const auto extended = [](const std::string& path) { return from_utf16(*extended_path(path)); };
  CHECK(extended("C:/a//b/../c\\.\\d") == R"(\\?\C:\a\c\d)");
  CHECK(extended(R"(\\server\share\a/b)") == R"(\\?\UNC\server\share\a\b)");
  CHECK(extended("//server/share/a") == R"(\\?\UNC\server\share\a)");
  CHECK(extended(R"(\\?\C:\a/b)") == R"(\\?\C:\a\b)");
  CHECK(extended(R"(\\?\C:\a\/./b)") == R"(\\?\C:\a\b)");
  CHECK(extended(R"(\\?\UNC\server\share/a)") == R"(\\?\UNC\server\share\a)");
  CHECK(extended(R"(\\.\C:\a)") == R"(\\?\C:\a)");
  CHECK(extended("a") == extended(confman::detail::from_path(std::filesystem::current_path()) + "\\a"));
  CHECK(confman::detail::absolute_path(R"(\\server\share\a)") == R"(\\server\share\a)");
  CHECK(confman::detail::parent_directory("C:\\a") == "C:\\");
  CHECK(confman::detail::parent_directory("C:\\") == "C:\\");
  CHECK(confman::detail::split_path("C:a") == std::pair<std::string, std::string>("C:", "a"));
}

TEST_CASE_FIXTURE(
    real_disk,
    "a path in a code page, with a NUL or with a colon in a name is refused, and nothing is made") {
  (void)make_file(fs, dir / "good", "");
  for (const std::string& name : {std::string("caf\xe9"), std::string("a\0b", 3), std::string("good:12")}) {
    const std::string path = dir / name;
    for (const failure& f :
         {fs.make_directory(path), fs.list_directory(path).error(), fs.sync_directory(path),
          fs.open_file(path, open_mode::create).error(), fs.rename(dir / "good", path),
          fs.rename_new(path, dir / "other"), fs.remove(path), fs.lock(path).error()})
      CHECK(f.code == errc::bad_option);
  }
  CHECK(mentions(fs.open_file(dir / "a?b", open_mode::create).error(), "can't contain any of < >"));
  CHECK(*fs.list_directory(dir.path()) == std::vector<std::string>{"good"});
}

TEST_CASE_FIXTURE(real_disk, "a failure has the reason of Windows, with its number") {
  const failure f = fs.open_file(dir / "missing", open_mode::existing).error();
  CHECK(f.what.starts_with("open " + (dir / "missing") + ": "));
  CHECK(mentions(f, " (Windows error 2); the file or directory is missing"));
  CHECK(f.what.find_first_of("\r\n") == std::string::npos);
  CHECK(calls::reason(0x2fff'ffff) == "(Windows error 805306367)");
}

TEST_CASE_FIXTURE(real_disk, "a backup may be read-only") {
  auto store = *confman::detail::snapshot_store<windows_file_system>::open(fs, dir.path(), sample_options());
  const std::string backup = store.begin(sample_meta(5))->commit()->path;
  REQUIRE(::SetFileAttributesW(extended_path(backup)->c_str(), FILE_ATTRIBUTE_READONLY));
  const auto made = import_snapshot(fs, backup, dir / "new", small_options(), sample_meta(5).members);
  CHECK(made.error().what == "");
  REQUIRE(::SetFileAttributesW(extended_path(backup)->c_str(), FILE_ATTRIBUTE_NORMAL));
}

TEST_CASE_FIXTURE(real_disk, "a directory is locked however its path is written") {
  recovered_log found;
  const auto log =
      confman::log<windows_file_system>::open(fs, dir.path() + "\\data\\", small_options(), found);
  REQUIRE(log);
  const auto second =
      confman::log<windows_file_system>::open(fs, R"(\\?\)" + (dir / "DATA"), small_options(), found);
  CHECK(second.error().code == errc::directory_in_use);
}

TEST_CASE_FIXTURE(real_disk,
                  "files stay in their locked directory when the host changes its working directory") {
  for (const char* name : {"first/data", "second/data"}) REQUIRE_FALSE(fs.make_directory(dir / name));
  const std::filesystem::path before = std::filesystem::current_path();
  std::filesystem::current_path(*confman::detail::to_path(dir / "first"));
  const auto lock = fs.lock("data/LOCK");
  std::filesystem::current_path(*confman::detail::to_path(dir / "second"));
  const failure made = fs.open_file("data/f", open_mode::create).error();
  const auto listed = fs.list_directory("data");
  std::filesystem::current_path(before);
  REQUIRE(lock);
  CHECK(made.what == "");
  CHECK(confman::detail::name_is_taken(dir / "first/data/f"));
  REQUIRE(listed);
  CHECK(listed->size() == 2);
}

TEST_CASE_FIXTURE(
    real_disk, "a backup goes to a path with backslashes, and replaces no file whose name differs in case") {
  auto store = *confman::detail::snapshot_store<windows_file_system>::open(fs, dir.path(), sample_options());
  auto writer = *store.begin(sample_meta(5));
  REQUIRE_FALSE(writer.write("block"));
  const confman::version at = writer.commit()->meta.at;
  CHECK(confman::detail::export_snapshot(store, at, dir.path() + "\\backup").what == "");
  for (const char* name : {"\\backup", "\\BACKUP"})
    CHECK(confman::detail::export_snapshot(store, at, dir.path() + name).code == errc::bad_option);
  CHECK(fs.list_directory(dir.path())->size() == 2);
}

TEST_CASE_FIXTURE(real_disk,
                  "a locked directory and its lock can be copied, but neither renamed nor removed") {
  REQUIRE_FALSE(fs.make_directory(dir / "data"));
  const std::wstring data = *extended_path(dir / "data"), aside = *extended_path(dir / "aside");
  {
    const windows_file_system::file lock = *fs.lock(dir / "data/LOCK");
    CHECK_FALSE(::DeleteFileW(calls::inside(data, L"LOCK").c_str()));
    CHECK_FALSE(::MoveFileW(data.c_str(), aside.c_str()));
    CHECK(confman::detail::copy_to_new_file(dir / "data/LOCK", dir / "copy") == "");
  }
  CHECK(::MoveFileW(data.c_str(), aside.c_str()));
}

TEST_CASE("child that holds a lock" * doctest::skip()) {
  std::wstring path(32768, L'\0');
  path.resize(::GetEnvironmentVariableW(L"CONFMAN_TEST_LOCK", path.data(), static_cast<DWORD>(path.size())));
  if (path.empty()) return;  // not started by the case below
  windows_file_system fs;
  const windows_file_system::file lock = *fs.lock(from_utf16(path));
  ::SetEvent(event_for(path).get());
  ::WaitForSingleObject(::GetCurrentProcess(), 60'000);  // until it is killed
}

TEST_CASE_FIXTURE(real_disk, "the lock of a process that is killed is free, and a child inherits none") {
  const std::wstring path = *extended_path(dir / "LOCK");
  REQUIRE(::SetEnvironmentVariableW(L"CONFMAN_TEST_LOCK", path.c_str()));
  const calls::handle locked = event_for(path);
  windows_file_system::file own = *fs.lock(dir / "own"), plain = make_file(fs, dir / "plain", "");
  const calls::handle child = start_child(L"child that holds a lock");
  ::SetEnvironmentVariableW(L"CONFMAN_TEST_LOCK", nullptr);
  CHECK(::WaitForSingleObject(locked.get(), 60'000) == WAIT_OBJECT_0);
  own = {};
  plain = {};
  for (const char* name : {"own", "plain"}) CHECK(bool(scan(dir / name, 0)));  // no other handle is left
  CHECK(fs.lock(dir / "LOCK").error().code == errc::directory_in_use);
  REQUIRE(::TerminateProcess(child.get(), 1));
  CHECK(fs.lock(dir / "LOCK").error().what == "");  // without waiting for its end
  ::WaitForSingleObject(child.get(), INFINITE);
}

TEST_CASE_FIXTURE(real_disk, "calls outlast a scanner that holds their files for a second") {
  for (const char* name : {"opened", "renamed", "removed", "replaced", "new"})
    (void)make_file(fs, dir / name, name);
  std::vector<calls::handle> scanned;
  for (const char* name : {"opened", "renamed", "removed", "replaced"}) scanned.push_back(scan(dir / name));
  failure outcomes[4];
  std::thread threads[] = {
      std::thread([&] { outcomes[0] = fs.open_file(dir / "opened", open_mode::existing).error(); }),
      std::thread([&] { outcomes[1] = fs.rename(dir / "renamed", dir / "other"); }),
      std::thread([&] { outcomes[2] = fs.remove(dir / "removed"); }),
      std::thread([&] { outcomes[3] = fs.rename(dir / "new", dir / "replaced"); })};
  const auto lock = fs.lock(dir / "LOCK");
  CHECK_FALSE(fs.lock(dir / "LOCK"));  // takes that second
  scanned.clear();
  for (std::thread& each : threads) each.join();
  for (const failure& f : outcomes) CHECK(f.what == "");
  CHECK(read_all(fs, dir / "replaced") == "new");
}

TEST_CASE_FIXTURE(real_disk, "in a locked directory an open outlasts a second of \"access denied\"") {
  const windows_file_system::file lock = *fs.lock(dir / "LOCK");
  REQUIRE_FALSE(fs.make_directory(dir / "f"));  // a denial that needs no scanner
  failure outcome;
  std::thread opens([&] { outcome = fs.open_file(dir / "f", open_mode::create).error(); });
  CHECK_FALSE(fs.lock(dir / "LOCK"));  // takes that second
  confman::detail::remove_tree(dir / "f");
  opens.join();
  CHECK(outcome.what == "");
}

TEST_CASE_FIXTURE(real_disk, "a program that never lets go of a file is named as the cause") {
  (void)make_file(fs, dir / "f", "kept");
  calls::handle scanned = scan(dir / "f");
  const failure f = fs.remove(dir / "f");
  CHECK(f.code == errc::storage_failed);
  CHECK(mentions(f, "exclude the directory from virus scanners"));
  scanned.reset();
  CHECK(read_all(fs, dir / "f") == "kept");
}

TEST_CASE_FIXTURE(real_disk,
                  "what a crash left of a removal is never listed, and goes when the lock is taken") {
  const std::string left = dir / (from_utf16(calls::removed_prefix) + "1-1");
  (void)make_file(fs, left, "");
  CHECK(fs.list_directory(dir.path())->empty());
  CHECK(fs.lock(dir / "LOCK"));
  CHECK_FALSE(confman::detail::name_is_taken(left));
}

TEST_CASE_FIXTURE(
    real_disk,
    "after a failed flush in a locked directory nothing there is synced until the lock is taken anew") {
  REQUIRE_FALSE(fs.make_directory(dir / "data"));
  windows_file_system::file log = make_file(fs, dir / "data/log", ""),
                            backup = make_file(fs, dir / "backup", "");
  // Without the right to write it can't be flushed.
  windows_file_system::file spare(scan(dir / "data/log", calls::share_all).release(), dir / "data\\spare");
  CHECK(fs.sync(spare));
  CHECK_FALSE(fs.sync(log));
  {
    const windows_file_system::file lock = *fs.lock(dir / "data/LOCK");
    CHECK_FALSE(fs.sync(log));
    const failure first = fs.sync(spare);
    CHECK(first.code == errc::storage_failed);
    CHECK(fs.sync(log).what.starts_with(first.what));
    CHECK(fs.sync_directory(dir / "data\\").what.starts_with(first.what));
    CHECK_FALSE(fs.sync(backup));
  }
  const windows_file_system::file lock = *fs.lock(dir / "data/LOCK");
  CHECK_FALSE(fs.sync(log));
}

TEST_CASE_FIXTURE(
    real_disk,
    "a new data directory, a new file and a locked directory's log give no rights to other users") {
  REQUIRE_FALSE(fs.make_directory(dir / "shared/data"));
  std::string path = dir / "shared/data";
  SUBCASE("directory") {}
  SUBCASE("new file") {
    REQUIRE(fs.open_file(path = dir / "shared/backup", confman::open_mode::create));
  }
  SUBCASE("file of an older version") {
    path = dir / "shared/log-0001";
    calls::handle old;
    REQUIRE(calls::open(old, *extended_path(path), GENERIC_WRITE, calls::share_all, CREATE_NEW, 0) == 0);
    REQUIRE(fs.lock(dir / "shared/LOCK"));
  }
  std::vector<std::uint64_t> descriptor(1024);
  DWORD bytes = 0;
  REQUIRE(::GetFileSecurityW(extended_path(path)->c_str(), DACL_SECURITY_INFORMATION, descriptor.data(),
                             8 * 1024, &bytes));
  wchar_t* text = nullptr;
  REQUIRE(::ConvertSecurityDescriptorToStringSecurityDescriptorW(descriptor.data(), SDDL_REVISION_1,
                                                                 DACL_SECURITY_INFORMATION, &text, nullptr));
  const calls::local_memory frees(text);
  const std::string rights = from_utf16(text);
  CAPTURE(rights);
  CHECK(rights.find("(A;") != std::string::npos);
  // Everyone, users, authenticated users.
  for (const char* others : {";WD)", ";BU)", ";AU)"}) CHECK(rights.find(others) == std::string::npos);
}

#endif
