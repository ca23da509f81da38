// A new cluster from a backup, or from one survivor of a lost majority; every refusal changes nothing.
#include <doctest/doctest.h>

#include <algorithm>
#include <asio/use_future.hpp>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "confman/detail/storage/log_format.hpp"
#include "confman/detail/wire/crc32c.hpp"
#include "confman/lock.hpp"
#include "lib/check_failure.hpp"
#include "lib/in_child.hpp"
#include "net_harness.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;
using confman_test::check_failure;

namespace {

constexpr auto confirmed = lost_writes::i_know_that_acknowledged_writes_may_be_lost;

// A stopped cluster of three, a backup of it, and the options of new members.
struct with_backup {
  with_backup() {
    for (int i = 0; i < 50; ++i) c[1].put("/k/" + std::to_string(i), std::to_string(i));
    std::error_code error;
    session = c[1].open_session(std::chrono::hours(1), error);
    first = c[1].put("/once", "1", once{session, 1, 1}, error);
    c[1].read_barrier(linearizable, error);  // a backup has what its member has applied
    REQUIRE_FALSE(error);
    REQUIRE_FALSE(c[1].backup(file));
    c[1].put("/after", "the backup");
    for (int i = 0; i < 20; ++i) newest = c[2].put("/later/" + std::to_string(i), "x").at;
    REQUIRE(c.converge(2));
    hash = c[1].read().state_hash();
    c.stop_all();
    members = free_members(3);
  }
  [[nodiscard]] options of(std::uint64_t id) const {
    options o = quick_options(id, members, directory / ("new" + std::to_string(id)));
    o.cluster = "new";
    return o;
  }
  // Of the one who is left.
  [[nodiscard]] options alone() const {
    options o = of(1);
    o.members = {{1, members.at(1)}};
    return o;
  }
  started_cluster c{3};
  temporary_directory directory;
  std::string file = directory / "backup";
  std::map<std::uint64_t, std::string> members;
  std::uint64_t session = 0;
  write_result first;
  version newest;
  std::uint64_t hash = 0;
};

void spoil(const std::string& path, std::uint64_t at) {
  std::fstream f(path, std::ios::in | std::ios::out | std::ios::binary);
  f.seekg(static_cast<std::streamoff>(at));
  const char bad = static_cast<char>(f.get() ^ 0x40);
  f.seekp(static_cast<std::streamoff>(at));
  f.put(bad);
}

// Opens the log of member 1, or creates it.
std::unique_ptr<file_storage> open_log_of(const options& o, recovered_log& found) {
  log_options identity{identify_cluster(o), node_id(1), group_id(1), incarnation_id(1)};
  identity.segment_bytes = o.segment_bytes;
  return *storage_traits<file_storage>::open(o.directory, identity, found);
}

}  // namespace

TEST_CASE_FIXTURE(with_backup,
                  "a backup becomes a new cluster, with its sessions, and the old one is untouched") {
  const auto old = image_of(c.directory(1));
  std::vector<std::unique_ptr<config_map>> maps;
  for (std::uint64_t id = 1; id <= 3; ++id) REQUIRE_FALSE(restore(file, of(id)));
  for (std::uint64_t id = 1; id <= 3; ++id) {
    maps.push_back(std::make_unique<config_map>(of(id)));
    REQUIRE_FALSE(maps.back()->start());
  }
  CHECK(maps[0]->put("/new", "1").revision > first.revision);
  std::error_code error;
  for (auto& m : maps) {
    CHECK_FALSE(barrier_error(*m));
    CHECK(m->list("/k/").size() == 50);
    CHECK_FALSE(m->get("/after"));
    CHECK(m->get("/k/7")->value() == "7");
  }
  const write_result again = maps[2]->put("/once", "1", once{session, 1, 1}, error);
  CHECK_FALSE(error);
  CHECK(again.at == first.at);
  for (auto& m : maps) m->stop();
  for (auto& m : maps) CHECK_FALSE(m->wait());
  maps.clear();
  CHECK(image_of(c.directory(1)) == old);
  REQUIRE_FALSE(c.start_all());  // the old cluster lives
  CHECK(c[1].get("/after", linearizable, error)->value() == "the backup");
  maps.push_back(std::make_unique<config_map>(of(1)));  // and so does the new one, again
  maps.push_back(std::make_unique<config_map>(of(2)));
  for (auto& m : maps) REQUIRE_FALSE(m->start());
  CHECK(maps[0]->put("/newer", "1").revision > first.revision);
}

