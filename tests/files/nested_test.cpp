// JSON, YAML and TOML: what is read, and what is refused with which advice.
#include "files/shown.hpp"

using namespace files_test;

TEST_CASE("nested documents become paths, sorted, below the prefix") {
  const char* const same = "a/b/c=1 a/d=two e=true";
  CHECK(read(file_format::json, R"({"e": true, "a": {"d": "two", "b": {"c": 1}}})") == same);
  CHECK(read(file_format::yaml, "e: true\na:\n  d: two\n  b: {c: 1}\n") == same);
  CHECK(read(file_format::toml, "e = true\n[a]\nd = 'two'\nb.c = 1\n") == same);
  read_options below;
  for (const char* prefix : {"/x/y/", "/x/y"}) {
    below.prefix = prefix;
    CHECK(read(file_format::json, R"({"a/b": "1"})", below) == "x/y/a/b=1");
  }
  CHECK(read(file_format::json, "{}") == "");
  for (const file_format format : {file_format::yaml, file_format::toml}) {
    CHECK(read(format, "# nothing\n") == "");
    refused(format, "\n", "1:1", "failed export");
  }
}

TEST_CASE("numbers, dates and text stay as they were written") {
  const char* const long_number = "123456789012345678901234567890";
  CHECK(read(file_format::json, R"({"a": 1.10, "b": -0, "c": 1E+5, "d": 1e-400})") ==
        "a=1.10 b=-0 c=1E+5 d=1e-400");
  CHECK(read(file_format::json, std::string("{\"a\": ") + long_number + "}") ==
        std::string("a=") + long_number);
  CHECK(read(file_format::yaml,
             "a: 1.10\nb: +49\nc: 2024-01-02\nd: 1.2.3\ne: 0.50\nf: 8080:80\ng: '012'\nh: .5\n") ==
        "a=1.10 b=+49 c=2024-01-02 d=1.2.3 e=0.50 f=8080:80 g=012 h=.5");
  CHECK(read(file_format::toml, "a=1.10 # c\nb=1979-05-27 07:32:00.50\nc=07:32:00\nd=1_000\ne=+1e3\nf=inf") ==
        "a=1.10 b=1979-05-27 07:32:00.50 c=07:32:00 d=1000 e=+1e3 f=inf");
  refused(file_format::toml, "ü=1", "1:1", "not TOML");
  CHECK(read(file_format::toml, "a=\"\"\"\\\nü\"\"\"") == "a=ü");
  CHECK(read(file_format::toml, "\"ü\"=1.50 #ü\n'x y'= '''\na\\n\n'''\nz=\"\"\"ü\"\"\"\"\ny=2.50") ==
        "x y=a\\n\n y=2.50 z=ü\" ü=1.50");
  CHECK(
      read(file_format::yaml, "a: |\n  one\n  two\nb: >-\n  one\n  two\nc: !!str no\n'd e': \"\\u00fc\"\n") ==
      "a=one\ntwo\n b=one two c=no d e=ü");
  CHECK(read(file_format::yaml, "a: True\nb: FALSE\n") == "a=true b=false");
}

TEST_CASE("a list is one value, as JSON") {
  const char* const same = R"(a=["x",1.10,true,[],{"b":"ü","c":2}])";
  CHECK(read(file_format::json, R"({"a": ["x", 1.10, true, [], {"c": 2, "b": "\u00fc"}]})") == same);
  CHECK(read(file_format::yaml, "a:\n- x\n- 1.10\n- true\n- []\n- c: 2\n  b: ü\n") == same);
  CHECK(read(file_format::toml, "a = ['x', 1.10, true, [], {c = 2, b = 'ü'}]") == same);
  CHECK(read(file_format::toml, "[[a]]\nb = 1\n[[a]]\nb = 2\n") == R"(a=[{"b":1},{"b":2}])");
  CHECK(read(file_format::toml, "a = [2024-01-02]") == R"(a=["2024-01-02"])");
  for (const file_format format : {file_format::yaml, file_format::toml}) {
    const std::string begin = format == file_format::yaml ? "a: [1, " : "a = [1,";
    refused(format, begin + "+1]", "1:8", "write 1, or \"+1\"");
    refused(format, begin + "{b" + (format == file_format::yaml ? ": " : " =") + "+1.5}]", "1:12",
            "write 1.5,");
  }
  refused(file_format::yaml, "a: [.5]", "1:5", "write 0.5, or \".5\"");
  refused(file_format::yaml, "a: [-1.]", "1:5", "write -1, or \"-1.\"");
  refused(file_format::yaml, "a: [.inf]", "1:5", "write \".inf\"");
  refused(file_format::toml, "a = [inf]", "1:6", "write \"inf\"");
  CHECK(read(file_format::yaml, "a: [1.2.3, -x, ., +x, '+1']") == R"(a=["1.2.3","-x",".","+x","+1"])");
  CHECK(read(file_format::json, "{\"a\": [null]}") == "a=[null]");
}

