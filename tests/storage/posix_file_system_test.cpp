// Cases for POSIX alone; the rest is in native_file_system_test.cpp.
#if !defined(_WIN32)

#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <string>
#include <vector>

#include "confman/detail/platform/posix_files.hpp"
#include "confman/detail/platform/removed_file.hpp"
#include "confman/detail/storage/any_storage.hpp"
#include "confman/detail/storage/scrubber.hpp"
#include "confman/detail/storage/snapshot_backup.hpp"
#include "confman/storage/file_system.hpp"
#include "scratch.hpp"
#include "snapshot_samples.hpp"

using namespace confman_test;
using confman::posix_file_system;
using confman::recovered_log;
using disk_log = confman::log<posix_file_system>;

namespace {

// What run(path) returns in a process of its own.
int exit_status(int (*run)(const std::string&), const std::string& path) {
  const pid_t child = ::fork();
  if (child == 0) ::_exit(run(path));
  int status = 0;
  ::waitpid(child, &status, 0);
  REQUIRE(WIFEXITED(status));
  return WEXITSTATUS(status);
}

}  // namespace

TEST_CASE_FIXTURE(real_disk, "a failure names the operation, the path, the reason and what to do") {
  const result<posix_file_system::file> f = fs.open_file(dir / "missing", open_mode::existing);
  REQUIRE_FALSE(f);
  CHECK(f.error().code == make_error_code(errc::storage_failed));
  CHECK(f.error().what.find("open " + (dir / "missing") + ": No such file") == 0);
  CHECK(f.error().what.find("check the configured data directory") != std::string::npos);
  result<posix_file_system::file> made = fs.open_file(dir / "file", open_mode::create);
  REQUIRE(made);
  const failure too_long = fs.resize(*made, ~std::uint64_t{0});
  CHECK(too_long.code == errc::storage_failed);
  CHECK(too_long.what.starts_with("resize " + (dir / "file") + " at offset 18446744073709551615: Invalid"));
  CHECK(fs.make_directory(dir / "file").code == make_error_code(errc::storage_failed));
  CHECK(fs.make_directory(dir / "file/below").code == make_error_code(errc::storage_failed));
  REQUIRE_FALSE(fs.make_directory(dir / "folder"));
  CHECK(fs.open_file(dir / "folder", open_mode::existing).error().what.ends_with("move it away"));
  CHECK(fs.rename(dir / "file", dir / "folder").what.ends_with("move it away"));
  result<posix_file_system::file> full = fs.open_file("/dev/full", open_mode::existing);
  if (!full) return;  // a system without it
  const std::string_view piece = "x";
  const failure no_space = fs.write(*full, 5, {&piece, 1});
  CHECK(no_space.what.find("write /dev/full at offset 5: No space left on device; free up space") == 0);
}

TEST_CASE_FIXTURE(real_disk,
                  "a directory that nobody holds, as one for backups, is synced again after a failure") {
  const std::string inner = dir / "inner";
  const failure missing = fs.sync_directory(inner);
  CHECK(missing.code == make_error_code(errc::storage_failed));
  REQUIRE_FALSE(fs.make_directory(inner));
  CHECK_FALSE(fs.sync_directory(inner));
  CHECK_FALSE(fs.sync_directory("/proc"));  // of a kind that can't be synced
}

TEST_CASE_FIXTURE(real_disk,
                  "a lock is free once it is given up, though a child that was forked meanwhile lives on") {
  result<posix_file_system::file> lock = fs.lock(dir / "LOCK");
  REQUIRE(lock);
  int ends[2], done[2];
  REQUIRE((::pipe(ends) == 0 && ::pipe(done) == 0));
  const pid_t child = ::fork();
  char byte = 0;
  if (child == 0) {
    ::close(ends[1]);
    { const posix_file_system::file inherited = *std::move(lock); }  // takes nothing from the parent
    if (::write(done[1], &byte, 1) != 1) ::_exit(1);
    ::_exit(static_cast<int>(::read(ends[0], &byte, 1)));
  }
  ::close(ends[0]);
  REQUIRE(::read(done[0], &byte, 1) == 1);
  for (const int end : done) ::close(end);
  CHECK_FALSE(fs.lock(dir / "LOCK"));
  { const posix_file_system::file given_up = *std::move(lock); }
  CHECK(fs.lock(dir / "LOCK"));
  ::close(ends[1]);
  int status = 0;
  ::waitpid(child, &status, 0);
  CHECK(status == 0);
}

