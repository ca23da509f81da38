// Which value a setting has, and who is told when a text can't be one.
#include <doctest/doctest.h>

#include <atomic>
#include <cereal/cereal.hpp>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <limits>
#include <memory>
#include <string>
#include <thread>
#include <type_traits>
#include <vector>

#include "confman/detail/platform/process_barrier.hpp"
#include "confman/setting.hpp"
#include "lib/in_child.hpp"
#include "unit/settings/source.hpp"

namespace {

using namespace std::chrono_literals;
using confman::errc;
using confman::setting;
using confman::setting_layer;
using confman::settings;
using std::chrono::milliseconds;

// `if (enabled)` would ask whether there is a setting.
static_assert(!std::is_convertible_v<setting<bool>, bool> && !std::is_constructible_v<bool, setting<bool>>);
static_assert(!std::is_copy_constructible_v<setting<int>>);

setting<milliseconds> of_process{"/setting_values/global", 250ms, {.min = 1ms}};

struct rate_limit {
  int rate = 3;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(rate));
  }
};

bool names(const std::vector<std::string>& problems, const std::string& what) {
  for (const std::string& problem : problems)
    if (problem.find(what) != std::string::npos) return true;
  return false;
}

}  // namespace

TEST_CASE("a setting has its default until its key has a value") {
  settings s;
  const setting<int> before{s, "/app/workers", 4};
  CHECK(*before == 4);
  CHECK_FALSE(s.set("/app/workers", "8"));
  CHECK(*before == 8);
  const setting<int> after{s, "/app/workers", 4};
  CHECK(*after == 8);
  CHECK(s.problems().empty());
  CHECK(before.explain().layer == setting_layer::replicated);
  CHECK(before.explain().value == "8");
  CHECK(s.set("app", "8").code == errc::key_not_a_path);
}

TEST_CASE("text is deduced from a literal") {
  settings s;
  const setting region{s, "/billing/region", "eu-1"};
  static_assert(std::is_same_v<decltype(region), const setting<std::string>>);
  CHECK(*region == "eu-1");
  CHECK(region->size() == 4);
  CHECK_FALSE(s.set("/billing/region", ""));
  CHECK(region->empty());
}

TEST_CASE("what can't be read or is refused leaves the last good value, and is told") {
  settings s;
  const setting<milliseconds> timeout{
      s, "/timeout", 250ms, {.min = 1ms, .max = 1min, .check = [](const milliseconds& v) -> std::string {
                               return v == 13ms ? "it brings bad luck" : "";
                             }}};
  CHECK_FALSE(s.set("/timeout", "5 s"));
  for (const auto& [bad, why] : {std::pair{"250", "unit"},
                                 {"0s", "the minimum is 1ms"},
                                 {"2min", "the maximum is 1min"},
                                 {"13ms", "bad luck"}}) {
    const confman::failure told = s.set("/timeout", bad);
    CHECK(told.code == errc::bad_value);
    CHECK_MESSAGE(told.what.find(why) != std::string::npos, told.what);
    CHECK(*timeout == 5s);
    CHECK(timeout.explain().refused.find(why) != std::string::npos);
    REQUIRE(s.problems().size() == 1);
    CHECK(s.problems()[0].find("values.cpp:") != std::string::npos);
    CHECK(s.problems()[0].find("'/timeout'") != std::string::npos);
  }
  CHECK_FALSE(s.set("/timeout", "1 s"));
  CHECK(s.problems().empty());
  CHECK(timeout.explain().refused.empty());
}

