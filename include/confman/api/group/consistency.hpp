// Declares the consistency levels of reads.
#pragma once

#include <optional>

#include "confman/api/core/ids.hpp"
#include "confman/detail/group/operation.hpp"

namespace confman {

// The consistency level of a read: confman::local, confman::linearizable, or the result of at_least().
struct consistency {
  std::optional<detail::read_mode> wait_for;  // the condition to wait for, if any
  version token;                              // the version that at_least() waits for
};

// Reads this member's local state, which may be stale but never moves backwards within one process.
inline constexpr consistency local{std::nullopt, {}};
// Reads a state that includes every write that was acknowledged anywhere before the read began.
inline constexpr consistency linearizable{detail::read_mode::read_index, {}};
// Reads a state that includes the write that returned `token`, so you can read your writes on any member.
[[nodiscard]] constexpr consistency at_least(version token) noexcept {
  return {detail::read_mode::applied_version, token};
}

}  // namespace confman
