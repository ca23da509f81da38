// What a program writes under the key of a setting: text that people read, and nothing of others is lost.
#include <doctest/doctest.h>

#include <array>
#include <cereal/cereal.hpp>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/detail/settings/json_update.hpp"
#include "confman/detail/settings/setting_writer.hpp"
#include "confman/setting.hpp"

namespace {

using namespace std::chrono_literals;
using confman::edit;
using confman::errc;
using confman::settings;
using confman::detail::json_value;
using confman::detail::setting_writer;
using confman::detail::typed_value;
using confman::detail::update_json;
using text_or_none = std::optional<std::string_view>;

struct backend {
  std::string name{};
  int port = 80;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(name), CEREAL_NVP(port));
  }
  bool operator==(const backend&) const = default;
};

struct quota {
  int rate = 3;
  int burst = 9;
  std::chrono::milliseconds window{100};
  std::vector<backend> backends{};
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(rate), CEREAL_NVP(burst), CEREAL_NVP(window), CEREAL_NVP(backends));
  }
  bool operator==(const quota&) const = default;
};

// What the settings of a T have, without a `setting`.
template <class T>
struct declared {
  explicit declared(T initial, const confman::setting_rules<T>& rules = {})
      : value(confman::detail::declare(of, "/key", std::move(initial), rules)) {}
  ~declared() { confman::detail::release(value); }
  declared(const declared&) = delete;
  declared& operator=(const declared&) = delete;
  [[nodiscard]] setting_writer<T> writer() const { return setting_writer<T>(value); }
  settings of;
  typed_value<T>& value;
};

template <class T, class Change>
std::string updated(const declared<T>& of, text_or_none now, Change change) {
  const confman::result<edit> next = of.writer().update(now, change);
  if (!next) return next.error().what;
  return next->what() == edit::action::keep ? "(kept)" : next->value();
}

}  // namespace

TEST_CASE("a value is written as people write it, and refused by the rules of its setting") {
  using std::chrono::milliseconds;
  const declared<milliseconds> timeout(250ms, {.min = 1ms});
  CHECK(*timeout.writer().text(5s) == "5s");
  const auto refused = timeout.writer().text(0ms);
  REQUIRE_FALSE(refused);
  CHECK(refused.error().code == errc::bad_value);
  CHECK(refused.error().what.find("unit/settings/writes.cpp") != std::string::npos);
  CHECK(refused.error().what.find("'/key' can't be '0s': the minimum is 1ms") != std::string::npos);
  const declared<double> share(0.5);
  CHECK(*share.writer().text(0.25) == "0.25");
  CHECK_FALSE(share.writer().text(0.0 / 0.0 * 1.0 + std::numeric_limits<double>::infinity()));
  const declared<confman::bytes> size({1});
  CHECK(*size.writer().text({64 << 20}) == "64 MiB");
}

TEST_CASE("an update writes only what it changes, and leaves the rest of a document as it was laid out") {
  const declared<quota> limits({.burst = 12});
  const auto faster = [](quota& q) { q.rate = 5; };
  CHECK(updated(limits, {}, faster) == R"({"rate": 5})");
  CHECK(updated(limits, R"({"rate":5})", faster) == "(kept)");
  CHECK(updated(limits, R"({"window": "1000 ms", "rate":4, "of_a_newer_program": {"rate": [1]}})", faster) ==
        R"({"window": "1000 ms", "rate":5, "of_a_newer_program": {"rate": [1]}})");
  CHECK(updated(limits, "{\n  \"note\": \"why\",\n  \"burst\" : 12\n}\n", [](quota& q) {
          q.rate = 5;
          q.burst = 13;
        }) == "{\n  \"note\": \"why\",\n  \"burst\" : 13,\n  \"rate\": 5\n}");
}

