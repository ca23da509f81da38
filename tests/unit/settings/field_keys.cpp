// A struct setting follows the keys below its key, and a program's writes go to those keys.
#include <doctest/doctest.h>

#include <cereal/cereal.hpp>
#include <chrono>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/settings/field_edits.hpp"
#include "confman/setting.hpp"
#include "confman/settings/nlohmann.hpp"
#include "unit/settings/source.hpp"

namespace {

using namespace std::chrono_literals;
using confman::errc;
using confman::setting;
using confman::setting_layer;
using key_texts = std::map<std::string, std::string>;

struct retry_rule {
  int count = 1;
  std::chrono::milliseconds pause{100};
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(count), CEREAL_NVP(pause));
  }
};

struct retry_plan {
  std::vector<retry_rule> rules{};
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(rules));
  }
};

struct limits {
  int rate = 3, burst = 9;
  retry_rule retry{};
  std::vector<int> ports{};
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(rate), CEREAL_NVP(burst), CEREAL_NVP(retry), CEREAL_NVP(ports));
  }
};

std::string check_burst(const limits& l) {
  return l.burst < l.rate ? "burst is below rate" : "";
}

struct quota_source : settings_with_source {
  const setting<limits> quota{all, "/quota", {}, {.check = check_burst}};
};

// Returns the edits that give a setting with the default `initial` and the keys `stored` the value `wanted`.
template <class T>
std::string edits_of(T initial, const key_texts& stored, const T& wanted, bool whole) {
  namespace detail = confman::detail;
  confman::settings all;
  auto& value = detail::declare<T>(all, "/key", std::move(initial), {});
  std::vector<detail::field_key> keys;
  keys.reserve(stored.size());
  for (const auto& [path, text] : stored) keys.push_back({path, text});
  detail::setting_value::content seen;
  const std::string before = detail::read_keys_of(value, keys, seen) ? "" : value.text(*seen);
  const auto edits = detail::edit_fields(value, keys, before, detail::write_text(wanted), whole);
  detail::release(value);
  if (!edits) return edits.error().what;
  std::string listed = edits->needs_own_key ? "own key;" : "";
  for (const auto& [path, text] : edits->keys) listed += path + '=' + text.value_or("(erased)") + ';';
  return listed;
}

}  // namespace

TEST_CASE_FIXTURE(quota_source, "the fields of one transaction give a struct one new value") {
  std::vector<int> rates;
  const confman::subscription follows = quota.follow([&](const limits& now) { rates.push_back(now.rate); });
  commit({{"/quota/rate", "50"}, {"/quota/burst", "90"}, {"/quota/retry/pause", "2s"}});
  CHECK(rates == std::vector{3, 50});
  CHECK((quota->burst == 90 && quota->retry.pause == 2s && quota->retry.count == 1));
  put("/quota/retry/count", "4");
  CHECK(quota.explain().layer == setting_layer::replicated);
  CHECK(quota.explain().revision == 2);
  CHECK(map.told.empty());

  erase("/quota/rate");
  CHECK((quota->rate == 3 && quota->burst == 90));
  for (const char* key : {"/quota/burst", "/quota/retry/pause", "/quota/retry/count"}) erase(key);
  CHECK(quota.explain().layer == setting_layer::initial);
}

TEST_CASE_FIXTURE(quota_source, "an invalid field leaves the whole last valid value") {
  commit({{"/quota/rate", "5"}, {"/quota/burst", "6"}});
  commit({{"/quota/rate", "fast"}, {"/quota/burst", "7"}});
  CHECK((quota->rate == 5 && quota->burst == 6));
  CHECK(has(problems(), "was rejected for '/quota': rate: "));
  CHECK(map.told.size() == 1);
  put("/quota/rate", "7");
  CHECK((quota->rate == 7 && problems().empty()));
}

TEST_CASE_FIXTURE(settings_with_source, "a new struct setting finds its last valid fields in the history") {
  commit({{"/a/rate", "50"}, {"/a/burst", "90"}, {"/b/rate", "5"}, {"/c/rate", "6"}});
  erase("/a/burst");
  put("/b/rate", "x");
  put("/b/burst", "20");
  put("/c", "not JSON");
  const setting<limits> a{all, "/a", {}, {.check = check_burst}}, b{all, "/b", {}}, c{all, "/c", {}};
  CHECK((a->rate == 50 && a->burst == 90));
  CHECK((b->rate == 5 && b->burst == 9));
  CHECK(c->rate == 6);
}

TEST_CASE_FIXTURE(quota_source, "a struct's own key wins over the keys below it, which are reported") {
  put("/quota/rate", "5");
  put("/quota", R"({"burst": 20})");
  CHECK((quota->rate == 3 && quota->burst == 20));
  CHECK(has(problems(), "such as '/quota/rate', because its own key has a value: erase '/quota'"));
  CHECK(all.check("/quota/rate", "6").code == errc::bad_option);
  put("/quota/rate", "6");
  CHECK(map.told == all.problems());
  erase("/quota");
  CHECK((quota->rate == 6 && quota->burst == 9));
  CHECK(problems().empty());
}

