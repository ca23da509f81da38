// These integers are strongly typed, so that a term cannot be passed where an index is expected.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>

#include "confman/config.hpp"

namespace confman {

// A tagged integer does not convert implicitly to any other type. Threads and lifetime: It is a plain value,
// like an integer.
template <class Tag>
class tagged {
 public:
  using rep = std::uint64_t;

  constexpr tagged() noexcept = default;
  // Wraps a plain number, as in `node_id(3)`.
  constexpr explicit tagged(rep value) noexcept : value_(value) {}

  // Returns the plain number.
  [[nodiscard]] constexpr rep value() const noexcept { return value_; }
  constexpr explicit operator bool() const noexcept { return value_ != 0; }

  constexpr tagged& operator++() noexcept { return ++value_, *this; }
  constexpr tagged& operator--() noexcept { return --value_, *this; }

  friend constexpr auto operator<=>(tagged, tagged) noexcept = default;
  friend constexpr tagged operator+(tagged a, rep n) noexcept { return tagged(a.value_ + n); }
  friend constexpr tagged operator-(tagged a, rep n) noexcept { return tagged(a.value_ - n); }
  // Returns the distance from `b` to `a`. Precondition: a >= b.
  friend constexpr rep operator-(tagged a, tagged b) noexcept { return a.value_ - b.value_; }

  template <class Archive>
  void serialize(Archive& archive) {
    archive(value_);
  }

 private:
  rep value_ = 0;
};

using term_t = tagged<struct term_tag>;                 // A Raft term is 0 before the first election.
using log_index = tagged<struct log_index_tag>;         // Log positions start at 1; 0 means none.
using node_id = tagged<struct node_id_tag>;             // It identifies a member; 0 means none.
using group_id = tagged<struct group_id_tag>;           // It identifies a Raft group; a process may run many.
using cluster_id = tagged<struct cluster_id_tag>;       // This random id keeps two clusters from mixing.
using incarnation_id = tagged<struct incarnation_tag>;  // It names a data directory; wiping one changes it.
using write_seq = tagged<struct write_seq_tag>;         // It numbers the writes to storage in sequence.
using read_id = tagged<struct read_id_tag>;             // It identifies a read request in the Raft core.
using chain_hash = tagged<struct chain_hash_tag>;       // This hash covers the log through one entry.
// A timeline is the history that begins when a cluster is bootstrapped or restored. Revisions are comparable
// only within one. The id is 0 if it is unknown. A cluster that release 0.2.0 or earlier has created has
// none, so its watch batches carry a fixed substitute.
using timeline_id = tagged<struct timeline_tag>;

// A version is a write's log position. Raft orders versions by term, then index (paper, 5.4.1).
struct version {
  term_t term;
  log_index index;

  friend constexpr auto operator<=>(const version&, const version&) noexcept = default;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(term, index);
  }
};

// A snapshot from a peer or from disk may have at most this index, so that a corrupt or forged index
// cannot cause an overflow. A log that grows by a million entries per second reaches it in 2,000 years.
inline constexpr log_index highest_index{(std::uint64_t{1} << 56) - 1};

}  // namespace confman

template <class Tag>
struct std::hash<confman::tagged<Tag>> {
  std::size_t operator()(confman::tagged<Tag> id) const noexcept {
    return std::hash<std::uint64_t>{}(id.value());
  }
};
