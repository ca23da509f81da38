// This header reads JSON, YAML, TOML, .env, .properties and INI files, and directories with a file per key.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "confman/error.hpp"
#include "confman/files/file_tree.hpp"

namespace confman::files {

// The read_options control how a file is read, and where its keys go.
struct read_options {
  // The keys go into this directory: with "/prod/", the name "a" becomes "/prod/a".
  std::string prefix = "/";
  // You need to set the format only if the file's name does not imply it.
  std::optional<file_format> format{};
  // Text without a byte order mark has this encoding, an iconv name ("windows-1252"). Empty means UTF-8.
  std::string encoding{};
  // The error messages of from_text() call the input by this name. read_file() uses the path instead.
  std::string name{};
  // This size limit covers a file, all files of a directory together, and YAML after alias expansion.
  std::size_t max_bytes = std::size_t{16} << 20;
  // The input may have this many keys and list items. In a directory, files and subdirectories count.
  std::size_t max_keys = 100'000;
};

// Input that is nested more deeply than this is rejected.
inline constexpr std::size_t max_file_depth = 100;

// Reads the keys and values of a file or directory. Values keep their spelling: 1.10 stays 1.10. Input that
// programs interpret differently is rejected, with its position and a suggested fix:
//   app.yaml:3:9: no means false to some programs and is text to others: write false, or "no"
// Errors: std::errc::bad_message for malformed or ambiguous input, illegal_byte_sequence for a wrong
// encoding, file_too_large and value_too_large for the limits, and invalid_argument for a pipe or device;
// errc::bad_option and key_*; system errors. The call blocks while it reads, and may be made from any thread.
[[nodiscard]] result<file_tree> read_file(const std::string& path, const read_options& options = {});

// Parses the content of a file, with the rules and errors of read_file() but without I/O. `format` must not
// be `directory`, and options.format is ignored.
[[nodiscard]] result<file_tree> from_text(std::string_view bytes, file_format format,
                                          const read_options& options = {});

}  // namespace confman::files
