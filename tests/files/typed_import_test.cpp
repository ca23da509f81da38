// The document calls accept ordinary JSON, YAML and TOML, and export the same data again.
#include <algorithm>

#include "files/scratch.hpp"
#include "files/typed.hpp"

namespace files_test::typed {

TEST_CASE("nulls and empty maps have no key, and are exported again") {
  check_round_trip(json, R"({"a":null,"b":{},"c":{"d":{"e":{}},"f":null},"g":"","h":[]})", "g= h=[]");
  check_round_trip(yaml, "a: null\nb:\n  c: {}\nd:\n  - null\n  - {}\n", "d=[null,{}]");
  check_round_trip(toml, "[a]\n\n[b.c]\n", "");
  check_round_trip(json, "{}", "");
  check_round_trip(yaml, "{}\n", "");
  for (const file_format format : {yaml, toml}) {
    check_round_trip(format, "# no keys\n", "");
    says(joined(document_of(format, "").notes), "the file is empty");
  }
  says(keys_of(json, " "), "failed export");
  CHECK(joined(document_of(yaml, "b:\na: ~\nc: 1\n").notes) ==
        "line 1, column 1: 'b' is null, so it has no key (this applies to 2 names)\n");
}

TEST_CASE("text that looks like another type stays text") {
  check_round_trip(
      json, R"({"a":"1.10","b":1.10,"c":"false","d":false,"e":"[1,2]","f":[1,2],"g":"[ 1 ]","h":"null"})",
      "a=1.10 b=1.10 c=false d=false e=[1,2] f=[1,2] g=[ 1 ] h=null");
  check_round_trip(yaml, "a: \"no\"\nb: \"0x1f\"\nc: \"2024-01-02\"\nd: 3\n", "a=no b=0x1f c=2024-01-02 d=3");
  check_round_trip(toml, "a = \"inf\"\nb = \"07:32:00\"\nc = 1.0\nd = 1\n", "a=inf b=07:32:00 c=1.0 d=1");
  CHECK(document_of(json, R"({"a": 1, "b": {"c": 2, "d": [true, "1"]}})").layout.entries.empty());
}

TEST_CASE("any name survives") {
  check_round_trip(json, R"({"a":{"example.org/b":1},"c.d":2})", "a/example.org/b=1 c.d=2");
  check_round_trip(json, R"({"":{"":1},"/api/v1":{"get":2},"100%":3,"5%/":4,"a\u0000":5,"a//b":6})",
                   "%/%=1 %2Fapi%2Fv1/get=2 100%=3 5%25%2F=4 a%00=5 a%2F%2Fb=6");
  check_round_trip(json, R"({"a":1,"a/b":2,"c":null,"c/d":3,"e":{},"e/f":null})", "a=1 a/b=2 c/d=3");
  check_round_trip(toml, "\"\" = 1\n\n[\"a/b\".\"c.d\"]\ne = 2\n", "%=1 a/b/c.d/e=2");
  says(joined(document_of(json, R"({"/a": 1})").notes),
       "'/a' can't be part of a key, and is escaped as '%2Fa'");
  const std::string name(2000, 'n');
  check_round_trip(yaml, "a:\n  - ? " + name + "\n    : 1\n", "a=[{\"" + name + "\":1}]");
}

TEST_CASE("names that have the same path all survive") {
  check_round_trip(json, R"({"a":{"b":2},"a/b":1})", "a/b=2 a/b~2=1");
  check_round_trip(json, R"({"a":{"b":2},"a/b":1,"a/b~2":3})", "a/b=2 a/b~2=3 a/b~3=1");
  check_round_trip(json, R"({"%2Fa":1,"/a":2})", "%2Fa=1 %2Fa~2=2");
  check_round_trip(json, R"({"a":{"b":{}},"a/b":1})", "a/b=1");
  check_round_trip(json, R"({"a":{"b":{"n":null,"y":2}},"a/b":{"x":1}})", "a/b/x=1 a/b/y=2");
  says(joined(document_of(json, R"({"a/b":1,"a":{"b":2}})").notes), "stored as 'a/b~2'");
}

TEST_CASE("the last definition of a name counts, except in TOML") {
  const file_document twice =
      document_of(json, "{\"a\": {\"x\": 1},\n\"a\": {\"y\": [{\"b\": 1, \"b\": 2}]}}");
  CHECK(shown(twice.tree) == R"(a/y=[{"b":2}])");
  REQUIRE(twice.notes.size() == 2);
  CHECK(twice.notes[0] == "line 2, column 1: 'a' is also defined in line 1: the last definition counts");
  CHECK(keys_of(json, R"({"a": 1, "a": 2, "a": null})") == "");
  says(keys_of(toml, "a = 1\na = 2"), "Remove one");
}

TEST_CASE("a file that is a list or a single value needs the option root") {
  for (const char* text : {"[1]", "1", "\"a\"", "null"}) says(keys_of(json, text), "the option `root`");
  check_round_trip(json, R"([1,{"a":null}])", R"(all=[1,{"a":null}])", {.root = "all"});
  check_round_trip(json, R"("5")", "a/b=5", {.root = "a/b"});
  check_round_trip(json, "null", "", {.root = "all"});
  check_round_trip(yaml, "- a: 1\n  b: 2\n- - c\n", R"(all=[{"a":1,"b":2},["c"]])", {.root = "all"});
  const std::string deepest = std::string(100, '[') + std::string(100, ']');
  check_round_trip(json, deepest, "all=" + deepest, {.root = "all"});
  const exported_document named = export_of(document_of(json, "[1]", {.root = "all"}), toml);
  CHECK(named.text == "all = [1]\n");
  says(joined(named.losses), "'/all' was the whole file");
  says(joined(document_of(json, "{}", {.root = "all"}).notes), "is ignored");
  says(joined(document_of(file_format::env, "A=1", {.root = "all"}).notes), "is ignored");
  CHECK(document_of(json, "[1]", {.root = "all"}).notes.empty());
}

TEST_CASE("a store's export that is read as ordinary JSON names its own format") {
  const char* const etcd = R"({"header": {"revision": 8}, "kvs": [{"key": "YQ==", "value": "NQ=="}]})";
  const char* const consul = R"([{"key": "a", "flags": 0, "value": "NQ=="}])";
  const read_options as_json{.format = json};
  says(joined(document_of(json, etcd, {as_json}).notes), "the option `format` to etcd");
  says(keys_of(json, consul, {as_json}), "the option `format` to consul");
  says(joined(document_of(json, consul, {.reading = as_json, .root = "all"}).notes), "to consul");
}

TEST_CASE("options that can't apply are refused") {
  for (const document_options& options :
       {document_options{.dialect = "x"}, document_options{.document = 2}, document_options{.root = "/a"}}) {
    const auto parsed = parse_document("[]", json, options);
    REQUIRE_FALSE(parsed);
    CHECK(parsed.error().code == confman::errc::bad_option);
  }
}

TEST_CASE("JSON keeps numbers of any size, and any character") {
  const std::string huge(400, '9');
  check_round_trip(json, R"({"a":1e400,"b":-0,"c":[1E+999,)" + huge + "]}",
                   "a=1e400 b=-0 c=[1E+999," + huge + "]");
  check_round_trip(json, R"({"a":NaN,"b":[-Infinity,"NaN"],"c":"Infinity"})",
                   R"(a=NaN b=["-Infinity","NaN"] c=Infinity)");
  check_round_trip(json, R"({"a":"x\u0000y","b":["\u0000\"1"]})",
                   std::string("a=x\0y", 5) + R"( b=["\u0000\"1"])");
  CHECK(keys_of(json, "{\"a\": \"\x7f\"}") == "a=\x7f");
  CHECK(keys_of(json, "{/* \" 1 */ \"a\": 12, // \"\n \"b\": 3}") == "a=12 b=3");
  for (const char* number : {"01", "1.", "+1", "1e", "0x1", "1 2", "nan", "-"})
    says(keys_of(json, std::string("{\"a\": ") + number + "}"), "not JSON");
}

