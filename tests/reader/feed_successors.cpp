// A reader follows the declared successor of its cluster, and takes no other history.
#include <map>
#include <string>
#include <vector>

#include "reader/feed_world.hpp"
#include "reader/state_bytes.hpp"

namespace feed_test {
namespace {

const cluster_identity before_restore{"shop", cluster_id(1), timeline_id(11)};
const cluster_identity after_restore{"shop-2", cluster_id(2), timeline_id(22), "shop"};

using key_values = std::map<std::string, std::string>;

key_values keys_of(process& p) {
  key_values all;
  p.map().snapshot().for_each_prefix("",
                                     [&](const record& r) { return all.emplace(r.key(), r.value()), true; });
  return all;
}

// It keeps a copy of the keys, as a user's watch does.
struct watched_copy {
  explicit watched_copy(process& p)
      : of(p), id(*p.map().watches().add("/", std::nullopt, {}, {}, true)), keys(keys_of(p)) {}
  const key_values& current() {
    for (bool more = true; more;) {
      const change_batch batch = of.map().watches().take(id);
      CHECK_MESSAGE(!batch.error, batch.error.what);
      CHECK(batch.through >= std::exchange(through, batch.through));
      for (const change& c : batch.changes)
        if (c.kind == change_kind::put)
          keys[std::string(c.key())] = c.entry.value();
        else
          keys.erase(std::string(c.key()));
      more = batch.more;
    }
    return keys;
  }

  process& of;
  const watch_id id;
  key_values keys;
  std::uint64_t through = 0;
};

// The member "m" has a backup of revision 3, and three later writes.
struct disaster {
  disaster() : old(w.add_member("m", {}, {}, before_restore)) {
    w.checks_ages = false;
    for (const char* key : {"/changed", "/erased", "/kept"}) w.put(key, "backup");
    w.put("/changed", "lost");
    w.erase("/erased");
    w.put("/added", "lost");
  }
  // Ends the old cluster, and makes the log that of the backup.
  void lose_cluster() {
    w.kill(old);
    w.log.resize(3);
  }
  void skip_revisions(int count = 20) {
    while (count-- != 0) w.erase("/nothing");
  }
  process& restore(const cluster_identity& as = after_restore, const std::string& address = "m") {
    lose_cluster();
    skip_revisions();
    return w.add_member(address, {}, {}, as);
  }

