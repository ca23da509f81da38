// What differs between two versions, against a comparison of all their keys.
#include <doctest/doctest.h>

#include <cstdint>
#include <map>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "confman/api/map/difference.hpp"
#include "lib/effort.hpp"
#include "unit/map/random_keys.hpp"
#include "unit/map/system.hpp"

using namespace map_test;

namespace {

// By key: its revision before and after, 0 where it isn't there.
using revisions = std::vector<std::pair<std::string, std::pair<std::uint64_t, std::uint64_t>>>;

revisions compare_all(const map_view& before, const map_view& after, std::string_view prefix) {
  std::map<std::string, std::pair<std::uint64_t, std::uint64_t>> all;
  before.for_each_prefix(
      prefix, [&](const record& r) { return all[std::string(r.key())].first = r.modify_revision(), true; });
  after.for_each_prefix(
      prefix, [&](const record& r) { return all[std::string(r.key())].second = r.modify_revision(), true; });
  std::erase_if(all, [](const auto& one) { return one.second.first == one.second.second; });
  return {all.begin(), all.end()};
}

revisions walk(const map_view& before, const map_view& after, std::string_view prefix) {
  revisions all;
  for_each_difference(before, after, prefix, [&](const record* was, const record* is) {
    const bool one_key = was == nullptr || is == nullptr || was->key() == is->key();
    all.push_back({one_key ? std::string((was ? was : is)->key()) : "two keys",
                   {was ? was->modify_revision() : 0, is ? is->modify_revision() : 0}});
    return true;
  });
  return all;
}

std::string describe(const map_view& before, const map_view& after, std::string_view prefix = {}) {
  std::string all;
  for (const difference& d : diff(before, after, prefix))
    all += std::string(d.key()) + ":" + (d.before ? std::string(d.before.value()) : "-") + ">" +
           (d.after ? std::string(d.after.value()) : "-") + " ";
  return all;
}

}  // namespace

TEST_CASE("a difference has what was put, replaced and erased, in the order of keys") {
  map_state map;
  const map_snapshot empty = map.snapshot();
  for (const char* key : {"/b", "/a", "/a/1", "/c"}) put(map, key, "1");
  map.publish();
  const map_snapshot first = map.snapshot();
  put(map, "/c", "2");
  put(map, "/a/2", "2");
  erase(map, "/a");
  put(map, "/gone", "2");
  erase(map, "/gone");
  map.publish();
  const map_snapshot second = map.snapshot();
  CHECK(describe(empty, first) == "/a:->1 /a/1:->1 /b:->1 /c:->1 ");
  CHECK(describe(first, second) == "/a:1>- /a/2:->2 /c:1>2 ");
  CHECK(describe(second, first) == "/a:->1 /a/2:2>- /c:2>1 ");
  CHECK(describe(first, second, "/a/") == "/a/2:->2 ");
  CHECK(describe(first, second, "/a") == "/a:1>- /a/2:->2 ");
  CHECK(describe(first, second, "/b") == "");
  CHECK(describe(first, second, "/x/y") == "");
  CHECK(describe(first, second, std::string_view("/a\0", 3)) == "");
  CHECK(describe(first, first) == "");
  CHECK(describe(empty, empty) == "");

  int calls = 0;  // the visitor ends it
  for_each_difference(first, second, "", [&](const record*, const record*) { return ++calls != 2; });
  CHECK(calls == 2);
}

TEST_CASE("a difference outlives its versions and the map") {
  std::vector<difference> all;
  {
    map_state map;
    write_plain(map, "/a", "1");
    const map_snapshot before = map.snapshot();
    write_plain(map, "/a", "2");
    all = diff(before, map.read());
  }
  REQUIRE(all.size() == 1);
  CHECK(all[0].before.value() == "1");
  CHECK(all[0].after.value() == "2");
}

