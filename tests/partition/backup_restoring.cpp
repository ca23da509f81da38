// A backup, or the survivors of a cluster, become a new cluster of any shape.
#include "confman/detail/map/revision_skip.hpp"
#include "confman/detail/map/state_encoder.hpp"
#include "confman/detail/partition/backup/backup_survivors.hpp"
#include "confman/detail/partition/host/config_space.hpp"
#include "confman/detail/partition/placement/shard_recovery.hpp"
#include "confman/detail/partition/routing/transaction_records.hpp"
#include "partition/backup_cluster.hpp"

#if defined(__GLIBC__) && __GLIBC_MINOR__ >= 33
#include <malloc.h>
#endif

namespace backup_test {
namespace {

std::string backup_with_keys(backed_cluster& c, int count) {
  for (int i = 0; i < count; ++i) {
    transaction t;
    t.put("/" + std::to_string(i), "value " + std::to_string(i)).note("ann", "why");
    c.begin(1, route_kind::commit, {}, t.encoded());
  }
  for (const asked& a : c.calls) REQUIRE(!c.wait(a).error);
  return c.backup(1);
}

map_entry stored_entry(backed_cluster& c, const std::string& key) {
  const group_id group = group_of(partition_of(key, c.hosts.running().front()->process.value().partitions()));
  return c.hosts[c.hosts.leader(group)]->state(group)->get(key).value();
}

std::string puts_of(std::string_view key, std::string_view value) {
  std::string items;
  append_item(items, {item_kind::put, key, value, 0});
  return items;
}

void commit_offline(map_state& map, const std::string& items) {
  command_view command;
  command.kind = command_kind::transaction;
  command.value = items;
  REQUIRE(!map.apply({term_t(1), map.applied().index + 1, entry_type::command, encode(command), {}}).code);
  map.publish();
}

result<restored_founder> restore_config_map(const map_state& map, const restore_plan& plan) {
  state_encoder encoder(map.capture());
  return restore_unpartitioned([&](std::string& block) -> result<bool> { return encoder.next(block); }, plan);
}

survived_cluster choose_survivors(backed_cluster& c, std::initializer_list<std::uint64_t> ids) {
  survivor_choice choice;
  for (const std::uint64_t id : ids) {
    c.hosts.crash(id);
    const std::atomic<bool> never{false};
    recovered_host found;
    REQUIRE(host_disk<memory_file_system>::open(c.hosts[id].files, "data", c.disk_of(id), never, found));
    REQUIRE(!choice.add(node_id(id), std::move(found)));
  }
  result<survived_cluster> chosen = choice.finish();
  REQUIRE_MESSAGE(chosen, chosen.error().what);
  return *std::move(chosen);
}

}  // namespace

TEST_CASE("restore: the keys come back unchanged in other numbers of partitions, replicas and hosts") {
  backed_cluster old;
  const std::string bytes = backup_with_keys(old, 40);
  const std::uint64_t later = old.put(1, "/0", "after the backup").applied.revision;
  for (const auto& [hosts, partitions, replicas] :
       {std::tuple(1u, 1u, 3u), std::tuple(3u, 2u, 1u), std::tuple(5u, 11u, 3u)}) {
    const std::uint32_t shape = partitions;
    CAPTURE(shape);
    backed_cluster c(hosts, 3, 2);  // These options do not count.
    std::size_t stored = 0;
    for (std::uint64_t id = 1; id <= hosts; ++id) {
      const auto founder =
          restore_partitioned(backup_in_memory(bytes), plan_for(id, hosts, partitions, replicas));
      stored += partitioned_keys_of(founder).size();
      c.install(id, founder);
    }
    CHECK(stored == 40 * std::min(hosts, replicas));
    for (int start = 0; start < 2; ++start) {
      for (std::uint64_t id = 1; id <= hosts; ++id) c.hosts.restart(id);
      c.hosts.check_placement_at_rest();
    }
    const shard_map& map = c.hosts.at(1).shards();
    CHECK((map.shards.size() == partitions && map.replicas == replicas));
    CHECK(founding_timeline(map) != founding_timeline(old.hosts.at(1).shards()));
    for (int i = 1; i < 40; ++i) {
      const std::string key = "/" + std::to_string(i);
      CHECK(stored_entry(c, key)->content_hash() == stored_entry(old, key)->content_hash());
    }
    const map_entry first = stored_entry(c, "/0");
    CHECK(c.wait(c.begin(1, route_kind::compare_exchange, "/0", "x", later)).error.code ==
          errc::compare_failed);
    const route_answer next =
        c.wait(c.begin(1, route_kind::compare_exchange, "/0", "x", first.modify_revision()));
    CHECK(!next.error);
    CHECK(next.applied.revision > later + least_restore_skip - 1000);
    CHECK(next.time.micros() > first.timestamp());
    CHECK(keys_in_backup(c.backup(hosts)).size() == 40);
  }
}

TEST_CASE("restore: no partition starts until all founders are known to have the same arguments") {
  backed_cluster old;
  const std::string bytes = backup_with_keys(old, 5), other = old.backup(2);
  const auto founder = [](const std::string& file, std::uint64_t id, std::uint32_t partitions = 4) {
    return restore_partitioned(backup_in_memory(file), plan_for(id, 3, partitions));
  };
  backed_cluster c(3);
  for (const std::uint64_t id : {1u, 2u, 3u}) c.install(id, founder(bytes, id));
  c.hosts.start({1, 2});
  c.hosts.step(300);
  CHECK(c.hosts.at(1).partitions() == 0);
  SUBCASE("the last one agrees") {
    c.hosts.start(3);
    return c.hosts.calm_down();
  }
  SUBCASE("another file") {
    c.install(3, founder(other, 3));
  }
  SUBCASE("another shape") {
    c.install(3, founder(bytes, 3, 5));
  }
  SUBCASE("no restore") {
    c.hosts.wipe(3);
  }
  c.hosts.start(3);
  CHECK(c.hosts.run_until([&] { return c.hosts[1].failed || c.hosts[2].failed; }));
  const failure& why = c.hosts[1].failed ? c.hosts[1].failed : c.hosts[2].failed;
  check_failure(why, errc::wrong_cluster, "restore each with the same arguments");
  c.hosts.step(300);
  for (testing::test_host* const h : c.hosts.running()) CHECK(h->serving.empty());
}

TEST_CASE("restore: a host refuses the directory of a restore that has failed halfway") {
  backed_cluster c(1, 2);
  const std::string bytes = backup_with_keys(c, 3);
  result<restored_founder> founder = restore_partitioned(backup_in_memory(bytes), plan_for(1, 1, 2));
  REQUIRE(founder);
  founder->groups.back().meta.members = {};  // Its snapshot can't be written.
  founder->groups.back().meta.at = {};
  const auto files = std::make_shared<memory_file_system>();
  REQUIRE(write_founder(files, "data", c.disk_of(1), *founder));
  const std::atomic<bool> never{false};
  recovered_host found;
  const auto opened = host_disk<memory_file_system>::open(files, "data", c.disk_of(1), never, found);
  CHECK(mentions(opened.error(), "a restore that did not finish"));
}

TEST_CASE("restore: an open transaction follows its decision, and gets new revisions") {
  const std::string gone = key_in(1, 2, 0, "/old/"), kept = key_in(0, 2, 0, "/old/"), added = key_in(1, 2);
  for (const int phase : {0, 1, 2}) {  // It is aborted, undecided, or committed with its second branch.
    CAPTURE(phase);
    old_cluster old{
        std::make_shared<map_state>(), {std::make_shared<map_state>(), std::make_shared<map_state>()}, {}};
    commit_offline(*old.partitions[0], puts_of(kept, "written after the commit"));
    commit_offline(*old.partitions[1], puts_of(gone, "v"));
    std::string items;
    append_item(items, {item_kind::expect_present, added, {}, 0});
    append_item(items, {item_kind::put, added, "first", 0});
    append_item(items, {item_kind::otherwise, {}, {}, 0});
    append_item(items, {item_kind::erase_below, "/old/", {}, 0});
    append_item(items, {item_kind::put, added, "second", 0});
    commit_offline(*old.partitions[1], prepare_step("t", {0, 1, items}, nullptr));
    const decision_record decision{phase == 2 ? std::optional(1u) : std::nullopt, 1, {1}};
    if (phase != 0) commit_offline(*old.partitions[0], puts_of(decision_key("t"), encode_decision(decision)));
    old.sections = {{}, {old.partitions[0]->applied()}, {old.partitions[1]->applied()}};
    const result<restored_founder> founder = restore_states(std::move(old), plan_for(0, 1, 1));
    const key_table keys = partitioned_keys_of(founder);
    CHECK(keys.size() == 2);
    CHECK(keys.contains(kept));
    CHECK(keys.contains(gone) == (phase != 2));
    if (phase != 2) continue;
    CHECK(keys.at(added).value() == "second");
    CHECK(keys.at(added).modify_revision() > least_restore_skip);
    CHECK(keys.at(added).at() < founder->groups[1].meta.at);
  }
}

TEST_CASE("restore: it refuses a key that two partitions have, and revisions that JSON can't hold") {
  old_cluster old{std::make_shared<map_state>(), {}, {}};
  for (int i = 0; i < 2; ++i)
    commit_offline(*old.partitions.emplace_back(std::make_shared<map_state>()), puts_of("/a", "v"));
  restore_plan plan = plan_for(0, 1, 1);
  check_failure(restore_states(old, plan).error(), errc::snapshot_damaged, "a key that can't be there");
  plan.above = std::uint64_t{1} << 52;
  check_failure(restore_states(old, plan).error(), errc::bad_option, "Lower restore_options.revisions_above");
}

TEST_CASE("restore: a founder that falls behind accepts a snapshot with a key of a completed transaction") {
  backed_cluster c(3, 1, 3, 1, testing::short_logs);
  const std::string key = key_in(1, 2);
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    old_cluster old{
        std::make_shared<map_state>(), {std::make_shared<map_state>(), std::make_shared<map_state>()}, {}};
    commit_offline(*old.config, puts_of("/limit", "5"));
    commit_offline(*old.partitions[0], puts_of(decision_key("t"), encode_decision({0u, 1, {1}})));
    commit_offline(*old.partitions[1], prepare_step("t", {0, 1, puts_of(key, "v")}, nullptr));
    old.sections.assign(3, {old.config->applied()});
    c.install(id, restore_states(std::move(old), plan_for(id, 3, 1)));
  }
  c.hosts.start({1, 2, 3});
  c.hosts.calm_down();
  c.hosts.crash(3);
  for (int i = 0; i < 100; ++i) c.put(1, "/other", "v");
  c.hosts.start(3);
  CHECK(c.hosts.run_until([&] { return c.hosts[3].installed != 0 || c.hosts[3].failed; }));
  REQUIRE(c.hosts[3].failed.what == "");
  CHECK(c.hosts[3]->state(group_of(0))->get(key));
}

