// Live sessions in the replicated state: what they own goes with them, and with nothing else.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <ostream>
#include <random>
#include <string>
#include <vector>

#include "confman/api/locks/held_lock.hpp"
#include "confman/detail/map/lock_queue.hpp"
#include "confman/transaction.hpp"
#include "unit/map/commit.hpp"

using namespace map_test;

namespace {

apply_result apply_numbers(map_state& map, command_kind kind, const std::vector<std::uint64_t>& numbers,
                           std::int64_t timestamp = 1000) {
  const std::string value = confman::detail::pack_numbers(numbers);
  command_view c = command(kind, {}, value);
  c.timestamp = timestamp;
  if (kind == command_kind::live_open) c.time_to_live_ms = 10'000;
  return map_test::apply(map, c);
}
apply_result open(map_state& map, std::uint64_t cluster = 7, std::int64_t timestamp = 1000) {
  return apply_numbers(map, command_kind::live_open, {5, cluster}, timestamp);
}
apply_result end(map_state& map, const std::vector<std::uint64_t>& ids) {
  return apply_numbers(map, command_kind::live_end, ids);
}
apply_result put_owned(map_state& map, std::uint64_t owner, std::string_view key) {
  transaction t;
  t.owned_by(owner).put(key, "mine");
  return commit(map, t);
}

}  // namespace

TEST_CASE("what a live session owns goes with it, in one revision, and nothing else does") {
  map_state map(history_limits{8192, plenty, plenty});
  const auto watch = map.watches().add("/", std::nullopt, {}, {});
  REQUIRE(watch);
  const std::uint64_t one = open(map).revision, other = open(map).revision;
  put(map, "/plain");
  REQUIRE_FALSE(put_owned(map, one, "/a").code);
  REQUIRE_FALSE(put_owned(map, one, "/b").code);
  REQUIRE_FALSE(put_owned(map, other, "/c").code);
  map.publish();
  CHECK(map.get("/a")->owner() == one);
  CHECK(map.get("/plain")->owner() == 0);
  (void)map.watches().take(*watch);
  const std::uint64_t at = end(map, {one}).revision;
  map.publish();
  CHECK_FALSE(map.get("/a"));
  CHECK_FALSE(map.get("/b"));
  CHECK(map.get("/c"));
  CHECK(map.get("/plain"));
  const change_batch gone = map.watches().take(*watch);
  REQUIRE(gone.changes.size() == 2);
  for (const change& c : gone.changes) {
    CHECK(c.kind == change_kind::erase);
    CHECK(c.at.index.value() == at);
  }
  CHECK_FALSE(end(map, {one}).code);  // it has ended already
  CHECK(put_owned(map, one, "/a").code == errc::session_expired);
}

TEST_CASE("only its owner changes a key of a live session") {
  map_state map;
  const std::uint64_t one = open(map).revision, other = open(map).revision;
  REQUIRE_FALSE(put_owned(map, one, "/d/a").code);
  const auto there = map.applied().index.value();
  CHECK(put(map, "/d/a").code == errc::key_owned);
  CHECK(erase(map, "/d/a").code == errc::key_owned);
  CHECK(map_test::apply(map, command_kind::compare_exchange, "/d/a", "x", there).code == errc::key_owned);
  CHECK(put_owned(map, other, "/d/a").code == errc::key_owned);
  transaction sweep;
  sweep.put("/d/b", "b").erase_below("/d/");
  CHECK(commit(map, sweep).code == errc::key_owned);
  map.publish();
  CHECK_FALSE(map.get("/d/b"));  // all or nothing
  CHECK(map.get("/d/a")->modify_revision() == there);
  transaction release;
  release.owned_by(one).erase("/d/a");
  CHECK_FALSE(commit(map, release).code);
  CHECK_FALSE(put(map, "/d/a").code);
  CHECK_FALSE(end(map, {one}).code);
  map.publish();
  CHECK(map.get("/d/a"));  // it was given back before
}

TEST_CASE("key_owned names the key of another session, and none that the transaction may change") {
  map_state map;
  const std::uint64_t one = open(map).revision, other = open(map).revision;
  put(map, "/d/a");
  REQUIRE_FALSE(put_owned(map, one, "/d/b").code);
  REQUIRE_FALSE(put_owned(map, other, "/d/c").code);
  transaction sweep;
  sweep.owned_by(one).erase("/d/a").erase("/d/b").erase("/d/c");
  const apply_result answer = commit(map, sweep);
  REQUIRE(answer.code == errc::key_owned);
  map.publish();
  const std::string what =
      confman::detail::explain_commit(sweep.encoded(), answer.code, answer, {}, &map).what;
  CHECK_MESSAGE(what.find("the key '/d/c'") != std::string::npos, what);
}

TEST_CASE("a live session owns no more keys than one entry may erase") {
  map_state map;
  const std::uint64_t id = open(map).revision;
  transaction all;
  all.owned_by(id);
  for (std::size_t i = 0; i < max_owned_keys; ++i) all.put("/k/" + std::to_string(i), "");
  REQUIRE_FALSE(commit(map, all).code);
  CHECK(put_owned(map, id, "/one/more").code == errc::bad_option);
  CHECK_FALSE(put_owned(map, id, "/k/7").code);
}

TEST_CASE("live sessions: a full table refuses another one until one has ended") {
  map_state map;
  for (std::size_t i = 0; i < max_live_sessions; ++i) open(map);
  CHECK(open(map).code == errc::busy);
  CHECK(map.live().size() == max_live_sessions);
  end(map, {1});
  CHECK_FALSE(open(map).code);
}

