// The durable history: what is kept, its quotas, the last known good values, and reverting with it.
#include <doctest/doctest.h>

#include <map>
#include <memory>
#include <optional>
#include <ostream>
#include <random>
#include <string>
#include <vector>

#include "confman/detail/map/history_quotas.hpp"
#include "confman/detail/map/revision_skip.hpp"
#include "lib/from_environment.hpp"
#include "unit/map/system.hpp"

using namespace map_test;

namespace {

// Does what revert() does on a member without an in-memory history.
result<transaction> revert_durably(const map_state& map, std::string_view what, std::uint64_t to) {
  return revert_beyond_memory(map, what, to, {errc::compacted, "not in memory"});
}

bool names_in_error(const failure& error, std::string_view text) {
  return error.code == errc::compacted && error.what.find(text) != std::string::npos;
}

bool snapshot_contains(const map_state& map, std::string_view text) {
  std::string all;
  for (const std::string& block : save(map)) all += block;
  return all.find(text) != std::string::npos;
}

// Gives 1,200 keys below `directory` two kept versions each, and erases the first key.
void fill_with_versions(map_state& map, const std::string& directory) {
  for (const char* const value : {"old-1", "old-2", "current"})
    for (int first = 1000; first < 2200; first += 400) {
      transaction t;
      for (int i = first; i < first + 400; ++i) t.put(directory + std::to_string(i), value);
      commit_published(map, t.note("alice", ""));
    }
  erase_noted(map, directory + "1000");
}

using durable_model = std::map<std::string, std::string>;

durable_model model_of_keys(const map_state& map, std::string_view what) {
  durable_model all;
  map.snapshot().for_each_prefix(what, [&](const record& r) {
    if (what.ends_with('/') || r.key() == what) all.emplace(r.key(), r.value());
    return true;
  });
  return all;
}

}  // namespace

TEST_CASE("durable history: it keeps who changed a key, when, why and from what, also for an erase") {
  map_state map, restarted;
  commit_published(map, format_raise());
  const std::uint64_t created = write_plain(map, "/a", "1"), changed = write_noted(map, "/a", "2");
  const std::uint64_t erased = erase_noted(map, "/a"), again = write_plain(map, "/a", "3");
  adopt(restarted, save(map));
  const std::vector<change> all = whole_history(restarted, "/a");
  REQUIRE(all.size() == 4);
  CHECK((all[0].revision() == created && all[0].entry.value() == "1" && all[0].actor().empty()));
  CHECK((all[1].revision() == changed && all[1].actor() == "alice" && all[1].comment() == "a reason"));
  CHECK((all[2].revision() == erased && all[2].kind == change_kind::erase && all[2].entry.value() == "2"));
  CHECK((all[2].actor() == "bob" && all[2].comment() == "unused" && all[2].timestamp() == 1000));
  CHECK((all[3].revision() == again && value_is_kept(all[3]) && all[1].entry.author() == node_id(2)));
  CHECK(read_at(restarted, "/a", changed)->entry.value() == "2");
  CHECK_FALSE(read_at(restarted, "/a", erased)->entry);
  CHECK(read_at(restarted, "/a", again + 1).error().code == errc::revision_in_future);
}

TEST_CASE("durable history: plain writes of undeclared keys, owned keys and system keys keep nothing") {
  map_state map;
  declare_key(map, "/app");
  for (const char* const key : {"/ap", "/apple", "/b/app"})
    for (const char* const value : {"1", "2"}) write_plain(map, key, value);
  const std::string numbers = pack_numbers({1, 1});
  command_view open = command(command_kind::live_open, {}, numbers);
  open.time_to_live_ms = 1000;
  const std::uint64_t lease = apply(map, open).revision;
  for (const char* const value : {"1", "2"}) {
    transaction t;
    t.note("alice", "").owned_by(lease).put("/app/lock", value);
    CHECK_FALSE(commit_published(map, put_system(t, "Sapp", value)).code);
  }
  CHECK(system_hash(map.read(), key_tag::history) == 0);
  CHECK(system_hash(map.read(), key_tag::last_good) == 0);
}

