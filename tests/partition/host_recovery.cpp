// Partitions that have lost their majority restart from their surviving replicas.
#include <doctest/doctest.h>

#include "confman/detail/map/revision_skip.hpp"
#include "confman/detail/partition/placement/shard_recovery.hpp"
#include "partition/host_callers.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

shard_change recovery_of(const std::vector<std::uint64_t>& lost, bool confirmed = true) {
  shard_change change{.what = shard_change::action::recover, .force = confirmed};
  for (const std::uint64_t id : lost) change.lost.emplace_back(id);
  return change;
}

const noted_change& must_succeed(called_cluster& c, std::uint64_t on, const shard_change& change) {
  noted_change& call = c.begin(on, change);
  REQUIRE(c.await(call).what == "");
  return call;
}

void seven_voters(host_options& o) {
  o.meta_voters = 7;
}

// Partition p is on hosts p + 1, p + 2 and p + 3, modulo 5. Without hosts 4 and 5, partition 2 is left on
// host 3, and partition 3 on host 1.
struct five_written_hosts : calm_cluster {
  five_written_hosts() : calm_cluster({.hosts = 5, .partitions = 5}) {
    for (partition_id p = 0; p < 5; ++p) REQUIRE(!await(put(p + 1, p)));
    calm_down();
  }
  void lose_two() { crash({4, 5}); }
};

void check_recovered_cluster(called_cluster& c) {
  c.calm_down();
  const shard_map map = (*c.running().front())->shards();
  CHECK(map.hosts.size() == c.running().size());
  CHECK(encode_shard_map(map)[0] == 1);
  for (partition_id p = 0; p < map.shards.size(); ++p) {
    CHECK(map.shards[p].replicas.size() == std::min<std::size_t>(map.replicas, map.hosts.size()));
    CHECK(!c.await(c.put(map.shards[p].leader.value(), p)));
  }
  c.check_placement_at_rest();
}

}  // namespace

TEST_CASE("recovery: it reports without the confirmation, recovers with it, and can be repeated") {
  five_written_hosts c;
  // Host 3 misses an acknowledged write, and host 1 has one that is not committed.
  c.isolate(3);
  noted_write& missed = c.put(4, 2);
  REQUIRE(c.run_until([&] { return missed.outcome.has_value(); }));
  if (*missed.outcome) REQUIRE(!c.await(c.put(4, 2)));
  const std::string lost_key = c.writes.back().key;
  for (std::size_t i = 5; i < c.writes.size(); ++i) c.writes[i].outcome.reset();
  c.loses = [](const message& m) { return group_of(m) == group_of(3) && m.to == node_id(4); };
  const std::string unconfirmed_key = c.put(4, 3).key;
  c.step();
  c.lose_two();
  c.heal();
  c.loses = nullptr;
  const raft_core& survivor = c[1]->find(group_of(3))->core();
  const version last = survivor.log().last();
  const log_index committed = survivor.commit();
  REQUIRE(committed < last.index);

  const shard_map before = c[2]->shards();
  const noted_change& trial = must_succeed(c, 2, recovery_of({4, 5}, false));
  c.step(100);
  CHECK(c[2]->shards() == before);
  CHECK(!trial.report.applied);
  CHECK(mentions(trial.report.what, "Nothing was changed"));
  CHECK(mentions(trial.report.what, "Partition 2 restarts from host 3, with 1 keys"));
  REQUIRE(trial.report.partitions.size() == 2);
  const restarted_partition& planned = trial.report.partitions[1];
  CHECK(planned.partition == 3);
  CHECK(planned.from == node_id(1));
  CHECK(planned.last == last);
  CHECK(planned.known_committed == committed);
  CHECK(planned.missing.size() == 2);
  CHECK(!planned.complete);
  CHECK(planned.first_revision > last.index.value() + least_restore_skip);

  const noted_change& call = must_succeed(c, 2, recovery_of({4, 5}));
  CHECK(call.report.applied);
  CHECK(call.report.partitions.size() == 2);
  for (const shard& s : c[2]->shards().shards) CHECK((s.replicas.size() == 3 && !s.moving));
  check_recovered_cluster(c);
  CHECK(!c[2].serving[2]->get(lost_key));
  CHECK(c[2].serving[3]->get(unconfirmed_key).value().modify_revision() == last.index.value());
  CHECK(c[2].serving[3]->revision() > planned.first_revision);
  CHECK(c[2].serving[0]->revision() < 100);
  CHECK(mentions(c[3].events.back().what, "recovery has restarted partition 2"));

  const shard_map after = c[2]->shards();
  noted_change& again = c.begin(3, recovery_of({4, 5}));
  CHECK(!c.await(again));
  CHECK(again.report.partitions.empty());
  CHECK(c[2]->shards() == after);
  for (const std::uint64_t id : {1u, 2u, 3u}) c.restart(id);
  check_recovered_cluster(c);
}

