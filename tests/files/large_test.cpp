// Files that are built to cost much time or memory are either read, or refused with a cause and a remedy.
#include "files/scratch.hpp"
#include "files/shown.hpp"

using namespace files_test;

namespace {

// Returns `count` copies of `pattern`, with the copy's number in place of each '@'.
std::string numbered(std::string_view pattern, std::size_t count) {
  std::string all;
  for (std::size_t i = 0; i < count; ++i)
    for (const char c : pattern) c == '@' ? all += std::to_string(i) : all += c;
  return all;
}

std::size_t keys_in(file_format format, const std::string& text, std::size_t max_keys = 5'000'000) {
  const confman::result<file_tree> tree = from_text(text, format, {.max_keys = max_keys});
  REQUIRE_MESSAGE(tree, tree.error().what);
  return tree->entries.size();
}

void check_too_large(const confman::result<file_tree>& tree, std::string_view cause,
                     std::string_view remedy) {
  REQUIRE_FALSE(tree);
  const confman::failure& why = tree.error();
  CHECK((why.code == std::errc::value_too_large || why.code == std::errc::file_too_large));
  says(why.what, cause);
  says(why.what, remedy);
}

// Checks that `text` has exactly `items` values, which include its maps, its lists and the document itself.
void check_items(file_format format, const std::string& text, std::size_t items) {
  CAPTURE(text);
  (void)keys_in(format, text, items);
  check_too_large(from_text(text, format, {.max_keys = items - 1}), "more than", "max_keys");
}

}  // namespace

