// The index of records: a guard finds by it exactly what the trie of the guard's version holds.
#include <doctest/doctest.h>

#include <atomic>
#include <random>
#include <span>
#include <string>
#include <thread>

#include "confman/detail/map/index_writer.hpp"
#include "unit/map/replicas.hpp"

using namespace confman;
using namespace confman::detail;
using namespace map_test;

namespace {

std::string indexed_key(std::size_t i) {
  return "/i/" + std::string(i % 23, 'x') + std::to_string(i);
}

void collect_fully(map_state& map) {
  map.publish();
  while (map.collect() != 0) {
  }
}

void put_indexed(map_state& map, std::size_t keys, std::string_view value) {
  for (std::size_t i = 0; i < keys; ++i) put(map, indexed_key(i), value);
  collect_fully(map);
}

bool agrees_with_trie(const read_guard& guard, std::size_t keys) {
  for (std::size_t i = 0; i < keys; ++i)
    if (const std::string key = indexed_key(i); guard.find(key) != detail::find_record(root_of(guard), key))
      return false;
  return true;
}

// Lets the map grow and shrink in turn, so that its index is replaced, dropped and made again.
void churn_index(map_state& map, std::mt19937& random, int batch, std::size_t keys) {
  const bool grows = batch / 30 % 2 == 0;
  for (auto left = random() % 150; left != 0; --left) {
    const std::string key = indexed_key(random() % keys);
    (random() % 16 != 0) == grows ? put(map, key) : erase(map, key);
  }
}

}  // namespace

TEST_CASE("index: a guard keeps its version while the writer changes the index") {
  map_state map({0, 0});
  std::mt19937 random(1);
  for (int batch = 0; batch < 150; ++batch) {
    const read_guard before = map.read();
    churn_index(map, random, batch, 600);
    REQUIRE(agrees_with_trie(before, 600));
    map.publish();
    map.collect(random() % 2000);
    REQUIRE(agrees_with_trie(before, 600));
    REQUIRE(agrees_with_trie(map.read(), 600));
  }
}

TEST_CASE("index: a record that its own batch replaces stays until the guards have ended") {
  map_state map({0, 0});
  put_indexed(map, 200, "old");
  {
    const read_guard guard = map.read();
    put(map, indexed_key(0), "first");
    put(map, indexed_key(0), "second");
    collect_fully(map);
    CHECK(map.memory().live_records == 202);
  }
  collect_fully(map);
  CHECK(map.memory().live_records == 200);
}

TEST_CASE("index: snapshots and earlier versions outlive the table of their time") {
  map_state map({0, 0, 1 << 20});
  put_indexed(map, 200, "old");
  const map_snapshot then = map.snapshot();
  put_indexed(map, 1000, "new");
  const map_snapshot past = *map.at(then.revision());
  for (std::size_t i = 0; i < 200; ++i) {
    CHECK(then.get(indexed_key(i))->value() == "old");
    CHECK(past.get(indexed_key(i))->value() == "old");
  }
}

TEST_CASE("index: an adopted state of the same size shows no record of the old one") {
  map_state map({0, 0}), other({0, 0});
  put_indexed(map, 300, "old");
  put_indexed(other, 300, "old");
  put_indexed(other, 300, "new");
  const read_guard before = map.read();
  adopt(map, save(other));
  CHECK(agrees_with_trie(map.read(), 300));
  collect_fully(map);
  CHECK(agrees_with_trie(map.read(), 300));
  CHECK(agrees_with_trie(before, 300));
}

TEST_CASE("index: filling in portions adds most keys, and each only once") {
  constexpr std::size_t keys = 2000;
  map_state map;
  put_indexed(map, keys, "v");
  const map_snapshot all = map.snapshot();
  detail::index_writer index;
  index.restart(keys, 1);
  for (std::size_t i = 0; i < keys; i += 3) index.replace(indexed_key(i), nullptr, all.find(indexed_key(i)));
  for (std::size_t done = 0; done < keys; done += 50) REQUIRE(index.fill(root_of(all), 50) == 50);
  CHECK(index.fill(root_of(all), 50) == 0);
  std::size_t found = 0;
  for (std::size_t i = 0; i < keys; ++i) {
    const std::string key = indexed_key(i);
    if (index.current().find(key, all.revision()) != nullptr) ++found;
    index.replace(key, all.find(key), nullptr);
    REQUIRE(index.current().find(key, all.revision()) == nullptr);
  }
  CHECK(found > keys * 8 / 10);
}

