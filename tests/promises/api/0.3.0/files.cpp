// Ordinary configuration files are read as documents and exported with their types. A layout that 0.3.0 has
// stored remains readable, and keeps its meaning.
#include <confman/files/file_document.hpp>
#include <confman/files/file_layout.hpp>

#include <fstream>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "../job.hpp"

using namespace confman::files;
using entries = std::vector<file_entry>;

namespace {

template <class T>
T must(confman::result<T> outcome) {
  if (!outcome) job::fail(outcome.error().what);
  return *std::move(outcome);
}

bool has(const std::string& text, const char* part) {
  return text.find(part) != std::string::npos;
}

// The export must have the names, values and types of `wanted`. Its spacing and quoting may change.
void expect_export(const file_tree& tree, const file_layout& layout, const std::string& wanted) {
  const exported_document exported = must(export_document(tree, layout, layout.format));
  const document_options options{.dialect = layout.dialect, .root = layout.root};
  const file_document found = must(parse_document(exported.text, layout.format, options));
  const file_document original = must(parse_document(wanted, layout.format, options));
  job::expect(found.tree == original.tree && found.layout == original.layout && exported.losses.empty(),
              "the export is " + exported.text);
}

const char* const values_yaml =
    "/api:\n"
    "  200: ok\n"
    "bucket: !Ref logs\n"
    "debug: false\n"
    "enabled: yes\n"
    "example.org/scrape: \"true\"\n"
    "limit: null\n"
    "mask: 0xff\n"
    "ports:\n"
    "  - 80: off\n"
    "  - !Ref port\n"
    "resources: {}\n"
    "version: \"1.10\"\n";

const file_tree values_tree{{{"/app/%2Fapi/200", "ok"},
                             {"/app/bucket", "logs"},
                             {"/app/debug", "false"},
                             {"/app/enabled", "yes"},
                             {"/app/example.org/scrape", "true"},
                             {"/app/mask", "255"},
                             {"/app/ports", R"([{"80":"off"},"port"])"},
                             {"/app/version", "1.10"}},
                            "/app/"};

void reading_and_exporting() {
  const job::scratch files;
  std::ofstream(files / "values.yaml.example") << values_yaml;
  const file_document file =
      must(read_document(files / "values.yaml.example", {.reading = {.prefix = "/app"}}));
  job::expect(file.tree == values_tree, "the keys and values are plain text");
  job::expect(!file.notes.empty(), "a null and an escaped name have notes");
  expect_export(file.tree, file.layout, values_yaml);
  const std::string yaml = must(export_document(file.tree, file.layout, file_format::yaml)).text;
  for (const char* part :
       {"!Ref", "debug: false", "enabled: yes", "limit: null", "mask: 0x", "resources: {}", "\"1.10\""})
    job::expect(has(yaml, part), std::string("the export lacks ") + part);
  job::expect(must(layout_from_text(layout_to_text(file.layout))) == file.layout, "a layout can be stored");

  const exported_document toml = must(export_document(file.tree, file.layout, file_format::toml));
  std::string losses;
  for (const std::string& loss : toml.losses) losses += loss;
  job::expect(has(toml.text, "debug = false\n") && has(losses, "/app/limit"),
              "TOML loses the null: " + losses);
  job::expect(read_document(files / "none.yaml").error().code == std::errc::no_such_file_or_directory,
              "a missing file has the system's error");
}

void choosing() {
  const char* const two = "a: 1\n---\nmode: 0644\n";
  const auto refused = parse_document(two, file_format::yaml);
  job::expect(
      !refused && refused.error().code == std::errc::bad_message && has(refused.error().what, "`document`"),
      "several documents need an option");
  job::expect(must(parse_document(two, file_format::yaml, {.dialect = "1.1", .document = 2})).tree.entries ==
                  entries{{"/mode", "420"}},
              "options choose the document and the dialect");

  job::expect(!parse_document("[1, null]", file_format::json), "a list needs a name");
  const file_document list = must(parse_document("[1, null]", file_format::json, {.root = "all"}));
  job::expect(list.tree.entries == entries{{"/all", "[1,null]"}}, "the option `root` names it");
  expect_export(list.tree, list.layout, "[1, null]\n");

  const auto wrong = parse_document("a: *x\nb: *y\n", file_format::yaml, {.reading = {.name = "w.yaml"}});
  job::expect(
      !wrong && wrong.error().what.starts_with("w.yaml:1:4: ") && has(wrong.error().what, "\nw.yaml:2:4: "),
      "each problem has a line");
}

void other_stores() {
  const entries rate{{"/billing/rate", "5"}};
  const char* const etcd = R"({"header": {"cluster_id": 1, "member_id": 2, "revision": 3, "raft_term": 4},
      "kvs": [{"key": "L2JpbGxpbmcvcmF0ZQ==", "create_revision": 2, "mod_revision": 2, "version": 1,
               "value": "NQ=="}], "count": 1})";
  job::expect(must(parse_document(etcd, file_format::etcd)).tree.entries == rate, "etcd's export is read");
  const char* const consul = R"([{"key": "billing/rate", "flags": 0, "value": "NQ=="}])";
  job::expect(must(parse_document(consul, file_format::consul)).tree.entries == rate,
              "Consul's export is read");
  job::expect(must(parse_document("--rate=5\n", file_format::gflags, {.reading = {.prefix = "/billing"}}))
                      .tree.entries == rate,
              "a gflags file is read");
}

void stored_layouts() {
  expect_export(values_tree, must(layout_from_text(R"({"version":1,"format":"yaml","entries":[
      {"path":"%2Fapi/200","names":["/api","200"],"bare_names":[1]},
      {"path":"bucket","tags":["!Ref"]},
      {"path":"enabled","as":"bare"},
      {"path":"example.org/scrape","as":"text","names":["example.org/scrape"]},
      {"path":"limit","as":"null"},
      {"path":"mask","as":"hexadecimal"},
      {"path":"ports","list_size":4,
       "items":[{"position":2,"as":"bare","bare_name":true},{"position":3,"tag":"!Ref"}]},
      {"path":"resources","as":"empty_map"},
      {"path":"version","as":"text"}]})")),
                values_yaml);
  expect_export(
      {{{"/all", "[420]"}}},
      must(layout_from_text(R"({"version":1,"format":"yaml","dialect":"1.1","root":"all","yaml_version":"1.1",
                    "entries":[{"path":"all","items":[{"position":1,"as":"zero_octal"}],"list_size":2}]})")),
      "%YAML 1.1\n---\n- 0644\n");
  expect_export({{{"/a", "15"}, {"/b", "3"}}}, must(layout_from_text(R"({"version":1,"format":"toml",
                    "entries":[{"path":"a","as":"octal"},{"path":"b","as":"binary"}]})")),
                "a = 0o17\nb = 0b11\n");

  const file_layout lines = must(layout_from_text(R"({"version":1,"format":"ini","dialect":"mysql","entries":[
      {"path":"a","as":"no_value","order":2},{"path":"b","as":"single_quoted"},
      {"path":"c","as":"reference"},{"path":"d","as":"repeated"}]})"));
  job::expect(lines.format == file_format::ini && lines.dialect == "mysql",
              "the format and dialect are read");
  for (const char* part : {"no_value", "single_quoted", "reference", "repeated", "order"})
    job::expect(has(layout_to_text(lines), part), std::string("a stored layout loses ") + part);
  job::expect(layout_from_text("{").error().code == std::errc::bad_message, "a damaged layout is refused");
}

}  // namespace

int main() {
  job::within(60);
  reading_and_exporting();
  choosing();
  other_stores();
  stored_layouts();
}