TEST_CASE("durable history: the good value outlasts four bad writes, however large or repeated") {
  map_state map;
  write_plain(map, "/a", "good");
  declare_key(map, "/a");
  for (const char letter : {'w', 'x', 'y', 'z'})
    for (int times = 0; times < 12; ++times)
      write_plain(map, "/a", std::string(max_kept_value_bytes, letter));
  CHECK(kept_text(last_good(map.read(), "/a")) == "yyyyyyyy xxxxxxxx wwwwwwww good");
  for (const char letter : {'1', '2', '3', '4'})
    write_plain(map, "/a", std::string(max_kept_value_bytes + 1, letter));
  CHECK(kept_text(last_good(map.read(), "/a")) == "zzzzzzzz");
  write_plain(map, "/a", "small");
  CHECK(kept_text(kept_versions(map.read(), "/a")) == "? ? ? ?");
  const std::vector<change> all = whole_history(map, "/a");
  CHECK_FALSE(value_is_kept(all.front()));
  CHECK(names_in_error(revert_durably(map, "/a", all.front().revision()).error(), "was not kept"));
}

TEST_CASE("durable history: a new declaration takes no last known good value from before a gap") {
  map_state map;
  commit_published(map, format_raise());
  write_noted(map, "/a", "stale");
  for (const char* const value : {"lost", "good"}) write_plain(map, "/a", value);
  write_noted(map, "/a", "bad");
  declare_key(map, "/a");
  CHECK(kept_text(kept_versions(map.read(), "/a")) == "stale good");
  CHECK(kept_text(last_good(map.read(), "/a")) == "good");
}

