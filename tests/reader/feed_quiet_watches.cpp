// A reader's watch that has missed nothing continues across a state from a source or from the file.
#include <string>

#include "reader/feed_world.hpp"

namespace feed_test {
namespace {

// The member remembers only two changes, so a reader that was away gets a state.
struct forgetful_source {
  forgetful_source() : m(w.add_member("m", {}, history_limits{2})) {
    w.checks_ages = false;
    w.put("/app/quiet/a", "1");
    w.put("/app/quiet/gone", "1");
    w.erase("/app/quiet/gone");
  }
  // A key under /app/brief/ comes and goes, and leaves no trace in the state.
  void write_elsewhere() {
    for (const char* key : {"/app/brief/a", "/secret/a"}) w.put(key, "1"), w.erase(key);
    for (int i = 0; i < 5; ++i) w.put("/app/busy", std::to_string(i));
  }

  world w;
  process& m;
};

result<watch_id> strict_watch(process& p, watch_options what, std::uint64_t after) {
  what.every_change = true;
  what.after = after;
  return p.map().watches().add(what, {}, {});
}

TEST_CASE("quiet watches: they continue on a reader that receives a difference or a full state") {
  forgetful_source s;
  process& relay = s.w.add_relay("relay", from({"m"}));
  s.w.run(1s);
  process* source = &s.m;
  delivery_kind expected = delivery_kind::difference;
  bool reconnects = false;
  SUBCASE("the reader keeps its connection") {}
  SUBCASE("the reader reconnects") {
    reconnects = true;
    expected = delivery_kind::everything;
  }
  SUBCASE("a relay passes the state on") {
    source = &relay;
  }
  process& r = s.w.add_reader("r", from({source->address}, "/app/"));
  s.w.run(1s);
  REQUIRE(r.source() == source->address);
  const watch_id quiet = *strict_watch(r, {.prefixes = {"/app/quiet/"}}, 3),
                 absent = *strict_watch(r, {.keys = {"/app/absent"}}, 3),
                 brief = *strict_watch(r, {.prefixes = {"/app/brief/"}}, 3);
  if (reconnects) s.w.kill(s.m);
  source->delivered.clear();
  s.m.cut_off = true;  // The member then applies all writes in one batch.
  s.write_elsewhere();
  s.m.cut_off = false;
  if (reconnects) source = &s.w.add_member("m", {}, history_limits{2});
  REQUIRE(s.w.within(5s, [&] { return r.value("/app/busy") == "4"; }));
  REQUIRE(source->delivered[expected] != 0);
  s.w.put("/app/quiet/b", "1");
  s.w.run(1s);
  const change_batch batch = r.map().watches().take(quiet);
  CHECK_FALSE(batch.error);
  CHECK(batch.changes.size() == 1);
  CHECK_FALSE(r.map().watches().take(absent).error);
  CHECK(r.map().watches().take(brief).error.code == errc::compacted);
  CHECK(r.map().watches().erasures().encode({}).find("/secret") == std::string::npos);
}

TEST_CASE("quiet watches: they resume on a restarted reader") {
  forgetful_source s;
  core_options options = from({"m"});
  options.save_every = 1h;
  process& r = s.w.add_reader("r", options);
  s.w.run(1s);
  s.write_elsewhere();
  s.w.run(1s);
  saved_state saved = through_a_file(r.core->stop().value());
  bool from_disk = false;
  SUBCASE("it gets the state from its source") {}
  SUBCASE("it loads its file") {
    s.w.kill(s.m);
    from_disk = true;
  }
  process& again = s.w.add_reader("again", options, std::move(saved));
  s.w.run(2s);
  REQUIRE(again.core->status().from_disk == from_disk);
  CHECK(strict_watch(again, {.prefixes = {"/app/quiet/"}}, 3));
  CHECK(strict_watch(again, {.keys = {"/app/absent"}}, 1));
  CHECK_FALSE(strict_watch(again, {.prefixes = {"/app/quiet/"}}, 2));
  CHECK_FALSE(strict_watch(again, {.prefixes = {"/app/brief/"}}, 3));
}

TEST_CASE("quiet watches: they end if a wiped cluster without a timeline lacks their keys") {
  forgetful_source s;
  process& r = s.w.add_reader("r", from({"m"}));
  s.w.run(1s);
  const watch_id quiet = *strict_watch(r, {.prefixes = {"/app/quiet/"}}, 3);
  s.w.kill(s.m);
  s.w.log.clear();
  for (int i = 0; i < 10; ++i) s.w.put("/other", "1");
  s.w.add_member("m", {}, history_limits{2});
  REQUIRE(s.w.within(5s, [&] { return r.value("/other") == "1"; }));
  CHECK(r.map().watches().take(quiet).error.code == errc::compacted);
}

}  // namespace
}  // namespace feed_test
