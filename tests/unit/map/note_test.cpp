// Who made a change, when and why: what history, differences, watches and snapshots tell of it.
#include <doctest/doctest.h>

#include <cstdint>
#include <ostream>
#include <random>
#include <string>
#include <utility>

#include "confman/transaction.hpp"
#include "unit/map/commit.hpp"
#include "unit/map/system.hpp"

using namespace map_test;

namespace {

template <class Change>
std::string told(const Change& c) {
  return std::string(c.key()) + " by " + std::string(c.actor()) + " at " + std::to_string(c.timestamp()) +
         ": " + std::string(c.comment());
}

}  // namespace

TEST_CASE("each change of a transaction tells who made it, when and why") {
  map_state map(history_limits{8192, plenty, plenty});
  const auto watch = map.watches().add("/", std::nullopt, {}, {});
  REQUIRE(watch);
  put(map, "/a", "1");
  put(map, "/b", "1");
  transaction t;
  t.note("alice", "Black Friday, see\nticket 12").put("/a", "2").erase("/b");
  commit(map, t, 5000);
  map.publish();
  const std::string by_alice = " by alice at 5000: Black Friday, see\nticket 12";
  CHECK(told(map.history("/a").back()) == "/a" + by_alice);
  CHECK(told(map.history("/b").back()) == "/b" + by_alice);
  CHECK(map.history("/b").back().kind == change_kind::erase);
  CHECK(map.history("/b").back().entry.value() == "1");
  const change_batch batch = map.watches().take(*watch);
  REQUIRE(batch.changes.size() == 4);
  CHECK(told(batch.changes[0]) == "/a by  at 1000: ");
  CHECK(told(batch.changes[2]) == "/a" + by_alice);
  CHECK(told(batch.changes[3]) == "/b" + by_alice);
  CHECK(map.get("/a")->actor() == "alice");

  const auto changed = map.diff(2, 3);
  REQUIRE(changed);
  REQUIRE(changed->size() == 2);
  CHECK(told((*changed)[0]) == "/a" + by_alice);
  CHECK(told((*changed)[1]) == "/b" + by_alice);
  CHECK(diff(*map.at(2), *map.at(3))[1].actor().empty());  // two versions don't know of an erase

  put(map, "/a", "3");
  erase(map, "/a");
  map.publish();
  CHECK(told(map.history("/a")[2]) == "/a by  at 1000: ");
  CHECK(told(map.history("/a")[3]) == "/a by  at 1000: ");  // a plain erase has its time, too
}

TEST_CASE("a difference names who erased the key last, also if others did before or do later") {
  map_state map(history_limits{0, 0, plenty});
  const auto erase_by = [&](const char* who) {
    put(map, "/a");
    transaction t;
    t.note(who, "").erase_below("/");
    return commit(map, t).revision;
  };
  put(map, "/a");
  const std::uint64_t first = erase_by("first") - 1, last = (erase_by("second"), erase_by("third"));
  erase_by("fourth");
  map.publish();
  const auto changed = map.diff(first, last);
  REQUIRE(changed);
  REQUIRE(changed->size() == 1);
  CHECK(changed->front().actor() == "third");
  CHECK(map.diff(0, last)->empty());
  CHECK(map.diff(first, last + 100).error().code == errc::revision_in_future);
  CHECK(map.diff(last, first)->front().after);  // backwards, as snapshots
}

TEST_CASE("the history keeps the note of many erases once, so that it still has what they erased") {
  map_state map(history_limits{0, 0, std::size_t{1} << 20});
  for (int i = 0; i < 2000; ++i) put(map, "/d/" + std::to_string(i));
  map.publish();
  transaction t;
  t.note("alice", std::string(max_comment_bytes, 'c')).erase_below("/d/");
  commit_published(map, t);
  CHECK(map.at(2000));
}

TEST_CASE("a branch has its own note, or else that of the transaction") {
  const auto applied = [](bool first, bool own) {
    map_state map;
    if (first) put(map, "/first");
    transaction t, other;
    other.put("/a", "2");
    if (own) other.note("other", "because");
    t.expect_present("/first").put("/a", "1").otherwise(other).note("main", "");
    commit_published(map, t);
    return std::string(map.get("/a")->value()) + " " + std::string(map.get("/a")->actor());
  };
  CHECK(applied(true, true) == "1 main");
  CHECK(applied(false, true) == "2 other");
  CHECK(applied(false, false) == "2 main");
}

