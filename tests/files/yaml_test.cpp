// These tests read YAML as parse_document() does, and export it again.
#include <algorithm>
#include <cstdlib>
#include <random>

#include "confman/files/file_document.hpp"
#include "files/shown.hpp"

using namespace files_test;

namespace {

std::string yaml_keys(std::string_view text, const document_options& options = {}) {
  return keys_of(file_format::yaml, text, options);
}

std::string yaml_export(std::string_view text, const document_options& options = {}) {
  const confman::result<file_document> read = parse_document(text, file_format::yaml, options);
  if (!read) return read.error().what;
  const confman::result<exported_document> written =
      export_document(read->tree, read->layout, file_format::yaml);
  return written ? written->text : written.error().what;
}

std::string yaml_notes(std::string_view text) {
  const confman::result<file_document> read = parse_document(text, file_format::yaml);
  REQUIRE_MESSAGE(read, read.error().what);
  return joined(read->notes);
}

// Checks that one line of the message is about `place`, such as "2:5", and has `part`.
void yaml_refused(std::string_view text, const std::string& place, std::string_view part,
                  document_options options = {}) {
  CAPTURE(text);
  options.reading.name = "x";
  const confman::result<file_document> read = parse_document(text, file_format::yaml, options);
  REQUIRE_FALSE(read);
  const std::string& said = read.error().what;
  const std::size_t line = said.find("x:" + place + ": ");
  REQUIRE_MESSAGE(line != std::string::npos, said);
  says(said.substr(line, said.find('\n', line) - line), part);
}

void check_unchanged(const std::string& text) {
  CHECK(yaml_export(text) == text);
}

std::string repeated(std::string_view text, std::size_t count) {
  std::string all;
  while (count-- != 0) all += text;
  return all;
}

// These are not strings to every parser, or not numbers to every parser.
constexpr const char* disputed_scalars[] = {"yes",
                                            "No",
                                            "ON",
                                            "off",
                                            "y",
                                            "N",
                                            "0755",
                                            "089",
                                            "-007",
                                            "01.5",
                                            "1_000",
                                            "1_0.5",
                                            "22:22",
                                            "-1:30:59.5",
                                            "0x_1F",
                                            "+0x1F",
                                            "0X1F",
                                            "0o022",
                                            "0x123456789abcdef01",
                                            ".inf",
                                            "-.Inf",
                                            ".NaN",
                                            "-.5",
                                            "+1e3",
                                            "1.e3",
                                            "2024-01-02",
                                            "2024-01-02T03:04:05Z",
                                            "2024-1-2 3:04:05.60 -5",
                                            "2024-01-02t03:04:05+01:30"};

}  // namespace

TEST_CASE("YAML scalars on which parsers disagree keep their spelling, as values, items and names") {
  for (const std::string word : disputed_scalars) {
    CHECK(yaml_keys("a: " + word) == "a=" + word);
    CHECK(yaml_keys("a: [" + word + "]") == "a=[\"" + word + "\"]");
    CHECK(yaml_keys(word + ": 1") == word + "=1");
    for (const std::string& written : {word, '"' + word + '"'}) {
      check_unchanged("a: " + written + "\n");
      check_unchanged("a:\n  - " + written + "\n");
      check_unchanged(written + ": 1\n");
      check_unchanged("a:\n  - " + written + ": 1\n");
    }
  }
  check_unchanged("a: 1e3\nb: \"1e3\"\nc: 1.10\nd: \"1.10\"\ne: +1\nf: .5\ng: 1e400\n");
  CHECK(yaml_keys("a: [+1, .5, 1., 1e3, True]") == "a=[1,0.5,1.0,1e3,true]");
}

TEST_CASE("YAML text that only resembles another type is a string") {
  for (const std::string word : {"1.2.3", "10.0.0.1", "8080:80", "5d", "1e", "0x", "0xg", "2024-01",
                                 "2024-01-02x", "2024-01-02 03:04", "yess", "_1", "-x", ".", "+", ".info"}) {
    const confman::result<file_document> read = parse_document("a: " + word, file_format::yaml);
    REQUIRE(read);
    CHECK(shown(read->tree) == "a=" + word);
    CHECK_MESSAGE(read->layout.entries.at(0).as == confman::files::detail::spelling::text, word);
  }
}

