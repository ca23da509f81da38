// An export follows its layout as far as the keys and the format allow, and lists what it loses.
#include <algorithm>

#include "files/typed.hpp"

namespace files_test::typed {
namespace {

// Exports other keys with the layout of `text`.
exported_document export_changed(file_format format, std::string_view text, std::vector<file_entry> keys) {
  file_document document = document_of(format, text);
  document.tree.entries = std::move(keys);
  return export_of(document, format);
}

}  // namespace

TEST_CASE("a changed value keeps its spelling only if that fits") {
  const char* const text = "a = 0xff\nb = 1979-05-27\nc = \"1\"\n";
  CHECK(export_changed(toml, text, {{"/a", "16"}, {"/b", "2000-01-01"}, {"/c", "2"}}).text ==
        "a = 0x10\nb = 2000-01-01\nc = \"2\"\n");
  CHECK(export_changed(toml, text, {{"/a", "-1"}, {"/b", "2000-13-01"}}).text ==
        "a = -1\nb = \"2000-13-01\"\n");
  CHECK(export_changed(toml, text, {{"/a", "1.5"}, {"/b", "inf\nx = 1"}}).text ==
        "a = 1.5\nb = \"inf\\nx = 1\"\n");
  for (const std::string value : {"null", "~", "+1 # x", "a: b", "*x", "[", ""})
    CHECK(export_changed(yaml, "a: +1", {{"/a", value}}).text == "a: \"" + value + "\"\n");
}

TEST_CASE("the types of a list's items apply only while it has the same size") {
  const char* const text = "a = [1979-05-27, \"1979-05-28\"]";
  CHECK(export_changed(toml, text, {{"/a", R"(["2000-01-01","x"])"}}).text == "a = [2000-01-01, \"x\"]\n");
  const exported_document shorter = export_changed(toml, text, {{"/a", R"(["1979-05-28"])"}});
  CHECK(shorter.text == "a = [\"1979-05-28\"]\n");
  says(joined(shorter.losses), "'/a' has changed in length");
  const exported_document spaced = export_changed(toml, "a = [1]", {{"/a", "[ 1,  2 ]"}});
  CHECK(spaced.text == "a = [1, 2]\n");
  says(joined(spaced.losses), "without the spacing");
}

TEST_CASE("added keys replace nulls and empty maps, and join renamed maps") {
  const auto after = [](std::string_view text, std::vector<file_entry> keys) {
    return compact(export_changed(json, text, std::move(keys)).text);
  };
  CHECK(after(R"({"a":null,"b":{},"c":null,"d":{"e":null}})",
              {{"/a", "1"}, {"/b/x", "2"}, {"/c/x", "3"}, {"/d", "4"}}) ==
        R"({"a":1,"b":{"x":2},"c":{"x":3},"d":4})");
  CHECK(after(R"({"/api":{"get":1},"x/y":{"a":1}})", {{"/%2Fapi/put", "2"}, {"/x/y/b/c", "3"}}) ==
        R"({"/api":{"put":2},"x/y":{"b":{"c":3}}})");
  CHECK(after(R"({"a/b":"1"})", {}) == "{}");
  const exported_document both = export_changed(json, "{}", {{"/a", "1"}, {"/a/b/c", "2"}});
  CHECK(compact(both.text) == R"({"a":1,"a/b":{"c":2}})");
  says(joined(both.losses), "'/a/b/c' is written under the name 'a/b'");
  file_document list = document_of(json, "[1]", {.root = "all"});
  list.tree.entries.push_back({"/more", "2"});
  CHECK(compact(export_of(list, json).text) == R"({"all":[1],"more":2})");
}

TEST_CASE("an export to another format converts what it can, and lists the rest") {
  const file_document dates = document_of(toml, "a = 1979-05-27\nb = 17:32:00\nc = -inf\nd = 0xff\ne = +1\n");
  const exported_document as_json = export_of(dates, json), as_yaml = export_of(dates, yaml);
  CHECK(compact(as_json.text) == R"({"a":"1979-05-27","b":"17:32:00","c":"-inf","d":255,"e":1})");
  CHECK(as_json.losses.size() == 3);
  CHECK(as_yaml.text == "a: 1979-05-27\nb: \"17:32:00\"\nc: -.inf\nd: 255\ne: 1\n");
  CHECK(joined(as_yaml.losses) == "'/b' has a value that was not a string, and is written as one\n");
  CHECK(export_of(document_of(yaml, "a: [.NaN, .5, 1.]"), toml).text == "a = [nan, 0.5, 1.0]\n");

  const exported_document as_toml = export_of(
      document_of(json, R"({"a":{"b":null},"c":[null],"d":[9223372036854775808],"e":1e400})"), toml);
  CHECK(as_toml.text == "c = \"[null]\"\nd = [\"9223372036854775808\"]\ne = \"1e400\"\n\n[a]\n");
  CHECK(as_toml.losses.size() == 4);
  says(joined(export_of(document_of(json, R"({"a":1e3})"), yaml).losses), "YAML 1.1");
}

TEST_CASE("YAML keeps values and names that are not strings, and tags") {
  check_round_trip(yaml,
                   "200: 0x1f\non:\n  push: yes\nz:\n  - 80: .inf\n    \"81\": \"yes\"\n  - off\n  - 0x10\n",
                   R"(200=31 on/push=yes z=[{"80":".inf","81":"yes"},"off",16])");
  const char* const tagged = "a: !Ref b\nc: !If\n  - !Sub\n    d: 1\ne: !Map\n  f: 1\n";
  check_round_trip(yaml, tagged, R"(a=b c=[{"d":1}] e/f=1)");
  CHECK(export_of(document_of(yaml, tagged), json).losses.size() == 4);
  check_round_trip(yaml, "%YAML 1.2\n---\na: 1\n", "a=1");
  check_round_trip(yaml, "a: |\n  one\n\n  # two\nb: \" x\\ny\"\n", "a=one\n\n# two\n b= x\ny");
}

TEST_CASE("losses_of_text() names each key that to_text() changes") {
  const file_document document =
      document_of(json, R"({"a":1,"b":"1","c":"[1]","d":[1],"e/f":"x","g":null,"h":{},"i":[NaN]})");
  CHECK(joined(losses_of_text(document.tree, document.layout, json)) ==
        "'/a' reads as a number, boolean, date or null, but is written as text\n"
        "'/c' is text, but is written as a list\n"
        "'/e/f' is written under the parts of its key, which differ from the names in the imported file\n"
        "'/g' is null, and is left out\n"
        "'/h' is an empty map, and is left out\n"
        "'/i' has list items or names that are written as text, but are not\n");
  CHECK(losses_of_text(document.tree, document.layout, file_format::directory).size() == 3);
}

TEST_CASE("an export refuses keys that no file can hold") {
  std::string deep;
  for (int i = 0; i < 101; ++i) deep += "/a";
  for (const file_entry& key : {file_entry{deep, "1"}, file_entry{"/a", "\xff"}, file_entry{"/a//b", "1"}}) {
    const auto exported = export_document({{key}}, {}, yaml);
    REQUIRE_FALSE(exported);
    CHECK(exported.error().code == std::errc::not_supported);
  }
  CHECK(export_document({}, {}, file_format::directory).error().code == confman::errc::bad_option);
}

TEST_CASE("a layout has no values") {
  const std::string stored = layout_to_text(
      document_of(toml, "a = \"4711\"\nb = 0x4711\nc = [4711-01-01, {secret = 4711-01-01}]\n\"d/e\" = 4711")
          .layout);
  for (const char* value : {"4711", "18193", "secret"}) CHECK(stored.find(value) == std::string::npos);
}

TEST_CASE("a damaged layout is refused") {
  const auto with = [](const std::string& entries) {
    return R"({"version":1,"format":"yaml","entries":[)" + entries + "]}";
  };
  for (const std::string& text :
       {std::string(), std::string("[]"), std::string("\xff"), std::string(100'000, '['),
        std::string(R"({"version":2,"format":"json"})"), std::string(R"({"version":1,"format":"xml"})"),
        with("1"), with("{}"), with(R"({"path":1})"), with(R"({"path":"a\u0000"})"),
        with(R"({"path":"a","as":"x"})"), with(R"({"path":"b"},{"path":"a"})"),
        with(R"({"path":"a","names":[1]})"), with(R"({"path":"a","order":-1})"),
        with(R"({"path":"a","list_size":99999999999999999999})"),
        with(R"({"path":"a","items":[{"position":1},{"position":1}]})")}) {
    const auto layout = layout_from_text(text);
    REQUIRE_FALSE_MESSAGE(layout, text);
    CHECK(layout.error().code == std::errc::bad_message);
  }
  CHECK(layout_from_text(with(R"({"path":"a","of_a_later_release":1})")));
}

TEST_CASE("a layout can't put other names or values into an export") {
  file_layout layout{yaml};
  layout.yaml_version = "1.2\nx: 1";
  layout.entries = {
      {.path = "/", .as = spelling::null},
      {.path = "a", .names = {"other"}, .bare_names = {7}},
      {.path = "b", .tags = {"!x 1\nz: !x", "&anchor", "", "!far"}},
      {.path = "c", .items = {{0, spelling::bare, true}, {1, spelling::null, true}, {9}}, .list_size = 2},
      {.path = "d: e", .bare_names = {0}},
      {.path = "\xff", .as = spelling::empty_map}};
  const auto exported =
      export_document({{{"/a", "1"}, {"/b", "2"}, {"/c", "[3]"}, {"/d: e", "4"}}}, layout, yaml);
  REQUIRE(exported);
  CHECK(exported->text == "a: 1\nb: 2\nc:\n  - 3\n\"d: e\": 4\n");
}

}  // namespace files_test::typed
