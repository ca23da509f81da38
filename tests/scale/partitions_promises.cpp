// Each promise of a partitioned world can break: the judge is told of clusters that go wrong in one way each.
#include <doctest/doctest.h>

#include <functional>
#include <map>
#include <string>

#include "sim/partitions/backup_judge.hpp"
#include "sim/partitions/judge.hpp"
#include "sim/partitions/picture.hpp"
#include "sim/partitions/watch_judge.hpp"

namespace judged_partitions {
namespace {

using namespace confman;
using namespace confman::detail;
using namespace confman::sim::detail::partitions;
using confman::sim::detail::partitions::judge;

constexpr node_id one{1}, two{2}, three{3};

// The name of the promise that breaks; "kept" if none does.
std::string verdict(const std::function<void()>& what) {
  try {
    what();
  } catch (const invariant_violation& broken) {
    return name_of(broken.which());
  }
  return "kept";
}

// Plays the groups of two partitions, and their clients.
struct actors {
  judge referee{2};
  std::map<partition_id, entry> last;
  std::map<partition_id, map_state> replicas;
  std::int64_t time = 1000;
  const std::string a = key_in(0), b = key_in(1);

  static std::string key_in(partition_id partition) {
    std::string key(bank_prefix);
    while (partition_of(key += 'k', 2) != partition) {
    }
    return key;
  }

  void execute(partition_id partition, command_view command) {
    command.timestamp = ++time;
    command.author = one;
    entry& e = last[partition];
    e = {term_t(1), e.index + 1, entry_type::command, encode(command), e.hash + 1};
    referee.on_applied(one, group_of(partition), e);
    replicas[partition].apply(e);
    replicas[partition].publish();
  }
  // The key gets the value that the call has for it. Returns the key as a read would find it.
  seen_key put(const call& c, std::size_t edit = 0, std::size_t branch = 0) {
    const key_edit& e = c.branches[branch].edits[edit];
    execute(partition_of(e.key, 2), {command_kind::put, e.key, *e.value, 0, 0, {}});
    return {e.key, last[partition_of(e.key, 2)].index.value(), *e.value, time};
  }