TEST_CASE("check() says whether a text would be taken, and changes nothing") {
  settings s;
  const setting<milliseconds> timeout{s, "/billing/timeout", 250ms, {.min = 1ms}};
  const setting<int> workers{s, "/app/workers", 4};
  CHECK_FALSE(s.check("/billing/timeout", "5 s"));
  const confman::failure low = s.check("/billing/timeout", "0s");
  CHECK(low.code == errc::bad_value);
  CHECK(low.what.ends_with("the setting '/billing/timeout' can't be '0s': the minimum is 1ms"));
  CHECK(*timeout == 250ms);
  CHECK(s.problems().empty());
  CHECK(s.check("billing", "1").code == errc::key_not_a_path);

  const setting<int> stricter{s, "/app/workers", 4, {.max = 8}};
  CHECK_FALSE(s.check("/app/workers", "8"));
  CHECK(s.check("/app/workers", "9").code == errc::bad_value);
}

TEST_CASE("environment variables and check() take all spellings") {
  settings s;
  set_variable("CONFMAN_TEST_SPELLED_FLAG", "yes");
  set_variable("CONFMAN_TEST_SPELLED_LIST", "1.5s, 5m");
  const setting<bool> on{s, "/on", false, {.environment = "CONFMAN_TEST_SPELLED_FLAG"}};
  const setting<std::vector<milliseconds>> pauses{
      s, "/pauses", {}, {.environment = "CONFMAN_TEST_SPELLED_LIST"}};
  const setting<confman::bytes> cache{s, "/cache", {}};
  CHECK(*on);
  CHECK(*pauses == std::vector<milliseconds>{1500ms, 5min});
  CHECK_FALSE(s.check("/on", "yes"));
  CHECK_FALSE(s.check("/cache", "1024"));
  CHECK(s.check("/cache", "10KB").what.find("kB for a power of 1000, or KiB") != std::string::npos);
}

TEST_CASE("a misspelt field in an environment variable is a problem") {
  settings s;
  set_variable("CONFMAN_TEST_MISSPELT", R"({"rtae": 5, "colour": "red"})");
  const setting<rate_limit> quota{s, "/quota", {}, {.environment = "CONFMAN_TEST_MISSPELT"}};
  const std::vector<std::string> problems = s.problems();
  REQUIRE(problems.size() == 1);
  CHECK(problems[0].find("'rtae' in the environment variable CONFMAN_TEST_MISSPELT") != std::string::npos);
}

TEST_CASE("check() of a key that no setting has names the one that may be meant") {
  settings s;
  CHECK(s.check("/a", "1").what == "no setting has the key '/a': no settings are declared");
  const setting<int> quota{s, "/billing/quota", 1}, timeout{s, "/billing/timeout", 1};
  { const setting<int> gone{s, "/billing/timeuot", 1}; }
  const confman::failure misspelt = s.check("/billing/timeuot", "1");
  CHECK(misspelt.code == errc::bad_option);
  CHECK(misspelt.what ==
        "no setting has the key '/billing/timeuot': the most similar key is '/billing/timeout'");
  CHECK(s.check("/billing/quota2", "1").what.ends_with("the most similar key is '/billing/quota'"));
  CHECK(s.check("/billing/quota/rate", "1").what ==
        "no setting has the key '/billing/quota/rate': '/billing/quota' is a single setting, so write all "
        "its fields as one value, such as '1'");
}

TEST_CASE("explain() lists the settings that there are, by key") {
  settings s;
  const setting<int> b{s, "/b", 1, {.max = 5}}, again{s, "/b", 1, {.max = 5}}, a{s, "/a", 2};
  { const setting<int> gone{s, "/c", 3}; }
  CHECK_FALSE(s.set("/b", "4"));
  CHECK(s.set("/b", "6"));
  const auto all = s.explain();
  REQUIRE(all.size() == 2);
  CHECK(
      (all[0].first == "/a" && all[0].second.value == "2" && all[0].second.layer == setting_layer::initial));
  CHECK((all[1].first == "/b" && all[1].second.value == "4" &&
         all[1].second.refused == "'6': the maximum is 5"));
}

