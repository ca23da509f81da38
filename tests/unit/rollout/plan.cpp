// Stages are read as people write them.
#include <doctest/doctest.h>

#include <string>

#include "confman/detail/rollout/plan.hpp"

namespace rollout_plan_test {

using namespace confman::detail::rollout;

static std::string read_back(std::string_view text) {
  const auto stages = parse_stages(text);
  return stages ? stages_text(*stages) : stages.error().what;
}

TEST_CASE("rollout plan: stages are read and printed") {
  CHECK(read_back("1,zone=eu,10%,100%") == "1,zone=eu,10%,100%");
  CHECK(read_back(" 2 , zone = eu west ,0.5 %, 12.25%") == "2,zone=eu west,0.5%,12.25%,100%");
  CHECK(read_back(".05%,7.500%,50.%,100.00%") == "0.05%,7.5%,50%,100%");
  CHECK(read_back("load=50%,a=b=c,canary=") == "load=50%,a=b=c,canary=,100%");
  CHECK(read_back("100%") == "100%");
  CHECK(read_back("10,100,100%") == "10,100,100%");
  CHECK(stages_text(default_stages()) == "1,1%,10%,100%");
}

TEST_CASE("rollout plan: a refusal names its cause") {
  const std::pair<const char*, const char*> cases[] = {
      {"", "is empty"},
      {"1,,10%", "is empty"},
      {"1 10%", "is not a share"},
      {"ten", "is not a stage"},
      {"0.5", "is not a stage"},
      {"-1", "is not a stage"},
      {"%", "is not a share"},
      {"0.001%", "two decimals"},
      {"101%", "is not a share"},
      {"42949673%", "is not a share"},
      {"0", "selects no process"},
      {"0%", "selects no process"},
      {"99999999999999999999", "at most 1000"},
      {"10,50,100", "a percentage or a number"},
      {"zone=eu,100", "a percentage or a number"},
      {"=eu", "without a name"},
      {"10%,5%", "increasing order"},
      {"3,1%,3", "increasing order"},
      {"100%,zone=eu", "increasing order"},
      {"a=b,a=b", "adds no process"},
      {"1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16", "at most 16"}};
  for (const auto& one : cases) {
    CAPTURE(std::string(one.first));
    CHECK(parse_stages(one.first).error().code == confman::errc::bad_option);
    CHECK(read_back(one.first).find(one.second) != std::string::npos);
  }
  CHECK(read_back("a=" + std::string(64, 'x')).find("64 bytes") != std::string::npos);
}

TEST_CASE("rollout plan: a tolerance needs a percent sign, unless it is 0") {
  CHECK(*parse_share("0") == 0);
  CHECK(*parse_share("2.5%") == 250);
  CHECK_FALSE(parse_share("5"));
}

TEST_CASE("rollout plan: a stored plan has the trial first and the whole fleet last") {
  const plan standard = *complete_plan({});
  CHECK(stage_text(standard.stages.front()) == "trial");
  CHECK(stages_text(standard.stages) == "1,1%,10%,100%");
  CHECK((complete_plan(standard)->stages == standard.stages));
  CHECK(complete_plan({default_stages(), 1, 0, true})->stages.size() == 1);
  CHECK_FALSE(complete_plan({{}, max_bake_ms + 1}));
  CHECK_FALSE(complete_plan({{}, 1, whole_fleet + 1}));
  CHECK_FALSE(complete_plan({{{stage_kind::share, whole_fleet + 1}}}));
  CHECK_FALSE(complete_plan({{{stage_kind::count, 1}, {stage_kind::trial, 1}}}));
  CHECK(std::string(phase_name(phase::rolled_back)) == "rolled_back");
}

}  // namespace rollout_plan_test
