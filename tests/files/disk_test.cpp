// Files and directories on disk.
#if !defined(_WIN32)
#include <sys/stat.h>
#include <unistd.h>
#endif
#if defined(__linux__)
#include <fcntl.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#endif

#include <array>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <map>
#include <set>
#include <string>

#include "files/drawn_trees.hpp"
#include "files/scratch.hpp"
#include "files/shown.hpp"
#include "lib/check_failure.hpp"
#include "lib/effort.hpp"

using namespace files_test;
using confman_test::check_failure;
namespace fs = std::filesystem;

#if defined(__linux__)
namespace {

std::set<ino_t> synced_directories;
std::map<ino_t, off_t> synced_files;  // and their sizes then
const char* mount_point = "";

// Writes a key with only these of the thread's capabilities, so that root is refused like other users.
confman::failure write_unprivileged(const std::string& path, std::uint32_t capabilities = 0) {
  std::array<std::uint32_t, 2> header{0x20080522, 0};  // See capget(2).
  std::array<std::uint32_t, 6> usual{};
  REQUIRE(::syscall(SYS_capget, header.data(), usual.data()) == 0);
  std::array<std::uint32_t, 6> fewer = usual;
  fewer[0] &= capabilities;
  REQUIRE(::syscall(SYS_capset, header.data(), fewer.data()) == 0);
  confman::failure outcome = write_file(path, {{{"/A", "new"}}});
  REQUIRE(::syscall(SYS_capset, header.data(), usual.data()) == 0);
  return outcome;
}

}  // namespace

// In place of the C library's, to see what is synced.
extern "C" int fsync(int file) {
  struct stat of {};
  if (::fstat(file, &of) == 0 && S_ISDIR(of.st_mode)) synced_directories.insert(of.st_ino);
  if (S_ISREG(of.st_mode)) synced_files[of.st_ino] = of.st_size;
  return static_cast<int>(::syscall(SYS_fsync, file));
}

extern "C" int rename(const char* from, const char* to) noexcept(noexcept(::rename("", ""))) {
  if (fs::path(to).filename() != mount_point) return ::renameat(AT_FDCWD, from, AT_FDCWD, to);
  errno = EBUSY;
  return -1;
}
#endif

TEST_CASE("the name tells the format, or an option does") {
  const scratch dir;
  dir.put("a.YML", "a: 1");
  dir.put(".env.local", "A=1");
  dir.put("app.conf", "a=1 ; b");
  CHECK(shown(read_file(dir / "a.YML")) == "a=1");
  CHECK(shown(read_file(dir / ".env.local")) == "A=1");
  CHECK(shown(read_file(dir / "app.conf")).find("set the option `format`") != std::string::npos);
  read_options options{.format = file_format::ini};
  CHECK(shown(read_file(dir / "app.conf", options)).starts_with(dir / "app.conf:1:5: "));
  CHECK(read_file(dir / "none.json").error().code == std::errc::no_such_file_or_directory);
#if !defined(_WIN32)  // where pipes are in no directory
  REQUIRE(::mkfifo((dir / "pipe.json").c_str(), 0600) == 0);
  CHECK(shown(read_file(dir / "pipe.json")).find("from_text") != std::string::npos);  // doesn't wait
#endif
  options.max_bytes = 3;
  CHECK(read_file(dir / "app.conf", options).error().code == std::errc::file_too_large);
  const std::error_code bad = confman::errc::bad_option;
  check_failure(read_file(dir / ".", options).error(), bad, "this is a directory, but the option `format`");
  options.format = file_format::directory;
  check_failure(read_file(dir / "a.YML", options).error(), bad, "this is a file, but the option `format`");
  check_failure(from_text("a", file_format::directory).error(), bad, "from text: use read_file()");
  for (const file_format store : {file_format::etcd, file_format::consul})
    check_failure(to_text({{{"/a", "1"}}}, store).error(), bad, "can't write the format");
}

TEST_CASE("a directory has a file for each key") {
  const scratch dir;
  dir.put("d/b/c", "two\nlines\n");
  dir.put("d/a", "250\r\n");
  dir.put("d/.hidden", "x");
  dir.put("d/..data/x", "x");
#if defined(_WIN32)  // where links need a privilege
  dir.put("d/link", "250");
#else
  fs::create_symlink("a", dir / "d/link");
#endif
  read_options options{.prefix = "/p"};
  CHECK(shown(read_file(dir / "d", options)) == "p/a=250 p/b/c=two\nlines p/link=250");
  dir.put("d/bad", "\xfc");
  CHECK(shown(read_file(dir / "d")).starts_with(dir / "d/bad:1:1: "));
  fs::remove(dir.at("d/bad"));
#if !defined(_WIN32)
  fs::create_directory_symlink(".", dir / "d/loop");
  CHECK_FALSE(read_file(dir / "d"));
  fs::remove(dir / "d/loop");
#endif
  fs::create_directory(dir.at("e"));
  CHECK(shown(read_file(dir / "e")).find("not mounted") != std::string::npos);
  options.max_keys = 2;
  CHECK(shown(read_file(dir / "d", options)).find("max_keys") != std::string::npos);
}

