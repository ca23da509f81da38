#include "confman/detail/storage/replace_file.hpp"

#include <doctest/doctest.h>

#include "confman/storage/memory_file_system.hpp"

namespace confman::testing {
namespace {

struct directory_sync_fails : memory_file_system {
  static failure sync_directory(const std::string& path) { return {errc::storage_failed, path}; }
};

TEST_CASE("replace_file: it syncs the directory, and an error keeps the old file and leaves no draft") {
  directory_sync_fails fs;
  REQUIRE_FALSE(fs.make_directory("d"));
  const failure unsynced = detail::replace_file(fs, "d/f", "old", ".new", errc::sync_failed);
  CHECK(unsynced.code == errc::sync_failed);
  CHECK(unsynced.what == "d");
  CHECK(detail::replace_file_by(fs, "d/f", [](const auto& append) {
          REQUIRE_FALSE(append("longer"));
          return failure(errc::busy);
        }).code == errc::busy);
  CHECK(*fs.list_directory("d") == std::vector<std::string>{"f"});
  auto file = fs.open_file("d/f", open_mode::existing);
  CHECK(*fs.size(*file) == 3);
}

}  // namespace
}  // namespace confman::testing
