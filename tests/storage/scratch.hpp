// Real files for tests.
#pragma once

#include <doctest/doctest.h>

#include <filesystem>
#include <string>

#include "confman/storage/file_system.hpp"
#include "lib/temporary_directory.hpp"

#if defined(_WIN32)
#include <winioctl.h>
#endif

namespace confman_test {

// A directory among the system's temporary files, removed at the end. No code page has all of its name.
class scratch : public confman::testing::temporary_directory {
 public:
  scratch() : temporary_directory(std::filesystem::temp_directory_path(), "confman-\xc3\xa9\xe6\x97\xa5-") {}

  // The name stays as it is, because the tests also pass invalid names and mixed separators.
  [[nodiscard]] std::string operator/(const std::string& name) const { return path() + "/" + name; }
};

// An empty directory, and the platform's file system.
struct real_disk {
  const scratch dir;
  confman::native_file_system fs;
};

inline std::string read_all(confman::native_file_system& fs, confman::native_file_system::file& f) {
  std::string bytes(*fs.size(f), '\0');
  const confman::result<std::size_t> got = fs.read(f, 0, {bytes.data(), bytes.size()});
  REQUIRE(got);
  CHECK(*got == bytes.size());
  return bytes;
}

inline std::string read_all(confman::native_file_system& fs, const std::string& path) {
  confman::native_file_system::file f = *fs.open_file(path, confman::open_mode::existing);
  return read_all(fs, f);
}

// Returns the file, still open.
inline confman::native_file_system::file make_file(confman::native_file_system& fs, const std::string& path,
                                                   std::string_view bytes) {
  confman::native_file_system::file f = *fs.open_file(path, confman::open_mode::create);
  REQUIRE(fs.write(f, 0, {&bytes, 1}).what == "");
  return f;
}

// NTFS would fill a gap of gigabytes with zeros; the others leave a hole by themselves.
inline void make_sparse([[maybe_unused]] const confman::native_file_system::file& f) {
#if defined(_WIN32)
  DWORD bytes = 0;
  (void)::DeviceIoControl(f.handle(), FSCTL_SET_SPARSE, nullptr, 0, nullptr, 0, &bytes, nullptr);
#endif
}

}  // namespace confman_test
