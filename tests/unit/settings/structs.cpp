// Values that don't fit into an atomic: structs of one document, read in place while others replace them.
#include <doctest/doctest.h>

#include <array>
#include <atomic>
#include <cereal/cereal.hpp>
#include <cereal/types/chrono.hpp>
#include <cereal/types/string.hpp>
#include <cereal/types/vector.hpp>
#include <chrono>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "confman/setting.hpp"
#include "confman/wire/value_codec.hpp"

namespace {

using namespace std::chrono_literals;
using confman::setting;
using confman::settings;

enum class mode { slow, fast };
constexpr auto setting_names(mode) {
  return std::array{std::pair{"slow", mode::slow}, std::pair{"fast", mode::fast}};
}

struct host {
  std::string name;
  int port = 80;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(name), CEREAL_NVP(port));
  }
};

struct limits {
  int rate = 3;
  int burst = 9;
  std::chrono::milliseconds window{100};
  std::vector<host> hosts{};
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(rate), CEREAL_NVP(burst));
    archive(CEREAL_NVP(window), CEREAL_NVP(hosts));
  }
};

struct pair_of_ints {
  int one = 0, two = 0;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(one), CEREAL_NVP(two));
  }
};

// Refuses what doesn't fit together by an exception, also when it is written.
struct range {
  int low = 1, high = 2;
  std::string name{};
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(low), CEREAL_NVP(high));
    if (low > high) throw std::runtime_error("low > high");
  }
};

// Makes what `of->` makes, in place.
struct expression {
  const setting<std::string>& of;
  // NOLINTNEXTLINE(google-explicit-constructor): std::optional asks for no other
  operator confman::pinned<std::string>() const { return of.operator->(); }
};

}  // namespace

TEST_CASE("a struct is one document; what that doesn't name keeps the default") {
  settings s;
  const setting<limits> quota{s, "/quota", {.burst = 12, .hosts = {{"a", 1}}}};
  CHECK_FALSE(s.set("/quota", R"({"rate": 5, "window": "1 s", "of_a_newer_program": [1]})"));
  CHECK(quota->rate == 5);
  CHECK(quota->burst == 12);
  CHECK(quota->window == 1s);
  CHECK(quota->hosts.size() == 1);
  CHECK_FALSE(s.set("/quota", R"({"hosts": [{"name": "b"}, {"port": 443}]})"));
  CHECK(quota->rate == 3);
  CHECK(quota->hosts[0].name + std::to_string(quota->hosts[0].port) == "b80");
  CHECK(quota->hosts[1].port == 443);
  CHECK(quota.explain().value == R"({"rate": 3, "burst": 12, "window": "100ms", "hosts": )"
                                 R"([{"name": "b", "port": 80}, {"name": "", "port": 443}]})");
}

TEST_CASE("a document is taken as a whole or not at all, and the field is named") {
  settings s;
  const setting<limits> quota{s, "/quota", {}};
  CHECK_FALSE(s.set("/quota", R"({"rate": 5})"));
  const confman::failure told = s.set("/quota", R"({"rate": 6, "hosts": [{"name": "a"}, {"port": "x"}]})");
  CHECK_MESSAGE(told.what.find("hosts: element 1: port: it is not a whole number") != std::string::npos,
                told.what);
  CHECK(quota->rate == 5);
  CHECK(s.set("/quota", "rate=5"));
  CHECK(s.set("/quota", "[]"));
}

TEST_CASE("what encode_value() wrote is read as well") {
  settings s;
  const setting<limits> quota{s, "/quota", {}};
  const limits written{.rate = -2, .burst = 7, .window = 3s, .hosts = {{"a", 1}, {"", 2}}};
  const std::string bytes = confman::encode_value(written);
  CHECK_FALSE(s.set("/quota", bytes));
  CHECK(quota->rate == -2);
  CHECK(quota->window == 3s);
  CHECK(quota->hosts.at(0).name == "a");
  CHECK(quota->hosts.at(1).port == 2);
  for (std::size_t size = 1; size < bytes.size(); ++size)
    CHECK(s.set("/quota", bytes.substr(0, size)).code == confman::errc::bad_value);
  CHECK(s.set("/quota", bytes + "x").code == confman::errc::bad_value);
  std::string huge = bytes;
  huge[1 + 4 + 4 + 8 + 7] = '\x7f';  // the highest byte of the number of hosts
  CHECK(s.set("/quota", huge).code == confman::errc::bad_value);
  CHECK(quota->rate == -2);
  const setting<std::vector<double>> list{s, "/list", {}};
  CHECK_FALSE(s.set("/list", confman::encode_value(std::vector{0.5, -1.0})));
  CHECK(*list == std::vector{0.5, -1.0});
}

TEST_CASE("binary durations don't say their unit, and a binary enum needs a name") {
  settings s;
  const setting<std::chrono::milliseconds> timeout{s, "/timeout", 250ms};
  CHECK(s.set("/timeout", confman::encode_value(5s)).what.find("with the unit") != std::string::npos);
  CHECK(*timeout == 250ms);
  const setting<std::vector<std::chrono::milliseconds>> steps{s, "/steps", {}};
  CHECK(s.set("/steps", confman::encode_value(std::vector{5s})).code == confman::errc::bad_value);
  const setting<mode> speed{s, "/speed", mode::slow};
  CHECK_FALSE(s.set("/speed", confman::encode_value(mode::fast)));
  CHECK(s.set("/speed", confman::encode_value(static_cast<mode>(77))).code == confman::errc::bad_value);
  CHECK(*speed == mode::fast);
}

