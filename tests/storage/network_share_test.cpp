// A data directory on a network share without a lock service (flock(2), ENOLCK).
#if defined(__linux__)  // it replaces a function of the C library by a system call of Linux

#include <doctest/doctest.h>
#include <sys/file.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <string>

#include "confman/storage/file_system.hpp"
#include "lib/temporary_directory.hpp"

namespace {
bool no_locks = false;
constexpr bool declared_noexcept = noexcept(::flock(0, 0));  // by glibc, not by musl
}  // namespace

// In place of the C library's.
extern "C" int flock(int file, int operation) noexcept(declared_noexcept) {
  if (!no_locks) return static_cast<int>(::syscall(SYS_flock, file, operation));
  errno = ENOLCK;
  return -1;
}

TEST_CASE("a file system that can't lock files is named as the cause") {
  const confman::testing::temporary_directory directory;
  confman::posix_file_system files;
  no_locks = true;
  const auto refused = files.lock(directory / "LOCK");
  no_locks = false;
  REQUIRE_FALSE(refused);
  CHECK(refused.error().what.find("this file system can't lock files") != std::string::npos);
  CHECK(files.lock(directory / "LOCK"));
}

#endif
