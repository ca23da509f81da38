// node::membership() returns this description of a process's part in its cluster.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "confman/error.hpp"
#include "confman/event.hpp"

namespace confman {

// The state says what the member of a confman::node does. The process gets its values in every state. Later
// versions add values at the end.
enum class member_state : std::uint8_t {
  unlisted,   // The process is a reader.
  standby,    // Another process of this machine runs the member. This one takes over when that one ends.
  joining,    // The member is opening its directory, waiting for a majority, or catching up.
  voting,     // The member has caught up, and has a vote.
  learner,    // The member has caught up, but an operator or an option has given it no vote.
  removed,    // An operator has removed the member. It starts again when an operator adds it.
  retrying,   // The member lacks space, permissions, its port or its directory, and starts again by itself.
  damaged,    // The directory is unusable. It is replaced when the others prove that they have a majority.
  suspended,  // The member stays stopped until the process is restarted.
};
inline constexpr std::size_t member_state_count = 9;

// Returns the enumerator's name, or "unknown" for a value from a later version.
[[nodiscard]] constexpr std::string_view to_string(member_state state) noexcept {
  constexpr std::array<std::string_view, member_state_count> names{
      "unlisted", "standby", "joining", "voting", "learner", "removed", "retrying", "damaged", "suspended"};
  return detail::name_in(names, state);
}

// This struct describes the member of a confman::node. Threads and lifetime: It is a value type.
struct membership_status {
  member_state state = member_state::unlisted;
  failure cause{};  // This error says why the member does not vote, or will soon fail, if that is known.

  // Returns whether this process should run a voter, and does not.
  [[nodiscard]] bool lacks_vote() const noexcept {
    return state == member_state::joining || state == member_state::retrying ||
           state == member_state::damaged || state == member_state::suspended;
  }
};

}  // namespace confman
