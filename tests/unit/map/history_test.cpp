// Earlier versions of the map, and what happened to a key: against versions that were held all the time.
#include <doctest/doctest.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "confman/api/map/difference.hpp"
#include "lib/effort.hpp"
#include "unit/map/random_keys.hpp"
#include "unit/map/system.hpp"

using namespace map_test;

namespace {

std::string contents(const result<map_snapshot>& version) {
  return version ? listing_of(*version, "") : version.error().code.message();
}

std::string story(const map_state& map, std::string_view key) {
  std::string all;
  for (const change& c : map.history(key))
    all += std::to_string(c.at.term.value()) + ":" + std::to_string(c.revision()) +
           (c.kind == change_kind::put ? "=" : "-") + std::string(c.entry.value()) + " ";
  return all;
}

}  // namespace

TEST_CASE("the map can be read as it was at any revision, also in the middle of a batch") {
  map_state map(history_limits{0, 0, plenty});
  CHECK(map.oldest_revision() == 0);
  put(map, "/a", "1");
  put(map, "/b", "2");
  put(map, "/a", "3");
  erase(map, "/b");
  erase(map, "/b");  // changes nothing
  put(map, "/c", "6");
  CHECK(map.at(1).error().code == errc::revision_in_future);  // not before it is published
  map.publish();
  CHECK(contents(map.at(0)) == "");
  CHECK(contents(map.at(1)) == "/a=1 ");
  CHECK(contents(map.at(2)) == "/a=1 /b=2 ");
  CHECK(contents(map.at(3)) == "/a=3 /b=2 ");
  CHECK(contents(map.at(4)) == "/a=3 ");
  CHECK(contents(map.at(5)) == "/a=3 ");
  CHECK(contents(map.at(6)) == "/a=3 /c=6 ");
  CHECK(map.at(5)->revision() == 5);
  CHECK(map.at(7).error().code == errc::revision_in_future);
  CHECK(map.at(7).error().what.find("this member is at revision 6") != std::string::npos);
  CHECK(map.oldest_revision() == 0);

  const std::vector<difference> changed = diff(*map.at(2), *map.at(4));
  REQUIRE(changed.size() == 2);
  CHECK(changed[0].after.value() == "3");
  CHECK(changed[1].key() == "/b");
  CHECK_FALSE(changed[1].after);
}

TEST_CASE("a key's history has each put and erase, and what it had before them") {
  map_state map(history_limits{0, 0, plenty});
  for (const char* value : {"1", "2"}) put(map, "/a", value);
  erase(map, "/a");
  put(map, "/other", "4");
  put(map, "/a", "5");
  map.publish();
  put(map, "/a", "not published");
  CHECK(story(map, "/a") == "1:1=1 1:2=2 1:3-2 1:5=5 ");
  CHECK(story(map, "/other") == "1:4=4 ");
  CHECK(story(map, "/none") == "");
  CHECK(story(map, "") == "");
  map.publish();

  map_state loaded(history_limits{0, 0, plenty});
  adopt(loaded, save(map));
  CHECK(loaded.oldest_revision() == 6);
  CHECK(story(loaded, "/a") == "1:6=not published ");
  put(loaded, "/a", "7");
  put(loaded, "/b", "8");
  loaded.publish();
  CHECK(story(loaded, "/a") == "1:6=not published 1:7=7 ");
  CHECK(story(loaded, "/b") == "1:8=8 ");
  CHECK(contents(loaded.at(6)) == "/a=not published /other=4 ");
  CHECK(loaded.at(5).error().code == errc::compacted);
}

TEST_CASE("without a history only the current version is there") {
  map_state map;
  write_plain(map, "/a", "1");
  write_plain(map, "/a", "2");
  CHECK(map.oldest_revision() == 2);
  CHECK(contents(map.at(2)) == "/a=2 ");
  CHECK(map.at(1).error().code == errc::compacted);
  CHECK(map.at(1).error().what.find("set its options.history_bytes") != std::string::npos);
  CHECK(map.at(3).error().code == errc::revision_in_future);
  CHECK(story(map, "/a") == "1:2=2 ");
  CHECK(map.memory().history_bytes == 0);
}