TEST_CASE("recovery: it refuses live hosts, silent survivors and old hosts") {
  calm_cluster c({.hosts = 7, .partitions = 1, .replicas = 5, .tune = seven_voters});
  const auto refusal = [&c](const std::vector<std::uint64_t>& lost) {
    c.step(100);
    const shard_map before = c[7]->shards();
    const failure outcome = c.perform(7, recovery_of(lost));
    CHECK(c[7]->shards() == before);
    return outcome.what;
  };
  CHECK(mentions(refusal({}), "name the hosts"));
  const std::uint64_t unheard = c.leader(meta_group) == node_id(1) ? 2 : 1;
  c.cut(7, unheard);
  CHECK(mentions(refusal({unheard}), " is alive"));
  c.heal();
  c.crash({1, 2, 3});
  c[6].outdated = true;
  CHECK(mentions(refusal({1, 2, 3}), "not confirmed for host 6"));
  c[6].outdated = false;
  c.loses = [](const message& m) { return m.from == node_id(4) && is_of_service(m, survey_service_number); };
  CHECK(mentions(refusal({1, 2, 3}), "host 4 did not answer"));
}

TEST_CASE("recovery: a host that was cut off does not discard the live majority") {
  for (const bool beats_return : {true, false}) {
    CAPTURE(beats_return);
    calm_cluster c({.partitions = 1});
    c.isolate(3);
    c.step(100);
    REQUIRE(!c.await(c.put(1, 0)));
    noted_change& call = c.begin(3, recovery_of({1, 2}));
    c.step();
    c.heal();
    // Without beats, the appends of the directory group still let host 3 read and change the shard map.
    c.loses = [beats_return](const message& m) {
      return !beats_return && m.to == node_id(3) && group_of(m) != meta_group;
    };
    // check_placement() looks for this key in partition 0.
    for (int i = 0; i < 50; ++i, c.step()) c.submit_config(1, command_to_put(c.writes.front().key));
    c.loses = nullptr;
    REQUIRE(mentions(c.await(call).what, "host 1 is alive"));
    check_recovered_cluster(c);
  }
}

TEST_CASE("recovery: a host that returns while the call waits for the shard map is not taken for lost") {
  calm_cluster c({.partitions = 1, .replicas = 2});
  c.crash(1);
  c.step(200);
  const std::uint64_t asker = c.leader(meta_group) == node_id(3) ? 2 : 3;
  c.delay = [](const message& m) -> tick_count {
    return std::holds_alternative<read_index_response>(m.body) ? 25 : 0;
  };
  noted_change& call = c.begin(asker, recovery_of({1}));
  c.step();
  c.start(1);
  CHECK(mentions(c.await(call).what, "host 1 is alive"));
}

TEST_CASE("recovery: it takes the most recent of several survivors") {
  for (const std::uint64_t behind : {4u, 5u}) {
    calm_cluster c({.hosts = 7, .partitions = 1, .replicas = 5, .tune = seven_voters});
    c.isolate(behind);
    REQUIRE(!c.await(c.put(1, 0)));
    c.crash({1, 2, 3});
    c.heal();
    const noted_change& call = must_succeed(c, 6, recovery_of({1, 2, 3}));
    CHECK(call.report.partitions.at(0).from == node_id(9 - behind));
    check_recovered_cluster(c);
  }
}