TEST_CASE_FIXTURE(
    real_disk,
    "after a failed sync in a locked directory nothing there is synced until the lock is taken anew") {
  const std::string inner = dir / "inner";
  REQUIRE_FALSE(fs.make_directory(inner));
  REQUIRE(::mkfifo((inner + "/spare").c_str(), 0600) == 0);  // can't be synced
  result<posix_file_system::file> log = fs.open_file(inner + "/log", open_mode::create);
  result<posix_file_system::file> spare = fs.open_file(inner + "/spare", open_mode::existing);
  result<posix_file_system::file> elsewhere = fs.open_file(dir / "backup", open_mode::create);
  REQUIRE((log && spare && elsewhere));
  CHECK(fs.sync(*spare));
  CHECK_FALSE(fs.sync(*log));  // nobody holds the directory, and nothing is built on it
  {
    const result<posix_file_system::file> lock = fs.lock(inner + "/LOCK");
    REQUIRE(lock);
    CHECK_FALSE(fs.sync(*log));
    const failure first = fs.sync(*spare);
    CHECK(first.code == make_error_code(errc::storage_failed));
    for (int i = 0; i < 2; ++i) CHECK(fs.sync(*log).what.find(first.what) == 0);
    CHECK(fs.sync_directory(inner + "/").what.find(first.what) == 0);
    CHECK_FALSE(fs.sync(*elsewhere));
    CHECK_FALSE(fs.sync_directory(dir / ""));
  }
  CHECK_FALSE(fs.sync_directory(inner));
  REQUIRE(fs.lock(inner + "/LOCK"));
  CHECK_FALSE(fs.sync(*log));
}

TEST_CASE_FIXTURE(real_disk,
                  "a second process is refused while the first has the directory, and let in after it died") {
  recovered_log found;
  // Exit status of a process that opens the log: 0 opened, 1 in use, 2 anything else.
  const auto other_process = [](const std::string& path) {
    posix_file_system own;
    recovered_log ignored;
    const result<disk_log> opened = disk_log::open(own, path, small_options(), ignored);
    if (opened) ::_exit(0);  // It dies while it has the directory.
    return opened.error().code == make_error_code(errc::directory_in_use) ? 1 : 2;
  };
  {
    const result<disk_log> first = disk_log::open(fs, dir / "log", small_options(), found);
    REQUIRE(first);
    CHECK(exit_status(other_process, dir / "log") == 1);
    const result<disk_log> second = disk_log::open(fs, dir / "log", small_options(), found);
    REQUIRE_FALSE(second);
    CHECK(second.error().what.find("another process") != std::string::npos);
  }
  CHECK(exit_status(other_process, dir / "log") == 0);
  CHECK(disk_log::open(fs, dir / "log", small_options(), found));
  CHECK(found.boot == 3);
}

TEST_CASE("a directory that is removed, renamed, replaced or emptied under a log is missed") {
  namespace files = std::filesystem;
  const scratch dir;
  posix_file_system fs;
  for (const char* how : {"removed", "renamed", "replaced", "emptied", "put back"}) {
    CAPTURE(how);
    const std::string path = dir / how, aside = path + ".aside";
    recovered_log found;
    const result<disk_log> log = disk_log::open(fs, path, small_options(), found);
    REQUIRE(log);
    CHECK_FALSE(log->check_place());
    const std::string_view what = how;
    if (what == "removed") files::remove_all(path);
    if (what == "renamed" || what == "replaced" || what == "put back") files::rename(path, aside);
    if (what == "replaced") files::copy(aside, path, files::copy_options::recursive);
    if (what == "put back") files::rename(aside, path);
    if (what == "emptied")
      for (const auto& entry : files::directory_iterator(path)) files::remove(entry.path());
    const failure lost = log->check_place();
    if (what == "put back") {
      CHECK_FALSE(lost);
      continue;
    }
    CHECK(lost.code == make_error_code(errc::directory_lost));
    CHECK(lost.what.find(path) != std::string::npos);
  }
}

TEST_CASE("without its lock file a directory is still locked, and at its place") {
  const scratch dir;
  posix_file_system fs, of_another_process;
  recovered_log found;
  {
    const result<disk_log> log = disk_log::open(fs, dir / "data", small_options(), found);
    REQUIRE(log);
    std::filesystem::remove(dir / "data/LOCK");
    CHECK_FALSE(log->check_place());
    for (posix_file_system* other : {&of_another_process, &fs}) {
      const result<disk_log> second = disk_log::open(*other, dir / "data", small_options(), found);
      REQUIRE_FALSE(second);
      CHECK(second.error().code == make_error_code(errc::directory_in_use));
    }
  }
  CHECK(disk_log::open(of_another_process, dir / "data", small_options(), found));
}