TEST_CASE("TOML keeps the types that JSON lacks, also in lists") {
  check_round_trip(toml, "a = 1979-05-27T07:32:00Z\nb = 07:32:00.5\nc = -inf\nd = nan\ne = +1\n",
                   "a=1979-05-27T07:32:00Z b=07:32:00.5 c=-inf d=nan e=+1");
  check_round_trip(toml, "a = 0xff\nb = 0o17\nc = 0b11\n", "a=255 b=15 c=3");
  check_round_trip(toml, "a = [1979-05-27, \"1979-05-27\", [inf, 0x10], 1.0]\n",
                   R"(a=["1979-05-27","1979-05-27",["inf",16],1.0])");
  check_round_trip(toml, "[[a]]\nb = 1979-05-27\n\n[[a.c]]\n\n[a.d]\ne = 1\n\n[[a]]\n",
                   R"(a=[{"b":"1979-05-27","c":[{}],"d":{"e":1}},{}])");
  CHECK(keys_of(toml, "a = [+1, +1.0, 1_000, 0xdead_beef]\nb = 1_0.5") == "a=[1,1.0,1000,3735928559] b=10.5");
}

TEST_CASE("one run reports all problems in the order of the file") {
  const std::string long_name(600, 'k');
  const auto parsed =
      parse_document("{\"z" + long_name + "\": 1,\n\"b\": \"\\udc00\",\n\"" + long_name + "\": {}}", json);
  REQUIRE_FALSE(parsed);
  const std::string& said = parsed.error().what;
  CHECK(std::ranges::count(said, '\n') == 2);
  CHECK(said.starts_with("line 1, "));
  CHECK(said.find("\nline 2, ") < said.find("\nline 3, "));
  says(keys_of(json, "{\"a\": \"\\udc00\",\n?"), "before it\nline 2, column 1: not JSON");
  std::string many = "[";
  for (int i = 0; i < 500; ++i) many += "\"\\udc00\",";
  says(keys_of(json, many + "]"), "stopped after 100 problems");
}