#if defined(__GLIBC__) && __GLIBC_MINOR__ >= 33
TEST_CASE("restore: a founder does not keep the keys of other hosts in memory") {
  backed_cluster old(1, 2);
  for (int i = 0; i < 200; ++i) old.put(1, "/" + std::to_string(i), std::string(20'000, 'v'));
  const std::string bytes = old.backup(1);
  const auto allocated = [] {
    const struct mallinfo2 heap = mallinfo2();
    return heap.uordblks + heap.hblkhd;
  };
  const std::size_t before = allocated();
  std::size_t most = before;
  backup_input input = backup_in_memory(bytes);
  input.read = [&, read = input.read](std::uint64_t at, std::span<char> into) {
    most = std::max(most, allocated());
    return read(at, into);
  };
  CHECK(!partitioned_keys_of(restore_partitioned(input, plan_for(1, 8, 8, 1))).empty());
  CHECK(most - before < bytes.size() / 8 + (1 << 20));
}
#endif

TEST_CASE("restore: a file with valid checksums is refused if its sections are not the right ones") {
  const auto check = [](partition_id home_of_key, std::uint64_t hash_error) {
    backup_manifest manifest{cluster_id(7), hybrid_time(1), 1, {}};
    std::deque<map_state> states(3);
    const std::string key = key_in(home_of_key, 2);
    for (map_state& state : states) {
      const command_view command = testing::command_to_put(key);
      if (&state == &states.back())
        state.apply({term_t(1), log_index(1), entry_type::command, encode(command), {}});
      else
        state.apply({term_t(1), log_index(1), entry_type::noop, {}, {}});
      state.publish();
      manifest.sections.push_back({state.applied(), state.capture().replica_hash()});
    }
    manifest.sections.back().hash += hash_error;
    backup_encoder file;
    std::string bytes = file.begin(manifest), block;
    for (const map_state& state : states)
      for (state_encoder encoder(state.capture()); encoder.next(block);)
        bytes += file.block(block, encoder.done());
    bytes += file.end();
    const result<backup_description> checked = check_backup(backup_in_memory(bytes));
    return checked ? failure() : checked.error();
  };
  CHECK(check(1, 0).what == "");
  CHECK(mentions(check(1, 1), "does not match the manifest"));
  CHECK(mentions(check(0, 0), "in the wrong partition"));
}

TEST_CASE("restore: every truncation and every damaged byte is detected") {
  backed_cluster old(1, 2);
  const std::string bytes = backup_with_keys(old, 3);
  const result<backup_description> whole = check_backup(backup_in_memory(bytes));
  REQUIRE(whole);
  CHECK((whole->partitioned_keys == 3 && whole->config_keys == 0 && whole->manifest.partitions() == 2));
  for (std::size_t at = 0; at <= bytes.size(); ++at) {
    std::string flipped = bytes;
    at < bytes.size() ? void(flipped[at] ^= 4) : flipped.push_back('x');
    REQUIRE(check_backup(backup_in_memory(flipped)).error().code == errc::snapshot_damaged);
    if (at == bytes.size()) break;
    const auto cut =
        restore_partitioned(backup_in_memory(std::string_view(bytes).substr(0, at)), plan_for(1, 1, 1));
    REQUIRE(cut.error().code == errc::snapshot_damaged);
  }
  restore_plan same = plan_for(1, 1, 1);
  same.cluster = cluster_id(7);
  CHECK(mentions(restore_partitioned(backup_in_memory(bytes), same).error(), "a different name"));
}

TEST_CASE(
    "restore: a config_map's keys go to the config space, unless a prefix sends them to the partitions") {
  map_state map;
  transaction t;
  t.put("/limit", "5");
  for (int i = 0; i < 100; ++i) t.put("/users/" + std::to_string(i), std::string(1000, 'u'));
  commit_offline(map, t.encoded());
  restore_plan plan = plan_for(0, 3, 4);
  CHECK(partitioned_keys_of(restore_config_map(map, plan)).empty());
  plan.max_config_bytes = 50'000;
  const failure full = restore_config_map(map, plan).error();
  check_failure(full, errc::state_full, "restore_options.partitioned_prefixes");
  plan.partitioned_prefixes = {"/users/"};
  const result<restored_founder> split = restore_config_map(map, plan);
  CHECK(partitioned_keys_of(split).size() == 100);
  CHECK(split->groups[0].state->get("/limit"));
  CHECK(!split->groups[0].state->get("/users/1"));

  SUBCASE("the shard map's key") {
    commit_offline(map, puts_of("/shards", "mine"));
    CHECK(mentions(restore_config_map(map, plan).error(), "add \"/shards\" to"));
    plan.partitioned_prefixes.emplace_back("/shards");
    CHECK(partitioned_keys_of(restore_config_map(map, plan)).at("/shards").value() == "mine");
  }
  SUBCASE("a reserved key") {
    commit_offline(map, puts_of("/\xffi", "v"));
    plan.partitioned_prefixes = {"/"};
    CHECK(mentions(restore_config_map(map, plan).error(), "internal records"));
  }
  SUBCASE("a setting") {
    commit_offline(map, puts_of(system_key(key_tag::declared, "/users/7"), declared_secret));
    CHECK(mentions(restore_config_map(map, plan).error(), "includes the setting"));
  }
}

TEST_CASE("offline recovery: each partition comes from the most recent survivor, and losses are reported") {
  backed_cluster c(5, 5);  // Partition p is on the hosts p + 1 to p + 3.
  for (partition_id p = 0; p < 5; ++p) c.put(3, key_in(p, 5), "early");
  c.hosts.calm_down();
  c.hosts.crash(1);
  for (partition_id p = 0; p < 5; ++p) c.put(3, key_in(p, 5), "late");
  c.hosts.step(100);
  survived_cluster found = choose_survivors(c, {1, 2});
  const std::vector<node_id> lost{node_id(3), node_id(4), node_id(5)};
  CHECK((found.partitions[0].from == node_id(2) && found.partitions[0].complete));
  CHECK((found.partitions[1].from == node_id(2) && !found.partitions[1].complete));
  CHECK((!found.partitions[2].from && found.partitions[2].missing == lost));
  CHECK((found.partitions[3].from == node_id(1) && !found.partitions[3].complete));
  CHECK((found.partitions[4].complete && found.partitions[4].keys == 1));
  CHECK((!found.config.complete && found.config.missing == lost));
  CHECK(found.doubtful.empty());
  const result<restored_founder> founder = restore_states(std::move(found.states), plan_for(1, 1, 2));
  backed_cluster next(1);
  next.install(1, founder);
  next.hosts.start(1);
  next.hosts.calm_down();
  CHECK(partitioned_keys_of(founder).size() == 4);
  for (const partition_id p : {0u, 1u, 3u, 4u})
    CHECK(stored_entry(next, key_in(p, 5)).value() == (p == 3 ? "early" : "late"));
}

TEST_CASE("offline recovery: a transaction is whole if nothing is lost, and is reported if it may not be") {
  std::size_t halves = 0;
  for (tick_count lives = 4; lives < 24; lives += 2)
    for (const bool stale : {false, true}) {
      CAPTURE(lives);
      backed_cluster c(5, 5);
      const std::string a = key_in(0, 5), b = key_in(3, 5);  // They are on the hosts 1 to 3, and 4, 5 and 1.
      c.put(1, a, "old"), c.put(1, b, "old");
      c.hosts.delay = [](const message&) { return tick_count{1}; };
      if (stale) c.hosts.crash(5);
      c.begin(1, route_kind::commit, {}, puts_of(a, "new") + puts_of(b, "new"));
      c.hosts.step(lives);
      survived_cluster found = stale ? choose_survivors(c, {2, 5}) : choose_survivors(c, {1, 2, 4});
      const key_table keys = partitioned_keys_of(restore_states(std::move(found.states), plan_for(0, 1, 1)));
      const bool whole = keys.at(a).value() == keys.at(b).value();
      if (!stale) CHECK((whole && found.doubtful.empty()));
      if (whole || found.doubtful.empty()) continue;
      ++halves;
      CHECK(found.doubtful[0].partitions == std::vector<partition_id>{0, 3});
    }
  CHECK(halves != 0);
}

TEST_CASE("offline recovery: the empty target of a move is not named as a holder") {
  backed_cluster c(3, 1, 1);
  c.put(1, key_in(0, 1), "lost");
  c.hosts.loses = [](const message& m) { return group_of(m) == group_of(0); };
  REQUIRE(!c.hosts.ask(2, {shard_change::action::move, 0, node_id(1), node_id(2)}));
  c.hosts.step(50);
  const survived_cluster found = choose_survivors(c, {2, 3});
  CHECK(!found.partitions[0].from);
  CHECK(found.partitions[0].missing == std::vector{node_id(1)});
}

TEST_CASE("offline recovery: it refuses survivors without a shard map") {
  survivor_choice choice;
  REQUIRE(!choice.add(node_id(1), {}));
  check_failure(choice.finish().error(), errc::bad_option, "never ran in a working cluster");
}

TEST_CASE("offline recovery: half of a group's voters do not prove that it is complete") {
  backed_cluster c(2, 1, 2);
  const survived_cluster found = choose_survivors(c, {1});
  CHECK(found.partitions[0].from == node_id(1));
  CHECK(!found.partitions[0].complete);
  CHECK(!found.config.complete);
}

TEST_CASE("offline recovery: half of a partition's voters suffice if the shard map is the latest") {
  backed_cluster c(3, 1, 2);
  const survived_cluster found = choose_survivors(c, {1, 3});
  CHECK(found.partitions[0].missing == std::vector{node_id(2)});
  CHECK((found.config.complete && found.partitions[0].complete));
}

TEST_CASE("offline recovery: a finished transaction is reported if a stale survivor still has its intent") {
  backed_cluster c(5, 5);
  const std::string a = key_in(0, 5), b = key_in(3, 5);  // They are on the hosts 1 to 3, and 4, 5 and 1.
  c.put(1, a, "old"), c.put(1, b, "old");
  c.hosts.calm_down();
  c.hosts.delay = [](const message&) { return tick_count{1}; };
  const asked& commit = c.begin(1, route_kind::commit, {}, puts_of(a, "new") + puts_of(b, "new"));
  REQUIRE(c.hosts.run_until([&] { return c.hosts[5]->state(group_of(3))->read().size() > 1; }));
  c.hosts.crash(5);
  REQUIRE(!c.wait(commit).error);
  c.hosts.step(20);
  survived_cluster found = choose_survivors(c, {2, 3, 5});
  const key_table keys = partitioned_keys_of(restore_states(std::move(found.states), plan_for(0, 1, 1)));
  REQUIRE((found.partitions[0].complete && keys.at(a).value() == "new" && keys.at(b).value() == "old"));
  REQUIRE(found.doubtful.size() == 1);
  CHECK(found.doubtful[0].keys == std::vector{b});
}

TEST_CASE("offline recovery: the replicas from before an online recovery are neither recent nor complete") {
  constexpr std::uint32_t generation = 1 + (least_restore_skip >> restart_revision_shift);
  shard_map map = found_shard_map(plan_for(1, 3, 1).founders.incoming, 1, 3);
  map.shards[0] = {{{node_id(1), 0, true}, {node_id(3), generation}}, node_id(3), generation, true, true};
  survivor_choice choice;
  const auto add = [&](std::uint64_t id, std::uint32_t of, std::uint64_t term, std::uint64_t index) {
    recovered_host found;
    found.replicas.resize(2);
    for (recovered_replica& r : found.replicas) r.map = std::make_shared<map_state>();
    found.replicas[0].id = {meta_group, 0};
    commit_offline(*found.replicas[0].map, puts_of(reserved_config_key, encode_shard_map(map)));
    found.replicas[1].id = {group_of(0), of};
    found.replicas[1].map->apply({term_t(term), log_index(index), entry_type::noop, {}, {}});
    REQUIRE(!choice.add(node_id(id), std::move(found)));
  };
  add(1, 0, 1, 10);
  add(2, 0, 9, 5000);  // This host was declared lost, but its directory has been found.
  SUBCASE("the restarted replica survives") {
    add(3, generation, 3, restart_revision(generation) + 5);
    CHECK(choice.finish()->partitions.at(0).from == node_id(3));
  }
  SUBCASE("it is lost") {
    CHECK(!choice.finish()->partitions.at(0).complete);
  }
}

}  // namespace backup_test