TEST_CASE("a data directory is its user's alone, the ones above it are not") {
  namespace files = std::filesystem;
  const scratch dir;
  posix_file_system fs;
  const mode_t usual = ::umask(0);
  const failure refused = fs.make_directory(dir / "shared/data");
  ::umask(usual);
  REQUIRE_FALSE(refused);
  CHECK((files::status(dir / "shared/data").permissions() & files::perms::all) == files::perms::owner_all);
  const auto shared = files::status(dir / "shared").permissions() & files::perms::all;
  CHECK(static_cast<mode_t>(shared) == 0775);
}

TEST_CASE_FIXTURE(real_disk,
                  "the owner can enter new directories, even with a umask that is meant for files") {
  const mode_t usual = ::umask(0177);
  const failure made = fs.make_directory(dir / "shared/data");
  ::umask(usual);
  REQUIRE_FALSE(made);
  for (const char* name : {"shared", "shared/data"})
    CHECK(std::filesystem::status(dir / name).permissions() == std::filesystem::perms::owner_all);
}

TEST_CASE("a lock restricts the library's files, follows no link, and passes over another user's files") {
  const scratch dir;
  const auto mode = [&](const char* name) {
    return static_cast<int>(std::filesystem::status(dir / name).permissions());
  };
  const char* const ours[] = {"log-0001", "spare-0002", "snapshot-1.tmp", "group-3-1-snapshot-1",
                              "reader.state.new"};
  const auto make = [&](const char* name) {
    std::ofstream(dir / name) << "x";
    REQUIRE(::chmod((dir / name).c_str(), 0666) == 0);
  };
  for (const char* name : ours) make(name);
  make("notes");
  std::filesystem::create_symlink("notes", dir / "log-0003");
  std::filesystem::permissions(dir.path(), std::filesystem::perms::all);
  const auto as_another_user = [](const std::string& path) {
    if (::geteuid() != 0 || ::setuid(65534) != 0 || ::access(path.c_str(), W_OK) != 0) return 0;
    return posix_file_system().lock(path + "/LOCK") ? 0 : 1;
  };
  CHECK(exit_status(as_another_user, dir.path()) == 0);
  REQUIRE(posix_file_system().lock(dir / "LOCK"));
  for (const char* name : ours) CHECK(mode(name) == 0600);
  CHECK(mode("notes") == 0666);
}

TEST_CASE("a backup may be read-only, a file of a locked directory may not") {
  const scratch dir;
  std::filesystem::permissions(dir.path(), std::filesystem::perms::all);
  const auto without_privileges = [](const std::string& path) {
    if (::geteuid() == 0 && ::setuid(65534) != 0) return 0;  // a container with one user can't show it
    if (::access(path.c_str(), W_OK) != 0) return 0;         // nor can temporary files that are root's alone
    posix_file_system fs;
    auto store = *confman::detail::snapshot_store<posix_file_system>::open(fs, path, sample_options());
    const std::string backup = store.begin(sample_meta(5))->commit()->path;
    if (::chmod(backup.c_str(), 0400) != 0) return 1;
    if (!import_snapshot(fs, backup, path + "/new", small_options(), sample_meta(5).members)) return 2;
    const auto asks_for_rights = [](const failure& f) {
      return f.what.find("read and write permission") != std::string::npos;
    };
    const std::string_view piece = "x";
    auto opened = fs.open_file(backup, open_mode::existing);
    if (!asks_for_rights(fs.write(*opened, 0, {&piece, 1}))) return 3;
    if (!asks_for_rights(fs.open_file(backup, open_mode::create).error())) return 4;
    const auto lock = fs.lock(path + "/LOCK");
    return asks_for_rights(fs.open_file(backup, open_mode::existing).error()) ? 0 : 5;
  };
  CHECK(exit_status(without_privileges, dir.path()) == 0);
}

TEST_CASE("a file never gets the number of a standard stream") {
  const scratch dir;
  const auto open_without_streams = [](const std::string& path) {
    posix_file_system fs;
    for (int stream = 0; stream < 3; ++stream) ::close(stream);
    const result<posix_file_system::file> f = fs.open_file(path, open_mode::create);
    return f && f->descriptor() > 2 ? 0 : 1;
  };
  CHECK(exit_status(open_without_streams, dir / "file") == 0);
}

