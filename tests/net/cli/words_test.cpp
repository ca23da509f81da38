// What the command line reads and writes, without I/O.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "completion.hpp"
#include "confman/api/client/options.hpp"
#include "confman/detail/watch/watch_events.hpp"
#include "exit_code.hpp"
#include "files/dump.hpp"
#include "keys/plan.hpp"
#include "keys/txn_text.hpp"
#include "system/command_text.hpp"
#include "text/amounts.hpp"
#include "text/json.hpp"
#include "text/text.hpp"
#include "text/views.hpp"
#include "text/wording.hpp"
#include "usage.hpp"

namespace confman::cli {
namespace {

using namespace std::chrono_literals;
using words = std::vector<std::string>;

invocation parsed(const words& line, const char* address = nullptr) {
  return parse_arguments(line, [&](const char* name) {
    return name == std::string_view("CONFMAN_ADDRESS") ? address : nullptr;
  });
}

std::string refusal_of(const words& line) {
  try {
    (void)parsed(line).addresses();
  } catch (const command_error& error) {
    return error.code() == exit_code::usage ? error.what() : "another exit code";
  }
  return "accepted";
}

void check_has(const std::string& text, const std::string& part) {
  CHECK_MESSAGE(text.find(part) != std::string::npos, text, " lacks ", part);
}

std::string all_bytes() {
  std::string all;
  for (int byte = 0; byte < 256; ++byte) all += static_cast<char>(byte);
  return all;
}

TEST_CASE("cli: nothing that acts on a terminal is printed") {
  CHECK(printable("a\x1b[2J\r\x7f\n\té") == "a\\x1b[2J\\x0d\\x7f\n\té");
  CHECK(printable("\xc2\x9b|\x9b|\xc0\x9b|\xed\xa0\x80|\xe2\x82") ==
        "\\xc2\\x9b|\\x9b|\\xc0\\x9b|\\xed\\xa0\\x80|\\xe2\\x82");
  CHECK(word("/a/b") == "/a/b");
  CHECK(word("a b") == "\"a b\"");
  CHECK(phrase("a b") == "a b");
  CHECK(phrase("a\n\"\\") == R"("a\n\"\\")");
  CHECK(phrase("") == "\"\"");
  CHECK(excerpt(std::string(47, 'a') + "é" + std::string(2000, 'b')) ==
        std::string(47, 'a') + "é... (2.0 KiB)");
  CHECK(json_line().bytes("a", "\x7f\xc2\x9b\"é").bytes("b", "\xff").finish() ==
        "{\"a\":\"\\u007f\\u009b\\\"é\",\"b_base64\":\"/w==\"}\n");
}

TEST_CASE("cli: columns are aligned by characters, and no cell is empty") {
  CHECK(aligned({{"KEY", "SIZE", "BY"}, {"/größe", "", "ann"}}) == "KEY     SIZE  BY\n/größe  -     ann\n");
}

TEST_CASE("cli: words become a line that a program of Windows splits into the same words") {
  CHECK(
      program_line({R"(C:\a b\x.exe)", "plain", "", "a b", R"(c:\d\)", R"(c d\)", R"(say "hi")", R"(\")"}) ==
      R"line("C:\a b\x.exe" plain "" "a b" c:\d\ "c d\\" "say \"hi\"" "\\\"")line");
  CHECK(batch_line({"x.bat", "plain", "a&b", "a=b"}).value() ==
        R"(cmd.exe /d /v:off /s /c ""x.bat" plain "a&b" "a=b"")");
  for (const char* unsafe : {"%PATH%", "\"&calc", "a\nb"}) CHECK_FALSE(batch_line({"x.bat", unsafe}));
}

TEST_CASE("cli: amounts in words") {
  CHECK(counted(1, "entry", "entries") == "1 entry");
  CHECK(counted(12'045, "key") == "12,045 keys");
  CHECK(counted(1'234'567, "key") == "1.2 million keys");
  CHECK(size_in_words(1023) == "1023 B");
  CHECK(size_in_words((1 << 20) - 1) == "1.0 MiB");
  CHECK(time_in_words(1500ms) == "1.5 s");
  CHECK(time_in_words(200s) == "3 min");
  CHECK(utc_time(1'000'000'000'000'000) == "2001-09-09T01:46:40Z");
  CHECK(utc_time(-1'000'000) == "1969-12-31T23:59:59Z");
  CHECK(utc_time(INT64_MAX).empty());
  CHECK(parse_time("1m30s").value().count() == 90'000);
  CHECK(parse_time("0.5 s").value().count() == 500);
  CHECK(parse_time("2min").value().count() == 120'000);
  CHECK(parse_time("0.30000000000000004s").value().count() == 300);
  for (const char* text : {"1.500s", "1.4995s", ".5s1.s", "500ms1s", "01.5s", "1500.4ms"})
    CHECK_MESSAGE(parse_time(text) == 1500ms, text);
  for (const char* day : {"1d", "24 hours", "P1D", "24:00:00"}) CHECK(parse_time(day) == 24h);
  for (const char* wrong : {"", "5", "-1s", "s", "nans", "infs", "5M", "1sx", "99999h", "53w"})
    CHECK(!parse_time(wrong));
  for (const char* wrong : {"", "-1", "1.0", "1 ", "18446744073709551616"}) CHECK(!parse_number(wrong));
  CHECK(progress_line("backup", 1024, 2048, true, 80) ==
        "backup [############            ]  50%  1.0 KiB of 2.0 KiB");
  CHECK(progress_line("backup", 1, 2, true, 20).size() == 19);
}

TEST_CASE("cli: exit codes tell what a script may do next") {
  const auto code = [](errc e) { return static_cast<int>(exit_code_of(e)); };
  CHECK(exit_code_of({}) == exit_code::done);
  for (const errc e : {errc::compare_failed, errc::lock_taken, errc::compacted}) CHECK(code(e) == 1);
  for (const errc e : {errc::key_empty, errc::key_not_a_path, errc::key_too_long}) CHECK(code(e) == 2);
  for (const errc e : {errc::bad_frame, errc::wrong_cluster}) CHECK(code(e) == 2);
  for (const errc e : {errc::no_leader, errc::unreachable, errc::busy, errc::timed_out}) CHECK(code(e) == 3);
  CHECK(code(errc::outcome_unknown) == 4);
  for (const errc e : {errc::not_allowed, errc::bad_certificate, errc::tls_mismatch}) CHECK(code(e) == 5);
  CHECK(exit_code_of(std::make_error_code(std::errc::no_space_on_device)) == exit_code::not_done);
}

TEST_CASE("cli: flags stand anywhere, and win over variables") {
  CHECK(parsed({"ls"}).addresses() == words{"127.0.0.1:7401"});
  CHECK(parsed({"ls"}, "1=a:1, 2=[::1]:2").addresses() == words{"a:1", "[::1]:2"});
  CHECK(parsed({"-a", "b:2", "ls"}, "a:1").addresses() == words{"b:2"});
  CHECK(parsed({"--cluster", "get", "ls"}).command->name == "ls");
  CHECK(parsed({"put", "--comment=", "/a", "[1,2]"}).arguments == words{"/a", "[1,2]"});
  CHECK(parsed({"erase", "-ym", "ls", "/a/"}).text("comment") == "ls");
  CHECK(parsed({"lock", "/l", "--", "ls", "--json", "--"}).arguments == words{"/l", "ls", "--json", "--"});
  CHECK(parsed({"members", "--json", "add", "4", "a:1"}).command->name == "members add");
  CHECK(parsed({"members", "list"}).command->name == "members");
  CHECK(parsed({"help", "put"}).has("help"));
}

TEST_CASE("cli: variables are read as the programs read them") {
  CHECK(parsed({"ls"}, "db-1.eu,\n2=[::1]\t10.0.0.3:1\r\n").addresses() ==
        words{"db-1.eu:7401", "[::1]:7401", "10.0.0.3:1"});
  const invocation padded = parse_arguments({"ls"}, [](const char* name) {
    return name == std::string_view("CONFMAN_CLUSTER") ? " shop\r" : "\n";
  });
  CHECK(padded.text("cluster") == "shop");
  CHECK(!padded.has("timeout"));
}

TEST_CASE("cli: a mistake gets a sentence that says what to type") {
  check_has(refusal_of({"delete", "/a"}), "Did you mean `erase`?");
  check_has(refusal_of({"GET", "/a"}), "Did you mean `get`?");
  check_has(refusal_of({"members", "promte", "4"}), "Did you mean `members promote`?");
  check_has(refusal_of({"frobnicate"}), "confman --help");
  check_has(refusal_of({"ls", "--endpoints=a:1"}), "Did you mean --address?");
  check_has(refusal_of({"--endpoints", "a:1", "ls"}), "Did you mean --address?");
  check_has(refusal_of({"--json", "frobnicate"}), "no command `frobnicate`");
  check_has(refusal_of({"ls", "-json"}), "Did you mean --json?");
  CHECK(refusal_of({"put", "/a", "1", "--for", "5s"}).find("--force") == std::string::npos);
  check_has(refusal_of({"import", "base.yaml", "prod.yaml", "/billing/"}), "merge them first");
  check_has(refusal_of({"put", "/a", "-x"}), "put `--` before it");
  check_has(refusal_of({"put", "/a", "two", "words"}), "quote arguments");
  check_has(refusal_of({"rollback", "/a"}), "REVISION is missing");
  check_has(refusal_of({"get", "/a", "--revision"}), "--revision needs a value");
  check_has(refusal_of({"erase", "/a/", "--yes=no"}), "--yes takes no value");
  for (const char* address : {"7401", "[host]", "host:", ":1", "host:70000", "::1:7401"})
    check_has(refusal_of({"ls", "-a", address}), "HOST:PORT");
}

TEST_CASE("cli: every list of commands has the heading Commands") {
  check_has(help_text(nullptr), "\nCommands:\n");
  for (const command_usage& command : all_commands())
    CHECK((help_text(&command).find("\nCommands:\n") != std::string::npos) ==
          !commands_below(command.name).empty());
}

TEST_CASE("cli: every command has help, and its examples are accepted") {
  for (const command_usage& command : all_commands()) {
    check_has(help_text(&command), "Examples:\n  confman ");
    for (const std::string_view example : split(command.examples, '\n')) {
      words line;
      for (const std::string_view w : split(example.substr(0, example.find_first_of("|<>$")), ' '))
        if (!w.ends_with('\'') && (line.empty() || line.back()[0] != '\'' || w[0] == '-'))
          line.emplace_back(w);
      CHECK_MESSAGE(refusal_of(line) == "accepted", example);
    }
  }
}

TEST_CASE("cli: completion") {
  words flags;
  const completion_sources sources{
      [&](const words& given, const std::string&) {
        flags = given;
        return words{"/a", "/b/", "/c\x1b", "/d\n"};
      },
      [](const words&) -> words { throw command_error(exit_code::not_done, "nobody"); }};
  CHECK(complete({"l"}, sources).words == words{"ls", "lock", "leases", "leader"});
  CHECK(complete({"ls", "--l"}, sources).words == words{"--long"});
  CHECK(complete({"-a", "h:1", "put", "-m", "why", "--ca=x", ""}, sources).words == words{"/a", "/b/"});
  CHECK(flags == words{"-a", "h:1", "--ca=x"});
  CHECK(complete({"import", "f", ""}, sources).words == words{"/b/"});
  CHECK(complete({"put", "/a", ""}, sources).words.empty());
  CHECK(complete({"put", "--file", ""}, sources).files);
  CHECK(complete({"members", "remove", ""}, sources).words.empty());
}

TEST_CASE("cli: a resume point has a revision, and may have a timeline") {
  for (const char* text : {"0", "1200", "1200@00c0ffee00c0ffee", "7@ffffffffffffffff"})
    CHECK(resume_text(parse_resume_point(text).value()) == text);
  for (const char* text :
       {"", "@00c0ffee00c0ffee", "1@", "1@c0ffee", "1@00c0ffee00c0ffeg", "1@-0c0ffee00c0ffee"})
    CHECK_FALSE(parse_resume_point(text));
}

TEST_CASE("cli: a shell expands nothing in a command that confman suggests") {
  CHECK(shell_word("/locks/a-1") == "/locks/a-1");
  CHECK(shell_word("") == "''");
  CHECK(shell_word("/a $(b)'c") == "'/a $(b)'\\''c'");
}

TEST_CASE("cli: leases lists each queue in the order of arrival") {
  const auto leased = [](const char* key, std::uint64_t lease, std::uint64_t created, bool revoked = false) {
    return leased_key{{.key = key, .value = "v", .created = created}, lease, 100 + created, 10s, revoked};
  };
  // The last key looks like a place, but names another lease than its owner.
  const std::vector<leased_key> keys = in_queue_order(
      {leased("/l", 3, 9), leased("/l/0000000000000001.1", 1, 8), leased("/l/0000000000000002.1", 2, 5, true),
       leased("/l/0000000000000001/0000000000000001.2", 1, 6), leased("/m/0000000000000001.3", 3, 7)});
  CHECK(leases_text(keys) ==
        "KEY                    KIND       FENCE  LEASE             TTL  STATE    SINCE  VALUE\n"
        "/l                     ephemeral  -      0000000000000003  10s  live     -      v\n"
        "/l                     holder     105    0000000000000002  10s  revoked  -      v\n"
        "/l                     waiter     108    0000000000000001  10s  live     -      v\n"
        "/l/0000000000000001    holder     106    0000000000000001  10s  live     -      v\n"
        "/m/0000000000000001.3  ephemeral  -      0000000000000003  10s  live     -      v\n");
  check_has(
      leases_json(keys),
      R"({"key":"/l","kind":"holder","fence":105,"lease":"0000000000000002","ttl_ms":10000,"revoked":true)");
}

TEST_CASE("cli: the text of a transaction") {
  const auto text = parse_txn(
      "\xef\xbb\xbf# why\r\nexpect /a revision 7 # seen\r\n\texpect /b absent\n\n"
      "put /a #fff\nput '/b c' C:\\temp\nerase-below /d/\n"
      "otherwise\nexpect /a value \"\"\nexpect /b present\nerase /a",
      "f");
  REQUIRE_MESSAGE(text, text.error().what);
  transaction first, second;
  second.expect_value("/a", "").expect_present("/b").erase("/a");
  first.expect("/a", 7)
      .expect("/b", 0)
      .put("/a", "#fff")
      .put("/b c", "C:\\temp")
      .erase_below("/d/")
      .otherwise(second);
  CHECK(text->all.encoded() == first.encoded());
  REQUIRE(text->expectations.size() == 2);
  CHECK(text->expectations[1].number == 3);

  transaction odd;
  odd.put("/a \xff", all_bytes());
  CHECK(parse_txn("put " + word("/a \xff") + ' ' + word(all_bytes()), "f")->all.encoded() == odd.encoded());

  for (const char* wrong :
       {"put /a", "put /a b c", "put a 1", "put /a \"b", "put /a \"b\"c", "put /a \"\\q\"", "put /a \"\\x4\"",
        "put /a \"\\", "putt /a 1", "erase /a/", "erase-below /a", "expect /a", "expect /a revision x",
        "otherwise", "put /a \xe9", "put /a \u201cb\u201d", "put \"/\\x00\" 1"})
    CHECK_MESSAGE(parse_txn("\nput /ok 1\n" + std::string(wrong), "f").error().what.starts_with("f:3: "),
                  wrong);
  check_has(parse_txn("# nothing\n", "f").error().what, "empty");
}

TEST_CASE("cli: a dump holds everything, and what is wrong with one has its line") {
  const files::file_tree tree{{{"/p/", ""}, {"/p/a", all_bytes()}, {"/p/\xff", std::string("\0\n", 2)}},
                              "/p/"};
  const std::string dump = to_dump(tree), head = dump.substr(0, dump.find('\n') + 1);
  CHECK(is_dump("\xef\xbb\xbf" + dump));
  CHECK(!is_dump("{\"a\":1}"));
  CHECK(*from_dump(dump, "f") == tree);
  for (std::size_t size = 0; size + 1 < dump.size(); ++size) CHECK(!from_dump(dump.substr(0, size), "f"));
  for (const char* wrong :
       {"[]", "{", R"({"key":"/p/b"})", R"({"key":"/p/b","value":1})", R"({"key":"/q","value":""})",
        R"({"key":"/p/b","value_base64":"a*"})", R"({"key":"/p/b","value":"","value":"x"})"})
    CHECK_MESSAGE(from_dump(head + wrong + "\n{\"end\":true}", "f").error().what.starts_with("f:2: "), wrong);
  CHECK(!from_dump(dump + dump, "f"));
}

TEST_CASE("cli: plans expect what they have seen, and leave locks alone") {
  const std::vector<item> now{
      {"/a", "1", 1, {5}}, {"/b", "2", 1, {6}}, {"/c", "3", 1, {7}}, {"/lock", "", 0, {8}, 8, true}};
  const files::file_tree file{{{"/0", "new"}, {"/a", "1"}, {"/b", "x"}}, "/"};
  transaction wanted;
  wanted.expect("/0", 0).put("/0", "new").expect("/b", 6).put("/b", "x");
  CHECK(transaction_of(plan_import(now, file, false)).encoded() == wanted.encoded());
  wanted.expect("/c", 7).erase("/c");
  const plan pruned = plan_import(now, file, true);
  CHECK(transaction_of(pruned).encoded() == wanted.encoded());
  CHECK(plan_text(pruned, 2) == "add     /0  new\nchange  /b  2 -> x\nand 1 more: --dry-run shows all\n");
  CHECK(plan_erase(now).size() == 3);
  CHECK_THROWS_AS((void)plan_import(now, {{{"/lock", "mine"}}, "/"}, false), command_error);
  CHECK(plan_rollback({{"/same", "1", "1"}, {"/lock", {}, "x", 0, {}, true}}).empty());
  const std::string start(100, 'a');
  check_has(plan_text({{"/long", start + "old", start + "new"}}, 1), "aold -> aaaaaaaaaaaaaaaanew");
}

TEST_CASE("cli: every line of help fits 80 columns") {
  std::string all = help_text(nullptr);
  for (const command_usage& command : all_commands()) all += help_text(&command);
  check_has(all, "[CONFMAN_ADDRESS]");
  for (std::string_view rest = all; !rest.empty();) {
    const std::string line(take_line(rest));
    CHECK_MESSAGE(line.size() <= 80, line);
  }
}

TEST_CASE("cli: messages name flags and commands instead of the library's options and functions") {
  const detail::vocabulary_scope words(program_words);
  check_has(validate(client_options()).what, "--address is empty");
  check_has(failure(errc::timed_out).what, "raise --timeout");
  check_has(failure(errc::not_a_member).what, "`confman members` lists");
  check_has(failure(errc::state_full).what, "the member option max_state_bytes");
  client_options o;
  o.addresses = {"a' client_options.cluster [[status()]]:1"};
  check_has(validate(o).what, "client_options.cluster [[status()]]");
}

TEST_CASE("cli: the error of a watch has no advice that only a program can follow") {
  const detail::vocabulary_scope words(program_words);
  for (const errc code : {errc::watch_lagged, errc::compacted}) {
    const std::string text = detail::watch_ended("the watch", failure(code), 7).what;
    CHECK_MESSAGE(text.find('_') == text.npos, text);
    check_has(text, code == errc::compacted ? "resume the watch" : "new watch");
  }
}

TEST_CASE("cli: no error code's default message names a library option on the command line") {
  const detail::vocabulary_scope words(program_words);
  for (int code = 1; code < 256; ++code) {
    const std::string text = confman_category().message(code);
    CHECK_MESSAGE(text.find("options.") == text.npos, text);
  }
}

TEST_CASE("cli: each part of a plan fits into a transaction with the longest note") {
  plan changes(2049, {"/key", {}, "v"});
  CHECK(parts_of(changes, max_transaction_bytes).size() == 2);
  changes.assign(50, {"/key", {}, std::string(100, 'v')});
  for (std::size_t most = 1000; most < 1300; ++most) {
    std::size_t all = 0;
    for (const auto part : parts_of(changes, most)) {
      transaction t = transaction_of(part);
      CHECK(t.note(std::string(max_actor_bytes, 'a'), std::string(max_comment_bytes, 'c')).bytes() <= most);
      all += part.size();
    }
    CHECK(all == changes.size());
  }
}

}  // namespace
}  // namespace confman::cli