TEST_CASE("a small struct is read as one") {
  static_assert(confman::detail::is_atomic<pair_of_ints>);
  settings s;
  const setting<pair_of_ints> both{s, "/both", {}};
  CHECK_FALSE(s.set("/both", R"({"one": 1, "two": 2})"));
  const pair_of_ints now = *both;
  CHECK(now.one + now.two == 3);
  CHECK(both->two == 2);
  CHECK(both.share()->one == 1);
}

TEST_CASE("a reader sees one document at a time, while another thread replaces it") {
  settings s;
  const setting<limits> quota{s, "/quota", {.rate = 0, .burst = 0}};
  std::atomic<bool> done{false};
  std::atomic<int> mixed{0};
  std::vector<std::thread> readers;
  readers.reserve(3);
  for (int r = 0; r < 3; ++r)
    readers.emplace_back([&] {
      while (!done) {
        const limits copy = *quota;
        const auto shared = quota.share();
        if (copy.rate != copy.burst || shared->rate != shared->burst) ++mixed;
        if (copy.hosts.size() != (copy.rate ? 2u : 0u)) ++mixed;
        // More values of one expression than a thread has slots.
        const std::size_t all = quota->hosts.size() + quota->hosts.size() + quota->hosts.size() +
                                quota->hosts.size() + quota->hosts.size() + quota->hosts.size() +
                                quota->hosts.size() + quota->hosts.size() + quota->hosts.size() +
                                quota->hosts.size();
        if (copy.rate != 0 && all != 20) ++mixed;
      }
    });
  for (int i = 1; i <= 3000; ++i) {
    const std::string n = std::to_string(i);
    CHECK_FALSE(s.set("/quota", R"({"rate": )" + n + R"(, "burst": )" + n +
                                    R"(, "hosts": [{"name": "a name that needs memory of its own"}, {}]})"));
  }
  done = true;
  for (std::thread& r : readers) r.join();
  CHECK(mixed == 0);
}

TEST_CASE("a value in place stays when the setting changes, and may be let go by another thread") {
  settings s;
  const setting<std::string> text{s, "/text", "the first of two long texts"};
  std::optional<confman::pinned<std::string>> held[10];
  const std::string* first = nullptr;
  std::thread([&] {
    for (auto& one : held) one.emplace(expression{text});
    first = held[0]->operator->();
  }).join();
  std::thread([&] {
    CHECK(text->size() == 27);
  }).join();  // it may get the slots of the thread that has ended
  for (int i = 0; i < 5; ++i) CHECK_FALSE(s.set("/text", "another text that is long " + std::to_string(i)));
  for (auto& one : held) CHECK(*one->operator->() == "the first of two long texts");
  CHECK(first == held[9]->operator->());
  for (auto& one : held) one.reset();
  CHECK(*text == "another text that is long 4");
}

TEST_CASE("what a change replaces is freed") {
  settings s;
  const setting<std::string> text{s, "/text", "a"};
  std::weak_ptr<const std::string> old;
  CHECK_FALSE(s.set("/text", "b"));
  {
    const auto shared = text.share();
    old = shared;
    CHECK_FALSE(s.set("/text", "c"));
    CHECK(*shared == "b");
  }
  CHECK(old.expired());
}

TEST_CASE("a reference from -> outlasts changes, up to a limit") {
  settings s;
  auto text = std::make_optional<setting<std::string>>(s, confman::setting_key("/text"), "");
  const auto replace = [&](const std::string& value) {
    std::weak_ptr<const std::string> old = text->share();
    REQUIRE_FALSE(s.set("/text", value));
    return old;
  };
  (void)replace("a text that needs memory of its own");
  const char* const characters = (*text)->c_str();
  const std::weak_ptr<const std::string> first = replace("1");
  for (int i = 2; i <= 1024; ++i) (void)replace(std::to_string(i));
  REQUIRE_FALSE(first.expired());
  CHECK(std::string_view(characters) == "a text that needs memory of its own");
  const std::weak_ptr<const std::string> small = replace(std::string(std::size_t{2} << 20, 'x'));
  CHECK(first.expired());

  const std::weak_ptr<const std::string> large = replace("a");
  CHECK(small.expired());
  CHECK_FALSE(large.expired());
  const std::weak_ptr<const std::string> last = replace("b");
  CHECK(large.expired());
  text.reset();
  CHECK(last.expired());
}

TEST_CASE("a serialize() that throws ends neither the host nor an override") {
  settings s;
  const setting<range> r{s, "/range", {}, {.check = [](const range& v) -> std::string {
                           if (v.high == 7) throw 7;
                           return "";
                         }}};
  int called = 0;
  const confman::subscription follows = r.follow([&](const range&) { ++called; });
  CHECK(s.set("/range", R"({"low": 5})").what.find("low > high") != std::string::npos);
  CHECK(s.set("/range", R"({"high": 7})").what.find("an unknown exception") != std::string::npos);
  {
    const confman::setting_override wrong{r, range{5, 1}};
    CHECK(r->low == 5);
    CHECK(r.explain().value.find("low > high") != std::string::npos);
    CHECK_FALSE(s.set("/range", R"({"high": 3})"));
  }
  CHECK(r->low == 1);
  CHECK(r->high == 3);
  CHECK(called == 3);
  const setting<range> never{s, "/never", {5, 1}}, never_either{s, "/never", {5, 1}};
  CHECK(never->low == 5);
  CHECK_FALSE(s.problems().empty());
}
