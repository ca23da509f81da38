// .env, .properties and INI: what is read, and what is refused with which advice.
#include "files/shown.hpp"

using namespace files_test;

TEST_CASE(".env: what its readers agree on") {
  CHECK(read(file_format::env,
             "# c\nexport A=1.10\n  B='two words' # c\nC='a#b $x'\nD=\"a\\n\\\"b\\\\\"\t# c\n\nE=") ==
        "A=1.10 B=two words C=a#b $x D=a\n\"b\\ E=");
  CHECK(read(file_format::env, "A='one\ntwo'\nB=http://x:1/?a=b~c,d\nD=[1]*%!\nE=5$") ==
        "A=one\ntwo B=http://x:1/?a=b~c,d D=[1]*%! E=5$");
  // Others would read on, drop a character or keep the space.
  refused(file_format::env, "PASSWORD=x #y", "1:12", "quotes around the value");
  refused(file_format::env, "A= # c", "1:4", "line of its own");
  for (const char* value : {"C:\\temp", "it's", "ab;c", "ab&", "ab|c", "ab<c", "ab\"c\""}) {
    const std::string_view text(value);
    const std::size_t at = 3 + text.find_first_of("\\';&|<\"");
    refused(file_format::env, "A=" + std::string(text), "1:" + std::to_string(at), "quotes around the value");
  }
  refused(file_format::env, "A=it's", "1:5", "double quotes");
  refused(file_format::env, "A=~/x", "1:3", "single quotes");
  refused(file_format::env, "A= b", "1:3", "remove the space");
  refused(file_format::env, "A=b ", "1:4", "remove the space");
  refused(file_format::env, "A=b c", "1:4", "quotes around the value");
  refused(file_format::env, "A =b", "1:2", "remove the space");
  refused(file_format::env, "A=pa$$word", "1:5", "single quotes");
  refused(file_format::env, "A=b#c", "1:4", "as the start of a comment");
  refused(file_format::env, "A=#c", "1:3", "as the start of a comment");
  refused(file_format::env, "\nA=$HOME/x", "2:3", "single quotes");
  refused(file_format::env, "A=\"x${B}\"", "1:5", "single quotes");
  refused(file_format::env, "A=\"C:\\data\"", "1:6", "\\\\ for one");
  refused(file_format::env, "A=\"b\" c", "1:7", "after the closing quote");
  refused(file_format::env, "A=1\nB='b", "2:3", "not closed");
  refused(file_format::env, "A: 1", "1:1", "NAME=value");
  refused(file_format::env, "ü=1", "1:1", "NAME=value");
  refused(file_format::env, "A", "1:1", "NAME=value");
  refused(file_format::env, "A=1\nA=2", "2:1", "in line 1");
}

TEST_CASE(".properties: escapes, and lines that go on") {
  CHECK(read(file_format::properties,
             "# c\n! d\na.b=1.10\na.c : x=y\nd=\\u00fc\\ud83d\\ude00\\t|\ne\\ f=a,\\\n   b\ng=") ==
        "a/b=1.10 a/c=x=y d=ü😀\t| e f=a,b g=");
  CHECK(read(file_format::properties, "p=C:\\\\data\nq=#1 ; x\n") == "p=C:\\data q=#1 ; x");
  refused(file_format::properties, "p=C:\\temp", "1:5", "write each backslash as \\\\");
  refused(file_format::properties, "p=a\\data", "1:4", "drop this backslash");
  refused(file_format::properties, "p=a\\user", "1:4", "four digits");
  refused(file_format::properties, "p=D\\\\x\\\nq=1", "1:7", "next line a part of the value");
  refused(file_format::properties, "p=a\\\n", "1:4", "is empty");
  refused(file_format::properties, "p=a\\\n  # c", "2:3", "not a comment");
  refused(file_format::properties, "p=a ", "1:4", "\\u0020");
  refused(file_format::properties, "p=\"a\"", "1:3", "quotes");
  refused(file_format::properties, "a b=1", "1:1", "name=value");
  refused(file_format::properties, "a", "1:1", "name=value");
  refused(file_format::properties, "a:b=1", "1:2", "\\:");
  refused(file_format::properties, "a..b=1", "1:1", "empty part");
  refused(file_format::properties, "a=\\ud83d", "1:3", "half of a character");
  refused(file_format::properties, "a=1\na:2", "2:1", "in line 1");
}

