// Remembers in bounded memory which keys may have been erased, and when. The state itself keeps no trace.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "confman/api/core/snapshot_meta.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/watch_selection.hpp"

namespace confman::detail {

// Holds disjoint ranges of keys, each with the revision of its newest erasure. A range starts as one key.
// When there are too many, the neighbours with the longest common prefix are merged, so that a directory with
// many erasures takes one range and does not affect the others. Thread safety: none.
class erasure_bounds {
 public:
  static constexpr std::size_t max_ranges = 256;
  static constexpr std::size_t max_encoded_bytes = std::size_t{64} << 10;

  // Any key may have been erased at a revision up to `unknown_through`.
  explicit erasure_bounds(std::uint64_t unknown_through = 0) : unknown_through_(unknown_through) {}

  CONFMAN_DECL void add(std::string_view key, std::uint64_t revision);
  // Returns a revision after which none of these keys was erased.
  [[nodiscard]] CONFMAN_DECL std::uint64_t newest(const watch_selection::part& keys) const;
  // Returns the bounds of the keys that start with `prefix`. The result reveals no other key.
  [[nodiscard]] CONFMAN_DECL erasure_bounds below(std::string_view prefix) const;

  // Returns the bytes that accompany this snapshot; see docs/format/snapshot.md. Long keys are merged until
  // they fit.
  [[nodiscard]] CONFMAN_DECL std::string encode(const snapshot_meta& snapshot) const;
  // Returns nothing if the bytes are damaged or belong to another snapshot.
  [[nodiscard]] CONFMAN_DECL static std::optional<erasure_bounds> decode(std::string_view bytes,
                                                                         const snapshot_meta& snapshot);

 private:
  struct range {
    std::string last;
    std::uint64_t revision = 0;
  };

  CONFMAN_DECL void merge_half();

  std::uint64_t unknown_through_;
  std::map<std::string, range, std::less<>> ranges_;  // by first key
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/erasure_bounds.ipp"
#endif