TEST_CASE("YAML text with a misplaced dot is not a number") {
  for (const std::string word : {"8000..9000", "1..5", "-1..0", "1e5.", "1e.+5", "1..e5"}) {
    CHECK(yaml_keys("a: [" + word + "]") == "a=[\"" + word + "\"]");
    const confman::result<file_document> read = parse_document("a: " + word, file_format::yaml);
    REQUIRE(read);
    const confman::result<exported_document> toml =
        export_document(read->tree, read->layout, file_format::toml);
    REQUIRE(toml);
    CHECK(toml->text == "a = \"" + word + "\"\n");
  }
}

TEST_CASE("YAML integers with a prefix are stored in decimal") {
  const char* const text =
      "a: 0x1f\nb: 0o17\nc: 0b11\nd: -0x10\ne:\n  - 0xff\n  - 0o7\nf: 0xffffffffffffffff\n";
  CHECK(yaml_keys(text) == "a=31 b=15 c=3 d=-16 e=[255,7] f=18446744073709551615");
  check_unchanged(text);
  check_unchanged("a: -0o0\n");
}

TEST_CASE("the YAML version decides what a leading zero means") {
  says(yaml_notes("mode: 0755"), "493 in YAML 1.1 and 755 in YAML 1.2");
  CHECK(yaml_notes("mode: 007").empty());
  CHECK(yaml_keys("a: 0755\nb: [-010]\nc: 089", {.dialect = "1.1"}) == "a=493 b=[-8] c=089");
  CHECK(yaml_keys("a: 0755\nb: [-010]\nc: 089", {.dialect = "1.2"}) == "a=755 b=[-10] c=89");
  CHECK(yaml_export("a: 0755\nb: no\nc: 0o17\n", {.dialect = "1.1"}) == "a: 0755\nb: no\nc: 0o17\n");
  CHECK(yaml_keys("%YAML 1.1\n---\na: 0755") == "a=493");
  CHECK(yaml_keys("%YAML 1.2\n---\na: 0755") == "a=755");
  CHECK(yaml_keys("%YAML 1.2\n---\na: 0755", {.dialect = "1.1"}) == "a=493");
  check_unchanged("%YAML 1.1\n---\na: 0755\nb: yes\n");
  const confman::result<file_document> read = parse_document("a: 1", file_format::yaml, {.dialect = "1.3"});
  REQUIRE_FALSE(read);
  CHECK(read.error().code == confman::errc::bad_option);
  says(read.error().what, "the option `dialect` to 1.1 or 1.2");
}

TEST_CASE("YAML nulls and empty collections come back") {
  const char* const text = "a:\nb: ~\nc: NULL\nd: {}\ne: []\nf: ''\ng: 'null'\nh:\n-\n- ~\n- {}\n";
  CHECK(yaml_keys(text) == "e=[] f= g=null h=[null,null,{}]");
  CHECK(yaml_export(text) ==
        "a: null\nb: null\nc: null\nd: {}\ne: []\nf: \"\"\ng: \"null\"\nh:\n  - null\n  - null\n  - {}\n");
}

TEST_CASE("YAML names keep their types") {
  check_unchanged("0x10: a\n1.10: b\n200: c\n\"404\": d\non:\n  push: null\ntrue: e\n~: f\n");
  check_unchanged("? \n: a\n");
  CHECK(yaml_export("!!str 1: a\n!!int '2': b") == "\"1\": a\n2: b\n");
  CHECK(yaml_export("'<<': a") == "\"<<\": a\n");
  yaml_refused("1: a\n'1': b", "2:1", "already defined");
  yaml_refused("!Ref a: 1", "1:1", "a name can't have the tag !Ref");
  yaml_refused("? [a, b]\n: 1", "1:3", "a name must be text");
}

