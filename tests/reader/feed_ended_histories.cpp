// A reader's watches fail when another history has taken the place of its own, and only then.
#include <string>
#include <utility>

#include "confman/detail/watch/watch_events.hpp"
#include "reader/feed_world.hpp"

namespace feed_test {
namespace {

struct lost_shop {
  lost_shop() : old(w.add_member("m", {}, {}, own)) { w.put("/key", "1"); }

  const cluster_identity own{"shop", cluster_id(1), timeline_id(11)};
  world w;
  process& old;
};

// It watches again at once after each error, as settings do, and returns the number of errors.
int failed_watches(world& w, process& r, duration time) {
  watch_hub& hub = r.map().watches();
  int errors = 0;
  watch_id id = *hub.add(watch_options{.prefixes = {"/"}}, {}, {});
  (void)w.within(time, [&] {
    if (const failure why = hub.take(id).error) {
      CHECK((why.code == errc::compacted && why.what.find("restart this process") != std::string::npos));
      CHECK(confman::detail::watch_ended("the watch", why, 1).what.ends_with(why.what));
      ++errors;
      hub.remove(std::exchange(id, *hub.add(watch_options{.prefixes = {"/"}}, {}, {})));
    }
    return false;
  });
  hub.remove(id);
  return errors;
}

TEST_CASE("other history: present and later watches fail at intervals, until the own cluster returns") {
  lost_shop d;
  core_options options = from({"m"});
  cluster_identity fresh{"shop-2", cluster_id(2), timeline_id(22)};
  SUBCASE("the cluster was wiped") {
    fresh = {"shop", cluster_id(1), timeline_id(12)};
  }
  SUBCASE("the restore has no declaration") {}
  SUBCASE("the restore has no declaration, and the options exclude its name") {
    options.cluster = "shop";
  }
  process& r = d.w.add_reader("r", options);
  d.w.run(1s);
  d.w.kill(d.old);
  process& other = d.w.add_member("m", {}, {}, fresh);
  CHECK(failed_watches(d.w, r, 15s) >= 1);
  const int later = failed_watches(d.w, r, 20s);
  CHECK((later >= 9 && later <= 11));
  CHECK(r.told(reader_event::other_history) == 1);
  d.w.kill(other);
  d.w.add_member("m", {}, {}, d.own);
  REQUIRE(d.w.within(10s, [&] { return !r.core->status().problem; }));
  CHECK(failed_watches(d.w, r, 20s) == 0);
}

// A member refuses the hello of a reader that names another cluster, so the reader gets no answer.
TEST_CASE("other history: watches also fail if the other cluster refuses the connection") {
  lost_shop d;
  core_options options = from({"m"});
  options.cluster = "shop";
  process& r = d.w.add_reader("r", options);
  d.w.run(1s);
  d.w.kill(d.old);
  d.w.add_member("m").silent = true;
  const link_id old_link = r.dialled.rbegin()->first;
  REQUIRE(d.w.within(5s, [&] { return r.dialled.rbegin()->first != old_link; }));
  r.core->on_lost(r.dialled.rbegin()->first, failure(errc::wrong_cluster), r.now());
  CHECK(failed_watches(d.w, r, 15s) >= 1);
}

TEST_CASE("other history: watches survive an outage in which another cluster merely answers somewhere") {
  lost_shop d;
  process& second = d.w.add_member("learned", {}, {}, d.own);
  d.w.introduce({&second, &d.old});
  const cluster_identity staging{"staging", cluster_id(5), timeline_id(55)};
  process& r = d.w.add_reader("r", from({"m", "mistyped"}));
  d.w.run(2s);
  d.w.kill(second);
  d.w.kill(d.old);
  SUBCASE("it has a mistyped address") {
    d.w.add_member("mistyped", {}, {}, staging);
  }
  SUBCASE("it has taken over a learned address") {
    d.w.add_member("learned", {}, {}, staging);
  }
  SUBCASE("it is a successor that declares itself late") {
    d.w.put("/later", "2");
    process& m = d.w.add_member("m", {}, {}, {"shop-2", cluster_id(2)});
    CHECK(failed_watches(d.w, r, 3s) == 0);
    m.member->describe(false, {}, timeline_id(22), "shop");
  }
  CHECK(failed_watches(d.w, r, 30s) == 0);
  CHECK(r.told(reader_event::other_history) == 1);
}

}  // namespace
}  // namespace feed_test