TEST_CASE("common mistakes in JSON and TOML get a remedy") {
  says(keys_of(json, "{}\n{}"), "a file of its own");
  says(keys_of(json, "{} /* x"), "enclosed in /* and */");
  says(keys_of(json, R"({"a": "\ud800"})"), "Put a low surrogate");
  says(keys_of(toml, "a = True"), "in lower case");
  says(keys_of(toml, "a =\u00a01"), "no-break space");
  for (const char* text : {"a = {b = 1,}", "a = {b = 1,\nc = 2}"})
    says(keys_of(toml, text), "an inline table on one line");
}

TEST_CASE("a layout can't take much more memory than its file") {
  std::string text;
  for (int i = 0; i < 95; ++i) text += "{\"\":";
  text += '{';
  for (int i = 0; i < 40'000; ++i) text += '"' + std::to_string(i) + "\":1,";
  says(keys_of(json, text + std::string(96, '}')), "the layout of this file takes more than");
}

TEST_CASE("a file's name implies its format, also as a template") {
  using enum file_format;
  const std::pair<const char*, file_format> names[] = {{"a.flags", gflags},
                                                       {"a.gflags", gflags},
                                                       {"my.cnf", ini},
                                                       {"setup.CFG", ini},
                                                       {"a.service", ini},
                                                       {"a.json5", json},
                                                       {"env.example", env},
                                                       {"a.env.sample", env},
                                                       {".env-dist", env},
                                                       {".env.cfg", env},
                                                       {"a.yaml.example", yaml},
                                                       {"d.ini/a.yml.dist", yaml},
                                                       {"php.ini-development", ini},
                                                       {"a.toml.local.in", toml}};
  for (const auto& each : names) {
    const auto implied = format_of_path(each.first);
    CHECK_MESSAGE((implied && *implied == each.second), std::string(each.first));
  }
  for (const char* name : {"a.conf", "a.example", "env", "example", ""}) {
    const auto implied = format_of_path(name);
    REQUIRE_FALSE(implied);
    says(implied.error().what, "the option `format`");
  }
}

TEST_CASE("read_document() reads files and directories") {
  const scratch dir;
  dir.put("a.json.example", R"({"a": null, "b": 1})");
  dir.put("d/x/y", "1\n");
  const auto file = read_document(dir / "a.json.example", {.reading = {.prefix = "/p"}});
  REQUIRE(file);
  CHECK(shown(file->tree) == "p/b=1");
  says(joined(file->notes), "a.json.example:1:2: 'a' is null");
  const auto directory = read_document(dir / "d");
  REQUIRE(directory);
  CHECK(shown(directory->tree) == "x/y=1");
  CHECK(directory->layout == file_layout{file_format::directory});
  for (const document_options& options :
       {document_options{.dialect = "x"}, document_options{.document = 2}}) {
    const auto refusal = read_document(dir / "d", options);
    REQUIRE_FALSE(refusal);
    CHECK(refusal.error().code == confman::errc::bad_option);
  }
}

TEST_CASE("a .properties file that is not UTF-8 is read as Java reads it") {
  const file_document latin = document_of(file_format::properties, "a=gr\xfcn\n");
  CHECK(shown(latin.tree) == "a=grün");
  says(joined(latin.notes), "ISO-8859-1");
}

}  // namespace files_test::typed