TEST_CASE("INI: sections, quotes and comments") {
  CHECK(read(file_format::ini,
             "a=1.10\n[s t] ; c\n; d\n# e\n  b = C:\\x;D:\\y \n  c=\" x ; y\" ; z\n[u/v]\nd='\"'\ne=") ==
        "a=1.10 s t/b=C:\\x;D:\\y s t/c= x ; y u/v/d=\" u/v/e=");
  refused(file_format::ini, "a = b ; c", "1:7", "quotes around the value");
  refused(file_format::ini, "a = #fff", "1:5", "quotes around the value");
  refused(file_format::ini, "a =\n  b==1", "2:3", "indented line");
  refused(file_format::ini, "a: b", "1:1", "name=value");
  refused(file_format::ini, "a = %(home)s/x", "1:5", "write the value itself");
  refused(file_format::ini, "a = \"x${HOME}\"", "1:7", "write the value itself");
  refused(file_format::ini, "a = 5%%", "1:6", "write a single %");
  refused(file_format::ini, "a=1\n[DEFAULT]\nb=1", "2:1", "rename the section");
  refused(file_format::ini, "[s]\nRate=1\nrate=2", "3:1", "s/Rate in line 2");
  CHECK(read(file_format::ini, "[s]\nRate=5%\n[t]\nrate=2") == "s/Rate=5% t/rate=2");
  refused(file_format::ini, "[a", "1:1", "must end with ]");
  refused(file_format::ini, "[a] b=1", "1:4", "new line");
  refused(file_format::ini, "a=\"b\" c", "1:6", "after the closing quote");
  refused(file_format::ini, "a='tis", "1:3", "not closed");
  refused(file_format::ini, "[s]\na=1\n[s]\na=2", "4:1", "in line 2");
}

TEST_CASE("text as Windows, Mac and old programs save it") {
  CHECK(read(file_format::ini, "\xef\xbb\xbf[a]\r\nb=1\r\n\r\nc=2") == "a/b=1 a/c=2");
  CHECK(read(file_format::yaml, "a: |\r\n  x\r\n  y\r\nb: 1\r\n") == "a=x\ny\n b=1");
  CHECK(read(file_format::toml, "a=1\rb=2\r") == "a=1 b=2");
  using namespace std::string_view_literals;
  CHECK(read(file_format::env,
             "\xff\xfe"
             "A\0=\0\xfc\0\n\0"sv) == "A=ü");
  CHECK(read(file_format::env, "\xfe\xff\0A\0=\0\xfc"sv) == "A=ü");
  CHECK(read(file_format::env, "A\0=\0"sv).find("\"UTF-16LE\"") != std::string::npos);
  refused(file_format::env, "A=1\r\nB=\xc3\xbc\xfc", "2:4", "0xFC isn't UTF-8");
  refused(file_format::env, "B=\xfc", "1:3", "in that encoding, this byte means \"ü\"");
  refused(file_format::env, "B=1\n\x1b[0m", "2:1", "control character 0x1B");
  refused(file_format::env, "B=\"a\0\""sv, "1:5", "control character 0x00");
  refused(file_format::env, "B=\xed\xa0\x80", "1:3", "isn't UTF-8");
  read_options options;
  options.encoding = "windows-1252";
  CHECK(read(file_format::env, "A=\xfc\x80", options) == "A=ü€");
  CHECK(read(file_format::env,
             "\xef\xbb\xbf"
             "A=ü",
             options) == "A=ü");  // the mark is right, whatever the option says
  CHECK(read(file_format::env, "A=1\nB=\x81", options) ==
        "line 2, column 3: the byte 0x81 is not a valid character in windows-1252");
  options.encoding = "CP1258";  // iconv waits for an accent behind the last letter
  CHECK(read(file_format::env, "name=Hoa", options) == "name=Hoa");
  options.encoding = "klingon";
#if defined(_WIN32)
  CHECK(read(file_format::env, "A=1", options).find("specify a code page") != std::string::npos);
#else
  CHECK(read(file_format::env, "A=1", options).find("iconv --list") != std::string::npos);
#endif
}

TEST_CASE("an encoding has the same name, and reads the same, on every system") {
  using namespace std::string_view_literals;
  const auto as = [](const char* encoding, std::string_view bytes) {
    return read(file_format::env, bytes, {.encoding = encoding});
  };
  CHECK(as("ISO-8859-15", "A=\xa4") == "A=€");
  CHECK(as("latin1", "A=\xa4") == "A=¤");
  CHECK(as("CP850", "A=\x81") == "A=ü");
  CHECK(as("KOI8-R", "A=\xd6") == "A=ж");
  CHECK(as("Shift_JIS", "A=\x95\x5c\xb1") == "A=表ｱ");
  CHECK(as("UTF-8", "A=😀") == "A=😀");
  CHECK(as("UTF-16BE", "\0A\0=\xd8\x3d\xde\x00"sv) == "A=😀");
  CHECK(as("", "\xff\xfe\0\0\x41\0\0\0=\0\0\0\0\xf6\x01\0"sv) == "A=😀");
  CHECK(as("Shift_JIS", "A=\x95").starts_with("line 1, column 3: the byte 0x95 is not a valid character"));
  CHECK(as("ASCII", "A=\xc1").starts_with("line 1, column 3: the byte 0xC1 is not a valid character"));
  CHECK(as("UTF-16BE", "\0A\0=\xd8\x3d\0x"sv)
            .starts_with("line 1, column 3: the byte 0xD8 is not a valid character"));
  CHECK(as("UTF-16BE", "\0A\0=\0"sv).starts_with("line 1, column 3: the byte 0x00 is not a valid character"));
  CHECK(from_text("A=1", file_format::env, {.encoding = "cp1"}).error().code == confman::errc::bad_option);
}
