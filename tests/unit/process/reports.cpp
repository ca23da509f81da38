// A process publishes its catalog, and reports what its settings have handled.
#include <doctest/doctest.h>

#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "confman/detail/settings/catalog.hpp"
#include "unit/process/rig.hpp"

namespace process_test {
namespace {

std::string keys_in_catalog(const std::string& json) {
  const result<program_catalog> parsed = parse_catalog(json);
  REQUIRE_MESSAGE(parsed, json);
  std::string keys;
  for (const setting_declaration& one : parsed->settings) keys += one.key + ' ';
  return keys;
}

}  // namespace

TEST_CASE("process options are refused beyond their limits") {
  const auto refusal = [](const process_options& options) { return validate_process(options, "/a/").what; };
  const std::string longest(64, 'x');
  CHECK(refusal({}).empty());
  CHECK(refusal({longest, longest, longest, {{"zone", "eu west"}}, {"/a/", "/a/b/"}}).empty());
  CHECK(refusal({.version = "1"}).starts_with("process.program is empty"));
  CHECK(refusal({.health = [] { return ""; }}).starts_with("process.program is empty"));
  CHECK(refusal({.program = longest + 'x'}).ends_with("has 65 bytes: shorten it to 64"));
  CHECK(refusal({.program = "p", .name = "a\nb"}).starts_with("process.name 'a\\x0ab' has a control"));
  CHECK(refusal({.program = "p", .labels = {{"a", longest}}}).ends_with("shorten it to 64"));
  CHECK(refusal({.program = "p", .labels = {{"a=b", "c"}}}).find("list of stages") != std::string::npos);
  CHECK(refusal({.program = "p", .labels = {{"a", ""}}}).find("empty") != std::string::npos);
  CHECK(refusal({.program = "p", .closed = {"/a"}}).find("is not a directory") != std::string::npos);
  CHECK(refusal({.program = "p", .closed = {"/b/"}}).find("outside the reader's") != std::string::npos);
  process_options many{.program = "p"};
  for (char name = 'a'; name < 'j'; ++name) many.labels[{name}] = "1";
  CHECK(refusal(many) == "process.labels has 9 labels: use at most 8");
}

TEST_CASE("catalog() lists the settings with literal keys below the given directory") {
  settings all;
  const setting<int> workers{all, "/workers", 4, {.min = 1, .environment = "W", .description = "Threads"}};
  const setting<int> again{all, "/workers", 4, {.min = 1, .environment = "W", .staged = true}};
  const setting<int> tenant{all, setting_key::dynamic("/tenants/a"), 1};
  const setting<std::string> token{all, "/token", "hunter2", {.secret = true}};
  const process_options options{.program = "billing", .version = "2.4.1", .closed = {"/prod/"}};
  CHECK(keys_in_catalog(all.catalog(options)) == "/token /workers ");

  const std::string json = all.catalog(options, "/prod/");
  CHECK(json.find("hunter2") == std::string::npos);
  const program_catalog parsed = *parse_catalog(json);
  CHECK(parsed.title() == "billing 2.4.1");
  CHECK(parsed.closed == options.closed);
  const setting_declaration& declared = parsed.settings.at(1);
  CHECK(declared.key == "/prod/workers");
  CHECK((declared.initial == "4" && declared.min == "1" && declared.environment == "W"));
  CHECK((declared.description == "Threads" && declared.staged));

  CHECK_THROWS_AS((void)all.catalog({}), failure_exception);
  CHECK_THROWS_AS((void)all.catalog(options, "prod"), failure_exception);
}

TEST_CASE("check() suggests the key with the fewest typing errors, or else the longest common start") {
  settings all;
  const setting<int> a{all, "/timeout", 0}, b{all, "/item", 0}, c{all, "/directory", 0};
  CHECK(all.check("/itmeout", "1").what.ends_with("'/timeout'"));
  CHECK(all.check("/dir", "1").what.ends_with("'/directory'"));
}

TEST_CASE_FIXTURE(one_process, "the first row has the catalog that catalog() gives to a pipeline") {
  settings& prod = attach("/prod/");
  const setting<int> workers{prod, "/workers", 4};
  step();
  CHECK(row().sequence == 0);  // The settings do not follow the map yet.
  start();
  CHECK((row().id == 7 && row().name == "host-7" && row().first_revision == 1 && row().handled == 1));
  CHECK(*reporter.catalog() == prod.catalog({.program = "billing"}));
  CHECK(keys_in_catalog(*reporter.catalog()) == "/prod/workers ");
  CHECK(row().catalog == hash_of_catalog(*reporter.catalog()));
  CHECK(reporter.next_time() == fleet::instant::max());
  CHECK((last_row(row(), {}).left && last_row(row(), {}).sequence == row().sequence + 1));
}

TEST_CASE_FIXTURE(one_process, "later declarations are published after 5 s of quiet, and never withdrawn") {
  start();
  std::optional<setting<int>> first;
  first.emplace(all, setting_key::dynamic("/dynamic"), 1);
  { const setting<int> a{all, "/a", 1}; }
  settle();
  CHECK(keys_in_catalog(*reporter.catalog()) == "/a ");  // The first setting does not wait.
  { const setting<int> b{all, "/b", 1}; }
  settle();
  pass(4s);
  const auto request = [&](int initial) { const setting<int> c{all, "/c", initial}; };
  request(1);
  settle();
  pass(4s);
  request(2);  // A repeated declaration does not restart the wait.
  settle();
  CHECK(keys_in_catalog(*reporter.catalog()) == "/a ");
  pass(1s);
  CHECK(keys_in_catalog(*reporter.catalog()) == "/a /b /c ");

  const fleet::process_row before = row();
  request(3);
  settle();
  pass(1min);
  CHECK(row() == before);
  const std::uint64_t written = write_plain(map, "/c", "5");
  settle();
  CHECK(row().handled == written);
}

TEST_CASE("a closed directory without the directory of attach() is reported") {
  for (const std::string closed : {"/billing/", "/stage/billing/", "/other/"}) {
    map_with_a_write cluster;
    test_process process(cluster.map, {.program = "p", .closed = {closed}});
    const setting<int> workers{process.attach("/stage/"), "/billing/workers", 1};
    process.start();
    process.pass(1min);
    REQUIRE(process.problems.size() == (closed == "/billing/" ? 1 : 0));
    for (const std::string& problem : process.problems) CHECK(problem.ends_with("'/stage/billing/'"));
  }
}

TEST_CASE("a catalog beyond its limits is reported once, and the row goes without it") {
  map_with_a_write cluster;
  test_process process(cluster.map, {.program = "p", .closed = [] {
                                       std::vector<std::string> all(9000, '/' + std::string(500, 'x'));
                                       for (std::size_t i = 0; i < all.size(); ++i)
                                         all[i] += std::to_string(i) + '/';
                                       return all;
                                     }()});
  process.start();
  process.pass(1min);
  CHECK((process.row().sequence == 1 && process.row().catalog == 0 && process.reporter.catalog()->empty()));
  CHECK(process.problems.size() == 1);
}

TEST_CASE_FIXTURE(one_process,
                  "a change is handled when the settings have it and its callbacks have returned") {
  const setting<int> a{all, "/a", 0};
  const setting<int> b{attach("/prod/"), "/b", 0};
  std::uint64_t during_call = 0;
  const subscription follows = a.follow([&](int) {
    step();
    during_call = row().handled;
  });
  start();
  const std::uint64_t first = write_plain(map, "/a", "1");
  const std::uint64_t second = write_plain(map, "/prod/b", "1");
  CHECK(groups.back().deliver().empty());
  step();
  CHECK(row().handled < first);  // The other group has not seen its change.
  deliver();
  step();
  CHECK(row().handled < first);
  settle();
  CHECK(during_call < first);
  CHECK(row().handled == second);

  const fleet::process_row before = row();
  const setting<int> tenant{all, setting_key::dynamic("/tenant"), 0};
  write_plain(map, "/tenant", "bad");
  write_plain(map, "/unrelated", "1");
  write_plain(map, "/a/below", "1");
  settle();
  CHECK(groups.front().binding.take_all(false).empty());
  settle();
  CHECK(row() == before);

  for (const char* const text : {"1", "bad"}) {  // One repeats the value, and one is refused.
    const std::uint64_t written = write_plain(map, "/a", text);
    settle();
    CHECK(row().handled == written);
  }
  const std::uint64_t erased = erase_noted(map, "/prod/b");
  settle();
  CHECK(row().handled == erased);
}

TEST_CASE_FIXTURE(one_process, "a row lists the newest refusals first, and no secret") {
  const setting<int> a{all, "/a", 0}, b{all, "/b", 0, {.max = 5}}, c{all, "/c", 0}, d{all, "/d", 0};
  const setting<int> pin{all, "/pin", 0, {.max = 1234, .secret = true}};
  const setting<std::string> path{all, "/path", "", {.environment = "PATH"}};
  const subscription follows = d.follow([](int now) {
    if (now == 1) throw std::runtime_error("no capacity");
  });
  const setting_override forced{a, 9};
  const std::uint64_t good = write_plain(map, "/b", "5");
  start();
  write_plain(map, "/b", "6");
  write_plain(map, "/pin", "9999");
  const std::uint64_t thrown = write_plain(map, "/d", "1");
  settle();
  using kind = fleet::exception_kind;
  CHECK(row().exceptions ==
        std::vector<fleet::setting_exception>{
            {"/pin", kind::refused, 0, "the reason is hidden, because the setting is secret"},
            {"/b", kind::refused, good, "the maximum is 5"},
            {"/d", kind::callback_failed, thrown, "a callback threw: no capacity"},
            {"/a", kind::overridden, 0, ""},
            {"/path", kind::environment, 0, "PATH"}});
  CHECK(row().handled == thrown);

  const setting<int> e{all, "/e", 0}, f{all, "/f", 0}, g{all, "/g", 0};
  for (const char* const key : {"/c", "/e", "/f", "/g"}) write_plain(map, key, "bad");
  settle();
  CHECK((row().exceptions.size() == 8 && row().more_exceptions == 1));
  for (const char* const key : {"/b", "/c", "/d", "/e", "/f", "/g", "/pin"}) write_plain(map, key, "2");
  settle();
  CHECK((row().exceptions.size() == 2 && row().more_exceptions == 0));
}

TEST_CASE_FIXTURE(one_process, "a refusal stays in the row between the settings of two requests") {
  const auto request = [&] { return *setting<int>(all, "/limit", 1); };
  CHECK(request() == 1);
  start();
  write_plain(map, "/limit", "bad");
  CHECK(request() == 1);
  settle();
  CHECK(row().exceptions.size() == 1);
  write_plain(map, "/limit", "2");
  settle();
  CHECK(row().exceptions.empty());
}

TEST_CASE_FIXTURE(one_process, "a hung callback is an exception until it returns") {
  const setting<int> a{all, "/a", 0};
  std::vector<fleet::process_row> rows;
  const subscription follows = a.follow([&](int now) {
    if (now == 0) return;
    step();
    for (const auto time : {1900ms, 200ms}) {
      pass(time);
      rows.push_back(row());
    }
  });
  start();
  const std::uint64_t written = write_plain(map, "/a", "1");
  settle();
  CHECK(rows.at(0).exceptions.empty());
  CHECK(rows.at(1).exceptions.at(0) == fleet::setting_exception{"/a", fleet::exception_kind::callback_failed,
                                                                written,
                                                                "a callback has not returned for 2 s"});
  CHECK(rows.at(1).handled < written);
  CHECK((row().exceptions.empty() && row().handled == written));
}

TEST_CASE("an overdue health call is unhealthy, also when it returns") {
  map_with_a_write cluster;
  test_process process(cluster.map, {.program = "p", .health = [] { return ""; }});
  process.start();
  health_record& health = process.facts.health;
  health.begin_call(process.clock.time);
  process.pass(2s);
  CHECK(process.row().unhealthy.empty());
  process.pass(1s);
  CHECK(process.row().unhealthy == "the health function has not returned for 2 s");
  health.end_call(process.clock.time, "");
  process.step();
  CHECK(process.row().unhealthy == "the health function took more than 2 s");
  for (const std::string& reason : {std::string(1000, 'x'), std::string()}) {
    health.begin_call(process.clock.time);
    health.end_call(process.clock.time, reason);
    process.step();
    CHECK(process.row().unhealthy.empty() == reason.empty());
    CHECK(process.row().unhealthy.size() <= fleet::max_reason_bytes);
  }
}

TEST_CASE_FIXTURE(map_with_a_write, "refused keys are counted without the opt-in") {
  attached_group group(map);
  const setting<int> a{group.all, "/a", 0}, same_key{group.all, "/a", 1};
  write_plain(map, "/a", "bad");
  write_plain(map, "/tenant", "bad");
  CHECK(group.binding.take_all().empty());
  CHECK(group.refused == 1);
  CHECK(*setting<int>(group.all, setting_key::dynamic("/tenant"), 4) == 4);
  CHECK(group.refused == 2);
  erase_noted(map, "/tenant");
  write_plain(map, "/a", "worse");
  CHECK(group.deliver().empty());
  CHECK(group.refused == 1);
  group.binding.end();
  CHECK(group.refused == 0);
  CHECK_FALSE(group.has_changed);
}

}  // namespace process_test
