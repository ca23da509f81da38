// Every call of a client against members that work.
#include "net/client/shorthands.hpp"

#include <asio/use_future.hpp>

#include "confman/lock.hpp"

namespace confman::testing {
namespace {

std::string keys_of(const std::vector<map_entry>& entries) {
  std::string all;
  for (const map_entry& e : entries) all += std::string(e.key()) + " ";
  return all;
}

TEST_CASE("client: writes, transactions and reads answer as the map does") {
  served_cluster cluster;
  client c(patient({cluster.address(cluster.follower())}));
  failure why;
  std::error_code code;

  CHECK(!c.get("/a"));
  const write_result first = c.put("/a", "1");
  CHECK((!first.existed && c.seen() == first.at));
  const std::optional<map_entry> entry = c.get("/a");
  CHECK((value_of(entry) == "1" && entry->modify_revision() == first.revision && entry->timestamp() != 0));
  CHECK(value_of(cluster[1].get("/a", at_least(first.at), code)) == "1");
  CHECK(value_of(c.get("/a", local)) == "1");

  CHECK(c.compare_exchange("/a", 0, "2", why).previous_revision == first.revision);
  CHECK(why.code == errc::compare_failed);
  CHECK_HAS(why.what, "/a");
  CHECK(c.last_failure().what == why.what);
  CHECK_THROWS_AS(c.compare_erase("/a", 0), failure_exception);
  const write_result second = c.compare_exchange("/a", first.revision, std::string("\0\xff", 2), why);
  CHECK((!why && value_of(c.get("/a")) == std::string("\0\xff", 2)));
  CHECK(c.compare_erase("/a", second.revision).existed);
  CHECK(!c.erase("/a").existed);

  transaction t;
  t.expect("/t/x", 0).put("/t/x", "x").put("/t/y", "y").note("ann", "both");
  const commit_result done = c.commit(t);
  CHECK((c.get("/t/y")->modify_revision() == done.revision && c.get("/t/y")->actor() == "ann"));
  const commit_result again = c.commit(t, code);
  CHECK((code == errc::compare_failed && again.failed == 0u && again.failed_key == "/t/x"));
  CHECK_HAS(again.what, "exists already");
  transaction other;
  other.erase("/t/x");
  CHECK(c.commit(t.otherwise(other)).branch == 1);

  c.update("/n", one_more);
  c.async_update("/n", one_more, asio::use_future).get();
  const write_result kept = c.update("/n", [](auto) { return edit::keep(); });
  CHECK((value_of(c.get("/n")) == "2" && kept.existed && kept.revision == 0));
  c.update("/n", [](auto) { return edit::erase(); });
  CHECK(!c.get("/n"));

  c.put("a", "1", why);
  CHECK_ENDS(why, errc::key_not_a_path);
  c.commit(transaction(), why);
  CHECK_ENDS(why, errc::bad_option);
  CHECK_ENDS(c.history("").error(), errc::key_empty);
}

TEST_CASE("client: lists in parts, by levels and in pages of one revision") {
  served_cluster cluster(1);
  client_options o = patient({cluster.address(1)});
  client c(o);
  for (const char* key : {"/d/a", "/d/b/1", "/d/b/2", "/d/c", "/e"}) c.put(key, "value");
  const std::uint64_t then = c.seen().index.value();
  c.erase("/d/c");

  CHECK(keys_of(c.list("/d/")) == "/d/a /d/b/1 /d/b/2 ");
  CHECK(c.list("").size() == 4);
  const listing level = c.list({.prefix = "/d/", .keys_only = true, .one_level = true, .revision = then});
  CHECK(keys_of(level.entries) == "/d/a /d/c ");
  CHECK(level.directories == std::vector<std::string>{"/d/b/"});
  CHECK((level.value_bytes == std::vector<std::uint64_t>{5, 5} && level.at.index.value() == then));
  const listing part = c.list({.prefix = "/d/", .start_after = "/d/a", .limit = 1});
  CHECK((keys_of(part.entries) == "/d/b/1 " && part.truncated));

  transaction many;
  for (int i = 100; i < 160; ++i) many.put("/many/" + std::to_string(i), std::string(50'000, 'v'));
  c.commit(many);
  CHECK(c.list("/many/").size() == 60);
  std::size_t pages = 0, entries = 0;
  c.list_pages({.prefix = "/many/"}, [&](const listing& page) {
    if (++pages == 1) c.erase("/many/159");
    entries += page.entries.size();
    return true;
  });
  CHECK((pages > 1 && entries == 60));
  // More than a member keeps for one connection, ended early or all at once.
  for (int i = 0; i < 20; ++i) c.list_pages({.prefix = "/many/"}, [](const listing&) { return false; });
  std::vector<std::future<std::vector<map_entry>>> lists;
  for (int i = 0; i < 12; ++i) lists.push_back(c.async_list("/many/", asio::use_future));
  for (auto& each : lists) CHECK(each.get().size() == 59);

  o.max_result_bytes = 1 << 20;
  failure why;
  CHECK(client(o).list("/many/", why).empty());
  CHECK_ENDS(why, errc::value_too_large);
}

TEST_CASE_FIXTURE(member_and_client, "client: the past, and the way back to it") {
  const std::uint64_t good = c.put("/p/rate", "1").revision;
  c.put("/p/rate", "2");
  const std::uint64_t bad = c.put("/p/new", "x").revision;

  CHECK(value_of(c.get_at("/p/rate", good)) == "1");
  CHECK(!c.get_at("/p/new", good));
  failure why;
  CHECK(!c.get_at("/p/rate", bad + 1000, why));
  CHECK_ENDS(why, errc::revision_in_future);
  CHECK(*c.oldest_revision() <= good);
  const std::vector<change> past = *c.history("/p/rate");
  CHECK((past.size() == 2 && past.back().entry.value() == "2"));
  const std::vector<difference> differs = *c.diff(good, std::nullopt, "/p/");
  REQUIRE(differs.size() == 2);
  CHECK((!differs[0].before && differs[1].before.value() == "1" && differs[1].after.value() == "2"));
  CHECK(c.diff(good, good + 1)->size() == 1);

  c.commit(*c.revert("/p/", good));
  CHECK((value_of(c.get("/p/rate")) == "1" && !c.get("/p/new")));
  CHECK(c.revert("/p/", good)->size() == 0);
}

TEST_CASE_FIXTURE(member_and_client, "client: the past, a lock's holder and a status, without blocking") {
  const std::uint64_t good = c.put("/p/rate", "1").revision;
  c.put("/p/rate", "2");
  const client_lock held = c.lock("/locks/job");

  CHECK(value_of(c.async_get_at("/p/rate", good, asio::use_future).get()) == "1");
  CHECK(c.async_history("/p/rate", asio::use_future).get().size() == 2);
  CHECK(c.async_diff(good, std::nullopt, "/p/", asio::use_future).get().at(0).after.value() == "2");
  c.commit(c.async_revert("/p/", good, asio::use_future).get());
  CHECK(value_of(c.get("/p/rate")) == "1");
  CHECK(c.async_holder("/locks/job", asio::use_future).get());
  CHECK(c.async_status(1, asio::use_future).get().node.id == node_id(1));
}

TEST_CASE("client: large values, and thousands of writes at once") {
  served_cluster cluster(3, [](options& o) { o.max_value_bytes = 8 << 20; });
  client c(patient({cluster.address(cluster.follower())}));
  std::string large(5 << 20, 'x');
  for (std::size_t i = 0; i < large.size(); i += 4099) large[i] = static_cast<char>(i);

  auto stored = c.async_put("/large", large, asio::use_future);
  // More than a session may have without an answer.
  collected<std::error_code> ends;
  for (int i = 0; i < 1500; ++i)
    c.async_put("/small", "v", [&](std::error_code code, const write_result&) { ends.add(code); });
  stored.get();
  CHECK((value_of(c.get("/large")) == large));
  REQUIRE(ends.reaches(1500));
  CHECK(std::ranges::count(ends.all(), std::error_code()) == 1500);
  CHECK(c.get("/small")->key_version() == 1500);

  failure why;
  c.put("/large", std::string(9 << 20, 'y'), why);
  CHECK_ENDS(why, errc::value_too_large);
}

TEST_CASE("client: a watch tells of what follows it, by a function or when asked") {
  served_cluster cluster(1, [](options& o) { o.watch_history_changes = 8; });
  client c(patient({cluster.address(1)}));
  collected<watch_batch> told, failed;
  const std::uint64_t start = cluster[1].put("/w/old", "0").revision;

  client_watch handle = c.watch({.prefixes = {"/w/"}}, [&](const watch_batch& b) { told.add(b); });
  const write_result first = c.put("/w/old", "1");  // before the client has any connection
  REQUIRE(told.reaches(1));
  CHECK((told.all()[0].first == first.revision && told.all()[0].before.at(0).value() == "0"));
  CHECK(*handle.wait_until_begun() < first.revision);
  handle.cancel();
  CHECK(!handle);

  watch_reader reader = c.watch(watch_options{.keys = {"/w/old"}, .after = start});
  CHECK(reader.next(asio::use_future).get().changes.at(0).entry.value() == "1");
  auto next = reader.next(asio::use_future);
  CHECK_THROWS_AS(reader.next(asio::use_future).get(), std::system_error);  // one waits already
  c.erase("/w/old");
  CHECK(next.get().changes.at(0).kind == change_kind::erase);
  CHECK(told.size() == 1);

  // The single changes are forgotten, and the member sends the difference in several parts.
  transaction many;
  for (int i = 0; i < 700; ++i) many.put("/w/" + std::to_string(i), "v");
  const std::uint64_t last = c.commit(many).revision;
  for (int i = 0; i < 10; ++i) c.put("/elsewhere", "v");
  const watch_batch whole =
      c.watch(watch_options{.prefixes = {"/w/"}, .after = start}).next(asio::use_future).get();
  CHECK((whole.from_snapshot && whole.changes.size() == 701 && whole.before.size() == 701));
  CHECK(whole.through >= last);

  const client_watch too_old = c.watch("/w/", start, [&](const change_batch& b) { failed.add({b, {}}); });
  const client_watch no_path = c.watch("w", [](const change_batch&) {});
  CHECK_ENDS(once_reached(failed, 1)[0].error, errc::compacted);
  CHECK_ENDS(no_path.wait_until_begun().error(), errc::key_not_a_path);
}

TEST_CASE_FIXTURE(member_and_client, "client: locks share one queue with those of the map") {
  failure why;

  client_lock mine = c.lock("/lock", {.time_to_live = 2750ms, .who = "the client"});
  CHECK((mine.still_held() && value_of(c.holder("/lock")) == "the client"));
  transaction t;
  c.commit(t.expect(mine).put("/guarded", "1"));
  CHECK(!c.lock("/lock", {.wait = 0ms}, why));
  CHECK_ENDS(why, errc::lock_taken);
  auto theirs = cluster[1].async_lock("/lock", asio::use_future);
  CHECK(theirs.wait_for(3450ms) == std::future_status::timeout);
  CHECK(mine.still_held());  // so it was renewed

  const std::uint64_t fence = mine.fence();
  REQUIRE_GOOD(mine.release_and_wait());
  CHECK((!mine.still_held() && value_of(cluster[1].holder("/lock")) != "the client"));
  held_lock of_map = theirs.get();
  CHECK(of_map.fence() > fence);
  c.commit(t, why);
  CHECK_ENDS(why, errc::compare_failed);

  auto waits = c.async_lock("/lock", asio::use_future);
  const std::uint64_t second = of_map.fence();
  of_map.release();
  CHECK(waits.get().fence() > second);
  CHECK(eventually([&] { return !c.holder("/lock"); }));
  CHECK(!c.lock("/lock", {.time_to_live = 1ms}, why));
  CHECK_ENDS(why, errc::bad_option);
}

TEST_CASE("client: status of each member, and requests that find the leader") {
  served_cluster cluster(3, {}, 1);
  const std::uint64_t follower = cluster.follower();
  client c(patient({cluster.address(follower)}));

  for (std::uint64_t id = 1; id <= 3; ++id) {
    const result<member_status> by_id = c.status(id);
    REQUIRE_GOOD(by_id.error());
    CHECK((by_id->node.id == node_id(id) && by_id->address == cluster.address(id)));
    CHECK((by_id->cluster == "test" && by_id->ready && by_id->build == CONFMAN_VERSION_STRING));
  }
  CHECK(c.status(cluster.address(2))->node.id == node_id(2));
  CHECK(c.metrics(3)->running);
  CHECK_ENDS(c.status(9).error(), errc::not_a_member);
  CHECK_ENDS(c.status(cluster.address(4)).error(), errc::unreachable);
  CHECK_ENDS(c.status("no port").error(), errc::bad_address);

  const member newcomer{node_id(4), {}, cluster.address(4)};
  failure why;
  CHECK(eventually([&] {
    why = c.change_members({{member_change::action::add_learner, newcomer}});
    return why.code != errc::change_in_flight;
  }));
  REQUIRE_GOOD(why);
  CHECK(eventually([&] { return c.members()->contains(node_id(4)); }));
  CHECK_ENDS(c.change_members({{member_change::action::add_learner, newcomer}}), errc::already_a_member);
  CHECK(eventually([&] { return !c.transfer_leadership(follower); }, 60s));
  CHECK(eventually([&] { return c.status(follower)->node.role == role::leader; }));

  // Without the addresses of the others there is no way to them.
  const failure no_way = client(only_at({cluster.address(follower)})).status(follower % 3 + 1).error();
  CHECK_ENDS(no_way, errc::unreachable);
  CHECK_HAS(no_way.what, "client_options.addresses");
}

TEST_CASE_FIXTURE(relayed_member, "client: a backup is complete under its name, or absent") {
  client c(o);
  temporary_directory files;
  for (int i = 0; i < 20; ++i) c.put("/b/" + std::to_string(i), std::string(250'000, 'v'));
  CHECK(c.take_snapshot()->index >= c.get("/b/19")->at().index);

  // The connection breaks in the middle, and the copy begins anew.
  std::vector<std::pair<std::uint64_t, std::uint64_t>> steps;
  unsigned connections = 0;
  REQUIRE_GOOD(c.backup(files / "one", [&](std::uint64_t done, std::uint64_t total) {
    steps.emplace_back(done, total);
    if (steps.size() != 2) return;
    connections = relay.connections();
    relay.cut();
  }));
  CHECK((relay.connections() > connections && steps.back().first == steps.back().second));
  CHECK(std::filesystem::file_size(files / "one") == steps.back().second);
  c.async_backup(files / "two", asio::use_future).get();

  CHECK_ENDS(c.backup(files / "one"), errc::bad_option);
  CHECK_ENDS(c.backup(files / "missing/three"), errc::storage_failed);
  CHECK_THROWS_AS((void)c.backup(files / "three", [](auto, auto) { throw std::range_error("enough"); }),
                  std::range_error);
  CHECK_ENDS(c.backup(files / "three", [&](auto, auto) { relay.cut(fault::hang_up); }), errc::unreachable);
  CHECK(std::distance(std::filesystem::directory_iterator(files.path()), {}) == 2);
  CHECK(std::filesystem::file_size(files / "one") == steps.back().second);

  options anew = quick_options(1, {{1, free_address()}}, files / "restored");
  anew.cluster = "restored";
  REQUIRE_GOOD(restore(files / "one", anew));
  config_map restored(anew);
  REQUIRE_GOOD(restored.start());
  CHECK(eventually([&] { return restored.list("/b/").size() == 20; }));
}

}  // namespace
}  // namespace confman::testing