TEST_CASE("recovery: it keeps the other survivors, and does not complete, until the partition is refilled") {
  for (const bool lost_again : {false, true}) {
    CAPTURE(lost_again);
    calm_cluster c({.hosts = 7, .partitions = 1, .replicas = 4, .tune = seven_voters});
    REQUIRE(!c.await(c.put(1, 0)));
    c.calm_down();
    c.crash({1, 2});
    c.loses = [](const message& m) { return group_of(m) == group_of(0) && m.to > node_id(4); };
    noted_change* call = &c.begin(7, recovery_of({1, 2}));
    c.step(400);
    CHECK(!call->outcome);
    const shard_map map = c[7]->shards();
    CHECK((map.shards[0].leader == node_id(3) && !map.shards[0].restarting));
    CHECK(*decode_shard_map(encode_shard_map(map)) == map);
    REQUIRE(c[4]->find(group_of(0)));
    CHECK(c[4]->state(group_of(0))->get(c.writes.front().key));
    CHECK(!c[4]->serves(0));
    if (lost_again) {
      c.crash(3);
      call = &c.begin(7, recovery_of({1, 2, 3}));
    }
    c.loses = nullptr;
    REQUIRE(c.await(*call).what == "");
    CHECK(call->report.partitions.at(0).from == node_id(lost_again ? 4 : 3));
    CHECK(c[c.leader(group_of(0))]->find(group_of(0))->core().members().incoming.size() == 4);
    CHECK(call->report.what.find("fewer than") == std::string::npos);
    check_recovered_cluster(c);
  }
}

TEST_CASE("recovery: it reports the partitions that it cannot refill") {
  calm_cluster c({.hosts = 5, .partitions = 1, .replicas = 4});
  REQUIRE(!c.await(c.put(1, 0)));
  c.calm_down();
  c.crash({1, 2});
  const noted_change& call = must_succeed(c, 5, recovery_of({1, 2}));
  CHECK(mentions(call.report.what, "has finished, but partition 0 has fewer than 4 replicas"));
  check_recovered_cluster(c);
}

TEST_CASE("recovery: of two replicas, the survivor has every acknowledged write") {
  calm_cluster c({.partitions = 3, .replicas = 2});
  for (partition_id p = 0; p < 3; ++p) REQUIRE(!c.await(c.put(p + 1, p)));
  c.crash(3);
  const noted_change& call = must_succeed(c, 1, recovery_of({3}));
  REQUIRE(call.report.partitions.size() == 2);
  for (const restarted_partition& p : call.report.partitions) CHECK(p.complete);
  check_recovered_cluster(c);
}

TEST_CASE("recovery: it does not promise that nothing is lost if the group may have left the survivor") {
  calm_cluster c({.partitions = 1, .replicas = 1});
  // Host 1 never learns that it was removed, and the shard map never learns that the move is over.
  c.delay = [](const message&) { return tick_count{1}; };
  REQUIRE(!c.ask(3, {shard_change::action::move, 0, node_id(1), node_id(2)}));
  c.loses = [&c](const message& m) {
    const group* const target = m.from == node_id(2) ? c[2]->find(group_of(0)) : nullptr;
    return target && target->core().members().is_voter(node_id(2)) &&
           !target->core().members().contains(node_id(1));
  };
  REQUIRE(c.run_until(
      [&] { return c[2]->serves(0) && !c[2]->find(group_of(0))->core().members().contains(node_id(1)); }));
  REQUIRE(!c.await(c.put(2, 0)));
  c.crash(2);
  c.loses = nullptr;
  const noted_change& call = must_succeed(c, 3, recovery_of({2}));
  REQUIRE(!c[1].serving[0]->get(c.writes.back().key));
  CHECK(!call.report.partitions.at(0).complete);
}

TEST_CASE("recovery: a partition without a survivor restarts empty, and never repeats a revision") {
  calm_cluster c({.hosts = 4, .partitions = 1, .replicas = 1});
  std::uint64_t used = 0;
  for (int round = 0; round < 2; ++round) {
    const node_id holder = c.leader(group_of(0));
    REQUIRE(!c.await(c.put(holder.value(), 0)));
    used = c[holder].serving[0]->revision();
    c.writes.clear();
    c.crash(holder.value());
    const noted_change& call = must_succeed(c, 4, recovery_of({holder.value()}));
    CHECK(!call.report.partitions.at(0).from);
    CHECK(mentions(call.report.what, "ALL ITS KEYS ARE LOST"));
    c.calm_down();
    const read_guard view = c[c.leader(group_of(0))].serving[0]->read();
    CHECK(view.size() == 0);
    CHECK(view.revision() > used + least_restore_skip);
  }
  check_recovered_cluster(c);
}