  world w;
  process& old;
};

core_options named_shop(std::vector<std::string> sources) {
  core_options options = from(std::move(sources));
  options.cluster = "shop";
  options.save_every = 1s;
  return options;
}

TEST_CASE("successor: a reader follows it, and its watch gets the difference") {
  disaster d;
  core_options options = named_shop({"m"});
  SUBCASE("the options name the old cluster") {}
  SUBCASE("the options name no cluster") {
    options.cluster.clear();
  }
  process& r = d.w.add_reader("r", options);
  d.w.run(1s);
  watched_copy copy(r);
  CHECK(r.map().timeline() == before_restore.timeline);
  const watch_id with_options = *r.map().watches().add(watch_options{.prefixes = {"/"}}, {}, {});
  process& m = d.restore();
  REQUIRE(d.w.within(3s, [&] { return r.core->cluster() == after_restore; }));
  CHECK(keys_of(r) == keys_of(m));
  CHECK(copy.current() == keys_of(m));
  watch_batch diff;
  r.map().watches().take(with_options, 100, diff);
  CHECK(diff.changes.size() == 3);
  CHECK(diff.timeline == after_restore.timeline);
  d.w.put("/kept", "new");
  d.w.run(1s);
  CHECK(copy.current() == keys_of(m));
  CHECK(!r.core->status().problem);
  CHECK(r.told(reader_event::followed) == 1);
  CHECK(r.told(reader_event::other_history) == 0);
  CHECK(r.core->stop().value().cluster == after_restore);
}

TEST_CASE("successor: until its state has arrived, a reader keeps the old identity and refuses writes") {
  disaster d;
  process& r = d.w.add_reader("r", named_shop({"m"}));
  d.w.run(1s);
  d.lose_cluster();
  d.skip_revisions();
  d.w.put("/large", std::string(200'000, 'x'));
  process& m = d.w.add_member("m", {.page_bytes = 2048}, {}, after_restore);
  REQUIRE(d.w.within(3s, [&] { return m.answers > 10; }));
  CHECK(r.core->cluster() == before_restore);
  CHECK(r.core->status().problem.code == errc::wrong_cluster);
  CHECK(r.value("/changed") == "lost");
  d.w.kill(m);
  process& again = d.w.add_member("m", {}, {}, after_restore);
  CHECK(d.w.within(5s, [&] { return keys_of(r) == keys_of(again); }));
}

TEST_CASE("successor: a reader that starts after the restore follows it, with or without a saved state") {
  disaster d;
  std::optional<saved_state> saved;
  duration down = 0s;
  SUBCASE("it has no saved state") {}
  SUBCASE("it has a saved state") {
    saved = through_a_file({before_restore, "/", d.old.map().snapshot()});
  }
  SUBCASE("it has published a state that release 0.2.0 saved") {
    saved = through_a_file({{"shop", cluster_id(1)}, "/", d.old.map().snapshot()});
    down = 2s;
  }
  d.lose_cluster();
  process& r = d.w.add_reader("r", named_shop({"m"}), std::move(saved));
  d.w.run(down);
  d.skip_revisions();
  process& m = d.w.add_member("m", {}, {}, after_restore);
  REQUIRE(d.w.within(5s, [&] { return keys_of(r) == keys_of(m); }));
  CHECK(r.core->cluster() == after_restore);
  CHECK(r.told(reader_event::followed) == 1);
}

TEST_CASE("successor: a reader follows two restores, and then restarts with the first cluster's name") {
  disaster d;
  process& r = d.w.add_reader("r", named_shop({"m"}));
  d.w.run(1s);
  process& second = d.restore();
  REQUIRE(d.w.within(3s, [&] { return r.core->cluster() == after_restore; }));
  d.w.kill(second);
  d.w.put("/kept", "third");
  const cluster_identity last{"shop-3", cluster_id(3), timeline_id(33), "shop-2"};
  process& third = d.w.add_member("m", {}, {}, last);
  REQUIRE(d.w.within(3s, [&] { return r.core->cluster() == last; }));

  saved_state saved = through_a_file(r.core->stop().value());
  CHECK_FALSE(saved.matches("staging"));
  std::size_t starts_from_disk = 0;
  SUBCASE("the cluster runs") {}
  SUBCASE("the cluster is down") {
    d.w.kill(third);
    starts_from_disk = 1;
  }
  process& again = d.w.add_reader("again", named_shop({"m"}), std::move(saved));
  d.w.run(2s);
  CHECK(again.value("/kept") == "third");
  CHECK(again.told(reader_event::from_disk) == starts_from_disk);
}

TEST_CASE("successor: a reader follows no cluster that lacks the declaration or a configured address") {
  disaster d;
  process& other = d.w.add_member("learned", {}, {}, before_restore);
  d.w.introduce({&other, &d.old});
  process& r = d.w.add_reader("r", from({"m"}));
  d.w.run(1s);
  d.w.kill(other);
  SUBCASE("staging was restored from the backup") {
    d.restore({"staging", cluster_id(5), timeline_id(55)});
  }
  SUBCASE("the cluster replaces another one") {
    d.restore({"blog-2", cluster_id(5), timeline_id(55), "blog"});
  }
  SUBCASE("only a learned address declares it") {
    d.restore(after_restore, "learned");
  }
  d.w.run(20s);
  CHECK(r.value("/changed") == "lost");
  CHECK(r.core->cluster() == before_restore);
  CHECK(r.core->status().problem.code == errc::wrong_cluster);
  CHECK(r.told(reader_event::other_history) == 1);
}

TEST_CASE("successor: a reader that waits for a configured address says that it will follow by itself") {
  disaster d;
  process& other = d.w.add_member("learned", {}, {}, before_restore);
  d.w.introduce({&other, &d.old});
  process& r = d.w.add_reader("r", from({"m"}));
  d.w.run(1s);
  d.w.kill(other);
  d.restore(after_restore, "learned");
  REQUIRE(d.w.within(20s, [&] { return r.core->status().problem.code == errc::wrong_cluster; }));
  const std::string advice = r.core->status().problem.what;
  CHECK(advice.find("follows by itself") != std::string::npos);
  CHECK(advice.find("restart this process") == std::string::npos);
  d.w.add_member("m", {}, {}, after_restore);
  CHECK(d.w.within(20s, [&] { return r.core->cluster() == after_restore; }));
}

TEST_CASE("successor: a reader refuses one that reuses its revisions, and says what to do") {
  disaster d;
  process& r = d.w.add_reader("r", from({"m"}));
  d.w.run(1s);
  const key_values had = keys_of(r);
  const watch_id watch = *r.map().watches().add("/", std::nullopt, {}, {}, true);
  d.lose_cluster();
  SUBCASE("its revision is lower") {}
  SUBCASE("it has passed the reader, and has another value at the same revision") {
    d.w.put("/changed", "other");
    d.skip_revisions();
  }
  SUBCASE("it has passed the reader, and has another key at the same revision") {
    d.w.put("/changed", "lost");
    d.w.erase("/erased");
    d.w.put("/other", "new");
    d.skip_revisions();
  }
  process& m = d.w.add_member("m", {}, {}, after_restore);
  d.w.run(20s);
  CHECK(keys_of(r) == had);
  CHECK(r.map().watches().take(watch).error.code == errc::compacted);
  CHECK(r.core->cluster() == before_restore);
  CHECK(r.core->status().problem.code == errc::history_lost);
  CHECK(r.core->status().problem.what.find("restart this process") != std::string::npos);
  CHECK(r.told(reader_event::other_history) == 1);
  CHECK(m.delivered[delivery_kind::everything] <= 1);
}

// The reader has saved its state, and its next regular save is far away.
struct saved_before_disaster : disaster {
  explicit saved_before_disaster(const std::string& name = {}) : options(from({"m", "relay"})) {
    options.cluster = name;
    options.save_every = 1h;
    r = &w.add_reader("r", options);
    w.run(1s);
    r->core->on_saved({}, r->now());
  }
  // The reader crashes, and no source answers within the next run's start_timeout.
  process& restart_alone(process& member) {
    w.kill(member);
    w.kill(*r);
    process& again = w.add_reader("again", options, through_a_file(r->saves.back()));
    w.run(10s);
    return again;
  }

  core_options options;
  process* r = nullptr;
};

TEST_CASE("restart: a reader that was told to restart takes the new history, however late a source answers") {
  saved_before_disaster d;
  cluster_identity fresh{"shop", cluster_id(1), timeline_id(12)};
  SUBCASE("the cluster was wiped") {}
  SUBCASE("the cluster was wiped, and has no timeline") {
    fresh.timeline = {};
  }
  SUBCASE("the cluster was restored without a declaration") {
    fresh = {"shop-2", cluster_id(2), timeline_id(22)};
  }
  SUBCASE("the declared successor has a lower revision") {
    fresh = after_restore;
  }
  // This relay never learns of the new cluster, and keeps offering the old state.
  process& relay = d.w.add_relay("relay", from({"m"}));
  d.w.run(1s);
  relay.cannot_reach = "m";
  d.lose_cluster();
  process& first = d.w.add_member("m", {}, {}, fresh);
  REQUIRE(d.w.within(20s, [&] {
    return d.r->core->status().problem.what.find("restart this process") != std::string::npos;
  }));
  process& again = d.restart_alone(first);
  CHECK(again.map().revision() == 0);
  CHECK(again.told(reader_event::not_from_disk) == 1);
  process& m = d.w.add_member("m", {}, {}, fresh);
  CHECK(d.w.within(20s, [&] { return keys_of(again) == keys_of(m); }));
  CHECK(again.told(reader_event::other_history) == 0);
  CHECK_FALSE(again.saves.back().obsolete);
}

TEST_CASE("restart: a reader still starts from its saved state if that is not obsolete") {
  saved_before_disaster d("shop");
  d.w.kill(d.old);
  process* last = nullptr;
  SUBCASE("its options exclude the cluster that it has seen") {
    last = &d.w.add_member("m", {}, {}, {"staging", cluster_id(5), timeline_id(55)});
    d.w.run(10s);
  }
  SUBCASE("its own cluster has returned") {
    process& twin = d.w.add_member("m", {}, {}, {"shop", cluster_id(1), timeline_id(12)});
    d.w.run(10s);
    REQUIRE(d.r->saves.back().obsolete);
    d.r->core->on_saved({}, d.r->now());
    d.w.kill(twin);
    last = &d.w.add_member("m", {}, {}, before_restore);
    d.w.run(10s);
  }
  CHECK(d.r->told(reader_event::other_history) == 1);
  CHECK(d.restart_alone(*last).value("/changed") == "lost");
}

TEST_CASE("restart: a reader that cannot mark its saved state says to delete it") {
  saved_before_disaster d;
  d.restore({"shop", cluster_id(1), timeline_id(12)});
  d.w.run(10s);
  CHECK(d.r->core->status().problem.what.find("delete") == std::string::npos);
  d.r->core->on_saved(failure(errc::storage_failed), d.r->now());
  d.w.run(10s);
  CHECK(d.r->core->status().problem.what.find("delete the file reader.state") != std::string::npos);
}

TEST_CASE("timeline: a relay that is left from an old history does not end the watches of a newer reader") {
  disaster d;
  process& relay = d.w.add_relay("relay", from({"m"}));
  d.w.run(1s);
  process& m = d.restore({"shop", cluster_id(1), timeline_id(12)});
  d.w.run(10s);
  process& r = d.w.add_reader("r", from({"m", "relay"}));
  REQUIRE(d.w.within(5s, [&] { return r.source() == "m"; }));
  const watch_id watch = *r.map().watches().add("/", std::nullopt, {}, {});
  const std::size_t asked = relay.connections;
  d.w.kill(m);
  d.w.run(10s);
  CHECK(relay.connections > asked);
  CHECK(r.core->status().problem.code == errc::unreachable);
  CHECK(r.told(reader_event::other_history) == 0);
  CHECK_FALSE(r.map().watches().take(watch).error);
}

TEST_CASE("timeline: a reader refuses a source only if both timelines are known and differ") {
  disaster d;
  cluster_identity own = before_restore, theirs = before_restore;
  bool refuses = false;
  SUBCASE("the timelines differ") {
    theirs.timeline = timeline_id(12);
    refuses = true;
  }
  SUBCASE("the source's timeline is unknown") {
    theirs.timeline = {};
  }
  SUBCASE("the reader's timeline is unknown") {
    own.timeline = {};
  }
  d.w.kill(d.old);
  process& r = d.w.add_reader("r", named_shop({"m"}), through_a_file({own, "/", d.old.map().snapshot()}));
  d.w.run(1s);
  const watch_id watch = *r.map().watches().add("/", std::nullopt, {}, {}, true);
  // The keys agree up to the reader's revision, so only the timeline tells the two histories apart.
  d.w.put("/kept", "later");
  d.w.add_member("m", {}, {}, theirs);
  d.w.run(10s);
  CHECK(r.value("/kept") == (refuses ? "backup" : "later"));
  CHECK((r.core->status().problem.code == errc::history_lost) == refuses);
  CHECK(r.told(reader_event::other_history) == (refuses ? 1 : 0));
  CHECK((r.map().watches().take(watch).error.code == errc::compacted) == refuses);
  CHECK(r.map().timeline() == before_restore.timeline);
  CHECK(r.core->cluster() == before_restore);
}

TEST_CASE("timeline: one that a member learns late reaches a reader's file through a relay") {
  world w;
  process& m = w.add_member("m", {}, {}, {"shop-2", cluster_id(2)});
  w.put("/a", "1");
  w.add_relay("relay", from({"m"}));
  w.run(50ms);
  core_options options = from({"relay"});
  options.save_every = 1ms;
  process& r = w.add_reader("r", options);
  w.run(1s);
  r.core->on_saved({}, r.now());
  m.member->describe(false, {}, timeline_id(22), "shop");
  w.run(1s);
  CHECK(through_a_file(r.saves.back()).cluster == after_restore);
}

TEST_CASE("successor: a fleet follows through its relays") {
  for (int outage = 0; outage < 6; ++outage) {
    CAPTURE(outage);
    disaster d;
    core_options top = named_shop({"m"});
    top.relay.fan_out = 3;
    std::vector<process*> fleet{&d.w.add_relay("top", top)};
    top.sources = {"top"};
    for (int i = 0; i < 3; ++i) fleet.push_back(&d.w.add_relay("relay" + std::to_string(i), top));
    for (int i = 0; i < 8; ++i)
      fleet.push_back(
          &d.w.add_reader("r" + std::to_string(i), named_shop({"relay" + std::to_string(i % 3)})));
    d.w.run(5s);
    std::vector<watched_copy> copies;
    copies.reserve(fleet.size());
    for (process* p : fleet) copies.emplace_back(*p);
    d.lose_cluster();
    d.w.run(outage * outage * 700ms);
    d.skip_revisions();
    process& m = d.w.add_member("m", {.fan_out = 1}, {}, after_restore);
    const auto followed = [](process* p) { return p->core->cluster() == after_restore; };
    REQUIRE(d.w.within(60s, [&] { return std::all_of(fleet.begin(), fleet.end(), followed); }));
    d.w.put("/kept", "new");
    d.w.run(5s);
    for (watched_copy& copy : copies) {
      CHECK(copy.current() == keys_of(m));
      CHECK(!copy.of.core->status().problem);
    }
  }
}

TEST_CASE("successor: a reader does not follow on the word of a stale relay") {
  disaster d;
  const map_snapshot old_state = d.old.map().snapshot();
  process& m = d.restore();
  d.w.add_relay("relay", from({"m"}));
  d.w.run(1s);
  d.w.kill(m);
  d.w.run(5s);
  process& r = d.w.add_reader("r", named_shop({"relay"}), through_a_file({before_restore, "/", old_state}));
  d.w.run(10s);
  CHECK(r.core->cluster() == before_restore);
  CHECK(r.core->status().problem.code == errc::busy);
}

// A reader of release 0.2.0 names no cluster until it has a state, and trusts the name in the last page.
TEST_CASE("successor: a relay that follows ends the deliveries of the old state") {
  struct recording_relay : process {
    using process::process;
    void answer(link_id reader, feed_answer&& what) override { last[reader] = std::move(what); }
    void hang_up(link_id reader) override { dropped.push_back(reader); }
    void dial(link_id, const std::string&) override {}
    void close(link_id) override {}
    void ask(link_id source, feed_request&& what) override { asked_at = source, asked = std::move(what); }
    std::map<link_id, feed_answer> last;
    std::vector<link_id> dropped;
    link_id asked_at = 0;
    feed_request asked;
  };
  disaster d;
  d.w.put("/large", std::string(5000, 'x'));
  const map_snapshot old_state = d.old.map().snapshot();
  const map_snapshot new_state = d.restore().map().snapshot();
  recording_relay owner(d.w, "relay", 0s);
  core_options options = from({"m"});
  options.address = "relay";
  options.relay.page_bytes = 2048;
  reader_core relay(options, owner, 1);
  const auto feed = [&](const cluster_identity& cluster, const map_snapshot& state, instant now) {
    feed_answer a;
    a.number = owner.asked.number;
    a.cluster = cluster;
    a.revision = state.revision();
    a.age_us = 0;
    a.page = {delivery_kind::everything, 0, state.at(), state.state_hash(), 0, true, 0, {}};
    REQUIRE(page_writer(std::nullopt, state, "/").write(a.page.items, max_page_bytes));
    relay.on_answer(owner.asked_at, a, now);
  };
  relay.start(0s);
  feed(before_restore, old_state, 1ms);
  feed_request request;
  request.wait_ms = 200;
  relay.on_request(2, request, 1ms);
  REQUIRE((owner.last[2].page.kind == delivery_kind::everything && !owner.last[2].page.last));
  feed(after_restore, new_state, 2ms);  // This answer only tells the relay of the successor.
  relay.on_time(400ms);
  request.revision = old_state.revision();
  relay.on_request(1, request, 401ms);
  relay.on_request(1, request, 402ms);
  request.revision = 0;
  relay.on_request(4, request, 403ms);
  CHECK(owner.last[4].said == verdict::behind);

  feed(after_restore, new_state, 404ms);
  REQUIRE(relay.cluster() == after_restore);
  CHECK(relay.status().readers == 0);
  CHECK(owner.dropped == std::vector<link_id>{2});
  CHECK(owner.last[1].said == verdict::other_cluster);
  CHECK(owner.last[1].page.items.empty());
  request.cluster = {"shop", cluster_id(1)};
  relay.on_request(3, request, 405ms);
  CHECK(owner.last[3].said == verdict::other_cluster);
}

TEST_CASE("timeline: messages and files have the bytes of release 0.2.0 first") {
  const cluster_identity known_to_old{after_restore.name, after_restore.id};
  feed_request request;
  feed_answer answer;
  request.cluster = answer.cluster = known_to_old;
  const std::string old_request = encode(request), old_answer = encode(answer);
  request.cluster = answer.cluster = after_restore;
  const std::string appended("\x16\0\0\0\0\0\0\0\4\0\0\0shop\0\0\0\0", 20);
  CHECK(encode(request) == old_request + appended.substr(0, 8));
  CHECK(encode(answer) == old_answer + appended);
  CHECK(decode_request(encode(request) + "later")->cluster.timeline == after_restore.timeline);
  CHECK(decode_answer(old_answer + appended + "later")->cluster == after_restore);
  CHECK(decode_answer(old_answer)->cluster == known_to_old);
  CHECK(decode_answer(old_answer + appended.substr(0, 13)).error().code == errc::bad_frame);

  disaster d;
  const auto parsed = [](std::string_view bytes) { return state_of_bytes(bytes, "/"); };
  const saved_contacts contacts{"shop", {"a:1"}, {"b:1", "c:1"}};
  const std::string old_file = bytes_of_state({known_to_old, "/", d.old.map().snapshot()});
  const std::string file = bytes_of_state({after_restore, "/", d.old.map().snapshot(), contacts});
  CHECK(file.starts_with(old_file));
  CHECK(parsed(old_file)->cluster == known_to_old);
  CHECK(parsed(file)->cluster == after_restore);
  CHECK(parsed(file)->contacts == contacts);
  for (std::size_t i = old_file.size(); i < file.size(); ++i) {
    std::string flipped = file;
    flipped[i] ^= 1;
    CHECK(parsed(flipped).error().code == errc::snapshot_damaged);
    if (i != old_file.size()) CHECK(parsed(file.substr(0, i)).error().code == errc::snapshot_damaged);
  }
}

}  // namespace
}  // namespace feed_test
