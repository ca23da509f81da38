// The controller promotes only on positive evidence, however the canaries end.
#include "unit/rollout/world.hpp"

namespace rollout_test {
namespace {

// A supervisor starts each process that has ended again, under the same name.
class supervised_world : public world {
 public:
  supervised_world(std::size_t size, bool strict) : world(3, size - 3) {
    catalogs = catalog::catalog_set({catalog_of(billing, {"/a"}, strict)});
  }

  process& succeed(const process& old) {
    replaced_.insert(old.row.id);
    put("/clock", "");  // A successor's first revision is later.
    process& next = restart(old);
    next.row.name = old.row.name;
    next.immune = old.immune;
    return next;
  }
  void supervise() {
    for (std::size_t i = 0; supervises && i < all.size(); ++i)
      if (!all[i].running && !replaced_.contains(all[i].row.id) && now - all[i].heard >= 1s) succeed(all[i]);
  }
  // Runs until the rollout ends or pauses.
  status settle(std::uint64_t id) {
    for (const fleet::instant until = now + 12min; now < until; supervise()) {
      step();
      if (const status shown = of(id); has_ended(shown.state) || is_paused(shown)) break;
    }
    return of(id);
  }
  [[nodiscard]] std::ptrdiff_t deaths() const {
    return std::count_if(all.begin(), all.end(), [](const process& p) { return p.killed_by != 0; });
  }

  bool supervises = true;