TEST_CASE("recovery: it works after forced removals, and from a survivor that is being drained") {
  five_written_hosts c;
  c.start(6);
  c.calm_down();
  c.lose_two();
  for (const std::uint64_t id : {4u, 5u})
    CHECK(!c.ask(1, {shard_change::action::remove, 0, node_id(id), {}, true}));
  CHECK(!c.ask(1, {shard_change::action::drain, 0, node_id(3), {}, true}));
  c.step(300);
  REQUIRE(c.perform(2, recovery_of({4, 5})).what == "");
  check_recovered_cluster(c);
  CHECK(replicas_on(c[1]->shards(), node_id(3)) == 0);
}

TEST_CASE("recovery: it refuses to leave a partition without a majority") {
  five_written_hosts c;
  c.lose_two();
  c.step(100);
  const shard_map before = c[1]->shards();
  for (const bool confirmed : {false, true})
    CHECK(mentions(c.perform(1, recovery_of({4}, confirmed)).what,
                   "partitions 2 and 3 would still have no majority, because host 5 is down too"));
  CHECK(c[1]->shards() == before);
}

TEST_CASE("recovery: it counts a host that an earlier recovery or forced removal has given up") {
  for (const bool recovers : {true, false}) {
    CAPTURE(recovers);
    five_written_hosts c;
    c.crash(4);
    c.step(100);
    c.loses = [](const message& m) { return group_of(m) == group_of(2) || group_of(m) == group_of(3); };
    REQUIRE(!c.ask(1, recovers ? recovery_of({4})
                               : shard_change{shard_change::action::remove, 0, node_id(4), {}, true}));
    c.crash(5);
    c.loses = nullptr;
    c.step(100);
    const noted_change& call = must_succeed(c, 1, recovery_of({5}));
    CHECK(call.report.partitions.size() >= 2);
    CHECK(mentions(call.report.what, "also counts host 4 as lost"));
    REQUIRE(c.run_until([&] { return c[1]->shards().hosts.size() == 3; }));
    check_recovered_cluster(c);
  }
}

TEST_CASE("recovery: if the target of the refill dies, removing it lets the other survivors take over") {
  called_cluster c({.hosts = 7, .partitions = 1, .replicas = 6, .tune = seven_voters});
  c.start(8);
  c.calm_down();
  const shard placed = c[1]->shards().shards[0];
  std::vector<std::uint64_t> lost, spare;
  for (std::uint64_t id = 1; id <= 8; ++id) (placed.find(node_id(id)) ? lost : spare).push_back(id);
  const std::uint64_t asker = lost.back();
  lost.resize(3);
  for (const std::uint64_t id : lost) c.crash(id);
  c.loses = [&placed](const message& m) { return group_of(m) == group_of(0) && !placed.find(m.to); };
  noted_change& call = c.begin(asker, recovery_of(lost));
  REQUIRE(c.run_until([&] { return c[asker]->shards().hosts.size() == 5; }));
  c.crash(spare.back());
  c.loses = nullptr;
  CHECK(mentions(c.await(call).what, "permanently lost, remove it"));
  REQUIRE(c.perform(asker, {shard_change::action::remove, 0, node_id(spare.back())}).what == "");
  check_recovered_cluster(c);
}

TEST_CASE("recovery: the hosts can be lost at any moment of a move") {
  std::set<std::size_t> restarts;
  for (tick_count moment = 0; moment <= 24; ++moment) {
    CAPTURE(moment);
    calm_cluster c({.hosts = 5, .partitions = 1, .seed = moment + 1});
    REQUIRE(!c.await(c.put(1, 0)));
    c.delay = [](const message&) { return tick_count{1}; };
    REQUIRE(!c.ask(5, {shard_change::action::move, 0, node_id(3), node_id(4)}));
    c.step(moment);
    const std::uint64_t second = 3 + moment % 2;
    c.crash({1, second});
    const noted_change& call = must_succeed(c, 5, recovery_of({1, second}));
    restarts.insert(call.report.partitions.size());
    check_recovered_cluster(c);
  }
  CHECK(restarts.size() == 2);
}

TEST_CASE("recovery: in a joint configuration, a partition needs both majorities") {
  std::vector<member> all;
  for (std::uint64_t id = 1; id <= 5; ++id) all.push_back({node_id(id), incarnation_id(id)});
  survey_result survey;
  survey.map = found_shard_map(all, 1, 5);
  survey.map.shards[0].moving = true;
  const auto restarted = [&](const std::vector<std::uint64_t>& lost) {
    const shard_change change = recovery_of(lost);
    survey.facts.down = change.lost;
    survey.answers.clear();
    for (const member& m : all) {
      if (survey.facts.is_down(m.id)) continue;
      surveyed_replica& r = survey.answers[m.id].replicas[0];
      r.incarnation = m.incarnation;
      r.last = {term_t(1), log_index(9)};
      r.members.outgoing = {all[0], all[1], all[2]};
      r.members.incoming = {all[2], all[3], all[4]};
    }
    host_recovery_report report;
    const result<shard_map> next = begin_recovery(survey.map, change, survey, report);
    REQUIRE(next);
    return next->shards[0].restarting;
  };
  CHECK(restarted({1, 2}));
  CHECK(restarted({4, 5}));
  CHECK(!restarted({1, 5}));
}

