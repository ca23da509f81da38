// Watches of watch_options: which keys they tell of, and how they go on after any revision.
#include <doctest/doctest.h>

#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <utility>

#include "lib/effort.hpp"
#include "unit/map/watching.hpp"

using namespace map_test;

namespace {

watch_id begin(map_state& map, const watch_options& what, bool caught_up = false) {
  const auto id = begin_watch(map, what, {}, {}, caught_up);
  REQUIRE_MESSAGE(id, (id ? "" : id.error().what));
  return *id;
}

watch_batch take_from(map_state& map, watch_id id,
                      std::size_t most = std::numeric_limits<std::size_t>::max()) {
  watch_batch batch;
  map.watches().take(id, most, batch);
  REQUIRE(batch.before.size() == batch.changes.size());
  return batch;
}

void put_all(map_state& map, std::initializer_list<const char*> keys) {
  for (const char* const key : keys) put(map, key);
  map.publish();
}

}  // namespace

TEST_CASE("a watch of one key isn't told of others that begin with it") {
  map_state map;
  const watch_id id = begin(map, {.keys = {"/billing"}});
  put_all(map, {"/billing", "/billing/a", "/billing2", "/billin"});
  erase(map, "/billing"), map.publish();
  CHECK(text(take_from(map, id)) == "+/billing@1 -/billing@5 ");
  const watch_id again = begin(map, {.keys = {"/billing"}, .after = 0});
  CHECK(text(take_from(map, again)) == "+/billing@1 -/billing@5 ");
  map.watches().remove(id), map.watches().remove(again);
  put_all(map, {"/billing"});
  CHECK(map.watches().size() == 0);
}

TEST_CASE("a watch of several prefixes and keys gets one order, and nothing twice where they overlap") {
  map_state map;
  const watch_options what{.keys = {"/a/1", "/k", "/k"}, .prefixes = {"/b/", "/a/", "/a/x/", "/a/"}};
  const watch_id live = begin(map, what);
  put_all(map, {"/b/1", "/a/1", "/k", "/k/1", "/a/x/1", "/c", "/b/2"});
  const std::string expected = "+/b/1@1 +/a/1@2 +/k@3 +/a/x/1@5 +/b/2@7 ";
  CHECK(text(take_from(map, live)) == expected);
  watch_options replayed = what;
  replayed.after = 0;
  CHECK(text(take_from(map, begin(map, replayed))) == expected);
  const watch_id all = begin(map, {.keys = {"/k"}, .prefixes = {"/", "/a/"}});
  put_all(map, {"/k", "/a/1"});
  CHECK(text(take_from(map, all)) == "+/k@8 +/a/1@9 ");
  CHECK(text(take_from(map, live)) == "+/k@8 +/a/1@9 ");
}

TEST_CASE("watches of one key or of one prefix leave the others alone when they fall behind") {
  map_state map;
  const watch_limits tiny{.max_changes = 1};
  const auto slow = begin_watch(map, {.keys = {"/a"}, .prefixes = {"/b/", "/c/"}}, tiny, {});
  const watch_id other = begin(map, {.keys = {"/a"}, .prefixes = {"/b/"}});
  REQUIRE(slow);
  put_all(map, {"/a", "/b/1", "/c/1"});
  const watch_batch last = take_from(map, *slow);
  CHECK(text(last) == "+/a@1 ");
  CHECK(last.error.code == errc::watch_lagged);
  CHECK(last.error.what.find("the watch of '/a' and 2 more fell behind") != std::string::npos);
  CHECK(text(take_from(map, other)) == "+/a@1 +/b/1@2 ");
}

TEST_CASE("a watch of nothing, or of keys that can't be, is refused with a reason") {
  map_state map;
  const auto code = [&](const watch_options& what) { return begin_watch(map, what, {}, {}).error().code; };
  CHECK(code({}) == errc::bad_option);
  CHECK(code({.keys = {"billing"}}) == errc::key_not_a_path);
  CHECK(code({.prefixes = {"/a", ""}}) == errc::key_empty);
  CHECK(map.watches().size() == 0);
}

TEST_CASE("a watch says what a key held before each change") {
  map_state map;
  put_all(map, {"/k"});
  const map_entry first = *map.get("/k");
  put(map, "/k", "2"), map.publish();
  const map_entry second = *map.get("/k");
  put(map, "/k", std::string(max_piece_bytes + 1, 'x')), map.publish();
  const map_entry large = *map.get("/k");
  watch_hub hub;
  const auto at = [](std::uint64_t revision) { return version{term_t(1), log_index(revision)}; };
  hub.stage({change_kind::put, at(1), first});
  hub.announce(1), hub.dispatch();
  const auto live = hub.add({.keys = {"/k"}}, {}, {});
  hub.stage({change_kind::put, at(2), second}, first);
  hub.stage({change_kind::erase, at(3), second});
  hub.stage({change_kind::put, at(4), first}, large);
  hub.announce(4), hub.dispatch();
  const auto replayed = hub.add({.keys = {"/k"}, .after = 0}, {}, {});
  REQUIRE((live && replayed));
  for (const watch_id id : {*live, *replayed}) {
    watch_batch batch;
    hub.take(id, 100, batch);
    const std::size_t first_live = id == *live ? 0 : 1;
    REQUIRE(batch.before.size() == 3 + first_live);
    if (first_live == 1) CHECK_FALSE(batch.before[0]);
    CHECK(batch.before[first_live].value() == "v");
    CHECK(batch.before[first_live + 1].value() == "2");
    CHECK_FALSE(batch.before[first_live + 2]);  // too large to be kept for that
  }
}

