// Computes the revision at which a restored cluster begins.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "confman/api/core/ids.hpp"
#include "confman/api/core/snapshot_meta.hpp"
#include "confman/detail/map/content_hash.hpp"

namespace confman::detail {

// A restored cluster begins at a multiple of this. The stored state does not record a restore, so this is how
// every later run can tell that two revisions are not separated by one.
inline constexpr std::uint64_t restore_alignment = std::uint64_t{1} << 28;

// A restore skips at least this many revisions. A million writes a second need 12 days for them.
inline constexpr std::uint64_t least_restore_skip = std::uint64_t{1} << 40;

// A restored cluster begins below this. Its revisions then stay below 2^53, so a JSON number is exact, and
// far below highest_index.
inline constexpr std::uint64_t restored_revision_limit = std::uint64_t{1} << 52;

[[nodiscard]] constexpr bool restore_may_lie_between(std::uint64_t a, std::uint64_t b) noexcept {
  return a / restore_alignment != b / restore_alignment;
}

// Returns the fencing token of a lock's place in the state at revision `now`, or 0 if its lease is from
// before a restore. A state has only one fence base, and a restore replaces it, so that token cannot be
// computed. A lease that is known to be from a backup has the base 0.
[[nodiscard]] constexpr std::uint64_t known_fence(std::uint64_t fence_base, std::uint64_t lease,
                                                  std::uint64_t place_revision, std::uint64_t now) noexcept {
  return fence_base == 0 || now - lease >= least_restore_skip ? 0 : fence_base + place_revision;
}

// Returns the first revision of `cluster`, or nothing if that would reach the limit. Every member must
// compute the same one, so this function must not change between releases.
[[nodiscard]] inline std::optional<std::uint64_t> restored_revision(const snapshot_meta& backup,
                                                                    cluster_id cluster,
                                                                    std::uint64_t above) noexcept {
  constexpr std::uint64_t places = std::uint64_t{1} << 14;  // Clusters from one backup begin far apart.
  const std::uint64_t used = std::max(backup.at.index.value(), above);
  if (used >= restored_revision_limit) return std::nullopt;
  const std::uint64_t place = hash_numbers(12, cluster.value(), backup.hash.value()) % places;
  const std::uint64_t first =
      ((used + least_restore_skip) / restore_alignment + 1 + place) * restore_alignment;
  return first < restored_revision_limit ? std::optional(first) : std::nullopt;
}

}  // namespace confman::detail