TEST_CASE("each earlier version is the one that was there, whatever the bound, the batches and the terms") {
  std::size_t given = 0, refused = 0;
  for (unsigned seed = 0; seed < confman_test::effort(60u); ++seed) {
    CAPTURE(seed);
    std::mt19937 random(seed);
    random_keys keys(random);
    const std::size_t erased = random() % 70, bound = random() % 3 == 0 ? plenty : random() % 100'000;
    auto map = std::make_unique<map_state>(history_limits{0, 0, bound});
    map_state each(history_limits{0, 0});  // publishes each entry
    std::vector<map_snapshot> wanted{each.snapshot()};
    std::vector<std::pair<map_snapshot, std::uint64_t>> kept;
    for (int step = 0; step < 600; ++step) {
      const std::string key = keys.next(), value(random() % 100, 'v');
      entry e = make_entry(wanted.size(), random() % 100 < erased ? command(command_kind::erase, key)
                                                                  : command(command_kind::put, key, value));
      if (random() % 20 == 0) e.type = entry_type::noop;
      map->apply(e), each.apply(e);
      each.publish();
      wanted.push_back(each.snapshot());
      if (random() % 10 != 0) continue;
      map->publish();
      map->collect(random() % 1000);
      REQUIRE(map->memory().history_bytes <= bound);
      const std::uint64_t oldest = map->oldest_revision(), revision = random() % wanted.size();
      const auto version = map->at(revision);
      REQUIRE(static_cast<bool>(version) == (revision >= oldest));
      if (version) {
        kept.emplace_back(*version, revision);
      } else {
        REQUIRE(version.error().code == errc::compacted);
        ++refused;
      }
      REQUIRE(map->at(oldest));
    }
    const auto check = [&] {
      for (const auto& [version, revision] : kept) {
        const map_snapshot& then = wanted[revision];
        REQUIRE(version.at() == then.at());
        REQUIRE(version.size() == then.size());
        REQUIRE(version.state_hash() == then.state_hash());
        REQUIRE(diff(version, then).empty());
        std::uint64_t hash = 0;
        version.for_each_prefix("", [&](const record& r) { return hash += r.content_hash(), true; });
        REQUIRE(hash == then.state_hash());
      }
    };
    check();
    given += kept.size();
    map.reset();  // earlier versions outlive the map, as others do
    check();
  }
  CHECK(given > confman_test::effort(500u));
  CHECK(refused > confman_test::effort(100u));
}

TEST_CASE("an earlier version can be read, compared and copied while the map goes on and adopts a state") {
  map_state map(history_limits{0, 0, plenty}), later(history_limits{0, 0});
  for (int i = 0; i < 300; ++i) put(map, "/" + std::to_string(i % 100), std::to_string(i));
  map.publish();
  adopt(later, save(map));
  write_plain(later, "/5", "new");
  std::optional<map_snapshot> past = *map.at(200);
  const std::string before = contents(*past);
  adopt(map, save(later));
  CHECK(map.at(300).error().code == errc::compacted);
  CHECK(map.oldest_revision() == 301);
  const map_snapshot copy = *past;
  past.reset();
  for (int i = 0; i < 300; ++i) put(map, "/" + std::to_string(i % 100), "x"), map.publish();
  while (map.collect() != 0 || !map.take_discarded().empty()) {
  }
  CHECK(contents(copy) == before);
  CHECK(diff(copy, map.read()).size() == 100);
}

TEST_CASE("large replaced values are given away to be freed elsewhere") {
  map_state map(history_limits{0, 0, 3 << 20});
  std::size_t most = 0;
  for (int i = 0; i < 12; ++i) {
    upload(map, static_cast<std::uint64_t>(i + 1), "/large", std::string(1 << 20, 'v'));
    apply(map, put_upload(static_cast<std::uint64_t>(i + 1), "/large"));
    map.publish();
    most = std::max(most, map.memory().history_bytes);
  }
  CHECK(most > 2 << 20);
  CHECK(most <= 3 << 20);
  CHECK(map.memory().discarded >= 8);
  CHECK_FALSE(map.take_discarded().empty());
  CHECK(map.oldest_revision() > 0);
  CHECK(map.at(map.oldest_revision())->find("/large")->value().size() == 1 << 20);
}