// An import of the rest would erase the key of a file that is passed over.
TEST_CASE("a directory is refused as a whole for one file that can't be a key, or for the bytes of all") {
  const scratch dir;
  dir.put("d/a", "12345");
  dir.put("d/b", "12345");
#if !defined(_WIN32)  // which has no such files or long paths
  const auto refused_for = [&](const std::string& name, const char* cause) {
    const std::string said = shown(read_file(dir / "d"));
    says(said, cause);
    fs::remove(dir / ("d/" + name));
  };
  fs::create_symlink("not mounted", dir / "d/link");
  refused_for("link", "d/link: No such file");
  REQUIRE(::mkfifo((dir / "d/pipe").c_str(), 0600) == 0);
  refused_for("pipe", "d/pipe: neither a file nor a directory");
  const std::string part = std::string(200, 'k') + '/';
  dir.put("long/" + part + part + part + "a", "1");
  check_failure(read_file(dir / "long").error(), confman::errc::key_too_long, "k/a: ");
  std::string deep = "deep/";
  for (std::size_t i = 0; i <= max_file_depth; ++i) deep += "a/";
  dir.put(deep + "a", "1");
  check_failure(read_file(dir / "deep").error(), std::make_error_code(std::errc::value_too_large),
                "more than 100 levels deep");
#endif
#if defined(__linux__)  // macOS makes no such file
  dir.put("d/gr\xfcn", "1");
  refused_for("gr\xfcn", "UTF-8");
#endif
  CHECK(read_file(dir / "d", {.max_bytes = 10}));
  CHECK(read_file(dir / "d", {.max_bytes = 9}).error().code == std::errc::file_too_large);
}

TEST_CASE("a file is replaced by the very bytes, or not at all") {
  const scratch dir;
  dir.put("ü.env", "A=old\n");
  CHECK_FALSE(replace_file(dir / "ü.env", "A=1\r\nB=2\n\x1a"));
  CHECK(write_file(dir / "ü.env", {{{"/A/B", "x"}}}).code == std::errc::not_supported);
  CHECK(dir.get("ü.env") == "A=1\r\nB=2\n\x1a");
  CHECK(shown(read_file(dir / "ü.env")).find("0x1A") != std::string::npos);
  CHECK(write_file(dir / "no/a.env", {{{"/A", "x"}}}).code == std::errc::no_such_file_or_directory);
  CHECK(replace_file(dir / "b/", "x").code == std::errc::is_a_directory);
  CHECK(replace_file(dir / ".", "x").code == std::errc::invalid_argument);
  CHECK(dir.count() == 1);
}

TEST_CASE("keys that differ in capitals alone get a file each, or are refused") {
  const scratch dir;
  dir.put("probe", "");
  const bool one_name = fs::exists(dir.at("PROBE"));
  for (const file_tree& tree :
       {file_tree{{{"/A", "1"}, {"/a", "2"}}}, file_tree{{{"/A/x", "1"}, {"/a/y", "2"}}},
        file_tree{{{"/A", "1"}, {"/a/y", "2"}}}, file_tree{{{"/Ä/x", "1"}, {"/ä", "2"}}}}) {
    const confman::failure refused = write_file(dir / "new/", tree);
    if (one_name) {
      says(refused.what, "only in case");
      CHECK(dir.count() == 1);
    } else {
      REQUIRE_FALSE(refused);
      CHECK(*read_file(dir / "new") == tree);
      fs::remove_all(dir.at("new"));
    }
  }
}

#if !defined(_WIN32)  // modes, owners and links: windows_test.cpp has what stands for them
TEST_CASE("a file is replaced as a whole, and keeps its permissions and links") {
  const scratch dir;
  dir.put("a.env", "A=old\n");
  fs::permissions(dir / "a.env", fs::perms::owner_read | fs::perms::owner_write);
  fs::create_symlink("a.env", dir / "link.env");
  CHECK_FALSE(write_file(dir / "link.env", {{{"/A", "new"}}}));
  CHECK(dir.get("a.env") == "A=new\n");
  CHECK(fs::is_symlink(dir / "link.env"));
  CHECK(fs::status(dir / "a.env").permissions() == (fs::perms::owner_read | fs::perms::owner_write));
  CHECK(write_file(dir / "a.env", {{{"/A/B", "x"}}}).code == std::errc::not_supported);
  CHECK(dir.get("a.env") == "A=new\n");
  CHECK(write_file(dir / "no/a.env", {{{"/A", "x"}}}).code == std::errc::no_such_file_or_directory);
  CHECK(write_file(dir / "a.conf", {}).code == confman::errc::bad_option);
  CHECK(dir.count() == 2);
}

