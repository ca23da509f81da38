// The contents of a reader's map, and the age that it states.
#include "reader/feed_world.hpp"

namespace feed_test {
namespace {

bool mirrors(process& reader, process& member, std::string_view prefix = "/") {
  const map_snapshot has = reader.map().snapshot(), is = member.map().snapshot();
  return has.at() == is.at() && has.state_hash() == hash_below(is, prefix);
}

std::string taken(process& p, watch_id watch) {
  std::string all;
  for (bool more = true; more;) {
    const change_batch batch = p.map().watches().take(watch);
    for (const change& c : batch.changes)
      all += (c.kind == change_kind::put ? "+" : "-") + std::string(c.key()) + " ";
    if (batch.error) all += "ended";
    more = batch.more;
  }
  return all;
}

TEST_CASE("a reader gets the cluster's records as they are, and its watches each change") {
  world w;
  process& m = w.add_member("m");
  w.put("/a", "1");
  w.put("/b", "1");
  core_options options = from({"m"});
  options.history.replaced_bytes = 1 << 20;
  process& r = w.add_reader("r", options);
  w.run(20ms);
  REQUIRE(mirrors(r, m));
  CHECK(r.core->status().fresh_as_of.has_value());
  CHECK(r.core->status().depth == 1);
  CHECK(r.core->status().cluster.name == "test");

  const watch_id watch = *r.map().watches().add("/", std::nullopt, {}, {});
  transaction t;
  w.commit(t.note("alice", "why not").put("/a", "2").erase("/b"));
  w.put("/c", "1");
  w.erase("/c");
  w.run(20ms);
  CHECK(mirrors(r, m));
  const change_batch batch = r.map().watches().take(watch);
  REQUIRE(batch.changes.size() == 4);
  CHECK(batch.changes[0].entry.key_version() == 2);
  CHECK(batch.changes[0].entry.create_revision() == 1);
  CHECK(batch.changes[0].comment() == "why not");
  CHECK(batch.changes[1].actor() == "alice");
  CHECK(batch.changes[1].timestamp() == 1000);
  CHECK(batch.changes[1].entry.value() == "1");
  CHECK(batch.changes[3].revision() == 5);
  CHECK(r.map().at(4)->get("/c"));
}

TEST_CASE("a reader of a prefix has no other key, and its revision moves with the heartbeat") {
  world w;
  process& m = w.add_member("m");
  w.put("/a/1", "1");
  w.put("/b/1", "1");
  process& r = w.add_reader("r", from({"m"}, "/a/"));
  w.run(20ms);
  const std::size_t answers = m.answers;
  for (int i = 0; i < 10; ++i) w.put("/b/2", "x"), w.run(10ms);
  CHECK(m.answers == answers);
  w.run(150ms);
  CHECK(mirrors(r, m, "/a/"));
  w.erase("/a/1");
  w.put("/a/2", "2");
  w.run(20ms);
  CHECK(mirrors(r, m, "/a/"));
  CHECK(r.map().snapshot().size() == 1);
}

TEST_CASE("large states and values come in bounded pages, and are published whole") {
  world w;
  source_options small;
  small.page_bytes = 4096;
  process& m = w.add_member("m", small);
  for (int i = 0; i < 300; ++i) w.put("/k/" + std::to_string(i), std::string(100, 'v'));
  process& r = w.add_reader("r", from({"m"}));
  CHECK(w.within(1s, [&] { return r.map().snapshot().size() != 0; }));
  CHECK(r.map().snapshot().size() == 300);

  transaction t;
  w.commit(t.put("/large", std::string(100'000, 'x')).put("/with", "it"));
  CHECK(w.within(1s, [&] { return r.value("/large") != "(absent)"; }));
  CHECK(r.value("/with") == "it");
  CHECK(mirrors(r, m));
  CHECK(m.largest_answer < 4096 + 512);
}

TEST_CASE("a reader that the history has left behind gets a difference, however fast the writes are") {
  world w;
  source_options small;
  small.page_bytes = 2048;
  process& m = w.add_member("m", small, {.max_changes = 4});
  for (int i = 0; i < 200; ++i) w.put("/k/" + std::to_string(i), "v");
  process& r = w.add_reader("r", from({"m"}));
  for (int i = 0; i < 100; ++i) {
    w.put("/k/" + std::to_string(i % 7), std::to_string(i));
    if (i % 10 == 0) w.erase("/k/" + std::to_string(100 + i));
    w.run(1ms);
  }
  w.run(50ms);
  CHECK(mirrors(r, m));
  CHECK(m.delivered[delivery_kind::everything] == 1);
  CHECK(m.delivered[delivery_kind::difference] >= 1);
}

TEST_CASE("everything anew is a difference for the watches, also for those behind a relay") {
  world w;
  process& m1 = w.add_member("m1");
  for (const char* key : {"/a", "/b", "/c"}) w.put(key, "1");
  process& relay = w.add_relay("relay", from({"m1", "m2"}));
  w.run(50ms);
  process& r = w.add_reader("r", from({"relay"}));
  w.run(50ms);
  const watch_id watch = *r.map().watches().add("/", std::nullopt, {}, {}, true);
  const map_entry kept = *relay.map().get("/c");
  m1.silent = true;
  w.erase("/a");
  for (int i = 0; i < 3; ++i) w.put("/b", "2");
  process& m2 = w.add_member("m2", {}, {.max_changes = 1});
  w.run(1s);
  CHECK(mirrors(r, m2));
  CHECK(m2.delivered[delivery_kind::everything] == 1);
  CHECK(relay.delivered[delivery_kind::difference] == 1);
  CHECK(taken(r, watch) == "-/a +/b ");
  CHECK(&**relay.map().get("/c") == &*kept);
}

TEST_CASE("the age is a true bound, and a small one, down a chain of relays") {
  world w;  // checks the bound after each event
  w.add_member("m");
  w.put("/a", "0");
  w.add_relay("one", from({"m"}));
  w.run(50ms);
  w.add_relay("two", from({"one"}));
  w.run(50ms);
  process& r = w.add_reader("r", from({"two"}));
  w.run(50ms);
  REQUIRE(r.core->status().depth == 3);
  duration oldest{0};
  for (int i = 0; i < 200; ++i) {
    if (i % 3 == 0 && i < 100) w.put("/a", std::to_string(i));
    w.run(13ms);
    oldest = std::max(oldest, r.age());
  }
  CHECK(oldest < 900ms);
}

TEST_CASE("the age counts from before the proof, and from the first page of a slow delivery") {
  world w;  // checks the bound after each event
  w.hop = 40ms;
  w.proof = 150ms;
  source_options small;
  small.page_bytes = 2048;
  process& m = w.add_member("m", small);
  w.put("/large", std::string(20'000, 'x'));
  process& r = w.add_reader("r", from({"m"}));
  w.run(3s);
  for (int i = 0; i < 20; ++i) {
    // The member is told of this write only later, as a follower is.
    m.silent = true;
    w.put("/a", std::to_string(i));
    m.silent = false;
    w.run(130ms);
  }
  w.put("/large", std::string(20'000, 'y'));
  w.run(100ms);
  w.put("/a", "last");
  CHECK(w.within(2s, [&] { return r.value("/a") == "last"; }));
}

TEST_CASE("the age allows for clocks that run at different rates, and for any numbers") {
  // The source's clock is fast, and says that it held the request for longer than it did.
  CHECK(fresh_as_of(0s, 10s, 6'500'000, 0) <= 6400ms);
  // It is slow, and says that its state is younger than it is.
  CHECK(fresh_as_of(10s, 10s, 0, 6'300'000) <= 10s - 6400ms);
  CHECK(fresh_as_of(0s, 20s, 11'000'000, 0, extreme_rates) <= 9s);
  CHECK(fresh_as_of(20s, 20s, 0, 9'000'000, extreme_rates) <= 9s);
  CHECK(fresh_as_of(0s, 1s, ~0ull, 0) <= 1s);
  CHECK(fresh_as_of(0s, 1s, 0, ~0ull) < -24h);
}

TEST_CASE("a member proves its freshness once in a heartbeat for all readers, and never without any") {
  world w;
  process& m = w.add_member("m");
  w.put("/a", "1");
  w.run(2s);
  CHECK(m.proofs == 0);
  std::vector<process*> all;
  for (int i = 0; i < 20; ++i) all.push_back(&w.add_reader("r" + std::to_string(i), from({"m"}))), w.run(7ms);
  w.run(1850ms);
  CHECK(m.proofs == 10);
  for (process* r : all) r->core->stop();
  w.run(2s);
  CHECK(m.proofs == 10);
  CHECK(m.member->next_time() == instant::max());
}

TEST_CASE("a reader saves only what has changed, one state at a time, and tells of a bad disk once") {
  world w;
  w.add_member("m");
  w.put("/a/1", "1");
  core_options options = from({"m"}, "/a/");
  options.save_every = 1s;
  process& r = w.add_reader("r", options);
  w.run(50ms);
  w.put("/a/1", "2");
  w.run(2s);
  REQUIRE(r.saves.size() == 1);
  for (int i = 0; i < 2; ++i) {
    r.core->on_saved({errc::storage_failed, "full"}, r.now());
    w.run(1300ms);
  }
  CHECK(r.told(reader_event::save_failed) == 1);
  REQUIRE(r.saves.size() == 3);
  CHECK(r.saves.back().state.get("/a/1")->value() == "2");
  r.core->on_saved({}, r.now());
  w.put("/b", "1");
  w.run(2s);
  CHECK(r.saves.size() == 3);
  w.put("/a/1", "3");
  w.run(20ms);
  r.core->on_saved({}, r.now());
  w.put("/a/1", "4");
  w.run(20ms);
  CHECK(r.saves.size() == 4);
  CHECK(r.core->stop().value().state.get("/a/1")->value() == "4");
}

TEST_CASE("a reader starts from its saved state when nobody answers, and goes on from there") {
  world w;
  process& m = w.add_member("m");
  w.put("/a", "1");
  saved_state saved = through_a_file({{"test", {}}, "/", m.map().snapshot()});
  w.kill(m);
  w.put("/b", "1");
  process& r = w.add_reader("r", from({"m"}), std::move(saved));
  w.run(400ms);
  CHECK(r.map().revision() == 0);
  w.run(3s);
  CHECK(r.value("/a") == "1");
  CHECK(r.core->status().from_disk);
  CHECK(!r.core->fresh_as_of());
  CHECK(r.core->status().problem.code == errc::unreachable);
  CHECK(r.told(reader_event::from_disk) == 1);
  CHECK(r.told(reader_event::no_source) == 1);

  process& back = w.add_member("m");
  REQUIRE(w.within(4s, [&] { return mirrors(r, back); }));
  CHECK(!r.core->status().from_disk);
  CHECK(!r.core->status().problem);
  CHECK(back.delivered[delivery_kind::everything] == 0);
}

TEST_CASE("a reader keeps its state when the cluster is another, and takes the new one after a restart") {
  world w;
  process& old = w.add_member("m");
  for (int i = 0; i < 5; ++i) w.put("/a", "old");
  process& r = w.add_relay("r", from({"m"}));
  w.run(50ms);
  w.kill(old);
  w.checks_ages = false;
  w.log.clear();
  int writes = 1;
  history_limits history;
  cluster_identity cluster{"test", {}};
  errc expected = errc::history_lost;
  SUBCASE("founded anew, and behind") {}
  SUBCASE("founded anew, and as far") {
    writes = 5;
  }
  SUBCASE("founded anew, and further") {
    writes = 9;
  }
  SUBCASE("founded anew, and further than its history") {
    writes = 9, history.max_changes = 1;
  }
  SUBCASE("restored under another name") {
    cluster.name = "again", expected = errc::wrong_cluster;
  }
  for (int i = 0; i < writes; ++i) w.put(i < 5 ? "/a" : "/b", "new");
  process& m = w.add_member("m", {}, history, cluster);
  w.run(10s);
  CHECK(r.value("/a") == "old");
  CHECK(r.value("/b") == "(absent)");
  CHECK(r.age() > 10s);
  CHECK(r.told(reader_event::other_history) == 1);
  CHECK(r.core->status().problem.code == expected);
  CHECK(r.core->status().problem.what.find("restart this process") != std::string::npos);

  m.silent = true;
  process& newcomer = w.add_reader("newcomer", from({"r"}));
  w.run(3s);
  CHECK(newcomer.map().revision() == 0);
  w.kill(m);
  process& back = w.add_member("m", {}, history, cluster);

  process& again =
      w.add_reader("again", from({"m"}), through_a_file({{"test", {}}, "/", r.map().snapshot()}));
  w.run(1s);
  CHECK(mirrors(again, back));
  CHECK(again.told(reader_event::from_disk) == 0);
}

TEST_CASE("a reader that names its cluster takes neither another's source nor another's file") {
  world w;
  process& m = w.add_member("m", {}, {}, {"", {}});
  w.put("/a", "1");
  core_options options = from({"m"});
  options.cluster = "mine";
  process& r = w.add_reader("r", options, through_a_file({{"theirs", {}}, "/", m.map().snapshot()}));
  w.run(2s);
  CHECK(r.map().revision() == 0);
  CHECK(r.core->status().problem.code == errc::wrong_cluster);
}

TEST_CASE("a state beyond the reader's bound is refused with a remedy") {
  world w;
  w.add_member("m");
  w.put("/a", std::string(5000, 'x'));
  core_options options = from({"m"});
  options.max_state_bytes = 4000;
  process& r = w.add_reader("r", options);
  w.run(3s);
  CHECK(r.map().revision() == 0);
  CHECK(r.core->status().problem.code == errc::state_full);
  CHECK(r.dials == 1);
  w.run(20s);
  CHECK(r.dials == 1);
}

TEST_CASE("feed: max_state_bytes bounds the state, and not the changes that lead to it") {
  world w;
  w.add_member("m");
  w.put("/a", "1");
  core_options options = from({"m"});
  options.max_state_bytes = 4000;
  process& r = w.add_reader("r", options);
  w.run(1s);
  for (int i = 0; i < 30; ++i) w.put("/a", std::string(1000, 'x'));
  w.put("/a", "2");
  CHECK(w.within(1s, [&] { return r.value("/a") == "2"; }));

  for (int i = 0; i < 10; ++i) {
    w.put("/more/" + std::to_string(i), std::string(1000, 'x'));
    w.run(100ms);
  }
  CHECK(r.core->status().problem.code == errc::state_full);
  CHECK(r.map().read().size() <= 4);
  for (int i = 0; i < 10; ++i) w.erase("/more/" + std::to_string(i));
  CHECK(w.within(100s, [&] { return r.map().revision() == w.log.size(); }));
}

TEST_CASE("feed: readers that lag take turns when their lists of changes would fill the source") {
  world w;
  process& m = w.add_member("m", {.page_bytes = 2048, .max_kept_changes = 100});
  w.put("/a", "0");
  std::vector<process*> all;
  for (const char* name : {"r1", "r2", "r3"}) all.push_back(&w.add_reader(name, from({"m"})));
  w.run(1s);
  m.cut_off = true;
  for (int i = 0; i < 200; ++i) w.put("/a", std::string(100, 'x'));
  m.cut_off = false;
  w.catch_up(m);
  const auto done = [&] {
    return std::count_if(all.begin(), all.end(), [&](process* r) { return r->map().revision() == 201; });
  };
  REQUIRE(w.within(1s, [&] { return done() != 0; }));
  CHECK(done() == 1);
  CHECK(w.within(5s, [&] { return done() == 3; }));
}

TEST_CASE("feed: a relay names the members of today, however many there were") {
  source_list known_sources({"m0"}, 1);
  for (int i = 0; i < 12; ++i) known_sources.learn({"m" + std::to_string(i), "", 0, 0});
  CHECK(known_sources.members().front() == "m11");
}

}  // namespace
}  // namespace feed_test
