// Layouts pass through records and come back for any directory.
#include "files/layouts.hpp"

#include <doctest/doctest.h>

#include <map>
#include <random>
#include <string>

#include "confman/detail/wire/worded_format.hpp"
#include "confman/files/file_document.hpp"
#include "exit_code.hpp"
#include "files/dump.hpp"
#include "files/layout_records.hpp"
#include "text/wording.hpp"

namespace confman::cli {
namespace {

using files::file_format;

files::file_document yaml_document(const std::string& text, const std::string& directory) {
  return value_of(files::parse_document(text, file_format::yaml, {.reading = {.prefix = directory}}));
}

std::string yaml_of(const files::file_tree& tree, const files::file_layout& layout) {
  return value_of(files::export_document(tree, layout, file_format::yaml)).text;
}

// Returns the text that a direct export of the file has, without records.
std::string as_exported(const std::string& text) {
  const files::file_document file = yaml_document(text, "/");
  return yaml_of(file.tree, file.layout);
}

// It applies plans as a cluster does.
class map_with_layouts {
 public:
  void import_yaml(const std::string& text, const std::string& directory, bool prune = false) {
    const files::file_document file = yaml_document(text, directory);
    layout_source source{directory, layouts_of(file.tree, file.layout), prune, {}, file_format::yaml};
    for (const files::file_entry& entry : file.tree.entries) source.keys.push_back(entry.key);
    plan changes = plan_import(below(directory), file.tree, prune);
    const std::vector<layout_record> records = decode_records(below(records_directory(directory)));
    const plan more =
        plan_layouts(records, below(top_directory(records, directory)), changes, source, 200).changes;
    changes.insert(changes.end(), more.begin(), more.end());
    apply(changes);
  }

  void apply(const plan& changes) {
    if (!changes.empty()) ++revision;
    for (const key_change& c : changes) {
      const auto old = items_.find(c.key);
      REQUIRE(c.before_revision == (old == items_.end() ? 0 : old->second.written.revision));
      const std::uint64_t created = old == items_.end() ? revision : old->second.created;
      if (c.after)
        items_[c.key] = {c.key, *c.after, c.after->size(), {revision}, created};
      else
        items_.erase(c.key);
    }
  }

  [[nodiscard]] std::vector<item> below(const std::string& directory) const {
    std::vector<item> found;
    for (const auto& [key, one] : items_)
      if (key.starts_with(directory) && !is_hidden(key, directory)) found.push_back(one);
    return found;
  }

  [[nodiscard]] std::string export_yaml(const std::string& directory) const {
    files::file_tree tree{{}, directory};
    for (const item& one : below(directory)) tree.entries.push_back({one.key, one.value});
    const std::vector<layout_record> records = decode_records(below(records_directory(directory)));
    const layouts live = live_layouts(records, below(top_directory(records, directory)));
    return yaml_of(tree, joined(live, directory, file_format::yaml));
  }

  std::uint64_t revision = 0;

 private:
  std::map<std::string, item> items_;
};

std::string random_yaml_map(std::mt19937& random, int depth) {
  constexpr std::string_view names[] = {"a", "b", "8080", "x.y/z", "/route", "''", "c/d/e"};
  constexpr std::string_view values[] = {"1", "'1'", "null", "{}", "0x1f", "yes", "word", "[1, '2', no]"};
  std::string text = "{last: " + std::string(values[random() % std::size(values)]);
  for (const std::string_view name : names) {
    if (random() % 3 != 0) continue;
    text.append(", ").append(name).append(": ");
    if (depth > 0 && random() % 2 == 0)
      text += random_yaml_map(random, depth - 1);
    else
      text += values[random() % std::size(values)];
  }
  return text + "}";
}

TEST_CASE("cli: an export of the imported, parent or child directory has the file's types and names") {
  for (unsigned seed = 0; seed < 100; ++seed) {
    std::mt19937 random(seed);
    const std::string child = random_yaml_map(random, 2), file = "{child: " + child + ", n: '1'}";
    CAPTURE(file);
    map_with_layouts map;
    map.import_yaml(random_yaml_map(random, 2), "/app/child/");
    map.import_yaml(file, "/app/", true);
    CHECK(map.export_yaml("/app/") == as_exported(file));
    CHECK(map.export_yaml("/") == as_exported("app: " + file));
    CHECK(map.export_yaml("/app/child/") == as_exported(child));

    const std::uint64_t before = map.revision;
    map.import_yaml(file, "/app/");
    map.import_yaml(child, "/app/child/");
    CHECK(map.revision == before);

    // A program erases the keys, and leaves the records.
    map.apply(plan_erase(map.below("/app/")));
    map.import_yaml("child: {last: 1}", "/app/");
    CHECK(map.export_yaml("/app/") == as_exported("child: {last: 1}"));
    CHECK(map.below(std::string(layout_root)).empty());
  }
}

TEST_CASE("cli: a typed dump carries layouts to another directory") {
  const files::file_document file = yaml_document("a: {'b/c': '1', d: null}", "/from/");
  const std::string text = layouts_to_text(layouts_of(file.tree, file.layout), "/from/");
  const std::vector<std::string> secrets{"a/b/c", " with\nspaces "};
  dump_details read;
  CHECK(value_of(from_dump(to_dump(file.tree, {text, secrets}), "f", &read)) == file.tree);
  CHECK(read.layouts == text);
  CHECK(read.secrets == secrets);
  CHECK(layouts_from_text(text, "/to/") == layouts_of({{}, "/to/"}, file.layout));
  CHECK_THROWS_AS((void)layouts_from_text(text.substr(0, text.size() - 1), "/to/"), command_error);
}

TEST_CASE("cli: a null erases its key, but no lock and no key below it") {
  const std::vector<item> now{{"/a", "1", 1, {5}}, {"/b/c", "2", 1, {6}}, {"/l", "", 0, {8}, 8, true}};
  const plan changes = plan_import(now, {}, false, {"/a", "/b", "/l"});
  REQUIRE(changes.size() == 1);
  CHECK(changes[0].key == "/a");
  CHECK(!changes[0].after);
}

TEST_CASE("cli: each line of a file's problems names flags") {
  const detail::vocabulary_scope words(program_words);
  CHECK(detail::worded_format("{}: set [[file.dialect|the option `dialect`]]",
                              "[[file.root]] the option `root`") ==
        "[[file.root]] the option `root`: set --dialect");
}

}  // namespace
}  // namespace confman::cli
