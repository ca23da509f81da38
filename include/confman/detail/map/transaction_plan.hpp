// What a transaction does to one version of the map: decided first, then applied as a whole.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

#include "confman/config.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/detail/map/trie.hpp"

namespace confman::detail {

// Which branch was applied, and why not the first. In an answer it takes the place of the key's revision, so
// that sessions keep it and members send it as they do with any answer.
struct transaction_outcome {
  std::uint64_t branch = 0;  // 0: the transaction itself; 1 and more: what otherwise() added
  std::uint64_t failed =
      0;  // the first expectation of the transaction itself that doesn't hold, from 1; 0: none

  [[nodiscard]] std::uint64_t packed() const noexcept { return branch << 32 | failed; }
  [[nodiscard]] static transaction_outcome unpack(std::uint64_t packed) noexcept {
    return {packed >> 32, packed & 0xffffffff};
  }
};

struct transaction_plan {
  enum class verdict : std::uint8_t { applies, refused, too_many_keys };

  verdict what = verdict::refused;
  transaction_outcome outcome;
  // By key, each once: the new value, or nothing for a key to erase, which may not exist. The views point
  // into the items and into records of this version.
  std::map<std::string_view, std::optional<std::string_view>> changes;
  std::size_t lookups = 0;  // of all erase_below()
  // The note of the branch, or else of the transaction; without an actor there is no note.
  std::string_view actor, comment;
  std::uint64_t owner = 0;  // chosen like the note: a live session that has to be there; 0: none
};

// Expectations see the version as it is; changes see those written before them. Precondition:
// wrong_transaction(items) found nothing. Throws std::bad_alloc.
[[nodiscard]] CONFMAN_DECL transaction_plan plan_transaction(std::string_view items, trie_ref root,
                                                             trie_ref system_root = {});

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/transaction_plan.ipp"
#endif
