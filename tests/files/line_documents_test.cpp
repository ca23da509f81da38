// These tests read .env, .properties, INI and gflags as documents, and export them again.
#include "files/line_documents.hpp"

namespace files_test::lines {
namespace {

constexpr file_format env = file_format::env, properties = file_format::properties, ini = file_format::ini,
                      gflags = file_format::gflags;

TEST_CASE(".env document: ordinary lines") {
  CHECK(keys(env, "A=1 \nB=2 # why\nexport C = two words\nD=a#b\nE= # none\nF=#fff\nG: yaml\nH=\"x\"#c") ==
        "A=1 B=2 C=two words D=a#b E= F=#fff G=yaml H=x");
  CHECK(keys(env, "A=C:\\temp;it's\nB=\"C:\\data\"\nC='it\\'s'\nD='C:\\'\nE=\"one\ntwo\"") ==
        "A=C:\\temp;it's B=C:\\data C=it's D=C:\\ E=one\ntwo");
  CHECK(again(env, "Log:Level=1\n2FA=on\n'a b'=2\nx/y=3\n") == "2FA=on\nLog:Level=1\n'a b'=2\nx/y=3\n");
  CHECK(keys(env, "A=1\nA=2") == "A=2");
  says(notes(env, "A=1\nA=2"), "x:2:1: 'A' is already defined in line 1");
  CHECK(keys(env, "A\nB=1") == "B=1");
  CHECK(again(env, "A\nB=1") == "A\nB=1\n");
}

TEST_CASE(".env document: references keep their meaning and their order") {
  const std::string text = "Z=1\nB=${Z}/x\nA=\"$B and ${LATER}\"\nLATER=2\n";
  CHECK(keys(env, text) == "A=$B and ${LATER} B=${Z}/x LATER=2 Z=1");
  CHECK(again(env, text) == text);
  for (const char* line : {"A='$B'\n", "A=\"\\$B\"\n", "A=~/x\n", "A='a\\\\b'\n", "A=\"$B \\`c\\`\"\n"})
    CHECK(again(env, line) == line);
  CHECK(again(env, "A=\"\\$5 for $B\"") == "A=\"$$5 for $B\"\n");
  says(keys(env, "P=/a\nP=$P:/b"), "x:2:1: 'P' is defined again after a reference");

  file_document read = document(env, text);
  says(joined(losses_of_text(read.tree, read.layout, env)), "'/B' has references");
  put(read, "/NEW", "pa$$word");
  put(read, "/B", "a; b");
  erase(read, "/LATER");
  CHECK(exported(read, env) == "NEW='pa$$word'\nZ=1\nB='a; b'\nA=\"$B and ${LATER}\"\n");
  put(read, "/a/b", "1");
  says(exported(read, env), "export the key's parent directory");
}

TEST_CASE(".env document: one run lists all problems, and the dialect docker keeps quotes") {
  const std::string problems = keys(env, "A=\"b\" c\nnot a line\nB='open\nC=1");
  for (const char* part : {"x:1:7: ", "x:2:1: ", "x:3:3: ", "option `dialect` to docker"})
    says(problems, part);
  CHECK(keys(env, "A=\"b\" c # d \nB='open", "docker") == "A=\"b\" c # d  B='open");
  CHECK(again(env, "A=\"b\" $c\nB\n", "docker") == "A=\"b\" $c\nB\n");
  says(keys(env, "A=1", "bash"), "set it to compose or docker");
}

TEST_CASE(".env document: an export adds only the quotes that some program needs") {
  const std::string text = "KEY=base64:eA==\nNAME=Müller\nURL=http://x/?a=1%20b\n";
  CHECK(again(env, text) == text);
  CHECK(notes(env, text) == "");
  says(notes(env, "OPTS=-a -b"), "x:1:6: an export puts quotes around this value");
  says(notes(env, "export A=1"), "run `set -a` first");
  says(keys(env, "A\nB=${A}\nA="), "x:3:1: 'A' is defined again after a reference");
}

TEST_CASE("to_text() loses the values that the file's dialect reads differently") {
  const auto losses = [](file_format format, std::string_view text, const std::string& dialect) {
    const file_document read = document(format, text, dialect);
    return joined(losses_of_text(read.tree, read.layout, format));
  };
  CHECK(losses(env, "A=a b\nB=1", "docker") ==
        "'/A' is written in a way that the dialect docker reads differently\n");
  says(losses(ini, "[s]\ndir=C:\\\\new", "mysql"), "the dialect mysql reads differently");
  CHECK(losses(ini, "[s]\ndir=/new", "mysql") == "");
}

TEST_CASE(".properties document: Java's rules") {
  CHECK(keys(properties, "a b c\nd\ne = \"q\" \nf=C:\\data\ng=1 # x\nh\\\n  i\\\n =\\\n 2\\\n\nj=3\\") ==
        "a=b c d= e=\"q\"  f=C:data g=1 # x hi=2 j=3");
  says(notes(properties, "a=1 "), "x:1:4: the value ends with a space");
  CHECK(keys(properties, "a=1\na=2") == "a=2");
  CHECK(keys(properties, "a=gr\xfcn") == "a=grün");
  const std::string problems = keys(properties, "a=\\user\nb=\\ud83d\n");
  says(problems, "x:1:3: \\u must be followed");
  says(problems, "x:2:3: this is half of a character");
}

TEST_CASE(".properties document: names come back") {
  const std::string text = ".level=INFO\na..b=1\na.b=2\na.b.c=3\na.b[0]=4\nbare\nurl./x/=5\nx/y.z=6\n";
  CHECK(keys(properties, text) == "%/level=INFO a/%/b=1 a/b=2 a/b/c=3 a/b[0]=4 bare= url/%2Fx%2F=5 x/y/z=6");
  CHECK(again(properties, text) == text);
  says(keys(properties, "a.b=1\na/b=2"), "would have the same key");
  file_document read = document(properties, "bare\n.a=1");
  put(read, "/bare", "1");
  put(read, "/%/b", "2");
  put(read, "/c.d", "3");
  CHECK(exported(read, properties) == ".a=1\n.b=2\nbare=1\nc\\u002Ed=3\n");
  put(read, "/c/d", "4");
  says(exported(read, properties), "the same name as");
}

TEST_CASE("INI document: ordinary files need no dialect") {
  CHECK(
      keys(ini, "top=1\n[s] ; c\na = 1 ; why\nb: 2\nbare # c\nc = #fff #000\nd = 'x ; y' # z\ne = ; none") ==
      "s/a=1 s/b=2 s/bare= s/c=#fff #000 s/d=x ; y s/e= top=1");
  CHECK(keys(ini, "[s]\ndeps =\n  a==1 ; b\n  # c\n\n  B=2\n\nnext = x\n   y") ==
        "s/deps=\na==1 ; b\n\nB=2 s/next=x\ny");
  CHECK(keys(ini, "[s]\na=1\na=2\n[t]\nb=1\n[s]\nc=3") == R"(s/a=["1","2"] s/c=3 t/b=1)");
  CHECK(keys(ini, "[DEFAULT]\na=%(b)s 5%%\n[s]\nA=1\na=2") == "DEFAULT/a=%(b)s 5%% s/A=1 s/a=2");
  for (const char* text :
       {"[mysqld]\nport=3306\nskip-name-resolve\n", "[empty]\n\n[s]\na=\"On\"\nb='x'\nc=x;y\nd=\"a\" \"b\"\n",
        "[/srv/]\na/b=1\n\n[a.b]\nc d=1\n\n[remote \"o\"]\nurl=x\n", "[ req ]\nx:y=1\n", "[]\n=1\n",
        "[a[0]]\n", "[s]\nx[]=\"a\"\nx[]=b\nx[]\n", "[s]\na=\n    b\n\n    c\n",
        "[z]\nb=1\n!include /x\n!include /y\n\n[a]\nc=1\n\n[z]\na=2\n"})
    CHECK(again(ini, text) == text);
}

TEST_CASE("INI document: where dialects differ, the message names those that work") {
  const std::string indented = "[s]\na=1\n  b=2\n";
  says(keys(ini, indented), "x:3:1: some programs");
  CHECK(keys(ini, indented, "python") == "s/a=1\nb=2");
  for (const char* dialect : {"mysql", "php", "git", "systemd"})
    CHECK(keys(ini, indented, dialect) == "s/a=1 s/b=2");
  const std::string problems = keys(ini, "[s] a=1\nb=x \\\ny\nc=\"one\ntwo\"\n[t");
  for (const char* part : {"x:1:4: ", "`dialect` to git", "x:2:1: ", "`dialect` to systemd",
                           "x:4:1: ", "`dialect` to php", "x:6:1: "})
    says(problems, part);
}

TEST_CASE("INI document: comments and indented headings are read as in release 0.2.0") {
  for (const auto& [text, expected] :
       {std::pair("a=\"x\" #12", "a=x"), std::pair("a=\n  [*]\n  b=2", "*/b=2 a="),
        std::pair("[s]\na=1\n\t[s.1] ; c\n\tb=2", "s.1/b=2 s/a=1")}) {
    CHECK(files_test::read(ini, text) == expected);
    CHECK(keys(ini, text) == expected);
  }
  says(notes(ini, "a=\n  [t]"), "x:2:1: this indented line begins a section");
  says(keys(ini, "a=\n  [1, 2]"), "set the option `dialect` to python");
  CHECK(keys(ini, "a=\n  [1,\n  2]") == "a=\n[1,\n2]");
  says(notes(ini, "password=\n port=1"), "x:2:1: this indented line continues the value above");
  CHECK(keys(ini, "name = O'Brien ; the user's name") == "name=O'Brien");
}

TEST_CASE("INI document: repeated sections that describe different objects stay apart") {
  const std::string peers = "[Peer]\nHost=a\nKey=1\n\n[Peer]\nKey=2\n";
  says(keys(ini, peers), "x:6:1: 'Key' is also defined in an earlier section");
  CHECK(keys(ini, peers, "python") == "Peer/Host=a Peer/Key=2");
  CHECK(keys(ini, peers, "git") == R"(Peer/Host=a Peer/Key=["1","2"])");
  CHECK(keys(ini, peers, "systemd") == "Peer/Host=a Peer/Key=1 Peer~2/Key=2");
  CHECK(keys(ini, "[Service]\nA=1\n[Service]\nB=2", "systemd") == "Service/A=1 Service/B=2");
  std::string many = peers;
  for (int i = 3; i < 12; ++i) many += "\n[Peer]\nKey=" + std::to_string(i) + '\n';
  CHECK(again(ini, many, "systemd") == many);

  file_document read = document(ini, peers, "systemd");
  put(read, "/Peer~3/Key", "3");
  CHECK(exported(read, ini) == peers + "\n[Peer]\nKey=3\n");
  erase(read, "/Peer~2/Key");
  says(exported(read, ini), "[Peer~3]\nKey=3\n'/Peer~3/Key' is in a section that is written with its number");
}

TEST_CASE("INI document: the dialects") {
  CHECK(keys(ini, "[s]\na = \"x\" ; y\nb=1\nb=2\nc:d=e", "python") == "s/a=\"x\" ; y s/b=2 s/c=d=e");
  CHECK(keys(ini, "[s]\na=x#c\nb=\"p#\\tq\"\nc=1\nc=2\nreplicate_do_db=a\nreplicate_do_db=b\nd=x ;y",
             "mysql") == "s/a=x s/b=p#\tq s/c=2 s/d=x ;y s/replicate_do_db=[\"a\",\"b\"]");
  CHECK(keys(ini, "a=E_ALL & ~E_NOTICE;c\nb=\"x\n\\\"y\\\"\"\nc=\"C:\\d\\\"\nextension=a\nextension=b",
             "php") == "a=E_ALL & ~E_NOTICE b=x\n\"y\" c=C:\\d\\ extension=[\"a\",\"b\"]");
  CHECK(keys(ini, "[a \"b]\"] bare\n\tc = x\" ;\\\"\"y \\\nz ; c", "git") ==
        "a \"b]\"/bare=true a \"b]\"/c=x ;\"y z");
  CHECK(keys(ini, "[S]\nE=a ; b\\\n# c\nd\nV=\"A=1\"\nV=", "systemd") == R"(S/E=a ; b d S/V=["\"A=1\"",""])");
  CHECK(again(ini, "a=E_ALL & ~1\nb=\"On\"\nc=On\n", "php") == "a=E_ALL & ~1\nb=\"On\"\nc=On\n");

