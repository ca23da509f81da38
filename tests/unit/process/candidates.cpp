// Settings check and use the candidates of rollouts.
#include <doctest/doctest.h>

#include <optional>
#include <stdexcept>
#include <string>
#include <tuple>
#include <vector>

#include "unit/process/rig.hpp"

namespace process_test {
namespace {

using fleet::candidate_state;

struct canary_process : one_process {
  void run_stage(const test_rollout& of, bool is_trial = false) {
    of.begin_stage(is_trial);
    settle();
  }
};

// The callback of /host records both settings.
struct process_with_address : canary_process {
  const setting<std::string> host{all, "/host", "none"};
  const setting<int> port{all, "/port", 0, {.max = 9}};
  std::vector<std::string> seen;
  subscription follows;
  const test_rollout change{map, {{"/host", "b"}, {"/port", "2"}, {"/undeclared", "x"}}};

  process_with_address() {
    write_plain(map, "/host", "a");
    write_plain(map, "/port", "1");
    start();
    follows = host.follow([this](const std::string& now) { seen.push_back(now + std::to_string(*port)); });
  }
  [[nodiscard]] std::string calls() const {
    std::string text;
    for (const std::string& one : seen) text += one + ' ';
    return text;
  }
};

}  // namespace

TEST_CASE_FIXTURE(process_with_address, "a candidate is in use once its callbacks have returned") {
  change.begin_stage();
  step();
  CHECK(read_together(host, port) == std::tuple("b", 2));
  CHECK(report().state == candidate_state::applying);
  settle();
  CHECK(report().state == candidate_state::in_use);
  const explanation why = port.explain();
  CHECK(why.value == "2 (candidate of rollout 1207)");
  CHECK((why.layer == setting_layer::replicated && why.revision == 0));
  change.end(false);
  settle();
  CHECK(calls() == "a1 b2 a1 ");
  CHECK((row().candidates.empty() && port.explain().value == "1"));
}

TEST_CASE_FIXTURE(process_with_address, "neither a new stage nor the promotion calls a canary again") {
  run_stage(change);
  run_stage(change);
  CHECK((report().state == candidate_state::in_use && report().stage_revision == map.revision()));
  const std::uint64_t promoted = change.end(true);
  SUBCASE("the reporter sees it first") {
    step();
  }
  SUBCASE("the watch delivers it first") {
    deliver();
  }
  CHECK((*host == "b" && *port == 2 && port.explain().revision == promoted));
  settle();
  CHECK(calls() == "a1 b2 ");
  CHECK(row().handled == promoted);
}

TEST_CASE_FIXTURE(process_with_address, "a plain put ends the whole candidate in the same update") {
  run_stage(change);
  write_plain(map, "/port", "3");
  const setting<int> late{all, "/late", 0};  // It has read the newest revision, so the others must agree.
  CHECK(read_together(host, port, late) == std::tuple("a", 3, 0));
  deliver();
  run_callbacks();
  CHECK(calls() == "a1 b2 a3 ");
}

TEST_CASE_FIXTURE(canary_process, "a put and an erase between two reports do not pass for a bake") {
  const setting<int> limit{all, "/limit", 1};
  start();
  const test_rollout change{map, {{"/limit", "2"}}};
  const auto put_and_erase = [this] {
    REQUIRE(report().state == candidate_state::in_use);
    write_plain(map, "/limit", "3");
    deliver();
    erase_noted(map, "/limit");
  };
  run_stage(change);
  put_and_erase();
  settle();
  pass(61s);
  CHECK((*limit == 1 && report().state == candidate_state::dropped));
  run_stage(change);
  CHECK(*limit == 2);
  put_and_erase();
  run_stage(change);
  CHECK((*limit == 2 && report().state == candidate_state::in_use));
}

TEST_CASE_FIXTURE(process_with_address, "a candidate never becomes the last valid value") {
  run_stage(change);
  write_plain(map, "/port", "bad");
  settle();
  CHECK(*port == 1);
}

TEST_CASE_FIXTURE(process_with_address,
                  "a process that is cut off drops its candidate until the next stage") {
  run_stage(change);
  pass(27s, false);
  CHECK(*port == 2);
  pass(2s, false);
  CHECK((calls() == "a1 b2 a1 " && report().state == candidate_state::dropped));
  facts.age = 0s;
  pass(10s);
  CHECK(*port == 1);
  run_stage(change);
  CHECK(*port == 2);
  settings_binding::call(groups.front().binding.end());  // So does one whose map is destroyed.
  CHECK(calls() == "a1 b2 a1 b2 a1 ");
}

TEST_CASE_FIXTURE(map_with_a_write,
                  "an idle member takes a candidate only after it has confirmed its state") {
  test_process member(map, {.program = "billing"}, 1);
  const setting<int> port{member.all, "/port", 1};
  member.start();
  member.pass(1h, false);
  CHECK(member.reporter.next_time() == fleet::instant::max());
  test_rollout{map, {{"/port", "2"}}}.begin_stage();
  member.settle();
  member.pass(5s, false);
  CHECK((*port == 1 && member.row().candidates.empty()));
  member.facts.age = 0s;
  member.pass(100ms);
  CHECK(*port == 1);  // The stage does not name it.
  member.pass(rollout::unnamed_member_delay + 1s);
  CHECK(*port == 2);
  member.pass(29s, false);
  CHECK((*port == 1 && member.report().state == candidate_state::dropped));
}

TEST_CASE_FIXTURE(canary_process, "a state from before the start activates no candidate") {
  const setting<int> port{all, "/port", 1};
  const test_rollout change{map, {{"/port", "2"}}};
  SUBCASE("it is a saved state") {
    facts.age.reset();
    change.begin_stage();
    start();
  }
  SUBCASE("it comes from a relay that lags") {
    facts.age = 5s;
    start();
    change.begin_stage();
  }
  pass(1s);
  CHECK((*port == 1 && row().first_revision == 0));
  facts.age = 200ms;
  pass(1s);
  CHECK((*port == 1 && row().first_revision == map.revision()));
  run_stage(change);
  CHECK(*port == 2);
}

TEST_CASE_FIXTURE(process_with_address, "one invalid value keeps all groups from the candidate") {
  const setting<int> pin{attach("/prod/"), "/pin", 0, {.max = 1234, .secret = true}};
  start();
  run_stage({map, {{"/host", "b"}, {"/prod/pin", "9999"}}});
  CHECK((calls() == "a1 " && report().state == candidate_state::refused));
  CHECK(report().reason == "'/prod/pin': the reason is hidden, because the setting is secret");
  CHECK((row().exceptions.empty() && groups.back().refused == 0 && all.problems().empty()));
}

TEST_CASE_FIXTURE(process_with_address, "an override and the environment take precedence over a candidate") {
  const setting<std::string> path{all, "/path", "", {.environment = "PATH"}};
  {
    const setting_override forced{port, 7};
    run_stage({map, {{"/host", "b"}, {"/port", "2"}, {"/path", "x"}}});
    CHECK((calls() == "a1 b7 " && *path != "x" && port.explain().value == "7"));
  }
  settle();
  CHECK(*port == 2);
}

TEST_CASE_FIXTURE(process_with_address, "a setting that is declared during a stage joins it or fails it") {
  run_stage({map, {{"/host", "b"}, {"/late", "5"}}});
  {
    const setting<int> late{all, "/late", 0};
    CHECK(*late == 5);
    settle();
  }
  CHECK(*setting<int>(all, setting_key::dynamic("/late"), 0) == 5);
  const setting<int> strict{all, "/late", 0, {.max = 4}};
  settle();
  CHECK((*strict == 0 && calls() == "a1 b1 a1 " && report().reason == "'/late': the maximum is 4"));
}

TEST_CASE_FIXTURE(process_with_address, "a callback that throws or hangs fails the candidate") {
  bool hangs = false;
  SUBCASE("it throws") {}
  SUBCASE("it hangs") {
    hangs = true;
  }
  const subscription fails = port.follow([&](int now) {
    if (now != 2) return;
    if (!hangs) throw std::runtime_error("no such port");
    step();
    pass(59s);
    CHECK(report().state == candidate_state::applying);  // A slow callback gets the whole bake.
    pass(2s);
    CHECK((report().state == candidate_state::refused && *port == 1));
  });
  run_stage(change);
  CHECK(report().reason ==
        (hangs ? "'/port': a callback has not returned for 2 s" : "'/port': a callback threw: no such port"));
  run_stage(change);
  CHECK((calls() == "a1 b2 a1 " && report().state == candidate_state::refused));
}

TEST_CASE_FIXTURE(process_with_address, "an exception from before a rollout does not fail its cure") {
  const subscription fails = port.follow([](int now) {
    if (now == 5) throw std::runtime_error("no such port");
  });
  write_plain(map, "/port", "5");
  settle();
  run_stage(change);
  CHECK((report().state == candidate_state::in_use && row().exceptions.empty()));
}

TEST_CASE_FIXTURE(canary_process, "a trial checks a struct with its other fields, and changes nothing") {
  const setting<rate_limits> quota{all, "/quota", {}, {.check = check_rate_limits}};
  write_plain(map, "/quota/burst", "20");
  start();
  std::uint64_t id = 0;
  const auto trial = [&](const std::string& key, const std::optional<std::string>& value) {
    const test_rollout change{map, {{key, value}}, ++id};
    run_stage(change, true);
    const fleet::candidate_report answer = report();
    CHECK((answer.state == (answer.reason.empty() ? candidate_state::accepted : candidate_state::refused)));
    CHECK((quota->rate == 3 && quota->burst == 20));
    change.end(false);
    return answer.reason;
  };
  CHECK(trial("/quota/rate", "15").empty());
  CHECK(trial("/quota/burst", std::nullopt).empty());
  CHECK(trial("/quota/rate", "21") == "'/quota': burst is below rate");
  CHECK(trial("/quota", R"({"rate": 15})") == "'/quota': burst is below rate");
  CHECK(trial("/quota", R"({"rtae": 5})").find("resembles 'rate'") != std::string::npos);
}

TEST_CASE_FIXTURE(canary_process, "a candidate for one field follows the other fields") {
  const setting<rate_limits> quota{all, "/quota", {}, {.check = check_rate_limits}};
  const auto fields = [&] { return std::tuple(quota->rate, quota->burst); };
  write_plain(map, "/quota/burst", "20");
  start();
  run_stage({map, {{"/quota/rate", "15"}}});
  CHECK(fields() == std::tuple(15, 20));
  write_plain(map, "/quota/burst", "30");
  deliver();
  CHECK(fields() == std::tuple(15, 30));

  const test_rollout other{map, {{"/quota/burst", "40"}}, 1208};
  run_stage(other);
  CHECK(fields() == std::tuple(15, 40));
  other.end(false);
  write_plain(map, "/quota/burst", "10");
  settle();
  CHECK((fields() == std::tuple(3, 10) && report().state == candidate_state::refused));
}

TEST_CASE_FIXTURE(process_with_address, "a candidate that erases a key gives the default") {
  const test_rollout erasure{map, {{"/host", std::nullopt}}};
  run_stage(erasure);
  erasure.end(true);
  settle();
  CHECK((calls() == "a1 none1 " && host.explain().layer == setting_layer::initial));
}

}  // namespace process_test
