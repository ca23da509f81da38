// Ordinary mistakes with settings, scopes, transactions, history, locks, elections and announcements.
#include "mistakes.hpp"

#include <cereal/cereal.hpp>
#include <future>
#include <optional>

#include "confman/lock.hpp"
#include "confman/scope.hpp"
#include "confman/setting.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

struct mistaken_limits {
  int rate = 3;
  std::chrono::seconds window{1};
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(rate), CEREAL_NVP(window));
  }
};

failure commit_of(config_map& map, const transaction& t) {
  return thrown_by([&] { map.commit(t); });
}

void stay_in_office(const term_of_office& office) {
  (void)office.wait_for(1h);
}

}  // namespace

// --- settings

TEST_CASE_FIXTURE(lone_member, "mistake: a duration is put under a setting's key as a bare number") {
  settings all;
  const setting<std::chrono::milliseconds> timeout{all, "/timeout", 250ms};
  REQUIRE_FALSE(map.attach(all, "/prod/"));
  map.put("/prod/timeout", std::to_string((500ms).count()));
  tells({"was rejected for '/prod/timeout'", "mistakes.cpp:", "uses its default", "the unit is missing",
         "such as 250ms"});
}

TEST_CASE("mistake: a setting gets a line with a blank at its end") {
  settings all;
  const setting<int> workers{all, "/workers", 4};
  CHECK_FALSE(all.set("/workers", "8 \n"));
  CHECK(*workers == 8);
}

TEST_CASE("mistake: a bool setting gets what std::to_string() makes of true") {
  settings all;
  const setting<bool> on{all, "/on", false};
  CHECK_FALSE(all.set("/on", std::to_string(1)));
  CHECK(*on);
}

TEST_CASE("mistake: a duration in a struct's document is a number") {
  settings all;
  const setting<mistaken_limits> quota{all, "/quota", {}};
  says(all.set("/quota", R"({"window": 5})"), errc::bad_value,
       {"'/quota'", "window: ", "a string in quotes"});
}

