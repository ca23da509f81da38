// The shortcuts for keys that no setting reads never skip a key that one does read.
#include <doctest/doctest.h>

#include <string>
#include <string_view>
#include <utility>

#include "confman/detail/catalog/catalog_set.hpp"
#include "unit/process/rig.hpp"

namespace process_test {
namespace {

struct neighbouring_settings {
  explicit neighbouring_settings(settings& all)
      : plain(all, "/b/c", 0), deeper(all, "/b/c/d/e", 0), limits(all, "/q", {}), sibling(all, "/q-1", 0) {}
  setting<int> plain, deeper;
  setting<rate_limits> limits;
  setting<int> sibling;  // It sorts between "/q" and the fields of "/q".
};

// Each key comes with the setting that reads it.
constexpr std::pair<std::string_view, std::string_view> keys_and_readers[] = {
    {"/a/x", ""},     {"/b", ""},       {"/b/c", "/b/c"}, {"/b/c/d/e", "/b/c/d/e"}, {"/b/c/x", ""},
    {"/b/c/d/x", ""}, {"/b/x/y", ""},   {"/q-1", "/q-1"}, {"/q-1/x", ""},           {"/q/rate", "/q"},
    {"/q/x/y", "/q"}, {"/qq/rate", ""}, {"/z/x", ""}};

}  // namespace

TEST_CASE_FIXTURE(one_process, "a change of a declared key is handled after a change of any other key") {
  const neighbouring_settings declared(all);
  start();
  int value = 0;
  for (const auto& [first, reads_first] : keys_and_readers)
    for (const auto& [second, reads_second] : keys_and_readers) {
      const std::uint64_t before = row().handled;
      write_plain(map, std::string(first), std::to_string(++value % 3));
      write_plain(map, std::string(second), std::to_string(++value % 3));
      settle();
      const std::string keys = std::string(first) + " and " + std::string(second);
      CHECK_MESSAGE((row().handled > before) == !(reads_first.empty() && reads_second.empty()), keys);
    }
}

TEST_CASE("a set of catalogs finds the setting of a key among its neighbours") {
  settings all;
  const neighbouring_settings declared(all);
  const confman::detail::catalog::catalog_set set(
      {*confman::detail::catalog::parse_entry(all.catalog({.program = "billing"}))});
  for (const auto& [key, reader] : keys_and_readers) {
    std::string found;
    for (const auto* const one : set.settings_over(key)) found += one->first;
    CHECK(found == std::string(reader));
  }
}

}  // namespace process_test