TEST_CASE("JSON as people write it, and what is refused") {
  CHECK(read(file_format::json, "// c\n{\"a\": 1, /* d */ \"b\": [2,],}\n") == "a=1 b=[2]");
  refused(file_format::json, "", "1:1", "{}");
  refused(file_format::json, "```json\n{}\n```", "1:1", "remove the lines");
  refused(file_format::json, "[1]", "1:1", "names with values");
  refused(file_format::json, "{\"a\": 1e400}", "1:7", "quotes");
  refused(file_format::json, "{\"a\": null}", "1:7", "'a' has no value");
  refused(file_format::json, "{\n \"a\": 1,\n \"a\": 2}", "3:2", "in line 2");
  refused(file_format::json, "{\"a\\\"\": {\"b\": 1}, \"a\\\"\": {}}", "1:19", "already defined");
  refused(file_format::json, "{\"a\": {\"b\": 1}, \"a/b\": 2}", "1:17", "/a/b is already defined in line 1");
  refused(file_format::json, "{\"[\": [{\"a\": 1, \"a\": 2}]}", "1:17", "already defined");
  refused(file_format::json, "{\"/a\": 1}", "1:2", "`prefix`");
  refused(file_format::json, "{\"\": 1}", "1:2", "empty");
  refused(file_format::json, "{\"ü\": NaN}", "1:7", "Text goes in");
  refused(file_format::json, "{'a': 1}", "1:2", "double quotes");
  refused(file_format::json, "{\"a\": \"C:\\data\"}", "1:10", "\\\\ for a backslash");
  refused(file_format::json, "{\"a\": 1} x", "1:10", "not JSON");
  refused(file_format::json, "{\"a\\u0000\": 1}", "1:2", "NUL");
}

TEST_CASE("YAML that programs read in different ways is refused") {
  refused(file_format::yaml, "a:\n  land: no", "2:9", "write false, or \"no\"");
  for (const char* word : {"Yes", "ON", "off", "y", "N"})
    refused(file_format::yaml, std::string("a: ") + word, "1:4", "write");
  refused(file_format::yaml, "a: 012", "1:4", "\"012\"");
  for (const char* number : {"0x1F", "0o14", "1_000", "-0b1", "1_0.5"})
    refused(file_format::yaml, std::string("a: ") + number, "1:4", "plain decimal digits");
  for (const char* number : {"1:30", "22:22", "-1:30:59.5", "190:20:30"})
    refused(file_format::yaml, std::string("a: ") + number, "1:4", "base 60");
  for (const std::string name : {"no", "On", "0x1F", "1:30", "true", "~", "1.10", "+1"})
    refused(file_format::yaml, "a: 1\n" + name + ": 1", "2:1", "write \"" + name + "\"");
  CHECK(read(file_format::yaml, "'no': 1\n8080: 2\nx: 3\ny: 4\n") == "8080=2 no=1 x=3 y=4");
  refused(file_format::yaml, "a: \"x\u0085y\"", "1:6", "\\u0085 in double quotes");
  refused(file_format::yaml, "a: x\u2028b: y", "1:5", "U+2028");
  refused(file_format::yaml, "a:\nb: 1", "1:3", "write \"\"");
  refused(file_format::yaml, "a: ~", "1:4", "has no value");
  refused(file_format::yaml, "a: 1\nb: 2\na: 3", "3:1", "in line 1");
  refused(file_format::yaml, "a:\n\tb: 1", "2:1", "indent with spaces");
  refused(file_format::yaml, "a: 1\n---\na: 2", "2:1", "second document");
  refused(file_format::yaml, "s:\n  host:x\n  port:80", "2:3", "space after the colon");
  refused(file_format::yaml, "a: b: c", "1:5", "Put quotes around any value");
  refused(file_format::yaml, "a: !!binary aGk=", "1:4", "tag");
  refused(file_format::yaml, "a: @x", "1:4", "quotes");
  refused(file_format::yaml, "[a]: 1", "1:1", "a name must be text");
  refused(file_format::yaml, "a: \u00a0x", "1:4", "U+00A0");
  refused(file_format::yaml, "a:\u00a01\nb: 2", "1:3", "U+00A0");
  refused(file_format::yaml, "a: [1", "1:6", "not YAML");
  refused(file_format::yaml, ",", "1:1", "not YAML");  // endless documents to some parsers
}