TEST_CASE_FIXTURE(with_backup, "a restore that can't be right is refused, and changes nothing") {
  const auto refused = [&](const std::string& from, const options& o, errc code, const std::string& says) {
    CAPTURE(says);
    const auto before = image_of(directory.path());
    const auto old = image_of(c.directory(1));
    check_failure(restore(from, o), code, says);
    CHECK(image_of(directory.path()) == before);
    CHECK(image_of(c.directory(1)) == old);
  };
  options o = of(1);
  o.cluster.clear();
  refused(file, o, errc::bad_option, "options.cluster");
  o = of(1);
  o.cluster = "test";
  refused(file, o, errc::bad_option, "Give the new cluster a different name");
  o = of(1);
  o.join = true;
  refused(file, o, errc::bad_option, "options.join");
  o = of(1);
  o.self = 9;
  refused(file, o, errc::bad_option, "options.self");
  o = of(1);
  o.directory = c.directory(1);
  refused(file, o, errc::directory_not_empty, c.directory(1));
  o.directory = file;
  refused(file, o, errc::directory_not_empty, file);
#if defined(_WIN32)
  for (const char* name : {"new ", "new.", "new /", "above.\\new"}) {
    o.directory = directory / name;
    refused(file, o, errc::bad_option, "ends in a space or a dot");
  }
  for (const char* fine : {".", "..\\a.b/./ c", "C:..", R"(\\.\C:\a\)"}) {
    o.directory = fine;
    CHECK(validate(o).what == "");
  }
#endif
  refused(directory / "nothing", of(1), errc::storage_failed, "nothing");
  const std::uint64_t size = std::filesystem::file_size(file);
  for (const std::uint64_t at : {std::uint64_t{0}, std::uint64_t{40}, size / 2, size - 3}) {
    const std::string bad = directory / ("bad" + std::to_string(at));
    std::filesystem::copy_file(file, bad);
    spoil(bad, at);
    refused(bad, of(1), errc::snapshot_damaged, bad);
  }
  const std::string cut = directory / "cut";
  std::filesystem::copy_file(file, cut);
  std::filesystem::resize_file(cut, size / 2);
  refused(cut, of(1), errc::snapshot_damaged, cut);
  std::ofstream(cut, std::ios::binary) << "\x1f\x8b\x08";
  refused(cut, of(1), errc::snapshot_damaged, "is compressed: unpack it first");
  std::ofstream(cut, std::ios::binary) << R"({"confman_dump":1,"directory":"/"})";
  refused(cut, of(1), errc::snapshot_damaged, "is a dump, not a backup");
  refused(c.directory(1), of(1), errc::storage_failed, "is not a regular file");
  CHECK_FALSE(restore(file, of(1)));
  refused(file, of(1), errc::directory_not_empty, "new1");
}

TEST_CASE_FIXTURE(with_backup, "a restore over the directory of a running map is refused") {
  REQUIRE_FALSE(c.start_all());
  options o = of(1);
  o.directory = c.directory(1);
  CHECK(restore(file, o).code == errc::directory_not_empty);
  CHECK(c[1].put("/still", "1").revision > 0);
}

TEST_CASE_FIXTURE(with_backup,
                  "one survivor becomes a new cluster that others join; the old members are refused") {
  const auto old = image_of(c.directory(2));
  options o = alone();
  std::vector<failure> told;
  o.on_event = [&](const failure& f) { told.push_back(f); };
  const result<recovery_report> made =
      recover_lost_majority(c.directory(2), o, confirmed, {.replaces = "test"});
  REQUIRE_MESSAGE(made, (made ? std::string() : made.error().what));
  CHECK(made->what.find("LOST") != std::string::npos);
  CHECK(made->keys == 50 + 1 + 1 + 20);
  CHECK(made->known_committed >= newest.index);  // noted when the member was stopped
  CHECK(made->known_committed <= made->last.index);
  CHECK(told.size() == 1);
  CHECK(image_of(c.directory(2)) == old);
  o.on_event = {};
  config_map map(o);
  REQUIRE_FALSE(map.start());
  std::error_code error;
  CHECK(map.get("/after", linearizable, error)->value() == "the backup");
  CHECK(map.list("/later/").size() == 20);
  CHECK(map.members().incoming.size() == 1);
  CHECK(map.put("/once", "1", once{session, 1, 1}, error).at == first.at);
  CHECK(map.put("/new", "1").revision > made->last.index.value() + (std::uint64_t{1} << 40));
  CHECK(image_of(o.directory).at("replaces") == "test");
  options second = of(2);
  second.join = true;
  config_map joined(second);
  REQUIRE_FALSE(joined.start());
  CHECK(eventually([&] { return joined.members().is_voter(node_id(2)); }));
  CHECK(joined.get("/later/3")->value() == "x");
  // An old member can't be started as one of the new cluster.
  options stale = of(3);
  stale.directory = c.directory(3);
  config_map refused(stale);
  CHECK(refused.start().code == errc::wrong_cluster);
  map.stop();
  CHECK_FALSE(map.wait());
}

