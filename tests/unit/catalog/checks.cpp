// These tests check changes and stored values against catalogs.
#include <deque>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <random>

#include "confman/detail/catalog/checks.hpp"
#include "confman/setting.hpp"
#include "lib/from_environment.hpp"
#include "unit/catalog/programs.hpp"
#include "unit/settings/source.hpp"

namespace catalog_test {
namespace {

using catalog::finding_kind;
using catalog::value_map;
using change_list = std::vector<catalog::change>;

struct checked_cluster {
  catalog::catalog_set catalogs = set_of({billing()});
  value_map stored{};
  catalog::check_options options{.warnings = true};

  [[nodiscard]] catalog::verdict check(const change_list& changes) const {
    return check_changes(catalogs, changes, stored, options);
  }
  // Returns the message for a put or an erase, or "" if it passes.
  [[nodiscard]] std::string refusal(std::string_view key, std::optional<std::string_view> value) const {
    return check({{key, value}}).as_failure().what;
  }
  [[nodiscard]] std::string warning(std::string_view key) const {
    const catalog::verdict verdict = check({{key, "5s"}});
    CHECK(verdict.refusals.empty());
    return verdict.warnings.empty() ? "" : verdict.warnings[0].message;
  }
};

TEST_CASE_FIXTURE(checked_cluster, "a value must pass every catalog that declares its key") {
  CHECK(refusal("/billing/timeout", "5oo") ==
        "billing 2.4.1 cannot read the value of '/billing/timeout': there is no such unit: "
        "write one of w d h m s ms us ns");
  CHECK(check({{"/billing/timeout", "5oo"}}).as_failure().code == confman::errc::bad_value);
  CHECK(has_text(refusal("/billing/timeout", "0s"), "the minimum is 1ms"));
  CHECK(refusal("/billing/timeout", "1.5s").empty());

  const program_catalog older{
      "billing", "2.3.0", {}, {declared("/billing/timeout", std::chrono::seconds(1))}};
  catalogs = set_of({older, billing()});
  CHECK(has_text(refusal("/billing/timeout", "1.5s"), "billing 2.3.0 cannot read"));
  CHECK(check({{"/billing/timeout", "2s"}}).declared == std::vector<std::string>{"/billing/timeout"});

  catalog::entry listed = entry_of(billing());
  listed.binding = false;
  catalogs = catalog::catalog_set({listed});
  CHECK(check({{"/billing/timeout", "5oo"}, {"/billing/other", "1"}}).refusals.empty());
  CHECK(catalogs.declares(listed.hash, "/billing/quota/rate"));
}

TEST_CASE_FIXTURE(checked_cluster,
                  "an undeclared key is refused only if it is new and in a closed directory") {
  CHECK(has_text(refusal("/billing/timeuot", "5s"), "no such setting; the nearest is '/billing/timeout'"));
  CHECK(has_text(refusal("/billing/number_of_workers", "5"), "the nearest is '/billing/workers'"));
  CHECK(has_text(refusal("/billing/qouta/rate", "5"), "the nearest is '/billing/quota/rate'"));
  CHECK(has_text(refusal("/billing/timeout/x", "5"), "no such setting"));
  CHECK(has_text(warning("/biling/timeout"), "resembles '/billing/timeout'"));
  CHECK(has_text(warning("/shared/Level"), "resembles '/shared/level'"));
  CHECK(warning("/shared/motd").empty());

  stored["/billing/old"] = "1";
  CHECK(has_text(warning("/billing/old"), "no such setting"));
  CHECK(refusal("/billing/old", std::nullopt).empty());

  options.may_read = [](std::string_view key) { return key != "/billing/timeout"; };
  CHECK(!has_text(refusal("/billing/timeuot", "5s"), "/billing/timeout"));
  options.warnings = false;
  CHECK(warning("/biling/timeout").empty());
}

TEST_CASE_FIXTURE(checked_cluster, "a refusal suggests only names that resemble the given one") {
  for (const char* const key :
       {"/billing/time", "/billing/timeoutMs", "/billing/bank/timeout", "/billing/timeout/x"})
    CHECK_MESSAGE(has_text(refusal(key, "5"), "the nearest is '/billing/timeout'"), key);
  for (const char* const key :
       {"/billing/currency", "/billing/t", "/billing/coworkers_x", "/billing/level", "/billing/_"}) {
    const std::string message = refusal(key, "5");
    CHECK_MESSAGE((!has_text(message, "nearest") && has_text(message, "`confman settings`")), message);
  }
  CHECK(has_text(refusal("/billing/quota/max_rate", "1"), "the nearest is 'rate'"));
  CHECK(refusal("/billing/quota/primary/zone", "1").ends_with("; the known fields are 'name', 'port'"));
  CHECK(refusal("/billing/quota", R"({"primary": {"zone": 1}})").ends_with("are 'name', 'port'"));

  options.may_read = [](std::string_view) { return false; };
  CHECK(!has_text(refusal("/billing/time", "5"), "/billing/timeout"));
  CHECK(!has_text(refusal("/billing/quota/primary/zone", "1"), "port"));
}

TEST_CASE_FIXTURE(checked_cluster, "without the stored values, each put and erase counts as a change") {
  catalogs = set_of({billing(), {"p", "", {}, {declared("/p/server", host{}, {.staged = true})}}});
  const auto refused = [&](const confman::transaction& t) {
    std::string keys;
    for (const auto& one : check_transaction(catalogs, t.encoded(), catalog::unknown_values()).refusals)
      keys += one.key;
    return keys;
  };
  confman::transaction erasing, pruning, fields, branching, other, undone;
  CHECK(refused(erasing.erase("/billing/workers")) == "/billing/workers");
  CHECK(refused(pruning.erase_below("/billing/")) == "/billing/workers");
  CHECK(refused(fields.erase_below("/p/server/")) == "/p/server");
  branching.expect("/a", 0).erase("/billing/quota/rate").otherwise(other.put("/billing/quota/window", "1s"));
  CHECK(refused(branching).empty());
  CHECK(refused(undone.put("/billing/quota/rate", "x").erase_below("/billing/quota/")).empty());
}

TEST_CASE_FIXTURE(checked_cluster, "keys of leases and layouts are no typing errors") {
  catalogs = set_of({billing(), {"all", "", {"/"}, {}}});
  CHECK(!refusal("/x", "1").empty());
  CHECK(check({{"/.confman-layout/billing/0", "x"},
               {"/billing/lock/7", "", true},
               {"/billing/quota/7", "", true}})
            .refusals.empty());
  CHECK(!check({{"/billing/timeout", "5oo", true}}).refusals.empty());
}

TEST_CASE_FIXTURE(checked_cluster, "a field is refused if no catalog knows it") {
  CHECK(has_text(refusal("/billing/quota", R"({"hosts": [{}, {"nmae": "a"}]})"),
                 "the field 'hosts[1].nmae', which no program knows; the nearest is 'name'"));
  CHECK(has_text(refusal("/billing/quota/primary/prot", "1"), "no such field; the nearest is 'port'"));
  CHECK(has_text(refusal("/billing/quota/primary", R"({"prot": 1})"), "the nearest is 'port'"));
  CHECK(has_text(refusal("/billing/quota/rate/x", "1"), "no such field"));
  CHECK(refusal("/billing/quota", R"({"gone": null})").empty());

  catalogs = set_of({billing(), {"billing", "3", {}, {declared("/billing/quota", tree{})}}});
  CHECK(refusal("/billing/quota", R"({"rate": 1, "weight": 2})").empty());
  CHECK(refusal("/billing/quota/weight", "2").empty());
  CHECK(check({{"/billing/quota", R"({"rtae": 1, "weight": 2, "z": 0})"}}).refusals.size() == 2);
}

TEST_CASE_FIXTURE(checked_cluster, "unchanged mistakes do not block a write") {
  stored = {{"/billing/timeout", "5oo"}, {"/billing/workers", "0"}, {"/billing/quota/rtae", "1"}};
  const auto same =
      check({{"/billing/timeout", "5oo"}, {"/billing/workers", "0"}, {"/billing/quota/rtae", "1"}});
  CHECK((same.refusals.empty() && same.declared.empty()));
  CHECK(refusal("/billing/quota/rate", "7").empty());
  CHECK(!refusal("/billing/quota/rtae", "2").empty());

  stored = {{"/billing/quota", R"({"hosts": [{"nmae": "a"}]})"}};
  CHECK(refusal("/billing/quota", R"({"rate": 2, "hosts": [{}, {"nmae": "a"}]})").empty());
  CHECK(!refusal("/billing/quota", R"({"hosts": [{"nmae": "b"}]})").empty());
}

TEST_CASE_FIXTURE(checked_cluster, "the fields of a struct are checked together, also after an erase") {
  stored = {{"/billing/quota/window", "5oo"}, {"/billing/quota/rate", "x"}};
  CHECK(has_text(refusal("/billing/quota/rate", "7"), "the keys below '/billing/quota': window: "));
  CHECK(check({{"/billing/quota/rate", "7"}, {"/billing/quota/window", "5s"}}).refusals.empty());
  CHECK(refusal("/billing/quota/rate", std::nullopt).empty());

  stored["/billing/quota"] = "{}";
  CHECK(has_text(refusal("/billing/quota", std::nullopt), "rate: "));
  CHECK(has_text(refusal("/billing/quota/rate", "7"), "has no effect while '/billing/quota' has a value"));
  CHECK(
      check({{"/billing/quota"}, {"/billing/quota/rate", "7"}, {"/billing/quota/window"}}).refusals.empty());
}

TEST_CASE_FIXTURE(checked_cluster, "a value that would hide the stored fields gets a warning") {
  stored = {{"/billing/quota/rate", "2"}};
  const catalog::verdict hides = check({{"/billing/quota", "{}"}});
  REQUIRE((hides.refusals.empty() && hides.warnings.size() == 1));
  CHECK(has_text(hides.warnings[0].message, "hides the keys below it, such as '/billing/quota/rate'"));
  CHECK(check({{"/billing/quota", "{}"}, {"/billing/quota/rate"}}).warnings.empty());
}

TEST_CASE_FIXTURE(checked_cluster, "a staged setting changes only if the caller allows it") {
  stored["/billing/workers"] = "4";
  CHECK(has_text(refusal("/billing/workers", "8"), "only by a staged rollout, as billing 2.4.1 declares"));
  CHECK(has_text(refusal("/billing/workers", std::nullopt), "staged rollout"));
  options.allow_staged = true;
  CHECK(refusal("/billing/workers", "8").empty());
  CHECK(has_text(refusal("/billing/workers", "65"), "the maximum is 64"));
}

TEST_CASE_FIXTURE(checked_cluster, "check functions and opaque or binary values need a trial") {
  const auto crash = [](const int&) -> std::string { throw std::logic_error("a member has run host code"); };
  catalogs =
      set_of({billing(), {"p", "", {}, {declared("/n", 1, {.check = crash}), declared("/t", tree{})}}});
  const auto needs_trial = [&](std::string_view key, std::optional<std::string_view> value) {
    const catalog::verdict verdict = check({{key, value}});
    CHECK(verdict.refusals.empty());
    return verdict.needs_trial;
  };
  stored["/n"] = "1";
  CHECK((needs_trial("/n", "2") && !needs_trial("/n", "1") && !needs_trial("/n", std::nullopt)));
  CHECK((needs_trial("/billing/routes", "[]") && needs_trial("/billing/routes/a/b", "x")));
  CHECK((needs_trial("/t", R"({"children": [{}]})") && !needs_trial("/t", R"({"weight": 1})")));
  CHECK((needs_trial("/billing/quota", "\x01?") && !needs_trial("/billing/timeout", "1s")));
  CHECK(has_text(refusal("/billing/routes", "{"), "not JSON"));
  CHECK(has_text(refusal("/billing/timeout", "\x01?"), "binary form"));
}

TEST_CASE_FIXTURE(checked_cluster, "a message never quotes a secret") {
  for (const char* const value : {R"({"hunter2": 1, "hunter2": 2})", R"({"hunter2": 1})", "hunter2"}) {
    const std::string message = refusal("/billing/login", value);
    CHECK((has_text(message, "secret") && !has_text(message, "hunter2")));
  }
  catalogs =
      set_of({billing(), {"p", "", {}, {declared("/billing/quota/primary", document{}, {.secret = true})}}});
  const std::string message = refusal("/billing/quota/primary", R"({"hunter2": 1, "hunter2": 2})");
  CHECK((has_text(message, "1 more problem") && !has_text(message, "hunter2")));
}

TEST_CASE_FIXTURE(checked_cluster, "every branch of a transaction is checked, in the order of its changes") {
  test_map map;
  map.put("/billing/workers", "4");
  map.put("/billing/quota/rate", "x");
  const auto refused = [&](const confman::transaction& t) {
    std::string keys;
    for (const auto& one : check_transaction(catalogs, t.encoded(), map.now()).refusals) keys += one.key;
    return keys;
  };
  confman::transaction pruning, replacing, branching, other, owned;
  CHECK(refused(pruning.put("/billing/timeout", "5oo").erase_below("/billing/")) == "/billing/workers");
  CHECK(refused(pruning.put("/billing/workers", "4")).empty());
  CHECK(refused(replacing.erase_below("/billing/quota/").put("/billing/quota/window", "1s")).empty());
  branching.expect("/a", 0).put("/billing/timeout", "1s").otherwise(other.put("/billing/typo", "1"));
  CHECK(refused(branching) == "/billing/typo");
  CHECK(refused(owned.owned_by(7).expect("/a", 0).put("/billing/lock", "")).empty());
  CHECK(refused(owned.otherwise(other)).empty());  // The map gives this key to the lease too.
  confman::transaction later, leased;
  later.expect("/a", 0).put("/b", "").otherwise(leased.owned_by(7).put("/billing/lock", ""));
  CHECK(refused(later.otherwise(other)) == "/billing/typo");
  CHECK(check_transaction(catalogs, "\x04 damaged", map.now()).refusals.empty());
}

TEST_CASE_FIXTURE(checked_cluster, "the work and the size of a verdict are limited") {
  const std::string huge(catalog::max_checked_bytes + 1, ' ');
  CHECK(check({{"/billing/quota", huge}}).refusals.at(0).kind == finding_kind::too_large);
  CHECK(has_text(refusal("/billing/quota", std::string(10'000, '[')), "nested too deeply"));
  CHECK(has_text(refusal("/billing/quota", std::string(99, '[') + huge.substr(0, 400'000)),
                 "cannot be checked"));

  std::deque<std::string> keys;
  change_list many;
  for (int i = 0; i < 150; ++i) many.push_back({keys.emplace_back("/billing/" + std::to_string(i)), "1"});
  const catalog::verdict verdict = check(many);
  CHECK((verdict.refusals.size() == catalog::max_findings && verdict.unlisted == 50));

  // Each empty object costs as much as the struct has fields.
  setting_declaration wide = declared("/wide", std::vector<host>());
  std::vector<confman::detail::type_description>& fields = wide.type.parts[0].parts;
  fields.resize(4000, fields[0]);
  for (std::size_t i = 0; i < fields.size(); ++i) fields[i].field = std::to_string(i);
  catalogs = set_of({{"p", "", {}, {wide, declared("/text", std::string())}}});
  CHECK(refusal("/text", huge).empty());
  std::string objects = "[{}";
  for (int i = 0; i < 2200; ++i) objects += ",{}";
  CHECK(has_text(refusal("/wide", objects + ']'), "cannot be checked"));
}

TEST_CASE_FIXTURE(checked_cluster, "stored values show what a new build would refuse, and the stray keys") {
  const auto verdict = check_stored(catalogs, {{"/billing/timeout", "5oo"},
                                               {"/billing/workers", "8"},
                                               {"/billing/timeuot", "5s"},
                                               {"/billing/quota", R"({"rtae": 1})"},
                                               {"/billing/quota/rate", "1"},
                                               {"/billing/login/nmae", "x"},
                                               {"/elsewhere", "1"}});
  REQUIRE(verdict.refusals.size() == 1);
  CHECK(verdict.refusals[0].key == "/billing/timeout");
  std::vector<finding_kind> kinds;
  kinds.reserve(verdict.warnings.size());
  for (const catalog::finding& one : verdict.warnings) kinds.push_back(one.kind);
  CHECK(kinds == std::vector{finding_kind::unknown_field, finding_kind::unknown_field,
                             finding_kind::hidden_field, finding_kind::unknown_key});
}

// This program declares each setting twice: for real, and in its catalog.
struct mirrored_program : settings_with_source {
  program_catalog described{"p"};
  std::vector<std::shared_ptr<void>> settings;
  std::vector<std::string> keys;

  template <class T>
  void add(const std::string& key, const T& initial, const confman::setting_rules<T>& rules = {}) {
    settings.push_back(
        std::make_shared<confman::setting<T>>(all, confman::setting_key::dynamic(key), initial, rules));
    described.settings.push_back(declared(key, initial, rules));
    keys.push_back(key);
  }

  mirrored_program() {
    add("/flag", false);
    add<std::int8_t>("/tiny", 0);
    add("/int", 0, {.min = -5, .max = 2000});
    add<std::uint64_t>("/large", 1, {.min = 1});
    add("/real", 0.5F, {.min = 0.1F, .max = 1e30F});
    add("/double", 0.5, {.max = std::numeric_limits<double>::infinity()});
    add("/time", milliseconds(1), {.min = milliseconds(1), .max = milliseconds(3'600'000)});
    add("/ticks", std::chrono::duration<std::uint8_t, std::ratio<1, 4>>());
    add("/size", confman::bytes(), {.max = confman::bytes{1 << 20}});
    add("/level", level::debug);
    add("/text", std::string("m"), {.min = "1", .max = "w"});
    add("/times", std::vector<milliseconds>());
    add("/grid", std::vector<std::vector<bool>>());
    add("/hosts", std::vector<host>());
    add("/quota", quota{});
    add("/quota/rate", 0, {.max = 100});
    add("/tree", tree{});
    add("/document", document{});
    for (const char* const path :
         {"window", "primary", "primary/port", "hosts", "levels", "rtae", "window/x"})
      keys.push_back(std::string("/quota/") + path);
  }
};

struct text_generator {
  std::mt19937 random{19};

  std::string_view pick(std::initializer_list<std::string_view> all) {
    return all.begin()[random() % all.size()];
  }
  std::string scalar() {
    std::string text(
        pick({"0",     "1",    "-5",   "-6",      "127",   "128",   "0.1",  "0.09",
              "63.75", "64",   "2000", "1,000",   "1e39",  "65536", "0x10", "18446744073709551615",
              "yes",   "true", "Warn", "WARNING", "debug", ""}));
    return text += pick({"", "", "", "", "", "s", "ms", "h", "k", " MiB", "\n", "%"});
  }
  std::string json(int depth) {
    const auto form = random() % (depth == 0 ? 3 : 7);
    if (form == 0) return std::string(pick({"1", "0", "70000", "true", "null", "-1.5"}));
    if (form < 3) return confman::detail::json_text(scalar());
    std::string parts;
    for (auto count = random() % 3; count != 0; --count) {
      if (!parts.empty()) parts += ',';
      if (form > 4)
        (parts += confman::detail::json_text(pick({"rate", "window", "primary", "hosts", "levels", "name",
                                                   "port", "weight", "children", "prot"}))) += ':';
      parts += json(depth - 1);
    }
    return form > 4 ? '{' + parts + '}' : '[' + parts + ']';
  }
  std::string text() {
    const auto form = random() % 8;
    std::string made = form < 4 ? scalar() : json(3);
    if (form == 0) (made += ',') += scalar();
    if (random() % 5 != 0) return made;
    const std::size_t at = random() % (made.size() + 1), size = random() % 2;
    return made.replace(at, size, pick({"", " ", "\"", "\x01", "\xEF\xBB\xBF", ",", "[", "}", "9"}));
  }
};

TEST_CASE("a catalog's verdict equals settings::check, apart from unknown fields and trials") {
  mirrored_program program;
  checked_cluster cluster{set_of({program.described})};
  text_generator make;
  std::map<std::string, int> accepted, refused;
  const std::uint64_t rounds = confman_test::from_environment("CONFMAN_CATALOG_ROUNDS", 8000);
  for (std::uint64_t round = 0; round < rounds; ++round) {
    const std::string& key = program.keys[make.random() % program.keys.size()];
    const std::string text = make.text();
    if (const auto old = cluster.stored.find(key); old != cluster.stored.end() && old->second == text)
      continue;
    const confman::failure real = program.all.check(key, text);
    const catalog::verdict verdict = cluster.check({{key, text}});
    const bool is_bad = !verdict.refusals.empty() && verdict.refusals[0].kind == finding_kind::bad_value;
    bool agrees = !is_bad && !real;
    if (real.code == confman::errc::bad_value)  // An unknown field is refused before the others are read.
      agrees = is_bad || verdict.needs_trial || (!verdict.refusals.empty() && key.ends_with("/x")) ||
               (!verdict.refusals.empty() && key.ends_with("/rtae"));
    else if (real)  // A misspelt field that is stored already is exempt.
      agrees = !is_bad && (!verdict.refusals.empty() || verdict.needs_trial || cluster.stored.contains(key));
    if (!agrees) FAIL(key << " = " << text << ": " << real.what << " / " << verdict.as_failure().what);
    ++(real ? refused : accepted)[key];

    // The other fields matter, so some texts are stored, even invalid ones.
    if (!key.starts_with("/quota") || make.random() % 8 != 0) continue;
    if (make.random() % 3 == 0) {
      cluster.stored.clear();
      program.map.keys.clear();
    } else {
      program.map.keys[key] = {cluster.stored[key] = text, ++program.map.revision};
    }
  }
  for (const setting_declaration& one : program.described.settings)
    CHECK_MESSAGE((accepted[one.key] > 2 && refused[one.key] > 2), one.key);
}

}  // namespace
}  // namespace catalog_test
