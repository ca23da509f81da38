// What a setting's text may be, and what is refused.
#include <doctest/doctest.h>

#include <array>
#include <chrono>
#include <cstdint>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/settings/json_value.hpp"
#include "confman/settings/value_text.hpp"

namespace {

using namespace std::chrono_literals;
using confman::detail::json_value;

enum class mode { fast, safe };
constexpr auto setting_names(mode) {
  return std::array{std::pair{"fast", mode::fast}, std::pair{"safe", mode::safe}};
}

template <class T>
std::string refused(const std::string& text, T value = {}) {
  std::string why;
  const bool good = confman::detail::read_text(text, value, why);
  CHECK_MESSAGE(good == why.empty(), text);
  return why;
}

// Reads `text`, which must be good, and writes it again.
template <class T>
std::string again(const std::string& text) {
  T value{};
  std::string why;
  CHECK_MESSAGE(confman::detail::read_text(text, value, why), why);
  return confman::detail::write_text(value);
}

}  // namespace

TEST_CASE("numbers are read whole, within the range of their type") {
  CHECK(again<int>("-7") == "-7");
  CHECK(again<std::uint8_t>("255") == "255");
  CHECK(again<std::int8_t>("-128") == "-128");
  CHECK(again<std::uint64_t>("18446744073709551615") == "18446744073709551615");
  CHECK(again<double>("0.25") == "0.25");
  CHECK(again<float>("0.1") == "0.1");
  for (const char* bad : {"", "5x", "5.5", "five", "2147483648", "99999999999999999999"})
    CHECK_MESSAGE(!refused<int>(bad).empty(), bad);
  for (const char* bad : {"256", "-1"}) CHECK_MESSAGE(!refused<std::uint8_t>(bad).empty(), bad);
  for (const char* bad : {"", "nan", "inf", "1e999", "1,5"})
    CHECK_MESSAGE(!refused<double>(bad).empty(), bad);
  CHECK_FALSE(refused<float>("1e39").empty());
}

TEST_CASE("the end of the line behind a value counts only in a string") {
  CHECK(again<int>("5\n") == "5");
  CHECK(again<bool>("true\r\n") == "true");
  CHECK(again<mode>("safe\n") == "safe");
  CHECK(again<std::chrono::milliseconds>("250ms\n") == "250ms");
  CHECK(again<std::string>("5\n") == "5\n");
  for (const char* bad : {"\n", "5\n6"}) CHECK_MESSAGE(!refused<int>(bad).empty(), bad);
}

TEST_CASE("a byte-order mark before a value counts only in a string") {
  const std::string mark = "\xEF\xBB\xBF";
  CHECK(again<int>(mark + "5\r\n") == "5");
  CHECK(again<mode>(mark + "safe") == "safe");
  CHECK(again<std::vector<int>>(mark + "[1]\r\n") == "[1]");
  CHECK(again<std::string>(mark + "5") == mark + "5");
  for (const std::string& bad : {mark, "5" + mark}) CHECK_FALSE(refused<int>(bad).empty());
}

TEST_CASE("a bool is true or false, an enum one of its names") {
  CHECK(again<bool>("true") == "true");
  for (const char* bad : {"2", "truth", ""}) CHECK_MESSAGE(!refused<bool>(bad).empty(), bad);
  CHECK(again<mode>("safe") == "safe");
  CHECK(refused<mode>("slow") == "it is not one of fast, safe");
}

TEST_CASE("a duration needs a unit, and must be a whole number of the program's own") {
  using std::chrono::milliseconds, std::chrono::seconds, std::chrono::nanoseconds;
  CHECK(again<milliseconds>("250ms") == "250ms");
  CHECK(again<milliseconds>("5 s") == "5s");
  CHECK(again<milliseconds>("2000us") == "2ms");
  CHECK(again<milliseconds>("-1min") == "-1min");
  CHECK(again<milliseconds>("0h") == "0s");
  CHECK(again<seconds>("2d") == "2d");
  CHECK(again<std::chrono::hours>("120min") == "2h");
  for (const char* bad : {"250", "1us", "1500us", "ms", "", "9223372036854775807s", "99999999999999999999ms"})
    CHECK_MESSAGE(!refused<milliseconds>(bad).empty(), bad);
  CHECK_FALSE(refused<seconds>("1500ms").empty());
  CHECK_FALSE(refused<nanoseconds>("300000d").empty());
  CHECK_FALSE(refused<std::chrono::duration<std::int16_t, std::milli>>("33s").empty());
}