TEST_CASE_FIXTURE(with_backup,
                  "a survivor with snapshot and log, and one with a snapshot alone, are recovered") {
  REQUIRE_FALSE(c.start_all());
  const std::uint64_t leader = c.leader();
  c[leader].put("/s", "1");
  REQUIRE(c.converge(leader));
  CHECK(c[1].take_snapshot());
  c.stop_all();
  const auto alone_with_snapshot = recover_lost_majority(c.directory(1), alone(), confirmed);
  REQUIRE(alone_with_snapshot);
  CHECK(alone_with_snapshot->keys == 50 + 1 + 1 + 20 + 1);
  config_map map(alone());
  REQUIRE_FALSE(map.start());
  std::error_code error;
  CHECK(map.get("/s", linearizable, error)->value() == "1");
}

TEST_CASE_FIXTURE(with_backup,
                  "a recovery that wasn't confirmed, or can't be right, is refused and changes nothing") {
  const auto refused = [&](const std::string& from, const options& o, lost_writes confirmation, errc code,
                           const std::string& says) {
    CAPTURE(says);
    const auto before = image_of(directory.path());
    const auto old = image_of(c.directory(1));
    const auto outcome = recover_lost_majority(from, o, confirmation);
    REQUIRE_FALSE(outcome);
    check_failure(outcome.error(), code, says);
    CHECK(image_of(directory.path()) == before);
    CHECK(image_of(c.directory(1)) == old);
  };
  const std::string survivor = c.directory(1);
  refused(survivor, alone(), lost_writes::must_not_happen, errc::bad_option, "LOST");
  refused(survivor, alone(), lost_writes::must_not_happen, errc::bad_option, "confirm with");
  options o = alone();
  o.cluster = "test";
  refused(survivor, o, confirmed, errc::bad_option, "Give the new cluster a different name");
  o.cluster.clear();
  refused(survivor, o, confirmed, errc::bad_option, "options.cluster");
  refused(survivor, of(1), confirmed, errc::bad_option, "options.members");
  o = alone();
  o.directory = survivor;
  refused(survivor, o, confirmed, errc::directory_not_empty, survivor);
  refused(directory / "nothing", alone(), confirmed, errc::bad_option, "not a confman data directory");
  std::filesystem::create_directories(alone().directory + ".recovery/x");
  refused(survivor, alone(), confirmed, errc::directory_not_empty, ".recovery");
  std::filesystem::remove_all(alone().directory + ".recovery");
  spoil(survivor + "/identity", 20);
  refused(survivor, alone(), confirmed, errc::log_damaged, "identity");
  spoil(survivor + "/identity", 20);
  const temporary_directory others;
  o.cluster = "old";
  o.directory = others / "empty";
  recovered_log nothing;
  (void)open_log_of(o, nothing);
  refused(o.directory, alone(), confirmed, errc::bad_option, "holds no data; nothing was changed");
#if !defined(_WIN32)
  std::filesystem::create_symlink("nowhere", o.directory + "/link");
  refused(o.directory, alone(), confirmed, errc::storage_failed, "can't copy '" + o.directory + "/link': No");
#endif
  std::string newer = image_of(o.directory).at("identity");
  log_format::put<std::uint32_t>(newer.data() + 8, 2);
  log_format::put(&newer[newer.size() - 4], crc32c(std::string_view(newer).substr(0, newer.size() - 4)));
  std::ofstream(o.directory + "/identity", std::ios::binary) << newer;
  refused(o.directory, alone(), confirmed, errc::format_unsupported, "reads version 1: recover with");
  o.directory = others / "restored";  // Its log begins after a snapshot.
  REQUIRE_FALSE(restore(file, o));
  run_once(o, [](config_map& map) { map.put("/a", "1"); });
  const std::string snapshot = o.directory + '/' + image_of(o.directory).lower_bound("snapshot-0")->first;
  spoil(snapshot, 0);
  refused(o.directory, alone(), confirmed, errc::snapshot_damaged, "at offset 0: it does not begin with");
  refused(o.directory, alone(), confirmed, errc::snapshot_damaged, "the snapshot in '" + o.directory + "'");
  std::filesystem::remove(snapshot);
  refused(o.directory, alone(), confirmed, errc::log_damaged, "there is no snapshot of the earlier entries");
  REQUIRE_FALSE(c.start(1));
  const auto running = recover_lost_majority(survivor, alone(), confirmed);
  REQUIRE_FALSE(running);
  CHECK(running.error().code == errc::directory_in_use);
  CHECK_FALSE(std::filesystem::exists(alone().directory));
}

