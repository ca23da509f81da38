// These functions read and write the formats that list their keys without nesting: .env, .properties, INI,
// gflags, and the exports of etcd and Consul.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "document.hpp"
#include "line_collector.hpp"
#include "written_tree.hpp"

namespace confman::files::detail {

// Removes a suffix such as ".example" from a file's name in lower case. Returns false if it has none.
bool remove_template_suffix(std::string_view& name) noexcept;

// Adds the keys and layout entries of a file to `keys`. Returns the value for file_layout::dialect.
[[nodiscard]] std::string read_lines(const source& from, file_format format, const document_options& options,
                                     key_collector& keys);

// Returns `etcd` or `consul` if the JSON text is an export of that store, even one that is incomplete.
[[nodiscard]] std::optional<file_format> store_of_export(const source& from);

// Returns whether the bytes have at least one flag such as --port=80, and otherwise only comments.
[[nodiscard]] bool looks_like_gflags(std::string_view bytes);

// Implements export_document() for these formats. The layout may be that of any format.
[[nodiscard]] exported_document export_lines(const file_tree& tree, const file_layout& layout,
                                             file_format format);

// Implements losses_of_text() for these formats.
[[nodiscard]] std::vector<std::string> losses_of_lines(const file_tree& tree, const file_layout& layout,
                                                       file_format format);

// Implements to_text() for gflags.
[[nodiscard]] std::string write_gflags(const written_tree& tree);

void read_env(const source& from, const document_options& options, line_collector& lines);
void read_properties(const source& from, line_collector& lines);
// `guessed` says that only a name which other syntaxes share suggests INI.
void read_ini(const source& from, std::string_view dialect, bool guessed, line_collector& lines,
              const key_collector& keys);
void read_gflags(const source& from, line_collector& lines);
void read_store(const source& from, file_format format, const document_options& options, key_collector& keys);

// Returns whether the text is not empty, and has only ASCII letters, digits, '_', '.' and '-'.
[[nodiscard]] bool is_env_name(std::string_view name) noexcept;
// Returns whether the value needs no quotes in any of these formats.
[[nodiscard]] bool is_harmless_value(std::string_view value) noexcept;
// Returns whether shells, Docker and the libraries for .env all read the value correctly without quotes.
[[nodiscard]] bool is_portable_env_value(std::string_view value) noexcept;
// Returns whether the text starts with a $ or ` that shells or the readers of .env would replace.
[[nodiscard]] bool starts_expansion(std::string_view text) noexcept;
// Returns whether that holds for any part of the value, or whether it has the $[ of bash.
[[nodiscard]] bool has_expansion(std::string_view value) noexcept;
// Quotes a value of .env so that shells read it as text, and python-dotenv too if that is possible.
[[nodiscard]] std::string in_env_quotes(const std::string& value);
// Puts the text in double quotes. Each of the `escaped` characters gets a backslash, as in \" and \n.
[[nodiscard]] std::string in_double_quotes(std::string_view text, std::string_view escaped);
// Returns whether to_text() puts this value of an INI file in quotes.
[[nodiscard]] bool ini_needs_quotes(std::string_view value) noexcept;
// Refuses a key in a subdirectory, for a format that has none.
[[noreturn]] void refuse_nested_key(const file_entry& key);
// Escapes a name or a value for .properties.
[[nodiscard]] std::string properties_text(std::string_view text, bool name);

}  // namespace confman::files::detail
