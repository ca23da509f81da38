// Trees and refusals as text, so that a test shows on one line what is read and what comes of it.
#pragma once

#include <doctest/doctest.h>

#include <string>
#include <string_view>
#include <vector>

#include "confman/files/file_document.hpp"
#include "confman/files/read_file.hpp"
#include "confman/files/write_file.hpp"

namespace files_test {

using namespace confman::files;
using confman::files::detail::format_of_path;
using confman::files::detail::losses_of_text;
using confman::files::detail::spelling;

// "a=1 b/c=2", without the '/' before each key; or the message.
inline std::string shown(const confman::result<file_tree>& tree) {
  if (!tree) return tree.error().what;
  std::string text;
  for (const file_entry& entry : tree->entries) {
    if (!text.empty()) text += ' ';
    text += entry.key.substr(1) + '=' + entry.value;
  }
  return text;
}

inline std::string read(file_format format, std::string_view text, const read_options& options = {}) {
  return shown(from_text(text, format, options));
}

inline std::string written(const file_tree& tree, file_format format, const write_options& options = {}) {
  const confman::result<std::string> text = to_text(tree, format, options);
  return text ? *text : text.error().what;
}

// Returns the keys as "a=1 b/c=2", or the error message.
inline std::string keys_of(file_format format, std::string_view text, const document_options& options = {}) {
  const confman::result<file_document> parsed = parse_document(text, format, options);
  return parsed ? shown(parsed->tree) : parsed.error().what;
}

inline std::string joined(const std::vector<std::string>& sentences) {
  std::string text;
  for (const std::string& sentence : sentences) text += sentence + '\n';
  return text;
}

inline void says(const std::string& message, std::string_view part) {
  CAPTURE(part);
  CHECK_MESSAGE(message.find(part) != std::string::npos, message);
}

// Whether `text` is refused at `place`, such as "2:5", with `part` in the message.
inline void refused(file_format format, std::string_view text, std::string_view place,
                    std::string_view part) {
  read_options options;
  options.name = "x";
  const confman::result<file_tree> tree = from_text(text, format, options);
  CAPTURE(text);
  const std::string said = shown(tree);
  CHECK_FALSE(tree);
  CHECK_MESSAGE(said.starts_with("x:" + std::string(place) + ": "), said);
  CHECK_MESSAGE(said.find(part) != std::string::npos, said);
}

}  // namespace files_test