TEST_CASE_FIXTURE(with_backup,
                  "a recovery replaces the copy of one that was killed, but not of a running one") {
  const std::string left = alone().directory + ".recovery";
  std::filesystem::create_directories(left + "/copy");
  std::ofstream(left + "/copy/identity") << "half";
  {
    native_file_system fs;
    const auto running = fs.lock(left + "/confman-recovery.lock");
    REQUIRE(running);
    CHECK(recover_lost_majority(c.directory(1), alone(), confirmed).error().code == errc::directory_in_use);
  }
  const auto made = recover_lost_majority(c.directory(1), alone(), confirmed);
  CHECK_MESSAGE(made, made.error().what);
  CHECK_FALSE(std::filesystem::exists(left));
}

TEST_CASE_FIXTURE(with_backup, "a recovery that fails removes only what it has created") {
  options o = alone();
  const std::string copy = o.directory + ".recovery/copy";
#if !defined(_WIN32)  // Windows cannot rename a directory that has open files.
  SUBCASE("reading fails after another program has used the new directory") {
    o.on_event = [&](const failure&) {  // The recovery reports the loss just before it reads its copy.
      std::filesystem::create_directories(o.directory);
      std::ofstream(o.directory + "/other") << "kept";
      std::filesystem::rename(copy, copy + ".moved");
    };
    CHECK(recover_lost_majority(c.directory(1), o, confirmed).error().code == errc::storage_failed);
    CHECK(std::filesystem::exists(o.directory + "/other"));
  }
#endif
  SUBCASE("the survivor is the copy of an interrupted recovery") {
    std::filesystem::create_directories(o.directory + ".recovery");
    std::ofstream(o.directory + ".recovery/confman-recovery.lock").close();
    std::filesystem::copy(c.directory(1), copy);
    const auto before = image_of(copy);
    CHECK(recover_lost_majority(copy, o, confirmed).error().code == errc::directory_in_use);
    CHECK(image_of(copy) == before);
  }
}

#if defined(__linux__)
TEST_CASE("recovery: the root of a drive is refused as the new directory") {
  const temporary_directory root;
  const options o = quick_options(1, {{1, free_address()}}, "/");
  constexpr int unprivileged = 2;
  const confman_test::ended child = confman_test::in_child([&]() -> int {
    if (::chroot(root.path().c_str()) != 0) return unprivileged;
    const failure f = recover_lost_majority("/old", o, confirmed).error();
    return f.code == errc::bad_option && f.what.find("choose a subdirectory") != std::string::npos ? 0 : 1;
  });
  if (child.status == unprivileged) {
    MESSAGE("skipped: only a privileged process may change its root directory");
    return;
  }
  CHECK(child.status == 0);
  CHECK(std::filesystem::is_empty(root.path()));
}
#endif

TEST_CASE("a survivor whose log is damaged is refused") {
  temporary_directory directory;
  options o = quick_options(1, {{1, free_address()}}, directory / "1");
  run_once(o, [](config_map& map) {
    for (int i = 0; i < 100; ++i) map.put("/k" + std::to_string(i), std::string(100, 'v'));
  });
  for (const auto& entry : std::filesystem::directory_iterator(directory / "1"))
    if (entry.path().filename().string().rfind("log-", 0) == 0) spoil(entry.path().string(), 3000);
  const auto old = image_of(directory / "1");
  options into = o;
  into.directory = directory / "2";
  into.cluster = "another";
  const auto outcome = recover_lost_majority(directory / "1", into, confirmed);
  REQUIRE_FALSE(outcome);
  CHECK(outcome.error().code == errc::log_damaged);
  CHECK(image_of(directory / "1") == old);
  CHECK_FALSE(std::filesystem::exists(directory / "2"));
  CHECK_FALSE(std::filesystem::exists(directory / "2.recovery"));
}