TEST_CASE("recovery: a survivor's revisions count more than its term, and are never used again") {
  std::vector<member> all;
  for (std::uint64_t id = 1; id <= 5; ++id) all.push_back({node_id(id), incarnation_id(id)});
  const shard_change change = recovery_of({1, 2, 3});
  survey_result survey;
  survey.map = found_shard_map(all, 1, 5);
  survey.facts.down = change.lost;
  const version skipped{term_t(2), log_index(restart_revision(10'000))};
  survey.answers[node_id(4)].replicas[0].last = {term_t(9), log_index(100)};
  survey.answers[node_id(5)].replicas[0].last = skipped;
  host_recovery_report report;
  REQUIRE(begin_recovery(survey.map, change, survey, report));
  CHECK(report.partitions.at(0).from == node_id(5));
  CHECK(report.partitions.at(0).first_revision > skipped.index.value() + least_restore_skip);
  survey.answers[node_id(5)].replicas[0].last.index = log_index(restart_revision(max_generation));
  const failure exhausted = begin_recovery(survey.map, change, survey, report).error();
  check_failure(exhausted, errc::bad_change, "can't skip any more revisions");
}

TEST_CASE("recovery: a second call at the same time does not restart the partitions that the first moves") {
  five_written_hosts c;
  c.crash(5);
  c.step(100);
  for (noted_change* call : {&c.begin(1, recovery_of({5})), &c.begin(1, recovery_of({5}))}) {
    REQUIRE(c.await(*call).what == "");
    CHECK(call->report.partitions.empty());
  }
  check_recovered_cluster(c);
}

TEST_CASE("recovery: it reports the losses even if the answer to its change of the shard map is lost") {
  five_written_hosts c;
  c.lose_two();
  c.step(200);
  const node_id asker(c.leader(meta_group).value() % 3 + 1);
  bool sent = false;
  c.loses = [&](const message& m) {
    if (group_of(m) != meta_group) return false;
    sent = sent || (m.from == asker && (std::holds_alternative<forward_request>(m.body) ||
                                        std::holds_alternative<extended_forward_request>(m.body)));
    return sent && m.to == asker;
  };
  noted_change& call = c.begin(asker.value(), recovery_of({4, 5}));
  REQUIRE(c.run_until([&] { return sent; }));
  c.step(200);
  c.loses = nullptr;
  REQUIRE(c.await(call).what == "");
  CHECK(call.report.partitions.size() == 2);
}

TEST_CASE("recovery: it resumes after a crash of any host between any two steps") {
  bool finished = false;
  for (std::uint64_t rounds = 0; !finished && rounds < 300; rounds += rounds < 30 ? 1 : 9) {
    for (const std::uint64_t victim : {2u, 3u}) {
      CAPTURE(rounds);
      CAPTURE(victim);
      calm_cluster c({.partitions = 1, .replicas = 2, .seed = rounds + 1});
      REQUIRE(!c.await(c.put(1, 0)));
      c.crash(1);
      REQUIRE(c.run_until([&] { return c.leader(meta_group) && c[3]->silent(node_id(1)); }));
      const noted_change& first = c.begin(3, recovery_of({1}));
      for (std::uint64_t i = 0; i < rounds; ++i)
        if (!c.one_round()) c.step();
      finished = first.outcome.has_value() && !*first.outcome;
      c.restart(victim);
      // Once the shard map has the recovery, nobody has to ask again.
      REQUIRE(!c.ask(3, recovery_of({1}, false)));
      const shard_host* const lost = c[3]->shards().find(node_id(1));
      if (lost && lost->state == host_state::active) (void)c.ask(3, recovery_of({1}));
      REQUIRE(c.run_until([&] { return !c[3]->shards().find(node_id(1)); }));
      check_recovered_cluster(c);
    }
  }
  CHECK(finished);
}

TEST_CASE("recovery: a large replica survives a full disk, and lost hosts that return disturb nothing") {
  five_written_hosts c;
  const std::string large(200'000, 'v');
  for (int i = 0; i < 15; ++i)
    REQUIRE(!c.await(c.submit(3, 2, command_to_put("/large/" + std::to_string(i), large))));
  c.lose_two();
  c[3].snapshots_fail = true;
  REQUIRE(!c.ask(2, recovery_of({4, 5})));
  c.step(100);
  REQUIRE(c[2]->shards().shards[2].restarting);
  CHECK(mentions(c[3].events.back().what, "can't restart partition 2 yet"));

  // The lost hosts never learn of the recovery, and elect a leader among themselves.
  c.loses = [](const message& m) { return group_of(m) == meta_group && m.to >= node_id(4); };
  const version frozen = c[3]->find(group_of(2))->core().log().last();
  c.start({4, 5});
  REQUIRE(c.run_until([&] { return c.leader(group_of(2)) >= node_id(4); }));
  noted_write& stale = c.put(4, 2);
  REQUIRE(!c.await(stale));
  stale.outcome.reset();
  CHECK(c[3]->find(group_of(2))->core().log().last() == frozen);

  c[3].snapshots_fail = false;
  REQUIRE(c.run_until([&] { return c[2]->serves(2) && !c[2]->shards().shards[2].moving; }));
  c.step(200);
  const term_t term = c[2]->find(group_of(2))->core().term();
  for (int i = 0; i < 3; ++i) c.restart(4), c.restart(5), c.step(150);
  CHECK(c[2]->find(group_of(2))->core().term() == term);
  CHECK(!c[2].serving[2]->get(stale.key));
  c.lose_two();
  c.loses = nullptr;
  REQUIRE(c.run_until([&] { return c[1]->shards().hosts.size() == 3; }));
  check_recovered_cluster(c);
}

TEST_CASE("recovery: if the chosen survivor is lost during the restart, the next one takes over") {
  calm_cluster c({.hosts = 7, .partitions = 1, .replicas = 4, .tune = seven_voters});
  REQUIRE(!c.await(c.put(1, 0)));
  c.crash({1, 2});
  c[3].snapshots_fail = true;
  REQUIRE(!c.ask(7, recovery_of({1, 2})));
  c.step(50);
  REQUIRE(c[7]->shards().shards[0].leader == node_id(3));
  c.crash(3);
  const noted_change& call = must_succeed(c, 7, recovery_of({1, 2, 3}));
  CHECK(call.report.partitions.at(0).from == node_id(4));
  check_recovered_cluster(c);
}

TEST_CASE("recovery: a host stops if it can't sync the snapshot of a restarted partition") {
  calm_cluster c({.partitions = 1, .replicas = 2});
  c.crash(1);
  c[2].snapshots_fail = true;
  REQUIRE(!c.ask(3, recovery_of({1})));
  c.step(20);
  c[2].disk_stalls = true;
  REQUIRE(c.run_until([&] { return !c[2].snapshot_jobs.empty(); }));
  const failure unsynced(errc::sync_failed, "the disk is broken");
  c.at(2).done(snapshot_answer{c[2].snapshot_jobs.front().replica, snapshot_answer::taken{unsynced}});
  c.step();
  CHECK((c[2].failed.code == errc::sync_failed && mentions(c[2].failed.what, unsynced.what)));
}

TEST_CASE("recovery: a host ignores a malformed survey") {
  calm_cluster c({.partitions = 2});
  c.crash(3);
  std::vector<std::string> seen;
  c.loses = [&seen](const message& m) {
    const auto* const own = std::get_if<host_message>(&m.body);
    if (own && own->service == survey_service_number) seen.emplace_back(own->bytes.view());
    return false;
  };
  REQUIRE(!c.perform(1, recovery_of({3}, false)));
  c.loses = nullptr;
  REQUIRE(seen.size() >= 2);
  for (const std::string& bytes : seen) {
    for (std::size_t at = 0; at < bytes.size(); ++at) {
      std::string damaged = bytes;
      damaged[at] = '\xff';
      c.at(2).send(node_id(1), survey_service_number, shared_bytes::copy(damaged));
      c.at(2).send(node_id(1), survey_service_number, shared_bytes::copy(bytes.substr(0, at)));
    }
  }
  REQUIRE(c.perform(1, recovery_of({3})).what == "");
  check_recovered_cluster(c);
}
