// These helpers show documents and their exports as text, so that a test fits on a few lines.
#pragma once

#include <string>
#include <string_view>

#include "confman/files/file_document.hpp"
#include "files/shown.hpp"

namespace files_test::typed {

inline constexpr file_format json = file_format::json, yaml = file_format::yaml, toml = file_format::toml;

inline file_document document_of(file_format format, std::string_view text,
                                 const document_options& options = {}) {
  confman::result<file_document> parsed = parse_document(text, format, options);
  if (!parsed) FAIL((std::string(text) + "\n" + parsed.error().what));
  return *std::move(parsed);
}

// The layout is stored and read again on the way, as the command line does.
inline exported_document export_of(const file_document& document, file_format format) {
  const confman::result<file_layout> layout = layout_from_text(layout_to_text(document.layout));
  if (!layout) FAIL(layout.error().what);
  REQUIRE(*layout == document.layout);
  confman::result<exported_document> exported = export_document(document.tree, *layout, format);
  if (!exported) FAIL(exported.error().what);
  return *std::move(exported);
}

// Returns the exported JSON without the spaces and line breaks between its tokens.
inline std::string compact(std::string_view text) {
  std::string out;
  bool inside = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '"') inside = !inside;
    if (text[i] == '\\') out += text[i++];
    if (inside || (text[i] != ' ' && text[i] != '\n')) out += text[i];
  }
  return out;
}

// Checks the keys of `text`, and that its export is the same text and loses nothing.
inline void check_round_trip(file_format format, const std::string& text, const std::string& keys,
                             const document_options& options = {}) {
  const file_document document = document_of(format, text, options);
  CHECK(shown(document.tree) == keys);
  const exported_document exported = export_of(document, format);
  CHECK((format == json ? compact(exported.text) : exported.text) == text);
  CHECK(joined(exported.losses) == "");
}

}  // namespace files_test::typed
