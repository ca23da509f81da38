#pragma once

#include <filesystem>
#include <random>
#include <string>
#include <system_error>

#include "confman/platform/path.hpp"

namespace confman::testing {

// A directory that is removed with this object.
class temporary_directory {
 public:
  temporary_directory() {
    std::random_device random;
    do path_ = std::filesystem::temp_directory_path() / ("confman-test-" + std::to_string(random()));
    while (!std::filesystem::create_directory(path_));
    std::filesystem::permissions(path_, std::filesystem::perms::owner_all);
  }
  temporary_directory(const temporary_directory&) = delete;
  temporary_directory& operator=(const temporary_directory&) = delete;
  ~temporary_directory() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }
  [[nodiscard]] std::string path() const { return detail::from_path(path_); }
  // With the system's separators, as error texts have a data directory.
  [[nodiscard]] std::string operator/(const std::string& name) const {
    return detail::from_path((path_ / *detail::to_path(name)).make_preferred());
  }

 private:
  std::filesystem::path path_;
};

}  // namespace confman::testing
