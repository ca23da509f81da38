// Guarded writes: what a replica makes of locks.
#include "confman/detail/partition/routing/transaction_records.hpp"
#include "partition/route_world.hpp"

namespace route_test {
namespace {

struct guarded_map {
  guarded_map() {
    command_view open;
    open.kind = command_kind::session_open;
    open.time_to_live_ms = 1000;
    apply(encode(open));
  }
  shared_bytes command(command_kind kind, std::string_view key, std::string_view value, bool guarded = true) {
    command_view c;
    c.kind = kind;
    c.key = key;
    c.value = value;
    c.session = 1;
    c.sequence = c.acknowledged = ++sequence;
    c.guarded = guarded;
    const shared_bytes bytes = encode(c);
    CHECK(*decode(bytes) == c);
    return bytes;
  }
  std::error_code apply(const shared_bytes& bytes) {
    return map.apply({term_t(1), map.applied().index + 1, entry_type::command, bytes, {}}).code;
  }
  std::error_code commit(std::string_view items) {
    return apply(command(command_kind::transaction, {}, items));
  }
  std::error_code lock(std::string_view name, const transaction& t) {
    return commit(detail::prepare_step(name, {0, 1, t.encoded()}, nullptr));
  }

  map_state map;
  std::uint64_t sequence = 0;
};

}  // namespace

TEST_CASE("guarded writes: a lock is in the way of exactly what it holds") {
  const std::string longest = "/" + std::string(max_key_bytes - 1, 'l');
  guarded_map m;
  transaction held;
  REQUIRE(!m.lock("first", held.expect("/a/b", 0).erase_below("/d/e/").put(longest, "")));
  const auto in_way = [&m](const std::string& key) {
    transaction t;
    key.ends_with('/') ? t.erase_below(key) : t.erase(key);
    const bool blocked = m.commit(t.encoded()) == errc::lock_taken;
    if (!key.ends_with('/'))
      CHECK((m.apply(m.command(command_kind::put, key, "")) == errc::lock_taken) == blocked);
    CHECK((m.lock("second", t) == errc::lock_taken) == blocked);
    (void)m.commit(detail::resolve_step("second", t.encoded(), std::nullopt));
    return blocked;
  };
  for (const std::string key : {"/a/b", "/a/", "/d/", "/d/e/", "/d/e/f", "/d/e/f/", longest.c_str()})
    CHECK_MESSAGE(in_way(key), key);
  for (const std::string key : {"/a", "/a/bc", "/a/b/", "/d/e", "/d/f/", "/l"})
    CHECK_MESSAGE(!in_way(key), key);

  // To a config_map these are keys like any other.
  CHECK(!m.apply(m.command(command_kind::put, "/a/b", "", false)));
  CHECK(!m.commit(detail::resolve_step("first", held.encoded(), 0)));
  CHECK(!in_way("/a/b"));
}

TEST_CASE("guarded writes: they belong to format 2") {
  guarded_map m;
  CHECK(decode(m.command(command_kind::put, "/a", "v"), 1).error().code == errc::format_unsupported);
}

}  // namespace route_test
