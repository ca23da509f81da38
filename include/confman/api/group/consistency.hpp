// This header declares the consistency levels of reads.
#pragma once

#include <optional>

#include "confman/api/core/ids.hpp"
#include "confman/detail/group/operation.hpp"

namespace confman {

// A read's consistency level is confman::local, confman::linearizable, or the result of at_least().
struct consistency {
  std::optional<detail::read_mode> wait_for;  // The read waits for this condition, if there is one.
  version token;                              // A read with at_least() waits for this version.
};

// A local read sees this member's state, which may be stale but never moves backwards within one process.
inline constexpr consistency local{std::nullopt, {}};
// A linearizable read sees every write that was acknowledged anywhere before the read began.
inline constexpr consistency linearizable{detail::read_mode::read_index, {}};
// Reads a state that includes the write that returned `token`, so you can read your writes on any member.
[[nodiscard]] constexpr consistency at_least(version token) noexcept {
  return {detail::read_mode::applied_version, token};
}

}  // namespace confman
