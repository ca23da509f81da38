// A directory for one test.
#pragma once

#include <cstddef>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <random>
#include <string>
#include <string_view>

#include "confman/detail/platform/path.hpp"
#include "confman/detail/storage/file_paths.hpp"

namespace files_test {

// Its name isn't ASCII, nor all in one code page of Windows.
class scratch {
 public:
  scratch() {
    const std::string parent = confman::detail::from_path(std::filesystem::temp_directory_path() / "");
    do name_ = parent + "confman-files-äж-" + std::to_string(std::random_device()());
    while (!std::filesystem::create_directory(at("")));
  }
  scratch(const scratch&) = delete;
  scratch& operator=(const scratch&) = delete;
  ~scratch() { confman::detail::remove_tree(name_); }

  // As the library takes it, and as std::filesystem does.
  [[nodiscard]] std::string operator/(const std::string& name) const {
    return confman::detail::from_path(at(name));
  }
  [[nodiscard]] std::filesystem::path at(const std::string& name) const {
    std::filesystem::path path = *confman::detail::to_path(name_ + '/' + name);
    return path.make_preferred();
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

 private:
  std::string name_;
};

}  // namespace files_test
