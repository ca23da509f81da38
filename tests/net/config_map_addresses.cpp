// Members that come back at other addresses, and clusters without a name that grow and are named later.
#include <doctest/doctest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "net_harness.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

std::unique_ptr<config_map> run(const options& o) {
  auto map = std::make_unique<config_map>(o);
  const failure error = map->start();
  INFO(error.what);
  REQUIRE_FALSE(error);
  return map;
}

}  // namespace

TEST_CASE("members that all come back at other addresses find each other, and the list is corrected") {
  temporary_directory directory(place_without_stalls());
  const auto all = free_members(6);
  std::map<std::uint64_t, std::string> before, after;
  for (std::uint64_t id = 1; id <= 3; ++id) {
    before[id] = all.at(id);
    after[id] = all.at(id + 3);
  }
  std::vector<std::unique_ptr<config_map>> maps;
  for (const auto& members : {before, after}) {
    for (auto& m : maps) m->stop();
    for (auto& m : maps) (void)m->wait();
    maps.clear();
    for (std::uint64_t id = 1; id <= 3; ++id)
      maps.push_back(run(quick_options(id, members, directory / std::to_string(id))));
    CHECK(put_eventually(*maps[0], "/a", "x"));
  }
  // Whoever leads corrects the others, and itself when they tell it.
  CHECK(eventually([&] {
    const configuration known = maps[0]->members();
    return std::all_of(after.begin(), after.end(), [&](const auto& member) {
      return known.find_member(node_id(member.first))->address == member.second;
    });
  }));
}

TEST_CASE("a cluster without a name takes in newcomers, and is named later, one member after the other") {
  temporary_directory directory(place_without_stalls());
  const auto members = free_members(3);
  const auto member = [&](std::uint64_t id, std::uint64_t count) {
    options o = quick_options(id, {}, directory / std::to_string(id));
    for (std::uint64_t other = 1; other <= count; ++other) o.members[other] = members.at(other);
    o.cluster.clear();
    return o;
  };
  auto one = run(member(1, 1));
  REQUIRE(put_eventually(*one, "/a", "x"));
  options joins = member(2, 2);
  joins.join = true;
  auto two = run(joins);
  REQUIRE(eventually([&] { return one->members().is_voter(node_id(2)); }));
  CHECK(put_eventually(*two, "/b", "x"));
  const auto again = [&](std::unique_ptr<config_map>& map, const options& o) {
    map->stop();
    (void)map->wait();
    map.reset();
    map = run(o);
    CHECK(put_eventually(*map, "/c", "x"));
  };
  options named = member(1, 2);
  named.cluster = "billing";
  again(one, named);
  joins.cluster = "billing";
  again(two, joins);
  again(two, member(2, 2));  // and back: the directory knows
  // A newcomer without a name is told it; nothing is written.
  options third = member(3, 3);
  third.members.erase(2);
  third.join = true;
  config_map nameless(third);
  const failure refused = nameless.start();
  CHECK(refused.code == errc::wrong_cluster);
  CHECK(refused.what.find("'billing'") != std::string::npos);
  CHECK(image_of(third.directory).empty());
}