TEST_CASE("a file keeps its owner, and only a file is replaced") {
  const scratch dir;
  dir.put("a.env", "A=old\n");
  if (::geteuid() == 0) {  // only root can give files away
    REQUIRE(::chown((dir / "a.env").c_str(), 12, 34) == 0);
    REQUIRE(::chmod((dir / "a.env").c_str(), 0640) == 0);
    REQUIRE_FALSE(write_file(dir / "a.env", {{{"/A", "new"}}}));
    struct stat now {};
    REQUIRE(::stat((dir / "a.env").c_str(), &now) == 0);
    CHECK(now.st_uid == 12);
    CHECK(now.st_gid == 34);
    CHECK((now.st_mode & 07777) == 0640);
  }
  REQUIRE(::mkfifo((dir / "pipe.env").c_str(), 0600) == 0);
  CHECK(write_file(dir / "pipe.env", {{{"/A", "x"}}}).code == std::errc::invalid_argument);
  CHECK(fs::is_fifo(dir / "pipe.env"));
  fs::create_symlink("later.env", dir / "link.env");
  CHECK_FALSE(write_file(dir / "link.env", {{{"/A", "x"}}}));
  CHECK(fs::is_symlink(dir / "link.env"));
  CHECK(dir.get("later.env") == "A=x\n");
  fs::create_symlink("loop", dir / "loop");
  check_failure(replace_file(dir / "loop", "x"),
                std::make_error_code(std::errc::too_many_symbolic_link_levels), "loop: too many");
  const write_options options{.format = file_format::env};
  CHECK(write_file(dir / "b/", {{{"/A", "x"}}}, options).code == std::errc::is_a_directory);
}

TEST_CASE("what other processes are writing stays") {
  const scratch dir;
  // Another container can have a process with this one's number.
  for (int i = 0; i < 2000; ++i)
    dir.put(".a.env." + std::to_string(::getpid()) + '-' + std::to_string(i) + ".new", "theirs");
  CHECK_FALSE(write_file(dir / "a.env", {{{"/A", "x"}}}));
  CHECK(dir.count() == 2001);
}
#endif

#if defined(__linux__)  // where the test can stand in for fsync() and rename()
TEST_CASE("the disk has the file and its name when writing ends") {
  const scratch dir;
  synced_directories.clear();
  REQUIRE_FALSE(write_file(dir / "a.env", {{{"/A", "x"}}}));
  CHECK(synced_directories.size() == 1);
  synced_directories.clear();
  REQUIRE_FALSE(write_file(dir / "new/", {{{"/a/b/c", "x"}}}));
  CHECK(synced_directories.size() == 4);  // new, a, b, and the one that new is in
}

TEST_CASE("write_file: if the system refuses a step, the error says why and the old file stays") {
  const scratch dir;
  const std::string path = dir / "a.env";
  dir.put("a.env", "A=old\n");
  mount_point = "a.env";
  check_failure(replace_file(path, "x"), std::make_error_code(std::errc::device_or_resource_busy),
                "mount the directory above it");
  mount_point = "";
  fs::permissions(dir.path(), fs::perms::owner_read | fs::perms::owner_exec);
  check_failure(write_unprivileged(path), std::make_error_code(std::errc::permission_denied),
                "its directory has to be writable");
  fs::permissions(dir.path(), fs::perms::owner_write | fs::perms::owner_exec);
  check_failure(write_unprivileged(dir.path()), std::make_error_code(std::errc::permission_denied),
                ": Permission denied");
  fs::permissions(dir.path(), fs::perms::owner_all);
  if (::geteuid() == 0) {
    REQUIRE(::chown(path.c_str(), 12, 34) == 0);
    check_failure(write_unprivileged(path), std::make_error_code(std::errc::operation_not_permitted),
                  "to user 12 and group 34");
    // With CAP_CHOWN alone, the process gives the new file away and may then no longer change it.
    if (::getxattr(path.c_str(), "system.posix_acl_access", nullptr, 0) >= 0 || errno != ENOTSUP)
      check_failure(write_unprivileged(path, 1), std::make_error_code(std::errc::operation_not_permitted),
                    "list can't be copied");
  }
  CHECK(dir.get("a.env") == "A=old\n");
  CHECK(dir.count() == 1);
}

