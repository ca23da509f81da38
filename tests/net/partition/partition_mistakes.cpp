// What a partitioned map says about options, calls, directories and peers that it can't work with.
#include "hosts.hpp"

#include <asio/bind_executor.hpp>

#include "confman/detail/node/blocking_operation.hpp"
#include "confman/detail/node/host/host_backups.hpp"
#include "confman/detail/partition/routing/transaction_records.hpp"
#include "confman/restore.hpp"
#include "lib/check_failure.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;
using confman_test::check_failure;

TEST_CASE("options that can't work are named, and nothing is made") {
  socket_hosts hosts(1);
  const std::map<std::string, void (*)(options&, partitioning&)> mistakes{
      {"options.cluster is empty", [](options& o, partitioning&) { o.cluster.clear(); }},
      {"options.self is 9", [](options& o, partitioning&) { o.self = 9; }},
      {"options.members has 257 hosts: list at most 256",
       [](options& o, partitioning&) {
         for (std::uint64_t id = 2; id <= 257; ++id) o.members[id] = "127.0.0.1:" + std::to_string(id);
       }},
      {"options.priorities", [](options& o, partitioning&) { o.priorities[1] = 2; }},
      {"options.auto_join", [](options& o, partitioning&) { o.auto_join = true; }},
      {"options.snapshot_on_stop", [](options& o, partitioning&) { o.snapshot_on_stop = true; }},
      {"partitioning.max_config_bytes is 0", [](options&, partitioning& how) { how.max_config_bytes = 0; }},
      {"partitioning.partitions is 0", [](options&, partitioning& how) { how.partitions = 0; }},
      {"partitioning.partitions is 1025", [](options&, partitioning& how) { how.partitions = 1025; }},
      {"partitioning.replicas is 8", [](options&, partitioning& how) { how.replicas = 8; }},
      {"partitioning.change_timeout", [](options&, partitioning& how) { how.change_timeout = {}; }},
  };
  for (const auto& [words, make] : mistakes) {
    options o = hosts.options_of(1);
    partitioning how;
    make(o, how);
    partitioned_map map(o, how);
    const failure refused = map.start();
    CHECK(refused.code == errc::bad_option);
    CHECK(says(refused.what, words));
    CHECK(validate(o, how).what == refused.what);
    CHECK(map.partition_of("/a") <= how.partitions);
    CHECK_FALSE(std::filesystem::exists(o.directory));
  }
}

TEST_CASE("calls that can't work are refused") {
  socket_hosts hosts(1);
  hosts.change = [](options& o) { o.max_value_bytes = 4; };
  std::error_code error;
  partitioned_map(hosts.options_of(1)).put("/a", "1", error);
  CHECK(error == errc::stopped);

  hosts.start_founders();
  partitioned_map& map = hosts[1];
  const auto error_of_put = [&](std::string_view key, std::string_view value) {
    map.put(key, value, error);
    return error;
  };
  CHECK(error_of_put("a", "1") == errc::key_not_a_path);
  CHECK(error_of_put("/a", "12345") == errc::value_too_large);
  CHECK(error_of_put("/\xff/a", "1") == errc::key_not_a_path);
  CHECK_THROWS_AS(map.put("", "1"), failure_exception);
  CHECK_FALSE(map.get("no path"));
  CHECK_FALSE(map.get("/a", at_least(map.put("/a", "1").at), error));
  CHECK(error == errc::bad_option);

  transaction large, reserved, noted;
  CHECK(says(map.commit(large.put("/a", "12345"), error).what, "/a"));
  CHECK(error == errc::value_too_large);
  map.commit(reserved.put("/a", "2").put("/\xff/a", "1"), error);
  CHECK(error == errc::key_not_a_path);
  CHECK(map.get("/a").value().value() == "1");
  // Only a faulty client sends a transaction that has nothing but a note.
  check_failure(split_transaction(noted.note("ann", "why").encoded(), 8).error(), errc::bad_option,
                "is empty");

  failure why;
  (void)map.list("/" + std::string(max_key_bytes, 'k') + "/", linearizable, why);
  check_failure(why, errc::key_too_long, "prefix or start key is too long");
  (void)map.get_many(std::vector<std::string>(max_keys_read_together + 1, "/a"), why);
  check_failure(why, errc::bad_option, "split it into several reads");

  const told seen;
  const partitioned_watch watch = map.watch("no path", seen.function());
  CHECK(seen.ends_with(errc::key_not_a_path));
  CHECK(map.start().code == errc::stopped);
  CHECK(map.remove_host(1).code);
  CHECK(partitioned_map(hosts.options_of(1)).start().code == errc::address_in_use);
}

