// Rollouts are started, read, aborted and promoted by transactions.
#include "confman/detail/map/lock_queue.hpp"
#include "unit/map/replicas.hpp"
#include "unit/rollout/world.hpp"

namespace rollout_test {

static std::string refusal_of(world& w, const transaction& t, const plan& planned = plan_of("1")) {
  return w.try_start(t, planned).error().what;
}
static transaction put_of(std::string_view key, std::string_view value) {
  transaction t;
  t.put(key, value);
  return t;
}

TEST_CASE("rollout store: the promotion changes all keys in one revision, with the starter's note") {
  world w(3, 2);
  for (const char* key : {"/b", "/m/x", "/m/y", "/old"}) w.put(key, "1");
  transaction t;
  t.note("ada", "faster").put("/a", "2").put("/b", "1").erase_below("/m/").put("/m/y", "3");
  const std::uint64_t id = w.begin(t.put("/layout", "l").erase("/old").erase("/c"), plan_of("1"));
  CHECK(id == 1);
  CHECK(w.system_keys("S") == 3);
  CHECK(keys_of(w.at().view, id) == std::vector<std::string>{"/a", "/m/x", "/m/y", "/layout", "/old"});
  CHECK(w.value("/layout") == "(absent)");
  w.put("/m/later", "4");
  REQUIRE_FALSE(w.commit_some(promote_rollout(w.at(), id, "bob")));
  const status done = w.of(id);
  CHECK(done.state == phase::promoted);
  CHECK(done.actor == "ada");
  for (const char* key : {"/a", "/m/y", "/layout"}) {
    const map_entry entry = w.map.get(key).value_or(map_entry());
    REQUIRE(static_cast<bool>(entry));
    CHECK(entry.modify_revision() == done.revision);
    CHECK(std::string(entry.comment()) == "faster");
  }
  CHECK(w.value("/m/x") + w.value("/old") + w.value("/m/later") == "(absent)(absent)4");
  CHECK(w.system_keys("S") + w.system_keys("Rr") + w.system_keys("Rp") == 0);
  CHECK_FALSE(abort_rollout(w.at(), id, "bob"));
}

TEST_CASE("rollout store: a later write of a struct's own key aborts the rollout of its field") {
  world w(3, 2);
  const std::uint64_t id = w.begin("/m/x", "2", plan_of("1", 20s));
  w.put("/m/y", "3");
  w.step();
  CHECK(w.of(id).state == phase::running);
  w.put("/m", "{}");
  SUBCASE("the controller notices it") {
    w.step();
  }
  SUBCASE("an operator tries to promote it") {
    REQUIRE_FALSE(w.commit_some(promote_rollout(w.at(), id, "bob")));
  }
  CHECK(w.of(id).state == phase::aborted);
  CHECK(w.of(id).reason == "a later write has set '/m', which hides '/m/x'");
  CHECK(w.value("/m/x") == "(absent)");

  // The fields can still replace the value of the own key.
  transaction t;
  const std::uint64_t split = w.begin(t.erase("/m").put("/m/x", "2"), plan_of("1"));
  REQUIRE_FALSE(w.commit_some(promote_rollout(w.at(), split, "bob")));
  CHECK(w.of(split).state == phase::promoted);
}

TEST_CASE("rollout store: a promotion never overwrites a later write") {
  for (const char* key : {"/a", "/other", "/guard"}) {
    world w(3, 2);
    w.put("/guard", "1");
    transaction t;
    const std::uint64_t id =
        w.begin(t.expect_value("/guard", "1").put("/a", "2").put("/other", "2"), plan_of("1"));
    const auto early = promote_rollout(w.at(), id, "bob");
    w.put(key, "later");
    CHECK(w.commit_some(early) == errc::compare_failed);
    REQUIRE_FALSE(w.commit_some(promote_rollout(w.at(), id, "bob")));
    CHECK(w.of(id).state == phase::aborted);
    CHECK(mentions(w.of(id).reason, key));
    CHECK(w.value("/a") != "2");
  }
}

TEST_CASE("rollout store: an abort ends the candidates, and says who has asked") {
  world w(3, 2);
  const std::uint64_t id = w.begin_first_cohort("/a", "2", plan_of("1"));
  CHECK(w.of(id).cohort.in_use == 1);
  REQUIRE_FALSE(w.commit_some(abort_rollout(w.at(), id, "bob")));
  w.step();
  CHECK(w.users(id).empty());
  CHECK(w.of(id).reason == "bob aborted it");
  CHECK(w.value("/a") == "(absent)");
  CHECK_FALSE(any_running(w.at().view));
}

TEST_CASE("rollout store: a repeated start finds the first rollout, and concurrent starts conflict") {
  world w(3, 2);
  const rollout::start first = *w.try_start(put_of("/a", "2"), plan_of("1"), 77);
  const rollout::start rival = *w.try_start(put_of("/b", "2"), plan_of("1"), 78);
  REQUIRE_FALSE(w.commit_some(first.write));
  CHECK(w.commit_some(rival.write) == errc::compare_failed);
  for (int round = 0; round < 2; ++round) {
    const rollout::start again = *w.try_start(put_of("/a", "2"), plan_of("1"), 77);
    CHECK(again.id == first.id);
    CHECK_FALSE(again.write);
    w.finish(first.id);
  }
  CHECK(w.begin("/b", "2", plan_of("1")) == 2);
}

TEST_CASE("rollout store: a start is refused with its cause") {
  world w(3, 2);
  transaction unmet, branched, owned;
  CHECK(w.try_start(unmet.expect_present("/x").put("/a", "1"), {}).error().code == errc::compare_failed);
  CHECK(mentions(refusal_of(w, branched.put("/a", "1").otherwise(put_of("/a", "2"))), "second branch"));
  CHECK(mentions(refusal_of(w, owned.owned_by(5).put("/a", "1")), "ephemeral"));
  CHECK(start_rollout(w.at(), "nonsense", {}, 0).error().code == errc::bad_command);
  CHECK(mentions(refusal_of(w, put_of("/undeclared", "1")), "no running process follows"));
  CHECK(mentions(refusal_of(w, put_of("/z", "1")), "no running process follows"));
  CHECK(mentions(refusal_of(w, put_of("/a", "1"), plan_of("1,zone=ue")), "has the label zone=ue"));
  w.begin("/a", "2", plan_of("1"));
  CHECK(mentions(refusal_of(w, put_of("/a", "3")), "confman rollout abort 1"));
  transaction revert;
  revert.erase("/a");  // The key is absent already, but the first rollout would create it.
  CHECK(mentions(refusal_of(w, revert), "confman rollout abort 1"));
}

TEST_CASE("rollout store: a rollout cannot change a lease's key") {
  world w(3, 2);
  const std::string verifier_and_cluster = pack_numbers({5, 7});
  command_view open = map_test::command(command_kind::live_open, {}, verifier_and_cluster);
  open.time_to_live_ms = 10'000;
  transaction owned;
  REQUIRE_FALSE(w.commit(owned.owned_by(map_test::apply(w.map, open).revision).put("/a", "1")));
  const failure why = w.try_start(put_of("/a", "2"), plan_of("1")).error();
  CHECK((why.code == errc::key_owned && mentions(why.what, "'/a' belongs to a lease")));
}

TEST_CASE("rollout store: without a safe canary, only a forced rollout starts, at 100%") {
  for (const std::uint64_t members : {1, 2}) {
    world w(members, 0);
    plan planned = plan_of("1,10%");
    CHECK(mentions(refusal_of(w, put_of("/a", "2"), planned), "no canary is safe"));
    planned.forced = true;
    const std::uint64_t id = w.begin("/a", "2", planned);
    w.run(500ms);
    CHECK(w.of(id).stage_index == 3);
    CHECK(w.users(id).size() == members);
    CHECK(w.finish(id).state == phase::promoted);
  }
}

TEST_CASE("rollout store: values that the keys have already need no stage") {
  world w(1, 0);
  w.put("/a", "1");
  CHECK(w.of(w.begin("/a", "1", plan_of("1"))).state == phase::promoted);
  CHECK(w.of(w.begin("/a", "1", trial_plan())).state == phase::accepted);
}

TEST_CASE("rollout store: a start conflicts with a write of a key that it has left out") {
  transaction erases, repeats, changes_nothing, only_expects;
  erases.put("/a", "2").erase("/b");
  repeats.put("/a", "2").put("/c", "1");
  changes_nothing.put("/c", "1");
  only_expects.expect("/b", 0).put("/a", "1");
  for (const transaction* const t : {&erases, &repeats, &changes_nothing, &only_expects}) {
    world w(3, 1);
    w.put("/a", "1");
    w.put("/c", "1");
    const rollout::start overtaken = *w.try_start(*t, plan_of("1"));
    w.put("/b", "3");
    w.put("/c", "3");
    CHECK(w.commit_some(overtaken.write) == errc::compare_failed);
  }
}

TEST_CASE("rollout store: keys that are left out never make a start too large") {
  world w(3, 1);
  transaction t = put_of("/a", "2");
  while (t.size() < max_transaction_items) t.erase("/absent/" + std::to_string(t.size()));
  CHECK(w.of(w.begin(t, plan_of("1"))).changes.size() == 1);
}

TEST_CASE("rollout store: the largest rollout is promoted, and a larger one is refused") {
  world w(3, 1);
  transaction t;
  for (std::size_t i = 0; i < candidate_limit.keys + undeclared_limit.keys; ++i) {
    const std::string key = (i < candidate_limit.keys ? "/m/" : "/other/") + std::to_string(i);
    t.expect(key, 0).put(key, "1");
  }
  transaction settings = t, others = t;
  CHECK(mentions(refusal_of(w, settings.put("/a", "1")), "65 settings"));
  CHECK(mentions(refusal_of(w, others.expect("/x", 0)), "1025 undeclared"));
  CHECK(mentions(refusal_of(w, put_of("/a", std::string(256 << 10, 'x'))), "256 KiB"));
  CHECK(w.try_start(settings, trial_plan()));
  const std::uint64_t id = w.begin(t, plan_of("1"));
  REQUIRE_FALSE(w.commit_some(promote_rollout(w.at(), id, "")));
  CHECK(w.map.snapshot().size() == 1088);
  CHECK(w.of(id).changes.size() == 16);
  CHECK(w.of(id).more_changes == 1072);
}

TEST_CASE("rollout store: 16 rollouts run at once, and trials neither wait for them nor evict them") {
  world w(3, 1);
  for (std::size_t i = 0; i < max_running; ++i) w.begin("/m/" + std::to_string(i), "1", plan_of("1"));
  CHECK(w.try_start(put_of("/a", "1"), plan_of("1")).error().code == errc::bad_option);
  CHECK(w.try_start(put_of("/a", "1"), trial_plan()));
  for (std::size_t i = 0; i < max_outcomes + 3; ++i) w.begin("/undeclared", "1", trial_plan());
  w.put("/a", "1");
  for (std::size_t i = 0; i < max_outcomes; ++i) w.begin("/a", "1", plan_of("1"));
  REQUIRE_FALSE(w.commit_some(abort_rollout(w.at(), 1, "")));
  CHECK(w.system_keys("Ro") == max_outcomes);
  CHECK(w.system_keys("Rt") == max_outcomes);
  const std::vector<status> listed = read_all(w.at());
  REQUIRE(listed.size() == max_outcomes + max_running - 1);
  CHECK(listed.front().id == 147);
  CHECK(listed.back().state == phase::aborted);
  CHECK_FALSE(read_status(w.at(), 84));
}

TEST_CASE("rollout store: neither a status nor an outcome has a secret") {
  world w(3, 1);
  transaction t;
  const std::uint64_t id =
      w.begin(t.put("/a", "plain").put("/s", "hunter2").put("/x", "hunter2"), plan_of("1"));
  CHECK_FALSE(mentions(encode_record(w.of(id)), "hunter2"));
  CHECK(mentions(encode_record(w.finish(id)), "plain"));
  scan_system(w.map.snapshot(), "R", [](const record& found) {
    CHECK_FALSE(mentions(found.value(), "hunter2"));
    return true;
  });
  program_catalog later = *catalog_of(billing, {"/a"}).content;
  later.settings.front().secret = true;
  w.catalogs = catalog::catalog_set(
      {{billing, std::make_shared<const program_catalog>(later), std::make_shared<const std::string>()}});
  CHECK_FALSE(mentions(encode_record(w.of(id)), "plain"));
}

TEST_CASE("rollout store: a rollout with damaged records can always be read and ended") {
  random_source random(5);
  for (int round = 0; round < 150; ++round) {
    world w(3, 1);
    w.tick = 1s;
    transaction t;
    const std::uint64_t id = w.begin(t.note("ada", "").expect("/x", 0).put("/a", "2"), plan_of("1"));
    w.run(2s);
    const std::string keys[] = {record_key(running_prefix, id), record_key(payload_prefix, id), "Sa"};
    const std::string& key = keys[round % 3];
    const map_snapshot before = w.map.snapshot();
    std::string bytes(find_system(before, key)->value());
    // An intact id is what ties a candidate to its rollout.
    const std::size_t kept = key == "Sa" ? 9 : 0;
    const std::size_t place = kept + random.below(bytes.size() - kept);
    bytes[place] = static_cast<char>(random.next());
    if (round % 2 == 0) bytes.resize(place);
    transaction damage;
    REQUIRE_FALSE(w.commit(put_system(damage, key, bytes)));
    w.run(2s);
    if (const auto abort = abort_rollout(w.at(), id, "")) REQUIRE_FALSE(w.commit(*abort));
    CHECK(has_ended(w.of(id).state));
    CHECK(w.system_keys("S") == 0);
  }
}

}  // namespace rollout_test