TEST_CASE("a difference of the longest paths needs no deep stack") {
  map_state map;
  std::string key = "/";
  for (; key.size() <= max_key_bytes; key += 'k') put(map, key);
  map.publish();
  const map_snapshot before = map.snapshot();
  key.resize(max_key_bytes);
  put(map, key);
  erase(map, "/");
  map.publish();
  CHECK(diff(before, map.read()).size() == 2);
  CHECK(diff(map_state().snapshot(), map.read()).size() == max_key_bytes - 1);
}

TEST_CASE("differences are those that a comparison of all keys finds, also after a reload") {
  std::size_t found = 0;
  for (unsigned seed = 0; seed < confman_test::effort(30u); ++seed) {
    CAPTURE(seed);
    std::mt19937 random(seed);
    random_keys keys(random);
    const std::size_t erased = random() % 70;
    map_state map(history_limits{0, 0}), loaded(history_limits{0, 0});
    std::vector<map_snapshot> kept{map.snapshot()};
    for (std::size_t step = 50 + random() % 200; step != 0; --step) {
      for (std::size_t batch = 1 + random() % 8; batch != 0; --batch)
        random() % 100 < erased ? erase(map, keys.next()) : put(map, keys.next());
      map.publish();
      if (random() % 4 == 0) kept.push_back(map.snapshot());
      if (kept.size() > 7) kept.erase(kept.begin() + static_cast<std::ptrdiff_t>(random() % kept.size()));
    }
    adopt(loaded, save(map));  // shares nothing with the others
    kept.push_back(loaded.snapshot());
    put(loaded, keys.next());
    loaded.publish();
    kept.push_back(loaded.snapshot());
    const std::string some = keys.next();
    const std::string prefix = some.substr(0, random() % (some.size() + 1));
    for (const map_snapshot& before : kept)
      for (const map_snapshot& after : kept) {
        const revisions wanted = compare_all(before, after, "");
        REQUIRE(walk(before, after, "") == wanted);
        REQUIRE(walk(before, after, prefix) == compare_all(before, after, prefix));
        found += wanted.size();
      }
  }
  CHECK(found > confman_test::effort(5'000u));
}

TEST_CASE("a difference costs as much as was changed, also where a state was loaded anew") {
  constexpr std::size_t keys = 20'000;
  map_state map(history_limits{0, 0}), loaded(history_limits{0, 0});
  const auto key = [](std::size_t i) { return "/app/" + std::to_string(i * 7919 % keys); };
  for (std::size_t i = 0; i < keys; ++i) put(map, key(i));
  map.publish();
  const map_snapshot before = map.snapshot();
  for (std::size_t i = 0; i < 10; ++i) i % 5 == 4 ? erase(map, key(i)) : put(map, key(i));
  map.publish();
  adopt(loaded, save(map));
  const auto steps = [&](const map_view& after) {
    detail::difference_walk walk(root_of(before), root_of(after), "");
    std::size_t found = 0;
    while (walk.next()) ++found;
    CHECK(found == 10);
    return walk.steps();
  };
  // Some 4 nodes lie on the way to each key, with 10 children each.
  CHECK(steps(map.read()) < 10 * 5);
  CHECK(steps(loaded.read()) < 10 * 5 * 10);
  map_state same(history_limits{0, 0});
  adopt(same, save(map));
  detail::difference_walk none(root_of(same.read()), root_of(map.read()), "");
  CHECK_FALSE(none.next());
  CHECK(none.steps() == 1);
}

TEST_CASE("a node's fingerprint is that of the records below it, however they came there") {
  for (unsigned seed = 0; seed < confman_test::effort(50u); ++seed) {
    CAPTURE(seed);
    std::mt19937 random(seed);
    random_keys keys(random);
    map_state map;
    for (int i = 0; i < 300; ++i) {
      random() % 3 == 0 ? erase(map, keys.next()) : put(map, keys.next());
      if (random() % 5 == 0) map.publish();
    }
    map.publish();
    const auto guard = map.read();
    std::uint64_t sum = 0;
    guard.for_each_prefix("", [&](const record& r) { return sum += detail::fingerprint_of(r), true; });
    if (guard.size() != 0) REQUIRE(detail::fingerprint_of(root_of(guard)) == sum);
  }
}
