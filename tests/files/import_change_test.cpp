// What an import would change.
#include "confman/files/import_change.hpp"

#include <doctest/doctest.h>

#include "confman/files/read_file.hpp"
#include "unit/map/entries.hpp"

using namespace confman::files;

TEST_CASE("what an import would change") {
  confman::detail::map_state map;
  for (const auto& [key, value] :
       {std::pair{"/p/a", "1"}, {"/p/b", "2"}, {"/p/c", "3"}, {"/p2/a", "4"}, {"/q", "5"}})
    map_test::put(map, key, value);
  map.publish();
  const std::vector<import_change> changed{{"/p/b", "2", "20", 2}, {"/p/d", std::nullopt, "", 0}};
  const std::vector<import_change> all{
      {"/p/b", "2", "20", 2}, {"/p/c", "3", std::nullopt, 3}, {"/p/d", std::nullopt, "", 0}};
  read_options options;
  for (const char* prefix : {"/p/", "/p"}) {
    options.prefix = prefix;
    const auto wanted = from_text("a = 1\nb = 20\nd = ''", file_format::toml, options);
    REQUIRE(wanted);
    CHECK(import_changes(map.read(), *wanted, missing_keys::keep) == changed);
    CHECK(import_changes(map.read(), *wanted, missing_keys::erase) == all);
  }
  // A tree erases nothing beside the directory that it was read for, also if it is empty.
  const auto none = from_text("{}", file_format::json, options);
  REQUIRE(none);
  CHECK(import_changes(map.read(), *none, missing_keys::erase).size() == 3);
  CHECK(import_changes(map.read(), *none, missing_keys::keep).empty());
  CHECK(import_changes(map.read(), {{}, "/p"}, missing_keys::erase).size() == 3);
}
