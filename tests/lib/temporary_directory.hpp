#pragma once

#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <random>
#include <string>
#include <system_error>

#include "confman/detail/platform/path.hpp"
#include "confman/detail/storage/file_paths.hpp"

namespace confman::testing {

// Returns a place for the data of members with short timeouts. A shared disk can stall for longer than their
// election timeout, so this is in memory, unless TMPDIR is set or memory is short.
inline std::filesystem::path place_without_stalls() {
#if defined(__linux__)
  std::error_code error;
  const std::filesystem::space_info memory = std::filesystem::space("/dev/shm", error);
  if (std::getenv("TMPDIR") == nullptr && !error && memory.available >= (std::uintmax_t{4} << 30))
    return "/dev/shm";
#endif
  return std::filesystem::temp_directory_path();
}

// A directory that is removed with this object.
class temporary_directory {
 public:
  temporary_directory() : temporary_directory(std::filesystem::temp_directory_path()) {}
  explicit temporary_directory(const std::filesystem::path& parent,
                               const std::string& prefix = "confman-test-") {
    if (!std::filesystem::exists(parent)) std::filesystem::create_directories(parent);
    std::random_device random;
    do path_ = parent / *detail::to_path(prefix + std::to_string(random()));
    while (!std::filesystem::create_directory(path_));
    std::filesystem::permissions(path_, std::filesystem::perms::owner_all);
  }
  temporary_directory(const temporary_directory&) = delete;
  temporary_directory& operator=(const temporary_directory&) = delete;
  ~temporary_directory() { detail::remove_tree(path()); }
  [[nodiscard]] std::string path() const { return detail::from_path(path_); }
  // With the system's separators, as error texts have a data directory.
  [[nodiscard]] std::string operator/(const std::string& name) const {
    return detail::from_path((path_ / *detail::to_path(name)).make_preferred());
  }

 private:
  std::filesystem::path path_;
};

}  // namespace confman::testing
