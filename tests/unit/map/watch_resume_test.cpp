// These tests resume watches after forgotten revisions, after snapshots, and in other timelines.
#include <doctest/doctest.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "confman/detail/map/revision_skip.hpp"
#include "lib/effort.hpp"
#include "unit/map/watching.hpp"

using namespace map_test;

namespace {

constexpr timeline_id old_line{11}, new_line{22};

watch_batch next_batch(map_state& map, const result<watch_id>& id) {
  REQUIRE_MESSAGE(id, (id ? "" : id.error().what));
  watch_batch batch;
  map.watches().take(*id, 1000, batch);
  return batch;
}

result<watch_id> audit(map_state& map, watch_options what) {
  what.every_change = true;
  return begin_watch(map, what, {}, {});
}

// Installs the state of `from` as a member does at its restart, with the erasures from the snapshot's side.
void adopt_with_erasures(map_state& to, const map_state& from) {
  const snapshot_meta meta{from.applied(), chain_hash(1), {}, {}};
  auto loaded = load(save(from));
  auto erased = erasure_bounds::decode(from.capture().erasures().encode(meta), meta);
  REQUIRE((loaded && erased));
  loaded->set_erasures(*std::move(erased));
  to.adopt(std::move(*loaded));
}

void check_exact_proofs(std::uint32_t seed) {
  CAPTURE(seed);
  std::mt19937 random(seed);
  const auto any_key = [&] {
    return "/" + std::to_string(random() % 4) + "/" + std::to_string(random() % 3);
  };
  map_state from(history_limits{random() % 6}), map(history_limits{random() % 6});
  std::vector<std::pair<std::uint64_t, std::string>> changes;
  for (int step = 0; step < 60; ++step) {
    const std::string key = any_key();
    const bool erases = random() % 3 == 0, skipped = random() % 8 == 0;
    const entry e =
        make_entry(next_index(from), command(erases ? command_kind::erase : command_kind::put, key));
    if (from.apply(e).existed || !erases) changes.emplace_back(e.index.value(), key);
    from.publish();
    if (skipped)
      adopt_with_erasures(map, from);
    else
      map.apply(e), map.publish();

    watch_options what{.after = map.revision() - random() % std::min<std::uint64_t>(map.revision() + 1, 12)};
    if (random() % 2 == 0)
      what.keys = {any_key(), any_key()};
    else
      what.prefixes = {any_key().substr(0, 3)};
    const watch_selection selected(what);
    std::size_t lost = 0, kept = 0;
    for (const auto& [revision, changed] : changes)
      if (revision > *what.after && selected.contains(changed))
        ++(revision <= map.watches().floor() ? lost : kept);
    const result<watch_id> id = audit(map, what);
    REQUIRE(static_cast<bool>(id) == (lost == 0));
    if (id) REQUIRE(next_batch(map, id).changes.size() == kept);
  }
}

}  // namespace

TEST_CASE("resuming: a watch is refused exactly if one of its changes is forgotten") {
  for (std::uint32_t seed = 0; seed < confman_test::effort(200u); ++seed) check_exact_proofs(seed);
}

TEST_CASE("resuming: many erasures in one directory do not affect a watch or a reader of another") {
  map_state map(history_limits{4});
  put(map, "/config/a"), put(map, "/jobs/15-state"), put(map, "/config/gone"), erase(map, "/config/gone");
  for (int i = 0; i < 3000; ++i)
    for (const std::string& key : {"/a/" + std::to_string(i * 7919), "/jobs/" + std::to_string(i)})
      put(map, key), erase(map, key), map.publish();
  put(map, "/config/b"), map.publish();
  CHECK(text(next_batch(map, map.watches().add("/config/", 4, {}, {}))) == "+/config/b@12005 ");
  CHECK(map.watches().add("/config/", 3, {}, {}).error().code == errc::compacted);
  CHECK(map.watches().add("/jobs/17", 4, {}, {}).error().code == errc::compacted);
  CHECK(audit(map, {.keys = {"/jobs/15-state", "/missing"}, .after = 2}));
  std::vector<change> changes;
  CHECK_FALSE(map.watches().recall("/config/", 4, map.revision(), changes));
  CHECK(changes.size() == 1);
  CHECK(map.watches().recall("/jobs/", 4, map.revision(), changes) == errc::compacted);
}

