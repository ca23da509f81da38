// What is written is read again as the same tree, or refused with the key that the format can't hold.
#if defined(__linux__)
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>
#endif

#include <algorithm>
#include <array>
#include <random>
#include <string>

#include "files/drawn_trees.hpp"
#include "files/shown.hpp"
#include "lib/effort.hpp"
#include "lib/temporary_directory.hpp"

using namespace files_test;

namespace {

constexpr std::array<file_format, 6> formats{file_format::json, file_format::yaml,       file_format::toml,
                                             file_format::env,  file_format::properties, file_format::ini};

}  // namespace

TEST_CASE("what is written is read again as the same tree, or refused with a key of it") {
  std::array<int, formats.size()> held{};
  const unsigned seeds = confman_test::effort(4000u);
  for (unsigned seed = 1; seed <= seeds; ++seed) {
    drawer draw(seed);
    const file_tree tree = draw_tree(draw);
    const write_options options{.bare_numbers = draw.below(2) == 0};
    for (std::size_t i = 0; i < formats.size(); ++i) {
      CAPTURE(seed);
      CAPTURE(i);
      const auto text = to_text(tree, formats[i], options);
      if (text) {
        const auto again = from_text(*text, formats[i], {.prefix = "/p"});
        REQUIRE_MESSAGE(again, (*text + shown(again)));
        REQUIRE(*again == tree);
        held[i] += !tree.entries.empty();
      } else {
        REQUIRE(text.error().code == std::errc::not_supported);
        const std::string& why = text.error().what;
        REQUIRE_MESSAGE(why.starts_with("the format can't hold the key '/p/"), why);
        // JSON, YAML and TOML hold every text; a key can only be in the way of another one.
        if (i < 3) REQUIRE_MESSAGE(why.find("also exists") != std::string::npos, why);
      }
    }
  }
  for (const int count : held) CHECK(count > static_cast<int>(seeds / 40));
}

TEST_CASE("how trees look in each format") {
  const file_tree tree{
      {{"/app/hosts", R"(["a","b"])"}, {"/app/rate", "1.10"}, {"/app/region", "eu-1"}, {"/land", "no"}}};
  CHECK(written(tree, file_format::json) ==
        "{\n  \"app\": {\n    \"hosts\": [\"a\", \"b\"],\n    \"rate\": \"1.10\",\n    \"region\": "
        "\"eu-1\"\n  },\n"
        "  \"land\": \"no\"\n}\n");
  CHECK(written(tree, file_format::yaml) ==
        "app:\n  hosts: [\"a\", \"b\"]\n  rate: \"1.10\"\n  region: eu-1\nland: \"no\"\n");
  CHECK(written(tree, file_format::toml) ==
        "land = \"no\"\n\n[app]\nhosts = [\"a\", \"b\"]\nrate = \"1.10\"\nregion = \"eu-1\"\n");
  CHECK(written(tree, file_format::ini) ==
        "land=no\n\n[app]\nhosts='[\"a\",\"b\"]'\nrate=1.10\nregion=eu-1\n");
  CHECK(written(tree, file_format::properties) ==
        "app.hosts=[\"a\",\"b\"]\napp.rate=1.10\napp.region=eu-1\nland=no\n");
  // No list that reading makes: their names are sorted, and there once.
  for (const char* value : {R"([{"b":1,"a":2}])", R"([{"a":1,"a":1}])"}) {
    for (const file_format format : {file_format::json, file_format::yaml, file_format::toml})
      CHECK(read(format, written({{{"/x", value}}}, format)) == std::string("x=") + value);
  }
  const write_options options{.bare_numbers = true};
  CHECK(written({{{"/a", "1.10"}, {"/b", "true"}, {"/c", "012"}}}, file_format::yaml, options) ==
        "a: 1.10\nb: true\nc: \"012\"\n");
  CHECK(written({{{"/app/A", "x y"}, {"/app/B", "1"}}, "/app"}, file_format::env, options) ==
        "A='x y'\nB=1\n");
}

TEST_CASE("what a format can't hold is refused with the key and the reason") {
  const auto why = [](const file_tree& tree, file_format format) {
    const auto text = to_text(tree, format);
    CHECK_FALSE(text);
    return text ? *text : text.error().what;
  };
  says(why({{{"/a/b", "1"}}}, file_format::env),
       "the key '/a/b': a name in this format may contain only letters");
  says(why({{{"/a", "1"}, {"/a-b", "1"}, {"/a/b", "1"}}}, file_format::json),
       "the key '/a': the key '/a/b' also exists");
  says(why({{{"/a.b", "1"}}}, file_format::properties), "it has a dot");
  says(why({{{"/a", "1\n2"}}}, file_format::ini), "several lines");
  says(why({{{"/a", "\xff"}}}, file_format::json), "isn't UTF-8 text");
  says(why({{{"/a//b", "1"}}}, file_format::json), "empty part");
  says(why({{{"/a", "1"}, {"/a", "2"}}}, file_format::json), "twice");
  says(why({{{"a", "1"}}}, file_format::json), "isn't below /");
  says(why({}, file_format::directory), "write_file");
  std::string deep;
  for (int i = 0; i < 120; ++i) deep += "/a";
  for (const file_format format : {file_format::json, file_format::yaml, file_format::toml})
    says(why({{{deep, "1"}}}, format), "the key '/a/a");
}