TEST_CASE("the last of several YAML names counts, with a note") {
  CHECK(yaml_keys("a: {b: 1}\nc: [{d: 1, d: 2}]\na: {e: 2}") == "a/e=2 c=[{\"d\":2}]");
  CHECK(yaml_keys("{a: 1, <<: {b: 1, b: 2}, a: 2}") == "a=2 b=2");
  says(yaml_notes("a: 1\na: 2"), "also defined in line 1");
}

TEST_CASE("YAML aliases and merges carry spellings, nulls and tags") {
  CHECK(yaml_export("a: &a {b: no, c: 1, d: !Ref x}\ne: {<<: *a, c: ~}") ==
        "a:\n  b: no\n  c: 1\n  d: !Ref x\ne:\n  b: no\n  c: null\n  d: !Ref x\n");
  CHECK(yaml_keys("a: &a {b: 1}\nc: {!!merge <<: *a}") == "a/b=1 c/b=1");
  const char* const twice = "<<: {a: 1, b: 1, c: 1}\n<<: {b: 2, c: 2}\nc: 3";
  CHECK(yaml_keys(twice) == "a=1 b=2 c=3");
  says(yaml_notes(twice), "a second <<");
  says(yaml_notes("<<: !Base {a: 1}"), "the tag !Base does not apply");
  yaml_refused("<<: {1: a}\n'1': b", "1:6", "already defined");
}

TEST_CASE("standard YAML tags decide the type") {
  CHECK(yaml_export(
            "a: !!str 1\nb: ! no\nc: !!int '2'\nd: !!bool 'Yes'\ne: !!null ''\nf: !!seq []\ng: !!map {}") ==
        "a: \"1\"\nb: \"no\"\nc: 2\nd: true\ne: null\nf: []\ng: {}\n");
  check_unchanged("a: !!float 1\nb: !!binary \"aGk=\"\nc: !!set\n  x: null\nd: !!timestamp 2024-01-02\n");
  CHECK(yaml_keys("a: !!float '1'\nb: !!binary aGk=\nc: !!int '0x10'") == "a=1 b=aGk= c=16");
  for (const std::string value :
       {"!!int x", "!!int 1.5", "!!float x", "!!bool 2", "!!null 0", "!!timestamp 5", "!!map x",
        "!!binary a*==", "!!binary abc", "!!str [x]", "!!seq {}"})
    yaml_refused("a: " + value, "1:4", "is not a value of the type");
}

TEST_CASE("application tags are reported once, and come back") {
  const char* const text =
      "a: !Ref x\nb: !If [c, !Ref d, !Sub {\"e\": 1}]\nf: !reset null\ng: !override\n  h: 1\n";
  CHECK(yaml_keys(text) == R"(a=x b=["c","d",{"e":1}] g/h=1)");
  const std::string written = yaml_export(text);
  for (const char* part :
       {"a: !Ref x\n", "b: !If\n", "- !Ref d\n", "- !Sub\n", "f: !reset null\n", "g: !override\n"})
    says(written, part);
  check_unchanged(written);
  const std::string notes = yaml_notes(text);
  says(notes, "this tag is not evaluated");
  CHECK(std::ranges::count(notes, '\n') == 6);
  CHECK(yaml_keys("a: !Env True\nb: !Env 0x1F\nc: !GetAZs") == "a=True b=0x1F c=");
  CHECK(yaml_export("%TAG !e! tag:example.com,2000:\n---\na: !e!b%20c d") ==
        "a: !<tag:example.com,2000:b%20c> d\n");
  check_unchanged("!Config\na: !!python/name:b.c \"\"\n");
}

