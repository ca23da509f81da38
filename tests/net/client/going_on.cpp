// What a client keeps, drops and tells when a call has to go on over another connection.
#include "net/client/shorthands.hpp"

#include <asio/use_future.hpp>

#include "confman/lock.hpp"

namespace confman::testing {
namespace {

// Keys below "/many/" that fill a dozen answers.
constexpr std::size_t bulky_keys = 60;
void put_bulky_keys(config_map& map) {
  transaction many;
  for (std::size_t i = 0; i < bulky_keys; ++i)
    many.put("/many/" + std::to_string(i), std::string(50'000, 'v'));
  map.commit(many);
}

TEST_CASE_FIXTURE(relayed_member, "client: a list whose connection breaks has no key twice") {
  client c(o);
  put_bulky_keys(cluster[1]);

  relay.cut_after(1 << 20);
  CHECK(c.list("/many/").size() == bulky_keys);
  CHECK(relay.has_cut());

  // Pages that the caller has can't be taken back.
  relay.cut_after(1 << 20);
  std::size_t told = 0;
  failure why;
  c.list_pages(
      {.prefix = "/many/"},
      [&](const listing& page) {
        told += page.entries.size();
        return true;
      },
      why);
  CHECK_ENDS(why, errc::unreachable);
  CHECK(told < bulky_keys);
}

TEST_CASE("client: writes in doubt stay in doubt, whatever their member says after its restart") {
  std::function<void(client_access&)> after_restart;
  served_cluster cluster(1, [&](options& o) {
    if (after_restart) after_restart(o.clients);
  });
  faulty_relay relay(cluster.address(1));
  collected<std::error_code> ends;
  client c(behind(relay));
  const std::uint64_t session = c.put("/first", "").revision - 1;  // the entry before the first write's
  relay.set(fault::lose_answers);
  for (const char* const key : {"/a", "/b"})
    c.async_put(key, "", [&](std::error_code code, const write_result&) { ends.add(code); });
  REQUIRE(eventually([&] { return cluster[1].get("/a") && cluster[1].get("/b"); }));
  relay.cut(fault::swallow);

  SUBCASE("the second is sent again when the first has shown that the session has ended") {
    cluster[1].async_close_session(session, asio::use_future).get();
    after_restart = [](client_access& access) { access.max_requests_per_connection = 1; };
  }
  SUBCASE("the client may not write any more") {
    after_restart = [](client_access& access) { access.plain = client_role{{"/"}}; };
  }
  REQUIRE_GOOD(cluster.stop(1));
  REQUIRE_GOOD(cluster.start_ready(1, 60s));
  relay.cut();
  for (const std::error_code code : once_reached(ends, 2)) CHECK(code == errc::outcome_unknown);
  for (const char* const key : {"/a", "/b"}) CHECK(c.get(key)->key_version() == 1);
}

TEST_CASE_FIXTURE(relayed_member,
                  "client: a refusal that the log gave is certain, also after a lost answer") {
  std::promise<std::error_code> ends;
  client c(o);
  const std::uint64_t revision = c.put("/k", "1").revision;
  relay.set(fault::lose_answers);
  c.async_compare_exchange("/k", 0, "2", [&](std::error_code code, auto&&) { ends.set_value(code); });
  REQUIRE(eventually([&] { return cluster[1].read().revision() > revision; }));
  relay.cut();
  CHECK(ends.get_future().get() == errc::compare_failed);
}

TEST_CASE_FIXTURE(member_and_client,
                  "client: what a watch or a lock has told counts as seen, so no later read goes behind it") {
  watch_reader reader = c.watch(watch_options{.keys = {"/k"}, .after = cluster[1].put("/k", "0").revision});
  const std::uint64_t changed = cluster[1].put("/k", "1").revision;
  CHECK(reader.next(asio::use_future).get().last == changed);
  CHECK(c.seen().index.value() >= changed);
  const client_lock lock = c.lock("/lock");
  CHECK(c.seen().index.value() >= cluster[1].holder("/lock")->create_revision());
}

TEST_CASE_FIXTURE(relayed_member,
                  "client: a watch tells of the write that follows it, although its first answer gets lost") {
  collected<std::uint64_t> told;
  client c(o);
  c.put("/other", "");  // so that the write needn't wait for a session
  relay.set(fault::lose_answers);
  const client_watch watch = c.watch("/k", [&](const change_batch& batch) { told.add(batch.first); });
  auto written = c.async_put("/k", "1", asio::use_future);
  REQUIRE(eventually([&] { return cluster[1].metrics().watches == 1; }));
  CHECK_FALSE(eventually([&] { return cluster[1].get("/k").has_value(); }, 200ms));
  relay.cut();
  const std::uint64_t revision = written.get().revision;
  CHECK(once_reached(told, 1)[0] == revision);
}

TEST_CASE_FIXTURE(relayed_member,
                  "client: a watch that nobody reads takes little memory, and loses nothing") {
  client c(o);
  watch_reader reader = c.watch(watch_options{.prefixes = {"/w/"}, .after = c.put("/other", "").revision});
  constexpr std::size_t changes = 30;
  for (std::size_t i = 0; i < changes; ++i) {
    cluster[1].put("/w/" + std::to_string(i), std::string(100'000, 'v'));
    (void)c.get("/other");  // time for the watch to ask for more
  }
  CHECK(relay.answered_bytes() < 1'000'000);
  relay.cut();
  for (std::size_t told = 0; told < changes;) {
    const watch_batch batch = reader.next(asio::use_future).get();
    for (const change& one : batch.changes) REQUIRE(one.key() == "/w/" + std::to_string(told++));
  }
}

TEST_CASE("client: a watch's difference comes whole over a broken connection, and has a bound") {
  served_cluster cluster(1, [](options& o) { o.watch_history_changes = 4; });
  faulty_relay relay(cluster.address(1));
  const watch_options since_empty{.prefixes = {"/many/"}, .after = cluster[1].put("/other", "").revision};
  put_bulky_keys(cluster[1]);
  for (int i = 0; i < 5; ++i) cluster[1].put("/other", "");
  client_options o = behind(relay);

  relay.cut_after(1 << 20);
  client roomy(o);
  CHECK(roomy.watch(since_empty).next(asio::use_future).get().changes.size() == bulky_keys);
  CHECK(relay.has_cut());

  o.max_result_bytes = 1 << 20;
  collected<failure> told;
  client narrow(o);
  const client_watch watch = narrow.watch(since_empty, [&](const watch_batch& b) { told.add(b.error); });
  CHECK_ENDS(once_reached(told, 1)[0], errc::value_too_large);
}

TEST_CASE_FIXTURE(relayed_member,
                  "client: a lock's lease counts from the question, however late the answer comes") {
  o.close_timeout = 1ms;
  client c(o);
  const client_lock mine = c.lock("/lock", {.time_to_live = 2s});
  relay.answer_after([] { std::this_thread::sleep_for(700ms); });
  const held_lock theirs = cluster[1].lock("/lock");
  CHECK_FALSE(mine.still_held());
}

}  // namespace
}  // namespace confman::testing
