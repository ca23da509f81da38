// Numbers of requests that never repeat, not even across restarts.
#pragma once

#include <cstdint>

#include "confman/api/core/ids.hpp"

namespace confman::detail {

// Where the numbers of a process's requests begin, so that they never repeat: neither those of an earlier
// start of this data directory, nor those of another directory that spoke for the same id and counted its
// starts from 1, too (but for one chance in about 2^30).
[[nodiscard]] constexpr std::uint64_t first_request(std::uint64_t boot, incarnation_id incarnation) noexcept {
  constexpr std::uint64_t upper = 0x3FFFFFFF00000000u;
  return (((incarnation.value() * 0x9E3779B97F4A7C15u) >> 2) & upper) + (boot << 32);
}

// An old image of a directory repeats a boot count, and the leader would drop its requests as duplicates. The
// result differs for any 1,024 successive counts, and for equal ones but for one chance in a million.
[[nodiscard]] constexpr std::uint64_t unique_boot(std::uint64_t counted, std::uint64_t random) noexcept {
  return (random % (1U << 20)) << 10 | counted % (1U << 10);
}

}  // namespace confman::detail