TEST_CASE("live sessions: a transaction refuses a lease that was never opened, and a lock that is not held") {
  transaction owned, guarded;
  const failure lease = owned.owned_by(0).problem(), lock = guarded.expect(held_lock()).problem();
  CHECK((lease.code == errc::session_expired && lock.code == errc::session_expired));
  CHECK(lease.what.ends_with("was never opened: open it first"));
  CHECK(lock.what.ends_with("was released, or never acquired: acquire it again"));
}

TEST_CASE("fencing tokens never go back, whatever cluster a state is restored into") {
  constexpr std::int64_t today = 1'800'000'000'000'000;
  const auto first_fence = [](map_state& map, std::uint64_t cluster, std::int64_t now) {
    const apply_result opened = open(map, cluster, now);
    return opened.previous_revision + opened.revision;
  };
  map_state map;
  CHECK(first_fence(map, 7, today) == today);
  CHECK(first_fence(map, 7, today + 1000) == today + 1);  // the base stays
  map.publish();
  const blocks backup = save(map);
  // Two clusters of one backup, made at different times.
  for (const std::int64_t later : {5'000'000, 9'000'000}) {
    map_state restored;
    adopt(restored, backup);
    CHECK(first_fence(restored, 8, today + later) == today + later);
  }
  map_state behind;  // its clock is of 1970
  adopt(behind, backup);
  CHECK(first_fence(behind, 9, 0) > today + (std::uint64_t{1} << 40));
}

TEST_CASE("live sessions and their keys survive a snapshot, and keys without their session are refused") {
  std::mt19937 random(7);
  for (int round = 0; round < 30; ++round) {
    map_state map;
    std::vector<std::uint64_t> ids;
    for (int i = 0; i < 60; ++i) {
      const std::string key = "/k" + std::to_string(random() % 12);
      switch (random() % 6) {
        case 0:
          ids.push_back(open(map).revision);
          break;
        case 1:
          if (!ids.empty()) end(map, {ids[random() % ids.size()]});
          break;
        case 2:
          if (!ids.empty()) apply_numbers(map, command_kind::live_revoke, {ids[random() % ids.size()]});
          break;
        case 3:
          erase(map, key);
          break;
        default:
          if (!ids.empty()) put_owned(map, ids[random() % ids.size()], key);
      }
    }
    map.publish();
    map_state copy;
    adopt(copy, save(map));
    CHECK(copy.read().replica_hash() == map.read().replica_hash());
    REQUIRE(copy.live().size() == map.live().size());
    for (std::size_t i = 0; i < map.live().size(); ++i)
      CHECK((*copy.live().image())[i] == (*map.live().image())[i]);
    for (const auto& s : *map.live().image()) CHECK(copy.live().keys_of(s.id) == map.live().keys_of(s.id));
    for (const std::uint64_t id : ids) {
      end(map, {id});
      end(copy, {id});
    }
    map.publish();
    copy.publish();
    CHECK(copy.read().replica_hash() == map.read().replica_hash());
    CHECK(map.live().size() == 0);
    CHECK(map.live().bytes() == 0);
  }
}

TEST_CASE("commands of live sessions are read as they were written, and no others") {
  const std::string two = confman::detail::pack_numbers({1, 2});
  command_view opens = command(command_kind::live_open, {}, two);
  opens.time_to_live_ms = 3000;
  const shared_bytes bytes = encode(opens);
  const auto back = decode(bytes);
  REQUIRE(back);
  CHECK(*back == opens);
  CHECK(format_of(opens) == 2);
  opens.time_to_live_ms = max_live_ttl_ms + 1;
  CHECK_FALSE(decode(encode(opens)));
  CHECK_FALSE(decode(encode(command(command_kind::live_end, {}, "cut"))));
  CHECK_FALSE(decode(encode(command(command_kind::live_end, {}))));
  CHECK_FALSE(decode(encode(command(command_kind::live_revoke, {}, two))));
}

TEST_CASE("the index of a lock's queue agrees with a plain list, and its scans take linear time in all") {
  map_state map;
  const std::uint64_t ours = open(map).revision, theirs = open(map).revision;
  confman::detail::lock_queue index("/lock");
  confman::detail::lock_holders holders;
  std::deque<std::pair<std::string, std::uint64_t>> queue;  // places, with their sessions
  std::mt19937_64 random(1);
  const auto check = [&] {
    map.publish();
    const map_snapshot now = map.snapshot();
    REQUIRE(index.first(now)->key() == queue.front().first);
    REQUIRE(holders.of(now, "/lock")->key() == queue.front().first);
  };
  constexpr std::uint64_t places = 3000;
  for (std::uint64_t n = 0; n < places; ++n) {
    const std::uint64_t session = random() % 2 == 0 ? ours : theirs;
    queue.emplace_back("/lock/" + confman::detail::name_place(session, n), session);
    REQUIRE_FALSE(put_owned(map, session, queue.back().first).code);
    check();
    if (queue.size() < 500) continue;
    const std::size_t leaves = random() % 4 == 0 ? random() % queue.size() : 0;
    transaction t;
    REQUIRE_FALSE(commit(map, t.owned_by(queue[leaves].second).erase(queue[leaves].first)).code);
    queue.erase(queue.begin() + static_cast<std::ptrdiff_t>(leaves));
    check();
  }
  CHECK(index.visited() <= places);
}
