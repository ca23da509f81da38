// A new member or partition host needs little disk space, few threads, and no election timeout.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <type_traits>
#include <vector>

#include "confman/partitioned_map.hpp"
#include "net_harness.hpp"

using namespace confman;
using namespace confman::testing;

namespace {

using file_sizes = std::vector<std::uintmax_t>;

// The election timeout is longer than any wait of these tests.
void never_times_out(options& o) {
  o.election_timeout = 100s;
  o.request_timeout = 60s;
}

template <class Map>
std::unique_ptr<Map> start_map(const options& o) {
  std::unique_ptr<Map> map;
  if constexpr (std::is_same_v<Map, partitioned_map>)
    map = std::make_unique<Map>(o, partitioning{.partitions = 8, .replicas = 1});
  else
    map = std::make_unique<Map>(o);
  const failure failed = map->start();
  REQUIRE_MESSAGE(!failed, failed.what);
  return map;
}

file_sizes log_file_sizes(const std::string& directory) {
  file_sizes sizes;
  for (const auto& file : std::filesystem::directory_iterator(directory)) {
    const std::string name = file.path().filename().string();
    std::error_code renamed;  // The size is then wrong, and the caller looks again.
    if (name.starts_with("log-") || name.starts_with("spare-"))
      sizes.push_back(std::filesystem::file_size(file.path(), renamed));
  }
  std::sort(sizes.begin(), sizes.end());
  return sizes;
}

}  // namespace

TEST_CASE_TEMPLATE("footprint: the log begins small, unless the program has chosen a size", Map, config_map,
                   partitioned_map) {
  const tcp_cluster cluster(1);
  options o = cluster.options_of(1);
  file_sizes expected;
  SUBCASE("the defaults") {
    o.segment_bytes = options().segment_bytes;
    expected = {2 << 20, 4 << 20};
  }
  SUBCASE("a segment size") {
    o.segment_bytes = 3 << 20;
    expected = {3 << 20, 3 << 20};
  }
  SUBCASE("a first size") {
    o.first_segment_bytes = 1 << 16;
    expected = {1 << 16, 1 << 17};
  }
  const auto map = start_map<Map>(o);
  CHECK(eventually([&] { return log_file_sizes(o.directory) == expected; }, 60s));
}

TEST_CASE_TEMPLATE("footprint: a single node writes without an election timeout, also after a restart", Map,
                   config_map, partitioned_map) {
  const tcp_cluster cluster(1, never_times_out);
  for (int run = 0; run < 2; ++run) {
    const auto map = start_map<Map>(cluster.options_of(1));
    CHECK_NOTHROW(map->put("/a", "1"));
  }
}

#if defined(__linux__)
TEST_CASE_TEMPLATE("footprint: storing the metadata starts no snapshot thread", Map, config_map,
                   partitioned_map) {
  const tcp_cluster cluster(1);
  const auto map = start_map<Map>(cluster.options_of(1));
  map->put("/a", "1");
  REQUIRE(eventually([&] { return std::filesystem::exists(cluster.directory(1) + "/metadata"); }, 60s));
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    std::string name;
    std::getline(std::ifstream(task.path() / "comm"), name);
    CHECK(name != "confman snaps");
  }
}
#endif
