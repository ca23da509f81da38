// Settings accept each common spelling that has one meaning, and offer the alternatives for the others.
#include <doctest/doctest.h>

#include <array>
#include <cereal/cereal.hpp>
#include <chrono>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

#include "confman/settings/value_text.hpp"

namespace {

using confman::bytes;
using confman::detail::text_origin;
using std::chrono::milliseconds;
using std::chrono::nanoseconds;
using std::chrono::seconds;
using table = std::initializer_list<std::pair<const char*, const char*>>;

enum class level { debug, info, bit, byte };
constexpr auto setting_names(level) {
  return std::array{std::pair{"debug", level::debug}, std::pair{"info", level::info},
                    std::pair{"INFO", level::info}, std::pair{"Mb", level::bit},
                    std::pair{"MB", level::byte}};
}

struct server {
  int port = 80;
  bool tls = false;
  milliseconds idle{5};
  std::string name{};
  std::vector<int> ports{};
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(port), CEREAL_NVP(tls), CEREAL_NVP(idle), CEREAL_NVP(name), CEREAL_NVP(ports));
  }
};

// Returns the text that is written for the value, or "refused: " and the reason.
template <class T>
std::string outcome(const std::string& text, text_origin origin = text_origin::stored) {
  T value{};
  std::string why;
  const bool good = confman::detail::read_text(text, value, why, origin);
  CHECK_MESSAGE(good == why.empty(), text);
  return good ? confman::detail::write_text(value) : "refused: " + why;
}

template <class T>
void accepts(table rows) {
  for (const auto& row : rows) CHECK_MESSAGE(outcome<T>(row.first) == row.second, std::string(row.first));
}

// Each row has a text and a part of the reason.
template <class T>
void refuses(table rows) {
  for (const auto& row : rows) {
    const std::string told = outcome<T>(row.first);
    CHECK_MESSAGE((told.starts_with("refused: ") && told.find(row.second) != std::string::npos),
                  (row.first + (" gives " + told)));
  }
}

}  // namespace

TEST_CASE("an integer may have a sign, separators, a radix, an exponent or a multiplier") {
  accepts<int>({{"+5", "5"},
                {" \t5 \r\n\n", "5"},
                {"\"5\"", "5"},
                {"1_000", "1000"},
                {"1'000", "1000"},
                {"1,000", "1000"},
                {"-1,234,567", "-1234567"},
                {"1 000", "1000"},
                {"1\xC2\xA0"
                 "000",
                 "1000"},
                {"0x1F", "31"},
                {"-0X1_f", "-31"},
                {"0o644", "420"},
                {"0b101", "5"},
                {"0644", "644"},
                {"1e3", "1000"},
                {"1.5E+3", "1500"},
                {"1000.0", "1000"},
                {"10k", "10000"},
                {"1.5 Mi", "1572864"},
                {"1.2Gi", "1288490189"},
                {"-2Gi", "-2147483648"},
                {"0e999999999999999", "0"}});
  accepts<std::uint64_t>({{"-0", "0"},
                          {"0xffffffffffffffff", "18446744073709551615"},
                          {"1E", "1000000000000000000"},
                          {"15Ei", "17293822569102704640"}});
  accepts<std::int64_t>({{"-8Ei", "-9223372036854775808"}});
  refuses<int>({{"1.5", "round it"},
                {"1e-1", "round it"},
                {"1.0001k", "round it"},
                {"1.000", "1 or 1000"},
                {"1,5", "decimal point"},
                {"1,500k", "1000 or 1.0"},
                {"10K", "k for 1000, or Ki"},
                {"5000m", "M for millions"},
                {"2Gi", "range"},
                {"0xffffffff", "range"},
                {"1e999999999999999", "range"},
                {"1__0", "whole"},
                {"_1", "whole"},
                {"1_", "whole"},
                {"0x", "whole"},
                {"0b2", "whole"},
                {"+-1", "whole"},
                {"1 2", "whole"},
                {"1e", "whole"},
                {".", "whole"},
                {"\"5", "whole"}});
  refuses<std::uint64_t>({{"16Ei", "range"}, {"0x10000000000000000", "range"}, {"-1", "non-negative"}});
}

TEST_CASE("a floating-point number may be a Kubernetes quantity") {
  accepts<double>({{"+.5", "0.5"},
                   {"5.", "5"},
                   {" 1e-3\n", "0.001"},
                   {"1_000.5", "1000.5"},
                   {"1,000.5", "1000.5"},
                   {"1,234,567", "1234567"},
                   {"1.000", "1"},
                   {"500m", "0.5"},
                   {"100m", "0.1"},
                   {"250u", "0.00025"},
                   {"1.5Ki", "1536"},
                   {"0x10", "16"}});
  accepts<float>({{"3.4028235e38", "3.4028235e+38"}});
  refuses<double>({{"1,000", "1000 or 1.0"},
                   {"0,5", "decimal point"},
                   {"0,500", "decimal point"},
                   {"50%", "0.5 or 50"},
                   {"1e308k", "range"},
                   {"-inf", "finite"},
                   {"5x", "a number"}});
  refuses<float>({{"3.4028236e38", "range"}});
}

