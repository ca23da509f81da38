// Tests how a client derives a difference from all keys, and how events about watches are limited.
#include <doctest/doctest.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/client/watched_keys.hpp"
#include "confman/detail/watch/watch_events.hpp"

using namespace confman;
using namespace confman::detail;

namespace {

map_entry entry_written(const std::string& key, const std::string& value, std::uint64_t revision) {
  const version at{term_t(1), log_index(revision)};
  return map_entry::adopt(record::create(key, value, {revision, at, 1, 0, node_id(1)}, 1));
}

watch_batch all_keys_anew(detail::watched_keys& keys, const std::vector<map_entry>& all,
                          std::uint64_t through) {
  watch_batch batch;
  for (const map_entry& entry : all) batch.changes.push_back({change_kind::put, entry->at(), entry});
  batch.anew = batch.from_snapshot = true;
  batch.through = through;
  keys.follow(batch);
  CHECK_FALSE(batch.anew);
  return batch;
}

std::string changes_in_words(const watch_batch& batch) {
  std::string text;
  for (const change& c : batch.changes)
    text += (c.kind == change_kind::put ? "+" : "-") + std::string(c.key()) + "=" +
            std::string(c.entry.value()) + " ";
  return text;
}

}  // namespace

TEST_CASE("client: all keys anew become the difference from the keys that the watch knew") {
  detail::watched_keys keys(1 << 20);
  const map_entry same = entry_written("/b", "2", 2);
  keys.add_page({entry_written("/a", "1", 1), same, entry_written("/c", "3", 3)}, 3);
  keys.add_page({entry_written("/e", "4", 3)}, 3);
  watch_batch single;
  single.changes = {{change_kind::erase, {}, entry_written("/e", "4", 3)},
                    {change_kind::put, {}, entry_written("/f", "5", 5)}};
  single.through = 5;
  keys.follow(single);

  const std::vector<map_entry> now{same, entry_written("/c", "6", 6), entry_written("/d", "7", 7)};
  const watch_batch difference = all_keys_anew(keys, now, 9);
  REQUIRE(changes_in_words(difference) == "-/a=1 +/c=6 +/d=7 -/f=5 ");
  CHECK((difference.from_snapshot && difference.through == 9 && difference.changes[0].revision() == 9));
  CHECK(all_keys_anew(keys, now, 10).changes.empty());
  // A new cluster has written another value at the same revision.
  CHECK(changes_in_words(all_keys_anew(keys, {entry_written("/b", "new", 2)}, 2)) == "+/b=new -/c=6 -/d=7 ");
}

TEST_CASE("client: a large copy of watched keys drops its values, and then its keys") {
  detail::watched_keys keys(5000, 1000);
  const map_entry large = entry_written("/b", std::string(2000, 'v'), 2);
  keys.add_page({entry_written("/a", "1", 1), large}, 2);
  CHECK_FALSE(keys.keeps_values());
  CHECK(changes_in_words(all_keys_anew(keys, {large}, 3)) == "-/a= ");

  std::vector<map_entry> many;
  for (int i = 100; i < 200; ++i) many.push_back(entry_written("/k" + std::to_string(i), "", 4));
  CHECK(all_keys_anew(keys, many, 4).changes.size() == 101);
  const watch_batch last = all_keys_anew(keys, {}, 8);
  CHECK((last.error.code == errc::compacted && last.through == 4 && last.restart_at == 8));
}

TEST_CASE("client: an interrupted listing is complete once the watch has passed its last page") {
  detail::watched_keys keys(1 << 20);
  keys.add_page({entry_written("/a", "1", 1)}, 3);
  CHECK(keys.last_key() == "/a");
  keys.add_page({entry_written("/c", "2", 2)}, 6);
  SUBCASE("the gap comes before that") {
    keys.passed(5);
    CHECK(all_keys_anew(keys, {}, 9).error.code == errc::compacted);
  }
  SUBCASE("the gap comes after that") {
    keys.passed(6);
    CHECK(changes_in_words(all_keys_anew(keys, {}, 9)) == "-/a=1 -/c=2 ");
  }
}

TEST_CASE("an event escapes a watch's keys and names only a few") {
  const std::string name = detail::watch_name({.keys = {"/a\nb", "/c", "/d"}, .prefixes = {"/p/"}});
  CHECK(name == "the watch of " + detail::quoted("/p/") + ", " + detail::quoted("/a\nb") + ", " +
                    detail::quoted("/c") + " and 1 more");
  CHECK(name.find('\n') == std::string::npos);
}

TEST_CASE("events about watches are limited in each minute") {
  detail::event_quota quota;
  for (const int minute : {5, 6}) {
    const std::chrono::steady_clock::time_point now{std::chrono::minutes(minute)};
    std::string text;
    for (unsigned i = 0; i < detail::event_quota::per_minute; ++i) {
      CHECK(text.empty());
      CHECK(quota.admit(text, now));
    }
    CHECK(text.find("omitted") != std::string::npos);
    CHECK_FALSE(quota.admit(text, now + std::chrono::seconds(59)));
  }
}