TEST_CASE("an unquoted password that begins with !, & or * is refused, and is not shown") {
  for (const char* const first : {"!", "!!", "&", "*"})
    for (const char middle : std::string_view("a!#$%&()*+,-./:;<=>?@[]^_{|}~")) {
      const std::string text = std::string("user: ann\npassword: ") + first + "Zq81" + middle + "kwPd\n";
      CAPTURE(text);
      for (const std::string& said : {parse_document(text, file_format::yaml).error().what,
                                      from_text(text, file_format::yaml).error().what}) {
        CHECK_FALSE(said.empty());
        CHECK(said.find("Zq81") == std::string::npos);
        CHECK(said.find("kwPd") == std::string::npos);
      }
    }
  CHECK(yaml_keys("a: &none\nb: *none\nc: !Own ''") == "c=");
  CHECK(yaml_keys("a: !Own", {.dialect = "1.2"}) == "a=");
}

TEST_CASE("YAML block scalars are text") {
  CHECK(yaml_keys("a: |\n  1\n   2\nb: >-\n  no\nc: |+\n  x\n\nd: |2\n  \ty\ne: >\n  p\n  q\n\n  r\n") ==
        "a=1\n 2\n b=no c=x\n\n d=\ty\n e=p q\nr\n");
  CHECK(yaml_export("a: |-\n  no\nb: >-\n  12\n") == "a: \"no\"\nb: \"12\"\n");
  for (const char* text : {"a: |\n  x", "a: |-\n  x\n "}) CHECK(yaml_keys(text) == "a=x");
  CHECK(yaml_keys("a: |\n  x\n ") == "a=x\n");
  yaml_refused("a: |\n  x\n   ", "3:1", "the option `dialect`");
  yaml_refused("a: &b |2+\n  x\n ", "3:1", "the option `dialect`");
  CHECK(yaml_keys("a: |\n  x\n   ", {.dialect = "1.1"}) == "a=x\n ");
  CHECK(yaml_keys("a: |\n  x\n   ", {.dialect = "1.2"}) == "a=x\n \n");
}

TEST_CASE("empty YAML documents do not count") {
  for (const char* text : {"---\na: 1", "a: 1\n---\n", "---\n# first\n---\na: 1\n...\n---\n# last\n"})
    CHECK(yaml_keys(text) == "a=1");
  for (const char* text : {"# nothing\n", "---\n", "---\n---\n", "%YAML 1.2\n---\n...\n"}) {
    CHECK(yaml_keys(text).empty());
    CHECK(yaml_keys(text, {.document = 1}).empty());
  }
}

