// A catalog lists the settings of one version of a program. docs/format/catalogs.md specifies its JSON form.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/settings/type_description.hpp"
#include "confman/error.hpp"
#include "confman/settings/process_options.hpp"

namespace confman::detail {

inline constexpr std::size_t max_catalog_bytes = std::size_t{4} << 20;
inline constexpr std::size_t max_catalog_settings = 16'384;
// Members of release 0.3.0 ignore a larger catalog.
inline constexpr std::size_t small_catalog_bytes = std::size_t{256} << 10;

struct program_catalog {
  std::string program{}, version{};
  std::vector<std::string> closed{};  // Each of these directories begins and ends with '/'.
  // A key has several declarations if they conflict. parse_catalog() sorts them by key.
  std::vector<setting_declaration> settings{};
  bool strict = false;

  // Returns "billing 2.4.1", as one printable line.
  [[nodiscard]] CONFMAN_DECL std::string title() const;
  // Returns whether a setting has `key`, or is a struct or map above `key`. Precondition: the settings are
  // sorted by key.
  [[nodiscard]] CONFMAN_DECL bool declares(std::string_view key) const;
};

// A strict program that closes no directory closes those of its settings, but never the root.
[[nodiscard]] CONFMAN_DECL program_catalog catalog_of(const process_options& process,
                                                      std::vector<setting_declaration> settings);

// Returns the JSON form, with one line per setting and no final newline. The order of the settings and
// repeated declarations do not affect it. It has no default of a key that any declaration marks as secret,
// and no defaults at all if they alone would make it longer than small_catalog_bytes or max_catalog_bytes. It
// then drops the descriptions too if it must. It may still exceed the limits, and parse_catalog() says so.
[[nodiscard]] CONFMAN_DECL std::string catalog_json(const program_catalog& catalog);

// Returns the hash that identifies a catalog, which is never 0. It ignores defaults and white space. It takes
// the JSON form, so that it covers the fields of later releases. It returns 0 if `json` is not JSON.
[[nodiscard]] CONFMAN_DECL std::uint64_t hash_of_catalog(std::string_view json);

// Parses any bytes. It ignores unknown fields, and takes unknown types as opaque. Errors: value_too_large
// beyond the two limits above; bad_value.
[[nodiscard]] CONFMAN_DECL result<program_catalog> parse_catalog(std::string_view json);

// Returns a short printable name for tables and messages: "int32", "duration", "one of debug, info",
// "list of string", "struct {rate, burst}", "JSON".
[[nodiscard]] CONFMAN_DECL std::string type_name(const type_description& type);
// Returns the type as it appears in the JSON form. Equal types have equal texts.
[[nodiscard]] CONFMAN_DECL std::string type_json(const type_description& type);

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/settings/impl/catalog.ipp"
#endif
