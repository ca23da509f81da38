// System keys: no public call sees or writes them, and internal code can.
#include <doctest/doctest.h>

#include <memory>
#include <ostream>
#include <random>
#include <string>
#include <vector>

#include "unit/map/system.hpp"

using namespace map_test;

namespace {

// Describes everything that the public calls tell about a map.
std::string public_view_of(const map_state& map, std::uint64_t earlier) {
  const map_snapshot now = map.snapshot();
  std::string text = std::to_string(now.size()) + " " + std::to_string(now.state_hash()) + " " +
                     std::to_string(now.approximate_bytes()) + " " + std::to_string(map.state_bytes());
  now.for_each_prefix("", [&](const record& r) { return text.append(r.key()).append(r.value()), true; });
  for (const char* const key : {"Ca", "Da", "Sa", "R1", "H", "P"}) {
    CHECK_FALSE(map.get(key));
    now.for_each_prefix(key, [&](const record& r) { return text.append(r.key()), true; });
  }
  if (const auto then = map.at(earlier)) text += std::to_string(then->state_hash());
  if (const auto differences = map.diff(earlier, now.revision()))
    for (const difference& d : *differences) text.append(d.key());
  return text;
}

std::string watched_keys_of(map_state& map, watch_id id) {
  std::string text;
  for (const change& c : map.watches().take(id).changes)
    text.append(c.key()).append(std::to_string(c.revision()));
  return text;
}

}  // namespace

TEST_CASE("system keys: every public call gives the same with and without them") {
  for (unsigned seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    std::mt19937 random(seed);
    const history_limits limits{8192, std::size_t{1} << 20, std::size_t{1} << 20};
    map_state with(limits), without(limits);
    const watch_id watch_with = *with.watches().add("", std::nullopt, {}, {}, true);
    const watch_id watch_without = *without.watches().add("", std::nullopt, {}, {}, true);
    for (int step = 0; step < 100; ++step) {
      const char* const keys[] = {"/a", "/a/b", "/a/c", "/ab", "/", "/z"};
      const std::string key = keys[random() % 6];
      transaction plain;
      plain.expect("/never", 0);
      if (random() % 2 == 0) plain.note("alice", "");
      if (random() % 4 == 0)
        plain.erase(key);
      else
        plain.put(key, std::to_string(random() % 5));
      transaction both = plain;
      const std::string system = system_key(static_cast<key_tag>("CDDRS"[random() % 5]), keys[random() % 6]);
      if (random() % 3 == 0)
        erase_system(both, system);
      else
        put_system(both, system, random() % 4 == 0 ? declared_secret : declared_plain);
      CHECK(commit_published(with, both) == commit_published(without, plain));
      if (step % 25 == 24) {
        adopt(with, save(with));
        adopt(without, save(without));
      }
      const std::uint64_t earlier = random() % with.revision();
      REQUIRE(public_view_of(with, earlier) == public_view_of(without, earlier));
      REQUIRE(watched_keys_of(with, watch_with) == watched_keys_of(without, watch_without));
    }
    CHECK(static_cast<bool>(system_root(with.read())));
    CHECK(with.read().replica_hash() != without.read().replica_hash());
    CHECK(written_format(without.read()) < system_keys_format);
  }
}

TEST_CASE("system keys: a watch that crosses a snapshot gets only plain keys") {
  map_state source, behind;
  write_plain(source, "/a", "1");
  write_system(source, "Sa", "2");
  const watch_id id = *behind.watches().add("", std::nullopt, {}, {}, true);
  auto loaded = load(save(source));
  REQUIRE(loaded);
  CHECK(loaded->size() == 1);
  behind.adopt(*std::move(loaded));
  CHECK(watched_keys_of(behind, id) == "/a1");
  REQUIRE(find_system(behind.read(), "Sa") != nullptr);
  CHECK(behind.read().replica_hash() == source.read().replica_hash());
}

TEST_CASE("system keys: no public call and no older format can write one") {
  transaction internal, users;
  put_system(internal, "Sa", "1");
  CHECK(users.put("Sa", "1").problem().code == errc::key_not_a_path);
  const std::string items = internal.encoded();
  CHECK(transaction::decoded(items).error().code == errc::bad_command);

  const command_view c = command(command_kind::transaction, {}, items);
  CHECK(format_of(c) == system_keys_format);
  CHECK(*decode(encode(c)) == c);
  CHECK(decode(encode(c), 2).error().code == errc::format_unsupported);
  std::string older(encode(c).view());
  older[0] = 2;
  CHECK(decode(shared_bytes::copy(older)).error().code == errc::bad_command);

  for (const std::string& key :
       {std::string("Ha"), numbered_key("Ha", 1), numbered_key("Pa", 1), std::string("Xa"),
        numbered_key("Sa", 1), std::string("Sa") + trial_mark, std::string(513, 'C')}) {
    transaction t;
    CHECK(put_system(t, key, "v").problem().code == errc::bad_option);
    std::string forged;
    append_item(forged, {item_kind::put, key, "v", 0});
    CHECK(wrong_transaction(forged, true) != nullptr);
  }
}

TEST_CASE("system keys: only a transaction that names one raises the format") {
  map_state map;
  CHECK_FALSE(has_had_writes(map.read()));
  transaction t;
  t.note("Alice", "an actor may look like a system key").put("/a", "1");
  const std::string items = t.encoded();
  CHECK(format_of(command(command_kind::transaction, {}, items)) == 2);
  commit_published(map, t);
  write_noted(map, "/a", "2");
  CHECK(has_had_writes(map.read()));
  CHECK(written_format(map.read()) < system_keys_format);
  CHECK(kept_versions(map.read(), "/a").empty());
  CHECK_FALSE(commit_published(map, format_raise()).code);
  CHECK(written_format(map.read()) == system_keys_format);
  CHECK_FALSE(static_cast<bool>(system_root(map.read())));
  state_loader old(2);
  CHECK(old.append(save(map).front()).code == errc::format_unsupported);
}