TEST_CASE("an option chooses among YAML documents") {
  const char* const text = "a: &x 1\n---\n---\nb: 2\n...\n%YAML 1.1\n---\nc: 010\n";
  yaml_refused(text, "3:1", "3 documents, which begin in lines 1, 3, 6: set the option `document`");
  CHECK(yaml_keys(text, {.document = 1}) == "a=1");
  CHECK(yaml_keys(text, {.document = 2}) == "b=2");
  CHECK(yaml_keys(text, {.document = 3}) == "c=8");
  for (const std::size_t number : {0u, 4u}) says(yaml_keys(text, {.document = number}), "from 1 to 3");
  yaml_refused(repeated("---\na: 1\n", 500), "3:1", "500 documents");
  yaml_refused("a: &x 1\n---\nb: *x", "3:4", "no such anchor", {.document = 2});
  CHECK(yaml_keys("a: [1, 2, 3, *x]\n---\nb: 1", {.reading = {.max_keys = 2}, .document = 2}) == "b=1");
  says(yaml_keys("a: 1\n---\n" + std::string(200'000, '['), {.document = 1}), "levels deep");
}

TEST_CASE("a YAML template is named as one") {
  yaml_refused("a: {{ .Values.a }}", "1:4", "template");
  yaml_refused("a: {{ b }}:80", "1:4", "template");
  yaml_refused(R"(a: "{{ include "b" . }}-c")", "1:5", "template");
  yaml_refused("a:\n- {{ b | default('x') }}/c", "2:3", "template");
  yaml_refused("{{- if .Values.a }}\nb: 1\n{{- end }}", "1:1", "template");
  yaml_refused("a:\n  b: 1\n  {{ include \"c\" . }}\nd: 1", "3:3", "template");
  yaml_refused("a: 1\n{% if b %}\nc: 1\n{% endif %}", "2:1", "template");
  CHECK(yaml_keys("a: '{{ b }}'\nc: ${{ d }}\ne: x-{{ f }}") == "a={{ b }} c=${{ d }} e=x-{{ f }}");
  yaml_refused("a: '{{ b }}' c: d", "1:14", "not YAML: while");
}

TEST_CASE("one run reports all problems of a YAML file") {
  const char* const text =
      "a: *x\nb: !!int c\n[d]: 1\ne: {<<: 1}\nf: &f [*f]\ng: {{ h }}\n<<: *y\n---\ni: 1\n";
  yaml_refused(text, "1:4", "no such anchor");
  yaml_refused(text, "2:4", "!!int");
  yaml_refused(text, "3:1", "a name must be text");
  yaml_refused(text, "4:9", "must be a map");
  yaml_refused(text, "5:8", "is recursive");
  yaml_refused(text, "6:4", "template");
  yaml_refused(text, "7:5", "no such anchor");
  yaml_refused(text, "8:1", "2 documents");
}

TEST_CASE("a value below its name may have a colon") {
  CHECK(yaml_keys("a:\n  port:80") == "a=port:80");
  says(yaml_notes("a:\n  port:80"), "write a space after the colon");
  CHECK(yaml_notes("a:\n  http://example.org").empty());
}

TEST_CASE("what libyaml alone would misread or reject is read as YAML 1.2 says") {
  const std::pair<const char*, const char*> cases[] = {
      {"m: { ?name: x }\nkey: &an:chor value", "key=value m/?name=x"},
      {"é: [?a, :b, ::1, ??c, &d ?e, !!str :f]", R"(é=["?a",":b","::1","??c","?e",":f"])"},
      {"a: {:b: :c, ? d : ?e, \"f\":g, \"h\"::i}", "a/:b=:c a/d=?e a/f=g a/h=:i"},
      {"a: &b.c 1\nd: &b_c 2\ne: *b.c\nf: *b_c", "a=1 d=2 e=1 f=2"},
      {"a: &b 1\nc: !!str # & \n  &b:d 2\ne: [*b, *b:d]", R"(a=1 c=2 e=[1,"2"])"},
      {"&a: b: 1\nc: *a:", "b=1 c=b"},
      {"a: &b c\n*b: d", "a=c c=d"},
      {"a: 1\n\t\nb: 'x'\n \t# c\nd: '?e :f &g.h'", "a=1 b=x d=?e :f &g.h"}};
  for (const auto& [text, keys] : cases) {
    CHECK(yaml_keys(text) == keys);
    CHECK(read(file_format::yaml, text) == keys);
  }
}

TEST_CASE("valid YAML that is not supported is refused with a remedy") {
  yaml_refused("{a\n: 1}", "2:1", "on one line");
  yaml_refused("a: 1\n: 2", "2:1", "an empty name");
  yaml_refused("a: {b:, c: 1}", "1:6", "a space after the colon");
  yaml_refused("a:\n-\tb", "2:2", "indent with spaces");
  yaml_refused("a: |\n \tb", "2:2", "as in |2");
  yaml_refused("a: &é 1", "1:4", "must be ASCII");
  yaml_refused("a: 1\n...\nb: 2", "3:1", "Begin each document with ---");
  for (const char* directive : {"%YAML 1.3", "%OTHER"})
    says(yaml_keys(std::string(directive) + "\n---\na: 1"), "Remove the directive");
  yaml_refused("a: *.example.org", "1:4", "needs quotes");
}

TEST_CASE("a YAML syntax error names the line of its cause") {
  yaml_refused("a: [b, c\nd: 1", "2:2", "Close the [ in line 1");
  yaml_refused("a: 1\nb: {c: 1\nd: 1", "3:2", "Close the { in line 2");
  yaml_refused("a: [${B}]", "1:6", "put quotes around text that has brackets or braces");
  yaml_refused("a: 'b\nc: 1\nd: 2", "3:5", "Close the quote that begins in line 1");
  yaml_refused("a: 1\nb\n\nc: 2", "4:1", "after the name in line 2");
  yaml_refused(R"(a: "\ud83d\ude00")", "1:7", "in place of a surrogate pair");
  yaml_refused("a:\n  b:\u00a01\n  c: 2", "2:5", "U+00A0");
  CHECK(yaml_keys("a: 'Note:\u00a0x'\nb: [").find("U+00A0") == std::string::npos);
}

TEST_CASE("the limits of YAML apply to documents") {
  says(yaml_keys("a: &a [no]\n" + repeated("b: &b [*a, *a]\na: &a [*b, *b]\n", 40)), "max_keys");
  says(yaml_keys("a: &a !" + std::string(1 << 20, 't') + " x\nb: [" + repeated("*a,", 50) + "]"),
       "max_bytes");
  says(yaml_keys("a: 1\n...\n%TAG ! " + std::string(10'000, 't') + "\n---\n" + repeated("- !a b\n", 1000),
                 {.document = 1}),
       "shorten the prefixes");
  CHECK(yaml_keys("a: [" + repeated(":b,", 100) + "]") == "a=[" + repeated("\":b\",", 99) + "\":b\"]");
  says(yaml_keys("# " + std::string(100'000, 'x') + "\na: [" + repeated(":b,", 1000) + "]"),
       "too many places");
}

// In quadratic time, this would exceed the suite's time limit.
TEST_CASE("a long YAML scalar with many colons is read in linear time") {
  const std::string word = "1" + repeated(":1", 4'000'000);
  const bool kept = yaml_keys("a: " + word) == "a=" + word;
  CHECK(kept);
}

TEST_CASE("random YAML scalars have the same keys and layout after an export") {
  constexpr std::string_view pieces[] = {"0", "1", "7", "9", "_",  ".", "-",   "+",          ":", "e",
                                         "x", "o", "b", "f", "no", "~", "inf", "2024-01-02", "?"};
  std::mt19937 random(18);  // NOLINT(cert-msc32-c,cert-msc51-cpp): the test must be repeatable
  std::size_t accepted = 0;
  for (int round = 0; round < 1000; ++round) {
    std::string word;
    for (auto count = 1 + random() % 4; count != 0; --count) word += pieces[random() % std::size(pieces)];
    std::string text = "v: @\nl:\n- @\n- @: '@'\nm:\n  @: 1\n";
    for (std::size_t at = text.find('@'); at != std::string::npos; at = text.find('@'))
      text.replace(at, 1, word);
    CAPTURE(text);
    const confman::result<file_document> first = parse_document(text, file_format::yaml);
    if (!first) continue;
    ++accepted;
    const confman::result<file_document> second = parse_document(yaml_export(text), file_format::yaml);
    REQUIRE(second);
    CHECK(shown(second->tree) == shown(first->tree));
    CHECK(second->layout == first->layout);
    if (const auto strict = from_text(text, file_format::yaml)) CHECK(shown(strict) == shown(first->tree));
  }
  CHECK(accepted > 900);
}

TEST_CASE("a random YAML list item is stored as its text, or as the number that strtod() reads") {
  std::mt19937 random(18);  // NOLINT(cert-msc32-c,cert-msc51-cpp): the test must be repeatable
  constexpr std::string_view characters = "015...+-e";
  std::size_t numbers = 0;
  for (int round = 0; round < 3000; ++round) {
    std::string word;
    for (auto count = 2 + random() % 4; count != 0; --count) word += characters[random() % characters.size()];
    const std::string stored = yaml_keys("a: [" + word + "]");
    if (stored == "a=[\"" + word + "\"]") continue;
    CAPTURE(word);
    REQUIRE(stored.starts_with("a=["));
    char* end = nullptr;
    CHECK(std::strtod(word.c_str(), &end) == std::strtod(stored.c_str() + 3, nullptr));
    CHECK(*end == '\0');
    ++numbers;
  }
  CHECK(numbers > 200);
}