TEST_CASE("the disk has all bytes of each file when writing ends") {
  const scratch dir;
  synced_files.clear();
  REQUIRE_FALSE(write_file(dir / "a.env", {{{"/A", "x"}}}));
  REQUIRE_FALSE(write_file(dir / "new/", {{{"/a/b", "x"}}}));
  for (const char* name : {"a.env", "new/a/b"}) {
    struct stat now {};
    REQUIRE(::stat((dir / name).c_str(), &now) == 0);
    CHECK(synced_files[now.st_ino] == now.st_size);
  }
}
#endif

#if !defined(_WIN32)
TEST_CASE("new files are their owner's alone, also in a directory that everybody may read") {
  const scratch dir;
  const auto mode = [&](const std::string& name) {
    return static_cast<int>(fs::status(dir / name).permissions());
  };
  const mode_t usual = ::umask(0);
  fs::create_directory(dir / "open");
  CHECK_FALSE(write_file(dir / "a.env", {{{"/A", "x"}}}));
  CHECK_FALSE(write_file(dir / "open", {{{"/a", "x"}, {"/b/c", "x"}}}));
  CHECK_FALSE(write_file(dir / "new/", {{{"/a", "x"}}}));
  ::umask(0177);  // Daemons set this for their files.
  CHECK_FALSE(write_file(dir / "masked/", {{{"/b/c", "x"}}}));
  ::umask(usual);
  for (const char* name : {"a.env", "open/a", "open/b/c", "new/a"}) CHECK(mode(name) == 0600);
  for (const char* name : {"open/b", "new", "masked", "masked/b"}) CHECK(mode(name) == 0700);
  CHECK(mode("open") == 0777);
}

TEST_CASE("what is written into a private directory stays private") {
  const scratch dir;
  const auto mode = [&](const std::string& name) { return fs::status(dir / name).permissions(); };
  fs::create_directory(dir / "d");
  fs::permissions(dir / "d", fs::perms::owner_all);
  if (::geteuid() == 0) REQUIRE(::chown((dir / "d").c_str(), 12, 34) == 0);
  REQUIRE_FALSE(write_file(dir / "d", {{{"/a", "x"}, {"/b/c", "x"}}}));
  CHECK(mode("d") == fs::perms::owner_all);
  CHECK(mode("d/b") == fs::perms::owner_all);
  CHECK(mode("d/a") == (fs::perms::owner_read | fs::perms::owner_write));
  CHECK(mode("d/b/c") == (fs::perms::owner_read | fs::perms::owner_write));
  struct stat now {};
  REQUIRE(::stat((dir / "d/b/c").c_str(), &now) == 0);
  CHECK(now.st_uid == (::geteuid() == 0 ? 12 : ::geteuid()));  // who could use the directory can read it
}
#endif

TEST_CASE("a tree goes into a new directory and comes back") {
  const scratch dir;
  const file_tree tree{{{"/a/b", "x\n"}, {"/a/c", ""}, {"/d", "ü"}}};
  const write_options options{.format = file_format::directory};
  REQUIRE_MESSAGE(!write_file(dir / "new", tree, options), write_file(dir / "new", tree, options).what);
  CHECK(dir.get("new/a/b") == "x\n\n");
  CHECK(*read_file(dir / "new") == tree);
  CHECK(write_file(dir / "new", tree).code == std::errc::directory_not_empty);
  fs::create_directory(dir.at("empty"));
  CHECK_FALSE(write_file(dir / "empty", tree));
  CHECK(*read_file(dir / "empty") == tree);
  for (const file_tree& bad : {file_tree{{{"/.a", "x"}}}, file_tree{{{"/a/.b", "x"}}},
                               file_tree{{{"/a", "x\r"}}}, file_tree{{{"/a", "x"}, {"/a/b", "x"}}}})
    CHECK(write_file(dir / "bad", bad, options).code == std::errc::not_supported);
  check_failure(write_file(dir / "bad", {}, options), std::make_error_code(std::errc::not_supported),
                "there are no keys to write");
  CHECK(dir.count() == 2);
}

TEST_CASE("what is written to a directory is read again as the same tree, or refused with a key of it") {
  const scratch dir;
  int held = 0;
  const unsigned seeds = confman_test::effort(100u);
  for (unsigned seed = 1; seed <= seeds; ++seed) {
    CAPTURE(seed);
    drawer draw(seed);
    const file_tree tree = draw_tree(draw);
    if (tree.entries.empty()) continue;
    const write_options options{.format = file_format::directory};
    const std::string path = dir / std::to_string(seed);
    if (const confman::failure failed = write_file(path, tree, options)) {
      REQUIRE(failed.code == std::errc::not_supported);
      REQUIRE_MESSAGE(failed.what.find("the key '/p/") != std::string::npos, failed.what);
      continue;
    }
    const auto again = read_file(path, {.prefix = "/p"});
    REQUIRE_MESSAGE(again, shown(again));
    REQUIRE(*again == tree);
    ++held;
  }
  CHECK(held > static_cast<int>(seeds / 10));
}