TEST_CASE("resuming: erasure bounds stay small, miss no erasure, and fit only their own snapshot") {
  std::mt19937 random(1);
  erasure_bounds bounds;
  std::vector<std::string> keys;
  for (std::uint64_t revision = 1; revision <= 2000; ++revision) {
    keys.push_back("/" + std::to_string(random() % 50) + "/" + std::to_string(random()));
    keys.back().resize(max_key_bytes, 'k');
    bounds.add(keys.back(), revision);
  }
  snapshot_meta meta{{term_t(1), log_index(2000)}, chain_hash(7), {}, {}};
  std::string bytes = bounds.encode(meta);
  CHECK(bytes.size() <= erasure_bounds::max_encoded_bytes);
  const auto loaded = erasure_bounds::decode(bytes, meta);
  REQUIRE(loaded);
  for (std::size_t i = 0; i < keys.size(); ++i) {
    REQUIRE(loaded->newest({keys[i], true}) > i);
    REQUIRE(loaded->newest({keys[i].substr(0, i % 12), false}) > i);
  }
  CHECK(loaded->newest({"/other", false}) == 0);
  CHECK_FALSE(erasure_bounds::decode(bytes.substr(0, bytes.size() - 16 - 2 * max_key_bytes), meta));
  CHECK_FALSE(erasure_bounds::decode("", meta));
  meta.hash = chain_hash(8);
  CHECK_FALSE(erasure_bounds::decode(bytes, meta));
}

TEST_CASE("resuming: the erasure bounds of a prefix miss none of its keys, and name no other key") {
  erasure_bounds bounds;
  for (std::uint64_t i = 1000; i < 2000; ++i) bounds.add("/d/" + std::to_string(i) + "\xff-secret", i);
  for (std::uint64_t i = 1000; i < 2000; i += 37) {
    const std::string prefix = "/d/" + std::to_string(i);
    const erasure_bounds part = bounds.below(prefix);
    REQUIRE(part.newest({prefix + "\xff-secret", true}) >= i);
    REQUIRE(part.newest({"/d/" + std::to_string(i + 1), false}) == 0);
    REQUIRE(part.newest({"/d/" + std::to_string(i - 1), false}) == 0);
  }
}

TEST_CASE("resuming: a running watch survives a snapshot if it has certainly missed nothing") {
  map_state from, map;
  for (map_state* const m : {&from, &map}) put(*m, "/same"), put(*m, "/changed"), m->publish();
  const auto same = audit(map, {.keys = {"/same"}}), changed = audit(map, {.keys = {"/changed"}}),
             quiet = map.watches().add("/quiet/", std::nullopt, {}, {}),
             brief = map.watches().add("/brief/", std::nullopt, {}, {});
  for (map_state* const m : {&from, &map}) put(*m, "/same"), m->publish();
  put(from, "/changed"), put(from, "/brief/a"), erase(from, "/brief/a"), from.publish();
  bool erasures_known = false;
  SUBCASE("without erasures") {
    adopt(map, save(from));
  }
  SUBCASE("with erasures") {
    adopt_with_erasures(map, from);
    erasures_known = true;
  }
  put(map, "/same"), put(map, "/changed"), map.publish();
  const watch_batch batch = next_batch(map, same);
  CHECK(text(batch) == "+/same@3 +/same@7 ");
  CHECK_FALSE(batch.error);
  CHECK(next_batch(map, changed).error.code == errc::compacted);
  CHECK(next_batch(map, changed).error.code == errc::compacted);
  CHECK(next_batch(map, brief).error.code == errc::compacted);
  CHECK(static_cast<bool>(next_batch(map, quiet).error) == !erasures_known);
  put(map, "/same"), map.publish();
  CHECK(text(next_batch(map, same)) == "+/same@9 ");
}