TEST_CASE("a log is at its place in a process that has got another root") {
  const scratch dir;
  std::filesystem::create_directory(dir / "root");
  const auto change_root = [](const std::string& path) {
    posix_file_system fs;
    recovered_log found;
    const result<disk_log> log = disk_log::open(fs, path + "data", small_options(), found);
    if (!log) return 1;
    if (::chroot((path + "root").c_str()) != 0) return 0;  // only a privileged process may
    if (log->check_place()) return 2;
    const result<disk_log> another = disk_log::open(fs, "/data", small_options(), found);
    return !another ? 3 : another->check_place() ? 4 : 0;
  };
  CHECK(exit_status(change_root, dir / "") == 0);
}

TEST_CASE("a log whose directory was replaced leaves the new one alone, and goes on in its own") {
  namespace files = std::filesystem;
  const scratch dir;
  const std::string path = dir / "data", aside = dir / "aside";
  const auto content = [&path] {
    std::map<std::string, std::string> all;
    for (const auto& entry : files::directory_iterator(path)) {
      std::ifstream in(entry.path(), std::ios::binary);
      all[entry.path().filename().string()] = {std::istreambuf_iterator<char>(in), {}};
    }
    return all;
  };
  log_model model;
  recovered_log found;
  {
    posix_file_system fs, of_other_process;
    result<disk_log> log = disk_log::open(fs, path, small_options(), found);
    REQUIRE(log);
    files::rename(path, aside);
    log_model others;
    {
      result<disk_log> other = disk_log::open(of_other_process, path, small_options(), found);
      REQUIRE(other);
      for (int i = 0; i < 10; ++i) REQUIRE_FALSE(other->append(others.batch({std::string(1000, 'b')})));
      REQUIRE_FALSE(other->sync());
    }
    const auto before = content();
    // More segments, a spare, freed segments, another identity, a snapshot's list of files.
    for (int i = 0; i < 20; ++i) REQUIRE_FALSE(log->append(model.batch({std::string(1000, 'a')})));
    REQUIRE_FALSE(log->sync());
    (void)log->prepare();
    REQUIRE_FALSE(log->release_before(log_index(15)));
    CHECK(content() == before);
    CHECK(fs.list_directory(path)->size() ==
          static_cast<std::size_t>(
              std::distance(files::directory_iterator(aside), files::directory_iterator())));
    CHECK(log->check_place().code == make_error_code(errc::directory_lost));
  }
  posix_file_system fs;
  REQUIRE(disk_log::open(fs, aside, small_options(), found));
  REQUIRE_FALSE(found.entries.empty());
  CHECK(found.entries.back() == model.now().entries.back());
}

namespace {

// All that this process can have from now on. Those below run in one of their own; exit status 0: as it
// should be.
std::vector<int> take_descriptors() {
  const rlimit limit{64, 64};
  std::vector<int> taken;
  if (::setrlimit(RLIMIT_NOFILE, &limit) != 0) return taken;
  for (int f = ::open("/dev/null", O_RDONLY); f >= 0; f = ::open("/dev/null", O_RDONLY)) taken.push_back(f);
  return taken;
}

int write_without_descriptors(const std::string& path) {
  posix_file_system fs;
  log_model model;
  recovered_log found;
  result<disk_log> log = disk_log::open(fs, path, small_options(), found);
  if (!log) return 1;
  std::vector<int> taken = take_descriptors();
  if (taken.size() < 2) return 3;
  if (fs.sync_directory(path)) return 4;  // needs none
  if (fs.open_file(path + "/identity", open_mode::existing)) return 5;
  int waits = 0;
  const confman::detail::descriptor_timeout::waiting wait = [&](const failure& why) {
    if (why.what.find("ulimit -n") == std::string::npos) return false;
    if (++waits == 3)
      for (int i = 0; i < 2; ++i) {
        ::close(taken.back());
        taken.pop_back();
      }
    return true;
  };
  const confman::detail::descriptor_timeout patient(wait);
  for (int i = 0; i < 20; ++i)
    if (log->append(model.batch({std::string(1000, 'a')})) || log->sync()) return 6;
  return waits == 3 && log->segment_count() > 3 ? 0 : 7;
}

int receive_without_descriptors(const std::string& path) {
  using store = confman::detail::snapshot_store<posix_file_system>;
  posix_file_system fs;
  recovered_log found;
  const result<disk_log> log = disk_log::open(fs, path, small_options(), found);
  const std::string peer = path + ".peer";
  if (!log || fs.make_directory(peer)) return 1;
  result<store> theirs = store::open(fs, peer, sample_options());
  result<store> ours = store::open(fs, path, sample_options());
  if (!theirs || !ours) return 2;
  auto writer = theirs->begin(sample_meta(16));
  if (!writer || writer->write("block")) return 3;
  const auto sent = writer->commit();
  if (!sent) return 4;
  result<posix_file_system::file> file = fs.open_file(sent->path, open_mode::existing);
  auto receiver = ours->receive(sent->meta.at, sent->digest, sent->bytes);
  if (!file || !receiver || receiver->write(0, read_all(fs, *file))) return 5;
  if (take_descriptors().empty()) return 6;
  return receiver->finish() && ours->newest()->meta.at == sent->meta.at ? 0 : 7;
}

}  // namespace