TEST_CASE("after a revision that is forgotten a watch gets the difference, if the map knows that revision") {
  map_state map(history_limits{2, 1 << 20, 1 << 20});
  put_all(map, {"/a", "/b", "/c", "/x"});
  put_all(map, {"/b"});
  erase(map, "/a"), map.publish();
  put_all(map, {"/d", "/x", "/x", "/x"});
  CHECK(map.watches().floor() > 4);
  const watch_id id = begin(map, {.keys = {"/a", "/c"}, .prefixes = {"/b", "/d"}, .after = 4});
  put_all(map, {"/c"});
  watch_batch batch = take_from(map, id, 1);
  CHECK(text(batch) == "snapshot: -/a@10 ");
  CHECK(batch.before[0].value() == "v");
  CHECK_FALSE(batch.anew);
  CHECK(batch.through == 0);  // nobody may go on after a part of it
  batch = take_from(map, id);
  CHECK(text(batch) == "snapshot: +/b@5 +/d@7 ");
  CHECK(batch.before[0].modify_revision() == 2);
  CHECK_FALSE(batch.before[1]);
  CHECK(batch.through == 10);
  CHECK(text(take_from(map, id)) == "+/c@11 ");

  const auto each = begin_watch(map, {.prefixes = {"/"}, .after = 4, .every_change = true}, {}, {});
  CHECK(each.error().code == errc::compacted);
}

TEST_CASE("after a revision that the map doesn't know a watch gets all that is there, marked as such") {
  map_state map(history_limits{2, 1 << 20});
  put_all(map, {"/w/a", "/w/b", "/x", "/x", "/x"});
  const watch_id id = begin(map, {.prefixes = {"/w/"}, .after = 1}),
                 none = begin(map, {.keys = {"/n"}, .after = 1});
  put_all(map, {"/w/c"});
  watch_batch batch = take_from(map, id, 1);
  CHECK(text(batch) == "snapshot: +/w/a@1 ");
  CHECK(batch.anew);
  CHECK(batch.through == 0);
  batch = take_from(map, id);
  CHECK(text(batch) == "snapshot: +/w/b@2 ");
  CHECK_FALSE(batch.anew);
  CHECK(batch.through == 5);
  CHECK(text(take_from(map, id)) == "+/w/c@6 ");

  batch = take_from(map, none);
  CHECK(batch.changes.empty());
  CHECK(batch.anew);  // what its client had is gone
  CHECK(batch.through == 6);
  CHECK_FALSE(take_from(map, none).anew);
}

TEST_CASE("a revision that the cluster never had begins anew, once the member is known to have caught up") {
  map_state map;
  put_all(map, {"/a", "/b"});
  const watch_options what{.prefixes = {"/"}, .after = 100};
  CHECK(begin_watch(map, what, {}, {}).error().code == errc::revision_in_future);
  const watch_id id = begin(map, what, true);
  const watch_batch batch = take_from(map, id);
  CHECK(batch.anew);
  CHECK(text(batch) == "snapshot: +/a@1 +/b@2 ");
  CHECK(batch.through == 2);
  put_all(map, {"/c"});
  CHECK(text(take_from(map, id)) == "+/c@3 ");

  const auto each = begin_watch(map, {.prefixes = {"/"}, .after = 100, .every_change = true}, {}, {}, true);
  CHECK(each.error().code == errc::revision_in_future);
  CHECK(each.error().what.find("after revision 100: this cluster has never had that revision") !=
        std::string::npos);
}

TEST_CASE("a snapshot that comes while a difference is taken lets the watch begin anew") {
  map_state from, map;
  for (map_state* const m : {&from, &map}) put_all(*m, {"/x"});
  const watch_id id = begin(map, {.prefixes = {"/"}});
  put_all(from, {"/a", "/b"});
  adopt(map, save(from));
  watch_batch batch = take_from(map, id, 1);
  CHECK(text(batch) == "snapshot: +/a@2 ");
  CHECK_FALSE(batch.anew);
  erase(from, "/a"), put_all(from, {"/c"});
  adopt(map, save(from));
  batch = take_from(map, id);
  CHECK(batch.anew);
  CHECK(text(batch) == "snapshot: +/b@3 +/c@5 +/x@1 ");
  CHECK_FALSE(batch.error);
}

