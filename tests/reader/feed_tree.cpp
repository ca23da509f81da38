// Which source a reader takes, and when it takes another.
#include "reader/feed_world.hpp"

namespace feed_test {
namespace {

source_options for_so_many(std::size_t fan_out, std::size_t max_readers = 1024) {
  source_options options;
  options.fan_out = fan_out;
  options.max_readers = max_readers;
  return options;
}

// They know each other, each has this fan-out, and "/a" is "1".
std::vector<process*> three_members(world& w, std::size_t fan_out) {
  std::vector<process*> all;
  for (const char* name : {"m1", "m2", "m3"}) all.push_back(&w.add_member(name, for_so_many(fan_out)));
  w.introduce(all);
  w.put("/a", "1");
  return all;
}

std::vector<process*> add_readers(world& w, int count, const core_options& options) {
  std::vector<process*> all;
  for (int i = 0; i < count; ++i) all.push_back(&w.add_reader("r" + std::to_string(i), options));
  return all;
}

bool all_have(const std::vector<process*>& readers, std::string_view value) {
  return std::all_of(readers.begin(), readers.end(),
                     [&](process* r) { return r->silent || r->value("/a") == value; });
}

TEST_CASE("a reader whose source falls silent goes on elsewhere within a second, from where it stood") {
  world w;
  const std::vector<process*> m{&w.add_member("m1"), &w.add_member("m2"), &w.add_member("m3"),
                                &w.add_member("m4")};
  w.put("/a", "1");
  process& r = w.add_reader("r", from({"m1", "m2", "m3", "m4"}));
  w.run(2s);
  const std::size_t dials = r.dials;
  const watch_id watch = *r.map().watches().add("/", std::nullopt, {}, {});
  process* const alive = r.source() == "m1" ? m[1] : m[0];
  for (process* other : m) other->silent = other != alive;
  w.put("/a", "2");
  w.put("/a", "3");
  CHECK(w.within(700ms, [&] { return r.value("/a") == "3"; }));
  CHECK(r.dials >= dials + 2);
  CHECK(r.map().watches().take(watch).changes.size() == 2);
  CHECK(r.told(reader_event::source_lost) == 1);
  CHECK(r.dialled.size() == 1);
}

TEST_CASE("a healthy source is kept, and nobody else is asked") {
  world w;
  w.add_member("m1");
  w.add_member("m2");
  w.put("/a", "1");
  process& r = w.add_reader("r", from({"m1", "m2"}));
  w.run(20s);
  CHECK(r.dials == 1);
  CHECK(r.events.size() == 1);
}

TEST_CASE("a reader learns that its source is far away, and waits longer still for a page") {
  world w;
  source_options small;
  small.page_bytes = 2048;
  process &m1 = w.add_member("m1", small), &m2 = w.add_member("m2", small);
  w.put("/a", "1");
  process& r = w.add_reader("r", from({"m1", "m2"}));
  w.run(1s);
  SUBCASE("far away") {
    for (; w.hop < 200ms; w.hop += 10ms) w.run(3s);
  }
  SUBCASE("a page") {
    w.put("/a", std::string(5000, 'x'));
    while (m1.largest_answer + m2.largest_answer < 2048) w.run(1ms);
    w.hop = 1s;
    w.run(3s);
  }
  CHECK(r.dials == 1);
}

TEST_CASE("sources that were overloaded recover, although all their readers look for another") {
  world w;
  const std::vector<process*> m{&w.add_member("m1"), &w.add_member("m2"), &w.add_member("m3")};
  w.put("/a", "1");
  const std::vector<process*> readers = add_readers(w, 60, from({"m1", "m2", "m3"}));
  w.run(2s);
  for (process* member : m) {
    member->request_cost = 2ms;
    member->connection_cost = 150ms;  // all readers at once take 9 s
    member->busy_until = w.now + 7s;
  }
  w.run(8s);
  const auto calm = [&] {
    return std::all_of(m.begin(), m.end(), [&](process* p) { return p->busy_until < w.now + 200ms; }) &&
           std::all_of(readers.begin(), readers.end(), [](process* r) { return r->age() < 1s; });
  };
  CHECK(!calm());
  REQUIRE(w.within(120s, calm));
  w.put("/a", "2");
  CHECK(w.within(1s, [&] { return all_have(readers, "2"); }));
}

TEST_CASE("a reader that starts asks the leader only by chance, and once") {
  world w;
  const std::vector<process*> m = three_members(w, 1);
  w.add_relay("x", from({"m2"}));
  w.add_relay("y", from({"m3"}));
  w.run(1s);
  const std::vector<process*> readers = add_readers(w, 60, from({"m1", "m2", "m3"}));
  REQUIRE(w.within(1s, [&] { return all_have(readers, "1"); }));
  CHECK(m[0]->connections < 30);
}

TEST_CASE("a reader that has lost its source asks two others at once, and insists") {
  world w;
  process& m1 = w.add_member("m1");
  w.put("/a", "1");
  process& r = w.add_reader("r", from({"m1", "m2", "m3"}));
  w.run(1s);
  w.add_member("m2", for_so_many(0));
  w.add_member("m3", for_so_many(0));
  const std::size_t dials = r.dials;
  w.kill(m1);
  w.run(w.hop);
  CHECK(r.dials == dials + 2);
  w.run(4 * w.hop);
  CHECK(!r.source().empty());
  CHECK(r.dials == dials + 2);
}

TEST_CASE("a reader moves while writes go on, and misses none") {
  world w;
  w.add_member("m1", for_so_many(0));
  w.put("/a", "first");
  process& r = w.add_reader("r", from({"m1", "m2"}));
  REQUIRE(w.within(1s, [&] { return r.source() == "m1"; }));
  w.add_member("m2");
  const watch_id watch = *r.map().watches().add("/", std::nullopt, {}, {});
  for (int i = 0; i < 2000; ++i) w.put("/a", std::to_string(i)), w.run(1ms);
  w.run(20ms);
  CHECK(r.source() == "m2");
  CHECK(r.told(reader_event::source_lost) == 0);
  CHECK(r.map().watches().take(watch).changes.size() == 2000);
}

TEST_CASE("a stale relay with a slow clock doesn't convince a reader that its history is lost") {
  world w;
  w.checks_ages = false;  // Ages allow for less drift.
  process &m1 = w.add_member("m1"), &m2 = w.add_member("m2");
  process& relay = w.add_relay("relay", from({"m1"}));
  relay.speed = 82;
  process& r = w.add_reader("r", from({"m2", "relay"}));
  r.cannot_reach = "relay";
  w.put("/a", "1");
  w.run(1s);
  w.kill(m1);
  w.put("/a", "2");
  w.run(20s);
  REQUIRE(r.value("/a") == "2");
  const watch_id watch = *r.map().watches().add("/", std::nullopt, {}, {}, true);
  r.cannot_reach.clear();
  w.kill(m2);
  w.run(20s);
  CHECK(relay.answers > 0);
  CHECK(r.told(reader_event::other_history) == 0);
  CHECK_FALSE(r.map().watches().take(watch).error);
}

TEST_CASE("the readers of a member that is cut off grow old, and the relay moves for all") {
  world w;
  process& m1 = w.add_member("m1");
  w.put("/a", "1");
  process& relay = w.add_relay("relay", from({"m1", "m2"}));
  w.run(50ms);
  process& r = w.add_reader("r", from({"relay"}));
  w.run(1s);
  m1.cut_off = true;
  w.put("/a", "2");
  SUBCASE("another member is there") {
    w.add_member("m2");
    CHECK(w.within(1500ms, [&] { return r.value("/a") == "2"; }));
    CHECK(relay.source() == "m2");
    CHECK(r.dials == 1);
  }
  SUBCASE("none is") {
    w.run(10s);
    CHECK(r.age() >= 10s);
    CHECK(r.source() == "relay");
    CHECK(r.told(reader_event::stale) == 1);
    CHECK(r.dials < 8);
    process& late = w.add_reader("late", from({"relay"}));
    w.run(400ms);
    CHECK(late.map().revision() == 0);
    CHECK(w.within(1500ms, [&] { return late.value("/a") == "1"; }));
    CHECK(late.age() >= 10s);
    m1.cut_off = false;
    CHECK(w.within(2s, [&] { return r.age() < 1s; }));
    CHECK(!r.core->status().problem);
  }
}

TEST_CASE("a reader never takes a source that is behind it, or lacks some of its keys") {
  world w;
  process& m1 = w.add_member("m1");
  w.put("/a/1", "1");
  process& r = w.add_reader("r", from({"m1", "m2", "narrow"}, "/a"));
  w.run(50ms);
  process& m2 = w.add_member("m2");
  w.add_relay("narrow", from({"m1"}, "/a/"));
  w.add_reader("of m2", from({"m2"}));
  w.run(50ms);
  m2.cut_off = true;
  w.put("/a/1", "2");
  w.run(50ms);
  w.kill(m1);
  for (int i = 0; i < 30; ++i) {
    w.run(100ms);
    REQUIRE(r.source().empty());
  }
  CHECK(r.told(reader_event::other_history) == 0);
  m2.cut_off = false;
  CHECK(w.within(6s, [&] { return r.source() == "m2"; }));
}

TEST_CASE("relays that have lost their member don't feed each other in a circle") {
  world w;
  process& m = w.add_member("m");
  w.put("/a", "1");
  process& top = w.add_relay("top", from({"m"}));
  w.run(50ms);
  process& below = w.add_relay("below", from({"top"}));
  w.run(3s);
  REQUIRE(below.source() == "top");
  m.silent = true;
  for (int i = 0; i < 100; ++i) {
    w.run(100ms);
    REQUIRE(top.source() != "below");
  }
  w.kill(m);
  w.add_member("m");
  w.put("/a", "2");
  CHECK(w.within(6s, [&] { return below.value("/a") == "2"; }));
}

TEST_CASE("a relay drops a source in whose path it finds itself") {
  struct listener : process {
    using process::process;
    void dial(link_id, const std::string&) override {}
    void close(link_id) override {}
    void ask(link_id source, feed_request&& what) override { link = source, last = std::move(what); }
    link_id link = 0;
    feed_request last;
  };
  world w;
  listener owner(w, "relay", 0s);
  core_options options = from({"other"});
  options.address = "relay";
  reader_core core(options, owner, 1);
  core.start(0s);
  feed_answer answer;
  answer.number = owner.last.number;
  answer.age_us = 0;
  answer.path = {77};
  core.on_answer(owner.link, answer, 1ms);
  REQUIRE(core.status().source == "other");
  answer.number = owner.last.number;
  answer.path = {owner.last.relay, 77};
  core.on_answer(owner.link, answer, 2ms);
  CHECK(core.status().source.empty());
}

TEST_CASE("without relays the followers feed all readers, and the leader only when it must") {
  world w;
  const std::vector<process*> m = three_members(w, 2);
  const std::vector<process*> readers = add_readers(w, 20, from({"m1"}));
  CHECK(w.within(1s, [&] { return all_have(readers, "1"); }));
  w.run(1s);
  CHECK(m[0]->member->readers() == 0);
  CHECK(m[0]->proofs == 0);
  m[1]->silent = m[2]->silent = true;
  w.put("/a", "2");
  CHECK(w.within(1s, [&] { return all_have(readers, "2"); }));
}

TEST_CASE("relays that come later take the readers over from a crowded member") {
  world w;
  process& m = w.add_member("m", for_so_many(3, 12));
  w.put("/a", "1");
  const std::vector<process*> readers = add_readers(w, 15, from({"m"}));
  w.run(2s);
  CHECK(m.member->readers() == 12);
  core_options options = from({"m"});
  options.relay = for_so_many(8);
  for (const char* address : {"x", "y", "z"}) w.add_relay(address, options);
  CHECK(w.within(10s, [&] { return m.member->readers() == 3 && all_have(readers, "1"); }));
  w.run(5s);
  for (process* r : readers) CHECK(r->core->status().depth == 2);
}

TEST_CASE("a deep relay climbs when there is a place above") {
  world w;
  w.add_member("m");
  w.put("/a", "1");
  std::vector<process*> chain;
  for (int i = 0; i < 5; ++i) {
    chain.push_back(&w.add_relay("relay" + std::to_string(i), from({i == 0 ? "m" : chain.back()->address})));
    w.run(20ms);
  }
  REQUIRE(chain.back()->core->status().depth == 5);
  w.run(15s);
  for (process* relay : chain) CHECK(relay->core->status().depth <= 2);
  CHECK(chain[0]->core->relays()->table().living().size() == 4);
}

TEST_CASE("a change reaches the readers of relays that die at that moment within a second") {
  world w;
  const std::vector<process*> m = three_members(w, 2);
  core_options options = from({"m1", "m2", "m3"});
  options.relay = for_so_many(8);
  std::vector<process*> relays;
  for (int i = 0; i < 12; ++i) relays.push_back(&w.add_relay("relay" + std::to_string(i), options));
  const std::vector<process*> readers = add_readers(w, 60, options);
  w.run(12s);
  CHECK(m[0]->member->readers() == 0);
  CHECK(m[1]->member->readers() + m[2]->member->readers() <= 5);
  for (const std::uint32_t depth : {1u, 2u})
    (*std::find_if(relays.begin(), relays.end(), [&](process* r) {
      return r->core->status().depth == depth && r->core->status().readers != 0;
    }))->silent = true;
  w.put("/a", "2");
  w.run(30ms);
  CHECK(!all_have(readers, "2"));
  CHECK(w.within(970ms, [&] { return all_have(readers, "2") && all_have(relays, "2"); }));
}

}  // namespace
}  // namespace feed_test
