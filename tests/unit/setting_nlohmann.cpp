// Settings of types that nlohmann/json converts, where that library is installed.
#include "confman/settings/nlohmann.hpp"

#if __has_include(<nlohmann/json.hpp>)

#include <doctest/doctest.h>

#include <map>
#include <string>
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

}  // namespace

TEST_CASE("a struct that nlohmann/json converts is a setting; what isn't named keeps the default") {
  settings s;
  const setting<retries> r{s, "/retries", {.count = 7}};
  CHECK_FALSE(s.set("/retries", R"({"pauses": [5], "newer": 1})"));
  CHECK(r->count == 7);
  CHECK(r->pauses == std::vector{5});
  CHECK(r.explain().value == R"({"count":7,"pauses":[5]})");
  CHECK(s.set("/retries", R"({"count": "x"})").what.find("must be number") != std::string::npos);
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

#endif