TEST_CASE("system keys: expectations, trials, the longest keys and uploads work") {
  map_state map;
  const std::string longest = "/" + std::string(max_key_bytes - 1, 'k');
  const std::uint64_t first = write_system(map, system_key(key_tag::candidate, longest), "rollout");
  write_system(map, trial_key(longest, 256), "trial");
  write_system(map, trial_key(longest, 1), "trial");
  std::vector<std::uint64_t> ids;
  scan_system(map.read(), system_key(key_tag::candidate, longest) + trial_mark + '\0', [&](const record& r) {
    CHECK(plain_key(r.key()) == longest);
    return ids.push_back(number_of_key(r.key())), true;
  });
  CHECK(ids == std::vector<std::uint64_t>{1, 256});
  transaction stale, current;
  expect_system(stale, system_key(key_tag::candidate, longest), 0).put("/a", "1");
  expect_system(current, system_key(key_tag::candidate, longest), first).put("/a", "2");
  CHECK(commit_published(map, stale).code == errc::compare_failed);
  CHECK_FALSE(commit_published(map, current).code);

  transaction large;
  const std::string items = put_system(large, "Clarge", std::string(max_piece_bytes + 100, 'c')).encoded();
  for (const std::string_view key : {transaction_upload_key, upload_key_of(items)}) {
    command_view piece = command(command_kind::upload_piece, key),
                 last = command(command_kind::transaction, key);
    piece.upload = last.upload = next_index(map);
    piece.total_bytes = items.size();
    for (; piece.offset < items.size(); piece.offset += max_piece_bytes) {
      piece.value = std::string_view(items).substr(static_cast<std::size_t>(piece.offset), max_piece_bytes);
      CHECK_FALSE(apply(map, piece).code);
    }
    CHECK((apply(map, last).code == errc::bad_command) == (key == transaction_upload_key));
  }
  map.publish();
  map_state copy;
  adopt(copy, save(map));
  CHECK(system_hash(copy.read(), key_tag::catalog) != 0);
  CHECK(save(copy) == save(map));
}

TEST_CASE("system keys: only the start of a rollout needs room in a full map") {
  const auto growth_of = [](const transaction& t) {
    const std::string items = t.encoded();
    return map_state::growth(command(command_kind::transaction, {}, items));
  };
  transaction start, stage, promotion;
  put_system(expect_system(start, "Sa", 0), "Sa", std::string(1000, 'v'));
  put_system(put_system(stage, "R1", "stage 2"), "Sa", std::string(1000, 'v'));
  put_system(erase_system(promotion, "Sa"), "R1", "done").put("/a", std::string(1000, 'v'));
  CHECK(growth_of(start) >= 1000);
  CHECK(growth_of(stage) == 0);
  CHECK(growth_of(promotion) == 0);
}

TEST_CASE("system keys: listeners are woken by their tags, and a reader's map follows the changes") {
  map_state map, reader;
  int woken = 0;
  auto subscription = map.system_changes().listen({key_tag::candidate}, [&] { ++woken; });
  declare_key(map, "/a");
  for (const char* const value : {"1", "2", "3", "4", "5", "6", "7"}) write_plain(map, "/a", value);
  CHECK(woken == 0);
  write_system(map, "Sa", "8");
  write_system(map, "Sother", "8");
  CHECK(woken == 2);

  for (const char* const prefix : {"Pa", "Sa"})
    scan_system(map.read(), prefix, [&](const record& r) {
      return reader.take({change_kind::put, r.at(), map_entry(r)}), true;
    });
  CHECK(reader.applied() == version{});
  reader.reach(map.applied());
  reader.publish();
  CHECK(kept_text(last_good(reader.read(), "/a")) == "6 5 4 3");
  CHECK(system_hash(reader.read(), key_tag::last_good) == system_hash(map.read(), key_tag::last_good));
  CHECK(find_system(reader.read(), "Sa") != nullptr);
  CHECK(find_system(reader.read(), "Sother") == nullptr);
  CHECK(reader.read().size() + reader.read().state_hash() + reader.read().replica_hash() == 0);
  CHECK(load(save(reader)));
  reader.take({change_kind::erase, {}, map_entry(*find_system(map.read(), "Sa"))});
  reader.publish();
  CHECK(find_system(reader.read(), "Sa") == nullptr);

  adopt(map, save(map));
  CHECK(woken == 3);
  subscription.reset();
  write_system(map, "Sa", "9");
  CHECK(woken == 3);
}

TEST_CASE("system keys: a snapshot keeps them alive, and all their memory is freed afterwards") {
  map_state map({0, 0, 0});
  declare_key(map, "/a");
  for (int i = 0; i < 50; ++i) write_plain(map, "/a", std::to_string(i));
  auto held = std::make_unique<map_snapshot>(map.snapshot());
  for (int i = 0; i < 50; ++i) write_plain(map, "/a", "later " + std::to_string(i));
  for (int i = 0; i < 3; ++i) adopt(map, save(map));
  for (int i = 0; i < 20; ++i) map.collect();
  CHECK(kept_text(last_good(*held, "/a")) == "48 47 46 45");
  held.reset();
  for (int i = 0; i < 20; ++i) map.collect();
  CHECK(map.memory().backlog == 0);
  CHECK(map.memory().live_records == 2 + max_kept_versions);
}