TEST_CASE("without a free descriptor a log waits for one and goes on") {
  const scratch dir;
  CHECK(exit_status(write_without_descriptors, dir / "log") == 0);
}

TEST_CASE("without a free descriptor a snapshot that was received completely is kept") {
  const scratch dir;
  CHECK(exit_status(receive_without_descriptors, dir / "log") == 0);
}

TEST_CASE("on macOS a plain sync stands in only where the file system knows no full one") {
  int plain_syncs = 0;
  const auto sync = [&plain_syncs](int of_full, int of_plain) {
    return confman::detail::posix_files::sync_through_cache([&] { return of_full; },
                                                            [&] { return ++plain_syncs, of_plain; });
  };
  for (const int error : {0, EIO, ENOSPC, EINTR, EBADF, ENXIO}) CHECK(sync(error, 0) == error);
  CHECK(plain_syncs == 0);
  for (const int unknown : {ENOTSUP, ENOTTY, EINVAL}) {
    CHECK(sync(unknown, 0) == 0);
    CHECK(sync(unknown, EIO) == EIO);
  }
  CHECK(plain_syncs == 6);
}

TEST_CASE("one write has no more bytes and pieces than macOS takes") {
  using confman::detail::posix_files::write_some;
  const scratch dir;
  posix_file_system fs;
  const posix_file_system::file f = make_file(fs, dir / "f", "");
  char bytes[] = "abcd";
  const std::vector<iovec> pieces(IOV_MAX + 1, iovec{bytes, 4});
  CHECK(write_some(f.descriptor(), pieces.data(), 3, 0, 3) == 3);
  CHECK(write_some(f.descriptor(), pieces.data(), 3, 0, 11) == 8);
  CHECK(write_some(f.descriptor(), pieces.data(), 3, 0, 12) == 12);
  CHECK(write_some(f.descriptor(), pieces.data(), pieces.size(), 0) == 4 * IOV_MAX);
}

#if defined(__linux__)

TEST_CASE_FIXTURE(real_disk, "the last user of a replaced snapshot frees it in steps") {
  using namespace confman::detail;
  if (::fcntl(make_file(fs, dir / "probe", "x").descriptor(), F_SETLEASE, F_WRLCK) != 0) {
    MESSAGE("this file system has no leases");
    return;
  }
  file_system_behind<posix_file_system> of_member(std::make_shared<posix_file_system>());
  auto store = *snapshot_store<any_file_system>::open(of_member, dir.path(), sample_options());
  const auto write = [&store](std::uint64_t index, int blocks) {
    auto writer = store.begin(sample_meta(index));
    const std::string block(snapshot_format::max_block_bytes, 'x');
    for (int i = 0; i < blocks; ++i) REQUIRE_FALSE(writer->write(block));
    return *writer->commit();
  };
  const snapshot_info large = write(1, 80);
  // With O_PATH, this descriptor does not count as a user.
  const posix_file_system::file observer(::open(large.path.c_str(), O_PATH | O_CLOEXEC), large.path);
  const auto size = [&observer] {
    struct stat info {};
    REQUIRE(::fstat(observer.descriptor(), &info) == 0);
    return static_cast<std::uint64_t>(info.st_size);
  };
  std::uint64_t left = large.bytes - shrink_step_bytes;

  SUBCASE("the store is the last user") {
    write(2, 1);
  }
  SUBCASE("a transfer is the last user") {
    auto transfer = store.read(large.meta.at);
    write(2, 1);
    CHECK_FALSE(transfer->verify());
  }
  SUBCASE("the scrubber is the last user") {
    scrubber<posix_file_system> verifier(fs, dir.path());
    CHECK_FALSE(verifier.step({}, 1 << 20));
    write(2, 1);
    CHECK(size() == large.bytes);
    CHECK_FALSE(verifier.step({}, 1 << 20));
  }
  SUBCASE("another program keeps the whole file") {
    const std::ifstream backup(large.path);
    write(2, 1);
    left = large.bytes;
  }
  SUBCASE("a hard link keeps the whole file") {
    std::filesystem::create_hard_link(large.path, dir / "copy");
    write(2, 1);
    left = large.bytes;
  }
  CHECK_FALSE(std::filesystem::exists(large.path));
  CHECK(size() == left);
}

#endif

#endif