TEST_CASE("a duration may be written as in Go, in ISO 8601, in words or as on a clock") {
  accepts<milliseconds>({{"1.5s", "1500ms"},
                         {".1s", "100ms"},
                         {"5m", "5min"},
                         {"1h30m", "90min"},
                         {"-1h30m", "-90min"},
                         {"+1m0.5s", "60500ms"},
                         {"0", "0s"},
                         {"-0.0", "0s"},
                         {"2H", "2h"},
                         {"1H30M", "90min"},
                         {"500MS", "500ms"},
                         {"1w", "7d"},
                         {"1e3ms", "1s"},
                         {"1_500ms", "1500ms"},
                         {"2000\xC2\xB5s", "2ms"},
                         {"2000\xCE\xBCs", "2ms"},
                         {"500us500us", "1ms"},
                         {" 2 Hours 5 mins\n", "125min"},
                         {"30 sec", "30s"},
                         {"PT1H30M", "90min"},
                         {"P1D", "1d"},
                         {"P2W", "14d"},
                         {"-pt0,5s", "-500ms"},
                         {"P0Y0M1DT12H", "36h"},
                         {"00:00:30", "30s"},
                         {"25:01:00.5", "90060500ms"}});
  accepts<nanoseconds>({{"300us", "300us"},
                        {"2562047h47m16.854775807s", "9223372036854775807ns"},
                        {"-2562047h47m16.854775808s", "-9223372036854775808ns"}});
  accepts<seconds>({{"9223372036854775807s", "9223372036854775807s"}});
  accepts<std::chrono::duration<int, std::ratio<1, 8>>>({{"0.125s", "125ms"}});
  refuses<milliseconds>({{"500", "add ms, s, m or h"},
                         {"1h30", "unit is missing"},
                         {"5M", "m for minutes"},
                         {"P1M", "30d"},
                         {"P1Y", "365d"},
                         {"2 months", "30d"},
                         {"1:30", "1h30m or 1m30s"},
                         {"1,500s", "1000 or 1.0"},
                         {"1,5s", "decimal point"},
                         {"0.0001s", "round it"},
                         {"1e-999s", "round it"},
                         {"1e999s", "range"},
                         {"5 parsecs", "no such unit"},
                         {"1h-5m", "no such unit"},
                         {"P", "a duration"},
                         {"PT", "a duration"},
                         {"P1DT", "a duration"},
                         {"PT1S1H", "a duration"},
                         {"P1H", "a duration"},
                         {"0:60:00", "a duration"},
                         {"0:0:0", "a duration"},
                         {"1.2.3s", "a duration"}});
  refuses<nanoseconds>({{"2562047h47m16.854775808s", "range"}, {"0.5ns", "round it"}});
  refuses<std::chrono::hours>({{"1h30m", "round it"}});
}

TEST_CASE("a size may be a Kubernetes quantity") {
  accepts<bytes>({{"10Mi", "10 MiB"},
                  {"1.5Gi", "1536 MiB"},
                  {"1.2Gi", "1288490189 B"},
                  {"0.1 KiB", "103 B"},
                  {"1.5GB", "1500 MB"},
                  {"10M", "10 MB"},
                  {"10k", "10 kB"},
                  {"10mb", "10 MB"},
                  {"64 mib", "64 MiB"},
                  {"1024", "1 KiB"},
                  {"0", "0 B"},
                  {"0b", "0 B"},
                  {"1,000 bytes", "1 kB"},
                  {"2 Gigabytes", "2 GB"},
                  {"129e6", "129 MB"},
                  {"1PiB", "1024 TiB"},
                  {"0x400", "1 KiB"}});
  refuses<bytes>({{"10KB", "kB for a power of 1000, or KiB"},
                  {"10K", "KiB"},
                  {"10kb", "KiB"},
                  {"1 kilobyte", "KiB"},
                  {"512m", "MB for a power of 1000, or MiB"},
                  {"2g", "GiB"},
                  {"10Mb", "bits"},
                  {"1,500MB", "1000 or 1.0"},
                  {"0.0001kB", "smaller unit"},
                  {"1.5 bytes", "smaller unit"},
                  {"15.99999999999999999999Ei", "range"},
                  {"-1", "negative"},
                  {"16EiB", "range"},
                  {"5s", "no such unit"},
                  {"Mi", "a size"}});
}