TEST_CASE("an update of a document behind a byte-order mark keeps the fields of others") {
  const declared<quota> limits({});
  const std::string mark = "\xEF\xBB\xBF";
  CHECK(updated(limits, mark + R"({"rate": 4, "newer": 1})", [](quota& q) { q.rate = 5; }) ==
        R"({"rate": 5, "newer": 1})");
}

TEST_CASE("put() writes only spellings that 0.2.0 reads, and an update keeps those that it does not change") {
  const declared<quota> limits({});
  const std::string now = R"({"rate": "1k", "burst": null, "window": "1.5s", "newer": "5m"})";
  CHECK(updated(limits, now, [](quota& q) { q.burst = 5; }) ==
        R"({"rate": "1k", "burst": 5, "window": "1.5s", "newer": "5m"})");
  CHECK(limits.writer().put(now, *limits.writer().text({.rate = 1000, .window = 1500ms})).value() ==
        R"({"rate": 1000, "burst": 9, "window": "1500ms", "newer": "5m", "backends": []})");
}

TEST_CASE("an update starts from the keys below a key that has no text") {
  const declared<quota> limits({});
  const std::array<confman::detail::field_key, 1> keys{{{"rate", "50"}}};
  std::string why;
  auto wider = [](quota& q) { ++q.burst; };
  CHECK(limits.writer().update({}, wider, limits.value.read_keys(keys, why))->value() ==
        R"({"rate": 50, "burst": 10, "window": "100ms", "backends": []})");
}

TEST_CASE("a document that names a field twice in one object is refused") {
  declared<quota> limits({});
  for (const char* twice : {R"({"port": 1, "rate": 2, "port": 3})", R"({"port": 1, "p\u006frt": 1})",
                            R"({"backends": [{}, {"port": 1, "port": 2}]})"})
    CHECK(limits.of.set("/key", twice).what.find("'port' appears twice") != std::string::npos);
  CHECK_FALSE(limits.of.set("/key", R"({"port": 1, "backends": [{"port": 1}, {"port": 2}]})"));
}

TEST_CASE("an update of a value that can't be read, or is refused, changes nothing") {
  const declared<quota> limits(
      {}, {.check = [](const quota& q) -> std::string { return q.rate > 9 ? "too fast" : ""; }});
  int called = 0;
  const auto change = [&](quota& q) {
    ++called;
    q.rate = 10;
  };
  CHECK(updated(limits, R"({"rate": "x"})", change).find("rate: it is not a whole number") !=
        std::string::npos);
  CHECK(updated(limits, R"({"rate": 11})", change).find("too fast") != std::string::npos);
  CHECK(called == 0);
  CHECK(updated(limits, R"({"rate": 9})", change).find("too fast") != std::string::npos);
  CHECK(called == 1);
}

TEST_CASE("elements of a list keep what only newer programs know, wherever they go") {
  const declared<quota> limits({});
  const std::string now =
      R"({"backends": [{"name": "a", "weight": 1}, {"name": "b", "port": 81, "weight": 2}]})";
  CHECK(updated(limits, now,
                [](quota& q) {
                  q.backends.push_back({"c", 82});
                }) == R"({"backends": [{"name": "a", "weight": 1}, {"name": "b", "port": 81, "weight": 2}, )"
                      R"({"name": "c", "port": 82}]})");
  CHECK(updated(limits, now, [](quota& q) { q.backends.erase(q.backends.begin()); }) ==
        R"({"backends": [{"name": "b", "port": 81, "weight": 2}]})");
  CHECK(updated(limits, now, [](quota& q) { std::swap(q.backends[0], q.backends[1]); }) ==
        R"({"backends": [{"name": "b", "port": 81, "weight": 2}, {"name": "a", "weight": 1}]})");
  CHECK(
      updated(limits, now,
              [](quota& q) {
                for (backend& one : q.backends) one.port = 443;
              }) ==
      R"({"backends": [{"name": "a", "weight": 1, "port": 443}, {"name": "b", "port": 443, "weight": 2}]})");
  CHECK(updated(limits, now, [](quota& q) { q.backends.clear(); }) == R"({"backends": []})");
}