TEST_CASE("a watch of a revision that a snapshot skips while it is installed begins anew") {
  map_state from, map;
  put_all(from, {"/a", "/b", "/c"});
  const map_snapshot before = map.snapshot(), after = from.snapshot();
  watch_hub hub;
  hub.announce(3);  // readers may see it from here on
  const auto id = hub.add({.prefixes = {"/"}, .after = 2}, {}, {});
  REQUIRE(id);
  hub.restart(before, after);
  watch_batch batch;
  hub.take(*id, 100, batch);
  CHECK(batch.anew);
  CHECK(text(batch) == "snapshot: +/a@1 +/b@2 +/c@3 ");
  CHECK_FALSE(batch.error);
}

namespace {

// A program that keeps a copy of some keys with the revision up to which it is complete, and goes on after
// that one whenever it starts.
class program {
 public:
  program(map_state& map, watch_options what) : map_(map), what_(std::move(what)) { start(); }
  program(const program&) = delete;
  program& operator=(const program&) = delete;
  ~program() { map_.watches().remove(id_); }

  void restart() {
    map_.watches().remove(id_);
    start();
  }
  // Takes one batch; whether there is more.
  bool take(std::size_t most) {
    const watch_batch batch = take_from(map_, id_, most);
    wrong += static_cast<bool>(batch.error);
    if (batch.anew) keys.clear(), ++began_anew;
    for (const change& c : batch.changes) {
      wrong += !batch.from_snapshot && c.revision() <= through_;
      if (c.kind == change_kind::erase)
        keys.erase(std::string(c.key()));
      else
        keys[std::string(c.key())] = c.revision();
    }
    differences += batch.from_snapshot && !batch.anew;
    through_ = batch.through;
    return batch.more;
  }
  [[nodiscard]] std::uint64_t through() const { return through_; }

  std::map<std::string, std::uint64_t> keys;  // to their revisions
  std::size_t wrong = 0, began_anew = 0, differences = 0;

 private:
  void start() {
    what_.after = through_;
    id_ = begin(map_, what_);
  }

  map_state& map_;
  watch_options what_;
  watch_id id_;
  std::uint64_t through_ = 0;
};

watch_options draw_keys(std::mt19937& random) {
  watch_options what;
  for (std::size_t n = random() % 3; n != 0; --n) what.keys.push_back("/" + std::to_string(random() % 40));
  for (std::size_t n = random() % 3; n != 0; --n)
    what.prefixes.push_back("/" + std::to_string(random() % 12));
  if (what.keys.empty() && what.prefixes.empty()) what.prefixes.emplace_back("/");
  return what;
}

std::map<std::string, std::uint64_t> expected(const map_state& map, const watch_options& what) {
  std::map<std::string, std::uint64_t> all;
  for (const std::string& prefix : what.prefixes) all.merge(revisions(map.read(), prefix));
  for (const std::string& key : what.keys)
    if (const auto found = map.get(key)) all.emplace(key, found->modify_revision());
  return all;
}

}  // namespace

TEST_CASE(
    "a program that goes on after what it has stored has the map's keys, whatever was forgotten since") {
  std::size_t anew = 0, differences = 0;
  for (unsigned seed = 0; seed < confman_test::effort(200u); ++seed) {
    CAPTURE(seed);
    std::mt19937 random(seed);
    uneven_pair pair(random, {random() % 30, 1 << 20, random() % 2 == 0 ? std::size_t{0} : 1 << 20});
    const watch_options what = draw_keys(random);
    program host(pair.map, what);
    for (int i = 0; i < 150; ++i) {
      pair.step();
      if (random() % 2 == 0) host.take(1 + random() % 8);
      if (random() % 8 == 0) host.restart();
    }
    while (host.take(1 + random() % 50)) {
    }
    REQUIRE(host.wrong == 0);
    REQUIRE(host.keys == expected(pair.map, what));
    REQUIRE(host.through() == pair.map.revision());
    anew += host.began_anew, differences += host.differences;
  }
  CHECK(anew > confman_test::effort(500u));
  CHECK(differences > confman_test::effort(500u));
}

TEST_CASE("a map keeps what puts replace as soon as a watch asks for it") {
  map_state map;
  put(map, "/k", "0");
  map.publish();
  const watch_id w = begin(map, {.keys = {"/k"}});
  put(map, "/k", "1");
  put(map, "/k", "2");
  erase(map, "/k");
  put(map, "/k", "3");
  map.publish();
  const watch_batch batch = take_from(map, w);
  REQUIRE(batch.changes.size() == 4);
  CHECK(batch.before[0].value() == "0");
  CHECK(batch.before[1].value() == "1");
  CHECK(batch.before[2].value() == "2");
  CHECK_FALSE(batch.before[3]);
  CHECK(batch.changes[3].entry.create_revision() == batch.changes[3].revision());
}