TEST_CASE("recovery: it applies only a log that continues the survivor's snapshot") {
  const temporary_directory directory;
  options o = quick_options(1, {{1, free_address()}}, directory / "leader");
  run_once(o, [](config_map& map) { map.put("/committed", "1"); });
  version installed;
  run_once(o, [&](config_map& map) {
    map.put("/committed", "2");
    installed = *map.take_snapshot();
  });
  const std::string snapshot = image_of(o.directory).lower_bound("snapshot-0")->first;
  // This member has crashed before it could drop the entries of an earlier term, which the snapshot replaces.
  o.directory = directory / "survivor";
  run_once(o, [](config_map& map) {
    for (int i = 0; i < 20; ++i) map.put("/replaced/" + std::to_string(i), "1");
  });
  std::filesystem::copy_file(directory / ("leader/" + snapshot), directory / ("survivor/" + snapshot));
  options into = o;
  into.cluster = "another";
  into.directory = directory / "first";
  const auto recovered = recover_lost_majority(o.directory, into, confirmed);
  REQUIRE_MESSAGE(recovered, recovered.error().what);
  CHECK(recovered->last == installed);
  CHECK(recovered->keys == 1);

  // The log now begins after the snapshot's end, as if a newer snapshot had been deleted.
  {
    recovered_log found;
    const auto log = open_log_of(o, found);
    write_batch batch;
    batch.reset = log_place{{installed.term, installed.index + 100}, found.end().hash};
    REQUIRE_FALSE(log->append(batch));
    REQUIRE_FALSE(log->sync());
  }
  into.directory = directory / "second";
  const failure why = recover_lost_majority(o.directory, into, confirmed).error();
  check_failure(why, errc::log_damaged, "does not match its snapshot");

  // This cluster has the same name and the same terms as the snapshot's, but other writes.
  o.directory = directory / "namesake";
  for (int run = 0; run < 2; ++run) run_once(o, [](config_map& map) { map.put("/other", "1"); });
  std::filesystem::copy_file(directory / ("leader/" + snapshot), directory / ("namesake/" + snapshot));
  CHECK(recover_lost_majority(o.directory, into, confirmed).error().code == errc::log_diverged);
  CHECK_FALSE(std::filesystem::exists(into.directory));
}

// What recovery doesn't understand it must not leave out: the writes behind it would be lost in silence.
TEST_CASE("a survivor that holds a command of a later format is refused, and says what to recover it with") {
  temporary_directory directory;
  options o = quick_options(1, {{1, free_address()}}, directory / "1");
  run_once(o, [](config_map& map) { map.put("/a", "1"); });
  {
    recovered_log found;
    const auto log = open_log_of(o, found);
    const entry& last = found.entries.back();
    entry later{last.term, last.index + 1, entry_type::command, last.payload, {}};
    std::string command(64, '\1');
    command[0] = '\x7f';  // the format
    later.payload = shared_bytes::copy(command);
    later.hash = extend_chain(last.hash, later.term, static_cast<std::uint8_t>(later.type), command);
    write_batch batch;
    batch.entries = {later};
    REQUIRE_FALSE(log->append(batch));
    REQUIRE_FALSE(log->sync());
  }
  options into = o;
  into.directory = directory / "2";
  into.cluster = "another";
  const auto outcome = recover_lost_majority(o.directory, into, confirmed);
  REQUIRE_FALSE(outcome);
  check_failure(outcome.error(), errc::format_unsupported, "newer confman");
  CHECK_FALSE(std::filesystem::exists(into.directory));
}

// Its id says nothing of a name that came later; its directory does.
TEST_CASE("the name that a cluster got later is refused for the one that is made of its survivor") {
  temporary_directory directory;
  options o = quick_options(1, {{1, free_address()}}, directory / "1");
  for (const char* name : {"", "billing"}) {
    o.cluster = name;
    run_once(o, [](config_map& map) { map.put("/a", "1"); });
  }
  options into = o;
  into.directory = directory / "2";
  const auto outcome = recover_lost_majority(o.directory, into, confirmed);
  REQUIRE_FALSE(outcome);
  CHECK(outcome.error().code == errc::bad_option);
  CHECK_FALSE(std::filesystem::exists(into.directory));
  into.cluster = "billing-2";
  CHECK(recover_lost_majority(o.directory, into, confirmed));
}