TEST_CASE("durable history: the fields of a declared key have last known good values, within one quota") {
  map_state map;
  declare_key(map, "/q");
  write_plain(map, "/q/rate", "1");
  write_plain(map, "/q/burst", "2");
  erase_noted(map, "/q/burst");
  for (int i = 0; i < 100; ++i)
    write_plain(map, "/q/busy", std::string(20'000, static_cast<char>('a' + i % 2)));
  write_plain(map, "/q/rate", "bad");
  CHECK(kept_text(last_good_below(map.read(), "/q/")) == "1 aaaaaaaa bbbbbbbb aaaaaaaa bbbbbbbb 2");
  CHECK(last_good_below(map.read(), "/q/").back().erasure);
  for (int i = 0; i < 100; ++i)
    for (const char letter : {'a', 'b'})
      write_plain(map, "/q/" + std::to_string(i), std::string(20'000, letter));
  CHECK(last_good_below(map.read(), "/q/").size() == field_keys_quota / 20'300);
}

TEST_CASE("durable history: a flood evicts the oldest of the shared quota, and nothing of a declared key") {
  map_state map({0, 0, 0});
  commit_published(map, format_raise());
  for (const char* const key : {"/declared", "/formerly", "/quiet"})
    for (int i = 0; i < 40; ++i) write_noted(map, key, std::to_string(i));
  declare_key(map, "/declared");
  declare_key(map, "/formerly");
  CHECK(kept_text(last_good(map.read(), "/formerly")) == "38 37 36 35");
  transaction t;
  commit_published(map, erase_system(t, "Dformerly"));
  CHECK(last_good(map.read(), "/formerly").empty());
  CHECK(kept_versions(map.read(), "/formerly").size() == max_kept_versions);
  const std::string large(max_kept_value_bytes, 'x');
  for (int i = 0; i < 270; ++i) {
    write_plain(map, "/flood/" + std::to_string(i), large);
    erase_noted(map, "/flood/" + std::to_string(i));
  }
  CHECK(kept_versions(map.read(), "/declared").size() == max_kept_versions);
  for (const char* const key : {"/formerly", "/quiet", "/flood/10"})
    CHECK(kept_versions(map.read(), key).empty());
  CHECK(kept_versions(map.read(), "/flood/20").size() == 1);
  CHECK(map.state_bytes() < 2000);
}

TEST_CASE("durable history: a secret keeps no value, and marking or purging a key removes its values") {
  map_state map({16, 4096, std::size_t{1} << 20});
  declare_key(map, "/db");
  const std::uint64_t first = write_noted(map, "/db/password", "hunter-1");
  write_noted(map, "/db/password", "hunter-2");
  CHECK(snapshot_contains(map, "hunter-1"));
  transaction marks;
  commit_published(map, put_system(marks, "Ddb", declared_secret).put("/db/password", "current"));
  CHECK_FALSE(snapshot_contains(map, "hunter"));
  CHECK(last_good_below(map.read(), "/").empty());
  const std::vector<change> all = whole_history(map, "/db/password");
  REQUIRE(all.size() == 3);
  CHECK((all[0].revision() == first && all[0].actor() == "alice"));
  for (const change& c : all) CHECK((!value_is_kept(c) && c.entry.value().empty()));

  for (const char* const key : {"/t", "/t/a", "/tt"}) {
    write_noted(map, key, std::string("leak") + key + ";");
    write_noted(map, key, "clean");
  }
  transaction one, below;
  commit_published(map, purge_history(one, "/t"));
  CHECK((!snapshot_contains(map, "leak/t;") && snapshot_contains(map, "leak/t/a;")));
  CHECK(whole_history(map, "/t").size() == 1);
  CHECK(map.at(first).error().code == errc::compacted);
  commit_published(map, purge_history(below, "/t/"));
  CHECK((!snapshot_contains(map, "leak/t/a;") && snapshot_contains(map, "leak/tt;")));
}

TEST_CASE(
    "durable history: a key is recognized as declared whatever else is declared, also after a restart") {
  const std::string deep = "/" + std::string(40, 'x');
  const std::vector<std::string> keys{deep + "/a", deep + "/b", "/shop/limit", "/s\xc3\xa4ge", "/b"};
  map_state map;
  for (std::size_t declared = 1; declared <= keys.size(); ++declared) {
    declare_key(map, keys[declared - 1]);
    map_state restarted;
    adopt(restarted, save(map));
    for (map_state* const each : {&map, &restarted})
      for (std::size_t i = 0; i < keys.size(); ++i)
        for (const char* const end : {"", "/field", "s"}) {
          for (const char* const value : {"1", "2"}) write_plain(*each, keys[i] + end, value);
          CHECK(kept_versions(each->read(), keys[i] + end).empty() == (i >= declared || *end == 's'));
        }
  }
}

TEST_CASE("durable history: thousands of versions are purged or moved at once, and no others") {
  map_state map({0, 0, 0});
  declare_key(map, "/d/own");
  for (const char* const key : {"/d", "/d.", "/d0", "/d/own", "/d/own/field"})
    for (const char* const value : {"1", "2"}) write_noted(map, key, value);
  fill_with_versions(map, "/d/");
  const blocks full = save(map);
  const map_snapshot pinned = map.snapshot();
  transaction t;

  SUBCASE("a purge") {
    commit_published(map, purge_history(t, "/d/"));
    CHECK_FALSE(snapshot_contains(map, "old-"));
    CHECK(system_hash(map.read(), key_tag::last_good) == 0);
    CHECK(names_in_error(revert_durably(map, "/d/1000", pinned.revision() - 1).error(), "/d/1000"));
    CHECK(map.memory().backlog > 2400);  // The entry does not free them.
  }
  SUBCASE("a declaration keeps the newest that fit") {
    commit_published(map, put_system(t, "Dd", declared_plain));
    CHECK(kept_text(kept_versions(map.read(), "/d/1000")) == "current");
    CHECK(kept_text(last_good(map.read(), "/d/2199")) == "old-2");
    CHECK(kept_text(last_good(map.read(), "/d/own/field")) == "1");
    std::size_t bytes = 0;
    scan_system(map.read(), "Pd/", [&bytes](const record& r) {
      if (!r.key().starts_with("Pd/own")) bytes += history_quotas::cost_of(r);
      return true;
    });
    CHECK((bytes <= field_keys_quota && bytes > field_keys_quota - 240));
  }
  SUBCASE("a secret") {
    commit_published(map, put_system(t, "Dd", declared_secret));
    CHECK_FALSE(snapshot_contains(map, "old-"));
    CHECK(kept_text(kept_versions(map.read(), "/d/2199")) == "?");
  }
  for (const char* const key : {"/d", "/d.", "/d0"}) CHECK(kept_versions(map.read(), key).size() == 1);
  while (map.collect(4096) != 0) {
  }
  CHECK(kept_text(kept_versions(pinned, "/d/2199")) == "old-1 old-2");

  // A member that has loaded its quotas, before or after the entry, continues with the same bytes.
  map_state before, after;
  adopt(before, full);
  commit_published(before, t);
  adopt(after, save(map));
  for (map_state* const each : {&map, &before, &after})
    for (const char* const key : {"/d/2199", "/d/own/field", "/d0"}) write_noted(*each, key, "later");
  CHECK((save(before) == save(map) && save(after) == save(map)));
}

TEST_CASE("durable history: a watch cannot resume from before a purged value") {
  for (const char* const what : {"/t/a", "/t/"}) {
    map_state map;
    const std::uint64_t start = commit_published(map, format_raise()).revision;
    const watch_id running = *map.watches().add("/t/", std::nullopt, {}, {});
    write_noted(map, "/t/a", "leak");
    // A member that replays its log applies these in one batch.
    const std::uint64_t clean = put(map, "/t/a", "clean").revision;
    put(map, "/tt", "1");
    transaction t;
    const std::string items = purge_history(t, what).encoded();
    apply(map, command_kind::transaction, {}, items);
    write_plain(map, "/t/a", "later");
    CHECK(map.watches().add("/t/a", start, {}, {}).error().code == errc::compacted);
    CHECK(map.watches().floor() == clean);
    CHECK(map.watches().take(running).changes.size() == 3);
  }
}

TEST_CASE("durable history: a revision that a restore has skipped has no state") {
  map_state map;
  commit_published(map, format_raise());
  const std::uint64_t first = write_noted(map, "/app/a", "1");
  const std::uint64_t between = write_noted(map, "/other", "1");
  write_noted(map, "/app/b", "1");
  const std::uint64_t backup = write_noted(map, "/app/a", "2");
  std::vector<std::uint64_t> skipped;
  for (const std::uint64_t start : {2 * least_restore_skip, 4 * least_restore_skip}) {
    skipped.insert(skipped.end(), {map.revision() + 1, start - 1});
    map.skip_to(log_index(start));
    write_noted(map, "/other", std::to_string(start));
  }
  write_noted(map, "/app/a", "3");
  for (const std::uint64_t lost : skipped) {
    CAPTURE(lost);
    const result<past_value> then = read_at(map, "/app/a", lost);
    CHECK((!then && names_in_error(then.error(), "restored")));
    for (const char* const what : {"/app/a", "/app/b", "/app/", "/"})
      CHECK_FALSE(revert_durably(map, what, lost));
  }
  CHECK(read_at(map, "/app/a", between)->entry.value() == "1");
  CHECK(read_at(map, "/app/a", 4 * least_restore_skip)->entry.value() == "2");
  CHECK(revert_durably(map, "/app/", first)->size() == 4);
  CHECK(revert_durably(map, "/app/", backup)->size() == 2);
  for (const change& c : whole_history(map, "/other")) CHECK(revert_durably(map, "/", c.revision()));
}

TEST_CASE("durable history: a directory is reverted only if all its keys are known") {
  map_state map;
  commit_published(map, format_raise());
  write_noted(map, "/app/changed", "1");
  write_noted(map, "/app/erased", "1");
  const std::uint64_t good = write_plain(map, "/app/unnoted", "1");
  write_noted(map, "/app/changed", "2");
  erase_noted(map, "/app/erased");
  write_plain(map, "/app/new", "1");
  write_plain(map, "/jobs/1", "1");
  erase(map, "/jobs/1");
  map.publish();
  CHECK(revert_durably(map, "/app/", good)->size() == 6);
  CHECK(revert_durably(map, "/apps/", good).error().code == errc::bad_option);
  CHECK(names_in_error(revert_durably(map, "/jobs/", good).error(), "without a kept version"));
  write_plain(map, "/app/unnoted", "2");
  const failure gap = revert_durably(map, "/app/", good).error();
  CHECK((names_in_error(gap, "/app/unnoted") && !names_in_error(gap, "/app/changed")));
  erase(map, "/app/unnoted");
  write_plain(map, "/app/unnoted", "3");
  CHECK(names_in_error(revert_durably(map, "/app/unnoted", good).error(), "/app/unnoted"));
}

TEST_CASE("before format 3, a key is reverted to the oldest value that the in-memory history lists") {
  map_state before, map({16, 4096, std::size_t{1} << 20});
  const std::uint64_t good = write_plain(before, "/a", "250ms");
  write_plain(before, "/other", "1");
  adopt(map, save(before));
  write_plain(map, "/a", "1ms");
  CHECK(whole_history(map, "/a").front().revision() == good);
  CHECK(read_at(map, "/a", good)->entry.value() == "250ms");
  CHECK(revert_durably(map, "/", good).error().code == errc::compacted);
  CHECK(revert_durably(before, "/a", good).error().code == errc::compacted);
  commit_published(map, *revert_durably(map, "/a", good));
  CHECK(value_of(map, "/a") == "250ms");
}

TEST_CASE("durable history: replicas keep the same bytes, and a revert is exact or refused") {
  const char* const keys[] = {"/a", "/a/b", "/a/b/c", "/a/d", "/ab", "/x/y"};
  const char* const targets[] = {"/a", "/a/b", "/x/y", "/a/", "/a/b/", "/x/", "/"};
  std::size_t reverted = 0, refused = 0;
  const std::uint64_t seeds = confman_test::from_environment("CONFMAN_HISTORY_SEEDS", 12);
  for (unsigned seed = 1; seed <= seeds; ++seed) {
    CAPTURE(seed);
    std::mt19937 random(seed);
    map_state map;
    auto other = std::make_unique<map_state>();  // It publishes in batches, and restarts.
    std::vector<std::vector<durable_model>> truth(1);
    for (int step = 0; step < 200; ++step) {
      const std::string key = keys[random() % 6];
      const auto what = random() % 100;
      transaction t = step == 5 ? format_raise() : transaction();
      if (random() % 12 >= seed % 4) t.note("alice", "");
      if (what < 75 || step < 5)
        t.put(key, std::string(what < 12 && seed % 3 == 0 ? what * 7000 : 1,
                               static_cast<char>('a' + random() % 4)));
      else if (what < 90)
        t.erase(key);
      else if (what < 96)
        put_system(t, system_key(key_tag::declared, key), what == 90 ? declared_secret : declared_plain);
      else if (what < 99)
        erase_system(t, system_key(key_tag::declared, key));
      else
        purge_history(t, key);
      commit_published(map, t);
      const std::string items = t.encoded();
      apply(*other, command_kind::transaction, {}, items);
      if (random() % 20 == 0) {
        other->publish();
        const blocks saved = save(*other);
        REQUIRE(saved == save(map));
        other = std::make_unique<map_state>();
        adopt(*other, saved);
      }
      std::vector<durable_model>& now = truth.emplace_back();
      for (const char* const target : targets) now.push_back(model_of_keys(map, target));
      if (step <= 5) continue;

      const std::size_t which = random() % 7;
      const std::uint64_t to =
          map.revision() - 1 - random() % std::min<std::uint64_t>(map.revision() - 1, 30);
      const result<transaction> back = revert_durably(map, targets[which], to);
      ++(back ? reverted : refused);
      if (!back) {
        CHECK((back.error().code == errc::compacted || truth[to][which].empty()));
        continue;
      }
      durable_model after = now[which];
      const std::string changes = back->encoded();
      transaction_item item;
      for (transaction_reader reader(changes); reader.next(item);) {
        if (item.kind == item_kind::put) after[std::string(item.key)] = item.value;
        if (item.kind == item_kind::erase) after.erase(std::string(item.key));
      }
      REQUIRE((after == truth[to][which]));
    }
    for (const char* const key : keys)
      for (const change& c : whole_history(map, key))
        if (value_is_kept(c)) CHECK(revert_durably(map, key, c.revision()));
    other->publish();
    other->skip_to(log_index(1 << 20));  // as a restore does
    for (const key_tag tag : {key_tag::history, key_tag::last_good})
      CHECK(system_hash(other->read(), tag) == system_hash(map.read(), tag));
  }
  CHECK(reverted > 500);
  CHECK(refused > 100);
}