TEST_CASE("resuming: the proof holds while the writer replaces the watched keys") {
  map_state map(history_limits{8});
  put(map, "/w/hot"), put(map, "/quiet/a"), map.publish();
  std::atomic<bool> done{false};
  std::thread writer([&] {
    for (int i = 0; i < 20'000; ++i) put(map, i % 16 == 0 ? "/w/hot" : "/other"), map.publish();
    done = true;
  });
  std::size_t wrong = 0;
  while (!done) {
    const auto quiet = map.watches().add("/quiet/", 2, {}, {});
    wrong += !quiet;
    if (quiet) map.watches().remove(*quiet);
    const std::uint64_t newest = map.get("/w/hot")->modify_revision();
    const std::uint64_t missed = newest > 19 ? newest - 16 : newest;
    const auto hot = map.watches().add("/w/", missed - 1, {}, {});
    if (!hot) continue;
    const change_batch batch = map.watches().take(*hot);
    wrong += !batch.changes.empty() && batch.first != missed;
    map.watches().remove(*hot);
  }
  writer.join();
  CHECK(wrong == 0);
}

TEST_CASE("resuming: nothing is proved across a restore, although a key looks unchanged") {
  map_state old, map;
  put(old, "/a"), old.publish();
  const std::uint64_t first = *restored_revision({old.applied(), chain_hash(1), {}, {}}, cluster_id(1), 0);
  old.skip_to(log_index(first));
  adopt(map, save(old));
  for (const std::uint64_t after : {std::uint64_t{1}, std::uint64_t{50}, first - 1}) {
    CHECK(audit(map, {.keys = {"/a"}, .after = after}).error().code == errc::compacted);
    CHECK(next_batch(map, begin_watch(map, {.keys = {"/a"}, .after = after}, {}, {})).anew);
  }
  CHECK(audit(map, {.keys = {"/a"}, .after = first}));
}

TEST_CASE("a skip of revisions moves neither timestamps nor fencing tokens") {
  map_state old, map;
  command_view time = command(command_kind::time, {});
  time.timestamp = 5000;
  const std::string numbers = pack_numbers({5, 7});
  command_view open = command(command_kind::live_open, {}, numbers);
  open.time_to_live_ms = 10'000;
  map_test::apply(old, time), map_test::apply(old, open), old.publish();
  REQUIRE(old.fence_base() + 2 == 5001);
  old.skip_to(log_index(std::uint64_t{1} << 41));
  adopt(map, save(old));
  CHECK(map.stamps().at(map.revision() + 1) == 5002);
  CHECK(map.fence_base() + map.revision() + 1 == 5002);
}

TEST_CASE("restored clusters begin far apart, and at least 800 successive restores fit below 2^52") {
  snapshot_meta backup{{term_t(1), log_index(100)}, chain_hash(1), {}, {}};
  std::set<std::uint64_t> firsts;
  for (std::uint64_t id = 1; id <= 20; ++id) firsts.insert(*restored_revision(backup, cluster_id(id), 0));
  CHECK(firsts.size() == 20);
  std::uint64_t count = 0;
  for (; const auto first = restored_revision(backup, cluster_id(count + 1), 0); ++count) {
    REQUIRE(*first > backup.at.index.value() + (std::uint64_t{1} << 40));
    REQUIRE(restore_may_lie_between(*first - 1, *first));
    backup.at.index = log_index(*first + 1000);
  }
  CHECK(count >= 800);
  CHECK(backup.at.index.value() < std::uint64_t{1} << 53);
}

TEST_CASE("timelines: a watch of another timeline resyncs or fails, whatever its revision") {
  map_state map;
  map.set_timeline(new_line);
  put(map, "/a"), put(map, "/b"), map.publish();
  for (const std::uint64_t after : {0u, 1u, 2u, 100u}) {
    const watch_options what{.prefixes = {"/"}, .after = after, .timeline = old_line};
    const watch_batch batch = next_batch(map, begin_watch(map, what, {}, {}));
    CHECK(text(batch) == "snapshot: +/a@1 +/b@2 ");
    CHECK((batch.anew && batch.through == 2 && batch.timeline == new_line));
    CHECK(audit(map, what).error().code == errc::compacted);
  }
  for (const timeline_id line : {new_line, timeline_id()}) {
    const watch_batch batch = next_batch(map, audit(map, {.prefixes = {"/"}, .after = 1, .timeline = line}));
    CHECK(text(batch) == "+/b@2 ");
    CHECK(batch.timeline == new_line);
  }
}

TEST_CASE("timelines: a position of a cluster without a timeline continues there, but not after a wipe") {
  map_state old, wiped;
  put(old, "/old"), old.publish();
  const watch_batch stored = next_batch(old, audit(old, {.prefixes = {"/"}, .after = 0}));
  const watch_options what{.prefixes = {"/"}, .after = stored.through, .timeline = stored.timeline};
  put(old, "/later"), old.publish();
  constexpr bool caught_up = true;
  const watch_batch same = next_batch(old, begin_watch(old, what, {}, {}, caught_up));
  CHECK((text(same) == "+/later@2 " && same.timeline == stored.timeline));

  wiped.set_timeline(new_line);
  put(wiped, "/a"), put(wiped, "/b"), wiped.publish();
  const watch_batch resync = next_batch(wiped, begin_watch(wiped, what, {}, {}));
  CHECK((resync.anew && text(resync) == "snapshot: +/a@1 +/b@2 " && resync.timeline == new_line));
  const result<watch_id> strict = audit(wiped, what);
  CHECK((!strict && strict.error().code == errc::compacted));
}

TEST_CASE("timelines: a map that has caught up without a timeline does not continue another one") {
  map_state map;
  put(map, "/a"), put(map, "/b"), map.publish();
  constexpr bool caught_up = true;
  watch_options what{.prefixes = {"/"}, .after = 1, .timeline = old_line};
  const watch_batch resync = next_batch(map, begin_watch(map, what, {}, {}, caught_up));
  CHECK((resync.anew && text(resync) == "snapshot: +/a@1 +/b@2 " && resync.timeline == no_timeline));
  what.every_change = true;
  const result<watch_id> strict = begin_watch(map, what, {}, {}, caught_up);
  CHECK((!strict && strict.error().code == errc::compacted));
}

TEST_CASE("timelines: watches that began earlier are checked when the timeline becomes known") {
  map_state map;
  put(map, "/a"), put(map, "/b"), map.publish();
  int notified = 0;
  const auto begin = [&](timeline_id line, bool every_change) {
    return begin_watch(map, {{}, {"/"}, 2, every_change, line}, {}, [&] { ++notified; });
  };
  const auto right = begin(new_line, true), copy = begin(old_line, false), strict = begin(old_line, true);
  CHECK(next_batch(map, copy).timeline == old_line);
  map.set_timeline(new_line);
  CHECK(notified == 2);
  put(map, "/c"), map.publish();
  CHECK(text(next_batch(map, right)) == "+/c@3 ");
  const watch_batch all = next_batch(map, copy), last = next_batch(map, strict);
  CHECK(text(all) == "snapshot: +/a@1 +/b@2 ");
  CHECK((all.anew && all.timeline == new_line));
  CHECK(text(next_batch(map, copy)) == "+/c@3 ");
  CHECK((last.changes.empty() && last.error.code == errc::compacted && last.timeline == old_line));
  for (const auto* const id : {&right, &copy, &strict}) map.watches().remove(**id);
}

TEST_CASE(
    "timelines: when a reader follows a successor, its watches get the difference and the new timeline") {
  map_state successor, map;
  map.set_timeline(old_line);
  for (map_state* const m : {&successor, &map}) put(*m, "/k/same"), m->publish();
  const auto copy = begin_watch(map, {.prefixes = {"/k/"}, .after = 1, .timeline = old_line}, {}, {}),
             strict = audit(map, {.keys = {"/k/same"}});
  put(map, "/k/a", "old"), map.publish();
  command_view other = command(command_kind::put, "/k/a", "new");  // The revision is the same in both.
  other.timestamp = 2000;
  map_test::apply(successor, other), put(successor, "/x"), successor.publish();
  map.set_timeline(new_line);
  adopt(map, save(successor));
  watch_batch batch = next_batch(map, copy);
  CHECK((batch.through == 2 && batch.timeline == old_line));
  batch = next_batch(map, copy);
  CHECK(text(batch) == "snapshot: +/k/a@2 ");
  CHECK((!batch.anew && batch.through == 3 && batch.timeline == new_line));
  CHECK(next_batch(map, strict).error.code == errc::compacted);
}

TEST_CASE("an interruption ends the current watches after their changes, and admits new ones") {
  map_state map;
  const auto id = audit(map, {.prefixes = {"/"}});
  put(map, "/a"), map.publish();
  map.watches().interrupt(failure(errc::history_lost));
  const watch_batch last = next_batch(map, id);
  CHECK((text(last) == "+/a@1 " && last.error.code == errc::history_lost));
  CHECK(text(next_batch(map, audit(map, {.prefixes = {"/"}, .after = 0}))) == "+/a@1 ");
}
