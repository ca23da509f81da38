// The text of an error or an event is one line of limited length, whatever went into it.
#include <doctest/doctest.h>

#include <cstdint>
#include <string>

#include "confman/detail/base/utf8.hpp"
#include "confman/error.hpp"

TEST_CASE("a failure escapes what could forge a log line or control a terminal") {
  const auto text_of = [](const std::string& text) {
    return confman::failure(confman::errc::busy, text).what;
  };
  CHECK(text_of(std::string("a\r\n\t\x1b[2J\x7f\0z", 11)) == R"(a\x0d\x0a\x09\x1b[2J\x7f\x00z)");
  CHECK(text_of("\xc2\x9b|\xc2\x85") == R"(\xc2\x9b|\xc2\x85)");                  // These are C1 controls.
  CHECK(text_of("\xe2\x80\xa8|\xe2\x80\xae") == R"(\xe2\x80\xa8|\xe2\x80\xae)");  // U+2028 and U+202E
  CHECK(text_of("\xff|\xc0\x8a|\xed\xa0\x80|\xe2\x82") == R"(\xff|\xc0\x8a|\xed\xa0\x80|\xe2\x82)");
  const std::string harmless = "C:\\data\\j\xc3\xbcrgen 'a' \xf0\x9f\x98\x80";
  CHECK(text_of(harmless) == harmless);
}

TEST_CASE("a failure that is too long keeps its start and its advice") {
  const confman::failure cut(confman::errc::busy, "role " + std::string(5'000'000, '\n') + ": add it");
  CHECK(cut.what.size() <= 4096);
  CHECK(cut.what.starts_with(R"(role \x0a)"));
  CHECK(cut.what.ends_with(R"(\x0a: add it)"));
  CHECK(confman::failure(confman::errc::busy, std::string(4096, 'x')).what == std::string(4096, 'x'));
}

TEST_CASE("any bytes become a valid line within the limit, and a second pass changes nothing") {
  const std::string pieces[] = {"a",    "\n",  "\\", "\xc3\xbc", "\xe2\x80\xa8", "\xf0\x9f\x98\x80",
                                "\x80", "\xe2"};
  std::uint32_t state = 1;
  const auto below = [&](std::uint32_t bound) {
    return ((state = state * 1664525 + 1013904223) >> 8) % bound;
  };
  for (int round = 0; round < 3000; ++round) {
    std::string text;
    for (std::uint32_t n = below(40); n != 0; --n) text += pieces[below(8)];
    const std::size_t limit = 16 + below(80);
    const std::string line = confman::detail::one_line(text, limit);
    REQUIRE(line.size() <= limit);
    REQUIRE(confman::detail::is_utf8(line));
    REQUIRE(line.find('\n') == std::string::npos);
    REQUIRE(confman::detail::one_line(line, limit) == line);
  }
}