TEST_CASE("a put names every field, and keeps those that it doesn't know") {
  const declared<quota> limits({});
  const std::string fresh = *limits.writer().text({.rate = 4});
  const auto put = [&](text_or_none now) { return limits.writer().put(now, fresh).value(); };
  CHECK(put({}) == R"({"rate": 4, "burst": 9, "window": "100ms", "backends": []})");
  CHECK(put("not JSON") == put({}));
  CHECK(put("\x01 binary") == put({}));
  CHECK(put(R"({"rate": "x", "newer": 1})") ==
        R"({"rate": 4, "newer": 1, "burst": 9, "window": "100ms", "backends": []})");
}

TEST_CASE("what a document's form no longer has is taken out of it") {
  CHECK(update_json(R"({"a": 1, "b": 2, "c": 3})", R"({"a":1,"b":2})", R"({"b":2})", false).text ==
        R"({"b": 2, "c": 3})");
  CHECK(update_json(R"({"a": 1})", R"({"a":1})", "{}", false).text == "{}");
  CHECK(update_json("{ }", "{}", R"({"a":1})", false).text == R"({"a": 1 })");
  CHECK(update_json("[ 1, 2.0 ]", "[1, 2]", "[2, 3, 4]", false).text == "[ 2.0, 3, 4 ]");
}

TEST_CASE("whatever a document holds, the setting reads back what was written, and unknown fields stay") {
  std::uint32_t dice = 11;
  const auto roll = [&](std::uint32_t sides) {
    dice = dice * 1664525 + 1013904223;
    return (dice >> 8) % sides;
  };
  const auto some_backend = [&] {
    return R"({"name": ")" + std::string(1, static_cast<char>('a' + roll(3))) + "\"" +
           (roll(2) ? ", \"port\" :" + std::to_string(roll(3)) : "") +
           (roll(2) ? R"(, "x": {"port": 7})" : "") + "}";
  };
  const auto some_document = [&] {
    std::string text = roll(2) ? "{" : "{\n ";
    const char* const gap = roll(2) ? "," : " ,\n ";
    if (roll(2)) text += R"("rate":)" + std::to_string(roll(3)) + gap;
    if (roll(2)) text += R"("window": "1 s")" + std::string(gap);
    if (roll(2)) {
      text += R"("backends": [)";
      for (std::uint32_t i = roll(4); i != 0; --i) text += some_backend() + (i == 1 ? "" : ",");
      text += "]" + std::string(gap);
    }
    return text + R"("y": [{"rate": 1}]})";
  };
  const declared<quota> limits({.burst = 2, .backends = {{"default", 1}}});
  const auto read = [&](const std::string& text) {
    confman::detail::setting_value::content seen;
    const confman::failure refused = read_text_of(limits.value, text, seen);
    REQUIRE_MESSAGE(!refused, refused.what);
    return typed_value<quota>::value_of(*seen);
  };
  for (int i = 0; i < 3000; ++i) {
    const std::string now = some_document();
    const quota wanted = read(some_document());
    std::string next;
    if (roll(2)) {
      next = limits.writer().put(now, *limits.writer().text(wanted)).value();
    } else {
      next = updated(limits, now, [&](quota& q) { q = wanted; });
      if (next == "(kept)") next = now;
      if (next.find("was not updated") != std::string::npos) {  // Only unknown fields in the list allow that.
        CHECK_MESSAGE(now.find(R"("x")") != std::string::npos, now);
        continue;
      }
    }
    CHECK_MESSAGE(read(next) == wanted, now << " became " << next);
    json_value root, y;
    std::string why;
    REQUIRE(json_value::parse(next, root, why));
    REQUIRE(root.find("y", y));
    CHECK(y.source() == R"([{"rate": 1}])");
  }
}