TEST_CASE("YAML aliases are counted before they are expanded") {
  check_items(file_format::yaml, "a: &a [1, 2]\nb: &b {c: *a, d: *a}\ne: *b", 18);
  check_items(file_format::yaml, "&n a: &v 1\nb: {*n : *v}\nc: *n", 5);
  check_items(file_format::yaml, "a: &x [&x 1, 2, 3]\nb: *x", 6);
  check_items(file_format::yaml, "a: &x {b: 1}\nc: {<<: *x}", 6);
  // Expanding line 1 would be refused for "no".
  const std::string doubling = "a: &a [no]\n" + numbered("b@: &b [*a, *a]\na@: &a [*b, *b]\n", 40);
  check_too_large(from_text(doubling, file_format::yaml, {.max_keys = 5'000'000}), "aliases",
                  "use fewer aliases");
  const std::string merges = "a: &a {" + numbered("k@: no,", 1000) + "}\n" + numbered("m@: {<<: *a}\n", 1000);
  check_too_large(from_text(merges, file_format::yaml), "aliases", "use fewer aliases");
  const std::string name =
      "a: &a {? " + std::string(1 << 20, 'k') + " : no}\nb: [" + numbered("*a,", 16) + "]";
  check_too_large(from_text(name, file_format::yaml), "bytes of text", "use fewer aliases");
  const std::string escapes =
      "a: &a [\"" + numbered("\\0", 10'000) + "\"]\nb: [" + numbered("*a,", 300) + "]";
  check_too_large(from_text(escapes, file_format::yaml), "bytes of text", "use fewer aliases");
}

TEST_CASE("YAML merges keep their precedence at every level") {
  CHECK(read(file_format::yaml, "<<: [{<<: {a: 3, b: 3, c: 3}, b: 2}, {c: 4, d: 4}]\na: 1") ==
        "a=1 b=2 c=3 d=4");
  CHECK(read(file_format::yaml, "l: &l [{a: 1}, {a: 2, b: 2}]\nm: {<<: *l}").ends_with(" m/a=1 m/b=2"));
  refused(file_format::yaml, "{a: 1, a: 2, <<: {b: 1}}", "1:8", "already defined");
  refused(file_format::yaml, "{a: 1, <<: {a: {b: 1, b: 2}}}", "1:23", "already defined");
  refused(file_format::yaml, "<<: [[{a: 1}]]", "1:6", "must be a map");
  const std::string nested = numbered("{<<: ", 90) + "{" + numbered("k@: 1,", 2000) + std::string(91, '}');
  CHECK(keys_in(file_format::yaml, nested) == 2000);
  const std::string defaults =
      "d: &d {" + numbered("k@: 1,", 50) + "}\n" + numbered("s@: {<<: *d, k1: 2}\n", 300);
  CHECK(keys_in(file_format::yaml, defaults) == 50 * 301);
  CHECK(keys_in(file_format::yaml, numbered("a@: &a@ 1\nb@: *a@\n", 5000)) == 10'000);
}

TEST_CASE("a YAML file has at most 100 %TAG directives") {
  CHECK(read(file_format::yaml, numbered("%TAG !t@! tag:yaml.org,2002:\n", 100) + "---\na: !t7!str no") ==
        "a=no");
  const std::string directives = numbered("%TAG !t@! x\n", 101);
  check_too_large(from_text(directives + "---\na: 1", file_format::yaml), "line 101,", "remove them");
  check_too_large(from_text("a: 1\n...\n" + directives + "---\n", file_format::yaml), "%TAG", "remove them");
}

TEST_CASE("a YAML scalar with a huge run of white space before many words is refused") {
  const std::string spaces(50'000, ' '), words = numbered("x ", 20'000) + "x";
  const std::string empty_lines(50'000, '\n'), lines = numbered(" x\n", 20'000);
  for (const std::string& text : {"a: x" + spaces + words, "a: 'x" + spaces + words + "'",
                                  "a: x" + empty_lines + lines, "a: |\n x" + empty_lines + lines})
    check_too_large(from_text(text, file_format::yaml), "too many consecutive spaces or empty lines",
                    "remove some");
  CHECK(keys_in(file_format::yaml, "a: 'x" + spaces + "x'\nb: " + words) == 2);
  CHECK(keys_in(file_format::yaml, "a: " + words + spaces + "x") == 1);
}

TEST_CASE("TOML values are counted exactly before they are parsed") {
  check_items(file_format::toml, "a.b.c = 1\na.b.d = 1.5 # e.f = [\n a . 'b' . \"e\" = 2024-01-02 03:04:05.6",
              6);
  check_items(file_format::toml, "[a.b]\nc.d = 1\n[\"\\u0061\".e]\nc.d = 1\n[a]\n", 8);
  check_items(file_format::toml, "[[a]]\n[a.b.c]\n[['a']]\n[\"\\U00000061\".b.c]\n[[a.b.d]]\n", 10);
  check_items(file_format::toml, "a = [ # ]\n 1, [], {b.c = 1, b.d = {}}, {b.c = 2},\n]\n", 11);
  check_items(file_format::toml, "a = [\"\\\",\", ',\\', \"\"\"\n],\"\"\"\"\", '''.,'''', '']\n'x' . b = []",
              9);
  // The parser would report the syntax of the last line.
  for (const std::string& text : {numbered("k@.a.a.a.a = 1\n", 30), "a = [" + numbered("1,", 100) + "]\n"})
    check_too_large(from_text(text + "?", file_format::toml, {.max_keys = 100}), "more than 100", "split");
}

TEST_CASE("TOML finds each of many tables again") {
  constexpr std::size_t many = 5000;
  CHECK(keys_in(file_format::toml, numbered("k@.a = 1\n", many) + numbered("k@.b = 1\n", many)) == 2 * many);
  CHECK(keys_in(file_format::toml, numbered("[[k@]]\n", many) + numbered("[[k@]]\n[k@.a]\n", many)) == many);
  const std::string reopened = numbered("[k@.a]\n", many) + numbered("[k@]\nb = 1\n[n@.a]\n", many);
  CHECK(keys_in(file_format::toml, reopened + numbered("[n@]\nb = 1\n", many)) == 2 * many);
  for (const std::string& text :
       {reopened + "[k7]", std::string("a.b = 1\n[a]"), std::string("[[b]]\na = []\n[[b.a]]"),
        std::string("b.c = 1\na = {}\na.b = 1"), std::string("a = {}\n[a.b]")})
    CHECK(read(file_format::toml, text).find("not TOML") != std::string::npos);
}

TEST_CASE("JSON values are counted exactly before they are built") {
  check_items(file_format::json, R"({"a": [1, "x", null, true, {}, []], /* [ */ "b": {"c": 1}})", 10);
}

TEST_CASE("a long name above very many keys is refused") {
  const std::string name(500, 'n');
  const read_options many{.max_keys = 5'000'000};
  const std::string lines = "[" + name + "]\n" + numbered("k@=1\n", 120'000);
  check_too_large(from_text(lines, file_format::ini, many), "the full paths of", "shorten");
  // These are refused before the error of syntax at their end is reached.
  const std::string nested = "{\"" + name + "\": {" + numbered("\"k@\": 1,", 120'000) + "]";
  check_too_large(from_text(nested, file_format::json, many), "the full paths of", "shorten");
  check_too_large(from_text(nested, file_format::yaml, many), "the full paths of", "shorten");
  check_too_large(from_text(lines + "?", file_format::toml, many), "the full paths of", "shorten");
  // The default of `max_keys` is reached first.
  check_too_large(from_text(lines, file_format::ini), "more than 100000 keys", "max_keys");
}

TEST_CASE("a refusal does not quote a huge name in full") {
  const std::string said = read(file_format::yaml, "a: *" + std::string(100'000, 'x'));
  CHECK(said.size() < 1500);
  CHECK(said.ends_with("no such anchor is defined before it"));
}

#if !defined(_WIN32)  // Links need a privilege there.
TEST_CASE("links may repeat a directory, but not without limit") {
  const scratch dir;
  dir.put("d0/key", "1");
  for (int i = 1; i <= 16; ++i) {
    const std::string name = "d" + std::to_string(i);
    std::filesystem::create_directory(dir.at(name));
    for (const char* link : {"/a", "/b"})
      std::filesystem::create_directory_symlink("../d" + std::to_string(i - 1), dir.at(name + link));
  }
  CHECK(read_file(dir / "d8")->entries.size() == 256);
  check_too_large(read_file(dir / "d16", {.max_keys = 5'000'000}), "links lead to the same files",
                  "remove some of the links");
  dir.put("d0/key", std::string(1 << 20, 'x'));
  const read_options large{.max_bytes = std::size_t{1} << 30};
  check_too_large(read_file(dir / "d6", large), "links lead to the same files", "remove some of the links");
}
#endif
