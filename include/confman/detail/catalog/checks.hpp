// These functions check values against the binding catalogs of a set. They use the parsers of the settings,
// run no code of the host, and may be called from any thread. docs/format/catalogs.md lists the rules.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/map/map_view.hpp"
#include "confman/config.hpp"
#include "confman/detail/catalog/catalog_set.hpp"
#include "confman/error.hpp"

namespace confman::detail::catalog {

// The check of a change parses at most this many bytes, and refuses a larger change. String settings do not
// count, and deeply nested JSON counts several times.
inline constexpr std::size_t max_checked_bytes = std::size_t{4} << 20;
// A verdict lists at most this many refusals, and as many warnings.
inline constexpr std::size_t max_findings = 100;

enum class finding_kind : unsigned char {
  bad_value,      // A program cannot read the value, or the value is outside its limits.
  unknown_field,  // No catalog knows a field, which is a key or a member of a JSON object.
  hidden_field,   // A field's key is ignored, because the setting's own key has a value.
  unknown_key,    // No catalog declares the key, which is in a closed directory or resembles a declared one.
  staged,         // The setting changes only by a rollout.
  too_large,      // The check would exceed max_checked_bytes.
};

struct finding {
  finding_kind kind = finding_kind::bad_value;
  std::string key{};
  // It is one printable line without a final period, and names the key. It names no flag of the command line,
  // and has no part of a secret's value.
  std::string message{};
};

struct verdict {
  std::vector<finding> refusals{}, warnings{};
  std::size_t unlisted = 0;  // This many more findings exceeded max_findings.
  // The settings with these keys would change. They are sorted, and a field counts as its setting.
  std::vector<std::string> declared{};
  // Only a running process can finish the check, because of a `check` function, or an opaque or binary value.
  bool needs_trial = false;

  // Returns bad_value with the first refusal and the number of the others, or no failure.
  [[nodiscard]] CONFMAN_DECL failure as_failure() const;
};

struct check_options {
  bool allow_staged = false;  // Set it for a rollout, for a write that skips staging, and for a file.
  // Set it if somebody will read the warnings. Without it, an undeclared key outside the closed directories
  // costs a few lookups.
  bool warnings = false;
  // A message suggests only keys for which this returns true. An empty function allows all.
  std::function<bool(std::string_view key)> may_read{};
};

struct change {
  std::string_view key;
  std::optional<std::string_view> value{};  // Without a value, the key is erased.
  bool ephemeral = false;                   // A lease owns the key, so its name is no typing error.
};

// These are keys with their values. Leave out the keys that leases own.
using value_map = std::map<std::string, std::string, std::less<>>;

// Pass this in place of the current values to get a verdict that depends on none of them. Every put and erase
// then counts as a change, and a struct has only the fields that the change writes.
struct unknown_values {};

// Checks every branch of transaction::encoded() against the values in `now`. It ignores system keys, and
// whatever follows a malformed item.
[[nodiscard]] CONFMAN_DECL verdict check_transaction(const catalog_set& catalogs, std::string_view items,
                                                     const map_view& now, const check_options& options = {});
[[nodiscard]] CONFMAN_DECL verdict check_transaction(const catalog_set& catalogs, std::string_view items,
                                                     unknown_values now, const check_options& options = {});
// Checks changes that are made together, such as one put. To check a file without a cluster, pass an empty
// value_map.
[[nodiscard]] CONFMAN_DECL verdict check_changes(const catalog_set& catalogs, std::span<const change> changes,
                                                 const map_view& now, const check_options& options = {});
[[nodiscard]] CONFMAN_DECL verdict check_changes(const catalog_set& catalogs, std::span<const change> changes,
                                                 const value_map& now, const check_options& options = {});
[[nodiscard]] CONFMAN_DECL verdict check_changes(const catalog_set& catalogs, std::span<const change> changes,
                                                 unknown_values now, const check_options& options = {});

// Checks values that are already stored. The refusals are the values that a catalog cannot read. The warnings
// are the stray keys and fields: unknown and hidden fields, and undeclared keys in closed directories.
// `declared` lists the settings that have a value. max_checked_bytes does not apply.
[[nodiscard]] CONFMAN_DECL verdict check_stored(const catalog_set& catalogs, const value_map& stored);

}  // namespace confman::detail::catalog

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/catalog/impl/checks.ipp"
#endif
