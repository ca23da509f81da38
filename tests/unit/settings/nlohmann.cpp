// Settings of types that nlohmann/json converts, where that library is installed.
#include "confman/settings/nlohmann.hpp"

#if __has_include(<nlohmann/json.hpp>)

#include <doctest/doctest.h>

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/settings/setting_writer.hpp"
#include "confman/setting.hpp"

namespace {

using confman::setting;
using confman::settings;

struct retries {
  int count = 3;
  std::vector<int> pauses{1, 2};
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(retries, count, pauses)

struct web_service {
  bool on = false;
  double share = 0.5;
  std::string version = "1";
  retries retry{};
  std::vector<int> ports{};
  std::vector<std::string> hosts{};
  std::map<std::string, bool> flags{{"old", true}};
  std::map<std::string, std::string> labels{};
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(web_service, on, share, version, retry, ports, hosts, flags, labels)

enum class verbosity : unsigned char { info, debug, trace };
NLOHMANN_JSON_SERIALIZE_ENUM(verbosity, {{verbosity::info, "info"},
                                         {verbosity::debug, "debug"},
                                         {verbosity::trace, "Trace"}})

struct logging {
  verbosity level = verbosity::debug;
  std::set<verbosity> kept{verbosity::info, verbosity::debug};
  std::string path = "a";
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(logging, level, kept, path)

using key_list = std::vector<confman::detail::field_key>;

// These return the text of the value that was read, or the reason for refusing it.
template <class T>
std::string from_keys(const key_list& keys, T initial = {}) {
  const confman::detail::typed_value<T> of(std::move(initial), {});
  std::string why;
  const auto read = of.read_keys(keys, why);
  return read ? of.text(*read) : why;
}
template <class T>
std::string from_text(const std::string& text) {
  const confman::detail::typed_value<T> of(T{}, {});
  std::string why;
  const auto read = of.read(text, why);
  return read ? of.text(*read) : why;
}

}  // namespace

TEST_CASE("a struct that nlohmann/json converts is a setting; what isn't named keeps the default") {
  settings s;
  const setting<retries> r{s, "/retries", {.count = 7}};
  CHECK_FALSE(s.set("/retries", R"({"pauses": [5], "newer": 1})"));
  CHECK(r->count == 7);
  CHECK(r->pauses == std::vector{5});
  CHECK(r.explain().value == R"({"count":7,"pauses":[5]})");
  CHECK(s.set("/retries", R"({"count": "x"})").what.find("count: it is not a whole number") !=
        std::string::npos);
  CHECK(r->pauses == std::vector{5});
  const setting<std::vector<retries>> list{s, "/list", {}};
  CHECK_FALSE(s.set("/list", R"([{"count": 1, "pauses": []}])"));
  CHECK(list->at(0).count == 1);
}

TEST_CASE("a map has the keys that its text names, and a write takes out what was erased") {
  settings s;
  const setting<std::map<std::string, int>> weights{s, "/weights", {{"a", 1}}};
  CHECK_FALSE(s.set("/weights", R"({"b": 2})"));
  CHECK(*weights == std::map<std::string, int>{{"b", 2}});
  auto& value = confman::detail::declare<std::map<std::string, int>>(s, "/weights", {{"a", 1}}, {});
  const confman::detail::setting_writer<std::map<std::string, int>> writer(value);
  auto change = [](std::map<std::string, int>& w) {
    w.erase("b");
    w["c"] = 3;
  };
  CHECK(writer.update(R"({"a": 1, "b": 2})", change)->value() == R"({"a": 1, "c": 3})");
  confman::detail::release(value);
}

TEST_CASE("a struct that nlohmann/json converts is read from keys, by the types of its fields") {
  CHECK(from_keys<web_service>({{"on", "True"},
                                {"share", "250m"},
                                {"version", "1.10"},
                                {"retry/count", "1_000"},
                                {"ports", "80, 1k"},
                                {"hosts", "1,b"},
                                {"flags/new", "on"},
                                {"labels/a", "5"},
                                {"newer", "x"}}) ==
        R"({"flags":{"new":true},"hosts":["1","b"],"labels":{"a":"5"},"on":true,"ports":[80,1000],)"
        R"("retry":{"count":1000,"pauses":[1,2]},"share":0.25,"version":"1.10"})");
  CHECK(from_keys<retries>({{"pauses", "[5, 6]"}, {"count/note", "x"}}) == R"({"count":3,"pauses":[5,6]})");
  CHECK(from_keys<web_service>({{"retry", R"({"count": 4})"}}).find(R"({"count":4,"pauses":[1,2]})") !=
        std::string::npos);
  CHECK(from_keys<web_service>({{"share", "1,000"}}).find("share: the comma is ambiguous") !=
        std::string::npos);
  for (const char* wrong : {"1.5", "5G", "many"})
    CHECK(from_keys<retries>({{"count", wrong}}).find("count: it is not a whole number") !=
          std::string::npos);
  CHECK(from_keys<retries>({{"pauses", "1, 5G"}}).find("pauses: it is not a whole") != std::string::npos);
  const std::string no_list = from_keys<retries>({{"pauses", "{1}"}});
  CHECK_MESSAGE(no_list.find("pauses: it is not a list, such as [1, 2]") != std::string::npos, no_list);
}

TEST_CASE("a map and a JSON value are read from keys") {
  using weights = std::map<std::string, unsigned>;
  CHECK(from_keys<weights>({{"eu", "1k"}, {"example.org/us", "2"}}, {{"old", 1}}) ==
        R"({"eu":1000,"example.org/us":2})");
  CHECK(from_keys<weights>({{"eu", "-1"}}).find("eu: it is not a whole number") != std::string::npos);
  CHECK(from_keys<std::map<std::string, retries>>({{"a/count", "5"}}) ==
        R"({"a":{"count":5,"pauses":[1,2]}})");
  CHECK(from_keys<nlohmann::json>({{"a/b", "5"}, {"list", "[1]"}, {"on", "true"}, {"v", "1.10"}}) ==
        R"({"a":{"b":5},"list":[1],"on":true,"v":"1.10"})");
}

TEST_CASE("a key with an unknown name does not give the first value of an enum that nlohmann/json converts") {
  CHECK(from_keys<logging>({{"level", "DEBUG"}, {"kept", "trace, info"}, {"path", "INFO"}}) ==
        R"({"kept":["info","Trace"],"level":"debug","path":"INFO"})");
  CHECK(from_keys<logging>({{"level", "Info"}}).find(R"("level":"info")") != std::string::npos);
  CHECK(from_keys<logging>({{"level", "dbug"}}).find("level: it is not a name") != std::string::npos);
  CHECK(from_keys<std::map<std::string, verbosity>>({{"db", "DEBUG"}, {"web", "info"}}) ==
        R"({"db":"debug","web":"info"})");
}

TEST_CASE("the types that nlohmann/json converts take the spellings of other settings") {
  CHECK(from_text<retries>(R"({"count": "0x10", "pauses": "5,6"})") == R"({"count":16,"pauses":[5,6]})");
  CHECK(from_text<retries>(R"({"count": null})") == R"({"count":3,"pauses":[1,2]})");
  CHECK(from_text<std::map<std::string, bool>>(R"({"a": "yes", "b": 0})") == R"({"a":true,"b":false})");
  CHECK(from_text<std::set<std::string>>("b, a") == R"(["a","b"])");
  CHECK(from_text<std::set<int>>("512,256") == "[256,512]");
  CHECK(from_text<nlohmann::json>(R"({"a": "5"})") == R"({"a":"5"})");
  CHECK(from_text<nlohmann::json>("a, b").starts_with("not JSON"));
}

TEST_CASE("a misspelt field of a struct that nlohmann/json converts is found") {
  const confman::detail::typed_value<retries> of({}, {});
  const std::string text = R"({"cuont": 5})";
  std::string why;
  const auto read = of.read(text, why);
  REQUIRE(read);
  CHECK(of.unknown_fields(*read, text) ==
        std::vector<confman::detail::unknown_field>{{"", "cuont", "count"}});
}

#endif
