// These tests cover the descriptions of types, a catalog's JSON form and hash, and the export as JSON Schema.
#include <algorithm>
#include <random>
#include <regex>

#include "confman/detail/catalog/checks.hpp"
#include "confman/detail/catalog/json_schema.hpp"
#include "unit/catalog/programs.hpp"

namespace catalog_test {
namespace {

using confman::detail::catalog_json;
using confman::detail::hash_of_catalog;
using confman::detail::json_value;
using confman::detail::parse_catalog;

std::string replaced(std::string text, std::string_view from, std::string_view to) {
  const std::size_t at = text.find(from);
  REQUIRE(at != std::string::npos);
  return text.replace(at, from.size(), to);
}

// Returns the part of a JSON document at a path of names, or an empty value.
json_value part_at(std::string_view json, std::initializer_list<std::string_view> path) {
  json_value part;
  std::string why;
  REQUIRE_MESSAGE(confman::detail::read_document(json, part, why), why);
  for (const std::string_view name : path)
    if (const json_value whole = part; !whole.find(name, part)) return {};
  return part;
}

struct throwing {
  template <class Archive>
  void serialize(Archive&) {
    throw std::runtime_error("no");
  }
};

TEST_CASE("a catalog has one readable line for each setting") {
  const std::string host_type = R"({"struct": {"name": "string", "port": "uint16"}})";
  const std::string level_type = R"({"enum": {"debug": 0, "warn": 1, "warning": 1, "WARN": 3}})";
  const std::string duration_type = R"({"duration": "int64", "tick": [1, 1000]})";
  const std::string json = catalog_json(billing());
  CHECK(json.starts_with(
      "{\n  \"confman_catalog\": 1,\n  \"program\": \"billing\",\n  \"version\": \"2.4.1\",\n"
      "  \"closed\": [\"/billing/\"],\n  \"settings\": [\n"));
  CHECK(has_text(json, R"({"key": "/billing/login", "type": )" + host_type + ", \"secret\": true},\n"));
  CHECK(has_text(json, R"({"key": "/billing/timeout", "type": )" + duration_type +
                           R"(, "min": "1ms", "environment": "TIMEOUT", "description": "Wait for the bank", )"
                           R"("default": "250ms"})"));
  CHECK(has_text(json, R"("type": "int32", "min": "1", "max": "64", "staged": true, "default": "4"})"));
  CHECK(has_text(json, R"("hosts": {"list": )" + host_type + R"(}, "levels": {"list": )" + level_type));
  CHECK(has_text(json, R"({"key": "/billing/routes", "type": "json", "default": "{}"})"));
  CHECK(!has_text(json, "hunter2"));

  const auto parsed = parse_catalog(json);
  REQUIRE(parsed);
  CHECK(catalog_json(*parsed) == json);
  CHECK(parsed->title() == "billing 2.4.1");
  CHECK(type_name(parsed->settings[0].type) == "struct {name, port}");
  for (const char* const key : {"/billing/timeout", "/billing/quota/primary/port", "/billing/routes/a"})
    CHECK(parsed->declares(key));
  for (const char* const key : {"/billing/timeout/x", "/billing", "/billing/quota2", "/", ""})
    CHECK(!parsed->declares(key));
}

TEST_CASE("a recursive struct is opaque inside itself, and so is one whose serialize() throws") {
  CHECK(type_json(declared("/t", tree{}).type) ==
        R"({"struct": {"weight": "int32", "children": {"list": "opaque"}}})");
  const setting_declaration broken = declared("/t", throwing{});
  CHECK((type_json(broken.type) == "\"opaque\"" && !broken.initial));
}

TEST_CASE("a setting copies its description, and the first one wins") {
  confman::detail::typed_value<int> value(1, {});
  confman::detail::declaration what{};
  std::string text = "first";
  what.description = text.c_str();
  CHECK(value.annotate(what));
  text = "other";
  CHECK(!value.annotate(what));
  what.staged = true;
  CHECK(value.annotate(what));
  CHECK((value.describe().description == "first" && value.describe().staged));
}

TEST_CASE("a catalog's hash ignores defaults, order and formatting, and nothing else") {
  const std::string json = catalog_json(billing());
  const std::uint64_t hash = hash_of_catalog(json);
  program_catalog other = billing();
  other.settings.push_back(other.settings[3]);
  other.settings.back().initial = "128";
  other.settings[0].initial = "1h";
  std::reverse(other.settings.begin(), other.settings.end());
  CHECK(hash_of_catalog(catalog_json(other)) == hash);
  CHECK(hash_of_catalog("\xEF\xBB\xBF" + replaced(json, R"("min": "1", "max": "64")",
                                                  "\"max\":\"\\u00364\",\r\n\"min\":\"1\"")) == hash);
  for (const auto& [from, to] : {std::pair{"2.4.1", "2.4.2"},
                                 {"\"64\"", "\"65\""},
                                 {"uint16", "int16"},
                                 {"\"staged\"", "\"later\""},
                                 {"the bank", "a bank"}})
    CHECK(hash_of_catalog(replaced(json, from, to)) != hash);
  CHECK(hash_of_catalog("{") == 0);
  // Stored catalogs and other releases depend on this number.
  CHECK(hash_of_catalog(catalog_json({"p", "1", {"/p/"}, {declared("/p/n", 1)}})) == 7376266025832989079U);
}

TEST_CASE("one secret declaration hides the defaults of all declarations of its key") {
  CHECK(!has_text(
      catalog_json({"p", "", {}, {declared("/k", 4711), declared("/k", host{}, {.secret = true})}}), "4711"));
}

TEST_CASE("a catalog of a later release is read as far as it is understood") {
  std::string json = replaced(catalog_json(billing()), "\"closed\"", R"("owner": {"team": 1}, "closed")");
  json = replaced(json, R"("type": "int32")", R"("unit": "cores", "type": {"decimal": 3})");
  const auto parsed = catalog::parse_entry(json);
  REQUIRE(parsed);
  const catalog::change put[] = {{"/billing/workers", "anything"}};
  const auto verdict = check_changes(catalog::catalog_set({*parsed}), put, catalog::value_map(), {true});
  CHECK((verdict.refusals.empty() && verdict.needs_trial));

  const auto later = parse_catalog(replaced(json, "_catalog\": 1", "_catalog\": 2"));
  REQUIRE(!later);
  CHECK(has_text(later.error().what, "later release"));
}

TEST_CASE("a damaged catalog is refused with its mistake") {
  const std::string json = catalog_json(billing());
  for (const auto& [text, part] : {std::pair<std::string, const char*>{"", "not JSON"},
                                   {"[]", "confman_catalog"},
                                   {replaced(json, "[1, 1000]", "[0, 1000]"), "a number that is not valid"},
                                   {replaced(json, "[1, 1000]", "[1]"), "a tick"},
                                   {replaced(json, "\"/billing/\"", "\"/billing\""), "closed directory"},
                                   {replaced(json, "\"/shared/level\"", "\"level\""), "key is not valid"},
                                   {replaced(json, "\"secret\": true", "\"secret\": 1"), "wrong JSON type"},
                                   {replaced(json, "2.4.1", std::string(65, '1')), "64 bytes"}}) {
    const auto parsed = parse_catalog(text);
    REQUIRE(!parsed);
    CHECK_MESSAGE(has_text(parsed.error().what, part), parsed.error().what);
  }
}

TEST_CASE("a catalog is limited, and gives up its defaults first, and then its descriptions") {
  program_catalog large{"large"};
  for (int i = 0; i < 300; ++i)
    large.settings.push_back(declared('/' + std::to_string(i), std::string(1000, 'x')));
  CHECK(!entry_of(large).content->settings[0].initial);
  for (setting_declaration& one : large.settings) one.description.assign(1000, 'd');
  CHECK(entry_of(large).content->settings[0].description.size() == 1000);
  large.settings.resize(5000, large.settings.back());
  for (std::size_t i = 0; i < large.settings.size(); ++i) large.settings[i].key = '/' + std::to_string(i);
  CHECK(entry_of(large).content->settings[0].description.empty());

  large.settings.assign(confman::detail::max_catalog_settings + 1, declared("/", true));
  for (std::size_t i = 0; i < large.settings.size(); ++i) large.settings[i].key += std::to_string(i);
  CHECK(has_text(parse_catalog(catalog_json(large)).error().what, "more than 16384 settings"));
}

TEST_CASE("whatever bytes parse as a catalog can be used") {
  const std::string json = catalog_json(billing());
  const std::string_view pieces[] = {"0",    "-1",  "9223372036854775807", "\"", "{}", "[]", "null",
                                     "list", "enum"};
  const catalog::value_map stored = {{"/billing/timeout", "5s"}, {"/billing/quota/hosts", "[{\"a\": 1}]"}};
  std::mt19937 random(19);
  int usable = 0;
  for (int round = 0; round < 300; ++round) {
    const std::size_t at = random() % json.size(), size = random() % 5;
    const auto parsed = catalog::parse_entry(std::string(json).replace(at, size, pieces[random() % 9]));
    if (!parsed) continue;
    ++usable;
    const catalog::catalog_set set({*parsed});
    CHECK(check_stored(set, stored).refusals.size() <= stored.size());
    CHECK(!part_at(json_schema(set), {"$schema"}).source().empty());
  }
  CHECK(usable > 20);
}

TEST_CASE("the JSON Schema has the shape of an imported file") {
  program_catalog next{"billing", "2.5.0", {}, {declared("/billing/workers", 4, {.max = 32})}};
  next.settings.push_back(declared("/billing/login", tree{4711}));
  const auto set = set_of({billing(), next});
  const std::string whole = json_schema(set), inner = json_schema(set, "/billing/");
  const auto setting = [&](std::string_view name, std::string_view keyword) {
    return part_at(inner, {"properties", name, keyword}).source();
  };
  CHECK(part_at(whole, {"additionalProperties"}).source().empty());
  CHECK(part_at(whole, {"properties", "billing", "additionalProperties"}).source() != "");
  CHECK(part_at(inner, {"additionalProperties"}).source() == R"({"type": "null"})");
  CHECK(setting("timeout", "default") == "\"250ms\"");
  CHECK(has_text(setting("timeout", "description"), "Wait for the bank"));
  CHECK((has_text(setting("workers", "allOf"), ": 32") && has_text(setting("workers", "allOf"), ": 64")));
  CHECK(setting("routes", "additionalProperties").empty());
  CHECK((has_text(setting("login", "properties"), "port") &&
         has_text(setting("login", "properties"), "weight")));
  CHECK(!has_text(whole, "4711"));
  CHECK(
      part_at(inner, {"properties", "quota", "properties", "hosts", "items", "properties", "port", "maximum"})
          .source() == "65535");
}

TEST_CASE("the patterns of the JSON Schema accept the spellings of the parsers") {
  const auto set = set_of(
      {{"p",
        "",
        {},
        {declared("/int", 0), declared("/real", 0.0F), declared("/time", milliseconds()),
         declared("/size", confman::bytes()), declared("/flag", true), declared("/level", level::debug)}}});
  const std::string schema = json_schema(set);
  for (const std::string name : {"int", "real", "time", "size", "flag", "level"}) {
    const std::regex pattern(part_at(schema, {"properties", name, "pattern"}).text());
    const std::string key = '/' + name;
    int accepted = 0;
    for (const char* const text : {"0",          "1",         " +5\n",       "'7'",           "1_000",
                                   "1 000",      "1,234,567", "0x1F",        "1e3",           ".5",
                                   "10k",        "1.5 Mi",    "500m",        "1h30m",         "2 hours 5 min",
                                   "-1.5S",      "PT0,5S",    "01:30:00.25", "1000\xC2\xB5s", "100 bytes",
                                   "1 kibibyte", "64MB",      "On",          "DISABLED",      "Debug",
                                   "\"warning\""}) {
      const catalog::change put[] = {{key, text}};
      if (!check_changes(set, put, catalog::value_map()).refusals.empty()) continue;
      ++accepted;
      CHECK_MESSAGE(std::regex_search(text, pattern), name << ": " << std::string(text));
    }
    CHECK(accepted >= 2);
    for (const char* const text : {"5oo", "", "maybe"}) CHECK(!std::regex_search(text, pattern));
  }
}

}  // namespace
}  // namespace catalog_test