TEST_CASE("damaged text ends in a tree or a message") {
  const std::array<std::string, formats.size()> samples{
      R"({"a": {"b": [1, "x\u00fc", null], "c": -1.5e3}, /* c */ "d": "\\"})",
      "a: &x\n  b: [1, 'x', {y: z}]\n  c: |\n    t\nd: {<<: *x, e: \"\\t\"}\n",
      "a = [1, 'x', {y.z = 1}]\n[b.c]\nd = \"\"\"x\"\"\"\n[[e]]\nf = 2024-01-02 # g\n",
      "export A=\"x\\n\" # c\nB='y'\nC=z\n",
      "a.b = x\\\n  y\nc:\\u00fc\n! d\n",
      "a=1\n[b/c]\n d=\"x\" ; e\n"};
  constexpr std::string_view characters = "\"'\\[]{}:,=#;&*!|>%@`$.-_ \t\n\r0a\xc3\xbc\x01";
  std::mt19937 random(7);
  for (unsigned round = 0; round < confman_test::effort(30'000u); ++round) {
    const std::size_t i = round % formats.size();
    std::string text = samples[i];
    for (unsigned changes = 1 + random() % 4; changes != 0; --changes) {
      const std::size_t at = random() % (text.size() + 1);
      if (random() % 3 == 0)
        text.erase(at, 1 + random() % 5);
      else if (random() % 4 == 0)
        text.insert(at, text.substr(random() % (text.size() + 1), random() % 20));
      else
        text.insert(at, 1, characters[random() % characters.size()]);
    }
    CAPTURE(text);
    const auto tree = from_text(text, formats[i]);
    if (!tree) {
      REQUIRE_FALSE(tree.error().what.empty());
      continue;
    }
    // What was read can be written and read again.
    const auto again = to_text(*tree, formats[i]);
    REQUIRE_MESSAGE((again || again.error().code == std::errc::not_supported), shown(tree));
  }
}

#if defined(__linux__)  // the list is written as its kernel keeps it
std::string attribute_of(const std::string& path, const char* name) {
  std::array<char, 256> bytes{};
  const ssize_t size = ::getxattr(path.c_str(), name, bytes.data(), bytes.size());
  return {bytes.data(), static_cast<std::size_t>(std::max<ssize_t>(size, 0))};
}

TEST_CASE("a file that is replaced keeps its SELinux label") {
  const confman::testing::temporary_directory directory;
  const std::string path = directory / "a.env", label = "system_u:object_r:etc_t:s0";
  const file_tree tree = *from_text("a=1", file_format::env);
  REQUIRE_FALSE(write_file(path, tree));
  if (::setxattr(path.c_str(), "security.selinux", label.c_str(), label.size() + 1, 0) == 0) {
    CHECK_FALSE(write_file(path, tree));
    CHECK(attribute_of(path, "security.selinux") == label + '\0');
  } else {
    MESSAGE("not checked, because this user cannot label a file here");
  }
}

TEST_CASE("a file that is replaced keeps its access control list, and gets no other") {
  const confman::testing::temporary_directory directory;
  // As the kernel keeps it: the owner and this very user rw-, the group and others nothing, the mask rw-.
  std::string list(
      "\2\0\0\0\1\0\6\0\xff\xff\xff\xff\2\0\6\0USER\4\0\0\0\xff\xff\xff\xff"
      "\x10\0\6\0\xff\xff\xff\xff\x20\0\0\0\xff\xff\xff\xff",
      44);
  for (std::size_t i = 0; i < 4; ++i) list[16 + i] = static_cast<char>(::geteuid() >> (8 * i));
  const auto list_of = [](const std::string& path) { return attribute_of(path, "system.posix_acl_access"); };
  const file_tree tree = *from_text("a=1", file_format::env);
  const std::string with = directory / "with.env", without = directory / "without.env";
  REQUIRE_FALSE(write_file(with, tree));
  REQUIRE_FALSE(write_file(without, tree));
  if (::setxattr(with.c_str(), "system.posix_acl_access", list.data(), list.size(), 0) == 0) {
    CHECK_FALSE(write_file(with, tree));
    CHECK(list_of(with) == list);
    REQUIRE(::setxattr(directory.path().c_str(), "system.posix_acl_default", list.data(), list.size(), 0) ==
            0);
    CHECK_FALSE(write_file(without, tree));
    CHECK(list_of(without).empty());
  } else {
    CHECK_MESSAGE(errno == ENOTSUP, "only a file system without such lists is excused");
  }
}
#endif