TEST_CASE("mistake: the least and the most of a setting are swapped") {
  settings all;
  const setting<int> workers{all, "/workers", 4, {.min = 16, .max = 1}};
  REQUIRE(all.problems().size() == 1);
  says(all.problems()[0],
       {"mistakes.cpp:", "'/workers'", "refused by the setting's own rules", "the minimum is 16"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: settings are attached to a directory without its last slash") {
  settings all;
  says(map.attach(all, "/prod"), errc::bad_option, {"attach()", "'/prod'", "end with '/'"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: a setting is written through a map that it doesn't follow") {
  settings attached, other;
  const setting<int> workers{other, "/workers", 4};
  REQUIRE_FALSE(map.attach(attached));
  says(thrown_by([&] { map.put(workers, 8); }), errc::bad_option,
       {"'/workers'", "attach() with its `settings`"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: a function that follows a setting writes to the map, and blocks") {
  settings all;
  const setting<int> workers{all, "/workers", 4};
  REQUIRE_FALSE(map.attach(all));
  const subscription follows = workers.follow([&](int n) {
    if (n != 4) map.put("/seen", "yes");
  });
  const std::uint64_t revision = map.put(workers, 8).revision;
  CHECK(revision != 0);
  tells({"callback for '/workers' threw", "mistakes.cpp:", "'/seen'", "use the async form"});
}

// --- scopes and watches

TEST_CASE_FIXTURE(lone_member, "mistake: a scope without its first slash is only read") {
  map.put("/prod/rate", "3");
  CHECK_FALSE(map.scope("prod").get("/rate"));
  tells({"scope('prod')", "never contain a key", "does not start with '/'"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: a scope within a scope is named as a relative path") {
  CHECK(map.scope("/prod").scope("billing").list("/").empty());
  tells({"scope('billing')", "does not start with '/'"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: a scope watches a relative path") {
  const watch_handle watch = map.scope("/prod").watch("billing/", [](const scoped_batch&) {});
  tells({"watch('billing/')", "never see a change", "does not start with '/'"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: a watch has a wildcard") {
  const watch_handle good = map.watch("", [](const change_batch&) {});
  const watch_handle one = map.watch("/billing/*", [](const change_batch&) {});
  tells({"watch('/billing/*')", "not a wildcard", "remove it"});
  const watch_reader other = map.watch(watch_options{.prefixes = {"/a/", "/b/*"}});
  tells({"watch('/b/*')", "not a wildcard"});
  CHECK(log.with("watch(").size() == 2);
}

TEST_CASE_FIXTURE(lone_member, "a mistake that is repeated doesn't fill the log") {
  for (int i = 0; i < 300; ++i) (void)map.watch("/billing/*", [](const change_batch&) {});
  tells({"further usage errors", "watch('/billing/*')"});
  std::promise<void> all_told;
  asio::post(map.get_executor(), [&] { all_told.set_value(); });
  all_told.get_future().wait();
  CHECK(log.with("watch(").size() == 100);
}

// --- transactions

TEST_CASE_FIXTURE(lone_member, "mistake: a transaction expects the map's revision instead of the key's") {
  map.put("/rate", "1");
  map.put("/other", "1");
  transaction t;
  t.expect("/rate", map.snapshot().revision()).put("/rate", "2");
  says(commit_of(map, t), errc::compare_failed, {"'/rate'", "its new revision"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: a loop of retries adds to one transaction") {
  transaction t;
  t.expect("/rate", map.put("/rate", "1").revision).put("/rate", "2");
  t.expect("/rate", map.put("/rate", "9").revision).put("/rate", "10");
  says(commit_of(map, t), errc::compare_failed,
       {"'/rate'", "also expects", "a new transaction for each retry"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: a transaction expects what it has just put") {
  transaction t;
  t.put("/rate", "1").expect_value("/rate", "1");
  says(commit_of(map, t), errc::compare_failed, {"'/rate'", "checked before any change"});
  transaction right;
  right.expect_value("/rate", "1").put("/rate", "2");
  CHECK(commit_of(map, right).what.ends_with("or doesn't exist"));
}

TEST_CASE_FIXTURE(lone_member, "mistake: the actor of a note comes from a variable that isn't set") {
  transaction t;
  t.note("", "ticket 4711").put("/rate", "1");
  says(commit_of(map, t), errc::bad_option, {"note('')", "the actor is empty", "specify who"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: a directory is erased that has an announcement in it") {
  REQUIRE_FALSE(map.announce("/services/a", "here"));
  REQUIRE(eventually([&] { return map.get("/services/a").has_value(); }));
  transaction t;
  t.erase_below("/services/");
  says(commit_of(map, t), errc::key_owned,
       {"announcement", "nothing was changed", "Only the lease's owner", "owner() is not 0"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: a transaction is committed after its lock was released") {
  transaction t;
  {
    const held_lock lock = map.lock("/locks/report");
    t.expect(lock).put("/report", "done");
  }
  REQUIRE(eventually([&] { return !map.holder("/locks/report"); }));
  says(commit_of(map, t), errc::compare_failed,
       {"the lock '/locks/report' was released", "acquire it again"});
}

// --- history

TEST_CASE("mistake: a result is used without a look at its error") {
  lone_member one([](options& o) { o.history_bytes = 0; });
  const std::uint64_t before = one.map.put("/rate", "1").revision;
  one.map.put("/rate", "2");
  says(thrown_by([&] { (void)one.map.at(before)->get("/rate"); }), errc::compacted,
       {"keeps no history", "options.history_bytes"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: a time stamp is taken for a revision") {
  map.put("/rate", "1");
  says(map.at(static_cast<std::uint64_t>(map.get("/rate")->timestamp())).error(), errc::revision_in_future,
       {"this member is at revision", "not a time"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: the history of a directory is asked for") {
  map.put("/billing/rate", "1");
  says(map.history("/billing/").error(), errc::bad_option, {"'/billing/'", "is a directory", "diff()"});
  map.put("/billing/", "such a key can exist");
  CHECK(map.history("/billing/")->size() == 1);
}

TEST_CASE_FIXTURE(lone_member, "mistake: revert() gets the revision of an update that has kept its key") {
  map.put("/billing/rate", "1");
  const write_result good = map.update("/billing/rate", [](auto) { return edit::keep(); });
  says(map.revert("/billing/", good.revision).error(), errc::bad_option,
       {"'/billing/'", "revision 0", "would erase every selected key", "Pass a real revision"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: revert() gets a misspelt directory") {
  const std::uint64_t good = map.put("/billing/rate", "1").revision;
  map.put("/new/rate", "1");
  map.erase("/billing/rate");
  says(map.revert("/biling/", good).error(), errc::bad_option,
       {"'/biling/'", "no such directory", "spelling"});
  CHECK(map.revert("/billing/", good)->size() == 2);
  CHECK(map.revert("/new/", good)->size() == 2);
}

TEST_CASE_FIXTURE(lone_member, "mistake: a revert is committed although nothing differs") {
  const std::uint64_t good = map.put("/billing/rate", "1").revision;
  says(commit_of(map, *map.revert("/billing/", good)), errc::bad_option, {"nothing differs", "size()"});
}

// --- locks

TEST_CASE_FIXTURE(lone_member, "mistake: a thread takes a lock that it has, and waits for ever") {
  held_lock outer;
  std::promise<void> taken;
  std::future<void> nested = std::async(std::launch::async, [&] {
    outer = map.lock("/locks/a", {.time_to_live = 1min});
    taken.set_value();
    (void)map.lock("/locks/a", {.time_to_live = shortest_life});
  });
  taken.get_future().wait();
  CHECK(log.comes("lock('/locks/a'): still waiting"));
  outer.release();  // as if the thread had passed it on
  nested.get();
  tells({"lock('/locks/a')", "this thread already holds the lock", "aren't recursive", "release it first"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: a thread takes a lock that it has, with a time to wait") {
  const held_lock outer = map.lock("/locks/a");
  says(thrown_by([&] { (void)map.lock("/locks/a", {.wait = 20ms}); }), errc::lock_taken,
       {"lock('/locks/a')", "this thread already holds the lock", "release it first"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: another thread has forgotten to release a lock") {
  const held_lock kept =
      std::async(std::launch::async, [&] { return map.lock("/locks/a", {.who = "importer"}); }).get();
  says(thrown_by([&] { (void)map.lock("/locks/a", {.wait = 20ms}); }), errc::lock_taken,
       {"lock('/locks/a')", "'importer' at node 1 holds it", "wait longer"});
}

TEST_CASE("mistake: a lock is asked for while only one of three members runs") {
  tcp_cluster cluster(3);
  REQUIRE_FALSE(cluster.start(1));
  says(thrown_by([&] { (void)cluster[1].lock("/locks/a", {.wait = 100ms}); }), errc::no_leader,
       {"lock('/locks/a')", "a majority of the voters must run"});
}

TEST_CASE("mistake: a cluster's first lock is asked for while a member is down") {
  tcp_cluster cluster(3, [](options& o) {
    o.first_election_by_majority = true;
    o.request_timeout = 1s;
    // The first call must end within two election timeouts after the election.
    o.election_timeout = std::max(o.election_timeout, 400ms);
  });
  REQUIRE_FALSE(cluster.start(1));
  REQUIRE_FALSE(cluster.start(2));
  config_map& map = cluster[cluster.leader()];
  failure why;
  // On a loaded machine the leader may change in between.
  CHECK(eventually([&] {
    return (why = thrown_by([&] { (void)map.lock("/locks/a", {.wait = 50ms}); })).code != errc::no_leader;
  }));
  says(why, errc::timed_out, {"lock('/locks/a')", "nobody holds the lock", "all members must be running"});
  says(thrown_by([&] { (void)map.lock("/locks/a", {.wait = 1min}); }), errc::format_unsupported,
       {"lock('/locks/a')", "all members must be running", "start the members that are down"});
}

TEST_CASE("mistake: a lock is asked for before start()") {
  const temporary_directory directory;
  config_map map(quick_options(1, loopback_members(1), directory / "1"));
  says(thrown_by([&] { (void)map.lock("/locks/a"); }), errc::stopped,
       {"lock('/locks/a')", "not running", "start()"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: a lock's time to live is given in seconds, as milliseconds") {
  says(thrown_by([&] { (void)map.lock("/locks/a", {.time_to_live = 30ms}); }), errc::bad_option,
       {"lock('/locks/a')", "time to live is 30 ms", "choose 1000"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: a lock's key is nearly as long as a key may be") {
  says(thrown_by([&] { (void)map.lock("/" + std::string(499, 'k')); }), errc::key_too_long,
       {"has 500 bytes", "shorten it to 478"});
  CHECK(map.lock("/" + std::string(477, 'k')));
}

TEST_CASE_FIXTURE(lone_member, "mistake: a watch's function blocks for a lock") {
  const watch_handle watch = map.watch("/jobs/", [&](const change_batch&) { (void)map.lock("/locks/a"); });
  map.put("/jobs/1", "new");
  tells({"lock('/locks/a')", "as in a callback", "async_lock()"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: still_held() gets a margin beyond the time to live") {
  const held_lock lock = map.lock("/locks/a");
  CHECK_FALSE(lock.still_held(1min));
  CHECK_FALSE(lock.still_held(1min));
  map.withdraw("behind the others");
  REQUIRE(log.comes("behind the others"));
  tells({"still_held() of '/locks/a'", "60000 ms", "time to live of 10000 ms", "use a smaller margin"});
  CHECK(log.with("still_held()").size() == 1);
}

TEST_CASE_FIXTURE(lone_member, "mistake: the holder of a lock is watched as a directory") {
  says(thrown_by([&] { (void)map.watch_holder("/jobs/nightly/", [](const std::optional<map_entry>&) {}); }),
       errc::bad_option, {"'/jobs/nightly/'", "ends in '/'", "remove the trailing slash"});
}

// --- elections

TEST_CASE_FIXTURE(lone_member, "mistake: an election gets the time between two runs as its time to live") {
  says(thrown_by([&] { const elected nightly(map, "/jobs/nightly", 24h, stay_in_office); }), errc::bad_option,
       {"elected('/jobs/nightly')", "time to live is 86400000 ms", "to 600000 ms"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: an election gets an empty function") {
  says(thrown_by([&] { const elected nightly(map, "/jobs/nightly", 10s, {}); }), errc::bad_option,
       {"elected('/jobs/nightly')", "`work` is empty", "pass the function"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: the work of an office never looks whether that has ended") {
  std::atomic<bool> began{false};
  {
    const elected nightly(map, "/jobs/nightly", shortest_life, [&](const term_of_office&) {
      began = true;
      (void)log.comes("has not returned");
    });
    REQUIRE(eventually([&] { return began.load(); }));
  }
  tells({"the destructor of a confman::elected object is blocked", "'/jobs/nightly'", "office.wait_for()"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: work that is done destroys its own election") {
  std::optional<elected> once_only;
  std::promise<void> made;
  auto runs = std::make_shared<int>(0);
  const std::weak_ptr<int> kept_by_work = runs;
  std::atomic<int> ran{0};
  once_only.emplace(map, "/jobs/once", 10s,
                    [&, runs = std::move(runs), there = made.get_future().share()](const term_of_office&) {
                      there.wait();
                      once_only.reset();
                      ran = ++*runs;
                    });
  made.set_value();
  REQUIRE(eventually([&] { return ran == 1 && kept_by_work.expired(); }));
  CHECK(map.lock("/jobs/once", {.wait = 30s}));  // it has given its office up
}

// --- announcements

TEST_CASE_FIXTURE(lone_member, "mistake: an announcement has no key, and nobody looks at what it returns") {
  map.announce("services/a", "10.0.0.7:8080");
  tells({"announce('services/a')", "does not start with '/'"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: an announcement carries a large document") {
  const failure why = map.announce("/services/a", std::string(200'000, 'v'));
  says(why, errc::value_too_large,
       {"announce('/services/a')", "200000 bytes", "put() the value under another key"});
  CHECK(why.what.find("max_value_bytes") == std::string::npos);  // raising that wouldn't help
}

TEST_CASE_FIXTURE(lone_member, "mistake: a key is put first, and then announced") {
  map.put("/services/a", "starting");
  CHECK_FALSE(map.announce("/services/a", "10.0.0.7:8080"));
  tells({"announce('/services/a')", "the key already exists", "erase it"});
}

TEST_CASE_FIXTURE(lone_member, "mistake: withdraw() gets the last part of the key") {
  map.withdraw("host-7");
  tells({"withdraw() had no effect", "'host-7' does not start with '/'"});
}
