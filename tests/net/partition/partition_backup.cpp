// Backups, restores and offline recoveries of partitioned clusters, with real sockets and directories.
#include <asio/bind_cancellation_slot.hpp>
#include <asio/cancellation_signal.hpp>
#include <future>
#include <thread>

#include "confman/client.hpp"
#include "confman/lock.hpp"
#include "confman/reader.hpp"
#include "confman/restore.hpp"
#include "confman/setting.hpp"
#include "net/partition/hosts.hpp"

namespace confman::testing {
namespace {

constexpr lost_writes accepted_loss = lost_writes::i_know_that_acknowledged_writes_may_be_lost;

void name_successor(socket_hosts& hosts) {
  hosts.change = [](options& o) { o.cluster = "successor"; };
}

std::size_t files_beside(const std::string& path) {
  const std::filesystem::directory_iterator all(std::filesystem::path(path).parent_path());
  return static_cast<std::size_t>(std::distance(begin(all), end(all)));
}

}  // namespace

TEST_CASE("a partitioned backup under load restores into another shape, with config() and whole commits") {
  const temporary_directory files;
  founded_hosts old;
  transaction noted;
  old[1].config().commit(noted.put("/limit", "5").note("ann", "a limit"));
  const std::uint64_t fence = old[1].config().lock("/locks/a").fence();
  old[1].put("/plain", "before");
  old.destroy(3);
  std::atomic<bool> writing{true};
  std::atomic<int> acknowledged{0};
  std::thread writer([&] {
    for (int n = 1; writing; ++n) {
      transaction t;
      for (partition_id p = 0; p < 4; ++p) t.put(key_in(p), std::to_string(n));
      failure error;
      (void)old[1].commit(t, error);
      if (!error) acknowledged = n;
    }
  });
  CHECK(eventually([&] { return acknowledged > 3; }, 60s));
  const int least = acknowledged;
  const result<partitioned_backup_result> taken = old[2].backup(files / "backup");
  writing = false;
  writer.join();
  REQUIRE(text_of(taken.error()) == "");
  CHECK(taken->bytes == std::filesystem::file_size(files / "backup"));
  CHECK(old[2].backup(files / "backup").error().code == errc::bad_option);
  CHECK(files_beside(files / "backup") == 1);
  const partitioned_write_result lost = old[1].put("/plain", "after");
  const version_vector position = old[1].list("/", linearizable).versions;

  socket_hosts next(2, 1);
  next.how.partitions = 3;
  name_successor(next);
  CHECK(says(restore(files / "backup", next.options_of(1)).what, "restore(backup, options, partitioning)"));
  CHECK(says(restore(files / "none", next.options_of(1)).what, "check the backup's path"));
  CHECK(says(restore(files / "none", next.options_of(1), next.how).what, "check the backup's path"));
  CHECK(
      says(restore(files / "backup", next.options_of(1), next.how, {.keep_revisions = true}).what, "unset"));
  CHECK(says(restore(files / "backup", next.options_of(1), next.how, {.partitioned_prefixes = {"/"}}).what,
             "leave it empty"));
  for (const std::uint64_t id : {1u, 2u})
    REQUIRE(text_of(restore(files / "backup", next.options_of(id), next.how)) == "");
  CHECK(restore(files / "backup", next.options_of(1), next.how).code == errc::directory_not_empty);
  next.start_founders();
  partitioned_map& map = next[1];
  const std::string round = value_of(map.get(key_in(0), linearizable));
  CHECK(std::stoi(round) >= least);
  for (partition_id p = 1; p < 4; ++p) CHECK(value_of(map.get(key_in(p), linearizable)) == round);
  CHECK(map.list("/", linearizable).entries.size() == 5);
  CHECK(map.config().get("/limit").value().actor() == "ann");
  CHECK(map.config().lock("/locks/b").fence() > fence);
  CHECK(map.timeline() != old[1].timeline());
  failure stale;
  (void)map.compare_exchange("/plain", lost.revision, "x", stale);
  CHECK(stale.code == errc::compare_failed);

  const told with_timeline, without;
  const partitioned_watch refused = map.watch(
      {.prefixes = {"/"}, .after = position, .timeline = old[1].timeline()}, with_timeline.function());
  CHECK(with_timeline.ends_with(errc::compacted));
  version_vector fitting;
  for (partition_id p = 0; p < 3; ++p) fitting.raise(p, position.changes_of(p));
  const partitioned_watch resynced = map.watch("/", fitting, without.function());
  REQUIRE(without.reaches(5));
  CHECK(without.values().at("/plain") == std::vector<std::string>{"before"});
}

TEST_CASE("a partitioned backup that is cancelled, stopped or unwritable leaves no file") {
  const temporary_directory files;
  founded_hosts hosts(2, 1);
  CHECK(hosts[1].backup(files / "missing/backup").error().code == errc::storage_failed);
  hosts.destroy(2);  // No backup can finish now.
  for (const bool stops : {false, true}) {
    asio::cancellation_signal cancel;
    std::promise<std::error_code> ended;
    hosts[1].async_backup(
        files / "backup",
        asio::bind_cancellation_slot(
            cancel.slot(), [&](std::error_code e, const partitioned_backup_result&) { ended.set_value(e); }));
    REQUIRE(eventually([&] { return files_beside(files / "backup") == 1; }));
    stops ? hosts[1].stop() : cancel.emit(asio::cancellation_type::terminal);
    CHECK(ended.get_future().get() ==
          (stops ? make_error_code(errc::stopped) : make_error_code(asio::error::operation_aborted)));
    CHECK(files_beside(files / "backup") == 0);
  }
}

TEST_CASE("a config_map's backup becomes a partitioned cluster, which its clients and readers follow") {
  const temporary_directory files;
  socket_hosts hosts(1);
  options single = hosts.options_of(1);
  single.directory = files / "single";
  auto old = std::make_unique<config_map>(single);
  REQUIRE(text_of(start_until_ready(*old, 60s)) == "");
  old->put("/limit", "5");
  old->put("/users/ann", "admin");
  REQUIRE(text_of(old->backup(files / "backup")) == "");
  old->put("/limit", "lost");
  client remote({.addresses = {single.members.at(1)},
                 .cluster = single.cluster,
                 .request_timeout = 60s,
                 .config_space = true});
  reader copy({.addresses = {single.members.at(1)}, .cluster = single.cluster});
  REQUIRE(text_of(start_until_ready(copy, 60s)) == "");
  remote.put("/other", "lost");
  old.reset();

  CHECK(says(restore(files / "backup", hosts.options_of(1), hosts.how).what, "the same name"));
  hosts.change = [](options& o) {
    o.cluster = "successor";
    o.clients.plain = client_role::everything();
  };
  const restore_options how{.replaces = single.cluster, .partitioned_prefixes = {"/users/"}};
  REQUIRE(text_of(restore(files / "backup", hosts.options_of(1), hosts.how, how)) == "");
  hosts.start_founders();
  CHECK(value_of(hosts[1].get("/users/ann", linearizable)) == "admin");
  CHECK(value_of(hosts[1].config().get("/users/ann", linearizable)) == "(none)");
  CHECK(value_of(hosts[1].config().get("/limit", linearizable)) == "5");
  CHECK(
      eventually([&] { return copy.get("/limit").value().value() == "5" && !copy.get("/users/ann"); }, 60s));
  CHECK(put_succeeds_within(60s, remote, "/followed", "yes"));
}

TEST_CASE("config() keeps its settings, catalogs and history through a restore and an offline recovery") {
  const temporary_directory files;
  settings all;
  const setting<int> workers{all, "/shop/workers", 4, {.min = 1}};
  transaction invalid;
  invalid.put("/shop/workers", "0");
  socket_hosts old(1), next(1);
  options first = old.options_of(1);
  first.process.program = "shop";
  std::uint64_t good = 0;
  const auto configure = [&](any_config_map& config) {
    REQUIRE(text_of(config.attach(all)) == "");
    REQUIRE(text_of(start_until_ready(config, 60s)) == "");
    REQUIRE(eventually([&] { return config.check(invalid).code == errc::bad_value; }, 60s));
    good = config.put(workers, 5).revision;
    config.put(workers, 6);
  };
  name_successor(next);
  const options o = next.options_of(1);
  SUBCASE("the backup of a config_map") {
    config_map single(first);
    configure(single);
    REQUIRE(text_of(single.backup(files / "backup")) == "");
    CHECK(says(restore(files / "backup", o, next.how, {.partitioned_prefixes = {"/shop/"}}).what, "setting"));
    REQUIRE(text_of(restore(files / "backup", o, next.how, {.partitioned_prefixes = {"/users/"}})) == "");
  }
  SUBCASE("the backup of a partitioned cluster") {
    partitioned_map host(first, old.how);
    configure(host.config());
    REQUIRE(text_of(host.backup(files / "backup").error()) == "");
    REQUIRE(text_of(restore(files / "backup", o, next.how)) == "");
  }
  SUBCASE("a host that has every partition") {
    {
      partitioned_map host(first, old.how);
      configure(host.config());
      REQUIRE(text_of(host.wait_until_ready(60s)) == "");
    }
    REQUIRE(text_of(recover_lost_majority(first.directory, o, accepted_loss).error()) == "");
  }
  // The new host names no program and has attached nothing, so only the restored catalog knows the limit.
  next.start_founders();
  any_config_map& config = next[1].config();
  CHECK(config.check(invalid).code == errc::bad_value);
  CHECK(value_of(config.get("/shop/workers", linearizable)) == "6");
  const result<transaction> undo = config.revert("/shop/workers", good);
  REQUIRE(text_of(undo.error()) == "");
  config.commit(*undo);
  settings again;
  const setting<int> restored{again, "/shop/workers", 4, {.min = 1}};
  REQUIRE(text_of(config.attach(again)) == "");
  CHECK(eventually([&] { return *restored == 5; }));
}

TEST_CASE("a partitioned cluster is recovered offline from one survivor or from several") {
  founded_hosts old(3, 1);
  for (partition_id p = 0; p < socket_hosts::partitions; ++p) old[1].put(key_in(p), "v");
  old[1].config().put("/limit", "5");
  const std::string one = old.options_of(1).directory, two = old.options_of(2).directory;
  socket_hosts next(1, 1);
  name_successor(next);
  const options o = next.options_of(1);
  CHECK(recover_lost_majority(one, o, accepted_loss).error().code == errc::directory_in_use);
  for (const std::uint64_t id : {1u, 2u, 3u}) old.destroy(id);
  const auto before = std::pair(image_of(one), image_of(two));

  const failure unconfirmed =
      recover_lost_majority({one, two}, o, next.how, lost_writes::must_not_happen).error();
  CHECK(says(unconfirmed.what, "ALL their keys will be LOST: 2 (on host 3), 5 (on host 3)"));
  CHECK(says(unconfirmed.what, "add it to the list of survivors: host 3."));
  CHECK(!std::filesystem::exists(o.directory));
  CHECK(!std::filesystem::exists(o.directory + ".recovery"));
  CHECK(says(recover_lost_majority({one, one}, o, next.how, accepted_loss).error().what, "the same host"));
  CHECK(says(recover_lost_majority(one, old.options_of(4), accepted_loss).error().what, "join"));
  std::size_t keys = 3;
  SUBCASE("one") {
    const result<recovery_report> report = recover_lost_majority(one, o, accepted_loss);
    REQUIRE(text_of(report.error()) == "");
    CHECK(says(report->what, "add it to the list of survivors: hosts 2 and 3."));
  }
  SUBCASE("several") {
    keys = 6;
    const auto report = recover_lost_majority({one, two}, o, next.how, accepted_loss);
    REQUIRE(text_of(report.error()) == "");
    CHECK(report->keys == keys + 1);
    CHECK((report->config.complete && report->partitions[1].complete && !report->partitions[2].from));
  }
  CHECK((before == std::pair(image_of(one), image_of(two))));
  next.start_founders();
  next.start_ready(2);
  CHECK(next[2].list("/", linearizable).entries.size() == keys);
  CHECK(value_of(next[2].config().get("/limit", linearizable)) == "5");
  next[2].put(key_in(2), "a lost partition is empty and writable");
}

}  // namespace confman::testing