TEST_CASE("a host hears of a wrong partitioning, of the largest value, and of who refuses it") {
  founded_hosts hosts(1);
  CHECK_THROWS_WITH(hosts[1].put("/a", std::string(max_partitioned_value_bytes + 1, 'x')),
                    doctest::Contains("the limit in a partitioned map is"));
  hosts[1].put("/a", std::string(max_partitioned_value_bytes / 64, 'x'));
  failure why;
  (void)hosts[1].get_many(std::vector<std::string>(65, "/a"), why);
  check_failure(why, errc::value_too_large, "read fewer keys at once");

  hosts.how.partitions = 5;
  hosts.how.replicas = 7;
  hosts.restart(1);
  CHECK(hosts.logs("partitioning.partitions is 5, but the cluster was bootstrapped with 8"));
  CHECK(hosts.logs("partitioning.replicas is 7, but the cluster was bootstrapped with 3"));

  hosts.change = [](options& o) { o.cluster = "mistyped"; };
  hosts.start(2);
  CHECK(eventually(
      [&] { return hosts[2].wait_until_ready(1ms).what.find("last rejection") != std::string::npos; }));
}

TEST_CASE("a host with an emptied directory is told why the others reject it") {
  founded_hosts hosts(2);
  hosts.wipe(2);
  hosts.start(2);
  CHECK(hosts.logs("is not the data directory with which this host joined the cluster"));
  CHECK(hosts.logs("call remove_host(2) on another host"));
}

TEST_CASE("a host refuses a call at once if its queue is full") {
  socket_hosts hosts(1);
  options o = hosts.options_of(1);
  o.max_pending_requests = 1;
  asio::io_context io, other;
  partitioned_map map(io, o);
  map.async_run([](std::error_code) {});  // The host takes no call until `io` runs.
  std::error_code second;
  map.async_put("/a", "1", [](std::error_code, const auto&) {});
  map.async_put("/a", "2",
                asio::bind_executor(other, [&](std::error_code code, const auto&) { second = code; }));
  other.poll();
  CHECK(second == errc::busy);
}

TEST_CASE("a host's calls and backups that it never begins end with an error") {
  const auto dropped = [](partitioned_request what) {
    const auto call = make_blocking<blocking_completion<partitioned_completion<route_answer>>>();
    call->take(std::move(what));
    call->discard();
    return call->wait().error.code;
  };
  CHECK(dropped(request_write(9, route_kind::put, "/a", "1", 0)) == errc::outcome_unknown);
  CHECK(dropped(request_change({})) == errc::outcome_unknown);
  CHECK(dropped(request_many({"/a"})) == errc::timed_out);

  const auto backups = std::make_shared<host_backups>([] {});
  int stopped = 0;
  const auto count = [&](const auto& r) {
    check_failure(r.error(), errc::stopped, "is stopping");
    ++stopped;
  };
  const std::unique_ptr<backup_stream> stream = backups->open({});
  stream->next(count);
  backups->close();
  stream->next(count);
  const temporary_directory files;
  backups->write(1, files / "backup", count);
  CHECK(stopped == 3);
  CHECK(std::filesystem::is_empty(files.path()));
}

TEST_CASE("a partitioned map and a config_map refuse each other's directories") {
  socket_hosts one(1), other(1);
  one.start_founders();
  one.destroy(1);
  REQUIRE(text_of(config_map(other.options_of(1)).start()) == "");
  const auto before =
      std::pair(image_of(one.options_of(1).directory), image_of(other.options_of(1).directory));

  CHECK(says(config_map(one.options_of(1)).start().what, "partitioned"));
  const failure refused = partitioned_map(other.options_of(1)).start();
  CHECK(refused.code == errc::wrong_cluster);
  CHECK(says(refused.what, "config_map"));
  options anew = other.options_of(1);
  anew.cluster = "anew";
  anew.directory += "-anew";
  const auto recovered =
      recover_lost_majority(one.options_of(1).directory, anew, lost_writes::must_not_happen);
  CHECK(says(recovered.error().what, "8 of 8 partitions are complete"));
  const auto refusal_of = [&](const std::vector<std::string>& survivors) {
    return recover_lost_majority(survivors, anew, one.how, lost_writes::must_not_happen).error();
  };
  check_failure(refusal_of({}), errc::bad_option, "list at least one data directory");
  check_failure(refusal_of({other.options_of(1).directory}), errc::bad_option, "belongs to a config_map");
  CHECK(
      (before == std::pair(image_of(one.options_of(1).directory), image_of(other.options_of(1).directory))));
}

TEST_CASE("a partitioned map and a config_map refuse each other as peers") {
  socket_hosts hosts(2);
  hosts.start(1);
  config_map other(hosts.options_of(2));
  REQUIRE(text_of(other.start()) == "");
  CHECK(hosts.logs("one is a config_map and the other a partitioned_map"));
  CHECK_FALSE(hosts[1].ready());
}