TEST_CASE("index: a small map finds nearly all keys in its table, however it grew") {
  map_state map;
  std::size_t asked = 0, found = 0;
  for (std::size_t keys = index_writer::fewest_keys; keys < 700; keys += keys / 8) {
    put_indexed(map, keys, "v");
    const read_guard guard = map.read();
    const record_index& index = state_of(guard).index;
    REQUIRE(index);
    for (std::size_t i = 0; i < keys; ++i, ++asked)
      if (index.find(indexed_key(i), guard.revision()) != nullptr) ++found;
  }
  CHECK(found > asked * 96 / 100);
}

TEST_CASE("index: a map with a follower gives up its table, and starts none as it grows") {
  struct follower final : state_follower {
    void on_version(map_state&, std::uint64_t, std::span<const kept_change>) override {}
  } reader;
  map_state map;
  put_indexed(map, 600, "old");
  const read_guard before = map.read();
  REQUIRE(state_of(before).index);

  map.set_follower(reader);
  for (const std::size_t keys : {std::size_t{600}, std::size_t{6000}}) {
    put_indexed(map, keys, "new");
    const read_guard now = map.read();
    CHECK_FALSE(state_of(now).index);
    CHECK(now.find(indexed_key(keys - 1))->value() == "new");
    CHECK(agrees_with_trie(before, 600));
  }
}

TEST_CASE("index: the writer leaves a large table to another thread, once no guard can use it") {
  detail::index_writer index;
  index.restart(100'000, 2);
  index.restart(0, 5);
  CHECK_FALSE(index.current());
  index.collect(4);
  CHECK(index.discarded().empty());
  index.collect(5);
  CHECK(index.discarded().size() == 1);
}

TEST_CASE("index: a map gives up no table that a guard still uses") {
  constexpr std::size_t keys = 25'000;  // only a large table shows when it is given up
  map_state map({0, 0});
  put_indexed(map, keys, "v");
  {
    const read_guard guard = map.read();
    for (std::size_t i = 0; i < keys; ++i) erase(map, indexed_key(i));
    map.publish();
    REQUIRE(map.memory().discarded == 0);
    map.collect();
    REQUIRE(map.memory().discarded == 0);
    CHECK(agrees_with_trie(guard, 100));
  }
  map.collect();
  CHECK(map.memory().discarded != 0);
}

TEST_CASE("index: readers on other threads find what their version holds") {
  map_state map({0, 0});
  std::atomic<bool> done{false}, agreed{true};
  const auto read = [&] {
    for (; !done; std::this_thread::yield())
      if (!agrees_with_trie(map.read(), 100)) agreed = false;
  };
  std::thread first(read), second(read);
  std::mt19937 random(2);
  for (int batch = 0; batch < 600; ++batch) {
    churn_index(map, random, batch, 400);
    collect_fully(map);
    if (batch % 70 == 20) adopt(map, save(map));
  }
  done = true;
  first.join();
  second.join();
  CHECK(agreed);
}

TEST_CASE("the hash of fewer than 16 bytes is that of the bytes padded with zeros") {
  constexpr std::uint64_t k0 = 0x9E3779B97F4A7C15u, k1 = 0xD1B54A32D192ED03u;
  for (unsigned size = 0; size <= 16; ++size) {
    const std::string bytes = pattern(size, size), padded = bytes + std::string(16, '\0');
    const std::uint64_t start = detail::fold_multiply(7 ^ k0, size ^ k1);
    CHECK(detail::hash_content(7, bytes) ==
          detail::fold_multiply(detail::load_little_endian(padded.data()) ^ start ^ k0,
                                detail::load_little_endian(padded.data() + 8) ^ k1));
  }
}
