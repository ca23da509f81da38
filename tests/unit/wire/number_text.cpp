// Numbers as text mean the same with every standard library.
#include <doctest/doctest.h>

#include <bit>
#include <cmath>
#include <cstdint>
#include <limits>
#include <string>
#include <string_view>

#include "confman/detail/core/random.hpp"
#include "confman/detail/wire/number_text.hpp"

namespace {

template <class Number>
std::string number_text(Number value) {
  char text[64];
  return {text, confman::detail::number_to_chars(text, text + sizeof text, value).ptr};
}

// The value that `from_chars` reads, or its error, and what it leaves of the text.
template <class Real, class FromChars>
std::string real_read_by(FromChars from_chars, std::string_view text) {
  Real value = 7;
  const auto [end, error] = from_chars(text.data(), text.data() + text.size(), value);
  const std::string left = "|" + std::string(end, text.data() + text.size());
  if (error == std::errc{}) return number_text(value) + left;
  CHECK(value == 7);
  return (error == std::errc::result_out_of_range ? "range" : "invalid") + left;
}

// Ours, which serves where the library has none, must agree with the one in use.
template <class Real>
std::string real_read(std::string_view text) {
  CAPTURE(std::string(text));
  std::string ours = real_read_by<Real>(confman::detail::real_from_chars<Real>, text);
  CHECK(ours == real_read_by<Real>(confman::detail::number_from_chars<Real>, text));
  return ours;
}

}  // namespace

TEST_CASE("number text: what is read as floating point, and where it ends") {
  CHECK(real_read<double>("0.25") == "0.25|");
  CHECK(real_read<double>("-.5E+1x") == "-5|x");
  CHECK(real_read<double>("5.") == "5|");
  CHECK(real_read<double>("-0") == "-0|");
  CHECK(real_read<double>("1,5") == "1|,5");
  CHECK(real_read<double>("0x10") == "0|x10");
  CHECK(real_read<double>("1e+") == "1|e+");
  CHECK(real_read<double>("9007199254740993") == "9007199254740992|");
  CHECK(real_read<double>("9007199254740993.0000000000000000000001") == "9007199254740994|");
  CHECK(real_read<double>("5e-324") == "5e-324|");
  CHECK(real_read<double>("0e99999999999999999999999") == "0|");
  CHECK(real_read<double>("-InFinity") == "-inf|");
  CHECK(real_read<double>("infinit") == "inf|init");
  CHECK(real_read<double>("nan(ind)") == "nan|");
  CHECK(real_read<double>("nan(") == "nan|(");
  CHECK(real_read<float>("1.00000005960464477539062501") == "1.0000001|");  // rounded once, not by a double
  CHECK(real_read<float>("1e39") == "range|");
  for (const char* text : {"1e309", "-1e309", "1e-400", "1e99999999999999999999999"})
    CHECK(real_read<double>(text) == "range|");
  for (const std::string text : {"", "-", ".", "+1", " 1", "e5", "--1", "in"})
    CHECK(real_read<double>(text) == "invalid|" + text);
}

TEST_CASE("number text: every floating-point number reads back equal") {
  confman::detail::random_source dice(1);
  for (int i = 0; i < 2000; ++i) {
    const auto wide = std::bit_cast<double>(dice.next());
    const auto narrow = std::bit_cast<float>(static_cast<std::uint32_t>(dice.next()));
    if (!std::isnan(wide)) CHECK(real_read<double>(number_text(wide)) == number_text(wide) + "|");
    if (!std::isnan(narrow)) CHECK(real_read<float>(number_text(narrow)) == number_text(narrow) + "|");
  }
}

TEST_CASE("number text: a NaN and a char are written alike on every platform") {
  CHECK(number_text(std::bit_cast<double>(std::uint64_t{0xfff8} << 48)) == "-nan");
  CHECK(number_text(std::numeric_limits<double>::signaling_NaN()) == "nan");
  CHECK(number_text('\xc8') == "-56");
  const std::string_view text = "-56";
  char read = 0;
  CHECK(confman::detail::number_from_chars(text.data(), text.data() + text.size(), read).ec == std::errc{});
  CHECK(read == '\xc8');
}
