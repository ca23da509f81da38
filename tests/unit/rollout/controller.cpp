// The controller advances on evidence, and otherwise repeats, holds or rolls back.
#include "unit/rollout/world.hpp"

namespace rollout_test {

TEST_CASE("rollout controller: a harmful value stops at the first cohort, even if the leader is killed") {
  const std::pair<const char*, const char*> cases[] = {
      {"abort", "1 of 1 lost (host-"}, {"late", "1 of 1 lost"},
      {"harm", "1 of 1 unhealthy"},    {"throw", "a callback threw"},
      {"cut", "1 of 1 lost"},          {"hang", "on hold for 10 minutes: 1 of 1 did not"}};
  for (const auto& one : cases)
    for (const bool leader_dies : {false, true}) {
      CAPTURE(std::string(one.first));
      world w(3, 4);
      for (process& p : w.all) p.quiet_end = true;
      const std::uint64_t id = w.begin_first_cohort("/a", one.first, plan_of("1,50%"));
      if (leader_dies) {
        world::crash(w.member(1));
        w.elect(2);
      }
      w.run(15s);
      w.tick = 5s;
      const status ended = w.finish(id, 11min);
      CHECK(ended.state == phase::rolled_back);
      CHECK(ended.stage_index == 1);
      CHECK_MESSAGE(mentions(ended.reason, one.second), ended.reason);
      CHECK(w.reached(id) == 1);
      CHECK(w.value("/a") == "(absent)");
    }
}

TEST_CASE("rollout controller: a process that crashes and restarts at once does not pass a short bake") {
  world w(3, 4);
  const std::uint64_t id = w.begin_first_cohort("/a", "late", plan_of("1"));
  process& victim = w.only_user(id);
  victim.quiet_end = true;
  w.run(1s);
  REQUIRE_FALSE(victim.running);
  w.restart(victim);
  CHECK(w.finish(id).state == phase::rolled_back);
  CHECK(w.reached(id) == 1);
}

TEST_CASE("rollout controller: a tolerated death is not replaced if all other canaries have left") {
  world w(1, 6);
  plan lenient = plan_of("3", 20s);
  lenient.tolerance = whole_fleet / 2;
  const std::uint64_t id = w.begin_first_cohort("/a", "late", lenient);
  const std::vector<process*> canaries = w.users(id);
  REQUIRE(canaries.size() == 3);
  w.leave(*canaries[0]);
  w.leave(*canaries[1]);
  const status ended = w.finish(id);
  CHECK_MESSAGE(mentions(ended.reason, "1 of 3 lost"), ended.reason);
  CHECK(w.reached(id) == 3);
}

TEST_CASE("rollout controller: a program that is out of reach is not left untested") {
  world w(3, 4);
  process& remote = w.add(0, search);
  remote.cut = remote.orphan = true;
  w.run(15s);
  const std::uint64_t id = w.begin("/a", "1", plan_of("1"));
  const status held = w.finish(id, 30s);
  CHECK(held.state == phase::holding);
  CHECK(mentions(held.reason, "are unreachable"));
  remote.cut = false;
  CHECK(w.finish(id).state == phase::promoted);
  CHECK(remote.used.contains(id));
}

TEST_CASE("rollout controller: a trial waits briefly for a program that is reconnecting") {
  for (const bool returns : {true, false}) {
    world w(3, 4);
    process& remote = w.add(0, search);
    remote.cut = true;
    w.step();
    const std::uint64_t id = w.begin("/a", "1", trial_plan());
    w.run(1s);
    remote.cut = !returns;
    CHECK(w.finish(id, 4s).state == phase::accepted);
    CHECK(remote.checked.contains(id) == returns);
  }
}

TEST_CASE("rollout controller: the tolerance applies to each catalog") {
  for (const std::size_t harmed : {3, 4}) {
    world w(1, 309);
    w.tick = 1s;
    const std::uint64_t id = w.begin("/a", "harm", plan_of("100%"));
    for (std::size_t i = 0; i < w.all.size(); ++i) w.all[i].immune = i < 6 || i >= 6 + harmed;
    const status ended = w.finish(id);
    CHECK(ended.state == (harmed == 3 ? phase::promoted : phase::rolled_back));
    if (harmed == 4) CHECK(mentions(ended.reason, "4 of 310 unhealthy (host-"));
    if (harmed == 4) CHECK(ended.reason.ends_with(": over 5% errors)"));
  }
  world w(1, 200);
  for (process& p : w.all) p.immune = true;
  w.add(0, search);
  CHECK(w.finish(w.begin("/a", "harm", plan_of("100%"))).reason ==
        "1 of 1 unhealthy (host-202: over 5% errors)");
}

TEST_CASE("rollout controller: no tolerance covers a refusal, a lost member or total silence") {
  world w(3, 4);
  plan lenient = plan_of("100%", 5s);
  lenient.tolerance = whole_fleet;
  for (process& p : w.all) p.immune = &p != &w.member(3);
  CHECK(w.finish(w.begin("/a", "throw", lenient)).state == phase::rolled_back);
  CHECK(mentions(w.finish(w.begin("/a", "abort", lenient)).reason, "host-3 is lost"));
  for (process& p : w.all) p.immune = false;
  for (int i = 0; i < 2; ++i) w.add(0, search);
  CHECK(w.finish(w.begin("/z", "hang", lenient)).state == phase::holding);
}

TEST_CASE("rollout controller: only a process that was healthy before can fail by health") {
  for (const char* text : {"cure", "2"}) {
    world w(3, 4);
    for (process& p : w.all) p.illness = "overloaded";
    CHECK(w.finish(w.begin("/a", text, plan_of("1,3"))).state == phase::promoted);
  }
}

TEST_CASE("rollout controller: harm counts even if the process then recovers and leaves") {
  world w(3, 4);
  const std::uint64_t id = w.begin_first_cohort("/a", "2", plan_of("1"));
  process& p = w.only_user(id);
  for (const char* illness : {"slow", "", ""}) {
    p.illness = illness;
    w.step_processes();
  }
  w.leave(p);
  CHECK(w.finish(id).state == phase::rolled_back);
  CHECK(w.reached(id) == 1);
}

TEST_CASE("rollout controller: a canary that leaves is replaced, but not while another may be dead") {
  for (const bool other_dies : {false, true}) {
    world w(3, 6);
    const std::uint64_t id = w.begin_first_cohort("/a", "2", plan_of("2"));
    const std::vector<process*> first = w.users(id);
    w.leave(*first.at(0));
    first.at(1)->quiet_end = true;
    if (other_dies) world::crash(*first.at(1));
    w.run(other_dies ? 3s : 11s);  // Its slot waits 10 s for a successor.
    CHECK(w.of(id).stage_index == 1);
    CHECK(w.reached(id) == (other_dies ? 2 : 3));
    CHECK(w.finish(id).state == (other_dies ? phase::rolled_back : phase::promoted));
  }
}

TEST_CASE("rollout controller: it gives up when every canary leaves") {
  world w(3, 30);
  const std::uint64_t id = w.begin("/a", "2", plan_of("1"));
  for (int i = 0; i < 100; ++i) {
    w.step();
    for (process* p : w.users(id)) w.leave(*p);
  }
  CHECK(w.of(id).state == phase::rolled_back);
  CHECK(w.reached(id) == 2);
}

TEST_CASE("rollout controller: it holds while processes are unknown, and resumes when they return") {
  world w(3, 25);
  const std::uint64_t id = w.begin_first_cohort("/a", "2", plan_of("100%", 30s));
  for (process& p : w.all) p.cut = p.orphan = p.row.member == 0;
  w.run(12s);
  CHECK(w.of(id).state == phase::holding);
  CHECK(w.of(id).cohort.unknown == 25);
  CHECK(mentions(w.of(id).reason, "25 of 28 did not answer"));
  for (process& p : w.all) p.cut = false;
  w.run(1s);
  CHECK(w.of(id).state == phase::running);
  CHECK(w.finish(id).state == phase::promoted);
}

TEST_CASE("rollout controller: a hold says that the canary's source is gone, and takes no other canary") {
  world w(3, 6);
  const std::uint64_t id = w.begin_first_cohort("/a", "2", plan_of("1", 5min));
  process& canary_process = w.only_user(id);
  canary_process.orphan = true;
  world::crash(canary_process);
  w.run(7s);
  CHECK(mentions(w.of(id).reason, "its connection has ended or is silent"));
  w.run(10s);
  CHECK(mentions(w.of(id).reason, canary_process.row.name + ": its relay or member is gone"));
  const std::size_t writes = w.writes;
  w.tick = 5s;
  w.run(9min);
  CHECK(w.writes == writes);
  CHECK(w.finish(id, 2min).state == phase::rolled_back);
  CHECK(w.reached(id) == 1);
}

TEST_CASE("rollout controller: only binding rows that had no room prevent a rollout") {
  world w(3, 2);
  const auto with_dropped_rows = [&w](bool binding) {
    w.rows().describe(w.rows().open(false, w.now), {0, binding, true});
    return w.at();
  };
  transaction t;
  t.put("/a", "2");
  CHECK_FALSE(start_rollout(with_dropped_rows(true), t.encoded(), plan_of("1"), 0));
  w.refresh();
  CHECK(start_rollout(with_dropped_rows(false), t.encoded(), plan_of("1"), 0));
  const std::uint64_t id = w.begin(t, plan_of("1"));
  for (int i = 0; i < 100; ++i) {
    w.step_processes();
    for (const rollout::proposal& next : w.controllers[1].step(with_dropped_rows(false)))
      CHECK_FALSE(w.commit(next.write));
  }
  CHECK(w.of(id).state == phase::promoted);
}

TEST_CASE("rollout controller: a forgotten row is no evidence, unless its departure was recorded") {
  for (const bool orderly : {false, true}) {
    world w(3, 6);
    const std::uint64_t id = w.begin_first_cohort("/a", "2", plan_of("3"));
    process& p = *w.users(id).at(0);
    orderly ? w.leave(p) : world::crash(p);
    w.run(1s);
    p.forgotten = true;
    w.elect(2);
    CHECK(w.finish(id).state == (orderly ? phase::promoted : phase::holding));
  }
}

TEST_CASE("rollout controller: it records departures before a quick rolling restart erases the tables") {
  for (const bool leader_first : {false, true}) {
    world w(3, 6);
    const std::uint64_t id = w.begin_first_cohort("/a", "2", plan_of("100%"));
    w.tick = 50ms;
    w.elect(1);
    w.step();  // The controller has just written, so departures would normally wait.
    process& reader = w.all.back();
    process& member = w.member(leader_first ? 1 : 3);
    w.leave(reader);
    w.leave(member);
    if (leader_first) w.elect(2);
    w.step();
    reader.forgotten = member.forgotten = true;
    w.restart(member);
    w.elect(3);
    const status ended = w.finish(id);
    CHECK_MESSAGE(ended.state == phase::promoted, ended.reason);
  }
}

TEST_CASE("rollout controller: a reader's former relay cannot declare it lost to members that just started") {
  for (const bool listed : {false, true}) {
    for (const bool returns : {false, true}) {
      world w(3, 4);
      process& reader = listed ? w.all.back() : w.add(0, 3);  // The leader lacks the third catalog.
      const std::uint64_t id = w.begin_first_cohort("/a", "2", plan_of("100%"));
      w.cluster.complete = false;
      reader.cut = true;
      reader.known.state = presence::lost;
      w.run(3s);
      CHECK_FALSE(has_ended(w.of(id).state));
      w.cluster.complete = true;
      reader.cut = !returns;
      CHECK(w.finish(id).state == (returns ? phase::promoted : phase::rolled_back));
    }
  }
}

TEST_CASE("rollout controller: members that the last stage has killed roll it back when they restart") {
  for (const bool remembered : {false, true}) {
    world w(3, 0);
    const std::uint64_t id = w.begin("/a", "abort", plan_of("100%"));
    while (w.of(id).stage_index == 0) w.step();
    w.step_processes();
    for (std::uint64_t member = 1; member <= 3; ++member) {
      REQUIRE_FALSE(w.member(member).running);
      w.member(member).forgotten = !remembered;
      w.restart(w.member(member));
    }
    w.elect(2);
    const status ended = w.finish(id, 1s);
    CHECK(ended.state == phase::rolled_back);
    CHECK(mentions(ended.reason, "no running member saw how it stopped") == !remembered);
    CHECK(w.reached(id) == 3);
  }
}

TEST_CASE("rollout controller: a new leader fences the old one, and starts the bake again") {
  world w(3, 4);
  const std::uint64_t id = w.begin_first_cohort("/a", "2", plan_of("1", 5s));
  std::vector<rollout::proposal> stale;
  for (int i = 0; i < 40 && stale.empty(); ++i) {
    w.step_processes();
    stale = w.decide();
  }
  CHECK(w.decide().empty());
  w.elect(2);
  w.step();
  CHECK(w.commit(stale.at(0).write) == errc::compare_failed);
  w.run(4s);
  CHECK(w.of(id).stage_index == 1);
  --w.cluster.term;
  CHECK(controller().step(w.at()).empty());
  ++w.cluster.term;
  w.run(1500ms);
  CHECK(w.of(id).stage_index == 2);
}

TEST_CASE("rollout controller: a deposed leader does not even abort a rollout") {
  world w(3, 4);
  w.elect(2);
  const std::uint64_t id = w.begin_first_cohort("/a", "2", plan_of("1"));
  w.put("/a", "3");
  --w.cluster.term;
  CHECK(controller().step(w.at()).empty());
  ++w.cluster.term;
  CHECK(w.finish(id, 250ms).state == phase::aborted);
}

TEST_CASE("rollout controller: a proposal that is lost is made again") {
  world w(3, 1);
  const std::uint64_t id = w.begin("/a", "2", plan_of("1"));
  CHECK(w.decide().size() == 1);
  CHECK(w.finish(id).state == phase::promoted);
}

TEST_CASE("rollout controller: a rollout of another cluster id or timeline is aborted") {
  for (const auto field : {&cluster_facts::cluster, &cluster_facts::timeline}) {
    world w(3, 1);
    w.cluster.term = 9;
    const std::uint64_t id = w.begin_first_cohort("/a", "2", plan_of("1"));
    ++(w.cluster.*field);
    w.cluster.term = 1;
    CHECK(w.finish(id, 250ms).state == phase::aborted);
    CHECK(mentions(w.of(id).reason, "restored"));
  }
}

TEST_CASE("rollout controller: twenty good rollouts complete during a rolling restart") {
  for (const std::size_t readers : {0, 12}) {
    world w(3, readers);
    w.tick = 500ms;
    std::size_t oldest = 0;
    for (int round = 0; round < 20; ++round) {
      const std::uint64_t id = w.begin("/a", std::to_string(round), plan_of("1,10%", 1s));
      for (int i = 0; i < 60 && !has_ended(w.of(id).state); ++i) {
        process& p = w.all[oldest++];
        if (p.row.member == w.cluster.leader) w.elect(p.row.member % 3 + 1);
        w.leave(p);
        w.run(1s);
        w.restart(p);
        w.run(readers == 0 ? 3s : 500ms);
        p.forgotten = true;
      }
      REQUIRE_MESSAGE(w.of(id).state == phase::promoted, w.of(id).reason);
    }
    CHECK(oldest > 2 * (3 + readers));
  }
}

// The processes of this world react to the value of the lowest key.
TEST_CASE("rollout controller: a key that is declared after the start is tested from the trial on") {
  for (const std::uint32_t stage_index : {0U, 1U, 2U})
    for (const std::string text : {"2", "bad"}) {
      world w(3, 4);
      transaction t;
      const std::uint64_t id = w.begin(t.put("/a", "2").put("/0", text).put("/other", "2"), plan_of("1"));
      w.reach(id, stage_index);
      w.catalogs = catalog::catalog_set({catalog_of(billing, {"/a"}), catalog_of(search, {"/0"})});
      const process& newcomer = w.add(0, search);
      const bool good = text == "2";
      CHECK(w.finish(id).state == (good ? phase::promoted : phase::refused));
      CHECK(newcomer.used.contains(id) == good);
      CHECK(w.value("/a") + w.value("/0") + w.value("/other") == (good ? "222" : "(absent)(absent)(absent)"));
      CHECK(w.system_keys("S") == 0);
    }
}

TEST_CASE("rollout controller: a rollout is aborted if newly declared keys exceed the limit") {
  world w(3, 4);
  transaction t;
  t.put("/a", "2").put("/0", std::string(candidate_limit.bytes, 'x'));
  const std::uint64_t id = w.begin(t, plan_of("1"));
  w.catalogs = catalog::catalog_set({catalog_of(billing, {"/a", "/0"})});
  CHECK(w.finish(id).state == phase::aborted);
  CHECK(mentions(w.of(id).reason, "Split the change"));
}

TEST_CASE("rollout controller: a stage of 10,000 processes is one small transaction") {
  world w(3, 9997);
  const std::uint64_t id = w.begin("/a", "2", plan_of("100%", 0s));
  REQUIRE_FALSE(w.commit(w.decide().at(0).write));
  w.step_processes();
  const std::vector<rollout::proposal> whole = w.decide();
  CHECK(whole.at(0).write.bytes() < 81'000);
  REQUIRE_FALSE(w.commit(whole.at(0).write));
  CHECK(w.of(id).cohort.pending == 10'000);
  CHECK(w.decide().empty());
}

}  // namespace rollout_test
