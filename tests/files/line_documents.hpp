// These helpers show on one line what parse_document() reads and what export_document() writes.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "confman/files/file_document.hpp"
#include "files/shown.hpp"

namespace files_test::lines {

inline confman::result<file_document> parsed(file_format format, std::string_view text,
                                             const std::string& dialect = {}) {
  return parse_document(text, format, {.reading = {.name = "x"}, .dialect = dialect});
}

inline file_document document(file_format format, std::string_view text, const std::string& dialect = {}) {
  const confman::result<file_document> read = parsed(format, text, dialect);
  CAPTURE(text);
  REQUIRE_MESSAGE(read, (read ? "" : read.error().what));
  return *read;
}

// Returns "a=1 b/c=2", or the error message.
inline std::string keys(file_format format, std::string_view text, const std::string& dialect = {}) {
  const confman::result<file_document> read = parsed(format, text, dialect);
  return read ? shown(read->tree) : read.error().what;
}

inline std::string notes(file_format format, std::string_view text, const std::string& dialect = {}) {
  return joined(document(format, text, dialect).notes);
}

// Returns the exported text followed by its losses, or the error message.
inline std::string exported(const file_document& read, file_format format) {
  const confman::result<exported_document> file = export_document(read.tree, read.layout, format);
  return file ? file->text + joined(file->losses) : file.error().what;
}

inline std::string again(file_format format, std::string_view text, const std::string& dialect = {}) {
  return exported(document(format, text, dialect), format);
}

inline void erase(file_document& read, const std::string& key) {
  std::erase_if(read.tree.entries, [&](const file_entry& entry) { return entry.key == key; });
}

inline void put(file_document& read, const std::string& key, const std::string& value) {
  erase(read, key);
  read.tree.entries.push_back({key, value});
  std::ranges::sort(read.tree.entries, {}, &file_entry::key);
}

}  // namespace files_test::lines
