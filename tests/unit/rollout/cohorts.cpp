// The controller chooses who checks and uses a candidate, and the canaries follow it.
#include "unit/rollout/world.hpp"

namespace rollout_test {

static std::set<std::uint64_t> members_using(world& w, std::uint64_t id) {
  std::set<std::uint64_t> members;
  for (const process* p : w.users(id))
    if (p->row.member != 0) members.insert(p->row.member);
  return members;
}

static void check_rolled_back(const status& ended, const std::string& words) {
  CHECK(ended.state == phase::rolled_back);
  CHECK_MESSAGE(mentions(ended.reason, words), ended.reason);
}

TEST_CASE("rollout trial: one process of each catalog checks the value, and none uses it") {
  world w(3, 5);
  for (int i = 0; i < 3; ++i) w.add(0, search);
  const std::uint64_t id = w.begin("/a", "2", trial_plan());
  CHECK(w.finish(id, 500ms).state == phase::accepted);
  CHECK(w.checkers(id) == 2);
  CHECK(w.reached(id) == 0);
  for (const std::uint64_t member : w.cluster.voters) CHECK(w.member(member).checked.empty());
  CHECK(w.value("/a") == "(absent)");
}

TEST_CASE("rollout cohort: harm counts in a process that the table lacked when the stage began") {
  world w(3, 5);
  w.add(0, billing, {{"zone", "eu"}}).immune = true;
  process& late = w.add(0, billing, {{"zone", "eu"}});
  late.forgotten = true;
  const std::uint64_t id = w.begin_first_cohort("/a", "harm", plan_of("zone=eu"));
  late.forgotten = false;
  const status ended = w.finish(id);
  CHECK((ended.state == phase::rolled_back && ended.stage_index == 1));
  CHECK(w.reached(id) == 2);
}

TEST_CASE("rollout trial: a refusal ends a trial and a rollout") {
  for (const plan& planned : {trial_plan(), plan_of("1")}) {
    world w(3, 1);
    const status ended = w.finish(w.begin("/a", "bad", planned));
    CHECK(ended.state == phase::refused);
    CHECK(ended.reason == "host-4 refused it: it is bad");
  }
}

TEST_CASE("rollout trial: a check that crashes is never repeated elsewhere, also by a new leader") {
  world w(3, 5);
  const std::uint64_t id = w.begin("/a", "fatal", trial_plan());
  CHECK(w.finish(id, 4s).state == phase::running);
  w.elect(2);
  CHECK(w.finish(id, 6s).state == phase::unanswered);
  CHECK(mentions(w.of(id).reason, "within 5 s"));
  CHECK(w.checkers(id) == 1);
}

TEST_CASE("rollout trial: a process that leaves before it answers is replaced") {
  world w(3, 1);
  const std::uint64_t id = w.begin("/a", "2", trial_plan());
  w.step();
  w.leave(w.all.back());
  CHECK(w.finish(id).state == phase::accepted);
  CHECK(w.checkers(id) == 1);
}

TEST_CASE("rollout trial: a repeat waits up to 3 s for a catalog that is reconnecting") {
  for (const bool returns : {true, false}) {
    world w(3, 1);
    process& first = w.all.back();
    const std::uint64_t id = w.begin("/a", "2", trial_plan());
    w.step();
    first.cut = true;
    w.run(4s);
    process& other = w.add(0, search);
    other.cut = true;
    w.leave(first);
    CHECK(w.finish(id, 2s).state == phase::running);
    other.cut = !returns;
    CHECK(w.finish(id, 2s).state == phase::accepted);
    CHECK(other.checked.contains(id) == returns);
  }
}

TEST_CASE("rollout trial: the leader checks a plain write only if nobody else can") {
  for (const std::uint64_t members : {1, 2, 3}) {
    world w(members, 0);
    CHECK(w.finish(w.begin("/a", "2", trial_plan())).state == phase::accepted);
    CHECK(w.finish(w.begin("/a", "bad", trial_plan())).state == phase::refused);
    CHECK(w.member(1).checked.empty() == (members > 1));
  }
}

TEST_CASE("rollout trial: a setting whose program is not running is accepted with a reason") {
  world w(1, 0);
  CHECK(mentions(w.of(w.begin("/z", "1", trial_plan())).reason, "none has checked"));
  w.cluster.complete = false;
  const std::uint64_t id = w.begin("/z", "bad", trial_plan());
  w.run(1s);
  w.add(0, search);
  CHECK(w.finish(id).state == phase::refused);
}

TEST_CASE("rollout trial: trials run beside a rollout and each other on one key") {
  world w(3, 1);
  const std::uint64_t id = w.begin_first_cohort("/a", "2", plan_of("1"));
  const std::uint64_t good = w.begin("/a", "3", trial_plan()), bad = w.begin("/a", "bad", trial_plan());
  CHECK(w.finish(good).state == phase::accepted);
  CHECK(w.finish(bad).state == phase::refused);
  CHECK(w.users(id).size() == 1);
  CHECK(w.finish(id).state == phase::promoted);
}

TEST_CASE("rollout cohorts: counts, labels and shares only grow") {
  world w(3, 200);
  w.tick = 1s;
  for (int i = 0; i < 10; ++i) w.add(0, search, {{"zone", "eu"}});
  const std::uint64_t id = w.begin("/a", "2", plan_of("1,5,zone=eu,50%"));
  const std::pair<std::size_t, std::size_t> sizes[] = {{2, 2}, {5, 5}, {11, 14}, {85, 135}, {213, 213}};
  for (std::uint32_t stage_index = 1; stage_index <= 5; ++stage_index) {
    w.reach(id, stage_index);
    const std::size_t size = w.users(id).size();
    CHECK(size >= sizes[stage_index - 1].first);
    CHECK(size <= sizes[stage_index - 1].second);
    CHECK(static_cast<std::ptrdiff_t>(size) == w.reached(id));
    CHECK(w.of(id).cohort.in_use == size);
  }
  CHECK(w.finish(id).state == phase::promoted);
  CHECK(w.writes == 7);
}

TEST_CASE("rollout cohorts: a small share has a canary, and a stage that adds nobody takes no bake") {
  world w(3, 1);
  const std::uint64_t id = w.begin_first_cohort("/a", "2", plan_of("0.01%,0.02%,1", 10s));
  CHECK(w.users(id).size() == 1);
  CHECK(w.finish(id, 22s).state == phase::promoted);

  w.add(0, search);
  CHECK(w.finish(w.begin("/z", "2", plan_of("1,10%", 10s)), 12s).state == phase::promoted);
}

TEST_CASE("rollout cohorts: before 100%, only spare voters take part, and never the leader") {
  world w(5, 0);
  w.add(6);
  const std::uint64_t id = w.begin_first_cohort("/a", "2", plan_of("1000,99.99%"));
  CHECK(members_using(w, id).size() == 3);
  CHECK(members_using(w, id).contains(6));
  CHECK_FALSE(members_using(w, id).contains(1));
  w.reach(id, 3);
  CHECK(members_using(w, id).size() == 6);
}

TEST_CASE("rollout cohorts: a voter that is down uses up the spare one") {
  world w(3, 0);
  w.leave(w.member(3));
  const std::uint64_t id = w.begin("/a", "2", plan_of("1"));
  w.run(8s);
  CHECK(w.of(id).state == phase::holding);
  CHECK(w.checkers(id) == 0);
  w.cluster.unreachable = {3};
  w.restart(w.member(3));
  w.run(2s);
  CHECK(w.checkers(id) == 0);
  w.cluster.unreachable.clear();
  CHECK(w.finish(id).state == phase::promoted);
}

TEST_CASE("rollout cohorts: rollouts side by side share the spare voters") {
  world w(3, 0);
  std::vector<std::uint64_t> ids;
  ids.reserve(6);
  for (int i = 0; i < 6; ++i) ids.push_back(w.begin("/m/" + std::to_string(i), "2", plan_of("2", 20s)));
  w.run(10s);
  for (const std::uint64_t id : ids) CHECK(&w.only_user(id) == &w.only_user(ids.front()));
  for (const std::uint64_t id : ids) CHECK(w.finish(id).state == phase::promoted);
}

TEST_CASE("rollout cohorts: a canary that becomes the leader gives the candidate up") {
  world w(3, 0);
  const std::uint64_t id = w.begin_first_cohort("/a", "2", plan_of("1"));
  w.elect(w.only_user(id).row.member);
  w.step();
  CHECK(w.users(id).empty());
  w.run(3s);
  CHECK(w.only_user(id).row.member != w.cluster.leader);
  CHECK(w.finish(id).state == phase::promoted);
}

TEST_CASE("rollout cohorts: a membership change that makes a canary indispensable ends the rollout") {
  world w(3, 0);
  const std::uint64_t id = w.begin_first_cohort("/a", "2", plan_of("1"));
  w.cluster.voters = {1, w.only_user(id).row.member};
  CHECK(w.finish(id, 1s).state == phase::rolled_back);
}

TEST_CASE("rollout cohorts: only a binding, live, healthy process that follows the key is a canary") {
  world w(1, 6);
  w.all[1].known.binding = false;
  w.all[2].known.prefix = "/other/";
  w.all[3].shadowed = {"/b"};
  w.all[3].row.exceptions = {{"/b", fleet::exception_kind::environment}};
  w.all[4].illness = "old trouble";
  world::crash(w.all[5]);
  w.add(0, search);
  w.run(11s);
  for (int round = 0; round < 5; ++round) {
    const std::uint64_t id = w.begin_first_cohort("/b", std::to_string(round), plan_of("1"));
    CHECK(&w.only_user(id) == &w.all[6]);
    CHECK(w.finish(id).state == phase::promoted);
  }
}

TEST_CASE("rollout cohorts: a canary whose row omits its environment variable is replaced") {
  world w(3, 1);
  w.all.back().shadowed = {"/a"};
  const std::uint64_t id = w.begin("/a", "harm", plan_of("1"));
  CHECK(w.finish(id).state == phase::rolled_back);
  CHECK(w.of(id).stage_index == 1);
}

TEST_CASE("rollout cohorts: a stage waits for processes that are reconnecting") {
  world w(3, 10);
  const std::uint64_t id = w.begin_first_cohort("/a", "2", plan_of("1"));
  for (process& p : w.all) p.cut = p.row.member == 0 && p.uses.empty();
  w.run(5s);
  CHECK(w.of(id).stage_index == 1);
  for (process& p : w.all) p.cut = false;
  w.cluster.complete = false;
  w.run(1s);
  CHECK(w.of(id).stage_index == 1);
  w.cluster.complete = true;
  w.reach(id, 2);
  CHECK(w.of(id).cohort.size == 13);
}

TEST_CASE("rollout canary: a process that starts in mid-stage or from a saved state waits") {
  world w(3, 20);
  const std::uint64_t id = w.begin_first_cohort("/a", "2", plan_of("99.99%"));
  const process& started = w.add(0);
  process& saved = w.add(0);
  saved.row.first_revision = 0;
  w.step();
  CHECK(started.used.empty());
  w.reach(id, 2);
  CHECK(started.uses.contains(id));
  CHECK(saved.used.empty());
}

TEST_CASE("rollout canary: the lease ends a candidate until the next stage") {
  world w(1, 1);
  const std::uint64_t id = w.begin_first_cohort("/a", "2", plan_of("1", 40s));
  process& p = w.only_user(id);
  p.cut = p.orphan = true;
  w.run(29s);
  CHECK(p.uses.empty());
  p.cut = false;
  w.run(5s);
  CHECK(p.uses.empty());
  w.run(10s);
  CHECK(w.of(id).stage_index == 1);
  CHECK(p.uses.contains(id));
}

TEST_CASE("rollout canary: a plain put makes a process drop all keys of the candidate unaided") {
  world w(1, 1);
  transaction t;
  const std::uint64_t id = w.begin(t.put("/a", "2").put("/b", "2"), plan_of("1"));
  w.reach(id, 1);
  w.put("/b", "3");
  w.step_processes();
  CHECK(w.users(id).empty());
  CHECK(w.finish(id).state == phase::aborted);
  CHECK(w.value("/a") + w.value("/b") == "(absent)3");
}

TEST_CASE("rollout canary: neither a new stage nor the promotion makes the value flap") {
  world w(3, 5);
  const std::uint64_t id = w.begin_first_cohort("/a", "2", plan_of("1,3"));
  const process& first = w.only_user(id);
  for (int i = 0; i < 100 && w.value("/a") != "2"; ++i) {
    REQUIRE(first.uses.contains(id));
    w.step();
  }
  CHECK(w.value("/a") == "2");
  w.step();
  CHECK_FALSE(first.bird.active());
  CHECK(first.row.candidates.empty());
}

TEST_CASE("rollout canary: a bake ends with a health call that began after it") {
  world w(1, 1);
  const std::uint64_t id = w.begin_first_cohort("/a", "2", plan_of("1"));
  process_facts facts{w.only_user(id).row.id};
  facts.first_revision = 1;
  facts.use_of = [](std::string_view) { return key_use::followed; };
  const map_snapshot view = w.map.snapshot();
  canary bird;
  const std::uint64_t stage_revision = bird.update(view, facts, 0s).at(0).stage_revision;
  bird.confirm(id, stage_revision - 1, 1s);
  CHECK(bird.reports().at(0).state == fleet::candidate_state::applying);
  bird.confirm(id, stage_revision, 5s);
  for (const auto health_at : {6s, 7s}) {
    facts.health_at = health_at;
    CHECK(bird.update(view, facts, 20s).size() == 1);
    CHECK(bird.reports().at(0).baked == (health_at == 7s));
  }
  bird.refuse(id, "it threw");
  CHECK(bird.update(view, facts, 21s).empty());
}

TEST_CASE("rollout cohort: a death counts although the leader lacks the catalog of the process") {
  world w(3, 4);
  for (process& p : w.all) p.immune = true;
  process& stranger = w.add(0, 3);
  const std::uint64_t id = w.begin_first_cohort("/a", "abort", plan_of("100%"));
  SUBCASE("it dies without a report") {
    world::crash(stranger);
    check_rolled_back(w.finish(id), "1 of 1 lost (" + stranger.row.name);
  }
  SUBCASE("it lives") {
    CHECK(w.finish(id).state == phase::promoted);
  }
  SUBCASE("it leaves") {
    w.leave(stranger);
    CHECK(w.finish(id).state == phase::promoted);
  }
}

TEST_CASE("rollout cohort: a death outside the groups is ignored if the candidate cannot have caused it") {
  world w(3, 4);
  world::crash(w.add(0, 3));
  w.run(11s);
  process& unrelated = w.add(0, search);
  const std::uint64_t id = w.begin_first_cohort("/b", "good", plan_of("100%"));
  world::crash(unrelated);
  world::crash(w.add(0, 3));
  CHECK(w.finish(id, 5s).state == phase::promoted);
}

TEST_CASE("rollout cohort: the unreported death of an unlisted process counts, also for a new leader") {
  world w(3, 4);
  for (process& p : w.all) p.immune = true;
  world::crash(w.add(0));
  w.run(11s);
  const std::uint64_t id = w.begin("/a", "abort", plan_of("100%"));
  process& late = w.add(0);
  late.forgotten = true;
  w.reach(id, 1);
  REQUIRE(late.killed_by == id);
  SUBCASE("its row reaches the leader") {}
  SUBCASE("its row reaches only the next leader") {
    w.now += 4s;
    w.elect(2);
  }
  late.forgotten = false;
  check_rolled_back(w.finish(id), "1 of 8 lost (" + late.row.name);
}

TEST_CASE("rollout cohort: a silent unlisted process holds the stage even if all members forget it") {
  world w(3, 4);
  for (process& p : w.all) p.immune = true;
  const std::uint64_t id = w.begin("/a", "abort", plan_of("100%"));
  process& late = w.add(0);
  late.forgotten = late.orphan = true;
  w.reach(id, 1);
  REQUIRE(late.killed_by == id);
  late.forgotten = false;
  w.run(1s);
  late.forgotten = true;
  w.elect(2);
  CHECK(w.finish(id, 30s).state == phase::holding);
}

TEST_CASE("rollout cohort: a tolerated loss of an unlisted process counts after all members forget it") {
  world w(3, 4);
  for (process& p : w.all) p.immune = true;
  rollout::plan lenient = plan_of("100%", 20s);
  lenient.tolerance = whole_fleet / 5;
  const std::uint64_t id = w.begin("/a", "abort", lenient);
  process& first = w.add(0);
  process& second = w.add(0);
  first.forgotten = second.forgotten = true;
  w.reach(id, 1);
  REQUIRE((first.killed_by == id && second.killed_by == id));
  first.forgotten = false;
  w.run(fleet::lost_after + 2s);
  REQUIRE(w.of(id).state == phase::running);
  first.forgotten = true;
  second.forgotten = false;
  CHECK(w.finish(id, 30s).state == phase::holding);
}

TEST_CASE("rollout cohort: a member that gets the log before the leader has its row cannot end unseen") {
  world w(3, 4);
  for (process& p : w.all) p.immune = true;
  process& returning = w.member(3);
  returning.immune = false;
  returning.forgotten = true;
  const std::uint64_t id = w.begin_first_cohort("/a", "raise", plan_of("100%", 10s));
  CHECK(w.member(2).uses.contains(id));
  w.run(2s);
  returning.forgotten = !returning.running;  // Only a running member can send its row again.
  check_rolled_back(w.finish(id), returning.row.name);
}

TEST_CASE("rollout cohort: the tolerated failure of an unlisted process does not make up for a departure") {
  world w(1, 0);
  process& listed = w.add(0);
  process& late = w.add(0);
  late.forgotten = true;
  plan lenient = plan_of("100%");
  lenient.tolerance = whole_fleet * 2 / 5;
  const std::uint64_t id = w.begin_first_cohort("/a", "2", lenient);
  REQUIRE(late.uses.contains(id));
  w.leave(listed);
  late.illness = "over 5% errors";
  late.forgotten = false;
  // Half of the cohort has left, so the stage is repeated, and then lists the unhealthy process.
  check_rolled_back(w.finish(id), "1 of 2 unhealthy (" + late.row.name);
}

TEST_CASE("rollout trial: it waits for a catalog that is on its way") {
  world w(3, 4);
  const process& late = w.add(0, 3);
  const std::uint64_t id = w.begin("/a", "good", trial_plan());
  w.run(2s);
  w.catalogs = catalog::catalog_set({catalog_of(billing, {"/a"}), catalog_of(3, {"/a"})});
  CHECK(w.finish(id).state == phase::accepted);
  CHECK(late.checked.contains(id));
}

}  // namespace rollout_test
