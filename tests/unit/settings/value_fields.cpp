// A struct is read from the keys below its key, and the names that it ignores are listed.
#include <doctest/doctest.h>

#include <cereal/cereal.hpp>
#include <chrono>
#include <string>
#include <vector>

#include "confman/settings/typed_value.hpp"

namespace {

using confman::detail::typed_value;
using key_list = std::vector<confman::detail::field_key>;

struct peer {
  std::string name = "a";
  bool on = false;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(name), CEREAL_NVP(on));
  }
};

struct quota {
  int rate = 3;
  std::chrono::seconds max_wait{1};
  peer main{};
  std::vector<peer> others{};
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(rate), CEREAL_NVP(max_wait), CEREAL_NVP(main), CEREAL_NVP(others));
  }
};

struct fixture {
  typed_value<quota> of{
      {}, {.check = [](const quota& q) -> std::string { return q.rate < 0 ? "negative" : ""; }}};
  std::string why;

  std::string text_of(const key_list& keys) {
    why.clear();
    const auto read = of.read_keys(keys, why);
    return read ? of.text(*read) : why;
  }
  static std::string joined(const std::vector<confman::detail::unknown_field>& fields) {
    std::string all;
    for (const auto& one : fields) all += one.key + '|' + one.field + '|' + one.nearest + ' ';
    return all;
  }
  std::string unknown_keys(const key_list& keys) {
    const auto read = of.read_keys(keys, why);
    return read ? joined(of.unknown_fields(*read, keys)) : why;
  }
  std::string unknown_members(const std::string& text) {
    const auto read = of.read(text, why);
    return read ? joined(of.unknown_fields(*read, text)) : why;
  }
};

}  // namespace

TEST_CASE_FIXTURE(fixture, "each key below a struct's key is read as a setting of the field's type") {
  CHECK(of.takes_keys());
  CHECK_FALSE(typed_value<std::vector<peer>>({}, {}).takes_keys());
  CHECK(text_of({{"main/on", "True"},
                 {"rate", "50\n"},
                 {"main-b", "x"},
                 {"main/name", " \"5\"\n"},
                 {"others", R"([{"on": "yes"}])"},
                 {"max_wait", "5m"}}) ==
        R"({"rate": 50, "max_wait": "5min", "main": {"name": " \"5\"\u000a", "on": true}, )"
        R"("others": [{"name": "a", "on": true}]})");
  CHECK(text_of({{"main", R"({"on": true})"}, {"main/name", "hidden"}}) ==
        R"({"rate": 3, "max_wait": "1s", "main": {"name": "a", "on": true}, "others": []})");
  CHECK(text_of({{"main/on", "maybe"}}).starts_with("main: on: it is neither true nor false"));
  CHECK(text_of({{"rate", "-1"}}) == "negative");
}

TEST_CASE_FIXTURE(fixture, "ignored keys are listed, and misspelt ones come first with the nearest name") {
  CHECK(unknown_keys({{"rate", "1"}, {"main/on", "1"}}).empty());
  CHECK(unknown_keys({{"colour", "red"}, {"rtae", "1"}, {"mian/on", "1"}, {"maxWait", "1s"}}) ==
        "maxWait||max_wait mian/on||main rtae||rate colour|| ");
  CHECK(unknown_keys({{"rate/note", "x"}, {"main", "{}"}, {"main/on", "1"}}) == "main/on|| rate/note|| ");
  CHECK(unknown_keys({{"others", R"([{}, {"nmae": "b"}])"}}) == "others|[1].nmae|name ");
  std::string deep = "a";
  for (int i = 0; i < 250; ++i) deep += "/a";
  CHECK(unknown_keys({{deep, "1"}}) == deep + "|| ");
}

TEST_CASE_FIXTURE(fixture, "a JSON member counts as misspelt only if it resembles an omitted field") {
  CHECK(unknown_members(R"({"rtae": 9})") == "|rtae|rate ");
  CHECK(unknown_members(R"({"Rate": 9, "main": {"id": 1, "names": []}})") ==
        "|Rate|rate |main.names|name |main.id| ");
  CHECK(unknown_members(R"({"rate": 9, "rates": [9]})") == "|rates| ");
  std::string many = "{";
  for (int i = 0; i < 100; ++i) many += "\"newer" + std::to_string(i) + "\": 1, ";
  const std::string listed = unknown_members(many + R"("rat": 1})");
  CHECK(listed.starts_with("|rat|rate |newer0| "));
  CHECK(listed.ends_with("|newer14| "));
}
