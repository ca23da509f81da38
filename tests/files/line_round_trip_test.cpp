// These seeded property tests cover the round trips of .env, .properties, INI and gflags.
#include <array>

#include "files/drawn_trees.hpp"
#include "files/line_documents.hpp"

namespace files_test::lines {
namespace {

struct line_syntax {
  file_format format;
  const char* dialect;
};

constexpr std::array<line_syntax, 10> line_syntaxes{{{file_format::env, ""},
                                                     {file_format::env, "docker"},
                                                     {file_format::properties, ""},
                                                     {file_format::gflags, ""},
                                                     {file_format::ini, ""},
                                                     {file_format::ini, "python"},
                                                     {file_format::ini, "mysql"},
                                                     {file_format::ini, "php"},
                                                     {file_format::ini, "git"},
                                                     {file_format::ini, "systemd"}}};

std::string draw_lines(drawer& draw, file_format format) {
  constexpr std::array pieces{"a", "b",   "1",       " ",   "\"",    "'",  "\\",   "#",
                              ";", " #",  " ; ",     "$A",  "=",     "\\", "${b}", ":",
                              "ü", "\\n", "\"x y\"", "'z'", "\n  c", "/",  "`",    "~"};
  constexpr std::array names{"a", "b", "A", "c.d", "e/f", "nob", "g[]", ".h", "i", "j", "k"};
  constexpr std::array separators{"=", "=", "=", "=", " = ", ": ", ""};
  std::string text;
  for (std::size_t count = 1 + draw.below(4); count != 0; --count) {
    const std::string name = names[draw.below(names.size())];
    if (format == file_format::ini && draw.below(3) == 0) {
      text += (draw.below(4) == 0 ? "  [" : "[") + name + "]\n";
      continue;
    }
    text += (format == file_format::gflags ? "--" : "") + name;
    const std::string_view separator = separators[draw.below(separators.size())];
    text += separator;
    for (std::size_t i = separator.empty() ? 0 : draw.below(4); i != 0; --i)
      text += pieces[draw.below(pieces.size())];
    text += '\n';
  }
  return text;
}

TEST_CASE("line formats: what is imported is exported with the same keys, and read_file() agrees") {
  for (const auto& [format, dialect] : line_syntaxes) {
    std::size_t imported = 0;
    for (unsigned seed = 0; seed < 500; ++seed) {
      drawer draw(seed);
      const std::string text = draw_lines(draw, format);
      const std::string context = std::string(dialect) + ":\n" + text;
      CAPTURE(context);
      const confman::result<file_document> read = parsed(format, text, dialect);
      if (const confman::result<file_tree> strict = from_text(text, format); strict && *dialect == '\0')
        CHECK(keys(format, text) == shown(strict));
      if (!read) continue;
      ++imported;
      const confman::result<exported_document> file = export_document(read->tree, read->layout, format);
      CHECK_MESSAGE(file, (file ? "" : file.error().what));
      if (!file) continue;
      // This warning is about a fault of python-dotenv, and not about the file.
      for (const std::string& loss : file->losses) says(loss, "ends with a backslash");
      CHECK(keys(format, file->text, dialect) == shown(read->tree));
    }
    CHECK(imported > 100);
  }
}

TEST_CASE("line formats: after changes, an export gives the new tree or names a key") {
  for (const auto& [format, dialect] : line_syntaxes) {
    std::size_t written_files = 0;
    for (unsigned seed = 0; seed < 500; ++seed) {
      drawer draw(seed);
      const confman::result<file_document> read = parsed(format, draw_lines(draw, format), dialect);
      if (!read) continue;
      file_document changed = *read;
      for (const file_entry& entry : read->tree.entries) {
        if (draw.below(4) == 0) erase(changed, entry.key);
        if (draw.below(4) == 0) put(changed, entry.key, '.' + draw.value());
      }
      const std::string added = "/n" + draw.name();
      put(changed, added, draw.value());
      const std::string context = std::string(dialect) + ":\n" + shown(changed.tree);
      CAPTURE(context);
      const confman::result<exported_document> file = export_document(changed.tree, changed.layout, format);
      if (!file) {
        CHECK(file.error().code == std::errc::not_supported);
        says(file.error().what, "can't hold the key");
        continue;
      }
      ++written_files;
      CHECK(keys(format, file->text, dialect) == shown(changed.tree));
    }
    CHECK(written_files > 50);
  }
}

}  // namespace
}  // namespace files_test::lines