TEST_CASE("the environment wins over the key, an override over both") {
  set_variable("CONFMAN_TEST_SETTING", "7");
  set_variable("CONFMAN_TEST_BAD_SETTING", "seven");
  settings s;
  const setting<int> n{s, "/n", 1, {.environment = "CONFMAN_TEST_SETTING"}};
  CHECK_FALSE(s.set("/n", "3"));
  CHECK(*n == 7);
  CHECK(n.explain().layer == setting_layer::environment);
  {
    const confman::setting_override outer{n, 8};
    {
      const confman::setting_override inner{n, 9};
      CHECK(*n == 9);
    }
    CHECK(*n == 8);
    CHECK(n.explain().layer == setting_layer::overridden);
  }
  CHECK(*n == 7);
  CHECK(s.problems().empty());
  const setting<int> bad{s, "/bad", 1, {.environment = "CONFMAN_TEST_BAD_SETTING"}};
  CHECK(*bad == 1);
  CHECK(names(s.problems(), "CONFMAN_TEST_BAD_SETTING"));
}

TEST_CASE("two declarations of a key that contradict each other keep their own, and both lines are named") {
  settings s;
  const setting<int> one{s, "/n", 1}, like_one{s, "/n", 1};
  CHECK(s.problems().empty());
  const setting<int> other_default{s, "/n", 2};
  const setting<std::string> other_type{s, "/n", "1"};
  const setting<int> other_rules{s, "/n", 1, {.max = 5}};
  CHECK(*one == 1);
  CHECK(*other_default == 2);
  CHECK(names(s.problems(), "with different defaults, 1 and 2"));
  CHECK(names(s.problems(), "as different types"));
  CHECK(names(s.problems(), "with different rules"));
  CHECK(s.set("/n", "6").code == errc::bad_value);
  CHECK(*one == 6);
  CHECK(*other_rules == 1);
  CHECK(*other_type == "6");
}

TEST_CASE("a key that can't exist, or a default that its rules refuse, is found when the setting is made") {
  settings s;
  const setting<int> bad_key{s, confman::setting_key::dynamic(std::string("no/slash")), 3};
  const setting<int> bad_default{s, "/low", 3, {.min = 5}};
  CHECK(*bad_key == 3);
  CHECK(*bad_default == 3);
  CHECK(names(s.problems(), "does not start with '/'"));
  CHECK(names(s.problems(), "the default of '/low', 3, is refused by the setting's own rules"));
}

TEST_CASE("a process's setting that the C API has declared frees its value when it ends") {
  std::weak_ptr<const std::string> value;
  {
    const setting<std::string> of_c{confman::setting_key::declared("/setting_values/of_c", "a C function", 0),
                                    "text"};
    value = of_c.share();
    CHECK_FALSE(value.expired());
  }
  CHECK(value.expired());
}

TEST_CASE("keys of the run live as long as they are used, those of the program longer") {
  settings s;
  for (int i = 0; i < 3; ++i) {
    const setting<int> n{s, confman::setting_key::dynamic("/shard/" + std::to_string(i) + "/size"), i};
    CHECK(*n == i);
  }
  const int* kept = nullptr;
  {
    const setting<std::vector<int>> list{"/setting_values/list", {1, 2}};
    kept = list->data();
  }
  CHECK(kept[1] == 2);  // for readers while the process ends
  const setting<std::vector<int>> again{"/setting_values/list", {1, 2}};
  CHECK(again->data() == kept);
  CHECK(*of_process == 250ms);
}

TEST_CASE("defaults that differ from call to call don't fill the memory") {
  for (int i = 0; i < 1000; ++i) {
    const setting<int> n{"/setting_values/differs", i};
    CHECK(*n == i);
  }
  CHECK_FALSE(names(settings::of_process().problems(), "/setting_values/differs"));
  CHECK_FALSE(settings::of_process().set("/setting_values/differs", "-1"));
  const setting<int> n{"/setting_values/differs", 999};  // one that was kept meanwhile
  CHECK(*n == -1);
}

