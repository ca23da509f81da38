// The command line refuses text that is built to cost much memory before it has stored that text.
#include <doctest/doctest.h>

#include <string>

#include "files/dump.hpp"
#include "keys/txn_text.hpp"
#include "text/text.hpp"

namespace confman::cli {

TEST_CASE("cli: a line of a dump has few JSON values, however long its strings are") {
  const files::file_tree tree{
      {{"/a", "\\\"" + std::string(5000, '[') + "\\"}, {"/b", std::string(5000, ',')}}};
  const std::string dump = to_dump(tree), head = dump.substr(0, dump.find('\n') + 1);
  CHECK(*from_dump(dump, "f") == tree);
  std::string members = R"({"a\\":1)";
  for (int i = 0; i < 1000; ++i) members += R"(,"a":1)";
  for (const std::string& line : {std::string(5000, '['), members + "}"})
    CHECK(
        from_dump(head + line, "f").error().what.starts_with("f:2: the line has more than 1000 JSON values"));
}

TEST_CASE("cli: a dump that is cut off or converted to UTF-16 is reported as such") {
  const std::string dump = to_dump({{{"/a", "b\xc3\xa4"}}});
  for (std::size_t size = 1; size + 1 < dump.size(); ++size)
    CHECK(from_dump(dump.substr(0, size), "f").error().what.find("was cut off") != std::string::npos);
  std::string wide = "\xff\xfe";
  for (const char c : dump) wide.append(1, c).push_back('\0');
  CHECK(is_dump(wide));
  CHECK(from_dump(wide, "f").error().what.ends_with("export it again with --output"));
}

TEST_CASE("cli: a transaction is refused at its first surplus branch or word") {
  std::string text = "expect /a present\n";
  for (std::size_t i = 1; i < max_transaction_branches; ++i) text += "otherwise\nput /a 1\n";
  CHECK(parse_txn(text, "f"));
  CHECK(parse_txn(text + "otherwise\n?", "f")
            .error()
            .what.starts_with("f:32: a transaction can have at most 16"));
  // The parser would report the open quote if it read that far.
  CHECK(parse_txn("put /a 1 2 3 \"", "f")
            .error()
            .what.starts_with("f:1: wrong number of words: write `put KEY VALUE`"));
  CHECK_FALSE(parse_txn("expect /a value 1 2", "f"));
}

TEST_CASE("cli: one long cell does not widen every row") {
  const std::string key(500, 'k');
  CHECK(aligned({{"a", "1"}, {key, "2"}, {"bcd", "3"}}) == "a    1\n" + key + "  2\nbcd  3\n");
}

}  // namespace confman::cli