TEST_CASE("a note is text within bounds, and the last one counts") {
  const auto refused = [](std::string_view actor, std::string_view comment) {
    transaction t;
    t.put("/a", "1").note(actor, comment);
    const failure wrong = t.problem();
    CHECK((!wrong || wrong.code == errc::bad_option));
    return wrong.what;
  };
  for (const char* good : {"a", "j\xc3\xbcrgen@example.org", "\xe2\x82\xac", "\xf0\x9f\x98\x80", "/', \\x00"})
    CHECK(refused(good, good) == "");
  CHECK(refused("a", "") == "");
  CHECK(refused("a", "two\nlines\tand a tab") == "");
  CHECK(refused(std::string(max_actor_bytes, 'a'), std::string(max_comment_bytes, 'c')) == "");
  CHECK(refused("", "c").find("specify who is making the change") != std::string::npos);
  CHECK(refused(std::string(max_actor_bytes + 1, 'a'), "").find("more than 256") != std::string::npos);
  CHECK(refused("a", std::string(max_comment_bytes + 1, 'c')).find("more than 512") != std::string::npos);
  // Control characters, Latin-1, what is cut, too long for its character, a surrogate, beyond Unicode.
  for (const char* bad : {"\x1b[2J", "\x7f", "\r", "\xc2\x9b", "\xfc", "\xc3", "\xc0\xaf", "\xe0\x80\xaf",
                          "\xed\xa0\x80", "\xf4\x90\x80\x80", "\xf5\x80\x80\x80", "\x80"}) {
    CAPTURE(std::string(bad));
    CHECK(refused("a" + std::string(bad), "").find("UTF-8") != std::string::npos);
    CHECK(refused("a", bad).find("UTF-8") != std::string::npos);
  }
  CHECK(refused("two\nlines", "").find("remove line breaks") != std::string::npos);
  CHECK(refused("a", "two\r\nlines").find("the \\r in a \\r\\n") != std::string::npos);
  CHECK(refused("a", std::string("\0", 1)) != "");

  map_state map;
  transaction t;
  t.note("first", "1").put("/a", "1").note("second", "2");
  CHECK(t.size() == 1);
  CHECK(t.bytes() == t.encoded().size());
  commit_published(map, t);
  CHECK(map.get("/a")->actor() == "second");
  transaction alone;
  CHECK(alone.note("a", "b").problem().what.find("empty") != std::string::npos);
}

TEST_CASE("a description has one line for each item, also if the comment has several") {
  transaction t;
  t.note("alice", "see\nerase '/all'").put("/a", "1\n2");
  CHECK(t.describe() == "note of alice: see erase '/all'\nput '/a' = '1\\x0a2'\n");
}

TEST_CASE("bytes of a note that break its rules are bad_command") {
  const auto refuses = [](std::string_view actor, std::string_view comment, bool first) {
    std::string items;
    const confman::detail::transaction_item put{confman::detail::item_kind::put, "/a", "1", 0};
    if (!first) confman::detail::append_item(items, put);
    confman::detail::append_item(items, {confman::detail::item_kind::note, actor, comment, 0});
    confman::detail::append_item(items, put);
    const auto command = decode(encode(committing(items)));
    return !command && command.error().code == errc::bad_command;
  };
  CHECK_FALSE(refuses("a", "c", true));
  CHECK(refuses("a", "c", false));
  CHECK(refuses("", "c", true));
  CHECK(refuses("a\n", "c", true));
  CHECK(refuses("a", "\xff", true));
  CHECK(refuses("a", std::string(max_comment_bytes + 1, 'c'), true));
}

TEST_CASE("notes of present values are part of the state: snapshots keep them, and replicas agree on them") {
  map_state one(history_limits{0, 0, plenty}), other;
  const std::string longest(max_comment_bytes, 'c');
  for (int i = 0; i < 3000; ++i) {
    transaction t;
    t.put("/" + std::to_string(i % 2000), std::to_string(i)).put("/shared/" + std::to_string(i % 7), "v");
    if (i % 3 != 0) t.note("actor " + std::to_string(i % 11), i % 2 == 0 ? longest : "");
    commit(one, t);
  }
  transaction large;
  large.note("large", "goes over several blocks").put("/large", pattern(600'000));
  commit_published(one, large);
  const blocks saved = save(one);
  adopt(other, saved);
  CHECK(other.read().replica_hash() == one.read().replica_hash());
  CHECK(other.read().approximate_bytes() == one.read().approximate_bytes());
  CHECK(save(other) == saved);
  std::size_t noted = 0;
  one.read().for_each_prefix("", [&](const record& r) {
    const auto same = other.get(r.key());
    REQUIRE(same);
    CHECK(same->actor() == r.actor());
    CHECK(same->comment() == r.comment());
    noted += r.actor().empty() ? 0 : 1;
    return true;
  });
  CHECK(noted > 1000);
  CHECK(other.get("/large")->comment() == "goes over several blocks");

  // Another note is another state.
  map_state changed;
  adopt(changed, saved);
  transaction by_one, by_other;
  by_one.put("/a", "1").note("one", "why");
  by_other.put("/a", "1").note("two", "why");
  commit(other, by_one), commit(changed, by_other);
  other.publish(), changed.publish();
  CHECK(other.read().state_hash() != changed.read().state_hash());
}

TEST_CASE("a value without a note takes no byte more, and one with a note counts it") {
  map_state map;
  put(map, "/a", "1");
  map.publish();
  CHECK(map.get("/a")->operator*().allocated_bytes() == sizeof(record) + 3);
  transaction t;
  t.note("actor", std::string(300, 'c'));
  for (int i = 0; i < 100; ++i)
    t.put("/many/" + std::to_string(i), std::string(static_cast<std::size_t>(i), 'v'));
  const std::string items = t.encoded();
  const std::size_t before = map.state_bytes(), growth = map_state::growth(committing(items));
  commit_published(map, t);
  const std::size_t grown = map.state_bytes() - before;
  CHECK(grown > 100 * 300);
  CHECK(grown <= growth + 4096);  // nodes are counted by their average
  transaction erases;
  erases.erase_below("/many/");
  commit_published(map, erases);
  CHECK(map.state_bytes() < before + 4096);
}
