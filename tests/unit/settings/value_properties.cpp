// These seeded property tests compare the parsers of values with plain integer arithmetic.
#include <doctest/doctest.h>

#include <bit>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <initializer_list>
#include <limits>
#include <random>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/settings/value_text.hpp"

namespace {

using confman::bytes;
using confman::detail::read_text;
using confman::detail::write_text;
using std::to_string;
using std::chrono::milliseconds;
using std::chrono::nanoseconds;

constexpr int rounds = 1000;

struct dice {
  std::mt19937_64 engine{18};

  std::uint64_t below(std::uint64_t bound) { return engine() % bound; }
  // Small and large numbers are equally likely.
  std::uint64_t magnitude() {
    const std::uint64_t bits = engine();
    return bits >> below(64);
  }
  std::int64_t with_sign() {
    const std::uint64_t bits = magnitude();
    return static_cast<std::int64_t>(below(2) == 0 ? bits : ~bits);
  }
  std::string one_of(std::initializer_list<const char*> texts) { return texts.begin()[below(texts.size())]; }
  std::string padded(std::string text) {
    text.insert(0, one_of({"", " ", "\t"}));
    return text + one_of({"", " ", "\n", "\r\n"});
  }
  std::string separated(const std::string& digits) {
    std::string text;
    for (const char digit : digits) (text += text.empty() ? "" : one_of({"", "", "_", "'"})) += digit;
    return text;
  }
  std::string junk() {
    std::string text;
    for (std::uint64_t parts = below(7); parts != 0; --parts)
      text +=
          one_of({"0", "1", "73519", "000", ".", ",", "_",  " ",  "-", "+", "e", "s",  "m",  "h",  "Mi",
                  "B", "k", "P",     "T",   "D", ":", "0x", "\"", "'", "[", "]", "\\", "\n", "on", "\xC2"});
    return text;
  }
};

template <class T>
void reads_as(const std::string& text, const T& expected) {
  T value{};
  std::string why;
  REQUIRE_MESSAGE(read_text(text, value, why), (text + ": " + why));
  REQUIRE_MESSAGE((value == expected), text);
}

template <class T>
void is_refused(const std::string& text) {
  T value{};
  std::string why;
  REQUIRE_MESSAGE(!read_text(text, value, why), text);
}

template <class T>
void survives(const T& value) {
  reads_as(write_text(value), value);
}

// Returns `number` divided by 10 to the power of `places`, with a decimal point.
std::string with_point(std::uint64_t number, std::size_t places) {
  std::string digits = std::string(places, '0') + to_string(number);
  return digits.insert(digits.size() - places, ".");
}

std::string in_radix(std::uint64_t number, unsigned base) {
  std::string digits;
  for (; number != 0 || digits.empty(); number /= base)
    digits.insert(0, 1, "0123456789abcdef"[number % base]);
  return digits;
}

// Returns whether the text was accepted.
template <class T>
bool is_read_consistently(const std::string& text) {
  T value{};
  std::string why;
  const bool good = read_text(text, value, why);
  REQUIRE_MESSAGE(good == why.empty(), text);
  REQUIRE_MESSAGE(why.find("73519") == std::string::npos, "events show the reason, so it quotes no value");
  if (good)
    survives(value);
  else
    REQUIRE_MESSAGE((value == T{}), text);
  return good;
}

}  // namespace

TEST_CASE_FIXTURE(dice, "property: every value is read back from the text that is written for it") {
  for (int i = 0; i < rounds; ++i) {
    survives(with_sign());
    survives(magnitude());
    survives(bytes{magnitude()});
    survives(bytes{below(5000) << 10 * (i % 6)});
    survives(nanoseconds(with_sign()));
    survives(milliseconds(with_sign()));
    survives(std::chrono::duration<std::int64_t, std::ratio<3600>>(with_sign()));
    if (const auto real = std::bit_cast<double>(engine()); std::isnormal(real)) survives(real);
    if (const auto real = std::bit_cast<float>(static_cast<std::uint32_t>(engine())); std::isnormal(real))
      survives(real);
    survives(std::vector<std::string>{junk(), junk()});
  }
}

