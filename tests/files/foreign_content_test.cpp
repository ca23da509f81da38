// A file that is not what its name says is refused with the real cause, and never stored as keys.
#include <doctest/doctest.h>

#include <string>
#include <string_view>
#include <utility>

#include "confman/files/read_file.hpp"
#include "files/line_documents.hpp"
#include "files/scratch.hpp"

namespace files_test::foreign {

using lines::keys;

constexpr file_format text_formats[] = {file_format::json,  file_format::yaml, file_format::toml,
                                        file_format::env,   file_format::ini,  file_format::properties,
                                        file_format::gflags};

// Returns the keys of a file with this name and content, or the error message.
std::string keys_by_name(const std::string& name, std::string_view content,
                         const document_options& options = {}) {
  const scratch folder;
  folder.put(name, content);
  const confman::result<file_document> read = read_document(folder / name, options);
  return read ? shown(read->tree) : read.error().what;
}

TEST_CASE("files: a template's suffix changes neither the format nor the dialect") {
  const std::pair<std::string, std::string> samples[] = {
      {"web.service", "[Service]\nExecStart=/bin/a ; /bin/b\n"},
      {"my.cnf", "[server]\npath=a\\sb ;c\n"},
      {".gitconfig", "[core]\nbare\n"},
      {"setup.cfg", "[options]\nneeds=a ; python_version<'3'\n"}};
  for (const auto& [name, content] : samples) {
    const std::string wanted = keys_by_name(name, content);
    CHECK(wanted != keys_by_name("plain.ini", content));
    for (const char* const suffix : {".in", ".local", "-example", ".prod.SAMPLE"})
      CHECK(keys_by_name(name + suffix, content) == wanted);
  }
}

TEST_CASE("files: a .cfg file in another syntax is not taken for INI") {
  const std::string proxy = "global\n  maxconn 200\nfrontend web\n  bind :80\n";
  for (const char* const name : {"proxy.cfg", "proxy.cfg.example"})
    says(keys_by_name(name, proxy), ":2:3: this line has no =, so the file is probably not INI");
  CHECK(keys_by_name("app.cfg", "[a]\nquiet\nname = two words\n") == "a/name=two words a/quiet=");
  CHECK(keys_by_name("app.ini", "two words\n") == "two words=");
  document_options as_ini;
  as_ini.reading.format = file_format::ini;
  CHECK(keys_by_name("app.cfg", "two words\n", as_ini) == "two words=");
}

TEST_CASE("files: a merge conflict or a web page is refused in every format") {
  const std::string conflict = "# ports\n<<<<<<< HEAD\nport=1\n=======\nport=2\n>>>>>>> main\n";
  const std::string page = "\n<!DOCTYPE html>\n<html><body>Not found</body></html>\n";
  for (const file_format format : text_formats) {
    says(keys(format, conflict), "x:2:1: a merge conflict begins here");
    says(keys(format, page), "x:2:1: this is HTML or XML");
    says(from_text(conflict, format).error().what, "a merge conflict begins here");
  }
  says(keys(file_format::ini, conflict, "mysql"), "a merge conflict begins here");
  CHECK(lines::parsed(file_format::toml, "sample = '''\n" + conflict + "'''\n"));
  CHECK(keys(file_format::properties, "page=<html>\n") == "page=<html>");
}

TEST_CASE("files: an archive or a backup is not taken for text in another encoding") {
  using namespace std::string_literals;
  const std::pair<std::string, const char*> samples[] = {
      {"\x1f\x8b\x08\0\0"s, "is compressed: unpack it first"},
      {"BZh91AY&SY\xc1\xc0", "is compressed: unpack it first"},
      {"app.yaml" + std::string(249, '\0') + "ustar\0"s, "is a tar archive"},
      {"cfm-snp\n\1\0\0\0"s, "is a backup"},
      {"CONFMANP\1\x94\0\0\0"s, "is a backup"}};
  for (const auto& [content, advice] : samples) {
    for (const file_format format : text_formats) says(keys(format, content), advice);
    says(keys_by_name("app.unknown", content), advice);
  }
  CHECK(keys(file_format::env, "BZh9=1\nCONFMANP=2\n") == "BZh9=1 CONFMANP=2");
}

TEST_CASE("files: JSON that is cut off anywhere is reported as incomplete") {
  const std::string whole = "{\n  \"name\": \"a b\",\n  \"on\": true,\n  \"ports\": [80, {}]\n}";
  for (std::size_t size = 1; size < whole.size(); ++size)
    says(keys(file_format::json, whole.substr(0, size)), "it may be truncated");
  says(keys(file_format::json, "{a: 1}"), "Names go in straight double quotes");
}

}  // namespace files_test::foreign
