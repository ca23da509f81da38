// The replicated log consists of these entries.
#pragma once

#include <cstdint>

#include "confman/api/core/chain.hpp"
#include "confman/api/core/ids.hpp"
#include "confman/api/core/shared_bytes.hpp"

namespace confman {

enum class entry_type : std::uint8_t {
  noop = 0,           // A new leader appends this entry first, to commit its term (paper, 8).
  command = 1,        // The entry holds a command for the state machine.
  configuration = 2,  // The encoded configuration takes effect as soon as it is appended (thesis, 4.1).
};

// Every entry has hash == extend_chain(the previous entry's hash, term, type, payload). Entries with equal
// index and term have equal hashes on all replicas (log matching, paper 5.3), unless a member forgets its
// vote. Members check this property.
struct entry {
  term_t term;
  log_index index;
  entry_type type = entry_type::noop;
  shared_bytes payload;
  chain_hash hash;

  friend bool operator==(const entry&, const entry&) = default;
};

// Returns the bytes that an entry counts towards every size limit: its payload plus the struct itself.
[[nodiscard]] inline std::size_t cost(const entry& e) noexcept {
  return e.payload.size() + sizeof(entry);
}

}  // namespace confman