TEST_CASE("YAML repeats what is marked, and merges it") {
  CHECK(read(file_format::yaml, "a: &x {b: 1, c: 2}\nd: *x\ne: {<<: *x, c: 3}\n") ==
        "a/b=1 a/c=2 d/b=1 d/c=2 e/b=1 e/c=3");
  CHECK(read(file_format::yaml, "a: &x {b: 1}\nc: &y {b: 2, d: 3}\ne:\n  <<: [*x, *y]\n") ==
        "a/b=1 c/b=2 c/d=3 e/b=1 e/d=3");
  refused(file_format::yaml, "a: *x", "1:4", "no such anchor");
  refused(file_format::yaml, "a: &x [*x]", "1:8", "is recursive");
  refused(file_format::yaml, "a: {<<: 1}", "1:9", "must be a map");
  refused(file_format::yaml, "a: {<<: {a: 1, a: 2}}", "1:16", "already defined");
  refused(file_format::yaml, "a: {<<: {a: 1}, <<: {a: 2}}", "1:17", "a second <<");
}

TEST_CASE("what TOML refuses comes with advice") {
  refused(file_format::toml, "a = yes", "1:5", "If the value is text, put it in quotes");
  refused(file_format::toml, "\n a = 0x1F", "2:6", "write 31 for the number, or \"0x1F\" for the text");
  refused(file_format::toml, "a = 12345678901234567890", "1:25", "quotes around the value");
  refused(file_format::toml, "a = 1\na = 2", "2:5", "Remove one");
  refused(file_format::toml, "a = \"C:\\data\"", "1:9", "single quotes");
  refused(file_format::toml, "a = 1\n[[[a]]]", "1:1", "a bracket");
}

TEST_CASE("limits end in a quick refusal") {
  std::string laughs = "a0: &a0 [x,x,x,x,x,x,x,x,x,x]\n", dots = "a";
  for (int i = 1; i < 30; ++i) {
    const std::string name = "a" + std::to_string(i), last = "*a" + std::to_string(i - 1);
    laughs += name + ": &" + name + " [" + last;
    for (int j = 0; j < 9; ++j) laughs += ',' + last;
    laughs += "]\n";
  }
  CHECK(read(file_format::yaml, laughs).find("max_keys") != std::string::npos);
  std::string copies = "a: &a " + std::string(1 << 20, 'x') + "\nb: [";
  for (int i = 0; i < 50; ++i) copies += "*a,";
  CHECK(read(file_format::yaml, copies + "]").find("max_bytes") != std::string::npos);
  // Other libraries take the stack for these.
  for (int i = 0; i < 200'000; ++i) dots += ".a";
  CHECK(read(file_format::toml, dots + "=1").find("deep") != std::string::npos);
  CHECK(read(file_format::toml, "[" + dots + "]").find("deep") != std::string::npos);
  const std::string open(200'000, '[');
  for (const file_format format : {file_format::json, file_format::yaml, file_format::toml})
    CHECK(read(format, (format == file_format::toml ? "a=" : "") + open).find("deep") != std::string::npos);
  CHECK(read(file_format::toml, "a = \"" + std::string(300, '.') + "\" # " + std::string(300, '.')).size() ==
        302);
  read_options few;
  few.max_keys = 3;
  few.max_bytes = 20;
  CHECK(read(file_format::json, "{\"a\":1,\"b\":2}", few) == "a=1 b=2");
  CHECK(read(file_format::json, "{\"a\":[1,2,3]}", few).find("max_keys") != std::string::npos);
  CHECK(read(file_format::yaml, "[a,b,c,d,e,f,g]", few).find("max_keys") != std::string::npos);
  CHECK(read(file_format::toml, "a=[1,2,3]", few).find("max_keys") != std::string::npos);
  CHECK(read(file_format::env, "A=1\nB=2\nC=3\nD=4", few).find("max_keys") != std::string::npos);
  CHECK(read(file_format::env, "A=12345678901234567890", few).find("max_bytes") != std::string::npos);
  CHECK(read(file_format::json, "{\"" + std::string(600, 'k') + "\":1}").find("512") != std::string::npos);
}

TEST_CASE("null alone, which jq and yq print for a wrong path, is no file without keys") {
  refused(file_format::json, "null\n", "1:1", "failed export");
  refused(file_format::yaml, "null\n", "1:1", "failed export");
  refused(file_format::yaml, "---\n~\n", "2:1", "failed export");
  CHECK(read(file_format::yaml, "---\n# nothing\n") == "");
  CHECK(read(file_format::yaml, "{}\n") == "");
}

TEST_CASE("characters that a format doesn't have are refused where they stand") {
  refused(file_format::json, R"({"a": "x\udc00"})", "1:7", "half of a character");
  refused(file_format::json, R"({"\udfff": 1})", "1:2", "half of a character");
  refused(file_format::json, R"({"a": ["\udc00"]})", "1:8", "half of a character");
  CHECK(read(file_format::json, R"({"a": "\ud83d\ude00"})") == "a=\U0001F600");
  refused(file_format::yaml, "a: 1\nb: ü\nc: it\xC2\x92s\n", "3:6", "U+0092");
  refused(file_format::yaml, "a: '" + std::string(40000, 'x') + "'\nb: \xEF\xBF\xBF\n", "2:4", "U+FFFF");
}
