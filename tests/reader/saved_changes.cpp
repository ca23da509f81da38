// A reader appends the changes of a large state to its file.
#include <random>

#include "confman/storage/memory_file_system.hpp"
#include "reader/feed_world.hpp"
#include "reader/state_bytes.hpp"
#include "unit/map/system.hpp"

namespace feed_test {
namespace {

void write_key(map_state& map, const std::string& key, const std::optional<std::string>& value) {
  value ? void(map_test::put(map, key, *value)) : void(map_test::erase(map, key));
  map.publish();
}

struct counting_disk : memory_file_system {
  failure write(file& to, std::uint64_t offset, std::span<const std::string_view> pieces) {
    for (const std::string_view piece : pieces) written += piece.size();
    return memory_file_system::write(to, offset, pieces);
  }
  std::size_t written = 0;
};

struct large_state {
  static constexpr std::size_t few_bytes = 2048;

  large_state() {
    for (int i = 0; i < 300; ++i) write_key(map, "/a/" + std::to_string(i), std::string(1000, 'v'));
    (void)save(previous);
  }
  // Returns the bytes that the save has written.
  std::size_t save(std::optional<map_snapshot>& last, bool obsolete = false) {
    disk.written = 0;
    REQUIRE(!save_state(disk, "/d", {{"test", cluster_id(4)}, "/", map.snapshot(), {}, obsolete, {}, last}));
    last = map.snapshot();
    return disk.written;
  }
  std::uint64_t stored_hash(const char* prefix = "/") {
    map_state loaded;
    loaded.adopt(std::move((*load_state(disk, "/d", prefix, 1 << 24)).value().state));
    return loaded.snapshot().state_hash();
  }
  counting_disk::file open() { return *disk.open_file("/d/reader.state", open_mode::existing); }
  std::uint64_t size() {
    auto file = open();
    return *disk.size(file);
  }

  map_state map;
  counting_disk disk;
  std::optional<map_snapshot> previous;
};

}  // namespace

TEST_CASE("saved changes: a put costs few bytes, and the file stays within a multiple of the state") {
  large_state s;
  const std::uint64_t base = s.size();
  write_key(s.map, "/b", "new");
  CHECK(s.save(s.previous) < large_state::few_bytes);
  CHECK(s.stored_hash() == s.map.snapshot().state_hash());
  const auto current = s.map.snapshot();
  CHECK(s.stored_hash("/b") == current.find("/b")->content_hash());

  std::mt19937 random(7);  // NOLINT(cert-msc32-c, cert-msc51-cpp): the test must be repeatable
  int replacements = 0;
  for (int round = 0; round < 40; ++round) {
    for (int i = 0; i < 20; ++i) {
      const std::string key = "/a/" + std::to_string(random() % 320);
      random() % 10 == 0 ? write_key(s.map, key, std::nullopt)
                         : write_key(s.map, key, std::string(1000, 'w'));
    }
    replacements += s.save(s.previous) > base / 2 ? 1 : 0;
    REQUIRE(s.stored_hash() == s.map.snapshot().state_hash());
    CHECK(s.size() < 3 * base);
  }
  CHECK((replacements >= 1 && replacements <= 3));
}

TEST_CASE("saved changes: an incomplete append leaves the previous state, and the next save replaces it") {
  large_state s;
  const std::uint64_t before = s.map.snapshot().state_hash(), base = s.size();
  write_key(s.map, "/a/1", "changed");
  (void)s.save(s.previous);
  for (std::uint64_t size = s.size() - 1; size > base; size -= std::min<std::uint64_t>(size - base, 7)) {
    auto file = s.open();
    REQUIRE(!s.disk.resize(file, size));
    REQUIRE(s.stored_hash() == before);
  }
  write_key(s.map, "/a/2", "changed");
  CHECK(s.save(s.previous) > base / 2);
  CHECK(s.stored_hash() == s.map.snapshot().state_hash());
}

TEST_CASE("saved changes: damage to a complete append is reported") {
  large_state s;
  const std::uint64_t base = s.size();
  write_key(s.map, "/a/1", "changed");
  (void)s.save(s.previous);
  auto file = s.open();
  const std::string_view damage = "??";
  REQUIRE(!s.disk.write(file, base + 20, {&damage, 1}));
  CHECK(load_state(s.disk, "/d", "/", 1 << 24).error().code == errc::snapshot_damaged);
}

TEST_CASE("saved changes: processes that share a file never append to a state that they do not know") {
  large_state s;
  const std::optional<map_snapshot> of_other = s.previous;
  write_key(s.map, "/short-lived", "1");
  (void)s.save(s.previous);
  write_key(s.map, "/short-lived", std::nullopt);
  write_key(s.map, "/lasting", "1");
  state_to_save attempt{{"test", cluster_id(4)}, "/", s.map.snapshot(), {}, false, {}, of_other};
  CHECK(save_state(s.disk, "/d", attempt).code == errc::directory_in_use);
  attempt.left_to_other = attempt.state.at().index;
  REQUIRE(!save_state(s.disk, "/d", attempt));
  CHECK(s.stored_hash() == s.map.snapshot().state_hash());
  CHECK(s.save(s.previous) == 0);
  CHECK(s.save(s.previous, true) > large_state::few_bytes);
  CHECK((*load_state(s.disk, "/d", "/", 1 << 24)).value().obsolete);
}

TEST_CASE("saved changes: an append has the last known good values") {
  large_state s;
  map_test::declare_key(s.map, "/limit");
  for (const char* const value : {"good", "bad"}) write_key(s.map, "/limit", value);
  REQUIRE(s.save(s.previous) < large_state::few_bytes);
  auto found = load_state(s.disk, "/d", "/", 1 << 24);
  REQUIRE(found);
  map_state loaded;
  loaded.adopt(std::move((*found).value().state));
  CHECK(map_test::kept_text(last_good(loaded.snapshot(), "/limit")) == "good");
}

}  // namespace feed_test
