// The encoding of `history` and `last_good` keys (docs/format/system_keys.md), and which keys are declared.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "confman/api/map/record.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/system_keys.hpp"
#include "confman/detail/map/trie.hpp"

namespace confman::detail {

// A kept_record describes a replaced value. Its views point into the records that it was made from.
struct kept_record {
  record::origin origin;  // This describes the write of the value, without note and owner.
  std::string_view actor, comment;
  std::string_view value;
  bool has_value = false;
  bool rewritten = false;  // The replacing write had the same value.
  bool erased = false;
  version replaced;
  // These fields describe the erase, if there was one.
  std::int64_t erased_at = 0;
  node_id erased_by;
  std::string_view erase_actor, erase_comment;
};

[[nodiscard]] CONFMAN_DECL std::string encode_kept(const kept_record& kept);
// Returns nothing if the record is malformed. Precondition: it has a valid `history` or `last_good` key.
[[nodiscard]] CONFMAN_DECL std::optional<kept_record> decode_kept(const record& r) noexcept;
// These two return one flag of the kept_record. Precondition: the record is well-formed.
[[nodiscard]] CONFMAN_DECL bool was_erased(const record& r) noexcept;
[[nodiscard]] CONFMAN_DECL bool was_rewritten(const record& r) noexcept;

// Returns the prefix of the versions of one plain key.
[[nodiscard]] inline std::string versions_prefix(key_tag tag, std::string_view plain) {
  return system_key(tag, plain) + '\0';
}

// A key_coverage says how `declared` keys cover a plain key.
struct key_coverage {
  std::size_t key_bytes = 0;  // The nearest declared key is this long; 0 means that there is none.
  bool secret = false;
};

// Finds the declarations of `key` and of the keys above it, in one descent of the system keys' trie.
[[nodiscard]] CONFMAN_DECL key_coverage find_declaration(trie_ref root, std::string_view key) noexcept;

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/kept_record.ipp"
#endif
