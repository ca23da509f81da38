// Settings fit the types and the tables of options that a server already has.
#include <doctest/doctest.h>

#include <cereal/cereal.hpp>
#include <chrono>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "confman/setting.hpp"
#include "unit/settings/source.hpp"

namespace existing {

struct backend {
  int weight = 1;
};
template <class Archive>
void serialize(Archive& archive, backend& one) {
  archive(cereal::make_nvp("weight", one.weight));
}

struct foreign {
  bool on = false;
};

}  // namespace existing

namespace cereal {

template <class Archive>
void serialize(Archive& archive, existing::foreign& one) {
  archive(make_nvp("on", one.on));
}

}  // namespace cereal

namespace existing {

struct config {
  std::optional<std::chrono::seconds> idle{};
  std::optional<long> limit = 5;
  std::optional<backend> spare{};
  std::map<std::string, backend> backends{{"old", {}}};
  std::unordered_map<int, std::filesystem::path> roots{};
  std::map<std::string, short> routes{};
  foreign other{};
};
template <class Archive>
void serialize(Archive& archive, config& c) {
  using cereal::make_nvp;
  archive(make_nvp("idle", c.idle), make_nvp("limit", c.limit), make_nvp("spare", c.spare),
          make_nvp("backends", c.backends), make_nvp("roots", c.roots), make_nvp("routes", c.routes),
          make_nvp("other", c.other));
}

TEST_CASE("an existing struct reads and writes optional fields, maps and paths") {
  confman::settings all;
  const confman::setting<config> live{all, "/c", {}};
  REQUIRE_FALSE(
      all.set("/c", R"({"idle": "1m", "limit": null, "spare": {}, "backends": {"a": {"weight": "2k"}},
                                  "roots": {"2": "/srv/\u00e4", "1": "a b"}, "other": {"on": "yes"}})"));
  const std::string text = live.explain().value;
  CHECK(text ==
        R"({"idle": "1min", "limit": null, "spare": {"weight": 1}, "backends": {"a": {"weight": 2000}}, )"
        "\"roots\": {\"1\": \"a b\", \"2\": \"/srv/\xC3\xA4\"}, "
        R"("routes": {}, "other": {"on": true}})");
  REQUIRE_FALSE(all.set("/c", R"({"backends": null})"));
  CHECK((!live->idle && live->limit == 5 && !live->spare && live->backends.contains("old")));
  REQUIRE_FALSE(all.set("/c", text));
  CHECK(live.explain().value == text);
  CHECK(all.problems().empty());

  CHECK(has(all.check("/c", R"({"limit": "5oo"})").what, "limit: "));
  CHECK(has(all.check("/c", R"({"roots": {"x": "/"}})").what, "roots: one of its entries"));
  CHECK(has(all.check("/c", R"({"roots": {"1": "a", "0x1": "b"}})").what, "the same key"));
  CHECK(has(all.check("/c", R"({"routes": [1]})").what, "not an object"));
  CHECK(has(all.check("/c", R"({"backends": {"a": {"wieght": 2}}})").what, "resembles"));
}

TEST_CASE("an existing struct reads the keys of an imported file") {
  confman::settings all;
  const confman::setting<config> live{all, "/c", {}};
  const confman::setting<std::filesystem::path> root{all, "/root", "/srv"};
  for (const auto& [key, text] : std::map<std::string, std::string>{{"/c/idle", "5s"},
                                                                    {"/c/spare/weight", "3"},
                                                                    {"/c/backends/a/weight", "2"},
                                                                    {"/c/roots", R"({"1": "x"})"},
                                                                    {"/c/routes/api/v1", "7"},
                                                                    {"/root", "/var/lib"}})
    REQUIRE_FALSE(all.set(key, text));
  const config now = *live;
  CHECK((now.idle == std::chrono::seconds(5) && now.spare.value_or(backend()).weight == 3));
  CHECK((now.backends.size() == 1 && now.backends.at("a").weight == 2));
  CHECK((now.roots.at(1) == "x" && now.routes.at("api/v1") == 7 && *root == "/var/lib"));
  CHECK(all.problems().empty());
}

TEST_CASE("a key that is declared at run time is in the catalog, and its validator gets the key") {
  confman::settings all;
  const confman::setting_rules<int> rules{.check_with_key = [](std::string_view key, const int& n) {
    return n < 0 ? std::string(key) + " is negative" : std::string();
  }};
  const confman::setting<int> listed{all, confman::setting_key::declared(std::string("/t/") + "one"), 1,
                                     rules};
  const confman::setting<int> unlisted{all, confman::setting_key::dynamic("/t/two"), 1};
  const std::string catalog = all.catalog({.program = "p"});
  CHECK(has(catalog, R"("key": "/t/one", "type": "int32", "check": true)"));
  CHECK_FALSE(has(catalog, "/t/two"));
  CHECK(has(all.set("/t/one", "-1").what, "/t/one is negative"));
}

TEST_CASE("a value with a deferred follower counts as used only after that has run") {
  confman::settings all;
  test_source source;
  confman::detail::settings_binding binding;
  const confman::setting<int> n{all, "/n", 1};
  int applied = 0;
  const auto follows = confman::detail::follow_deferred(n, [&](int value) { applied = value; });
  REQUIRE_FALSE(binding.attach(all, source));
  binding.begin_reports();
  CHECK(binding.take_all().empty());
  source.put("/n", "2");
  CHECK(binding.take({"/n"}).empty());
  CHECK((*n == 2 && applied == 1 && binding.report().settled_at == 0));
  confman::detail::run_deferred(all);
  CHECK((applied == 2 && binding.report().settled_at == 1));

  confman::detail::count_as_used(follows);
  source.put("/n", "3");
  CHECK(binding.take({"/n"}).empty());
  CHECK((applied == 2 && binding.report().settled_at == 2));
}

}  // namespace existing
