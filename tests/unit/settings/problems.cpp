// Mistakes that would leave a setting without its value are reported once, also for short-lived settings.
#include <doctest/doctest.h>

#include <cereal/cereal.hpp>
#include <optional>
#include <string>

#include "confman/setting.hpp"
#include "unit/settings/source.hpp"

namespace {

using confman::setting;
using confman::setting_key;
using confman::settings;
using confman::detail::settings_binding;

struct limits {
  int rate = 3, burst = 9;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(rate), CEREAL_NVP(burst));
  }
};

struct tenants : settings_with_source {
  tenants() { map.keeps_history = false; }
  int request(const std::string& key = "/limit") { return *setting<int>(all, setting_key::dynamic(key), 1); }
};

}  // namespace

TEST_CASE_FIXTURE(settings_with_source, "a misspelt field is reported once, and again if it returns") {
  const setting<limits> quota{all, "/quota", {}};
  put("/quota", R"({"rate": 5, "colour": "red"})");
  CHECK(problems().empty());
  put("/quota", R"({"rtae": 9})");
  CHECK(has(problems(), "the setting '/quota' ignores the field 'rtae'"));
  CHECK(has(problems(), "resembles 'rate'"));
  put("/quota", R"({"rtae": 9, "burst": 20})");
  CHECK(quota->burst == 20);
  CHECK(map.told == all.problems());
  put("/quota", R"({"rate": 9})");
  CHECK(problems().empty());
  put("/quota", R"({"rtae": 9})");
  CHECK(map.told.size() == 2);
}

TEST_CASE("a misspelt field is a problem without a map, and a secret setting does not name it") {
  settings all;
  const setting<limits> quota{all, "/quota", {}, {.secret = true}};
  CHECK_FALSE(all.set("/quota", R"({"rtae": 9})"));
  REQUIRE(all.problems().size() == 1);
  CHECK(has(all.problems()[0], "ignores the field (secret)"));
}

TEST_CASE_FIXTURE(settings_with_source,
                  "keys below a setting without fields are reported until they are erased") {
  map.below = "/prod";
  const setting<int> timeout{all, "/timeout", 1};
  put("/timeout2", "5");
  CHECK(problems().empty());
  put("/timeout/read", "5");
  put("/timeout/write", "5");
  CHECK(has(problems(), "ignores the keys below its key, such as '/prod/timeout/read'"));
  CHECK(map.told == all.problems());
  erase("/timeout/read");
  erase("/timeout/write");
  CHECK(problems().empty());
}

TEST_CASE_FIXTURE(settings_with_source, "a key with a setting of its own is not ignored") {
  const setting<bool> cache{all, "/cache", true};
  const setting<limits> quota{all, "/cache/quota", {}};
  const setting<int> window{all, "/cache/quota/window", 1};
  commit({{"/cache/quota/rate", "4"}, {"/cache/quota/window", "2"}});
  CHECK((quota->rate == 4 && *window == 2));
  CHECK(problems().empty());
  CHECK(map.told.empty());
}

TEST_CASE("settings that were never attached are a problem while a map runs") {
  settings forgotten, tested, attached;
  const setting<int> one{forgotten, "/one", 1}, two{tested, "/two", 1}, three{attached, "/three", 1};
  CHECK_FALSE(tested.set("/two", "2"));
  CHECK(forgotten.problems().empty());
  const test_source map;
  int checks = 0;
  settings_binding::map_started(&map, [&] { ++checks; });
  CHECK(checks == 1);
  CHECK(tested.problems().empty());
  CHECK(attached.problems().size() == 1);
  settings_binding binding;
  CHECK_FALSE(binding.attach(attached, map));
  CHECK(attached.problems().empty());
  const auto problems = forgotten.problems();
  settings_binding::map_ended(&map);
  REQUIRE(problems.size() == 1);
  CHECK(has(problems[0], "'/one' is not attached to a map"));
  CHECK(forgotten.problems().empty());
}

TEST_CASE_FIXTURE(tenants, "short-lived settings share the last valid value, and report a refusal once") {
  put("/limit", "5");
  CHECK(request() == 5);
  put("/limit", "five");
  for (int i = 0; i < 100; ++i) CHECK(request() == 5);
  CHECK(map.told.size() == 1);
  CHECK(has(problems(), "the value 'five' was rejected for '/limit'"));
  for (const char* text : {"a", "b", "c", "d", "e"}) put("/limit", text);
  CHECK(request() == 5);
  CHECK(map.told.size() == 2);
  put("/limit", "6");
  CHECK(problems().empty());
  CHECK(request() == 6);
  put("/limit", "e");
  CHECK(request() == 6);
  CHECK(map.told.size() == 3);
}

TEST_CASE_FIXTURE(tenants, "a short-lived setting learns of the changes between two requests") {
  put("/limit", "5");
  CHECK(request() == 5);
  put("/limit", "7");
  put("/limit", "seven");
  CHECK(request() == 7);
  erase("/limit");
  put("/limit", "eight");
  CHECK(request() == 1);
}

TEST_CASE_FIXTURE(tenants,
                  "short-lived structs share their last valid fields, and report an ignored key once") {
  const auto rate = [this] { return setting<limits>(all, setting_key::dynamic("/quota"), {})->rate; };
  commit({{"/quota/rate", "5"}, {"/quota/brust", "6"}});
  CHECK((rate() == 5 && rate() == 5));
  CHECK(map.told.size() == 1);
  put("/quota/rate", "five");
  CHECK((rate() == 5 && rate() == 5));
  CHECK(map.told.size() == 2);
}

TEST_CASE_FIXTURE(tenants, "the memory of short-lived settings forgets the least recently used keys") {
  const std::string large = "5" + std::string(500'000, ' ');
  for (const char* key : {"/old", "/busy"}) {
    put(key, "5");
    CHECK(request(key) == 5);
    put(key, "five");
  }
  for (int i = 0; i < 40; ++i) {
    const std::string key = "/tenant" + std::to_string(i);
    put(key, large);
    CHECK(setting<std::string>(all, setting_key::dynamic(key), "")->size() == large.size());
    CHECK(request("/busy") == 5);
  }
  CHECK(request("/old") == 1);
}

TEST_CASE_FIXTURE(tenants, "requests for keys that do not exist displace nothing") {
  put("/limit", "5");
  CHECK(request() == 5);
  put("/limit", "five");
  const std::string padding(400, 'k');
  for (int i = 0; i < 30'000; ++i) (void)request('/' + padding + std::to_string(i));
  CHECK(request() == 5);
}
