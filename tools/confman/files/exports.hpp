// `export` and `sync` share these steps, so that they write the same bytes. file_commands.cpp defines them.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "changes/secrets.hpp"
#include "confman/files/file_tree.hpp"
#include "files/layout_store.hpp"

namespace confman::cli {

// Returns the format that --format or else `path` selects, and nothing for a dump. An empty path stands for
// standard output.
[[nodiscard]] std::optional<files::file_format> format_of_export(const invocation& asked,
                                                                 const std::string& path);

struct export_source {
  files::file_tree tree{};
  keys_with_layouts read{};  // Its keys have moved to `tree`.
  std::size_t left_out = 0;  // This counts the locks and ephemeral keys.
  bool snapshot = true;      // It is false if the partitions may show different moments.
  secret_keys secrets{};     // A dump marks these.
};

// Reads what `format` needs of the directory that the command's first argument names.
[[nodiscard]] export_source read_export(cluster& in, const invocation& asked,
                                        std::optional<files::file_format> format, const warning_sink& warn);
// Throws if the format cannot represent a key or value. The text of a folder is empty.
[[nodiscard]] std::string export_text(const export_source& source, std::optional<files::file_format> format,
                                      bool typed, const warning_sink& warn);

}  // namespace confman::cli
