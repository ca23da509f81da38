// A catalog_set indexes several catalogs by the keys that they declare.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/fleet/process_row.hpp"
#include "confman/detail/map/declaration_filter.hpp"
#include "confman/detail/settings/catalog.hpp"
#include "confman/error.hpp"

namespace confman::detail::catalog {

using fleet::catalog_hash;

// An entry is a parsed catalog with its state in the cluster. A copy shares the large parts.
struct entry {
  catalog_hash hash = 0;
  std::shared_ptr<const program_catalog> content{};  // It is never null.
  std::shared_ptr<const std::string> json{};         // This is the text that was parsed. It is never null.
  bool pinned = false;                               // It stays although no process has run it yet.
  bool binding = true;                               // If this is false, the catalog is only listed.
  std::uint64_t revision = 0;                        // Its `C` key has this revision, or it is not stored.
};

// Returns a binding entry that is not pinned. Errors: as parse_catalog().
[[nodiscard]] CONFMAN_DECL result<entry> parse_entry(std::string_view json);

struct declarer {
  const program_catalog* program = nullptr;
  const setting_declaration* setting = nullptr;
};

// The binding catalogs say this about one key.
struct declared_key {
  std::vector<declarer> by{};  // The newest catalog comes first.
  // This omits the declarations that repeat the type and limits of a newer one.
  std::vector<declarer> distinct{};
  // These are true if they hold for any of the declarations.
  bool secret = false, staged = false, takes_keys = false, has_check = false, strict = false;
};

// A catalog_set is immutable, so any number of threads may use it. Its pointers and views are valid as long
// as the set or a copy of it.
class catalog_set {
 public:
  using key_index = std::map<std::string_view, declared_key, std::less<>>;

  catalog_set() = default;
  // The oldest entry comes first.
  CONFMAN_DECL explicit catalog_set(std::vector<entry> oldest_first);

  // These functions include the catalogs that are not binding.
  [[nodiscard]] const std::vector<entry>& entries() const noexcept { return entries_; }
  [[nodiscard]] CONFMAN_DECL const entry* find(catalog_hash hash) const noexcept;
  // Returns whether that catalog declares `key`, or a struct or map above it. It is false for an unknown
  // hash.
  [[nodiscard]] CONFMAN_DECL bool declares(catalog_hash hash, std::string_view key) const;

  // The other functions consider only binding catalogs.
  [[nodiscard]] const key_index& keys() const noexcept { return keys_; }
  // Returns the settings that read `key`: its own, and then the structs and maps above it, nearest first.
  [[nodiscard]] CONFMAN_DECL std::vector<const key_index::value_type*> settings_over(
      std::string_view key) const;
  // Returns whether one of settings_over(key) is secret.
  [[nodiscard]] CONFMAN_DECL bool is_secret(std::string_view key) const;
  // Returns whether a strict program declares such a setting. Listings that are otherwise exact hide its
  // value.
  [[nodiscard]] CONFMAN_DECL bool is_strict_secret(std::string_view key) const;
  // Returns the outermost closed directory that contains `key` with a program that closes it, or null.
  using closed_index = std::map<std::string_view, const program_catalog*, std::less<>>;
  [[nodiscard]] CONFMAN_DECL const closed_index::value_type* closed_over(std::string_view key) const;
  // Returns false only if no setting and no closed directory is over `key`. It needs no lookup.
  [[nodiscard]] bool may_cover(std::string_view key) const noexcept { return filter_.may_cover(key); }

 private:
  std::vector<entry> entries_;
  key_index keys_;
  closed_index closed_;
  declaration_filter filter_;
};

}  // namespace confman::detail::catalog

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/catalog/impl/catalog_set.ipp"
#endif