TEST_CASE("booleans and names may be in any letter case") {
  for (const char* yes : {"True", "TRUE", "t", "yes", "Y", "On", "1", "enabled", "Enable", " true \n"})
    accepts<bool>({{yes, "true"}});
  for (const char* no : {"False", "F", "NO", "n", "off", "0", "Disabled", "disable", "'false'"})
    accepts<bool>({{no, "false"}});
  refuses<bool>({{"2", "write true or false"}, {"true t", "neither"}, {" ", "neither"}});
  accepts<level>({{"DEBUG", "debug"}, {" Debug\n", "debug"}, {"Info", "info"}, {"Mb", "Mb"}, {" MB ", "MB"}});
  refuses<level>({{"mb", "write Mb or MB"}, {"trace", "not one of debug, info"}});
  accepts<std::string>({{" \"True\"\n", " \"True\"\n"}});
}

TEST_CASE("a list of scalars may be separated by commas") {
  using texts = std::vector<std::string>;
  accepts<texts>({{"a,b", R"(["a", "b"])"},
                  {" a b ,\n c,\n", R"(["a b", "c"])"},
                  {"a", R"(["a"])"},
                  {"", "[]"},
                  {R"("a,\"b", 'c\d', "")", R"(["a,\"b", "c\\d", ""])"},
                  {"[a, 'b',]", R"(["a", "b"])"},
                  {"[1.10, true]", R"(["1.10", "true"])"},
                  {"[::1]:80,[::2]:80", R"(["[::1]:80", "[::2]:80"])"},
                  {"[::1]", R"(["[::1]"])"}});
  refuses<texts>({{"a,,b", "element 1: it is empty"},
                  {"a\nb", "line break"},
                  {R"(["a", "b")", "not JSON"},
                  {R"(["a" "b"])", "quotes"},
                  {"\"a", "quotes"},
                  {"[a, [b]]", "not JSON"},
                  {"{}", "not a list"},
                  {"null", "not a list"},
                  {"[null]", "element 0"}});
  accepts<std::vector<int>>({{"80,443", "[80, 443]"},
                             {"\"80,443\"", "[80, 443]"},
                             {"5", "[5]"},
                             {"1,0,1e3", "[1, 0, 1000]"},
                             {"1, 000", "[1, 0]"},
                             {R"(["1k", 2])", "[1000, 2]"}});
  refuses<std::vector<int>>({{"1,000", "one element or two"},
                             {"80 443", "one element or two"},
                             {"1,x", "element 1: it is not a whole number"}});
  accepts<std::vector<milliseconds>>({{"1.5s,1m30s, 0", R"(["1500ms", "90s", "0s"])"}});
  refuses<std::vector<milliseconds>>({{"0,5s", "one element or two"}, {"1s 2s", "one element or two"}});
  refuses<std::vector<bytes>>({{"1,5 GB", "one element or two"}});
  accepts<std::vector<bool>>({{"on,0", "[true, false]"}});
  refuses<std::vector<std::vector<int>>>({{"[1, 2]", "element 0: it is not an array"}, {"1,2", "not JSON"}});
}

TEST_CASE("the fields of a struct take the same spellings") {
  accepts<server>({{R"({"port": "8_080", "tls": "On", "idle": "1.5s", "name": 7, "ports": "1,2"})",
                    R"({"port": 8080, "tls": true, "idle": "1500ms", "name": "7", "ports": [1, 2]})"},
                   {R"({"port": null, "tls": 1, "idle": 0, "ports": 1})",
                    R"({"port": 80, "tls": true, "idle": "0s", "name": "", "ports": [1]})"}});
  refuses<server>({{R"({"idle": 5})", "idle: the unit is missing"},
                   {R"({"port": true})", "port: it is not"},
                   {R"({"name": []})", "name: it is not a string"}});
}

TEST_CASE("settings::set() refuses only the three spellings that tests of 0.2.0 expect it to refuse") {
  CHECK(outcome<bool>("yes", text_origin::set_call).ends_with("write true"));
  CHECK(outcome<bytes>("5", text_origin::set_call).ends_with("64 MiB"));
  CHECK(outcome<server>(R"({"ports": 1})", text_origin::set_call).ends_with("such as [1, 2]"));
  CHECK(outcome<bool>("on", text_origin::set_call) == "true");
  CHECK(outcome<bytes>("0", text_origin::set_call) == "0 B");
  CHECK(outcome<std::vector<int>>("1", text_origin::set_call) == "[1]");
}

TEST_CASE("very long values take linear time") {
  const std::string zeros(200'000, '0'), nines(200'000, '9');
  std::string terms;
  for (int i = 0; i < 50'000; ++i) terms += "1s";
  CHECK(outcome<int>(zeros + "5." + zeros) == "5");
  CHECK(outcome<double>("0." + nines) == "1");
  CHECK(outcome<bytes>(nines + "Ki").ends_with("round it"));
  CHECK(outcome<seconds>("1" + zeros + "s").ends_with("range of its type"));
  CHECK(outcome<seconds>(terms).ends_with("add them up"));
}
