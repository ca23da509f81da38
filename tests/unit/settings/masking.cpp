// Events quote no value of any setting, and nothing shows the value of a secret setting.
#include <doctest/doctest.h>

#include <cereal/cereal.hpp>
#include <stdexcept>
#include <string>
#include <vector>

#include "confman/setting.hpp"
#include "unit/settings/source.hpp"

namespace {

using confman::setting;
using confman::settings;

std::string joined(const std::vector<std::string>& lines) {
  std::string all;
  for (const std::string& line : lines) all += line + '|';
  return all;
}

std::string listings_of(const settings& all) {
  std::string text = joined(all.problems());
  for (const auto& [key, now] : all.explain()) text += now.value + now.refused;
  return text;
}

std::string refuse_bad(const std::string& value) {
  return has(value, "bad") ? "it is not allowed" : "";
}

std::string refuse_and_quote(const std::string& value) {
  if (has(value, "throw")) throw std::runtime_error(value);
  return has(value, "bad") ? value + " is not allowed" : "";
}

struct attached {
  settings all;
  test_source map;
  confman::detail::settings_binding binding;

  attached() {
    REQUIRE_FALSE(binding.attach(all, map));
    binding.call(binding.take_all());
  }
  void put(const std::string& text) {
    map.put("/key", text);
    binding.call(binding.take({"/key"}));
  }
};

struct account {
  std::string user{}, token{};
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(user), CEREAL_NVP(token));
  }
};

}  // namespace

TEST_CASE_FIXTURE(attached, "no event quotes a value, a default or a variable of an ordinary setting") {
  set_variable("CONFMAN_TEST_MASKING", "tiger bad variable");
  const setting<std::string> one{
      all, "/key", "tiger bad default", {.check = refuse_bad, .environment = "CONFMAN_TEST_MASKING"}};
  const setting<std::string> other{all, "/key", "tiger other default"};
  for (const char* text : {"tiger bad 1", "tiger good", "tiger bad 2"}) put(text);
  const std::string log = joined(map.told);
  for (const char* part : {"by the setting's own rules", "is ignored", "different defaults",
                           "uses its default", "it is not allowed. The setting keeps its last valid value"})
    CHECK_MESSAGE(has(log, part), part);
  CHECK_MESSAGE(!has(log, "tiger"), log);
  CHECK(has(joined(all.problems()),
            "'tiger bad 2' was rejected for '/key': it is not allowed. The setting keeps its last valid "
            "value (tiger good)"));
}

TEST_CASE_FIXTURE(attached, "the problems of an ordinary setting are escaped and short") {
  const setting<std::string> text{all, "/key", "", {.check = refuse_and_quote}};
  put("good\n" + std::string(100'000, '\x1b'));
  put("bad\n" + std::string(100'000, '\x1b'));
  for (const std::string& line : {all.problems().at(0), text.explain().refused, map.told.at(0)}) {
    CHECK(line.size() < 2000);
    CHECK(line.find_first_of("\n\x1b") == std::string::npos);
    CHECK((line.ends_with(" is not allowed") || has(line, " is not allowed. The setting keeps")));
  }
}

TEST_CASE_FIXTURE(attached, "a secret setting hides its values and every text that may quote them") {
  set_variable("CONFMAN_TEST_MASKING", "tiger bad variable");
  const setting<std::string> secret{
      all,
      "/key",
      "tiger bad default",
      {.check = refuse_and_quote, .environment = "CONFMAN_TEST_MASKING", .secret = true}};
  const confman::subscription follows = secret.follow([](const std::string& now) {
    if (has(now, "good")) throw std::runtime_error("can't log in with " + now);
  });
  std::string shown = listings_of(all);
  for (const char* text : {"tiger bad", "tiger good", "tiger throw"}) {
    put(text);
    shown += listings_of(all) + all.check("/key", text).what + all.check("/key/field", text).what;
  }
  CHECK(*secret == "tiger good");
  CHECK(secret.explain().value == "(secret)");
  const confman::setting_override<std::string> overridden(secret, "tiger override");
  shown += listings_of(all) + joined(map.told);
  for (const char* part : {"by the setting's own rules", "is ignored", "threw", "was rejected", "can't be",
                           "is a single setting"})
    CHECK_MESSAGE(has(shown, part), part);
  CHECK_MESSAGE(!has(shown, "tiger"), shown);
}

TEST_CASE_FIXTURE(attached, "each refused text of a secret setting is reported once") {
  const setting<int> pin{all, "/key", 0, {.secret = true}};
  const std::string start(100, 'x');
  for (const char* end : {"1", "1", "2"}) put(start + end);
  CHECK(map.told.size() == 2);
}

TEST_CASE("one secret declaration hides the key for the other declarations, also for earlier ones") {
  settings all;
  const setting<std::string> careless{all, "/key", "tiger 1", {.check = refuse_and_quote}};
  CHECK(all.set("/key", "tiger bad"));
  const setting<std::string> careful{all, "/key", "tiger 2", {.secret = true}};
  const std::string shown = listings_of(all) + all.set("/key", "tiger bad again").what;
  CHECK(has(shown, "different defaults"));
  CHECK_MESSAGE(!has(shown, "tiger"), shown);
}

TEST_CASE("the errors of writing a secret document quote no part of it") {
  settings all;
  auto& value = confman::detail::declare<std::vector<account>>(all, "/key", {}, {.secret = true});
  const confman::detail::setting_writer<std::vector<account>> writer(value);
  auto rotate = [](std::vector<account>& accounts) { accounts.at(0).token = "tiger 2"; };
  for (const char* stored : {R"([{"tiger": 1, "tiger": 2}])", R"(["tiger"])", "tiger",
                             R"([{"user": "tiger", "token": "tiger 1", "newer": 1}])"}) {
    const confman::failure refused = writer.update(stored, rotate).error();
    CHECK(refused.code == confman::errc::bad_value);
    CHECK_MESSAGE(!has(refused.what, "tiger"), refused.what);
  }
  confman::detail::release(value);
}
