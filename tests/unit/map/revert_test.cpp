// Going back: the transaction that gives a directory its earlier values.
#include <doctest/doctest.h>

#include <cstdint>
#include <ostream>
#include <random>
#include <string>

#include "confman/detail/map/system_state.hpp"
#include "confman/transaction.hpp"
#include "lib/effort.hpp"
#include "unit/map/system.hpp"

using namespace map_test;

namespace {

result<transaction> revert(const map_state& map, std::string_view directory, std::uint64_t to) {
  return confman::detail::make_revert(*map.at(to), map.snapshot(), directory);
}
}  // namespace

TEST_CASE("a directory gets back its values, its erased keys, and loses new ones") {
  map_state map(history_limits{0, 0, plenty});
  for (const char* key : {"/d/changed", "/d/erased", "/d/same", "/d/rewritten", "/d2/x", "/d"})
    put(map, key, "1");
  const std::uint64_t then = map.applied().index.value();
  put(map, "/d/changed", "2");
  erase(map, "/d/erased");
  put(map, "/d/new", "2");
  put(map, "/d/rewritten", "1");
  put(map, "/d2/x", "2");
  put(map, "/d", "2");
  map.publish();
  const result<transaction> back = revert(map, "/d/", then);
  REQUIRE(back);
  CHECK(back->describe() ==
        "expect '/d/changed' at revision 7\nput '/d/changed' = '1'\n"
        "expect no '/d/erased'\nput '/d/erased' = '1'\n"
        "expect '/d/new' at revision 9\nerase '/d/new'\n");
  CHECK_FALSE(commit_published(map, *back).code);
  CHECK(listing_of(map.read(), "/d/") == listing_of(*map.at(then), "/d/"));
  CHECK(value_of(map, "/d2/x") == "2");
  CHECK(value_of(map, "/d") == "2");
  CHECK(map.get("/d/rewritten")->modify_revision() == 10);  // its value was the same

  const result<transaction> nothing = revert(map, "/d/", then);
  REQUIRE(nothing);
  CHECK(nothing->size() == 0);
}

TEST_CASE("a newer write makes a revert fail, whatever it did to the key") {
  for (const char* key : {"/d/changed", "/d/erased", "/d/new"})
    for (const bool erases : {false, true}) {
      CAPTURE(std::string(key));
      map_state map(history_limits{0, 0, plenty});
      put(map, "/d/changed", "1");
      put(map, "/d/erased", "1");
      put(map, "/d/changed", "2");
      erase(map, "/d/erased");
      put(map, "/d/new", "2");
      map.publish();
      const result<transaction> back = revert(map, "/d/", 2);
      REQUIRE(back);
      const bool there = map.get(key).has_value();
      erases ? erase(map, key) : put(map, key, "newer");
      CHECK(static_cast<bool>(commit_published(map, *back).code) == (there || !erases));
    }
}

TEST_CASE("what can't be reverted in one transaction is refused, and the text says what to do") {
  map_state map(history_limits{0, 0, plenty});
  put(map, "/d/0", "1");
  map.publish();
  CHECK(revert(map, "/d", 0).error().code == errc::bad_option);
  CHECK(revert(map, "/d", 0).error().what.find("a prefix that ends in '/'") != std::string::npos);
  CHECK(revert(map, "", 0).error().code == errc::key_empty);
  CHECK(revert(map, "d/", 0).error().code == errc::key_not_a_path);

  for (int i = 0; i < 2048; ++i) put(map, "/many/" + std::to_string(i));
  map.publish();
  CHECK(revert(map, "/many/", 0));
  CHECK(revert(map, "/", 1));
  const result<transaction> many = revert(map, "/", 0);
  REQUIRE_FALSE(many);
  CHECK(many.error().code == errc::bad_option);
  CHECK(many.error().what ==
        "revert('/'): 2049 keys differ from revision 0, but one transaction can revert at most 2048 keys and "
        "16 MiB of data; revert smaller subtrees one at a time, or build several transactions from the "
        "differences");

  map_state large(history_limits{0, 0, plenty});
  for (std::uint64_t i = 1; i <= 3; ++i) {
    const std::string key = "/l/" + std::to_string(i), value((i == 3 ? 17 : 9) << 20, 'v');
    REQUIRE(upload(large, i, key, value));
    apply(large, put_upload(i, key));
  }
  const std::uint64_t then = large.applied().index.value();
  erase(large, "/l/1");
  large.publish();
  CHECK(revert(large, "/l/", then));
  erase(large, "/l/2");
  large.publish();
  CHECK(revert(large, "/l/", then).error().what.find("2 keys differ") != std::string::npos);
  put(large, "/l/3", "small");
  put(large, "/l/1", std::string(9 << 20, 'v'));
  large.publish();
  const failure one = revert(large, "/l/", then).error();
  CHECK(one.code == errc::value_too_large);
  CHECK(one.what.find("'/l/3' has 17825792 bytes") != std::string::npos);
}

TEST_CASE("after any history a revert gives what was there, and touches nothing else") {
  std::size_t reverted = 0;
  for (unsigned seed = 0; seed < confman_test::effort(100u); ++seed) {
    CAPTURE(seed);
    std::minstd_rand random(seed);
    map_state map(history_limits{0, 0, plenty});
    const auto key = [&] {
      std::string name = random() % 3 == 0 ? "/b/" : "/a/";
      for (auto n = random() % 3; n != 0; --n) name += static_cast<char>('a' + random() % 3);
      return name;
    };
    for (int round = 0; round < 20; ++round) {
      for (auto n = random() % 10; n != 0; --n)
        random() % 3 == 0 ? erase(map, key()) : put(map, key(), std::to_string(random() % 3));
      map.publish();
      const std::uint64_t to = random() % (map.revision() + 1);
      const std::string wanted = listing_of(*map.at(to), "/a/"), beside = listing_of(map.read(), "/b/");
      const result<transaction> back = revert(map, "/a/", to);
      REQUIRE(back);
      if (back->size() != 0) {
        REQUIRE_FALSE(commit_published(map, *back).code);
        ++reverted;
      }
      REQUIRE(listing_of(map.read(), "/a/") == wanted);
      REQUIRE(listing_of(map.read(), "/b/") == beside);
    }
  }
  CHECK(reverted > confman_test::effort(1000u));
}
