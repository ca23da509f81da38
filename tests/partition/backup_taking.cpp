// Backups are consistent and bounded while writes, failures and moves continue.
#include "confman/detail/map/revision_skip.hpp"
#include "confman/detail/partition/backup_messages.hpp"
#include "partition/backup_cluster.hpp"

namespace backup_test {
namespace {

entry stamped_entry(std::uint64_t index, command_kind kind, std::int64_t time, std::uint64_t session = 0) {
  command_view command;
  command.kind = kind;
  command.timestamp = time;
  if (kind != command_kind::time) command.key = "/k";
  command.guarded = session != 0;
  command.session = command.sequence = session;
  return {term_t(1), log_index(index), entry_type::command, encode(command), {}};
}

// Partition 0 gets several blocks.
void fill_first_partition(backed_cluster& c) {
  for (int i = 0; i < 12; ++i) c.put(1, key_in(0, 4, i), std::string(100'000, static_cast<char>('a' + i)));
}

bool is_backup_message(const message& m) {
  return testing::is_of_service(m, backup_service_number);
}

}  // namespace

TEST_CASE("backup: a timed capture ends just before the first entry whose stamp is later") {
  map_state map;
  const auto wanted = std::make_shared<timed_capture>();
  wanted->time = 1000;
  map.capture_at(wanted);
  map.apply(stamped_entry(1, command_kind::time, 998));
  map.apply(stamped_entry(2, command_kind::put, 5000, 77));  // Its session has expired, so its time is void.
  map.apply(stamped_entry(3, command_kind::put, 5000));
  map.publish();
  CHECK(!wanted->ended);
  SUBCASE("in the middle of a batch") {
    map.apply(stamped_entry(4, command_kind::put, 0));
    map.apply(stamped_entry(5, command_kind::put, 0));
    map.publish();
    REQUIRE(wanted->ended);
    CHECK(wanted->state.value().at().index == log_index(3));
  }
  SUBCASE("a snapshot that passes the time leaves no state") {
    auto later = std::make_unique<loaded_state>();
    later->at = {term_t(1), log_index(9)};
    later->extra.stamps.set(9, 1001);
    map.adopt(loaded_map(std::move(later)));
    CHECK(wanted->ended);
    CHECK(!wanted->state);
  }
}

TEST_CASE("backup: a timed capture does not copy the record of erased keys") {
  map_state map;
  map.apply(stamped_entry(1, command_kind::put, 0));
  map.apply(stamped_entry(2, command_kind::erase, 0));
  const auto wanted = std::make_shared<timed_capture>();
  map.capture_at(wanted);
  map.apply(stamped_entry(3, command_kind::time, 5));
  map.publish();
  const std::size_t none = erasure_bounds().encode({}).size();
  CHECK(map.capture().erasures().encode({}).size() > none);
  CHECK(wanted->state.value().erasures().encode({}).size() == none);
}

TEST_CASE("backup: a paused one holds one block, and one old value of each key") {
  backed_cluster c;
  fill_first_partition(c);
  std::size_t blocks = 0;
  c.hosts.loses = [&blocks](const message& m) {
    if (is_backup_message(m) && std::get<host_message>(m.body).bytes.size() > 100'000) ++blocks;
    return false;
  };
  download& d = c.begin_backup(4, 100'000);
  REQUIRE(c.hosts.run_until([&] { return d.bytes.size() >= d.pause_at; }));
  for (int i = 0; i < 120; ++i) c.put(1, key_in(0, 4, i % 12), "later");
  c.hosts.step(300);
  CHECK(blocks == 2);  // The receiver has taken the first one.
  const auto records = [&c] {
    map_state& replica = *c.hosts.at(2).state(group_of(0));
    for (int i = 0; i < 3; ++i) replica.collect();
    return replica.memory().live_records;
  };
  CHECK(records() == 24);
  d.resume();
  REQUIRE(c.finish(d).what == "");
  c.hosts.step();
  CHECK(records() == 12);
  for (const auto& [key, found] : keys_in_backup(d.bytes)) CHECK(found.value().size() == 100'000);
}

TEST_CASE("backup: it waits for an online recovery, and has the restarted partitions") {
  backed_cluster c(5, 5);  // Without the hosts 4 and 5, the partitions 2 and 3 have no majority.
  for (partition_id p = 0; p < 5; ++p) c.put(1, key_in(p, 5), "v");
  c.hosts.calm_down();
  c.hosts.crash({4, 5});
  c.hosts.step(100);
  download& d = c.begin_backup(2);
  c.hosts.step(50);
  REQUIRE(!d.outcome);
  c.hosts.begin(1, {.what = shard_change::action::recover, .force = true, .lost = {node_id(4), node_id(5)}});
  REQUIRE(c.finish(d).what == "");
  CHECK(keys_in_backup(d.bytes).size() == 5);
  CHECK(d.summary.versions.changes_of(2) > least_restore_skip);
}

TEST_CASE("backup: it has all acknowledged writes and no half transaction, under faults and moves") {
  std::uint64_t open_transactions = 0;
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    CAPTURE(seed);
    backed_cluster c(4, 4, 3, seed);
    c.hosts.delay = [&c](const message&) { return tick_count{c.hosts.random.below(3)}; };
    c.hosts.loses = [&c](const message& m) { return is_backup_message(m) && c.hosts.random.below(10) == 0; };
    // The coordinator's clock is then behind the stamps of acknowledged writes.
    if (seed % 2 == 0) c.on(3).clock.start_after(hybrid_time(c.hosts[3].wall_time() + 60'000'000));
    const auto part = [](std::size_t n, partition_id p) {
      return key_in(p, 4, 0, "/" + std::to_string(n) + "/");
    };
    const download* d = nullptr;
    std::vector<std::size_t> acknowledged;
    for (std::size_t n = 0; !d || !d->outcome; ++n) {
      REQUIRE(n < 1500);
      if (n == 30 && seed % 3 == 0) c.hosts.crash(1);
      if (n == 30 && seed % 3 == 1)
        c.hosts.begin(2, {.what = shard_change::action::drain, .host = node_id(1)});
      if (n == 30 + seed) {
        for (std::size_t i = 0; i < n; ++i)
          if (c.calls[i].succeeded()) acknowledged.push_back(i);
        d = &c.begin_backup(2);
      }
      transaction t;
      for (partition_id p = n % 2 == 0 ? 0 : 1; p < 4; ++p) t.put(part(n, p), "v");
      c.begin(n < 30 ? 1 + n % 4 : 2 + n % 3, route_kind::commit, {}, t.note("ann", "why").encoded());
      c.hosts.step();
    }
    REQUIRE_MESSAGE(!d->outcome.value(), d->outcome.value().what);
    const result<backup_description> checked = check_backup(backup_in_memory(d->bytes));
    REQUIRE(checked);
    open_transactions += checked->open_transactions;
    CHECK(d->summary.bytes == d->bytes.size());
    CHECK(d->summary.time == checked->manifest.time);
    const key_table keys = keys_in_backup(d->bytes);
    CHECK(!acknowledged.empty());
    for (const std::size_t n : acknowledged) CHECK(keys.contains(part(n, 1)));
    for (std::size_t n = 0; n < c.calls.size(); ++n)
      for (partition_id p = n % 2 == 0 ? 0 : 1; p < 3; ++p)
        REQUIRE(keys.contains(part(n, p)) == keys.contains(part(n, 3)));
    for (const auto& [key, found] : keys) REQUIRE((!is_reserved_key(key) && found.actor() == "ann"));
  }
  CHECK(open_transactions > 6);
}

TEST_CASE("backup: it continues with another replica when one dies in the middle of a partition") {
  backed_cluster c;
  fill_first_partition(c);
  download& d = c.begin_backup(4, 400'000);  // Host 4 has no replica of partition 0.
  REQUIRE(c.hosts.run_until([&] { return d.bytes.size() >= d.pause_at; }));
  c.put(2, key_in(0, 4, 11), "later");
  SUBCASE("one of three is left") {
    c.hosts.crash(1);
    c.hosts.restart(2);
    d.resume();
    CHECK(c.finish(d).what == "");
    const key_table keys = keys_in_backup(d.bytes);
    CHECK(keys.size() == 12);
    CHECK(keys.at(key_in(0, 4, 11)).value().size() == 100'000);
  }
  SUBCASE("all have restarted") {
    for (const std::uint64_t id : {1u, 2u, 3u}) c.hosts.restart(id);
    d.resume();
    CHECK(mentions(c.finish(d), "had captured partition 0 have restarted"));
  }
  CHECK(c.hosts.run_until([&] { return c.pinned() == 0; }, 5));
}

TEST_CASE("backup: it does not continue with a replica that has captured another state") {
  for (const bool differs : {false, true}) {
    CAPTURE(differs);
    backed_cluster c;
    fill_first_partition(c);
    std::optional<backup_message> second;
    c.hosts.loses = [&second](const message& m) {
      if (!is_backup_message(m) || m.from == node_id(1)) return false;
      bounded_reader in(std::get<host_message>(m.body).bytes);
      std::uint8_t written = 0;
      backup_message what;
      in(written, what);
      if (what.step != backup_step::captured || what.section != 1) return false;
      if (m.from == node_id(2)) second = what;
      return true;
    };
    download& d = c.begin_backup(4, 1);
    REQUIRE(c.hosts.run_until([&] { return !d.bytes.empty() && second; }));
    second.value().state.hash += differs ? 1 : 0;
    std::string bytes;
    bounded_writer out(bytes);
    out(backup_message::current_version, second.value());
    c.on(4).backups.receive(node_id(2), shared_bytes::copy(bytes));
    c.hosts.crash(1);
    d.resume();
    CHECK(static_cast<bool>(c.finish(d)) == differs);
    c.hosts.loses = nullptr;
  }
}

TEST_CASE("backup: answers that arrive again do not damage it") {
  backed_cluster c(5);
  fill_first_partition(c);
  std::vector<message> answers;
  c.hosts.delay = [&answers](const message& m) {
    if (is_backup_message(m) && m.to == node_id(5)) answers.push_back(m);
    return tick_count{1};
  };
  const download& d = c.begin_backup(5);
  for (int i = 0; i < 500 && !d.outcome; ++i) {
    for (message& again : std::vector(answers)) (void)c.hosts.at(5).receive(std::move(again));
    c.hosts.step();
  }
  c.hosts.delay = nullptr;
  REQUIRE(d.outcome.value().what == "");
  CHECK(keys_in_backup(d.bytes).size() == 12);
}

TEST_CASE("backup: it has the acknowledged writes of the config space, even if its host has missed them") {
  backed_cluster c;
  const node_id leader = c.hosts.leader(meta_group), behind(leader.value() % 4 + 1);
  c.hosts.loses = [behind](const message& m) { return m.to == behind && group_of(m) == meta_group; };
  REQUIRE(!c.hosts.await(c.hosts.submit_config(leader.value(), testing::command_to_put("/setting"))));
  download& d = c.begin_backup(behind.value());
  c.hosts.step(200);  // The host's first linearizable read times out.
  c.hosts.loses = nullptr;
  REQUIRE(c.finish(d).what == "");
  CHECK(check_backup(backup_in_memory(d.bytes))->config_keys == 1);
}

TEST_CASE("backup: the error names a partition without a majority") {
  backed_cluster c(5, 5);
  c.hosts.crash({4, 5});
  check_failure(c.finish(c.begin_backup(1)), errc::no_leader, "partition 2 (on hosts 3, 4 and 5) and 1 more");
  CHECK(c.hosts.run_until([&] { return c.pinned() == 0; }, 5));
}

TEST_CASE("backup: the error says if the host can't read the config space, or has no shard map") {
  backed_cluster c;
  const std::uint64_t id = c.hosts.leader(meta_group).value() % 4 + 1;
  c.hosts.loses = [id](const message& m) { return m.to == node_id(id) && group_of(m) == meta_group; };
  check_failure(c.finish(c.begin_backup(id)), errc::no_leader, "directory group has no leader");
  c.hosts.wipe(id);
  c.hosts.start(id);
  check_failure(c.finish(c.begin_backup(id)), errc::no_leader, "does not know the shard map yet");
}

TEST_CASE("backup: a caller's timeout shortens the wait for a partition") {
  backed_cluster c(5, 5);
  const auto hurried = [&c]() -> auto& {
    return c.begin_backup(1, ~std::size_t{0}, std::chrono::milliseconds(0));
  };
  CHECK_FALSE(c.finish(hurried()));
  c.hosts.crash({4, 5});
  auto& patient = c.begin_backup(1);
  CHECK(mentions(c.finish(hurried()), "partition 2 (on hosts 3, 4 and 5)"));
  CHECK_FALSE(patient.outcome.has_value());
  CHECK(c.finish(patient).code == errc::no_leader);
}

TEST_CASE("backup: hosts of release 0.2.0 prevent it only if a partition has no other replica") {
  backed_cluster c;
  c.put(1, key_in(0, 4), "v");
  std::uint64_t upgraded = 3;
  c.hosts.loses = [&upgraded](const message& m) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): the network stands in for an older sender
    if (m.from.value() < upgraded) const_cast<message&>(m).reads = 2;
    return m.to.value() < upgraded && is_backup_message(m);
  };
  CHECK(keys_in_backup(c.backup(4)).size() == 1);
  upgraded = 4;
  const failure error = c.finish(c.begin_backup(4));
  check_failure(error, errc::format_unsupported,
                "partition 0 has reachable replicas only on hosts 1, 2 and 3 with release 0.2.0");
}

TEST_CASE("backup: captures are released, and the cluster becomes idle, however a backup ends") {
  backed_cluster c;
  fill_first_partition(c);
  download& d = c.begin_backup(4, 1);
  REQUIRE(c.hosts.run_until([&] { return !d.bytes.empty(); }));
  c.hosts.step(3000);
  CHECK(c.pinned() >= 12);
  tick_count most = 2;
  SUBCASE("it is cancelled") {
    d.pull();
    d.service->close(d.stream);
    CHECK(c.finish(d).code == errc::stopped);
  }
  SUBCASE("its coordinator dies") {
    c.hosts.isolate(4);
    c.hosts.crash(4);
    most = 1100;
  }
  SUBCASE("its receiver stops reading") {
    c.hosts.step(3100);
    d.pull();
    CHECK(c.finish(d).code == errc::timed_out);
  }
  CHECK(c.hosts.run_until([&] { return c.pinned() == 0; }, most));
  CHECK(c.hosts.run_until([&] { return c.hosts.all_rest(); }));
  CHECK(c.on(1).backups.quiet_ticks() == ~tick_count{0});
}

TEST_CASE("backup: the numbers of streams and of pinned backups are limited") {
  backed_cluster c(3);
  const download& first = c.begin_backup(1, 1);
  c.begin_backup(1, 1);
  CHECK(c.on(1).backups.open().error().code == errc::busy);
  const download& third = c.begin_backup(2, 1);
  REQUIRE(c.hosts.run_until([&] { return !first.bytes.empty() && !third.bytes.empty(); }));
  check_failure(c.finish(c.begin_backup(3)), errc::busy, "too many other backups");
  c.on(1).backups.close(first.stream);
  CHECK(check_backup(backup_in_memory(c.backup(3))));
}

TEST_CASE("backup: malformed and unexpected messages change nothing") {
  backed_cluster c;
  c.put(1, "/a", "v");
  download& d = c.begin_backup(1);
  random_source random(5);
  for (int i = 0; i < 2000; ++i) {
    const backup_message odd{static_cast<backup_step>(random.below(8)), 1,
                             static_cast<std::uint32_t>(random.below(7)), random.next() >> random.below(64),
                             i % 2 == 0 ? -1 : std::numeric_limits<std::int64_t>::max()};
    std::string bytes;
    bounded_writer out(bytes);
    out(backup_message::current_version, odd);
    if (i % 5 == 0) bytes.resize(random.below(bytes.size()));
    c.on(1).backups.receive(node_id(2), shared_bytes::copy(bytes));
    if (i % 50 == 0) c.hosts.step();
  }
  CHECK(c.finish(d).what == "");
  CHECK(keys_in_backup(d.bytes).size() == 1);
  CHECK(c.hosts.run_until([&] { return c.pinned() == 0; }));
}

}  // namespace backup_test