namespace {

// A cluster of one that has taken a lock, made a backup, and then changed "/w/a" and added "/w/junk".
struct with_lost_writes {
  with_lost_writes() {
    REQUIRE_FALSE(c[1].wait_until_ready(30s));
    fence = c[1].lock("/early").fence();
    kept = c[1].put("/w/a", "good").revision;
    REQUIRE_FALSE(c[1].backup(file));
    c[1].put("/w/a", "bad");
    stored = c[1].put("/w/junk", "x").revision;
    time = c[1].get("/w/junk")->timestamp();
    c.stop_all();
  }
  [[nodiscard]] options named(const std::string& name) const {
    options o = c.options_of(1);
    o.cluster = name;
    o.directory = directory / name;
    return o;
  }
  config_map& restored(const std::string& name, const restore_options& how = {}) {
    map.reset();
    REQUIRE(restore(file, named(name), how).what == "");
    map = std::make_unique<config_map>(named(name));
    REQUIRE_FALSE(start_until_ready(*map, 30s));
    return *map;
  }

  started_cluster c{1};
  temporary_directory directory;
  std::string file = directory / "backup";
  std::uint64_t fence = 0, kept = 0, stored = 0;
  std::int64_t time = 0;
  std::unique_ptr<config_map> map;
};

}  // namespace

TEST_CASE_FIXTURE(with_lost_writes, "a restore skips revisions, but no timestamps or fencing tokens") {
  config_map& next = restored("next", {.replaces = "test"});
  CHECK(image_of(directory / "next").at("replaces") == "test");
  CHECK(next.get("/w/a")->modify_revision() == kept);
  const std::uint64_t now = next.put("/other", "1").revision;
  CHECK(now > stored + (std::uint64_t{1} << 40));
  const auto hour = std::chrono::microseconds(1h).count();
  CHECK(next.get("/other")->timestamp() > next.get("/w/a")->timestamp());
  CHECK(next.get("/other")->timestamp() < time + hour);
  const std::uint64_t token = next.lock("/late").fence();
  CHECK(token > fence);
  CHECK(token < fence + static_cast<std::uint64_t>(hour));

  for (const std::uint64_t after : {kept, stored, now - 1000}) {
    const watch_batch batch = next.watch({.prefixes = {"/w/"}, .after = after}).next(asio::use_future).get();
    CHECK(batch.anew);
    CHECK(batch.changes.at(0).entry.value() == "good");
    std::promise<std::error_code> ended;
    watch_reader audit = next.watch({.keys = {"/w/a"}, .after = after, .every_change = true});
    audit.next([&](std::error_code code, const watch_batch&) { ended.set_value(code); });
    CHECK(ended.get_future().get() == errc::compacted);
  }
  next.put("/w/a", "new");  // The key's two revisions are now far apart.
  CHECK(next.get("/w/a")->create_revision() == kept);

  CHECK(restored("third", {.revisions_above = now}).put("/other", "1").revision >
        now + (std::uint64_t{1} << 40));
  CHECK_FALSE(image_of(directory / "third").contains("replaces"));
  CHECK(restored("fourth", {.keep_revisions = true}).put("/other", "1").revision < kept + 1000);
}

TEST_CASE_FIXTURE(with_lost_writes, "restore_options that contradict each other or a limit are refused") {
  const std::vector<restore_options> all{{.replaces = "next"},
                                         {.replaces = std::string(1025, 'n')},
                                         {.replaces = "test", .keep_revisions = true},
                                         {.keep_revisions = true, .revisions_above = 1},
                                         {.revisions_above = (std::uint64_t{1} << 52) - 1},
                                         {.revisions_above = ~std::uint64_t{0}}};
  for (const restore_options& how : all) {
    check_failure(restore(file, named("next"), how), errc::bad_option, "restore_options.");
    CHECK(recover_lost_majority(c.directory(1), named("next"), confirmed, how).error().code ==
          errc::bad_option);
    CHECK_FALSE(std::filesystem::exists(directory / "next"));
  }
}
