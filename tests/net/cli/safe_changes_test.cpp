// The arguments and views of settings, the fleet and rollouts, from made-up answers.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "changes/fleet_health.hpp"
#include "changes/fleet_views.hpp"
#include "changes/rollout_views.hpp"
#include "changes/settings_views.hpp"
#include "completion.hpp"
#include "keys/plan.hpp"
#include "text/text.hpp"
#include "text/views.hpp"

namespace confman::cli {
namespace {

using control::value_source;
using strings = std::vector<std::string>;

invocation typed(std::string_view line) {
  const std::vector<std::string_view> parts = split(line, ' ');
  return parse_arguments({parts.begin(), parts.end()}, [](const char*) { return nullptr; });
}

std::string complaint_about(std::string_view line) {
  try {
    (void)rollout_plan_of(typed(line));
  } catch (const command_error& error) {
    return error.code() == exit_code::usage ? error.what() : "another exit code";
  }
  return "accepted";
}

void check_contains(const std::string& text, const std::string& part) {
  CHECK_MESSAGE(text.find(part) != std::string::npos, text, " lacks ", part);
}

TEST_CASE("cli: the values of --wait and --stages are optional for a command that writes") {
  for (const char* line :
       {"put /a 5s --wait", "put --wait /a 5s", "--wait put /a 5s", "put /a 5s --wait --json"}) {
    CHECK(typed(line).arguments == strings{"/a", "5s"});
    CHECK(typed(line).flags.at("wait").empty());
  }
  for (const char* line : {"put /a 5s --wait 1m", "put /a 5s --wait=1m", "put --wait 1m /a 5s",
                           "put /a - --wait 1m", "txn --wait 1m", "--wait 1m check", "lock /l --wait 1m"})
    CHECK(typed(line).text("wait") == "1m");
  CHECK(typed("txn --stages change.txn").arguments == strings{"change.txn"});
  CHECK(typed("import --stages 1,10% app.yaml").text("stages") == "1,10%");
  CHECK(typed("put /a --wait yes").arguments == strings{"/a", "yes"});
  check_contains(complaint_about("put /a --wait 5s"), "write VALUE before --wait");
  check_contains(complaint_about("put /a --stages 5"), "write VALUE before --stages");
  check_contains(complaint_about("check --wait"), "--wait needs a value");
}

TEST_CASE("cli: the flags of a rollout become its plan") {
  const rollout::plan planned =
      rollout_plan_of(typed("put /a 1 --stages 2,zone=eu,0.5% --bake 90s --tolerate 5% --force")).value();
  REQUIRE(planned.stages.size() == 4);
  CHECK(planned.stages[1].value == "eu");
  CHECK(planned.bake_ms == 90'000);
  CHECK(planned.tolerance == 500);
  CHECK(planned.forced);
  CHECK(rollout_plan_of(typed("erase /a --stages")).value().stages.size() == 4);
  CHECK_FALSE(rollout_plan_of(typed("erase /a")));
  check_contains(complaint_about("put /a 1 --bake 1m"), "add --stages");
  check_contains(complaint_about("put /a 1 --stages --now"), "can't be combined");
  check_contains(complaint_about("put /a 1 --stages --detach --wait"), "can't be combined");
  check_contains(complaint_about("put /a 1 --force --no-note"), "can't be combined");
  check_contains(complaint_about("put /a 1 --stages half"), "--stages: ");
  check_contains(complaint_about("put /a 1 --stages --tolerate 200%"), "--tolerate: ");
  check_contains(complaint_about("put /a 1 --stages --bake 5"), "with its unit");
}

TEST_CASE("cli: settings and rollout take either a subcommand or an argument") {
  CHECK(typed("settings /check").arguments == strings{"/check"});
  CHECK(typed("settings check new.json").is("settings check"));
  CHECK(typed("rollout 12").is("rollout"));
  CHECK(typed("rollout list").arguments.empty());
  check_contains(complaint_about("rollout cancel 12"), "Did you mean `rollout abort`?");
  check_contains(complaint_about("settings chekc f"), "Did you mean `settings check`?");

  const completion_sources sources{[](const strings&, const std::string&) { return strings{"/a"}; },
                                   [](const strings&) { return strings{"1"}; },
                                   [](const strings&) { return strings{"1207"}; },
                                   [](const strings&) { return strings{"billing"}; }};
  CHECK(complete({"rollout", ""}, sources).words == strings{"abort", "continue", "promote", "1207"});
  CHECK(complete({"rollout", "abort", ""}, sources).words == strings{"1207"});
  CHECK(complete({"settings", "forget", ""}, sources).words == strings{"billing"});
  CHECK(complete({"settings", "check", ""}, sources).files);
  CHECK(complete({"put", "--wait", ""}, sources).words == strings{"/a"});
  CHECK(complete({"txn", "--st"}, sources).words == strings{"--stages"});
}

TEST_CASE("cli: --wait says who uses the value") {
  control::fleet_summary fleet;
  fleet.keys = {
      {"/a", false, {{value_source::key, 7, "5s", "", 9999}, {value_source::environment, 0, {}, "", 1}}}};
  CHECK(uptake_text(fleet, 7) == "9,999 processes use it, 1 takes it from its environment\n");
  CHECK(uptake_text(fleet, 6).starts_with("9,999 processes use a later value"));
  CHECK(uptake_of(fleet) == uptake::complete);

  fleet.complete = false;
  CHECK(uptake_of(fleet) == uptake::pending);
  check_contains(fleet_view(fleet, true), R"("complete":false)");
  fleet.complete = true;

  fleet.unreported = 3;
  fleet.keys.push_back({"/b", false, {{value_source::unreachable, 0, {}, "", 5, {"a", "b", "c", "d"}}}});
  CHECK(uptake_of(fleet) == uptake::pending);
  check_contains(uptake_text(fleet, 7),
                 "\n/b: 5 processes are unreachable (a, b, c and 2 more), 3 cannot say\n");

  fleet.keys[1].groups.push_back({value_source::refused, 3, "1s", "no\x1b", 1, {"host-7"}});
  CHECK(uptake_of(fleet) == uptake::refused);
  check_contains(uptake_text(fleet, 7), R"(/b: 1 process refuses it (host-7: "no\x1b"))");

  fleet.keys = {{"/a", false, {}}};
  CHECK(uptake_text(fleet, 7) == "no running process declares it, 3 cannot say\n");
}

TEST_CASE("cli: the fleet's table groups the processes by value") {
  control::fleet_summary fleet{.live = 3, .lost = 1};
  fleet.keys = {{"/a",
                 true,
                 {{value_source::key, 7, "5 s", "", 2, {"x", "y"}},
                  {value_source::refused, 0, {}, "too long", 1, {"z"}}}}};
  CHECK(fleet_view(fleet, false) ==
        "KEY  PROCESSES  SOURCE   REVISION  VALUE  EXAMPLES  REASON\n"
        "/a   2          key      7         \"5 s\"  x,y       -\n"
        "/a   1          refused  -         -      z         too long\n\n"
        "3 processes are live, 1 is lost\nthe processes use different revisions of /a\n");
  check_contains(fleet_view(fleet, true),
                 R"({"source":"refused","revision":null,"value":null,"reason":"too long","processes":1,)");
}

TEST_CASE("cli: the outcome of a rollout") {
  rollout::status one{.id = 1207, .changes = {{"/a", "1"}}, .stage_index = 2};
  one.planned.stages = {{rollout::stage_kind::trial}, {rollout::stage_kind::count, 1}, {}};
  one.cohort = {.size = 1310, .in_use = 1306, .pending = 4};
  CHECK(rollout_progress(one) ==
        "stage 2 of 2 (100%, for 5 min): in use by 1,306 of 1,310 processes, 4 pending");
  one.state = rollout::phase::rolled_back;
  one.reason = "4 of 310 unhealthy (host-7: over 5% errors)";
  CHECK(rollout_outcome(one) ==
        "rollout 1207 rolled back in stage 2: 4 of 310 unhealthy (host-7: over 5% errors). The key was not "
        "changed");
  CHECK(rollout_exit_code(one) == exit_code::no);
  check_contains(rollout_view(one, true), R"("revision":null,"stage":2,"stages":["trial","1","100%"])");
  one.more_changes = 7;
  check_contains(rollout_view(one, true), R"("more_changes":7)");
  check_contains(rollout_view(one, false), "7 more keys");
  check_contains(rollouts_view({one}, false), "/a,+7");
  one.state = rollout::phase::unanswered;
  CHECK(rollout_exit_code(one) == exit_code::not_done);
  one.state = rollout::phase::promoted;
  CHECK(rollout_exit_code(one) == exit_code::done);
}

TEST_CASE("cli: views hide a secret and the fields below it") {
  const secret_keys secrets({"/db"});
  CHECK(secrets.covers("/db/login/password"));
  CHECK_FALSE(secrets.covers("/db2"));
  CHECK_FALSE(secrets.covers("/"));
  const std::vector<key_change> changes =
      secrets.marked({{"/db/a", "hunter1", "hunter2"}, {"/open", {}, "plain"}});
  transaction t;
  t.expect_value("/db", "hunter1").put("/db/a", "hunter2").put("/open", "plain");
  for (const std::string& shown :
       {plan_text(changes, 9), plan_json(changes, 0), history_view(changes, 1, false),
        history_view(changes, 1, true), diff_view(changes, 1, 2, false), diff_view(changes, 1, 2, true),
        secrets.masked(t).describe()}) {
    CHECK_MESSAGE(shown.find("hunter") == std::string::npos, shown);
    check_contains(shown, "secret");
    check_contains(shown, "plain");
  }
}

TEST_CASE("cli: programs share a row if they declare a setting alike") {
  const auto catalog_with = [](const char* version, const char* most, bool secret) {
    const detail::type_description text{{detail::type_kind::string}};
    return catalog::entry{.content = std::make_shared<const detail::program_catalog>(detail::program_catalog{
                              "shop",
                              version,
                              {},
                              {{.key = "/a", .type = text, .initial = "x", .max = most},
                               {.key = "/b", .type = text, .initial = "hunter1", .secret = secret}}})};
  };
  const std::vector<setting_row> rows =
      setting_rows({catalog_with("1", "y", false), catalog_with("2", "z", true)}, "/", {});
  CHECK(settings_view(rows, {{"/a", "two words"}, {"/b", "hunter2"}}, false) ==
        "KEY  TYPE    DEFAULT   LIMITS  VALUE        PROGRAMS          DESCRIPTION\n"
        "/a   string  x         <=y     \"two words\"  \"shop 1\"          -\n"
        "/a   string  x         <=z     \"two words\"  \"shop 2\"          -\n"
        "/b   string  (secret)  -       (secret)     \"shop 1, shop 2\"  -\n");
  CHECK(settings_view(rows, {{"/b", "hunter2"}}, true).find("hunter") == std::string::npos);
}

TEST_CASE("cli: a rollback by the durable history expects the keys that it has shown") {
  transaction revert, wanted;
  revert.expect("/b", 6).put("/b", "old").put("/a", "back").erase("/c").put("/d", "same");
  wanted.expect("/a", 0).put("/a", "back").expect("/b", 6).put("/b", "old").expect("/c", 7).erase("/c");
  const plan changes =
      plan_revert(revert, {{"/b", "new", 3, {6}}, {"/c", "1", 1, {7}}, {"/d", "same", 4, {8}}});
  CHECK(transaction_of(changes).encoded() == wanted.encoded());
}

TEST_CASE("cli: check and status know of refusals, splits, strays, rollouts and the upgrade") {
  survey all;
  for (std::uint64_t id = 1; id <= 2; ++id) {
    member_report& r = all.reports.emplace_back();
    r.node.id = node_id(id);
    r.node.members.incoming = {{node_id(1), {}, "h:1"}, {node_id(2), {}, "h:2"}};
    r.figures.format = 2;
  }
  const auto problems = [&] {
    std::string lines;
    for (const finding& f : examine_fleet(all))
      if (f.is == finding::result::problem) lines += std::string(f.check) + ": " + f.text + '\n';
    return lines;
  };
  CHECK(problems().empty());
  CHECK(upgrade_is_due(all));

  SUBCASE("a member of 0.2.0 prevents the upgrade") {
    all.reports[1].figures.format = 0;
    CHECK(members_too_old(all) == strings{"node 2"});
    CHECK_FALSE(upgrade_is_due(all));
  }
  SUBCASE("a member counts its refusals without a catalog") {
    all.reports[1].figures.refused_settings = 2;
    CHECK(problems().starts_with("values: node 2 has refused the stored value of 2 settings"));
  }
  SUBCASE("a member that has not heard from all processes proves nothing") {
    for (member_report& r : all.reports) r.figures.format = 3;
    all.fleet = std::make_shared<const fleet_report>(
        fleet_report{control::fleet_summary{.complete = false}, control::rollout_list(), catalog::verdict()});
    CHECK(problems() == "values: " + std::string(incomplete_fleet) + '\n');
    for (const finding& f : examine_fleet(all))
      CHECK((f.is == finding::result::skipped) ==
            (f.check == "splits" || f.check == "limits" || f.check == "processes"));
  }
  SUBCASE("an upgraded cluster names the keys") {
    for (member_report& r : all.reports) r.figures.format = 3;
    all.reports[1].figures.refused_settings = 1;
    control::fleet_summary fleet{.problems = {"too many catalogs"}};
    fleet.keys = {{"/a", true, {{value_source::refused, 0, {}, "no unit", 1, {"host-7"}}}}};
    const rollout::status held{.id = 9, .state = rollout::phase::holding, .reason = "3 are unknown"};
    const catalog::verdict stored{{{{}, "/a", "named already"}, {{}, "/b", "/b is bad"}},
                                  {{{}, "/c", "/c is stray"}}};
    all.fleet =
        std::make_shared<const fleet_report>(fleet_report{fleet, control::rollout_list{{held}}, stored});
    CHECK(problems() ==
          "values: 1 process (host-7) refused the value of /a: no unit. Correct it, or see `confman history "
          "/a`\n"
          "values: a stored value is refused: /b is bad\n"
          "splits: the fleet is split: processes use different revisions of /a. See `confman fleet /a`\n"
          "strays: /c is stray. Correct it, or erase it\n"
          "rollouts: rollout 9 is holding: 3 are unknown. See `confman rollout 9`\n"
          "limits: too many catalogs\n");
    CHECK_FALSE(upgrade_is_due(all));
  }
}

}  // namespace
}  // namespace confman::cli