TEST_CASE_FIXTURE(quota_source, "a key that is no field is reported") {
  put("/quota/rtae", "5");
  CHECK(quota.explain().layer == setting_layer::initial);
  CHECK(has(problems(), "ignores the key '/quota/rtae'"));
  CHECK(has(problems(), "resembles 'rate'"));
  put("/quota/colour", "red");
  CHECK(map.told.size() == 2);
  erase("/quota/rtae");
  erase("/quota/colour");
  CHECK(problems().empty());
}

TEST_CASE("set() and check() take the key of a field") {
  confman::settings all;
  CHECK_FALSE(all.set("/quota/burst", "20"));
  const setting<limits> quota{all, "/quota", {}, {.check = check_burst}};
  CHECK_FALSE(all.check("/quota/rate", "20"));
  CHECK(has(all.check("/quota/rate", "21").what, "burst is below rate"));
  CHECK(has(all.check("/quota/rtae", "5").what, "the most similar field is 'rate'"));
  CHECK_FALSE(all.set("/quota/rate", "15"));
  CHECK(all.set("/quota/retry/count", "many").code == errc::bad_value);
  CHECK((quota->rate == 15 && quota->burst == 20));
}

TEST_CASE_FIXTURE(quota_source, "check() refuses a misspelt JSON member, but not one of a newer program") {
  const confman::failure misspelt = all.check("/quota", R"({"rtae": 5})");
  CHECK(misspelt.code == errc::bad_option);
  CHECK(has(misspelt.what, "would ignore the field 'rtae'"));
  CHECK(has(all.check("/quota/retry", R"({"cuont": 5})").what, "resembles 'count'"));
  CHECK_FALSE(all.check("/quota", R"({"rate": 5, "colour": "red"})"));
}

TEST_CASE("an update writes only the changed fields, and a put writes all of them") {
  const key_texts stored{{"rate", "5"}, {"retry/pause", "1 s"}, {"newer", "x"}};
  const limits wanted{.rate = 6, .retry = {.count = 2, .pause = 1s}};
  CHECK(edits_of<limits>({}, stored, wanted, false) == "rate=6;retry/count=2;");
  CHECK(edits_of<limits>({}, stored, wanted, true) == "burst=9;ports=[];rate=6;retry/count=2;");
  CHECK(edits_of<limits>({}, {{"retry", R"({"count": 5, "newer": 1})"}}, {.retry = {.count = 6}}, false) ==
        R"(retry={"count": 6, "newer": 1};)");
  CHECK(edits_of<limits>({}, {{"rate", "fast"}, {"newer", "x"}}, {}, true) ==
        "burst=9;ports=[];rate=3;retry/count=1;retry/pause=100ms;");
}

TEST_CASE("field keys: an update fails if it would lose the unknown fields of a list") {
  const key_texts stored{{"rules", R"([{"count": 1, "newer": 1}, {"count": 2}])"}};
  const std::string refused = edits_of<retry_plan>({}, stored, {{{.count = 2}, {.count = 3}}}, false);
  CHECK_MESSAGE(refused.find("Remove and add elements in separate updates") != std::string::npos, refused);
}

#if __has_include(<nlohmann/json.hpp>)
TEST_CASE("a write of a map erases the keys of removed entries") {
  using weights = std::map<std::string, int>;
  const key_texts stored{{"a", "1"}, {"b", "2"}};
  CHECK(edits_of<weights>({}, stored, {{"b", 2}, {"c", 3}}, false) == "a=(erased);c=3;");
  CHECK(edits_of<weights>({{"z", 1}}, stored, {}, false) == "own key;a=(erased);b=(erased);");
  CHECK(edits_of<weights>({}, {{"a", "x"}}, {{"b", 2}}, true) == "a=(erased);b=2;");
}

TEST_CASE_FIXTURE(settings_with_source, "a map has the names that an import has escaped") {
  using weights = std::map<std::string, int>;
  const setting<weights> routes{all, "/routes", {}};
  const setting<std::map<std::string, nlohmann::json>> rules{all, "/rules", {}};
  commit({{"/routes/%2F", "1"},
          {"/routes/%2F50%25%2F", "2"},
          {"/routes/100%", "3"},
          {"/routes/a%2Fb", "4"},
          {"/rules/http:%2F%2Fa/rate", "5"}});
  CHECK(*routes == weights{{"/", 1}, {"/50%/", 2}, {"100%", 3}, {"a%2Fb", 4}});
  CHECK(rules.explain().value == R"({"http://a":{"rate":5}})");
  CHECK(problems().empty());
  CHECK(edits_of<weights>({}, {{"%2F", "1"}, {"%2Fv1", "2"}}, {{"/", 5}, {"/v2", 2}}, false) ==
        "%2F=5;%2Fv1=(erased);%2Fv2=2;");
}
#endif