TEST_CASE("a literal key has its value last that a key of the run declared first") {
  std::weak_ptr<const std::string> kept;
  {
    const setting<std::string> first{confman::setting_key::dynamic("/setting_values/last"), "a default"};
    const setting<std::string> second{"/setting_values/last", "a default"};
    kept = second.share();
  }
  CHECK_FALSE(kept.expired());
}

TEST_CASE("the environment is read anew when nobody has used the setting, by a name that may be gone") {
  set_variable("CONFMAN_TEST_SETTING_AGAIN", "1");
  const auto declared = [] {
    const auto name = std::make_unique<std::string>("CONFMAN_TEST_SETTING_AGAIN");
    return setting<int>{"/setting_values/again", 0, {.environment = name->c_str()}};
  };
  {
    const auto one = declared();
    CHECK(*one == 1);
    set_variable("CONFMAN_TEST_SETTING_AGAIN", "two");
    const auto like_one = declared();
    CHECK(*like_one == 1);
    CHECK_FALSE(names(settings::of_process().problems(), "CONFMAN_TEST_SETTING_AGAIN"));
  }
  {
    const auto one = declared();
    CHECK(*one == 0);
    CHECK(names(settings::of_process().problems(), "CONFMAN_TEST_SETTING_AGAIN"));
  }
  CHECK_FALSE(names(settings::of_process().problems(), "CONFMAN_TEST_SETTING_AGAIN"));
  set_variable("CONFMAN_TEST_SETTING_AGAIN", nullptr);
  CHECK(*declared() == 0);
  CHECK_FALSE(names(settings::of_process().problems(), "CONFMAN_TEST_SETTING_AGAIN"));
}

TEST_CASE("problems end with what has them") {
  settings s;
  {
    const setting<int> one{s, "/n", 1}, other{s, "/n", 2}, low{s, "/low", 3, {.min = 5}};
    const setting<int> bad_key{s, confman::setting_key::dynamic("no/slash"), 3};
    CHECK(s.problems().size() == 3);
  }
  CHECK(s.problems().empty());
  const double nan = std::numeric_limits<double>::quiet_NaN();
  const setting<double> x{s, "/nan", nan}, like_x{s, "/nan", nan};
  CHECK(s.problems().empty());
  const setting<int> n{s, "/n", 0};
  const auto follows = n.follow([](int v) {
    if (v == 1) throw v;
  });
  CHECK_FALSE(s.set("/n", "1"));
  CHECK(s.problems().size() == 1);
  CHECK_FALSE(s.set("/n", "2"));
  CHECK(s.problems().empty());
}

TEST_CASE("a key that can't exist below the map's directory has no value, and is named") {
  settings s;
  const std::string longest = "/" + std::string(confman::max_key_bytes - 1, 'k');
  const setting<int> deep{s, confman::setting_key::dynamic(longest), 1};
  const setting<int> bad{s, confman::setting_key::dynamic("billing"), 2};
  CHECK(s.problems().size() == 1);
  {
    test_source map;
    map.below = "/prod";
    map.keys = {{"billing", {"7", 1}}};  // which is /prodbilling
    confman::detail::settings_binding binding;
    REQUIRE_FALSE(binding.attach(s, map));
    binding.call(binding.take_all());
    CHECK(*bad == 2);
    const setting<long> later{s, confman::setting_key::dynamic("billing"), 2};
    CHECK(*later == 2);
    CHECK(names(s.problems(), "has 517 bytes"));
    CHECK(names(map.told, "has 517 bytes"));
  }
  CHECK_FALSE(names(s.problems(), "has 517 bytes"));
}

TEST_CASE("a refused value is named by its key in the map") {
  settings s;
  const setting<int> n{s, "/n", 1};
  test_source map;
  map.below = "/prod";
  map.keys = {{"/n", {"many", 1}}};
  confman::detail::settings_binding binding;
  REQUIRE_FALSE(binding.attach(s, map));
  binding.call(binding.take_all());
  CHECK(names(s.problems(), "was rejected for '/prod/n'"));
  CHECK(names(map.told, "was rejected for '/prod/n'"));
}