 private:
  std::set<fleet::process_id> replaced_;
};

constexpr const char* endings[] = {"abort", "raise", "exit", "return"};

TEST_CASE(
    "rollout slots: a value that ends every process stops in the first stage, after at most three ends") {
  for (const std::size_t size : {3U, 8U, 200U})
    for (const std::string how : endings)
      for (const unsigned variant : {0U, 1U, 2U, 3U}) {
        CAPTURE(size);
        CAPTURE(how);
        CAPTURE(variant);
        supervised_world w(size, variant % 2 == 0);
        w.supervises = variant < 2;
        const status ended = w.settle(w.begin("/a", how, plan_of("1,25%")));
        CHECK(ended.state == phase::rolled_back);
        CHECK(ended.stage_index == 1);
        CHECK(w.deaths() >= 1);
        CHECK(w.deaths() <= (how == "abort" || how == "raise" ? 1 : 3));
        CHECK(mentions(ended.reason, "a signal") == (how == "abort"));
      }
}

TEST_CASE("rollout slots: a value that ends a quarter of the supervised processes is not promoted") {
  for (const std::size_t size : {4U, 8U, 40U})
    for (const std::string how : endings)
      for (std::size_t first = 0; first < 4; ++first) {
        CAPTURE(size);
        CAPTURE(how);
        CAPTURE(first);
        supervised_world w(size, first % 2 == 0);
        for (std::size_t i = 0; i < size; ++i) w.all[i].immune = i % 4 != first;
        CHECK(w.settle(w.begin("/a", how, plan_of("1,25%"))).state == phase::rolled_back);
      }
}

TEST_CASE("rollout slots: a large program lends no tolerance to a small one") {
  supervised_world w(200, true);
  w.catalogs = catalog::catalog_set({catalog_of(billing, {"/a"}), catalog_of(search, {"/a"})});
  for (process& p : w.all) p.immune = true;
  for (int i = 0; i < 8; ++i) w.add(0, search).immune = i == 0;
  plan lenient = plan_of("100%");
  lenient.tolerance = 500;
  CHECK(w.settle(w.begin("/a", "exit", lenient)).state == phase::rolled_back);
}

TEST_CASE("rollout slots: a silent canary and an ended one share one tolerance") {
  for (const bool is_silent : {false, true}) {
    CAPTURE(is_silent);
    supervised_world w(8, false);
    plan lenient = plan_of("3", 5s);
    lenient.tolerance = whole_fleet * 2 / 5;
    const std::uint64_t id = w.begin_first_cohort("/a", "1", lenient);
    const std::vector<process*> canaries = w.users(id);
    REQUIRE(canaries.size() == 3);
    canaries[0]->cut = canaries[0]->orphan = is_silent;
    w.end(*canaries[1], {fleet::ending::exit});
    w.succeed(*canaries[1]);
    w.run(8s);
    CHECK((w.of(id).stage_index == 1) == is_silent);
    CHECK(w.of(id).state != phase::rolled_back);
  }
}

TEST_CASE("rollout slots: a stage waits for a silent canary if a slot without tries is tolerated") {
  supervised_world w(12, true);
  plan lenient = plan_of("5", 5s);
  lenient.tolerance = whole_fleet / 4;
  const std::uint64_t id = w.begin_first_cohort("/a", "1", lenient);
  const std::vector<process*> canaries = w.users(id);
  process* ending = canaries.at(0);
  for (int tries = 1; tries < 3; ++tries) {
    w.end(*ending, {fleet::ending::exit});
    ending = &w.succeed(*ending);
    w.run(1s);
    REQUIRE(ending->uses.contains(id));
  }
  w.end(*ending, {fleet::ending::exit});
  canaries.at(1)->cut = canaries.at(1)->orphan = true;
  w.run(20s);
  CHECK(w.of(id).state == phase::holding);
  canaries.at(1)->cut = false;
  CHECK(w.finish(id, 2min).state == phase::promoted);
}

TEST_CASE("rollout slots: another member on the canary's machine is not its successor") {
  supervised_world w(3, true);
  w.supervises = false;
  for (process& p : w.all) p.row.name = "laptop";
  w.put("/clock", "");
  w.member(1).row.first_revision = w.map.snapshot().revision();
  CHECK(w.finish(w.begin("/a", "return", plan_of("1")), 30s).state == phase::rolled_back);
}

TEST_CASE("rollout slots: a check that calls exit() ends its trial with one process") {
  supervised_world w(8, false);
  const std::uint64_t id = w.begin("/a", "1", trial_plan());
  w.step();
  const fleet::process_id chosen =
      load_running(w.map.snapshot(), id).value_or(running_rollout()).stored.current.rule.named.at(0);
  for (process& p : w.all)
    if (p.row.id == chosen) w.end(p, {fleet::ending::exit});
  CHECK(w.settle(id).state == phase::unanswered);
}

TEST_CASE("rollout slots: servers are no jobs just because two predecessors have ended young") {
  supervised_world w(8, true);
  w.supervises = false;
  for (int i = 0; i < 2; ++i) w.end(w.add(0), {fleet::ending::stop, 2s, false});
  const std::uint64_t id = w.begin("/a", "1", plan_of("1", 5min));
  for (int i = 0; i < 4000 && !has_ended(w.of(id).state); ++i, w.step())
    for (process* const user : w.users(id)) w.end(*user, {fleet::ending::exit, 2min, true});
  CHECK((w.of(id).state == phase::rolled_back && w.of(id).stage_index == 1));
}

TEST_CASE("rollout slots: the end of a canary that looks like a job uses up a try") {
  supervised_world w(3, true);
  for (process& p : w.all) p.row.catalog = search;
  for (int i = 0; i < 3; ++i) {
    process& reader = w.add(0);
    reader.row.name = "server";
    if (i < 2) w.end(reader, {fleet::ending::stop, 2s, false});
  }
  w.supervises = false;
  const std::uint64_t id = w.begin("/a", "1", plan_of("1", 5s));
  int ends = 0;
  for (int i = 0; i < 400 && !has_ended(w.of(id).state); ++i, w.step())
    for (process* const user : w.users(id)) {
      if (user->row.member != 0) continue;
      w.end(*user, {fleet::ending::exit, 4s, true});
      w.succeed(*user);
      ++ends;
    }
  CHECK((w.of(id).state == phase::rolled_back && ends == 3));
}

TEST_CASE("rollout slots: only a fleet without `strict` may shrink, and not through exit()") {
  for (const bool strict : {false, true})
    for (const fleet::ending how : {fleet::ending::stop, fleet::ending::exit}) {
      supervised_world w(12, strict);
      w.supervises = false;
      const std::uint64_t id = w.begin_first_cohort("/a", "1", plan_of("8"));
      const std::vector<process*> canaries = w.users(id);
      for (std::size_t i = 0; i < 3; ++i) w.end(*canaries.at(i), {how});
      const status ended = w.settle(id);
      CHECK((ended.state == phase::promoted) == (!strict && how == fleet::ending::stop));
      CHECK(mentions(ended.reason, "--tolerate") == (ended.state == phase::rolled_back));
    }
}

TEST_CASE("rollout slots: a canary may be restarted twice, and its successor must then bake twice as long") {
  supervised_world w(8, true);
  const std::uint64_t id = w.begin_first_cohort("/a", "1", plan_of("1", 10s));
  for (int restarts = 0; restarts < 2; ++restarts) {
    process& canary = w.only_user(id);
    w.end(canary);
    const process& next = w.succeed(canary);
    w.run(2s);
    CHECK(&w.only_user(id) == &next);
  }
  w.run(15s);
  CHECK(w.of(id).stage_index == 1);
  CHECK(w.settle(id).state == phase::promoted);
}

TEST_CASE("rollout slots: harm outside the cohort holds a stage, and then rolls it back") {
  for (const bool recovers : {false, true}) {
    supervised_world w(8, false);
    const std::uint64_t id = w.begin_first_cohort("/a", "1", plan_of("1", 20s));
    w.member(1).illness = "the database has no connection left";
    w.run(30s);
    CHECK(w.of(id).state == phase::holding);
    if (recovers) w.member(1).illness.clear();
    CHECK(w.settle(id).state == (recovers ? phase::promoted : phase::rolled_back));
  }
}

TEST_CASE("rollout slots: jobs that end too soon neither stop a rollout nor count as evidence") {
  supervised_world w(8, true);
  w.supervises = false;
  const auto run_job = [&w] {
    process& job = w.add(0);
    job.row.name = "job";
    w.run(1s);
    w.end(job, {fleet::ending::stop, 1s, !job.used.empty()});
  };
  for (int i = 0; i < 3; ++i) run_job();
  const std::uint64_t id = w.begin("/a", "1", plan_of("1,50%"));
  for (int i = 0; i < 60 && !has_ended(w.of(id).state); ++i) run_job();
  CHECK(w.of(id).state == phase::promoted);
  CHECK(mentions(w.of(id).reason, "jobs such as job have not tested"));
}

TEST_CASE("rollout pause: it waits for any time and through a failover, and ends only for its own stage") {
  supervised_world w(8, true);
  const std::uint64_t id = w.begin("/a", "1", plan_of("1,pause,4,pause"));
  CHECK_FALSE(continue_rollout(w.map.snapshot(), id, 2));
  REQUIRE(is_paused(w.settle(id)));
  w.elect(2);
  w.tick = 5s;
  w.run(20min);
  w.tick = 250ms;
  CHECK(state_name(w.of(id)) == "paused");
  CHECK(w.reached(id) == 1);
  CHECK(w.writes < 10);

  REQUIRE_FALSE(w.commit_some(continue_rollout(w.map.snapshot(), id, 2)));
  CHECK(w.settle(id).stage_index == 4);
  CHECK(w.reached(id) == 4);
  CHECK_FALSE(continue_rollout(w.map.snapshot(), id, 2));
  CHECK(w.value("/a") == "(absent)");
  REQUIRE_FALSE(w.commit_some(continue_rollout(w.map.snapshot(), id, 4)));
  CHECK(w.settle(id).state == phase::promoted);
}

TEST_CASE("rollout pause: each restarted canary passes the value on, and harm still rolls it back") {
  supervised_world w(8, true);
  const std::uint64_t id = w.begin("/a", "1", plan_of("1,pause"));
  REQUIRE(is_paused(w.settle(id)));
  for (std::uint32_t restarts = 0; restarts < 2 * max_repeats; ++restarts) {
    process& canary = w.only_user(id);
    w.end(canary);
    const process& next = w.succeed(canary);
    w.run(1s);
    CHECK_FALSE(is_paused(w.of(id)));
    REQUIRE(is_paused(w.settle(id)));
    CHECK(&w.only_user(id) == &next);
  }
  w.only_user(id).illness = "over 5% errors";
  w.run(1s);
  CHECK(w.of(id).state == phase::rolled_back);
}

TEST_CASE("rollout pause: a restarted canary's successor must bake, although the others have passed") {
  supervised_world w(8, true);
  const std::uint64_t id = w.begin("/a", "1", plan_of("3,pause"));
  REQUIRE(is_paused(w.settle(id)));
  process& canary = *w.users(id).front();
  w.end(canary);
  const process& next = w.succeed(canary);
  w.run(1s);
  CHECK_FALSE(is_paused(w.of(id)));
  CHECK(is_paused(w.settle(id)));
  CHECK(next.uses.contains(id));
}

TEST_CASE("rollout pause: a canary that retires causes no further writes, and force skips no pause") {
  supervised_world w(8, true);
  w.supervises = false;
  const std::uint64_t id = w.begin("/a", "1", plan_of("3,pause"));
  REQUIRE(is_paused(w.settle(id)));
  w.end(*w.users(id).front());
  w.run(15s);
  const std::size_t writes = w.writes;
  w.run(1min);
  CHECK((is_paused(w.of(id)) && w.writes == writes));
  REQUIRE_FALSE(w.commit_some(continue_rollout(w.map.snapshot(), id, 2)));
  CHECK(w.settle(id).state == phase::promoted);

  world alone(1, 0);
  plan forced = plan_of("1,pause");
  forced.forced = true;
  CHECK(alone.finish(alone.begin("/a", "1", forced)).state == phase::holding);
}

TEST_CASE("rollout pause: it must stand between two other stages") {
  CHECK(stages_text(*parse_stages("1, pause ,50%,pause")) == "1,pause,50%,pause,100%");
  for (const char* const wrong : {"pause", "pause,1", "1,pause,pause", "1,100%,pause"})
    CHECK(mentions(parse_stages(wrong).error().what, "between two other stages"));
  CHECK(mentions(parse_stages("1,=pause").error().what, "without a name"));
}

TEST_CASE("rollout pause: its format cannot be read by release 0.3.0") {
  const std::string items = format_raise(pause_format).encoded();
  command_view command;
  command.kind = command_kind::transaction;
  command.value = items;
  CHECK(decode(encode(command), system_keys_format).error().code == errc::format_unsupported);
  world w(1, 0);
  REQUIRE_FALSE(w.commit(format_raise(pause_format)));
  CHECK(written_format(w.map.snapshot()) == pause_format);
}

}  // namespace
}  // namespace rollout_test