TEST_CASE_FIXTURE(dice, "property: all spellings of an integer have the same value and the same range") {
  for (int i = 0; i < rounds; ++i) {
    const std::uint64_t number = magnitude();
    const auto places = static_cast<std::size_t>(below(25));
    std::string grouped = to_string(number);
    for (std::size_t end = grouped.size(); end > 3; end -= 3) grouped.insert(end - 3, ",");
    for (const std::string& text :
         {separated(to_string(number)), grouped, "0x" + separated(in_radix(number, 16)),
          "0o" + in_radix(number, 8), "0b" + in_radix(number, 2),
          with_point(number, places) + "e" + to_string(places), with_point(number, 3) + "k"}) {
      reads_as(padded(one_of({"", "+"}) + text), number);
      if (number <= 0x8000'0000)
        reads_as("-" + text, static_cast<std::int32_t>(-static_cast<std::int64_t>(number)));
      else
        is_refused<std::int32_t>("-" + text);
    }
    reads_as(to_string(number % 1'000'000) + "m", static_cast<double>(number % 1'000'000) / 1000);
  }
}

TEST_CASE_FIXTURE(dice, "property: all spellings of a duration are exact, and none is rounded") {
  for (int i = 0; i < rounds; ++i) {
    const std::uint64_t hours = below(2'000'000), minutes = below(60), whole = below(60);
    const std::uint64_t fraction = i % 2 == 0 ? below(1000) * 1'000'000 : below(1'000'000'000);
    const std::uint64_t total = ((hours * 60 + minutes) * 60 + whole) * 1'000'000'000 + fraction;
    const std::string h = to_string(hours), m = to_string(100 + minutes).substr(1),
                      s = to_string(100 + whole).substr(1) + '.' +
                          to_string(1'000'000'000 + fraction).substr(1);
    const auto joined = [](std::initializer_list<std::string_view> parts) {
      std::string text;
      for (const std::string_view part : parts) text += part;
      return text;
    };
    const bool negative = below(2) == 0;
    const nanoseconds expected(static_cast<std::int64_t>(total) * (negative ? -1 : 1));
    for (const std::string& spelling :
         {joined({h, "h", m, "m", s, "s"}), joined({h, " hours ", m, " Min ", s, " SEC"}),
          joined({h, ":", m, ":", s}),
          joined({"P", to_string(hours / 24), "DT", to_string(hours % 24), "H", m, "M", s, "S"}),
          with_point(total, 9) + "s", with_point(total, 6) + "ms", separated(to_string(total)) + "ns"}) {
      const std::string text = padded((negative ? "-" : "") + spelling);
      reads_as(text, expected);
      if (fraction % 1'000'000 == 0)
        reads_as(text, std::chrono::duration_cast<milliseconds>(expected));
      else
        is_refused<milliseconds>(text);
    }
  }
}

TEST_CASE_FIXTURE(dice, "property: a size is accepted if it fits, and a binary fraction is rounded up") {
  for (int i = 0; i < rounds; ++i) {
    const std::uint64_t power = 1 + below(6), count = magnitude(), thousandths = below(100'000);
    const std::string unit = "KMGTPE"[power - 1] + one_of({"i", "iB"});
    if (count <= std::numeric_limits<std::uint64_t>::max() >> 10 * power)
      reads_as(padded(to_string(count) + unit), bytes{count << 10 * power});
    else
      is_refused<bytes>(to_string(count) + unit);
    reads_as(with_point(thousandths, 3) + " Ki", bytes{(thousandths * 1024 + 999) / 1000});
    reads_as(with_point(thousandths, 3) + "GB", bytes{thousandths * 1'000'000});
  }
}

TEST_CASE_FIXTURE(dice, "property: a comma-separated list equals the JSON array of its elements") {
  for (int i = 0; i < rounds; ++i) {
    std::vector<std::int64_t> numbers;
    std::vector<std::string> texts;
    std::string of_numbers, of_texts;
    for (std::uint64_t count = below(5); count != 0; --count) {
      const std::string comma = numbers.empty() ? "" : one_of({",", ", ", " ,\n"});
      (of_numbers += comma) += to_string(numbers.emplace_back(with_sign()));
      confman::detail::append_json_text(of_texts += comma, texts.emplace_back(junk()));
    }
    reads_as(padded(of_numbers), numbers);
    reads_as(padded(of_texts), texts);
  }
}

TEST_CASE_FIXTURE(dice, "property: any text is refused with a reason, or read as a value that survives") {
  int accepted = 0;
  for (int i = 0; i < 10 * rounds; ++i) {
    const std::string text = junk();
    for (const bool good :
         {is_read_consistently<int>(text), is_read_consistently<double>(text),
          is_read_consistently<bool>(text), is_read_consistently<bytes>(text),
          is_read_consistently<milliseconds>(text), is_read_consistently<std::vector<int>>(text),
          is_read_consistently<std::vector<std::string>>(text)})
      accepted += good ? 1 : 0;
  }
  CHECK(accepted > 5 * rounds);
}