  CHECK(again(ini, "a=B\"x\ny\"\n", "php") == "a=B\"x\ny\"\n");

  const document_options named{.reading = {.name = "conf/my.cnf"}};
  const confman::result<file_document> read = parse_document("[s]\na=x#c", ini, named);
  REQUIRE(read);
  CHECK(read->layout.dialect == "mysql");
}

TEST_CASE("INI document: an export follows changes of the keys") {
  file_document read = document(ini, "[/srv]\nbare\nq=\"x\"\nr=1\nr=2\ngone=1\n[empty]\n[still empty]\n");
  const std::string losses = joined(losses_of_text(read.tree, read.layout, ini));
  for (const char* part : {"bare' had no value", "q' had quotes", "r' was repeated", "/empty' is an empty"})
    says(losses, part);
  put(read, "/%2Fsrv/bare", "1");
  put(read, "/%2Fsrv/new", "a\nb");
  put(read, "/%2Fsrv/r", "[\"3\", 4, \"5\"]");
  put(read, "/empty/k", " x");
  erase(read, "/%2Fsrv/gone");
  CHECK(exported(read, ini) ==
        "[/srv]\nbare=1\nq=\"x\"\nr=3\nr=4\nr=5\nnew=a\n    b\n\n[empty]\nk=\" x\"\n\n[still empty]\n"
        "'/empty/k' needs quotes, which Python's configparser keeps in the value\n");
  put(read, "/a=b", "1");
  says(exported(read, ini), "can't hold the key '/a=b'");

  read = document(ini, "[s]\na=1", "php");
  put(read, "/s/a", "x;y");
  put(read, "/s/b", "${HOME}");
  CHECK(exported(read, ini) == "[s]\na=\"x;y\"\nb='${HOME}'\n");
}

TEST_CASE("INI document: an export keeps the order of the lines, or the import says that it cannot") {
  const std::string timer = "[Timer]\nOnCalendar=\nOnBootSec=5min\n", subject = "[dn]\nC=US\nO=Acme\nCN=x\n";
  CHECK(again(ini, timer, "systemd") == timer);
  CHECK(again(ini, subject) == subject);
  says(notes(ini, "[s]\na=1\nb=2\na=3\n"), "x:4:1: an export writes a repeated name's values together");
  CHECK(notes(ini, "[s]\na=1\na=2\na=3\n").find("together") == std::string::npos);
}

TEST_CASE("INI document: new keys and a second import keep each section whole and in sequence") {
  file_document read = document(ini, "[R]\nG=1\n[R]\nG=2\n[R]\nG=3\n", "systemd");
  erase(read, "/R~2/G");
  put(read, "/R~2/D", "2");
  put(read, "/R/A", "1");
  CHECK(exported(read, ini) == "[R]\nG=1\nA=1\n\n[R]\nD=2\n\n[R]\nG=3\n");

  read = document(ini, "[a]\nx=1\ny=2\n[b]\nz=3\nw=4\n");
  for (auto& entry : read.layout.entries)
    if (entry.path == "b/z") entry.order = 2;  // An import of only this key gives it that order.
  CHECK(exported(read, ini) == "[a]\nx=1\ny=2\n\n[b]\nz=3\nw=4\n");
}

TEST_CASE("INI document: lists and quotes that the file's program needs") {
  CHECK(keys(ini, "[d]\nignore-database=a\nignore-database=b", "mysql") == R"(d/ignore-database=["a","b"])");
  says(notes(ini, "[PHP]\na=1"), "x:1:1: this looks like a file of PHP");
  file_document read = document(ini, "[Service]\nEnvironment=A=1\n", "systemd");
  put(read, "/Service/Environment", R"(["A=1","B=2"])");
  says(exported(read, ini), "is written as one JSON value");
}

TEST_CASE("line formats: the spaces in an INI heading are no part of a name in another format") {
  file_document read = document(ini, "[ s ]\na=1");
  put(read, "/s/b ", "2");
  CHECK(exported(read, properties) == "s.a=1\ns.b\\ =2\n");
}

TEST_CASE("line formats list what they lose of another format's layout") {
  file_document read;
  read.tree.entries = {{"/mask", "255"}, {"/version", "1.10"}};
  read.layout.format = file_format::yaml;
  read.layout.entries = {{"mask", spelling::hexadecimal},
                         {"none", spelling::null},
                         {"resources", spelling::empty_map},
                         {"version", spelling::text}};
  CHECK(exported(read, ini).starts_with("mask=255\nversion=1.10\n\n[resources]\n"));
  CHECK(exported(read, env).starts_with("mask=255\nnone\nversion=1.10\n"));
  for (const file_format format : {properties, gflags})
    for (const char* part : {"'/mask' is written as a decimal", "'/none' is left", "'/resources' is left"})
      says(exported(read, format), part);
}

TEST_CASE("gflags: flags, negations and programs") {
  CHECK(keys(gflags, "# c\n--port=80\n -dir=a=b\n--on\n--nodebug\n--notify\n--no_cache\n--e=\n--port=81") ==
        "debug=false dir=a=b e= no_cache=true notify=true on=true port=81");
  says(notes(gflags, "--nodebug"), "read as '--debug=false': if it means '--nodebug=true'");
  CHECK(keys(gflags, "--tify\n--notify\n--nomad=false\n--nomad") == "nomad=true tify=false");
  CHECK(keys(gflags, "--a=\"x\" # y ") == "a=\"x\" # y ");
  says(notes(gflags, "--on "), "although gflags ignores it");
  says(notes(gflags, "--port=80 --host=x"), "write one flag per line");
  CHECK(keys(gflags, "--flagfile=a\n--flagfile=b") == "flagfile=a,b");
  for (const char* text : {"--nodebug\n--notify\n--on\n--port=80\n", "--z=1\n--flagfile=base\n--a=2\n",
                           "--v=0\n\nserver*\n--v=1\n\n/bin/a b\n--v=2\n"})
    CHECK(again(gflags, text) == text);
  const std::string problems = keys(gflags, "--port 80\nport=80\n");
  says(problems, "x:1:1: gflags would ignore this line");
  says(problems, "x:2:1: gflags would read this line as the name of a program");

  file_document read = document(gflags, "--on\n--nodebug\nserver\n--v=1");
  put(read, "/on", "false");
  put(read, "/debug", "2");
  put(read, "/new", "x y");
  put(read, "/server/w", "3");
  CHECK(exported(read, gflags) == "--noon\n--debug=2\n--new=x y\n\nserver\n--v=1\n--w=3\n");
  put(read, "/other/v", "1");
  says(exported(read, gflags), "export the key's parent directory");
}

TEST_CASE("gflags: from_text() and to_text()") {
  CHECK(files_test::read(gflags, "--port=80\n--on") == "on=true port=80");
  refused(gflags, "--a=1\n--a=2", "2:1", "in line 1");
  CHECK(written({{{"/a", "x y"}, {"/nodebug", "true"}}}, gflags) == "--a=x y\n--nodebug=true\n");
  says(written({{{"/a/b", "1"}}}, gflags), "parent directory");
  says(written({{{"/a", "1\n2"}}}, gflags), "several lines");
}

TEST_CASE("line formats note a no-break space beside the =") {
  for (const file_format format : {env, properties, ini, gflags}) {
    const std::string dashes = format == gflags ? "--" : "";
    says(notes(format, dashes + "a\u00a0=1"), "found an invisible character, U+00A0");
    says(notes(format, dashes + "a=\u00a01"), "found an invisible character, U+00A0");
  }
}

TEST_CASE("a flag file is not read as another format") {
  for (const file_format format : {env, properties, ini})
    says(keys(format, "# flags\n--port=80\n"), "x:2:1: this line looks like a command-line flag");
  CHECK(keys(env, "--a=1", "compose") == "--a=1");
  CHECK(keys(properties, "--a=1", "java") == "--a=1");
  CHECK(keys(ini, "--a=1", "python") == "--a=1");
}

TEST_CASE("a .env layout without fingerprints lets references expand, but no commands") {
  const file_layout old =
      *layout_from_text(R"({"version":1,"format":"env","entries":[{"path":"A","as":"reference"}]})");
  const auto line_of = [&](const std::string& value) {
    return export_document({{{"/A", value}}}, old, file_format::env)->text;
  };
  for (const std::string value : {"$B/c", "${B} (prod)", "${B:-c}"})
    CHECK(line_of(value) == "A=\"" + value + "\"\n");
  for (const std::string value : {"$(b)", "`b`", "${B@P}", "$[B]", "${C:B}", "${!B}", "${B:-$(c)}"})
    CHECK(line_of(value) == "A='" + value + "'\n");
}

TEST_CASE("line formats count repeated names and sections against max_keys") {
  const document_options options{.reading = {.max_keys = 3}};
  for (const char* text : {"a=1\na=1\na=1\na=1", "[a]\n[b]\n[c]\n[d]"}) {
    const confman::result<file_document> read = parse_document(text, ini, options);
    REQUIRE_FALSE(read);
    CHECK(read.error().code == std::errc::value_too_large);
  }
  const confman::failure references = parse_document("A=$B$C$D$E", env, options).error();
  CHECK(references.code == std::errc::value_too_large);
  says(references.what, "more than 3 keys");
}

TEST_CASE("line formats: an export is refused if the whole file would not be read back") {
  const confman::failure fenced = export_document({{{"/```", "1"}}}, {}, properties).error();
  CHECK(fenced.code == std::errc::not_supported);
  says(fenced.what, "choose another one. The file would not be readable");
  // In this stored layout, the list of programs is a comment.
  const file_layout stored =
      *layout_from_text(R"({"version":1,"format":"gflags","entries":[{"path":"#x/v","as":"bare"}]})");
  const confman::failure moved = export_document({{{"/#x/v", "1"}}}, stored, gflags).error();
  CHECK(moved.code == std::errc::not_supported);
  says(moved.what, "'/#x/v': it would be read back as a different key");
}

}  // namespace
}  // namespace files_test::lines
