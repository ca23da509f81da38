// How fresh a read must be.
#pragma once

#include <optional>

#include "confman/api/core/ids.hpp"
#include "confman/detail/group/operation.hpp"

namespace confman {

// How fresh a read must be: confman::local, confman::linearizable, or at_least().
struct consistency {
  std::optional<detail::read_mode> wait_for;  // nothing: no wait
  version token;                              // for read_mode::applied_version
};

// This node's state as it is: may lag behind, never goes back within one process.
inline constexpr consistency local{std::nullopt, {}};
// After every write that was acknowledged anywhere before the read began.
inline constexpr consistency linearizable{detail::read_mode::read_index, {}};
// After the write that returned this version, on whichever member: read your own writes.
[[nodiscard]] constexpr consistency at_least(version token) noexcept {
  return {detail::read_mode::applied_version, token};
}

}  // namespace confman
