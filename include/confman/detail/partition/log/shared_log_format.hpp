// These functions encode a shared log's records, and decode untrusted ones (docs/format/shared_log.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "confman/api/core/hard_state.hpp"
#include "confman/config.hpp"
#include "confman/error.hpp"

namespace confman::detail::shared_log_format {

inline constexpr std::uint8_t format_version = 1;  // the first byte of each block
inline constexpr std::size_t record_head_bytes = 13;
inline constexpr std::size_t entry_head_bytes = 21;
inline constexpr std::size_t state_bytes = record_head_bytes + 24;
inline constexpr std::size_t summary_bytes = record_head_bytes + 61;

enum class kind : std::uint8_t {
  entries = 1,   // continue the group's log
  truncate = 2,  // voids the entries from `first` on
  state = 3,
  begin = 4,    // a summary that voids all entries: of a new replica, or of a reset
  summary = 5,  // makes the group's earlier records needless, except for those with entries that it keeps
  copy = 6,     // entries that the group has already, for a later `moved`
  moved = 7,    // a summary, from which on the copies count in place of the entries
  drop = 8,
};

// All that is known of a replica, but for its entries.
struct summary {
  std::uint32_t generation = 0;
  hard_state state;
  // Just before the first entry. After a release only the index is known: then the entry there is kept, and
  // tells term and hash.
  log_place base;
  bool base_known = true;
  log_index last;
};

// Each kind uses some of the fields.
struct record {
  kind what = kind::entries;
  group_id group;
  log_index first;
  std::uint32_t count = 0;
  std::string_view entries;  // `count` of them, for take_entry()
  summary about;             // a state record has only `about.state`
};

// An entry inside a record.
struct entry_view {
  term_t term;
  chain_hash hash;
  entry_type type = entry_type::noop;
  std::string_view payload;

  // Copies the payload, so that the entry doesn't keep the records of other groups in memory.
  [[nodiscard]] entry at(log_index index) const {
    return {term, index, type, shared_bytes::copy(payload), hash};
  }
};

// Appends the record. Where `fresh` isn't empty, it stands for `r.entries`.
CONFMAN_DECL void encode(std::string& out, const record& r, std::span<const entry> fresh = {});
// Takes a record from the front of `bytes`, and checks all lengths in it. Errors: log_damaged,
// format_unsupported; their text is only the reason.
[[nodiscard]] CONFMAN_DECL failure decode(std::string_view& bytes, record& r);
// Takes the first of the entries of a record that decode() has accepted.
CONFMAN_DECL entry_view take_entry(std::string_view& entries) noexcept;

}  // namespace confman::detail::shared_log_format

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/log/impl/shared_log_format.ipp"
#endif