TEST_CASE("settings outlive what they belong to") {
  auto s = std::make_unique<settings>();
  const setting<int> n{*s, "/n", 1};
  const setting<std::string> text{*s, "/text", "a"};
  CHECK_FALSE(s->set("/n", "2"));
  s.reset();
  CHECK(*n == 2);
  const confman::setting_override other{text, "b"};
  CHECK(*text == "b");
}

TEST_CASE("a global that is read before its constructor ends the process with a sentence") {
  alignas(setting<int>) static unsigned char not_yet[sizeof(setting<int>)] = {};
  const auto child = confman_test::in_child([] { return **reinterpret_cast<const setting<int>*>(not_yet); });
  CHECK(child.says("before the setting was constructed"));
  CHECK(child.status == -1);
}

// Windows has no fork, and the thread sanitizer knows no child of several threads.
#if !defined(_WIN32) && !defined(CONFMAN_THREAD_SANITIZER)
TEST_CASE("a child process has settings, whatever other threads did at the fork") {
  settings s;
  const auto slow = [](const int& v) -> std::string {
    for (std::atomic<int> turn{0}; turn < 50'000;) ++turn;
    return v < 0 ? "it is negative" : "";
  };
  const setting<int> n{s, "/n", 0, {.check = slow}};
  const setting<std::string> text{s, "/text", "a"};
  std::atomic<bool> done{false};
  std::thread busy([&] {
    while (!done) {
      (void)s.set("/n", "1");
      (void)s.set("/text", "b");
    }
  });
  int ended = 0;
  for (int i = 0; i < 10; ++i) {
    const pid_t child = ::fork();
    if (child == 0) {
      std::signal(SIGALRM, SIG_DFL);
      ::alarm(10);  // if it hangs
      const setting<int> own{s, "/own", 3};
      const bool good = !s.set("/own", "4") && !s.set("/text", "c") && *own == 4 && *text == "c";
      ::_exit(good ? 0 : 1);
    }
    int status = -1;
    REQUIRE(::waitpid(child, &status, 0) == child);
    if (status != 0) break;
    ++ended;
  }
  done = true;
  busy.join();
  CHECK(ended == 10);
}
#endif

TEST_CASE("the values of a map come at once when it has caught up, and stay when it is gone") {
  settings s;
  test_source map;
  map.keys = {{"/a", {"1", 10}}, {"/text", {"new", 11}}};
  const setting<int> a{s, "/a", 0}, b{s, "/b", 5};
  const setting<std::string> text{s, "/text", "old"};
  CHECK_FALSE(s.set("/b", "6"));
  {
    confman::detail::settings_binding binding, second;
    REQUIRE_FALSE(binding.attach(s, map));
    CHECK(second.attach(s, map).code == errc::bad_option);
    CHECK(s.set("/a", "9").code == errc::bad_option);
    const setting<int> early{s, "/a", 0};
    CHECK(*early == 0);
    int called = 0;
    const auto follows = a.follow([&](int) { ++called; });
    binding.call(binding.take_all());
    CHECK(called == 2);  // at the beginning, and once for all that the map knew
    CHECK(*a == 1);
    CHECK(*b == 5);  // which has no such key
    CHECK(*text == "new");
    CHECK(a.explain().revision == 10);
    const setting<int> late{s, "/late", 0};
    CHECK(*late == 0);

    map.keys = {{"/a", {"two", 12}}, {"/late", {"3", 13}}};
    binding.call(binding.take({"/a", "/text", "/late", "/unknown"}));
    CHECK(*a == 1);
    CHECK(names(s.problems(), "two"));
    binding.call(binding.take({"/a"}));
    CHECK(map.told.size() == 1);
    CHECK(names(map.told, "a value was rejected for '/a': it is not a whole number"));
    CHECK(names(map.told, "The setting keeps its last valid value"));
    CHECK(names(s.problems(), "the value 'two' was rejected for '/a'"));
    CHECK(names(s.problems(), "keeps its last valid value (1)"));
    CHECK(*text == "old");  // erased: the default again
    CHECK(*late == 3);
    const setting<long> later{s, "/late", 0};
    CHECK(*later == 3);
  }
  CHECK(*a == 1);
  CHECK_FALSE(s.set("/a", "9"));
  CHECK(*a == 9);
}

TEST_CASE("a source that lags behind gives settings only what is newer than their own values") {
  settings s;
  const setting<int> known{s, "/known", 0}, erased{s, "/erased", 0}, old{s, "/old", 0}, fresh{s, "/new", 0};
  CHECK_FALSE(s.set("/known", "1"));
  {
    test_source map;
    map.keys = {{"/known", {"2", 20}}, {"/erased", {"2", 2}}, {"/old", {"2", 20}}};
    confman::detail::settings_binding binding;
    REQUIRE_FALSE(binding.attach(s, map));
    binding.call(binding.take_all());
    map.keys.erase("/erased");
    map.revision = 21;
    binding.call(binding.take({"/erased"}));
    CHECK(*erased == 0);
  }
  test_source map;
  map.keys = {{"/old", {"1", 10}}, {"/erased", {"2", 2}}, {"/new", {"3", 22}}};
  confman::detail::settings_binding binding;
  REQUIRE_FALSE(binding.attach(s, map));
  binding.call(binding.take_newer());
  CHECK(*known == 2);
  CHECK(*erased == 0);
  CHECK(*old == 2);
  CHECK(*fresh == 3);
  const setting<long> later{s, "/old", 0};
  CHECK(*later == 1);
  binding.call(binding.take_all());
  CHECK(*known == 0);
  CHECK(*old == 1);
  map.keys["/old"].first = "5";
  binding.call(binding.take_newer());  // too late
  CHECK(*old == 1);
}

TEST_CASE("a member that starts while a key holds a bad value looks back for the last good one") {
  settings s;
  const setting<int> n{s, "/n", 0, {.max = 9}}, erased{s, "/erased", 1}, never{s, "/never", 2};
  test_source map;
  for (const char* text : {"1", "5", "many", "10"}) map.put("/n", text);
  map.put("/erased", "3");
  map.erase("/erased");
  map.put("/erased", "x");
  map.put("/never", "y");
  confman::detail::settings_binding binding;
  REQUIRE_FALSE(binding.attach(s, map));
  binding.call(binding.take_all());
  CHECK(*n == 5);
  CHECK(n.explain().revision == 2);
  CHECK(n.explain().refused == "'10': the maximum is 9");
  CHECK(names(map.told, "rejected for '/n': the maximum is 9. The setting keeps its last valid value"));
  CHECK(
      names(s.problems(), "rejected for '/n': the maximum is 9. The setting keeps its last valid value (5)"));
  CHECK(*erased == 1);
  CHECK(*never == 2);
  CHECK(names(map.told, "a value was rejected for '/never'"));
  CHECK(names(map.told, "There is no earlier valid value, so the setting uses its default"));
  CHECK(names(s.problems(), "no earlier valid value, so the setting uses its default (2)"));
  CHECK(s.problems().size() == 3);
  const setting<long> later{s, "/n", 0};
  CHECK(*later == 10);
}

TEST_CASE("a good value between two looks at the map isn't missed because a bad one followed it") {
  settings s;
  const setting<int> n{s, "/n", 0};
  test_source map;
  map.put("/n", "1");
  confman::detail::settings_binding binding;
  REQUIRE_FALSE(binding.attach(s, map));
  binding.call(binding.take_all());
  map.put("/n", "2");
  map.put("/n", "x");
  binding.call(binding.take({"/n"}));
  CHECK(*n == 2);
  map.erase("/n");
  map.put("/n", "y");
  binding.call(binding.take({"/n"}));
  CHECK(*n == 0);  // as for those who saw it erased
}
