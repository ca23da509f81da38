// A directory for one test.
#pragma once

#include <cstddef>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>
#include <string_view>

#include "confman/detail/platform/path.hpp"
#include "lib/temporary_directory.hpp"

namespace files_test {

// Its name isn't ASCII, nor all in one code page of Windows.
class scratch : public confman::testing::temporary_directory {
 public:
  scratch() : temporary_directory(std::filesystem::temp_directory_path(), "confman-files-äж-") {}

  [[nodiscard]] std::filesystem::path at(const std::string& name) const {
    return *confman::detail::to_path(*this / name);
  }
  void put(const std::string& name, std::string_view text) const {
    std::filesystem::create_directories(at(name).parent_path());
    std::ofstream(at(name), std::ios::binary) << text;
  }
  [[nodiscard]] std::string get(const std::string& name) const {
    std::ifstream in(at(name), std::ios::binary);
    return {std::istreambuf_iterator<char>(in), {}};
  }
  [[nodiscard]] std::size_t count() const {
    return static_cast<std::size_t>(
        std::distance(std::filesystem::directory_iterator(at("")), std::filesystem::directory_iterator()));
  }
};

}  // namespace files_test