  call begin(call c) {
    c.id = referee.next_id();
    c.host = one;
    referee.on_call(c);
    return c;
  }
  call write(std::int64_t after = 0) {
    call c;
    c.kind = route_kind::put;
    c.after = after;
    c.branches = {{{}, {{a, value_of(referee.next_id(), 0, 0)}}}};
    return begin(c);
  }
  call transfer(std::vector<seen_key> expected = {}) {
    call c;
    c.kind = route_kind::commit;
    for (std::size_t branch = 0; branch < 2; ++branch)
      c.branches.push_back(
          {expected,
           {{a, value_of(referee.next_id(), branch, -5)}, {b, value_of(referee.next_id(), branch, 5)}}});
    return begin(c);
  }
  call read(route_freshness freshness, std::vector<std::string> keys, const version_vector& at_least = {}) {
    call c;
    c.kind = keys.size() == 1 ? route_kind::get : route_kind::get_many;
    c.freshness = freshness;
    c.keys = std::move(keys);
    c.at_least = at_least;
    return begin(c);
  }
  call end(call c, std::uint64_t in_a, std::uint64_t in_b = 0, std::vector<seen_key> found = {}) {
    c.end = call::outcome::answered;
    c.versions.raise(0, in_a);
    c.versions.raise(1, in_b);
    c.time = time;
    c.found = std::move(found);
    referee.on_answer(c);
    return c;
  }
  void refuse(call c) {
    c.end = call::outcome::refused;
    referee.on_answer(c);
  }
};

TEST_CASE_FIXTURE(actors, "the judge of partitions wants one leader a term and one history a group") {
  referee.on_leader(group_id(2), term_t(1), one);
  referee.on_leader(group_id(3), term_t(1), two);
  CHECK(verdict([&] { referee.on_leader(group_id(2), term_t(1), two); }) == "one_leader");

  put(write());
  entry e = last[0];
  CHECK(verdict([&] { referee.on_applied(two, group_of(0), e); }) == "kept");
  ++e.hash;
  CHECK(verdict([&] { referee.on_applied(two, group_of(0), e); }) == "same_state");

  for (const entry_type type : {entry_type::command, entry_type::noop}) {
    map_state replica;
    e.type = type;
    replica.apply(e);
    replica.publish();
    CHECK(verdict([&] { referee.on_state(two, group_of(0), replica.read()); }) ==
          (type == entry_type::noop ? "same_state" : "kept"));
  }
}

TEST_CASE_FIXTURE(actors, "the judge of partitions follows each write") {
  const call c = write(time);
  SUBCASE("that happens twice") {
    CHECK(verdict([&] { put(c), put(c); }) == "one_effect");
  }
  SUBCASE("that happens and is refused") {
    CHECK(verdict([&] { put(c), refuse(c); }) == "true_refusal");
  }
  SUBCASE("that is refused and happens") {
    CHECK(verdict([&] { refuse(c), put(c); }) == "true_refusal");
  }
  SUBCASE("that is only acknowledged") {
    CHECK(verdict([&] { ++time, end(c, 0); }) == "no_lost_write");
  }
  SUBCASE("that names another entry") {
    CHECK(verdict([&] { put(c), put(write()), end(c, 2); }) == "true_answer");
  }
  SUBCASE("that is stamped before it began") {
    CHECK(verdict([&] { --time, put(c); }) == "time_order");
  }
  SUBCASE("that is stamped before the last") {
    CHECK(verdict([&] { put(c), --time, put(write()); }) == "time_order");
  }
  SUBCASE("that tells an early time") {
    CHECK(verdict([&] { time += 5, put(c), --time, end(c, 1); }) == "time_order");
  }
  SUBCASE("that goes to another partition") {
    CHECK(verdict([&] {
            execute(1, {command_kind::put, a, *c.branches[0].edits[0].value, 0, 0, {}});
          }) == "placed");
  }
  SUBCASE("that is right") {
    CHECK(verdict([&] { put(c), end(c, 1), referee.at_end(); }) == "kept");
  }
}

TEST_CASE_FIXTURE(actors, "the judge of partitions wants all of a transaction or nothing") {
  const call c = transfer();
  const seen_key half = put(c);
  SUBCASE("a half stays") {
    CHECK(verdict([&] { referee.at_end(); }) == "atomic");
  }
  SUBCASE("two branches") {
    CHECK(verdict([&] { put(c, 1, 1); }) == "atomic");
  }
  SUBCASE("an expectation is passed over") {
    CHECK(verdict([&] { put(transfer({{a}})); }) == "true_answer");
  }
  SUBCASE("a half is read") {
    CHECK(verdict([&] {
            end(read(route_freshness::read_index, {a, b}), 1, 0, {half, {b}});
          }) == "constant_sum");
  }
  SUBCASE("it is acknowledged while a partition has only the intent") {
    execute(1, {command_kind::put, "/\xff intent", "", 0, 0, {}});
    const version_vector versions = end(c, 1, 1).versions;
    CHECK(verdict([&] { end(read(route_freshness::stale, {b}), 0, 1, {{b}}); }) == "kept");
    CHECK(verdict([&] { end(read(route_freshness::at_least, {b}, versions), 0, 1, {{b}}); }) == "fresh");
    CHECK(verdict([&] { end(read(route_freshness::read_index, {b}), 0, 1, {{b}}); }) == "fresh");
    CHECK(verdict([&] { referee.at_end(); }) == "no_lost_write");
    const seen_key rest = put(c, 1);
    CHECK(verdict([&] { end(read(route_freshness::read_index, {a, b}), 1, 2, {half, rest}); }) == "kept");
    CHECK(verdict([&] { referee.at_end(); }) == "kept");
  }
}

TEST_CASE_FIXTURE(actors, "the judge of partitions wants the reads of a host to be monotonic") {
  const seen_key old = put(write());
  const call c = write();
  put(c);
  SUBCASE("a plain read follows a write") {
    end(c, 2);
    CHECK(verdict([&] { referee.on_local_read(two, 0, 1); }) == "kept");
    CHECK(verdict([&] { referee.on_local_read(one, 0, 1); }) == "fresh");
  }
  SUBCASE("a routed read follows a plain one") {
    referee.on_local_read(one, 0, 2);
    CHECK(verdict([&] { end(read(route_freshness::stale, {a}), 1, 0, {old}); }) == "fresh");
  }
}

TEST_CASE_FIXTURE(actors, "the judge of partitions holds reads against the log") {
  const seen_key old = put(write());
  const call c = write();
  put(c);
  CHECK(verdict([&] { end(read(route_freshness::read_index, {a}), 1, 0, {old}); }) == "kept");
  const version_vector versions = end(c, 2).versions;
  CHECK(verdict([&] { end(read(route_freshness::at_least, {a}), 2, 0, {old}); }) == "true_answer");
  CHECK(verdict([&] { end(read(route_freshness::at_least, {a}), 1, 0, {old}); }) == "kept");
  CHECK(verdict([&] { end(read(route_freshness::at_least, {a}, versions), 1, 0, {old}); }) == "fresh");
  CHECK(verdict([&] { end(read(route_freshness::read_index, {a}), 1, 0, {old}); }) == "fresh");
  CHECK(verdict([&] { end(read(route_freshness::stale, {a}), 1, 0, {old}); }) == "fresh");
  referee.on_crash(one);
  CHECK(verdict([&] { end(read(route_freshness::stale, {a}), 1, 0, {old}); }) == "kept");
  time = 0;
  CHECK(verdict([&] { end(read(route_freshness::stale, {a}), 1, 0, {old}); }) == "time_order");
}

TEST_CASE_FIXTURE(actors, "the judge of a watch wants each change once and in order") {
  const watch_judge from_now(referee, {{}, {"/"}}, one);
  std::vector<change> made;
  for (int i = 0; i < 3; ++i) {
    put(write());
    made.push_back({change_kind::put, replicas[0].applied(), replicas[0].get(a).value_or(map_entry())});
  }
  const auto told = [&](const std::vector<std::size_t>& which, std::uint64_t through, bool anew = false) {
    watch_judge watch(referee, {{}, {"/"}, version_vector()}, two);
    partitioned_batch batch;
    for (const std::size_t i : which) batch.changes.push_back(made[i]);
    batch.before.resize(which.size());
    batch.through.raise(0, through);
    batch.anew = batch.from_snapshot = anew;
    return verdict([&] { watch.on_batch(batch), watch.check_current(); });
  };
  CHECK(told({0, 1, 2}, 3) == "kept");
  CHECK(told({2}, 3, true) == "kept");
  CHECK(told({0, 2}, 3) == "watch_gap");
  CHECK(told({0, 1}, 3) == "watch_gap");
  CHECK(told({0, 1, 1, 2}, 3) == "watch_order");
  CHECK(told({0, 1, 2}, 2) == "watch_order");
  CHECK(told({1}, 3, true) == "watch_state");
  CHECK(told({0, 1}, 2) == "watch_live");
  CHECK(verdict([&] { from_now.check_current(); }) == "watch_live");
}

TEST_CASE_FIXTURE(actors, "the judge of a backup wants whole transactions and all earlier writes") {
  const call c = transfer();
  const seen_key half = put(c);
  const std::int64_t between = time;
  const seen_key rest = put(c, 1);
  end(c, 1, 1);
  const auto holding = [&](const std::vector<seen_key>& keys, std::uint64_t in_a, std::int64_t at,
                           std::uint64_t begun) {
    backup_picture backup;
    backup.begun = begun;
    backup.summary.time = hybrid_time(at);
    backup.summary.versions.raise(0, in_a);
    for (const seen_key& each : keys) backup.keys[each.key] = each;
    return verdict([&] { check_backup(referee, backup); });
  };
  CHECK(holding({half, rest}, 1, between, 1) == "kept");
  CHECK(holding({}, 0, between - 1, 0) == "kept");
  CHECK(holding({half}, 1, between, 0) == "atomic");
  CHECK(holding({}, 0, between - 1, 1) == "backed_up");
  CHECK(holding({half, rest, {"/\xff intent", 1}}, 1, between, 1) == "backed_up");
  CHECK(holding({half, {b, 1, "other"}}, 1, between, 1) == "backed_up");
  CHECK(holding({half, rest}, 1, between - 1, 1) == "time_order");
}

// Partition 0 has executed three writes. Its survivor has applied the first, and holds the second in its log.
struct recovery_actors : actors {
  std::vector<entry> log;
  host_recovery_report report;