TEST_CASE("a size is a whole number of bytes") {
  CHECK(again<confman::bytes>("64 MiB") == "64 MiB");
  CHECK(again<confman::bytes>("1024KiB") == "1 MiB");
  CHECK(again<confman::bytes>("10 GB") == "10 GB");
  CHECK(again<confman::bytes>("100 B") == "100 B");
  CHECK(again<confman::bytes>("0 B") == "0 B");
  for (const char* bad : {"-1 B", "1.5 B", "99999999 TiB", ""})
    CHECK_MESSAGE(!refused<confman::bytes>(bad).empty(), bad);
}

TEST_CASE("a list is a JSON array of what its elements are") {
  CHECK(again<std::vector<int>>(" [1,2 , 3]\n") == "[1, 2, 3]");
  CHECK(again<std::vector<int>>("[]") == "[]");
  CHECK(again<std::vector<std::string>>(R"(["a\"\u00e4\ud83d\ude00\n"])") ==
        "[\"a\\\"\u00e4\U0001F600\\u000a\"]");
  CHECK(again<std::vector<std::chrono::milliseconds>>(R"(["250ms", "5 s"])") == R"(["250ms", "5s"])");
  CHECK(again<std::vector<std::vector<bool>>>("[[true], []]") == "[[true], []]");
  CHECK(refused<std::vector<int>>("[1, null]") == "element 1: it is not a number");
  CHECK(refused<std::vector<int>>("[1, 2").find("not JSON") == 0);
  CHECK(refused<std::vector<std::vector<int>>>("5").find("it is not an array") == 0);
}

TEST_CASE("JSON is read as the standard has it, and refused with the place") {
  json_value root;
  std::string why;
  for (const char* good :
       {"null", "-0.5e+3", "\"\"", "{}", " [ ] ", R"({"a": {"b": [1, {"c": "}]"}]}, "d": 2})"})
    CHECK_MESSAGE(json_value::parse(good, root, why), good << ": " << why);
  json_value member;
  REQUIRE(root.find("d", member));
  CHECK(member.source() == "2");
  REQUIRE(root.find("a", member));
  CHECK(member.source() == R"({"b": [1, {"c": "}]"}]})");
  CHECK_FALSE(root.find("c", member));
  for (const char* bad :
       {"",           " ",     "{",    "[",   "[1",  "[1,]",      "[1 2]", "{\"a\"}", "{\"a\":}",
        "{\"a\":1,}", "{a:1}", "01",   "1.",  "-",   "1e",        "\"",    "\"\\x\"", "\"\\u12g4\"",
        "\"\n\"",     "tru",   "[1]]", "1 2", "'a'", "{\"a\":1]", "[1}",   "\"\\",    "NaN"})
    CHECK_MESSAGE(!json_value::parse(bad, root, why), bad);
  CHECK_FALSE(json_value::parse("{\"a\": 1 \"b\"}", root, why));
  CHECK(why == "not JSON, at byte 8: a comma is missing");
  CHECK(json_value::parse(std::string(100, '[') + std::string(100, ']'), root, why));
  CHECK_FALSE(json_value::parse(std::string(1'000'000, '['), root, why));
  CHECK(why.find("nested too deeply") != std::string::npos);
}

TEST_CASE("no bytes, however they are changed, lead the reader of JSON out of them") {
  const std::string good = R"({"rate": 5, "hosts": ["a", "\u00e4\\"], "deep": {"x": [true, null, -1.5e3]}})";
  std::uint32_t dice = 7;
  const auto roll = [&](std::size_t sides) {
    dice = dice * 1664525 + 1013904223;
    return (dice >> 8) % sides;
  };
  std::size_t accepted = 0;
  for (int i = 0; i < 20'000; ++i) {
    std::string text = good;
    for (std::size_t changes = roll(4); changes != 0; --changes) {
      const std::size_t at = roll(text.size());
      if (roll(2) == 0)
        text[at] = "{}[]\",:\\u0 a"[roll(12)];
      else
        text.erase(at, 1 + roll(3));
    }
    text.shrink_to_fit();
    json_value root, member, element;
    std::string why;
    if (!json_value::parse(text, root, why)) continue;
    ++accepted;
    if (root.what() != json_value::kind::object) continue;
    for (const char* name : {"rate", "hosts", "deep", ""})
      if (root.find(name, member) && member.what() == json_value::kind::array)
        for (element = {}; member.next(element);)
          if (element.what() == json_value::kind::text) (void)element.text();
  }
  CHECK(accepted > 4000);
}