  recovery_actors() {
    for (std::uint64_t index = 1; index <= 3; ++index) {
      const call c = write();
      put(c), end(c, index);
      log.push_back(last[0]);
    }
    restarted_partition& told = report.partitions.emplace_back();
    told.from = two;
    told.last = {term_t(1), log_index(2)};
    told.known_committed = log_index(1);
    told.first_revision = std::uint64_t{1} << 40;
    referee.allow_restart(group_of(0));
  }
  // The survivor holds `held` entries, and the partition restarts with the first `applied` of them.
  void restart(std::size_t held, std::size_t applied, std::uint64_t revision = std::uint64_t{1} << 40) {
    map_state seed;
    seed.apply(log[0]);
    seed.publish();
    referee.on_survivor(two, group_of(0), seed,
                        {log.begin() + 1, log.begin() + static_cast<std::ptrdiff_t>(held)});
    for (std::size_t i = 1; i < applied; ++i) seed.apply(log[i]);
    seed.publish();
    seed.skip_to(log_index(revision));
    seed.publish();
    referee.on_replica({group_of(0), 1}, seed);
  }
  // A replica executes the call's put after the restart.
  void put_after_restart(const call& c) {
    last[0].index = log_index(referee.executed(group_of(0)));
    replicas[0].skip_to(last[0].index);
    put(c);
  }
};

TEST_CASE_FIXTURE(recovery_actors, "the judge of a recovery wants all that the survivor's log held") {
  SUBCASE("and no more") {
    CHECK(verdict([&] { restart(2, 2), referee.at_end(); }) == "kept");
    CHECK(referee.restarts().at(0).lost_writes == 1);
  }
  SUBCASE("also if it was not applied") {
    CHECK(verdict([&] { restart(2, 1); }) == "recovered");
  }
  SUBCASE("also if it was not committed") {
    const call c = write();
    const command_view command{command_kind::put, a, *c.branches[0].edits[0].value, 0, ++time, one};
    log.push_back({term_t(1), log_index(4), entry_type::command, encode(command), chain_hash(4)});
    CHECK(verdict([&] { restart(4, 3); }) == "recovered");
  }
  SUBCASE("at revisions that can't repeat") {
    CHECK(verdict([&] { restart(2, 2, 100); }) == "recovered");
  }
}

TEST_CASE_FIXTURE(recovery_actors, "the judge of a recovery keeps following the writes that overlap it") {
  const call c = write();
  put(c);
  log.push_back(last[0]);
  SUBCASE("a write that survived must not happen again") {
    CHECK(verdict([&] { restart(4, 4), put_after_restart(c); }) == "one_effect");
  }
  SUBCASE("a write that survived must not be refused") {
    CHECK(verdict([&] { restart(4, 4), refuse(c); }) == "true_refusal");
  }
  SUBCASE("a write that was lost may happen again") {
    CHECK(verdict([&] { restart(2, 2), put_after_restart(c), referee.at_end(); }) == "kept");
  }
  SUBCASE("a write that was lost must not be acknowledged afterwards") {
    CHECK(verdict([&] { restart(2, 2), end(c, 4), referee.at_end(); }) == "no_lost_write");
  }
}

TEST_CASE_FIXTURE(recovery_actors, "the judge of a recovery holds the report against what was lost") {
  restart(2, 2);
  std::string expected = "recovered";
  SUBCASE("that is right") {
    expected = "kept";
  }
  SUBCASE("that denies the loss") {
    report.partitions[0].complete = true;
  }
  SUBCASE("that omits the partition") {
    report.partitions.clear();
  }
  SUBCASE("that names a later entry") {
    report.partitions[0].last = replicas[0].applied();
  }
  SUBCASE("that names another host") {
    report.partitions[0].from = three;
  }
  SUBCASE("of a partition with a majority") {
    report.partitions.emplace_back().partition = 1;
  }
  CHECK(verdict([&] { referee.on_recovered(report); }) == expected);
}

// Three hosts that have all of three partitions.
picture settled_cluster() {
  configuration all;
  all.incoming = {{one, {}}, {two, {}}, {three, {}}};
  host_picture each;
  each.shards = found_shard_map(all.incoming, 3, 3);
  each.ready = true;
  for (std::uint64_t group = 1; group <= 4; ++group) {
    const node_id leader = group == 1 ? one : each.shards.shards[group - 2].leader;
    each.replicas[group_id(group)] = {0, leader, all, 0, 0, true, true};
    each.stored.insert({group_id(group), 0});
  }
  return {{{one, each}, {two, each}, {three, each}}, {}, true, 1000};
}

TEST_CASE("a partitioned cluster isn't settled while anything is left to do") {
  picture cluster = settled_cluster();
  const auto after = [&](const std::function<void(host_picture&, replica_picture&)>& change,
                         bool on_all = false) {
    cluster = settled_cluster();
    for (auto& [id, here] : cluster.hosts)
      if (on_all || id == three) change(here, here.replicas[group_of(0)]);
    const auto wrong = unsettled(cluster);
    return std::string(wrong ? name_of(wrong->which()) : "kept");
  };
  using h = host_picture&;
  using r = replica_picture&;
  CHECK(after([](h, r) {}) == "kept");
  CHECK(after([](h, r replica) { replica.leader = {}; }) == "led");
  CHECK(after([](h, r replica) { replica.leader = two; }) == "led");
  CHECK(after([](h, r replica) { replica.behind = 1; }) == "led");
  CHECK(after([](h, r replica) { replica.members.incoming.pop_back(); }) == "placed");
  CHECK(after([](h, r replica) { replica.generation = 1; }) == "placed");
  CHECK(after([](h here, r) { here.replicas.erase(group_of(1)); }) == "placed");
  CHECK(after([](h here, r) { here.shards.shards[0].leader = two; }) == "placed");
  CHECK(after([](h here, r) { here.shards.shards[0].moving = true; }, true) == "placed");
  CHECK(after([](h here, r) { here.shards.hosts[0].state = host_state::draining; }, true) == "placed");
  CHECK(after([](h, r replica) { replica.leader = two; }, true) == "spread");
  CHECK(after([](h here, r replica) { here.shards.shards[0].leader = replica.leader = two; }, true) ==
        "spread");
  CHECK(after([](h, r replica) { replica.reserved_keys = 1; }) == "no_leftovers");
  CHECK(after([](h here, r) { here.stored.insert({group_of(0), 1}); }) == "no_leftovers");
  CHECK(after([](h here, r) { here.log_bytes = 1001; }) == "no_leftovers");
  CHECK(after([](h, r replica) { replica.quiesced = false; }) == "rest");
}

}  // namespace
}  // namespace judged_partitions
